/* proxy/block/disk/scan.h - finds out which blocks of a disk's own segments somebody can still read.
 *
 * Once no further batch can name a segment, its needed blocks only become fewer: every later view derives from a
 * present one. So a scan needs no lock and its result stays safe for ever, provided that it looks at each view
 * before those that derive from it:
 *
 *   the disk -> wait for snapshots in the making, and for reads -> each snapshot -> the epoch is still the same
 *
 * A deleted snapshot that stays for its clones needs its map, and whatever the clones need. */
#ifndef PROXY_BLOCK_DISK_SCAN_H
#define PROXY_BLOCK_DISK_SCAN_H

#include "proxy/block/disk/bundle.h"

struct scan_segment {
    uint8_t *
        needed; /* A bit for each block of its blob; NULL: none. If compressed, then one for each location. */
    uint16_t blocks, packed; /* As in struct segment; 0: no table has it. */
    uint8_t k;
};

struct scan_group {
    struct bundle_key key;
    struct group_about about; /* Valid if 'named'. */
    uint64_t named;           /* Bits of the segments whose own blob the group's row names. */
    uint64_t complete;        /* Bits of those that no further batch can name. Only these are marked. */
    struct bundles *bundles;  /* NULL: none. */
    struct scan_segment segment[GROUP_SEGMENTS];
};

struct scan {
    struct disk *disk;
    struct scan_group **group; /* By key. */
    uint32_t count, capacity;
    uint64_t next_group; /* Where the next scan begins, if this one lacked the memory for all; else 0. */
    uint64_t own_blocks; /* Needed by the disk itself. */
    uint64_t releases;   /* The head's, before the snapshots were looked at. */
    bool has_snapshots;
};

/* --- scan.c --- */
/* Of the groups from 'first_group' on. The disk's clean_lock is held. scan_done() follows also after a failure. */
WAITS int scan_run(struct scan *scan, struct disk *disk, uint64_t first_group, struct error *err);
void scan_done(struct scan *scan);
struct scan_group *scan_find(const struct scan *scan, const struct bundle_key *key); /* NULL. */
uint32_t scan_needed(const struct scan_segment *segment);                            /* Blocks of its blob. */

/* --- scan_mark.c --- */
WAITS int scan_mark(struct scan *scan, struct error *err);

/* --- reclaim_blocks.c: frees garbage down to clean_target(), and adds what the scan found to '*io_sum'. --- */
WAITS int reclaim_blocks(struct scan *scan, struct head_usage *io_sum, struct error *err);

#endif
