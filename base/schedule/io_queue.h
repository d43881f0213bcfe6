/* base/schedule/io_queue.h - one I/O queue for each drive. It decides what goes first (docs/design/scheduling.md), and a drive
 * that hangs holds up only its own work.
 *
 * Every env call on a path below the queue's directory, or on a file opened there, passes through it. The
 * queue limits how many operations are in progress, and the env has that many threads for each queue. An
 * operation cannot be abandoned, because the kernel holds its buffers: the queue only tells how old it is. */
#ifndef BASE_SCHEDULE_IO_QUEUE_H
#define BASE_SCHEDULE_IO_QUEUE_H

#include "base/env.h"
#include "base/schedule/fair_queue.h"

enum io_kind {
    IO_READ, /* These two wait for room in a window (base/schedule/io_window.h). */
    IO_WRITE,
    IO_COMMIT,   /* A sync or a durable write. It serves many requests at once, so it waits for no window. */
    IO_METADATA, /* Other system calls. */
    IO_JOB,      /* Library calls, which may take long on a healthy drive. */
    IO_TURN,     /* No operation: room in a window for bytes that another task's commit will write. */
    IO_KINDS
};

enum {
    IO_DATA_MAX = 64, /* Reads and writes in progress on one drive. */
    IO_COMMIT_MAX = 8,
    IO_METADATA_MAX = 4,
    IO_JOB_MAX = 12,
    IO_QUEUE_DEPTH = IO_DATA_MAX + IO_COMMIT_MAX + IO_METADATA_MAX + IO_JOB_MAX
};

/* An operation that waits or is in progress; on its task's stack. The members are the queue's. */
struct io_ticket {
    struct fair_item item; /* First. */
    struct io_queue *queue;
    struct io_ticket *next, *prev;
    struct flow flow;
    struct flow task_flow; /* What the task gets back at the end. */
    struct event admitted;
    enum io_kind kind;
    uint8_t window;
    bool alone;   /* Nothing else was in progress when it began. */
    bool boosted; /* The task is interactive on its loop until the end. */
    uint64_t bytes, piece;
    int64_t started, waited;
};

struct io_piece {
    uint64_t bytes; /* All that are left, or a multiple of IO_PIECE_BYTES. */
    bool flush;     /* Write it durably, which empties the drive's cache. */
};

/* The queue of a directory, shared by all who ask for the same path. NULL: no memory. */
struct io_queue *io_queue_get(struct env *env, const char *directory);
struct io_queue *io_queue_ref(struct io_queue *queue);   /* Accepts NULL. */
struct io_queue *io_queue_unref(struct io_queue *queue); /* Accepts NULL; returns NULL. */
/* The queue that 'path' belongs to, borrowed; NULL if there is none. */
struct io_queue *io_queue_find(struct env *env, const char *path);
/* The drives of a loop that are on one file system make way for each other's small requests. Accepts NULL. */
void io_queue_set_file_system(struct io_queue *queue, uint64_t id);

/* Waits for the turn of the task's flow. With a NULL queue all three do nothing. -ECANCELED. */
WAITS int io_queue_enter(struct io_queue *queue, enum io_kind kind, uint64_t bytes, struct io_ticket *ticket);
/* Before each piece of an IO_READ or IO_WRITE with so many bytes 'left'. Lets small requests pass. */
WAITS struct io_piece io_queue_next_piece(struct io_ticket *ticket, uint64_t left);
void io_queue_leave(struct io_ticket *ticket);
/* Do its small operations take as long as a seek? Accepts NULL. */
bool io_queue_seeks(const struct io_queue *queue);
/* On a drive that seeks, waits until the large operations that the task's flow has queued have begun. One sync can then
 * serve them all. Accepts NULL. */
WAITS void io_queue_await_backlog(struct io_queue *queue);
/* env_work() for a blocking library call on the queue's drive. Accepts a NULL queue. */
WAITS int io_queue_work(struct env *env, struct io_queue *queue, work_fn fn, void *arg);

/* Does the task do large or background work on a drive that others use too? Then its data must not go into an
 * IO_COMMIT without waiting for its turn. Accepts NULL. */
bool io_queue_must_share(struct io_queue *queue);
/* The bytes of one commit that this flow's project may fill; UINT64_MAX while the drive has no other user. Accepts NULL. */
uint64_t io_commit_share(struct io_queue *queue, struct flow flow);
/* The flow for a commit of several requests: fold their flows with this, beginning with FLOW_SYSTEM. */
struct flow io_commit_flow(struct flow so_far, struct flow request);

/* When the oldest system call in progress began, or with 'jobs' any operation; TASK_FOREVER: none is. */
int64_t io_queue_oldest(const struct io_queue *queue, bool jobs);
uint32_t io_queue_waiting(const struct io_queue *queue);
/* The same of the task's class alone, so that one class's backlog has no other refused. */
uint32_t io_queue_waiting_in_class(const struct io_queue *queue);
/* The directory of a queue with any operation that began before 'time'; NULL if there is none. */
const char *io_queues_stalled(const struct env *env, int64_t time);

#endif
