/* cluster/cluster_clock.c - see cluster_clock.h. */
#include "cluster/cluster_clock.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/log.h"
#include "cluster/cloud_private.h"
#include "cluster/cluster_ca.h"

GAUGE(clock_error_ms, "This machine's clock minus cluster time, in milliseconds.");

#define KEPT_NAME "cluster-time" /* "KNOWN PEAK\n", in seconds since 1970. */

enum { VOTE_MS = 500, AWAIT_MS = 2000, AWAIT_LOOK_MS = 10, DAY_S = 24 * 3600 };

_Static_assert((int)CLOUD_NODES_MAX <= (int)CLUSTER_TIME_MEMBERS_MAX, "every node has a vote");

/* Far enough from the end of the type that sums and differences of times cannot overflow. */
#define TIME_MAX_NS (INT64_MAX / 4 * 3)

/* The file is only a hint, so what cannot be used counts as none. */
WAITS static void recall(const struct cloud *cloud, int64_t ret_s[2])
{
    char text[64];
    uint8_t *bytes;
    size_t size;

    if (cloud_read_file(cloud, KEPT_NAME, &bytes, &size) != 0)
        return;
    snprintf(text, sizeof text, "%.*s", size < sizeof text ? (int)size : 0, (const char *)bytes);
    free(bytes);
    char *rest = text;
    for (int i = 0; i < 2; i++) {
        int64_t seconds = strtoll(rest, &rest, 10);

        ret_s[i] = seconds > 0 && seconds < TIME_MAX_NS / NS_PER_S ? seconds : 0;
    }
}

/* It is at least as late as when this node's certificate was issued. 0: there is none. */
static int64_t certified_s(const struct cloud *cloud)
{
    struct ca_facts facts;

    if (!cloud->plan->rpc_cert || !ca_file_facts(cloud->plan->rpc_cert, NULL, &facts))
        return 0;
    int64_t since_s = facts.issued_s - DAY_S; /* An operator's certificate is not backdated. */
    return since_s > 0 && since_s < TIME_MAX_NS / NS_PER_S ? since_s : 0;
}

void cluster_clock_init(struct cloud *cloud)
{
    int64_t kept_s[2] = {0};

    recall(cloud, kept_s);
    cloud->clock->kept_s = kept_s[0];
    cloud->clock->kept_peak = kept_s[1] * NS_PER_S;
    int64_t known_s = cloud->clock->kept_s ? cloud->clock->kept_s : certified_s(cloud);
    cluster_time_init(&cloud->clock->time, cloud->env, known_s * NS_PER_S, cloud->clock->kept_peak);
    cloud->clock->time.roughly = cloud->clock->kept_s == 0;
    task_exclusive();
    for (uint32_t i = 0; i < cloud->loop_count; i++)
        cloud->loop[i].env->clock = &cloud->clock->time.clock;
    assert(cloud->env->clock);
}

static bool is_trusted(const struct cloud *cloud, const Rs__ClusterNode *record)
{
    return !cloud->plan->stored || (record && (record->roles & (NODE_CONTROL | NODE_STORAGE)));
}

static void vote(struct cloud *cloud, bool may_guess)
{
    struct clock_sample *others = cloud->clock->others;
    const struct cloud_plan *plan = cloud->plan;
    uint32_t count = 0, heard = 0;
    bool trusted = false;

    assert(task_sched() == cloud->env->sched);
    for (uint32_t i = 0; i < plan->node_count; i++) {
        if (plan->nodes[i].id == plan->node_id) {
            trusted = is_trusted(cloud, plan->nodes[i].record);
        } else if (!cluster_left(plan, plan->nodes[i].id)) {
            others[count++] = cloud->clock->sample[i];
            heard += cloud->clock->sample[i].taken != 0;
        }
    }
    if (!may_guess && heard == 0 && count > 0)
        return;
    int64_t step_ms =
        cluster_time_vote(&cloud->clock->time, others, count, trusted || count == 0) / NS_PER_MS;
    int64_t error_ms = (env_machine_time(cloud->env) - env_wall(cloud->env)) / NS_PER_MS;
    gauge_set(clock_error_ms, error_ms);
    if (llabs(step_ms) > CLUSTER_TIME_STEP_MS)
        log_warn("cloud.time_stepped", "by_ms=%" PRId64 " machine_ahead_ms=%" PRId64 " agreed=%s", step_ms,
                 error_ms, cloud->clock->time.clock.agreed ? "yes" : "no");
}

static bool waited_enough(struct cloud *cloud)
{
    if (!cloud->clock->asking_since)
        cloud->clock->asking_since = env_now(cloud->env);
    return env_now(cloud->env) - cloud->clock->asking_since >= AWAIT_MS * NS_PER_MS;
}

WAITS static void keep(struct cloud *cloud)
{
    int64_t known_s = cluster_time_known(&cloud->clock->time) / NS_PER_S;
    struct error err = {0};
    char text[64];

    bool current = known_s >= cloud->clock->kept_s && known_s - cloud->clock->kept_s < CLUSTER_TIME_KEEP_S;
    if (known_s <= 0 || cloud->clock->time.roughly ||
        (current && cloud->clock->kept_peak == cloud->clock->time.clock.peak))
        return;
    cloud->clock->kept_peak = cloud->clock->time.clock.peak;
    cloud->clock->kept_s = known_s;
    snprintf(text, sizeof text, "%" PRId64 " %" PRId64 "\n", known_s,
             (cloud->clock->kept_peak + NS_PER_S - 1) / NS_PER_S);
    if (cloud_write_file(cloud, KEPT_NAME, text, &err) != 0 && !cloud->stopping)
        log_warn("cloud.time_not_kept", "why=\"%s\"", err.text);
}

static int vote_job(void *arg)
{
    struct cloud *cloud = arg;

    if (cloud->detector->watching)
        vote(cloud, waited_enough(cloud));
    return 0;
}

/* Apart from the votes, which a slow disk must not hold up. */
WAITS static int keep_job(void *cloud)
{
    keep(cloud);
    return 0;
}

int cluster_clock_start(struct cloud *cloud)
{
    int rc = cloud_every(cloud, "clock.vote", vote_job, VOTE_MS, 0);

    return rc ? rc : cloud_every(cloud, "clock.keep", keep_job, VOTE_MS, 0);
}

int cluster_clock_await(struct cloud *cloud)
{
    if (!cloud->detector->watching)
        return -E_UNAVAILABLE;
    while (!cloud->clock->time.clock.agreed) {
        bool last = waited_enough(cloud);

        vote(cloud, last);
        if (last || cloud->clock->time.clock.agreed)
            break;
        int rc = task_sleep(AWAIT_LOOK_MS * NS_PER_MS);
        if (rc)
            return rc;
    }
    return 0;
}

void cluster_clock_tell(struct cloud *cloud, Rs__NodeStatusReply *status)
{
    status->wall_ns = (uint64_t)env_machine_time(cloud->env);
    status->has_cluster_time = true;
    status->peak_ns = (uint64_t)cloud->clock->time.clock.peak;
    /* A leap that this node doubts is nothing to vouch for. */
    if (cloud->clock->time.clock.agreed && !cluster_time_in_doubt(&cloud->clock->time))
        status->cluster_ns = (uint64_t)env_wall(cloud->env);
}

void cluster_clock_hear(struct cloud *cloud, uint32_t place, const Rs__NodeStatusReply *status, int64_t began)
{
    int64_t now = env_now(cloud->env), error = (now - began) / 2;

    assert(place < CLOUD_NODES_MAX);
    cloud->clock->sample[place] = (struct clock_sample){0};
    if (!status)
        return;
    if (status->wall_ns > TIME_MAX_NS || status->cluster_ns > TIME_MAX_NS)
        return;
    cloud->clock->sample[place] =
        (struct clock_sample){.taken = now,
                              .machine = (int64_t)status->wall_ns - (now - error),
                              .cluster = (int64_t)status->cluster_ns - (now - error),
                              .error = error,
                              .agreed = status->cluster_ns != 0,
                              .trusted = is_trusted(cloud, cloud->plan->nodes[place].record)};
    if (cloud->clock->sample[place].trusted && status->peak_ns <= TIME_MAX_NS)
        cluster_time_hear_peak(&cloud->clock->time, &cloud->clock->sample[place], (int64_t)status->peak_ns);
    if (!cloud->clock->time.clock.agreed)
        vote(cloud, false);
}

bool cluster_clock_voted(const struct cloud *cloud)
{
    return cloud->clock->time.voted;
}

int64_t cluster_clock_leap_days(const struct cloud *cloud)
{
    int64_t days = (cloud->clock->time.clock.offset - cloud->clock->time.clock.certain) / NS_PER_S / DAY_S;

    if (cloud->clock->time.roughly && cloud->clock->time.voted)
        return 0;
    return cloud->clock->time.remembers && days >= CLUSTER_TIME_LEAP_DAYS ? days : 0;
}
