/* admin/api/departure.c - see departure.h.
 *
 * Servers and shares are read from the control store, because a control node or a starting node has no mirror of them. */
#include "admin/api/departure.h"

#include <stdio.h>

#include "admin/backup/control/kept_secrets.h"
#include "admin/json_file.h"
#include "base/record.h"
#include "cluster/drives/erase.h"
#include "cluster/members/certificates.h"
#include "cluster/members/cluster_etcd.h"
#include "cluster/members/cluster_members.h"
#include "cluster/rooms.h"
#include "control/pages.h"
#include "proto/server.pb-c.h"
#include "proto/share.pb-c.h"
#include "storage/node/device_erase.h"

enum { SERVERS_PAGE = 64 };

struct residents {
    uint32_t count;
    char first_id[40];
};

/* A resize that awaits its confirmation can only be reverted to its source. */
static bool needs_host(const Rs__NovaServer *server, const char *host)
{
    if (strcmp(server->host, host) == 0 || strcmp(server->target_host, host) == 0)
        return true;
    return strcmp(server->vm_state, "resized") == 0 && strcmp(server->source_host, host) == 0;
}

/* A NULL 'host' stands for all. */
WAITS static int count_servers(struct cloud *cloud, const char *host, struct residents *found)
{
    struct arena arena;
    struct control_pages pages = {cloud->control, SLICE("nova/server/"), SLICE("nova/server0"), SERVERS_PAGE,
                                  .arena = &arena};
    int rc = 0;

    arena_init(&arena, MEMBERS_ARENA);
    while (rc == 0 && control_next_page(&pages, &rc)) {
        for (uint32_t i = 0; rc == 0 && i < pages.count; i++) {
            const Rs__NovaServer *server = RECORD_UNPACK(&arena, rs__nova_server, pages.entries[i].value);

            if (!server)
                rc = -E_CORRUPT;
            else if ((!host || needs_host(server, host)) && found->count++ == 0)
                snprintf(found->first_id, sizeof found->first_id, "%s", server->id);
        }
    }
    arena_done(&arena);
    return rc;
}

/* Likewise. */
WAITS static int count_shares(struct cloud *cloud, const char *host, struct residents *found)
{
    struct arena arena;
    struct control_pages pages = {cloud->control, SLICE("neutron/share/"), SLICE("neutron/share0"),
                                  SERVERS_PAGE, .arena = &arena};
    int rc = 0;

    arena_init(&arena, MEMBERS_ARENA);
    while (rc == 0 && control_next_page(&pages, &rc)) {
        for (uint32_t i = 0; rc == 0 && i < pages.count; i++) {
            const Rs__ShareServer *share = RECORD_UNPACK(&arena, rs__share_server, pages.entries[i].value);

            if (!share)
                rc = -E_CORRUPT;
            else if ((!host || strcmp(share->host, host) == 0) && found->count++ == 0)
                snprintf(found->first_id, sizeof found->first_id, "%s", share->id);
        }
    }
    arena_done(&arena);
    return rc;
}

WAITS static int check_shares(struct cloud *cloud, const Rs__NovaHost *host, struct error *err)
{
    struct residents found = {0};
    int rc = count_shares(cloud, host->name, &found);

    if (rc)
        return cloud_store_error(err, rc);
    if (found.count == 0)
        return 0;
    const char *remedy = host->node == cloud->plan->node_id
                             ? "ringstack cluster drain HOST"
                             : "openstack compute service set --down HOST nova-compute";
    return error_set(
        err, -E_CONFLICT, "this would strand %u %s %s, on host %.64s; first run '%s', or give --force",
        found.count, found.count == 1 ? "share," : "shares, such as", found.first_id, host->name, remedy);
}

WAITS static int check_host(struct cloud *cloud, const Rs__NovaHost *host, struct error *err)
{
    struct residents found = {0};
    int rc = count_servers(cloud, host->name, &found);

    if (rc)
        return cloud_store_error(err, rc);
    if (found.count == 0)
        return check_shares(cloud, host, err);
    const char *remedy =
        host->node == cloud->plan->node_id ? "ringstack cluster drain HOST" : "openstack server evacuate ID";
    return error_set(
        err, -E_CONFLICT, "this would strand %u %s %s, on host %.64s; first run '%s', or give --force",
        found.count, found.count == 1 ? "server," : "servers, such as", found.first_id, host->name, remedy);
}

WAITS static int check_servers(struct cloud *cloud, uint32_t node, struct arena *arena, struct error *err)
{
    struct control_entry *entries;
    uint32_t count;
    uint64_t revision;
    int rc = control_prefix(cloud->control, SLICE("nova/host/"), arena, &entries, &count, &revision);

    if (rc)
        return cloud_store_error(err, rc);
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        const Rs__NovaHost *host = RECORD_UNPACK(arena, rs__nova_host, entries[i].value);

        if (!host)
            return cloud_store_error(err, -E_CORRUPT);
        if (host->node == node)
            rc = check_host(cloud, host, err);
    }
    return rc;
}

WAITS static int check_last_proxy(struct cloud *cloud, uint32_t node, struct error *err)
{
    struct residents found = {0};
    int rc = count_servers(cloud, NULL, &found);

    if (rc == 0)
        rc = count_shares(cloud, NULL, &found);
    if (rc)
        return cloud_store_error(err, rc);
    if (found.count == 0)
        return 0;
    return error_set(
        err, -E_CONFLICT,
        "node %u is the only proxy, so every API and the disks of all servers and shares would stop; "
        "first give another node the proxy role, or give --force",
        node);
}

int departure_check(struct cloud *cloud, uint32_t node, uint32_t roles, struct error *err)
{
    uint32_t dropped = 0, remaining = 0;
    struct arena arena;

    for (uint32_t i = 0; i < cloud->plan->node_count; i++) {
        const Rs__ClusterNode *record = cloud->plan->nodes[i].record;

        if (!record || record->left)
            continue;
        if (record->id == node)
            dropped = record->roles & roles;
        else
            remaining |= record->roles;
    }
    if (dropped & ~remaining & NODE_CONTROL) /* That is refused even with --force, and says why. */
        return 0;
    arena_init(&arena, MEMBERS_ARENA);
    int rc = dropped & NODE_COMPUTE ? check_servers(cloud, node, &arena, err) : 0;
    arena_done(&arena);
    /* Another node is only removed while it is down, and then serves nobody. */
    if (rc == 0 && node == cloud->plan->node_id && (dropped & ~remaining & NODE_PROXY))
        return check_last_proxy(cloud, node, err);
    return rc;
}

bool departure_leaves_authority(const struct cloud *cloud)
{
    for (uint32_t i = 0; i < cloud->plan->node_count; i++) {
        const Rs__ClusterNode *record = cloud->plan->nodes[i].record;

        if (record && !record->left && record->id != cloud->plan->node_id && (record->roles & NODE_CONTROL) &&
            !node_is_witness(record))
            return true;
    }
    return false;
}

/* Of a node that has left: its copy of the control store, and the secrets that its revocation does not end.
 * The credential files stay, since they may have the only copy of the admin's password. */
WAITS static void erase_secrets(struct cloud *cloud, json_t *report)
{
    static const char *const secrets[][2] = {{"tls", "ca-key.pem"},  {"tls", "public-key.pem"}, {".", "etcd"},
                                             {".", ACME_FILE},       {".", "acme.json"},        {".", "acme"},
                                             {".", ALERT_COPY_FILE}, {".", "metadata.secret"}};
    char folder[ENV_PATH_MAX];
    struct error err = {0};

    cloud->etcd->retired = true;
    cluster_etcd_stop(cloud);
    /* Without another control node, this may be the only key of the CA. */
    for (size_t i = departure_leaves_authority(cloud) ? 0 : 1; i < sizeof secrets / sizeof secrets[0]; i++) {
        snprintf(folder, sizeof folder, "%s/%s", cloud->plan->data, secrets[i][0]);
        (void)device_erase_tree(cloud->env, folder, secrets[i][1], &err);
    }
    (void)kept_secrets_give_up(cloud, &err);
    if (!err.text[0] && certificates_can_issue(cloud->plan))
        error_set(&err, -E_CONFLICT, "no other node has the key of the cluster's CA, tls/ca-key.pem");
    json_object_set_new(
        report, "secrets",
        json_pack("{s:b, s:s*}", "erased", !err.text[0], "why", err.text[0] ? err.text : NULL));
}

/* The drives go first: a node that has left cannot start again to finish an erasure. */
WAITS static int remove_with_drives(struct cloud *cloud, uint32_t node, bool force, json_t *report,
                                    struct error *err)
{
    bool own = node == cloud->plan->node_id;
    int rc = cluster_check_removal(cloud, node, err);

    /* cluster_remove() refuses that one, and a refusal should erase nothing. */
    if (rc == 0 && own && cloud->plan->etcd_own && cloud->plan->control && !departure_leaves_authority(cloud))
        return error_set(err, -E_CONFLICT, "this is the only control node");
    for (uint32_t id = 0; id < RING_NONE && rc == 0; id++) {
        const Rs__ClusterDevice *drive = cloud->members->drive[id];

        if (!drive || drive->node != node ||
            (cloud_drive_gone(cloud, (uint16_t)id) && !(own && drive->erase)))
            continue;
        if (own)
            rc = erase_remove_drive(cloud, (uint16_t)id, report, err);
        else
            erase_report_kept(report, id, drive->path, "its node is down");
        if (rc == -E_DEVICE && force)
            rc = 0;
    }
    if (rc || erase_report_goes_on(report))
        return rc;
    rc = cluster_remove(cloud, node, err);
    if (rc == 0 && own)
        erase_secrets(cloud, report);
    return rc;
}

int departure_call(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const json_t *named = json_object_get(request, "node");
    json_int_t node = named ? json_integer_value(named) : cloud->plan->node_id;
    bool force = json_is_true(json_object_get(request, "force"));

    if (node <= 0 || node > UINT32_MAX)
        return error_set(err, -E_SYNTAX, "give a node id");
    int rc =
        force ? 0 : departure_check(cloud, (uint32_t)node, NODE_CONTROL | NODE_PROXY | NODE_COMPUTE, err);
    if (rc)
        return rc;
    json_t *report = erase_report_new();
    rc = report ? remove_with_drives(cloud, (uint32_t)node, force, report, err)
                : error_set(err, -ENOMEM, "no memory");
    if (rc == 0)
        *ret_answer = json_incref(report);
    erase_report_end(cloud, report, rc);
    return rc;
}
