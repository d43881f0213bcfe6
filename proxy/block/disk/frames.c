/* proxy/block/disk/frames.c - see frames.h. */
#include "proxy/block/disk/frames.h"

#include <lz4.h>

#include "base/hash.h"

static const uint8_t frames_magic[4] = "RSDZ";
enum { FRAMES_VERSION = 1 };

static uint64_t checksum(const uint8_t *head, size_t size)
{
    return XXH3_64bits_withSeed(head + FRAMES_HEAD_BYTES, size - FRAMES_HEAD_BYTES, get_u64le(head));
}

void frames_head(uint8_t *out, uint32_t blocks, const uint32_t *end)
{
    memcpy(out, frames_magic, 4);
    put_u16le(out + 4, FRAMES_VERSION);
    put_u16le(out + 6, (uint16_t)blocks);
    for (uint32_t i = 0; i < frames_of(blocks); i++)
        put_u32le(out + FRAMES_HEAD_BYTES + i * sizeof(uint32_t), end[i]);
    put_u64le(out + 8, checksum(out, frames_head_size(blocks)));
}

static uint32_t end_of(struct slice head, uint32_t frame)
{
    return get_u32le(head.data + FRAMES_HEAD_BYTES + frame * sizeof(uint32_t));
}

static uint32_t begin_of(struct slice head, uint32_t frame)
{
    return frame ? end_of(head, frame - 1) : frames_head_size(get_u16le(head.data + 6));
}

int frames_decode(struct slice head, uint32_t blocks)
{
    if (head.size != frames_head_size(blocks) || memcmp(head.data, frames_magic, 4) != 0)
        return -E_CORRUPT;
    if (get_u16le(head.data + 4) != FRAMES_VERSION)
        return -E_TOO_NEW;
    if (get_u16le(head.data + 6) != blocks || get_u64le(head.data + 8) != checksum(head.data, head.size))
        return -E_CORRUPT;
    for (uint32_t i = 0; i < frames_of(blocks); i++)
        if (end_of(head, i) <= begin_of(head, i) || end_of(head, i) - begin_of(head, i) > FRAME_BYTES)
            return -E_CORRUPT;
    return 0;
}

void frames_range(struct slice head, uint32_t first, uint32_t count, uint32_t *ret_from, uint32_t *ret_to)
{
    *ret_from = begin_of(head, first / FRAME_BLOCKS);
    *ret_to = end_of(head, (first + count - 1) / FRAME_BLOCKS);
}

size_t frame_memory(void)
{
    return (size_t)LZ4_sizeofState();
}

uint32_t frame_pack(void *memory, struct slice in, uint8_t *out)
{
    int size = LZ4_compress_fast_extState(memory, (const char *)in.data, (char *)out, (int)in.size, (int)in.size - 1, 1);

    if (size > 0)
        return (uint32_t)size;
    memcpy(out, in.data, in.size);
    return (uint32_t)in.size;
}

int frame_unpack(struct slice frame, uint32_t size, uint32_t wanted, uint8_t *out)
{
    if (frame.size == size) {
        memcpy(out, frame.data, wanted);
        return 0;
    }
    return LZ4_decompress_safe_partial((const char *)frame.data, (char *)out, (int)frame.size, (int)wanted, (int)size) == (int)wanted
           ? 0 : -E_CORRUPT;
}
