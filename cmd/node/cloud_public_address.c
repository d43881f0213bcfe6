/* cmd/node/cloud_public_address.c - a proxy listens on the cluster's public address, and names it to clients. */
#include <stdio.h>
#include <stdlib.h>

#include "cluster/public_holder.h"
#include "admin/public_link.h"
#include "cmd/node/assembly.h"
#include "cmd/node/cloud_web_ports.h"
#include "cmd/node/own_address.h"
#include "identity/identity.h"

enum { LULL_LOOK_MS = 5 };

static bool listens_everywhere(const struct cloud_plan *plan)
{
    return strcmp(plan->listen, "0.0.0.0") == 0 || strcmp(plan->listen, "::") == 0;
}

static void find_own_host(const struct cloud_plan *plan, char host[TOKEN_ADDRESS_MAX])
{
    if (plan->stored) { /* The node's certificate has this one. */
        member_host(cloud_node_address(plan, plan->node_id), host);
        return;
    }
    /* A container is reached by its published ports. An address for documentation stands for the default route. */
    bool in_container = getenv("container") && !plan->compute;
    if (in_container || !(own_address_towards("198.51.100.1:1", host) || own_address_first(host)))
        snprintf(host, TOKEN_ADDRESS_MAX, "127.0.0.1");
}

const char *cloud_own_host(const struct cloud *cloud)
{
    if (!listens_everywhere(cloud->plan))
        return cloud->plan->listen;
    if (!cloud->process->own_host[0])
        find_own_host(cloud->plan, cloud->process->own_host);
    return cloud->process->own_host;
}

const char *cloud_public_host(const struct cloud *cloud)
{
    return cloud->address->ip[0] ? cloud->address->ip : cloud_own_host(cloud);
}

void cloud_name_public_host(struct cloud *cloud)
{
    identity_set_public_host(cloud->services->identity, cloud_public_host(cloud));
    identity_echo_request_host(cloud->services->identity,
                               listens_everywhere(cloud->plan) && !cloud->address->ip[0]);
}

static int usable(struct env *env, const char *address, struct error *err)
{
    (void)env;
    return public_link_usable(address, err);
}

static int drop(struct env *env, const char *address)
{
    (void)env;
    return public_link_drop(address);
}

WAITS static int serve(struct cloud *cloud, const char *address, bool changed, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    bool everywhere = listens_everywhere(plan);
    char text[CONN_ADDRESS_MAX];
    int rc = 0;

    if (changed) {
        cloud_name_public_host(cloud);
        cloud_credentials_readdress(cloud);
    }
    for (unsigned rank = 0; rank < RANKS && rc == 0 && !everywhere; rank++) {
        snprintf(text, sizeof text, "%s:%u", address, cloud_port(plan, rank));
        if (cloud->process->http[rank] && service_ports[rank].public_url)
            rc = http_server_listen_floating(cloud->process->http[rank], address[0] ? text : NULL, err);
    }
    return rc || everywhere ? rc : web_ports_listen_floating(cloud, address, err);
}

int cloud_public_address_start(struct cloud *cloud, struct error *err)
{
    static const struct public_link link = {usable, public_link_hold, drop, serve};

    if (!cloud->plan->proxy || !cloud->plan->stored)
        return 0;
    cloud_name_public_host(cloud);
    int rc = public_holder_start(cloud, &link);
    return rc ? error_set(err, rc, "no memory") : 0;
}

static bool has_requests(const struct cloud *cloud)
{
    for (unsigned rank = 0; rank < RANKS; rank++)
        if (cloud->process->http[rank] && http_server_requests(cloud->process->http[rank]))
            return true;
    return web_ports_have_requests(cloud);
}

/* Connections do not move with the address, so it waits for a moment without requests. */
void cloud_public_address_stop(struct cloud *cloud)
{
    int64_t drain_s = cloud->plan->drain_s ? (int64_t)cloud->plan->drain_s : CLOUD_DRAIN_S;
    int64_t deadline = env_now(cloud->env) + drain_s * NS_PER_S;

    while (public_holder_holds(cloud) && has_requests(cloud) && env_now(cloud->env) < deadline)
        if (task_sleep(LULL_LOOK_MS * NS_PER_MS))
            break;
    if (public_holder_holds(cloud)) /* The service manager allows for one drain. */
        cloud_stop_takes_longer();
    public_holder_stop(cloud);
}
