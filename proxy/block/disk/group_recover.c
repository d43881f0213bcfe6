/* proxy/block/disk/group_recover.c - rebuilds the group record that early versions left out of some indexes.
 *
 * The index's own passage gives the group's blob ID. Its epoch is in the row that references the group's
 * blobs. The next checkpoint stores the result. */
#include "base/counter.h"
#include "base/log.h"
#include "proxy/block/disk/private.h"

COUNTER(disk_indexes_repaired, "Indexes of virtual disks that were loaded without their group record.");

enum {
    NUMBER_PREFIX_BYTES = GROUP_ROW_BYTES - 8, /* A group's row name without the epoch. */
    ROWS_MAX = 64                              /* With one group number: one for each writer that began it. */
};

static bool describes(const Rs__RowValue *value, const struct group_about *group, struct group_about *ret)
{
    struct bytes_reader reader;
    struct record record;

    bytes_reader_init(&reader, slice_of(value->meta.data, value->meta.len));
    if (record_next(&reader, &record) != 1 || record.kind != RECORD_GROUP ||
        memcmp(record.group.blob, group->blob, BLOB_ID_BYTES) != 0)
        return false;
    *ret = record.group;
    return true;
}

WAITS static int read_from_row(struct disk *disk, struct group_about *group, struct error *err)
{
    uint8_t name[GROUP_ROW_BYTES];
    struct row_range range = {.prefix = slice_of(group_row(group, name).data, NUMBER_PREFIX_BYTES),
                              .uncounted = true,
                              .limit = ROWS_MAX};
    struct row_page page;
    struct arena arena;
    bool found = false;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = row_list(disk->service->o.rows, &disk->shard, &range,
                      env_now(disk->service->env) + CALL_MS * NS_PER_MS, &arena, &page, err);
    for (uint32_t i = 0; rc == 0 && i < page.count && !found; i++)
        found = describes(page.entries[i].value, group, group);
    arena_done(&arena);
    if (rc == 0 && !found)
        return error_set(err, -E_CORRUPT, "no row describes segment group %llu",
                         (unsigned long long)group->number);
    return rc;
}

WAITS int group_recover(struct disk *disk, const struct passage *index, struct error *err)
{
    const struct blob_directory *directory = &disk->service->o.directory;
    const struct policy *policy = directory->policy(directory->ctx, index->policy);
    char name[2 * DISK_ID_BYTES + 1];

    if (!policy)
        return error_set(err, -E_UNAVAILABLE, "storage policy %u is not known", index->policy);
    /* The inverse of group_blob(). */
    struct group_about group = {
        .number = index->segment / GROUP_SEGMENTS, .policy = index->policy, .k = policy->k};
    memcpy(group.blob, index->blob, BLOB_ID_BYTES);
    group.blob[BLOB_ID_BYTES - 1] ^= (uint8_t)(group.k - index->k);
    put_u64be(group.blob, blob_id_time(index->blob) - index->segment % GROUP_SEGMENTS);

    /* Only the disk that owns a group needs its epoch, to delete segments. A clone has no such row. */
    if (!disk->read_only && group.number >= disk->head.own_group) {
        int rc = read_from_row(disk, &group, err);
        if (rc)
            return rc;
    }
    disk->indexes_repaired = true;
    counter_inc(disk_indexes_repaired);
    log_info("disk.index_repaired", "disk=%s segment=%llu", disk_name(&disk->id, name),
             (unsigned long long)index->segment);
    return table_add_group(&disk->table, &group);
}
