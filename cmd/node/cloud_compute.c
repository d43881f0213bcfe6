/* cmd/node/cloud_compute.c - the compute role: this machine as a host for servers, with the networks that they need.
 *
 * Nothing is made or started on the machine before a server, router or DHCP needs it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log_event.h"
#include "cluster/members/access.h"
#include "admin/cloud_host.h"
#include "cmd/node/assembly.h"
#include "cmd/node/cloud_lease.h"
#include "compute/server/architecture.h"
#include "compute/server/freeze.h"
#include "cluster/drives/drives.h"
#include "compute/server/host_shutdown.h"
#include "compute/share/host/share_host.h"

#define MACHINE_STOPS "/run/ringstack/machine-stops"   /* Made by tools/deb/stopping. */
enum { LEAVE_S = 900 };   /* Then the remaining guests are shut down. systemd forces a reboot after 30 minutes. */

enum { DISK_GB_UNKNOWN = 1024 };   /* Of a device that is on another node. */
enum { STOP_LOOK_MS = 10, START_RETRY_MS = 2000, START_QUIET_TRIES = 30 };

/* What the cloud's devices hold, less copies or parity. Directories on one file system share it. */
WAITS static uint64_t disk_gb(const struct cloud *cloud)
{
    const struct cloud_plan *plan = cloud->plan;
    const struct policy     *policy = &plan->policies[0];
    uint64_t                 sum = 0;
    dev_t                    seen[CLOUD_DEVICES_MAX];
    uint32_t                 seen_count = 0;

    for (uint32_t i = 0; i < plan->policy_count; i++)
        policy = plan->policies[i].is_default ? &plan->policies[i] : policy;
    for (uint32_t i = 0; i < plan->device_count; i++) {
        struct stat st;
        uint64_t    free_bytes, total;
        uint32_t    k = 0;
        if (plan->devices[i].node == plan->node_id && !cloud->drives->device[i])   /* It may hang. */
            continue;
        if (plan->devices[i].node != plan->node_id || stat(plan->devices[i].path, &st) != 0) {
            sum += DISK_GB_UNKNOWN;
            continue;
        }
        while (k < seen_count && seen[k] != st.st_dev)
            k++;
        if (k < seen_count || env_space(cloud->env, plan->devices[i].path, &free_bytes, &total) != 0)
            continue;
        seen[seen_count++] = st.st_dev;
        sum += total >> 30;
    }
    return sum * policy->k / policy_fragments(policy);
}

/* Programs that run elsewhere get whole paths. NULL: it is too long, or there is no memory. */
static const char *path_of(struct cloud *cloud, const char *name)
{
    char data[PATH_MAX];
    return realpath(cloud->plan->data, data) ? arena_printf(&cloud->arena, "%s/%s", data, name) : NULL;
}

/* Of two mappings of one name the first counts. */
static int map_physical(struct cloud *cloud, const char **ret, struct error *err)
{
    const char *interface = cloud->plan->external_interface, *others = cloud->plan->physical_networks;
    struct ip   tunnel = { 0 };
    uint32_t    mtu;

    *ret = others || !interface ? others : "";
    if (!interface || !strcmp(interface, HOST_NO_INTERFACE))
        return 0;
    ip_parse(cloud->process->tunnel_ip, &tunnel);
    struct error why;
    if (host_check_external(interface, &tunnel, &mtu, &why) == -EADDRINUSE)   /* One that is missing may yet appear. */
        return error_set(err, -EINVAL, "%s", why.text);
    *ret = arena_printf(&cloud->arena, "%s public=%s", *ret, interface);
    return *ret ? 0 : error_set(err, -ENOMEM, "no memory");
}

static void on_awaiting(void *ctx, const char *line)
{
    (void)ctx;
    fprintf(stderr, "ringstack: %s (press Ctrl-C again to power it off)\n", line);
    cloud_stop_takes_longer();
}

/* libvirtd, QEMU or the control store may be slow while the machine boots. Ending would take this node's drives away too. */
WAITS static int start_host(struct cloud *cloud, const struct nova_host_options *host, struct error *err)
{
    for (uint32_t tries = 1;; tries++) {
        int rc = nova_host_start(cloud->services->nova, host, err);

        if ((rc != -E_UNAVAILABLE && rc != -ETIMEDOUT) || cloud->plan->compute_if_possible)
            return rc;
        log_write(tries % START_QUIET_TRIES ? LOG_INFO : LOG_ERROR, "cloud.waiting", "for=hypervisor why=\"%s\"", err->text);
        if (task_sleep(START_RETRY_MS * NS_PER_MS) != 0 || cloud->stopping)
            return rc;
        *err = (struct error) { 0 };
    }
}

WAITS static int start(struct cloud *cloud, struct error *err)
{
    const struct cloud_plan     *plan = cloud->plan;
    const char                  *netns = cloud_guest_namespace(cloud);
    struct network_agent_options network = {
        .env = cloud->env, .neutron = cloud->services->neutron, .host = cloud_host_name(cloud), .directory = path_of(cloud, "network"), .netns = netns,
        .tunnel_ip = cloud->process->tunnel_ip[0] ? cloud->process->tunnel_ip : NULL, .nat = plan->nat, .keep = plan->keep_guests, .metadata = nova_metadata,
        .ctx = cloud->services->nova,
    };
    struct nova_host_options host = {
        .name = network.host, .directory = path_of(cloud, "servers"), .virt_type = plan->virt_type, .nbd_socket = path_of(cloud, "nbd.sock"),
        .migrate_ip = plan->tunnel_ip ? plan->tunnel_ip : network.tunnel_ip, .migrate_port = plan->migrate_port, .server_tls = cloud->process->rpc_server_tls, .client_tls = cloud->process->rpc_client_tls,
        .keep = plan->keep_guests, .disk_gb = disk_gb(cloud), .cpu_model = plan->cpu_model, .force_stop = &cloud->process->force_stop, .awaiting = on_awaiting,
        .secure_boot_certificates = plan->secure_boot_certificates,
        .storage_ready = cloud_storage_seen, .peer_is = access_peer_is,
        .reconnect = cloud_hypervisor_reconnect, .ctx = cloud,
        .reserved_memory_mib = plan->reserved_memory_mib == CLOUD_RESERVE_AUTO ? NOVA_RESERVED_MEMORY_AUTO : (int64_t)plan->reserved_memory_mib,
        .netns = network.netns ? arena_printf(&cloud->arena, "/run/netns/%s", netns) : NULL,
    };

    if (!network.directory || !host.directory || !host.nbd_socket)
        return error_set(err, -ENOMEM, "no memory");
    int rc = map_physical(cloud, &network.physical, err);
    if (rc == 0)
        rc = network_agent_start(&network, &cloud->process->network_agent, err);
    if (rc != 0)
        return rc;
    host.network = cloud->process->network_agent;
    cloud_lease_lend(cloud);
    rc = start_host(cloud, &host, err);
    if (rc == 0)
        rc = cloud_shares_start(cloud, path_of(cloud, "shares"), err);
    return rc ? rc : freezer_start(cloud->services->nova, err);
}

int cloud_compute_start(struct cloud *cloud, struct error *err)
{
    struct error why = { 0 };
    int          rc = cloud->plan->compute ? start(cloud, &why) : 0;

    if (rc == 0)
        return 0;
    cloud_compute_stop(cloud);
    if (!cloud->plan->compute_if_possible || rc == -EINVAL)
        return error_set(err, rc, "servers cannot run: %s. 'ringstack doctor' checks this machine.", why.text[0] ? why.text : error_text(rc));
    error_set(&cloud->process->no_compute, rc, "%s", why.text[0] ? why.text : error_text(rc));
    log_info("compute.none", "why=\"%s\"", why.text[0] ? why.text : error_text(rc));   /* Everything else works, and servers have no host. */
    return 0;
}

static bool has_more_to_move(struct cloud *cloud)
{
    return nova_host_leave(cloud->services->nova, share_host_count(cloud->process->shares));
}

bool cloud_compute_leaves(struct cloud *cloud)
{
    return cloud->process->network_agent && cloud->plan->keep_guests && access(MACHINE_STOPS, F_OK) == 0 && has_more_to_move(cloud);
}

void cloud_compute_leave(struct cloud *cloud)
{
    log_event(LOG_EVENT(LOG_INFO, "compute.leaves", .why = "the machine stops, so running servers migrate to the hosts that have room"));
    for (int s = 0; s < LEAVE_S && !cloud->stopping && has_more_to_move(cloud); s++) {
        cloud_stop_takes_longer();
        if (task_sleep(NS_PER_S) != 0)
            return;
    }
}

void cloud_compute_stop(struct cloud *cloud)
{
    while (cloud->process->compute_stopping)   /* An orderly and a forced stop may meet here. */
        if (task_sleep(STOP_LOOK_MS * NS_PER_MS) != 0)
            return;
    cloud->process->compute_stopping = true;
    if (cloud->process->network_agent && cloud->plan->keep_guests && access(MACHINE_STOPS, F_OK) == 0) {
        log_info("compute.machine_stops", "why=\"guests are shut down, and start again with the node\"");
        cloud->growing->keep_guests = false;   /* A second signal powers them off. */
        nova_host_expect_shutdown(cloud->services->nova);
    }
    if (cloud->services->nova)
        nova_host_stop(cloud->services->nova);   /* Guests end before their taps, and before NBD and disks do. */
    cloud->process->shares = share_host_stop(cloud->process->shares, cloud->plan->keep_guests);   /* Guests may write to them until they end. */
    network_agent_leave(cloud->process->network_agent);
    cloud->process->network_agent = network_agent_stop(cloud->process->network_agent);
    cloud->process->compute_stopping = false;
}

void cloud_compute_announce(const struct cloud *cloud)
{
    const char *accelerator = nova_host_accelerator(cloud->services->nova);

    if (accelerator)
        printf("servers    %s\n", accelerator);
    else if (!COMPUTE_SUPPORTED)
        printf("servers    cannot run: " COMPUTE_UNSUPPORTED_WHY "\n");
    else if (cloud->process->no_compute.code)
        printf("servers    cannot run: %s. 'ringstack doctor' checks this machine.\n", cloud->process->no_compute.text);
    else
        printf("servers    cannot run on this machine: the compute role is off\n");
    if (cloud->plan->nat)
        printf("NAT        guests behind a router use this machine's routes and DNS resolver\n");
}
