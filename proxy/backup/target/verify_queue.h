/* proxy/backup/target/verify_queue.h - picks the due backup whose verification gets a target's budget next.
 *
 * A step that does not fit yet holds up those behind it, or small steps would use up the budget again and again. */
#ifndef PROXY_BACKUP_TARGET_VERIFY_QUEUE_H
#define PROXY_BACKUP_TARGET_VERIFY_QUEUE_H

#include "proxy/backup/target/target.h"

struct verify_step {
    const void *record;
    const char *target; /* One that exists, or "" if no budget applies. */
    uint64_t bytes;
    bool urgent; /* Such a step waits only behind other urgent ones. */
};

/* Set the first two members, and zero the rest. The task must not wait while it uses the queue. */
struct verify_queue {
    struct targets *targets;
    bool (*goes_before)(const void *record, const void *other);
    uint32_t count;
    struct verify_step heads[2 * (TARGETS_MAX + 1)]; /* The first step of each target and urgency. */
};

void verify_queue_add(struct verify_queue *queue, struct verify_step step);
const void *verify_queue_pick(const struct verify_queue *queue); /* NULL: no step may begin. */

#endif
