/* cluster/members/cluster_etcd_watch.c - see cluster_etcd_watch.h.
 *
 * A member tells its status without a leader, so an election or a partition does not silence it. Silence is counted
 * in calls that waited, not in time, so that a stall of this whole machine accuses nobody. */
#include "cluster/members/cluster_etcd_watch.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/conn.h"
#include "base/log.h"
#include "cluster/cloud_private.h"
#include "cluster/members/cluster_etcd.h"
#include "control/store.h"
#include "proto/cluster.pb-c.h"

enum {
    WAITED_MS = 2000,  /* A quicker failure, as of a certificate, is no hang. */
    SERVING_MS = 1200, /* A proxy reads from its member every second. */
    MISSES = 8,        /* About 40 s. */
    /* About 10 minutes. A member serves nothing while it replays its log, waits for its first quorum, or is defragmented. */
    BUSY_MISSES = 120
};

WAITS static int ask(struct cloud *cloud, const char *address)
{
    struct control_etcd_space space;
    char url[CONTROL_ETCD_URL_MAX];

    cluster_etcd_url(address, ETCD_CLIENT_PORT, url);
    return control_etcd_space(cloud->control, url, &space);
}

/* The copy that etcd writes meanwhile shows it, whoever has asked for it. */
WAITS static bool is_defragmented(struct cloud *cloud)
{
    char path[ENV_PATH_MAX + 32];
    struct env_entry *entries = NULL;
    uint32_t count = 0;
    bool found = false;

    snprintf(path, sizeof path, "%s/etcd/data/member/snap", cloud->plan->data);
    if (env_list(cloud->env, path, &entries, &count) != 0)
        return true;
    for (uint32_t i = 0; i < count; i++)
        found |= slice_starts(slice_str(entries[i].name), SLICE("db.tmp"));
    free(entries);
    return found;
}

/* Otherwise the fault may be this node's own, such as its lookup of its name. */
WAITS static bool takes_connections(struct cloud *cloud)
{
    char url[CONTROL_ETCD_URL_MAX];
    struct conn *conn = NULL;

    cluster_etcd_url(cloud_node_address(cloud->plan, cloud->plan->node_id), ETCD_CLIENT_PORT, url);
    if (conn_connect(cloud->env, url + strlen("https://"), env_now(cloud->env) + WAITED_MS * NS_PER_MS, &conn,
                     NULL))
        return false;
    conn_free(conn);
    return true;
}

WAITS static bool is_other_that_answers(struct cloud *cloud, const struct control_etcd_member *member)
{
    char peer[CONTROL_ETCD_URL_MAX];

    for (uint32_t i = 0; i < cloud->plan->node_count; i++) {
        const Rs__ClusterNode *node = cloud->plan->nodes[i].record;

        if (!node || node->left || node->id == cloud->plan->node_id)
            continue;
        cluster_etcd_url(node->address, ETCD_PEER_PORT, peer);
        if (strcmp(peer, member->peer) == 0)
            return ask(cloud, node->address) == 0;
    }
    return false;
}

/* A member that does not answer its node may still vote. */
WAITS static bool is_dispensable(struct cloud *cloud)
{
    struct control_etcd_member members[CONTROL_ETCD_MEMBERS_MAX];
    uint32_t count = 0, voters = 0, others = 0;

    if (control_etcd_members(cloud->control, members, &count) != 0)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        voters += !members[i].learner;
        others += !members[i].learner && is_other_that_answers(cloud, &members[i]);
    }
    return 2 * others > voters;
}

struct activity {
    pid_t pid;
    uint64_t count;
};

static void read_activity(void *arg)
{
    struct activity *activity = arg;

    activity->count = daemon_activity(activity->pid);
}

/* Returns whether it has waited in vain. */
WAITS static bool ask_own(struct cloud *cloud, struct etcd_watch *w)
{
    struct activity activity = {.pid = w->pid};
    int64_t began = env_now(cloud->env);

    if (ask(cloud, cloud_node_address(cloud->plan, cloud->plan->node_id)) == 0) {
        w->answered = true;
        w->silence = (struct daemon_silence){0};
        return false;
    }
    if (env_now(cloud->env) - began < WAITED_MS * NS_PER_MS)
        return false;
    env_work(cloud->env, WORK_IO, read_activity, &activity);
    daemon_note_miss(&w->silence, activity.count);
    return true;
}

/* The node's other calls then prove that the member does not hang. */
static bool is_serving(struct cloud *cloud, const struct etcd_watch *w)
{
    char url[CONTROL_ETCD_URL_MAX];

    cluster_etcd_url(cloud_node_address(cloud->plan, cloud->plan->node_id), ETCD_CLIENT_PORT, url);
    return w->answered && w->silence.misses == 0 &&
           env_now(cloud->env) - control_etcd_heard(cloud->control, url) < SERVING_MS * NS_PER_MS;
}

void cluster_etcd_watch(struct cloud *cloud, struct etcd_watch *w)
{
    if (w->pid != cloud->etcd->pid)
        *w = (struct etcd_watch){.pid = cloud->etcd->pid};
    if (w->pid <= 0 || is_serving(cloud, w) || !ask_own(cloud, w) || w->silence.misses < MISSES)
        return;
    if (w->silence.misses < BUSY_MISSES && (!w->answered || is_defragmented(cloud)))
        return;
    bool dispensable = takes_connections(cloud) && is_dispensable(cloud);
    /* Asking the others takes time, so the member gets a last chance. */
    if (!ask_own(cloud, w) || task_cancelled() || w->pid != cloud->etcd->pid)
        return;
    /* A process that does not run at all does not vote either. */
    if (!dispensable && w->silence.idle_misses < MISSES)
        return;
    if (kill(w->pid, SIGKILL) == 0)
        log_error("control.etcd_hangs", "pid=%d why=\"it does not answer, and %s\"", (int)w->pid,
                  dispensable ? "the others have a quorum" : "uses no CPU");
}
