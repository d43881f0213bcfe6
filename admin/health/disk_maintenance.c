/* admin/health/disk_maintenance.c - see disk_maintenance.h.
 *
 * Two proxies that both take themselves for the first only repeat each other's work. */
#include "admin/health/disk_maintenance.h"

#include <assert.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/schedule/flow_usage.h"
#include "base/json.h"
#include "base/log.h"
#include "admin/disk_owners.h"
#include "admin/node_ask.h"
#include "admin/backup/control/reconcile.h"
#include "admin/policies/map_policy.h"
#include "admin/services.h"
#include "proxy/block/disk/usage.h"

GAUGE(disk_needed_bytes, "Bytes that virtual disks, snapshots and clones can read. One proxy reports them.");
GAUGE(disk_snapshot_bytes, "Of these, bytes that only snapshots and their clones can read.");
GAUGE(disk_reclaimable_bytes, "Bytes that virtual disks store and nobody can read. One proxy reports them.");

enum {
    TICK_MS = 1000,
    PASS_MS = 10 * 1000,   /* Between two passes, ... */
    URGENT_PASS_MS = 2000, /* ... and on nearly full drives. */
    REST_TIMES = 50,       /* A pass also rests so many times as long as it looked, ... */
    URGENT_REST_TIMES = 4,
    REST_MS_MAX = 10 * 60 * 1000,
    /* A disk stays closed so long first: a client of the NBD relay does not resume in another epoch. */
    CLOSED_MS = 8000,
    TURN_MS = 60 * 1000, /* Then other disks get theirs. */
    TOTALS_MS = 2000,    /* Health waits for them. */
    CALL_MS = 10 * 1000
};

struct disk_maintenance {
    struct cloud *cloud;
    struct periodic job;
    int64_t next_pass;
    int64_t next_urgent_pass; /* If drives become nearly full meanwhile. */
    struct disk_totals totals;
    json_t *waiting; /* By disk: its epoch and owner, and since when it has had work in that state. */
};

struct pass {
    struct disk_totals totals;
    json_t *waiting;
    struct outage_data by_policy[POLICIES_MAX];
    int64_t working_ns;
    bool urgent;
};

static void publish(struct disk_maintenance *m, struct disk_totals totals)
{
    counter_add(disk_needed_bytes, (int64_t)(totals.needed_bytes - m->totals.needed_bytes));
    counter_add(disk_snapshot_bytes, (int64_t)(totals.snapshot_bytes - m->totals.snapshot_bytes));
    counter_add(disk_reclaimable_bytes, (int64_t)(totals.reclaimable_bytes - m->totals.reclaimable_bytes));
    m->totals = totals;
}

/* Notes that the disk has work. Returns whether it has been left alone for long enough. */
static bool has_waited(const struct disk_maintenance *m, struct pass *pass, const char *name,
                       const struct disk_usage *usage)
{
    const json_t *before = json_object_get(m->waiting, name);
    int64_t now = env_now(m->cloud->env), since = now;

    if (before && json_number_of(before, "epoch") == (json_int_t)usage->epoch &&
        json_number_of(before, "owner") == usage->owner)
        since = json_number_of(before, "since");
    json_object_set_new(pass->waiting, name,
                        json_pack("{s:I, s:I, s:I}", "epoch", (json_int_t)usage->epoch, "owner",
                                  (json_int_t)usage->owner, "since", (json_int_t)since));
    return now - since >= CLOSED_MS * NS_PER_MS;
}

/* Asking an owner that is down would only take time. */
static bool owner_may_answer(const struct cloud *cloud, uint32_t owner)
{
    uint32_t node = owner ? cloud_node_of(owner) : cloud->plan->node_id;

    return node == cloud->plan->node_id || node_answers(cloud, node);
}

WAITS static int visit(struct disk_maintenance *m, struct pass *pass, const char *name)
{
    struct cloud *cloud = m->cloud;
    struct disk_id id = disk_id_of(name);
    struct disk_usage usage;
    struct error err = {0};
    int rc = disk_usage(cloud->services->disks, &id, env_now(cloud->env) + CALL_MS * NS_PER_MS, &usage, NULL);

    if (rc)
        return rc == -ENOENT ? 0 : rc;
    pass->totals.needed_bytes += usage.needed_bytes;
    pass->totals.snapshot_bytes += usage.snapshot_bytes;
    pass->totals.reclaimable_bytes += usage.reclaimable_bytes;
    struct outage_data *data = &pass->by_policy[usage.policy % POLICIES_MAX];
    data->writable_bytes +=
        usage.needed_bytes > usage.snapshot_bytes ? usage.needed_bytes - usage.snapshot_bytes : 0;
    data->garbage_bytes += usage.reclaimable_bytes;
    pass->urgent = pass->urgent || usage.urgent;
    if (!usage.due || !has_waited(m, pass, name, &usage) || !owner_may_answer(cloud, usage.owner))
        return 0;

    int64_t began = env_now(cloud->env);
    disk_owners_charge_task(cloud, name);
    rc = disk_maintain(cloud->services->disks, &id, usage.epoch, began + TURN_MS * NS_PER_MS, &err);
    task_charge_like(FLOW_SYSTEM);
    if (rc != -EBUSY)
        pass->working_ns += env_now(cloud->env) - began;
    if (rc && rc != -EBUSY && rc != -EAGAIN && rc != -ENOENT && !cloud->stopping)
        log_warn("disk.clean_failed", "disk=%s why=\"%s\" code=%s", name, err.text, error_name(rc));
    return 0;
}

/* Returns how long to rest. */
WAITS static int64_t run_pass(struct disk_maintenance *m)
{
    struct cloud *cloud = m->cloud;
    struct pass pass = {.waiting = json_object()};
    int64_t began = env_now(cloud->env);
    json_t *ids = json_object();

    pass.totals.known = ids && disk_census(cloud, ids, &(struct error){0}) == 0;
    for (void *at = json_object_iter(ids); at && !cloud->stopping; at = json_object_iter_next(ids, at))
        if (visit(m, &pass, json_object_iter_key(at)))
            pass.totals.known = false;
    json_decref(ids);
    json_decref(m->waiting);
    m->waiting = pass.waiting;
    pass.totals.outage = outage_room_estimate(&cloud->directory, pass.by_policy);
    if (pass.totals.known && !cloud->stopping)
        publish(m, pass.totals);

    /* A pass that met an outage was slow for another reason than its size. */
    int64_t looked_ms = pass.totals.known ? (env_now(cloud->env) - began - pass.working_ns) / NS_PER_MS : 0;
    for (uint32_t i = 0; i < cloud->plan->policy_count && pass.totals.known && !cloud->stopping; i++)
        if (pass.by_policy[i].writable_bytes)
            map_policy_provide(cloud, (uint16_t)i);
    int64_t urgent_ms = URGENT_PASS_MS + looked_ms * URGENT_REST_TIMES;
    int64_t rest_ms = pass.urgent ? urgent_ms : PASS_MS + looked_ms * REST_TIMES;
    m->next_urgent_pass = env_now(cloud->env) + urgent_ms * NS_PER_MS;
    return (rest_ms < REST_MS_MAX ? rest_ms : REST_MS_MAX) * NS_PER_MS;
}

static bool is_pass_due(const struct disk_maintenance *m)
{
    int64_t now = env_now(m->cloud->env);

    for (uint32_t i = 0; i < m->cloud->plan->policy_count && now >= m->next_urgent_pass; i++)
        if (disk_measure_shortage(m->cloud->services->disks, (uint16_t)i).urgent)
            return true;
    return now >= m->next_pass;
}

WAITS static int tick(void *arg)
{
    struct disk_maintenance *m = arg;
    struct cloud *cloud = m->cloud;

    if (!cloud->ready || !is_pass_due(m))
        return 0;
    if (cluster_first_proxy(cloud) != cloud->plan->node_id) {
        publish(m, (struct disk_totals){0});
        return 0;
    }
    /* A client that attaches a disk waits until maintenance has closed it. Each round sets its own class. */
    task_set_job(FLOW_JOB_VOLUME_CLEANING, FLOW_BULK);
    int64_t rest = run_pass(m);
    m->next_pass = env_now(cloud->env) + rest;
    return 0;
}

int disk_maintenance_start(struct cloud *cloud)
{
    struct disk_maintenance *m = calloc(1, sizeof *m);

    assert(cloud->services->disks && !cloud->services->disk_maintenance);
    if (!m)
        return -ENOMEM;
    m->cloud = cloud;
    cloud->services->disk_maintenance = m;
    return cloud_job(cloud, &m->job, "disks.maintain", tick, m, TICK_MS, RUN_AT_ONCE | RUN_UNTIL_STOP);
}

void disk_maintenance_stop(struct cloud *cloud)
{
    struct disk_maintenance *m = cloud->services->disk_maintenance;

    if (!m)
        return;
    periodic_stop(&m->job);
    cloud->services->disk_maintenance = NULL;
    json_decref(m->waiting);
    free(m);
}

int disk_maintenance_report(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                            struct error *err)
{
    struct disk_totals totals = cloud->services->disk_maintenance ? cloud->services->disk_maintenance->totals
                                                                  : (struct disk_totals){0};

    (void)request;
    *ret_answer =
        json_pack("{s:b, s:I, s:I, s:I, s:I, s:I, s:I}", "known", totals.known, "needed_bytes",
                  (json_int_t)totals.needed_bytes, "snapshot_bytes", (json_int_t)totals.snapshot_bytes,
                  "reclaimable_bytes", (json_int_t)totals.reclaimable_bytes, "away_node",
                  (json_int_t)totals.outage.away_node, "fullest_node", (json_int_t)totals.outage.fullest_node,
                  "fill_percent", (json_int_t)totals.outage.fill_percent);
    return *ret_answer ? 0 : error_set(err, -ENOMEM, "no memory");
}

int disk_maintenance_totals(struct cloud *cloud, struct disk_totals *ret_totals, struct error *err)
{
    uint32_t node = cluster_first_proxy(cloud);
    json_t *request = json_object(), *answer = NULL;
    int rc = node ? node_ask(cloud, node, "disk-totals", TOTALS_MS, request, &answer, err)
                  : error_set(err, -E_UNAVAILABLE, "no proxy is up");

    if (rc == 0)
        *ret_totals = (struct disk_totals){json_is_true(json_object_get(answer, "known")),
                                           (uint64_t)json_number_of(answer, "needed_bytes"),
                                           (uint64_t)json_number_of(answer, "snapshot_bytes"),
                                           (uint64_t)json_number_of(answer, "reclaimable_bytes"),
                                           {(uint32_t)json_number_of(answer, "away_node"),
                                            (uint32_t)json_number_of(answer, "fullest_node"),
                                            (uint32_t)json_number_of(answer, "fill_percent")}};
    json_decref(request);
    json_decref(answer);
    return rc;
}
