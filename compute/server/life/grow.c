/* compute/server/life/grow.c - volumes that grow under servers that run.
 *
 * The volume service extends a volume by itself. Each host sees that in its records, notes the servers that have the volume, and their guests
 * are told when nothing else is being done to them. What grew while the host was away is found when its servers are looked at after the start. */
#include "base/log.h"
#include "compute/server/life/life.h"
#include "proto/cinder.pb-c.h"

#define GIB_BYTES (UINT64_C(1) << 30)
enum { VOLUME_ARENA_BYTES = 64 * 1024 };

/* GiB; 0: there is no such volume. */
static int64_t size_of(struct nova *nova, const char *id, struct arena *arena)
{
    struct cinder_volume v;

    if (!nova->options.proxy_for)
        return cinder_volume_get(nova->options.cinder, id, arena, &v) == 0 ? v.size : 0;
    const struct mirror_record *record = mirror_get(&nova->volumes, 0, id);
    return record ? MIRROR_MESSAGE(record, Rs__CinderVolume)->size : 0;
}

/* 0: it did not grow. */
static int64_t new_size(struct nova *nova, const Rs__NovaDisk *d, struct arena *arena)
{
    int64_t size = d->volume_id[0] && d->state == RS__NOVA_PART_STATE__NOVA_ATTACHED ? size_of(nova, d->volume_id, arena) : 0;

    return size > d->size ? size : 0;
}

static bool has_grown(struct nova *nova, const Rs__NovaServer *s, const char *volume_id)
{
    struct arena arena;
    bool         grown = false;

    arena_init(&arena, VOLUME_ARENA_BYTES);
    for (size_t i = 0; i < s->n_disks && !grown; i++)
        grown = strcmp(s->disks[i]->volume_id, volume_id) == 0 && new_size(nova, s->disks[i], &arena) > 0;
    arena_done(&arena);
    return grown;
}

void life_volume_changed(void *ctx, const char *key)
{
    struct nova *nova = ctx;

    if (key == NULL || strncmp(key, "volume/", 7) != 0 || nova->host.name == NULL)
        return;
    MIRROR_EACH_BY(r, &nova->rest.mirror, SERVER, "disks.volume_id", key + 7)
        if (strcmp(SERVER_OF(r)->host, nova->host.name) == 0 && has_grown(nova, SERVER_OF(r), key + 7))
            life_note(nova, SERVER_OF(r)->id);
}

WAITS static void follow(void *mirror)
{
    mirror_follow(mirror);
}

static struct mirror *volumes_of(struct nova *nova)
{
    return nova->options.proxy_for ? &nova->volumes : &cinder_rest(nova->options.cinder)->mirror;
}

int life_volumes_start(struct nova *nova, struct error *err)
{
    static const struct mirror_kind kind = { .prefix = "volume/", .type = &rs__cinder_volume__descriptor };
    int                             rc = 0;

    if (nova->options.proxy_for) {
        rc = mirror_init(&nova->volumes, nova->options.env, nova->options.control, "cinder/", &kind, 1);
        if (rc == 0)
            rc = mirror_load(&nova->volumes);
        if (rc == 0)
            rc = task_spawn(nova->options.env->sched, &nova->life->tasks, "host.volumes", follow, &nova->volumes);
    }
    if (rc)
        return error_set(err, rc, "the sizes of volumes cannot be read: %s", error_text(rc));
    nova->life->volumes = (struct mirror_listener) { .changed = life_volume_changed, .ctx = nova };
    mirror_listen(volumes_of(nova), &nova->life->volumes);
    return 0;
}

void life_volumes_stop(struct nova *nova)
{
    if (nova->life->volumes.ctx)
        mirror_unlisten(volumes_of(nova), &nova->life->volumes);
    nova->life->volumes.ctx = NULL;
    if (nova->volumes.env)
        mirror_done(&nova->volumes);
    nova->volumes.env = NULL;
}

struct growth {
    const char *disk_id;
    int64_t     size;
    int         rc;
};

static int grew(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    const struct growth *g = arg;
    Rs__NovaAction       action = RS__NOVA_ACTION__INIT;
    Rs__NovaEvent        event = RS__NOVA_EVENT__INIT, *events[] = { &event };
    char                 id[UUID_TEXT_MAX];

    for (size_t i = 0; i < s->n_disks; i++)
        if (strcmp(s->disks[i]->disk_id, g->disk_id) == 0)
            s->disks[i]->size = g->size;
    uuid_new(w->nova->options.env, id);
    event.event = "compute_extend_volume";
    event.started_at = w->started_us;
    event.finished_at = s->updated_at;
    event.result = g->rc ? "Error" : "Success";
    event.host = s->host;
    event.details = g->rc ? w->err->text : "";
    action.server_id = s->id;
    action.request_id = arena_printf(w->arena, "req-%s", id);
    action.project_id = s->project_id;
    action.user_id = s->user_id;
    action.action = "extend_volume";
    action.message = g->rc ? "Error" : "";
    action.started_at = w->started_us;
    action.updated_at = s->updated_at;
    action.events = events;
    action.n_events = 1;
    if (action.request_id == NULL)
        return -ENOMEM;
    txn_put(txn, &action.base, "action/%s/%s", s->id, action.request_id);
    return 0;
}

int life_grow(struct work *w)
{
    int rc = 0;

    for (size_t i = 0; i < w->s->n_disks && rc == 0; i++) {
        const Rs__NovaDisk *d = w->s->disks[i];
        struct growth       g = { .disk_id = d->disk_id, .size = new_size(w->nova, d, w->arena) };
        if (g.size == 0)
            continue;
        g.rc = guest_refresh_disk(w->nova->hypervisor, w->s->id, d->disk_id, (uint64_t)g.size * GIB_BYTES, w->err);
        if (g.rc == -ECANCELED)
            return g.rc;
        log_info("server.volume_grew", "server=%s volume=%s gib=%lld error=%s", w->s->id, d->volume_id, (long long)g.size, g.rc ? error_name(g.rc) : "none");
        rc = life_change(w, grew, &g);   /* After a failure the guest sees it when it is switched on the next time. */
    }
    return rc;
}
