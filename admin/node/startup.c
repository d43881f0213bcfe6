/* admin/node/startup.c - see startup.h. */
#include "admin/node/startup.h"

#include <assert.h>
#include <stdlib.h>

#include "admin/health/drive_monitor.h"
#include "admin/projects/buckets.h"
#include "admin/api/calls.h"
#include "admin/handlers.h"
#include "admin/health/health.h"
#include "admin/health/health_requests.h"
#include "admin/node_ask.h"
#include "cluster/cluster_clock.h"
#include "cluster/credential_lease.h"
#include "cluster/drive_classes.h"
#include "cluster/drives/drives.h"
#include "cluster/drives/erase.h"
#include "cluster/drives/healing.h"
#include "cluster/drives/layout.h"
#include "admin/lost.h"
#include "admin/policy_use.h"
#include "admin/segments_needed.h"
#include "admin/access_keys.h"
#include "cluster/members/certificates.h"
#include "cluster/members/cluster_members.h"
#include "cluster/members/node_address.h"
#include "cluster/members/roster.h"
#include "cluster/version.h"
#include "storage/row/row_sync.h"

/* --- Steps. --- */

WAITS static int recall_time(struct cloud *cloud)
{
    cluster_clock_init(cloud);
    return 0;
}

WAITS static int start_rpc(struct cloud *cloud, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    int rc = 0;

    hlc_init(&cloud->hlc, cloud->env);
    cloud->rpc = rpc_new(cloud->env, cloud->cluster_id);
    if (!cloud->rpc)
        return error_set(err, -ENOMEM, "no memory");
    if (plan->control && !plan->etcd.members) {
        control_serve(cloud->control, cloud->rpc);
        rc = access_guard_store(cloud, cloud->control);
    } else if (plan->etcd_own && cloud->etcd->store) {
        control_serve_etcd(cloud->etcd->store, cloud->rpc);
        rc = access_guard_store(cloud, cloud->etcd->store);
    }
    certificates_serve(cloud);
    cluster_nodes_init(cloud, cloud->rpc);
    node_calls_init(cloud, cloud->rpc);
    public_vote_serve(cloud, cloud->rpc);
    credential_lease_serve(cloud);
    healing_init(cloud);
    if (rc || cloud_loops_serve(cloud) != 0)
        return error_set(err, -ENOMEM, "no memory");
    for (uint32_t i = 0; i < cloud->loop_count; i++) {
        lost_init(&cloud->loop[i]);
        segments_needed_init(cloud, cloud->loop[i].rpc);
        policy_use_init(cloud, cloud->loop[i].rpc);
        health_requests_init(cloud, cloud->loop[i].rpc);
    }
    return 0;
}

WAITS static int reach_store(struct cloud *cloud, struct error *err)
{
    if (cloud->control)
        return 0;
    return control_open_remote(cloud->rpc, cloud->plan->control_node, &cloud->control, err);
}

/* An election among the store's members must not end the start. */
static int bear_with_store(struct cloud *cloud)
{
    control_set_patient(cloud->control, true);
    return 0;
}

/* As the configuration says, or the record of this member, or its drives. 0: nobody does. */
static uint32_t own_region(const struct cloud_plan *plan)
{
    uint32_t region = (uint32_t)plan->region;

    for (uint32_t i = 0; i < plan->node_count && !region; i++)
        if (plan->nodes[i].id == plan->node_id && plan->nodes[i].record)
            region = plan->nodes[i].record->region;
    for (uint32_t i = 0; i < plan->device_count && !region; i++)
        if (plan->devices[i].node == plan->node_id)
            region = plan->devices[i].region;
    return region;
}

static bool is_upgraded(void *cloud)
{
    return cluster_at_least(cloud, RELEASE_0_6);
}

static int start_clients_of(struct cloud_loop *loop, void *arg)
{
    struct cloud *cloud = loop->cloud;

    (void)arg;
    loop->rows = row_client_new(loop->rpc, &cloud->hlc);
    loop->blobs = blob_client_new(loop->rpc, &cloud->hlc, &cloud->directory);
    if (!loop->rows || !loop->blobs)
        return -ENOMEM;
    blob_client_join(loop->blobs, cloud->loop[0].blobs);
    paces_classify(row_client_paces(loop->rows), cloud->directory.hard_disk, cloud);
    paces_join(row_client_paces(loop->rows), row_client_paces(cloud->loop[0].rows));
    blob_client_follow(loop->blobs, row_client_paces(loop->rows));
    blob_client_region(loop->blobs, own_region(cloud->plan));
    row_client_follow(loop->rows, loop->rings);
    row_client_devices(loop->rows, cloud->directory.device_up, cloud);
    row_client_rooms(loop->rows, cloud->directory.rooms);
    storage_service_follow(loop->service, &cloud->directory);
    row_sync_follow_version(loop->rows, is_upgraded, cloud);
    return 0;
}

WAITS static int start_storage_clients(struct cloud *cloud, struct error *err)
{
    cloud_directory_init(cloud);
    if (cloud_on_loops(cloud, start_clients_of, NULL) != 0)
        return error_set(err, -ENOMEM, "no memory");
    cloud->rows = cloud->loop[0].rows;
    cloud->blobs = cloud->loop[0].blobs;
    if (healing_follow_write_rule(cloud) || cloud_follow_hard_disks(cloud))
        return error_set(err, -ENOMEM, "no memory");
    return 0;
}

/* Nothing is stored or judged by this machine's clock before the other nodes were asked. */
WAITS static int start_clock(struct cloud *cloud)
{
    int rc = cloud->detector->watching ? 0 : cloud_devices_watch(cloud);

    return rc ? rc : cluster_clock_await(cloud);
}

static int become_operable(struct cloud *cloud)
{
    cloud->operable = true;
    cloud->operable_since = env_now(cloud->env);
    return cloud_policies_follow(cloud);
}

/* Those that were added while the services started. */
static int offer_policies(struct cloud *cloud)
{
    cloud_policies_offer(cloud);
    return 0;
}

/* --- Their order. --- */

/* A row has one of its three ways to start. Each part skips itself on a node without its role. */
static const struct part {
    const char *name;
    node_step start;
    WAITS int (*start_quietly)(struct cloud *cloud); /* It has no words for a failure. */
    enum platform_step platform;
} parts[] = {
    {"the kept time", .start_quietly = recall_time},
    {"the control store", .platform = PLATFORM_OPEN_STORE},
    {"RPC", .start = start_rpc},
    {"the network", .platform = PLATFORM_CONNECT},
    {"the control store's client", .start = reach_store},
    {"cluster time", .start_quietly = cluster_clock_start},
    {"health", .start_quietly = health_start},
    {"the admin socket", .platform = PLATFORM_ADMIT},
    {"the drives' copy of the records", .start = layout_await},
    {"the members", .start = cluster_members_load},
    {"patience with the control store", .start_quietly = bear_with_store},
    {"the cluster's version", .start = cluster_version_start},
    {"the failure detector", .start_quietly = start_clock},
    {"the node's address", .start = node_address_settle},
    {"the rings", .start = cloud_rings_load},
    {"the drives' places", .start = roster_place_drives},
    {"the storage clients", .start = start_storage_clients},
    {"caches and event queues", .platform = PLATFORM_OPEN_CACHES},
    {"the drives", .start = cloud_devices_open},
    {"copying the records", .start_quietly = cloud_copy_start},
    {"erasing removed drives", .start_quietly = erase_resume},
    {"the storage policies", .start_quietly = become_operable},
    {"the services", .platform = PLATFORM_SERVE},
    {"added policies", .start_quietly = offer_policies},
    {"the public address", .platform = PLATFORM_PUBLISH},
};

WAITS static int start_part(struct cloud *cloud, const struct part *part,
                            const node_step platform[PLATFORM_STEPS], struct error *err)
{
    if (part->start)
        return part->start(cloud, err);
    if (!part->start_quietly)
        return platform[part->platform] ? platform[part->platform](cloud, err) : 0;
    int rc = part->start_quietly(cloud);
    return rc ? error_set(err, rc, "cannot start %s: %s", part->name, error_text(rc)) : 0;
}

int node_start(struct cloud *cloud, const node_step platform[PLATFORM_STEPS], struct error *err)
{
    int rc = 0;

    assert(cloud_on_control_loop(cloud) && !cloud->operable);
    for (size_t i = 0; i < sizeof parts / sizeof *parts && rc == 0; i++)
        rc = start_part(cloud, &parts[i], platform, err);
    if (cloud->control)
        control_set_patient(cloud->control, false);
    return rc;
}

/* --- Memory. --- */

int node_init(struct cloud *cloud, struct cloud_plan *plan, const struct cloud_upcalls *upcalls)
{
    int rc = cloud_init(cloud, plan, upcalls);

    if (rc == 0)
        rc = drive_parts_init(cloud);
    if (rc)
        return rc;
    cloud->services = cloud_alloc(cloud, sizeof *cloud->services);
    if (!cloud->services)
        return -ENOMEM;
    cloud->services->calls = admin_calls;
    return 0;
}

void node_free_loops(struct cloud *cloud)
{
    for (uint32_t i = cloud->loop_count; i-- > 0;) {
        object_service_free(cloud->loop[i].objects);
        free(cloud->loop[i].events);
    }
    cloud_loops_free(cloud);
}

void node_done(struct cloud *cloud)
{
    bucket_metrics_done(cloud);
    drive_monitor_done(cloud);
    drive_parts_done(cloud);
    cloud_done(cloud);
}
