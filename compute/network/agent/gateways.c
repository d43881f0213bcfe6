/* See gateways.h. */
#include "compute/network/agent/gateways.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/record.h"
#include "compute/network/agent/gateway_socket.h"
#include "compute/network/agent/private.h"
#include "compute/network/gateway_report.h"
#include "proto/balancer.pb-c.h"

enum {
    LOOK_S = 2,
    SUBNET_BITS_MAX = 30 /* In a smaller subnet the first address is a machine's. */
};

struct gateway {
    struct gateway *next;
    char network_id[MIRROR_KEY_MAX];
    const struct carrier *carrier;
    bool used, carries; /* A router or load balancer is on the network; one of them is here. */
    bool open;          /* The socket is. Else it belongs to network_gateways_run() and its worker. */
    int rc;             /* Of the last attempt to open it. */
    struct gateway_socket socket;
    struct gateway_watch watch;
};

/* --- Which gateways are probed. --- */

static const struct carrier *carrier_of(const struct network_agent *a, const Rs__NeutronNetwork *network)
{
    for (uint32_t i = 0; i < a->carriers.count; i++)
        if (strcmp(a->carriers.carrier[i].network, network->physical_network) == 0)
            return &a->carriers.carrier[i];
    return NULL;
}

/* Every host chooses the same subnet. False: none has an IPv4 gateway. */
static bool find_target(const struct mirror *mirror, const Rs__NeutronNetwork *network,
                        struct gateway_target *ret)
{
    const Rs__NeutronSubnet *oldest = NULL;

    MIRROR_EACH_BY(r, mirror, SUBNET, "network_id", network->id) {
        const Rs__NeutronSubnet *subnet = SUBNET_OF(r);
        struct prefix prefix;
        struct ip address;

        if (!ip_parse(subnet->gateway_ip, &address) || address.version != 4 ||
            !prefix_parse(subnet->cidr, &prefix, NULL) || prefix.bits > SUBNET_BITS_MAX ||
            ip_equal(prefix.first, address) || (oldest && oldest->created_at <= subnet->created_at))
            continue;
        oldest = subnet;
        ret->address = (uint32_t)address.number;
        ret->subnet = (uint32_t)prefix.first.number;
    }
    ret->vlan = strcmp(network->type, "vlan") == 0 ? (uint32_t)network->segmentation_id : 0;
    return oldest != NULL;
}

static bool is_same(const struct gateway *g, const char *network_id, const struct gateway_target *target)
{
    const struct gateway_target *old = &g->socket.target;

    return strcmp(g->network_id, network_id) == 0 && old->interface == target->interface &&
           old->vlan == target->vlan && old->address == target->address && old->subnet == target->subnet;
}

/* Adds it if it is new. NULL: the network is not probed, and '*io_full' is set if only the limit is why. */
static struct gateway *gateway_of(struct network_agent *a, const char *network_id, bool *io_full)
{
    const struct mirror_record *network = mirror_get(a->mirror, NETWORK, network_id);
    const struct carrier *carrier = network ? carrier_of(a, NETWORK_OF(network)) : NULL;
    struct gateway_target target = {.interface = carrier ? carrier->interface : NULL};
    struct gateway **at = &a->gateways;
    uint32_t count = 0;

    if (!carrier || !find_target(a->mirror, NETWORK_OF(network), &target))
        return NULL;
    for (; *at; at = &(*at)->next, count++)
        if (is_same(*at, network_id, &target))
            return *at;
    assert(count <= GATEWAYS_MAX);
    *io_full |= count == GATEWAYS_MAX;
    *at = count < GATEWAYS_MAX ? calloc(1, sizeof **at) : NULL;
    if (!*at)
        return NULL;
    snprintf((*at)->network_id, sizeof(*at)->network_id, "%s", network_id);
    (*at)->carrier = carrier;
    (*at)->socket = (struct gateway_socket){.target = target, .fd = -1};
    return *at;
}

static void note_user(struct network_agent *a, const char *network_id, const char *host, const char *leaves,
                      bool *io_full)
{
    struct gateway *g = host[0] || leaves[0] ? gateway_of(a, network_id, io_full) : NULL;

    if (!g)
        return;
    g->used = true;
    g->carries |= strcmp(host, a->options.host) == 0;
}

/* Returns whether a network is left out for the limit. */
static bool read_records(struct network_agent *a)
{
    bool full = false;

    for (struct gateway *g = a->gateways; g; g = g->next)
        g->used = g->carries = false;
    if (mirror_count_by(a->mirror, NETWORK_HOST, NULL, NULL) < 2)
        return false;
    MIRROR_EACH_BY(r, a->mirror, ROUTER, NULL, NULL)
        note_user(a, ROUTER_OF(r)->gateway_network_id, ROUTER_OF(r)->host, ROUTER_OF(r)->leaves, &full);
    MIRROR_EACH_BY(r, a->mirror, BALANCER, NULL, NULL) {
        const Rs__LbBalancer *lb = MIRROR_MESSAGE(r, Rs__LbBalancer);

        note_user(a, lb->vip_network_id, lb->host, lb->leaves, &full);
    }
    return full;
}

static void sync_socket(void *arg)
{
    struct gateway *g = arg;

    assert(!g->open);
    gateway_socket_close(&g->socket);
    g->rc = g->used ? gateway_socket_open(&g->socket) : 0;
}

WAITS static void sync_gateway(struct network_agent *a, struct gateway *g)
{
    int last_rc = g->rc;

    if (g->used && g->open && gateway_socket_is_bound(&g->socket))
        return;
    g->open = false;
    g->watch = (struct gateway_watch){0};
    if (env_work(a->env, WORK_IO, sync_socket, g) != 0)
        return;
    g->open = g->socket.fd >= 0;
    if (g->rc && g->rc != last_rc)
        log_warn("network.probes", "interface=%s error=%s effect=\"a blocked link there goes unnoticed\"",
                 g->carrier->interface, error_name(g->rc));
}

static void drop(struct gateway **at)
{
    struct gateway *g = *at;

    *at = g->next;
    gateway_socket_close(&g->socket);
    free(g);
}

void network_gateways_run(void *agent)
{
    struct network_agent *a = agent;
    uint64_t generation = 0;
    bool was_full = false;

    while (a->carriers.count && task_sleep(LOOK_S * NS_PER_S) == 0) {
        bool full = generation == a->mirror->generation ? was_full : read_records(a);

        if (full && !was_full)
            log_warn("network.unprobed",
                     "limit=%d effect=\"a blocked link on further networks goes unnoticed\"", GATEWAYS_MAX);
        was_full = full;
        generation = a->mirror->generation;
        for (struct gateway **at = &a->gateways; *at;) {
            assert((*at)->used || !(*at)->carries);
            sync_gateway(a, *at);
            if ((*at)->used)
                at = &(*at)->next;
            else
                drop(at);
        }
    }
    while (a->gateways)
        drop(&a->gateways);
}

/* --- Probing. --- */

static uint32_t list_silences(const struct network_agent *a, const char *network_id,
                              uint64_t out[GATEWAY_SILENCES_MAX])
{
    uint32_t count = 0;

    MIRROR_EACH_BY(r, a->mirror, NETWORK_HOST, NULL, NULL) {
        const Rs__NeutronGatewayReport *report = gateway_report_of(a->mirror, NETWORK_HOST_OF(r), network_id);

        if (report && report->silence && count < GATEWAY_SILENCES_MAX &&
            strcmp(NETWORK_HOST_OF(r)->name, a->options.host) != 0)
            out[count++] = report->silence;
    }
    return count;
}

static void tick(struct network_agent *a, struct gateway *g)
{
    struct gateway_signs signs = {.carries = g->carries,
                                  .refuted =
                                      gateway_silence_is_refuted(a->mirror, g->network_id, g->watch.silence),
                                  .nonce = env_random64(a->env) | 1};
    uint64_t silences[GATEWAY_SILENCES_MAX];
    bool was_blocked = gateway_watch_is_blocked(&g->watch);

    assert(g->socket.fd >= 0);
    gateway_socket_read(&g->socket, &signs);
    if (g->carrier->missed) { /* carrier.c reports that. */
        g->watch = (struct gateway_watch){0};
        return;
    }
    if (gateway_watch_tick(&g->watch, &signs, silences, list_silences(a, g->network_id, silences)))
        g->watch.pending = gateway_socket_send(&g->socket, &g->watch);
    if (was_blocked != gateway_watch_is_blocked(&g->watch))
        log_write(was_blocked ? LOG_INFO : LOG_WARN, "network.blocked", "interface=%s network=%s blocked=%s",
                  g->carrier->interface, g->network_id, was_blocked ? "no" : "yes");
}

void network_gateways_tick(struct network_agent *a)
{
    for (struct gateway *g = a->gateways; g; g = g->next)
        if (g->open)
            tick(a, g);
}

/* --- Reporting. --- */

/* False: there is nothing to report. */
static bool make_report(const struct gateway *g, Rs__NeutronGatewayReport *ret,
                        uint64_t refutes[GATEWAY_SILENCES_MAX])
{
    rs__neutron_gateway_report__init(ret);
    ret->network_id = (char *)g->network_id;
    ret->silence = g->watch.silence;
    ret->blocked = gateway_watch_is_blocked(&g->watch);
    ret->refutes = refutes;
    ret->n_refutes = gateway_watch_refutes(&g->watch, refutes);
    assert(ret->n_refutes <= GATEWAY_SILENCES_MAX);
    assert(ret->silence || !ret->blocked);
    assert(g->open || !(ret->silence || ret->n_refutes));
    return ret->silence || ret->n_refutes;
}

void network_gateways_put(const struct network_agent *a, struct arena *arena, Rs__NeutronHost *host)
{
    host->gateways = a->gateways ? arena_array(arena, Rs__NeutronGatewayReport *, GATEWAYS_MAX) : NULL;
    host->n_gateways = 0;
    for (const struct gateway *g = a->gateways; g && host->gateways; g = g->next) {
        Rs__NeutronGatewayReport report;
        uint64_t refutes[GATEWAY_SILENCES_MAX];
        Rs__NeutronGatewayReport *copy =
            make_report(g, &report, refutes) ? record_copy(arena, &report.base) : NULL;

        assert(host->n_gateways < GATEWAYS_MAX);
        if (copy)
            host->gateways[host->n_gateways++] = copy;
    }
}

static bool are_equal(const Rs__NeutronGatewayReport *a, const Rs__NeutronGatewayReport *b)
{
    return strcmp(a->network_id, b->network_id) == 0 && a->silence == b->silence &&
           a->blocked == b->blocked && a->n_refutes == b->n_refutes &&
           (!a->n_refutes || memcmp(a->refutes, b->refutes, a->n_refutes * sizeof a->refutes[0]) == 0);
}

bool network_gateways_are_reported(const struct network_agent *a, const Rs__NeutronHost *own)
{
    size_t n = 0;

    for (const struct gateway *g = a->gateways; g; g = g->next) {
        Rs__NeutronGatewayReport report;
        uint64_t refutes[GATEWAY_SILENCES_MAX];

        if (make_report(g, &report, refutes) &&
            (n == own->n_gateways || !are_equal(&report, own->gateways[n++])))
            return false;
    }
    return n == own->n_gateways;
}

bool network_gateways_hold_up(const struct network_agent *a)
{
    for (const struct gateway *g = a->gateways; g; g = g->next)
        if (g->carries && gateway_watch_is_blocked(&g->watch))
            return true;
    return false;
}
