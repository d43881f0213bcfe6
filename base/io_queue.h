/* base/io_queue.h - one I/O queue for each drive, so that a drive that hangs holds up only its own work.
 *
 * Every env call on a path below the queue's directory, or on a file opened there, passes through it. The
 * queue limits how many operations are in progress, and the env has that many threads for each queue. An
 * operation cannot be abandoned, because the kernel holds its buffers: the queue only tells how old it is. */
#ifndef BASE_IO_QUEUE_H
#define BASE_IO_QUEUE_H

#include "base/env.h"

enum io_class {
    IO_DATA,     /* Read, write, sync. */
    IO_METADATA, /* Other system calls. */
    IO_JOB,      /* Library calls, which may take long on a healthy drive. */
    IO_CLASSES
};

enum {
    IO_DATA_MAX = 64, /* In progress on one drive. */
    IO_METADATA_MAX = 4,
    IO_JOB_MAX = 12,
    IO_QUEUE_DEPTH = IO_DATA_MAX + IO_METADATA_MAX + IO_JOB_MAX
};

/* An operation in progress; on its task's stack. */
struct io_ticket {
    struct io_queue *queue;
    struct io_ticket *next, *prev;
    enum io_class io_class;
    int64_t started;
};

/* The queue of a directory, shared by all who ask for the same path. NULL: no memory. */
struct io_queue *io_queue_get(struct env *env, const char *directory);
struct io_queue *io_queue_ref(struct io_queue *queue);   /* Accepts NULL. */
struct io_queue *io_queue_unref(struct io_queue *queue); /* Accepts NULL; returns NULL. */
/* The queue that 'path' belongs to, borrowed; NULL if there is none. */
struct io_queue *io_queue_find(struct env *env, const char *path);

/* Waits for a slot. With a NULL queue both do nothing. -ECANCELED. */
WAITS int io_queue_enter(struct io_queue *queue, enum io_class io_class, struct io_ticket *ticket);
void io_queue_leave(struct io_ticket *ticket);
/* env_work() for a blocking library call on the queue's drive. Accepts a NULL queue. */
WAITS int io_queue_work(struct env *env, struct io_queue *queue, work_fn fn, void *arg);

/* When the oldest system call in progress began, or with 'jobs' any operation; TASK_FOREVER: none is. */
int64_t io_queue_oldest(const struct io_queue *queue, bool jobs);
uint32_t io_queue_waiting(const struct io_queue *queue);
/* The directory of a queue with any operation that began before 'time'; NULL if there is none. */
const char *io_queues_stalled(const struct env *env, int64_t time);

#endif
