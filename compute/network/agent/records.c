/* compute/network/agent/records.c - what the agent writes: that its host lives, and which ports are there. */
#include <unistd.h>

#include "base/log.h"
#include "base/record.h"
#include "compute/network/agent/dns.h"
#include "compute/network/agent/firewall.h"
#include "compute/network/agent/balancer.h"
#include "compute/network/agent/gateways.h"
#include "compute/network/agent/stand_in.h"
#include "compute/network/host.h"
#include "compute/network/vpn/vpn.h"

enum { REPORTS_MAX = 64, ARENA_BYTES = 16 * 1024 * 1024 };   /* Ports in one transaction. */

/* "public=eth1 storage=eth2" without the interfaces. */
static void put_physical(const struct network_agent *a, struct arena *arena, Rs__NeutronHost *host)
{
    const char *p = a->options.physical ? a->options.physical : a->options.netns && !a->site->rehearsal ? "public=" : "";
    size_t      count = 0;

    for (const char *c = p; *c; c++)
        count += *c == '=';
    host->physical_networks = arena_array(arena, char *, count + 1);
    host->n_physical_networks = 0;
    for (; host->physical_networks && *p; p += strcspn(p, " ")) {
        p += strspn(p, " ");
        size_t size = strcspn(p, "= ");
        char  *name = size ? arena_str(arena, slice_of(p, size)) : NULL;
        if (name && host->n_physical_networks < count)
            host->physical_networks[host->n_physical_networks++] = name;
    }
}

/* A program that is installed later counts from the next heartbeat on. */
static void put_features(struct network_agent *a, struct arena *arena, Rs__NeutronHost *host)
{
    static const struct { char *name; const char *program; } features[] = {
        { "haproxy", HAPROXY_PROGRAM },
        { "member-tls", HAPROXY_PROGRAM },   /* Only a proxy of release 0.5 looks for it. */
        { VPN_FEATURE, VPN_PROGRAM },
        { HOST_SHARE_FEATURE, GANESHA_VFS },
    };

    host->features = arena_array(arena, char *, REST_COUNT(features) + 1);
    host->n_features = 0;
    for (uint32_t i = 0; host->features && i < REST_COUNT(features); i++)
        if (!network_stand_in && access(features[i].program, F_OK) == 0)
            host->features[host->n_features++] = features[i].name;
    if (host->features && a->options.physical)
        host->features[host->n_features++] = DNS_UPLINK_FEATURE;
    else if (host->features && a->site->rehearsal)
        host->features[host->n_features++] = HOST_REHEARSAL_FEATURE;
    host->sealing_key = pb_data(slice_of(a->key.public_key, sizeof a->key.public_key));
}

static void put_links(struct network_agent *a, struct arena *arena, Rs__NeutronHost *host)
{
    host->links_down = arena_array(arena, char *, CARRIERS_MAX);
    host->links_unsteady = arena_array(arena, char *, CARRIERS_MAX);
    host->n_links_down = host->n_links_unsteady = 0;
    for (uint32_t i = 0; host->links_down && host->links_unsteady && i < a->carriers.count; i++) {
        struct carrier *c = &a->carriers.carrier[i];
        if (carrier_is_down(c))
            host->links_down[host->n_links_down++] = c->network;
        if (carrier_is_unsteady(c))
            host->links_unsteady[host->n_links_unsteady++] = c->network;
    }
}

void network_records_alive(struct network_agent *a, bool probes, const char **unreachable, size_t count)
{
    int64_t      now = env_now(a->env), wall = env_wall(a->env) / NS_PER_US;
    struct arena arena;

    arena_init(&arena, ARENA_BYTES);
    const struct mirror_record *record = mirror_get(a->mirror, NETWORK_HOST, a->options.host);
    struct txn                 *txn = arena_new(&arena, struct txn);
    Rs__NeutronHost            *host = record ? record_copy(&arena, record->message) : record_new(&arena, &rs__neutron_host__descriptor);
    int                         rc = -ENOMEM;
    if (txn && host) {
        host->name = (char *)(uintptr_t)a->options.host;
        host->tunnel_ip = (char *)(uintptr_t)(a->options.tunnel_ip ? a->options.tunnel_ip : "");
        host->zone = record && host->zone[0] ? host->zone : "nova";
        host->seen_at = wall;
        host->filters_at = host->features_at = host->links_at = wall;   /* A node of release 0.5 distrusts a record without them. */
        host->started_at = a->alive ? host->started_at : wall;
        host->created_at = record ? host->created_at : wall;
        host->probes = probes;
        host->released = a->released;
        host->stopped = a->leaving;
        host->unreachable = (char **)(uintptr_t)unreachable;
        host->n_unreachable = count;
        put_physical(a, &arena, host);
        put_features(a, &arena, host);
        put_links(a, &arena, host);
        network_gateways_put(a, &arena, host);
        txn_begin(txn, a->mirror, &arena);
        if (record)
            txn_require_same(txn, record);
        else
            txn_require(txn, CONTROL_IF_MISSING, 0, "%s%s", neutron_kinds[NETWORK_HOST].prefix, a->options.host);
        txn_put(txn, &host->base, "%s%s", neutron_kinds[NETWORK_HOST].prefix, a->options.host);
        rc = txn_commit(txn);
    }
    arena_done(&arena);
    if (rc == 0)
        a->alive = now ? now : 1;
    else if (rc != -E_CONDITION && rc != a->heartbeat_rc && !task_cancelled())
        log_warn("network.alive", "host=%s error=%s", a->options.host, error_name(rc));
    a->heartbeat_rc = rc;
}

/* One transaction's worth; how many. */
WAITS static uint32_t report_some(struct network_agent *a, struct arena *arena)
{
    struct txn *txn = arena_new(arena, struct txn);
    uint32_t    count = 0;

    if (txn == NULL)
        return 0;
    txn_begin(txn, a->mirror, arena);
    for (const struct want_port *p = a->want->ports; p && count < REPORTS_MAX; p = p->next) {
        const struct mirror_record *record = p->coming || (p->shared && !network_port_made(a, p)) ? NULL : mirror_get(a->mirror, PORT, p->id);
        const char                 *status = p->up && (p->shared || network_port_works(a, p)) ? "ACTIVE" : "DOWN";
        if (record == NULL || strcmp(PORT_OF(record)->status, status) == 0)
            continue;
        Rs__NeutronPort *port = record_copy(arena, record->message);
        if (port == NULL)
            break;
        if (p->up && strcmp(status, "DOWN") == 0)
            log_warn("network.port_down", "port=%s why=\"%s\"", p->id, network_port_made(a, p) ? "its tap, tunnel or physical interface is missing or down" : a->trouble.text);
        port->status = (char *)(uintptr_t)status;
        txn_replace(txn, record, &port->base);
        count++;
    }
    int rc = count ? txn_commit(txn) : 0;
    if (rc && rc != -E_CONDITION && !task_cancelled())
        log_warn("network.report", "host=%s ports=%u error=%s", a->options.host, count, error_name(rc));
    return rc ? 0 : count;             /* After a crossing change there is another round. */
}

void network_records_report(void *agent)
{
    struct network_agent *a = agent;
    struct arena          arena;

    while (event_wait(&a->unreported, TASK_FOREVER) == 0) {
        event_clear(&a->unreported);
        arena_init(&arena, ARENA_BYTES);
        network_firewalls_report(a, &arena);
        if (report_some(a, &arena) == REPORTS_MAX)
            event_set(&a->unreported);
        arena_done(&arena);
    }
}
