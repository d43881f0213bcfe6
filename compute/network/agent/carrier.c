/* compute/network/agent/carrier.c - see carrier.h. It watches also interfaces that nothing here uses yet, so that no router
 * comes to a host without a link. */
#include "compute/network/agent/carrier.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/log.h"
#include "compute/network/agent/netlink.h"
#include "compute/network/agent/stand_in.h"

enum {
    LOOK_MS = 500,
    LOST_LOOKS = 3,
    STEADY_LOOKS = 20, /* A switch's ports return one by one, and the first must not attract every router. */
    NEGOTIATION_LOOKS = 20, /* An interface that was just brought up needs seconds for its first link. */
    ANNOUNCEMENTS = 5,      /* A frame may be lost, or the new port may not forward yet. */
};

void carriers_init(struct carriers *carriers, const char *physical)
{
    struct slice rest = slice_str(physical ? physical : "");

    while (rest.size && carriers->count < CARRIERS_MAX) {
        struct slice interface = slice_cut(&rest, ' '), network = slice_cut(&interface, '=');
        bool known = interface.size == 0;

        for (uint32_t i = 0; i < carriers->count; i++)
            known |= slice_is(network, carriers->carrier[i].network);
        if (known)
            continue;
        struct carrier *c = &carriers->carrier[carriers->count++];
        snprintf(c->network, sizeof c->network, "%.*s", SLICE_ARG(network));
        snprintf(c->interface, sizeof c->interface, "%.*s", SLICE_ARG(interface));
    }
}

bool carrier_is_down(const struct carrier *c)
{
    return c->missed >= (c->seen ? LOST_LOOKS : NEGOTIATION_LOOKS);
}

bool carrier_is_unsteady(const struct carrier *c)
{
    return c->missed || c->unsteady;
}

struct links {
    struct netlink_link *link;
    uint32_t count;
    int rc;
};

static void read_links(void *arg)
{
    struct links *links = arg;
    struct netlink *netlink = NULL;

    links->rc = netlink_open(&netlink);
    if (links->rc == 0)
        links->rc = netlink_links(netlink, &links->link, &links->count);
    netlink_close(netlink);
}

/* A bridge keeps its own carrier through the port that leads to this host's routers, so its other ports count. */
static bool has_link(const struct links *links, const struct netlink_link *link)
{
    bool has_ports = false;

    for (uint32_t i = 0; link->bridge && i < links->count; i++) {
        const struct netlink_link *port = &links->link[i];

        if (port->master != link->index || slice_starts(slice_str(port->name), SLICE("rs")))
            continue;
        if (port->carrier)
            return link->up;
        has_ports = true;
    }
    return link->bridge ? link->up && !has_ports : link->carrier;
}

static void judge(struct carrier *c, const struct links *links)
{
    const struct netlink_link *link = NULL;
    bool was_down = carrier_is_down(c);

    for (uint32_t i = 0; i < links->count && !link; i++)
        if (strcmp(links->link[i].name, c->interface) == 0)
            link = &links->link[i];
    if (link && !link->up && !c->seen) { /* The agent brings it up when something needs it. */
        c->missed = 0;
    } else if (link && has_link(links, link)) {
        c->unsteady = was_down ? STEADY_LOOKS : c->unsteady - (c->unsteady > 0);
        c->seen = true;
        c->missed = 0;
    } else if (!was_down) {
        c->missed++;
    }
    if (was_down != carrier_is_down(c))
        log_write(was_down ? LOG_INFO : LOG_WARN, "network.carrier", "interface=%s link=%s", c->interface,
                  was_down ? "yes" : "no");
}

/* Any bond counts, since an interface may be a bridge or a VLAN on top of one. */
static void follow_bonds(struct carriers *carriers, const struct links *links)
{
    uint64_t bonds = 0;

    for (const struct netlink_link *link = links->link; link < links->link + links->count; link++)
        if (link->active)
            bonds += XXH3_64bits(&link->active, sizeof link->active);
    if (bonds != carriers->bonds) {
        carriers->announcements = ANNOUNCEMENTS;
        carriers->failures = 0;
    }
    carriers->bonds = bonds;
}

WAITS static void look(struct env *env, struct carriers *carriers)
{
    struct links links = {0};

    if (network_stand_in) {
        struct netlink_link link = {.up = true, .carrier = network_stand_in->has_link(env)};

        memcpy(link.name, carriers->carrier[0].interface, sizeof link.name);
        judge(&carriers->carrier[0], &(struct links){.link = &link, .count = 1});
        return;
    }
    if (env_work(env, WORK_IO, read_links, &links) == 0 && links.rc == 0) {
        for (uint32_t i = 0; i < carriers->count; i++)
            judge(&carriers->carrier[i], &links);
        follow_bonds(carriers, &links);
    }
    free(links.link);
}

static void count_announcement(struct carriers *carriers, bool sent)
{
    if (sent) {
        carriers->announcements--;
    } else if (++carriers->failures == ANNOUNCE_FAILURES_MAX) {
        carriers->announcements = 0;
        log_warn("network.unannounced",
                 "why=\"the switches could not be told that a bond has changed its link\"");
    }
}

void carriers_run(struct env *env, struct carriers *carriers, carriers_announce_fn announce, void *ctx)
{
    while (carriers->count) {
        look(env, carriers);
        if (carriers->announcements)
            count_announcement(carriers, announce(ctx));
        if (task_sleep(LOOK_MS * NS_PER_MS) != 0)
            return;
    }
}
