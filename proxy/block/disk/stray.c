/* proxy/block/disk/stray.c - rows of virtual disks that are gone (storage/gc/gc_stray.c asks).
 *
 * A disk's head is its first row and the last one to go. What is found without it was written by somebody who did not know yet that
 * the disk had been deleted; garbage collection then deletes the blobs that it named. */
#include "base/counter.h"
#include "proxy/block/disk/private.h"

COUNTER(disk_stray_rows, "Rows erased that came after their virtual disk was deleted.");

enum { ARENA_BYTES = 1024 * 1024 };

static int decide(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value, struct error *err)
{
    const struct ballot *seen = ctx;
    Rs__RowValue        *value = arena_new(arena, Rs__RowValue);

    (void)err;
    if (!now->exists || ballot_compare(now->ballot, *seen) != 0)
        return -EALREADY;
    if (!value)
        return -ENOMEM;
    rs__row_value__init(value);
    value->tombstone = true;
    *ret_value = value;
    return 0;
}

WAITS int disk_stray(struct row_client *rows, const struct shard *shard, struct slice name, struct ballot ballot, int64_t deadline)
{
    struct row_state head;
    struct arena     arena;
    int              rc;

    if (name.size < 3 || memcmp(name.data, "\0b", 2) || slice_equal(name, HEAD_ROW))
        return 0;
    arena_init(&arena, ARENA_BYTES);
    rc = row_read(rows, shard, HEAD_ROW, ROW_META, deadline, &arena, &head, NULL);
    if (rc == 0 && !head.exists) {
        rc = row_update(rows, shard, name, decide, &ballot, deadline, &arena, NULL, NULL, NULL);
        counter_add(disk_stray_rows, rc == 0);
    }
    arena_done(&arena);
    return rc == -EALREADY ? 0 : rc;
}
