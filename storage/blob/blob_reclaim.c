/* storage/blob/blob_reclaim.c - returns the space of deleted chunks by punching holes into the data files.
 *
 * Unlike compaction this needs no free space and copies nothing, so it works at any fill level and for any
 * pattern of deletes. One pass:
 *
 *   mark the chunks being written -> mark the chunks in the index -> flush the index -> punch the rest
 *
 * The flush comes first so that the index cannot name a punched chunk after a crash. A hole reads as zeros,
 * which the recovery scan skips. A chunk gets a new place only through a write, which is marked or lies
 * behind the end noted at the start, or through compaction, which does not run during a pass. */
#include <assert.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/counter.h"
#include "base/log.h"
#include "storage/blob/blob_store_private.h"

COUNTER(reclaim_bytes, "Bytes of deleted chunks returned to the file system by punching holes.");

enum {
    PASS_FILES_MAX = 2048, /* Their bitmaps take 64 MiB. */
    PAGE_ENTRIES = 65536,  /* Of the index, for one worker job. */
    WORTH_LIVE_PART = 32,  /* With space to spare, a pass waits for this fraction of the live bytes, ... */
    WORTH_FILE_PART = 256, /* ... and this fraction of one data file. */
    REST_LIVE_PART = 64,   /* The same at rest. The space bound of volumes counts on these two. */
    REST_FILE_PART = 4096
};

struct target {
    struct volume *volume; /* Referenced. */
    uint64_t blocks;       /* Of VOLUME_ALIGN. The pass leaves the rest of the file alone. */
    uint8_t *in_use;       /* A bit for each. */
};

struct pass {
    struct blob_store *store;
    uint32_t count;
    struct target target[PASS_FILES_MAX]; /* By file number. */
    uint8_t next_key[INDEX_KEY_BYTES + 1];
    uint32_t page_entries;
    bool corrupt;
};

uint64_t volume_dead_bytes(const struct volume *volume)
{
    uint64_t accounted = VOLUME_ALIGN + volume->live + volume->punched;

    return volume->position > accounted ? volume->position - accounted : 0;
}

/* --- Marking --- */

static int by_number(const void *key, const void *member)
{
    uint32_t a = *(const uint32_t *)key, b = ((const struct target *)member)->volume->header.number;

    return (a > b) - (a < b);
}

static void mark(struct pass *pass, uint32_t number, uint64_t position, uint32_t bytes)
{
    struct target *target = bsearch(&number, pass->target, pass->count, sizeof *target, by_number);
    uint64_t end = (position + bytes + VOLUME_ALIGN - 1) / VOLUME_ALIGN;

    if (!target)
        return;
    for (uint64_t block = position / VOLUME_ALIGN; block < end && block < target->blocks; block++)
        target->in_use[block / 8] |= (uint8_t)(1U << block % 8);
}

static bool in_use(const struct target *target, uint64_t block)
{
    return target->in_use[block / 8] >> block % 8 & 1;
}

static void mark_open_chunks(struct pass *pass)
{
    for (const struct open_blob *open = pass->store->open_first; open; open = open->all_next)
        for (uint32_t i = 0; i < open->count; i++) {
            const struct open_chunk *chunk = &open->chunk[i];

            if (chunk->volume)
                mark(pass, chunk->volume->header.number, chunk->position, chunk->bytes);
        }
}

static bool mark_entry(void *arg, struct slice key, struct slice value)
{
    struct pass *pass = arg;
    struct place place;

    if (key.size != INDEX_KEY_BYTES || place_decode(value, &place)) {
        pass->corrupt = true;
        return false;
    }
    mark(pass, place.volume, place.position, place.bytes);
    memcpy(pass->next_key, key.data, INDEX_KEY_BYTES); /* The zero after it makes it the successor. */
    return ++pass->page_entries < PAGE_ENTRIES;
}

static bool interrupted(const struct blob_store *store)
{
    return store->closing || task_cancelled();
}

WAITS static int mark_indexed_chunks(struct pass *pass)
{
    uint8_t from[sizeof pass->next_key] = {'b'};
    size_t from_size = 1;

    do {
        if (interrupted(pass->store))
            return -ECANCELED;
        pass->page_entries = 0;
        int rc =
            kv_scan(pass->store->device->kv, slice_of(from, from_size), SLICE("c"), false, mark_entry, pass);
        if (rc)
            return rc;
        if (pass->corrupt)
            return -E_CORRUPT;
        from_size = sizeof from;
        memcpy(from, pass->next_key, from_size);
    } while (pass->page_entries == PAGE_ENTRIES);
    return 0;
}

/* --- Punching --- */

/* Punches every gap between chunks in use; '*ret_bytes' is their size, with the holes of earlier passes. */
WAITS static int punch_gaps(struct pass *pass, const struct target *target, uint64_t *ret_bytes)
{
    uint64_t bytes = 0;
    int rc = volume_check_header(target->volume); /* Another drive may be mounted at that path by now. */

    if (rc)
        return rc;
    for (uint64_t block = 1; block < target->blocks; block++) { /* Block 0 is the file's header. */
        uint64_t first = block;

        while (block < target->blocks && !in_use(target, block))
            block++;
        if (block == first)
            continue;
        if (interrupted(pass->store))
            return -ECANCELED;
        rc = file_punch(target->volume->file, first * VOLUME_ALIGN, (block - first) * VOLUME_ALIGN);
        if (rc)
            return rc;
        bytes += (block - first) * VOLUME_ALIGN;
    }
    *ret_bytes = bytes;
    return 0;
}

WAITS static int record_holes(struct blob_store *store, struct volume *volume, uint64_t bytes)
{
    uint8_t key[6] = {'B', 'h'}, value[8];
    struct kv_batch *batch = kv_batch_new();

    if (!batch)
        return -ENOMEM;
    if (bytes > volume->punched)
        counter_add(reclaim_bytes, bytes - volume->punched);
    volume->punched = bytes;
    put_u32be(key + 2, volume->header.number);
    put_u64le(value, bytes);
    int rc = kv_batch_put(batch, slice_of(key, sizeof key), slice_of(value, sizeof value));
    if (rc == 0)
        rc = kv_write(store->device->kv, batch);
    kv_batch_free(batch);
    return rc;
}

WAITS static int punch_target(struct pass *pass, const struct target *target)
{
    struct blob_store *store = pass->store;
    uint64_t bytes;
    int rc = punch_gaps(pass, target, &bytes);

    if (rc == -EOPNOTSUPP) {
        store->cannot_punch = true;
        log_warn("device.cannot_punch", "device=%u path=\"%s\"", store->device->id, store->device->path);
        return rc;
    }
    if (rc == 0) {
        target->volume->written++; /* So that the holes are durable before the index counts them. */
        rc = volume_sync(target->volume);
    }
    if (rc)
        return store_check(store, rc, "punching holes", target->volume, 0);
    return store_check(store, record_holes(store, target->volume, bytes), "writing the index", NULL, 0);
}

/* --- Passes --- */

static int pass_add(struct pass *pass, struct volume *volume, uint64_t end)
{
    uint64_t blocks = end / VOLUME_ALIGN;
    uint8_t *bits = calloc(blocks / 8 + 1, 1);

    assert(pass->count < PASS_FILES_MAX);
    if (!bits)
        return -ENOMEM;
    pass->target[pass->count++] = (struct target){volume_ref(volume), blocks, bits};
    return 0;
}

static void pass_free(struct pass *pass)
{
    for (uint32_t i = 0; i < pass->count; i++) {
        volume_unref(pass->target[i].volume);
        free(pass->target[i].in_use);
    }
    free(pass);
}

static uint32_t count_with_dead(const struct blob_store *store, uint64_t bytes_min)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < store->volumes; i++)
        count += volume_dead_bytes(store->volume[i]) >= bytes_min;
    return count;
}

/* The files with the most dead space. The index lock is held, so each chunk is either open or indexed. */
static int choose_targets(struct pass *pass)
{
    struct blob_store *store = pass->store;
    uint64_t bytes_min = VOLUME_ALIGN;

    while (count_with_dead(store, 2 * bytes_min) >= PASS_FILES_MAX)
        bytes_min *= 2;
    for (uint32_t i = 0; i < store->volumes && pass->count < PASS_FILES_MAX; i++) {
        struct volume *volume = store->volume[i];

        if (volume->failed || volume_dead_bytes(volume) < bytes_min)
            continue;
        int rc = pass_add(pass, volume, volume->position);
        if (rc)
            return rc;
    }
    mark_open_chunks(pass);
    return 0;
}

WAITS static int run_pass(struct pass *pass)
{
    struct blob_store *store = pass->store;
    int rc = index_lock(store);

    if (rc)
        return rc;
    rc = choose_targets(pass);
    index_unlock(store);
    if (rc || pass->count == 0)
        return rc;
    rc = store_check(store, mark_indexed_chunks(pass), "reading the index", NULL, 0);
    if (rc)
        return rc;
    rc = store_check(store, kv_flush(store->device->kv), "flushing the index", NULL, 0);
    for (uint32_t i = 0; i < pass->count && rc == 0; i++) {
        rc = punch_target(pass, &pass->target[i]);
        pass->target[i].volume = volume_unref(pass->target[i].volume); /* Its file may be closed. */
    }
    return rc;
}

WAITS int blob_store_reclaim(struct blob_store *store)
{
    if (store->device->state == DEVICE_FAILED || store->cannot_punch)
        return 0;
    struct pass *pass = calloc(1, sizeof *pass);
    if (!pass)
        return -ENOMEM;
    pass->store = store;
    int rc = credit_take(&store->space_lock, 1, TASK_FOREVER);
    if (rc == 0) {
        rc = run_pass(pass);
        credit_give(&store->space_lock, 1);
    }
    pass_free(pass);
    return rc;
}

bool store_reclaim_due(const struct blob_store *store, bool hurry)
{
    struct blob_usage usage;

    blob_store_usage(store, &usage);
    for (const struct open_blob *open = store->open_first; open; open = open->all_next)
        for (uint32_t i = 0; i < open->count; i++) /* Not in the index yet, but not dead either. */
            usage.dead_bytes -=
                open->chunk[i].bytes < usage.dead_bytes ? open->chunk[i].bytes : usage.dead_bytes;
    if (hurry)
        return usage.dead_bytes > 0;
    if (store_rests(store))
        return usage.dead_bytes > usage.live_bytes / REST_LIVE_PART &&
               usage.dead_bytes > store->volume_bytes / REST_FILE_PART;
    return usage.dead_bytes > usage.live_bytes / WORTH_LIVE_PART &&
           usage.dead_bytes > store->volume_bytes / WORTH_FILE_PART;
}

WAITS int store_punch_before(struct blob_store *store, uint32_t number, uint64_t position)
{
    struct pass *pass = calloc(1, sizeof *pass);
    uint64_t bytes;
    int rc = 0;

    if (!pass)
        return -ENOMEM;
    pass->store = store;
    for (uint32_t i = 0; i < store->volumes && pass->count < PASS_FILES_MAX && rc == 0; i++) {
        struct volume *volume = store->volume[i];

        if (volume->header.number <= number && volume_dead_bytes(volume) > 0)
            rc = pass_add(pass, volume, volume->header.number == number ? position : volume->position);
    }
    if (rc == 0)
        rc = mark_indexed_chunks(pass);
    for (uint32_t i = 0; i < pass->count && rc == 0; i++) {
        rc = punch_gaps(pass, &pass->target[i], &bytes);
        pass->target[i].volume = volume_unref(pass->target[i].volume);
    }
    pass_free(pass);
    return rc;
}
