/* control/service.c - serves a store to other nodes: the embedded one, or etcd to nodes that may not ask it themselves.
 *
 * A network may deliver a request twice, late, or after this process restarted.
 * Reads and lease calls bear that. A transaction carries its client's identity
 * and number, and is run once; and the incarnation of the server it was meant
 * for, so that a duplicate which outlived a restart is refused. */
#include <stdlib.h>
#include <xxhash.h>

#include "base/counter.h"
#include "base/rpc.h"
#include "control/guard.h"
#include "control/internal.h"
#include "storage/device/device.h"

COUNTER(control_txn_duplicates, "Duplicated control transactions that were not run again.");

enum {
    /* How many transactions are remembered. A duplicate older than all of them would run again: at 4000
     * transactions a second that is 16 s late, past the deadline of any call. */
    SEEN_MAX = 65536,
    SEEN_BUCKETS = 16384,         /* A power of two. */
    PARKED_MAX = CONTROL_WATCHES_MAX / 4,
    PARKED_MS = 5000,
    WRITERS_MAX = 16384           /* Of all nodes. */
};

/* A transaction that ran, or runs. */
struct seen {
    struct seen *next;            /* In its bucket. */
    uint64_t     client, sequence;
    bool         ended;
    int          code;
    uint64_t     revision, marker_revision;
    uint32_t     failed;
    struct event done;
    uint32_t     waiters;
};

/* A watch of etcd that is behind has a connection. Between two long polls it waits here for the next one. */
struct parked {
    struct control_watch *watch;
    uint32_t              node;
    int64_t               since;
};

/* A name under which a node sets markers. */
struct writer {
    uint64_t name;
    int64_t  since;
    uint32_t node;
};

struct control_service {
    struct control  *control;
    const struct control_guard *guard;  /* NULL: everybody may do everything. */
    uint64_t         incarnation;
    bool             embedded;
    struct parked    parked[PARKED_MAX];
    uint32_t         parked_count;
    struct seen     *bucket[SEEN_BUCKETS];
    struct seen     *ring[SEEN_MAX];    /* In order of arrival. */
    uint64_t         arrived, forgotten;
    struct writer    writer[WRITERS_MAX];   /* A ring, in order of arrival. */
    uint64_t         writers;
};

static struct seen **bucket(struct control_service *service, uint64_t client, uint64_t sequence)
{
    uint64_t key[2] = { client, sequence };
    return &service->bucket[XXH3_64bits(key, sizeof key) & (SEEN_BUCKETS - 1)];
}

/* Makes room; -E_OVERLOAD when even the oldest is still running. */
static int forget_oldest(struct control_service *service)
{
    struct seen  *old = service->ring[service->forgotten % SEEN_MAX];
    struct seen **at = bucket(service, old->client, old->sequence);

    if (!old->ended || old->waiters)
        return -E_OVERLOAD;
    while (*at != old)
        at = &(*at)->next;
    *at = old->next;
    free(old);
    service->forgotten++;
    return 0;
}

static struct seen *find_seen(struct control_service *service, uint64_t client, uint64_t sequence)
{
    struct seen *s = *bucket(service, client, sequence);

    while (s && (s->client != client || s->sequence != sequence))
        s = s->next;
    return s;
}

static int add_seen(struct control_service *service, uint64_t client, uint64_t sequence, struct seen **ret)
{
    if (service->arrived - service->forgotten == SEEN_MAX) {
        int rc = forget_oldest(service);
        if (rc)
            return rc;
    }
    struct seen *s = calloc(1, sizeof *s);
    if (s == NULL)
        return -ENOMEM;
    struct seen **at = bucket(service, client, sequence);
    s->client = client;
    s->sequence = sequence;
    s->next = *at;
    *at = s;
    service->ring[service->arrived++ % SEEN_MAX] = s;
    *ret = s;
    return 0;
}

struct control_service *control_service_free(struct control_service *service)
{
    if (service) {
        for (; service->forgotten < service->arrived; service->forgotten++)
            free(service->ring[service->forgotten % SEEN_MAX]);
        for (uint32_t i = 0; i < service->parked_count; i++)
            control_watch_free(service->parked[i].watch);
        free(service);
    }
    return NULL;
}

/* --- Watches between polls. --- */

/* Also lets go of those that nobody came back for. NULL: there is none. */
static struct control_watch *unpark(struct control_service *service, uint32_t node, struct slice prefix, uint64_t after)
{
    int64_t               stale = env_now(service->control->env) - PARKED_MS * NS_PER_MS;
    struct control_watch *found = NULL;
    uint32_t              kept = 0;

    for (uint32_t i = 0; i < service->parked_count; i++) {
        struct parked p = service->parked[i];

        if (!found && p.node == node && p.watch->position == after && slice_equal(p.watch->prefix, prefix))
            found = p.watch;
        else if (p.since < stale)
            control_watch_free(p.watch);
        else
            service->parked[kept++] = p;
    }
    service->parked_count = kept;
    return found;
}

static void park(struct control_service *service, uint32_t node, struct control_watch *watch)
{
    if (service->embedded || service->parked_count == PARKED_MAX)
        control_watch_free(watch);
    else
        service->parked[service->parked_count++] = (struct parked) { watch, node, env_now(service->control->env) };
}

/* --- The guard. --- */

static int check_read(const struct control_service *service, const struct rpc_request *request, struct slice from, struct slice to,
                      struct error *err)
{
    return service->guard ? service->guard->may_read(service->guard->ctx, request, from, to, err) : 0;
}

static int check_prefix(const struct control_service *service, const struct rpc_request *request, struct slice prefix, struct arena *arena,
                        struct error *err)
{
    struct slice end;
    int          rc = control_prefix_end(arena, prefix, &end);

    return rc ? rc : check_read(service, request, prefix, end, err);
}

WAITS static int view(const struct control_service *service, const struct rpc_request *request, ProtobufCBinaryData key, ProtobufCBinaryData *io_value,
                struct arena *arena)
{
    struct slice value = record_of_bin(*io_value);
    int          rc = service->guard ? service->guard->view(service->guard->ctx, request, record_of_bin(key), &value, arena) : 0;

    *io_value = pb_data(value);
    return rc;
}

static uint64_t known_revision(const struct control_service *service)
{
    return service->embedded ? ((const struct embedded *)service->control)->revision : 0;
}

/* --- Handlers. Heads of replies live in the reply's arena. --- */

#define REPLY_HEAD(reply, type, TYPE)                                                              \
    ({                                                                                             \
        type *head_ = arena_new(&(reply)->arena, type);                                            \
        if (head_) {                                                                               \
            *head_ = (type)TYPE;                                                                   \
            (reply)->head = &head_->base;                                                          \
        }                                                                                          \
        head_;                                                                                     \
    })

WAITS static int on_status(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    struct control_service  *service = ctx;
    Rs__ControlStatusReply  *head = REPLY_HEAD(reply, Rs__ControlStatusReply, RS__CONTROL_STATUS_REPLY__INIT);

    (void)request;
    (void)err;
    if (head == NULL)
        return -ENOMEM;
    head->incarnation = service->incarnation;
    head->revision = known_revision(service);
    head->markers = !service->embedded;
    return 0;
}

WAITS static int on_range(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    struct control_service          *service = ctx;
    struct control                  *control = service->control;
    const Rs__ControlRangeRequest   *rq = (const Rs__ControlRangeRequest *)request->message->head;
    Rs__ControlRangeReply           *head = REPLY_HEAD(reply, Rs__ControlRangeReply, RS__CONTROL_RANGE_REPLY__INIT);
    struct control_entry            *entries, one;
    uint32_t                         count = 0;
    bool                             more = false;
    uint64_t                         revision = known_revision(service);
    int                              rc;

    if (head == NULL)
        return -ENOMEM;
    rc = rq->single ? check_prefix(service, request, record_of_bin(rq->from), &reply->arena, err)
                    : check_read(service, request, record_of_bin(rq->from), record_of_bin(rq->to), err);
    if (rc)
        return rc;
    if (rq->single) {
        rc = control_get(control, record_of_bin(rq->from), &reply->arena, &one);
        entries = &one;
        count = 1;
    } else {
        rc = control_range(control, record_of_bin(rq->from), record_of_bin(rq->to), rq->limit, &reply->arena,
                           &entries, &count, &more, &revision);
    }
    if (rc)
        return rc;
    head->incarnation = service->incarnation;
    head->more = more;
    head->revision = revision;
    rc = message_of_range(&reply->arena, head, entries, count);
    for (size_t i = 0; rc == 0 && i < head->n_entries; i++)
        rc = view(service, request, head->entries[i]->key, &head->entries[i]->value, &reply->arena);
    if (rc)
        head->n_entries = 0;
    return rc;
}

/* Translates what a peer sent; control_txn() checks it. Reads are of the request's message, which is lent. */
static int read_txn(const Rs__ControlTxnRequest *rq, struct arena *arena, struct control_compare **ret_compares,
                    struct control_op **ret_ops)
{
    if (rq->n_compares > CONTROL_TXN_COMPARES_MAX || rq->n_ops > CONTROL_TXN_OPS_MAX)
        return -E_LIMIT;
    struct control_compare *compares = arena_array(arena, struct control_compare, rq->n_compares + rq->n_ops + 1);
    struct control_op      *ops = arena_array(arena, struct control_op, rq->n_ops + 1);
    if (compares == NULL || ops == NULL)
        return -ENOMEM;
    for (size_t i = 0; i < rq->n_compares; i++) {
        const Rs__ControlCompare *c = rq->compares[i];
        if (c->kind > CONTROL_IF_VALUE)
            return -EINVAL;
        compares[i] = (struct control_compare) { .kind = c->kind, .key = record_of_bin(c->key),
                                                 .revision = c->revision, .value = record_of_bin(c->value) };
    }
    for (size_t i = 0; i < rq->n_ops; i++) {
        const Rs__ControlOp *op = rq->ops[i];
        if (op->kind > CONTROL_DELETE_PREFIX)
            return -EINVAL;
        ops[i] = (struct control_op) { .kind = op->kind, .key = record_of_bin(op->key),
                                       .value = record_of_bin(op->value), .lease = op->lease };
    }
    *ret_compares = compares;
    *ret_ops = ops;
    return 0;
}

/* Bounds the keys that one node can put into etcd. */
static int admit_writer(struct control_service *service, uint32_t node, uint64_t name)
{
    int64_t  now = env_now(service->control->env);
    uint32_t recent = 0, own = 0;

    for (; recent < service->writers && recent < WRITERS_MAX; recent++) {
        const struct writer *w = &service->writer[(service->writers - 1 - recent) % WRITERS_MAX];

        if (now - w->since >= MARKER_LEASE_S * NS_PER_S)
            break;
        if (w->node == node && w->name == name)
            return 0;
        own += w->node == node;
    }
    if (own >= MARKER_WRITERS_MAX || recent == WRITERS_MAX)
        return -E_OVERLOAD;
    service->writer[service->writers++ % WRITERS_MAX] = (struct writer) { .name = name, .since = now, .node = node };
    return 0;
}

/* A marker without a lease would stay for ever. */
static int read_marker(struct control_service *service, const struct rpc_request *request, const Rs__ControlMarker *m, struct marker *ret)
{
    if (service->embedded || m->lease == 0 || m->slot >= MARKER_SLOTS_MAX || m->patience_ms > CONTROL_CALL_MS)
        return -EINVAL;
    *ret = (struct marker) { .node = request->from, .slot = m->slot, .writer = m->writer, .lease = m->lease, .revision = m->revision };
    return admit_writer(service, request->from, m->writer);
}

/* With a marker of this node's, and not past the caller's deadline: it may have gone on to write the key through another gateway. */
WAITS static int run_unmarked(struct control *control, const struct rpc_request *request, struct marked_txn *txn)
{
    bool changed = false;
    int  rc = control_check_txn(txn->compares, txn->compare_count, txn->ops, txn->op_count);

    if (rc)
        return rc;
    txn->deadline = request->deadline;
    rc = control->writer && txn->op_count ? marker_commit(control, txn) : -ENOTSUP;
    if (rc != -ENOTSUP)
        return rc;
    return control->ops->txn(control, txn->compares, txn->compare_count, txn->ops, txn->op_count, &txn->revision, &txn->failed, &changed);
}

/* A caller that brings a marker looks a lost answer up itself, as this node may be what is lost. */
WAITS static int run_txn(struct control_service *service, const struct rpc_request *request, struct guarded_txn *txn, struct seen *s)
{
    const Rs__ControlMarker *m = ((const Rs__ControlTxnRequest *)request->message->head)->marker;
    struct marked_txn        marked = { txn->compares, txn->ops, txn->compare_count, txn->op_count, 0, 0, 0 };
    struct marker            marker = { 0 };

    if (!m) {
        int rc = run_unmarked(service->control, request, &marked);

        s->revision = rc == 0 ? marked.revision : 0;
        txn->failed = marked.failed;
        return rc;
    }
    int rc = txn->op_count ? read_marker(service, request, m, &marker) : -EINVAL;
    if (rc == 0)
        rc = control_check_txn(txn->compares, txn->compare_count, txn->ops, txn->op_count);   /* With the guard's compares. */
    if (rc == 0)
        rc = service->control->writer->ops->send(service->control, &marker, &marked, m->patience_ms);
    s->revision = marked.revision;
    s->marker_revision = marker.revision;
    txn->failed = marked.failed;
    return rc;
}

WAITS static int run_guarded(struct control_service *service, const struct rpc_request *request, struct guarded_txn *txn, struct arena *arena,
                             struct seen *s, struct error *err)
{
    uint32_t asked = txn->compare_count;
    int      rc = control_check_txn(txn->compares, asked, txn->ops, txn->op_count);

    if (rc == 0 && service->guard)
        rc = service->guard->may_write(service->guard->ctx, request, txn, arena, err);
    if (rc == 0)
        rc = run_txn(service, request, txn, s);
    return rc == -E_CONDITION && txn->failed >= asked ? -E_OVERLOAD : rc;   /* The guard's own compare: the caller may try again. */
}

/* Runs it, or waits for the run that its duplicate is. */
WAITS static int run_once(struct control_service *service, const struct rpc_request *request, struct arena *arena, struct seen **ret_seen,
                          struct error *err)
{
    const Rs__ControlTxnRequest *rq = (const Rs__ControlTxnRequest *)request->message->head;
    struct control_compare *compares;
    struct control_op      *ops;
    struct seen            *s = find_seen(service, rq->client, rq->sequence);
    int                     rc;

    if (s) {
        counter_inc(control_txn_duplicates);
        s->waiters++;
        rc = s->ended ? 0 : event_wait(&s->done, TASK_FOREVER);
        s->waiters--;
        *ret_seen = s;
        return rc ? -E_UNSURE : s->code;
    }
    rc = read_txn(rq, arena, &compares, &ops);
    if (rc == 0)
        rc = add_seen(service, rq->client, rq->sequence, &s);
    if (rc)
        return rc;
    struct guarded_txn txn = { compares, ops, (uint32_t)rq->n_compares, (uint32_t)rq->n_ops, 0 };
    s->code = run_guarded(service, request, &txn, arena, s, err);
    s->failed = txn.failed;
    s->ended = true;
    event_set(&s->done);
    *ret_seen = s;
    return s->code;
}

WAITS static int on_txn(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    struct control_service       *service = ctx;
    const Rs__ControlTxnRequest  *rq = (const Rs__ControlTxnRequest *)request->message->head;
    Rs__ControlTxnReply          *head = REPLY_HEAD(reply, Rs__ControlTxnReply, RS__CONTROL_TXN_REPLY__INIT);
    struct seen                  *s = NULL;

    if (head == NULL)
        return -ENOMEM;
    head->incarnation = service->incarnation;
    if (rq->incarnation != service->incarnation)
        return error_set(err, -E_STALE, "the control store restarted since the transaction was made");
    int rc = control_enter(service->control);   /* The table lives as long as the store. */
    if (rc)
        return rc;
    rc = run_once(service, request, &reply->arena, &s, err);
    if (s) {
        head->revision = s->revision;
        head->marker_revision = s->marker_revision;
        head->failed = s->failed;
    }
    control_leave(service->control);
    return rc;
}

WAITS static int on_marker(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    struct control_service   *service = ctx;
    struct control           *control = service->control;
    const Rs__ControlMarker  *m = ((const Rs__ControlMarkerRequest *)request->message->head)->settle;
    Rs__ControlMarkerReply   *head = REPLY_HEAD(reply, Rs__ControlMarkerReply, RS__CONTROL_MARKER_REPLY__INIT);
    struct marker             marker = { 0 };
    bool                      applied = false;

    (void)err;
    if (head == NULL)
        return -ENOMEM;
    int rc = m ? read_marker(service, request, m, &marker) : 0;
    if (rc == 0)
        rc = service->embedded ? -ENOTSUP : control_enter(control);
    if (rc)
        return rc;
    rc = m ? control->writer->ops->settle(control, &marker, m->patience_ms, &applied) : control->writer->ops->lease(control, &head->lease);
    control_leave(control);
    head->revision = marker.revision;
    head->applied = applied;
    return rc;
}

WAITS static int on_lease(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    struct control_service         *service = ctx;
    struct control                 *control = service->control;
    const Rs__ControlLeaseRequest  *rq = (const Rs__ControlLeaseRequest *)request->message->head;
    Rs__ControlLeaseReply          *head = REPLY_HEAD(reply, Rs__ControlLeaseReply, RS__CONTROL_LEASE_REPLY__INIT);

    (void)err;
    if (head == NULL)
        return -ENOMEM;
    head->lease = rq->lease;
    switch (request->method - METHOD_CONTROL_FIRST) {
    case CONTROL_METHOD_LEASE_GRANT: return control_lease_grant(control, rq->ttl_s, &head->lease);
    case CONTROL_METHOD_LEASE_KEEP: return control_lease_keep(control, rq->lease);
    case CONTROL_METHOD_LEASE_REVOKE: return control_lease_revoke(control, rq->lease);
    }
    return -ENOSYS;
}

WAITS static int on_watch(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    struct control_service         *service = ctx;
    struct control                 *control = service->control;
    const Rs__ControlWatchRequest  *rq = (const Rs__ControlWatchRequest *)request->message->head;
    Rs__ControlWatchReply          *head = REPLY_HEAD(reply, Rs__ControlWatchReply, RS__CONTROL_WATCH_REPLY__INIT);
    struct control_watch           *watch;
    uint32_t                        wait_ms = rq->wait_ms;

    if (head == NULL)
        return -ENOMEM;
    head->incarnation = service->incarnation;
    head->through = rq->after;
    if (wait_ms > CONTROL_WATCH_WAIT_MS)
        wait_ms = CONTROL_WATCH_WAIT_MS;
    int rc = check_prefix(service, request, record_of_bin(rq->prefix), &reply->arena, err);
    if (rc == 0)
        rc = control_enter(control);
    if (rc)
        return rc;
    watch = unpark(service, request->from, record_of_bin(rq->prefix), rq->after);
    if (!watch)
        rc = control_watch(control, record_of_bin(rq->prefix), rq->after, &watch);
    if (rc == 0)
        rc = message_of_watch(&reply->arena, head, watch, env_now(control->env) + wait_ms * NS_PER_MS);
    if (rc == 0)
        park(service, request->from, watch);
    else
        control_watch_free(watch);
    control_leave(control);
    for (size_t i = 0; rc == 0 && i < head->n_commits; i++)
        for (size_t k = 0; rc == 0 && k < head->commits[i]->n_changes; k++)
            rc = view(service, request, head->commits[i]->changes[k]->key, &head->commits[i]->changes[k]->value, &reply->arena);
    if (rc)
        head->n_commits = 0;
    return rc == -ECANCELED ? -E_CLOSED : rc;   /* A client ends its watch for good at -ECANCELED. */
}

static void serve(struct control *control, struct rpc *rpc, bool embedded, uint64_t incarnation)
{
    struct control_service *service = control->service ? control->service : calloc(1, sizeof *service);
    uint16_t                m = METHOD_CONTROL_FIRST;

    if (service == NULL)
        abort();   /* At start, before anything is served. */
    service->control = control;
    service->embedded = embedded;
    service->incarnation = incarnation;
    control->service = service;
    rpc_register(rpc, m + CONTROL_METHOD_STATUS, "control.status", NULL, &rs__control_status_reply__descriptor,
                 on_status, service);
    rpc_register(rpc, m + CONTROL_METHOD_RANGE, "control.range", &rs__control_range_request__descriptor,
                 &rs__control_range_reply__descriptor, on_range, service);
    rpc_register(rpc, m + CONTROL_METHOD_TXN, "control.txn", &rs__control_txn_request__descriptor,
                 &rs__control_txn_reply__descriptor, on_txn, service);
    rpc_register(rpc, m + CONTROL_METHOD_LEASE_GRANT, "control.lease_grant", &rs__control_lease_request__descriptor,
                 &rs__control_lease_reply__descriptor, on_lease, service);
    rpc_register(rpc, m + CONTROL_METHOD_LEASE_KEEP, "control.lease_keep", &rs__control_lease_request__descriptor,
                 &rs__control_lease_reply__descriptor, on_lease, service);
    rpc_register(rpc, m + CONTROL_METHOD_LEASE_REVOKE, "control.lease_revoke",
                 &rs__control_lease_request__descriptor, &rs__control_lease_reply__descriptor, on_lease, service);
    rpc_register(rpc, m + CONTROL_METHOD_WATCH, "control.watch", &rs__control_watch_request__descriptor,
                 &rs__control_watch_reply__descriptor, on_watch, service);
    rpc_register(rpc, m + CONTROL_METHOD_MARKER, "control.marker", &rs__control_marker_request__descriptor,
                 &rs__control_marker_reply__descriptor, on_marker, service);
}

void control_serve(struct control *control, struct rpc *rpc)
{
    serve(control, rpc, true, ((struct embedded *)control)->incarnation);
}

void control_serve_etcd(struct control *control, struct rpc *rpc)
{
    serve(control, rpc, false, env_random64(control->env) | 1);
}

void control_set_guard(struct control *control, const struct control_guard *guard)
{
    control->service->guard = guard;
}
