/* Probes the other hosts, reports the unreachable ones in this host's heartbeat, and fences this host when it is cut
 * off. docs/decisions/0009-networks-on-hosts.md explains why two hosts never answer for one address. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/log.h"
#include "base/mutant.h"
#include "base/text.h"
#include "compute/network/agent/echo.h"
#include "compute/network/agent/gateways.h"
#include "compute/network/agent/private.h"
#include "compute/network/agent/stand_in.h"
#include "compute/network/handover.h"
#include "compute/network/host.h"

COUNTER(network_fences, "Times that this host stopped its HA routers because it was cut off.");

/* Silence is counted in probes, not in time, so that a stall of this process accuses nobody. */
enum {
    PROBE_MS = 250,
    SUSPECT_PROBES = 3,
    FENCE_PROBES = 8,
    REPORT_PROBES = 10,
    URGENT_HEARTBEAT_MS = 500,
    HEARTBEAT_PATIENCE_MS =
        1000, /* Then an urgent one is begun anew: it may have gone to a dead etcd leader. */
    FAILED_HEARTBEAT_MS = 2000,
    STORE_SILENT_MS = FENCE_PROBES * PROBE_MS
};
static_assert(FENCE_PROBES < REPORT_PROBES, "a host must stop before another takes over");
static_assert(STORE_SILENT_MS + PROBE_MS < HANDOVER_SILENT_MS,
              "also one that had the control store for longer");

struct peer {
    char name[MIRROR_KEY_MAX];
    struct ip ip;
    bool heard;   /* One that never answered, perhaps behind a firewall, is not judged. */
    bool current; /* It was alive when this host last wrote its own heartbeat. */
    uint32_t missed;
    int64_t heard_at;
};

struct peers {
    struct network_agent *agent;
    struct echo echo;
    struct peer *peer; /* By name. */
    uint32_t count;
    uint32_t unfenced_for; /* Probes, up to REPORT_PROBES. */
    uint64_t generation;   /* Of the mirror, when they were read. */
    struct task_group heartbeat, recheck;
    bool beating, rechecking;
    int64_t began;        /* The last heartbeat. */
    int64_t fenced_at_us; /* Wall clock, like seen_at. */
};

static const Rs__NeutronHost *own_record(const struct peers *p)
{
    const struct mirror_record *record = mirror_get(p->agent->mirror, NETWORK_HOST, p->agent->options.host);

    return record ? NETWORK_HOST_OF(record) : NULL;
}

/* Without memory the old list stays. */
static void read_peers(struct peers *p)
{
    const struct mirror *mirror = p->agent->mirror;
    const Rs__NeutronHost *own = own_record(p);
    uint32_t count = 0, old = 0;

    if (!own || p->generation == mirror->generation)
        return;
    struct peer *list = calloc(mirror_count_by(mirror, NETWORK_HOST, NULL, NULL), sizeof *list);
    if (!list)
        return;
    MIRROR_EACH_BY(record, mirror, NETWORK_HOST, NULL, NULL) {
        const Rs__NeutronHost *host = NETWORK_HOST_OF(record);
        struct ip ip;
        if (host == own || !ip_parse(host->tunnel_ip, &ip))
            continue;
        while (old < p->count && strcmp(p->peer[old].name, host->name) < 0)
            old++;
        if (old < p->count && strcmp(p->peer[old].name, host->name) == 0 && ip_equal(p->peer[old].ip, ip))
            list[count] = p->peer[old];
        snprintf(list[count].name, sizeof list[count].name, "%s", host->name);
        list[count].ip = ip;
        list[count++].current = host_alive(host, own->seen_at);
    }
    free(p->peer);
    p->peer = list;
    p->count = count;
    p->generation = mirror->generation;
}

static bool silent_for(const struct peer *peer, uint32_t probes)
{
    return peer->heard && peer->missed >= probes;
}

/* Silence while this host was the one cut off says nothing of the other, which would lose its routers to it. */
static bool is_accused(const struct peers *p, const struct peer *peer)
{
    const struct network_agent *a = p->agent;
    enum gate_state gate = a->gate_of ? a->gate_of(a->gate_ctx, peer->name, peer->heard_at) : GATE_ATTENDED;

    if (gate != GATE_ATTENDED)
        return gate == GATE_CLOSED;
    return !a->fenced && p->unfenced_for == REPORT_PROBES && silent_for(peer, REPORT_PROBES);
}

static void take_reply(struct peers *p, struct ip from)
{
    for (struct peer *peer = p->peer; peer < p->peer + p->count; peer++) {
        if (!ip_equal(peer->ip, from))
            continue;
        if (silent_for(peer, REPORT_PROBES))
            log_info("network.peer", "host=%s reachable=yes", peer->name);
        peer->heard = true;
        peer->heard_at = env_now(p->agent->env);
        peer->missed = 0;
    }
}

WAITS static void recheck(void *arg)
{
    struct peers *p = arg;

    control_recheck(p->agent->mirror->control);
    p->rechecking = false;
}

static bool can_probe(const struct peers *p)
{
    return network_stand_in || p->echo.fd >= 0;
}

static void send_probe(const struct peers *p, struct ip to)
{
    if (network_stand_in)
        network_stand_in->echo_send(p->agent->env, to);
    else
        echo_send(&p->echo, to);
}

static bool receive_reply(const struct peers *p, struct ip *ret_from)
{
    if (network_stand_in)
        return network_stand_in->echo_receive(p->agent->env, ret_from);
    return echo_receive(&p->echo, ret_from);
}

static void probe(struct peers *p)
{
    struct ip from;

    read_peers(p);
    p->unfenced_for = p->agent->fenced ? 0 : p->unfenced_for + (p->unfenced_for < REPORT_PROBES);
    for (uint32_t i = 0; i < p->count; i++)
        p->peer[i].missed += p->peer[i].missed <= REPORT_PROBES;
    while (receive_reply(p, &from))
        take_reply(p, from);
    for (struct peer *peer = p->peer; peer < p->peer + p->count; peer++) {
        send_probe(p, peer->ip);
        if (peer->heard && peer->missed == SUSPECT_PROBES && !p->rechecking)
            p->rechecking = task_spawn(task_sched(), &p->recheck, "network.recheck", recheck, p) == 0;
        if (peer->heard && peer->missed == REPORT_PROBES)
            log_warn("network.peer", "host=%s reachable=no", peer->name);
    }
}

/* Counting itself, does it reach more than half of the hosts? */
static bool has_majority(const struct peers *p, uint32_t probes)
{
    uint32_t hosts = 1, silent = 0;

    for (const struct peer *peer = p->peer; peer < p->peer + p->count; peer++) {
        hosts += peer->current;
        silent += peer->current && silent_for(peer, probes);
    }
    return 2 * silent < hosts;
}

static void judge(struct peers *p)
{
    struct network_agent *a = p->agent;
    const Rs__NeutronHost *own = own_record(p);
    int64_t now_us = env_wall(a->env) / NS_PER_US;
    bool in_touch = own && llabs(now_us - own->seen_at) < (int64_t)STORE_SILENT_MS * 1000;

    if (p->fenced_at_us > now_us) /* The clocks were set back. */
        p->fenced_at_us = now_us;
    if (!a->fenced && !in_touch && !has_majority(p, FENCE_PROBES) && !named_mutant("router-unfenced")) {
        log_warn("network.fenced",
                 "why=\"this host reaches neither most other hosts nor the control store\"");
        counter_inc(network_fences);
        p->fenced_at_us = now_us;
    } else if (a->fenced && in_touch && own->seen_at > p->fenced_at_us) {
        /* The mirror has that heartbeat, so it also has every move that came before. */
        log_info("network.unfenced", "host=%s", a->options.host);
    } else {
        return;
    }
    a->fenced = !a->fenced;
    event_set(&a->news);
}

static bool is_reported(const struct peers *p, const Rs__NeutronHost *own)
{
    size_t n = 0;

    for (const struct peer *peer = p->peer; peer < p->peer + p->count; peer++)
        if (is_accused(p, peer) &&
            (n == own->n_unreachable || strcmp(own->unreachable[n++], peer->name) != 0))
            return false;
    return n == own->n_unreachable;
}

static bool are_links_reported(const struct carriers *carriers, const Rs__NeutronHost *own)
{
    for (const struct carrier *c = carriers->carrier; c < carriers->carrier + carriers->count; c++)
        if (carrier_is_down(c) != texts_have(own->links_down, own->n_links_down, c->network) ||
            carrier_is_unsteady(c) != texts_have(own->links_unsteady, own->n_links_unsteady, c->network))
            return false;
    return true;
}

static bool is_state_reported(const struct network_agent *a, const Rs__NeutronHost *own)
{
    return own->released >= a->released && own->stopped == a->leaving &&
           network_gateways_are_reported(a, own);
}

/* The others take its silence as proof that it has stopped what fails over. */
static bool must_show_life(const struct network_agent *a, const Rs__NeutronHost *own)
{
    return host_unreachable(a->mirror, own) && (mirror_count_by(a->mirror, ROUTER, "host", own->name) ||
                                                mirror_count_by(a->mirror, BALANCER, "host", own->name));
}

/* Does a handover wait for this host to say that a silent one is still unreachable? */
static bool must_accuse_again(const struct network_agent *a, const Rs__NeutronHost *own)
{
    for (size_t i = 0; i < own->n_unreachable; i++) {
        const struct mirror_record *other = mirror_get(a->mirror, NETWORK_HOST, own->unreachable[i]);

        if (other && own->seen_at - NETWORK_HOST_OF(other)->seen_at < HANDOVER_SILENT_MS * INT64_C(1000) &&
            handover_awaited(a->mirror, own->unreachable[i]))
            return true;
    }
    return false;
}

WAITS static void heartbeat(void *arg)
{
    struct peers *p = arg;
    const char **names = calloc(p->count + 1, sizeof *names);
    size_t count = 0;

    for (const struct peer *peer = p->peer; names && peer < p->peer + p->count; peer++)
        if (is_accused(p, peer))
            names[count++] = peer->name;
    if (names)
        network_records_alive(p->agent, can_probe(p), names, count);
    free(names);
    p->beating = false;
}

WAITS static void keep_heartbeat(struct peers *p)
{
    struct network_agent *a = p->agent;
    const Rs__NeutronHost *own = own_record(p);
    int64_t now = env_now(a->env), age_ms = (now - p->began) / NS_PER_MS;
    bool news =
        own && !(is_reported(p, own) && are_links_reported(&a->carriers, own) && is_state_reported(a, own));
    bool urgent = news || a->fenced || !has_majority(p, SUSPECT_PROBES);
    bool due = !own || !a->alive || a->alive < a->heartbeat_wanted ||
               now - a->alive >= NETWORK_ALIVE_S * NS_PER_S || env_wall_stepped(a->env, a->alive);

    /* Routers leave for a lost link only while this node shows that it is there to stop them. */
    urgent |= !p->beating && own && (own->n_links_down || network_gateways_hold_up(a)) &&
              age_ms >= HOST_LINK_REPORT_MS;
    urgent |= own && (must_show_life(a, own) || must_accuse_again(a, own));
    if (p->beating && urgent && age_ms >= HEARTBEAT_PATIENCE_MS) {
        task_group_close(&p->heartbeat);
        task_group_init(&p->heartbeat, a->env->sched);
        p->beating = false;
    }
    if (p->beating)
        return;
    if (!news && !(urgent && age_ms >= URGENT_HEARTBEAT_MS) &&
        !(due && (!p->began || age_ms >= FAILED_HEARTBEAT_MS)))
        return;
    p->began = now;
    p->beating = task_spawn(a->env->sched, &p->heartbeat, "network.heartbeat", heartbeat, p) == 0;
}

WAITS void network_peers_run(void *agent)
{
    struct network_agent *a = agent;
    struct peers p = {.agent = a, .echo = {.fd = -1}};
    struct ip local;

    task_group_init(&p.heartbeat, a->env->sched);
    task_group_init(&p.recheck, a->env->sched);
    if (!network_stand_in && a->options.tunnel_ip && ip_parse(a->options.tunnel_ip, &local)) {
        int rc = echo_open(&p.echo, local, env_random64(a->env));
        if (rc)
            log_warn("network.probes", "error=%s effect=\"no fast failover for this host\"", error_name(rc));
    }
    do {
        if (can_probe(&p)) {
            probe(&p);
            judge(&p);
            network_gateways_tick(a);
        }
        /* No round comes by itself for what this host had stopped already. */
        if (handover_awaited(a->mirror, a->options.host) > a->released)
            event_set(&a->news);
        keep_heartbeat(&p);
    } while (task_sleep((can_probe(&p) ? PROBE_MS : FAILED_HEARTBEAT_MS) * NS_PER_MS) == 0);
    task_group_close(&p.heartbeat);
    task_group_close(&p.recheck);
    echo_close(&p.echo);
    free(p.peer);
}
