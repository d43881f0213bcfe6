/* base/http/turn.c - see turn.h. */
#include "base/http/turn.h"

#include <pthread.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/counter.h"
#include "base/env.h"
#include "base/schedule/flow.h"

COUNTER(http_turn_waits, "Requests, and pieces of long ones, that waited for their tenant's turn.");
COUNTER(http_turn_refused, "Requests refused since their tenant had more than its share in progress, or waited too long.");
COUNTER(http_rate_waits, "Requests, and pieces of long ones, that waited for their tenant's rate.");
COUNTER(http_rate_refused, "Requests refused since their tenant was far above its rate.");

enum { RATE_CREDIT_MS = 1000, BYTES_WAIT_MS = 10000, MIB = 1024 * 1024 };

enum { LEDGER_SLOTS = 4096, LEDGER_PROBES = 32, SEATS_MIN = 16 /* Of one loop among several. */ };

/* Until when what a tenant has done would have taken at its rate. */
struct paid {
    int64_t          requests, bytes;
    struct turn_rate rate;   /* Of the last payment. */
};

/* Only tenants with a rate come here. An entry whose times have passed says nothing, and is free. */
struct turn_ledger {
    pthread_mutex_t lock;
    struct {
        uint64_t    hash;
        struct paid paid;
    } slot[LEDGER_SLOTS];
};

/* A tenant's requests in one lane. */
struct turn_line {
    struct turn_line *before, *after;          /* In the ring of those who wait. */
    struct turn *first, *last;
    uint32_t     seated;
};

struct tenant {
    struct tenant *chain;                 /* In its bucket. */
    struct turn_line  line[TURN_LANES];
    uint32_t       requests;
    struct turn_rate rate;
    int64_t        known_until;           /* When the rate has to be asked for again. */
    struct paid    paid;                  /* Without a ledger, or room in it. */
    uint32_t       size;
    uint8_t        name[TURN_TENANT_MAX];
};

/* --- Tenants: each is known as long as it has a request, and for a while after it. --- */

static bool forgettable(const struct tenant *t, int64_t now)
{
    return t->requests == 0 && t->known_until <= now && t->paid.requests <= now && t->paid.bytes <= now;
}

/* Forgets on its way who may be forgotten. */
static struct tenant **place_of(struct turns *turns, struct slice name, int64_t now)
{
    struct tenant **at = &turns->bucket[XXH3_64bits(name.data, name.size) & (TURN_BUCKETS - 1)];

    while (*at && !((*at)->size == name.size && memcmp((*at)->name, name.data, name.size) == 0)) {
        struct tenant *t = *at;
        if (!forgettable(t, now)) {
            at = &t->chain;
            continue;
        }
        *at = t->chain;
        turns->idle--;
        free(t);
    }
    return at;
}

static void refresh_rate(struct turns *turns, struct tenant *t, int64_t now)
{
    if (!turns->rate || t->known_until > now)
        return;
    t->rate = turns->rate(turns->ctx, slice_of(t->name, t->size));
    t->known_until = now + TURN_RATE_KNOWN_MS * NS_PER_MS;
    turns->seats = t->rate.seats ? t->rate.seats : turns->seats;
}

static struct tenant *tenant_enter(struct turns *turns, struct slice name, int64_t now)
{
    name.size = name.size < TURN_TENANT_MAX ? name.size : TURN_TENANT_MAX;
    struct tenant **at = place_of(turns, name, now);

    if (!*at) {
        if (!(*at = calloc(1, sizeof **at)))
            return NULL;
        (*at)->size = (uint32_t)name.size;
        if (name.size)
            memcpy((*at)->name, name.data, name.size);
        turns->idle++;
    }
    if ((*at)->requests++ == 0) {
        turns->idle--;
        turns->tenants++;
    }
    turns->requests++;
    refresh_rate(turns, *at, now);
    return *at;
}

static void tenant_leave(struct turns *turns, struct tenant *tenant)
{
    turns->requests--;
    if (--tenant->requests)
        return;
    turns->tenants--;
    if (turns->rate && turns->idle < TURN_IDLE_MAX) {
        turns->idle++;
        return;
    }
    struct tenant **at = place_of(turns, slice_of(tenant->name, tenant->size), 0);
    *at = tenant->chain;
    free(tenant);
}

void turns_done(struct turns *turns)
{
    for (int i = 0; i < TURN_BUCKETS; i++)
        while (turns->bucket[i]) {
            struct tenant *t = turns->bucket[i];
            turns->bucket[i] = t->chain;
            free(t);
        }
    turns->idle = 0;
}

/* --- Rates. --- */

/* From 'now' until what was done is paid for, but for the credit; 0: it is. */
static int64_t debt(int64_t paid, int64_t now)
{
    return paid > now + RATE_CREDIT_MS * NS_PER_MS ? paid - now - RATE_CREDIT_MS * NS_PER_MS : 0;
}

static void pay(int64_t *paid, int64_t cost, int64_t now) { *paid = (*paid > now ? *paid : now) + cost; }

struct turn_ledger *turn_ledger_new(void)
{
    struct turn_ledger *ledger = calloc(1, sizeof *ledger);

    if (ledger)
        pthread_mutex_init(&ledger->lock, NULL);
    return ledger;
}

static bool is_raised(uint32_t from, uint32_t to) { return from && (to == 0 || to > from); }

/* What is still unpaid costs only what it would under the higher rate. */
static void reprice(int64_t *paid, uint32_t from, uint32_t to, int64_t now)
{
    if (*paid > now && is_raised(from, to))
        *paid = now + (to ? (*paid - now) / to * from : 0);
}

static struct paid *paid_find(struct turns *turns, struct tenant *t, int64_t now)
{
    struct turn_ledger *ledger = turns->ledger;
    uint64_t            hash = XXH3_64bits(t->name, t->size), vacant = LEDGER_SLOTS;

    if (!ledger)
        return &t->paid;
    pthread_mutex_lock(&ledger->lock);
    for (uint64_t i = 0; i < LEDGER_PROBES; i++) {
        uint64_t at = (hash + i) % LEDGER_SLOTS;

        if (ledger->slot[at].hash == hash)
            return &ledger->slot[at].paid;
        if (vacant == LEDGER_SLOTS && ledger->slot[at].paid.requests <= now && ledger->slot[at].paid.bytes <= now)
            vacant = at;
    }
    if (vacant == LEDGER_SLOTS)
        return &t->paid;
    ledger->slot[vacant].hash = hash;
    return &ledger->slot[vacant].paid;
}

/* The caller's until paid_close(). */
static struct paid *paid_open(struct turns *turns, struct tenant *t, int64_t now)
{
    struct paid *paid = paid_find(turns, t, now);

    reprice(&paid->requests, paid->rate.requests, t->rate.requests, now);
    reprice(&paid->bytes, paid->rate.mib, t->rate.mib, now);
    paid->rate = t->rate;
    return paid;
}

static void paid_close(struct turns *turns)
{
    if (turns->ledger)
        pthread_mutex_unlock(&turns->ledger->lock);
}

/* Sleeps for so long, or until the tenant's rate is raised. Moves '*io_now' on. */
WAITS static int await_rate(struct turns *turns, struct tenant *t, int64_t wait, int64_t *io_now)
{
    const struct turn_rate first = t->rate;

    counter_inc(http_rate_waits);
    for (int64_t end = *io_now + wait; *io_now < end; ) {
        int64_t next = t->known_until < end ? t->known_until : end;
        int     rc = task_sleep(next - *io_now);

        if (rc)
            return rc;
        *io_now = next;
        refresh_rate(turns, t, next);
        if (is_raised(first.requests, t->rate.requests) || is_raised(first.mib, t->rate.mib))
            break;
    }
    return 0;
}

/* Waits until the tenant may do one more. */
WAITS static int heed_rate(struct turns *turns, struct tenant *t, int64_t now)
{
    if (!t->rate.requests && !t->rate.mib)
        return 0;
    struct paid *paid = paid_open(turns, t, now);
    if (t->rate.requests)
        pay(&paid->requests, NS_PER_S / t->rate.requests, now);
    int64_t requests = debt(paid->requests, now), bytes = debt(paid->bytes, now), wait = requests > bytes ? requests : bytes;
    bool    refused = wait > TURN_RATE_WAIT_MS * NS_PER_MS;
    if (refused && t->rate.requests)
        paid->requests -= NS_PER_S / t->rate.requests;   /* What is refused costs nothing. */
    paid_close(turns);
    if (wait == 0)
        return 0;
    if (refused) {
        counter_inc(http_rate_refused);
        return -E_OVERLOAD;
    }
    return await_rate(turns, t, wait, &now);
}

/* Pays for them; returns the debt. */
static int64_t pay_bytes(struct turns *turns, struct tenant *t, uint64_t bytes, int64_t now)
{
    if (!t || !t->rate.mib)
        return 0;
    struct paid *paid = paid_open(turns, t, now);
    pay(&paid->bytes, (int64_t)(bytes * (uint64_t)NS_PER_MS / MIB * 1000 / t->rate.mib), now);
    int64_t wait = debt(paid->bytes, now);
    paid_close(turns);
    return wait;
}

void turn_bytes(struct turns *turns, struct turn *turn, uint64_t bytes, int64_t now)
{
    (void)pay_bytes(turns, turn->tenant, bytes, now);
}

/* --- Lines. --- */

static uint32_t seats_of(const struct turns *turns)
{
    if (turns->loops < 2)
        return turns->seats;
    return turns->seats / turns->loops > SEATS_MIN ? turns->seats / turns->loops : SEATS_MIN;
}

static void queue_in(struct turns *turns, struct turn *turn)
{
    struct turn_line *t = &turn->tenant->line[turn->lane], **ring = &turns->next[turn->lane];

    if (!t->first) {   /* Into the ring, behind all others. */
        struct turn_line *next = *ring ? *ring : t;
        t->after = next;
        t->before = *ring ? next->before : t;
        t->before->after = next->before = t;
        *ring = next;
    }
    turn->before = t->last;
    turn->after = NULL;
    *(t->last ? &t->last->after : &t->first) = turn;
    t->last = turn;
    turn->queued = true;
    event_clear(&turn->called);
}

static void queue_out(struct turns *turns, struct turn *turn)
{
    struct turn_line *t = &turn->tenant->line[turn->lane], **ring = &turns->next[turn->lane];

    *(turn->before ? &turn->before->after : &t->first) = turn->after;
    *(turn->after ? &turn->after->before : &t->last) = turn->before;
    turn->queued = false;
    if (t->first)
        return;
    t->before->after = t->after;
    t->after->before = t->before;
    if (*ring == t)
        *ring = t->after == t ? NULL : t->after;
}

/* Spare seats are counted apart, so that many modest tenants do not stop the lines. */
static void take_seat(struct turn *turn, uint32_t *taken)
{
    turn->counted_in = taken;
    (*taken)++;
    turn->tenant->line[turn->lane].seated++;
    turn->seated = true;
}

static void call_next(struct turns *turns, enum turn_lane lane)
{
    while (turns->taken[lane] < seats_of(turns) && turns->next[lane]) {
        struct turn *turn = turns->next[lane]->first;

        turns->next[lane] = turns->next[lane]->after;   /* Before this one leaves the ring. */
        queue_out(turns, turn);
        take_seat(turn, &turns->taken[lane]);
        event_set(&turn->called);
    }
}

static bool has_spare_seat(const struct turns *turns, const struct turn *turn)
{
    const struct turn_line *line = &turn->tenant->line[turn->lane];

    return line->seated < turns->assured && !line->first && turns->spares[turn->lane] < seats_of(turns);
}

WAITS static int sit(struct turns *turns, struct turn *turn, int64_t deadline)
{
    turn->lane = task_flow().flow_class == FLOW_INTERACTIVE ? TURN_SMALL : TURN_TRANSFER;
    if (turns->taken[turn->lane] < seats_of(turns) && !turns->next[turn->lane]) {
        take_seat(turn, &turns->taken[turn->lane]);
        return 0;
    }
    if (has_spare_seat(turns, turn)) {
        take_seat(turn, &turns->spares[turn->lane]);
        return 0;
    }
    counter_inc(http_turn_waits);
    queue_in(turns, turn);
    int rc = event_wait(&turn->called, deadline);
    if (turn->seated)
        return 0;   /* Called at the last moment. */
    queue_out(turns, turn);
    return rc;
}

/* --- Requests. --- */

static bool has_too_much(const struct turns *turns, const struct tenant *tenant)
{
    uint32_t most = turns->requests_max / (turns->loops ? turns->loops : 1);
    uint32_t all = turns->requests_of_all_loops ? *turns->requests_of_all_loops : turns->requests;

    /* A full server refuses a request before it knows the tenant. So it has extra places for those who have few. */
    if (all > turns->requests_max && tenant->requests > turns->assured)
        return true;
    return turns->requests > most / 4 * 3 && tenant->requests > turns->requests / turns->tenants;
}

int turn_begin(struct turns *turns, struct turn *turn, struct slice name, int64_t now)
{
    *turn = (struct turn) { .tenant = tenant_enter(turns, name, now) };
    if (!turn->tenant)
        return -ENOMEM;
    int rc = heed_rate(turns, turn->tenant, now);
    if (rc == 0) {
        rc = has_too_much(turns, turn->tenant) ? -E_OVERLOAD : sit(turns, turn, now + TURN_WAIT_MS * NS_PER_MS);
        if (rc == -ETIMEDOUT && turn->lane == TURN_TRANSFER)
            rc = 0;   /* The seated ones wait for a slow link. The memory budget still limits transfers. */
        if (rc && rc != -ECANCELED)
            counter_inc(http_turn_refused);
    }
    if (rc == 0)
        return 0;
    turn_end(turns, turn);
    return rc == -ECANCELED ? rc : -E_OVERLOAD;
}

void turn_pause(struct turns *turns, struct turn *turn)
{
    if (!turn->seated)
        return;
    turn->seated = false;
    (*turn->counted_in)--;
    turn->tenant->line[turn->lane].seated--;
    call_next(turns, turn->lane);
}

void turn_resume(struct turns *turns, struct turn *turn, int64_t now)
{
    if (!turn->tenant || turn->seated || turn->queued)   /* Queued: by another task of this request. */
        return;
    refresh_rate(turns, turn->tenant, now);
    int64_t wait = pay_bytes(turns, turn->tenant, 0, now);
    if (wait)
        (void)await_rate(turns, turn->tenant, wait < BYTES_WAIT_MS * NS_PER_MS ? wait : BYTES_WAIT_MS * NS_PER_MS, &now);
    if (!turn->seated && !turn->queued)
        (void)sit(turns, turn, now + TURN_RESUME_MS * NS_PER_MS);
}

void turn_end(struct turns *turns, struct turn *turn)
{
    turn_pause(turns, turn);
    if (turn->tenant)
        tenant_leave(turns, turn->tenant);
    turn->tenant = NULL;
}
