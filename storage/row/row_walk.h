/* storage/row/row_walk.h - the rows of a shard, side by side as all its replicas have them.
 *
 *   row_walk_init(&walk, &target);
 *   do {
 *       row_walk_page(&walk, deadline);                       who answered is in walk.got
 *       while (row_walk_next(&walk, &members, &name) == 0 && members)
 *           ...                                               walk.entry[i] of each member
 *   } while (row_walk_end(&walk));
 *
 * The configuration row is not among them. Tombstones are. */
#ifndef STORAGE_ROW_WALK_H
#define STORAGE_ROW_WALK_H

#include "storage/row/row_client_private.h"

enum {
    ROW_WALK_LIMIT = 1000,         /* Live rows of a page. */
    ROW_WALK_PATIENCE_MS = 200     /* For the others, once enough have answered. */
};

struct row_walk {
    struct row_target     *target;     /* Borrowed. */
    struct row_members     enough;     /* Whose quorum is; count 0: all replicas are waited for. */
    uint32_t               got;        /* Replicas that answered for this page. */
    struct row_range_entry entry[ROW_REPLICAS_MAX];   /* Of the members of the present name; the page's. */
    /* Private. */
    struct rpc_fan         fan;
    uint8_t                from[ROW_NAME_MAX + 1];
    size_t                 from_size;
    struct slice           bytes[ROW_REPLICAS_MAX];
    size_t                 at[ROW_REPLICAS_MAX];
    bool                   has[ROW_REPLICAS_MAX];
    uint32_t               members;    /* Of the present name. */
    struct slice           reach;      /* Last name that all cover; data NULL: the end. */
    bool                   more;
    bool                   digests, differ;   /* Only those are asked for; they do. */
    uint64_t               digest;
};

void row_walk_init(struct row_walk *walk, struct row_target *target);
/* Asks all replicas, and waits for the silent until the deadline unless there are enough. -E_EPOCH: one refused since the ring has changed. */
WAITS int row_walk_page(struct row_walk *walk, int64_t deadline);
/* As row_walk_page(), but a page that is the same on all who answer is not sent, and has no names. */
WAITS int row_walk_differing_page(struct row_walk *walk, int64_t deadline);
/* The next name and who has it; no members: the page is done. -E_CORRUPT. */
int row_walk_next(struct row_walk *walk, uint32_t *ret_members, struct slice *ret_name);
/* Do the replicas differ in the present name? Not counted are a write of the last 'recent_ms', which may be on its way,
 * and a tombstone of 'purge_age_ms' or more that some lack, which purge sees to. */
bool row_walk_differs(const struct row_walk *walk, uint64_t now_ms, uint64_t recent_ms, uint64_t purge_age_ms);
/* Ends the page, which is gone then, in the middle as well; is there another? */
bool row_walk_end(struct row_walk *walk);

#endif
