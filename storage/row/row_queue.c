/* Queues of writers. A queue exists while it has a holder, and waiters are linked on their own stacks. */
#include "storage/row/row_queue.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/queue.h>

struct waiter {
    TAILQ_ENTRY(waiter) link;
    uint64_t ticket;
    struct event granted;
};
TAILQ_HEAD(waiters, waiter);

struct row_queue {
    struct row_queue *next;
    uint64_t key, holder;
    int64_t lease_end;
    struct waiters urgent, others;
};

static bool has_waiters(const struct row_queue *queue)
{
    return !TAILQ_EMPTY(&queue->urgent) || !TAILQ_EMPTY(&queue->others);
}

static void drop(struct row_queues *queues, struct row_queue **link)
{
    struct row_queue *queue = *link;

    assert(!has_waiters(queue));
    *link = queue->next;
    queues->count--;
    free(queue);
}

void row_queues_done(struct row_queues *queues)
{
    for (uint32_t i = 0; i < ROW_QUEUE_BUCKETS; i++)
        while (queues->bucket[i])
            drop(queues, &queues->bucket[i]);
}

/* The link to the key's queue, or the end of its bucket. Drops abandoned queues on the way. */
static struct row_queue **find(struct row_queues *queues, uint64_t key, int64_t now)
{
    struct row_queue **link = &queues->bucket[key % ROW_QUEUE_BUCKETS];

    while (*link) {
        if ((*link)->lease_end <= now && !has_waiters(*link))
            drop(queues, link);
        else if ((*link)->key == key)
            break;
        else
            link = &(*link)->next;
    }
    return link;
}

static void pass_on(struct row_queue *queue, int64_t now)
{
    struct waiters *list = TAILQ_EMPTY(&queue->urgent) ? &queue->others : &queue->urgent;
    struct waiter *next = TAILQ_FIRST(list);

    assert(next);
    TAILQ_REMOVE(list, next, link);
    queue->holder = next->ticket;
    queue->lease_end = now + ROW_TURN_LEASE_MS * NS_PER_MS;
    event_set(&next->granted);
}

WAITS static int wait_in(struct row_queue *queue, struct waiters *list, struct env *env, uint64_t ticket,
                         int64_t deadline)
{
    struct waiter self = {.ticket = ticket};

    TAILQ_INSERT_TAIL(list, &self, link);
    while (!self.granted.set) { /* Once it is set, the queue may be gone. */
        int64_t now = env_now(env);
        if (task_cancelled() || now >= deadline) {
            TAILQ_REMOVE(list, &self, link);
            return task_cancelled() ? -ECANCELED : -ETIMEDOUT;
        }
        if (now >= queue->lease_end)
            pass_on(queue, now);
        else
            (void)event_wait(&self.granted, queue->lease_end < deadline ? queue->lease_end : deadline);
    }
    return 1;
}

WAITS int row_queue_enter(struct row_queues *queues, struct env *env, uint64_t key, uint64_t ticket,
                          bool urgent, int64_t deadline)
{
    int64_t now = env_now(env);
    struct row_queue **link = find(queues, key, now), *queue = *link;

    assert(ticket != 0);
    if (queue && queue->holder == ticket)
        return 0;
    if (queue)
        return wait_in(queue, urgent ? &queue->urgent : &queue->others, env, ticket, deadline);
    queue = queues->count < ROW_QUEUES_MAX ? malloc(sizeof *queue) : NULL;
    if (!queue)
        return -E_LIMIT;
    *queue =
        (struct row_queue){.key = key, .holder = ticket, .lease_end = now + ROW_TURN_LEASE_MS * NS_PER_MS};
    TAILQ_INIT(&queue->urgent);
    TAILQ_INIT(&queue->others);
    *link = queue;
    queues->count++;
    return 0;
}

void row_queue_leave(struct row_queues *queues, struct env *env, uint64_t key, uint64_t ticket)
{
    int64_t now = env_now(env);
    struct row_queue **link = find(queues, key, now);

    if (!*link || (*link)->holder != ticket)
        return;
    if (has_waiters(*link))
        pass_on(*link, now);
    else
        drop(queues, link);
}
