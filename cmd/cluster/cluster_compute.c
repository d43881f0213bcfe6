/* cmd/cluster/cluster_compute.c - see cluster_compute.h. */
#include "cmd/cluster/cluster_compute.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "admin/arp_probe.h"
#include "base/json.h"
#include "compute/server/architecture.h"
#include "compute/server/hypervisor/cpu_info.h"

#define GIVE_RANGE "give the addresses that the cloud may use as --external-range FIRST-LAST"

enum { CARRIER_WAIT_MS = 10000, CARRIER_LOOK_MS = 100 };
/* So many may be the cloud's own future machines. More mean a shared subnet, whose machines may be switched off. */
enum { NEIGHBOURS_MAX = 8 };

static bool has_interface(const struct compute_setup *c)
{
    return c->external_interface && strcmp(c->external_interface, HOST_NO_INTERFACE) != 0;
}

static const char *option_needing_role(const struct compute_setup *c, bool first)
{
    if (c->name)
        return "host-name";
    if (c->tunnel_address)
        return "tunnel-address";
    if (c->virt_type)
        return "virt-type";
    if (c->reserved_memory_mib != CLOUD_RESERVE_AUTO)
        return "reserved-memory";
    if (!first && c->external_interface)
        return "external-interface";
    return !first && c->cpu_model ? "cpu-model" : NULL;
}

int compute_setup_check(struct compute_setup *c, const char *node_address, bool first, struct error *err)
{
    struct ip tunnel = {0};

    if (host_check_guest_options(c->virt_type, c->cpu_model, err) ||
        host_check_word("external-interface", c->external_interface, err))
        return -E_SYNTAX;
    if (!c->enabled) {
        const char *option = option_needing_role(c, first);
        return option ? error_set(err, -EINVAL, "--%s requires the compute role; add it to --roles", option)
                      : 0;
    }
    if (!COMPUTE_SUPPORTED)
        return error_set(err, -ENOTSUP, COMPUTE_UNSUPPORTED_WHY "; give --roles without compute");
    if (!c->name && gethostname(c->machine_name, sizeof c->machine_name) == 0)
        c->name = c->machine_name;
    if (host_check_word("--host-name", c->name ? c->name : "", err))
        return -E_SYNTAX;
    if (c->tunnel_address ? ip_parse(c->tunnel_address, &tunnel) : host_resolve(node_address, &tunnel))
        c->tunnel_mtu = host_mtu_at(tunnel);
    if (c->tunnel_address && c->tunnel_mtu == 0)
        return error_set(err, -EINVAL, "--tunnel-address '%.60s' is not an IP address of this machine",
                         c->tunnel_address);
    return has_interface(c) ? host_check_external(c->external_interface, NULL, &c->external_mtu, err) : 0;
}

/* A spare interface is usually down. The node would bring it up too. */
static int await_carrier(struct netlink *netlink, const char *interface, struct netlink_link *ret)
{
    int rc = netlink_link_get(netlink, interface, ret);

    if (rc == 0 && !ret->up)
        rc = netlink_link_up(netlink, ret->index);
    for (int ms = 0; rc == 0 && !(ret->up && ret->carrier); ms += CARRIER_LOOK_MS) {
        if (ms >= CARRIER_WAIT_MS)
            return -ENETDOWN;
        (void)poll(NULL, 0, CARRIER_LOOK_MS);
        rc = netlink_link_get(netlink, interface, ret);
    }
    return rc;
}

static int probe_subnet(const char *interface, struct arp_search *search, struct error *err)
{
    struct netlink *netlink = NULL;
    struct netlink_address *own = NULL;
    struct netlink_link link;
    struct ip used = {0};
    int rc = netlink_open(&netlink);

    if (rc == 0)
        rc = netlink_addresses(netlink, &own, &search->own_count);
    if (rc == 0)
        rc = await_carrier(netlink, interface, &link);
    search->own = own;
    if (rc == 0)
        rc = arp_probe(&link, search, &used);
    search->own = NULL;
    free(own);
    netlink_close(netlink);
    if (rc == -EADDRINUSE)
        return error_set(err, -E_CONFLICT, "more than %d other machines use the external subnet; " GIVE_RANGE,
                         NEIGHBOURS_MAX);
    if (rc)
        return error_set(err, rc, "cannot look for other machines on %s: %s; " GIVE_RANGE, interface,
                         error_text(rc));
    return 0;
}

static bool is_known(const struct arp_search *search, uint32_t address)
{
    for (uint32_t i = 0; i < search->known_count; i++)
        if (search->known[i].number == address)
            return true;
    return false;
}

/* Writes the longest run of searched addresses that has no known one. */
static int write_free_range(const struct arp_search *search, char *range, size_t size, struct error *err)
{
    uint32_t last = 0, longest = 0, run = 0;
    char first_text[IP_TEXT_MAX], last_text[IP_TEXT_MAX];

    for (uint32_t address = (uint32_t)search->first.number; address <= search->last.number; address++) {
        run = is_known(search, address) ? 0 : run + 1;
        if (run <= longest)
            continue;
        longest = run;
        last = address;
    }
    if (longest == 0)
        return error_set(err, -E_CONFLICT, "every address of the external subnet is in use");
    snprintf(range, size, "%s-%s", ip_text((struct ip){4, last - longest + 1}, first_text),
             ip_text((struct ip){4, last}, last_text));
    return 0;
}

/* Without a range the pool is the whole subnet. That is safe only if all of it was probed, and nobody answered. */
static int choose_range(struct compute_setup *c, const struct neutron_options *external,
                        Rs__ClusterSettings *settings, struct error *err)
{
    struct ip known[1 + NEIGHBOURS_MAX] = {external->gateway};
    struct arp_search search = {.first = {4, external->subnet.first.number + 1},
                                .last = {4, prefix_last(external->subnet).number - 1},
                                .known = known,
                                .known_count = 1,
                                .known_max = 1 + NEIGHBOURS_MAX};
    bool whole = search.last.number - search.first.number < ARP_PROBE_ADDRESSES_MAX;

    if (!whole)
        search.last.number = search.first.number + ARP_PROBE_ADDRESSES_MAX - 1;
    int rc = probe_subnet(c->external_interface, &search, err);
    if (rc || (whole && search.known_count == 1))
        return rc;
    settings->external_range = c->chosen_range;
    rc = write_free_range(&search, c->chosen_range, sizeof c->chosen_range, err);
    if (rc == 0)
        fprintf(stderr, "floating IPs and routers get %s, where no other machine has answered\n",
                c->chosen_range);
    return rc;
}

int compute_setup_settings(struct compute_setup *c, Rs__ClusterSettings *settings, struct error *err)
{
    struct neutron_options parsed = {0};

    if (c->tunnel_mtu && settings->physical_mtu > c->tunnel_mtu)
        return error_set(
            err, -EINVAL,
            "--mtu is %u, but the interface with this machine's tunnel address has %u; raise that first",
            settings->physical_mtu, c->tunnel_mtu);
    if (settings->physical_mtu == 0 && c->tunnel_mtu < NEUTRON_MTU)
        settings->physical_mtu = c->tunnel_mtu;
    /* Jumbo frames between hosts say nothing about an external network that we cannot see. */
    uint32_t physical = settings->physical_mtu ? settings->physical_mtu : NEUTRON_MTU;
    uint32_t external = c->external_mtu ? c->external_mtu : NEUTRON_MTU;
    settings->external_mtu = external < physical ? external : physical;
    if (c->external_interface)
        settings->external_interface = (char *)c->external_interface;
    if (c->cpu_model)
        settings->cpu_model = (char *)c->cpu_model;
    int rc = host_parse_external(settings, &parsed, err);
    if (rc || !parsed.external || settings->external_range[0] || !has_interface(c))
        return rc;
    return choose_range(c, &parsed, settings, err);
}

json_t *compute_setup_request(const struct compute_setup *c)
{
    if (!c->enabled)
        return NULL;
    bool emulates = c->virt_type && strcmp(c->virt_type, "qemu") == 0;
    return json_pack("{s:s, s:b, s:i, s:s*, s:o*}", "name", c->name, "may_rename", c->name == c->machine_name,
                     "mtu", (int)c->tunnel_mtu, "cpu_model", c->cpu_model, "cpu",
                     emulates ? NULL : cpu_info_read());
}

static const char *inherited(const json_t *defaults, const char *key)
{
    const char *value = json_string_value(json_object_get(defaults, key));

    return host_check_word(key, value, NULL) == 0 ? value : NULL;
}

static void warn_of_unlike_cpu(const json_t *unlike)
{
    const char *direction = "between the two";

    if (!unlike)
        return;
    if (json_is_true(json_object_get(unlike, "can_leave")))
        direction = "from that host to this one";
    else if (json_is_true(json_object_get(unlike, "can_arrive")))
        direction = "from this host to that one";
    fprintf(stderr,
            "warning: host %s has another processor (%s), so servers under KVM cannot migrate live %s. %s\n",
            json_text_of(unlike, "host"), json_text_of(unlike, "model"), direction,
            json_is_true(json_object_get(unlike, "same_vendor"))
                ? "In node.conf of every host, set one cpu-model that all of them support."
                : "The vendors differ, so use cold migration.");
}

void compute_setup_inherit(struct compute_setup *c, const json_t *defaults)
{
    struct error why;

    if (!c->enabled)
        return;
    warn_of_unlike_cpu(json_object_get(defaults, "unlike_cpu"));
    if (c->name == c->machine_name && inherited(defaults, "name"))
        snprintf(c->machine_name, sizeof c->machine_name, "%s", inherited(defaults, "name"));
    if (!c->cpu_model)
        c->cpu_model = inherited(defaults, "cpu_model");
    if (c->external_interface)
        return;
    c->external_interface = defaults ? inherited(defaults, "external_interface") : HOST_NO_INTERFACE;
    if (has_interface(c) && host_check_external(c->external_interface, NULL, &c->external_mtu, &why) != 0) {
        fprintf(stderr, "warning: %s. Routers with a gateway will run on other hosts.\n", why.text);
        c->external_interface = HOST_NO_INTERFACE;
    }
}

static void put_key(struct text *text, const char *key, const char *value)
{
    if (!value)
        return;
    text_add(text, slice_str(key));
    text_lit(text, " = ");
    text_add(text, slice_str(value));
    text_lit(text, "\n");
}

/* Defaults are not written out: scripts add host-name, tunnel-address or network-namespace to the file,
 * and a key may appear only once. */
void compute_setup_write(const struct compute_setup *c, struct text *text)
{
    char number[24];

    put_key(text, "own-namespace", "true");
    if (!c->enabled) { /* Should it get the role later, it must not claim to be the external gateway. */
        put_key(text, "external-interface", HOST_NO_INTERFACE);
        return;
    }
    snprintf(number, sizeof number, "%llu", (unsigned long long)c->reserved_memory_mib);
    put_key(text, "host-name", c->name == c->machine_name ? NULL : c->name);
    put_key(text, "tunnel-address", c->tunnel_address);
    put_key(text, "external-interface", c->external_interface);
    put_key(text, "virt-type", c->virt_type);
    put_key(text, "cpu-model", c->cpu_model);
    put_key(text, "reserved-memory", c->reserved_memory_mib == CLOUD_RESERVE_AUTO ? NULL : number);
}

void compute_setup_print(const struct compute_setup *c)
{
    if (c->enabled && c->external_interface)
        printf("compute host %s, external interface: %s\n", c->name, c->external_interface);
    else if (c->enabled)
        printf("compute host %s, no --external-interface: only this machine reaches floating IPs\n", c->name);
}
