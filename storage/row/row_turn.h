/* Writers of one row take turns, so that they do not keep outbidding each other.
 *
 * A writer first queues behind the others of its process, and then at a coordinator: the storage node that the ring
 * gives for the row's name. Turns are advisory. Safety never depends on them, so a writer goes ahead without one if
 * the coordinator does not answer. */
#ifndef STORAGE_ROW_TURN_H
#define STORAGE_ROW_TURN_H

#include <sys/queue.h>

#include "storage/row/row.h"
#include "storage/row/row_history.h"
#include "storage/row/row_queue.h"

enum {
    ROW_TURN_POLL_MS = 250,    /* A coordinator answers by then, so that a long queue differs from silence. */
    ROW_TURN_SILENT_MS = 1000, /* Without an answer by then, it is passed over... */
    ROW_TURN_SHUN_MS = 10000,  /* ...for this long. */
    ROW_TURN_SHUNNED = 16
};

enum row_turn_scope {
    ROW_TURN_PROCESS, /* Costs no message. It widens to the cluster while the row is contended. */
    ROW_TURN_CLUSTER,
    ROW_TURN_URGENT /* In the cluster, and ahead of writers that have not begun. */
};

/* Zero-initialise. It must stay in place, and in the task that took it, until it is released. */
struct row_turn {
    LIST_ENTRY(row_turn) link;
    struct row_client *client; /* NULL: not held. */
    struct task *task;
    uint64_t key, ticket;
    bool asked;           /* The coordinators were, whatever came of it. */
    uint32_t coordinator; /* That granted it; 0: none. */
};

/* Call it again to widen the scope. If the task already holds the row's turn, that one serves.
 * -E_UNAVAILABLE: it did not come before the deadline. -ECANCELED. */
WAITS int row_turn_take(struct row_turn *turn, struct row_client *client, const struct shard *shard,
                        struct slice name, enum row_turn_scope scope, int64_t deadline);
void row_turn_release(struct row_turn *turn);

/* Has this process lately met other writers of the row? */
bool row_turn_contended(const struct row_client *client, const struct shard *shard, struct slice name);
void row_turn_note_contention(struct row_client *client, const struct shard *shard, struct slice name);

/* For the simulator, which shows that safety does not depend on turns. */
void row_turns_ignore(struct row_client *client);

/* A row client's state. */
struct row_turns {
    bool ignored;
    struct row_queues queues;
    LIST_HEAD(, row_turn) held[ROW_QUEUE_BUCKETS];
    struct row_contention contention;
    uint64_t last_ticket;
    struct {
        uint32_t node;
        int64_t until;
    } shunned[ROW_TURN_SHUNNED];
};

/* A storage node's state. Release it with row_queues_done(). */
struct row_coordinator {
    struct hlc *hlc;
    struct row_queues queues;
};
void row_coordinator_serve(struct row_coordinator *coordinator, struct rpc *rpc, struct hlc *hlc);

#endif
