/* admin/health/health_servers.c - the checks of compute hosts, and of their servers and shares. */
#include <stdio.h>

#include "admin/health/health_judging.h"
#include "base/json.h"

enum { TEXT_MAX = 512 };

static struct health_subject on_host(const json_t *host, struct health_subject subject)
{
    return subject_on((uint32_t)json_number_of(host, "node"), subject);
}

static bool has_left(const json_t *host)
{
    return json_is_true(json_object_get(host, "left"));
}

/* The start of an advice. After an interrupted shutdown of the cluster, the machine is on and only its compute role has stopped. */
static const char *way_back(const json_t *host)
{
    if (has_left(host))
        return "the host has left the cluster for good, so";
    if (json_is_true(json_object_get(host, "stopped")))
        return "bring the host back (if it is on, run 'systemctl restart ringstack' there), or";
    return "bring the host back, or";
}

static const char *way_out(const json_t *server)
{
    const char *state = json_text_of(server, "vm_state");

    if (json_is_false(json_object_get(server, "launched"))) /* Such a server cannot be evacuated. */
        return "'openstack server delete ID', and create the server again";
    if (!strcmp(state, "active") || !strcmp(state, "stopped") || !strcmp(state, "error"))
        return "'openstack server evacuate ID'";
    return "'openstack server set --state error ID' and 'openstack server evacuate ID'";
}

static void check_stranded(const struct judging *j, const json_t *host)
{
    const json_t *servers = json_object_get(host, "stranded");
    const char *name = json_text_of(host, "name");
    char force[TEXT_MAX / 2] = "run", fix[TEXT_MAX];

    /* Until then an evacuation is refused. */
    if (strcmp(json_text_of(host, "state"), "fenced") != 0)
        snprintf(force, sizeof force,
                 "switch it off and run 'openstack compute service set --down %s nova-compute' and", name);
    for (size_t i = 0; i < json_array_size(servers); i++) {
        const json_t *server = json_array_get(servers, i);

        snprintf(fix, sizeof fix, "%s %s %s; 'ringstack cluster auto-restart' lists more", way_back(host),
                 force, way_out(server));
        found(j, CHECK_SERVERS_STRANDED, HEALTH_ERROR,
              on_host(host, subject_named(KIND_SERVER, "%s", json_text_of(server, "id"))), fix,
              "server %s is stranded on host %s: %s", json_text_of(server, "id"), name,
              json_text_of(server, "why"));
    }
}

static void check_routers(const struct judging *j, const json_t *host)
{
    const json_t *routers = json_object_get(host, "stranded_routers");
    const char *name = json_text_of(host, "name");
    char fix[TEXT_MAX] =
        "bring the host back; a router moves only to a host that reaches its external network";

    if (strcmp(json_text_of(host, "state"), "fenced") != 0)
        snprintf(fix, sizeof fix,
                 "%s switch it off and run 'openstack compute service set --down %s nova-compute'",
                 way_back(host), name);
    else if (has_left(host))
        snprintf(fix, sizeof fix, "%s add a compute host that reaches the external network of the router",
                 way_back(host));
    for (size_t i = 0; i < json_array_size(routers); i++) {
        found(j, CHECK_SERVERS_STRANDED, HEALTH_ERROR,
              on_host(host, subject_named(KIND_ROUTER, "%s", json_string_value(json_array_get(routers, i)))),
              fix, "router %s is stranded on host %s, with the servers behind that router",
              json_string_value(json_array_get(routers, i)), name);
    }
}

static void check_crashed(const struct judging *j, const json_t *host)
{
    const json_t *servers = json_object_get(host, "crashed");

    for (size_t i = 0; i < json_array_size(servers); i++) {
        const json_t *server = json_array_get(servers, i);

        found(j, CHECK_SERVERS_CRASHED, HEALTH_WARN,
              on_host(host, subject_named(KIND_SERVER, "%s", json_text_of(server, "id"))),
              "find the cause in 'openstack console log show ID' and the host's kernel log, then run "
              "'openstack server reboot --hard ID'",
              "server %s on host %s has crashed or lost its last host, and %s", json_text_of(server, "id"),
              json_text_of(host, "name"), json_text_of(server, "why"));
    }
}

static void check_hypervisor(const struct judging *j, const json_t *host)
{
    if (!json_text_of(host, "trouble")[0])
        return;
    found(j, CHECK_HYPERVISOR_DOWN, HEALTH_ERROR,
          on_host(host, subject_named(KIND_HOST, "%s", json_text_of(host, "name"))),
          "the node restarts libvirtd by itself; if this stays, see servers/log/libvirtd.log and "
          "servers/log/output in that host's data directory",
          "host %s cannot start, stop or move servers: %s", json_text_of(host, "name"),
          json_text_of(host, "trouble"));
}

static void check_pci(const struct judging *j, const json_t *host)
{
    const json_t *devices = json_object_get(host, "pci_devices");
    char fix[TEXT_MAX];

    for (size_t i = 0; i < json_array_size(devices); i++) {
        const json_t *device = json_array_get(devices, i);

        if (!json_text_of(device, "trouble")[0])
            continue;
        snprintf(fix, sizeof fix, "remove the cause, or run 'ringstack pci withdraw %s' on that host",
                 json_text_of(device, "address"));
        if (json_text_of(device, "server")[0]) /* A withdrawal would be refused. */
            snprintf(fix, sizeof fix, "remove the cause at %s, or migrate, shelve or delete server %s",
                     json_text_of(device, "address"), json_text_of(device, "server"));
        found(j, CHECK_PCI_UNUSABLE, HEALTH_WARN,
              on_host(host, subject_named(KIND_DEVICE, "%s/%s", json_text_of(host, "name"),
                                          json_text_of(device, "address"))),
              fix, "a PCI device '%s' of host %s is unusable: %s", json_text_of(device, "name"),
              json_text_of(host, "name"), json_text_of(device, "trouble"));
    }
}

static void check_links(const struct judging *j, const json_t *host)
{
    const json_t *networks = json_object_get(host, "links_down");

    for (size_t i = 0; i < json_array_size(networks); i++) {
        found(j, CHECK_LINK_DOWN, HEALTH_WARN,
              on_host(host, subject_named(KIND_LINK, "%s/%s", json_text_of(host, "name"),
                                          json_string_value(json_array_get(networks, i)))),
              "check the cable and the switch port; 'ip link' on that host shows the interface",
              "host %s has no link to the physical network %s, so nothing on that host reaches that network",
              json_text_of(host, "name"), json_string_value(json_array_get(networks, i)));
    }
}

static void check_blocked_links(const struct judging *j, const json_t *host)
{
    const json_t *links = json_object_get(host, "links_blocked");

    for (size_t i = 0; i < json_array_size(links); i++) {
        const json_t *link = json_array_get(links, i);

        found(j, CHECK_LINK_DOWN, HEALTH_WARN,
              on_host(host,
                      subject_named(KIND_LINK, "%s/%s/%s", json_text_of(host, "name"),
                                    json_text_of(link, "physical_network"), json_text_of(link, "network"))),
              "check that the switch port of that host forwards, and has the network's VLAN",
              "the link of host %s to the physical network %s has a carrier, but the gateway of network %s "
              "answers only other hosts",
              json_text_of(host, "name"), json_text_of(link, "physical_network"),
              json_text_of(link, "network"));
    }
}

/* Each of the two names the other, and one finding is enough. */
static void check_tunnels(const struct judging *j, const json_t *host)
{
    const json_t *others = json_object_get(host, "cut_off_from");
    const char *name = json_text_of(host, "name");

    for (size_t i = 0; i < json_array_size(others); i++) {
        const char *other = json_string_value(json_array_get(others, i));

        if (!other || strcmp(name, other) > 0)
            continue;
        found(j, CHECK_LINK_DOWN, HEALTH_WARN,
              on_host(host, subject_named(KIND_TUNNEL, "%s/%s", name, other)),
              "check the switches and firewalls between their tunnel addresses with 'ping'",
              "host %s and host %s do not reach each other, so servers on one do not reach servers and "
              "routers on the other",
              name, other);
    }
}

static void check_capacity(const struct judging *j, const json_t *hosts)
{
    const char *worst = NULL;
    json_int_t most = 0;
    unsigned short_hosts = 0;
    char more[48] = "";

    for (size_t i = 0; i < json_array_size(hosts); i++) {
        json_int_t shortfall = json_number_of(json_array_get(hosts, i), "shortfall_mib");

        short_hosts += shortfall > 0;
        if (shortfall > most) {
            most = shortfall;
            worst = json_text_of(json_array_get(hosts, i), "name");
        }
    }
    if (!worst)
        return;
    if (short_hosts > 1)
        snprintf(more, sizeof more, "; %u hosts in all lack cover", short_hosts);
    found(j, CHECK_FAILOVER_CAPACITY, HEALTH_WARN, SUBJECT_CLUSTER, "add a compute host, or shelve servers",
          "if host %s fails, the others have no room for %lld MiB of its servers%s", worst, most, more);
}

static const json_t *host_named(const json_t *hosts, const char *name)
{
    for (size_t i = 0; i < json_array_size(hosts); i++)
        if (strcmp(json_text_of(json_array_get(hosts, i), "name"), name) == 0)
            return json_array_get(hosts, i);
    return NULL;
}

/* A member can cause all but a host's failure, so only that is an error of the cloud. */
static void check_share(const struct judging *j, const json_t *share, const json_t *host)
{
    const char *id = json_text_of(share, "id"), *name = json_text_of(host, "name");
    const char *state = json_text_of(host, "state");
    const char *other =
        "add or reopen a compute host that has nfs-ganesha-vfs and reaches the share's network";
    bool is_up = strcmp(state, "up") == 0;
    char fix[TEXT_MAX];

    if (host == NULL)
        snprintf(
            fix, sizeof fix,
            "%s; if that network is gone, give the project a network; or run 'openstack share delete %s'",
            other, id);
    else if (is_up)
        snprintf(fix, sizeof fix,
                 "see the logs in shares/%s of the data directory of host %s; if the file system is damaged, "
                 "run 'openstack share revert SNAPSHOT' or 'ringstack backup restore BACKUP'",
                 id, name);
    else if (strcmp(state, "fenced") == 0)
        snprintf(fix, sizeof fix, "%s %s", way_back(host), other);
    else
        snprintf(fix, sizeof fix,
                 "%s switch it off and run 'openstack compute service set --down %s nova-compute'",
                 way_back(host), name);
    found(j, CHECK_SHARES_UNSERVED, host && !is_up ? HEALTH_ERROR : HEALTH_WARN,
          on_host(host, subject_named(KIND_SHARE, "%s", id)), fix, "share %s of project %s is not served: %s",
          id, json_text_of(share, "project"), json_text_of(share, "why"));
}

void health_check_servers(const struct judging *j)
{
    const json_t *hosts = j->facts->hosts, *list = json_object_get(hosts, "hosts");

    for (size_t i = 0; i < json_array_size(list); i++) {
        check_stranded(j, json_array_get(list, i));
        check_routers(j, json_array_get(list, i));
        check_crashed(j, json_array_get(list, i));
        check_hypervisor(j, json_array_get(list, i));
        check_pci(j, json_array_get(list, i));
        check_links(j, json_array_get(list, i));
        check_blocked_links(j, json_array_get(list, i));
        check_tunnels(j, json_array_get(list, i));
    }
    for (size_t i = 0; i < json_array_size(j->facts->shares); i++) {
        const json_t *share = json_array_get(j->facts->shares, i);

        check_share(j, share, host_named(list, json_text_of(share, "host")));
    }
    if (json_is_true(json_object_get(hosts, "auto_restart")))
        check_capacity(j, list);
}
