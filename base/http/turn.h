/* base/http/turn.h - who is served next when there is more to do than can be done at once.
 *
 * Only so many requests of a server are worked on at a time; more would not be quicker together, each would only take longer. The others wait in a
 * line for each tenant, and tenants take turns. So one with a thousand connections is as quick as it can be, and one with a single connection
 * beside it hardly notices (fair queueing by rounds: Nagle, RFC 970).
 *
 * A turn is for work, not for waiting: it is given back while a request waits for its client, and a long transfer takes one for each piece.
 * Small requests and transfers have seats and lines of their own, since a piece may keep its seat for seconds behind a slow link.
 *
 * A tenant may also have a rate. Whoever is above it waits, and is refused when that would take too long (virtual scheduling, ITU-T I.371, with one
 * second of credit). Bytes are paid for afterwards: the next request or piece waits for them.
 * All on the loop's thread. Servers on several loops each have their share of the seats, and keep rates in one ledger. */
#ifndef PROXY_HTTP_TURN_H
#define PROXY_HTTP_TURN_H

#include "base/slice.h"
#include "base/task.h"

enum {
    TURN_TENANT_MAX = 64,     /* Bytes of a tenant's name that count; a project's id has 32. */
    TURN_ASSURED = 2,         /* The usual 'assured'. */
    TURN_EXTRA_PART = 16,     /* A server has 'requests_max' / 16 extra places, for tenants with few requests. */
    TURN_BUCKETS = 256,       /* A power of two. */
    TURN_IDLE_MAX = 4096,     /* Tenants that are remembered without a request. */
    TURN_RATE_WAIT_MS = 2000, /* Who would wait longer for his rate is refused. */
    TURN_RATE_KNOWN_MS = 1000,/* A changed rate counts after that. */
    TURN_WAIT_MS = 10000,     /* Then a small request is refused, and a transfer goes on without a seat. */
    TURN_RESUME_MS = 1000     /* One that had its first turn goes on then, without one: it may hold what others wait for. */
};

struct turn_rate {
    uint32_t requests, mib;   /* A second; 0: no limit. */
    uint32_t seats;           /* Of all tenants, from now on; 0: as before. */
};

struct turn_ledger *turn_ledger_new(void);   /* To free(); NULL: no memory. */

enum turn_lane { TURN_SMALL, TURN_TRANSFER, TURN_LANES };   /* By the class of the task (base/schedule/flow.h). */

struct turn_line;
struct tenant;
struct turns {
    uint32_t       seats, taken[TURN_LANES];  /* Each lane has so many seats. */
    uint32_t       assured;                  /* A tenant with fewer seats in a lane gets a spare one, of as many again. */
    uint32_t       spares[TURN_LANES];       /* Those that are taken. */
    uint32_t       requests_max;             /* From three quarters of it on, who has more than his share is refused. */
    const _Atomic uint32_t *requests_of_all_loops;   /* Borrowed; NULL: 'requests'. */
    uint32_t       loops;                    /* That share those; 0: one. */
    struct turn_ledger *ledger;              /* Borrowed; may be NULL. */
    uint32_t       requests, tenants;        /* That began and did not end; and whose they are. */
    uint32_t       idle;                     /* Tenants that are remembered. */
    struct turn_rate (*rate)(void *ctx, struct slice tenant);   /* NULL: there are none. */
    void          *ctx;
    struct turn_line *next[TURN_LANES];         /* Whose turn is next, in the ring of those who wait. */
    struct tenant *bucket[TURN_BUCKETS];
};
/* One request's. Zero before turn_begin(). */
struct turn {
    struct tenant *tenant;
    bool           seated, queued;
    enum turn_lane lane;
    uint32_t      *counted_in;               /* Its lane's 'taken' or 'spares'. */
    struct event   called;
    struct turn   *before, *after;           /* In its tenant's line. */
};

/* Waits for the first turn. -E_OVERLOAD: refused, or it took too long; -ENOMEM, -ECANCELED. After a failure there is nothing to end. */
WAITS int  turn_begin(struct turns *turns, struct turn *turn, struct slice tenant, int64_t now);
void       turn_pause(struct turns *turns, struct turn *turn);              /* The request waits for its client. */
void       turn_bytes(struct turns *turns, struct turn *turn, uint64_t bytes, int64_t now);   /* It moved so many. */
WAITS void turn_resume(struct turns *turns, struct turn *turn, int64_t now); /* And goes on. */
void       turn_end(struct turns *turns, struct turn *turn);                /* Also when it never began. */
void       turns_done(struct turns *turns);                                 /* Forgets the tenants; no request is left. */

#endif
