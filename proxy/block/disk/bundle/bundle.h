/* proxy/block/disk/bundle/bundle.h - bundles: blobs that hold what is still needed of some segments of one group.
 *
 * Snapshots and clones name blocks in maps that never change, so cleaning must not change a block's location. The
 * cleaner copies the needed blocks into a bundle instead, and the group's bundle row says where they went. One
 * conditional write of that row switches every user of the segments at once. See docs/formats/disk.md. */
#ifndef PROXY_BLOCK_DISK_BUNDLE_BUNDLE_H
#define PROXY_BLOCK_DISK_BUNDLE_BUNDLE_H

#include "proxy/block/disk/private.h"

#define BUNDLE_ROW_PREFIX SLICE("\0bb")
enum { BUNDLE_ROW_BYTES = 3 + 8 + BLOB_ID_BYTES - 1 };

struct bundle_key {
    uint8_t name[BUNDLE_ROW_BYTES]; /* Of the row. */
};

struct bundle_entry {
    const uint8_t *kept; /* A bit for each block of the segment's blob. NULL: the segment is in no bundle. */
    uint16_t kept_bytes;
    uint16_t first; /* Block of the bundle. */
    uint8_t bundle;
};

/* A decoded row, in one allocation. */
struct bundles {
    uint64_t change;
    uint32_t bytes; /* Of memory. */
    uint32_t count;
    struct bundle_entry entry[GROUP_SEGMENTS];
    struct blob_ref bundle[];
};

static inline bool bit_get(const uint8_t *bits, uint32_t at)
{
    return bits[at / 8] >> at % 8 & 1;
}

static inline void bit_set(uint8_t *bits, uint32_t at)
{
    bits[at / 8] |= (uint8_t)(1U << at % 8);
}

uint32_t bits_below(const uint8_t *bits, uint32_t end);

/* --- bundle_row.c --- */
/* Of the group of a segment that has this blob ID. */
struct bundle_key bundle_key_of(uint64_t segment, const uint8_t id[BLOB_ID_BYTES]);
uint64_t bundle_key_group(const struct bundle_key *key);
int bundles_decode(const Rs__RowValue *value, struct bundles **ret_bundles); /* To free(). -E_CORRUPT. */
int bundles_encode(const struct bundle_entry entry[GROUP_SEGMENTS], const struct blob_ref *bundle,
                   uint32_t count, uint64_t change, struct arena *arena, Rs__RowValue **ret_value);
/* Where these bytes of the segment's blob are in its bundle. -E_GONE: some of them were dropped. */
int bundle_offset(const struct bundle_entry *entry, uint32_t offset, uint32_t size, uint32_t *ret_offset);
/* '*ret_bundles' is NULL if there is no such row. */
WAITS int bundles_read(struct disk_service *s, const struct shard *shard, const struct bundle_key *key,
                       int64_t deadline, struct bundles **ret_bundles, struct error *err);

/* --- bundle_cache.c --- */
enum locate {
    LOCATE_CACHED, /* Asks no row unless the group is known to have bundles. */
    LOCATE_RECENT, /* Before a read that is slow to fail. */
    LOCATE_FRESH
};
/* The blob and offset that have these bytes of a segment of the disk or of an ancestor. Unless LOCATE_FRESH, the
 * blob may be gone. -E_GONE: nobody needed them any more. */
WAITS int segment_locate(struct disk *disk, const struct blob_ref *segment, enum locate how, uint32_t size,
                         uint32_t *io_offset, struct blob_ref *ret_blob, struct error *err);
void bundle_cache_forget(struct disk_service *s, const struct bundle_key *key);

/* --- bundle_write.c --- */
struct bundle_plan {
    uint64_t segments;                        /* Bits. Of a bundle, all segments or none. */
    const uint8_t *keep[GROUP_SEGMENTS];      /* As in an entry; NULL: nothing of the segment. */
    uint16_t keep_bytes[GROUP_SEGMENTS];      /* At most those of its entry, if it has one. */
    struct blob_ref original[GROUP_SEGMENTS]; /* Of those that are in no bundle. */
    uint16_t policy;                          /* Of the new bundle; its successor, if it has one. */
    bool frees_space;
};
/* Copies at most SEGMENT_BLOCKS into one new bundle, changes the row, and deletes the bundles that it replaces.
 * The originals stay. '*io_bundles' (may be NULL) is the row before and after. -E_CONFLICT: somebody else changed
 * the row. */
WAITS int bundles_rewrite(struct disk_service *s, const struct shard *shard, const struct bundle_key *key,
                          const struct bundle_plan *plan, struct bundles **io_bundles, struct error *err);

#endif
