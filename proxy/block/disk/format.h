/* proxy/block/disk/format.h - bytes of virtual disks (docs/formats/disk.md). Pure.
 *
 * A disk's data lies in *segments*: immutable blobs of up to SEGMENT_BLOCKS blocks, numbered in the order in which they were
 * begun, never anew. A *place* is a block in a segment. GROUP_SEGMENTS segments make a group, whose blobs' ids follow from one. */
#ifndef PROXY_BLOCK_FORMAT_H
#define PROXY_BLOCK_FORMAT_H

#include "base/bytes.h"
#include "base/text.h"
#include "storage/blob/blob.h"

enum {
    BLOCK_BYTES = 4096,
    SEGMENT_BLOCKS = 4096,            /* 16 MiB. */
    GROUP_SEGMENTS = 64,
    NODE_SPOTS = 1024,                /* Of a leaf: 4 MiB of the disk; of an inner node: as many leaves. */
    NODE_BYTES_MAX = 16 * 1024 + 512,
    PASSAGE_BYTES = 56,
    BATCH_HEADER_BYTES = 32,
    GROUP_BYTES = 40
};

/* --- Places. Segment numbers begin at GROUP_SEGMENTS, so that the lowest places are free for what is nowhere. --- */
#define PLACE_HOLE UINT64_C(0)        /* Never written, or trimmed: zeros. */
#define PLACE_ZERO UINT64_C(1)        /* Zeros that count as allocated. */
#define PLACE_UNKNOWN UINT64_MAX      /* In memory only. */
static inline uint64_t place_make(uint64_t segment, uint32_t block) { return segment * SEGMENT_BLOCKS + block; }
static inline uint64_t place_segment(uint64_t place) { return place / SEGMENT_BLOCKS; }
static inline uint32_t place_block(uint64_t place) { return (uint32_t)(place % SEGMENT_BLOCKS); }
static inline bool     place_stored(uint64_t place) { return place >= (uint64_t)GROUP_SEGMENTS * SEGMENT_BLOCKS; }

/* Of a block's plain bytes. */
uint32_t block_sum(const uint8_t *data);

/* --- Records: all changes of a disk, in the order in which they took effect. In journals and in indexes of segments. --- */
enum record_kind {
    RECORD_AT = 1,    /* Blocks [first, first + count) are at 'place' and following. */
    RECORD_ZERO,      /* They are zeros: 'place' is PLACE_HOLE or PLACE_ZERO. */
    RECORD_SEGMENT,   /* 'segment' is durable. */
    RECORD_GROUP      /* The blobs of a group. */
};
struct segment_about {
    uint64_t number;
    uint16_t blocks;                  /* Of its blob. */
    uint16_t packed;                  /* So many blocks are in it compressed (frames.h); 0: they are there as they are. */
    uint8_t  k;                       /* Data fragments that it was written with. */
    bool     indexed;                 /* It ends with an index of its own blocks; else they are one run of the disk. */
    bool     use_reserve;             /* Of a write, and not stored: full drives take it too. */
    bool     once;                    /* Likewise: after a failure, this number is not written again. */
};
struct group_about {
    uint64_t number;                  /* Segments from number * GROUP_SEGMENTS on. */
    uint64_t epoch;                   /* In which it was begun. */
    uint16_t policy;
    uint8_t  k;                       /* Data fragments by that policy. */
    uint8_t  blob[BLOB_ID_BYTES];     /* Of its first segment; the next one's time is greater by one, and so on. */
};
struct record {
    enum record_kind kind;
    uint64_t         first, count, place;
    const uint8_t   *sums;            /* RECORD_AT: 'count' block sums, little-endian; borrowed. */
    union {
        struct segment_about segment;
        struct group_about   group;
    };
};
void record_put_at(struct text *to, uint64_t first, uint32_t count, uint64_t place, const uint8_t *sums);   /* Sums as in 'struct record'. */
void record_put_zero(struct text *to, uint64_t first, uint64_t count, uint64_t place);
void record_put_segment(struct text *to, const struct segment_about *segment);
void record_put_group(struct text *to, const struct group_about *group);
void group_encode(uint8_t out[GROUP_BYTES], const struct group_about *group);   /* As a record. */
/* 1: there is one; 0: the end; -E_CORRUPT. */
int  record_next(struct bytes_reader *from, struct record *ret_record);

/* Of a segment that is written with k data fragments: fewer than the group's when devices are missing, and then under another id. */
void group_blob(const struct group_about *group, uint64_t segment, uint8_t k, uint8_t ret_id[BLOB_ID_BYTES]);

/* --- A batch of a journal: header, records, then the blocks that those of them name which lie at [place, place + blocks). --- */
struct batch_about {
    uint64_t     place;
    uint32_t     blocks;
    struct slice records;
};
void batch_header(uint8_t out[BATCH_HEADER_BYTES], const struct batch_about *about);
int  batch_decode(struct slice in, struct batch_about *ret_about, struct slice *ret_blocks);   /* -E_CORRUPT, -E_TOO_NEW. */

/* --- A run of bytes in a segment, with all that is needed to read it. --- */
struct passage {
    uint8_t  blob[BLOB_ID_BYTES];     /* All zeros: there is none. */
    uint64_t segment;
    uint16_t policy, blocks, packed;  /* Of the segment, as in struct segment_about. */
    uint8_t  k;
    bool     copied;                  /* In a list of indexes: the next one without this mark has a copy of its records. */
    uint32_t offset, size;            /* Bytes. */
    uint64_t checksum;                /* XXH3-64. */
    uint64_t seq;                     /* What it describes is the disk after this batch. */
};
void passage_encode(uint8_t out[PASSAGE_BYTES], const struct passage *passage);
int  passage_decode(struct slice in, struct passage *ret_passage);   /* -E_CORRUPT; also for none. */
static inline bool passage_is(const struct passage *passage) { return passage->size != 0; }

/* --- Indexes: what they are the continuation of, then records. --- */
enum { INDEX_TAIL_BYTES = 16 };       /* The last bytes of a segment that has one tell where it is. */
void index_begin(struct text *to, const struct passage *earlier, uint32_t count);
/* Copies of the records of earlier indexes, each under its index's checksum. See index_copies.c. */
enum { INDEX_COPY_HEAD_BYTES = 12 };
void index_copy_put(struct text *copies, uint64_t checksum, struct slice records);
bool index_copy_find(struct slice copies, uint64_t checksum, struct slice *ret_records);
void index_put_copies(struct text *to, struct slice copies);   /* Directly after index_begin(). */
struct index_view {
    struct slice earlier;             /* Encoded passages. */
    struct slice copies, records;
};
int  index_decode(struct slice in, struct index_view *ret_view);   /* -E_CORRUPT, -E_TOO_NEW. */
void index_tail(uint8_t out[INDEX_TAIL_BYTES], const struct passage *index);
void index_from_tail(const uint8_t in[INDEX_TAIL_BYTES], struct passage *index);

/* --- Nodes of the map: for each of NODE_SPOTS spots a place (or the reference of a node) and a sum; as runs. --- */
struct node_view {
    const uint8_t *runs, *sums;
    uint32_t       run_count, spot_count;
    const uint8_t *patch;             /* Spots that take precedence over those runs, which are then the base's; see patch.h. */
    uint32_t       patch_count, base_sum;
    uint64_t       base_ref;          /* PLACE_HOLE: the node is whole. */
};
/* 'out' has NODE_BYTES_MAX bytes; returns how many it used. 'leaf': consecutive places make a run. */
uint32_t node_encode(uint8_t *out, uint64_t number, bool leaf, const uint64_t *places, const uint32_t *sums);
int      node_decode(struct slice in, uint64_t number, bool leaf, struct node_view *ret_view);   /* -E_CORRUPT. */
/* Spots [first, first + count), where 'places' says PLACE_UNKNOWN. */
void     node_fill(const struct node_view *view, uint32_t first, uint32_t count, uint64_t *places, uint32_t *sums);
uint32_t node_sum(struct slice node);

/* --- A checkpoint: the nodes below its roots (one for each NODE_SPOTS leaves), and the pages of its table of segments. --- */
enum { ROOTS_BYTES_MAX = 1024 * 1024 };
size_t roots_size(uint32_t roots, uint32_t pages);
void   roots_encode(struct text *to, const uint64_t *refs, const uint32_t *sums, uint32_t roots, const struct passage *pages,
                    uint32_t page_count);
void   roots_mark_patched(struct text *roots);   /* So that a release without patches refuses the checkpoint. */
struct roots_view {
    bool         patched;
    struct slice roots, pages;        /* Encoded: ROOT_BYTES and PASSAGE_BYTES each. */
};
enum { ROOT_BYTES = 12 };
int    roots_decode(struct slice in, struct roots_view *ret_view);   /* -E_CORRUPT, -E_TOO_NEW. */

/* Reference of a node: place in 512-byte units and length. 0: nothing is there. */
enum { NODE_UNIT = 512, NODE_UNITS = SEGMENT_BLOCKS * BLOCK_BYTES / NODE_UNIT, NODE_LENGTHS = 64 };
static inline uint64_t node_ref(uint64_t segment, uint32_t offset, uint32_t size)
{
    return (segment * NODE_UNITS + offset / NODE_UNIT) * NODE_LENGTHS + (size + NODE_UNIT - 1) / NODE_UNIT;
}
static inline uint64_t node_ref_segment(uint64_t ref) { return ref / NODE_LENGTHS / NODE_UNITS; }
static inline uint32_t node_ref_offset(uint64_t ref) { return (uint32_t)(ref / NODE_LENGTHS % NODE_UNITS) * NODE_UNIT; }
enum { NODE_REF_PATCH = 48 };         /* Added to the reference of a patch. No whole node has such a length. */
static inline bool     node_ref_is_patch(uint64_t ref) { return ref % NODE_LENGTHS > NODE_REF_PATCH; }
static inline uint32_t node_ref_size(uint64_t ref) { return (uint32_t)(ref % NODE_LENGTHS % NODE_REF_PATCH) * NODE_UNIT; }

#endif
