/* control/large_txn.c - see large_txn.h. */
#include "control/large_txn.h"

#include <assert.h>
#include <xxhash.h>

#include "base/backoff.h"
#include "base/counter.h"
#include "base/log.h"
#include "control/internal.h"
#include "proto/large.pb-c.h"

COUNTER(control_large_commits, "Changes that were committed in several transactions of the control store.");
COUNTER(control_large_recoveries, "Such changes that stalled, and that this process rolled back or forward.");

enum {
    LOCK_FORMAT = 1,
    LOG_PIECE_BYTES = 384 * 1024,
    LOG_BYTES_MAX = LARGE_TXN_BYTES_MAX + 16 * LARGE_TXN_OPS_MAX,
    STEP_COMPARE_BYTES = 256 * 1024, /* Beside one piece. */
    STEP_OP_BYTES = CONTROL_VALUE_MAX + CONTROL_KEY_MAX,
    STEP_ITEMS = CONTROL_TXN_OPS_MAX - LARGE_TXN_SCOPES_MAX - 1,
    WORK_ARENA_BYTES = 6 * LARGE_TXN_BYTES_MAX,
    POLL_FIRST_MS = 5,
    POLL_LAST_MS = 80
};
static_assert(LOG_BYTES_MAX / LOG_PIECE_BYTES + 2 <= CONTROL_DELETE_MAX, "one prefix delete removes a log");

/* --- Steps. --- */

/* A change as its owner, or whoever took it over, knows it. */
struct work {
    struct control *control;
    struct arena arena;
    Rs__LargeTxnLock lock;
    struct slice stored; /* The lock's value in the store; empty before the first step. */
    struct slice lock_key[LARGE_TXN_SCOPES_MAX];
    struct slice own_keys; /* Prefix of the log and of the first lock. */
};

struct step {
    struct control_compare compare[CONTROL_TXN_COMPARES_MAX];
    struct control_op op[CONTROL_TXN_OPS_MAX];
    uint32_t compares, ops;
    uint32_t guards; /* The first compares are about the locks. */
    uint32_t failed;
    uint64_t revision;
};

static struct slice key_in(struct arena *arena, const char *scope, const char *name)
{
    const char *key = arena_printf(arena, "%s%s", scope, name);
    return key ? slice_str(key) : SLICE_NONE;
}

static struct slice piece_key(struct work *w, size_t offset)
{
    const char *key =
        arena_printf(&w->arena, "%s" LARGE_TXN_KEYS "piece/%zu", w->lock.scopes[0], offset / LOG_PIECE_BYTES);
    return key ? slice_str(key) : SLICE_NONE;
}

static int name_keys(struct work *w)
{
    for (size_t i = 0; i < w->lock.n_scopes; i++) {
        w->lock_key[i] = key_in(&w->arena, w->lock.scopes[i], LARGE_TXN_LOCK);
        if (w->lock_key[i].size == 0)
            return -ENOMEM;
    }
    w->own_keys = key_in(&w->arena, w->lock.scopes[0], LARGE_TXN_KEYS);
    return w->own_keys.size ? 0 : -ENOMEM;
}

static void step_begin(const struct work *w, struct step *s)
{
    s->compares = s->ops = s->failed = 0;
    if (w->stored.size) {
        s->compare[s->compares++] =
            (struct control_compare){.kind = CONTROL_IF_VALUE, .key = w->lock_key[0], .value = w->stored};
    } else {
        for (size_t i = 0; i < w->lock.n_scopes; i++)
            s->compare[s->compares++] =
                (struct control_compare){.kind = CONTROL_IF_MISSING, .key = w->lock_key[i]};
    }
    s->guards = s->compares;
}

/* -EAGAIN: the locks are not as this process knows them. */
WAITS static int step_send(struct work *w, struct step *s)
{
    int rc = control_txn(w->control, s->compare, s->compares, s->op, s->ops, &s->revision, &s->failed);
    return rc == -E_CONDITION && s->failed < s->guards ? -EAGAIN : rc;
}

/* Sends the step together with the next value of the locks. */
WAITS static int step_advance(struct work *w, struct step *s)
{
    w->lock.step++;
    struct slice next = record_pack(&w->arena, &w->lock.base);
    if (next.data == NULL)
        return -ENOMEM;
    for (size_t i = 0; i < w->lock.n_scopes; i++)
        s->op[s->ops++] = (struct control_op){.kind = CONTROL_PUT, .key = w->lock_key[i], .value = next};
    int rc = step_send(w, s);
    if (rc == 0)
        w->stored = next;
    return rc;
}

/* Deletes the log and the locks: the end of a change, either way. */
WAITS static int unlock(struct work *w)
{
    struct step s;

    step_begin(w, &s);
    s.op[s.ops++] = (struct control_op){.kind = CONTROL_DELETE_PREFIX, .key = w->own_keys};
    for (size_t i = 1; i < w->lock.n_scopes; i++)
        s.op[s.ops++] = (struct control_op){.kind = CONTROL_DELETE, .key = w->lock_key[i]};
    return step_send(w, &s);
}

/* --- Applying a committed log. --- */

/* Deletes some keys of a prefix that has too many for one transaction. */
WAITS static int thin_prefix(struct work *w, struct slice prefix)
{
    struct control_entry *entries;
    struct arena arena;
    struct slice end;
    struct step s;
    uint64_t revision;
    uint32_t count;
    bool more;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = control_prefix_end(&arena, prefix, &end);
    if (rc == 0)
        rc = control_range(w->control, prefix, end, STEP_ITEMS, &arena, &entries, &count, &more, &revision);
    if (rc == 0) {
        step_begin(w, &s);
        for (uint32_t i = 0; i < count; i++)
            s.op[s.ops++] = (struct control_op){.kind = CONTROL_DELETE, .key = entries[i].key};
        rc = step_advance(w, &s);
    }
    arena_done(&arena);
    return rc;
}

/* A prefix delete is a step of its own: what it adds to a transaction shows only when it runs. */
WAITS static int apply_step(struct work *w, const struct control_op *ops, uint32_t count)
{
    const uint32_t first = w->lock.applied;
    const bool prefix = ops[first].kind == CONTROL_DELETE_PREFIX;
    size_t bytes = ops[first].key.size + ops[first].value.size;
    struct step s;

    step_begin(w, &s);
    s.op[s.ops++] = ops[first];
    while (!prefix && first + s.ops < count && s.ops < STEP_ITEMS) {
        const struct control_op *op = &ops[first + s.ops];
        bytes += op->key.size + op->value.size;
        if (op->kind == CONTROL_DELETE_PREFIX || bytes > STEP_OP_BYTES)
            break;
        s.op[s.ops++] = *op;
    }
    w->lock.applied += s.ops;
    int rc = step_advance(w, &s);
    if (rc != -E_LIMIT || !prefix)
        return rc;
    w->lock.applied = first;
    return thin_prefix(w, ops[first].key);
}

WAITS static int apply(struct work *w, const struct control_op *ops, uint32_t count)
{
    assert(w->lock.committed);
    while (w->lock.applied < count) {
        int rc = apply_step(w, ops, count);
        if (rc)
            return rc;
    }
    return unlock(w);
}

/* --- Taking over. --- */

WAITS static int read_piece(struct work *w, size_t offset, uint8_t *log)
{
    const size_t left = w->lock.size - offset;
    struct control_entry entry;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = control_get(w->control, piece_key(w, offset), &arena, &entry);
    if (rc == -ENOENT || (rc == 0 && entry.value.size != (left < LOG_PIECE_BYTES ? left : LOG_PIECE_BYTES)))
        rc = -E_CORRUPT;
    if (rc == 0)
        memcpy(log + offset, entry.value.data, entry.value.size);
    arena_done(&arena);
    return rc;
}

WAITS static int roll_forward(struct work *w)
{
    uint8_t *packed = arena_alloc(&w->arena, w->lock.size + 1);

    if (packed == NULL)
        return -ENOMEM;
    for (size_t offset = 0; offset < w->lock.size; offset += LOG_PIECE_BYTES) {
        int rc = read_piece(w, offset, packed);
        if (rc)
            return rc;
    }
    if (XXH3_64bits(packed, w->lock.size) != w->lock.checksum)
        return -E_CORRUPT;
    const Rs__LargeTxnLog *log =
        record_unpack(&w->arena, &rs__large_txn_log__descriptor, slice_of(packed, w->lock.size));
    struct control_op *ops = log ? arena_array(&w->arena, struct control_op, log->n_ops + 1) : NULL;
    if (ops == NULL)
        return -ENOMEM;
    for (size_t i = 0; i < log->n_ops; i++) {
        const Rs__LargeTxnOp *op = log->ops[i];
        ops[i] = (struct control_op){
            .kind = op->kind, .key = record_of_bin(op->key), .value = record_of_bin(op->value)};
    }
    return apply(w, ops, (uint32_t)log->n_ops);
}

WAITS static int take_over(struct work *w, struct slice value)
{
    const Rs__LargeTxnLock *lock = record_unpack(&w->arena, &rs__large_txn_lock__descriptor, value);

    if (lock && lock->format > LOCK_FORMAT)
        return -E_TOO_NEW;
    if (lock == NULL || lock->n_scopes == 0 || lock->n_scopes > LARGE_TXN_SCOPES_MAX ||
        lock->size > LOG_BYTES_MAX)
        return -E_CORRUPT;
    w->lock = *lock;
    w->stored = value;
    int rc = name_keys(w);
    if (rc)
        return rc;
    return lock->committed ? roll_forward(w) : unlock(w);
}

/* '*ret_entry' has revision 0 when the scope is not locked. */
WAITS static int read_lock(struct control *control, const char *scope, struct arena *arena,
                           struct control_entry *ret_entry)
{
    int rc = control_get(control, key_in(arena, scope, LARGE_TXN_LOCK), arena, ret_entry);

    if (rc == -ENOENT)
        *ret_entry = (struct control_entry){0};
    return rc == -ENOENT ? 0 : rc;
}

int large_txn_recover(struct control *control, const char *scope, uint64_t lock_revision)
{
    struct work w = {.control = control};
    struct control_entry lock;

    assert(lock_revision > 0);
    arena_init(&w.arena, WORK_ARENA_BYTES);
    int rc = read_lock(control, scope, &w.arena, &lock);
    if (rc == 0 && lock.mod_revision == lock_revision) {
        rc = take_over(&w, lock.value);
        if (rc == 0) {
            counter_inc(control_large_recoveries);
            log_info("control.recovered", "scope=%s rolled=%s", scope, w.lock.committed ? "forward" : "back");
        }
    }
    if (rc == -E_CORRUPT) { /* A log also goes missing when somebody else finishes it. */
        int again = read_lock(control, scope, &w.arena, &lock);
        if (again || lock.mod_revision != lock_revision)
            rc = again;
    }
    arena_done(&w.arena);
    return rc == -EAGAIN ? 0 : rc;
}

WAITS static int await_unlocked(struct control *control, const char *scope, int64_t deadline)
{
    int64_t since = 0, pause_ms = POLL_FIRST_MS;
    uint64_t seen = 0;

    while (env_now(control->env) < deadline) {
        struct control_entry lock;
        struct arena arena;

        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        int rc = read_lock(control, scope, &arena, &lock);
        arena_done(&arena);
        if (rc || lock.mod_revision == 0)
            return rc;
        if (lock.mod_revision != seen) {
            seen = lock.mod_revision;
            since = env_now(control->env);
        } else if (env_now(control->env) - since >= LARGE_TXN_STALL_MS * NS_PER_MS) {
            rc = large_txn_recover(control, scope, seen);
            if (rc == -E_CORRUPT)
                return rc;
            since = env_now(control->env);
        }
        rc = task_sleep(pause_ms * NS_PER_MS);
        if (rc)
            return rc;
        pause_ms = backoff_next(pause_ms, POLL_FIRST_MS, POLL_LAST_MS);
    }
    return -E_OVERLOAD;
}

/* --- Committing. --- */

static struct slice pack_log(struct arena *arena, const struct large_txn *txn)
{
    Rs__LargeTxnLog log = RS__LARGE_TXN_LOG__INIT;
    Rs__LargeTxnOp *ops = arena_array(arena, Rs__LargeTxnOp, txn->op_count + 1);

    log.ops = arena_array(arena, Rs__LargeTxnOp *, txn->op_count + 1);
    if (ops == NULL || log.ops == NULL)
        return SLICE_NONE;
    for (uint32_t i = 0; i < txn->op_count; i++) {
        rs__large_txn_op__init(&ops[i]);
        ops[i].kind = txn->ops[i].kind;
        ops[i].key = pb_data(txn->ops[i].key);
        ops[i].value = pb_data(txn->ops[i].value);
        log.ops[log.n_ops++] = &ops[i];
    }
    return record_pack(arena, &log.base);
}

/* Adds the conditions from 'first' on that fit the step, and returns the first that is left. */
static uint32_t add_compares(struct step *s, const struct large_txn *txn, uint32_t first)
{
    size_t bytes = 0;

    for (; first < txn->compare_count && s->compares < CONTROL_TXN_COMPARES_MAX; first++) {
        bytes += txn->compares[first].key.size + txn->compares[first].value.size;
        if (bytes > STEP_COMPARE_BYTES)
            break;
        s->compare[s->compares++] = txn->compares[first];
    }
    return first;
}

/* Checks the conditions and writes the log, side by side. Under the lock a condition that held goes on
 * holding, so the step that completes both is the commit. */
WAITS static int stage(struct work *w, const struct large_txn *txn, struct slice log, uint64_t *ret_revision,
                       uint32_t *ret_failed)
{
    uint32_t checked = 0;
    size_t written = 0;
    struct step s;

    do {
        const uint32_t first = checked;
        const size_t size = log.size - written < LOG_PIECE_BYTES ? log.size - written : LOG_PIECE_BYTES;

        step_begin(w, &s);
        checked = add_compares(&s, txn, first);
        if (size > 0)
            s.op[s.ops++] = (struct control_op){.kind = CONTROL_PUT,
                                                .key = piece_key(w, written),
                                                .value = slice_of(log.data + written, size)};
        written += size;
        w->lock.committed = checked == txn->compare_count && written == log.size;
        int rc = step_advance(w, &s);
        if (rc == -E_CONDITION)
            *ret_failed = first + s.failed - s.guards;
        if (rc)
            return rc;
    } while (!w->lock.committed);
    *ret_revision = s.revision;
    return 0;
}

WAITS static int commit_staged(struct work *w, const struct large_txn *txn, uint64_t *ret_revision,
                               uint32_t *ret_failed)
{
    struct slice log = pack_log(&w->arena, txn);

    if (log.data == NULL)
        return -ENOMEM;
    w->lock.id = env_random64(w->control->env);
    w->lock.size = (uint32_t)log.size;
    w->lock.checksum = XXH3_64bits(log.data, log.size);
    int rc = stage(w, txn, log, ret_revision, ret_failed);
    if (rc) {
        /* Of a step in doubt and this unlock, only one can take effect. */
        bool rolled_back = rc != -EAGAIN && w->stored.size && unlock(w) == 0;
        return rc == -E_UNSURE && (rolled_back || !w->lock.committed) ? -E_UNAVAILABLE : rc;
    }
    counter_inc(control_large_commits);
    rc = apply(w, txn->ops, txn->op_count);
    if (rc && rc != -EAGAIN)
        log_warn("control.unfinished",
                 "scope=%s error=%s note=\"it is committed, and will be rolled forward\"", txn->scope[0],
                 error_name(rc));
    return 0;
}

/* -E_LIMIT: it does not fit one transaction. */
WAITS static int commit_plain(struct work *w, const struct large_txn *txn, uint64_t *ret_revision,
                              uint32_t *ret_failed)
{
    struct step s;

    step_begin(w, &s);
    if (txn->op_count > CONTROL_TXN_OPS_MAX || add_compares(&s, txn, 0) < txn->compare_count)
        return -E_LIMIT;
    for (; s.ops < txn->op_count; s.ops++)
        s.op[s.ops] = txn->ops[s.ops];
    int rc = step_send(w, &s);
    if (rc == 0)
        *ret_revision = s.revision;
    if (rc == -E_CONDITION)
        *ret_failed = s.failed - s.guards;
    return rc;
}

/* A committed log must apply, so everything that the store could refuse is refused here. */
static int check(const struct large_txn *txn)
{
    size_t bytes = 0;

    if (txn->op_count > LARGE_TXN_OPS_MAX || txn->compare_count > LARGE_TXN_OPS_MAX)
        return -E_LIMIT;
    for (uint32_t i = 0; i < txn->compare_count; i++)
        if (txn->compares[i].key.size + txn->compares[i].value.size > STEP_COMPARE_BYTES)
            return -E_LIMIT;
    for (uint32_t i = 0; i < txn->op_count; i++) {
        const struct control_op *op = &txn->ops[i];
        int rc = op->lease ? -EINVAL : control_check_txn(NULL, 0, op, 1);
        if (rc)
            return rc;
        for (uint32_t k = 0; op->kind == CONTROL_DELETE_PREFIX && k < txn->scopes; k++)
            if (slice_starts(slice_str(txn->scope[k]), op->key))
                return -EINVAL; /* It would delete the lock. */
        bytes += op->key.size + op->value.size;
    }
    return bytes > LARGE_TXN_BYTES_MAX ? -E_LIMIT : 0;
}

/* The caller frees the arena, also after an error. */
static int work_begin(struct work *w, struct control *control, const struct large_txn *txn)
{
    *w = (struct work){.control = control, .lock = RS__LARGE_TXN_LOCK__INIT};
    w->lock.format = LOCK_FORMAT;
    w->lock.scopes = (char **)(uintptr_t)txn->scope;
    w->lock.n_scopes = txn->scopes;
    arena_init(&w->arena, WORK_ARENA_BYTES);
    if (txn->reservation) {
        assert(txn->scopes == 1);
        w->stored = slice_of(txn->reservation->lock, txn->reservation->size);
        txn->reservation->size = 0;
    }
    return name_keys(w);
}

/* -EAGAIN: a scope is locked, or this change was rolled back as stalled. */
WAITS static int commit_once(struct control *control, const struct large_txn *txn, uint64_t *ret_revision,
                             uint32_t *ret_failed)
{
    struct work w;

    int rc = work_begin(&w, control, txn);
    if (rc == 0 && w.stored.size) {
        rc = commit_staged(&w, txn, ret_revision, ret_failed);
    } else if (rc == 0) {
        rc = commit_plain(&w, txn, ret_revision, ret_failed);
        if (rc == -E_LIMIT)
            rc = commit_staged(&w, txn, ret_revision, ret_failed);
    }
    arena_done(&w.arena);
    return rc;
}

int large_txn_commit(struct control *control, const struct large_txn *txn, uint64_t *ret_revision,
                     uint32_t *ret_failed)
{
    const int64_t deadline = env_now(control->env) + LARGE_TXN_WAIT_MS * NS_PER_MS;

    assert(txn->scopes >= 1 && txn->scopes <= LARGE_TXN_SCOPES_MAX);
    int rc = check(txn);
    while (rc == 0) {
        rc = commit_once(control, txn, ret_revision, ret_failed);
        if (rc != -EAGAIN)
            return rc;
        rc = 0;
        for (uint32_t i = 0; rc == 0 && i < txn->scopes; i++)
            rc = await_unlocked(control, txn->scope[i], deadline);
    }
    return rc;
}

/* --- Reservations: staging changes without a log. --- */

WAITS static int reserve_once(struct control *control, const char *scope, struct large_reservation *ret,
                              uint64_t *ret_revision)
{
    const struct large_txn txn = {.scope = {scope}, .scopes = 1};
    struct work w;
    struct step s;

    int rc = work_begin(&w, control, &txn);
    if (rc == 0) {
        w.lock.id = env_random64(control->env);
        step_begin(&w, &s);
        rc = step_advance(&w, &s);
    }
    if (rc == 0) {
        assert(w.stored.size > 0 && w.stored.size <= sizeof ret->lock);
        memcpy(ret->lock, w.stored.data, w.stored.size);
        ret->size = w.stored.size;
        *ret_revision = s.revision;
    }
    arena_done(&w.arena);
    return rc;
}

int large_txn_reserve(struct control *control, const char *scope, struct large_reservation *ret,
                      uint64_t *ret_revision)
{
    const int64_t deadline = env_now(control->env) + LARGE_TXN_WAIT_MS * NS_PER_MS;
    int rc = 0;

    while (rc == 0) {
        rc = reserve_once(control, scope, ret, ret_revision);
        if (rc != -EAGAIN)
            return rc;
        rc = await_unlocked(control, scope, deadline);
    }
    return rc;
}

void large_txn_release(struct control *control, const char *scope, struct large_reservation *reservation)
{
    const struct large_txn txn = {.scope = {scope}, .scopes = 1, .reservation = reservation};
    struct work w;

    if (reservation->size == 0)
        return;
    if (work_begin(&w, control, &txn) == 0)
        unlock(&w); /* If that fails, the lock stalls and is removed then. */
    arena_done(&w.arena);
}
