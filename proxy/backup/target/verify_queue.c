/* proxy/backup/target/verify_queue.c - see verify_queue.h. */
#include "proxy/backup/target/verify_queue.h"

#include <string.h>

#include "proxy/backup/target/usage.h"

static bool fits(const struct verify_queue *queue, const struct verify_step *step)
{
    return target_may_verify(queue->targets, step->target, step->bytes, step->urgent);
}

/* The queue's count: there is none. */
static uint32_t find_head(const struct verify_queue *queue, const char *target, bool urgent)
{
    for (uint32_t i = 0; i < queue->count; i++)
        if (queue->heads[i].urgent == urgent && strcmp(queue->heads[i].target, target) == 0)
            return i;
    return queue->count;
}

void verify_queue_add(struct verify_queue *queue, struct verify_step step)
{
    uint32_t at = find_head(queue, step.target, step.urgent);

    if (at == sizeof queue->heads / sizeof step)
        return;
    if (at < queue->count && !queue->goes_before(step.record, queue->heads[at].record))
        return;
    /* A step that may never fit must hold up no other. Health reports it. */
    if (target_budget_wanted_mib(queue->targets, step.target, step.bytes) &&
        (step.bytes > target_verify_budget(queue->targets, step.target) || !fits(queue, &step)))
        return;
    queue->heads[at] = step;
    if (at == queue->count)
        queue->count++;
}

const void *verify_queue_pick(const struct verify_queue *queue)
{
    const void *next = NULL;

    for (const struct verify_step *step = queue->heads; step < queue->heads + queue->count; step++) {
        uint32_t urgent = find_head(queue, step->target, true);

        if (urgent < queue->count && queue->goes_before(queue->heads[urgent].record, step->record))
            continue;
        if ((next == NULL || queue->goes_before(step->record, next)) && fits(queue, step))
            next = step->record;
    }
    return next;
}
