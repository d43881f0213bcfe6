/* Keeps this host's gate open while it can renew its lease, or its witnesses vouch for it. See lease.h.
 *
 * Invariant: the gate closes no later than any terms that may be in the store say. So it is tightened before
 * stricter terms are written, and loosened only after looser ones are known to be committed. */
#include <assert.h>
#include <stdlib.h>

#include "base/attention.h"
#include "base/log_event.h"
#include "base/mutant.h"
#include "compute/network/agent/gate.h"
#include "compute/server/life/lease_private.h"
#include "compute/server/life/relocate.h"
#include "compute/server/life/zones.h"

enum {
    WRITE_MS = 4000, /* Then the witnesses are asked, and the write is begun anew. */
    ASK_MS = 2000,
    CATCH_UP_MS = 10000,
    STARTING_S = 120, /* A node that cannot start its hypervisor renews for so long. */
    GATE_TRIES = 3,
    RENEWALS_AT_ONCE = 3, /* In one tick: new terms take two, and a start one more. */
    RELIEF_MS = 1500,
    RELIEF_LOOK_MS = 20,
};
static_assert(GATE_LATE_MS < LEASE_MARGIN_S * 1000, "a gate must be closed when its lease counts as expired");

static int64_t now_of(const struct lease *l)
{
    return env_now(l->options.env);
}

static bool is_forced_down(const struct lease *l)
{
    const struct mirror_record *record =
        l->nova ? mirror_get(&l->nova->rest.mirror, SERVER_HOST, l->nova->host.name) : NULL;

    return record && SERVER_HOST_OF(record)->forced_down;
}

/* With two rooms, the control store outlives either host. */
static size_t hosts_min(const struct lease *l)
{
    return rooms_exist(l->nova->options.rooms) ? ROOMS : LEASE_HOSTS_MIN;
}

/* The live hosts that follow this one, which spreads the duty. One is enough, or a second failure would strand servers.
 * None is in the room 'not_in', unless that is 0. */
static struct terms find_witnesses(const struct lease *l, uint32_t not_in)
{
    const struct mirror *mirror = &l->nova->rest.mirror;
    const struct mirror_record *own = lease_own(l), *r = own;
    struct terms terms = {0};
    size_t hosts = 1;

    while (own && terms.count < LEASE_WITNESSES_MAX) {
        r = r->after ? r->after : mirror->first[HOST_LEASE];
        if (r == own)
            break;
        const Rs__NovaLease *other = LEASE_OF(r);
        const struct sighting *seen = liveness_of(l->nova, other->host);
        if (host_lease(mirror, other->host) != r)
            continue;
        hosts++;
        if (not_in && room_of_host(l->nova, other->host) == not_in)
            continue;
        if (seen && !seen->forced_down && !other->fenced && !other->stopped &&
            !liveness_is_overdue(l->nova, other->host))
            terms.witness[terms.count++] = other->node;
    }
    return hosts < hosts_min(l) ? (struct terms){0} : terms;
}

/* Witnesses in this host's own room would vouch for it behind a cut, and could not testify once the room is lost. */
static struct terms choose_terms(const struct lease *l)
{
    uint32_t own = named_mutant("room-own-witnesses") ? 0 : room_of_host(l->nova, l->nova->host.name);

    /* While the cluster shuts down, the last host keeps its witnesses, so that they can replace it at power-on. */
    if (is_forced_down(l) || l->nova->life->halting)
        return l->stored;
    struct terms terms = find_witnesses(l, own);
    return own && terms.count == 0 ? find_witnesses(l, 0) : terms;
}

static bool same_witnesses(struct terms a, struct terms b)
{
    return a.count == b.count && memcmp(a.witness, b.witness, a.count * sizeof *a.witness) == 0;
}

static bool was_fenced(const struct lease *l)
{
    const struct mirror_record *record = lease_own(l);

    return record ? LEASE_OF(record)->fenced : l->nova && l->stored.count; /* Or deleted with its host. */
}

static uint64_t own_revision(const struct lease *l)
{
    return lease_own(l) ? lease_own(l)->mod_revision : UINT64_MAX;
}

/* May this host have guests or routers that run elsewhere? Each evacuation gives the lease a new revision. */
static bool is_stale(const struct lease *l)
{
    return (l->stored.closed || was_fenced(l)) && own_revision(l) != l->clean_revision;
}

/* --- Writing the lease. --- */

WAITS static void write_task(void *arg)
{
    struct lease *l = arg;
    Rs__NovaLease lease = RS__NOVA_LEASE__INIT;
    struct arena arena;
    struct txn txn;

    lease.host = (char *)l->nova->host.name;
    lease.node = l->options.env->node_id;
    lease.witnesses = l->proposed.witness;
    lease.n_witnesses = l->proposed.count;
    lease.stopped = l->proposed.stopped;
    lease.closed = l->proposed.closed;
    lease.tight = l->open_until != TASK_FOREVER && l->open_until - now_of(l) <= LEASE_S * NS_PER_S;
    lease.expired = l->expired;
    lease.n_expired = l->expired_count;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    txn_begin(&txn, &l->nova->rest.mirror, &arena);
    txn_set(&txn, HOST_LEASE, lease.host, &lease.base);
    l->write_rc = is_stale(l) ? -E_FENCED : txn_commit(&txn);
    arena_done(&arena);
    event_set(&l->write_ended);
}

/* The store gets no witness and no testimony of which the note does not know. */
WAITS static int write_lease(struct lease *l)
{
    struct env *env = l->options.env;
    struct task_group group;

    l->expired_count = witness_testimony(l, l->expired);
    witness_review_wards(l);
    int rc = lease_note_save(l);
    if (rc)
        return rc;
    event_clear(&l->write_ended);
    task_group_init(&group, env->sched);
    rc = task_spawn(env->sched, &group, "host.lease_write", write_task, l);
    if (rc == 0)
        rc = event_wait(&l->write_ended, env_now(env) + WRITE_MS * NS_PER_MS);
    task_group_close(&group);
    if (l->written && env_now(env) - l->written_at >= LEASE_OUTAGE_S * NS_PER_S)
        l->outage_at = env_now(env);
    if (rc || l->write_rc) {
        l->failed_at = env_now(env);
        return rc ? rc : l->write_rc;
    }
    l->written_at = env_now(env);
    l->crashes += !l->counted;
    l->counted = l->written = true;
    l->stored = l->proposed;
    return 0;
}

WAITS static int set_gate(struct lease *l, int64_t until)
{
    struct error err = {0};
    int rc = -ETIMEDOUT;

    if (until == TASK_FOREVER && l->open_until == TASK_FOREVER)
        return 0;
    if (l->open_until == TASK_FOREVER) /* A call that fails may leave a gate. */
        l->open_until = 0;
    for (int tries = 0; rc == -ETIMEDOUT && tries < GATE_TRIES; tries++)
        rc = l->nova ? network_gate_set(l->nova->host.network, until, &err)
                     : network_gate_move(l->options.env, l->options.netns, until, &err);
    attention_note(ATTENTION_FENCING, "set the deadline of its lease in nftables", rc, err.text);
    if (rc == 0)
        l->open_until = until;
    else if (!task_cancelled())
        log_warn("host.gate_failed", "error=%s why=\"%s\"", error_name(rc), err.text);
    return rc;
}

static bool is_gate_open(const struct lease *l)
{
    return l->open_until != TASK_FOREVER && l->open_until > now_of(l);
}

/* Removes the guests and links that the host has lost. A host that cannot do so stays fenced. */
WAITS static int clean_up(struct lease *l)
{
    uint64_t revision = own_revision(l);
    struct error err = {0};

    if (!l->serving_since)
        return -EAGAIN;
    int rc = life_drop_stale_guests(l->nova, &err);
    if (rc == 0)
        rc = network_gate_catch_up(l->nova->host.network, now_of(l) + CATCH_UP_MS * NS_PER_MS, &err);
    if (rc == 0 || err.text[0])
        attention_note(ATTENTION_FENCING, "remove the guests and links that it has lost", rc, err.text);
    if (rc == 0)
        l->clean_revision = revision;
    else if (err.text[0] && !l->failing)
        log_warn("host.stays_fenced", "error=%s why=\"%s\"", error_name(rc), err.text);
    return rc;
}

WAITS static int renew(struct lease *l)
{
    bool fenced = was_fenced(l);

    l->holds_jobs |= fenced;
    if (fenced) { /* The gate is open only if the kernel's clocks stood still. */
        set_gate(l, 0);
        l->clean_revision = 0; /* Deletions leave the revision as it is. */
    }
    int rc = is_stale(l) ? clean_up(l) : 0;
    int64_t began = now_of(l);
    if (rc == 0)
        rc = write_lease(l);
    if (rc)
        return rc;
    if (fenced)
        log_event(LOG_EVENT(LOG_INFO, "host.unfenced", .kind = "host", .id = l->nova->host.name));
    l->extended_at = began;
    witness_review_promises(l, began);
    struct terms next = choose_terms(l);
    next.stopped = l->stored.stopped && !l->serving_since; /* The start may yet be interrupted. */
    int64_t until = began + (next.stopped ? LEASE_STOPPED_S : LEASE_S) * NS_PER_S;
    if (named_mutant("gate-late"))
        until += LEASE_S * NS_PER_S;
    rc = set_gate(l, l->stored.count || next.count ? until : TASK_FOREVER);
    l->proposed = rc ? (struct terms){0} : next;
    if (rc && !l->stored.count) /* Nobody relies on the old deadline any more. */
        set_gate(l, TASK_FOREVER);
    return 0;
}

/* --- Asking the witnesses. --- */

WAITS static bool is_vouched_for(struct lease *l, const struct terms *terms, bool stopped)
{
    Rs__NovaPlea plea = RS__NOVA_PLEA__INIT;
    struct rpc_message *message = l->options.rpc ? rpc_message_new() : NULL;
    size_t missing = lease_quorum(terms->count);
    const struct rpc_reply *reply;
    struct rpc_fan fan;

    if (!message)
        return false;
    plea.stopped = stopped;
    plea.idle = !l->serving_since;
    message->head = record_copy(&message->arena, &plea.base);
    rpc_fan_open(&fan, l->options.rpc, now_of(l) + ASK_MS * NS_PER_MS);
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
    int64_t began = now_of(l);

    if (was_fenced(l) || is_forced_down(l) || l->stored.closed || !(l->stored.count || l->proposed.count))
        return;
    if (is_vouched_for(l, &l->stored, stopped) && is_vouched_for(l, &l->proposed, stopped) &&
        set_gate(l, began + (stopped ? LEASE_STOPPED_S : LEASE_S) * NS_PER_S) == 0)
        l->extended_at = began;
}

/* --- When to renew, and when to ask the witnesses. --- */

static bool is_old(const struct lease *l)
{
    return now_of(l) - l->extended_at >= LEASE_RENEW_S * NS_PER_S;
}

/* When the machine's clock is set forward, the gate may close early. */
static void follow_clock(struct lease *l)
{
    int64_t offset = env_machine_time(l->options.env) - now_of(l);

    if (offset - l->clock_offset > NS_PER_S)
        l->extended_at -= LEASE_RENEW_S * NS_PER_S;
    l->clock_offset = offset;
}

/* A node in a crash loop must not renew: its lease would hold servers that none of its processes serves. */
static bool is_in_crash_loop(const struct lease *l)
{
    return l->crashes - (l->counted && l->crashes) >= LEASE_CRASHES_MAX;
}

static void forget_crashes(struct lease *l)
{
    l->crashes = 0;
    l->counted = true;
}

static bool may_renew(const struct lease *l)
{
    if (l->stored.count && is_forced_down(l))
        return false;
    return l->serving_since || (l->stored.count && !was_fenced(l) &&
                                now_of(l) - l->nova->life->started_at < STARTING_S * NS_PER_S);
}

static bool is_due(const struct lease *l)
{
    const struct mirror *mirror = &l->nova->rest.mirror;
    const struct mirror_record *own = lease_own(l);
    uint64_t expired[LEASE_EXPIRED_MAX];

    if (!own && !l->written && mirror_count_by(mirror, SERVER_HOST, NULL, NULL) < hosts_min(l))
        return false;
    if (!may_renew(l))
        return false;
    if (!own || !l->written || is_old(l) || l->failing || was_fenced(l))
        return true;
    return !same_witnesses(l->stored, l->proposed) || !same_witnesses(l->stored, choose_terms(l)) ||
           (l->stored.stopped && l->serving_since) ||
           witness_testimony(l, expired) > LEASE_OF(own)->n_expired;
}

/* A node that is not serving cannot clean up, so it opens no gate that has closed. */
static bool is_plea_due(const struct lease *l)
{
    if (l->serving_since)
        return l->failing && is_old(l);
    return is_gate_open(l) && l->open_until - now_of(l) < (LEASE_S - LEASE_RENEW_S) * NS_PER_S;
}

WAITS static void try_to_renew(struct lease *l)
{
    int rc = renew(l);

    if (rc && !l->failing && !task_cancelled())
        log_info("host.lease_late", "error=%s", error_name(rc));
    l->failing = rc != 0;
}

/* Wakes the jobs once the host is no longer fenced. The record decides, since a failed write may still land. */
static void release_jobs(struct lease *l)
{
    if (l->holds_jobs && !was_fenced(l) && l->nova->life->work)
        agent_look(l->nova->life->work);
    l->holds_jobs = was_fenced(l);
}

WAITS static void tick(struct lease *l)
{
    follow_clock(l);
    if (l->serving_since && now_of(l) - l->serving_since >= LEASE_STABLE_S * NS_PER_S)
        forget_crashes(l);
    if (l->nova)
        witness_review_wards(l);
    if (is_in_crash_loop(l))
        return;
    if (!l->serving_since && is_plea_due(l)) /* First, since a start may have left little time. */
        plead(l, false);
    for (int times = 0; times < RENEWALS_AT_ONCE && l->nova && is_due(l); times++) {
        try_to_renew(l);
        if (l->failing)
            break;
    }
    if (l->nova)
        release_jobs(l);
    if (l->serving_since && is_plea_due(l) && !task_cancelled())
        plead(l, false);
    if (l->nova && !task_cancelled())
        lease_note_save(l); /* The next write reports a failure. */
}

WAITS static void keep(void *arg)
{
    struct lease *l = arg;

    do {
        event_clear(&l->serves);
        tick(l);
    } while (!task_cancelled() &&
             event_wait(&l->serves, now_of(l) + LEASE_TICK_MS * NS_PER_MS) != -ECANCELED);
}

/* --- With the process. --- */

static void inherit_long_promises(struct lease *l)
{
    l->inherits_long = true;
    l->counts_renewals = false;
    l->long_promises_until = now_of(l) + LEASE_STOPPED_S * NS_PER_S;
}

int lease_open(const struct lease_options *options, struct lease **ret_lease)
{
    struct lease *l = calloc(1, sizeof *l);

    if (!l)
        return -ENOMEM;
    l->options = *options;
    l->open_until = TASK_FOREVER;
    arena_init(&l->arena, ARENA_LIMIT_DEFAULT);
    task_group_init(&l->task, options->env->sched);
    credit_init(&l->noting, 1, LEASE_EXPIRED_MAX + 1);
    lease_note_load(l);
    if (!l->found || !l->found->brief)
        inherit_long_promises(l);
    if (l->found)
        l->open_until = network_gate_deadline(options->env, options->netns);
    if (is_in_crash_loop(l))
        attention_raise(ATTENTION_CRASH_LOOP, "", "");
    if (is_in_crash_loop(l))
        log_error("host.crash_loop", "crashes=%u effect=\"no lease until this process has served for %d s\"",
                  l->crashes, LEASE_STABLE_S);
    witness_serve(options->rpc, l);
    *ret_lease = l;
    return 0;
}

static int resume(struct lease *l)
{
    return task_spawn(l->options.env->sched, &l->task, "host.lease", keep, l);
}

WAITS static void interrupt(struct lease *l)
{
    task_group_close(&l->task);
    task_group_init(&l->task, l->options.env->sched);
}

int lease_keep(struct lease *l)
{
    const Rs__NovaLeaseNote *note = l->found;

    for (size_t i = 0; note && i < note->n_addresses && i < note->n_stored + note->n_proposed; i++) {
        uint32_t node = i < note->n_stored ? note->stored[i] : note->proposed[i - note->n_stored];
        if (note->addresses[i][0] && l->options.connect)
            l->options.connect(l->options.ctx, node, note->addresses[i]);
    }
    return note ? resume(l) : 0;
}

struct lease *lease_close(struct lease *l)
{
    if (!l)
        return NULL;
    assert(!l->nova);
    task_group_close(&l->task);
    witness_serve(l->options.rpc, NULL);
    wait_group_wait_shielded(&l->pleas);
    arena_done(&l->arena);
    free(l);
    return NULL;
}

/* --- With the host. --- */

static enum gate_state gate_of(void *ctx, const char *host, int64_t heard_at)
{
    const struct nova *nova = ctx;
    const struct mirror *mirror = &nova->rest.mirror;

    if (host_gate_is_closed(mirror, host))
        return GATE_CLOSED;
    if (host_fences_itself(mirror, host) &&
        (LEASE_OF(host_lease(mirror, host))->stopped || liveness_was_late(nova, host, heard_at)))
        return GATE_UNATTENDED;
    return GATE_ATTENDED;
}

void nova_use_lease(struct nova *nova, struct lease *lease)
{
    nova->life->lease = lease;
}

/* What an earlier process proposed may still land. */
static void adopt_terms(struct lease *l)
{
    const struct mirror_record *own = lease_own(l);

    lease_terms_of(&l->stored, own ? LEASE_OF(own)->witnesses : NULL, own ? LEASE_OF(own)->n_witnesses : 0);
    if (!own || !l->proposed.count || !is_gate_open(l))
        l->proposed = l->stored;
    l->stored.stopped = l->proposed.stopped = own && LEASE_OF(own)->stopped;
    /* Witnesses extended the gate for a stop. They take any other new revision for a tightened gate. */
    l->proposed.stopped |= is_gate_open(l) && l->open_until - now_of(l) > LEASE_S * NS_PER_S;
    l->stored.closed = own && LEASE_OF(own)->closed;
}

int lease_start(struct nova *nova, struct error *err)
{
    struct lease *l = nova->life->lease;

    if (!l)
        return 0;
    interrupt(l);
    l->nova = nova;
    l->open_until = network_gate_deadline(l->options.env, l->options.netns);
    network_gate_watch(nova->host.network, gate_of, nova);
    adopt_terms(l);
    if (!l->found && !lease_own(l)) /* A new host has been nobody's witness. */
        l->long_promises_until = 0;
    /* The host's record shows that release 0.2 ran after the note was saved. The note lacks its promises. */
    if (lease_own(l) && !host_lease(&nova->rest.mirror, nova->host.name))
        inherit_long_promises(l);
    if (!lease_own(l)) /* A gate may be left from before the host was deleted. */
        set_gate(l, TASK_FOREVER);
    bool lost_gate = l->stored.count && l->open_until == TASK_FOREVER; /* The machine has booted. */
    int rc = lost_gate || was_fenced(l) ? set_gate(l, 0) : 0;
    if (rc && was_fenced(l))
        return error_set(err, -E_UNAVAILABLE, "cannot disconnect this fenced host: %s", error_text(rc));
    return resume(l);
}

void lease_serve(struct nova *nova)
{
    struct lease *l = nova->life->lease;

    if (!l)
        return;
    l->serving_since = now_of(l);
    event_set(&l->serves);
}

/* The control store may stop with this node. A host that still relied on it would then disconnect its guests. */
WAITS static void await_relief(const struct lease *l)
{
    int64_t deadline = now_of(l) + RELIEF_MS * NS_PER_MS;

    while (witness_is_last(l) && now_of(l) < deadline)
        if (task_sleep(RELIEF_LOOK_MS * NS_PER_MS))
            return;
}

static bool keeps_guests(const struct lease *l)
{
    const struct mirror *mirror = &l->nova->rest.mirror;
    const char *host = l->nova->host.name;

    return l->nova->host.keep && !(host_is_draining(mirror, host) && drain_left(mirror, host) == 0);
}

/* Guests that are kept stay connected until the next process is there. Without them, routers need not wait. */
WAITS static void extend_for_stop(struct lease *l)
{
    int64_t began = now_of(l);

    l->proposed.stopped = true;
    l->proposed.closed = !keeps_guests(l) && l->stored.count && l->proposed.count && set_gate(l, 0) == 0;
    int rc = write_lease(l);
    if (rc == -E_CONDITION && !was_fenced(l)) /* The renewal that was just cancelled has landed. */
        rc = write_lease(l);
    if (rc) {
        if (!l->proposed.closed)
            plead(l, true);
        return;
    }
    if (!l->proposed.closed)
        set_gate(l, l->stored.count ? began + LEASE_STOPPED_S * NS_PER_S : TASK_FOREVER);
    await_relief(l);
}

void lease_stop(struct nova *nova)
{
    struct lease *l = nova->life->lease;

    if (!l || !l->nova)
        return;
    interrupt(l);
    if (l->serving_since) {
        forget_crashes(l);
        if ((l->written || l->stored.count) && !was_fenced(l) && !is_forced_down(l))
            extend_for_stop(l);
        if (named_mutant("stop-promises-long"))
            l->long_promises_until = now_of(l) + LEASE_STOPPED_S * NS_PER_S;
        lease_note_save(l);
    }
    l->nova = NULL;
    l->serving_since = 0;
    (void)resume(l); /* Without the task the gate closes, which is safe. */
}
