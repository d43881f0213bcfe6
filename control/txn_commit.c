/* control/txn_commit.c - txn_commit(): the queue of writers that want the same records, then the store.
 *
 * A transaction waits while another one of this process is in flight that writes a record it depends on.
 * Waiters wake in order, and a caller does not wait between -E_CONDITION and its next txn_commit(). So the
 * first waiter is in flight again before the second one looks, and each is redone about once. */
#include "control/txn.h"

#include "base/change.h"
#include "base/schedule/flow.h"
#include "control/propose.h"

enum {
    YIELD_ONE_IN = 8, /* Writers of a queue that leave a gap for other processes, */
    YIELD_MIN_MS = 5, /* of twice the time of a commit, within these bounds. */
    YIELD_MAX_MS = 200
};

/* On the stack of a task that is in txn_commit(). */
struct txn_flight {
    struct txn_flight *next, **at;
    const struct txn *txn;
    struct waitq landed;
};

static struct mirror *mirror_of(const struct txn *txn, struct slice key)
{
    return txn->also && slice_starts(key, slice_str(txn->also->prefix)) ? txn->also : txn->mirror;
}

static bool is_reserved(const struct txn *txn)
{
    return txn->reservation && txn->reservation->size && !txn->also;
}

static struct txn_flight *flight_ahead(const struct txn *txn)
{
    for (struct txn_flight *flight = txn->mirror->flights; flight; flight = flight->next)
        for (uint32_t i = 0; i < txn->compares; i++)
            if (txn->compare[i].kind != CONTROL_IF_EXISTS && txn_writes(flight->txn, txn->compare[i].key))
                return flight;
    return NULL;
}

/* Revisions only grow, so a mirror that is behind never says this wrongly. */
static bool is_outdated(const struct txn *txn, const struct control_compare *compare)
{
    if (compare->kind != CONTROL_IF_MOD_REVISION || compare->revision == 0)
        return false;
    return mirror_revision_of(mirror_of(txn, compare->key), compare->key) > compare->revision;
}

/* '*ret_commit_ns' is how long the last one ahead took; -1 when there was none. */
WAITS static int await_turn(const struct txn *txn, int64_t *ret_commit_ns)
{
    struct mirror *mirror = txn->mirror;
    const int64_t deadline = env_now(mirror->env) + LARGE_TXN_WAIT_MS * NS_PER_MS;

    *ret_commit_ns = -1;
    for (;;) {
        struct txn_flight *ahead = flight_ahead(txn);
        const int64_t began = env_now(mirror->env);

        if (is_reserved(txn) || (ahead == NULL && !mirror->held_steps))
            return 0;
        int rc = waitq_wait(ahead ? &ahead->landed : &mirror->moved, deadline);
        if (rc)
            return rc == -ETIMEDOUT ? -E_OVERLOAD : rc;
        *ret_commit_ns = env_now(mirror->env) - began;
    }
}

/* A queue that never runs empty would starve the same queue of a process that is farther from the store. */
WAITS static int yield_sometimes(struct env *env, int64_t commit_ns)
{
    if (env_random64(env) % YIELD_ONE_IN != 0)
        return 0;
    int64_t gap = 2 * commit_ns + YIELD_MIN_MS * NS_PER_MS;
    return task_sleep(gap < YIELD_MAX_MS * NS_PER_MS ? gap : YIELD_MAX_MS * NS_PER_MS);
}

static bool shows_deleted(const struct mirror *mirror, const struct control_op *op, uint64_t revision)
{
    const size_t skip = strlen(mirror->prefix);

    if (op->kind == CONTROL_DELETE || !slice_starts(op->key, slice_str(mirror->prefix))) {
        const uint64_t shown = mirror_revision_of(mirror, op->key);
        return shown && shown <= revision;
    }
    for (int kind = 0; kind < mirror->kind_count; kind++)
        for (const struct mirror_record *r = mirror->first[kind]; r; r = r->after)
            if (r->mod_revision <= revision &&
                strncmp(r->key, (const char *)op->key.data + skip, op->key.size - skip) == 0)
                return true;
    return false;
}

/* Deletes that found nothing have no revision of their own, so the mirror may never reach the one answered. */
static bool is_behind(const struct mirror *mirror, const struct txn *txn, uint64_t revision)
{
    if (mirror->revision >= revision)
        return false;
    for (uint32_t i = 0; i < txn->ops; i++)
        if (txn->op[i].kind == CONTROL_PUT)
            return true;
    for (uint32_t i = 0; i < txn->ops; i++)
        if (shows_deleted(mirror, &txn->op[i], revision))
            return true;
    return false;
}

/* Its watch may have to move to another member first. A large change that makes progress is waited for. */
WAITS static int await_own_change(struct mirror *mirror, const struct txn *txn, uint64_t revision)
{
    int64_t deadline = env_now(mirror->env) + CONTROL_SETTLE_MS * NS_PER_MS;

    while (is_behind(mirror, txn, revision)) {
        const uint32_t steps = mirror->held_steps;
        int rc = waitq_wait(&mirror->moved, deadline);

        if (rc != -ECANCELED && mirror->held_steps != steps)
            deadline = env_now(mirror->env) + CONTROL_SETTLE_MS * NS_PER_MS;
        else if (rc)
            return rc;
    }
    return 0;
}

/* A mirror that only a condition rests on never sees the transaction's revision. */
static bool changes_also(const struct txn *txn)
{
    for (uint32_t i = 0; txn->also && i < txn->ops; i++)
        if (mirror_of(txn, txn->op[i].key) == txn->also)
            return true;
    return false;
}

WAITS static int send_to_store(struct txn *txn)
{
    const struct large_txn large = {
        .scope = {txn->mirror->prefix, txn->also ? txn->also->prefix : NULL},
        .scopes = txn->also ? 2 : 1,
        .compares = txn->compare,
        .compare_count = txn->compares,
        .ops = txn->op,
        .op_count = txn->ops,
        .reservation = is_reserved(txn) ? txn->reservation : NULL,
    };
    uint64_t revision = 0;
    uint32_t failed = 0;

    propose_txn(txn);
    struct change_watcher *watcher =
        change_watch(NULL); /* The store would propose the same again, as bytes. */
    int rc = large_txn_commit(txn->mirror->control, &large, &revision, &failed);
    change_watch(watcher);
    change_settle(rc);
    if (rc == -E_CONDITION) {
        const struct control_compare *compare = &txn->compare[failed];
        int behind =
            is_outdated(txn, compare) ? 0 : mirror_refresh(mirror_of(txn, compare->key), compare->key);
        return behind ? behind : rc;
    }
    if (rc)
        return rc;
    if (await_own_change(txn->mirror, txn, revision) ||
        (changes_also(txn) && await_own_change(txn->also, txn, revision)))
        return -E_UNSURE;
    return 0;
}

WAITS static int fly(struct txn *txn, int64_t commit_ns)
{
    for (uint32_t i = 0; commit_ns >= 0 && i < txn->compares; i++) {
        if (!is_outdated(txn, &txn->compare[i]))
            continue;
        int rc = yield_sometimes(txn->mirror->env, commit_ns);
        return rc ? rc : -E_CONDITION;
    }
    return send_to_store(txn);
}

static bool creates(const struct txn *txn)
{
    return txn->ops && txn->op[0].kind == CONTROL_PUT && txn->compares &&
           txn->compare[0].kind == CONTROL_IF_MISSING;
}

static bool is_full(const struct mirror *mirror)
{
    return mirror->count >= MIRROR_RECORDS_MAX;
}

int txn_commit(struct txn *txn)
{
    struct mirror *mirror = txn->mirror;
    int64_t commit_ns;

    if (txn->rc)
        return txn->rc;
    if (changes_also(txn) ? is_full(mirror) || is_full(txn->also) : is_full(mirror) && creates(txn))
        return -E_OVERLOAD;
    int rc = await_turn(txn, &commit_ns);
    if (rc)
        return rc;

    struct txn_flight flight = {.next = mirror->flights, .at = &mirror->flights, .txn = txn};
    if (flight.next)
        flight.next->at = &flight.next;
    *flight.at = &flight;
    struct flow former = task_set_class(FLOW_INTERACTIVE); /* Conflicting transactions wait for this one. */
    rc = fly(txn, commit_ns);
    task_set_flow(former);
    *flight.at = flight.next;
    if (flight.next)
        flight.next->at = flight.at;
    waitq_wake_all(&flight.landed);
    if (rc == 0)
        mirror->committed_at = env_now(mirror->env);
    return rc;
}

void txn_reserve(struct mirror *mirror, struct large_reservation *ret)
{
    uint64_t revision = 0;

    ret->size = 0;
    int rc = large_txn_reserve(mirror->control, mirror->prefix, ret, &revision);
    const int64_t deadline = env_now(mirror->env) + LARGE_TXN_STALL_MS * NS_PER_MS;
    while (rc == 0 && mirror->held_since < revision && mirror->revision < revision)
        rc = waitq_wait(&mirror->moved, deadline);
}
