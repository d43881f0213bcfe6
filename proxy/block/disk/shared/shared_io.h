/* proxy/block/disk/shared/shared_io.h - requests to a shared disk. Their data is as stored: ciphertext, if it has a key. */
#ifndef PROXY_BLOCK_DISK_SHARED_SHARED_IO_H
#define PROXY_BLOCK_DISK_SHARED_SHARED_IO_H

#include "proxy/block/disk/private.h"

enum { SHARED_IO_BYTES = 1024 * 1024, SHARED_EXTENTS_MAX = 1024 }; /* Of one request. */

/* --- shared.c: a handle of disk_open_shared(). --- */
WAITS int shared_read(struct disk *handle, uint64_t offset, uint32_t size, struct arena *arena,
                      struct buf_part **ret_parts, uint32_t *ret_count, struct error *err);
WAITS int shared_write(struct disk *handle, uint64_t offset, uint64_t size, struct cursor *data,
                       struct error *err);
WAITS int shared_zero(struct disk *handle, uint64_t offset, uint64_t size, bool keep_allocated,
                      struct error *err);
WAITS int shared_extents(struct disk *handle, const struct disk_id *since, uint64_t offset, uint64_t size,
                         struct disk_extent *ret_extents, uint32_t max, uint32_t *ret_count,
                         struct error *err);
WAITS void shared_close(struct disk *handle);

/* --- shared_writer.c --- */
static inline bool shared_changes(const Rs__DiskIo *io)
{
    return io->op == RS__DISK_IO__OP__WRITE || io->op == RS__DISK_IO__OP__ZERO;
}
/* 0: the request has ended, with told->error. Otherwise this process cannot serve the epoch, and a write may or
 * may not have happened. -EAGAIN: the disk is being opened or closed here. */
WAITS int shared_answer(struct disk_service *s, const struct disk_id *id, const struct rpc_request *request,
                        struct rpc_message *reply, struct error *err);
/* 0: the disk had no later writer at some moment of this call. */
WAITS int shared_confirm(struct disk *disk, int64_t deadline, struct error *err);

#endif
