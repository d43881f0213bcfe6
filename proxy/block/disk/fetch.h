/* proxy/block/disk/fetch.h - reads bytes and blocks of stored segments. */
#ifndef PROXY_BLOCK_DISK_FETCH_H
#define PROXY_BLOCK_DISK_FETCH_H

#include "proxy/block/disk/disk.h"
#include "proxy/block/disk/format.h"

/* --- fetch.c --- */
/* Bytes of a segment as one device has them, not verified; those that were verified. */
WAITS int bytes_fetch(struct disk *disk, const struct blob_ref *blob, uint32_t offset, uint32_t size,
                      struct buf_part *ret_part);
WAITS int bytes_read(struct disk *disk, const struct blob_ref *blob, uint32_t offset, uint32_t size,
                     struct buf **ret_buf, struct error *err);
/* One try of bytes_read(), at exactly this blob. */
WAITS int bytes_read_once(struct disk_service *s, const struct blob_ref *blob, uint32_t offset, uint32_t size,
                          struct buf *buf, int64_t deadline, struct error *err);
WAITS int passage_read_unchecked(struct disk *disk, const struct passage *passage, struct buf **ret_buf,
                                 struct error *err);
/* From only the drives that hold these bytes, in one try. */
WAITS int passage_fetch(struct disk *disk, const struct passage *passage, struct buf_part *ret_part);
int passage_check(const struct passage *passage, const uint8_t *bytes, struct error *err); /* -E_CORRUPT. */
WAITS int passage_read(struct disk *disk, const struct passage *passage, struct buf **ret_buf,
                       struct error *err);

/* --- piece.c --- */
struct piece { /* Blocks that lie together in a segment. */
    struct blob_ref blob;
    uint32_t packed; /* As in struct segment. */
    uint32_t block, blocks;
    const uint32_t *sums;
    struct buf_part part; /* When fetched: the caller's reference. */
};
int piece_at(struct disk *disk, uint64_t place, uint32_t blocks, const uint32_t *sums,
             struct piece *ret_piece, struct error *err);
void piece_cut(struct piece *piece, uint32_t blocks); /* To so many, and to what can be fetched as one. */
WAITS int pieces_fetch(struct disk *disk, struct piece *pieces, uint32_t count,
                       struct error *err); /* BLOB_FETCH_MAX at most; all or none. */
bool piece_good(const struct piece *piece, const struct buf_part *part); /* Their checksums are right. */
int blocks_corrupt(struct error *err);                                   /* Counts it, and says it. */

#endif
