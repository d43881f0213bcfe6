/* proxy/backup/target/state.h - what this cloud has found out about a target, and who owns the target's prefix.
 *
 * An object below the prefix names the one cloud that may store and delete backups there. On the control loop. */
#ifndef PROXY_BACKUP_TARGET_STATE_H
#define PROXY_BACKUP_TARGET_STATE_H

#include "proto/target_state.pb-c.h"
#include "proxy/backup/target/target.h"

#define TARGET_RESTORE_KEY "target/restore/last"
#define TARGET_OWNER_KEY "owner" /* Below the prefix. */

/* Once, after targets_open(). */
void targets_set_cluster(struct targets *targets, uint64_t cluster);

/* Do both lead to the same backups? A state is of one place. 'a' may be NULL. */
bool target_is_same_place(const Rs__Target *a, const Rs__Target *b);

/* Never NULL. Borrowed until the next wait. */
const Rs__TargetState *target_state(const struct targets *targets, const char *name);
const Rs__TargetRestore *target_last_restore(const struct targets *targets);
/* When this cluster last went back to an older backup of its own control store; 0: it has not. */
int64_t target_rolled_back_at(const struct targets *targets);
uint64_t targets_generation(const struct targets *targets); /* Grows with each change of their records. */
/* Stores what 'change' does to a copy of the state, unless it returns false. */
WAITS int target_state_change(struct targets *targets, const char *name,
                              bool (*change)(Rs__TargetState *state, const void *arg), const void *arg);

/* When this cloud becomes the owner. Each includes those before it. */
enum target_taking {
    TARGET_TAKE_NEVER,
    TARGET_TAKE_FREE, /* Nobody owns the prefix. */
    /* The rest only at an operator's request: a rehearsal has the owner's records too. */
    TARGET_TAKE_INHERITED, /* The owner is the cluster whose control store was imported here. */
    TARGET_TAKE_OVER       /* Whoever owns it. */
};
/* Asks the target. 0: the prefix is this cloud's. -ENOENT: it is nobody's. -EEXIST: it is another cloud's.
 * -ENODEV: the target is not registered with a bucket. Otherwise as target_call(). */
WAITS int target_own(struct targets *targets, const char *name, enum target_taking taking, struct error *err);
/* Changes at each restore of the control store and each take-over: then the target may have backups of which this
 * cloud has no record. 0: there was neither. */
uint64_t target_epoch(const struct targets *targets, const char *name);

#endif
