/* See handover.h. */
#include "compute/network/handover.h"

#include <assert.h>

#include "base/mutant.h"
#include "compute/network/host.h"
#include "proto/balancer.pb-c.h"

/* The witnesses' clocks measure the silence, so that a report from before an outage of the store proves nothing. */
static bool has_fenced_itself(const struct neutron *neutron, const Rs__NeutronHost *host)
{
    if (host->stopped || !host_alive(host, env_wall(neutron->rest.mirror.env) / NS_PER_US))
        return host_is_cut_off(neutron, host, INT64_MIN);
    return host_is_cut_off(neutron, host, host->seen_at + HANDOVER_SILENT_MS * INT64_C(1000));
}

static bool has_let_go(const struct neutron *neutron, const Rs__NeutronHost *host,
                       const struct handover *what)
{
    bool was_told = !(*what->host)[0];

    if (named_mutant("router-unreleased"))
        return true;
    if (was_told && host->released >= what->record->mod_revision)
        return true;
    return host_failed(neutron, host, false) || (what->ha && has_fenced_itself(neutron, host));
}

int handover_step(const struct neutron *neutron, struct txn *txn, const struct handover *what,
                  const char *target)
{
    char *from = (*what->host)[0] ? *what->host : *what->leaves;
    const struct mirror_record *taker = mirror_get(txn->mirror, NETWORK_HOST, target);
    const struct mirror_record *giver = from[0] ? mirror_get(txn->mirror, NETWORK_HOST, from) : NULL;

    assert(txn->mirror == &neutron->rest.mirror);
    if (!taker) /* A host writes its own record, and may have put another name into it. */
        return -EAGAIN;
    txn_require_same(txn, taker); /* It has not stopped since. */
    if (giver && giver != taker)
        txn_require_same(txn, giver);
    if (!giver || giver == taker || has_let_go(neutron, NETWORK_HOST_OF(giver), what)) {
        *what->host = arena_str(txn->arena, slice_str(target));
        *what->leaves = "";
        return *what->host ? 0 : -ENOMEM;
    }
    if (!(*what->host)[0] || NETWORK_HOST_OF(giver)->stopped)
        return -EAGAIN;
    *what->leaves = from;
    *what->host = "";
    return 0;
}

const char *handover_hold(struct txn *txn, const char *target)
{
    const struct mirror_record *taker = target[0] ? mirror_get(txn->mirror, NETWORK_HOST, target) : NULL;

    if (taker)
        txn_require_same(txn, taker);
    return target;
}

int handover_run(handover_move_fn move, void *ctx, const char *key, struct arena *arena)
{
    int rc = -E_CONDITION; /* A host has changed, or another proxy was quicker. */

    for (int i = 0; i < HANDOVER_TRIES_MAX && rc == -E_CONDITION; i++) {
        arena_reset(arena);
        rc = move(ctx, key, arena);
    }
    return rc == -E_CONDITION ? 0 : rc;
}

uint64_t handover_awaited(const struct mirror *mirror, const char *host)
{
    uint64_t last = 0;

    MIRROR_EACH_BY(r, mirror, ROUTER, "host", "")
        if (r->mod_revision > last && strcmp(ROUTER_OF(r)->leaves, host) == 0)
            last = r->mod_revision;
    MIRROR_EACH_BY(r, mirror, BALANCER, "host", "")
        if (r->mod_revision > last && strcmp(MIRROR_MESSAGE(r, Rs__LbBalancer)->leaves, host) == 0)
            last = r->mod_revision;
    return last;
}
