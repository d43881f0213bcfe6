/* control/lock.c - see lock.h. */
#include "control/lock.h"

#include <assert.h>
#include <stdio.h>

#include "control/internal.h"

/* The condition under which the key may be written. */
WAITS static int find_free(struct control *control, struct slice key, struct slice holder,
                           struct control_compare *ret_free)
{
    struct control_entry entry;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = control_get(control, key, &arena, &entry);
    if (rc == -ENOENT)
        *ret_free = (struct control_compare){.kind = CONTROL_IF_MISSING, .key = key};
    else if (rc == 0 && slice_equal(entry.value, holder))
        *ret_free = (struct control_compare){
            .kind = CONTROL_IF_MOD_REVISION, .key = key, .revision = entry.mod_revision};
    else if (rc == 0)
        rc = -E_CONDITION;
    arena_done(&arena);
    return rc == -ENOENT ? 0 : rc;
}

static bool is_fresh(const struct control_lock *lock)
{
    const struct control_session *session = &lock->control->session;

    assert(!session->lease || session->seconds == lock->seconds);
    return session->lease && env_now(lock->env) - session->alive < lock->seconds * NS_PER_S * 2 / 3;
}

/* Sets the lock's lease. Locks that start together each get a lease granted; all but the first expire unused. */
WAITS static int find_lease(struct control_lock *lock)
{
    struct control_session *session = &lock->control->session;

    if (!lock->shared || !is_fresh(lock)) {
        lock->alive = env_now(lock->env); /* The lease may begin at any time from now on. */
        int rc = control_lease_grant(lock->control, lock->seconds, &lock->lease);
        if (rc || !lock->shared)
            return rc;
        if (!is_fresh(lock))
            *session = (struct control_session){
                .lease = lock->lease, .seconds = lock->seconds, .alive = lock->alive};
    }
    lock->lease = session->lease;
    lock->alive = session->alive;
    return 0;
}

int control_lock_take(struct control_lock *lock, struct slice key)
{
    struct control_compare is_free;
    uint64_t fence;
    char node[16];

    assert(lock->seconds > 0);
    snprintf(node, sizeof node, "%u", lock->env->node_id);
    struct control_op put = {.kind = CONTROL_PUT, .key = key, .value = slice_str(node)};
    lock->fence = 0;
    int rc = find_free(lock->control, key, put.value, &is_free);
    if (rc)
        return rc;
    rc = find_lease(lock);
    if (rc)
        return rc;
    put.lease = lock->lease;
    rc = control_txn(lock->control, &is_free, 1, &put, 1, &fence, NULL);
    if (rc == 0)
        lock->fence = fence;
    else if (!lock->shared)
        control_lease_revoke(lock->control, lock->lease);
    else if (rc == -ENOENT && lock->control->session.lease == lock->lease)
        lock->control->session = (struct control_session){0};
    return rc;
}

/* A lock whose lease is no longer the session's keeps that lease by itself. */
static struct control_session *session_of(struct control_lock *lock)
{
    return lock->shared && lock->control->session.lease == lock->lease ? &lock->control->session : NULL;
}

WAITS static int renew(struct control_lock *lock)
{
    struct control_session *session = session_of(lock);
    int64_t now = env_now(lock->env);

    if (session && session->renewing)
        return 0;
    if (session)
        session->renewing = true;
    int rc = control_lease_keep(lock->control, lock->lease);
    if (rc == 0)
        lock->alive = now;
    session = session_of(lock);
    if (session && rc == -ENOENT) {
        *session = (struct control_session){0};
    } else if (session) {
        session->renewing = false;
        session->alive = lock->alive;
    }
    return rc;
}

bool control_lock_keep(struct control_lock *lock, int64_t every_ms)
{
    const struct control_session *session = session_of(lock);

    if (session)
        lock->alive = session->alive;
    if (env_now(lock->env) - lock->alive < every_ms * NS_PER_MS)
        return true;
    return renew(lock) != -ENOENT && env_now(lock->env) - lock->alive < lock->seconds * NS_PER_S;
}

struct release {
    const struct control_lock *lock;
    struct slice key;
};

WAITS static void release_task(void *arg)
{
    const struct release *r = arg;
    const struct control_compare held = {
        .kind = CONTROL_IF_MOD_REVISION, .key = r->key, .revision = r->lock->fence};
    const struct control_op remove = {.kind = CONTROL_DELETE, .key = r->key};

    if (r->lock->shared)
        control_txn(r->lock->control, &held, 1, &remove, 1, NULL, NULL);
    else
        control_lease_revoke(r->lock->control, r->lock->lease);
}

void control_lock_release(struct control_lock *lock, struct slice key)
{
    if (lock->fence)
        control_release(lock->control, release_task, &(struct release){lock, key});
    lock->fence = 0;
}
