/* control/barrier.h - makes reads of this process's mirrors linearizable (docs/design/failover.md).
 *
 * On the control loop, unless noted. */
#ifndef CONTROL_BARRIER_H
#define CONTROL_BARRIER_H

#include "control/store.h"

#define BARRIER_KEY "~barrier" /* At the root or behind a mirror's prefix. Its value is empty. */

enum {
    BARRIER_IDLE_MS = 1000,   /* Between rounds that nobody asks for. */
    BARRIER_LEASE_MS = 200,   /* From the start of a round. Other nodes count on it: it must never grow. */
    BARRIER_OUTLAST_MS = 205, /* A writer that waits so long outlasts every lease, by any machine's clock. */
    BARRIER_PATIENCE_MS = 500 /* Of barrier_lease(). */
};

struct barrier;

/* Covers every mirror that follows 'control'. The process must be allowed to read all keys.
 * Best made before they are loaded: one that is older costs a write. */
WAITS int barrier_new(struct control *control, struct barrier **ret);
WAITS void barrier_stop(struct barrier *barrier); /* Before the store closes. Both accept NULL. */
void barrier_free(struct barrier *barrier);       /* When no task uses it. */

/* Until the mirrors have all that was committed before 'since', by env_now(). Callers share rounds.
 * -ETIMEDOUT, -ECANCELED. */
WAITS int barrier_wait(struct barrier *barrier, int64_t since, int64_t deadline);
/* On any loop. Do the mirrors have all that was committed BARRIER_LEASE_MS ago? Under steady use it does
 * not wait. Once it has waited in vain, it says no at once until a round succeeds. */
WAITS bool barrier_lease(struct barrier *barrier);
bool barrier_covers(const struct barrier *barrier, int64_t since); /* Would barrier_wait() return at once? */
int64_t barrier_passed(const struct barrier *barrier);             /* When the last round succeeded. */
uint64_t barrier_revision(const struct barrier *barrier);          /* The store's, in that round. */
/* The revision up to which the mirror of this prefix has everything; 0: there is no such mirror. */
uint64_t barrier_last_change(const struct barrier *barrier, const char *prefix);

#endif
