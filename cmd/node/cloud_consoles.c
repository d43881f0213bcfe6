/* cmd/node/cloud_consoles.c - what servers have besides their API: the port of consoles, and that of metadata for proxies of other networks. */
#include <stdio.h>

#include "base/log.h"
#include "cmd/node/assembly.h"

int cloud_consoles_start(struct cloud *cloud, struct error *err)
{
    int rc = cloud_listen(cloud, RANK_METADATA, nova_metadata_handle, cloud->services->nova, err);

    return rc ? rc : cloud_listen(cloud, RANK_CONSOLE, nova_console_handle, cloud->services->nova, err);
}
