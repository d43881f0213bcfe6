/* storage/repair/mend_backlog.c - what repair keeps in a drive's index: the blobs known to need work, and how far it has looked.
 *
 * Neither is journaled. The index keeps its batches in order, so a cursor that survives a crash is never ahead of the backlog
 * entries found before it. docs/formats/volume.md is the reference. */
#include <string.h>

#include "storage/repair/mend_private.h"

enum {
    KEY_BYTES = 2 + BLOB_ID_BYTES,
    CURSOR_BYTES = 1 + 3 * 8 + BLOB_ID_BYTES,
    SCANNING = 1,
    SCAN_ALL = 2,
    COVERED = 4
};
static const struct slice cursor_key = SLICE("Bw");

static struct slice backlog_key(uint8_t key[KEY_BYTES], const uint8_t blob[BLOB_ID_BYTES])
{
    key[0] = 'B';
    key[1] = 'm';
    memcpy(key + 2, blob, BLOB_ID_BYTES);
    return slice_of(key, KEY_BYTES);
}

int mend_backlog_put(struct kv_batch *batch, const uint8_t blob[BLOB_ID_BYTES], bool listed)
{
    uint8_t key[KEY_BYTES];

    return listed ? kv_batch_put(batch, backlog_key(key, blob), SLICE("\1"))
                  : kv_batch_delete(batch, backlog_key(key, blob));
}

WAITS int mend_backlog_set(struct mend_device *d, const uint8_t blob[BLOB_ID_BYTES], bool listed)
{
    if (d->device->state != DEVICE_IN_SERVICE)
        return -E_DEVICE;
    struct kv_batch *batch = kv_batch_new();
    int rc = batch ? mend_backlog_put(batch, blob, listed) : -ENOMEM;

    if (rc == 0)
        rc = kv_write(d->device->kv, batch);
    kv_batch_free(batch);
    return rc;
}

struct listing {
    uint8_t (*blob)[BLOB_ID_BYTES];
    uint32_t count;
};

static bool list_entry(void *arg, struct slice key, struct slice value)
{
    struct listing *listing = arg;

    (void)value;
    if (key.size == KEY_BYTES)
        memcpy(listing->blob[listing->count++], key.data + 2, BLOB_ID_BYTES);
    return listing->count < MEND_BATCH;
}

WAITS int mend_backlog_list(struct mend_device *d, const uint8_t from[BLOB_ID_BYTES],
                            uint8_t (*ret_blobs)[BLOB_ID_BYTES], uint32_t *ret_count)
{
    struct listing listing = {.blob = ret_blobs};
    uint8_t key[KEY_BYTES];
    int rc = kv_scan(d->device->kv, backlog_key(key, from), SLICE("Bn"), false, list_entry, &listing);

    if (rc == 0)
        *ret_count = listing.count;
    return rc;
}

WAITS void mend_cursor_load(struct mend_device *d)
{
    struct mend_cursor *cursor = &d->cursor;
    struct arena arena;
    struct slice value;

    *cursor = (struct mend_cursor){0}; /* Of no ring: a full scan follows. */
    arena_init(&arena, ARENA_BLOCK_BYTES);
    if (kv_get(d->device->kv, cursor_key, &arena, &value) == 0 && value.size == CURSOR_BYTES) {
        cursor->scanning = value.data[0] & SCANNING;
        cursor->all = value.data[0] & SCAN_ALL;
        cursor->covered = value.data[0] & COVERED;
        cursor->rings = get_u64le(value.data + 1);
        cursor->since_ms = get_u64le(value.data + 9);
        cursor->scan_due_ms = get_u64le(value.data + 17);
        memcpy(cursor->next, value.data + 25, BLOB_ID_BYTES);
    }
    arena_done(&arena);
}

WAITS void mend_cursor_save(struct mend_device *d)
{
    const struct mend_cursor *cursor = &d->cursor;
    struct kv_batch *batch = kv_batch_new();
    uint8_t value[CURSOR_BYTES];

    value[0] =
        (cursor->scanning ? SCANNING : 0) | (cursor->all ? SCAN_ALL : 0) | (cursor->covered ? COVERED : 0);
    put_u64le(value + 1, cursor->rings);
    put_u64le(value + 9, cursor->since_ms);
    put_u64le(value + 17, cursor->scan_due_ms);
    memcpy(value + 25, cursor->next, BLOB_ID_BYTES);
    if (batch && d->device->state == DEVICE_IN_SERVICE &&
        kv_batch_put(batch, cursor_key, slice_of(value, sizeof value)) == 0)
        kv_write(d->device->kv, batch); /* If this is lost, some blobs are checked again. */
    kv_batch_free(batch);
}
