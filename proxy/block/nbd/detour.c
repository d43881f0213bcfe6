/* proxy/block/nbd/detour.c - see detour.h. */
#include "proxy/block/nbd/detour.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "base/rpc_tcp.h"

#define TERMINATED(text) (memchr(text, '\0', sizeof(text)) != NULL)

bool nbd_detour_valid(const struct nbd_detour *d, int64_t now_ms)
{
    if (memcmp(d->magic, NBD_DETOUR_MAGIC, sizeof d->magic) != 0 || d->count == 0 ||
        d->count > NBD_DETOUR_PROXIES)
        return false;
    for (uint32_t i = 0; i < d->count; i++)
        if (!TERMINATED(d->proxies[i].address))
            return false;
    return TERMINATED(d->cert) && TERMINATED(d->key) && TERMINATED(d->ca) && d->began_ms <= now_ms &&
           d->began_ms > now_ms - NBD_DETOUR_MS;
}

bool nbd_detour_read(const char *directory, int64_t now_ms, struct nbd_detour *ret)
{
    char path[ENV_PATH_MAX];

    snprintf(path, sizeof path, "%s/" NBD_DETOUR_FILE, directory);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    ssize_t size = read(fd, ret, sizeof *ret);
    close(fd);
    return size == sizeof *ret && nbd_detour_valid(ret, now_ms);
}

int nbd_detour_connect(struct env *env, const struct nbd_detour *detour, uint32_t attempt,
                       const uint8_t server[16], nbd_names_node names_node, struct conn **ret_conn)
{
    struct tls_options files = {detour->cert, detour->key, detour->ca, true};
    struct rpc *rpc = rpc_new_as(env, detour->cluster, detour->node);
    uint32_t i = (server[0] + attempt) % detour->count;
    struct tls *tls = NULL;
    struct error err;
    int rc = rpc ? tls_new_client(&files, &tls, &err) : -ENOMEM;

    if (rc == 0)
        rc = rpc_tcp_stream_alone(rpc, detour->cluster, tls, detour->proxies[i].node,
                                  detour->proxies[i].address, server, ret_conn, &err);
    if (rc == 0 && !names_node(env, *ret_conn, detour->proxies[i].node)) {
        *ret_conn = conn_free(*ret_conn);
        rc = -E_FORBIDDEN;
    }
    tls_free(tls); /* OpenSSL keeps what the connection needs. */
    rpc_free(rpc);
    return rc;
}
