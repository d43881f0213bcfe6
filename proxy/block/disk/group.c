/* proxy/block/disk/group.c - blobs of segments are named before there are any.
 *
 * Garbage collection deletes what no row names. So a group of GROUP_SEGMENTS ids is put into a row before the first of
 * them is written, and a segment costs no row of its own. */
#include <stdlib.h>

#include "base/counter.h"
#include "proxy/block/disk/bundle/bundle.h"
#include "proxy/block/disk/private.h"

COUNTER(disk_groups, "Groups of segments that virtual disks began.");

enum { ROW_ARENA_BYTES = 1024 * 1024, RETRY_MS = 100 };

struct naming {
    struct naming     *next;
    struct disk       *disk;
    struct group_about about;
    int                rc;          /* -EINPROGRESS: not yet. */
};

struct slice group_row(const struct group_about *group, uint8_t out[GROUP_ROW_BYTES])
{
    memcpy(out, "\0bs", 3);
    put_u64be(out + 3, group->number);
    put_u64be(out + 11, group->epoch);
    return slice_of(out, GROUP_ROW_BYTES);
}

static int add_extent(const struct group_about *group, uint32_t segment, uint8_t k, struct arena *arena, Rs__RowValue *value)
{
    Rs__Extent *e = arena_new(arena, Rs__Extent);
    uint8_t    *id = e ? arena_alloc(arena, BLOB_ID_BYTES) : NULL;

    if (!id)
        return -ENOMEM;
    group_blob(group, segment, k, id);
    rs__extent__init(e);
    e->blob = (ProtobufCBinaryData) { BLOB_ID_BYTES, id };
    e->policy = group->policy;
    e->own = true;
    value->extents[value->n_extents++] = e;
    return 0;
}

int group_value(const struct group_about *group, const struct group *known, uint64_t segments, struct arena *arena,
                Rs__RowValue **ret_value)
{
    Rs__RowValue *value = arena_new(arena, Rs__RowValue);
    uint8_t      *meta = arena_alloc(arena, GROUP_BYTES);
    int           rc = 0;

    if (!value || !meta)
        return -ENOMEM;
    rs__row_value__init(value);
    group_encode(meta, group);
    value->meta = (ProtobufCBinaryData) { GROUP_BYTES, meta };
    value->extents = arena_array(arena, Rs__Extent *, GROUP_SEGMENTS * group->k);
    value->tombstone = segments == 0;
    if (!value->extents)
        return -ENOMEM;
    for (uint32_t i = 0; i < GROUP_SEGMENTS; i++) {
        uint8_t k = group_segment(known, i).k;

        if (!(segments >> i & 1))
            continue;
        if (k)
            rc = add_extent(group, i, k, arena, value);
        for (uint8_t any = group->k; k == 0 && any > 0 && rc == 0; any--)
            rc = add_extent(group, i, any, arena, value);
        if (rc)
            return rc;
    }
    *ret_value = value;
    return 0;
}

uint64_t group_row_segments(const Rs__RowValue *value, struct group_about *ret_about)
{
    struct bytes_reader reader;
    struct record       r;
    uint64_t            bits = 0;

    bytes_reader_init(&reader, slice_of(value->meta.data, value->meta.len));
    if (record_next(&reader, &r) != 1 || r.kind != RECORD_GROUP)
        return 0;
    *ret_about = r.group;
    for (size_t i = 0; i < value->n_extents; i++)
        if (value->extents[i]->blob.len == BLOB_ID_BYTES)
            bits |= UINT64_C(1) << ((blob_id_time(value->extents[i]->blob.data) - blob_id_time(r.group.blob)) % GROUP_SEGMENTS);
    return bits;
}

bool disk_row(struct slice name)
{
    return slice_starts(name, SLICE("\0b"));
}

bool disk_group_row(struct slice name)
{
    return slice_starts(name, SLICE("\0bs"));
}

bool disk_cleaned_row(struct slice name)
{
    return disk_group_row(name) || slice_starts(name, BUNDLE_ROW_PREFIX);
}

uint8_t disk_extent_k(struct slice name, const Rs__RowValue *value, const Rs__Extent *extent)
{
    enum { LAST_ID_BYTE = 35, K = 36 };   /* In a group record; see group_encode() and group_blob(). */

    if (!disk_group_row(name) || value->meta.len != GROUP_BYTES || extent->blob.len != BLOB_ID_BYTES)
        return 0;
    uint8_t fewer = value->meta.data[LAST_ID_BYTE] ^ extent->blob.data[BLOB_ID_BYTES - 1];
    return fewer < value->meta.data[K] ? value->meta.data[K] - fewer : 0;
}

WAITS static int name_once(struct disk *disk, const struct group_about *about)
{
    Rs__RowValue *value;
    struct arena  arena;
    uint8_t       name[GROUP_ROW_BYTES];
    int           rc;

    arena_init(&arena, ROW_ARENA_BYTES);
    rc = group_value(about, NULL, UINT64_MAX, &arena, &value);
    if (rc == 0)
        rc = row_write(disk->service->o.rows, &disk->shard, group_row(about, name), value,
                       env_now(disk->service->env) + CALL_MS * NS_PER_MS, NULL, NULL, NULL);
    arena_done(&arena);
    return rc;
}

WAITS static void name_task(void *arg)
{
    struct naming *n = arg;
    struct disk   *disk = n->disk;
    int            rc;

    while ((rc = name_once(disk, &n->about)) != 0 && !disk->failed && !disk->ending)
        if (task_sleep(RETRY_MS * NS_PER_MS))
            break;
    n->rc = rc;
    disk_task_kept_ends(disk);
}

/* The ids of a group follow each other: no other blob of this node gets one of them. */
static void make_ids(struct disk *disk, uint8_t id[BLOB_ID_BYTES])
{
    put_u64be(id, hlc_reserve(disk->service->o.hlc, GROUP_SEGMENTS + 1));
    put_u32be(id + 8, disk->service->env->node_id);
    env_random(disk->service->env, id + 12, 4);
}

/* The segments from 'next' on will never be written, so they must not keep their group in the table, or its row. */
static void group_end(struct disk *disk, uint64_t next)
{
    struct group *group = next % GROUP_SEGMENTS ? table_group(&disk->table, next / GROUP_SEGMENTS) : NULL;

    if (group)
        group->gone |= UINT64_MAX << next % GROUP_SEGMENTS;
}

static int group_begin(struct disk *disk, uint16_t index, uint64_t *io_next)
{
    const struct blob_directory *d = &disk->service->o.directory;
    const struct policy         *policy = policy_current(d->policy(d->ctx, index));
    struct naming               *n;
    int                          rc;

    if (!policy)
        return -E_UNAVAILABLE;
    if (disk->next_group >= disk->head.next_group + GROUPS_AHEAD_MAX)
        return -E_OVERLOAD;   /* The next writer would give the same numbers. */
    n = calloc(1, sizeof *n);
    if (!n)
        return -ENOMEM;
    n->disk = disk;
    n->rc = -EINPROGRESS;
    n->about = (struct group_about) { .number = disk->next_group, .epoch = disk->head.epoch, .policy = policy->index,
                                      .k = policy->k };
    make_ids(disk, n->about.blob);
    rc = table_add_group(&disk->table, &n->about);
    if (rc == 0 && !disk->read_only)   /* A reader's segments stay in memory. */
        rc = disk_task_keep(disk, "disk-name", name_task, n);
    if (rc) {
        free(n);
        return rc;
    }
    record_put_group(&disk->notes, &n->about);
    n->next = disk->namings;
    disk->namings = n;
    group_end(disk, *io_next);
    *io_next = disk->next_group++ * GROUP_SEGMENTS;
    counter_inc(disk_groups);
    return 0;
}

int segment_begin(struct disk *disk, uint64_t *ret_number)
{
    bool full = disk->next_segment % GROUP_SEGMENTS == 0;
    int  rc = full || group_outdated(disk, disk->next_segment / GROUP_SEGMENTS) ? group_begin(disk, disk->head.policy, &disk->next_segment) : 0;

    if (rc == 0)
        *ret_number = disk->next_segment++;
    return rc;
}

/* The cleaner relies on it that no node names a segment with a higher number than its own. So only the newest group will do. */
int segment_begin_map(struct disk *disk, uint64_t *ret_number)
{
    struct map_class *c = &disk->map_class;
    uint64_t         *next = c->in_use ? &c->next_segment : &disk->next_segment, group = *next / GROUP_SEGMENTS;
    bool              fits = *next % GROUP_SEGMENTS && group + 1 == disk->next_group &&
                             !(c->in_use ? map_group_outdated(disk, group) : group_outdated(disk, group));
    int               rc = fits ? 0 : group_begin(disk, c->in_use ? c->policy : disk->head.policy, next);

    if (rc)
        return rc;
    if (!c->in_use || c->clean_policy != c->policy + 1u)
        c->clean_policy = 0;
    *ret_number = (*next)++;
    return 0;
}

WAITS int segment_named(struct disk *disk, uint64_t number)
{
    for (;;) {
        struct naming **at = &disk->namings, *n;
        int             rc;

        while (*at && (*at)->about.number != number / GROUP_SEGMENTS)
            at = &(*at)->next;
        n = *at;
        if (!n)
            return 0;
        if (n->rc != -EINPROGRESS) {
            rc = n->rc;
            if (rc == 0) {
                *at = n->next;
                free(n);
            }
            return rc;
        }
        rc = waitq_wait(&disk->tasks_q, TASK_FOREVER);
        if (rc)
            return rc;
    }
}

void namings_free(struct disk *disk)
{
    while (disk->namings) {
        struct naming *next = disk->namings->next;

        free(disk->namings);
        disk->namings = next;
    }
}
