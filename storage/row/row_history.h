/* What a replica has lately accepted, so that a writer whose ballot only some replicas accepted can learn its outcome.
 *
 * A ballot is chosen when a quorum has accepted it, at any time. A write took effect if its ballot is chosen, or is an
 * ancestor of a chosen one: the parent of a conditional write is the ballot whose value it read.
 *
 * The history is in memory only. After a restart, or when it has wrapped around, the outcome stays unknown.
 * docs/design/row-protocol.md has the rules, and tests/model checks them. */
#ifndef STORAGE_ROW_HISTORY_H
#define STORAGE_ROW_HISTORY_H

#include "proto/row.pb-c.h"
#include "storage/row/row_fsm.h"

enum {
    ROW_HISTORY_ENTRIES = 16384,  /* Per drive. */
    ROW_HISTORY_REPLY_MAX = 4096, /* Of one row, in one reply. */
    ROW_CONTENDED_SLOTS = 64,
    ROW_CONTENDED_MS = 2000
};

/* The rows on which ballots have lately collided. A hint: rows that share a slot displace each other. */
struct row_contention {
    struct {
        uint64_t key;
        int64_t until;
    } slot[ROW_CONTENDED_SLOTS];
};
void row_contention_note(struct row_contention *contention, struct env *env, uint64_t key);
bool row_contention_has(const struct row_contention *contention, struct env *env, uint64_t key);

/* --- The replica. --- */

struct row_history_entry {
    uint64_t key; /* A hash of shard and name. */
    struct ballot ballot, parent;
    struct ballot replaced; /* Links a row's entries, so that a gap shows. */
    bool has_parent;
};

struct row_history {
    uint64_t count; /* Ever added. */
    struct ballot closed;
    struct row_history_entry entry[ROW_HISTORY_ENTRIES];
};

void row_history_add(struct row_history *history, const struct row_history_entry *entry);
/* From now on, nobody gets a history that begins before this ballot. */
void row_history_close(struct row_history *history, struct ballot ballot);
/* The same for one row and all that it has accepted so far, by leaving a gap. */
void row_history_forget(struct row_history *history, uint64_t key);
/* Puts the row's accepted ballots from `since` on into the reply, newest first. Before a gap, such as a move leaves,
 * only the last ballot is known. */
void row_history_tell(const struct row_history *history, uint64_t key, const struct row_acceptor *row,
                      struct ballot since, struct arena *arena, Rs__RowReadReply *reply);

/* --- The writer. --- */

enum row_outcome {
    ROW_OUTCOME_UNKNOWN,
    ROW_OUTCOME_APPLIED,
    ROW_OUTCOME_NOT_YET /* And never, once a higher ballot is chosen. */
};

enum row_descent { ROW_UNDETERMINED, ROW_UNRELATED, ROW_DESCENDANT };

/* What a writer knows of its ballot. */
struct row_inquiry {
    struct ballot ballot;
    /* Bits: who has accepted it. If one of them does not tell so, it has forgotten the row meanwhile. */
    uint32_t witnesses;
    /* Unless zero, the writer found ROW_OUTCOME_NOT_YET under this ballot and proposed a value of that descent. A move
     * loses the histories before it, and the writer no longer needs them. */
    struct ballot settling;
    enum row_descent descent;
};

/* `promise` has the reply of every member. Each promised a higher ballot, so the histories are final.
 * With ROW_OUTCOME_NOT_YET, '*ret_descent' is that of the ballot `of`. */
enum row_outcome row_history_judge(const struct row_members *members, const Rs__RowReadReply *const *promise,
                                   const struct row_inquiry *inquiry, struct ballot of,
                                   enum row_descent *ret_descent);

#endif
