/* proxy/block/disk/frames.h - compressed blocks in a segment (docs/formats/disk.md). Pure.
 *
 * A reader wants one block of 4 KiB, a compressor much more: FRAME_BLOCKS are compressed together, and a head tells where each frame
 * ends. A frame that does not get smaller is there as it is. */
#ifndef PROXY_BLOCK_FRAMES_H
#define PROXY_BLOCK_FRAMES_H

#include "base/slice.h"
#include "proxy/block/disk/format.h"

enum {
    FRAME_BLOCKS = 8,
    FRAME_BYTES = FRAME_BLOCKS * BLOCK_BYTES,
    FRAMES_HEAD_BYTES = 16                /* And 4 for each frame. */
};
static inline uint32_t frames_of(uint32_t blocks) { return (blocks + FRAME_BLOCKS - 1) / FRAME_BLOCKS; }
static inline uint32_t frames_head_size(uint32_t blocks) { return FRAMES_HEAD_BYTES + frames_of(blocks) * (uint32_t)sizeof(uint32_t); }

/* 'end': of each frame, from the beginning of the segment; the first begins behind the head. */
void     frames_head(uint8_t *out, uint32_t blocks, const uint32_t *end);
int      frames_decode(struct slice head, uint32_t blocks);     /* -E_CORRUPT, -E_TOO_NEW. Only then: */
/* Where the frames with blocks [first, first + count) are. */
void     frames_range(struct slice head, uint32_t first, uint32_t count, uint32_t *ret_from, uint32_t *ret_to);

size_t   frame_memory(void);                      /* Bytes that frame_pack() works with, aligned to 8. */
/* Returns the size of the frame; 'out' has as much room as 'in' has. */
uint32_t frame_pack(void *memory, struct slice in, uint8_t *out);
/* As many bytes from the beginning as are wanted. -E_CORRUPT. */
int      frame_unpack(struct slice frame, uint32_t size, uint32_t wanted, uint8_t *out);

#endif
