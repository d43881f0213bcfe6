/* proxy/block/disk/create.c - new disks, empty or as clones.
 *
 * A clone begins with the view of its parent's snapshot, so that it costs three small row writes whatever its size. First it has a head
 * (forming), then the snapshot knows it, then it counts: who deletes the snapshot meanwhile finds either of them. */
#include <assert.h>

#include "proxy/block/disk/private.h"

struct create {
    struct disk_service     *service;
    const struct disk_shape *shape;
    struct view              view;      /* To begin with. */
    uint64_t                 epoch;
    struct disk_wrapped_key  key;
    struct lazy              lazy;
};

static bool same(const struct disk_service *s, const struct head *head, const struct disk_shape *shape)
{
    return !head->dying && head->view.size >= shape->size && head->compress == shape->compress &&
           disk_policy_current(s, head->policy) == disk_policy_current(s, shape->policy) &&
           (head->key.size || !shape->encrypt) && (head->forming || head->cloned == (shape->parent != NULL));
}

static int create_head(void *ctx, bool exists, struct head *head, struct error *err)
{
    const struct create     *c = ctx;
    const struct disk_shape *shape = c->shape;

    if (exists && head->lazy.end && memcmp(&head->lazy.source, &c->lazy.source, sizeof c->lazy.source) != 0)
        return error_set(err, -EEXIST, "a disk with this id is being restored");
    if (exists)
        return same(c->service, head, shape) ? -EALREADY : error_set(err, -EEXIST, "there is a disk with this id");
    *head = (struct head) { .epoch = c->epoch, .policy = shape->policy, .compress = shape->compress, .view = c->view,
                            .next_group = c->view.next_group, .own_group = c->view.next_group, .key = c->key,
                            .usage = { .measured = true, .rested = true }, .retained_known = true, .lazy = c->lazy };
    head->view.size = shape->size;
    if (shape->parent) {
        head->forming = head->cloned = true;
        head->parent = *shape->parent;
        head->parent_snapshot = *shape->snapshot;
    }
    return 0;
}

static int formed(void *ctx, bool exists, struct head *head, struct error *err)
{
    (void)ctx;
    if (!exists || head->dying)
        return error_set(err, -ENOENT, "the disk was deleted meanwhile");
    if (!head->forming)
        return -EALREADY;
    head->forming = false;
    return 0;
}

WAITS static int read_parent(struct disk_service *s, const struct disk_shape *shape, int64_t deadline, struct create *create,
                             struct error *err)
{
    struct head  head = { 0 };
    struct shard shard;
    int          rc = disk_shard(s, shape->parent, &shard, err);

    if (rc)
        return rc;
    rc = disk_head_read(s, &shard, deadline, &head, err);
    if (rc == 0 && snapshot_at(&head, shape->snapshot) < 0)
        rc = error_set(err, -ENOENT, "there is no such snapshot");
    if (rc == 0)
        rc = snapshot_read(s, &shard, shape->snapshot, deadline, &create->view, NULL, err);
    if (rc == 0 && shape->size < create->view.size)
        rc = error_set(err, -EINVAL, "a clone can't be smaller than its snapshot");
    if (rc == 0 && shape->encrypt && head.key.size == 0)
        rc = error_set(err, -EINVAL, "a clone of an unencrypted disk can't be encrypted");
    create->key = head.key;
    head_done(&head);
    disk_shard_drop(&shard);
    return rc;
}

WAITS static int create_disk(struct disk_service *s, const struct disk_id *id, const struct disk_shape *shape, struct lazy lazy,
                             int64_t deadline, struct error *err)
{
    /* A disk that had the id before was of lower epochs, and the journals remember them. */
    struct create create = { .service = s, .shape = shape, .view = { .next_group = 1 }, .epoch = hlc_ms(hlc_next(s->o.hlc)), .lazy = lazy };
    struct shard  shard;
    int           rc = 0;

    if (shape->size == 0 || shape->size % DISK_SECTOR || shape->size > DISK_SIZE_MAX || !shape->parent != !shape->snapshot)
        return error_set(err, -EINVAL, "a disk has a multiple of %d bytes, up to %llu", DISK_SECTOR, (unsigned long long)DISK_SIZE_MAX);
    if (!s->o.directory.policy(s->o.directory.ctx, shape->policy))
        return error_set(err, -EINVAL, "there is no storage policy %u", shape->policy);
    if (shape->parent)
        rc = read_parent(s, shape, deadline, &create, err);
    else if (shape->encrypt)
        rc = disk_key_create(s, &create.key, err);
    if (rc == 0)
        rc = disk_shard(s, id, &shard, err);
    if (rc)
        return rc;
    rc = disk_head_change(s, &shard, create_head, &create, deadline, NULL, err);
    if (rc == -EALREADY)
        rc = 0;
    if (rc == 0 && shape->parent) {
        rc = child_add(s, shape->parent, shape->snapshot, id, deadline, err);
        if (rc == 0)
            rc = disk_head_change(s, &shard, formed, NULL, deadline, NULL, err);
        if (rc == -EALREADY)
            rc = 0;
        if (rc == -ENOENT)
            disk_delete(s, id, deadline, NULL);
    }
    disk_shard_drop(&shard);
    return rc;
}

WAITS int disk_create(struct disk_service *s, const struct disk_id *id, const struct disk_shape *shape, int64_t deadline,
                      struct error *err)
{
    return create_disk(s, id, shape, (struct lazy) { 0 }, deadline, err);
}

WAITS int disk_create_lazy(struct disk_service *s, const struct disk_id *id, const struct disk_shape *shape, const struct disk_id *source,
                           uint64_t source_bytes, int64_t deadline, struct error *err)
{
    struct lazy lazy = { *source, 0, (source_bytes + BLOCK_BYTES - 1) / BLOCK_BYTES, env_random64(s->env) };

    assert(!shape->parent);
    if (source_bytes > shape->size)
        return error_set(err, -EINVAL, "the disk is smaller than the backup");
    return create_disk(s, id, shape, lazy, deadline, err);
}
