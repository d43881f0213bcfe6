/* proxy/block/disk/write.c - writing a disk.
 *
 * Blocks are copied into a draft, where their final place is, and are acknowledged when the batch with them is on all journals. Parts
 * of blocks are read, changed and written whole; meanwhile nobody else writes these blocks. */
#include "base/counter.h"
#include "proxy/block/disk/lazy/lazy_writer.h"
#include "proxy/block/disk/shared/shared_io.h"
#include "proxy/block/disk/table_memory.h"
#include "storage/device/mutant.h"

COUNTER(disk_writes, "Writes to virtual disks.");
COUNTER(disk_write_bytes, "Bytes written to virtual disks.");
COUNTER(disk_writes_partial, "Writes that did not consist of whole blocks.");

/* --- Spans. --- */

static bool in_the_way(const struct disk *disk, const struct span *s)
{
    if (disk->exclusives == 0 || mutant(MUTANT_DISK_LOCK_SKIPPED))
        return false;
    for (const struct span *other = s->prev; other; other = other->prev)
        if (other->first < s->end && s->first < other->end && (s->exclusive || other->exclusive))
            return true;
    return false;
}

WAITS int span_enter(struct disk *disk, struct span *s)
{
    int rc = 0;

    s->next = NULL;
    s->prev = disk->span_last;
    *(s->prev ? &s->prev->next : &disk->span_first) = s;
    disk->span_last = s;
    disk->exclusives += s->exclusive;
    while (rc == 0 && in_the_way(disk, s))
        rc = waitq_wait(&disk->span_q, TASK_FOREVER);
    if (rc)
        span_leave(disk, s);
    return rc;
}

void span_leave(struct disk *disk, struct span *s)
{
    *(s->prev ? &s->prev->next : &disk->span_first) = s->next;
    *(s->next ? &s->next->prev : &disk->span_last) = s->prev;
    disk->exclusives -= s->exclusive;
    if (disk->span_q.first)
        waitq_wake_all(&disk->span_q);
}

/* --- What comes, part by part. --- */

void cursor_take(struct cursor *c, uint8_t *to, uint32_t size)
{
    while (size > 0) {
        uint32_t n = c->part->size - c->at < size ? c->part->size - c->at : size;

        memcpy(to, c->part->buf->data + c->part->offset + c->at, n);
        to += n;
        size -= n;
        c->at += n;
        if (c->at == c->part->size) {
            c->part++;
            c->at = 0;
        }
    }
}

/* --- Into a draft. --- */

WAITS static int write_some(struct disk *disk, uint64_t first, uint32_t count, struct cursor *data, struct error *err)
{
    uint8_t       sums[BATCH_BLOCKS * sizeof(uint32_t)];
    uint32_t      block;
    struct batch *b;
    int           rc = data->discards ? 0 : space_admit(disk, count, err);

    if (rc == 0)
        rc = disk_room(disk, ROOM_ALL, err);
    if (rc)
        return rc;
    b = batch_get(disk, count, count * sizeof(uint32_t) + RECORD_BYTES_MAX);
    if (!b)
        return error_set(err, -ENOMEM, "no memory for a write");
    block = b->draft->blocks;
    b->draft->blocks += count;
    b->blocks += count;
    for (uint32_t i = 0; i < count; i++) {
        uint8_t *to = draft_block(b->draft, block + i);

        cursor_take(data, to, BLOCK_BYTES);
        put_u32le(sums + i * sizeof(uint32_t), block_sum(to));
    }
    record_put_at(&b->records, first, count, place_make(b->draft->number, block), sums);
    return batch_wait(disk, b, err);
}

WAITS int blocks_write(struct disk *disk, uint64_t first, uint64_t count, struct cursor *data, struct error *err)
{
    uint32_t most = disk->service->o.limits.batch_blocks;
    int      rc = 0;

    while (count > 0 && rc == 0) {
        uint32_t n = count < most ? (uint32_t)count : most;

        rc = write_some(disk, first, n, data, err);
        first += n;
        count -= n;
    }
    return rc;
}

/* --- Parts of a block. --- */

WAITS static int write_part(struct disk *disk, uint64_t block, uint32_t from, uint32_t size, struct cursor *data, struct error *err)
{
    struct buf     *whole = buf_new(BLOCK_BYTES);
    struct buf_part part = { whole, 0, BLOCK_BYTES }, *old;
    struct cursor   cursor = { .part = &part, .discards = !data && space_excuse_zeroed_part(disk) };
    bool            unexcused = !data && !cursor.discards;
    struct arena    arena;
    uint32_t        count;
    int             rc;

    if (!whole)
        return error_set(err, -ENOMEM, "no memory for a write");
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = blocks_read(disk, block, 1, KEEP, &arena, &old, &count, err);
    if (rc == 0) {
        memcpy(whole->data, old[0].buf->data + old[0].offset, BLOCK_BYTES);
        buf_unref(old[0].buf);
        if (data)
            cursor_take(data, whole->data + from, size);
        else
            memset(whole->data + from, 0, size);
        disk->space.discards -= unexcused;   /* It is a write like any other, also to the journals. */
        rc = blocks_write(disk, block, 1, &cursor, err);
        disk->space.discards += unexcused;
    }
    buf_unref(whole);
    arena_done(&arena);
    return rc;
}

/* --- The interface. --- */

static int check_write(const struct disk *disk, uint64_t offset, uint64_t size, struct error *err)
{
    if (disk->read_only)
        return error_set(err, -EROFS, "the disk is open for reading only");
    return disk_range_check(disk, offset, size, err);
}

/* Whole blocks by 'whole', what is left at both ends by parts. 'data' NULL: zeros. */
typedef WAITS int (*whole_blocks)(struct disk *disk, uint64_t first, uint64_t count, struct cursor *data, void *ctx, struct error *err);

WAITS static int change(struct disk *disk, uint64_t offset, uint64_t size, struct cursor *data, whole_blocks whole, void *ctx,
                        struct error *err)
{
    uint64_t    first = offset / BLOCK_BYTES, end = offset + size;
    struct span span = { .first = first, .end = (end + BLOCK_BYTES - 1) / BLOCK_BYTES };
    uint32_t    head = (uint32_t)(offset % BLOCK_BYTES), n;
    int         rc;

    span.exclusive = head || end % BLOCK_BYTES;
    if (span.exclusive)
        counter_inc(disk_writes_partial);
    rc = head ? lazy_fetch(disk, first, first + 1, err) : 0;
    if (rc == 0 && end % BLOCK_BYTES)
        rc = lazy_fetch(disk, span.end - 1, span.end, err);
    if (rc)
        return rc;
    rc = credit_take(&disk->inflight, 1, TASK_FOREVER);
    if (rc)
        return error_set(err, rc, "%s", error_text(rc));
    rc = span_enter(disk, &span);
    if (rc) {
        credit_give(&disk->inflight, 1);
        return error_set(err, rc, "%s", error_text(rc));
    }
    if (disk->failed)   /* While it waited for its turn: reading what a newer writer has deleted would take READ_MS each time. */
        rc = error_set(err, disk->failed, "the disk is not usable any more: %s", error_text(disk->failed));
    /* A part of a block must not be read while a write that was refused may still change it. */
    if (rc == 0 && span.exclusive && disk->space.abandoned)
        rc = space_await_room(disk, err);
    if (rc == 0 && head) {
        n = BLOCK_BYTES - head < size ? BLOCK_BYTES - head : (uint32_t)size;
        rc = write_part(disk, first++, head, n, data, err);
        size -= n;
    }
    if (rc == 0 && size >= BLOCK_BYTES) {
        rc = whole(disk, first, size / BLOCK_BYTES, data, ctx, err);
        first += size / BLOCK_BYTES;
        size %= BLOCK_BYTES;
    }
    if (rc == 0 && size > 0)
        rc = write_part(disk, first, 0, (uint32_t)size, data, err);
    disk->written_seq = disk->seq;
    if (rc == 0 && data)
        wear_note_write(disk, span.first, span.end - span.first);
    if (rc == 0)   /* Afterwards, so that no scan counts on a change that it cannot see yet. */
        clean_count_change(disk, span.end - span.first, data != NULL);
    span_leave(disk, &span);
    credit_give(&disk->inflight, 1);
    return rc;
}

WAITS static int write_whole(struct disk *disk, uint64_t first, uint64_t count, struct cursor *data, void *ctx, struct error *err)
{
    int rc = 0;

    (void)ctx;
    while (count >= disk->service->o.limits.direct_blocks && !table_is_oversized(disk) && rc == 0) {
        uint32_t n = count < DIRECT_BLOCKS_MAX ? (uint32_t)count : DIRECT_BLOCKS_MAX;

        rc = direct_write(disk, first, n, data, err);
        first += n;
        count -= n;
    }
    return rc || count == 0 ? rc : blocks_write(disk, first, count, data, err);
}

WAITS int disk_write_stored(struct disk *disk, uint64_t offset, uint64_t size, const struct buf_part *parts, struct error *err)
{
    int rc = check_write(disk, offset, size, err);

    return rc ? rc : change(disk, offset, size, &(struct cursor) { .part = parts }, write_whole, NULL, err);
}

WAITS static int write_here(struct disk *disk, uint64_t offset, const struct buf_part *parts, uint32_t count, struct error *err)
{
    struct ciphered encrypted;
    struct cursor   data = { .part = parts };
    uint64_t        size = 0;
    int             rc;

    encrypted.count = 0;
    for (uint32_t i = 0; i < count; i++)
        size += parts[i].size;
    rc = check_write(disk, offset, size, err);
    if (rc == 0 && size > DISK_REQUEST_MAX)
        rc = error_set(err, -E_LIMIT, "more than %d bytes in one write", DISK_REQUEST_MAX);
    if (rc == 0 && disk_encrypted(disk)) {
        rc = disk_cipher(disk, true, offset, parts, (uint32_t)size, &encrypted, err);
        data.part = encrypted.parts;
    }
    if (rc == 0)
        rc = disk->share ? shared_write(disk, offset, size, &data, err) : change(disk, offset, size, &data, write_whole, NULL, err);
    ciphered_done(&encrypted);
    if (rc)
        return rc;
    counter_inc(disk_writes);
    counter_add(disk_write_bytes, size);
    return 0;
}

WAITS int disk_write(struct disk *disk, uint64_t offset, const struct buf_part *parts, uint32_t count, struct error *err)
{
    struct task_visit visit;

    task_visit(&visit, disk->service->env);
    int rc = write_here(disk, offset, parts, count, err);
    task_visit_end(&visit);
    return rc;
}

WAITS static int zero_some(struct disk *disk, uint64_t first, uint64_t count, uint64_t place, struct error *err)
{
    struct batch *b;
    int           rc = disk_room(disk, ROOM_TO_DISCARD, err);

    if (rc)
        return rc;
    b = batch_get(disk, 0, RECORD_BYTES_MAX);
    if (!b)
        return error_set(err, -ENOMEM, "no memory for a write");
    record_put_zero(&b->records, first, count, place);
    return batch_wait(disk, b, err);
}

WAITS int blocks_fill(struct disk *disk, uint64_t first, uint32_t count, struct cursor *data, struct error *err)
{
    int rc = data ? write_whole(disk, first, count, data, NULL, err) : zero_some(disk, first, count, PLACE_ZERO, err);

    disk->written_seq = disk->seq;
    if (rc == 0 && data) {
        wear_note_write(disk, first, count);
        clean_count_change(disk, count, true);
    }
    return rc;
}

WAITS static int zero_whole(struct disk *disk, uint64_t first, uint64_t count, struct cursor *data, void *ctx, struct error *err)
{
    int rc = 0;

    (void)data;
    while (count > 0 && rc == 0) {
        uint64_t n = ZERO_BLOCKS_MAX - first % ZERO_BLOCKS_MAX < count ? ZERO_BLOCKS_MAX - first % ZERO_BLOCKS_MAX : count;

        n = lazy_clip(&disk->head.lazy, first, n);   /* A hole in the pending range would be filled again. */
        rc = zero_some(disk, first, n, lazy_covers(&disk->head.lazy, first) ? PLACE_ZERO : *(const uint64_t *)ctx, err);
        first += n;
        count -= n;
    }
    return rc;
}

/* The ends of an unaligned range are writes. On full drives they come last, so that they cannot hold up the blocks that make room. */
WAITS static int zero_range(struct disk *disk, uint64_t offset, uint64_t end, uint64_t place, struct error *err)
{
    uint64_t from = (offset + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES, to = end / BLOCK_BYTES * BLOCK_BYTES;

    if (from >= to || !space_is_full(disk))
        return change(disk, offset, end - offset, NULL, zero_whole, &place, err);
    int rc = change(disk, from, to - from, NULL, zero_whole, &place, err);
    if (rc)
        return rc;
    space_note_discard(disk, to - from);
    if (offset < from)
        rc = change(disk, offset, from - offset, NULL, zero_whole, &place, err);
    if (rc == 0 && to < end)
        rc = change(disk, to, end - to, NULL, zero_whole, &place, err);
    return rc;
}

WAITS static int zero_here(struct disk *disk, uint64_t offset, uint64_t size, bool keep_allocated, struct error *err)
{
    uint64_t place = keep_allocated ? PLACE_ZERO : PLACE_HOLE;
    int      rc = check_write(disk, offset, size, err);

    if (rc == 0 && disk->share)
        return shared_zero(disk, offset, size, keep_allocated, err);
    if (rc)
        return rc;
    disk->space.discards++;
    rc = zero_range(disk, offset, offset + size, place, err);
    disk->space.discards--;
    return rc;
}

WAITS int disk_zero(struct disk *disk, uint64_t offset, uint64_t size, bool keep_allocated, struct error *err)
{
    struct task_visit visit;

    task_visit(&visit, disk->service->env);
    int rc = zero_here(disk, offset, size, keep_allocated, err);
    task_visit_end(&visit);
    return rc;
}
