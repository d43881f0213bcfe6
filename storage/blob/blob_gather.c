/* storage/blob/blob_gather.c - keeps the chunks of a fragment together in the data file.
 *
 * In order of arrival, the chunks of parallel uploads would alternate, and a hard disk would later seek for each.
 *
 * A drive that seeks holds chunks in memory until they make a run: no chunk is durable before its fragment's sync
 * anyway. So long a wait would leave a quick drive idle, or one with a lone writer. These hold only a *piece* of the
 * run, which is enough for an efficient write. A quick drive also reserves the run's places, because the drive may
 * well be hard disks behind a write cache. */
#include <assert.h>
#include <stdlib.h>

#include "base/schedule/io_queue.h"
#include "storage/blob/blob_resume.h"
#include "storage/blob/blob_store_private.h"

enum { ROOM_TIMES = 8 }; /* A drive needs room for this multiple of what it holds or reserves. */
enum { PIECE_CHUNKS = 4 };
static_assert(VOLUME_RUN_CHUNKS % PIECE_CHUNKS == 0, "a piece lies within one run");

struct held_chunk {
    struct volume_chunk chunk; /* First. */
    uint32_t project;          /* Whose share of the memory it takes. */
    uint8_t owner_name[];
};

static bool has_room_for(const struct device *device, uint64_t bytes)
{
    return !device_space_short(device) &&
           device_room(device->free_bytes, device->reserve_bytes) / ROOM_TIMES > bytes;
}

bool blob_store_seeks(const struct blob_store *store)
{
    return store->seeks || io_queue_seeks(store->device->queue);
}

uint32_t store_end_of_reserved_run(const struct blob_store *store, const struct volume_record *record)
{
    uint32_t end = (record->segment / VOLUME_RUN_CHUNKS + 1) * VOLUME_RUN_CHUNKS;

    if (!record->erasure || record->length != record->unit || blob_store_seeks(store) ||
        !has_room_for(store->device, (uint64_t)store->open_count * VOLUME_RUN_CHUNKS * record->length))
        return 0;
    return end < record->full_chunks ? end : record->full_chunks;
}

/* How many chunks one write takes, with this one. A replica's chunks are large enough. */
static uint32_t count_gathered(const struct blob_store *store, const struct open_blob *open,
                               const struct volume_record *record)
{
    if (!record->erasure)
        return 1;
    if (blob_store_seeks(store) && store->open_count > 1 && !open->chunk[record->segment].volume)
        return VOLUME_RUN_CHUNKS;
    /* A piece that the blob does not fill would be written only by the sync, which the client waits for. */
    return record->segment / PIECE_CHUNKS < record->full_chunks / PIECE_CHUNKS ? PIECE_CHUNKS : 1;
}

/* A reference to a part of a larger buffer would keep all of that buffer. */
static struct buf_part keep_payload(const struct buf_part *parts, uint32_t count, uint32_t length)
{
    if (count == 1 && parts[0].buf->capacity < 2 * (size_t)length)
        return (struct buf_part){buf_ref(parts[0].buf), parts[0].offset, length};
    struct buf_part copy = {.buf = buf_new(length)};

    for (uint32_t i = 0; copy.buf && i < count; i++) {
        memcpy(copy.buf->data + copy.size, parts[i].buf->data + parts[i].offset, parts[i].size);
        copy.size += parts[i].size;
    }
    return copy;
}

void held_chunk_free(struct blob_store *store, struct volume_chunk *held)
{
    if (held == NULL)
        return;
    store_give_run_bytes(store, ((struct held_chunk *)held)->project, held->bytes);
    buf_unref(held->part.buf);
    free(held);
}

bool open_blob_hold(struct blob_store *store, struct open_blob *open, const struct volume_record *record,
                    const struct buf_part *parts, uint32_t count)
{
    assert(open->users > 0 && open->chunk[record->segment].state == CHUNK_ABSENT);
    /* A chunk that completes no piece still goes behind the held ones. */
    if ((count_gathered(store, open, record) == 1 && open->held == 0) ||
        !has_room_for(store->device, store->run_bytes + record->length))
        return false;
    struct held_chunk *entry = malloc(sizeof *entry + record->owner_name.size);
    if (entry == NULL || !store_take_run_bytes(store, volume_record_bytes(record))) {
        free(entry);
        return false;
    }
    struct volume_chunk *held = &entry->chunk;
    entry->project = task_flow().project;
    *held = (struct volume_chunk){.bytes = volume_record_bytes(record),
                                  .record = *record,
                                  .part = keep_payload(parts, count, record->length)};
    if (held->part.buf == NULL) {
        held_chunk_free(store, held);
        return false;
    }
    slice_put(entry->owner_name, record->owner_name);
    held->record.owner_name = slice_of(entry->owner_name, record->owner_name.size);
    open->chunk[record->segment].state = CHUNK_HELD;
    open->chunk[record->segment].held = held;
    open->held++;
    open->flow = task_flow();
    return true;
}

/* One write, unless the data file has ended within the run, or another record has come between. */
WAITS static int write_reserved(struct blob_store *store, const struct open_blob *open,
                                struct volume_chunk *const *run, uint32_t count)
{
    int rc = 0;

    for (uint32_t first = 0, end = 1; rc == 0 && end <= count; end++) {
        struct volume *volume = open->chunk[run[first]->record.segment].volume;

        if (end < count && open->chunk[run[end]->record.segment].volume == volume &&
            run[end]->position == run[end - 1]->position + run[end - 1]->bytes)
            continue;
        rc = store_check(store, volume_write_run(volume, run + first, end - first), "write", volume,
                         run[first]->position);
        first = end;
    }
    return rc;
}

/* Writes the held chunks of [first, end), within one run. After a failure these are absent, so the fragment's sync
 * fails too. */
WAITS static int write_run(struct blob_store *store, struct open_blob *open, uint32_t first, uint32_t end)
{
    struct volume_chunk *run[VOLUME_RUN_CHUNKS];
    uint32_t count = 0;
    int rc = 0;

    assert(end - first <= VOLUME_RUN_CHUNKS);
    for (uint32_t i = first; i < end && i < open->count; i++) {
        if (open->chunk[i].state != CHUNK_HELD)
            continue;
        run[count++] = open->chunk[i].held;
        open->chunk[i].state = CHUNK_WRITING;
        open->chunk[i].held = NULL;
    }
    open->held -= count;
    open->writing += count;
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        if (i + 1 < count) /* The places of later chunks follow the last one's. */
            run[i]->record.full_chunks = 0;
        rc = open_chunk_reserve(store, open, &run[i]->record);
        run[i]->position = open->chunk[run[i]->record.segment].position;
    }
    if (rc == 0)
        rc = write_reserved(store, open, run, count);
    for (uint32_t i = 0; i < count; i++) {
        open_chunk_settle(open, run[i]->record.segment, rc);
        held_chunk_free(store, run[i]);
    }
    return rc;
}

int open_blob_write_if_gathered(struct blob_store *store, struct open_blob *open,
                                const struct volume_record *record)
{
    uint32_t count = count_gathered(store, open, record), first = record->segment / count * count;

    for (uint32_t i = first; i < first + count; i++)
        if (i >= open->count || open->chunk[i].state == CHUNK_ABSENT)
            return 0;
    /* The run's earlier pieces are still held if another writer has just left. */
    return write_run(store, open, first - first % VOLUME_RUN_CHUNKS, first + count);
}

int open_blob_write_held(struct blob_store *store, struct open_blob *open)
{
    int rc = 0;

    assert(open->users > 0);
    for (uint32_t first = 0; rc == 0 && open->held && first < open->count; first += VOLUME_RUN_CHUNKS)
        rc = write_run(store, open, first, first + VOLUME_RUN_CHUNKS);
    return rc;
}
