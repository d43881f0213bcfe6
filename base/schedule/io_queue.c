/* base/schedule/io_queue.c - see base/schedule/io_queue.h. */
#include "base/schedule/io_queue.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/schedule/fair_credit.h"
#include "base/schedule/flow_usage.h"
#include "base/schedule/io_window.h"
#include "base/mutant.h"

enum {
    RECENT_MS = 2000, /* For so long after an operation, its owner counts as a user of the drive, ... */
    RECENT_ACCESSES =
        2000,         /* ... or for so many access times, since a hard disk's clients come more rarely. */
    ALONE_MS = 60000, /* Without another user for so long, large work needs no window. */
    PRESENCE_TIMES =
        8, /* Beyond RECENT_MS, a user counts for at most so many times as long as it was here. */
    BACKGROUND_GAP_MS = 20,   /* Between two operations of a job that does not pause. */
    SEEK_MS = 2,              /* A drive with such an access time seeks. */
    SETTLE_MS = 100,          /* After large operations, until a drive counts as idle. */
    HOLD_TARGETS = 4,         /* A piece waits for a small operation for at most so many tight targets. */
    HOLD_TIGHT_PERCENT = 150, /* A drive that bears more of the tight target does both at once. */
    LARGE_MAX = IO_DATA_MAX * 3 / 4 /* The other slots stay free for interactive work. */
};

/* Enough to tell whether anybody but a given user was here lately. */
struct recent_users {
    uint64_t last_key;
    struct presence {
        int64_t began, seen; /* 0: never. */
    } last, other;
};

/* The reads and writes of the interactive class, or of all the others. */
struct side {
    uint32_t count; /* In progress. */
    uint64_t cost;
    struct fair_queue waiting;
};

struct io_queue {
    struct env *env;
    struct io_queue *next;
    uint32_t refs;
    uint64_t file_system; /* 0: not known. */
    struct io_windows windows;
    /* By class and project: of any operation, of those that are not interactive, and of their new data. */
    struct recent_users sharers, large_sharers, writers;
    struct recent_users committers; /* By project. */
    struct recent_users clients;    /* By owner: those who waited for a small operation. */
    uint32_t client_count;          /* Such operations in progress. */
    struct waitq client_served;
    int64_t client_committed;  /* When a client last waited for a commit; 0: never. */
    uint64_t unflushed;        /* Bytes of pieces since the last commit or flush. */
    uint32_t background_count; /* Reads and writes in progress. */
    int64_t background_debt;   /* The cost of other work that goes before the next of them. */
    int64_t background_until;  /* The next of them may be about to come. */
    int64_t large_until;       /* The drive may still be busy with large writes in its cache. */
    int64_t last_end;          /* Of any operation. */
    uint32_t waiting[FLOW_CLASSES];
    struct side small, large;
    struct fair_credit slots[IO_JOB - IO_COMMIT + 1];
    struct io_ticket *first, *last; /* In progress, oldest first. */
    size_t directory_size;
    char directory[];
};

static bool has_window(enum io_kind kind)
{
    return kind == IO_READ || kind == IO_WRITE || kind == IO_TURN;
}

static struct fair_credit *slots_of(struct io_queue *queue, enum io_kind kind)
{
    assert(!has_window(kind));
    return &queue->slots[kind - IO_COMMIT];
}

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
    /* Callers refuse new requests by io_queue_waiting_in_class(); an error here would fail a journal. */
    slots_of(queue, IO_COMMIT)->available = IO_COMMIT_MAX;
    slots_of(queue, IO_METADATA)->available = IO_METADATA_MAX;
    slots_of(queue, IO_JOB)->available = IO_JOB_MAX;
    io_windows_init(&queue->windows);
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

void io_queue_set_file_system(struct io_queue *queue, uint64_t id)
{
    if (queue)
        queue->file_system = id;
}

/* --- Who uses the drive. --- */

static bool is_small(const struct io_ticket *ticket)
{
    return ticket->flow.flow_class == FLOW_INTERACTIVE;
}

static bool is_client_waiting(struct flow flow)
{
    return flow.flow_class == FLOW_INTERACTIVE && flow.project != 0 && flow.job == FLOW_JOB_NONE;
}

static bool share_a_disk(const struct io_queue *a, const struct io_queue *b)
{
    return a == b || (a->file_system != 0 && a->file_system == b->file_system);
}

static void note_user(struct recent_users *users, uint64_t key, int64_t now)
{
    if (users->last_key != key)
        *users = (struct recent_users){.last_key = key, .last = users->other, .other = users->last};
    if (users->last.seen == 0 || now - users->last.seen > ALONE_MS * NS_PER_MS)
        users->last.began = now;
    users->last.seen = now;
}

/* The few requests that prepare an upload must not slow it down for long. */
static bool has_other_user(const struct recent_users *users, uint64_t key, int64_t since, int64_t now)
{
    struct presence user = users->last_key == key ? users->other : users->last;

    return user.seen != 0 && user.seen > since &&
           now - user.seen < RECENT_MS * NS_PER_MS + PRESENCE_TIMES * (user.seen - user.began);
}

static int64_t recent_since(const struct io_queue *queue, int64_t now)
{
    int64_t span = queue->windows.access.ns * RECENT_ACCESSES;

    if (span > ALONE_MS * NS_PER_MS)
        span = ALONE_MS * NS_PER_MS;
    return now - (span > RECENT_MS * NS_PER_MS ? span : RECENT_MS * NS_PER_MS);
}

static uint64_t share_key(struct flow flow)
{
    return (uint64_t)flow.project * FLOW_CLASSES + flow.flow_class;
}

static uint64_t owner_key(struct flow flow)
{
    return flow.subject ^ flow.project ^ (uint64_t)flow.job << 32;
}

/* Large transfers bring commits and lookups of their own, which are no reason to slow them down. So only a small read
 * has its own volume or bucket make way. */
static void note_arrival(struct io_queue *queue, const struct io_ticket *ticket, int64_t now)
{
    if (ticket->flow.project != 0 || (!is_small(ticket) && has_window(ticket->kind)))
        note_user(&queue->sharers, share_key(ticket->flow), now);
    /* A routine scrub comes now and then, so background work counts only while it is here. */
    if (!is_small(ticket) && has_window(ticket->kind) && ticket->flow.flow_class != FLOW_BACKGROUND)
        note_user(&queue->large_sharers, share_key(ticket->flow), now);
    if (!is_client_waiting(ticket->flow))
        return;
    for (struct io_queue *q = queue->env->queues; q; q = q->next)
        if (share_a_disk(q, queue))
            note_user(&q->clients, ticket->kind == IO_READ ? UINT64_MAX : owner_key(ticket->flow), now);
}

static enum io_window choose_window(const struct io_queue *queue, struct flow flow, int64_t now)
{
    if (flow.flow_class == FLOW_INTERACTIVE)
        return IO_WINDOW_SMALL;
    return has_other_user(&queue->clients, owner_key(flow), recent_since(queue, now), now) ? IO_WINDOW_TIGHT
                                                                                           : IO_WINDOW_LOOSE;
}

bool io_queue_must_share(struct io_queue *queue)
{
    struct flow flow = task_flow();

    if (!queue || flow.flow_class == FLOW_INTERACTIVE)
        return false;
    int64_t now = env_now(queue->env);
    note_user(&queue->writers, share_key(flow), now);
    return choose_window(queue, flow, now) == IO_WINDOW_TIGHT ||
           has_other_user(&queue->writers, share_key(flow), recent_since(queue, now), now);
}

uint64_t io_commit_share(struct io_queue *queue, struct flow flow)
{
    if (!queue || flow.project == 0)
        return UINT64_MAX;
    int64_t now = env_now(queue->env);
    note_user(&queue->committers, flow.project, now);
    if (!has_other_user(&queue->committers, flow.project, recent_since(queue, now), now))
        return UINT64_MAX;
    return io_cost(&queue->windows, IO_PIECE_BYTES);
}

struct flow io_commit_flow(struct flow so_far, struct flow request)
{
    if (is_client_waiting(so_far) || (so_far.project != 0 && !is_client_waiting(request)))
        return so_far;
    if (request.flow_class != FLOW_INTERACTIVE)
        request.flow_class = FLOW_BULK; /* No lower, since the next commit may have a client's request. */
    return request;
}

/* --- Admitting reads and writes. Each of the two sides, small and large, may always have one in progress. --- */

static bool has_room_for_small(const struct io_queue *queue, const struct io_ticket *ticket, int64_t now)
{
    if (queue->small.count == 0)
        return true;
    if (queue->small.count + (queue->large.count ? queue->large.count : 1) >= IO_DATA_MAX)
        return false;
    /* A lone user has nobody to be fair to, and a hard disk seeks less with a long queue. */
    return !has_other_user(&queue->sharers, share_key(ticket->flow), recent_since(queue, now), now) ||
           queue->small.cost + ticket->item.cost <= queue->windows.size[IO_WINDOW_SMALL];
}

/* Behind a long queue in the drive, a job with one operation at a time would not get its share. */
static bool delays_background(const struct io_queue *queue, const struct io_ticket *ticket, int64_t now)
{
    return ticket->flow.flow_class != FLOW_BACKGROUND &&
           (queue->background_count > 0 || now < queue->background_until);
}

static bool has_room_for_large(const struct io_queue *queue, const struct io_ticket *ticket, int64_t now)
{
    if (queue->large.count == 0)
        return true;
    if (queue->large.count >= LARGE_MAX || queue->large.count + queue->small.count >= IO_DATA_MAX)
        return false;
    int64_t since = now - ALONE_MS * NS_PER_MS;
    if (!delays_background(queue, ticket, now) &&
        !has_other_user(&queue->clients, owner_key(ticket->flow), since, now) &&
        !has_other_user(&queue->large_sharers, share_key(ticket->flow), since, now))
        return true;
    return queue->large.cost + ticket->item.cost <=
           queue->windows.size[choose_window(queue, ticket->flow, now)];
}

static struct side *side_of(struct io_queue *queue, const struct io_ticket *ticket)
{
    return is_small(ticket) ? &queue->small : &queue->large;
}

/* The windows alone would give background work half of a drive whose clients keep only a few operations in progress. */
static uint32_t large_classes_due(const struct io_queue *queue)
{
    uint32_t classes = FAIR_ALL_CLASSES & ~FAIR_INTERACTIVE_ONLY;

    if (queue->small.count + queue->large.count > queue->background_count && queue->background_debt > 0)
        classes &= ~(1U << FLOW_BACKGROUND);
    return classes;
}

static struct io_ticket *find_next(const struct io_queue *queue, int64_t now)
{
    struct io_ticket *ticket = (struct io_ticket *)fair_queue_peek(&queue->small.waiting, FAIR_ALL_CLASSES);

    if (ticket && has_room_for_small(queue, ticket, now))
        return ticket;
    ticket = (struct io_ticket *)fair_queue_peek(&queue->large.waiting, large_classes_due(queue));
    return ticket && has_room_for_large(queue, ticket, now) ? ticket : NULL;
}

static void charge_background(struct io_queue *queue, const struct io_ticket *ticket)
{
    int64_t cost = ticket->item.cost;

    if (ticket->flow.flow_class == FLOW_BACKGROUND) {
        queue->background_count++;
        queue->background_debt = cost * fair_class_weight(FLOW_BULK) / fair_class_weight(FLOW_BACKGROUND);
    } else if (queue->background_debt > 0) {
        queue->background_debt -= cost;
    }
}

static void admit_waiting(struct io_queue *queue, int64_t now)
{
    for (struct io_ticket *ticket; (ticket = find_next(queue, now));) {
        struct side *side = side_of(queue, ticket);

        fair_queue_take(&side->waiting, &ticket->item);
        side->count++;
        side->cost += ticket->item.cost;
        charge_background(queue, ticket);
        ticket->window = (uint8_t)choose_window(queue, ticket->flow, now);
        event_set(&ticket->admitted);
    }
    assert(queue->small.count + queue->large.count <= IO_DATA_MAX);
}

WAITS static int take_room(struct io_queue *queue, struct io_ticket *ticket, int64_t now)
{
    if (!has_window(ticket->kind))
        return fair_credit_take(slots_of(queue, ticket->kind), 1);
    struct fair_queue *waiting = &side_of(queue, ticket)->waiting;
    fair_queue_push(waiting, &ticket->item, ticket->flow, io_cost(&queue->windows, ticket->bytes));
    admit_waiting(queue, now);
    int rc = event_wait(&ticket->admitted, TASK_FOREVER);
    if (rc)
        fair_queue_remove(waiting, &ticket->item);
    return rc;
}

static void give_room(struct io_queue *queue, const struct io_ticket *ticket, int64_t now)
{
    if (!has_window(ticket->kind)) {
        fair_credit_give(slots_of(queue, ticket->kind), 1);
        return;
    }
    struct side *side = side_of(queue, ticket);
    assert(side->count > 0 && side->cost >= ticket->item.cost);
    side->count--;
    side->cost -= ticket->item.cost;
    if (ticket->flow.flow_class == FLOW_BACKGROUND) {
        queue->background_count--;
        queue->background_until = now + BACKGROUND_GAP_MS * NS_PER_MS;
    }
    admit_waiting(queue, now);
}

/* --- Operations in progress. --- */

static void begin_operation(struct io_queue *queue, struct io_ticket *ticket, int64_t now)
{
    ticket->started = now;
    ticket->alone = !queue->first;
    ticket->next = NULL;
    ticket->prev = queue->last;
    *(queue->last ? &queue->last->next : &queue->first) = ticket;
    queue->last = ticket;
}

static void end_operation(struct io_queue *queue, struct io_ticket *ticket)
{
    *(ticket->prev ? &ticket->prev->next : &queue->first) = ticket->next;
    *(ticket->next ? &ticket->next->prev : &queue->last) = ticket->prev;
}

static bool is_one_access(const struct io_ticket *ticket)
{
    return (ticket->kind == IO_READ || ticket->kind == IO_COMMIT) && ticket->bytes > 0 &&
           ticket->bytes <= FLOW_SMALL_BYTES;
}

static void note_large_work(struct io_queue *queue, int64_t now)
{
    for (struct io_queue *q = queue->env->queues; q; q = q->next)
        if (share_a_disk(q, queue))
            q->large_until = now + SETTLE_MS * NS_PER_MS;
}

static void learn_from(struct io_queue *queue, const struct io_ticket *ticket, int64_t now)
{
    uint64_t bytes = ticket->piece ? ticket->piece : ticket->bytes;
    int64_t took = now - ticket->started;

    if (ticket->bytes > FLOW_SMALL_BYTES)
        note_large_work(queue, now);
    else if (is_one_access(ticket))
        io_windows_note_access(&queue->windows, ticket->kind == IO_COMMIT, took,
                               ticket->alone && ticket->started >= queue->large_until);
    if (ticket->kind == IO_READ && is_one_access(ticket))
        io_windows_note_read_gap(&queue->windows,
                                 ticket->started > queue->last_end ? took : now - queue->last_end);
    queue->last_end = now;
    if (!has_window(ticket->kind) || bytes == 0)
        return;
    if (ticket->piece && ticket->alone)
        io_windows_note_lone_piece(&queue->windows, took);
    bool limited = bytes < ticket->bytes || side_of(queue, ticket)->waiting.count > 0;
    io_window_adjust(&queue->windows, ticket->window, io_cost(&queue->windows, bytes), took, limited);
}

/* A tight window holds about one piece. The drive would idle after each piece while the task waits behind the loop's
 * other bulk work, and that wait would count as the drive's time. Starting a piece takes only microseconds. */
static void boost_if_tight(struct io_queue *queue, struct io_ticket *ticket, int64_t now)
{
    if (ticket->kind != IO_READ && ticket->kind != IO_WRITE)
        return;
    ticket->boosted = choose_window(queue, ticket->flow, now) == IO_WINDOW_TIGHT;
    if (ticket->boosted)
        ticket->task_flow = task_set_class(FLOW_INTERACTIVE);
}

static void release_ticket(struct io_ticket *ticket)
{
    if (ticket->boosted)
        task_set_flow(ticket->task_flow);
    ticket->queue = io_queue_unref(ticket->queue);
}

WAITS int io_queue_enter(struct io_queue *queue, enum io_kind kind, uint64_t bytes, struct io_ticket *ticket)
{
    *ticket =
        (struct io_ticket){.queue = io_queue_ref(queue), .kind = kind, .bytes = bytes, .flow = task_flow()};
    if (!queue)
        return 0;
    assert(task_sched() == queue->env->sched);
    int64_t arrived = env_now(queue->env);
    uint32_t *waiting = &queue->waiting[ticket->flow.flow_class];
    /* RPC has judged writes by their size, but the request for a large read is small. */
    if (kind == IO_READ)
        ticket->flow = flow_of_transfer(ticket->flow, bytes);
    if (named_mutant("drive-fifo"))
        ticket->flow = FLOW_SYSTEM;
    note_arrival(queue, ticket, arrived);
    boost_if_tight(queue, ticket, arrived);
    (*waiting)++;
    int rc = take_room(queue, ticket, arrived);
    (*waiting)--;
    int64_t now = env_now(queue->env);
    if (rc == 0 && queue->env->dead) {
        give_room(queue, ticket, now);
        rc = -ECANCELED;
    }
    if (rc) {
        release_ticket(ticket);
        return rc;
    }
    ticket->waited = now - arrived;
    queue->client_count += is_client_waiting(ticket->flow);
    begin_operation(queue, ticket, now);
    return 0;
}

static bool disk_serves_a_client(const struct io_queue *queue)
{
    for (const struct io_queue *q = queue->env->queues; q; q = q->next)
        if (q->client_count > 0 && share_a_disk(q, queue))
            return true;
    return false;
}

/* A drive takes writes into its cache, and a client's commit would wait until they are all flushed. */
static bool count_unflushed(struct io_queue *queue, uint64_t bytes, int64_t now)
{
    if (queue->client_committed == 0 || queue->client_committed < recent_since(queue, now))
        return false;
    bool flush = queue->unflushed + bytes >= io_unflushed_max(&queue->windows);
    for (struct io_queue *q = queue->env->queues; q; q = q->next)
        if (share_a_disk(q, queue))
            q->unflushed = flush ? 0 : q->unflushed + bytes;
    return flush;
}

WAITS struct io_piece io_queue_next_piece(struct io_ticket *ticket, uint64_t left)
{
    struct io_queue *queue = ticket->queue;

    if (!queue || ticket->window != IO_WINDOW_TIGHT)
        return (struct io_piece){.bytes = left};
    int64_t now = env_now(queue->env);
    if (ticket->piece)
        learn_from(queue, ticket, now);
    end_operation(queue, ticket);
    /* A durable write is a write and then a flush. A piece that began between the two would delay it again. */
    if (queue->large.count == 1 && queue->windows.tight_percent < HOLD_TIGHT_PERCENT &&
        disk_serves_a_client(queue))
        (void)waitq_wait(&queue->client_served,
                         now + HOLD_TARGETS * io_window_usual_target(&queue->windows, IO_WINDOW_TIGHT));
    begin_operation(queue, ticket, env_now(queue->env));
    ticket->waited += ticket->started - now;
    ticket->piece = io_piece_bytes(&queue->windows, left);
    return (struct io_piece){ticket->piece,
                             ticket->kind == IO_WRITE && count_unflushed(queue, ticket->piece, now)};
}

static void note_client_served(struct io_queue *queue, const struct io_ticket *ticket, int64_t now)
{
    bool delayed = io_windows_is_delayed(&queue->windows, ticket->kind == IO_COMMIT, now - ticket->started);

    queue->client_count--;
    for (struct io_queue *q = queue->env->queues; q; q = q->next) {
        if (!share_a_disk(q, queue))
            continue;
        if (is_one_access(ticket) && now < q->large_until)
            io_windows_note_client(&q->windows, delayed);
        if (ticket->kind == IO_COMMIT) {
            q->client_committed = now;
            q->unflushed = 0;
        }
        waitq_wake_all(&q->client_served);
    }
}

void io_queue_leave(struct io_ticket *ticket)
{
    struct io_queue *queue = ticket->queue;

    if (!queue)
        return;
    int64_t now = env_now(queue->env);
    learn_from(queue, ticket, now);
    end_operation(queue, ticket);
    if (is_client_waiting(ticket->flow))
        note_client_served(queue, ticket, now);
    if (ticket->bytes > 0 && ticket->kind != IO_TURN)
        flow_usage_add(queue->env, ticket->kind == IO_READ ? FLOW_DRIVE_READ : FLOW_DRIVE_WRITE, ticket->flow,
                       ticket->bytes, ticket->waited);
    give_room(queue, ticket, now);
    release_ticket(ticket);
}

bool io_queue_seeks(const struct io_queue *queue)
{
    return queue && queue->windows.access.ns >= SEEK_MS * NS_PER_MS;
}

WAITS void io_queue_await_backlog(struct io_queue *queue)
{
    struct io_ticket turn;

    if (!io_queue_seeks(queue) || task_flow().flow_class == FLOW_INTERACTIVE ||
        queue->large.waiting.count == 0)
        return;
    if (io_queue_enter(queue, IO_TURN, 0, &turn) == 0)
        io_queue_leave(&turn);
}

WAITS int io_queue_work(struct env *env, struct io_queue *queue, work_fn fn, void *arg)
{
    struct io_ticket ticket;
    int rc = io_queue_enter(queue, IO_JOB, 0, &ticket);

    if (rc)
        return rc;
    rc = env_work(env, WORK_IO, fn, arg);
    io_queue_leave(&ticket);
    return rc;
}

int64_t io_queue_oldest(const struct io_queue *queue, bool jobs)
{
    for (const struct io_ticket *ticket = queue->first; ticket; ticket = ticket->next)
        if (ticket->kind != IO_TURN && (jobs || ticket->kind != IO_JOB))
            return ticket->started;
    return TASK_FOREVER;
}

uint32_t io_queue_waiting(const struct io_queue *queue)
{
    uint32_t waiting = 0;

    for (int i = 0; i < FLOW_CLASSES; i++)
        waiting += queue->waiting[i];
    return waiting;
}

uint32_t io_queue_waiting_in_class(const struct io_queue *queue)
{
    return queue->waiting[task_flow().flow_class];
}

const char *io_queues_stalled(const struct env *env, int64_t time)
{
    for (const struct io_queue *queue = env->queues; queue; queue = queue->next)
        if (io_queue_oldest(queue, true) < time)
            return queue->directory;
    return NULL;
}
