/* storage/device/kv_rocks.h - what the RocksDB backend tells beyond storage/device/kv.h. */
#ifndef STORAGE_KV_ROCKS_H
#define STORAGE_KV_ROCKS_H

#include "storage/device/kv.h"

/* Do all calls wait because the index is opened again after a repair? False for other backends. */
bool kv_rocks_is_reopening(const struct kv *kv);
/* Damaged sectors that were rebuilt since the index was opened. 0 for other backends. */
uint32_t kv_rocks_repaired_sectors(const struct kv *kv);
/* Bytes of values that were deleted, less those written. While they shrink quickly, kv_reclaim() waits unless it is
 * urgent. Ignores other backends. */
void kv_rocks_note_shrunk(struct kv *kv, int64_t bytes);
/* Scans wake a task in 'compactor' once they have stepped over enough deleted keys to pay for a compaction.
 * That task then calls the second function. Both ignore other backends. */
void kv_rocks_set_compactor(struct kv *kv, struct waitq *compactor);
WAITS void kv_rocks_compact_skipped(struct kv *kv, uint64_t free_bytes);
/* Of the block cache that all indexes share. Any thread. */
void kv_rocks_resize_cache(uint64_t bytes);
uint64_t kv_rocks_cache_capacity(void);

#endif
