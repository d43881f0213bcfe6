/* proxy/block/disk/settle.c - frees a disk's garbage once its writes have calmed down, or when it is closed.
 *
 * Under load, checkpoints and cleaning wait for enough garbage to be worth their cost. Without this, whatever
 * was overwritten last would stay for ever. Settling is a checkpoint, then cleaning to a tighter limit. */
#include "proxy/block/disk/private.h"

enum {
    CALM_BLOCKS = 1024,     /* Written in one period; a guest that does nothing still writes its logs. */
    WORTH_STORED_PART = 16, /* Fewer changed blocks than this fraction are not worth a checkpoint. */
    CLOSE_PERIODS = 2,      /* A close spends no longer on it. */
    POLL_MS = 50
};

static bool worth_settling(const struct disk *disk)
{
    const struct settling *s = &disk->settling;

    return s->changed_blocks > disk->head.view.stored_blocks / WORTH_STORED_PART &&
           s->changed_blocks > disk->service->o.limits.dead_blocks / SETTLED_DEAD_PART;
}

static void settle_begin(struct disk *disk)
{
    if (!checkpoint_start(disk))
        return;
    disk->settling.active = disk->settling.inherited_checked = true;
    disk->settling.changed_blocks = 0;
    disk->settling.dead_blocks = UINT64_MAX;
}

int64_t settle_if_due(struct disk *disk)
{
    struct settling *s = &disk->settling;
    int64_t now = env_now(disk->service->env);

    if (now < s->next_at)
        return s->next_at;
    bool calm = s->next_at != 0 && s->period_blocks <= CALM_BLOCKS && disk->state == DISK_OPEN;
    s->next_at = now + disk->service->o.limits.settle_ms * NS_PER_MS;
    s->period_blocks = 0;
    pressure_tick(disk);
    if (!calm) {
        s->active = s->active && disk->state == DISK_CLOSING;
        return s->next_at;
    }
    /* The last writer may have been killed, or closed the disk in a hurry. */
    if (worth_settling(disk) || (!s->inherited_checked && clean_could_settle(disk)))
        settle_begin(disk);
    else
        s->inherited_checked = true;
    return s->next_at;
}

WAITS void settle_before_close(struct disk *disk)
{
    struct disk_service *service = disk->service;
    int64_t deadline = env_now(service->env) + CLOSE_PERIODS * NS_PER_MS * service->o.limits.settle_ms;

    for (bool began = false; !disk->failed && !disk->wanted && !service->stopping;) {
        if (!began && worth_settling(disk) && !disk->checkpointing) {
            settle_begin(disk);
            began = true;
        }
        bool busy = disk->tasks > disk->tasks_kept && (disk->settling.active || worth_settling(disk));
        if (!busy || env_now(service->env) >= deadline)
            return;
        if (waitq_wait(&disk->tasks_q, env_now(service->env) + POLL_MS * NS_PER_MS) == -ECANCELED)
            return;
    }
}
