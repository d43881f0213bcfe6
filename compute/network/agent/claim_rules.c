/* Which ports are claimed, and the rules by which this host's kernel gives way to a claim. See claim.h. */
#include <inttypes.h>
#include <xxhash.h>

#include "compute/network/agent/claim.h"
#include "compute/network/mutant.h"

/* nftables looks up no constant in a set, but it does look up an expression that always has that value. */
#define KEY "meta mark & 0 | %" PRIu32

static bool is_physical(const struct want_link *uplink)
{
    return uplink && (uplink->kind == WANT_GIVEN || uplink->kind == WANT_VLAN || uplink->kind == WANT_SHARE);
}

void want_claim(const struct want_draft *d, const Rs__NeutronPort *port, struct want_port *made)
{
    const struct mirror_record *owner = NULL;

    if (want_is_router_port(port))
        owner = mirror_get(d->options->mirror, ROUTER, port->device_id);
    else if (port->balancer_id[0])
        owner = mirror_get(d->options->mirror, BALANCER, port->balancer_id);
    if (!owner || !made->id)
        return;
    /* A router that returns to this host has a new revision, and so is connected again. */
    made->key = (uint32_t)XXH3_64bits_withSeed(owner->key, strlen(owner->key), owner->mod_revision) | 1;
    if (made->up && !made->coming && is_physical(made->uplink) && !compute_mutant("router-unclaimed"))
        made->revision = owner->mod_revision;
}

uint32_t claim_tag(const struct want_port *port)
{
    return (uint32_t)XXH3_64bits(port->id, strlen(port->id));
}

static const char *link_of(const struct want_port *port, char out[NETWORK_NIC_MAX])
{
    want_name(out, port->tap.name[0] ? 't' : 'r', port->id);
    return out;
}

/* The sender must have the port's MAC address, so port security keeps guests from forging a claim. */
static void put_chain(struct text *out, const struct want_port *port)
{
    char name[NETWORK_NIC_MAX];
    uint8_t mac[6];

    want_text(out, " chain y-%s {\n", link_of(port, name));
    if (port->revision && want_mac(port->tap.mac, mac))
        want_text(out,
                  "  ether type 0x8035 oifname \"%s\" ether saddr %02x:%02x:%02x:%02x:%02x:%02x "
                  "@nh,224,32 %" PRIu32 " @nh,256,64 > %" PRIu64 " add @" CLAIM_SET " { " KEY " }\n",
                  name, mac[0], mac[1], mac[2], mac[3], mac[4], mac[5], claim_tag(port), port->revision,
                  port->key);
    want_text(out, "  " KEY " @" CLAIM_SET " drop\n }\n", port->key);
}

static void put_jumps(struct text *out, const struct want_port *ports, const char *side)
{
    const char *separator = "";
    char name[NETWORK_NIC_MAX];

    want_text(out, "  %s vmap { ", side);
    for (const struct want_port *port = ports; port; port = port->next) {
        if (!port->key)
            continue;
        link_of(port, name);
        want_text(out, "%s\"%s\" : jump y-%s", separator, name, name);
        separator = ", ";
    }
    want_text(out, " }\n");
}

uint64_t claim_newest(const struct want *want)
{
    uint64_t newest = 0;

    for (const struct want_port *port = want ? want->ports : NULL; port; port = port->next)
        if (port->revision > newest)
            newest = port->revision;
    return newest;
}

void want_claim_rules(struct want_draft *d)
{
    struct text *out = &d->main->rules;

    if (!claim_newest(d->want))
        return;
    want_text(out, " set " CLAIM_SET " {\n  type mark\n  flags dynamic\n }\n");
    for (const struct want_port *port = d->want->ports; port; port = port->next)
        if (port->key)
            put_chain(out, port);
    want_text(out, " chain yield {\n  type filter hook forward priority -398\n");
    put_jumps(out, d->want->ports, "oifname");
    put_jumps(out, d->want->ports, "iifname");
    want_text(out, " }\n");
}
