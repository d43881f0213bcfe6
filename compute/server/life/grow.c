/* compute/server/life/grow.c - volumes that grow under servers that run.
 *
 * The volume service extends a volume by itself. A host tells each guest whose record has a smaller size, as soon as its server has no job, and
 * records the size. The volume service waits for that (../api/for_volumes.c). */
#include "base/log.h"
#include "compute/server/life/grow.h"
#include "proto/cinder.pb-c.h"

#define GIB_BYTES (UINT64_C(1) << 30)

struct growth {
    const char *disk_id, *request_id;
    int64_t     size;                    /* GiB; 0: there is no such volume. */
    int         rc;
};

static struct growth read_volume(struct nova *nova, const char *id, struct arena *arena)
{
    const struct mirror_record *record = nova->options.proxy_for ? mirror_get(&nova->volumes, 0, id) : NULL;
    struct cinder_volume        v;

    if (record) {
        const Rs__CinderVolume *stored = MIRROR_MESSAGE(record, Rs__CinderVolume);
        return (struct growth) { .disk_id = id, .request_id = arena_str(arena, slice_str(stored->request_id)), .size = stored->size };
    }
    if (nova->options.proxy_for || cinder_volume_get(nova->options.cinder, id, arena, &v))
        return (struct growth) { 0 };
    return (struct growth) { .disk_id = id, .request_id = v.request_id, .size = v.size };
}

static bool is_given_up(const struct nova *nova, const Rs__NovaServer *s, const struct growth *g)
{
    char id[MIRROR_KEY_MAX];

    if (g->request_id == NULL || mirror_key(id, "%s/%s", s->id, g->request_id))
        return false;
    const struct mirror_record *action = mirror_get(&nova->rest.mirror, ACTION, id);
    return action && ACTION_OF(action)->message[0];
}

void life_growth_at_boot(const struct work *w, Rs__NovaServer *s)
{
    for (size_t i = 0; i < s->n_disks; i++) {
        Rs__NovaDisk *d = s->disks[i];
        if (!d->volume_id[0] || d->source[0])
            continue;
        struct growth g = read_volume(w->nova, d->volume_id, w->arena);
        if (g.size > d->size && is_given_up(w->nova, s, &g))
            d->size = g.size;
    }
}

/* The first volume whose new size the guest is still to be told; or NULL. */
static const char *find_grown(struct nova *nova, const Rs__NovaServer *s)
{
    struct arena arena;
    const char  *id = NULL;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (size_t i = 0; i < s->n_disks && id == NULL; i++) {
        const Rs__NovaDisk *d = s->disks[i];
        if (!d->volume_id[0] || d->source[0])
            continue;
        struct growth g = read_volume(nova, d->volume_id, &arena);
        if (g.size > d->size && !is_given_up(nova, s, &g))
            id = d->volume_id;
        arena_reset(&arena);
    }
    arena_done(&arena);
    return id;
}

bool life_growth_due(struct nova *nova, const Rs__NovaServer *s)
{
    return s->job == RS__NOVA_JOB__NOVA_NOTHING && life_guest_is_on(s) && strcmp(s->host, nova->host.name) == 0 && find_grown(nova, s);
}

void life_volume_changed(void *ctx, const char *key)
{
    struct nova *nova = ctx;

    if (nova->life->work && key == NULL)
        agent_look(nova->life->work);
    if (nova->life->work == NULL || key == NULL || strncmp(key, "volume/", 7) != 0)
        return;
    MIRROR_EACH_BY(r, &nova->rest.mirror, SERVER, "disks.volume_id", key + 7)
        if (life_growth_due(nova, SERVER_OF(r)))
            agent_look_at(nova->life->work, r->key);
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

static int grew(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    const struct growth *g = arg;
    Rs__NovaAction       action = RS__NOVA_ACTION__INIT;
    Rs__NovaEvent        event = RS__NOVA_EVENT__INIT, *events[] = { &event };
    char                 id[MIRROR_KEY_MAX];

    /* The action has the id of the extension's request, by which the volume service finds it. A volume that the server's own request made has not grown. */
    bool reports = g->request_id[0] && mirror_key(id, "%s/%s", s->id, g->request_id) == 0 && !mirror_get(txn->mirror, ACTION, id);
    /* A failed action ends the attempts. Without one, only the size can. */
    for (size_t i = 0; i < s->n_disks && (g->rc == 0 || !reports); i++)
        if (strcmp(s->disks[i]->disk_id, g->disk_id) == 0)
            s->disks[i]->size = g->size;
    if (!reports)
        return 0;
    event.event = "compute_extend_volume";
    event.started_at = w->started_us;
    event.finished_at = s->updated_at;
    event.result = g->rc ? "Error" : "Success";
    event.host = s->host;
    event.details = g->rc ? w->err->text : "";
    action.server_id = s->id;
    action.request_id = (char *)(uintptr_t)g->request_id;
    action.project_id = s->project_id;
    action.user_id = s->user_id;
    action.action = "extend_volume";
    action.message = g->rc ? "Error" : "";
    action.started_at = w->started_us;
    action.updated_at = s->updated_at;
    action.events = events;
    action.n_events = 1;
    txn_put(txn, &action.base, "action/%s/%s", s->id, action.request_id);
    return 0;
}

WAITS static int tell_guest(struct work *w, const void *arg)
{
    const struct growth *g = arg;

    return guest_refresh_disk(w->nova->hypervisor, w->s->id, g->disk_id, (uint64_t)g->size * GIB_BYTES, w->err);
}

int life_grow(struct work *w)
{
    const char *id = find_grown(w->nova, w->s);

    if (id == NULL)
        return 0;
    struct growth g = read_volume(w->nova, id, w->arena);
    if (g.request_id == NULL)
        return -ENOMEM;
    g.rc = life_await_guest(w, tell_guest, &g);
    if (g.rc == -E_STALE)
        return 0;
    if (g.rc == -ECANCELED || (g.rc && life_may_pass(g.rc) && w->tries < LIFE_TRIES_MAX))
        return g.rc;
    log_info("server.volume_grew", "server=%s volume=%s gib=%lld error=%s", w->s->id, id, (long long)g.size, g.rc ? error_name(g.rc) : "none");
    int rc = life_change(w, grew, &g);   /* After a failure the guest sees it when it is switched on the next time. */
    return rc == -E_STALE ? 0 : rc;
}
