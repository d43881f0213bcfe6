/* compute/network/host.c - see host.h. */
#include "compute/network/host.h"

#include "base/log_event.h"
#include "base/mutant.h"
#include "base/text.h"
#include "compute/network/fence.h"
#include "compute/network/gateway_report.h"
#include "compute/network/handover.h"
#include "compute/network/starter.h"
#include "compute/network/vpn/vpn.h"

bool host_alive(const Rs__NeutronHost *host, int64_t now_us)
{
    return llabs(now_us - host->seen_at) < NETWORK_DEAD_S * (int64_t)1000000;
}

static enum host_lease_state lease_of(const struct neutron *neutron, const Rs__NeutronHost *host)
{
    return neutron->lease_of ? neutron->lease_of(neutron->lease_ctx, host->name) : HOST_LEASE_NONE;
}

bool host_is_late(const struct neutron *neutron, const Rs__NeutronHost *host)
{
    return lease_of(neutron, host) == HOST_LEASE_LATE && !named_mutant("router-to-stopped");
}

/* Accepts no 'neutron'. */
static bool is_out(const struct neutron *neutron, const Rs__NeutronHost *host)
{
    enum host_lease_state state = neutron ? lease_of(neutron, host) : HOST_LEASE_NONE;

    return state == HOST_LEASE_OUT || state == HOST_LEASE_LOST;
}

/* Do half of the hosts accuse it, by their heartbeats from 'since_us' on? Hosts count if they live, or gave a heartbeat after 'counted_us'.
 * With 'neutron', the hosts of a room that is out accuse nobody. */
static bool is_accused(const struct mirror *mirror, const struct neutron *neutron, const Rs__NeutronHost *host, int64_t since_us, int64_t counted_us)
{
    int64_t  now_us = env_wall(mirror->env) / NS_PER_US;
    uint32_t witnesses = 0, hosts = 0;

    MIRROR_EACH_BY(r, mirror, NETWORK_HOST, "unreachable", host->name)
        witnesses += host_alive(NETWORK_HOST_OF(r), now_us) && NETWORK_HOST_OF(r)->seen_at >= since_us &&
                     (!is_out(neutron, NETWORK_HOST_OF(r)) || named_mutant("room-accuses"));
    for (const struct mirror_record *r = mirror->first[NETWORK_HOST]; r && witnesses; r = r->after)
        hosts += host_alive(NETWORK_HOST_OF(r), now_us) || NETWORK_HOST_OF(r)->seen_at > counted_us;
    return host->probes && witnesses && 2 * witnesses >= hosts;
}

bool host_unreachable(const struct mirror *mirror, const Rs__NeutronHost *host)
{
    return is_accused(mirror, NULL, host, INT64_MIN, INT64_MAX);
}

bool host_takes_more(const struct neutron *neutron, const Rs__NeutronHost *host)
{
    const struct mirror    *mirror = &neutron->rest.mirror;
    const Rs__NeutronAgent *agent = host_agent(host, HOST_L3);

    if ((host->stopped && !named_mutant("router-to-stopped")) || is_out(neutron, host))
        return false;
    return host_alive(host, env_wall(mirror->env) / NS_PER_US) && !host->disabled && !(agent && agent->disabled) &&
           !is_accused(mirror, neutron, host, INT64_MIN, INT64_MAX);
}

/* A host without the control store goes on counting itself and all that lived at its last heartbeat, and may still have most of those. */
bool host_is_cut_off(const struct neutron *neutron, const Rs__NeutronHost *host, int64_t since_us)
{
    bool closed = lease_of(neutron, host) == HOST_LEASE_CLOSED;

    if (lease_of(neutron, host) == HOST_LEASE_LOST)   /* The other room may have fewer than half of the hosts. */
        return true;
    return is_accused(&neutron->rest.mirror, neutron, host, since_us, closed ? INT64_MAX : host->seen_at - NETWORK_DEAD_S * INT64_C(1000000));
}

/* After a start, or an outage of the control store, nobody is dead before hosts had time for a sign of life: else the first one that comes back
 * would carry everything. */
bool host_failed(const struct neutron *neutron, const Rs__NeutronHost *host, bool ha)
{
    const struct mirror *mirror = &neutron->rest.mirror;

    if (named_mutant("router-stays"))
        return false;
    if (ha && host_is_cut_off(neutron, host, INT64_MIN))
        return true;
    if (lease_of(neutron, host) == HOST_LEASE_RENEWED || lease_of(neutron, host) == HOST_LEASE_LATE || lease_of(neutron, host) == HOST_LEASE_OUT)
        return false;
    if (env_wall_stepped(mirror->env, env_now(mirror->env) - NETWORK_DEAD_S * NS_PER_S))
        return false;
    return env_now(mirror->env) - neutron->since >= NETWORK_DEAD_S * NS_PER_S && !host_alive(host, env_wall(mirror->env) / NS_PER_US);
}

void neutron_watch_leases(struct neutron *neutron, host_lease_fn state_of, void *ctx)
{
    if (!neutron)
        return;
    if (!state_of)   /* This proxy is stopping, and must not judge by heartbeats alone meanwhile. */
        neutron->since = env_now(neutron->rest.mirror.env);
    neutron->lease_of = state_of;
    neutron->lease_ctx = ctx;
}

const Rs__NeutronAgent *host_agent(const Rs__NeutronHost *host, const char *type)
{
    for (size_t i = 0; i < host->n_agents; i++)
        if (strcmp(host->agents[i]->agent_type, type) == 0)
            return host->agents[i];
    return NULL;
}

bool host_has_feature(const Rs__NeutronHost *host, const char *feature)
{
    return texts_have(host->features, host->n_features, feature);
}

bool host_reaches(const struct mirror *mirror, const Rs__NeutronHost *host, const char *network_id)
{
    const struct mirror_record *outside = mirror_get(mirror, NETWORK, network_id);

    return outside == NULL || NETWORK_OF(outside)->physical_network[0] == '\0' || host_has_feature(host, HOST_REHEARSAL_FEATURE) ||
           texts_have(host->physical_networks, host->n_physical_networks, NETWORK_OF(outside)->physical_network);
}

bool host_has_link(const struct mirror *mirror, const Rs__NeutronHost *host, const char *network_id)
{
    const struct mirror_record *outside = mirror_get(mirror, NETWORK, network_id);

    if (gateway_is_unproven(mirror, host, network_id))
        return false;
    return outside == NULL || !texts_have(host->links_unsteady, host->n_links_unsteady, NETWORK_OF(outside)->physical_network);
}

/* An older report may be that of a node that has stopped, and whose kernel answers again when the link returns. */
bool host_lost_link(const struct mirror *mirror, const Rs__NeutronHost *host, const char *network_id)
{
    const struct mirror_record *outside = mirror_get(mirror, NETWORK, network_id);

    if (named_mutant("link-ignored"))
        return false;
    return outside && llabs(env_wall(mirror->env) / NS_PER_US - host->seen_at) < 3 * HOST_LINK_REPORT_MS * INT64_C(1000) &&
           (texts_have(host->links_down, host->n_links_down, NETWORK_OF(outside)->physical_network) || gateway_is_blocked(mirror, host, network_id));
}

json_t *neutron_links_down(struct neutron *neutron, const char *name)
{
    const struct mirror_record *record = neutron ? mirror_get(&neutron->rest.mirror, NETWORK_HOST, name) : NULL;
    const Rs__NeutronHost      *host = record ? NETWORK_HOST_OF(record) : NULL;

    return host ? json_texts(host->links_down, host->n_links_down) : json_array();
}

json_t *neutron_hosts_cut_off(struct neutron *neutron, const char *name)
{
    const struct mirror_record *own = neutron ? mirror_get(&neutron->rest.mirror, NETWORK_HOST, name) : NULL;
    json_t                     *names = json_array();

    if (own == NULL)
        return names;
    MIRROR_EACH_BY(r, &neutron->rest.mirror, NETWORK_HOST, "unreachable", name)
        if (texts_have(NETWORK_HOST_OF(own)->unreachable, NETWORK_HOST_OF(own)->n_unreachable, NETWORK_HOST_OF(r)->name))
            json_array_append_new(names, json_string(NETWORK_HOST_OF(r)->name));
    return names;
}

uint32_t neutron_shares_on(struct neutron *neutron, const char *name)
{
    return neutron ? mirror_count_by(&neutron->rest.mirror, SHARE_SERVER, "host", name) : 0;
}

json_t *neutron_routers_on(struct neutron *neutron, const char *name, size_t max)
{
    json_t *ids = json_array();

    if (neutron == NULL)
        return ids;
    MIRROR_EACH_BY(r, &neutron->rest.mirror, ROUTER, "host", name)
        if (json_array_size(ids) < max)
            json_array_append_new(ids, json_string(ROUTER_OF(r)->id));
    MIRROR_EACH_BY(r, &neutron->rest.mirror, ROUTER, "host", "")
        if (json_array_size(ids) < max && !ROUTER_OF(r)->parked && strcmp(ROUTER_OF(r)->leaves, name) == 0)
            json_array_append_new(ids, json_string(ROUTER_OF(r)->id));
    return ids;
}

static bool may_carry(const struct neutron *neutron, const Rs__NeutronHost *host, const Rs__NeutronRouter *router)
{
    if (!host_takes_more(neutron, host))
        return false;
    if (router->n_availability_zone_hints && !texts_have(router->availability_zone_hints, router->n_availability_zone_hints, host->zone))
        return false;
    return host_reaches(&neutron->rest.mirror, host, router->gateway_network_id);
}

const char *host_for_router(const struct neutron *neutron, const Rs__NeutronRouter *router)
{
    const struct mirror *mirror = &neutron->rest.mirror;
    const char          *best = "";
    uint64_t             least = UINT64_MAX;

    for (const struct mirror_record *r = mirror->first[NETWORK_HOST]; r; r = r->after) {
        if (!may_carry(neutron, NETWORK_HOST_OF(r), router))
            continue;
        uint64_t count = mirror_count_by(mirror, ROUTER, "host", NETWORK_HOST_OF(r)->name);
        if (!host_has_feature(NETWORK_HOST_OF(r), VPN_FEATURE) && vpn_on_router(mirror, router->id))
            count += UINT32_MAX / 2;   /* The last resort: all but its tunnels would work there. */
        if (!host_has_link(mirror, NETWORK_HOST_OF(r), router->gateway_network_id))
            count = UINT32_MAX - 1;    /* Even later: it would route between its subnets alone. */
        if (host_is_late(neutron, NETWORK_HOST_OF(r)))
            count += UINT32_MAX;       /* After all others: it may never learn of the router. */
        if (count < least) {
            least = count;
            best = NETWORK_HOST_OF(r)->name;
        }
    }
    return best;
}

/* --- The agent. --- */

static bool has_link_elsewhere(const struct neutron *neutron, const Rs__NeutronRouter *router)
{
    const struct mirror        *mirror = &neutron->rest.mirror;
    const struct mirror_record *other = mirror_get(mirror, NETWORK_HOST, host_for_router(neutron, router));

    return other && host_has_link(mirror, NETWORK_HOST_OF(other), router->gateway_network_id);
}

static bool wants(void *ctx, const struct mirror_record *record)
{
    const struct neutron       *neutron = ctx;
    const Rs__NeutronRouter    *router = ROUTER_OF(record);
    const struct mirror        *mirror = &neutron->rest.mirror;
    const struct mirror_record *host = router->host[0] ? mirror_get(mirror, NETWORK_HOST, router->host) : NULL;

    if (router->parked || host == NULL)
        return !router->parked && (router->leaves[0] || !starter_router_idle(mirror, router->id));
    if (!host_reaches(mirror, NETWORK_HOST_OF(host), router->gateway_network_id) && host_for_router(neutron, router)[0])
        return true;
    if (router->ha && host_lost_link(mirror, NETWORK_HOST_OF(host), router->gateway_network_id) && has_link_elsewhere(neutron, router))
        return true;
    return host_failed(neutron, NETWORK_HOST_OF(host), router->ha);
}

WAITS static int move_once(void *ctx, const char *key, struct arena *arena)
{
    struct neutron             *neutron = ctx;
    struct mirror              *mirror = &neutron->rest.mirror;
    const struct mirror_record *record = mirror_find(mirror, ROUTER, key);
    struct txn                 *txn = arena_new(arena, struct txn);

    if (record == NULL || !wants(neutron, record))
        return 0;
    const char        *host = host_for_router(neutron, ROUTER_OF(record));
    Rs__NeutronRouter *router = record_copy(arena, record->message);
    if (router == NULL || txn == NULL)
        return -ENOMEM;
    if (host[0] == '\0')
        return -EAGAIN;   /* The first sign of life of a host wakes this up. */
    const char *was = router->host[0] ? router->host : router->leaves;
    txn_begin(txn, mirror, arena);
    int rc = handover_step(neutron, txn, &(struct handover) { record, &router->host, &router->leaves, router->ha }, host);
    if (rc)
        return rc;
    txn_replace(txn, record, &router->base);
    rc = txn_commit(txn);
    if (rc == 0 && router->host[0])
        log_event_with(LOG_EVENT(LOG_INFO, "router.host", .kind = "router", .id = router->id),
                       "host=%s was=%s", router->host, was[0] ? was : "-");
    return rc;
}

WAITS static int make(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    (void)tries, (void)err;
    return handover_run(move_once, ctx, key, arena);
}

static void look_at_host(struct neutron *neutron, const char *host)
{
    MIRROR_EACH_BY(r, &neutron->rest.mirror, ROUTER, "host", host)
        agent_look_at(neutron->routers, r->key);
}

static void heard_of(struct neutron *neutron, const Rs__NeutronHost *host)
{
    enum { GAP_S = NETWORK_ALIVE_S + 5 };
    const struct mirror *mirror = &neutron->rest.mirror;
    int64_t              now = env_now(mirror->env);

    if (now - neutron->heartbeat > GAP_S * NS_PER_S)
        neutron->since = now;
    neutron->heartbeat = now;
    look_at_host(neutron, "");
    for (const struct mirror_record *r = mirror->first[NETWORK_HOST]; r; r = r->after)
        if (NETWORK_HOST_OF(r) == host || NETWORK_HOST_OF(r)->n_links_down || host_failed(neutron, NETWORK_HOST_OF(r), true))
            look_at_host(neutron, NETWORK_HOST_OF(r)->name);
}

/* Hosts give signs of life by their records; when one's stay out, another's make the agent look. */
static void changed(void *ctx, const char *key)
{
    struct neutron *neutron = ctx;
    const char     *prefix = neutron_kinds[NETWORK_HOST].prefix;

    const struct mirror_record *host = key ? mirror_find(&neutron->rest.mirror, NETWORK_HOST, key) : NULL;
    if (host)
        heard_of(neutron, NETWORK_HOST_OF(host));
    else if (key == NULL || strncmp(key, prefix, strlen(prefix)) == 0)
        agent_look(neutron->routers);
    const struct mirror_record *starter = mirror_get(&neutron->rest.mirror, ROUTER, starter_router(&neutron->rest.mirror));
    if (starter && ROUTER_OF(starter)->host[0] == '\0')   /* This change may be its first guest. */
        agent_look_at(neutron->routers, starter->key);
}

int host_work_start(struct neutron *neutron, struct error *err)
{
    struct mirror             *mirror = &neutron->rest.mirror;
    const struct agent_options options = { .mirror = mirror, .name = "routers", .kind = ROUTER, .wants = wants, .make = make, .ctx = neutron };
    int                        rc = agent_start(&options, &neutron->routers);

    if (rc)
        return error_set(err, rc, "no agent for routers: %s", error_text(rc));
    neutron->since = neutron->heartbeat = env_now(mirror->env);
    neutron->listener = (struct mirror_listener) { .changed = changed, .ctx = neutron };
    mirror_listen(mirror, &neutron->listener);
    return 0;
}

void host_work_stop(struct neutron *neutron)
{
    if (neutron->routers == NULL)
        return;
    mirror_unlisten(&neutron->rest.mirror, &neutron->listener);
    neutron->routers = agent_stop(neutron->routers);
}
