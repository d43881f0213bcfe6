/* admin/usage/ledger.h - keeps usage by project and day in the control store (docs/formats/usage.md).
 *
 * One proxy, the writer, advances the time and books what projects hold. It writes a project's records only when a
 * level changes or a day ends. Every proxy adds the requests that it has served. Each transaction books a span of
 * time or a batch of counts together with the mark that it is booked, so a crash or a lost answer counts nothing twice.
 *
 * "Projects" here are JSON objects by project ID, whose members are {"name", "domain", "amounts": {METER: number}}. */
#ifndef ADMIN_USAGE_LEDGER_H
#define ADMIN_USAGE_LEDGER_H

#include <jansson.h>

#include "admin/usage/ledger_time.h"
#include "control/store.h"

enum {
    LEDGER_STEP_MS = 60000,
    LEDGER_FLUSH_STEPS = 5,
    LEDGER_DAYS_KEPT = 440 /* The month of 400 days ago is still whole. */
};

/* The owner sets the first five members, and zeroes the rest. One task at a time. */
struct ledger {
    struct env *env;
    struct control *control;
    int64_t step_ms;
    /* Returns new projects with the levels of this moment. 'held' has the last ones. NULL: no memory. */
    json_t *(*measure)(void *ctx, const json_t *held);
    void *ctx;

    struct ledger_time time;
    uint64_t revision; /* Of the head, as last seen; 0: it was not. */
    uint32_t writer;
    int64_t written_after, written_before, looked_at; /* By env_now(); 0: not known. */
    json_t *held;                                     /* The stored levels. Not NULL only in the writer. */
    json_t *counts, *batch;                           /* Not yet booked, and perhaps booked. */
    int64_t batch_id, batch_day;
    uint32_t steps;
};

/* Every step_ms. A failed step loses nothing. */
WAITS int ledger_step(struct ledger *l);
/* Adds the amounts of these projects to what the next flush books. */
void ledger_count(struct ledger *l, const json_t *projects);
/* Books the counts. Steps do so too. */
WAITS int ledger_flush(struct ledger *l);
void ledger_done(struct ledger *l);

/* Adds 'factor' times each of 'amounts' to 'sums'. */
void amounts_add(json_t *sums, const json_t *amounts, double factor);

struct ledger_month {
    json_t *days;                /* Projects by "2026-12-31". The caller's. */
    int64_t first_day, last_day; /* Of all that the ledger has. */
    int64_t until_ms;            /* The date up to which it has counted. */
};
/* 'project' is an ID, or NULL for all. -ENOENT: the ledger has not begun. */
WAITS int ledger_read(struct control *control, int32_t month, const char *project, struct ledger_month *ret);

#endif
