/* control/lock.h - "one node does this": a key with a lease, whose value names the holder.
 *
 * A holder can lose the lock without knowing. So each change that needs the lock compares the key's revision with 'fence'. */
#ifndef CONTROL_LOCK_H
#define CONTROL_LOCK_H

#include "control/store.h"

/* The owner sets the first four members. */
struct control_lock {
    struct env *env;
    struct control *control;
    uint32_t seconds; /* Of the lease. */
    bool shared;      /* The process keeps one lease for all such locks, which have the same 'seconds'. */
    uint64_t lease;
    uint64_t fence; /* The revision of the key; 0: the lock is not held. */
    int64_t alive;  /* By env_now(), when the lease was last asked for or kept. */
};

/* The holder is this node. A lock that names this node is that of an earlier process, and is taken over.
 * -E_CONDITION: another node has the lock. */
WAITS int control_lock_take(struct control_lock *lock, struct slice key);
/* Keeps the lease if 'every_ms' have passed since the last time. False: the lock is lost. */
WAITS bool control_lock_keep(struct control_lock *lock, int64_t every_ms);
/* Lets another node have the lock at once. Does nothing if the lock is not held. */
WAITS void control_lock_release(struct control_lock *lock, struct slice key);

#endif
