/* This host's word for others: it vouches for those that cannot renew their leases, and testifies against those
 * that have gone silent. It never does both for one revision of a lease. */
#include "base/mutant.h"
#include "compute/server/life/lease_private.h"
#include "compute/server/life/zones.h"

static bool has_node(const uint32_t *nodes, size_t count, uint32_t node)
{
    for (size_t i = 0; i < count; i++)
        if (nodes[i] == node)
            return true;
    return false;
}

static const Rs__NovaLease *lease_of(const struct lease *l, const struct sighting *seen)
{
    const struct mirror_record *record = host_lease(&l->nova->rest.mirror, seen->name);

    return record ? LEASE_OF(record) : NULL;
}

static bool is_watched(const struct lease *l, const Rs__NovaLease *lease)
{
    return lease && !lease->fenced && has_node(lease->witnesses, lease->n_witnesses, l->options.env->node_id);
}

static int promise(int64_t *promised, int64_t until)
{
    if (until > *promised)
        *promised = until;
    return 0;
}

/* A node that never gets to serve holds its servers up. Only the time counts in which the store worked. */
static bool has_idled_too_long(const struct lease *l, const struct sighting *seen)
{
    int64_t since = seen->renewed_at > l->failed_at ? seen->renewed_at : l->failed_at;

    return env_now(l->options.env) - since > (LEASE_STOPPED_S - LEASE_S) * NS_PER_S;
}

/* The note must tell the next process to wait for a long promise, before one is made. */
WAITS static int allow_long_promise(struct lease *l)
{
    l->long_promise_at = env_now(l->options.env);
    l->long_promises_until = l->long_promise_at + (LEASE_STOPPED_S + LEASE_S) * NS_PER_S;
    l->counts_renewals = false;
    return lease_note_save(l);
}

/* Has its gate been tightened since the promise? Of the revisions counted, the first may be older than the
 * promise, and the second may be a late write of the process that got the promise. */
static bool needs_no_promise(const struct lease *l, const Rs__NovaLease *lease)
{
    enum { RENEWALS_MIN = 3 };
    const struct sighting *seen = liveness_of(l->nova, lease->host);

    if (lease->node == l->options.env->node_id)
        return true;
    return seen && lease_of(l, seen) && (lease->fenced || seen->renewals >= RENEWALS_MIN);
}

/* Counting begins after a write, since the mirror then has all that was stored before the promise. */
void witness_review_promises(struct lease *l, int64_t began)
{
    if (began >= l->long_promises_until || began <= l->long_promise_at || named_mutant("stop-promises-long"))
        return;
    for (struct sighting *seen = l->nova->life->sightings; seen && !l->counts_renewals; seen = seen->next)
        seen->renewals = 0;
    l->counts_renewals = true;
    MIRROR_EACH_BY(r, &l->nova->rest.mirror, HOST_LEASE, NULL, NULL)
        if (!needs_no_promise(l, LEASE_OF(r)))
            return;
    l->long_promises_until = 0;
}

WAITS static int hear(struct lease *l, const Rs__NovaPlea *plea, uint32_t from, struct error *err)
{
    /* The host began to count before it asked. */
    int64_t until = env_now(l->options.env) + (plea->stopped ? LEASE_STOPPED_S : LEASE_S) * NS_PER_S;
    int rc = plea->stopped ? allow_long_promise(l) : 0;
    if (rc)
        return error_set(err, rc, "the promise cannot be noted");
    if (!l->nova || !l->written) {
        if (!has_node(l->ward, l->ward_count, from))
            return error_set(err, -E_UNAVAILABLE, "its lease is not known here");
        return promise(&l->promised, until);
    }
    for (struct sighting *seen = l->nova->life->sightings; seen; seen = seen->next) {
        const Rs__NovaLease *lease = lease_of(l, seen);
        if (!lease || lease->node != from)
            continue;
        /* Its pleas may still arrive through a link that is cut one way, and would hold its servers for ever. */
        if (host_room_is_out(l->nova, seen->name) && !named_mutant("room-vouched-for"))
            return error_set(err, -E_UNAVAILABLE, "its room is out");
        if (seen->expired || seen->forced_down || lease->fenced ||
            (plea->idle && has_idled_too_long(l, seen)))
            return error_set(err, -E_FENCED, "its lease has expired");
        return promise(&seen->promised, until);
    }
    return error_set(err, -ENOENT, "that node has no lease");
}

WAITS static int vouch(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                       struct error *err)
{
    struct lease *l = ctx;
    const Rs__NovaPlea *plea = (const Rs__NovaPlea *)request->message->head;

    (void)reply;
    if (!l || !plea)
        return -E_UNAVAILABLE;
    wait_group_add(&l->pleas, 1);
    int rc = hear(l, plea, request->from, err);
    wait_group_done(&l->pleas);
    return rc;
}

void witness_serve(struct rpc *rpc, struct lease *l)
{
    if (rpc)
        rpc_register(rpc, METHOD_HOST_VOUCH, "host-vouch", &rs__nova_plea__descriptor, NULL, vouch, l);
}

int64_t lease_promised_to_all(const struct lease *l)
{
    return l ? l->promised : 0;
}

int64_t lease_excuses_until(const struct lease *l)
{
    if (named_mutant("outage-unexcused"))
        return 0;
    return l && l->outage_at ? l->outage_at + LEASE_S * NS_PER_S : 0;
}

int64_t lease_inherited_s(const struct lease *l)
{
    return l && !l->inherits_long ? LEASE_S : LEASE_STOPPED_S;
}

size_t witness_testimony(const struct lease *l, uint64_t out[LEASE_EXPIRED_MAX])
{
    size_t count = 0;

    if (env_now(l->options.env) < l->promised + LEASE_MARGIN_S * NS_PER_S)
        return 0;
    for (const struct sighting *seen = l->nova->life->sightings; seen && count < LEASE_EXPIRED_MAX;
         seen = seen->next)
        if (seen->expired && is_watched(l, lease_of(l, seen)))
            out[count++] = seen->lease_revision;
    return count;
}

static bool runs(const struct lease *l, const Rs__NovaLease *lease)
{
    return lease && lease->node != l->options.env->node_id && !lease->stopped && !lease->fenced &&
           !liveness_is_overdue(l->nova, lease->host);
}

static bool has_running_witness(const struct lease *l, const Rs__NovaLease *ward)
{
    for (const struct sighting *seen = l->nova->life->sightings; seen; seen = seen->next) {
        const Rs__NovaLease *lease = lease_of(l, seen);
        if (runs(l, lease) && has_node(ward->witnesses, ward->n_witnesses, lease->node))
            return true;
    }
    return false;
}

bool witness_is_last(const struct lease *l)
{
    for (const struct sighting *seen = l->nova->life->sightings; seen; seen = seen->next) {
        const Rs__NovaLease *lease = lease_of(l, seen);
        if (is_watched(l, lease) && runs(l, lease) && !has_running_witness(l, lease))
            return true;
    }
    return false;
}

/* Until this process has written its lease, the testimony of an earlier one may stand, so nobody is added. */
void witness_review_wards(struct lease *l)
{
    uint32_t ward[LEASE_EXPIRED_MAX];
    size_t count = 0;

    if (!l->nova->life->sightings)
        return;
    for (const struct sighting *seen = l->nova->life->sightings; seen && count < LEASE_EXPIRED_MAX;
         seen = seen->next) {
        const Rs__NovaLease *lease = lease_of(l, seen);
        if (is_watched(l, lease) && !seen->expired && !seen->forced_down &&
            (l->written || has_node(l->ward, l->ward_count, lease->node)))
            ward[count++] = lease->node;
    }
    memcpy(l->ward, ward, count * sizeof *ward);
    l->ward_count = count;
}
