/* proxy/backup/bucket/tree.h - the index of a snapshot: a tree whose leaves are the pages. Only for this folder. */
#ifndef PROXY_BACKUP_BUCKET_TREE_H
#define PROXY_BACKUP_BUCKET_TREE_H

#include "base/text.h"
#include "proxy/backup/bucket/series.h"

enum { TREE_LEVELS = 8 };

/* A flat snapshot gets a root whose children have only IDs. */
WAITS int tree_read_snapshot(struct series *s, ProtobufCBinaryData id, struct arena *arena,
                             Rs__BucketSnapshot **ret, struct error *err);
/* In the arena; 'data' is NULL without memory. */
struct slice tree_pack_snapshot(struct arena *arena, const Rs__BucketSnapshot *snapshot);
/* Fills in what follows from the page's versions, with copies in the arena. */
int tree_describe_page(const Rs__BucketPage *page, struct arena *arena, Rs__BucketChild *child);
/* In the arena. NULL: no memory. */
Rs__BucketSummary *tree_summarize_page(const Rs__BucketPage *page, struct arena *arena);
void tree_add_summary(Rs__BucketSummary *sum, const Rs__BucketSummary *part);
static inline bool tree_is_flat(const Rs__BucketChild *child)
{
    return child->size == 0;
}

/* --- Reading, from left to right. A cursor that is all zero is at its end. --- */

struct tree_cursor {
    struct series *series;
    bool indexed;  /* The snapshot is not flat. */
    uint64_t page; /* The number of the first page of the child at hand. */
    uint32_t depth;
    struct tree_frame {
        struct arena arena;
        Rs__BucketNode *node;
        size_t at;
    } frame[TREE_LEVELS];
};

WAITS int tree_open(struct tree_cursor *c, struct series *s, ProtobufCBinaryData snapshot, struct error *err);
void tree_close(struct tree_cursor *c);
/* The child at hand, until the cursor moves. NULL at the end. */
Rs__BucketChild *tree_peek(struct tree_cursor *c);
/* The first name behind the child at hand. Empty: there is none, or it is not known. */
struct slice tree_next_name(const struct tree_cursor *c);
void tree_skip(struct tree_cursor *c);
/* Goes to the first child of the node at hand. After an error the cursor stays. */
WAITS int tree_descend(struct tree_cursor *c, struct error *err);
/* Reads the page at hand if its names are not known. */
WAITS int tree_resolve(struct tree_cursor *c, struct error *err);
/* Advances to the first page from the number 'page' on that may have names from 'name' on. After -E_CORRUPT, the child
 * at hand is a lost node. */
WAITS int tree_seek(struct tree_cursor *c, uint64_t page, struct slice name, struct error *err);

/* --- Building, from left to right. Set 'store' and 'ctx', and zero the rest. --- */

struct tree_builder {
    WAITS int (*store)(void *ctx, struct slice node, uint8_t ret_id[BUCKET_ID_BYTES], struct error *err);
    void *ctx;
    struct text level[TREE_LEVELS]; /* Packed nodes that are still open, by the height of their children. */
};

WAITS int tree_append(struct tree_builder *b, const Rs__BucketChild *child, struct error *err);
/* Stores all open nodes but the highest. */
WAITS int tree_finish(struct tree_builder *b, struct error *err);
/* All that was appended, and then all that 'rest' has left, unless that is NULL. NULL: no memory. */
Rs__BucketNode *tree_root(const struct tree_builder *b, const struct tree_cursor *rest, struct arena *arena);
void tree_builder_done(struct tree_builder *b);

#endif
