/* proxy/block/disk/fetch.c - bytes of segments: from one device at first, and, when they are not what they must be, by all means. */
#include "base/counter.h"
#include "proxy/block/disk/bundle/bundle.h"
#include "proxy/block/disk/forward.h"
#include "base/hash.h"
#include "storage/blob/blob_delay.h"

COUNTER(disk_reads_repeated, "Reads of segments that one device alone could not answer rightly.");
COUNTER(disk_passages_read, "Roots, table pages and indexes of virtual disks that were read.");

enum { AGAIN_MS = 200, IMPATIENT_MS = 3000, EXPLAIN_TRIES = 10 };

WAITS int bytes_read_once(struct disk_service *s, const struct blob_ref *blob, uint32_t offset, uint32_t size, struct buf *buf,
                          int64_t deadline, struct error *err)
{
    Rs__Extent          extent, *extents[1] = { &extent };
    struct blob_reader *reader = NULL;
    uint32_t            at = 0;
    int                 rc;

    blob_ref_extent(blob, &extent);
    /* A read that queues behind other transfers gets the time for each of its segments, and more while the queue moves. */
    bool queues = flow_of_transfer(task_flow(), size).flow_class != FLOW_INTERACTIVE;
    rc = blob_reader_new(s->o.blobs, extents, 1, offset, size, queues ? TASK_FOREVER : deadline, &reader, err);
    if (rc == 0 && queues)
        blob_reader_set_patience(reader, deadline - env_now(s->env));
    while (rc == 0 && at < size) {
        struct buf_part part;

        rc = blob_read(reader, &part, err);
        if (rc == 0 && part.size == 0)
            rc = error_set(err, -E_CORRUPT, "a segment is shorter than it should be");
        if (rc == 0) {
            memcpy(buf->data + at, part.buf->data + part.offset, part.size);
            at += part.size;
            buf_unref(part.buf);
        }
    }
    blob_reader_free(reader);
    return rc;
}

/* Tries again at once as long as the bytes turn out to have moved. */
WAITS static int read_where_it_is(struct disk *disk, const struct blob_ref *segment, uint32_t offset, uint32_t size, struct buf *buf,
                                  int64_t deadline, struct error *err)
{
    struct blob_ref at;
    uint32_t        from = offset;
    int             rc = segment_locate(disk, segment, LOCATE_RECENT, size, &from, &at, err);

    while (rc == 0) {
        struct blob_ref tried = at;
        int             failure = bytes_read_once(disk->service, &at, from, size, buf, deadline, err);

        if (failure == 0 || failure == -ECANCELED)
            return failure;
        from = offset;
        rc = segment_locate(disk, segment, LOCATE_FRESH, size, &from, &at, NULL);
        if (rc != -E_GONE && (rc || memcmp(at.id, tried.id, BLOB_ID_BYTES) == 0))
            return failure;
    }
    return rc;
}

/* Verified by the devices, decoded if need be; waits for devices that come back. */
WAITS int bytes_read(struct disk *disk, const struct blob_ref *blob, uint32_t offset, uint32_t size, struct buf **ret_buf,
                     struct error *err)
{
    struct disk_service *s = disk->service;
    int64_t     deadline = env_now(s->env) + (disk->impatient ? IMPATIENT_MS : READ_MS) * NS_PER_MS;
    /* An inspection tells what can be read now. It waits for a slow device, but not for lost bytes. */
    int64_t     retry_until = disk->inspected ? env_now(s->env) + IMPATIENT_MS * NS_PER_MS : deadline;
    struct buf *buf = buf_new(size);
    int         rc;

    if (!buf)
        return error_set(err, -ENOMEM, "no memory for %u bytes", size);
    counter_inc(disk_reads_repeated);
    for (uint32_t tries = 0;; tries++) {
        rc = read_where_it_is(disk, blob, offset, size, buf, deadline, err);
        if (rc == 0 || rc == -ECANCELED || rc == -E_CORRUPT)
            break;
        int why = tries % EXPLAIN_TRIES == 0 || rc == -E_GONE ? follow_explain_failure(disk, err) : 0;
        rc = why ? why : rc;
        if (why || rc == -E_GONE || (s->cut_off && disk->failed) || env_now(s->env) >= retry_until || task_sleep(AGAIN_MS * NS_PER_MS))
            break;
    }
    if (rc) {
        buf_unref(buf);
        return rc;
    }
    *ret_buf = buf;
    return 0;
}

WAITS int bytes_fetch(struct disk *disk, const struct blob_ref *blob, uint32_t offset, uint32_t size, struct buf_part *ret_part)
{
    struct blob_fetch fetch[8];
    struct buf       *buf;
    uint32_t          count = 0, at = 0;
    int               rc = 0;

    while (at < size && count < 8) {
        uint32_t room = blob_fetch_room(blob, offset + at);

        fetch[count] = (struct blob_fetch) { .blob = *blob, .offset = offset + at, .size = room < size - at ? room : size - at };
        at += fetch[count++].size;
    }
    if (at < size)
        return -E_LIMIT;
    forward_fetch(disk, fetch, count, env_now(disk->service->env) + CALL_MS * NS_PER_MS);
    for (uint32_t i = 0; i < count && rc == 0; i++)
        rc = fetch[i].code;
    if (rc == 0 && count == 1) {
        *ret_part = fetch[0].part;
        return 0;
    }
    buf = rc == 0 ? buf_new(size) : NULL;
    at = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (buf)
            memcpy(buf->data + at, fetch[i].part.buf->data + fetch[i].part.offset, fetch[i].size);
        at += fetch[i].size;
        buf_unref(fetch[i].part.buf);
    }
    if (buf)
        *ret_part = (struct buf_part) { buf, 0, size };
    return rc ? rc : buf ? 0 : -ENOMEM;
}

/* --- Passages: what they say was written, or nothing. --- */

static int passage_blob(const struct disk *disk, const struct passage *p, struct blob_ref *ret_blob, struct error *err)
{
    int rc = blob_of(&disk->service->o.directory, p->policy, p->k, p->blocks, ret_blob);

    if (rc)
        return error_set(err, rc, "storage policy %u is not known", p->policy);
    memcpy(ret_blob->id, p->blob, BLOB_ID_BYTES);
    ret_blob->segment = p->segment;
    return 0;
}

WAITS int passage_read_unchecked(struct disk *disk, const struct passage *p, struct buf **ret_buf, struct error *err)
{
    struct blob_ref blob;
    int             rc = passage_blob(disk, p, &blob, err);

    return rc ? rc : bytes_read(disk, &blob, p->offset, p->size, ret_buf, err);
}

WAITS int passage_fetch(struct disk *disk, const struct passage *p, struct buf_part *ret_part)
{
    struct blob_ref blob;
    struct buf_part part;
    int             rc = passage_blob(disk, p, &blob, NULL);

    if (rc == 0)
        rc = bytes_fetch(disk, &blob, p->offset, p->size, &part);
    if (rc)
        return rc;
    rc = passage_check(p, part.buf->data + part.offset, NULL);
    if (rc)
        buf_unref(part.buf);
    else
        *ret_part = part;
    return rc;
}

int passage_check(const struct passage *p, const uint8_t *bytes, struct error *err)
{
    counter_inc(disk_passages_read);
    if (XXH3_64bits(bytes, p->size) != p->checksum)
        return error_set(err, -E_CORRUPT, "metadata of a disk in segment %llu is damaged", (unsigned long long)p->segment);
    return 0;
}

WAITS int passage_read(struct disk *disk, const struct passage *p, struct buf **ret_buf, struct error *err)
{
    int rc = passage_read_unchecked(disk, p, ret_buf, err);

    if (rc)
        return rc;
    rc = passage_check(p, (*ret_buf)->data, err);
    if (rc)
        *ret_buf = buf_unref(*ret_buf);
    return rc;
}
