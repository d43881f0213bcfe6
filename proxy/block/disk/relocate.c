/* proxy/block/disk/relocate.c - see relocate.h. */
#include "proxy/block/disk/relocate.h"

#include <assert.h>
#include <stdlib.h>

#include "base/counter.h"
#include "proxy/block/disk/bundle/bundle.h"
#include "proxy/block/disk/forward.h"

COUNTER(disk_segments_relocated,
        "Segments of virtual disks copied out of a storage policy that is being removed.");

enum {
    DRAIN_DISKS_MAX = 4096, /* Of one call. */
    BUNDLE_PAGE_ROWS = 16,
    LOOK_BYTES = 64 * 1024 /* The cost of a segment that needs no copy. */
};

/* --- Draining. --- */

/* Segments are stored by writes, by packing, and under the checkpoint lock. */
WAITS static int drain(struct disk *disk)
{
    struct span all = {.end = UINT64_MAX, .exclusive = true};
    int rc = span_enter(disk, &all);

    if (rc)
        return rc;
    span_leave(disk, &all);
    rc = credit_take(&disk->checkpoint_lock, 1, env_now(disk->service->env) + READ_MS * NS_PER_MS);
    if (rc)
        return rc;
    credit_give(&disk->checkpoint_lock, 1);
    return disk_pack(disk, false);
}

WAITS static int drain_loop(struct disk_service *s, const void *policy_bit)
{
    uint64_t bit = *(const uint64_t *)policy_bit;

    for (uint32_t i = 0; i < DRAIN_DISKS_MAX && !s->stopping; i++) {
        struct disk *disk = s->disks;

        while (disk && (disk->failed || !(disk->stored_in & bit)))
            disk = disk->next;
        if (!disk)
            return 0;
        if (disk->state != DISK_OPEN)
            break;
        disk->handles++;
        int rc = drain(disk);
        if (rc == 0)
            disk->stored_in &= ~bit;
        disk_close(disk);
        if (rc)
            return rc;
    }
    return -EAGAIN;
}

int disk_service_drain(struct disk_service *s, const struct policy *policy)
{
    uint64_t bit = UINT64_C(1) << policy->index;

    assert(policy->successor);
    if (s->stopping)
        return -EAGAIN;
    wait_group_add(&s->asked, 1); /* The services outlive this. */
    int rc = disk_on_each_loop(s, drain_loop, &bit);
    wait_group_done(&s->asked);
    return rc;
}

/* --- Moving. --- */

struct mover {
    struct disk_service *s;
    const struct disk_id *id;
    const struct disk_relocation *how;
    struct shard shard;
    uint64_t own_group;
    int failure; /* Of a segment that was passed over. */
    struct error *err;
};

/* In doubt the disk's writer has not. */
WAITS static bool was_released(struct mover *m, const struct group_about *group,
                               const struct blob_ref *segment)
{
    uint8_t name[GROUP_ROW_BYTES];
    struct row_state row;
    struct arena arena;

    if (group->epoch == 0) /* group_recover() left it open, so the row's name is not known. */
        return false;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    bool released = row_read(m->s->o.rows, &m->shard, group_row(group, name), ROW_META,
                             env_now(m->s->env) + CALL_MS * NS_PER_MS, &arena, &row, NULL) == 0;
    for (size_t i = 0; released && row.exists && i < row.value->n_extents; i++) {
        ProtobufCBinaryData named = row.value->extents[i]->blob;

        released = !slice_equal(slice_of(named.data, named.len), slice_of(segment->id, BLOB_ID_BYTES));
    }
    arena_done(&arena);
    return released;
}

WAITS static int copy(struct mover *m, const struct blob_ref *segment, const struct blob_ref *source)
{
    struct buf *chunk[DRAFT_CHUNKS] = {0};
    struct buf_part parts[DRAFT_CHUNKS];

    if (segment->size == 0 || segment->size > SEGMENT_BLOCKS * BLOCK_BYTES)
        return -E_CORRUPT;
    int rc = chunks_grow(chunk, segment->size / BLOCK_BYTES);
    uint32_t count = chunk_parts(chunk, segment->size, parts);
    for (uint32_t i = 0; i < count && rc == 0; i++)
        rc = bytes_read_once(m->s, source, i * DRAFT_CHUNK_BYTES, parts[i].size, chunk[i],
                             env_now(m->s->env) + READ_MS * NS_PER_MS, m->err);
    if (rc == 0)
        rc = forward_store(m->s, &m->shard, segment, source, parts, count, m->err);
    chunks_free(chunk);
    return rc;
}

WAITS static int move(struct mover *m, const struct group_about *group, const struct blob_ref *segment,
                      bool *ret_copied)
{
    struct blob_ref at = *segment;
    Rs__Extent original;
    int rc = forward_read(m->s, m->id, segment->id, &at, m->err);

    if (rc && rc != -ENOENT)
        return rc;
    if (rc && at.policy != m->how->from->index)
        return 0; /* It waits for the removal of its own policy. */
    if (at.policy == m->how->from->index && was_released(m, group, segment)) /* The cleaner has dropped it. */
        return rc ? 0 : forward_erase(m->s, &m->shard, segment->id);
    if (at.policy == m->how->from->index) {
        rc = copy(m, segment, &at);
        *ret_copied = rc == 0;
        if (was_released(m, group, segment))
            return forward_erase(m->s, &m->shard, segment->id);
    }
    if (rc)
        return rc;
    /* Only now that a row names a durable copy. The group's row still names it, so nobody else would. */
    blob_ref_extent(segment, &original);
    (void)blob_delete(m->s->o.blobs, &original, env_now(m->s->env) + CALL_MS * NS_PER_MS, NULL);
    return 0;
}

/* One that fails is passed over, so that it does not keep the others in the old policy. */
WAITS static int visit(void *ctx, const struct group_about *group, const struct blob_ref *segment)
{
    struct mover *m = ctx;
    bool copied = false;

    if (m->s->stopping || task_cancelled())
        return -ECANCELED;
    if (group->number < m->own_group || !forward_possible(m->s, segment->policy))
        return 0;
    int rc = move(m, group, segment, &copied);
    if (rc)
        m->failure = rc;
    counter_add(disk_segments_relocated, copied);
    int stop =
        m->how->visited(m->how->ctx, copied ? segment->size : 0, copied || rc ? segment->size : LOOK_BYTES);
    return stop == 0 && rc == -ENOSPC ? rc : stop;
}

/* '*ret_bytes' is 0 if the row has no more bundles in the policy. */
WAITS static int move_bundle(struct mover *m, const struct bundle_key *key, struct bundle_plan *plan,
                             uint32_t *ret_bytes)
{
    struct bundles *row;
    uint32_t at = 0;
    int rc = bundles_read(m->s, &m->shard, key, disk_call_deadline(m->s), &row, m->err);

    *ret_bytes = 0;
    while (row && at < row->count && row->bundle[at].policy != m->how->from->index)
        at++;
    if (row && at < row->count) {
        *ret_bytes = row->bundle[at].size;
        *plan = (struct bundle_plan){.policy = m->how->from->index};
        for (uint32_t slot = 0; slot < GROUP_SEGMENTS; slot++) {
            if (!row->entry[slot].kept || row->entry[slot].bundle != at)
                continue;
            plan->segments |= UINT64_C(1) << slot;
            plan->keep[slot] = row->entry[slot].kept;
            plan->keep_bytes[slot] = row->entry[slot].kept_bytes;
        }
        rc = bundles_rewrite(m->s, &m->shard, key, plan, &row, m->err);
    }
    free(row);
    return rc;
}

WAITS static int move_bundles_of(struct mover *m, struct slice name)
{
    struct bundle_plan *plan = malloc(sizeof *plan);
    struct bundle_key key;
    uint32_t bytes = 1;
    int stop = plan ? 0 : -ENOMEM;

    memcpy(key.name, name.data, sizeof key.name);
    for (uint32_t i = 0; i <= GROUP_SEGMENTS && bytes && stop == 0; i++) {
        int rc = m->s->stopping ? -ECANCELED : move_bundle(m, &key, plan, &bytes);

        stop = m->how->visited(m->how->ctx, rc ? 0 : bytes, bytes + LOOK_BYTES);
        if (rc == 0)
            continue;
        m->failure = rc;
        if (stop == 0 && (rc == -ENOSPC || rc == -ECANCELED))
            stop = rc;
        break;
    }
    free(plan);
    return stop;
}

WAITS static int move_bundles(struct mover *m)
{
    struct row_range range = {.prefix = BUNDLE_ROW_PREFIX, .uncounted = true, .limit = BUNDLE_PAGE_ROWS};
    struct row_page page = {.more = true};
    uint8_t after[BUNDLE_ROW_BYTES];
    struct arena arena;
    int rc = 0;

    arena_init(&arena, 4 * ARENA_LIMIT_DEFAULT);
    while (rc == 0 && page.more) {
        arena_reset(&arena);
        rc = row_list(m->s->o.rows, &m->shard, &range, disk_call_deadline(m->s), &arena, &page, m->err);
        for (uint32_t i = 0; rc == 0 && i < page.count; i++) {
            if (page.entries[i].name.size != sizeof after) {
                rc = error_set(m->err, -E_CORRUPT, "a row of the disk has an impossible name");
                break;
            }
            memcpy(after, page.entries[i].name.data, sizeof after);
            range.after = slice_of(after, sizeof after);
            rc = move_bundles_of(m, range.after);
        }
    }
    arena_done(&arena);
    return rc;
}

int disk_relocate(struct disk_service *s, const struct disk_id *id, const struct disk_relocation *how,
                  struct error *err)
{
    struct mover m = {.s = s, .id = id, .how = how, .err = err};
    struct head head = {0};
    int rc = s->stopping ? -ECANCELED : disk_shard(s, id, &m.shard, err);

    assert(how->from->successor);
    if (rc)
        return rc;
    wait_group_add(&s->asked, 1); /* The service outlives this. */
    rc = disk_head_read(s, &m.shard, env_now(s->env) + CALL_MS * NS_PER_MS, &head, err);
    m.own_group = head.own_group;
    head_done(&head);
    bool exists = rc == 0;
    if (exists)
        rc = needs_each(s, id, visit, &m);
    if (rc == 0 || (exists && rc == -E_UNAVAILABLE)) {
        int moved = move_bundles(&m);
        rc = rc ? rc : moved;
    }
    if (!exists && rc == -ENOENT)
        rc = 0;
    disk_shard_drop(&m.shard);
    wait_group_done(&s->asked);
    return rc ? rc : m.failure;
}
