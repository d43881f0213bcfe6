/* base/io_queue.c - see base/io_queue.h. */
#include "base/io_queue.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct io_queue {
    struct env *env;
    struct io_queue *next;
    uint32_t refs;
    struct credit slots[IO_CLASSES];
    struct io_ticket *first, *last; /* In progress, oldest first. */
    size_t directory_size;
    char directory[];
};

struct io_queue *io_queue_get(struct env *env, const char *directory)
{
    size_t size = strlen(directory);
    struct io_queue *queue;

    for (queue = env->queues; queue; queue = queue->next)
        if (strcmp(queue->directory, directory) == 0)
            return io_queue_ref(queue);
    queue = calloc(1, sizeof *queue + size + 1);
    if (!queue)
        return NULL;
    queue->env = env;
    queue->refs = 1;
    queue->directory_size = size;
    memcpy(queue->directory, directory, size + 1);
    /* Callers refuse new requests by io_queue_waiting(); an error here would fail a journal. */
    credit_init(&queue->slots[IO_DATA], IO_DATA_MAX, TASKS_MAX);
    credit_init(&queue->slots[IO_METADATA], IO_METADATA_MAX, TASKS_MAX);
    credit_init(&queue->slots[IO_JOB], IO_JOB_MAX, TASKS_MAX);
    queue->next = env->queues;
    env->queues = queue;
    env->queue_count++;
    return queue;
}

struct io_queue *io_queue_ref(struct io_queue *queue)
{
    if (queue)
        queue->refs++;
    return queue;
}

struct io_queue *io_queue_unref(struct io_queue *queue)
{
    if (!queue || --queue->refs > 0)
        return NULL;
    assert(!queue->first);
    struct io_queue **at = &queue->env->queues;
    while (*at != queue)
        at = &(*at)->next;
    *at = queue->next;
    queue->env->queue_count--;
    free(queue);
    return NULL;
}

struct io_queue *io_queue_find(struct env *env, const char *path)
{
    struct io_queue *best = NULL;

    for (struct io_queue *queue = env->queues; queue; queue = queue->next) {
        size_t size = queue->directory_size;

        if (strncmp(path, queue->directory, size) != 0 || (path[size] != '/' && path[size] != '\0'))
            continue;
        if (!best || size > best->directory_size) /* One drive may be mounted inside another. */
            best = queue;
    }
    return best;
}

WAITS int io_queue_enter(struct io_queue *queue, enum io_class io_class, struct io_ticket *ticket)
{
    *ticket = (struct io_ticket){.queue = io_queue_ref(queue), .io_class = io_class};
    if (!queue)
        return 0;
    int rc = credit_take(&queue->slots[io_class], 1, TASK_FOREVER);
    if (rc == 0 && queue->env->dead) {
        credit_give(&queue->slots[io_class], 1);
        rc = -ECANCELED;
    }
    if (rc) {
        ticket->queue = io_queue_unref(queue);
        return rc;
    }
    ticket->started = env_now(queue->env);
    ticket->prev = queue->last;
    *(queue->last ? &queue->last->next : &queue->first) = ticket;
    queue->last = ticket;
    return 0;
}

void io_queue_leave(struct io_ticket *ticket)
{
    struct io_queue *queue = ticket->queue;

    if (!queue)
        return;
    *(ticket->prev ? &ticket->prev->next : &queue->first) = ticket->next;
    *(ticket->next ? &ticket->next->prev : &queue->last) = ticket->prev;
    credit_give(&queue->slots[ticket->io_class], 1);
    ticket->queue = io_queue_unref(queue);
}

WAITS int io_queue_work(struct env *env, struct io_queue *queue, work_fn fn, void *arg)
{
    struct io_ticket ticket;
    int rc = io_queue_enter(queue, IO_JOB, &ticket);

    if (rc)
        return rc;
    rc = env_work(env, WORK_IO, fn, arg);
    io_queue_leave(&ticket);
    return rc;
}

int64_t io_queue_oldest(const struct io_queue *queue, bool jobs)
{
    for (const struct io_ticket *ticket = queue->first; ticket; ticket = ticket->next)
        if (jobs || ticket->io_class != IO_JOB)
            return ticket->started;
    return TASK_FOREVER;
}

uint32_t io_queue_waiting(const struct io_queue *queue)
{
    uint32_t waiting = 0;

    for (int i = 0; i < IO_CLASSES; i++)
        waiting += queue->slots[i].waiting;
    return waiting;
}

const char *io_queues_stalled(const struct env *env, int64_t time)
{
    for (const struct io_queue *queue = env->queues; queue; queue = queue->next)
        if (io_queue_oldest(queue, true) < time)
            return queue->directory;
    return NULL;
}
