/* Gives each share a host, and another one when that host is drained, stops or has been fenced.
 *
 * Two hosts never serve one share. It leaves a host only when the host has reported its stop, or is off the network
 * for certain (docs/design/fencing.md). Every proxy runs this agent, as for routers. */
#include <stdio.h>

#include "base/log_event.h"
#include "compute/network/handover.h"
#include "compute/network/host.h"
#include "compute/network/ipam.h"
#include "compute/server/host.h"
#include "compute/share/private.h"

#define NO_HOST "No compute host can serve shares on its network. A host needs the package nfs-ganesha-vfs."

static struct mirror *networks_of(const struct manila *manila)
{
    return neutron_mirror(manila->neutron);
}

static struct mirror *hosts_of(const struct manila *manila)
{
    return &manila->nova->rest.mirror;
}

static int64_t now_us(const struct manila *manila)
{
    return env_wall(manila->rest.env) / NS_PER_US;
}

/* --- Hosts. --- */

static const char *network_of(const struct manila *manila, const Rs__ShareServer *server)
{
    const struct mirror_record *port = mirror_get(networks_of(manila), PORT, server->port_id);

    return port ? PORT_OF(port)->network_id : "";
}

static bool can_serve(const struct manila *manila, const Rs__NeutronHost *host, const char *network_id)
{
    return host_has_feature(host, HOST_SHARE_FEATURE) && host_reaches(networks_of(manila), host, network_id);
}

static bool takes_more(const struct manila *manila, const Rs__NeutronHost *host, const char *network_id)
{
    const Rs__NovaHost *machine = host_find(hosts_of(manila), host->name);

    return machine && !machine->disabled && !host_is_leaving(machine) &&
           schedule_alive(hosts_of(manila), machine, now_us(manila)) &&
           host_takes_more(manila->neutron, host) && !host_is_late(manila->neutron, host) &&
           host_has_link(networks_of(manila), host, network_id);
}

/* The other host with the fewest shares; "": none takes this one. */
static const char *choose_host(const struct manila *manila, const Rs__ShareServer *server)
{
    const char *best = "", *network_id = network_of(manila, server);
    uint32_t least = UINT32_MAX;

    MIRROR_EACH_BY(r, networks_of(manila), NETWORK_HOST, NULL, NULL) {
        const Rs__NeutronHost *host = NETWORK_HOST_OF(r);
        uint32_t count = mirror_count_by(networks_of(manila), SHARE_SERVER, "host", host->name);

        if (count < least && !share_text_is(host->name, server->host) &&
            can_serve(manila, host, network_id) && takes_more(manila, host, network_id)) {
            least = count;
            best = host->name;
        }
    }
    return best;
}

/* A host that is only busy or away for now is no fault of the share. */
static char *why_unplaced(const struct manila *manila, const Rs__ShareServer *server)
{
    MIRROR_EACH_BY(r, networks_of(manila), NETWORK_HOST, NULL, NULL)
        if (can_serve(manila, NETWORK_HOST_OF(r), network_of(manila, server)))
            return "";
    return NO_HOST;
}

/* A host that does not fence itself is off only by an operator's word, as for an evacuation. */
static bool is_off_the_network(const struct manila *manila, const char *name)
{
    const struct mirror *hosts = hosts_of(manila);
    const Rs__NovaHost *host = host_find(hosts, name);

    if (host == NULL)
        return mirror_get(networks_of(manila), NETWORK_HOST, name) == NULL;
    return host_fences_itself(hosts, name) ? host_is_fenced(hosts, name) : host->forced_down;
}

static bool has_let_go(const struct manila *manila, const Rs__ShareServer *server)
{
    const Rs__ShareReport *report = share_report(networks_of(manila), server);

    return (server->stopped || server->leaving) && report && !report->serving;
}

static bool should_leave(const struct manila *manila, const Rs__ShareServer *server)
{
    const struct mirror_record *record = mirror_get(networks_of(manila), NETWORK_HOST, server->host);
    const Rs__NovaHost *host = host_find(hosts_of(manila), server->host);
    const char *network_id = network_of(manila, server);

    if (host && (host_is_draining(hosts_of(manila), server->host) || host_is_leaving(host)))
        return true;
    return record && (!can_serve(manila, NETWORK_HOST_OF(record), network_id) ||
                      host_lost_link(networks_of(manila), NETWORK_HOST_OF(record), network_id));
}

/* --- The next step. --- */

/* False: the record stays as it is. The texts of '*next' are borrowed from the mirrors. */
static bool plan(const struct manila *manila, const Rs__ShareServer *server, Rs__ShareServer *next)
{
    *next = *server;
    next->generation++;
    if (!server->host[0]) {
        next->host = server->stopped ? "" : (char *)choose_host(manila, server);
        next->unplaced = server->stopped || next->host[0] ? "" : why_unplaced(manila, server);
        return next->host[0] || !share_text_is(next->unplaced, server->unplaced);
    }
    bool is_released = has_let_go(manila, server);
    if (is_released || is_off_the_network(manila, server->host)) {
        const char *other = server->stopped ? "" : choose_host(manila, server);
        bool is_known = mirror_get(networks_of(manila), NETWORK_HOST, server->host) != NULL;
        if (server->stopped || other[0] ||
            !is_known) /* Without another, the same host goes on when it can. */
            next->host = (char *)other;
        next->leaving = false;
        return is_released || next->host != server->host;
    }
    next->leaving = !server->stopped && !server->leaving && should_leave(manila, server) &&
                    choose_host(manila, server)[0];
    return next->leaving;
}

/* Rewriting the lease orders the move against the fenced host's return, which opens its gate. */
static void hold_fence(const struct manila *manila, struct txn *txn, const char *host)
{
    struct mirror *own = txn->mirror;
    const struct mirror_record *lease = host_lease(hosts_of(manila), host);

    if (!host_is_fenced(hosts_of(manila), host))
        return;
    txn->mirror = txn->also = hosts_of(manila);
    txn_replace(txn, lease, lease->message);
    txn->mirror = own;
}

static bool has_volume(const struct manila *manila, const char *id)
{
    return mirror_get(manila->rest.borrowed, mirror_kind_of(manila->rest.borrowed, "volume/"), id) != NULL;
}

struct move {
    struct manila *manila;
    char from[REST_TEXT_MAX + 1], to[REST_TEXT_MAX + 1];
};

static int place(struct rest_call *call)
{
    struct move *move = (struct move *)call->inside->arg;
    const struct manila *manila = move->manila;
    const struct mirror_record *record = mirror_get(call->mirror, SHARE_SERVER, call->param[0]);
    Rs__ShareServer next;

    move->to[0] = '\0';
    if (record == NULL)
        return 0;
    const Rs__ShareServer *server = SERVER_RECORD_OF(record);
    if (!has_volume(manila, server->id)) { /* A recovery of the cloud has dropped the record. */
        share_require(call->txn, manila->rest.borrowed,
                      rest_str(call, arena_printf(call->arena, "volume/%s", server->id)), NULL);
        share_server_drop(call, record);
        return 0;
    }
    if (!plan(manila, server, &next))
        return 0;
    bool is_move = !share_text_is(next.host, server->host);
    next.placement += is_move;
    txn_replace(call->txn, record, &next.base);
    if (!is_move)
        return 0;
    hold_fence(manila, call->txn, server->host);
    handover_hold(call->txn, next.host);
    snprintf(move->from, sizeof move->from, "%s", server->host);
    snprintf(move->to, sizeof move->to, "%s", next.host);
    Rs__NeutronPort *port = txn_edit(call->txn, PORT, server->port_id);
    if (port == NULL)
        return 0;
    port->host = next.host;
    port->status = "DOWN";
    txn_set(call->txn, PORT, port->id, &port->base);
    return 0;
}

/* --- The agent. --- */

static bool wants(void *manila, const struct mirror_record *record)
{
    return !has_volume(manila, SERVER_RECORD_OF(record)->id) ||
           plan(manila, SERVER_RECORD_OF(record), &(Rs__ShareServer){0});
}

WAITS static int make(void *manila, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct move move = {.manila = manila};
    const char *id = key + strlen(neutron_kinds[SHARE_SERVER].prefix);

    (void)tries, (void)arena;
    int rc = rest_inside(neutron_rest(move.manila->neutron), &(struct rest_inside){.param = id, .arg = &move},
                         place, err);
    if (rc == 0 && move.to[0])
        log_event_with(LOG_EVENT(LOG_INFO, "share.host", .kind = "share", .id = id), "host=%s was=%s",
                       move.to, move.from[0] ? move.from : "-");
    return rc;
}

static void look_at_host(const struct manila *manila, const char *host)
{
    MIRROR_EACH_BY(r, networks_of(manila), SHARE_SERVER, "host", host)
        agent_look_at(manila->placer, r->key);
}

/* A host's heartbeat concerns the shares that wait for a host, and those of hosts in trouble. */
static void look_at_hosts(const struct manila *manila)
{
    const struct mirror *hosts = hosts_of(manila);

    look_at_host(manila, "");
    MIRROR_EACH_BY(r, networks_of(manila), NETWORK_HOST, NULL, NULL) {
        const Rs__NeutronHost *host = NETWORK_HOST_OF(r);
        const Rs__NovaHost *machine = host_find(hosts, host->name);

        if (machine == NULL || machine->disabled || host_is_leaving(machine) || host->n_links_down ||
            host->n_gateways || !schedule_alive(hosts, machine, now_us(manila)) ||
            !host_has_feature(host, HOST_SHARE_FEATURE))
            look_at_host(manila, host->name);
    }
}

static const char *id_of(const char *key, const char *prefix)
{
    return slice_starts(slice_str(key), slice_str(prefix)) ? key + strlen(prefix) : NULL;
}

static void network_changed(void *ctx, const char *key)
{
    struct manila *manila = ctx;
    const struct mirror *mirror = networks_of(manila);
    const struct mirror_record *port = key ? mirror_find(mirror, PORT, key) : NULL;
    const char *id;

    if (key == NULL) {
        share_servers_look(manila, NULL);
    } else if ((id = id_of(key, neutron_kinds[SHARE_SERVER].prefix))) {
        share_servers_look(manila, id);
    } else if ((id = id_of(key, neutron_kinds[SHARE_REPORT].prefix))) {
        const struct mirror_record *server = mirror_get(mirror, SHARE_SERVER, id);
        share_servers_look(manila, id);
        if (server)
            agent_look_at(manila->placer, server->key);
    } else if (port && PORT_OF(port)->share_id[0]) {
        share_servers_look(manila, PORT_OF(port)->share_id);
    } else if (mirror->first[SHARE_SERVER] && id_of(key, neutron_kinds[NETWORK_HOST].prefix)) {
        if (mirror_find(mirror, NETWORK_HOST, key))
            look_at_hosts(manila);
        else
            agent_look(manila->placer);
    }
}

static void host_changed(void *manila, const char *key)
{
    if (networks_of(manila)->first[SHARE_SERVER] &&
        (key == NULL || id_of(key, nova_kinds[SERVER_HOST].prefix) ||
         id_of(key, nova_kinds[HOST_LEASE].prefix)))
        look_at_hosts(manila);
}

int share_placer_start(struct manila *manila)
{
    const struct agent_options options = {.mirror = networks_of(manila),
                                          .name = "share-hosts",
                                          .kind = SHARE_SERVER,
                                          .wants = wants,
                                          .make = make,
                                          .ctx = manila};
    int rc = agent_start(&options, &manila->placer);

    if (rc)
        return rc;
    manila->networks = (struct mirror_listener){.changed = network_changed, .ctx = manila};
    manila->hosts = (struct mirror_listener){.changed = host_changed, .ctx = manila};
    mirror_listen(networks_of(manila), &manila->networks);
    mirror_listen(hosts_of(manila), &manila->hosts);
    return 0;
}

/* --- For operators. --- */

uint32_t manila_count_on(struct manila *manila, const char *host, const char **ret_obstacle)
{
    uint32_t count = 0;

    *ret_obstacle = "";
    MIRROR_EACH_BY(r, networks_of(manila), SHARE_SERVER, "host", host) {
        count++;
        if (!SERVER_RECORD_OF(r)->stopped && !choose_host(manila, SERVER_RECORD_OF(r))[0])
            *ret_obstacle = "no other host can serve its shares";
    }
    return count;
}

const char *share_outage(const struct manila *manila, const char *id)
{
    const struct mirror_record *record = mirror_get(networks_of(manila), SHARE_SERVER, id);

    if (record == NULL)
        return NULL;
    const Rs__ShareServer *server = SERVER_RECORD_OF(record);
    const Rs__NovaHost *host = host_find(hosts_of(manila), server->host);
    if (!server->host[0])
        return server->stopped ? NULL : "no compute host takes it";
    if (host == NULL || schedule_alive(hosts_of(manila), host, now_us(manila)))
        return NULL;
    if (is_off_the_network(manila, server->host))
        return "its host is down, and no other host takes it";
    return host_fences_itself(hosts_of(manila), server->host) ? "its host is down, and is not fenced yet"
                                                              : "its host is down, and does not fence itself";
}
