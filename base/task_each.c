/* base/task_each.c - see task_each.h. */
#include "base/task_each.h"

struct each {
    task_each_fn *fn;
    void *arg;
    uint32_t next, count;
};

WAITS static void each_task(void *arg)
{
    struct each *each = arg;

    while (each->next < each->count && !task_cancelled())
        each->fn(each->arg, each->next++);
}

WAITS void task_each(struct sched *sched, const char *name, uint32_t count, uint32_t width, task_each_fn *fn,
                     void *arg)
{
    struct each each = {.fn = fn, .arg = arg, .count = count};
    struct task_group helpers;

    task_group_init(&helpers, sched);
    for (uint32_t i = 1; i < width && i < count && !task_cancelled(); i++)
        if (task_spawn(sched, &helpers, name, each_task, &each))
            break;
    each_task(&each);
    task_group_wait(&helpers, TASK_FOREVER);
    task_group_close(&helpers);
}
