/* cmd/node/cloud_servers.c - the server service of a process with the proxy role. */
#include "admin/backup/recover/backups_api.h"
#include "admin/health/usage.h"
#include "cluster/members/access.h"
#include "cluster/rooms.h"
#include "cluster/version.h"
#include "cmd/node/assembly.h"
#include "compute/backup/recovery.h"
#include "compute/recycle/recycle_bin.h"
#include "compute/import/machine_import.h"

WAITS static void handle(void *ctx, struct http_request *rq)
{
    struct cloud *cloud = ctx;

    if (recovery_claims(rq))
        recovery_handle(cloud->services->recovery, rq);
    else if (backups_api_claims(rq))
        backups_api_handle(cloud, rq);
    else if (recycle_bin_claims(rq))
        recycle_bin_handle(cloud->services->recycle_bin, rq);
    else if (machine_import_claims(rq))
        machine_import_handle(cloud->services->nova, rq);
    else
        nova_handle(cloud->services->nova, rq);
}

static bool all_upgraded(void *cloud)
{
    return cluster_at_least(cloud, RELEASE_0_6);
}

int cloud_servers_start(struct cloud *cloud, struct error *err)
{
    struct nova_options options = {
        .env = cloud->env, .control = cloud->control, .rpc = cloud->rpc, .identity = cloud->services->identity, .neutron = cloud->services->neutron, .cinder = cloud->services->cinder,
        .glance = cloud->services->glance, .disks = cloud->services->disks, .policies = cloud->plan->policies,
        .policy_count = POLICIES_MAX,   /* It looks for the default, which may be one that is added later. */
        .console_port = cloud_port(cloud->plan, RANK_CONSOLE), .tls = cloud->process->tls != NULL, .client_tls = cloud->process->rpc_client_tls, .console_page = cloud_console_page,
        .console_url = cloud_public_url(cloud->plan, RANK_CONSOLE), .host_of = access_host_of, .ctx = cloud, .bin = &recycle_bin_steps,
        .zone_of = rooms_zone_of, .rooms = &cloud->rooms->known,
    };
    int rc = cloud_metadata_secret(cloud, &options.metadata_secret, err);

    if (rc == 0)
        rc = nova_start(&options, &cloud->services->nova, err);
    if (rc == 0)
        rc = manila_start(cloud->services->nova, &cloud->services->manila, err);
    if (rc == 0)
        rc = recovery_start(cloud->services->nova, cloud->services->targets, &cloud->services->recovery, err);
    if (rc == 0)
        rc = backups_api_init(cloud, err);
    if (rc == 0)
        rc = recycle_bin_start(&(struct recycle_bin_options) { cloud->services->recovery, all_upgraded, usage_measure_project, cloud }, &cloud->services->recycle_bin, err);
    if (rc == 0)
        rc = cloud_listen(cloud, RANK_COMPUTE, handle, cloud, err);
    return rc ? rc : cloud_consoles_start(cloud, err);
}
