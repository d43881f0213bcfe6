/* admin/api/cluster_roles.c - the node's side of `cluster set-roles`: its record, and its member of etcd. */
#include <stdio.h>
#include <unistd.h>

#include "cluster/members/certificates.h"
#include "cluster/members/cluster_etcd.h"
#include "admin/api/cluster_join.h"
#include "admin/api/departure.h"
#include "admin/backup/control/kept_secrets.h"
#include "admin/handlers.h"
#include "admin/services.h"
#include "cluster/rooms.h"
#include "compute/server/architecture.h"

static int check_drives_gone(const struct cloud_plan *plan, struct error *err)
{
    for (uint32_t i = 0; i < plan->device_count; i++)
        if (plan->devices[i].node == plan->node_id && !plan->devices[i].left)
            return error_set(err, -E_CONFLICT,
                             "drive %u needs the storage role; drain it with 'ring remove', then "
                             "'cluster remove-drive'",
                             plan->devices[i].id);
    return 0;
}

static int check_servers_gone(const struct cloud *cloud, struct error *err)
{
    if (!cloud->ready)
        return error_set(err, -E_UNAVAILABLE, "this node is still starting; try again");
    uint32_t servers = cloud->services->nova ? nova_host_servers(cloud->services->nova) : 0;
    return servers ? error_set(err, -E_CONFLICT, "%u servers need the compute role; migrate or delete them",
                               servers)
                   : 0;
}

static int check_name_free(const struct cloud_plan *plan, const char *name, struct error *err)
{
    for (uint32_t i = 0; i < plan->node_count; i++) {
        const Rs__ClusterNode *other = plan->nodes[i].record;

        if (other && !other->left && other->id != plan->node_id && strcmp(other->compute_name, name) == 0)
            return error_set(err, -E_CONFLICT,
                             "node %u already has the host name %.64s; set host-name in this node's "
                             "configuration and restart it first",
                             other->id, name);
    }
    return 0;
}

/* Checks the change and makes it in 'record'. 'name' has room for the machine's name. */
static int change_record(const struct cloud *cloud, Rs__ClusterNode *record, uint32_t roles,
                         char name[HOST_WORD_MAX + 1], struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    uint32_t gained = roles & ~record->roles;
    int rc = 0;

    if (node_is_witness(record))
        return error_set(err, -E_CONFLICT, "the roles of a witness cannot change");
    if (record->roles & ~roles & NODE_CONTROL && plan->etcd_own && !departure_leaves_authority(cloud))
        return error_set(err, -E_CONFLICT, "this is the only control node");
    if ((roles & NODE_COMPUTE) && !COMPUTE_SUPPORTED)
        return error_set(err, -E_CONFLICT, COMPUTE_UNSUPPORTED_WHY);
    if (((roles ^ record->roles) & NODE_CONTROL) && !plan->etcd_own)
        return error_set(err, -E_CONFLICT,
                         "the control role can move only in a cluster that runs its own etcd");
    if (!(roles & NODE_STORAGE))
        rc = check_drives_gone(plan, err);
    if (rc == 0 && !(roles & NODE_COMPUTE) && plan->compute)
        rc = check_servers_gone(cloud, err);
    if (rc == 0 && (gained & NODE_COMPUTE) && !record->compute_name[0]) {
        if (plan->host_name || gethostname(name, HOST_WORD_MAX) != 0)
            snprintf(name, HOST_WORD_MAX + 1, "%s", plan->host_name ? plan->host_name : "");
        record->compute_name = name;
        rc = name[0] ? check_name_free(plan, name, err) : 0;
    }
    record->roles = roles;
    return rc;
}

WAITS static int set_roles(struct cloud *cloud, uint32_t roles, const char *token, bool check_only,
                           struct arena *arena, json_t **ret_answer, struct error *err)
{
    char name[HOST_WORD_MAX + 1] = "";
    Rs__ClusterNode *record;
    uint64_t revision;
    int rc = members_node(cloud->control, cloud->plan->node_id, arena, &record, &revision, err);

    if (rc)
        return rc;
    bool had_control = record->roles & NODE_CONTROL, own_etcd = cloud->plan->etcd_own;
    rc = change_record(cloud, record, roles, name, err);
    /* A node that gains the role joins etcd by itself, when it starts. */
    if (rc == 0 && !check_only && had_control && !(roles & NODE_CONTROL))
        rc = cluster_etcd_remove(cloud, record->address, err);
    if (rc == 0 && !check_only)
        rc = record->named ? certificates_change(cloud, roles, token, name, err)
                           : members_change_node(cloud->control, record, revision, err);
    if (rc == 0 && !check_only)
        cloud->certificates->next_roles = roles;
    if (rc == 0 && !check_only && own_etcd && !(roles & NODE_CONTROL))
        cluster_etcd_stop(cloud);
    if (rc == 0 && !check_only)
        rc = kept_secrets_give_up(cloud, err);
    if (rc == 0)
        *ret_answer = json_pack("{s:I, s:s, s:b, s:b}", "node", (json_int_t)record->id, "address",
                                record->address, "had_control", had_control, "own_etcd", own_etcd);
    return rc;
}

int cluster_set_roles(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const char *text = json_string_value(json_object_get(request, "roles"));
    struct arena arena;
    uint32_t roles;
    int rc = member_roles(text ? text : "", &roles, err);

    if (rc)
        return rc;
    if (!cloud->plan->stored)
        return error_set(err, -E_CONFLICT, "this cluster has a static configuration; edit 'roles' there");
    if (!json_is_true(json_object_get(request, "force")))
        rc = departure_check(cloud, cloud->plan->node_id, NODE_PROXY & ~roles, err);
    if (rc)
        return rc;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    /* The node's own member of etcd, which it may just have removed, can take the answer with it. */
    rc = -E_UNSURE;
    for (int tries = 0; tries < MEMBERS_TRIES && (rc == -E_UNSURE || rc == -E_CONDITION); tries++)
        rc = set_roles(cloud, roles, json_string_value(json_object_get(request, "token")),
                       json_is_true(json_object_get(request, "check")), &arena, ret_answer, err);
    arena_done(&arena);
    return rc;
}
