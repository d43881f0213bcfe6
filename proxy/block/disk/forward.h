/* proxy/block/disk/forward.h - forwarding rows: where a segment is that has left its policy (relocate.h). */
#ifndef PROXY_BLOCK_DISK_FORWARD_H
#define PROXY_BLOCK_DISK_FORWARD_H

#include "proxy/block/disk/private.h"

enum { FORWARD_ROW_BYTES = 3 + BLOB_ID_BYTES };

/* Only segments of such a policy can have a forwarding row. */
bool forward_possible(const struct disk_service *s, uint32_t policy);
struct slice forward_row(const uint8_t id[BLOB_ID_BYTES], uint8_t out[FORWARD_ROW_BYTES]);
int extent_decode(const Rs__Extent *extent, struct blob_ref *ret_blob);   /* -E_CORRUPT. */
int forward_decode(const Rs__RowValue *value, struct blob_ref *ret_copy); /* -E_CORRUPT. */
/* -ENOENT: the disk has no such row, and '*ret_copy' is unchanged. */
WAITS int forward_read(struct disk_service *s, const struct disk_id *owner, const uint8_t id[BLOB_ID_BYTES],
                       struct blob_ref *ret_copy, struct error *err);
/* Stores the segment in the current successor of its policy. With 'source', the copy counts only if the segment
 * is still there; -EALREADY otherwise. */
WAITS int forward_store(struct disk_service *s, const struct shard *shard, const struct blob_ref *segment,
                        const struct blob_ref *source, const struct buf_part *parts, uint32_t count,
                        struct error *err);
/* The copy becomes garbage. */
WAITS int forward_erase(struct disk_service *s, const struct shard *shard, const uint8_t id[BLOB_ID_BYTES]);

/* The blob that has the bytes of a segment of the disk or of an ancestor. Unless 'fresh', it may be gone. */
WAITS int forward_locate(struct disk *disk, const struct blob_ref *segment, bool fresh,
                         struct blob_ref *ret_blob, struct error *err);
/* blob_fetch() of segments, wherever they are. */
WAITS void forward_fetch(struct disk *disk, struct blob_fetch *fetch, uint32_t count, int64_t deadline);

#endif
