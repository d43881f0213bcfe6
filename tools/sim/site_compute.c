/* tools/sim/site_compute.c - see site_compute.h. */
#include "tools/sim/site_compute.h"

#include <assert.h>
#include <stdio.h>

#include "cluster/drives/drives.h"
#include "cluster/rooms.h"
#include "compute/network/agent/agent.h"
#include "compute/network/router.h"
#include "compute/server/hosts_admin.h"
#include "compute/server/life/lease_keeper.h"
#include "compute/server/private.h"

enum { DISK_GB = 1000, MTU = 1450, EXTERNAL = SITE_ROUTERS /* The number of that network and its subnet. */ };
#define PROJECT "project"
#define PHYSICAL "public"

/* --- A process. --- */

int site_lease_open(struct cloud *cloud)
{
    const struct lease_options options = {
        .env = cloud->env, .rpc = cloud->rpc, .directory = cloud->plan->data};

    return cloud->plan->compute ? lease_open(&options, &site_process_of(cloud->env)->host.lease) : 0;
}

int site_lease_keep(struct cloud *cloud)
{
    return cloud->plan->compute ? lease_keep(site_process_of(cloud->env)->host.lease) : 0;
}

WAITS static int start_services(struct cloud *cloud, struct error *err)
{
    struct services *services = cloud->services;
    struct site_host *host = &site_process_of(cloud->env)->host;
    const struct cloud_plan *plan = cloud->plan;
    const struct disk_service_options disks = {.env = cloud->env,
                                               .rpc = cloud->rpc,
                                               .hlc = &cloud->hlc,
                                               .rows = cloud->rows,
                                               .blobs = cloud->blobs,
                                               .directory = cloud->directory,
                                               .index_ring = cloud_first_index_ring,
                                               .index_ring_ctx = cloud,
                                               .cache_bytes = 1 << 20};
    int rc = disk_service_new(&disks, &services->disks, err);
    const struct cinder_options volumes = {.env = cloud->env,
                                           .control = cloud->control,
                                           .disks = services->disks,
                                           .policies = plan->policies,
                                           .policy_count = plan->policy_count,
                                           .objects = services->objects};

    if (rc == 0)
        rc = cinder_start(&volumes, &host->cinder, err);
    if (rc == 0)
        rc = neutron_start(&(struct neutron_options){.env = cloud->env, .control = cloud->control},
                           &services->neutron, err);
    const struct nova_options servers = {.env = cloud->env,
                                         .control = cloud->control,
                                         .rpc = cloud->rpc,
                                         .neutron = services->neutron,
                                         .cinder = host->cinder,
                                         .disks = services->disks,
                                         .policies = plan->policies,
                                         .policy_count = plan->policy_count,
                                         .zone_of = rooms_zone_of,
                                         .rooms = &cloud->rooms->known,
                                         .ctx = cloud};
    return rc ? rc : nova_start(&servers, &services->nova, err);
}

int site_compute_start(struct cloud *cloud, struct error *err)
{
    struct site_host *host = &site_process_of(cloud->env)->host;

    if (!cloud->plan->compute)
        return 0;
    snprintf(host->name, sizeof host->name, "node%u", cloud->plan->node_id);
    int rc = start_services(cloud, err);
    const struct network_agent_options network = {
        .env = cloud->env,
        .neutron = cloud->services->neutron,
        .host = host->name,
        .tunnel_ip = ip_text(site_tunnel_ip(cloud->plan->node_id), host->tunnel_ip),
        .physical = PHYSICAL "=eth1",
        .keep = true};
    if (rc == 0)
        rc = network_agent_start(&network, &host->agent, err);
    if (rc)
        return rc;
    bool has_rooms = rooms_witness(cloud->plan) != NULL; /* One host may then have to run all servers. */
    const struct nova_host_options options = {.name = host->name,
                                              .directory = "srv/servers",
                                              .network = host->agent,
                                              .disk_gb = DISK_GB,
                                              .reserved_memory_mib =
                                                  has_rooms ? 0 : NOVA_RESERVED_MEMORY_AUTO,
                                              .keep = true,
                                              .storage_ready = cloud_storage_seen,
                                              .ctx = cloud};
    nova_use_lease(cloud->services->nova, host->lease);
    rc = site_serve_disks(cloud->env);
    return rc ? rc : nova_host_start(cloud->services->nova, &options, err);
}

void site_compute_stop(struct cloud *cloud)
{
    struct site_host *host = &site_process_of(cloud->env)->host;
    struct services *services = cloud->services;

    if (services->nova)
        nova_host_stop(services->nova);
    host->agent = network_agent_stop(host->agent);
    services->nova = nova_stop(services->nova);
    host->cinder = cinder_stop(host->cinder);
    services->neutron = neutron_stop(services->neutron);
    services->disks = disk_service_free(services->disks);
    host->lease = lease_close(host->lease);
}

/* --- Records. --- */

static char *new_id(struct txn *txn, enum site_record kind, uint32_t number)
{
    char id[UUID_TEXT_MAX];

    return arena_str(txn->arena, slice_str(site_id(kind, number, id)));
}

static char *address(struct txn *txn, uint32_t network, uint32_t host)
{
    return arena_printf(txn->arena, "10.%u.0.%u", network, host);
}

static void put_network(struct txn *txn, uint32_t number)
{
    Rs__NeutronNetwork network = RS__NEUTRON_NETWORK__INIT;
    Rs__NeutronSubnet subnet = RS__NEUTRON_SUBNET__INIT;
    Rs__NeutronRange pool = RS__NEUTRON_RANGE__INIT, *pools[] = {&pool};

    network.id = subnet.network_id = new_id(txn, SITE_NETWORK, number);
    network.project_id = subnet.project_id = PROJECT;
    network.admin_state_up = true;
    network.mtu = MTU;
    network.external = number == EXTERNAL;
    network.type = network.external ? "flat" : "vxlan";
    network.physical_network = network.external ? PHYSICAL : "";
    network.segmentation_id = network.external ? 0 : number + 1;
    subnet.id = new_id(txn, SITE_SUBNET, number);
    subnet.ip_version = 4;
    subnet.cidr = arena_printf(txn->arena, "%s/24", address(txn, number, 0));
    subnet.gateway_ip = address(txn, number, 1);
    pool.start = address(txn, number, 100);
    pool.end = address(txn, number, 199);
    subnet.pools = pools;
    subnet.n_pools = 1;
    txn_set(txn, NETWORK, network.id, &network.base);
    txn_set(txn, SUBNET, subnet.id, &subnet.base);
}

static void put_router_port(struct txn *txn, uint32_t router, enum site_record kind)
{
    Rs__NeutronPort port = RS__NEUTRON_PORT__INIT;
    Rs__NeutronFixedIp ip = RS__NEUTRON_FIXED_IP__INIT, *ips[] = {&ip};
    bool gateway = kind == SITE_GATEWAY;
    uint32_t network = gateway ? EXTERNAL : router;

    ip.subnet_id = new_id(txn, SITE_SUBNET, network);
    ip.ip = address(txn, network, gateway ? 10 + router : 1);
    port.id = new_id(txn, kind, router);
    port.project_id = PROJECT;
    port.network_id = new_id(txn, SITE_NETWORK, network);
    port.mac = arena_printf(txn->arena, "fa:16:3e:00:%02x:%02x", kind, router);
    port.device_id = new_id(txn, SITE_ROUTER, router);
    port.device_owner = gateway ? ROUTER_GATEWAY : ROUTER_INTERFACE;
    port.admin_state_up = true;
    port.fixed_ips = ips;
    port.n_fixed_ips = 1;
    txn_set(txn, PORT, port.id, &port.base);
}

static void put_router(struct txn *txn, uint32_t number)
{
    Rs__NeutronRouter router = RS__NEUTRON_ROUTER__INIT;

    router.id = new_id(txn, SITE_ROUTER, number);
    router.project_id = PROJECT;
    router.admin_state_up = router.enable_snat = router.ha = true;
    router.gateway_network_id = new_id(txn, SITE_NETWORK, EXTERNAL);
    router.gateway_port_id = new_id(txn, SITE_GATEWAY, number);
    txn_set(txn, ROUTER, router.id, &router.base);
    put_network(txn, number);
    put_router_port(txn, number, SITE_INTERFACE);
    put_router_port(txn, number, SITE_GATEWAY);
}

static void put_server(struct txn *txn, uint32_t number)
{
    Rs__NovaServer server = RS__NOVA_SERVER__INIT;
    Rs__NovaFlavorCopy flavor = RS__NOVA_FLAVOR_COPY__INIT;
    Rs__NovaDisk disk = RS__NOVA_DISK__INIT, *disks[] = {&disk};
    Rs__NovaNic nic = RS__NOVA_NIC__INIT, *nics[] = {&nic};

    flavor.id = "1";
    flavor.vcpus = flavor.disk = disk.size = 1;
    flavor.ram = SITE_GUEST_MIB;
    disk.kind = "root";
    disk.disk_id = new_id(txn, SITE_DISK, number);
    nic.port_id = new_id(txn, SITE_PORT, number);
    nic.network_id = new_id(txn, SITE_NETWORK, number % SITE_ROUTERS);
    nic.own = true;
    server.id = server.name = new_id(txn, SITE_SERVER, number);
    server.project_id = PROJECT;
    server.vm_state = "building";
    server.task_state = "scheduling";
    server.job = RS__NOVA_JOB__NOVA_BUILD;
    server.flavor = &flavor;
    server.disks = disks;
    server.nics = nics;
    server.n_disks = server.n_nics = 1;
    txn_set(txn, SERVER, server.id, &server.base);
}

int site_make_servers(struct cloud *cloud, void *unused)
{
    struct arena arena;

    (void)unused;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct txn *txn = arena_new(&arena, struct txn);
    assert(txn);
    txn_begin(txn, neutron_mirror(cloud->services->neutron), &arena);
    put_network(txn, EXTERNAL);
    for (uint32_t i = 0; i < SITE_ROUTERS; i++)
        put_router(txn, i);
    int rc = txn_commit(txn);
    txn_begin(txn, &cloud->services->nova->rest.mirror, &arena);
    for (uint32_t i = 0; i < SITE_SERVERS; i++)
        put_server(txn, i);
    if (rc == 0)
        rc = txn_commit(txn);
    arena_done(&arena);
    return rc ? rc : nova_set_auto_restart(cloud->services->nova, true);
}
