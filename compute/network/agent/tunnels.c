/* See tunnels.h. */
#include "compute/network/agent/tunnels.h"

#include <stdio.h>
#include <xxhash.h>

enum { VNI_MAX = (1 << 24) - 1 };

/* Every host finds the same number, and none that a tenant's network has. */
uint32_t tunnel_vni_of(const struct want_draft *d, const Rs__NeutronNetwork *network)
{
    char claim[sizeof "vxlan/4294967295"];

    if (strcmp(network->type, "vxlan") == 0)
        return (uint32_t)network->segmentation_id;
    uint32_t vni = (uint32_t)(XXH3_64bits(network->id, strlen(network->id)) % VNI_MAX);
    do { /* There are fewer records than numbers. */
        vni = vni % VNI_MAX + 1;
        snprintf(claim, sizeof claim, "vxlan/%u", vni);
    } while (mirror_get(d->options->mirror, CLAIM, claim));
    return vni;
}

bool tunnel_is_narrow(const struct want_draft *d, const char *network_id)
{
    const struct want_net *net = want_net_of(d, network_id);

    return net && net->uplink && net->uplink->kind == WANT_VXLAN && net->network->physical_network[0];
}

bool tunnel_address_of(const struct want_draft *d, const Rs__NeutronHost *host, struct ip *ret)
{
    return ip_parse(host->tunnel_ip, ret) &&
           !machine_has_left(&d->options->site, d->options->mirror, host->name);
}

static const struct want_link *next_tunnel(const struct want_link *link)
{
    while (link && link->kind != WANT_VXLAN)
        link = link->next;
    return link;
}

static void put_members(const struct want_draft *d, int version, struct text *out)
{
    char text[IP_TEXT_MAX];
    bool any = false;
    struct ip address;

    MIRROR_EACH_BY(r, d->options->mirror, NETWORK_HOST, NULL, NULL) {
        const Rs__NeutronHost *host = NETWORK_HOST_OF(r);

        if (strcmp(host->name, d->options->host) == 0 || !tunnel_address_of(d, host, &address) ||
            address.version != version)
            continue;
        if (!any)
            want_text(out, "  %s saddr { ", version == 4 ? "ip" : "ip6");
        want_text(out, "%s%s", any ? ", " : "", ip_text(address, text));
        any = true;
    }
    if (any)
        want_text(out, " } accept\n");
}

/* The machine may have tunnels of its own on that port. A fragment that is too short to show its VNI is dropped. */
void tunnel_put_guard(const struct want_draft *d, struct text *out)
{
    const struct want_link *first = next_tunnel(d->main->links);

    if (!first)
        return;
    want_text(out, " chain senders {\n");
    put_members(d, first->local.version, out);
    want_text(out, "  @th,96,24 != { ");
    for (const struct want_link *link = first; link; link = next_tunnel(link->next))
        want_text(out, "%s%u", link == first ? "" : ", ", link->vni);
    want_text(out, " } accept\n  counter drop\n }\n");
    want_text(out, " chain tunnels {\n  type filter hook input priority 0\n  udp dport %d goto senders\n }\n",
              WANT_VXLAN_PORT);
}

void tunnel_guard_machine(const struct want_draft *d)
{
    const char *netns = d->options->netns;
    struct text *out = &d->want->tunnel_rules;

    if (!netns || !next_tunnel(d->main->links))
        return;
    want_text(out, TUNNEL_TABLE_RESET TUNNEL_TABLE " {\n", netns, netns, netns);
    tunnel_put_guard(d, out);
    want_text(out, "}\n");
}
