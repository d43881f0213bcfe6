/* The shares of a compute host, and their way to the NBD server. */
#include "cmd/node/assembly.h"
#include "cmd/node/cloud_relay.h"
#include "compute/share/host/share_host.h"

/* The NBD server takes a share for a guest whose server has the share's ID. */
WAITS static void serve_disk(void *cloud, struct conn *conn, const char *share_id)
{
    struct nbd_client client = {.way = NBD_BY_SOCKET, .conn = conn, .guest = true};

    uuid_parse(slice_str(share_id), client.server);
    cloud_relay_serve(cloud, conn, &client);
}

int cloud_shares_start(struct cloud *cloud, const char *directory, struct error *err)
{
    const struct share_host_options options = {.env = cloud->env,
                                               .rpc = cloud->rpc,
                                               .neutron = cloud->services->neutron,
                                               .network = cloud->process->network_agent,
                                               .name = cloud_host_name(cloud),
                                               .directory = directory,
                                               .serve_disk = serve_disk,
                                               .ctx = cloud};

    return directory ? share_host_start(&options, &cloud->process->shares, err)
                     : error_set(err, -ENOMEM, "no memory");
}
