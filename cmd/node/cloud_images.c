/* cmd/node/cloud_images.c - the image service of a process with the proxy role. */
#include <stdio.h>
#include <sys/un.h>

#include "cmd/node/assembly.h"
#include "compute/image/glance.h"

int cloud_images_start(struct cloud *cloud, struct error *err)
{
    struct glance_options options = {
        .env = cloud->env, .control = cloud->control, .identity = cloud->services->identity, .disks = cloud->services->disks,
        .policies = cloud->plan->policies, .policy_count = cloud->plan->policy_count,
        .sources = cloud->plan->image_sources,
    };
    char path[sizeof((struct sockaddr_un *)0)->sun_path];

    if ((size_t)snprintf(path, sizeof path, "%s/images.sock", cloud->plan->data) < sizeof path)
        options.socket = path;
    int rc = glance_start(&options, &cloud->services->glance, err);
    if (rc)
        return rc;
    cinder_set_images(cloud->services->cinder, glance_images(cloud->services->glance));
    return cloud_listen(cloud, RANK_IMAGE, glance_handle, cloud->services->glance, err);
}
