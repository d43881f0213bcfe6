/* The three places of the index in which a head record can be.
 *
 * A listing would have to pass every tombstone and delete marker among the heads. So once a replica knows that such a
 * value is chosen, it moves the head to a shelf: the same key with another first byte. The record stays the same,
 * and is checked against its key of kind ROW_KEY_HEAD. These functions take and show only keys of that kind. */
#ifndef STORAGE_ROW_HEADS_H
#define STORAGE_ROW_HEADS_H

#include "storage/device/kv_view.h"
#include "storage/row/row_record.h"

/* The kind of a place's keys is ROW_KEY_HEAD less its number. */
enum row_shelf {
    ROW_SHELF_NONE,
    ROW_SHELF_MARKERS,
    ROW_SHELF_TOMBSTONES,
    ROW_SHELF_LAST = ROW_SHELF_TOMBSTONES
};
enum {
    ROW_KEY_FIRST_SHELF = ROW_KEY_HEAD - ROW_SHELF_LAST,
    ROW_KEY_SHELVES = 'u', /* shard -> the shelves that it has used */
    ROW_SHELF_META_MAX =
        896 /* Larger records may be in RocksDB's blob files, where only heads are checked. */
};

/* Where an accepted value belongs once it is chosen. */
enum row_shelf row_shelf_for(struct slice name, uint8_t flags, size_t meta_size, size_t data_size);
enum row_shelf row_shelf_of(struct slice name, const struct row_head *head);

/* The same key in another place. 'key' may be of any place, and may be in 'ret_key'. */
struct slice row_key_on(struct row_key *ret_key, enum row_shelf shelf, struct slice key);

/* As kv_get(), of the shelves only. A commit may move the row between the lookups. Bit n of 'shelves' is shelf n. */
WAITS int row_shelves_get(struct kv *kv, struct slice key, uint8_t shelves, struct arena *arena,
                          struct slice *ret_value, enum row_shelf *ret_shelf);
/* As kv_get(), of one snapshot of all places. */
WAITS int row_heads_get(struct kv *kv, struct slice key, struct arena *arena, struct slice *ret_value);

/* As kv_scan(), of the places up to 'last' together. Both bounds are given. */
int row_heads_merge(struct kv_view *view, enum row_shelf last, struct slice from, struct slice to,
                    bool reverse, kv_visit visit, void *arg);
/* As kv_scan() forwards, of all places together. */
WAITS int row_heads_scan(struct kv *kv, struct slice from, struct slice to, kv_visit visit, void *arg);
/* As kv_scan(), of the places that have live rows. */
WAITS int row_heads_scan_live(struct kv *kv, struct slice from, struct slice to, bool reverse, kv_visit visit,
                              void *arg);
/* As kv_scan_ranges(), but within a range the places come one after the other. */
WAITS int row_heads_scan_ranges(struct kv *kv, const struct kv_range *ranges, uint32_t count, kv_visit visit);

#endif
