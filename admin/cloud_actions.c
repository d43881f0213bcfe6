/* admin/cloud_actions.c - see cloud_actions.h. */
#include "admin/cloud_actions.h"

#include "compute/backup/recovery.h"
#include "compute/recycle/recycle_bin.h"
#include "compute/image/glance.h"
#include "compute/import/machine_import.h"
#include "compute/network/balancer/octavia.h"
#include "compute/network/neutron.h"
#include "compute/placement/placement.h"
#include "compute/server/nova.h"
#include "compute/share/manila.h"
#include "proxy/block/api/cinder.h"
#include "proxy/rest/authorize.h"
#include "proxy/secret/barbican.h"

const struct rest_api *cloud_api_at(uint32_t i)
{
    const struct rest_api *const apis[] = {
        &cinder_api,   &glance_api,   neutron_api(),       &nova_api,        &placement_api, &octavia_api,
        &barbican_api, &recovery_api, &machine_import_api, &recycle_bin_api, &manila_api};

    return i < REST_COUNT(apis) ? apis[i] : NULL;
}

enum policy_rule cloud_action_default(const char *action)
{
    if (strcmp(action, ACTION_PROJECT_READ) == 0)
        return POLICY_READER;
    return strcmp(action, ACTION_PROJECT_ALERTS) == 0 ? POLICY_MEMBER : POLICY_ADMIN;
}

int cloud_declare_actions(struct policy_set *set, struct error *err)
{
    static const char *const own[] = {
        ACTION_CLUSTER_STATUS,         ACTION_CLUSTER_CHANGE, ACTION_CLUSTER_JOIN,  ACTION_CLUSTER_LOST,
        ACTION_CLUSTER_REMOVE_PROJECT, ACTION_PROJECT_READ,   ACTION_PROJECT_ALERTS};
    int rc = 0;

    for (uint32_t i = 0; rc == 0 && i < REST_COUNT(own); i++)
        rc = policy_declare(set, own[i], cloud_action_default(own[i]), true, err);
    for (uint32_t i = 0; rc == 0 && cloud_api_at(i); i++)
        rc = rest_declare_actions(cloud_api_at(i), set, err);
    return rc;
}
