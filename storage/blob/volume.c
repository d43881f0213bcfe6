/* storage/blob/volume.c - see storage/blob/volume.h. */
#include "storage/blob/volume.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/counter.h"
#include "base/schedule/io_queue.h"
#include "storage/blob/volume_files.h"

COUNTER(volume_records, "Chunks written to volume files.");
COUNTER(volume_bytes, "Bytes written to volume files.");
COUNTER(volume_syncs, "fdatasync calls on volume files.");
COUNTER(volume_syncs_shared, "Requests that another one's sync made durable.");

enum {
    SCAN_BYTES = 2 * 1024 * 1024,     /* Holds any record from its beginning. */
    VERIFY_INLINE_BYTES = 512 * 1024  /* More is hashed on a worker; less takes less time than handing it over. */
};

static uint64_t round_up(uint64_t n, uint64_t to)
{
    return (n + to - 1) / to * to;
}

/* --- Files. --- */

static int path_of(const char *dir, uint32_t number, char *ret_path)
{
    int n = snprintf(ret_path, ENV_PATH_MAX, "%s/%08u.vol", dir, number);

    return n < 0 || n >= ENV_PATH_MAX ? -ENAMETOOLONG : 0;
}

static struct volume *volume_alloc(struct env *env)
{
    struct volume *v = calloc(1, sizeof *v);

    if (v) {
        v->env = env;
        v->refs = 1;
    }
    return v;
}

WAITS int volume_create(struct env *env, const char *dir, const struct volume_header *header,
                        struct volume **ret_volume)
{
    struct volume *v = volume_alloc(env);
    struct buf    *block = buf_new(VOLUME_ALIGN);
    int            rc = v && block ? path_of(dir, header->number, v->path) : -ENOMEM;

    if (rc == 0)
        rc = env_open(env, v->path, FILE_CREATE | FILE_EXCLUSIVE | FILE_DIRECT | FILE_HOLES, &v->file);
    if (rc == 0) {
        v->header = *header;
        v->position = VOLUME_ALIGN;
        memset(block->data, 0, VOLUME_ALIGN);
        volume_header_encode(block->data, header);
        rc = file_write(v->file, block->data, VOLUME_ALIGN, 0);
        if (rc == 0)
            rc = file_sync(v->file);
        if (rc == 0)
            rc = env_sync_dir(env, dir);
        v->allocated = VOLUME_ALIGN;
    }
    buf_unref(block);
    if (rc == 0) {
        *ret_volume = v;
        return 0;
    }
    if (v && v->file && rc != -EEXIST)
        env_unlink(env, v->path);   /* So that the next try finds the name free. */
    volume_unref(v);
    return rc;
}

int volume_new(struct env *env, const char *dir, uint32_t number, uint64_t size, struct volume **ret_volume)
{
    struct volume *v = volume_alloc(env);
    int            rc = v ? path_of(dir, number, v->path) : -ENOMEM;

    if (rc) {
        volume_unref(v);
        return rc;
    }
    v->header.number = number;
    v->position = v->allocated = size / VOLUME_ALIGN * VOLUME_ALIGN;
    *ret_volume = v;
    return 0;
}

WAITS int volume_open(struct env *env, const char *dir, uint32_t number, struct volume **ret_volume)
{
    struct volume *v = NULL;
    uint64_t       size = 0;
    int            rc = volume_new(env, dir, number, 0, &v);

    if (rc == 0)
        rc = volume_load(v);
    if (rc == 0)
        rc = file_size(v->file, &size);
    if (rc) {
        volume_unref(v);
        return rc;
    }
    v->position = v->allocated = size / VOLUME_ALIGN * VOLUME_ALIGN;
    *ret_volume = v;
    return 0;
}

struct volume *volume_ref(struct volume *v)
{
    v->refs++;
    return v;
}

struct volume *volume_unref(struct volume *v)
{
    if (v && --v->refs == 0) {
        file_close(v->file);
        free(v);
    }
    return NULL;
}

WAITS int volume_unlink(struct volume *v, const char *dir)
{
    int rc = volume_check_header(v);   /* That also opens it, for readers that are on their way. */

    if (rc == 0 || rc == -EIO || rc == -E_CORRUPT)   /* Nothing in it is needed. */
        rc = env_unlink(v->env, v->path);
    if (rc == -ENOENT)   /* The drive was unmounted, or tampered with. */
        return -EIO;
    return rc ? rc : env_sync_dir(v->env, dir);
}

/* --- Writing. --- */

int volume_reserve(struct volume *v, uint32_t bytes, uint64_t *ret_position)
{
    assert(bytes % VOLUME_ALIGN == 0);
    if (v->failed)
        return -E_DEVICE;
    if (v->position + bytes > v->header.bytes)
        return -E_LIMIT;
    if (v->position + bytes > v->allocated)
        return -EAGAIN;
    *ret_position = v->position;
    v->position += bytes;
    return 0;
}

WAITS int volume_extend(struct volume *v, uint64_t bytes)
{
    uint64_t to = round_up(v->position + bytes, VOLUME_ALIGN);

    if (to > v->header.bytes)
        to = v->header.bytes;
    int rc = to > v->allocated ? file_allocate(v->file, v->allocated, to - v->allocated, false) : 0;
    if (rc == 0 && to > v->allocated)
        v->allocated = to;
    return rc;
}

WAITS int volume_trim(struct volume *v)
{
    v->allocated = v->position;   /* First, so that no place is handed out behind it. */
    return file_truncate(v->file, v->allocated);
}

/* What goes to the file: a header, the parts as they are where alignment allows, and copies where not. */
struct layout {
    struct iovec iov[4];
    int          count;
    struct buf  *buf[2];   /* To unref. */
};

static void gather(uint8_t *to, const struct buf_part *parts, uint32_t count, uint32_t skip)
{
    for (uint32_t i = 0; i < count; i++) {
        struct slice s = buf_part_slice(&parts[i]);

        if (skip >= s.size) {
            skip -= (uint32_t)s.size;
            continue;
        }
        memcpy(to, s.data + skip, s.size - skip);
        to += s.size - skip;
        skip = 0;
    }
}

/* Copies the payload from 'skip' on behind 'header' bytes of head, pads with zeros. */
static struct buf *pack(const struct volume_record *r, uint32_t header, const struct buf_part *parts, uint32_t count,
                        uint32_t skip, uint32_t *ret_bytes)
{
    uint32_t    used = header + r->length - skip;
    struct buf *buf;

    *ret_bytes = (uint32_t)round_up(used, VOLUME_ALIGN);
    buf = buf_new(*ret_bytes);
    if (buf) {
        gather(buf->data + header, parts, count, skip);
        memset(buf->data + used, 0, *ret_bytes - used);
    }
    return buf;
}

static int layout_record(struct layout *l, uint64_t seed, const struct volume_record *r, const struct buf_part *parts,
                         uint32_t count)
{
    uint32_t header = volume_record_header_bytes(r), whole = 0, bytes;
    uint8_t *data = parts[0].buf->data + parts[0].offset;

    memset(l, 0, sizeof *l);
    if (header == RECORD_HEADER_LARGE && count == 1 && (uintptr_t)data % VOLUME_ALIGN == 0)
        whole = r->length / VOLUME_ALIGN * VOLUME_ALIGN;
    if (whole == 0) {
        l->buf[0] = r->length + header <= BUF_SIZE_MAX ? pack(r, header, parts, count, 0, &bytes) : NULL;
        if (!l->buf[0])
            return -ENOMEM;
        l->iov[l->count++] = (struct iovec) { l->buf[0]->data, bytes };
    } else {
        l->buf[0] = buf_new(header);
        if (!l->buf[0])
            return -ENOMEM;
        l->iov[l->count++] = (struct iovec) { l->buf[0]->data, header };
        l->iov[l->count++] = (struct iovec) { data, whole };
        if (whole < r->length) {
            l->buf[1] = pack(r, 0, parts, count, whole, &bytes);
            if (!l->buf[1]) {
                buf_unref(l->buf[0]);
                return -ENOMEM;
            }
            l->iov[l->count++] = (struct iovec) { l->buf[1]->data, bytes };
        }
    }
    volume_record_encode(l->buf[0]->data, seed, r);
    return 0;
}

static int note_written(struct volume *v, int rc, uint32_t records, uint64_t bytes, bool durable)
{
    if (rc) {
        v->failed = v->failed || (rc != -E_OVERLOAD && rc != -ECANCELED && rc != -ENOSPC);
        return rc;
    }
    v->written += !durable;
    counter_add(volume_records, records);
    counter_add(volume_bytes, bytes);
    return 0;
}

WAITS static int write_record(struct volume *v, uint64_t position, const struct volume_record *record,
                              const struct buf_part *parts, uint32_t count, bool durable)
{
    struct layout l;
    int           rc;

    if (v->failed)
        return -E_DEVICE;
    rc = layout_record(&l, v->header.seed, record, parts, count);
    if (rc)
        return rc;
    rc = durable ? volume_commit(v, position, l.iov, l.count) : file_writev(v->file, l.iov, l.count, position);
    buf_unref(l.buf[0]);
    buf_unref(l.buf[1]);
    return note_written(v, rc, 1, volume_record_bytes(record), durable);
}

WAITS int volume_write_run(struct volume *v, struct volume_chunk *const *chunks, uint32_t count)
{
    struct layout l[VOLUME_RUN_CHUNKS];
    struct iovec  iov[ENV_IOV_MAX];
    uint64_t      bytes = 0;
    uint32_t      laid = 0;
    int           pieces = 0, rc = v->failed ? -E_DEVICE : 0;

    assert(count > 0 && count <= VOLUME_RUN_CHUNKS);
    while (rc == 0 && laid < count && (rc = layout_record(&l[laid], v->header.seed, &chunks[laid]->record, &chunks[laid]->part, 1)) == 0) {
        assert(chunks[laid]->position == chunks[0]->position + bytes && pieces + l[laid].count <= ENV_IOV_MAX);
        memcpy(iov + pieces, l[laid].iov, (size_t)l[laid].count * sizeof *iov);
        pieces += l[laid].count;
        bytes += chunks[laid++]->bytes;
    }
    if (rc == 0)
        rc = note_written(v, file_writev(v->file, iov, pieces, chunks[0]->position), count, bytes, false);
    for (uint32_t i = 0; i < laid; i++) {
        buf_unref(l[i].buf[0]);
        buf_unref(l[i].buf[1]);
    }
    return rc;
}

WAITS int volume_write(struct volume *v, uint64_t position, const struct volume_record *record,
                       const struct buf_part *parts, uint32_t count)
{
    return write_record(v, position, record, parts, count, false);
}

WAITS int volume_write_durable(struct volume *v, uint64_t position, const struct volume_record *record,
                               const struct buf_part *parts, uint32_t count)
{
    return write_record(v, position, record, parts, count, true);
}

WAITS int volume_sync(struct volume *v)
{
    uint64_t need = v->written;
    bool     waited = false;
    int      rc;

    if (v->synced < need)
        io_queue_await_backlog(v->file->queue);
    while (v->synced < need) {
        uint64_t target = v->written;

        if (v->failed)
            return -E_DEVICE;
        if (v->syncing) {
            waited = true;
            rc = waitq_wait(&v->sync_q, TASK_FOREVER);
            if (rc)
                return rc;
            continue;
        }
        waited = false;
        v->syncing = true;
        rc = file_sync(v->file);
        v->syncing = false;
        counter_inc(volume_syncs);
        if (rc == 0)
            v->synced = target;
        else if (rc != -E_OVERLOAD && rc != -ECANCELED)
            v->failed = true;   /* What is on disk is unknown: never asked again. */
        waitq_wake_all(&v->sync_q);
        if (rc)
            return rc;
    }
    if (waited)
        counter_inc(volume_syncs_shared);
    return 0;
}

/* --- Reading. --- */

struct verify_job {
    const struct volume_record *record;
    uint32_t                    first;
    const uint8_t              *data;
    uint32_t                    size;
    bool                        good;
};

static void verify_work(void *arg)
{
    struct verify_job *job = arg;

    job->good = chunk_verify(job->record, job->first, job->data, job->size);
}

WAITS static int verify(struct env *env, const struct volume_record *record, uint32_t first, const uint8_t *data,
                        uint32_t size)
{
    struct verify_job job = { record, first, data, size, false };

    if (size <= VERIFY_INLINE_BYTES || env_work(env, WORK_CPU, verify_work, &job))
        verify_work(&job);
    return job.good ? 0 : -E_CORRUPT;
}

static int check_identity(struct slice header, uint64_t seed, uint32_t bytes, const struct chunk_id *id,
                          struct volume_record *ret_record)
{
    uint32_t header_bytes;
    int      rc = volume_record_decode(header, seed, ret_record, &header_bytes);

    if (rc)
        return rc;
    if (memcmp(ret_record->blob, id->blob, sizeof id->blob) || ret_record->fragment != id->fragment ||
        ret_record->segment != id->segment || volume_record_bytes(ret_record) != bytes)
        return -E_CORRUPT;
    return 0;
}

WAITS static int read_small(struct volume *v, uint64_t position, uint32_t bytes, const struct chunk_id *id,
                            struct buf **ret_buf, struct volume_record *ret_record)
{
    struct buf *buf = buf_new(bytes);
    size_t      got = 0;
    int         rc = buf ? file_read(v->file, buf->data, bytes, position, &got) : -ENOMEM;

    if (rc == 0)
        rc = got == bytes ? check_identity(slice_of(buf->data, bytes), v->header.seed, bytes, id, ret_record)
                          : -E_CORRUPT;
    if (rc == 0 && volume_record_header_bytes(ret_record) != RECORD_HEADER_SMALL)
        rc = -E_CORRUPT;
    if (rc == 0)
        rc = verify(v->env, ret_record, 0, buf->data + RECORD_HEADER_SMALL, ret_record->length);
    if (rc)
        buf_unref(buf);
    else
        *ret_buf = buf;
    return rc;
}

/* Reads the header and whole blocks around [offset, offset + size) of the payload: in one go when
 * the range begins in the first block. '*ret_start': the payload offset where the buffer begins. */
WAITS static int read_large(struct volume *v, uint64_t position, uint32_t bytes, const struct chunk_id *id,
                            uint32_t offset, uint32_t size, bool verify_blocks, struct buf **ret_buf, uint32_t *ret_start,
                            struct volume_record *ret_record)
{
    uint32_t     padded = bytes - RECORD_HEADER_LARGE, start, end;
    struct buf  *header = buf_new(RECORD_HEADER_LARGE), *buf = NULL;
    struct iovec iov[2];
    size_t       got = 0;
    int          rc = -ENOMEM;

    start = offset / CHUNK_BLOCK_BYTES * CHUNK_BLOCK_BYTES;
    end = size == 0 ? padded : (uint32_t)round_up((uint64_t)offset + size, CHUNK_BLOCK_BYTES);
    if (end > padded)
        end = padded;
    if (start >= end) {
        buf_unref(header);
        return -EINVAL;
    }
    buf = buf_new(end - start);
    if (!header || !buf)
        goto out;
    iov[0] = (struct iovec) { header->data, RECORD_HEADER_LARGE };
    iov[1] = (struct iovec) { buf->data, end - start };
    rc = file_readv(v->file, iov, start == 0 ? 2 : 1, position, &got);
    if (rc == 0 && got != (start == 0 ? RECORD_HEADER_LARGE + end : (uint32_t)RECORD_HEADER_LARGE))
        rc = -E_CORRUPT;
    if (rc == 0 && start > 0) {
        rc = file_read(v->file, buf->data, end - start, position + RECORD_HEADER_LARGE + start, &got);
        if (rc == 0 && got != end - start)
            rc = -E_CORRUPT;
    }
    if (rc == 0)
        rc = check_identity(slice_of(header->data, RECORD_HEADER_LARGE), v->header.seed, bytes, id, ret_record);
    if (rc == 0 && verify_blocks) {
        if (end > ret_record->length)
            end = ret_record->length;
        rc = start < end ? verify(v->env, ret_record, start / CHUNK_BLOCK_BYTES, buf->data, end - start) : -EINVAL;
    }
out:
    buf_unref(header);
    if (rc) {
        buf_unref(buf);
        return rc;
    }
    *ret_buf = buf;
    *ret_start = start;
    return 0;
}

WAITS int volume_read(struct volume *v, uint64_t position, uint32_t bytes, const struct chunk_id *id, uint32_t offset,
                      uint32_t size, struct buf_part *ret_part, struct volume_record *ret_record)
{
    return volume_read_as(v, position, bytes, id, offset, size, true, ret_part, ret_record);
}

WAITS int volume_read_as(struct volume *v, uint64_t position, uint32_t bytes, const struct chunk_id *id, uint32_t offset,
                         uint32_t size, bool verify_blocks, struct buf_part *ret_part, struct volume_record *ret_record)
{
    struct volume_record record;
    struct buf          *buf = NULL;
    uint32_t             start = 0, skip = 0;
    int                  rc = volume_load(v);

    if (rc)
        return rc;
    if (bytes <= RECORD_SMALL_BYTES) {
        rc = read_small(v, position, bytes, id, &buf, &record);
        skip = RECORD_HEADER_SMALL;
    } else {
        rc = read_large(v, position, bytes, id, offset, size, verify_blocks, &buf, &start, &record);
    }
    if (rc)
        return rc;
    if (offset >= record.length || size > record.length - offset) {
        buf_unref(buf);
        return -EINVAL;
    }
    *ret_part = (struct buf_part) { buf, skip + offset - start, size ? size : record.length - offset };
    record.owner_name = SLICE_NONE;
    *ret_record = record;
    return 0;
}

/* 'spare' takes the headers and the gaps. Returns the number of pieces; 0: no memory. */
static int layout_run(struct volume_chunk *chunks, uint32_t count, uint8_t *spare, struct iovec iov[ENV_IOV_MAX])
{
    uint64_t at = chunks[0].position;
    uint8_t *gap = spare + count * RECORD_HEADER_LARGE;
    int      pieces = 0;

    for (uint32_t i = 0; i < count; i++) {
        struct volume_chunk *c = &chunks[i];

        assert(c->bytes > RECORD_SMALL_BYTES && c->position - at <= VOLUME_RUN_GAP_BYTES && pieces + 3 <= ENV_IOV_MAX);
        c->part.buf = buf_new(c->bytes - RECORD_HEADER_LARGE);
        if (!c->part.buf)
            return 0;
        if (c->position > at)
            iov[pieces++] = (struct iovec) { gap, c->position - at };
        gap += c->position - at;
        iov[pieces++] = (struct iovec) { spare + i * RECORD_HEADER_LARGE, RECORD_HEADER_LARGE };
        iov[pieces++] = (struct iovec) { c->part.buf->data, c->bytes - RECORD_HEADER_LARGE };
        at = c->position + c->bytes;
    }
    return pieces;
}

static size_t sum_gaps(const struct volume_chunk *chunks, uint32_t count)
{
    size_t bytes = 0;

    for (uint32_t i = 1; i < count; i++)
        bytes += chunks[i].position - chunks[i - 1].position - chunks[i - 1].bytes;
    return bytes;
}

WAITS struct buf *volume_read_run_with_headers(struct volume *v, struct volume_chunk *chunks, uint32_t count)
{
    struct iovec iov[ENV_IOV_MAX];
    struct buf  *spare = buf_new(count * RECORD_HEADER_LARGE + sum_gaps(chunks, count));
    size_t       got = 0;
    int          pieces = spare ? layout_run(chunks, count, spare->data, iov) : 0;
    bool         read = pieces && volume_load(v) == 0 && file_readv(v->file, iov, pieces, chunks[0].position, &got) == 0;

    for (uint32_t i = 0; i < count; i++) {
        struct volume_chunk *c = &chunks[i];

        if (!read || c->position + c->bytes > chunks[0].position + got ||
            check_identity(slice_of(spare->data + i * RECORD_HEADER_LARGE, RECORD_HEADER_LARGE), v->header.seed, c->bytes, &c->id, &c->record))
            c->part.buf = buf_unref(c->part.buf);
        c->part.size = c->record.length;
    }
    return spare;
}

WAITS void volume_read_run(struct volume *v, struct volume_chunk *chunks, uint32_t count)
{
    buf_unref(volume_read_run_with_headers(v, chunks, count));
    for (uint32_t i = 0; i < count; i++)
        chunks[i].record.owner_name = SLICE_NONE;
}

WAITS int volume_peek(struct volume *v, uint64_t position, uint32_t bytes, uint32_t offset, uint32_t size,
                      struct buf_part *ret_part)
{
    uint64_t    from = (bytes <= RECORD_SMALL_BYTES ? RECORD_HEADER_SMALL : RECORD_HEADER_LARGE) + (uint64_t)offset;
    uint64_t    start = from / VOLUME_ALIGN * VOLUME_ALIGN, end = round_up(from + size, VOLUME_ALIGN);
    struct buf *buf;
    size_t      got = 0;
    int         rc;

    if (size == 0 || end > bytes)
        return -EINVAL;
    rc = volume_load(v);
    if (rc)
        return rc;
    buf = buf_new(end - start);
    rc = buf ? file_read(v->file, buf->data, end - start, position + start, &got) : -ENOMEM;
    if (rc == 0 && got != end - start)
        rc = -E_CORRUPT;
    if (rc)
        buf_unref(buf);
    else
        *ret_part = (struct buf_part) { buf, (uint32_t)(from - start), size };
    return rc;
}

/* --- Scanning. --- */

struct window {
    struct buf *buf;
    uint64_t    start;
    size_t      size;         /* Valid bytes. */
    uint64_t    unreadable;   /* Blocks so far, ... */
    uint64_t    bad_end;      /* ... and behind the last of them. */
};

/* Block by block. What can't be read is zeros, so that its record is found damaged. */
WAITS static int window_salvage(struct volume *v, struct window *w)
{
    size_t got = VOLUME_ALIGN;

    for (w->size = 0; w->size < SCAN_BYTES && got == VOLUME_ALIGN; w->size += got) {
        uint64_t at = w->start + w->size;
        int      rc = file_read(v->file, w->buf->data + w->size, VOLUME_ALIGN, at, &got);

        if (rc && rc != -EIO)
            return rc;
        if (rc == 0)
            continue;
        memset(w->buf->data + w->size, 0, VOLUME_ALIGN);
        got = VOLUME_ALIGN;
        if (at < w->bad_end)
            continue;   /* Seen before: windows overlap. */
        w->bad_end = at + VOLUME_ALIGN;
        if (++w->unreadable > VOLUME_UNREADABLE_MAX)
            return -EIO;
    }
    return 0;
}

WAITS static int window_load(struct volume *v, struct window *w, uint64_t at)
{
    int rc = file_read(v->file, w->buf->data, SCAN_BYTES, at, &w->size);

    w->start = at;
    if (rc == -EIO)
        rc = window_salvage(v, w);
    if (rc)
        w->size = 0;
    return rc;
}

/* Skips blocks that don't begin like a record, within the window. */
static uint64_t skip_blocks(const struct window *w, uint64_t at)
{
    while (at + VOLUME_ALIGN <= w->start + w->size && memcmp(w->buf->data + (at - w->start), "RSCK", 4) != 0)
        at += VOLUME_ALIGN;
    return at;
}

WAITS int volume_scan(struct volume *v, uint64_t from, volume_visit visit, void *ctx, struct volume_walk *ret_walk)
{
    struct window        w = { .buf = buf_new(SCAN_BYTES) };
    struct volume_record record;
    uint64_t             at = from < VOLUME_ALIGN ? VOLUME_ALIGN : round_up(from, VOLUME_ALIGN), end = at, damaged = 0;
    uint32_t             header, bytes;
    int                  rc = w.buf ? volume_load(v) : -ENOMEM;

    if (rc == 0)
        rc = window_load(v, &w, at);
    while (rc == 0) {
        at = skip_blocks(&w, at);
        if (at + VOLUME_ALIGN > w.start + w.size) {
            if (at == w.start)
                break;   /* The end of the file. */
            rc = window_load(v, &w, at);
            continue;
        }
        int found = volume_record_decode(slice_of(w.buf->data + (at - w.start), w.start + w.size - at), v->header.seed, &record,
                                         &header);
        if (found == -E_TOO_NEW) {
            rc = found;   /* No damage: passed over, it would be written over. */
            break;
        }
        if (found) {
            at += VOLUME_ALIGN;
            continue;
        }
        bytes = volume_record_bytes(&record);
        if (at + bytes > w.start + w.size) {
            if (at > w.start) {
                rc = window_load(v, &w, at);
                continue;
            }
            damaged++;   /* It reaches past the end of the file. */
            at += VOLUME_ALIGN;
            continue;
        }
        if (verify(v->env, &record, 0, w.buf->data + (at - w.start) + header, record.length)) {
            damaged++;
            if (visit && (rc = visit(ctx, v, at, &record, NULL)) != 0)
                break;
            at += VOLUME_ALIGN;
            continue;
        }
        if (visit) {
            struct buf_part part = { w.buf, (uint32_t)(at - w.start) + header, record.length };

            rc = visit(ctx, v, at, &record, &part);
        }
        at += bytes;
        end = at;
    }
    buf_unref(w.buf);
    if (rc == 0 && ret_walk)
        *ret_walk = (struct volume_walk) { .end = end > w.bad_end ? end : w.bad_end, .damaged = damaged,
                                           .unreadable = w.unreadable };
    return rc;
}
