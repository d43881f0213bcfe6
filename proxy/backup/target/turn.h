/* proxy/backup/target/turn.h - which jobs of a process move data now.
 *
 * Jobs compete only with those of the same target, rank (by the task's flow) and order of size. So a restore never
 * waits for a backup, a small job for a large one, or any job for another target. On the control loop. */
#ifndef PROXY_BACKUP_TARGET_TURN_H
#define PROXY_BACKUP_TARGET_TURN_H

#include "proxy/backup/target/target.h"

enum {
    TURN_LARGE_BYTES = 1024 * 1024 * 1024, /* All jobs from this size on are of one order. */
    TURN_S = 30
};

/* The fields are private. */
struct target_turn {
    struct targets *targets;
    struct target_turn *next;
    const char *target;
    uint32_t project;
    uint8_t rank, order;
    bool running;
    int64_t began;
    struct credit go;
};

/* 'bytes': about what the job moves. 'target' is borrowed; "": the cluster. End the turn also after a failure. */
WAITS int target_turn_take(struct target_turn *turn, struct targets *targets, const char *target,
                           uint64_t bytes);
void target_turn_end(struct target_turn *turn);
/* The job has run for TURN_S, and another one waits. It should free its buffers and call target_turn_pass(). */
bool target_turn_is_over(const struct target_turn *turn);
WAITS int target_turn_pass(struct target_turn *turn); /* Waits for the next turn. */

#endif
