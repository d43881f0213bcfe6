/* What follows from the records of a VPN: endpoints, addresses and algorithms. */
#include "compute/network/vpn/vpn.h"

#include <stdio.h>

#include "base/record.h"

static void add_prefix(struct vpn_side *side, const char *cidr)
{
    if (side->count < VPN_ENDPOINTS_MAX && prefix_parse(cidr, &side->prefix[side->count], NULL))
        side->count++;
}

static void add_subnet(const struct mirror *mirror, struct vpn_side *side, const char *id)
{
    const struct mirror_record *subnet = mirror_get(mirror, SUBNET, id);

    if (subnet)
        add_prefix(side, SUBNET_OF(subnet)->cidr);
}

void vpn_local_side(const struct mirror *mirror, const Rs__VpnConnection *connection, struct vpn_side *ret)
{
    const struct mirror_record *service = mirror_get(mirror, VPN_SERVICE, connection->vpnservice_id);
    const struct mirror_record *group = mirror_get(mirror, VPN_ENDPOINTS, connection->local_ep_group_id);

    ret->count = 0;
    if (service)
        add_subnet(mirror, ret, VPN_SERVICE_OF(service)->subnet_id);
    for (size_t i = 0; group && i < VPN_ENDPOINTS_OF(group)->n_endpoints; i++)
        add_subnet(mirror, ret, VPN_ENDPOINTS_OF(group)->endpoints[i]);
}

void vpn_peer_side(const struct mirror *mirror, const Rs__VpnConnection *connection, struct vpn_side *ret)
{
    const struct mirror_record *group = mirror_get(mirror, VPN_ENDPOINTS, connection->peer_ep_group_id);

    ret->count = 0;
    for (size_t i = 0; i < connection->n_peer_cidrs; i++)
        add_prefix(ret, connection->peer_cidrs[i]);
    for (size_t i = 0; group && i < VPN_ENDPOINTS_OF(group)->n_endpoints; i++)
        add_prefix(ret, VPN_ENDPOINTS_OF(group)->endpoints[i]);
}

bool vpn_side_overlaps(const struct vpn_side *side, struct prefix prefix)
{
    for (uint32_t i = 0; i < side->count; i++)
        if (side->prefix[i].first.version == prefix.first.version &&
            prefixes_overlap(side->prefix[i], prefix))
            return true;
    return false;
}

bool vpn_side_has(const struct vpn_side *side, struct ip address)
{
    return vpn_side_overlaps(side, (struct prefix){address, address.version == 4 ? 32 : 128});
}

bool vpn_claims(const struct mirror *mirror, const char *router_id, struct ip a, struct ip b)
{
    struct vpn_side local, peer;

    MIRROR_EACH_BY(r, mirror, VPN_CONNECTION, "router_id", router_id) {
        vpn_local_side(mirror, VPN_CONNECTION_OF(r), &local);
        vpn_peer_side(mirror, VPN_CONNECTION_OF(r), &peer);
        if ((vpn_side_has(&local, a) && vpn_side_has(&peer, b)) ||
            (vpn_side_has(&local, b) && vpn_side_has(&peer, a)))
            return true;
    }
    return false;
}

const char *vpn_external_address(const struct mirror *mirror, const char *router_id, int version)
{
    const struct mirror_record *router = mirror_get(mirror, ROUTER, router_id);
    const struct mirror_record *port =
        router ? mirror_get(mirror, PORT, ROUTER_OF(router)->gateway_port_id) : NULL;
    struct ip address;

    for (size_t i = 0; port && i < PORT_OF(port)->n_fixed_ips; i++)
        if (ip_parse(PORT_OF(port)->fixed_ips[i]->ip, &address) && address.version == version)
            return PORT_OF(port)->fixed_ips[i]->ip;
    return NULL;
}

bool vpn_on_router(const struct mirror *mirror, const char *router_id)
{
    return mirror_count_by(mirror, VPN_CONNECTION, "router_id", router_id) > 0;
}

static const char *keyword(const Rs__VpnPolicy *policy, const char *field)
{
    static const char cipher[] = "encryption_algorithm", hash[] = "auth_algorithm", group[] = "pfs";
    static const struct {
        const char *field, *value, *keyword;
    } words[] = {
        {cipher, "3des", "3des"},
        {cipher, "aes-128", "aes128"},
        {cipher, "aes-192", "aes192"},
        {cipher, "aes-256", "aes256"},
        {cipher, "aes-128-gcm-16", "aes128gcm16"},
        {cipher, "aes-192-gcm-16", "aes192gcm16"},
        {cipher, "aes-256-gcm-16", "aes256gcm16"},
        {hash, "sha1", "sha1"},
        {hash, "sha256", "sha256"},
        {hash, "sha384", "sha384"},
        {hash, "sha512", "sha512"},
        {group, "group2", "modp1024"},
        {group, "group5", "modp1536"},
        {group, "group14", "modp2048"},
        {group, "group15", "modp3072"},
        {group, "group16", "modp4096"},
        {group, "group19", "ecp256"},
        {group, "group20", "ecp384"},
        {group, "group21", "ecp521"},
        {group, "group31", "curve25519"},
    };

    for (uint32_t i = 0; i < REST_COUNT(words); i++)
        if (strcmp(words[i].field, field) == 0 &&
            strcmp(words[i].value, record_text(&policy->base, field)) == 0)
            return words[i].keyword;
    return NULL;
}

const char *vpn_proposal(const Rs__VpnPolicy *policy, char out[VPN_PROPOSAL_MAX])
{
    const char *cipher = keyword(policy, "encryption_algorithm"), *hash = keyword(policy, "auth_algorithm");
    const char *group = keyword(policy, "pfs");

    if (!hash)
        return "auth_algorithm";
    if (!group)
        return "pfs";
    if (!cipher || (strstr(cipher, "gcm") && strcmp(policy->ike_version, "v1") == 0))
        return "encryption_algorithm";
    /* GCM authenticates by itself. IKE still needs the hash to derive keys. */
    if (!strstr(cipher, "gcm"))
        snprintf(out, VPN_PROPOSAL_MAX, "%s-%s-%s", cipher, hash, group);
    else if (policy->ike_version[0])
        snprintf(out, VPN_PROPOSAL_MAX, "%s-prf%s-%s", cipher, hash, group);
    else
        snprintf(out, VPN_PROPOSAL_MAX, "%s-%s", cipher, group);
    return NULL;
}
