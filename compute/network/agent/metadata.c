/* compute/network/agent/metadata.c - http://169.254.169.254 as guests see it: who asks is known by the namespace and the sender's address. */
#include <stdlib.h>
#include <unistd.h>

#include "base/log.h"
#include "compute/network/agent/private.h"

enum { STOP_MS = 500, CONNECTIONS_MAX = 128, TIMEOUT_MS = 10000 };

struct door {                          /* Of one namespace. */
    struct network_agent *agent;
    struct http_server   *server;
    enum want_type        type;
    char                  id[64];      /* Of its network or router. */
};

static const char *port_at(const struct mirror *mirror, const char *network_id, struct ip ip)
{
    const struct mirror_record *r = NULL;
    struct ip                   own;

    while ((r = mirror_owned(mirror, PORT, network_id, r)))
        for (size_t i = 0; strncmp(PORT_OF(r)->device_owner, "network:", 8) != 0 && i < PORT_OF(r)->n_fixed_ips; i++)
            if (ip_parse(PORT_OF(r)->fixed_ips[i]->ip, &own) && ip_equal(own, ip))
                return PORT_OF(r)->id;
    return NULL;
}

static const char *asks(const struct door *door, struct ip ip)
{
    const struct mirror *mirror = door->agent->mirror;

    if (door->type == WANT_DHCP)
        return port_at(mirror, door->id, ip);
    MIRROR_EACH_BY(r, mirror, PORT, "device_id", door->id) {
        const char *port = want_is_router_port(PORT_OF(r)) ? port_at(mirror, PORT_OF(r)->network_id, ip) : NULL;
        if (port)
            return port;
    }
    return NULL;
}

WAITS static void handle(void *ctx, struct http_request *rq)
{
    const struct door                  *door = ctx;
    const struct network_agent_options *options = &door->agent->options;
    char                                peer[CONN_ADDRESS_MAX];
    struct ip                           ip;

    conn_peer(rq->conn, peer, sizeof peer);
    char *colon = strrchr(peer, ':');
    if (colon)
        *colon = '\0';
    const char *port = ip_parse(peer, &ip) ? asks(door, ip) : NULL;
    char       *id = port ? arena_str(&rq->arena, slice_str(port)) : NULL;   /* The record may go while the answer is made. */
    if (id && options->metadata) {
        options->metadata(options->ctx, id, rq);
        return;
    }
    http_reply_begin(rq, 404);
    http_reply_body(rq, "text/plain", SLICE("No port has this address.\n"));
}

static int open_door(struct network_agent *a, struct made *made)
{
    /* The process's sockets are for everybody: no network's guests get many of them, nor for long. */
    struct http_server_options options = { .name = "metadata", .limits = { .connections_max = CONNECTIONS_MAX, .requests_max = CONNECTIONS_MAX,
                                                                           .header_timeout_ms = TIMEOUT_MS, .idle_timeout_ms = TIMEOUT_MS } };
    struct door               *door = calloc(1, sizeof *door);
    struct error               err = { 0 };
    int                        fd = made->metadata;

    made->metadata = -1;
    if (door)
        door->server = http_server_new(a->env, &options, handle, door);
    if (door == NULL || door->server == NULL) {
        close(fd);
        free(door);
        return -ENOMEM;
    }
    door->agent = a;
    door->type = made->type;
    memcpy(door->id, made->id, sizeof door->id);
    int rc = http_server_adopt(door->server, fd, &err);
    if (rc) {
        log_warn("network.metadata", "space=%s why=\"%s\"", made->name, err.text);
        http_server_free(door->server);
        free(door);
        return rc;
    }
    made->listener = door;
    return 0;
}

void network_metadata_close(struct made *made)
{
    struct door *door = made->listener;

    if (door == NULL)
        return;
    http_server_stop(door->server, env_now(door->agent->env) + STOP_MS * NS_PER_MS);
    http_server_free(door->server);
    free(door);
    made->listener = NULL;
}

void network_metadata_sync(struct network_agent *a)
{
    for (struct made **at = &a->maker.made; *at;) {
        struct made *made = *at;
        if (made->wanted || made->type == WANT_MAIN) {
            if (made->metadata >= 0)
                open_door(a, made);    /* Without memory the next round makes another socket. */
            at = &made->next;
            continue;
        }
        network_metadata_close(made);
        *at = made->next;
        made_free(made);
    }
}
