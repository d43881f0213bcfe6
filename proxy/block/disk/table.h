/* proxy/block/disk/table.h - the segments that a disk's map may name: what their blobs are, and how much of them is in use.
 *
 *   (none) -- record committed --> FRESH -- checkpoint that covers it --> SETTLED -- nothing in use --> given back
 *
 * 'live' counts blocks (of the map's own segments: nodes) that the map names as of the last checkpoint. So a fresh segment may
 * have none and be in use.
 *
 * A group is compact (columns.h) unless it has a fresh segment or is being changed. */
#ifndef PROXY_BLOCK_TABLE_H
#define PROXY_BLOCK_TABLE_H

#include "proxy/block/disk/format.h"

enum segment_state { SEGMENT_NONE, SEGMENT_FRESH, SEGMENT_SETTLED };

struct segment {
    uint16_t blocks;             /* Of its blob. */
    uint16_t packed;             /* Compressed ones in it; 0: it has none. */
    uint16_t live;
    uint16_t next;               /* The same while a checkpoint is being made. */
    uint8_t  k;
    uint8_t  state;
    uint32_t leaf;               /* Of the only run of blocks in it, where that begins; SEGMENT_INDEXED: its index tells. */
};
#define SEGMENT_INDEXED UINT32_MAX
#define SEGMENT_RUN (UINT32_MAX - 1)   /* Not known yet. */
#define SEGMENT_MAP (UINT32_MAX - 2)   /* It has nodes of the map. */

/* So much of its blob is in use. Nodes count by what they take at the most. */
uint32_t segment_live(const struct segment *segment, uint32_t live);
static inline uint32_t segment_data(const struct segment *s) { return s->packed ? s->packed : s->blocks; }   /* Places in it are below. */

/* Of a group as of the last checkpoint, so that a pass over the table need not look at each segment. */
struct group_summary {
    uint64_t settled, unused;    /* Bit per segment; 'unused': settled, with nothing live. */
    uint32_t blocks, live;       /* Of the settled ones, by segment_live(). */
    uint32_t data;               /* Live blocks of all segments but the map's. */
    uint32_t nodes : 24;         /* Live ones of the map, in the settled segments. */
    uint8_t  emptiest;           /* The settled one with the smallest part live. */
};

struct group {
    struct group_about about;
    uint64_t           gone;     /* Bit per segment whose blob was deleted by this writer, ... */
    uint64_t           base;     /* ... that has a page or the roots of the last checkpoint, ... */
    uint64_t           changed;  /* ... whose entry is not in a page yet, ... */
    uint64_t           writing;  /* ... or only in one of the checkpoint being made. */
    uint64_t           page;     /* No page before this one is needed to know the group; 0: it is in none. */
    uint64_t           page_next;   /* The same once that checkpoint counts; 0: no change. */
    uint64_t           dropped;  /* Bit per segment whose blob the cleaner has deleted, as far as known. */
    uint64_t           failed;   /* Bit per segment of a checkpoint that no head ever named. */
    uint64_t           unneeded; /* Bit per segment of which the cleaner has left nothing, not even in a bundle. */
    bool               bundled;  /* It was seen to have a bundle row. */
    struct group_summary summary;
    struct segment    *expanded; /* GROUP_SEGMENTS of them; NULL while the group is compact. */
    struct columns    *columns;  /* NULL while it is expanded. Without either, it has no segments. */
};

struct fresh {
    uint64_t number, seq;        /* A checkpoint that covers 'seq' has it in its table, ... */
    uint64_t last;               /* ... and settles it when it covers this one, too. */
};

struct table {
    struct group **group;        /* By number. */
    uint32_t       count, capacity;
    struct fresh  *fresh;
    uint32_t       fresh_count, fresh_capacity;
    uint64_t       fresh_blocks;
    uint64_t       expanded_groups, columns_bytes;
    uint64_t       pages, pages_dropped;   /* Numbered from 1 since it was read: the last checkpoint has (pages_dropped, pages]. */
    const struct table *lender;  /* Not NULL: groups are copied from there on first use. Their counts then mean nothing. */
};

void            table_clear(struct table *table);
uint64_t        table_bytes(const struct table *table);   /* Of memory. */
struct group   *table_group(const struct table *table, uint64_t number);      /* NULL. */
int             table_add_group(struct table *table, const struct group_about *about);   /* 0 also when it is there; -E_CORRUPT: another one is. */
int             table_merge(struct table *table, struct table *from);   /* Takes groups that it lacks; 'from' is to be cleared. -ENOMEM. */
struct segment  table_segment(const struct table *table, uint64_t segment);   /* Zeros (SEGMENT_NONE) if there is none. */
struct segment  group_segment(const struct group *group, uint32_t slot);      /* The same. Accepts NULL. */
void            group_unpack(const struct group *group, struct segment ret_segments[GROUP_SEGMENTS]);
/* It is durable as of batch 'seq'. -E_CORRUPT: its group is not known; -ENOMEM. */
int             table_add_segment(struct table *table, const struct segment_about *about, uint64_t seq, uint32_t leaf);

/* Batches up to 'last' may still come to name blocks of it. Directly after table_add_segment(). */
void            table_expect(struct table *table, uint64_t segment, uint64_t last);

/* Valid until the group is made compact, which only checkpoints and decoding do. NULL: there is none, or no memory for a settled one. */
struct segment *table_change(struct table *table, uint64_t segment);
void            table_end_change(struct table *table, uint64_t segment);   /* Makes its group compact if many are not. */
struct segment *table_expand(struct table *table, struct group *group);    /* All its segments, to change them. NULL: no memory. */
void            table_compact(struct table *table, struct group *group);   /* If it can. */
void            table_set_columns(struct table *table, struct group *group, struct columns *columns);   /* Takes them. */
void            group_remove(struct group *group, uint64_t segments);   /* Bits; their blobs are deleted. */
void            group_summarize(struct group *group);
void            table_set_base(struct table *table, uint64_t segment, bool base);
uint64_t        table_data_blocks(const struct table *table, uint64_t first_group);   /* Live, by 'next'. */

/* Drops groups of which nothing is left. 'epoch': of who begins groups now. */
void            table_shrink(struct table *table, uint64_t epoch);

/* Counting for a checkpoint: 'next' begins as 'live'. When it has taken effect it becomes that, and what it covers is settled. */
void table_count_anew(struct table *table);
void table_settle(struct table *table, uint64_t seq);

/* --- table_pages.c --- */
enum { TABLE_PAGE_BYTES = 256 * 1024, TABLE_GROUP_BYTES_MAX = 747 /* A page ends with the group that fills it. */ };
/* What a checkpoint that covers 'seq' does to the pages. */
struct table_plan {
    uint64_t seq;
    uint64_t dropped;            /* Pages up to this one. */
    uint32_t page_bytes;
    bool     small;              /* The table fits one page, which the next checkpoint will replace. It gets no columns. */
    uint64_t page;               /* The next to be written, ... */
    uint32_t next_group;         /* ... from this index on. */
};
/* The oldest 'unwanted' pages go in any case. */
struct table_plan table_plan(const struct table *table, uint64_t seq, uint32_t page_bytes, uint32_t unwanted);
void table_encode(struct table *table, struct table_plan *plan, struct text *to);   /* The next page; empty only if it is the last. */
void table_compress_page(struct text *page);   /* If that makes it smaller. */
void table_pages_settle(struct table *table, const struct table_plan *plan);        /* With table_settle(). */
int  table_decode(struct table *table, struct slice page);                          /* Oldest first. -E_CORRUPT, -ENOMEM. */

/* The blob of a segment. -E_CORRUPT: the table does not have it; -E_UNAVAILABLE: its policy is not known. */
int table_blob(const struct table *table, const struct blob_directory *directory, uint64_t segment, struct blob_ref *ret_blob);
int blob_of(const struct blob_directory *directory, uint16_t policy, uint8_t k, uint32_t blocks, struct blob_ref *ret_blob);   /* Without its id. */

#endif
