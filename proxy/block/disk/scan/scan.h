/* proxy/block/disk/scan/scan.h - finds out which blocks of a disk's own segments somebody can still read.
 *
 * Once no further batch can name a segment, its needed blocks only become fewer: every later view derives from a
 * present one. So a scan needs no lock and its result stays safe for ever, provided that it looks at each view
 * before those that derive from it:
 *
 *   the disk -> wait for snapshots in the making, and for reads -> each snapshot -> the epoch is still the same
 *
 * A deleted snapshot that stays for its clones needs its map, and whatever the clones need.
 *
 * A scan marks only the segments that may be worth cleaning, and reads only the nodes that can name them. A node is
 * written after all that it names, so it names no segment with a higher number than its own. */
#ifndef PROXY_BLOCK_DISK_SCAN_SCAN_H
#define PROXY_BLOCK_DISK_SCAN_SCAN_H

#include "proxy/block/disk/bundle/bundle.h"
#include "proxy/block/disk/retained.h"

enum { SCAN_RATIO_WHOLE = 64 * 1024 };

enum scan_kind {
    SCAN_GARBAGE,
    SCAN_LEFTOVERS, /* Only the segments that the disk's table lacks, as a writer that died leaves them. */
    SCAN_EVERYTHING /* Takes no shortcut. Tests compare the other kinds with it. */
};

struct scan_segment {
    uint8_t *
        needed; /* A bit for each block of its blob; NULL: none. If compressed, then one for each location. */
    uint16_t blocks, packed; /* As in struct segment; 0: no table has it. */
    uint16_t live;           /* Likewise, less what the disk has replaced since its checkpoint. */
    uint16_t index_blocks;   /* At the end of its blob, if the segment is traced; else 0. */
    uint8_t k;
    uint32_t leaf; /* Likewise; SEGMENT_INDEXED if the disk's table lacks the segment. */
};

struct scan_group {
    struct bundle_key key;
    struct group_about about; /* Valid if 'named'. */
    uint64_t named;           /* Bits of the segments whose own blob the group's row names. */
    uint64_t complete;        /* Bits of those that no further batch can name. */
    uint64_t estimated;       /* Of these, those that are neither marked nor freed. */
    uint64_t in_tree;         /* Bits of the segments that the disk's last checkpoint names. */
    uint64_t unframed;        /* Bits of compressed ones whose marked locations may not be blocks yet. */
    struct bundles *bundles;  /* NULL: none. */
    struct scan_segment segment[GROUP_SEGMENTS];
};

/* The lowest segment number of a node that has to be read. */
struct scan_bound {
    uint64_t any;
    uint64_t own; /* In the disk's own map, a node must reach this number too. */
};

/* The nodes that can name a marked segment, by the number of the node's own segment. Zeros: all nodes. */
struct scan_reach {
    uint64_t inner_from;
    struct scan_bound bases; /* For the bases of patches. */
    struct scan_bound data;
    uint8_t
        *leaves; /* A bit for each leaf that can name a marked run or traced segment, whatever 'data' says. */
    uint32_t leaf_count, traced_leaves;
};

struct scan {
    /* The caller sets these, and zeros the others. */
    struct disk *disk;
    enum scan_kind kind;
    uint64_t first_group;
    uint32_t ignored_ratio; /* Garbage for SCAN_RATIO_WHOLE needed blocks that may stay in unmarked blobs. */
    struct retained *retained; /* NULL, or where the snapshots' charges are added. */

    struct scan_reach reach;
    struct scan_group **group; /* By key. */
    uint32_t count, capacity;
    uint64_t next_group; /* Where the next scan begins, if this one lacked the memory for all; else 0. */
    uint64_t own_blocks; /* Marked for the disk itself. */
    uint64_t releases;   /* The head's, before the snapshots were looked at. */
    bool has_snapshots;
    bool clones_unknown; /* So a deleted snapshot counts as needed whole. */
};

static inline uint64_t scan_marked_segments(const struct scan_group *group)
{
    return group->complete & ~group->estimated;
}

static inline uint16_t scan_policy_of(const struct scan_group *g)
{
    return g->named ? g->about.policy : g->bundles->bundle[0].policy;
}

/* The allowance of garbage follows the data, and would be far too much for the metadata's drives. */
static inline bool scan_is_map_apart(const struct disk *disk, const struct scan_group *g)
{
    return disk->map_class.has_policy && g->complete && scan_policy_of(g) == disk->map_class.policy;
}

/* --- scan.c --- */
/* The disk's clean_lock is held. scan_done() follows also after a failure. */
WAITS int scan_run(struct scan *scan, struct error *err);
void scan_done(struct scan *scan);
struct scan_group *scan_find(const struct scan *scan, const struct bundle_key *key); /* NULL. */
uint32_t scan_needed(const struct scan_segment *segment);                            /* Blocks of its blob. */
struct scan_group *scan_find_group(const struct scan *scan, const struct group *group); /* Accepts NULL. */
bool scan_is_interrupted(const struct scan *scan);

/* --- scan_plan.c --- */
/* Sets 'estimated' and the reach. Nothing may have waited since the segments were copied from the table. */
WAITS int scan_plan(struct scan *scan, struct error *err);
uint32_t scan_estimate_needed(const struct scan_segment *s); /* At least so many blocks of its blob. */

/* --- scan_index.c --- */
/* True: the segment is *traced*, so the reach has every leaf that can name it. */
WAITS bool scan_trace_segment(struct scan *scan, struct scan_group *g, uint32_t slot);
/* Adds the leaves for which the records name segment 'number'. True: they name each of its 'blocks'. */
bool scan_reach_records(struct scan_reach *reach, uint64_t number, uint32_t blocks, struct slice records);
/* After marking. A segment whose bundle keeps the index can be traced again. */
void scan_keep_indexes(struct scan *scan);

/* --- scan_mark.c --- */
/* A leaf's changes since the checkpoint, and PLACE_UNKNOWN elsewhere. True: no place is unknown. */
bool scan_fill_changes(const struct map *map, uint64_t leaf, uint64_t *places, uint32_t *sums);
WAITS int scan_read_node(struct disk *view, uint64_t ref, uint32_t sum, uint64_t number, bool leaf,
                         uint64_t *places, uint32_t *sums, struct error *err);

/* --- scan_views.c --- */
WAITS int scan_mark(struct scan *scan, struct error *err);

/* --- reclaim_blocks.c: frees garbage down to clean_target(), and adds what the scan found to '*io_sum'. --- */
WAITS int reclaim_blocks(struct scan *scan, struct head_usage *io_sum, struct error *err);
WAITS int reclaim_leftovers(struct scan *scan,
                            struct error *err); /* Deletes the blobs with no needed block. */

#endif
