/* cluster/drives/cloud_motion.c - rings in motion: this node's devices follow them, one process of the cluster changes them. */
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "cluster/drive_classes.h"
#include "cluster/drives/drives.h"
#include "cluster/drives/rebuild.h"
#include "cluster/drives/recover.h"
#include "control/steward.h"
#include "storage/row/row_move.h"

enum { JUDGE_MS = 1000, TELL_MS = 5000, HEAR_ALL_MS = 5000 };

WAITS static int report(void *ctx, uint16_t device, uint32_t replicas, const struct row_progress *progress)
{
    struct cloud        *cloud = ctx;
    struct ring_progress said = { .epoch = progress->epoch, .done = progress->done, .items_done = progress->rows,
                                  .items_left = progress->rows_left, .bytes_done = progress->bytes, .ms = progress->ms };
    struct task_visit    visit;
    char                 ring[32];

    snprintf(ring, sizeof ring, "index-%u", replicas);
    if (progress->done)
        log_info("rows.taken_over", "ring=%s epoch=%llu device=%u shards=%llu rows=%llu bytes=%llu", ring,
                 (unsigned long long)progress->epoch, device, (unsigned long long)progress->shards,
                 (unsigned long long)progress->rows, (unsigned long long)progress->bytes);
    task_visit(&visit, cloud->env);
    said.advanced_s = (uint64_t)(env_wall(cloud->env) / NS_PER_S);
    int rc = ring_progress_put(cloud->control, ring, device, &said);
    task_visit_end(&visit);
    return rc;
}

bool cloud_ring_moves(const char *name)
{
    return strncmp(name, "index-", 6) == 0 || strncmp(name, "object-", 7) == 0;
}

/* Who takes rows over copies them himself. Fragments of blobs are brought by those who have others of the same blobs. */
static bool all_judge(void *ctx, const char *ring)
{
    (void)ctx;
    return strncmp(ring, "object-", 7) == 0;
}

static bool moves(void *ctx, const char *ring)
{
    (void)ctx;
    return cloud_ring_moves(ring);
}

bool cloud_heard_all(const struct cloud *cloud)
{
    return cloud->operable && env_now(cloud->env) - cloud->operable_since > HEAR_ALL_MS * NS_PER_MS;
}

/* A drive that has not been heard yet keeps its voice. */
static bool device_up(void *ctx, uint16_t device)
{
    const struct cloud *cloud = ctx;

    return !cloud_heard_all(cloud) || cloud->directory.device_up(cloud->directory.ctx, device);
}

/* To another node, or with its node to another failure domain. */
static bool carried(void *ctx, struct ring_device *device)
{
    const struct cloud_device *d = cloud_find_device(ctx, device->id);

    if (!d || d->left)
        return false;
    if (d->node == device->node && d->zone == device->zone && strcmp(d->host, device->host) == 0)
        return false;
    device->node = d->node;
    device->region = d->region;
    device->zone = d->zone;
    device->host = d->host;
    return true;
}

/* --- What operators say to all who move data. --- */

static void wishes_anew(struct cloud *cloud)
{
    cloud->rebalance->paused = false;
    cloud->rebalance->limit = cloud->rebalance->step = 0;
}

static void take_wish(struct cloud *cloud, const struct control_entry *entry, bool deleted)
{
    uint64_t number;

    if (deleted || !slice_u64(entry->value, &number))
        number = 0;
    if (slice_equal(entry->key, SLICE(STEWARD_PAUSED)))
        cloud->rebalance->paused = number != 0;
    if (slice_equal(entry->key, SLICE(STEWARD_LIMIT)))
        cloud->rebalance->limit = number;
    if (slice_equal(entry->key, SLICE(STEWARD_STEP)))
        cloud->rebalance->step = number;
}

static uint64_t bytes_s(void *ctx)
{
    const struct cloud *cloud = ctx;

    return cloud->rebalance->paused ? 0 : cloud->rebalance->limit ? cloud->rebalance->limit : ROW_MOVE_UNLIMITED;
}

int cloud_motion_add(struct cloud *cloud, uint32_t place)
{
    struct row_mover_options mover = { .device = cloud->drives->device[place], .rows = cloud->drives->loop[place]->rows, .ctx = cloud, .report = report,
                                       .limit = bytes_s, .lost = recover_is_lost };
    struct row_mover        *made = NULL;
    struct task_visit        visit;

    task_visit(&visit, mover.device->env);
    int rc = row_mover_new(&mover, &made);
    task_visit_end(&visit);
    cloud->rebalance->mover[place] = made;
    return rc;
}

/* --- Blobs: what the devices here can tell of a ring of objects that moves. --- */

static bool is_member(const struct ring *ring, uint16_t device, bool *ret_joins)
{
    struct ring_set set;
    bool            member = false;

    *ret_joins = false;
    for (uint32_t p = 0; p < ring_partitions(ring); p++) {
        ring_lookup(ring, p, &set);
        for (uint8_t i = 0; i < set.count; i++) {
            member = member || set.device[i] == device;
            *ret_joins = *ret_joins || set.joining[i] == device;
        }
    }
    return member || *ret_joins;
}

/* For each device here; before all is whole only of those that join, for who looks how far it is. */
WAITS static int tell(struct cloud *cloud, const struct policy *p, struct ring *ring, const struct ring_progress *said)
{
    char name[STEWARD_NAME_MAX + 1];
    int  rc = 0;

    snprintf(name, sizeof name, "object-%.64s", p->name);
    for (uint32_t i = 0; i < cloud->plan->device_count && rc == 0; i++) {
        const struct device *device = cloud->drives->device[i];
        bool                 joins;
        if (device && device->state == DEVICE_IN_SERVICE && is_member(ring, device->id, &joins) && (said->done || joins))
            rc = ring_progress_put(cloud->control, name, device->id, said);
    }
    return rc;
}

struct inquiry {
    uint16_t             policy;
    struct ring_progress said;   /* Of the loops so far. */
};

static int ask_whole(struct cloud_loop *loop, void *arg)
{
    struct inquiry      *q = arg;
    struct mend_progress progress;

    q->said.done &= mend_whole(loop->mend, q->policy, q->said.epoch, &progress);
    q->said.items_done += progress.items_done;
    q->said.items_left += progress.items_left;
    q->said.bytes_done += progress.bytes_done;
    return 0;
}

WAITS static void judge(struct cloud *cloud, const struct policy *p, struct move_report *j)
{
    struct ring         *ring = ring_ref(cloud->rings->object[p->index]);
    int64_t              now = env_now(cloud->env);

    if (j->epoch != ring_epoch(ring))
        *j = (struct move_report) { .epoch = ring_epoch(ring), .estimate.began = now };
    if (ring_moving(ring)) {
        struct inquiry q = { p->index, { .epoch = j->epoch, .done = true, .ms = (uint64_t)((now - j->estimate.began) / NS_PER_MS) } };

        cloud_on_loops(cloud, ask_whole, &q);
        struct ring_progress said = q.said;
        estimate_add(&j->estimate, said.items_done + said.bytes_done > j->finished, now);
        if (said.items_done + said.bytes_done > j->finished)   /* A walk that begins again finishes nothing new. */
            j->finished = said.items_done + said.bytes_done;
        said.advanced_s = (uint64_t)((env_wall(cloud->env) - (now - j->estimate.finished_at)) / NS_PER_S);
        if (!estimate_holds(&j->estimate, now))
            said.ms = 0;
        if ((said.done && !j->done) || now - j->told > TELL_MS * NS_PER_MS) {
            j->told = now;
            j->done = tell(cloud, p, ring, &said) == 0 && said.done;
        }
    }
    ring_unref(ring);
}

WAITS static int judge_job(void *arg)
{
    struct cloud *cloud = arg;

    for (uint32_t i = 0; i < cloud->plan->policy_count && !cloud->rebalance->ends; i++)
        judge(cloud, &cloud->plan->policies[i], &cloud->rebalance->report[i]);
    return 0;
}

int cloud_motion_start(struct cloud *cloud, struct error *err)
{
    struct steward_options options = { .env = cloud->env, .control = cloud->control, .ctx = cloud, .moves = moves, .all_judge = all_judge,
                                       .device_up = device_up, .carried = cloud->plan->stored ? carried : NULL, .class_rule = cloud_class_rule_recorded };
    int rc = cloud_follow((struct following) { .cloud = cloud, .prefix = "ring-steward/", .anew = wishes_anew, .take = take_wish });
    if (rc == 0 && !cloud->plan->storage)   /* A proxy needs only the pace, for migrations. */
        return 0;
    if (rc == 0)
        rc = steward_start(&options, &cloud->rebalance->steward);
    if (rc == 0)
        rc = periodic_start(&cloud->rebalance->report_job, cloud->env,
                            &(struct periodic_job) { .name = "rings.judge", .run = judge_job, .ctx = cloud, .interval_ms = JUDGE_MS });
    if (rc == 0)
        rc = rebuild_start(cloud);
    return rc ? error_set(err, rc, "cannot start the rebalance: %s", error_text(rc)) : 0;
}

WAITS void cloud_motion_stop(struct cloud *cloud)
{
    cloud->rebalance->ends = true;
    periodic_stop(&cloud->rebalance->report_job);
    periodic_stop(&cloud->rebalance->rebuild_job);
    cloud->rebalance->steward = steward_stop(cloud->rebalance->steward);
    for (uint32_t i = 0; i < cloud->plan->device_count; i++) {
        struct row_mover *mover = cloud->rebalance->mover[i];
        struct task_visit visit;

        if (!mover)
            continue;
        cloud->rebalance->mover[i] = NULL;
        task_visit(&visit, cloud->drives->loop[i]->env);
        row_mover_free(mover);
        task_visit_end(&visit);
    }
}
