/* compute/network/agent/maker.c - see maker.h.
 *
 * The order keeps every port guarded: links that go, then the rules, then links that come. */
#include "compute/network/agent/maker.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/daemon.h"
#include "base/log.h"
#include "compute/network/agent/balancer.h"
#include "compute/network/agent/nat.h"
#include "compute/network/agent/netlink.h"
#include "compute/network/agent/server.h"
#include "compute/network/agent/space.h"
#include "compute/network/agent/uplink.h"

enum { METADATA_PORT = 80 };
#define DIRECTORY_NOTE "ringstack:"    /* At "lo" of the main namespace in `dev`. */
#define DETACHED_NOTE "detached"       /* At a tap that replaced a deleted one, until a guest opens it. */

/* --- Rules. --- */

static uint64_t hash_of(const struct text *text) { return text->size ? XXH3_64bits(text->data, text->size) : 0; }

static int sync_rules(struct made *made, const struct want_space *space, bool left, struct error *err)
{
    static char       none_main[] = "table inet rs\ndelete table inet rs\ntable bridge rs\ndelete table bridge rs\n";
    const struct text none = { .data = none_main, .size = sizeof none_main - 1 };
    uint64_t          hash = hash_of(&space->rules);

    if (made->rules == hash)
        return 0;
    int rc = 0;
    if (space->rules.size)
        rc = ruleset_load(&made->ruleset, made->name, text_slice(&space->rules), err);
    else if (space->type == WANT_MAIN && (left || made->rules != MADE_UNKNOWN))
        rc = ruleset_load(&made->ruleset, made->name, text_slice(&none), err);
    if (rc == 0)
        made->rules = hash;
    return rc;
}

/* --- Links. --- */

struct scene {                         /* What is there. */
    struct netlink      *netlink;
    struct netlink_link *links;
    uint32_t             count;
    bool                 created;      /* A link, in this round. */
};

static const struct netlink_link *find_link(const struct scene *scene, const char *name)
{
    for (uint32_t i = 0; i < scene->count; i++)
        if (strcmp(scene->links[i].name, name) == 0)
            return &scene->links[i];
    return NULL;
}

static int look(struct scene *scene)
{
    free(scene->links);
    scene->links = NULL;
    scene->count = 0;
    return netlink_links(scene->netlink, &scene->links, &scene->count);
}

static const struct want_link *wants_link(const struct want_space *space, const char *name)
{
    for (const struct want_link *l = space->links; l; l = l->next)
        if (strcmp(l->name, name) == 0)
            return l;
    return NULL;
}

/* "rsb-..." and so on are ours alone. */
static bool is_ours(const char *name) { return name[0] == 'r' && name[1] == 's' && name[2] && strchr("bxmdtri", name[2]) && name[3] == '-'; }

/* Is it wrong in a way that cannot be set? */
static bool needs_replacing(const struct maker *maker, const struct netlink_link *is, const struct want_link *want)
{
    for (const struct made *m = maker->made; m && want->kind == WANT_VETH; m = m->next)
        if (m->rewire && strcmp(m->name, want->inner) == 0)
            return true;
    if (want->set_mode)
        return is->multi_queue != want->multi_queue;
    return want->kind == WANT_VXLAN && (is->vni != want->vni || !ip_equal(is->local, want->local));
}

static int drop_links(const struct maker *maker, struct scene *scene, const struct want_space *space, bool *ret_left)
{
    bool any = false;

    for (uint32_t i = 0; i < scene->count; i++) {
        *ret_left |= is_ours(scene->links[i].name);
        const struct want_link *want = wants_link(space, scene->links[i].name);
        if (is_ours(scene->links[i].name) && (!want || needs_replacing(maker, &scene->links[i], want))) {
            int rc = netlink_link_drop(scene->netlink, scene->links[i].index);
            if (rc)
                return rc;
            any = true;
        }
    }
    return any ? look(scene) : 0;
}

/* A running guest holds the tap that was deleted, and cannot be given the new one. */
static int make_tap(const struct made *made, struct scene *scene, const struct want_link *want)
{
    struct netlink_link tap;
    int                 rc = want->multi_queue ? netlink_tap_make_multi_queue(want->name) : netlink_tap_make(want->name);

    if (rc || !made->auditing || (rc = netlink_link_get(scene->netlink, want->name, &tap)) != 0)
        return rc;
    log_warn("network.tap_replaced", "link=%s hint=\"its port is DOWN until the server is hard-rebooted\"", want->name);
    return netlink_link_note(scene->netlink, tap.index, DETACHED_NOTE);
}

static int make_link(struct maker *maker, const struct made *made, struct scene *scene, const struct want_link *want)
{
    int fd = -1, rc = 0;

    if (want->kind == WANT_TAP)
        return make_tap(made, scene, want);
    if (maker->netns && (want->kind == WANT_VXLAN || want->kind == WANT_SHARE || want->kind == WANT_VLAN))
        return uplink_sync(maker->netns, want, true);
    if (want->kind == WANT_VETH)
        rc = space_open(want->inner, &fd);
    if (rc == 0)
        rc = netlink_link_make(scene->netlink, want, fd);
    if (fd >= 0)
        close(fd);
    for (struct made *m = maker->made; m && want->kind == WANT_VETH; m = m->next)
        if (strcmp(m->name, want->inner) == 0) {
            m->drawn = false;          /* Its end is a new one. */
            m->new_link = true;
        }
    return rc;
}

/* What leads out of this host may fail for reasons out there; guests here need not wait for it. It is tried again and again, and logged once. */
static bool is_odd(struct maker *maker, struct made *made, struct want_link *want, int rc)
{
    struct error err = { 0 };

    if (want->kind != WANT_VXLAN && want->kind != WANT_GIVEN && want->kind != WANT_VLAN && want->kind != WANT_SHARE)
        return false;
    bool first = !made->partial;
    made->partial = want->failed = true;
    if (!first)
        return true;
    error_set(&err, rc, "%s%s%s", want->name, want->inner_name[0] ? " at " : "", want->inner_name);
    if (strcmp(err.text, maker->odd.text) != 0)
        log_warn("network.link", "link=\"%s\" error=%s", err.text, error_name(rc));
    maker->odd = err;
    return true;
}

static int make_links(struct maker *maker, struct made *made, struct scene *scene, const struct want_space *space, struct error *err)
{
    bool any = false;

    for (struct want_link *l = space->links; l; l = l->next) {
        if (find_link(scene, l->name)) {
            if (l->kind == WANT_SHARE)
                uplink_sync(maker->netns, l, false);   /* If that fails, check_carriers() finds no carrier. */
            continue;
        }
        int rc = l->kind == WANT_GIVEN || l->kind == WANT_END ? -ENODEV : make_link(maker, made, scene, l);
        if (rc && !is_odd(maker, made, l, rc))
            return error_set(err, rc, "cannot make %s: %s", l->name, error_text(rc));
        any = true;
        scene->created |= rc == 0;
    }
    return any ? look(scene) : 0;
}

/* By default Linux answers ARP for any of the machine's addresses on every interface. Provider networks are not filtered against that. */
static void ignore_arp(const char *bridge)
{
    char setting[64];

    snprintf(setting, sizeof setting, "net/ipv4/conf/%s/arp_ignore", bridge);
    space_set(setting, "1");
}

/* Marks links that exist and lead nowhere. */
static void check_carriers(struct maker *maker, struct made *made, struct scene *scene, const struct want_space *space)
{
    for (struct want_link *l = space->links; l; l = l->next) {
        const struct netlink_link *is = find_link(scene, l->name);
        if (is && !is->carrier)
            is_odd(maker, made, l, -ENETDOWN);
        if (is == NULL || strcmp(is->note, DETACHED_NOTE) != 0)
            continue;
        if (is->carrier)
            netlink_link_note(scene->netlink, is->index, "");
        else
            made->partial = l->failed = true;
    }
    if (!made->partial)
        maker->odd = (struct error) { 0 };
}

static int set_links(struct maker *maker, struct made *made, struct scene *scene, const struct want_space *space, struct error *err)
{
    for (struct want_link *l = space->links; l; l = l->next) {
        const struct netlink_link *is = find_link(scene, l->name), *master = l->master[0] ? find_link(scene, l->master) : NULL;
        l->multi_queue = is && is->multi_queue;
        made->rewire |= is == NULL && l->kind == WANT_END;
        if (is && l->kind == WANT_BRIDGE && !maker->netns)
            ignore_arp(l->name);
        if (is == NULL && made->partial)
            continue;
        int rc = is == NULL || (l->master[0] && master == NULL) ? -ENODEV : netlink_link_set(scene->netlink, is, l, master ? master->index : 0);
        if (rc && !is_odd(maker, made, l, rc))
            return error_set(err, rc, "cannot set %s: %s", l->name, error_text(rc));
    }
    return 0;
}

/* A limit that the kernel refuses holds up nothing else. */
static void set_limits(struct scene *scene, struct made *made, const struct want_space *space)
{
    bool any = false, lost = false;

    if (!monitor_take(made->monitor, MONITOR_QUEUES) && made->auditing && !scene->created)
        return;
    for (const struct want_link *l = space->links; l; l = l->next)
        any |= l->kbps || l->wait[0];
    for (const struct want_link *l = any || made->limited ? space->links : NULL; l; l = l->next) {
        bool                       port = l->kind == WANT_TAP || (l->kind == WANT_VETH && l->name[2] == 't');   /* A tap, or a load balancer's veth. */
        const struct netlink_link *is = port || l->kind == WANT_WAIT ? find_link(scene, l->name) : NULL;
        const struct netlink_link *wait = is && l->wait[0] ? find_link(scene, l->wait) : NULL;
        int                        rc = is ? netlink_limit(scene->netlink, is->index, l->kbps, l->burst) : 0;
        lost |= rc == 0 && is && l->kbps && !is->shaped;
        if (rc == 0 && is && port)
            rc = netlink_divert(scene->netlink, is->index, wait ? wait->index : 0);
        if (rc)
            log_warn("network.limit", "link=%s error=%s", l->name, error_text(rc));
    }
    made->limited = any;
    monitor_take(made->monitor, MONITOR_QUEUES);   /* Those were our own. */
    if (lost && made->auditing)
        monitor_repaired(made->name, "qos");
}

/* --- Addresses. --- */

static bool is_link_local(struct ip ip) { return ip.version == 6 && (uint32_t)(ip.number >> 118) == 0xfe80 >> 6; }

/* Floating IPs may only be given to who is not at home with somebody else here. */
static bool is_free(const struct scene *scene, const struct want_address *want, const struct netlink_address *is, uint32_t count, struct error *err)
{
    char          text[IP_TEXT_MAX];
    struct prefix own = { want->address, want->bits };

    for (uint32_t i = 0; i < count; i++) {
        const struct netlink_link *link = find_link(scene, want->link);
        if (link && is[i].link != link->index && !is_link_local(is[i].address) && prefixes_overlap(own, (struct prefix) { is[i].address, is[i].bits })) {
            error_set(err, -EADDRINUSE, "the external subnet of %s/%d is in use on this machine by another interface, so floating IPs cannot be reached from "
                      "here; make an external network with another subnet", ip_text(want->address, text), want->bits);
            return false;
        }
    }
    return true;
}

static int drop_addresses(struct scene *scene, const struct want_space *space, const struct netlink_address *is, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct netlink_link *link = NULL;
        const struct want_address *a = space->addresses;
        for (uint32_t k = 0; k < scene->count && link == NULL; k++)
            link = scene->links[k].index == is[i].link ? &scene->links[k] : NULL;
        if (link == NULL || is_link_local(is[i].address) || !wants_link(space, link->name))
            continue;
        while (a && !(strcmp(a->link, link->name) == 0 && ip_equal(a->address, is[i].address) && a->bits == is[i].bits))
            a = a->next;
        int rc = a ? 0 : netlink_address(scene->netlink, &is[i], false);
        if (rc)
            return rc;
    }
    return 0;
}

static int sync_addresses(struct scene *scene, const struct want_space *space, struct error *err)
{
    struct netlink_address *is = NULL;
    uint32_t                count = 0;
    int                     rc = netlink_addresses(scene->netlink, &is, &count);

    if (rc == 0)
        rc = drop_addresses(scene, space, is, count);
    for (const struct want_address *a = space->addresses; a && rc == 0; a = a->next) {
        const struct netlink_link *link = find_link(scene, a->link);
        uint32_t                   i = 0;
        while (link && i < count && !(is[i].link == link->index && ip_equal(is[i].address, a->address) && is[i].bits == a->bits))
            i++;
        if (link && link->up && i < count)
            netlink_subnet_route(scene->netlink, &is[i]);
        if (link == NULL || i < count)
            continue;
        if (space->type == WANT_MACHINE && !is_free(scene, a, is, count, err)) {
            rc = -EADDRINUSE;
            break;
        }
        rc = netlink_address(scene->netlink, &(struct netlink_address) { .link = link->index, .address = a->address, .bits = a->bits }, true);
        if (rc == 0 && a->announce)
            netlink_announce(link, a->address);   /* A hint; neighbours find out by themselves, too. */
    }
    free(is);
    return rc && err->code == 0 ? error_set(err, rc, "cannot set addresses: %s", error_text(rc)) : rc;
}

/* --- Routes and FDB. --- */

static bool same_prefix(struct prefix a, struct prefix b) { return a.bits == b.bits && ip_equal(a.first, b.first); }

/* Of several routes to one prefix the last that works is in force. */
static bool is_routed(const struct want_route *want, const struct netlink_route *is, uint32_t count)
{
    for (const struct want_route *r = want; r; r = r->next)
        for (uint32_t i = 0; i < count && same_prefix(r->to, want->to); i++)
            if (same_prefix(r->to, is[i].to) && ip_equal(r->via, is[i].via))
                return true;
    return false;
}

static int sync_routes(struct scene *scene, const struct made *made, const struct want_space *space, struct error *err)
{
    struct netlink_route *is = NULL;
    uint32_t              count = 0;
    int                   rc = netlink_routes(scene->netlink, &is, &count);

    for (uint32_t i = 0; i < count && rc == 0; i++) {
        const struct want_route *r = space->routes;
        while (r && !(same_prefix(r->to, is[i].to) && ip_equal(r->via, is[i].via)))
            r = r->next;
        rc = r ? 0 : netlink_route(scene->netlink, &is[i], false);
    }
    for (const struct want_route *r = space->routes; r && rc == 0; r = r->next) {
        char to[PREFIX_TEXT_MAX], via[IP_TEXT_MAX];
        int  one = is_routed(r, is, count) ? 0 : netlink_route(scene->netlink, &(struct netlink_route) { .to = r->to, .via = r->via }, true);
        /* A user may name a next hop that no link leads to: that is his route's trouble, not the router's. */
        if (one && !made->auditing)
            log_warn("network.route", "router=%s to=%s via=%s error=%s", space->id, prefix_text(r->to, to), ip_text(r->via, via), error_name(one));
    }
    free(is);
    return rc ? error_set(err, rc, "cannot set routes: %s", error_text(rc)) : 0;
}

static int sync_fdb(struct scene *scene, const struct want_space *space, struct error *err)
{
    struct netlink_fdb *is = NULL;
    uint32_t            count = 0;
    int                 rc = 0;
    bool                any = false;

    for (const struct want_link *l = space->links; l; l = l->next)
        any |= l->kind == WANT_VXLAN;
    if (any)
        rc = netlink_fdb(scene->netlink, &is, &count);
    for (uint32_t i = 0; i < count && rc == 0; i++) {
        const struct want_fdb *f = space->fdb;
        const char            *name = "";
        for (uint32_t k = 0; k < scene->count; k++)
            name = scene->links[k].index == is[i].link ? scene->links[k].name : name;
        if (!is_ours(name))
            continue;                  /* The machine may have tunnels of its own. */
        for (; f; f = f->next) {
            if (memcmp(f->mac, is[i].mac, 6) == 0 && ip_equal(f->to, is[i].to) && strcmp(f->link, name) == 0)
                break;
        }
        rc = f ? 0 : netlink_fdb_entry(scene->netlink, &is[i], false);
    }
    for (const struct want_fdb *f = space->fdb; f && rc == 0; f = f->next) {
        const struct netlink_link *link = find_link(scene, f->link);
        if (link == NULL)
            continue;
        struct netlink_fdb         entry = { .link = link->index, .to = f->to };
        uint32_t                   i = 0;
        memcpy(entry.mac, f->mac, 6);
        while (i < count && !(is[i].link == entry.link && memcmp(f->mac, is[i].mac, 6) == 0 && ip_equal(f->to, is[i].to)))
            i++;
        rc = i < count ? 0 : netlink_fdb_entry(scene->netlink, &entry, true);
    }
    free(is);
    return rc ? error_set(err, rc, "cannot tell VXLAN where ports are: %s", error_text(rc)) : 0;
}

/* --- Connections of routers. --- */

/* Does it go by a translation that is no more? */
static bool is_stale(void *ctx, const struct netlink_flow *flow)
{
    const struct want_space *space = ctx;
    bool                     to = ip_equal(flow->to, flow->reply_from), from = ip_equal(flow->from, flow->reply_to) || ip_equal(flow->reply_to, space->source);

    for (const struct want_nat *n = space->nat; n; n = n->next) {
        to |= ip_equal(flow->to, n->outer) && ip_equal(flow->reply_from, n->inner);
        from |= ip_equal(flow->reply_to, n->outer) && ip_equal(flow->from, n->inner);
    }
    return !to || !from;
}

/* --- One namespace. --- */

static int listen_for_metadata(struct made *made)
{
    struct sockaddr_in to = { .sin_family = AF_INET, .sin_port = htons(METADATA_PORT) };
    int                one = 1, fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return -errno;
    inet_pton(AF_INET, WANT_METADATA, &to.sin_addr);
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    if (bind(fd, (struct sockaddr *)&to, sizeof to) != 0 || listen(fd, SOMAXCONN) != 0) {
        int rc = -errno;
        close(fd);
        return rc;
    }
    made->metadata = fd;
    return 0;
}

static bool wants_nat(const struct want_space *space) { return space->type == WANT_MACHINE && space->rules.size; }

static int switch_on(const struct made *made, const char *setting)
{
    if (space_is(setting, "1"))
        return 0;
    int rc = space_set(setting, "1");
    if (rc == 0 && made->auditing)
        monitor_repaired(made->name, setting);
    return rc;
}

static int enable_forwarding(const struct made *made)
{
    /* With two interfaces on one network, only the one that has an address may answer for it: each has its own firewall. */
    int rc = switch_on(made, "net/ipv4/conf/all/arp_ignore");
    if (rc == 0)
        rc = switch_on(made, "net/ipv4/ip_forward");
    int rc6 = switch_on(made, "net/ipv6/conf/all/forwarding");
    return rc ? rc : rc6 == -ENOENT ? 0 : rc6;
}

/* Did the last step change anything? */
static bool note_changes(const struct made *made, struct scene *scene, const char *what)
{
    bool changed = netlink_changes(scene->netlink) > 0;

    if (changed && made->auditing)
        monitor_repaired(made->name, what);
    return changed;
}

static int draw_main(struct maker *maker, struct made *made, struct scene *scene, const struct want_space *space, struct error *err)
{
    bool left = false;
    int  rc = drop_links(maker, scene, space, &left);

    if (rc)
        return rc;
    for (struct made *m = maker->made; m; m = m->next)
        m->rewire = false;
    if ((rc = sync_rules(made, space, left, err)) != 0 || (rc = make_links(maker, made, scene, space, err)) != 0 ||
        (rc = set_links(maker, made, scene, space, err)) != 0)
        return rc;
    /* A bridge's MTU follows the ports that it got. */
    if (note_changes(made, scene, "links") && ((rc = look(scene)) != 0 || (rc = set_links(maker, made, scene, space, err)) != 0))
        return rc;
    check_carriers(maker, made, scene, space);
    set_limits(scene, made, space);
    netlink_changes(scene->netlink);
    rc = sync_fdb(scene, space, err);
    note_changes(made, scene, "fdb");
    return rc;
}

static int draw_routed(struct maker *maker, struct made *made, struct scene *scene, const struct want_space *space, struct error *err)
{
    int rc = sync_rules(made, space, false, err);

    if (rc == 0 && space->type == WANT_ROUTER)
        rc = enable_forwarding(made);
    if (rc || (rc = set_links(maker, made, scene, space, err)) != 0)
        return rc;
    if (note_changes(made, scene, "links") && (rc = look(scene)) != 0)   /* Announcements need the MAC that was just set. */
        return rc;
    rc = sync_addresses(scene, space, err);
    note_changes(made, scene, "addresses");
    if (rc || space->type == WANT_MACHINE)
        return rc;
    rc = sync_routes(scene, made, space, err);
    note_changes(made, scene, "routes");
    return rc;
}

static int draw(struct maker *maker, struct made *made, const struct want_space *space, struct error *err)
{
    struct scene scene = { 0 };
    int          rc = netlink_open(&scene.netlink);

    made->partial = false;
    if (rc == 0)
        rc = look(&scene);
    const struct netlink_link *lo = find_link(&scene, "lo");
    if (rc == 0 && lo && !lo->up)
        rc = netlink_link_up(scene.netlink, lo->index);
    if (rc == 0)
        rc = space->type == WANT_MAIN ? draw_main(maker, made, &scene, space, err) : draw_routed(maker, made, &scene, space, err);
    netlink_close(scene.netlink);
    free(scene.links);
    return rc;
}

/* The bridges' frames pass the filters of IP only when this is on. */
static int join_filters(const struct made *made, struct error *err)
{
    space_load_bridge_filter();
    int rc = switch_on(made, "net/bridge/bridge-nf-call-iptables");
    if (rc == 0)
        rc = switch_on(made, "net/bridge/bridge-nf-call-ip6tables");
    return rc ? error_set(err, rc, "security groups need the kernel's br_netfilter (modprobe br_netfilter): %s", error_text(rc)) : 0;
}

/* May the links, addresses, routes or FDB differ from what is wanted? The main namespace has ends in others, whose changes it is not told of. */
static bool needs_drawing(struct made *made)
{
    return monitor_take(made->monitor, MONITOR_LINKS) || !made->drawn || !made->auditing || (made->type == WANT_MAIN && made->monitor);
}

static int settle_inside(struct maker *maker, struct made *made, struct want_space *space, struct error *err)
{
    bool repaired = false;
    int  rc = 0;

    if (made->monitor == NULL && space->links && (made->monitor = monitor_open(space->type == WANT_MAIN)) == NULL)
        return error_set(err, -errno, "cannot watch the namespace: %s", error_text(errno));
    if (wants_nat(space) && (rc = nat_prepare(maker->netns, space, err)) != 0)
        return rc;
    bool news = made->rules != hash_of(&space->rules);
    made->auditing = made->links == space->hash;
    if (space->metered || made->meter_count)
        meter_read(made);              /* Before rules are loaded anew. */
    if ((monitor_take(made->monitor, MONITOR_RULES) || !made->drawn || !made->auditing) &&
        (rc = ruleset_verify(&made->ruleset, made->name, &repaired, err)) != 0)
        return rc;
    if (space->type == WANT_MAIN && space->links && (rc = join_filters(made, err)) != 0)
        return rc;
    if ((needs_drawing(made) || news) && (rc = draw(maker, made, space, err)) != 0)
        return rc;
    made->links = space->hash;
    made->drawn = !made->partial;
    if (space->type == WANT_ROUTER && (news || repaired))
        netlink_flows_end(is_stale, space, NULL);
    if ((space->type == WANT_ROUTER || space->type == WANT_DHCP) && made->metadata < 0 && made->listener == NULL)
        rc = listen_for_metadata(made);
    if (rc == 0)
        rc = server_sync(maker, made, space, err);
    monitor_server(made->monitor, made->server);
    return rc == 0 && wants_nat(space) ? nat_enable(maker->netns, space, err) : rc;
}

struct made *made_free(struct made *made)
{
    if (made->metadata >= 0)
        close(made->metadata);
    text_done(&made->ruleset.loaded);
    monitor_close(made->monitor);
    free(made->meters);
    free(made);
    return NULL;
}

static struct made *made_of(struct maker *maker, const struct want_space *space)
{
    struct made **at = &maker->made;

    while (*at && !((*at)->type == space->type && strcmp((*at)->name, space->name) == 0))
        at = &(*at)->next;
    if (*at == NULL && (*at = calloc(1, sizeof **at))) {
        (*at)->type = space->type;
        (*at)->metadata = -1;
        (*at)->rules = MADE_UNKNOWN;
        (*at)->limited = true;         /* By an earlier process. */
        snprintf((*at)->name, sizeof (*at)->name, "%s", space->name);
        snprintf((*at)->id, sizeof (*at)->id, "%s", space->id);
    }
    return *at;
}

static int sync_space(struct maker *maker, struct want_space *space, struct error *err)
{
    struct made *made = made_of(maker, space);
    int          back, rc = made ? space_enter(space->name, &back) : -ENOMEM;

    if (rc == 0) {
        rc = settle_inside(maker, made, space, err);
        space_leave(back);
    }
    if (made)
        made->wanted = true;
    if (rc && made)
        made->links = 0;
    return rc;
}

/* --- Clouds that died, and whose directory is gone: nobody will take over what they left. --- */

static bool is_orphan(const char *name)
{
    struct scene scene = { 0 };
    int          back;

    if (space_enter(name, &back) != 0)
        return false;
    if (netlink_open(&scene.netlink) == 0)
        look(&scene);
    const struct netlink_link *lo = find_link(&scene, "lo");
    bool orphan = lo && strncmp(lo->note, DIRECTORY_NOTE, strlen(DIRECTORY_NOTE)) == 0 && access(lo->note + strlen(DIRECTORY_NOTE), F_OK) != 0 &&
                  errno == ENOENT;
    netlink_close(scene.netlink);
    free(scene.links);
    space_leave(back);
    return orphan;
}

static void drop_one(void *ctx, const char *name)
{
    (void)ctx;
    daemon_kill_all(HAPROXY_PROGRAM, name);   /* It has given up root, and so did not die with its cloud. */
    space_drop(name);
}

static void look_for_orphan(void *ctx, const char *name)
{
    char prefix[WANT_NAME_MAX];

    (void)ctx;
    if (strspn(name + 3, "0123456789abcdef") != strlen(name + 3) || !is_orphan(name))
        return;                        /* "rs-1f2e3d4c" alone; the others go with it. */
    log_info("network.orphan", "space=%s why=\"its cloud died, and its directory is gone\"", name);
    snprintf(prefix, sizeof prefix, "%s", name);
    nat_undo(prefix);
    space_each(prefix, drop_one, NULL);
}

static int begin_main(const struct maker *maker)
{
    struct scene scene = { 0 };
    char         note[NETLINK_NOTE_MAX];
    bool         fresh = !space_exists(maker->netns);
    int          back, rc = space_make(maker->netns);

    if (rc == 0 && (fresh || !maker->begun))
        space_remember(maker->netns, maker->directory);
    if (rc || !fresh || maker->keep)
        return rc;
    space_each("rs-", look_for_orphan, NULL);
    if ((rc = space_enter(maker->netns, &back)) != 0)
        return rc;
    if ((size_t)snprintf(note, sizeof note, DIRECTORY_NOTE "%s", maker->directory) < sizeof note && netlink_open(&scene.netlink) == 0 &&
        look(&scene) == 0 && find_link(&scene, "lo"))
        netlink_link_note(scene.netlink, find_link(&scene, "lo")->index, note);
    netlink_close(scene.netlink);
    free(scene.links);
    space_leave(back);
    return 0;
}

/* --- All of them. --- */

struct leftovers {
    struct maker      *maker;
    const struct want *want;           /* NULL: nothing is wanted. */
};

static void drop_leftover(void *ctx, const char *name)
{
    const struct leftovers *l = ctx;

    for (const struct want_space *s = l->want ? l->want->spaces : NULL; s; s = s->next)
        if (strcmp(s->name, name) == 0)
            return;
    server_forget(l->maker, name);
    space_drop(name);
}

static void drop_spaces(struct maker *maker, const struct want *want)
{
    static const char *const words[] = { "dhcp", "router", "lb" };
    struct leftovers         l = { maker, want };
    char                     prefix[WANT_NAME_MAX];

    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        snprintf(prefix, sizeof prefix, "%s-%s-", maker->netns ? maker->netns : "rs", words[i]);
        space_each(prefix, drop_leftover, &l);
    }
}

/* A namespace that lost its name gets it back, with all that lives in it. */
static int ensure_space(struct maker *maker, const struct want_space *space)
{
    struct made *made = made_of(maker, space);
    struct stat  held, named;
    char         path[WANT_NAME_MAX + sizeof SPACE_DIRECTORY];

    if (made == NULL)
        return -ENOMEM;
    snprintf(path, sizeof path, SPACE_DIRECTORY "/%s", space->name);
    int fd = monitor_namespace(made->monitor);
    if (fd >= 0 && fstat(fd, &held) == 0 && (stat(path, &named) != 0 || named.st_dev != held.st_dev || named.st_ino != held.st_ino)) {
        int rc = space_name(space->name, fd);
        if (rc == 0)
            monitor_repaired(space->name, "namespace");
        return rc;
    }
    if (space->type == WANT_MAIN)
        return begin_main(maker);
    made->rewire |= !space_exists(space->name);
    return space_make(space->name);
}

static void end_nat(struct maker *maker)
{
    if (maker->netns && nat_undo(maker->netns))
        server_forget(maker, "");
}

void maker_run(void *arg)
{
    struct maker_job *job = arg;
    struct maker     *maker = job->maker;
    bool              nat = false;

    for (struct made *m = maker->made; m; m = m->next)
        m->wanted = false;
    for (struct want_space *s = job->want->spaces; s; s = s->next)
        if (s->type != WANT_MACHINE && s->name[0] && (s->links || maker->main || s->type != WANT_MAIN))
            s->rc = ensure_space(maker, s);
    maker->main_made = maker->main && job->want->spaces->rc == 0;
    for (struct want_space *s = job->want->spaces; s; s = s->next) {
        struct error err = { 0 };
        nat |= wants_nat(s);
        if (s->rc == 0 && s->type == WANT_MAIN && s->links == NULL && s->name[0] && !space_exists(s->name))
            continue;                  /* Nothing is wanted, and nothing was made. */
        if (s->rc == 0)
            s->rc = sync_space(maker, s, &err);
        if (s->rc && job->rc == 0) {
            job->rc = s->rc;
            error_set(&job->err, s->rc, "%s%s%s", s->name, s->name[0] ? ": " : "", err.text[0] ? err.text : error_text(s->rc));
        }
    }
    drop_spaces(maker, job->want);
    if (!nat)
        end_nat(maker);
    maker->begun = true;
}

/* Everything that has our names in the main namespace. */
static void drop_main(struct maker *maker)
{
    struct want_space nothing = { .type = WANT_MAIN };
    struct made       made = { .rules = MADE_UNKNOWN };
    struct error      err;
    int               back;

    if ((maker->netns && !space_exists(maker->netns)) || space_enter(maker->netns ? maker->netns : "", &back) != 0)
        return;
    int rc = draw(maker, &made, &nothing, &err);
    text_done(&made.ruleset.loaded);
    space_leave(back);
    if (rc == 0 && maker->netns)
        rc = space_drop(maker->netns);
    if (rc)
        log_warn("network.left", "why=\"not everything could be taken down\" error=%s", error_name(rc));
}

void maker_end(void *arg)
{
    struct maker_job *job = arg;
    struct maker     *maker = job->maker;

    if (!maker->keep) {
        end_nat(maker);
        drop_spaces(maker, NULL);
        drop_main(maker);
    }
    while (maker->made) {
        struct made *made = maker->made;
        maker->made = made->next;
        made_free(made);
    }
}
