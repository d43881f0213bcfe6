/* Keeps this host's gate open while it can renew its lease, or its witnesses vouch for it. See lease.h.
 *
 * Invariant: the gate closes no later than any terms that may be in the store say. So it is tightened before
 * stricter terms are written, and loosened only after looser ones are known to be committed. */
#include "compute/server/life/lease.h"

#include <assert.h>
#include <stdlib.h>

#include "base/log.h"
#include "compute/network/agent/gate.h"
#include "storage/device/device.h"

enum {
    WRITE_MS = 4000, /* Then the witnesses are asked, and the write is begun anew. */
    ASK_MS = 2000,
    CATCH_UP_MS = 10000,
    FORBIDDEN_PAUSE_S =
        60,           /* A control node of release 0.2 refuses the leases of hosts that are no proxies. */
    STARTING_S = 120, /* A node that cannot start its hypervisor renews for so long. */
    GATE_TRIES = 3,
};
static_assert(GATE_LATE_MS < LEASE_MARGIN_S * 1000, "a gate must be closed when its lease counts as expired");

struct terms {
    uint32_t witness[LEASE_WITNESSES_MAX];
    size_t count; /* 0: this host does not fence itself. */
    bool stopped;
};

struct lease {
    struct nova *nova;
    struct task_group task;
    struct terms stored, proposed; /* The store has one of the two. */
    int64_t extended_at;           /* When the last successful write or plea began. */
    bool written;                  /* By this process, so no write of an earlier one can still land. */
    bool serving;                  /* The hypervisor has started. */
    uint64_t clean_revision;       /* Of its lease when it last dropped what it had lost. */
    bool gateless;                 /* The gate is known to be removed. */
    bool failing;
    struct event write_ended;
    int write_rc;
};

static bool is_forced_down(const struct mirror *mirror, const char *host)
{
    const struct mirror_record *record = mirror_get(mirror, SERVER_HOST, host);

    return record && SERVER_HOST_OF(record)->forced_down;
}

static const struct mirror_record *own_lease(const struct lease *l)
{
    return mirror_get(&l->nova->rest.mirror, HOST_LEASE, l->nova->host.name);
}

static bool has_node(const uint32_t *nodes, size_t count, uint32_t node)
{
    for (size_t i = 0; i < count; i++)
        if (nodes[i] == node)
            return true;
    return false;
}

/* --- As a witness. --- */

static int vouch(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    struct nova *nova = ctx;
    const Rs__NovaPlea *plea = (const Rs__NovaPlea *)request->message->head;

    (void)reply;
    if (!nova || !plea || !nova->life->lease->written)
        return -E_UNAVAILABLE;
    const struct mirror_record *record = host_lease(&nova->rest.mirror, plea->host);
    struct sighting *seen = liveness_of(nova, plea->host);
    if (!record || !seen || LEASE_OF(record)->node != request->from)
        return error_set(err, -ENOENT, "that node has no such lease");
    if (seen->expired || seen->forced_down || LEASE_OF(record)->fenced)
        return error_set(err, -E_FENCED, "its lease has expired");
    int64_t until = env_now(nova->options.env) + (plea->stopped ? LEASE_STOPPED_S : LEASE_S) * NS_PER_S;
    if (until > seen->promised)
        seen->promised = until;
    return 0;
}

static void vouch_as(struct nova *nova, struct nova *ctx)
{
    if (nova->options.rpc)
        rpc_register(nova->options.rpc, METHOD_HOST_VOUCH, "host-vouch", &rs__nova_plea__descriptor, NULL,
                     vouch, ctx);
}

static size_t list_expired(const struct nova *nova, uint64_t out[LEASE_EXPIRED_MAX])
{
    size_t count = 0;

    for (const struct sighting *seen = nova->life->sightings; seen && count < LEASE_EXPIRED_MAX;
         seen = seen->next) {
        const struct mirror_record *r = seen->expired ? host_lease(&nova->rest.mirror, seen->name) : NULL;
        if (r && !LEASE_OF(r)->fenced &&
            has_node(LEASE_OF(r)->witnesses, LEASE_OF(r)->n_witnesses, nova->options.env->node_id))
            out[count++] = seen->lease_revision;
    }
    return count;
}

/* --- Its own lease. --- */

/* The live hosts that follow this one, which spreads the duty. */
static struct terms choose_terms(const struct lease *l)
{
    const struct mirror *mirror = &l->nova->rest.mirror;
    const struct mirror_record *own = own_lease(l), *r = own;
    struct terms terms = {0};

    if (is_forced_down(mirror, l->nova->host.name))
        return l->stored;
    while (own && terms.count < LEASE_WITNESSES_MAX) {
        r = r->after ? r->after : mirror->first[HOST_LEASE];
        if (r == own)
            break;
        const Rs__NovaLease *other = LEASE_OF(r);
        const struct sighting *seen = liveness_of(l->nova, other->host);
        if (!seen || seen->forced_down || other->fenced || other->stopped ||
            host_lease(mirror, other->host) != r)
            continue;
        if (!liveness_is_overdue(l->nova, other->host))
            terms.witness[terms.count++] = other->node;
    }
    return terms.count < LEASE_WITNESSES_MIN ? (struct terms){0} : terms;
}

static bool was_fenced(const struct lease *l)
{
    const struct mirror_record *record = own_lease(l);

    return record ? LEASE_OF(record)->fenced : l->stored.count > 0; /* Or deleted with its host. */
}

static uint64_t own_revision(const struct lease *l)
{
    return own_lease(l) ? own_lease(l)->mod_revision : UINT64_MAX;
}

/* May it have guests or routers that run elsewhere? Each evacuation gives the lease a new revision. A control node
 * of release 0.2 hides its contents. */
static bool is_stale(const struct lease *l)
{
    bool hidden = own_lease(l) && !LEASE_OF(own_lease(l))->host[0];

    return (hidden || was_fenced(l)) && own_revision(l) != l->clean_revision;
}

WAITS static void write_task(void *arg)
{
    struct lease *l = arg;
    struct nova *nova = l->nova;
    Rs__NovaLease lease = RS__NOVA_LEASE__INIT;
    uint64_t expired[LEASE_EXPIRED_MAX];
    struct arena arena;
    struct txn txn;

    lease.host = (char *)nova->host.name;
    lease.node = nova->options.env->node_id;
    lease.witnesses = l->proposed.witness;
    lease.n_witnesses = l->proposed.count;
    lease.stopped = l->proposed.stopped;
    lease.expired = expired;
    lease.n_expired = list_expired(nova, expired);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    txn_begin(&txn, &nova->rest.mirror, &arena);
    txn_set(&txn, HOST_LEASE, lease.host, &lease.base);
    l->write_rc = is_stale(l) ? -E_FENCED : txn_commit(&txn);
    arena_done(&arena);
    event_set(&l->write_ended);
}

WAITS static int write_lease(struct lease *l)
{
    struct env *env = l->nova->options.env;
    struct task_group group;

    event_clear(&l->write_ended);
    task_group_init(&group, env->sched);
    int rc = task_spawn(env->sched, &group, "host.lease_write", write_task, l);
    if (rc == 0)
        rc = event_wait(&l->write_ended, env_now(env) + WRITE_MS * NS_PER_MS);
    task_group_close(&group);
    if (rc || l->write_rc)
        return rc ? rc : l->write_rc;
    l->stored = l->proposed;
    l->written = true;
    return 0;
}

WAITS static int set_gate(struct lease *l, int64_t until)
{
    struct error err = {0};
    int rc = -ETIMEDOUT;

    if (until == TASK_FOREVER && l->gateless)
        return 0;
    for (int tries = 0; rc == -ETIMEDOUT && tries < GATE_TRIES; tries++)
        rc = network_gate_set(l->nova->host.network, until, &err);
    l->gateless = rc == 0 && until == TASK_FOREVER;
    l->nova->life->gated = rc == 0 && until != TASK_FOREVER;
    if (rc && !task_cancelled())
        log_warn("host.gate_failed", "error=%s why=\"%s\"", error_name(rc), err.text);
    return rc;
}

/* A host that cannot do this stays fenced. */
WAITS static int clean_up(struct lease *l)
{
    uint64_t revision = own_revision(l);
    struct error err = {0};

    if (!l->serving)
        return -EAGAIN;
    int rc =
        network_gate_catch_up(l->nova->host.network, env_now(l->nova->options.env) + CATCH_UP_MS * NS_PER_MS);
    if (rc == 0)
        rc = life_drop_stale_guests(l->nova, &err);
    if (rc == 0)
        l->clean_revision = revision;
    return rc;
}

WAITS static int renew(struct lease *l)
{
    bool fenced = was_fenced(l);

    if (fenced) { /* The gate is open only if the kernel's clock stood still. */
        set_gate(l, 0);
        l->clean_revision = 0; /* Deletions leave the revision as it is. */
    }
    int rc = is_stale(l) ? clean_up(l) : 0;
    int64_t began = env_now(l->nova->options.env);
    if (rc == 0)
        rc = write_lease(l);
    if (rc)
        return rc;
    if (fenced)
        log_info("host.unfenced", "host=%s", l->nova->host.name);
    l->extended_at = began;
    struct terms next = choose_terms(l);
    next.stopped = l->stored.stopped && !l->serving; /* The start may yet be interrupted. */
    int64_t until = began + (next.stopped ? LEASE_STOPPED_S : LEASE_S) * NS_PER_S;
    rc = set_gate(l, l->stored.count || next.count ? until : TASK_FOREVER);
    l->proposed = rc ? (struct terms){0} : next;
    if (rc && !l->stored.count) /* Nobody relies on the old deadline any more. */
        set_gate(l, TASK_FOREVER);
    return 0;
}

WAITS static bool is_vouched_for(struct lease *l, const struct terms *terms, bool stopped)
{
    struct nova *nova = l->nova;
    Rs__NovaPlea plea = RS__NOVA_PLEA__INIT;
    struct rpc_message *message = nova->options.rpc ? rpc_message_new() : NULL;
    size_t missing = lease_quorum(terms->count);
    const struct rpc_reply *reply;
    struct rpc_fan fan;

    if (!message)
        return false;
    plea.host = (char *)nova->host.name;
    plea.stopped = stopped;
    message->head = record_copy(&message->arena, &plea.base);
    rpc_fan_open(&fan, nova->options.rpc, env_now(nova->options.env) + ASK_MS * NS_PER_MS);
    for (uint32_t i = 0; message->head && i < terms->count; i++)
        rpc_fan_send(&fan, i, terms->witness[i], METHOD_HOST_VOUCH, 0, message);
    while (missing && rpc_fan_next(&fan, TASK_FOREVER, &reply) == 0)
        missing -= reply->code == 0;
    rpc_fan_close(&fan);
    rpc_message_unref(message);
    return missing == 0;
}

WAITS static void plead(struct lease *l, bool stopped)
{
    int64_t began = env_now(l->nova->options.env);

    if (was_fenced(l) || !(l->stored.count || l->proposed.count))
        return;
    if (is_vouched_for(l, &l->stored, stopped) && is_vouched_for(l, &l->proposed, stopped) &&
        set_gate(l, began + (stopped ? LEASE_STOPPED_S : LEASE_S) * NS_PER_S) == 0)
        l->extended_at = began;
}

static bool is_old(const struct lease *l)
{
    return env_now(l->nova->options.env) - l->extended_at >= LEASE_RENEW_S * NS_PER_S;
}

static bool may_renew(const struct lease *l)
{
    if (l->stored.count && is_forced_down(&l->nova->rest.mirror, l->nova->host.name))
        return false;
    return l->serving || (l->stored.count && !was_fenced(l) &&
                          env_now(l->nova->options.env) - l->nova->life->started_at < STARTING_S * NS_PER_S);
}

static bool is_due(const struct lease *l)
{
    const struct mirror *mirror = &l->nova->rest.mirror;
    const struct mirror_record *own = own_lease(l);
    uint64_t expired[LEASE_EXPIRED_MAX];

    if (!own && !l->written && mirror_count_by(mirror, SERVER_HOST, NULL, NULL) <= LEASE_WITNESSES_MIN)
        return false;
    if (!may_renew(l))
        return false;
    return !own || is_old(l) || l->failing || was_fenced(l) || l->stored.count != l->proposed.count ||
           (l->stored.stopped && l->serving) || list_expired(l->nova, expired) > LEASE_OF(own)->n_expired;
}

WAITS static void keep(void *arg)
{
    struct lease *l = arg;

    while (task_sleep(LEASE_TICK_MS * NS_PER_MS) == 0) {
        int rc = is_due(l) ? renew(l) : 0;
        if (task_cancelled())
            return;
        if (rc && !l->failing)
            log_info("host.lease_late", "error=%s", error_name(rc));
        l->failing = rc != 0;
        if (rc && is_old(l))
            plead(l, false);
        if (rc == -E_FORBIDDEN && !l->written)
            task_sleep(FORBIDDEN_PAUSE_S * NS_PER_S);
    }
}

static bool gate_is_closed(void *nova, const char *host)
{
    return host_is_fenced(&((struct nova *)nova)->rest.mirror, host);
}

int lease_start(struct nova *nova, struct error *err)
{
    struct lease *l = calloc(1, sizeof *l);
    int rc = 0;

    if (!l)
        return -ENOMEM;
    l->nova = nova;
    nova->life->lease = l;
    task_group_init(&l->task, nova->options.env->sched);
    vouch_as(nova, nova);
    network_gate_watch(nova->host.network, gate_is_closed, nova);
    const struct mirror_record *own = own_lease(l);
    for (size_t i = 0; own && i < LEASE_OF(own)->n_witnesses && i < LEASE_WITNESSES_MAX; i++)
        l->stored.witness[l->stored.count++] = LEASE_OF(own)->witnesses[i];
    l->stored.stopped = own && LEASE_OF(own)->stopped;
    l->proposed = l->stored;
    if (l->stored.count && may_renew(l))
        rc = renew(l);
    else if (l->stored.count &&
             (!nova->life->gated || was_fenced(l))) /* After a boot there is no gate yet. */
        rc = set_gate(l, 0);
    else if (!own) /* One may be left from before the host was deleted. */
        set_gate(l, TASK_FOREVER);
    if (rc)
        return error_set(err, -E_UNAVAILABLE, "cannot renew this host's lease: %s", error_text(rc));
    return task_spawn(nova->options.env->sched, &l->task, "host.lease", keep, l);
}

void lease_serve(struct nova *nova)
{
    nova->life->lease->serving = true;
}

/* Guests stay connected until the next process is there. */
WAITS static void extend_for_stop(struct lease *l)
{
    int64_t began = env_now(l->nova->options.env);

    l->proposed.stopped = true;
    int rc = write_lease(l);
    if (rc == -E_CONDITION && !was_fenced(l)) /* The renewal that was just cancelled has landed. */
        rc = write_lease(l);
    if (rc)
        plead(l, true);
    else
        set_gate(l, l->stored.count ? began + LEASE_STOPPED_S * NS_PER_S : TASK_FOREVER);
}

void lease_stop(struct nova *nova)
{
    struct lease *l = nova->life->lease;

    if (!l)
        return;
    task_group_close(&l->task);
    if (l->written && l->serving && !was_fenced(l) && !is_forced_down(&nova->rest.mirror, nova->host.name))
        extend_for_stop(l);
    vouch_as(nova, NULL);
    nova->life->lease = NULL;
    free(l);
}
