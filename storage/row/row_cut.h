/* storage/row/row_cut.h - a cut: the rows of a shard as they were at one moment, while clients go on writing.
 *
 *   NONE ---> ARMED ---> TAKEN ---> ENDED --- its kept rows are erased ---> NONE
 *
 * The state is in the shard's range map, so replicas refuse a writer that does not know it. The cut's moment is
 * the step to TAKEN. The cut has every write that was acknowledged before, and none that began afterwards: such a
 * write first copies its row to a *kept row*, once for each cut. docs/decisions/0014-cuts.md has the argument.
 *
 * Anybody may end a cut, and a client's write always goes before the cut. So what was read from a cut counts only
 * if row_cut_check() succeeds afterwards. Cuts are numbered from 1, and a shard has one at a time. */
#ifndef STORAGE_ROW_CUT_H
#define STORAGE_ROW_CUT_H

#include "storage/row/row.h"

#define ROW_KEPT_PREFIX SLICE("\0k")
#define ROW_KEPT_END SLICE("\0l")
/* Of the hidden rows, a cut has only these. Parts never change, and live as long as a kept row names their group.
 * Whoever erases them earlier must end the cut first. */
#define ROW_VERSION_PREFIX SLICE("\0v")

enum {
    ROW_KEPT_HEAD_BYTES = 10, /* The prefix and the cut's number, before the row's own name. */
    ROW_CUT_LEASE_S = 600,    /* Garbage collection ends a cut that was not renewed for so long. */
    ROW_CUT_STEP_MS = 30000   /* For one page of rows. */
};

/* --- The cut's owner (row_cut.c). -ESTALE: the cut has ended. -E_CONFLICT: a later cut has replaced it. --- */

/* Replaces any earlier cut. Writes that are under way should get a moment before row_cut_take(): a write that
 * learns of the cut only after that step may have to end the cut. -E_GONE: the shard is sealed. */
WAITS int row_cut_arm(struct row_client *client, const struct shard *root, int64_t deadline,
                      uint64_t *ret_cut);
/* '*ret_config' is the 'meta' of the configuration row at the cut's moment, in the arena. */
WAITS int row_cut_take(struct row_client *client, const struct shard *root, uint64_t cut, int64_t deadline,
                       struct arena *arena, struct slice *ret_config);
WAITS int row_cut_renew(struct row_client *client, const struct shard *root, uint64_t cut, int64_t deadline);
WAITS int row_cut_check(struct row_client *client, const struct shard *root, uint64_t cut, int64_t deadline);
/* 0 also if the cut has ended or was replaced. */
WAITS int row_cut_end(struct row_client *client, const struct shard *root, uint64_t cut, int64_t deadline);
/* Does the cut keep more than it may while a drive is full? False if its rows cannot be listed. */
WAITS bool row_cut_holds_much(struct row_client *client, const struct shard *root, uint64_t cut,
                              int64_t deadline);
/* Erases the kept rows of all cuts that have ended. -EAGAIN: some were left at the time 'until'. */
WAITS int row_cut_sweep(struct row_client *client, const struct shard *root, int64_t until);

/* --- Reading (row_cut_read.c). Cut 0 stands for the rows as they are now. --- */

WAITS int row_cut_read(struct row_client *client, const struct shard *shard, uint64_t cut, struct slice name,
                       enum row_want want, int64_t deadline, struct arena *arena, struct row_state *ret_state,
                       struct error *err);
/* A cut is listed forwards, with uncounted rows, and only by 'after', 'before' and 'prefix'. The listing may
 * have to pass any number of newer rows, so the deadline may be TASK_FOREVER: each step has ROW_CUT_STEP_MS. */
WAITS int row_cut_list(struct row_client *client, const struct shard *shard, uint64_t cut,
                       const struct row_range *range, int64_t deadline, struct arena *arena,
                       struct row_page *ret_page, struct error *err);

/* --- Kept rows (row_cut_keep.c). --- */

/* The cut that writers must mind, or 0. Accepts NULL. */
static inline uint64_t row_cut_of(const Rs__ShardPieces *map)
{
    if (!map || (map->cut_state != RS__CUT_STATE__CUT_ARMED && map->cut_state != RS__CUT_STATE__CUT_TAKEN))
        return 0;
    return map->cut;
}
/* The same as of the client's last call to the shard, or later. Costs a read only if the client may have
 * forgotten the shard's map. */
WAITS int row_cut_find(struct row_client *client, const struct shard *shard, int64_t deadline,
                       uint64_t *ret_cut);

/* Does a cut have the rows with this name, or this prefix? */
bool row_cut_covers(struct slice name);
/* The name, or prefix, that a cut keeps them under. 'name' may lie in 'bytes'. */
struct slice row_kept_name(uint8_t bytes[ROW_NAME_MAX], uint64_t cut, struct slice name);
/* The cut of a kept row; 0 for any other row. */
uint64_t row_kept_cut(struct slice name);
/* The row that a kept row is a copy of. Any other name stays as it is. */
struct slice row_kept_origin(struct slice name);

/* --- Only for writers in this folder. --- */

struct row_target;
/* row_target_find(), after which the row may be changed. */
WAITS int row_target_find_writable(struct row_target *target, struct row_client *client,
                                   const struct shard *shard, struct slice name, struct shard *place,
                                   int64_t deadline, struct error *err);
/* For a target that has followed the map since it was found under the cut 'prepared'. */
WAITS int row_target_mind_cut(const struct row_target *target, uint64_t prepared, int64_t deadline);
/* row_target_refresh(), after which the change may be sent again. */
WAITS bool row_target_refresh_writable(struct row_target *target, int64_t deadline);

#endif
