/* storage/row/row_move_private.h - inside of the mover: row_move.c (tasks, leaving), row_fill.c (joining). */
#ifndef STORAGE_ROW_MOVE_PRIVATE_H
#define STORAGE_ROW_MOVE_PRIVATE_H

#include "storage/row/row_move.h"
#include "storage/row/row_store_private.h"
#include "storage/row/row_walk.h"

struct row_mover {
    struct row_mover_options o;
    struct env              *env;
    struct row_store        *store;
    uint64_t                 whole[RING_SET_MAX + 1];   /* By replicas: epochs in which nothing is left to take over... */
    uint64_t                 left[RING_SET_MAX + 1];    /* ...and to give up. */
    int64_t                  reported_at;
    uint32_t                 doublings;                 /* Of ROW_MOVE_CALL_MS. */
    uint32_t                 running;
    bool                     stopping;
    struct task             *task[2], *closer;
};

/* Does the device join the partition? */
bool row_joins(const struct row_view *view, uint32_t partition, uint16_t device);
/* Copies all that the device takes over in this epoch. 0: it is whole; -E_EPOCH: there is a newer one. */
WAITS int row_fill(struct row_mover *mover, struct row_view *view);
/* It is stopping, or serves a newer epoch than the view's. */
bool row_move_over(const struct row_mover *mover, const struct row_view *view);

static inline int64_t row_move_deadline(const struct row_mover *m) { return env_now(m->env) + (ROW_MOVE_CALL_MS * NS_PER_MS << m->doublings); }

#endif
