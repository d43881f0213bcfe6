/* proxy/backup/target/pool.h - connections to a target's bucket for backups, opened on demand and used again.
 *
 * Any number of tasks of one loop may share a pool. Calls fail with -ENODEV if the target is not registered with such
 * a bucket. */
#ifndef PROXY_BACKUP_TARGET_POOL_H
#define PROXY_BACKUP_TARGET_POOL_H

#include "proxy/backup/target/client.h"

enum {
    TARGET_POOL_IDLE_MAX = 128, /* What one transfer can have in flight. */
    TARGET_POOL_BUFFER_BYTES = 5 * 1024 * 1024,
    TARGET_POOL_SPARES_MAX = 3
};

struct target_pool {
    struct targets *targets;
    struct env *env;
    const char *name;
    struct target_client *idle[TARGET_POOL_IDLE_MAX];
    uint8_t *spare[TARGET_POOL_SPARES_MAX];
    uint32_t idle_count, spare_count;
};

/* Borrows its arguments. NULL: no memory. */
struct target_pool *target_pool_new(struct targets *targets, struct env *env, const char *name);
struct target_pool *target_pool_free(struct target_pool *pool); /* Accepts NULL. */
void target_pool_close_idle(struct target_pool *pool);          /* Likewise. */

/* TARGET_POOL_BUFFER_BYTES for a body; NULL: no memory. Reuse saves a page fault for every 4 KiB. */
uint8_t *target_pool_take_buffer(struct target_pool *pool);
void target_pool_give_buffer(struct target_pool *pool, uint8_t *buffer); /* Accepts NULL. */

/* A connection for one task. */
WAITS int target_pool_take(struct target_pool *pool, struct target_client **ret_client, struct error *err);
/* Returns 'rc', the result of the connection's last call, with -ENODEV for a target that was removed meanwhile. */
int target_pool_give(struct target_pool *pool, struct target_client *client, int rc, struct error *err);
/* target_call() on any connection. */
WAITS int target_pool_call(struct target_pool *pool, const struct target_call *call, struct arena *arena,
                           struct target_answer *ret_answer, struct error *err);

/* A target may answer with wrong bytes for a moment. Pauses before they are read again. False: the time for that has
 * passed, or the task is cancelled. '*io_until' is 0 at the first wrong answer. */
WAITS bool target_pool_await_reread(const struct target_pool *pool, int64_t *io_until);

#endif
