/* proxy/block/disk/compress.c - segments get smaller on their way to the devices, where a disk wants that.
 *
 * Drafts and journals have blocks as they are; only what is stored for long is compressed, by a worker. */
#include <stdlib.h>

#include "base/counter.h"
#include "proxy/block/disk/private.h"

COUNTER(disk_compressed_from, "Bytes of segments that were compressed, before.");
COUNTER(disk_compressed_to, "The same, after.");

enum {
    STEP_BLOCKS = DRAFT_CHUNK_BLOCKS,     /* A worker's turn. */
    WORTH_PERCENT = 88                    /* What stays larger is stored as it is: reading it is cheaper. */
};

struct compression {
    struct cursor      data;
    struct buf *const *chunk;
    uint32_t           blocks, done;      /* Of the segment. */
    uint32_t           used;              /* Bytes, with the head. */
    uint32_t           end[SEGMENT_BLOCKS / FRAME_BLOCKS];
    uint8_t            in[FRAME_BYTES], out[FRAME_BYTES];
    uint64_t           memory[];          /* Aligned as frame_pack() needs it. */
};

static void step(void *arg)
{
    struct compression *c = arg;
    uint32_t            until = c->done + STEP_BLOCKS < c->blocks ? c->done + STEP_BLOCKS : c->blocks;

    while (c->done < until) {
        uint32_t blocks = until - c->done < FRAME_BLOCKS ? until - c->done : FRAME_BLOCKS, size;

        cursor_take(&c->data, c->in, blocks * BLOCK_BYTES);
        size = frame_pack(c->memory, slice_of(c->in, blocks * BLOCK_BYTES), c->out);
        chunks_put(c->chunk, c->used, slice_of(c->out, size));
        c->used += size;
        c->end[c->done / FRAME_BLOCKS] = c->used;
        c->done += blocks;
    }
}

static void finish(struct compression *c)
{
    frames_head(c->in, c->blocks, c->end);
    chunks_put(c->chunk, 0, slice_of(c->in, frames_head_size(c->blocks)));
}

WAITS int segment_compress(struct disk *disk, const struct buf_part *parts, uint32_t blocks, struct buf **chunk, uint32_t *ret_bytes)
{
    uint32_t            worth = (uint32_t)((uint64_t)blocks * BLOCK_BYTES * WORTH_PERCENT / 100);
    struct compression *c = blocks ? malloc(sizeof *c + frame_memory()) : NULL;
    int                 rc = !blocks ? -E_LIMIT : c ? 0 : -ENOMEM;

    if (rc)
        return rc;
    c->data = (struct cursor) { .part = parts };
    c->chunk = chunk;
    c->blocks = blocks;
    c->done = 0;
    c->used = frames_head_size(blocks);
    while (c->done < blocks && c->used <= worth && rc == 0) {
        rc = chunks_grow(chunk, c->used / BLOCK_BYTES + 1 + STEP_BLOCKS);
        if (rc == 0 && env_work(disk->service->env, WORK_CPU, step, c))
            step(c);
    }
    if (rc == 0 && c->used > worth)
        rc = -E_LIMIT;
    if (rc) {
        chunks_free(chunk);
    } else {
        finish(c);
        *ret_bytes = c->used;
        counter_add(disk_compressed_from, (uint64_t)blocks * BLOCK_BYTES);
        counter_add(disk_compressed_to, c->used);
    }
    free(c);
    return rc;
}
