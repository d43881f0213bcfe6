/* proxy/block/disk/lazy/lazy.h - a disk that is in use while its content is still being copied from a source.
 *
 * The head names a pending range. A hole in that range is a *missing* block, which has the source's content. Only
 * missing blocks are filled, and no block becomes missing again. docs/design/lazy-restores.md has the rules. */
#ifndef PROXY_BLOCK_DISK_LAZY_LAZY_H
#define PROXY_BLOCK_DISK_LAZY_LAZY_H

#include "proxy/block/disk/disk.h"

enum { DISK_FETCH_BYTES = 512 * 1024 }; /* The aligned window that is fetched for a missing block. */

struct disk_fetch {
    struct disk_id disk, source;
    uint64_t offset;
    uint32_t size; /* Whole blocks. Behind the source's end they are zeros. */
    uint8_t *to;
};
/* On the first loop, for many tasks at once. -E_CORRUPT fails the client's request. After any other error the request
 * waits, and the call is repeated. */
typedef WAITS int disk_source_fn(void *ctx, const struct disk_fetch *fetch, struct error *err);
/* NULL: none. Waits for the calls of the former function. */
WAITS void disk_service_set_source(struct disk_service *s, disk_source_fn *read, void *ctx);

/* disk_create() of a disk that begins with the source's bytes. Until it is filled, snapshots fail with -EBUSY. */
WAITS int disk_create_lazy(struct disk_service *s, const struct disk_id *id, const struct disk_shape *shape,
                           const struct disk_id *source, uint64_t source_bytes, int64_t deadline,
                           struct error *err);

/* --- Filling, by any process and many tasks. It goes through the disk's writer, and never deposes one.
 * Each call fails with -E_GONE if the disk is filled or deleted. Offsets are multiples of DISK_BLOCK. --- */

struct disk_filler;
struct disk_pending {
    struct disk_id source;
    uint64_t offset, end;
    uint16_t policy;
};
WAITS int disk_filler_open(struct disk_service *s, const struct disk_id *id, struct disk_filler **ret_filler,
                           struct disk_pending *ret_pending, struct error *err);
WAITS void disk_filler_close(struct disk_filler *filler); /* Accepts NULL. */
/* Stores those of the source's blocks that are missing. Only the source's last block may be partial. */
WAITS int disk_filler_write(struct disk_filler *filler, uint64_t offset, struct buf_part bytes,
                            struct error *err);
/* Up to DISK_FETCH_BYTES. -ENODATA: a block of the range is missing. */
WAITS int disk_filler_check(struct disk_filler *filler, uint64_t offset, uint32_t size, struct error *err);
/* All of the source before 'offset' was written, except zeros. At the source's end, the disk becomes an ordinary one. */
WAITS int disk_filler_settle(struct disk_filler *filler, uint64_t offset, struct error *err);

#endif
