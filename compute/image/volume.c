/* compute/image/volume.c - images and volumes, which are both disks: what the volume service asks (proxy/block/api/images.h). */
#include <stdio.h>

#include "base/schedule/flow_usage.h"
#include "compute/image/private.h"
#include "compute/image/qcow2.h"
#include "proxy/block/disk/reclaim.h"

enum { VIEW_WAIT_MS = 3000 };

/* --- From an image to a volume. --- */

static const struct mirror_record *find_named(const struct glance *g, const struct rest_call *call, const char *name)
{
    const struct mirror_record *found = NULL;

    for (const struct mirror_record *r = g->rest.mirror.first[IMAGE]; r; r = r->after) {
        if (strcmp(IMAGE_OF(r)->name, name) != 0 || !glance_sees(call, IMAGE_OF(r)))
            continue;
        if (found)
            return NULL;
        found = r;
    }
    return found;
}

static bool find(void *ctx, struct rest_call *call, const char *name, struct cinder_image *ret)
{
    const struct glance        *g = ctx;
    const struct mirror_record *record = strchr(name, '/') ? NULL : mirror_get(&g->rest.mirror, IMAGE, name);

    if (record == NULL || !glance_sees(call, IMAGE_OF(record)))
        record = find_named(g, call, name);
    const Rs__GlanceImage *i = record ? rest_copy(call, record) : NULL;
    if (i == NULL)
        return false;
    *ret = (struct cinder_image) {
        .id = i->id, .name = i->name, .status = i->status, .disk_format = i->disk_format, .container_format = i->container_format,
        .checksum = i->checksum, .size = i->size, .virtual_size = i->virtual_size, .min_disk = i->min_disk, .min_ram = i->min_ram,
        .properties = { i->properties, i->n_properties },
    };
    return true;
}

WAITS static int disk(void *ctx, const char *id, const char *policy, struct disk_id *ret, struct error *err)
{
    struct glance *g = ctx;
    int64_t        deadline = env_now(g->options.env) + VIEW_WAIT_MS * NS_PER_MS;

    for (;;) {
        const struct mirror_record *record = mirror_get(&g->rest.mirror, IMAGE, id);
        const char                 *view = record ? glance_view(IMAGE_OF(record), policy) : NULL;
        if (view) {
            *ret = disk_id_of(view);
            return 0;
        }
        if (record == NULL)
            return error_set(err, -ENOENT, "the image is gone");
        if (!glance_view_comes(IMAGE_OF(record)))
            return error_set(err, -EINVAL, "there is no disk in the image: %s", IMAGE_OF(record)->view_error);
        if (waitq_wait(&g->rest.mirror.moved, deadline))
            return -EAGAIN;
    }
}

/* --- From a volume to an image. --- */

static bool room(void *ctx, const char *project) { return glance_room(ctx, project, GLANCE_IMAGES, 1); }

WAITS static int create(void *ctx, const struct cinder_upload *u)
{
    struct glance  *g = ctx;
    Rs__GlanceImage image = RS__GLANCE_IMAGE__INIT;
    struct arena    arena;
    char            id[UUID_TEXT_MAX], view[UUID_TEXT_MAX];
    int             rc = -ENOMEM;

    if (mirror_get(&g->rest.mirror, IMAGE, u->id))
        return 0;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct txn *txn = arena_new(&arena, struct txn);
    uuid_new(g->options.env, id);
    image.id = (char *)(uintptr_t)u->id;
    image.owner = (char *)(uintptr_t)u->project;
    image.name = (char *)(uintptr_t)u->name;
    image.visibility = (char *)(uintptr_t)u->visibility;
    image.protected_ = u->guarded;
    image.status = "saving";
    image.disk_format = u->qcow2 ? "qcow2" : "raw";
    image.container_format = (char *)(uintptr_t)u->container_format;
    image.min_disk = u->min_disk;
    image.min_ram = u->min_ram;
    image.properties = u->properties.pair;
    image.n_properties = u->properties.count;
    image.created_at = image.updated_at = env_wall(g->options.env) / NS_PER_US;
    image.incoming = glance_copy_new(&arena, u->policy, id);   /* Without a writer: it is the volume's agent, wherever that is. */
    if (u->qcow2) {
        uuid_new(g->options.env, view);
        image.view = glance_copy_new(&arena, u->policy, view);
    }
    if (txn && image.incoming && (image.view || !u->qcow2)) {
        txn_begin(txn, &g->rest.mirror, &arena);
        txn_require(txn, CONTROL_IF_MISSING, 0, "image/%s", u->id);
        txn_put(txn, &image.base, "image/%s", u->id);
        rc = txn_commit(txn);
    }
    arena_done(&arena);
    return rc == -E_CONDITION ? 0 : rc;
}

struct filled {
    uint64_t          disk_size;
    bool              encrypted;
    struct image_sums sums;      /* Of a converted image. */
};

/* The mark comes first, because a volume takes only so many of an image's properties. */
static int mark_secret(struct arena *arena, Rs__GlanceImage *image)
{
    Rs__RestPair **all = arena_array(arena, Rs__RestPair *, image->n_properties + 1);
    size_t         count = 1;

    if (all == NULL || (all[0] = record_new(arena, &rs__rest_pair__descriptor)) == NULL)
        return -ENOMEM;
    all[0]->name = IMAGE_SECRET_PROPERTY;
    all[0]->value = "true";
    for (size_t i = 0; i < image->n_properties; i++)
        if (strcmp(image->properties[i]->name, IMAGE_SECRET_PROPERTY) != 0)
            all[count++] = image->properties[i];
    image->properties = all;
    image->n_properties = count;
    return 0;
}

static int activate(void *ctx, struct txn *txn, Rs__GlanceImage *image)
{
    struct filled *f = ctx;

    if (image->incoming == NULL)
        return -EALREADY;
    image->copies = arena_new(txn->arena, Rs__GlanceCopy *);
    if (image->copies == NULL)
        return -ENOMEM;
    image->copies[0] = image->incoming;
    image->n_copies = 1;
    image->incoming = NULL;
    image->size = image->virtual_size = (int64_t)f->disk_size;
    if (image->view) {
        image->viewed = true;
        image->size = (int64_t)f->sums.size;
        image->checksum = f->sums.checksum;
        image->hash = f->sums.hash;
    }
    image->status = "active";
    return f->encrypted ? mark_secret(txn->arena, image) : 0;
}

/* As a volume is cloned: by a snapshot that has the new disk's id, and goes when nothing reads from it. */
WAITS static int clone(struct glance *g, const struct disk_id *volume, const struct disk_id *id, uint16_t policy, int64_t deadline,
                       struct filled *filled, struct error *err)
{
    struct disk_service *disks = g->options.disks;
    struct disk_shape    shape = { .policy = policy, .parent = volume, .snapshot = id };
    struct disk_info     info;
    int                  rc = disk_info(disks, id, deadline, &info, err);

    if (rc == -ENOENT) {
        rc = disk_info(disks, volume, deadline, &info, err);
        shape.size = info.size;
        if (rc == 0)
            rc = disk_snapshot(disks, volume, id, 1, deadline, err);
        if (rc == 0)
            rc = disk_create(disks, id, &shape, deadline, err);
    }
    if (rc)
        return rc;
    filled->disk_size = info.size;
    filled->encrypted = info.key.size > 0;
    rc = disk_snapshot_delete(disks, volume, id, deadline, err);
    if (rc == 0 || rc == -ENOENT)
        rc = disk_reclaim(disks, id, deadline, err);   /* From a node that died in the next step. */
    return rc ? rc : disk_snapshot(disks, id, id, 1, deadline, err);
}

/* Writes the clone 'from' as qcow2 into the disk 'to'. */
WAITS static int convert(struct glance *g, const struct disk_id *from, const struct disk_id *to, uint16_t policy, int64_t deadline,
                         struct filled *filled, struct error *err)
{
    struct image_sink *sink = NULL;
    struct disk       *disk = NULL;
    int                rc = disk_open(g->options.disks, from, from, DISK_READ_ONLY, deadline, &disk, err);

    if (rc == 0)
        rc = image_sink_new(g->options.env, g->options.disks, to, policy, 0, &sink);
    if (rc == 0 && filled->encrypted)
        image_sink_encrypt(sink);
    if (rc == 0)
        rc = image_sink_resume(sink, err);
    if (rc == 0)
        rc = qcow2_write(disk, sink, GLANCE_SIZE_MAX, err);
    if (rc == 0)
        rc = image_sink_end(sink, &filled->sums, err);
    image_sink_free(sink);
    disk_close(disk);
    return rc;
}

/* The clone of the volume is a raw image's bytes, or the disk inside a qcow2 image. */
WAITS static int fill(void *ctx, const char *id, const struct disk_id *volume, int64_t deadline, struct error *err)
{
    struct glance              *g = ctx;
    const struct mirror_record *record = mirror_get(&g->rest.mirror, IMAGE, id);
    const Rs__GlanceCopy       *copy = record ? IMAGE_OF(record)->incoming : NULL;
    const struct policy        *policy = copy ? glance_store(g, slice_str(copy->store)) : NULL;
    struct arena                arena;
    struct filled               filled = { 0 };

    if (copy == NULL)   /* Deleted, or done before. */
        return 0;
    if (policy == NULL)
        return error_set(err, -EINVAL, "there is no store '%s'", copy->store);
    struct flow    former = task_set_job(FLOW_JOB_VOLUME_COPY, FLOW_BULK);
    task_set_flow(flow_for_subject(g->options.env, task_flow(), slice_str(IMAGE_OF(record)->owner), FLOW_SUBJECT_IMAGE, slice_str(id)));
    bool           converts = IMAGE_OF(record)->view != NULL;
    struct disk_id target = disk_id_of(copy->disk), inside = converts ? disk_id_of(IMAGE_OF(record)->view->disk) : target;
    int            rc = clone(g, volume, &inside, policy->index, deadline, &filled, err);
    if (rc == 0 && converts)
        rc = convert(g, &inside, &target, policy->index, deadline, &filled, err);
    task_set_flow(former);
    if (rc)
        return rc;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = glance_change(g, id, activate, &filled, &arena);
    deadline = env_now(g->options.env) + GLANCE_CALL_MS * NS_PER_MS;
    if (rc == -ENOENT)   /* The image went before its disks came. */
        rc = disk_delete(g->options.disks, &target, deadline, err) ?: disk_delete(g->options.disks, &inside, deadline, err);
    arena_done(&arena);
    return rc == -EALREADY ? 0 : rc;
}

static int give_up(void *ctx, struct txn *txn, Rs__GlanceImage *image)
{
    struct glance *g = ctx;

    if (rest_is_word("active deactivated", slice_str(image->status)))   /* It was completed first. */
        return -EALREADY;
    glance_trash(txn, g->options.env, image->incoming, "");
    glance_trash(txn, g->options.env, image->view, "");
    image->incoming = image->view = NULL;
    image->status = "killed";
    return 0;
}

WAITS static void kill(void *ctx, const char *id)
{
    struct glance *g = ctx;
    struct arena   arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    glance_change(g, id, give_up, g, &arena);
    arena_done(&arena);
}

/* --- Images of servers that nobody needs any more. --- */

WAITS static int drop(void *ctx, const char *id, struct error *err)
{
    struct glance              *g = ctx;
    const struct mirror_record *record = mirror_get(&g->rest.mirror, IMAGE, id);
    char                        owner[IDENTITY_ID_MAX];

    if (record == NULL)
        return 0;
    snprintf(owner, sizeof owner, "%s", IMAGE_OF(record)->owner);
    const struct rest_inside inside = { .project = owner, .param = id };
    int                      rc = rest_inside(&g->rest, &inside, glance_image_delete, err);
    return rc == -ENOENT ? 0 : rc;
}

static bool is_backup(const Rs__GlanceImage *i, const char *server_id, const char *type)
{
    const char *server = rest_pair(i->properties, i->n_properties, "instance_uuid"), *own = rest_pair(i->properties, i->n_properties, "backup_type");
    return server && own && strcmp(server, server_id) == 0 && strcmp(own, type) == 0;
}

/* One at a time, the oldest first: after each the records are looked at again. */
WAITS static int rotate(void *ctx, const char *server_id, const char *type, int64_t keep, struct error *err)
{
    struct glance *g = ctx;

    for (;;) {
        const struct mirror_record *oldest = NULL;
        int64_t                     count = 0;
        char                        id[UUID_TEXT_MAX];
        for (const struct mirror_record *r = g->rest.mirror.first[IMAGE]; r; r = r->after) {
            if (!is_backup(IMAGE_OF(r), server_id, type))
                continue;
            count++;
            if (oldest == NULL || IMAGE_OF(r)->created_at < IMAGE_OF(oldest)->created_at)
                oldest = r;
        }
        if (count <= keep || oldest == NULL)
            return 0;
        snprintf(id, sizeof id, "%s", IMAGE_OF(oldest)->id);
        int rc = drop(ctx, id, err);
        if (rc)
            return rc;
    }
}

void glance_volumes_init(struct glance *g)
{
    g->volumes = (struct cinder_images) { .ctx = g, .find = find, .disk = disk, .room = room, .create = create, .fill = fill, .kill = kill, .drop = drop,
                                          .rotate = rotate };
}
