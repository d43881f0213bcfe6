/* Which ports are claimed, and the rules by which this host's kernel gives way to a claim. See claim.h. */
#include <inttypes.h>
#include <linux/if_ether.h>
#include <xxhash.h>

#include "base/mutant.h"
#include "compute/network/agent/claim.h"
#include "compute/network/agent/claim_frame.h"
#include "compute/network/claim_secret.h"

/* nftables looks up no constant in a set, but it does look up an expression that always has that value. */
#define KEY "meta mark & 0 | %" PRIu32

static bool is_physical(const struct want_link *uplink)
{
    return uplink && (uplink->kind == WANT_GIVEN || uplink->kind == WANT_VLAN || uplink->kind == WANT_SHARE);
}

/* NULL without the secret: the host then neither sends nor obeys claims. */
static const struct claim_key *key_of(struct want_draft *d, const struct mirror_record *owner)
{
    struct slice secret = claim_secret(d->options->mirror);

    if (!secret.size)
        return NULL;
    struct claim_key *key = arena_new(d->arena, struct claim_key);
    /* A store that is filled from another counts its revisions anew, so earlier claims must not count there. */
    if (key && claim_key_derive(secret, owner->key, owner->create_revision, key) == 0)
        return key;
    d->failed = true;
    return NULL;
}

void want_claim(struct want_draft *d, const Rs__NeutronPort *port, struct want_port *made)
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
    if (!made->up || made->coming || !is_physical(made->uplink) || named_mutant("router-unclaimed"))
        return;
    made->revision = owner->mod_revision;
    made->claim_key = key_of(d, owner);
}

static const char *link_of(const struct want_port *port, char out[NETWORK_NIC_MAX])
{
    want_name(out, port->tap.name[0] ? 't' : 'r', port->id);
    return out;
}

/* nftables counts bits from the end of the Ethernet header. */
static uint32_t bit_of(uint32_t frame_offset)
{
    return (frame_offset - ETH_HLEN) * 8;
}

static void put_tags(struct text *out, const struct want_port *port, const char *name)
{
    struct claim_tag tags[CLAIM_OBEYED_MAX];
    int count = claim_tags_obeyed(port->claim_key, port->revision, tags);

    out->failed |= count < 0;
    want_text(out, " chain z-%s {\n", name);
    for (int i = 0; i < count; i++)
        want_text(out, "  @nh,%" PRIu32 ",64 %" PRIu64 " add @" CLAIM_SET " { " KEY " }\n",
                  bit_of(tags[i].at), tags[i].value, port->key);
    want_text(out, " }\n");
}

/* The tags are the proof. The plain revision is what filter.c tells a guest's claim by, so it is required too. */
static void put_chain(struct text *out, const struct want_port *port)
{
    char name[NETWORK_NIC_MAX];
    uint8_t mac[6];
    bool obeys = port->claim_key && want_mac(port->tap.mac, mac);

    link_of(port, name);
    if (obeys)
        put_tags(out, port, name);
    want_text(out, " chain y-%s {\n", name);
    if (obeys)
        want_text(out,
                  "  ether type 0x8035 oifname \"%s\" ether saddr %02x:%02x:%02x:%02x:%02x:%02x "
                  "@nh,%" PRIu32 ",64 > %" PRIu64 " jump z-%s\n",
                  name, mac[0], mac[1], mac[2], mac[3], mac[4], mac[5], bit_of(CLAIM_REVISION_AT),
                  port->revision, name);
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
