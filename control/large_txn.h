/* control/large_txn.h - transactions of any size, made of the store's small ones.
 *
 * A scope is a key prefix whose writers all come through here. A change that fits one transaction of the
 * store is sent as one, on the condition that its scopes are not locked. A larger one locks them, and
 * goes through a redo log:
 *
 *   unlocked --> STAGING --- all conditions held, log complete ---> COMMITTED --- log applied --> unlocked
 *                   '--- a condition failed, or no progress: log deleted ---> unlocked
 *
 * Every step is conditional on the lock's value and replaces it, so any process may take over at any
 * time: it rolls a staging change back and a committed one forward. Mirrors hold back what they see
 * while the scope is locked, and so show the change at once.
 *
 * On the scheduler's thread. */
#ifndef CONTROL_LARGE_TXN_H
#define CONTROL_LARGE_TXN_H

#include "control/store.h"

enum {
    LARGE_TXN_OPS_MAX = 250000, /* And as many conditions. */
    LARGE_TXN_BYTES_MAX = 64 * 1024 * 1024,
    LARGE_TXN_SCOPES_MAX = 2,
    LARGE_TXN_STALL_MS = 3000, /* A lock that has not changed for so long is taken over. */
    LARGE_TXN_WAIT_MS = 60000  /* For the changes that are ahead. */
};

/* Behind a scope. They sort before its records, so the first page of a range shows the lock. */
#define LARGE_TXN_KEYS "!txn/"
#define LARGE_TXN_LOCK LARGE_TXN_KEYS "lock"

/* A lock that was taken ahead of its change. */
struct large_reservation {
    uint8_t lock[128];
    size_t size; /* 0: none is held. */
};

struct large_txn {
    const char *scope[LARGE_TXN_SCOPES_MAX];
    uint32_t scopes;
    const struct control_compare *compares;
    uint32_t compare_count;
    const struct control_op *ops; /* Without leases. */
    uint32_t op_count;
    struct large_reservation *reservation; /* Of its only scope, which the commit uses up; or NULL. */
};

/* As control_txn(), and a prefix delete may meet any number of keys. After 0 the change is durable, and
 * a mirror that has reached '*ret_revision' has all of it. -E_OVERLOAD: a scope stayed locked. */
WAITS int large_txn_commit(struct control *control, const struct large_txn *txn, uint64_t *ret_revision,
                           uint32_t *ret_failed);

/* Locks the scope at '*ret_revision', so that a change can be computed while nobody else writes. It lasts
 * for LARGE_TXN_STALL_MS at least. */
WAITS int large_txn_reserve(struct control *control, const char *scope, struct large_reservation *ret,
                            uint64_t *ret_revision);
/* Does nothing when it was used up. */
WAITS void large_txn_release(struct control *control, const char *scope,
                             struct large_reservation *reservation);

/* Ends the change that locks the scope, if its lock is still of this revision. */
WAITS int large_txn_recover(struct control *control, const char *scope, uint64_t lock_revision);

#endif
