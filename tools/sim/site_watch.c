/* tools/sim/site_watch.c - see site_watch.h. */
#include "tools/sim/site_watch.h"

#include <stdio.h>
#include <stdlib.h>

#include "admin/health/health.h"
#include "base/json.h"
#include "cluster/rooms.h"
#include "compute/network/private.h"
#include "compute/server/host.h"

enum {
    LOOK_MS = 50,
    DEAF_MS = 400,  /* From one claim to the next, with a look and the kernel's delay. */
    AWAY_S = 15,    /* A lease period, less the time since the last renewal. */
    OUTAGE_S = 12,  /* A shorter one may be an election in the control store. */
    RETURN_S = 8,   /* A host that is back for so long has renewed its lease. */
    CLEANED_S = 45, /* And by then it has removed what it has lost. */
    STALLED_S = 10  /* A guest whose disk has taken no write for so long is of no use. */
};

static bool is_cut(const struct site *site, uint32_t a, uint32_t b)
{
    return site->net.cut[a][b] || site->net.cut[b][a];
}

/* --- Who has been away. --- */

static void follow_presence(struct site_watch *w, uint32_t id)
{
    const struct site *site = w->site;
    int64_t now = site->sim.now;

    if (!site_serves(site, id))
        w->host[id].idle_at = now;
    if (site_serves(site, id) && site_serves(site, SITE_STORE) && !is_cut(site, id, SITE_STORE) &&
        !site->node[id].process->cloud.rooms->sidelined) {
        w->host[id].present_at = now;
        return;
    }
    if (now - w->host[id].away_at > RETURN_S * NS_PER_S)
        w->host[id].away_since = now;
    w->host[id].away_at = now;
    if (now - w->host[id].present_at >= OUTAGE_S * NS_PER_S)
        w->host[id].outage_at = now;
}

/* Is it away, although another host has been back for a lease period? */
static bool is_overdue(const struct site_watch *w, uint32_t id)
{
    int64_t now = w->site->sim.now;

    if (w->host[id].away_at != now || now - w->host[id].away_since < AWAY_S * NS_PER_S)
        return false;
    for (uint32_t other = SITE_FIRST; other <= site_last_proxy(&w->site->shape); other++)
        if (other != id && now - w->host[other].outage_at >= SITE_LEASE_S * NS_PER_S)
            return true;
    return false;
}

static void mark_guests(struct site_watch *w, uint32_t id)
{
    struct site_guest *guest = w->site->node[id].machine.guest;
    bool overdue = is_overdue(w, id), cleaned = w->site->sim.now - w->host[id].away_at > CLEANED_S * NS_PER_S;

    for (uint32_t i = 0; i < SITE_SERVERS; i++)
        guest[i].forfeit = overdue || (guest[i].forfeit && !cleaned);
}

/* --- Who has an address. --- */

static bool has_guest(const struct site_node *node, uint32_t server)
{
    return node->machine.guest[server].state == GUEST_RUNNING && node->machine.tap[server] &&
           site_gate_passes(node);
}

static bool has_router(const struct site_node *node, uint32_t router)
{
    return site_router_forwards(node, router) && !node->machine.unplugged;
}

static void check_guest_address(struct site *site, uint32_t server)
{
    uint32_t owner = 0;

    for (uint32_t id = SITE_FIRST; id <= site_last_proxy(&site->shape); id++) {
        if (!has_guest(&site->node[id], server))
            continue;
        if (owner)
            sim_fail(&site->sim, "the address of server %u has two owners: nodes %u and %u", server, owner,
                     id);
        owner = id;
    }
}

/* Could a claim of a later owner reach this copy now? */
static bool hears_successor(const struct site *site, uint32_t id, uint32_t successor)
{
    return !site->node[id].machine.unplugged && !site->node[successor].machine.unplugged &&
           site_serves(site, successor);
}

/* 0: no other machine has a later copy. */
static uint32_t successor_of(const struct site_watch *w, uint32_t id, uint32_t router)
{
    uint32_t last = id;

    for (uint32_t other = SITE_FIRST; other <= site_last_proxy(&w->site->shape); other++)
        if (w->host[other].copy[router].began > w->host[last].copy[router].began)
            last = other;
    return last == id ? 0 : last;
}

/* The limit in docs/design/fencing.md: a host without a running node, whose link was down when its router moved,
 * knows of the move only from the first claim after the link has returned. */
static void follow_copy(struct site_watch *w, uint32_t id, uint32_t router)
{
    struct site_copy *copy = &w->host[id].copy[router];
    uint32_t successor = successor_of(w, id, router);
    int64_t now = w->site->sim.now;

    if (!copy->began || !successor)
        return;
    bool first = !copy->replaced;
    copy->replaced = true;
    if (hears_successor(w->site, id, successor))
        return;
    if (now <= copy->deaf_until || (first && now - w->host[id].idle_at < SITE_LEASE_S * NS_PER_S))
        copy->deaf_until = now + DEAF_MS * NS_PER_MS;
}

static void check_router_address(struct site_watch *w, uint32_t router)
{
    struct site *site = w->site;
    uint32_t owner = 0;

    for (uint32_t id = SITE_FIRST; id <= site_last_proxy(&site->shape); id++) {
        struct site_copy *copy = &w->host[id].copy[router];

        if (!site->node[id].machine.router[router])
            *copy = (struct site_copy){0};
        else if (!copy->began || copy->revision != site->node[id].machine.revision[router])
            *copy =
                (struct site_copy){.began = ++w->copies, .revision = site->node[id].machine.revision[router]};
    }
    for (uint32_t id = SITE_FIRST; id <= site_last_proxy(&site->shape); id++) {
        follow_copy(w, id, router);
        if (!has_router(&site->node[id], router) || site->sim.now < w->host[id].copy[router].deaf_until)
            continue;
        if (owner)
            sim_fail(&site->sim, "the address of router %u has two owners: nodes %u and %u", router, owner,
                     id);
        owner = id;
    }
}

/* A claim stops the whole copy. While none can be heard, only the gate stops that of a node that is dead or hangs. */
static bool has_inner_address(const struct site_watch *w, uint32_t id, uint32_t router)
{
    return site_router_forwards(&w->site->node[id], router) &&
           w->site->sim.now >= w->host[id].copy[router].deaf_until;
}

static void check_inner_address(const struct site_watch *w, uint32_t router)
{
    struct site *site = w->site;

    for (uint32_t a = SITE_FIRST; a <= site_last_proxy(&site->shape); a++)
        for (uint32_t b = a + 1; b <= site_last_proxy(&site->shape); b++)
            if (has_inner_address(w, a, router) && has_inner_address(w, b, router))
                sim_fail(&site->sim, "the inner address of router %u has two owners: nodes %u and %u", router,
                         a, b);
}

void site_watch_routers(struct site_watch *watch)
{
    for (uint32_t i = 0; i < SITE_ROUTERS && !watch->ended; i++) {
        check_router_address(watch, i);
        check_inner_address(watch, i);
    }
}

static void look(void *arg)
{
    struct site_watch *w = arg;

    if (w->ended)
        return;
    for (uint32_t id = SITE_FIRST; id <= site_last_proxy(&w->site->shape); id++)
        follow_presence(w, id);
    for (uint32_t id = SITE_FIRST; id <= site_last_proxy(&w->site->shape); id++)
        mark_guests(w, id);
    for (uint32_t i = 0; i < SITE_SERVERS; i++)
        check_guest_address(w->site, i);
    site_watch_routers(w);
    sim_after(&w->site->sim, LOOK_MS * NS_PER_MS, look, w);
}

void site_watch_start(struct site_watch *watch, struct site *site)
{
    *watch = (struct site_watch){.site = site};
    look(watch);
}

/* --- What health says. --- */

/* The report is empty if the node cannot be asked. */
static struct health_report ask_health(const struct site *site, uint32_t id)
{
    struct site_process *p = site->node[id].process;
    struct health_report report = {0};

    if (p && !site->node[id].loop->frozen && p->cloud.services->health)
        health_report(&p->cloud, &report);
    return report;
}

static bool says(const struct site *site, uint32_t id, const char *check, const char *words)
{
    struct health_report report = ask_health(site, id);
    bool found = false;

    for (const struct health_finding *f = report.findings.first; f; f = f->next)
        found |= strcmp(f->name, check) == 0 && strstr(f->cause, words);
    health_report_done(&report);
    return found;
}

static bool any_says(const struct site *site, const char *check, const char *words)
{
    for (uint32_t id = SITE_FIRST; id <= site_last_proxy(&site->shape); id++)
        if (says(site, id, check, words))
            return true;
    return false;
}

/* Without the control store a node knows nothing of servers, and says that instead. */
static bool is_blind(const struct site *site, uint32_t id)
{
    return says(site, id, "control_store_down", "") || says(site, id, "starting", "");
}

static bool all_are_blind(const struct site *site)
{
    for (uint32_t id = SITE_FIRST; id <= site_last_proxy(&site->shape); id++)
        if (site->node[id].process && !site->node[id].loop->frozen && !is_blind(site, id))
            return false;
    return true;
}

static bool names_link(const struct site *site, uint32_t id)
{
    char words[32];

    snprintf(words, sizeof words, "host node%u has no link", id);
    return any_says(site, "link_down", words) || is_blind(site, id);
}

/* 'asked' 0: any node. */
static bool names_node(const struct site *site, uint32_t asked, uint32_t id)
{
    char words[32];

    snprintf(words, sizeof words, "node %u (", id);
    return asked ? says(site, asked, "node_down", words) : any_says(site, "node_down", words);
}

static bool names_path(const struct site *site, uint32_t a, uint32_t b)
{
    char words[48];

    snprintf(words, sizeof words, "host node%u and host node%u", a < b ? a : b, a < b ? b : a);
    if (names_node(site, a, b) && names_node(site, b, a))
        return true;
    return any_says(site, "link_down", words) || is_blind(site, a) || is_blind(site, b);
}

static bool could_take_router(const struct site *site, uint32_t id)
{
    for (uint32_t other = 1; other <= site_last_proxy(&site->shape); other++)
        if (is_cut(site, id, other) && site_gate_passes(&site->node[other]))
            return false;
    return !site->node[id].machine.unplugged;
}

/* The host that has it by the records of a node that serves, or that it waits to leave. "": there is none. */
static const char *recorded_host(const struct site *site, uint32_t node, uint32_t router)
{
    const struct mirror *mirror = neutron_mirror(site->node[node].process->cloud.services->neutron);
    char id[UUID_TEXT_MAX];
    const Rs__NeutronRouter *r = ROUTER_OF(mirror_get(mirror, ROUTER, site_id(SITE_ROUTER, router, id)));

    return r->host[0] ? r->host : r->leaves;
}

static uint32_t node_named(const char *host)
{
    return (uint32_t)strtoul(host + strlen("node"), NULL, 10);
}

/* Or the host that should have it says that it knows nothing. Words do not excuse a failover that was possible. */
static bool names_router(const struct site *site, uint32_t router)
{
    char id[UUID_TEXT_MAX];
    bool named = any_says(site, "servers_stranded", site_id(SITE_ROUTER, router, id));

    for (uint32_t node = SITE_FIRST; node <= site_last_proxy(&site->shape); node++) {
        if (!site_serves(site, node) || is_blind(site, node))
            continue;
        const struct services *services = site->node[node].process->cloud.services;
        const char *host = recorded_host(site, node, router);
        if (host_is_fenced(&nova_rest(services->nova)->mirror, host) && could_take_router(site, node))
            return false;
        named |= host[0] && is_blind(site, node_named(host));
    }
    return named;
}

/* Its node told the control store that it stops, so the others knew better. */
static void check_router_placement(struct site *site, uint32_t router)
{
    for (uint32_t node = SITE_FIRST; node <= site_last_proxy(&site->shape); node++) {
        if (!site_serves(site, node) || is_blind(site, node) || !could_take_router(site, node))
            continue;
        const struct services *services = site->node[node].process->cloud.services;
        const char *host = recorded_host(site, node, router);
        const struct mirror_record *lease = host_lease(&nova_rest(services->nova)->mirror, host);
        const struct site_node *its = lease ? &site->node[node_named(host)] : NULL;

        if (its && LEASE_OF(lease)->stopped && its->machine.was_stopped && !its->machine.router[router])
            sim_fail(&site->sim, "router %u was given to node %u, which had stopped", router, its->id);
    }
}

/* --- Whether a server is reachable from outside. --- */

struct obstacle {
    const char *what; /* NULL: there is none. */
    bool named;       /* Health names its cause. */
};

static struct obstacle find_router_obstacle(const struct site *site, uint32_t router, uint32_t host)
{
    bool named = names_router(site, router);
    struct obstacle found = {"its router runs nowhere", named};

    for (uint32_t id = SITE_FIRST; id <= site_last_proxy(&site->shape); id++) {
        const struct site_node *node = &site->node[id];

        if (!site_router_forwards(node, router))
            continue;
        if (node->machine.unplugged)
            found = (struct obstacle){"its router has no link",
                                      names_link(site, id) || (named && !site_serves(site, id))};
        else if (id != host && is_cut(site, id, host))
            found = (struct obstacle){"its router does not reach it",
                                      names_path(site, id, host) || (named && !site_serves(site, id))};
        else
            return (struct obstacle){0};
    }
    return found;
}

/* A host without the control store may not know that it was given the server. A host that has no witnesses,
 * and loses power, counts as dead only a minute after the asking node has started. */
static bool is_named_absent(const struct site *site, uint32_t id, uint32_t server)
{
    const struct site_node *node = &site->node[id];

    if (node->machine.guest[server].state == GUEST_NONE)
        return is_blind(site, id);
    return node->machine.guest[server].state == GUEST_OFF && !node->process && names_node(site, 0, id);
}

static bool awaits_absent_host(const struct site *site, uint32_t server)
{
    char id[UUID_TEXT_MAX];

    for (uint32_t node = SITE_FIRST; node <= site_last_proxy(&site->shape); node++) {
        if (!site_serves(site, node) || is_blind(site, node))
            continue;
        const struct mirror *mirror = &nova_rest(site->node[node].process->cloud.services->nova)->mirror;
        const char *host = SERVER_OF(mirror_get(mirror, SERVER, site_id(SITE_SERVER, server, id)))->host;
        if (host[0] && is_named_absent(site, node_named(host), server))
            return true;
    }
    return false;
}

static struct obstacle find_obstacle(const struct site *site, uint32_t server)
{
    struct obstacle found = {"it does not run", false};
    bool runs = false;

    for (uint32_t id = SITE_FIRST; id <= site_last_proxy(&site->shape); id++) {
        const struct site_guest *guest = &site->node[id].machine.guest[server];

        if (!has_guest(&site->node[id], server)) {
            runs |= guest->state == GUEST_RUNNING;
            found.named |= guest->state != GUEST_NONE && is_blind(site, id);
            /* Its gate has closed for want of a node. */
            found.named |=
                guest->state == GUEST_RUNNING && !site->node[id].process && names_node(site, 0, id);
            /* After a power cut, its host waits for the drives. */
            found.named |= guest->state == GUEST_OFF && says(site, id, "data_unavailable", "");
            continue;
        }
        if (site->sim.now - guest->wrote_at <= STALLED_S * NS_PER_S)
            return find_router_obstacle(site, server % SITE_ROUTERS, id);
        if (!site->node[id].process) /* It was stopped in order, or its gate would have closed. */
            return (struct obstacle){"its node is stopped", names_node(site, 0, id)};
        if (site->node[id].loop->frozen) /* A host without witnesses has no gate. */
            return (struct obstacle){"its node hangs", names_node(site, 0, id)};
        return (struct obstacle){"its disk stalls", is_blind(site, id) ||
                                                        says(site, id, "data_unavailable", "") ||
                                                        says(site, id, "probe_failing", "")};
    }
    if (runs)
        found.what = "it is disconnected";
    found.named |= awaits_absent_host(site, server); /* A fenced guest may still run on the host before. */
    return found;
}

const char *site_server_obstacle(const struct site *site, uint32_t server)
{
    return find_obstacle(site, server).what;
}

static void trace_findings(struct site *site, uint32_t id)
{
    struct health_report report = ask_health(site, id);

    for (const struct health_finding *f = report.findings.first; f; f = f->next)
        sim_note(&site->sim, "node %u says %s: %s", id, f->name, f->cause);
    health_report_done(&report);
}

/* A finding that a server may be unreachable counts only together with one of the true cause. */
static bool names_server(const struct site *site, uint32_t server, const struct obstacle *obstacle)
{
    char id[UUID_TEXT_MAX];

    site_id(SITE_SERVER, server, id);
    return any_says(site, "servers_stranded", id) || any_says(site, "servers_crashed", id) ||
           (any_says(site, "servers_unreachable", id) && obstacle->named);
}

bool site_health_names_a_server(const struct site *site)
{
    return any_says(site, "servers_stranded", "") || any_says(site, "servers_crashed", "") ||
           any_says(site, "servers_unreachable", "");
}

void site_check_servers(struct site *site)
{
    for (uint32_t i = 0; i < SITE_ROUTERS; i++)
        check_router_placement(site, i);
    for (uint32_t i = 0; i < SITE_SERVERS && !sim_failed(&site->sim); i++) {
        struct obstacle obstacle = find_obstacle(site, i);

        sim_note(&site->sim, "server %u: %s", i, obstacle.what ? obstacle.what : "it is reachable");
        if (!obstacle.what || names_server(site, i, &obstacle) || all_are_blind(site))
            continue;
        for (uint32_t node = SITE_FIRST; node <= site_last_proxy(&site->shape); node++)
            trace_findings(site, node);
        sim_fail(&site->sim, "server %u is not reachable, since %s, and health does not say so", i,
                 obstacle.what);
    }
}
