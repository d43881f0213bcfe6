/* compute/server/guest_data/network.c - network_data.json: links, networks and DNS servers, as cloud-init reads them. */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "compute/server/guest_data/guest_data.h"

/* "10.0.0.0/24": its mask, or for IPv6 what its addresses have. */
static void netmask(const struct neutron_address *a, const char *cidr, char *out, size_t capacity)
{
    const char *slash = cidr ? strchr(cidr, '/') : NULL;
    long        bits = slash ? strtol(slash + 1, NULL, 10) : 0;
    uint8_t     mask[16] = { 0 };

    for (long i = 0; i < bits && i < 128; i++)
        mask[i / 8] |= (uint8_t)(128 >> (i % 8));
    if (inet_ntop(a->version == 6 ? AF_INET6 : AF_INET, mask, out, (socklen_t)capacity) == NULL)
        out[0] = '\0';
}

static void type_of(const struct neutron_address *a, char *out, size_t capacity)
{
    bool mode = a->version == 6 && a->v6_mode && a->v6_mode[0];
    snprintf(out, capacity, "ipv%d%s%s", a->version, mode || (a->version == 4 && a->dhcp) ? "_" : "",
             mode ? a->v6_mode : a->version == 4 && a->dhcp ? "dhcp" : "");
}

static void add_dns_servers(json_t *services, const struct neutron_address *a)
{
    for (uint32_t i = 0; a->dns && a->dns[i]; i++) {
        json_t *service = json_pack("{s:s,s:s}", "type", "dns", "address", a->dns[i]);
        bool    listed = false;
        for (size_t k = 0; k < json_array_size(services); k++)
            listed |= json_equal(json_array_get(services, k), service);
        if (!listed)
            json_array_append(services, service);
        json_decref(service);
    }
}

static json_t *address_json(const struct neutron_nic *nic, const struct neutron_address *a, const char *link, size_t number)
{
    char   id[32], type[48], mask[64];
    bool   six = a->version == 6;

    snprintf(id, sizeof id, "network%zu", number);
    type_of(a, type, sizeof type);
    /* A route here would be added besides DHCP's, and the second one fails the interface. */
    if (a->version == 4 && a->dhcp)
        return json_pack("{s:s,s:s,s:s,s:s,s:[]}", "id", id, "type", type, "link", link, "network_id", nic->network_id, "routes");
    json_t *routes = json_array(), *services = json_array();
    netmask(a, a->cidr, mask, sizeof mask);
    add_dns_servers(services, a);
    if (a->gateway && a->gateway[0])
        json_array_append_new(routes, json_pack("{s:s,s:s,s:s}", "network", six ? "::" : "0.0.0.0", "netmask", six ? "::" : "0.0.0.0", "gateway",
                                                a->gateway));
    for (const char *const *route = a->routes; route && route[0]; route += 2) {
        char route_mask[64];
        netmask(a, route[0], route_mask, sizeof route_mask);
        json_array_append_new(routes, json_pack("{s:s%,s:s,s:s}", "network", route[0], strcspn(route[0], "/"), "netmask", route_mask, "gateway", route[1]));
    }
    return json_pack("{s:s,s:s,s:s,s:s,s:s,s:s,s:o,s:o}", "id", id, "type", type, "link", link, "network_id", nic->network_id, "ip_address", a->ip,
                     "netmask", mask, "routes", routes, "services", services);
}

json_t *guest_network_json(struct nova *nova, const Rs__NovaServer *server, struct arena *arena)
{
    json_t *links = json_array(), *networks = json_array(), *services = json_array();

    for (size_t i = 0; i < server->n_nics; i++) {
        struct neutron_nic nic;
        char               link[32];
        if (neutron_nic_get(nova->options.neutron, server->nics[i]->port_id, arena, &nic) != 0)
            continue;
        snprintf(link, sizeof link, "tap%.11s", nic.port_id);
        json_array_append_new(links, json_pack("{s:s,s:s,s:s,s:I,s:s}", "id", link, "vif_id", nic.port_id, "type", "bridge", "mtu", (json_int_t)nic.mtu,
                                               "ethernet_mac_address", nic.mac));
        for (uint32_t k = 0; k < nic.addresses; k++) {
            const struct neutron_address *a = &nic.address[k];
            json_array_append_new(networks, address_json(&nic, a, link, json_array_size(networks)));
            add_dns_servers(services, a);
        }
    }
    return json_pack("{s:o,s:o,s:o}", "links", links, "networks", networks, "services", services);
}
