/* admin/health/disk_maintenance.c - see disk_maintenance.h.
 *
 * A pass judges every disk from memory, and reads only those whose shards have changed.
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
#include "cluster/version.h"
#include "proxy/block/disk/usage.h"
#include "storage/row/shard_watch.h"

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

struct known_disk {
    struct disk_id id;
    struct disk_sample *sample; /* NULL: it has to be read. */
    uint64_t stamp;             /* Of the watch, before the sample was read. */
    bool gone;
    bool waiting; /* It has had work since 'since', in this epoch and with this owner. */
    uint32_t owner;
    uint64_t epoch;
    int64_t since;
};

struct disk_maintenance {
    struct cloud *cloud;
    struct periodic job;
    int64_t next_pass;
    int64_t next_urgent_pass; /* If drives become nearly full meanwhile. */
    struct disk_totals totals;
    struct shard_watch *watch;
    uint64_t census_stamp;    /* Of the watch, before the last census that was whole. */
    struct known_disk *disks; /* In the order of their IDs. */
    size_t count;
};

struct pass {
    struct disk_totals totals;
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

static int compare_ids(const void *a, const void *b)
{
    return memcmp(&((const struct known_disk *)a)->id, &((const struct known_disk *)b)->id,
                  sizeof(struct disk_id));
}

static int add_disks(struct disk_maintenance *m, json_t *ids)
{
    size_t known = m->count;
    struct known_disk *disks = reallocarray(m->disks, known + json_object_size(ids) + 1, sizeof *disks);

    if (!disks)
        return -ENOMEM;
    m->disks = disks;
    for (void *at = json_object_iter(ids); at; at = json_object_iter_next(ids, at)) {
        const struct known_disk disk = {.id = disk_id_of(json_object_iter_key(at))};

        if (!bsearch(&disk, disks, known, sizeof *disks, compare_ids))
            disks[m->count++] = disk;
    }
    if (m->count > known)
        qsort(disks, m->count, sizeof *disks, compare_ids);
    return 0;
}

/* Returns whether all disks are known now. */
WAITS static bool find_new_disks(struct disk_maintenance *m)
{
    if (cluster_at_least(m->cloud, RELEASE_0_6))
        shard_watch_poll(m->watch);
    uint64_t stamp = shard_watch_stamp(m->watch);
    json_t *ids = json_object();
    bool whole =
        ids && disk_census_changed(m->cloud, m->watch, m->census_stamp, ids, &(struct error){0}) == 0;

    whole = add_disks(m, ids) == 0 && whole;
    json_decref(ids);
    if (whole)
        m->census_stamp = stamp;
    return whole;
}

static void forget_gone_disks(struct disk_maintenance *m)
{
    size_t kept = 0;

    for (size_t i = 0; i < m->count; i++)
        if (!m->disks[i].gone)
            m->disks[kept++] = m->disks[i];
    m->count = kept;
}

static void forget_all_disks(struct disk_maintenance *m)
{
    for (size_t i = 0; i < m->count; i++)
        disk_sample_free(m->disks[i].sample);
    free(m->disks);
    m->disks = NULL;
    m->count = 0;
    m->census_stamp = 0;
}

WAITS static int refresh_sample(struct disk_maintenance *m, struct known_disk *disk)
{
    struct cloud *cloud = m->cloud;

    if (disk->sample && !shard_watch_changed(m->watch, disk->id.bytes, disk->stamp))
        return 0;
    disk->sample = disk_sample_free(disk->sample);
    disk->stamp = shard_watch_stamp(m->watch);
    int rc = disk_sample_read(cloud->services->disks, &disk->id, env_now(cloud->env) + CALL_MS * NS_PER_MS,
                              &disk->sample);
    disk->gone = rc == -ENOENT;
    return rc;
}

/* Notes whether the disk has work. Returns whether it has been left alone with that work for long enough. */
static bool has_waited(struct known_disk *disk, const struct disk_usage *usage, int64_t now)
{
    if (!disk->waiting || disk->epoch != usage->epoch || disk->owner != usage->owner)
        disk->since = now;
    disk->waiting = usage->due;
    disk->epoch = usage->epoch;
    disk->owner = usage->owner;
    return usage->due && now - disk->since >= CLOSED_MS * NS_PER_MS;
}

/* Asking an owner that is down would only take time. */
static bool owner_may_answer(const struct cloud *cloud, uint32_t owner)
{
    uint32_t node = owner ? cloud_node_of(owner) : cloud->plan->node_id;

    return node == cloud->plan->node_id || node_answers(cloud, node);
}

WAITS static int visit(struct disk_maintenance *m, struct pass *pass, struct known_disk *disk)
{
    struct cloud *cloud = m->cloud;
    struct error err = {0};
    char name[UUID_TEXT_MAX];
    int rc = refresh_sample(m, disk);

    if (rc) {
        disk->waiting = false;
        return rc == -ENOENT ? 0 : rc;
    }
    struct disk_usage usage = disk_sample_usage(cloud->services->disks, disk->sample);
    pass->totals.needed_bytes += usage.needed_bytes;
    pass->totals.snapshot_bytes += usage.snapshot_bytes;
    pass->totals.reclaimable_bytes += usage.reclaimable_bytes;
    struct outage_data *data = &pass->by_policy[usage.policy % POLICIES_MAX];
    data->writable_bytes +=
        usage.needed_bytes > usage.snapshot_bytes ? usage.needed_bytes - usage.snapshot_bytes : 0;
    data->garbage_bytes += usage.reclaimable_bytes;
    pass->urgent = pass->urgent || usage.urgent;
    if (!has_waited(disk, &usage, env_now(cloud->env)) || !owner_may_answer(cloud, usage.owner))
        return 0;

    int64_t began = env_now(cloud->env);
    uuid_text(disk->id.bytes, name);
    disk_owners_charge_task(cloud, name);
    rc = disk_maintain(cloud->services->disks, &disk->id, usage.epoch, began + TURN_MS * NS_PER_MS, &err);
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
    struct pass pass = {0};
    int64_t began = env_now(cloud->env);

    pass.totals.known = find_new_disks(m);
    for (size_t i = 0; i < m->count && !cloud->stopping; i++)
        if (visit(m, &pass, &m->disks[i]))
            pass.totals.known = false;
    forget_gone_disks(m);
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
        forget_all_disks(m);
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
    m->watch = shard_watch_new(cloud->rows);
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
    forget_all_disks(m);
    shard_watch_free(m->watch);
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
