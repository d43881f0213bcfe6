/* The table `inet rs_vpn` of a router's namespace. Traffic between the two sides of a connection is exempt from
 * NAT, and passes only through IPsec: the rules are there whether or not the tunnel is up. */
#include <stdio.h>

#include "compute/network/agent/interest.h"
#include "compute/network/agent/vpn.h"

#define TABLE "table inet rs_vpn"

enum {
    TUNNEL_MTU = 1400,
    TCP_HEADERS_V4 = 40,
    TCP_HEADERS_V6 = 60
}; /* ESP in UDP fits 1500 with this MTU. */

enum chain { CHAIN_IN, CHAIN_OUT, CHAIN_NAT, CHAINS };

static void put_side(struct text *out, const char *field, const struct vpn_side *side)
{
    char text[PREFIX_TEXT_MAX];

    want_text(out, " %s %s {", side->prefix[0].first.version == 4 ? "ip" : "ip6", field);
    for (uint32_t i = 0; i < side->count; i++)
        want_text(out, "%s %s", i ? "," : "", prefix_text(side->prefix[i], text));
    want_text(out, " }");
}

static void put_match(struct text *out, const struct vpn_side *from, const struct vpn_side *to)
{
    want_text(out, " ");
    put_side(out, "saddr", from);
    put_side(out, "daddr", to);
}

static void put_connection(const struct mirror *mirror, struct text *out, enum chain chain,
                           const Rs__VpnConnection *connection)
{
    struct vpn_side local, peer;

    vpn_local_side(mirror, connection, &local);
    vpn_peer_side(mirror, connection, &peer);
    local.count = prefixes_merge(local.prefix, local.count); /* A set's intervals must not overlap. */
    peer.count = prefixes_merge(peer.prefix, peer.count);
    if (!local.count || !peer.count)
        return;
    bool v4 = local.prefix[0].first.version == 4;
    if (chain == CHAIN_NAT) {
        /* The first chain that maps a connection decides, so the router's own never sees this one. */
        if (v4) {
            put_match(out, &local, &peer);
            want_text(out, " snat ip to ip saddr\n");
        }
        return;
    }
    const struct vpn_side *from = chain == CHAIN_IN ? &peer : &local,
                          *to = chain == CHAIN_IN ? &local : &peer;
    int mtu = connection->mtu < TUNNEL_MTU ? (int)connection->mtu : TUNNEL_MTU;
    put_match(out, from, to);
    want_text(out, " tcp flags & syn == syn tcp option maxseg size set %d\n",
              mtu - (v4 ? TCP_HEADERS_V4 : TCP_HEADERS_V6));
    put_match(out, from, to);
    want_text(out, " jump %s\n", chain == CHAIN_IN ? "decrypted" : "encrypted");
}

void want_vpns(struct want_draft *d, struct want_space *space, const Rs__NeutronRouter *router)
{
    /* Inbound packets are judged after DNAT, so that a floating IP is no way around; outbound ones before SNAT. */
    static const char *const heads[CHAINS] = {"inbound {\n  type filter hook prerouting priority -90",
                                              "outbound {\n  type filter hook postrouting priority 90",
                                              "exempt {\n  type nat hook postrouting priority 99"};
    const struct mirror *mirror = d->options->mirror;
    struct text *out = &space->rules;

    want_text(out, TABLE "\ndelete " TABLE "\n");
    if (!vpn_on_router(mirror, router->id))
        return;
    /* A flow that was translated before the connection existed would miss the kernel's IPsec policy. */
    want_text(out, TABLE
              " {\n"
              " chain decrypted {\n  iifname \"" VPN_TUN "\" return\n  meta ipsec exists return\n  drop\n }\n"
              " chain encrypted {\n  oifname \"" VPN_TUN "\" return\n  ct status & (snat | dnat) != 0 drop\n"
              "  rt ipsec exists return\n  drop\n }\n");
    for (enum chain chain = 0; chain < CHAINS; chain++) {
        want_text(out, " chain %s\n", heads[chain]);
        MIRROR_EACH_BY(r, mirror, VPN_CONNECTION, "router_id", router->id)
            put_connection(mirror, out, chain, VPN_CONNECTION_OF(r));
        want_text(out, " }\n");
    }
    want_text(out, "}\n");
    MIRROR_EACH_BY(r, mirror, VPN_CONNECTION, "router_id", router->id) {
        struct want_vpn *vpn = arena_new(d->arena, struct want_vpn);
        if (!vpn) {
            d->failed = true;
            return;
        }
        *vpn = (struct want_vpn){
            .next = d->want->vpns, .revision = VPN_CONNECTION_OF(r)->revision, .space = space};
        snprintf(vpn->id, sizeof vpn->id, "%s", VPN_CONNECTION_OF(r)->id);
        d->want->vpns = vpn;
        struct vpn_side peer;
        vpn_peer_side(mirror, VPN_CONNECTION_OF(r), &peer);
        for (uint32_t i = 0; i < peer.count; i++)
            want_prefix_add(d, &space->tunnelled, peer.prefix[i]);
        interest_add(d, vpn->id);
        interest_add(d, VPN_CONNECTION_OF(r)->vpnservice_id);
    }
}
