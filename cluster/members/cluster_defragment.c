/* cluster/members/cluster_defragment.c - keeps the database of this node's etcd member near the size of its contents.
 *
 * Compaction frees pages but never shrinks the file, and etcd's quota counts the file. A member serves nothing
 * while it is defragmented, so they take turns, and only while all the others answer. */
#include <stdlib.h>

#include "base/counter.h"
#include "base/log.h"
#include "cluster/cloud_private.h"
#include "cluster/members/cluster_etcd.h"
#include "cluster/members/cluster_etcd_watch.h"
#include "control/store.h"
#include "control/lock.h"
#include "proto/cluster.pb-c.h"

COUNTER(etcd_defragmented, "Times that this node defragmented its member of etcd.");

#define LOCK_KEY "etcd-defragment"
enum {
    LOOK_MS = 10000,
    FAILED_PAUSE_MS = 10 * 60 * 1000, /* As when its file system has no room for the copy. */
    LOCK_S = 360,                     /* Longer than a defragmentation may take. */
    QUOTA_MIB = 8192,
    DUMP_BYTES_PER_MS = 4096, /* A backup of the store is no slower. */
    FREE_PART_MIN = 256       /* Of the quota. Less is not worth a defragmentation. */
};

struct upkeep {
    struct cloud *cloud;
    struct etcd_watch watch;
    int64_t look_at;
    uint64_t revision; /* The next compaction goes up to it. 0: the store is not near its quota. */
    int64_t revision_at;
};

uint64_t cluster_etcd_quota_bytes(void)
{
    const char *text = getenv("RINGSTACK_ETCD_QUOTA_MIB");
    uint64_t mib = 0;

    if (!text || !slice_u64(slice_str(text), &mib) || mib == 0 || mib > QUOTA_MIB)
        mib = QUOTA_MIB;
    return mib << 20;
}

static bool is_near_quota(const struct control_etcd_space *space)
{
    return space->file_bytes > cluster_etcd_quota_bytes() / 4 * 3;
}

static bool is_due(const struct control_etcd_space *space)
{
    uint64_t free_bytes = space->file_bytes > space->used_bytes ? space->file_bytes - space->used_bytes : 0;

    return space->used_bytes && free_bytes >= cluster_etcd_quota_bytes() / FREE_PART_MIN &&
           free_bytes >= space->file_bytes / (is_near_quota(space) ? 10 : 2);
}

WAITS static bool all_members_answer(struct cloud *cloud)
{
    for (uint32_t i = 0; i < cloud->plan->node_count; i++) {
        const Rs__ClusterNode *node = cloud->plan->nodes[i].record;
        struct control_etcd_space space;
        char url[CONTROL_ETCD_URL_MAX];

        if (!node || node->left || !(node->roles & NODE_CONTROL))
            continue;
        cluster_etcd_url(node->address, ETCD_CLIENT_PORT, url);
        if (control_etcd_space(cloud->control, url, &space) != 0)
            return false;
    }
    return true;
}

WAITS static int defragment(struct cloud *cloud, const char *url, const struct control_etcd_space *space)
{
    int rc = control_etcd_defragment(cloud->control, url);

    if (rc) {
        log_warn("control.etcd_defragment_failed", "code=%s", error_name(rc));
        return rc;
    }
    counter_inc(etcd_defragmented);
    log_info("control.etcd_defragmented", "bytes_before=%llu bytes_used=%llu",
             (unsigned long long)space->file_bytes, (unsigned long long)space->used_bytes);
    return 0;
}

/* Not getting the turn is no failure. */
WAITS static int defragment_in_turn(struct cloud *cloud, const char *url,
                                    const struct control_etcd_space *space)
{
    struct control_lock lock = {.env = cloud->env, .control = cloud->control, .seconds = LOCK_S};

    if (!all_members_answer(cloud) || control_lock_take(&lock, SLICE(LOCK_KEY)) != 0)
        return 0;
    int rc = defragment(cloud, url, space);
    control_lock_release(&lock, SLICE(LOCK_KEY));
    return rc;
}

/* etcd keeps what was deleted for CONTROL_HISTORY_MAX further changes, which a full one does not take. But a backup
 * reads the history since its start, unless nothing can be written. */
WAITS static void compact_early(struct upkeep *upkeep, const char *url,
                                const struct control_etcd_space *space)
{
    int64_t now = env_now(upkeep->cloud->env);
    int64_t backup_ms = space->alarm ? 0 : (int64_t)(space->file_bytes / DUMP_BYTES_PER_MS);

    if (upkeep->revision && now < upkeep->revision_at + backup_ms * NS_PER_MS)
        return;
    control_etcd_compact(upkeep->cloud->control, url, &upkeep->revision); /* The next one repeats it. */
    upkeep->revision_at = now;
}

WAITS static int look(struct upkeep *upkeep, const char *url)
{
    struct cloud *cloud = upkeep->cloud;
    struct control_etcd_space space;

    if (control_etcd_space(cloud->control, url, &space) != 0)
        return 0;
    if (is_near_quota(&space))
        compact_early(upkeep, url, &space);
    else
        upkeep->revision = 0;
    /* Over the quota nothing can be written, not even the lock, until the alarm is cleared. */
    if (is_due(&space))
        return space.alarm ? defragment(cloud, url, &space) : defragment_in_turn(cloud, url, &space);
    if (space.alarm && space.file_bytes < cluster_etcd_quota_bytes() / 20 * 19)
        control_etcd_disarm(cloud->control, url, space.member);
    return 0;
}

/* One task does both, so that the watch never takes a defragmentation for a hang. */
WAITS static int keep_up(void *arg)
{
    struct upkeep *upkeep = arg;
    struct cloud *cloud = upkeep->cloud;
    char url[CONTROL_ETCD_URL_MAX];

    cluster_etcd_watch(cloud, &upkeep->watch);
    if (upkeep->watch.silence.misses || env_now(cloud->env) < upkeep->look_at)
        return 0;
    cluster_etcd_url(cloud_node_address(cloud->plan, cloud->plan->node_id), ETCD_CLIENT_PORT, url);
    int64_t pause_ms = look(upkeep, url) == 0 ? LOOK_MS - ETCD_WATCH_MS : FAILED_PAUSE_MS;
    upkeep->look_at = env_now(cloud->env) + pause_ms * NS_PER_MS;
    return 0;
}

int cluster_defragment_start(struct cloud *cloud)
{
    struct upkeep *upkeep = cloud_alloc(cloud, sizeof *upkeep);

    if (!upkeep)
        return -ENOMEM;
    *upkeep = (struct upkeep){.cloud = cloud, .look_at = env_now(cloud->env) + LOOK_MS * NS_PER_MS};
    return cloud_job(cloud, &cloud->etcd->defragment, "etcd.upkeep", keep_up, upkeep, ETCD_WATCH_MS, 0);
}

void cluster_defragment_stop(struct cloud *cloud)
{
    periodic_stop(&cloud->etcd->defragment);
}
