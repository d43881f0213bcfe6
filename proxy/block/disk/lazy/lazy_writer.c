/* proxy/block/disk/lazy/lazy_writer.c - see lazy_writer.h. */
#include "proxy/block/disk/lazy/lazy_writer.h"

#include <assert.h>

#include "base/counter.h"
#include "proxy/block/disk/missing.h"

COUNTER(disk_lazy_fetched_bytes, "Bytes that were fetched from backups because a client waited for them.");

enum {
    FETCH_BLOCKS = DISK_FETCH_BYTES / BLOCK_BYTES,
    FETCHES_MAX = 16,  /* Of a disk at a time. */
    ZEROS_BLOCKS = 16, /* Shorter runs of fetched zeros are stored as data. */
    RETRY_MS = 1000
};
_Static_assert(LAZY_WRITE_BYTES / BLOCK_BYTES <= WINDOW_BLOCKS, "one look at the map covers a request");

struct lazy_flight {
    struct lazy_flight *next;
    uint64_t window;
};

void disk_service_set_source(struct disk_service *s, disk_source_fn *read, void *ctx)
{
    assert(s == s->first);
    s->read_source = read;
    s->source_ctx = ctx;
    wait_group_wait_shielded(&s->source_calls);
}

uint64_t lazy_clip(const struct lazy *lazy, uint64_t first, uint64_t count)
{
    uint64_t border = first < lazy->first ? lazy->first : lazy->end;

    return first < border && border - first < count ? border - first : count;
}

int lazy_refuse(struct error *err)
{
    return error_set(err, -EBUSY, "the disk is still being restored from its backup");
}

/* --- Missing blocks. --- */

WAITS static int find_missing(struct disk *disk, uint64_t first, uint32_t count, bool *ret_missing,
                              struct error *err)
{
    uint64_t places[WINDOW_BLOCKS];
    uint32_t sums[WINDOW_BLOCKS];

    assert(count <= WINDOW_BLOCKS);
    int rc = map_look(disk, first, count, places, sums, err);
    for (uint32_t i = 0; i < count; i++)
        ret_missing[i] = rc == 0 && places[i] == PLACE_HOLE && lazy_covers(&disk->head.lazy, first + i);
    return rc;
}

/* -ENODATA: a block is missing. */
WAITS static int check_present(struct disk *disk, uint64_t first, uint32_t count, struct error *err)
{
    bool missing[WINDOW_BLOCKS];
    int rc = find_missing(disk, first, count, missing, err);

    return rc == 0 && memchr(missing, true, count) ? -ENODATA : rc;
}

static struct cursor cursor_at(const struct buf_part *parts, uint32_t offset)
{
    while (offset >= parts->size)
        offset -= parts++->size;
    return (struct cursor){.part = parts, .at = offset};
}

/* The span keeps clients' writes away between the look at the map and the commit. 'data' NULL: zeros. */
WAITS static int store_missing(struct disk *disk, uint64_t first, uint32_t count, const struct buf_part *data,
                               struct error *err)
{
    struct span span = {.first = first, .end = first + count, .exclusive = true};
    bool missing[WINDOW_BLOCKS];
    int rc = span_enter(disk, &span);

    if (rc)
        return rc;
    rc = disk->failed;
    if (rc == 0 && disk->space.abandoned) /* A write that was refused may still change the map. */
        rc = space_await_room(disk, err);
    if (rc == 0)
        rc = find_missing(disk, first, count, missing, err);
    for (uint32_t i = 0, run; rc == 0 && i < count; i += run) {
        for (run = 1; i + run < count && missing[i + run] == missing[i];)
            run++;
        if (!missing[i])
            continue;
        struct cursor cursor = data ? cursor_at(data, i * BLOCK_BYTES) : (struct cursor){0};
        rc = blocks_fill(disk, first + i, run, data ? &cursor : NULL, err);
    }
    span_leave(disk, &span);
    return rc;
}

/* --- For clients. --- */

WAITS static int read_source(struct disk *disk, uint64_t first, uint32_t count, struct buf *to,
                             struct error *err)
{
    const struct disk_fetch fetch = {disk->id, disk->head.lazy.source, first * BLOCK_BYTES,
                                     count * BLOCK_BYTES, to->data};
    struct disk_service *s = disk->service->first;
    struct task_visit visit;

    task_visit(&visit, s->env);
    wait_group_add(&s->source_calls, 1);
    int rc = s->read_source ? s->read_source(s->source_ctx, &fetch, err) : -E_UNAVAILABLE;
    wait_group_done(&s->source_calls);
    task_visit_end(&visit);
    return rc;
}

WAITS static int store_plain(struct disk *disk, uint64_t first, struct buf_part plain, struct error *err)
{
    struct ciphered encrypted;

    if (!disk_encrypted(disk))
        return store_missing(disk, first, plain.size / BLOCK_BYTES, &plain, err);
    int rc = disk_cipher(disk, true, first * BLOCK_BYTES, &plain, plain.size, &encrypted, err);
    if (rc == 0)
        rc = store_missing(disk, first, plain.size / BLOCK_BYTES, encrypted.parts, err);
    ciphered_done(&encrypted);
    return rc;
}

static bool begins_zeros(const struct disk *disk, const struct buf *buf, uint32_t block, uint32_t count)
{
    return block + ZEROS_BLOCKS <= count &&
           memcmp(buf->data + (size_t)block * BLOCK_BYTES, disk->service->zeros->data,
                  (size_t)ZEROS_BLOCKS * BLOCK_BYTES) == 0;
}

WAITS static int fetch_blocks(struct disk *disk, uint64_t first, uint32_t count, struct error *err)
{
    struct buf *buf = buf_new((size_t)count * BLOCK_BYTES);
    int rc = buf ? read_source(disk, first, count, buf, err) : -ENOMEM;

    for (uint32_t at = 0, end; rc == 0 && at < count; at = end) {
        bool zeros = begins_zeros(disk, buf, at, count);

        for (end = at + ZEROS_BLOCKS; end < count && begins_zeros(disk, buf, end, count) == zeros;)
            end += ZEROS_BLOCKS;
        end = end < count ? end : count;
        struct buf_part part = {buf, at * BLOCK_BYTES, (end - at) * BLOCK_BYTES};
        rc = zeros ? store_missing(disk, first + at, end - at, NULL, err)
                   : store_plain(disk, first + at, part, err);
        counter_add(disk_lazy_fetched_bytes, zeros ? 0 : part.size);
    }
    buf_unref(buf);
    return rc;
}

/* Damage elsewhere in the window must not fail a request. */
WAITS static int fetch_only_missing(struct disk *disk, uint64_t first, uint32_t count, struct error *err)
{
    bool missing[FETCH_BLOCKS];
    int rc = find_missing(disk, first, count, missing, err);

    for (uint32_t i = 0, run; rc == 0 && i < count; i += run) {
        for (run = 1; i + run < count && missing[i + run] == missing[i];)
            run++;
        rc = missing[i] ? fetch_blocks(disk, first + i, run, err) : 0;
    }
    return rc;
}

static bool must_queue(const struct disk *disk, uint64_t window)
{
    uint32_t count = 0;

    for (const struct lazy_flight *f = disk->lazy_flights; f; f = f->next, count++)
        if (f->window == window)
            return true;
    return count >= FETCHES_MAX;
}

/* 0: worth another look. The pause after a failure is part of the flight, so that waiters add no requests. */
WAITS static int try_fetch(struct disk *disk, uint64_t first, uint32_t count, struct error *err)
{
    struct lazy_flight flight = {disk->lazy_flights, first / FETCH_BLOCKS}, **at = &disk->lazy_flights;

    if (must_queue(disk, flight.window))
        return waitq_wait(&disk->lazy_q, TASK_FOREVER);
    disk->lazy_flights = &flight;
    int rc = fetch_blocks(disk, flight.window * FETCH_BLOCKS, FETCH_BLOCKS, err);
    if (rc == -E_CORRUPT)
        rc = fetch_only_missing(disk, first, count, err);
    if (rc && rc != -E_CORRUPT) {
        (void)disk_look_at_epoch(disk, disk_call_deadline(disk->service), NULL);
        /* A stopping node leaves the request unanswered, for its next process. */
        rc = disk->service->stopping || disk->failed ? -ECANCELED : task_sleep(RETRY_MS * NS_PER_MS);
    }
    while (*at != &flight)
        at = &(*at)->next;
    *at = flight.next;
    waitq_wake_all(&disk->lazy_q);
    return disk->failed ? disk->failed : rc;
}

/* Without 'fetches', a missing block gives -ENODATA. */
WAITS static int need_blocks(struct disk *disk, uint64_t first, uint64_t end, bool fetches, struct error *err)
{
    while (first < end && first < disk->head.lazy.end && end > disk->head.lazy.first) {
        uint32_t count = FETCH_BLOCKS - first % FETCH_BLOCKS;

        count = end - first < count ? (uint32_t)(end - first) : count;
        int rc = check_present(disk, first, count, err);
        if (rc == -ENODATA && !fetches)
            return rc;
        if (rc == 0)
            first += count;
        else if (rc == -ENODATA)
            rc = disk->read_only ? lazy_refuse(err) : try_fetch(disk, first, count, err);
        if (rc)
            return error_set(err, rc, "a block can't be fetched from the disk's backup: %s", error_text(rc));
    }
    return 0;
}

int lazy_fetch(struct disk *disk, uint64_t first, uint64_t end, struct error *err)
{
    return need_blocks(disk, first, end, true, err);
}

WAITS static int need_access(struct disk *disk, const struct disk_access *access, bool fetches,
                             struct error *err)
{
    uint64_t behind = access->offset + access->size;
    uint64_t first = access->offset / BLOCK_BYTES, end = (behind + BLOCK_BYTES - 1) / BLOCK_BYTES;

    if (disk->share || disk->failed || disk->head.lazy.end == 0 || access->size == 0)
        return 0;
    if (!access->writes)
        return need_blocks(disk, first, end, fetches, err);
    int rc = access->offset % BLOCK_BYTES ? need_blocks(disk, first, first + 1, fetches, err) : 0;
    return rc == 0 && behind % BLOCK_BYTES ? need_blocks(disk, end - 1, end, fetches, err) : rc;
}

bool disk_lacks_blocks(struct disk *disk, const struct disk_access *access)
{
    return need_access(disk, access, false, NULL) != 0;
}

int disk_fetch_blocks(struct disk *disk, const struct disk_access *access, struct error *err)
{
    return need_access(disk, access, true, err);
}

/* --- For fillers. --- */

static int settle(void *ctx, bool exists, struct head *head, struct error *err)
{
    uint64_t first = *(const uint64_t *)ctx;

    (void)exists, (void)err;
    if (first >= head->lazy.end)
        head->lazy = (struct lazy){0};
    else if (first > head->lazy.first)
        head->lazy.first = first;
    return 0;
}

int lazy_run(struct disk *disk, const struct rpc_message *request, struct error *err)
{
    const Rs__DiskFill *fill = ((const Rs__DiskAsk *)request->head)->fill;

    if (!fill || fill->count > LAZY_WRITE_BYTES / BLOCK_BYTES || fill->first > DISK_SIZE_MAX / BLOCK_BYTES)
        return -E_SYNTAX;
    if (disk->head.lazy.end == 0 || disk->head.lazy.token != fill->token)
        return -E_FENCED;
    uint64_t first = fill->first;
    switch (fill->op) {
    case RS__DISK_FILL__OP__WRITE:
        if (request->payload_bytes != fill->count * BLOCK_BYTES)
            return -E_SYNTAX;
        return store_missing(disk, first, fill->count, request->parts, err);
    case RS__DISK_FILL__OP__CHECK:
        return check_present(disk, first, fill->count, err);
    case RS__DISK_FILL__OP__SETTLE:
        return own_head_update(disk, settle, &first, disk_call_deadline(disk->service), err);
    default:
        return -ENOSYS;
    }
}

int lazy_answer(struct disk_service *s, const struct disk_id *id, const struct rpc_message *request,
                struct error *err)
{
    struct disk *disk = disk_find_local(s, id, NULL);

    /* Overlapping requests would keep the disk open after its last client, and so prevent its deletion. */
    if (!disk || disk->state != DISK_OPEN || disk->handles == disk->filler_handles)
        return error_set(err, -ENOENT, "the disk is not open here");
    disk->handles++;
    disk->filler_handles++;
    int rc = lazy_run(disk, request, err);
    disk->filler_handles--;
    disk_close(disk);
    return rc;
}
