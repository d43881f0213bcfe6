/* compute/server/life/disk.c - disks of servers: their own, which are virtual disks named in the record, and volumes.
 *
 * A root disk is a clone of the disk in the image (compute/image/volume.c), so it takes no time and no space whatever its size.
 * In a project that must encrypt, a plain image is copied instead. */
#include <stdio.h>

#include "base/schedule/flow_usage.h"
#include "base/log.h"
#include "base/mutant.h"
#include "compute/server/life/lease.h"
#include "identity/encryption.h"
#include "proxy/block/api/disk_copy.h"

enum { DISK_USERS_MAX = 64 };   /* Servers with one volume: as many as it has attachments. */
#define GIB (UINT64_C(1) << 30)
#define MIB (UINT64_C(1) << 20)

int64_t life_deadline(const struct work *w)
{
    return env_now(w->nova->options.env) + LIFE_STEP_MS * NS_PER_MS;
}

/* --- Own disks. --- */

const struct policy *life_policy(const struct nova *nova)
{
    for (uint32_t i = 0; i < nova->options.policy_count; i++)
        if (nova->options.policies[i].is_default)
            return &nova->options.policies[i];
    return &nova->options.policies[0];
}

/* The disk in the image, as soon as it was unpacked. */
WAITS static int find_parent(struct work *w, const char *image_id, const char *policy, struct disk_id *ret)
{
    const struct cinder_images *images = glance_images(w->nova->options.glance);
    int64_t                     deadline = life_deadline(w);
    int                         rc;

    do
        rc = images->disk(images->ctx, image_id, policy, ret, w->err);
    while (rc == -EAGAIN && life_still(w) && !task_cancelled() && env_now(w->nova->options.env) < deadline);
    return rc;
}

/* A disk that an earlier attempt has made stays as it is. A CD-ROM, and the clone that keeps a shelved image, get no new data. */
WAITS static int choose_encryption(struct work *w, const Rs__NovaDisk *d, bool *ret_encrypt)
{
    struct disk_id   id = disk_id_of(d->disk_id);
    struct disk_info info;
    int              rc = disk_info(w->nova->options.disks, &id, life_deadline(w), &info, w->err);

    if (rc == 0)
        *ret_encrypt = info.key.size > 0;
    else
        *ret_encrypt = encryption_is_required(w->nova->rest.identity, w->s->project_id) && strcmp(d->kind, "iso") != 0 &&
                       strcmp(d->disk_id, d->image_id) != 0;
    return rc == -ENOENT ? 0 : rc;
}

WAITS static int make_own(struct work *w, const Rs__NovaDisk *d)
{
    struct disk_service *disks = w->nova->options.disks;
    const struct policy *policy = life_policy(w->nova);
    struct disk_id       id = disk_id_of(d->disk_id), parent;
    struct disk_shape    shape = { .size = (uint64_t)d->size * (strcmp(d->kind, "swap") == 0 ? MIB : GIB), .policy = policy->index };
    struct disk_info     info;
    int                  rc = choose_encryption(w, d, &shape.encrypt);

    if (rc)
        return rc;
    if (d->image_id[0]) {
        rc = find_parent(w, d->image_id, policy->name, &parent);
        if (rc == 0)
            rc = disk_info(disks, &parent, life_deadline(w), &info, w->err);
        if (rc)
            return rc;
        if (shape.size && shape.size < info.size)
            return error_set(w->err, -EINVAL, "Flavor's disk is too small for requested image. Flavor disk is %llu bytes, image is %llu bytes.",
                             (unsigned long long)shape.size, (unsigned long long)info.size);
        shape.size = shape.size ? shape.size : info.size;
        if (shape.encrypt && !info.key.size)
            return cinder_disk_encrypt_image(w->nova->options.cinder, d->disk_id, &shape, &parent, life_deadline(w), w->err);
        shape.parent = shape.snapshot = &parent;
    }
    return disk_create(disks, &id, &shape, life_deadline(w), w->err);
}

int life_disk_drop(struct work *w, const char *disk_id)
{
    struct env    *env = w->nova->options.env;
    struct disk_id id = disk_id_of(disk_id);
    int64_t        until = env_now(env) + LIFE_BUSY_MS * NS_PER_MS, pause = 20 * NS_PER_MS;
    int            rc;

    if (life_delegates(w))
        return life_delegate(w, STEP(DISK_DROP), disk_id, NULL, false);
    while ((rc = disk_delete(w->nova->options.disks, &id, life_deadline(w), w->err)) == -EBUSY && env_now(env) < until) {
        if (task_sleep(pause))
            return -ECANCELED;
        pause *= 2;   /* The guest's connection is just ending, and what it wrote goes into segments. */
    }
    if (rc == -E_UNAVAILABLE || rc == -ETIMEDOUT || rc == -E_CLOSED)   /* For the next attempt. */
        life_disk_seize(w, disk_id);
    return rc == -ENOENT ? 0 : rc;
}

/* --- Volumes. --- */

WAITS static int make_volume(struct work *w, const Rs__NovaDisk *d)
{
    const struct cinder_volume_want want = {
        .id = d->volume_id, .project = w->s->project_id, .user = w->s->user_id, .type = d->volume_type, .size = d->size, .trace = w->s->request_id,
        .image_id = strcmp(d->source, "image") == 0 ? d->source_id : "", .snapshot_id = strcmp(d->source, "snapshot") == 0 ? d->source_id : "",
        .source_volid = strcmp(d->source, "volume") == 0 ? d->source_id : "", .zone = w->s->zone,
    };
    return cinder_volume_make(w->nova->options.cinder, &want, life_deadline(w), w->err);
}

WAITS static int use_volume(struct work *w, const Rs__NovaDisk *d, enum cinder_use use)
{
    const struct cinder_attach attach = { .volume_id = d->volume_id, .server_id = w->s->id, .id = d->attachment_id, .use = use,
                                          .host = w->s->host, .device = d->device[0] ? d->device : NULL };
    return cinder_attach(w->nova->options.cinder, &attach, w->err);
}

/* --- Steps. --- */

int life_disk_comes(struct work *w, const Rs__NovaDisk *d)
{
    int rc = 0;

    if (life_delegates(w))
        return life_delegate(w, STEP(DISK_COMES), d->disk_id, d->device, false);
    if (d->volume_id[0] == '\0')
        return make_own(w, d);
    if (d->source[0])
        rc = make_volume(w, d);
    return rc ? rc : use_volume(w, d, CINDER_ATTACHING);
}

int life_disk_came(struct work *w, const Rs__NovaDisk *d)
{
    if (d->volume_id[0] && life_delegates(w))
        return life_delegate(w, STEP(DISK_CAME), d->disk_id, d->device, false);
    return d->volume_id[0] ? use_volume(w, d, CINDER_ATTACHED) : 0;
}

int life_disks(struct work *w)
{
    int rc = life_name_devices(w->s, w->arena);

    for (size_t i = 0; i < w->s->n_disks && rc == 0; i++)
        if (w->s->disks[i]->state == RS__NOVA_PART_STATE__NOVA_WANTED)
            rc = life_disk_comes(w, w->s->disks[i]);
    return rc;
}

int life_disks_came(struct work *w)
{
    int rc = 0;

    for (size_t i = 0; i < w->s->n_disks && rc == 0; i++)
        if (w->s->disks[i]->state == RS__NOVA_PART_STATE__NOVA_WANTED)
            rc = life_disk_came(w, w->s->disks[i]);
    return rc;
}

int life_disk_leaves(struct work *w, const Rs__NovaDisk *d, bool with_server)
{
    if (d->volume_id[0] == '\0')
        return life_disk_drop(w, d->disk_id);
    if (life_delegates(w))   /* Never with the server: life_delete() is delegated as a whole. */
        return life_delegate(w, STEP(DISK_LEAVES), d->disk_id, NULL, false);
    int rc = d->attachment_id[0] ? cinder_detach(w->nova->options.cinder, d->attachment_id, w->err) : 0;
    if (rc || !with_server || !d->delete_on_termination || d->state == RS__NOVA_PART_STATE__NOVA_LEAVING)
        return rc;
    rc = cinder_volume_drop(w->nova->options.cinder, d->volume_id, w->err);
    if (rc && !life_may_pass(rc)) {   /* It has snapshots: that is no reason to keep the server. */
        log_warn("server.volume_stays", "server=%s volume=%s why=\"%s\"", w->s->id, d->volume_id, w->err->text);
        rc = 0;
    }
    return rc;
}

int life_disks_leave(struct work *w)
{
    int rc = 0;

    for (size_t i = 0; i < w->s->n_disks && rc == 0; i++)
        rc = life_disk_leaves(w, w->s->disks[i], true);
    return rc == 0 && w->s->rescue_disk[0] ? life_disk_drop(w, w->s->rescue_disk) : rc;
}

/* --- For the NBD server. --- */

static bool has_disk(const Rs__NovaServer *s, const char *id)
{
    for (size_t i = 0; i < s->n_disks; i++)
        if (s->disks[i]->volume_id[0] == '\0' && strcmp(s->disks[i]->disk_id, id) == 0)
            return true;
    return strcmp(s->rescue_disk, id) == 0;
}

int nova_find_disk(void *ctx, struct slice name, struct nbd_export *ret, struct error *err)
{
    struct nova *nova = ctx;
    uint8_t      bytes[UUID_BYTES];
    char         id[UUID_TEXT_MAX];

    if (!uuid_parse(name, bytes))
        return error_set(err, -ENOENT, "there is no disk of this name");
    uuid_text(bytes, id);
    for (const struct mirror_record *r = nova->rest.mirror.first[SERVER]; r; r = r->after)
        if (has_disk(SERVER_OF(r), id)) {
            task_charge_volume(nova->rest.env, SERVER_OF(r)->project_id, id);
            *ret = (struct nbd_export) { .disk = disk_id_of(id) };
            return 0;
        }
    return error_set(err, -ENOENT, "there is no disk %s", id);
}

/* --- Whose turn is it? --- */

static bool uses_disk(const Rs__NovaServer *s, const char *id)
{
    for (size_t i = 0; i < s->n_disks; i++)
        if (strcmp(s->disks[i]->disk_id, id) == 0)
            return !life_is_unbuilt(s);
    return strcmp(s->rescue_disk, id) == 0;
}

int life_disk_seize(struct work *w, const char *disk_id)
{
    struct disk_id id = disk_id_of(disk_id);
    struct disk   *disk = NULL;

    for (const struct mirror_record *r = w->nova->rest.mirror.first[SERVER]; r; r = r->after)
        if (strcmp(SERVER_OF(r)->host, w->s->host) != 0 && uses_disk(SERVER_OF(r), disk_id))
            return 0;   /* A guest elsewhere shares it. */
    cinder_reconnect(w->nova->options.cinder, disk_id);   /* A dead host that is no proxy may have it open here. */
    int rc = disk_open(w->nova->options.disks, &id, NULL, 0, life_deadline(w), &disk, w->err);
    if (rc == 0)
        disk_close(disk);
    return life_may_pass(rc) ? rc : 0;   /* One that is gone or damaged holds up nothing. */
}

int life_disks_seize(struct work *w)
{
    int rc = w->s->rescue_disk[0] ? life_disk_seize(w, w->s->rescue_disk) : 0;

    for (size_t i = 0; i < w->s->n_disks && rc == 0; i++)
        rc = life_disk_seize(w, w->s->disks[i]->disk_id);
    return rc;
}

/* As the store has it now. A host that is cut off knows only what was: it must not take a disk back from where its server was evacuated to. */
int life_read_server(struct nova *nova, const char *id, struct arena *arena, const Rs__NovaServer **ret, struct error *err)
{
    struct control_entry entry;
    const char          *whole = arena_printf(arena, "%sserver/%s", nova->rest.mirror.prefix, id);
    int                  rc = whole ? control_get(nova->rest.mirror.control, slice_str(whole), arena, &entry) : -ENOMEM;

    *ret = rc == 0 ? record_unpack(arena, &rs__nova_server__descriptor, entry.value) : NULL;
    return rc ? error_set(err, rc, "it is not known where the server is: %s", error_text(rc)) : *ret ? 0 : -ENOMEM;
}

/* Here, or nowhere: 0. '*ret_late': it is just migrating to this host. */
static int judge(const char *here, const Rs__NovaServer *s, bool *ret_late, struct error *err)
{
    if (s->host[0] == '\0' || strcmp(s->host, here) == 0 || named_mutant("disk-any-host"))
        return 0;
    *ret_late = s->job == RS__NOVA_JOB__NOVA_MIGRATE_LIVE && (s->step == 1 || s->step == 2) && strcmp(s->target_host, here) == 0;
    return *ret_late ? 0 : error_set(err, -EBUSY, "server %s has it, on %s", s->id, s->host);
}

int nova_disk_turn(struct nova *nova, struct nbd_export *export, struct error *err)
{
    char  id[UUID_TEXT_MAX];
    char  users[DISK_USERS_MAX][UUID_TEXT_MAX];
    int   count = 0, rc = 0;

    uuid_text(export->disk.bytes, id);
    for (const struct mirror_record *r = nova->rest.mirror.first[SERVER]; r && count < DISK_USERS_MAX; r = r->after)
        if (uses_disk(SERVER_OF(r), id))
            snprintf(users[count++], UUID_TEXT_MAX, "%s", SERVER_OF(r)->id);
    for (int i = 0; i < count; i++) {   /* Of several that share a volume one is enough. */
        const Rs__NovaServer *s;
        struct arena          arena;
        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        rc = life_read_server(nova, users[i], &arena, &s, err);
        if (rc == 0)
            rc = judge(nova->host.name ? nova->host.name : "", s, &export->late, err);
        arena_done(&arena);
        if (rc == 0)
            return 0;
    }
    return rc == -ENOENT ? 0 : rc;   /* It was just deleted. */
}

const char *nova_host_on_node(const struct nova *nova, const char *server_id, uint32_t node)
{
    const struct mirror_record *server = mirror_get(&nova->rest.mirror, SERVER, server_id);
    const struct mirror_record *host = server ? mirror_get(&nova->rest.mirror, SERVER_HOST, SERVER_OF(server)->host) : NULL;

    return host && SERVER_HOST_OF(host)->node == node ? SERVER_OF(server)->host : NULL;
}

/* A guest that has survived its host's death must not open it again behind life_disk_seize(). */
static bool is_being_taken(const struct nova *nova, const Rs__NovaServer *s, const char *id)
{
    for (size_t i = 0; i < s->n_disks; i++)
        if (strcmp(s->disks[i]->disk_id, id) == 0 && s->disks[i]->state == RS__NOVA_PART_STATE__NOVA_LEAVING)
            return life_host_is_dead(nova, s->host);
    return false;
}

int nova_guest_disk(struct nova *nova, const char *host, const char *server_id, struct slice disk_id, bool *ret_late, struct error *err)
{
    const Rs__NovaServer *s;
    struct arena          arena;
    uint8_t               bytes[UUID_BYTES];
    char                  id[UUID_TEXT_MAX];

    if (!uuid_parse(disk_id, bytes))
        return error_set(err, -ENOENT, "there is no disk of this name");
    uuid_text(bytes, id);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = life_read_server(nova, server_id, &arena, &s, err);
    if (rc == -ENOENT || (rc == 0 && (!s->host[0] || !uses_disk(s, id) || is_being_taken(nova, s, id))))
        rc = error_set(err, -EACCES, "that is no disk of server %s", server_id);
    if (rc == 0)
        rc = judge(host, s, ret_late, err);
    if (rc == 0 && s->job == RS__NOVA_JOB__NOVA_MIGRATE_LIVE && s->step < 3)   /* The source too: the guest may have left already. */
        *ret_late = true;
    arena_done(&arena);
    return rc;
}
