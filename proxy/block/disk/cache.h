/* proxy/block/disk/cache.h - blocks that were read lately, for all disks of a process, on any loop.
 *
 * Segments never change, and clones share them: a block is known by its blob and its place there, and nothing is ever out of date. Blocks are
 * copied in and out, so that the memory is bounded whatever readers hold on to; it is taken as the cache fills.
 *
 * What is new stays in a quarter of it until it is asked for again: reading a whole disk does not push out what is read often. What had
 * to leave that quarter is remembered for a while, and goes straight to the rest if it comes again (as in S3-FIFO). */
#ifndef PROXY_BLOCK_CACHE_H
#define PROXY_BLOCK_CACHE_H

#include "base/buf.h"
#include "proxy/block/disk/format.h"

struct block_cache *block_cache_new(uint64_t bytes_max);   /* NULL: no memory. */
struct block_cache *block_cache_free(struct block_cache *cache); /* Accepts NULL; NULL. */
/* Frees memory down to 'bytes', or lets it grow again, never beyond 'bytes_max'. */
void block_cache_resize(struct block_cache *cache, uint64_t bytes);
uint64_t block_cache_bytes(struct block_cache *cache);

/* How many blocks from this one on are there; 0: not this one, or so few that it is better to fetch them with the others. '*ret_part' has copies
 * of them, at most 'count' and at most 1 MiB, whose checksums were compared with 'sums'. */
uint32_t block_cache_get(struct block_cache *cache, const uint8_t blob[BLOB_ID_BYTES], uint32_t block, uint32_t count, const uint32_t *sums,
                         struct buf_part *ret_part);
/* Then: how many are to be fetched. */
uint32_t block_cache_lacks(struct block_cache *cache, const uint8_t blob[BLOB_ID_BYTES], uint32_t block, uint32_t count);
/* 'ahead': nobody has asked for them yet. */
void     block_cache_put(struct block_cache *cache, const uint8_t blob[BLOB_ID_BYTES], uint32_t block, uint32_t count, const uint8_t *data,
                   bool ahead);

#endif
