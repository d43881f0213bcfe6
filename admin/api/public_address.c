/* admin/api/public_address.c - sets, changes or removes the cluster's public address. */
#include "admin/handlers.h"
#include "admin/rehearsal.h"
#include "admin/services.h"
#include "admin/settings.h"
#include "cluster/cloud_private.h"
#include "cluster/cluster_ca.h"
#include "cluster/member_text.h"
#include "admin/public_link.h"
#include "compute/network/machines.h"

enum { TAKEN_MS = 20000, LOOK_MS = 50 };

json_t *cluster_public_address_json(const struct cloud *cloud)
{
    uint32_t holder = public_vote_holder(cloud);

    if (!cloud->address->ip[0])
        return json_null();
    return json_pack("{s:s, s:o}", "address", cloud->address->ip, "node",
                     holder ? json_integer(holder) : json_null());
}

struct local_check {
    const char *address;
    struct error *err;
    int rc;
};

static void check_work(void *arg)
{
    struct local_check *local = arg;

    local->rc = public_link_unused(local->address, local->err);
}

/* A floating IP that leads nowhere answers no probe. */
static int check_ports(const struct cloud *cloud, const char *address, struct error *err)
{
    struct ip ip;

    if (!cloud->services->neutron)
        return error_set(err, -E_UNAVAILABLE, "the node is still starting");
    const char *port = ip_parse(address, &ip) ? neutron_port_at(cloud->services->neutron, ip) : NULL;
    return port
               ? error_set(err, -E_CONFLICT, "%s belongs to port %s; choose an unused address", address, port)
               : 0;
}

WAITS static int check(struct cloud *cloud, const char *address, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    struct local_check local = {address, err, 0};
    char host[TOKEN_ADDRESS_MAX];
    int rc = public_link_check(address, cloud->members->settings, err);

    if (rc)
        return rc;
    for (uint32_t i = 0; i < plan->node_count; i++) {
        member_host(plan->nodes[i].address, host);
        if (strcmp(host, address) == 0 && !cluster_left(plan, plan->nodes[i].id))
            return error_set(err, -E_CONFLICT, "%s is the address of node %u; choose an unused one", address,
                             plan->nodes[i].id);
    }
    if (!plan->proxy)
        return error_set(err, -E_CONFLICT, "run this on a proxy, which can check that the address is unused");
    if ((rc = rehearsal_refuse(cloud, "has no public address", err)) != 0 ||
        (rc = check_ports(cloud, address, err)) != 0)
        return rc;
    struct ca_facts facts;
    if (plan->tls_cert && !cloud->certificates->public_ca && !cloud_public_url(plan, RANK_IDENTITY) &&
        !(ca_file_facts(plan->tls_cert, address, &facts) && facts.covers))
        return error_set(err, -E_CONFLICT,
                         "tls-cert does not cover %s; replace it, or set public-url to a name that it covers",
                         address);
    rc = strcmp(address, cloud->address->ip) != 0 ? env_work(cloud->env, WORK_IO, check_work, &local) : 0;
    return rc ? rc : local.rc;
}

/* With 'expected', only if that is the stored one. */
WAITS static int store(struct cloud *cloud, const char *address, const char *expected, struct arena *arena,
                       const char **ret_old, struct error *err)
{
    struct stored_settings settings;
    int rc = stored_settings_load(cloud, arena, &settings, err);

    if (rc)
        return rc;
    if (expected && strcmp(settings.record->public_address, expected) != 0)
        return error_set(err, -E_CONFLICT, "the public address was changed by another command");
    *ret_old = settings.record->public_address;
    settings.record->public_address = (char *)address;
    return stored_settings_save(cloud, &settings, arena, err);
}

WAITS static int change(struct cloud *cloud, const char *address, struct arena *arena, struct error *err)
{
    const char *old = "";
    int rc = store(cloud, address, NULL, arena, &old, err);
    int64_t deadline = env_now(cloud->env) + TAKEN_MS * NS_PER_MS;

    while (rc == 0 && env_now(cloud->env) < deadline) {
        if (strcmp(cloud->address->ip, address) == 0 && (!address[0] || public_vote_holder(cloud)))
            return 0;
        rc = task_sleep(LOOK_MS * NS_PER_MS);
    }
    if (rc || !address[0])
        return rc;
    rc = store(cloud, old, address, arena, &old, err); /* Or the catalog would send clients nowhere. */
    return rc ? rc
              : error_set(
                    err, -E_CONFLICT,
                    "no proxy took %s, so the change was undone; see cloud.public_address in their logs",
                    address);
}

int cluster_set_public_address(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                               struct error *err)
{
    const char *address = json_string_value(json_object_get(request, "address"));
    struct arena arena;

    if (!cloud->plan->stored)
        return error_set(err, -E_CONFLICT,
                         "only a cluster made by 'ringstack cluster init' can have a public address");
    bool none = strcmp(address, "none") == 0;
    int rc = none ? 0 : check(cloud, address, err);
    if (rc)
        return rc;
    arena_init(&arena, MEMBERS_ARENA);
    rc = change(cloud, none ? "" : address, &arena, err);
    arena_done(&arena);
    if (rc == 0)
        *ret_answer = json_pack("{s:o}", "public_address", cluster_public_address_json(cloud));
    return rc;
}
