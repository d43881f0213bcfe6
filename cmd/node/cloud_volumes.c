/* cmd/node/cloud_volumes.c - the volume service of a process with the proxy role. */
#include "cmd/node/assembly.h"

#include <string.h>

#include "cluster/version.h"
#include "proxy/block/api/backups.h"

/* Where hypervisors find the NBD server, as cloud_nbd.c has it listen; NULL: where clients find this one. */
static const char *nbd_host(const struct cloud_plan *plan)
{
    const char *listen = plan->nbd_listen ? plan->nbd_listen : plan->nbd_ca ? NULL : "127.0.0.1";
    return listen && strcmp(listen, "0.0.0.0") != 0 && strcmp(listen, "::") != 0 ? listen : NULL;
}

static bool all_upgraded(void *cloud)
{
    return cluster_at_least(cloud, RELEASE_0_6);
}

/* The share service has the same port, and starts later. */
WAITS static void handle(void *ctx, struct http_request *rq)
{
    const struct cloud *cloud = ctx;

    if (!rest_claims(&manila_api, rq))
        cinder_handle(cloud->services->cinder, rq);
    else if (cloud->services->manila)
        manila_handle(cloud->services->manila, rq);
    else
        http_reply_begin(rq, 503);
}

int cloud_volumes_start(struct cloud *cloud, struct error *err)
{
    struct cinder_options options = {
        .env = cloud->env, .control = cloud->control, .identity = cloud->services->identity, .disks = cloud->services->disks,
        .policies = cloud->plan->policies, .policy_count = cloud->plan->policy_count,
        .objects = cloud->services->objects, .nbd_host = nbd_host(cloud->plan), .nbd_port = cloud_port(cloud->plan, RANK_NBD),
        .nbd_was_open = !cloud_nbd_credentials_chosen(cloud), .all_upgraded = all_upgraded, .ctx = cloud,
    };
    int rc = cloud_nbd_credentials(cloud) ? cloud_nbd_secret(cloud, &options.nbd_secret, err) : 0;
    if (rc == 0)
        rc = cinder_start(&options, &cloud->services->cinder, err);
    if (rc == 0)
        rc = cinder_backups_connect(cloud->services->cinder, cloud->services->kms, cloud->services->targets, err);

    return rc ? rc : cloud_listen(cloud, RANK_VOLUME, handle, cloud, err);
}
