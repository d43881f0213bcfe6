/* base/http/turn.c - see turn.h. */
#include "base/http/turn.h"

#include <stdlib.h>
#include <xxhash.h>

#include "base/counter.h"
#include "base/env.h"

COUNTER(http_turn_waits, "Requests, and pieces of long ones, that waited for their tenant's turn.");
COUNTER(http_turn_refused, "Requests refused since their tenant had more than its share in progress, or waited too long.");
COUNTER(http_rate_waits, "Requests, and pieces of long ones, that waited for their tenant's rate.");
COUNTER(http_rate_refused, "Requests refused since their tenant was far above its rate.");

enum { RATE_CREDIT_MS = 1000, BYTES_WAIT_MS = 10000, MIB = 1024 * 1024 };

struct tenant {
    struct tenant *chain;                 /* In its bucket. */
    struct tenant *before, *after;        /* In the ring of those who wait. */
    struct turn   *first, *last;          /* Its line. */
    uint32_t       requests;
    struct turn_rate rate;
    int64_t        known_until;           /* When the rate has to be asked for again. */
    int64_t        paid_requests, paid_bytes;   /* Until when what was done would have taken at the rate. */
    uint32_t       size;
    uint8_t        name[TURN_TENANT_MAX];
};

/* --- Tenants: each is known as long as it has a request, and for a while after it. --- */

static bool forgettable(const struct tenant *t, int64_t now)
{
    return t->requests == 0 && t->known_until <= now && t->paid_requests <= now && t->paid_bytes <= now;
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
    if (turns->rate && (*at)->known_until <= now) {
        (*at)->rate = turns->rate(turns->ctx, name);
        (*at)->known_until = now + TURN_RATE_KNOWN_MS * NS_PER_MS;
        turns->seats = (*at)->rate.seats ? (*at)->rate.seats : turns->seats;
    }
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

/* Waits until the tenant may do one more. */
WAITS static int heed_rate(struct tenant *t, int64_t now)
{
    if (t->rate.requests)
        pay(&t->paid_requests, NS_PER_S / t->rate.requests, now);
    int64_t requests = debt(t->paid_requests, now), bytes = debt(t->paid_bytes, now), wait = requests > bytes ? requests : bytes;
    if (wait == 0)
        return 0;
    if (wait > TURN_RATE_WAIT_MS * NS_PER_MS) {
        if (t->rate.requests)
            t->paid_requests -= NS_PER_S / t->rate.requests;   /* What is refused costs nothing. */
        counter_inc(http_rate_refused);
        return -E_OVERLOAD;
    }
    counter_inc(http_rate_waits);
    return task_sleep(wait);
}

void turn_bytes(struct turns *turns, struct turn *turn, uint64_t bytes, int64_t now)
{
    struct tenant *t = turn->tenant;

    (void)turns;
    if (t && t->rate.mib)
        pay(&t->paid_bytes, (int64_t)(bytes * (uint64_t)NS_PER_MS / MIB * 1000 / t->rate.mib), now);
}

/* --- Lines. --- */

static void queue_in(struct turns *turns, struct turn *turn)
{
    struct tenant *t = turn->tenant;

    if (!t->first) {   /* Into the ring, behind all others. */
        struct tenant *next = turns->next ? turns->next : t;
        t->after = next;
        t->before = turns->next ? next->before : t;
        t->before->after = next->before = t;
        turns->next = next;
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
    struct tenant *t = turn->tenant;

    *(turn->before ? &turn->before->after : &t->first) = turn->after;
    *(turn->after ? &turn->after->before : &t->last) = turn->before;
    turn->queued = false;
    if (t->first)
        return;
    t->before->after = t->after;
    t->after->before = t->before;
    if (turns->next == t)
        turns->next = t->after == t ? NULL : t->after;
}

static void call_next(struct turns *turns)
{
    while (turns->taken < turns->seats && turns->next) {
        struct tenant *tenant = turns->next;
        struct turn   *turn = tenant->first;

        turns->next = tenant->after;   /* Before this one leaves the ring. */
        queue_out(turns, turn);
        turns->taken++;
        turn->seated = true;
        event_set(&turn->called);
    }
}

WAITS static int sit(struct turns *turns, struct turn *turn, int64_t deadline)
{
    if (turns->taken < turns->seats && !turns->next) {
        turns->taken++;
        turn->seated = true;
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
    return turns->requests > turns->requests_max / 4 * 3 && tenant->requests > turns->requests / turns->tenants;
}

int turn_begin(struct turns *turns, struct turn *turn, struct slice name, int64_t now)
{
    *turn = (struct turn) { .tenant = tenant_enter(turns, name, now) };
    if (!turn->tenant)
        return -ENOMEM;
    int rc = heed_rate(turn->tenant, now);
    if (rc == 0) {
        rc = has_too_much(turns, turn->tenant) ? -E_OVERLOAD : sit(turns, turn, now + TURN_WAIT_MS * NS_PER_MS);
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
    turns->taken--;
    call_next(turns);
}

void turn_resume(struct turns *turns, struct turn *turn, int64_t now)
{
    if (!turn->tenant || turn->seated || turn->queued)   /* Queued: by another task of this request. */
        return;
    int64_t wait = debt(turn->tenant->paid_bytes, now);
    if (wait) {
        counter_inc(http_rate_waits);
        (void)task_sleep(wait < BYTES_WAIT_MS * NS_PER_MS ? wait : BYTES_WAIT_MS * NS_PER_MS);
        now += wait;
    }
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
