/* control/remote.c - a control store that is on another node.
 *
 * A call whose request left but whose answer did not come is -E_UNSURE when it
 * may have changed something: never "failed". Where the other nodes are gateways to etcd,
 * marker.c then finds out, through any of them. Reads are simply tried again until
 * CONTROL_CALL_MS is over. A watch is a sequence of long polls, each from the
 * revision reached: a lost connection loses nothing. A poll that stays silent about a change which
 * another call has shown is taken as lost, and is sent again. */
#include <stdlib.h>

#include "base/rpc.h"
#include "base/record.h"
#include "control/guard.h"
#include "control/internal.h"
#include "storage/device/device.h"

enum { RETRY_MS = 100, WATCH_GRACE_MS = 5000, CLOSE_TICK_MS = 500, GATEWAY_GRACE_MS = 1000, WATCH_OVERDUE_MS = 1000 };
enum { WATCH_ABANDONED_MAX = 2 };   /* A poll that was not lost occupies the server until its wait ends. */

struct remote {
    struct control base;
    struct rpc    *rpc;
    uint32_t       node;
    control_chooser choose;       /* NULL: 'node' is the only one. */
    void          *choose_ctx;
    uint64_t       client, sequence;
    uint64_t       incarnation;   /* Of the server, as last heard; 0: not yet. */
    uint64_t       asked;         /* The incarnation whose status was read last, */
    bool           markers;       /* and whether it takes them. */
    struct marker_writer writer;
};

struct remote_watch {
    struct control_watch base;
    struct rpc_message  *reply;   /* Being delivered. */
    size_t               commit, change;
    bool                 unanswered;   /* The last poll. */
    uint64_t             expected;     /* The revision of a change under its prefix, known from another call. */
    int64_t              expected_by;  /* Counts while the position is below 'expected'. */
    uint32_t             abandoned;    /* Overdue polls since the last change was delivered. */
};

/* --- Calls. --- */

static bool transient(int rc)
{
    return rc == -ETIMEDOUT || rc == -E_CLOSED || rc == -E_UNAVAILABLE || rc == -E_OVERLOAD || rc == -ECONNRESET;
}

static void choose_node(struct remote *r, bool failed)
{
    uint32_t node = r->choose ? r->choose(r->choose_ctx, r->node, failed) : r->node;

    if (node != r->node)
        r->incarnation = 0;
    r->node = node;
}

static void note_incarnation(struct remote *r, const struct rpc_message *reply)
{
    const uint64_t *incarnation = reply && reply->head ? record_field(reply->head, "incarnation", NULL) : NULL;

    if (incarnation)
        r->incarnation = *incarnation;
}

/* Tells the watches of 'key' that the store has a change for them. */
static void expect_change(struct remote *r, struct slice key, uint64_t revision)
{
    for (struct control_watch *watch = r->base.watches; watch; watch = watch->next) {
        struct remote_watch *w = (struct remote_watch *)watch;

        if (revision <= watch->position || revision <= w->expected || !slice_starts(key, watch->prefix))
            continue;
        if (w->expected <= watch->position)
            w->expected_by = env_now(r->base.env) + WATCH_OVERDUE_MS * NS_PER_MS;
        w->expected = revision;
    }
}

/* A deletion may have found no key, and then no change follows. */
static void expect_puts(struct remote *r, const struct control_op *ops, uint32_t count, uint64_t revision)
{
    for (uint32_t i = 0; i < count; i++)
        if (ops[i].kind == CONTROL_PUT)
            expect_change(r, ops[i].key, revision);
}

static bool is_overdue(const struct remote *r, const struct remote_watch *w)
{
    return w->expected > w->base.position && env_now(r->base.env) >= w->expected_by && w->abandoned < WATCH_ABANDONED_MAX;
}

/* One call. The reply, if there is one, is the caller's to unref, also with an error. '*ret_sent': it may have run.
 * 'polling' is the watch whose long poll this is, or NULL. */
WAITS static int call(struct remote *r, int method, struct rpc_message *message, int64_t deadline,
                      struct remote_watch *polling, struct rpc_message **ret_reply, bool *ret_sent)
{
    struct rpc_fan          fan;
    const struct rpc_reply *reply;

    *ret_reply = NULL;
    *ret_sent = true;
    if (method != CONTROL_METHOD_TXN)   /* That is meant for the incarnation of the node chosen before. */
        choose_node(r, false);
    uint32_t node = r->node;
    bool     may_leave = method != CONTROL_METHOD_TXN || ((const Rs__ControlTxnRequest *)message->head)->marker;
    rpc_fan_open(&fan, r->rpc, deadline);
    rpc_fan_send(&fan, 0, r->node, (uint16_t)(METHOD_CONTROL_FIRST + method), 0, message);
    int rc;
    do {
        /* A long poll must not hold up a store that is being closed. */
        int64_t tick = env_now(r->base.env) + CLOSE_TICK_MS * NS_PER_MS;
        rc = rpc_fan_next(&fan, tick < deadline ? tick : deadline, &reply);
        /* Nor wait for a node that has lost power while others serve. */
        if (rc == -ETIMEDOUT && may_leave && r->choose && r->choose(r->choose_ctx, node, false) != node)
            break;
        if (rc == -ETIMEDOUT && polling && is_overdue(r, polling)) {
            polling->abandoned++;
            rpc_fan_close(&fan);
            return rc;   /* The node has answered another call, so it is kept. */
        }
    } while (rc == -ETIMEDOUT && !r->base.closing && env_now(r->base.env) < deadline);
    if (rc == -ETIMEDOUT && r->base.closing)
        rc = -E_CLOSED;
    if (rc == 0) {
        rc = reply->code == -ECANCELED && !task_cancelled() ? -E_CLOSED : reply->code;   /* The server is stopping, not this task. */
        *ret_sent = reply->sent;
        if (reply->message)
            *ret_reply = rpc_message_ref(reply->message);
    }
    rpc_fan_close(&fan);
    if (node == r->node && rc == 0)
        note_incarnation(r, *ret_reply);
    if (node == r->node && transient(rc) && rc != -E_OVERLOAD)
        choose_node(r, true);
    return rc;
}

/* Repeats a call that changes nothing until it is answered or time is up. */
WAITS static int call_again(struct remote *r, int method, struct rpc_message *message, struct rpc_message **ret_reply)
{
    int64_t deadline = env_now(r->base.env) + CONTROL_CALL_MS * NS_PER_MS;

    for (;;) {
        bool    sent;
        int64_t now = env_now(r->base.env), one = now + CONTROL_CALL_MS * NS_PER_MS / 4;
        int     rc = call(r, method, message, one < deadline ? one : deadline, NULL, ret_reply, &sent);
        if (!transient(rc))
            return rc;
        rpc_message_unref(*ret_reply);
        *ret_reply = NULL;
        if (r->base.closing)
            return -E_CLOSED;
        now = env_now(r->base.env);
        if (now + RETRY_MS * NS_PER_MS >= deadline)
            return -E_UNAVAILABLE;
        rc = task_sleep(RETRY_MS * NS_PER_MS);
        if (rc)
            return rc;
    }
}

#define MESSAGE(name, type, TYPE)                                                                  \
    struct rpc_message *name = rpc_message_new();                                                  \
    type *name##_head = name ? arena_new(&name->arena, type) : NULL;                               \
    if (name##_head == NULL) {                                                                     \
        rpc_message_unref(name);                                                                   \
        return -ENOMEM;                                                                            \
    }                                                                                              \
    *name##_head = (type)TYPE;                                                                     \
    name->head = &name##_head->base

/* The caller's bytes may go while the frame waits for its turn: they are copied. */
static bool set_bytes(struct rpc_message *message, ProtobufCBinaryData *ret, struct slice bytes)
{
    struct slice copy = arena_dup(&message->arena, bytes);

    *ret = pb_data(copy);
    return copy.data != NULL;
}

/* --- Reading. --- */

static int copy_entry(struct arena *arena, const Rs__ControlEntry *from, struct control_entry *ret)
{
    ret->key = arena_dup(arena, record_of_bin(from->key));
    ret->value = arena_dup(arena, record_of_bin(from->value));
    ret->create_revision = from->create_revision;
    ret->mod_revision = from->mod_revision;
    ret->version = from->version;
    ret->lease = from->lease;
    return ret->key.data && ret->value.data ? 0 : -ENOMEM;
}

WAITS static int remote_get(struct control *control, struct slice key, struct arena *arena,
                            struct control_entry *ret_entry)
{
    struct remote      *r = (struct remote *)control;
    struct rpc_message *reply = NULL;
    MESSAGE(rq, Rs__ControlRangeRequest, RS__CONTROL_RANGE_REQUEST__INIT);

    rq_head->single = true;
    int rc = set_bytes(rq, &rq_head->from, key) ? call_again(r, CONTROL_METHOD_RANGE, rq, &reply) : -ENOMEM;
    rpc_message_unref(rq);
    if (rc == 0) {
        const Rs__ControlRangeReply *head = (const Rs__ControlRangeReply *)reply->head;
        struct control_entry         entry;
        rc = head->n_entries == 1 ? copy_entry(arena, head->entries[0], &entry) : -E_CORRUPT;
        if (rc == 0) {
            *ret_entry = entry;
            expect_change(r, key, entry.mod_revision);
        }
    }
    rpc_message_unref(reply);
    return rc;
}

WAITS static int remote_range(struct control *control, struct slice from, struct slice to, uint32_t limit,
                              size_t bytes_max, struct arena *arena, struct control_entry **ret_entries,
                              uint32_t *ret_count, bool *ret_more, uint64_t *ret_revision)
{
    struct remote      *r = (struct remote *)control;
    struct rpc_message *reply;
    MESSAGE(rq, Rs__ControlRangeRequest, RS__CONTROL_RANGE_REQUEST__INIT);

    (void)bytes_max;   /* The server answers at most CONTROL_RANGE_BYTES_MAX. */
    rq_head->limit = limit;
    if (!set_bytes(rq, &rq_head->from, from) || !set_bytes(rq, &rq_head->to, to)) {
        rpc_message_unref(rq);
        return -ENOMEM;
    }
    int rc = call_again(r, CONTROL_METHOD_RANGE, rq, &reply);
    rpc_message_unref(rq);
    if (rc) {
        rpc_message_unref(reply);
        return rc;
    }
    const Rs__ControlRangeReply *head = (const Rs__ControlRangeReply *)reply->head;
    struct control_entry        *entries = arena_array(arena, struct control_entry, head->n_entries + 1);
    rc = entries == NULL ? -ENOMEM : head->n_entries > limit ? -E_CORRUPT : 0;
    for (size_t i = 0; i < head->n_entries && rc == 0; i++)
        rc = copy_entry(arena, head->entries[i], &entries[i]);
    if (rc == 0) {
        *ret_entries = entries;
        *ret_count = (uint32_t)head->n_entries;
        *ret_more = head->more;
        *ret_revision = head->revision;
    }
    rpc_message_unref(reply);
    return rc;
}

/* --- Changing. --- */

WAITS static int learn_incarnation(struct remote *r)
{
    struct rpc_message *reply = NULL, *rq = rpc_message_new();

    if (rq == NULL)
        return -ENOMEM;
    int rc = call_again(r, CONTROL_METHOD_STATUS, rq, &reply);
    if (rc == 0 && reply && reply->head) {
        r->asked = ((const Rs__ControlStatusReply *)reply->head)->incarnation;
        r->markers = ((const Rs__ControlStatusReply *)reply->head)->markers;
    }
    rpc_message_unref(rq);
    rpc_message_unref(reply);
    return rc;
}

static int write_txn(struct rpc_message *rq, Rs__ControlTxnRequest *head, const struct control_compare *compares,
                     uint32_t compare_count, const struct control_op *ops, uint32_t op_count)
{
    head->compares = arena_array(&rq->arena, Rs__ControlCompare *, compare_count + 1);
    head->ops = arena_array(&rq->arena, Rs__ControlOp *, op_count + 1);
    Rs__ControlCompare *c = arena_array(&rq->arena, Rs__ControlCompare, compare_count + 1);
    Rs__ControlOp      *o = arena_array(&rq->arena, Rs__ControlOp, op_count + 1);
    if (head->compares == NULL || head->ops == NULL || c == NULL || o == NULL)
        return -ENOMEM;
    for (uint32_t i = 0; i < compare_count; i++) {
        rs__control_compare__init(&c[i]);
        c[i].kind = compares[i].kind;
        c[i].revision = compares[i].revision;
        if (!set_bytes(rq, &c[i].key, compares[i].key) || !set_bytes(rq, &c[i].value, compares[i].value))
            return -ENOMEM;
        head->compares[head->n_compares++] = &c[i];
    }
    for (uint32_t i = 0; i < op_count; i++) {
        rs__control_op__init(&o[i]);
        o[i].kind = ops[i].kind;
        o[i].lease = ops[i].lease;
        if (!set_bytes(rq, &o[i].key, ops[i].key) || !set_bytes(rq, &o[i].value, ops[i].value))
            return -ENOMEM;
        head->ops[head->n_ops++] = &o[i];
    }
    return 0;
}

/* What a caller is told when there was no clear answer. */
static int change_outcome(int rc, bool sent)
{
    if (!transient(rc) && rc != -E_STALE && rc != -E_CORRUPT && rc != -ECANCELED)
        return rc;
    if (sent && rc != -E_OVERLOAD)
        return -E_UNSURE;
    return rc == -E_OVERLOAD ? rc : -E_UNAVAILABLE;
}

/* Where several nodes serve the store, one that never got the transaction is left for the next. */
WAITS static int send_txn(struct remote *r, struct rpc_message *rq, Rs__ControlTxnRequest *head, struct rpc_message **ret_reply)
{
    int64_t deadline = env_now(r->base.env) + CONTROL_CALL_MS * NS_PER_MS;
    bool    sent;

    for (;;) {
        choose_node(r, false);
        int rc = r->incarnation ? 0 : learn_incarnation(r);
        if (rc)
            return rc;
        head->client = r->client;
        head->sequence = ++r->sequence;
        head->incarnation = r->incarnation;
        rc = call(r, CONTROL_METHOD_TXN, rq, env_now(r->base.env) + CONTROL_CALL_MS * NS_PER_MS, NULL, ret_reply, &sent);
        if (rc == 0 && *ret_reply == NULL)
            rc = -E_CORRUPT;
        /* A restarted server refused it; but an earlier copy of the frame may have reached the run before. */
        if (rc == -E_STALE)
            r->incarnation = 0;
        if (sent || !r->choose || rc != -E_UNAVAILABLE || env_now(r->base.env) >= deadline || task_sleep(RETRY_MS * NS_PER_MS) != 0)
            return change_outcome(rc, sent);
        *ret_reply = rpc_message_unref(*ret_reply);
    }
}

WAITS static int remote_txn(struct control *control, const struct control_compare *compares, uint32_t compare_count,
                            const struct control_op *ops, uint32_t op_count, uint64_t *ret_revision,
                            uint32_t *ret_failed, bool *ret_changed)
{
    struct remote      *r = (struct remote *)control;
    struct rpc_message *reply = NULL;
    MESSAGE(rq, Rs__ControlTxnRequest, RS__CONTROL_TXN_REQUEST__INIT);

    (void)ret_changed;
    int rc = write_txn(rq, rq_head, compares, compare_count, ops, op_count);
    if (rc == 0)
        rc = send_txn(r, rq, rq_head, &reply);
    if (reply && reply->head) {
        const Rs__ControlTxnReply *head = (const Rs__ControlTxnReply *)reply->head;
        *ret_revision = head->revision;
        *ret_failed = head->failed;
        if (rc == 0)
            expect_puts(r, ops, op_count, head->revision);
    }
    rpc_message_unref(rq);
    rpc_message_unref(reply);
    return rc;
}

/* --- Changing with a marker. --- */

/* An embedded store takes no markers. With 0, r->asked is a gateway that does. */
WAITS static int find_marking_node(struct remote *r)
{
    choose_node(r, false);
    int rc = r->incarnation && r->incarnation == r->asked ? 0 : learn_incarnation(r);
    return rc == 0 && !r->markers ? -ENOTSUP : rc;
}

static int write_marker(struct rpc_message *rq, const struct marker *marker, uint32_t patience_ms, Rs__ControlMarker **ret)
{
    Rs__ControlMarker *m = arena_new(&rq->arena, Rs__ControlMarker);

    if (m == NULL)
        return -ENOMEM;
    rs__control_marker__init(m);
    m->writer = marker->writer;
    m->slot = marker->slot;
    m->lease = marker->lease;
    m->revision = marker->revision;
    m->patience_ms = patience_ms;
    *ret = m;
    return 0;
}

/* One try, with a little more time than the gateway has. With 0 the reply has a head. */
WAITS static int call_marked(struct remote *r, int method, struct rpc_message *rq, uint32_t patience_ms, struct rpc_message **ret_reply)
{
    bool sent;
    int  rc = call(r, method, rq, env_now(r->base.env) + (patience_ms + GATEWAY_GRACE_MS) * NS_PER_MS, NULL, ret_reply, &sent);

    if (rc == -E_STALE)
        r->incarnation = 0;
    if ((rc == 0 || rc == -E_CONDITION) && (*ret_reply == NULL || (*ret_reply)->head == NULL))
        rc = -E_CORRUPT;
    return change_outcome(rc, sent);
}

WAITS static int marker_lease(struct control *control, uint64_t *ret_lease)
{
    struct remote      *r = (struct remote *)control;
    struct rpc_message *reply = NULL;
    MESSAGE(rq, Rs__ControlMarkerRequest, RS__CONTROL_MARKER_REQUEST__INIT);

    int rc = find_marking_node(r);
    if (rc == 0)
        rc = call_marked(r, CONTROL_METHOD_MARKER, rq, MARKER_PATIENCE_MS, &reply);
    if (rc == 0)
        *ret_lease = ((const Rs__ControlMarkerReply *)reply->head)->lease;
    rpc_message_unref(rq);
    rpc_message_unref(reply);
    return rc == -E_UNSURE ? -E_UNAVAILABLE : rc;
}

WAITS static int marker_send(struct control *control, struct marker *marker, struct marked_txn *txn, uint32_t patience_ms)
{
    struct remote      *r = (struct remote *)control;
    struct rpc_message *reply = NULL;
    MESSAGE(rq, Rs__ControlTxnRequest, RS__CONTROL_TXN_REQUEST__INIT);

    int rc = write_txn(rq, rq_head, txn->compares, txn->compare_count, txn->ops, txn->op_count);
    if (rc == 0)
        rc = write_marker(rq, marker, patience_ms, &rq_head->marker);
    if (rc == 0)
        rc = find_marking_node(r);
    if (rc == 0) {
        rq_head->client = r->client;
        rq_head->sequence = ++r->sequence;
        rq_head->incarnation = r->asked;
        rc = call_marked(r, CONTROL_METHOD_TXN, rq, patience_ms, &reply);
    }
    const Rs__ControlTxnReply *head = reply ? (const Rs__ControlTxnReply *)reply->head : NULL;
    if (rc == 0) {
        txn->revision = head->revision;
        marker->revision = head->marker_revision;
        expect_puts(r, txn->ops, txn->op_count, head->revision);
    } else if (rc == -E_CONDITION) {
        txn->failed = head->failed;
    }
    rpc_message_unref(rq);
    rpc_message_unref(reply);
    return rc;
}

WAITS static int marker_settle(struct control *control, struct marker *marker, uint32_t patience_ms, bool *ret_applied)
{
    struct remote      *r = (struct remote *)control;
    struct rpc_message *reply = NULL;
    MESSAGE(rq, Rs__ControlMarkerRequest, RS__CONTROL_MARKER_REQUEST__INIT);

    int rc = write_marker(rq, marker, patience_ms, &rq_head->settle);
    if (rc == 0)
        rc = find_marking_node(r);
    if (rc == 0)
        rc = call_marked(r, CONTROL_METHOD_MARKER, rq, patience_ms, &reply);
    if (rc == 0) {
        marker->revision = ((const Rs__ControlMarkerReply *)reply->head)->revision;
        *ret_applied = ((const Rs__ControlMarkerReply *)reply->head)->applied;
    } else if (rc == -ENOTSUP || (rc == -E_UNSURE && reply)) {   /* Without markers, or cut off from the other members. */
        choose_node(r, true);
    }
    rpc_message_unref(rq);
    rpc_message_unref(reply);
    return rc;
}

static const struct marker_ops remote_marker_ops = { .lease = marker_lease, .send = marker_send, .settle = marker_settle };

/* --- Leases. --- */

/* Gateways may be asked twice: a lease that was granted twice expires unused, and a revoked one is gone either way. */
WAITS static int lease_call(struct remote *r, int method, uint32_t ttl_s, uint64_t *io_lease)
{
    struct rpc_message *reply = NULL;
    int64_t             deadline = env_now(r->base.env) + CONTROL_CALL_MS * NS_PER_MS;
    bool                sent, lost = false;
    MESSAGE(rq, Rs__ControlLeaseRequest, RS__CONTROL_LEASE_REQUEST__INIT);

    rq_head->ttl_s = ttl_s;
    rq_head->lease = *io_lease;
    int rc;
    do {
        rpc_message_unref(reply);
        rc = call(r, method, rq, deadline, NULL, &reply, &sent);
        lost |= sent && transient(rc);
    } while (r->choose && transient(rc) && !r->base.closing && env_now(r->base.env) + RETRY_MS * NS_PER_MS < deadline &&
             task_sleep(RETRY_MS * NS_PER_MS) == 0);
    if (rc == 0 && (reply == NULL || reply->head == NULL))
        rc = -E_CORRUPT;
    rc = change_outcome(rc, sent || lost);
    if (rc == 0)
        *io_lease = ((const Rs__ControlLeaseReply *)reply->head)->lease;
    rpc_message_unref(rq);
    rpc_message_unref(reply);
    return rc == -ENOENT && lost && method == CONTROL_METHOD_LEASE_REVOKE ? 0 : rc;
}

WAITS static int remote_lease_grant(struct control *control, uint32_t ttl_s, uint64_t *ret_lease)
{
    uint64_t lease = 0;
    int      rc = lease_call((struct remote *)control, CONTROL_METHOD_LEASE_GRANT, ttl_s, &lease);

    if (rc == 0)
        *ret_lease = lease;
    return rc;
}

WAITS static int remote_lease_keep(struct control *control, uint64_t lease)
{
    return lease_call((struct remote *)control, CONTROL_METHOD_LEASE_KEEP, 0, &lease);
}

WAITS static int remote_lease_revoke(struct control *control, uint64_t lease)
{
    return lease_call((struct remote *)control, CONTROL_METHOD_LEASE_REVOKE, 0, &lease);
}

/* --- Watching. --- */

static int remote_watch(struct control *control, struct slice prefix, uint64_t after, struct control_watch **ret)
{
    return watch_new(control, sizeof(struct remote_watch), prefix, after, ret);
}

static void remote_watch_free(struct control_watch *watch)
{
    rpc_message_unref(((struct remote_watch *)watch)->reply);
    watch_delete(watch);
}

/* Delivers the next change of the answer at hand; false when there is none. */
static bool deliver(struct remote_watch *w, struct control_change *ret)
{
    const Rs__ControlWatchReply *head = w->reply ? (const Rs__ControlWatchReply *)w->reply->head : NULL;

    while (head && w->commit < head->n_commits) {
        const Rs__ControlCommit *commit = head->commits[w->commit];
        if (w->change == commit->n_changes) {
            w->base.position = commit->revision;
            w->commit++;
            w->change = 0;
            continue;
        }
        const Rs__ControlChange *change = commit->changes[w->change++];
        *ret = (struct control_change) {
            .deleted = change->deleted,
            .last = w->change == commit->n_changes,
            .revision = commit->revision,
            .entry = { .key = record_of_bin(change->key), .value = record_of_bin(change->value),
                       .create_revision = change->create_revision, .mod_revision = commit->revision,
                       .version = change->version, .lease = change->lease },
        };
        w->abandoned = 0;
        expect_change((struct remote *)w->base.control, ret->entry.key, commit->revision);
        return true;
    }
    if (head && head->through > w->base.position)
        w->base.position = head->through;
    w->reply = rpc_message_unref(w->reply);
    return false;
}

WAITS static int poll_once(struct remote *r, struct remote_watch *w, int64_t deadline)
{
    int64_t  now = env_now(r->base.env), left = deadline - now;
    /* A long poll that is lost hides changes until it times out, so the link must first show that it works. */
    uint32_t wait_ms = w->unanswered ? 0 : CONTROL_WATCH_WAIT_MS;
    bool     sent;
    MESSAGE(rq, Rs__ControlWatchRequest, RS__CONTROL_WATCH_REQUEST__INIT);

    if (deadline != TASK_FOREVER && left < wait_ms * NS_PER_MS)
        wait_ms = left > 0 ? (uint32_t)(left / NS_PER_MS) : 0;
    w->expected_by = now + WATCH_OVERDUE_MS * NS_PER_MS;
    rq_head->after = w->base.position;
    rq_head->wait_ms = wait_ms;
    int rc = set_bytes(rq, &rq_head->prefix, w->base.prefix) ? 0 : -ENOMEM;
    if (rc == 0)
        rc = call(r, CONTROL_METHOD_WATCH, rq, now + (wait_ms + WATCH_GRACE_MS) * NS_PER_MS, wait_ms ? w : NULL,
                  &w->reply, &sent);
    rpc_message_unref(rq);
    w->commit = w->change = 0;
    w->unanswered = transient(rc);
    if (rc == 0 && (w->reply == NULL || w->reply->head == NULL))
        rc = -E_CORRUPT;
    if (rc)
        w->reply = rpc_message_unref(w->reply);
    return rc;
}

WAITS static int remote_watch_next(struct control_watch *watch, int64_t deadline, struct control_change *ret_change)
{
    struct remote_watch *w = (struct remote_watch *)watch;

    for (;;) {
        struct remote *r = (struct remote *)watch->control;
        if (r == NULL || r->base.closing)
            return -E_CLOSED;
        if (deliver(w, ret_change))
            return 0;
        int rc = poll_once(r, w, deadline);
        if (rc == 0 && deliver(w, ret_change))
            return 0;
        if (transient(rc)) {
            int64_t at = env_now(r->base.env) + RETRY_MS * NS_PER_MS;
            rc = task_sleep_until(at < deadline ? at : deadline);
        }
        if (rc)
            return rc;
        if (env_now(r->base.env) >= deadline)
            return -ETIMEDOUT;
    }
}

/* --- Opening and closing. --- */

WAITS static void remote_close(struct control *control)
{
    struct remote *r = (struct remote *)control;

    /* Calls in flight see it within CLOSE_TICK_MS. */
    r->base.closing = true;
    control_drain(control);
    for (struct control_watch *w = r->base.watches, *next; w; w = next) {
        next = w->next;
        w->control = NULL;
        w->prev = w->next = NULL;
    }
    free(r);
}

static const struct control_ops remote_ops = {
    .get = remote_get,
    .range = remote_range,
    .txn = remote_txn,
    .watch = remote_watch,
    .watch_next = remote_watch_next,
    .watch_free = remote_watch_free,
    .lease_grant = remote_lease_grant,
    .lease_keep = remote_lease_keep,
    .lease_revoke = remote_lease_revoke,
    .close = remote_close,
};

int control_open_remote(struct rpc *rpc, uint32_t node, struct control **ret_control, struct error *err)
{
    struct remote *r = calloc(1, sizeof *r);
    uint16_t       m = METHOD_CONTROL_FIRST;

    if (r == NULL)
        return error_set(err, -ENOMEM, "out of memory");
    r->base.ops = &remote_ops;
    r->base.env = rpc_env(rpc);
    r->rpc = rpc;
    r->node = node;
    r->client = env_random64(r->base.env);
    rpc_register(rpc, m + CONTROL_METHOD_STATUS, "control.status", NULL, &rs__control_status_reply__descriptor, NULL,
                 NULL);
    rpc_register(rpc, m + CONTROL_METHOD_RANGE, "control.range", &rs__control_range_request__descriptor,
                 &rs__control_range_reply__descriptor, NULL, NULL);
    rpc_register(rpc, m + CONTROL_METHOD_TXN, "control.txn", &rs__control_txn_request__descriptor,
                 &rs__control_txn_reply__descriptor, NULL, NULL);
    rpc_register(rpc, m + CONTROL_METHOD_LEASE_GRANT, "control.lease_grant", &rs__control_lease_request__descriptor,
                 &rs__control_lease_reply__descriptor, NULL, NULL);
    rpc_register(rpc, m + CONTROL_METHOD_LEASE_KEEP, "control.lease_keep", &rs__control_lease_request__descriptor,
                 &rs__control_lease_reply__descriptor, NULL, NULL);
    rpc_register(rpc, m + CONTROL_METHOD_LEASE_REVOKE, "control.lease_revoke",
                 &rs__control_lease_request__descriptor, &rs__control_lease_reply__descriptor, NULL, NULL);
    rpc_register(rpc, m + CONTROL_METHOD_WATCH, "control.watch", &rs__control_watch_request__descriptor,
                 &rs__control_watch_reply__descriptor, NULL, NULL);
    rpc_register(rpc, m + CONTROL_METHOD_MARKER, "control.marker", &rs__control_marker_request__descriptor,
                 &rs__control_marker_reply__descriptor, NULL, NULL);
    *ret_control = &r->base;
    return 0;
}

void control_set_chooser(struct control *control, control_chooser choose, void *ctx)
{
    struct remote *r = (struct remote *)control;

    r->writer.ops = &remote_marker_ops;
    r->base.writer = &r->writer;
    r->choose = choose;
    r->choose_ctx = ctx;
}
