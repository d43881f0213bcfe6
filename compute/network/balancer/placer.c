/* Gives load balancers a host, and another one when theirs has failed. Every proxy does, as for routers. */
#include "base/log_event.h"
#include "compute/network/balancer/private.h"
#include "compute/network/handover.h"
#include "compute/network/host.h"

static bool has_links(const struct mirror *mirror, const Rs__NeutronHost *host, const Rs__LbBalancer *lb)
{
    MIRROR_EACH_BY(r, mirror, PORT, "balancer_id", lb->id)
        if (!host_has_link(mirror, host, PORT_OF(r)->network_id))
            return false;
    return host_has_link(mirror, host, lb->vip_network_id);
}

static bool lost_a_link(const struct mirror *mirror, const Rs__NeutronHost *host, const Rs__LbBalancer *lb)
{
    MIRROR_EACH_BY(r, mirror, PORT, "balancer_id", lb->id)
        if (host_lost_link(mirror, host, PORT_OF(r)->network_id))
            return true;
    return host_lost_link(mirror, host, lb->vip_network_id);
}

static bool may_carry(const struct neutron *neutron, const Rs__NeutronHost *host, const Rs__LbBalancer *lb)
{
    const struct mirror *mirror = &neutron->rest.mirror;

    if (!host_has_feature(host, "haproxy") || !host_takes_more(neutron, host) || !has_links(mirror, host, lb))
        return false;
    MIRROR_EACH_BY(r, mirror, PORT, "balancer_id", lb->id)
        if (!host_reaches(mirror, host, PORT_OF(r)->network_id))
            return false;
    return host_reaches(mirror, host, lb->vip_network_id);
}

const char *lb_choose_host(const struct neutron *neutron, const Rs__LbBalancer *lb, const char *except)
{
    const struct mirror *mirror = &neutron->rest.mirror;
    const char *best = "";
    uint64_t least = UINT64_MAX;

    MIRROR_EACH_BY(r, mirror, NETWORK_HOST, NULL, NULL) {
        const Rs__NeutronHost *host = NETWORK_HOST_OF(r);
        uint64_t count = mirror_count_by(mirror, BALANCER, "host", host->name);
        if (host_is_late(neutron, host))
            count += UINT32_MAX; /* The last resort: it may never learn of the load balancer. */
        if (count < least && !lb_is(host->name, except) && may_carry(neutron, host, lb)) {
            least = count;
            best = host->name;
        }
    }
    return best;
}

static bool can_serve(const struct neutron *neutron, const Rs__NeutronHost *host)
{
    return host_has_feature(host, "haproxy") && !host_failed(neutron, host, true);
}

bool lb_host_works(const struct neutron *neutron, const Rs__LbBalancer *lb)
{
    const struct mirror_record *host = mirror_get(&neutron->rest.mirror, NETWORK_HOST, lb->host);

    return host && can_serve(neutron, NETWORK_HOST_OF(host)) &&
           !lost_a_link(&neutron->rest.mirror, NETWORK_HOST_OF(host), lb);
}

static bool homeless(void *ctx, const struct mirror_record *record)
{
    const struct octavia *octavia = ctx;

    return !lb_host_works(octavia->neutron, BALANCER_OF(record));
}

WAITS static int move_once(void *ctx, const char *key, struct arena *arena)
{
    struct octavia *octavia = ctx;
    struct mirror *mirror = neutron_mirror(octavia->neutron);
    const struct mirror_record *record = mirror_find(mirror, BALANCER, key);

    if (!record || !homeless(octavia, record))
        return 0;
    const char *host = lb_choose_host(octavia->neutron, BALANCER_OF(record), "");
    if (!host[0])
        return -EAGAIN; /* The next heartbeat of a host wakes this up. */
    Rs__LbBalancer *lb = record_copy(arena, record->message);
    struct txn *txn = arena_new(arena, struct txn);
    if (!lb || !txn)
        return -ENOMEM;
    const char *was = lb->host[0] ? lb->host : lb->leaves;
    txn_begin(txn, mirror, arena);
    int rc =
        handover_step(octavia->neutron, txn, &(struct handover){record, &lb->host, &lb->leaves, true}, host);
    if (rc)
        return rc;
    lb->generation++;
    txn_replace(txn, record, &lb->base);
    MIRROR_EACH_BY(r, mirror, PORT, "balancer_id", lb->id) {
        Rs__NeutronPort port = *PORT_OF(r);
        port.host = lb->host;
        port.status = "DOWN";
        txn_replace(txn, r, &port.base);
    }
    rc = txn_commit(txn);
    if (rc == 0 && lb->host[0])
        log_event_with(LOG_EVENT(LOG_INFO, "balancer.host", .kind = "balancer", .id = lb->id),
                       "host=%s was=%s", lb->host, was[0] ? was : "-");
    return rc;
}

WAITS static int move(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    (void)tries, (void)err;
    return handover_run(move_once, ctx, key, arena);
}

static void look_at_host(struct octavia *octavia, const char *host)
{
    MIRROR_EACH_BY(r, neutron_mirror(octavia->neutron), BALANCER, "host", host)
        agent_look_at(octavia->placer, r->key);
}

/* When a host's heartbeats stay out, those of the others make the agent look. */
static void changed(void *ctx, const char *key)
{
    struct octavia *octavia = ctx;
    const struct mirror *mirror = neutron_mirror(octavia->neutron);

    if (!key || !mirror->first[BALANCER] ||
        !slice_starts(slice_str(key), slice_str(neutron_kinds[NETWORK_HOST].prefix)))
        return;
    if (!mirror_find(mirror, NETWORK_HOST, key))
        agent_look(octavia->placer);
    look_at_host(octavia, "");
    MIRROR_EACH_BY(r, mirror, NETWORK_HOST, NULL, NULL)
        if (!can_serve(octavia->neutron, NETWORK_HOST_OF(r)) || NETWORK_HOST_OF(r)->n_links_down ||
            NETWORK_HOST_OF(r)->n_gateways)
            look_at_host(octavia, NETWORK_HOST_OF(r)->name);
}

int lb_placer_start(struct octavia *octavia, struct error *err)
{
    const struct agent_options options = {.mirror = neutron_mirror(octavia->neutron),
                                          .name = "balancers",
                                          .kind = BALANCER,
                                          .wants = homeless,
                                          .make = move,
                                          .ctx = octavia};
    int rc = agent_start(&options, &octavia->placer);

    if (rc)
        return error_set(err, rc, "no agent for load balancers: %s", error_text(rc));
    octavia->listener = (struct mirror_listener){.changed = changed, .ctx = octavia};
    mirror_listen(options.mirror, &octavia->listener);
    return 0;
}

void lb_placer_stop(struct octavia *octavia)
{
    mirror_unlisten(neutron_mirror(octavia->neutron), &octavia->listener);
    octavia->placer = agent_stop(octavia->placer);
}
