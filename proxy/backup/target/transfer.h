/* proxy/backup/target/transfer.h - keeps many requests of backups, restores and verifications in flight.
 *
 * A job cuts its work into steps, such as "read this range and write it to the disk". Each step runs in a task of
 * its own, once there is room for its memory. The task's flow (base/schedule/flow.h) gives the project and the rank;
 * docs/design/backups.md has the rules. Any loop. */
#ifndef PROXY_BACKUP_TARGET_TRANSFER_H
#define PROXY_BACKUP_TARGET_TRANSFER_H

#include "proxy/backup/target/pool.h"

enum {
    TRANSFER_MEMORY_BYTES = 192 * 1024 * 1024, /* Of a process; one step per target and rank may exceed it. */
    TRANSFER_REQUEST_BYTES = 1024 * 1024       /* The least that a step counts as, for its connection. */
};

/* The fields are private. Several tasks of one loop may start steps. */
struct transfer {
    struct env *env;
    struct target_pool *pool;
    const struct target_lane *lane;
    struct task_group steps;
    struct credit local; /* Room for steps without a target. */
    int rc;
    struct error err;
};

/* A step must not wait for another step to start. */
typedef WAITS int transfer_step(void *arg, struct error *err);

/* 'pool' NULL: the data stays in the cluster, and two steps run at a time. */
void transfer_init(struct transfer *transfer, struct env *env, struct target_pool *pool);
/* Waits for room for 'bytes' of memory, and starts the step. After 0 the step runs, if only as a cancelled task, so
 * it can free 'arg'. Otherwise it never runs. The first step that fails cancels the others, and later calls
 * return its error. */
WAITS int transfer_start(struct transfer *transfer, size_t bytes, transfer_step *step, void *arg,
                         struct error *err);
/* Waits for all steps, and returns the first error. If 'rc' is not 0, it cancels them and returns 'rc'. The
 * transfer is then as new. */
WAITS int transfer_finish(struct transfer *transfer, int rc, struct error *err);
/* For a restore beside which guests will read. An idle lane of restores then begins with its smallest window, because
 * requests that are under way on a slow link cannot make room. On the control loop. */
void transfer_expect_guests(const struct target_pool *pool);
/* For a step: how many requests one of that size may have in flight; at least one. */
uint32_t transfer_width(const struct transfer *transfer, size_t bytes);

#endif
