/* cmd/node/cloud_servers.c - the server service of a process with the proxy role. */
#include "cluster/members/access.h"
#include "cmd/node/assembly.h"
#include "compute/backup/recovery.h"

WAITS static void handle(void *ctx, struct http_request *rq)
{
    struct cloud *cloud = ctx;

    if (recovery_claims(rq))
        recovery_handle(cloud->recovery, rq);
    else
        nova_handle(cloud->nova, rq);
}

int cloud_servers_start(struct cloud *cloud, struct error *err)
{
    struct nova_options options = {
        .env = cloud->env, .control = cloud->control, .rpc = cloud->rpc, .identity = cloud->identity, .neutron = cloud->neutron, .cinder = cloud->cinder,
        .glance = cloud->glance, .disks = cloud->disks, .policies = cloud->plan->policies,
        .policy_count = POLICIES_MAX,   /* It looks for the default, which may be one that is added later. */
        .console_port = cloud_port(cloud->plan, RANK_CONSOLE), .tls = cloud->tls != NULL, .client_tls = cloud->rpc_client_tls, .console_page = cloud_console_page,
        .console_url = cloud_public_url(cloud->plan, RANK_CONSOLE), .host_of = access_host_of, .ctx = cloud,
    };
    int rc = cloud_metadata_secret(cloud, err);

    options.metadata_secret = cloud->metadata_secret;
    if (rc == 0)
        rc = nova_start(&options, &cloud->nova, err);
    if (rc == 0)
        rc = recovery_start(cloud->nova, cloud->targets, &cloud->recovery, err);
    if (rc == 0)
        rc = cloud_listen(cloud, RANK_COMPUTE, handle, cloud, err);
    return rc ? rc : cloud_consoles_start(cloud, err);
}
