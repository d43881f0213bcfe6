/* storage/disk_log/disk_log_read.c - batches are read back from the device, never from memory: what a reader is shown is what is durable. */
#include <assert.h>

#include "storage/disk_log/disk_log_private.h"

enum { READ_TRIES = 5, READ_PLACES = 64 /* Asked of the journal at once. */ };

/* What is asked for, and how far it got. */
struct reading {
    struct disk_log      *log;
    const uint8_t        *id;
    uint64_t              epoch, after;
    size_t                left;              /* Bytes. */
    struct disk_log_page *pages;
    uint32_t              count, max;
};

/* Where the next batches are, within the limits. Only the very first may be larger. */
static uint32_t places_of(const struct reading *r, const struct dlog *disk, struct journal_place places[READ_PLACES])
{
    size_t   bytes = 0;
    uint32_t n = 0;

    if (r->count && disk->first > r->after)
        return 0;   /* Trimmed meanwhile: an answer has no holes. */
    for (uint32_t i = dlog_entry_after(disk, r->after > disk->first ? r->after : disk->first);
         i < disk->end && n < r->max - r->count && n < READ_PLACES; i++) {
        bytes += disk->entries[i].place.bytes - DISK_RECORD_HEADER_BYTES;
        if (r->count + n && bytes > r->left)
            break;
        places[n++] = disk->entries[i].place;
    }
    return n;
}

/* Strips the records' headers and closes the gaps, so that what shares a buffer is one run of bytes. */
static int unwrap(const uint8_t *id, struct buf_part *parts, uint32_t count, struct disk_log_page *pages)
{
    uint32_t at = parts[0].offset + DISK_RECORD_HEADER_BYTES;

    for (uint32_t i = 0; i < count; i++) {
        struct disk_record record;
        int                rc = disk_record_decode(buf_part_slice(&parts[i]), &record);

        if (rc || record.kind > DISK_RECORD_COPY || memcmp(record.disk, id, DISK_ID_BYTES))
            return -E_CORRUPT;
        pages[i] = (struct disk_log_page) { .previous = record.first, .last = record.last };
        if (record.payload.size)
            memmove(parts[i].buf->data + at, record.payload.data, record.payload.size);
        parts[i].offset = at;
        parts[i].size = (uint32_t)record.payload.size;
        at += parts[i].size;
    }
    for (uint32_t i = 0; i < count; i++)
        pages[i].part = parts[i];
    return 0;
}

/* One read of the device. -ENOENT: nothing more is wanted. */
WAITS static int read_some(struct reading *r)
{
    struct journal_place places[READ_PLACES];
    struct buf_part      parts[READ_PLACES];
    uint32_t             count = 0;
    int                  rc = -E_STALE;

    for (int tries = 0; tries < READ_TRIES && rc == -E_STALE; tries++) {
        struct dlog *disk;

        rc = dlog_present(r->log, r->id, r->epoch, &disk);
        if (rc)
            return rc;
        count = places_of(r, disk, places);
        if (count == 0)
            return -ENOENT;
        rc = journal_read(r->log->journal, places, count, parts, &count);   /* -E_STALE: trimmed or copied meanwhile. */
    }
    if (rc)
        return rc;
    rc = unwrap(r->id, parts, count, r->pages + r->count);
    for (uint32_t i = 0; i < count && rc; i++)
        buf_unref(parts[i].buf);
    for (uint32_t i = 0; i < count && rc == 0; i++) {
        const struct disk_log_page *page = &r->pages[r->count++];

        r->left -= page->part.size < r->left ? page->part.size : r->left;
        r->after = page->last;
    }
    return rc;
}

static int read_failed(struct disk_log *log, int code)
{
    switch (code) {
    case -E_CORRUPT: case -EIO: case -E_TOO_NEW:
        device_fail(log->device, code, "a batch of a disk could not be read back");
        return -E_DEVICE;
    case -ENOMEM: case -E_STALE: return -E_OVERLOAD;
    default: return code;
    }
}

WAITS int disk_log_read(struct disk_log *log, const uint8_t id[DISK_ID_BYTES], uint64_t epoch, uint64_t after, size_t limit,
                        struct disk_log_page *ret_pages, uint32_t page_max, uint32_t *ret_count, bool *ret_more)
{
    struct reading r = { .log = log, .id = id, .epoch = epoch, .after = after, .left = limit, .pages = ret_pages,
                         .max = page_max };
    struct dlog   *disk;
    int            rc = 0;

    if (log->closing)
        return -E_CLOSED;
    log->users++;
    for (uint32_t bufs = 0; bufs < DISK_READ_BUFS && r.count < r.max && rc == 0; bufs++)
        rc = read_some(&r);
    if (rc == -ENOENT || rc == 0)
        rc = dlog_present(log, id, epoch, &disk);
    if (rc == 0) {
        *ret_count = r.count;
        *ret_more = dlog_entry_after(disk, r.after) < disk->end;
    }
    for (uint32_t i = 0; i < r.count && rc; i++)
        buf_unref(ret_pages[i].part.buf);
    rc = read_failed(log, rc);
    log->users--;
    if (log->closer)
        task_unpark(log->closer);
    return rc;
}
