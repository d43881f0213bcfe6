/* storage/blob/blob_segment.c - see blob_segment.h. */
#include "storage/blob/blob_segment.h"

#include <stdlib.h>
#include <string.h>

#include "base/counter.h"
#include "base/hash.h"

COUNTER(blob_bytes_copied, "Bytes that a blob writer had to copy because they came unaligned.");

/* --- Gathering. --- */

int blob_stage_add(struct blob_stage *stage, uint32_t unit_bytes, struct buf *buf, uint32_t offset, uint32_t size)
{
    uint32_t         used = stage->bytes % unit_bytes;
    struct buf_part *p = &stage->unit[stage->bytes / unit_bytes];

    if (size > unit_bytes - used)
        size = unit_bytes - used;
    if (size == unit_bytes && (uintptr_t)(buf->data + offset) % BUF_ALIGN == 0) {
        *p = (struct buf_part) { buf_ref(buf), offset, size };
    } else {
        if (!p->buf && !(p->buf = buf_new(unit_bytes)))
            return -ENOMEM;
        memcpy(p->buf->data + used, buf->data + offset, size);
        counter_add(blob_bytes_copied, size);
    }
    stage->bytes += size;
    return (int)size;
}

void blob_stage_clear(struct blob_stage *stage)
{
    for (uint32_t i = 0; i < POLICY_FRAGMENTS_MAX; i++)
        buf_unref(stage->unit[i].buf);
    *stage = (struct blob_stage) { .bytes = 0 };
}

/* --- Cutting. --- */

/* The last segment of an erasure-coded blob is cut anew: its fragments are shorter than a unit. */
static int recut(const struct blob_stage *stage, uint32_t unit, struct blob_segment *s)
{
    uint32_t from_unit = 0, from = 0, left = s->length;

    for (uint32_t i = 0; i < s->k; i++) {
        struct buf *buf = buf_new(s->chunk);
        uint32_t    filled = 0;

        if (!buf)
            return -ENOMEM;
        s->part[i] = (struct buf_part) { buf, 0, s->chunk };
        while (filled < s->chunk && left > 0) {
            const struct buf_part *p = &stage->unit[from_unit];
            uint32_t               have = unit - from, n = s->chunk - filled;

            n = n < have ? n : have;
            n = n < left ? n : left;
            memcpy(buf->data + filled, p->buf->data + p->offset + from, n);
            filled += n;
            left -= n;
            from += n;
            if (from == unit) {
                from = 0;
                from_unit++;
            }
        }
        memset(buf->data + filled, 0, s->chunk - filled);
    }
    return 0;
}

static int cut(const struct blob_stage *stage, const struct blob_shape *shape, struct blob_segment *s)
{
    int rc = 0;

    if (s->erasure && s->length < shape_segment(shape))
        rc = recut(stage, shape->unit, s);
    else
        for (uint32_t i = 0; i < s->k; i++)
            s->part[i] = (struct buf_part) { buf_ref(stage->unit[i].buf), stage->unit[i].offset, s->chunk };
    for (uint32_t i = s->k; i < s->parts && rc == 0; i++) {
        s->part[i] = (struct buf_part) { buf_new(s->chunk), 0, s->chunk };
        rc = s->part[i].buf ? 0 : -ENOMEM;
    }
    return rc;
}

struct blob_segment *blob_segment_new(struct blob_stage *stage, const struct blob_shape *shape, const struct ec *ec)
{
    struct blob_segment *s = calloc(1, sizeof *s);

    if (s) {
        s->length = stage->bytes;
        s->chunk = shape_chunk(shape, s->length);
        s->erasure = shape->erasure;
        s->k = shape->k;
        s->m = shape->m;
        s->ec = ec;
        s->parts = s->erasure ? s->k + s->m : 1;
        if (cut(stage, shape, s))
            s = blob_segment_free(s);
    }
    blob_stage_clear(stage);
    return s;
}

struct blob_segment *blob_segment_free(struct blob_segment *s)
{
    if (s)
        for (uint32_t i = 0; i < POLICY_FRAGMENTS_MAX; i++)
            buf_unref(s->part[i].buf);
    free(s);
    return NULL;
}

/* --- Encoding. --- */

/* Checksums of the data fragments' blocks and of the segment in one pass over memory. */
static void segment_hash(struct blob_segment *s, uint8_t *const *data)
{
    XXH3_state_t state;
    uint32_t     left = s->length;

    XXH3_64bits_reset(&state);
    for (uint32_t i = 0; i < s->k; i++)
        for (uint32_t at = 0, block = 0; at < s->chunk; at += CHUNK_BLOCK_BYTES, block++) {
            uint32_t n = s->chunk - at < CHUNK_BLOCK_BYTES ? s->chunk - at : CHUNK_BLOCK_BYTES;

            s->checksums[i][block] = XXH3_64bits(data[i] + at, n);
            n = n < left ? n : left;   /* What pads the last fragments is not the client's. */
            XXH3_64bits_update(&state, data[i] + at, n);
            left -= n;
        }
    s->checksum = XXH3_64bits_digest(&state);
}

void blob_segment_encode(void *arg)
{
    struct blob_segment *s = arg;
    uint8_t        *data[POLICY_FRAGMENTS_MAX];

    for (uint32_t i = 0; i < s->parts; i++)
        data[i] = s->part[i].buf->data + s->part[i].offset;
    if (s->erasure)
        ec_encode(s->ec, data, data + s->k, s->chunk);
    for (uint32_t i = s->k; i < s->parts; i++)
        chunk_checksums(data[i], s->chunk, s->checksums[i]);
    segment_hash(s, data);
}
