/* cmd/node/cloud_nbd.c - the NBD server of a proxy: where it listens, and who may come in.
 *
 * Whoever reaches the TCP port and knows a disk's id has the disk. So without a CA for its clients the port is open to this machine
 * only; with one, clients must show a certificate of it, and the port is where the other services are. */
#include <stdio.h>
#include <string.h>
#include <sys/un.h>

#include "base/log.h"
#include "cmd/node/cloud_private.h"

static int load_tls(struct cloud *cloud, struct nbd_options *options, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    struct tls_options       tls = { .cert_file = plan->tls_cert, .key_file = plan->tls_key, .ca_file = plan->nbd_ca };

    options->tls = cloud->tls;   /* Offered. */
    if (!plan->nbd_ca)
        return 0;
    int rc = tls_new_server(&tls, &cloud->nbd_tls, err);
    options->tls = cloud->nbd_tls;
    options->tls_required = true;
    return rc;
}

/* Volumes, and servers' own disks. */
WAITS static int find(void *ctx, struct slice name, struct nbd_export *ret, struct error *err)
{
    struct cloud *cloud = ctx;
    int           rc = cinder_find(cloud->cinder, name, ret, err);

    if (rc == -ENOENT && cloud->nova)
        rc = nova_find_disk(cloud->nova, name, ret, err);
    return rc == 0 && cloud->nova ? nova_disk_turn(cloud->nova, ret, err) : rc;
}

WAITS static int names(void *ctx, struct arena *arena, struct slice **ret_names, uint32_t *ret_count)
{
    return cinder_names(((struct cloud *)ctx)->cinder, arena, ret_names, ret_count);
}

int cloud_nbd_start(struct cloud *cloud, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    const char              *listen = plan->nbd_listen ? plan->nbd_listen : plan->nbd_ca ? plan->listen : "127.0.0.1";
    struct nbd_options       options = { .env = cloud->env, .disks = cloud->disks, .find = find, .list = names, .ctx = cloud };
    char                     tcp[CONN_ADDRESS_MAX], path[sizeof((struct sockaddr_un *)0)->sun_path];

    int rc = load_tls(cloud, &options, err);
    if (rc != 0)
        return rc;
    snprintf(tcp, sizeof tcp, strchr(listen, ':') ? "[%s]:%u" : "%s:%u", listen, cloud_port(plan, RANK_NBD));
    options.tcp = tcp;
    if ((size_t)snprintf(path, sizeof path, "%s/nbd.sock", plan->data) < sizeof path)
        options.unix_path = path;
    else
        log_warn("nbd.no_socket", "why=\"the name of the data directory is too long for a unix socket\"");
    rc = nbd_start(&options, &cloud->nbd, err);
    if (rc == 0)
        cinder_set_nbd(cloud->cinder, cloud->nbd);
    return rc;
}
