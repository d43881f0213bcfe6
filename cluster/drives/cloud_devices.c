/* cluster/drives/cloud_devices.c - puts this node's devices to work and follows the state of all. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "cluster/drives/drives.h"
#include "cluster/drive_classes.h"
#include "cluster/drives/healing.h"
#include "cluster/rooms.h"

#define LOOK_MS 100
#define PATIENCE_MS 5000      /* Of a proxy that starts, with devices that it could do without. */
#define WAIT_MS_MAX 10000     /* And with those that some data needs. */

bool cloud_is_device(struct env *env, const char *path)
{
    char         name[ENV_PATH_MAX];
    struct file *file;

    if ((size_t)snprintf(name, sizeof name, "%s/device.id", path) >= sizeof name)
        return false;
    if (env_open(env, name, FILE_READ_ONLY, &file) != 0)
        return false;
    file_close(file);
    return true;
}

WAITS static int add_to_background(struct cloud_loop *loop, struct device *device)
{
    struct task_visit visit;

    task_visit(&visit, loop->env);
    int rc = gc_add(loop->gc, device);
    if (rc == 0)
        rc = mend_add(loop->mend, device);
    if (rc == 0)
        rc = scrub_add(loop->scrub, device);
    task_visit_end(&visit);
    return rc;
}

WAITS int cloud_devices_serve(struct cloud *cloud, uint32_t place)
{
    struct cloud_loop *loop = cloud->drives->loop[place];
    int                rc = storage_service_add(loop->service, cloud->drives->device[place]);

    if (rc == 0)
        rc = add_to_background(loop, cloud->drives->device[place]);
    return rc ? rc : cloud_motion_add(cloud, place);
}

WAITS int cloud_devices_open(struct cloud *cloud, struct error *err)
{
    uint32_t mine = 0, open = 0;
    bool     opened[CLOUD_DEVICES_MAX];

    if (!cloud->plan->storage)
        return cloud->plan->proxy ? cloud_motion_start(cloud, err) : 0;
    cloud->rebalance->paused = true;   /* Until the store has said what is so. */
    int rc = cloud_on_loops(cloud, cloud->upcalls->start_background, NULL);
    if (rc != 0)
        return error_set(err, rc, "cannot start the drives' background tasks: %s", error_text(rc));
    rc = cloud_open_drives(cloud, err);
    if (rc != 0)
        return rc;
    uint32_t count = cloud->plan->device_count;
    for (uint32_t i = 0; i < count; i++)   /* Those that open from now on put themselves to work. */
        opened[i] = cloud->drives->device[i] != NULL;
    for (uint32_t i = 0; i < count; i++) {
        mine += cloud->plan->devices[i].node == cloud->plan->node_id && !cloud->plan->devices[i].left;
        rc = opened[i] ? cloud_devices_serve(cloud, i) : 0;
        if (rc != 0)
            return error_set(err, rc, "drive %u: %s", cloud->plan->devices[i].id, error_text(rc));
        open += opened[i];
    }
    log_info("cloud.devices", "open=%u of=%u", open, mine);
    if (mine && !open)   /* The node's other roles go on, and the operator needs it to replace the drives. */
        log_error("cloud.no_devices", "why=\"none of this node's %u devices can serve; see the log lines above\"", mine);
    rc = healing_start(cloud);
    return rc == 0 ? cloud_motion_start(cloud, err) : error_set(err, rc, "cannot start the drives' background tasks: %s", error_text(rc));
}

WAITS static void stop_background(struct cloud_loop *loop)
{
    struct task_visit visit;

    task_visit(&visit, loop->env);
    loop->scrub = scrub_free(loop->scrub);
    loop->mend = mend_free(loop->mend);   /* It asks the next one. */
    loop->gc = gc_free(loop->gc);
    task_visit_end(&visit);
}

WAITS void cloud_devices_close(struct cloud *cloud)
{
    struct task_visit visit;

    healing_stop(cloud);
    cloud_motion_stop(cloud);
    for (uint32_t i = cloud->loop_count; i-- > 0;)   /* The first one's limits are those of all. */
        stop_background(&cloud->loop[i]);
    for (uint32_t i = 0; i < cloud->plan->device_count; i++) {
        struct device *device = cloud->drives->device[i];

        if (!device)
            continue;
        storage_service_remove(cloud->loop[0].service, device);
        cloud->drives->device[i] = NULL;
        task_visit(&visit, device->env);
        device_close(device);
        task_visit_end(&visit);
    }
}

/* --- What is known of every device. --- */

static const struct policy *find_policy(void *ctx, uint16_t index)
{
    const struct cloud *cloud = ctx;

    return index < cloud->plan->policy_count ? &cloud->plan->policies[index] : NULL;
}

static const struct ring *find_ring(void *ctx, uint16_t policy_index)
{
    const struct cloud *cloud = ctx;

    return policy_index < POLICIES_MAX ? cloud->rings->object[policy_index] : NULL;
}

static bool is_up(void *ctx, uint16_t id)
{
    const struct cloud  *cloud = ctx;
    const struct device *here = cloud->loop[0].service ? storage_service_anywhere(cloud->loop[0].service, id) : NULL;

    return here ? here->state == DEVICE_IN_SERVICE : cloud->detector->up[id];
}

static bool is_full(void *ctx, uint16_t id)
{
    const struct cloud  *cloud = ctx;
    const struct device *here = cloud->loop[0].service ? storage_service_anywhere(cloud->loop[0].service, id) : NULL;

    return here ? here->full : cloud->detector->full[id];
}

static bool find_room(void *ctx, uint16_t id, uint64_t *ret_room, uint64_t *ret_total)
{
    const struct cloud  *cloud = ctx;
    const struct device *here = cloud->loop[0].service ? storage_service_anywhere(cloud->loop[0].service, id) : NULL;

    *ret_total = here ? here->total_bytes : cloud->detector->total_bytes[id];
    *ret_room = device_room(here ? here->free_bytes : cloud->detector->free_bytes[id], device_default_reserve(*ret_total));
    return *ret_total > 0 && is_up(ctx, id);
}

static void note_space(void *ctx, uint16_t id, uint64_t free_bytes)
{
    const struct cloud *cloud = ctx;

    cloud->detector->free_bytes[id] = free_bytes;
}

static bool is_hard_disk(void *ctx, uint16_t id)
{
    const struct cloud *cloud = ctx;

    return cloud->classes->hard_disk[id];
}

void cloud_directory_init(struct cloud *cloud)
{
    cloud->directory = (struct blob_directory) { .ctx = cloud, .policy = find_policy, .ring = find_ring, .device_up = is_up,
                                                 .device_full = is_full, .hard_disk = is_hard_disk, .device_late = suspicion_drive_late,
                                                 .device_room = find_room, .device_told_space = note_space, .rooms = &cloud->rooms->known };
}

/* Devices that every policy can do without. */
static uint32_t spare_devices(const struct cloud_plan *plan)
{
    uint32_t spare = UINT32_MAX;

    for (uint32_t i = 0; i < plan->policy_count; i++)
        if (!plan->policies[i].removed && policy_losses(&plan->policies[i]) < spare)
            spare = policy_losses(&plan->policies[i]);
    return spare;
}

/* Has every partition lost no more than that many of its devices? */
static bool ring_serves(struct cloud *cloud, const struct ring *ring, uint32_t losses)
{
    for (uint32_t p = 0; p < ring_partitions(ring); p++) {
        struct ring_set set;
        uint32_t        down = 0;
        ring_lookup(ring, p, &set);
        for (uint8_t i = 0; i < ring_set_held(&set); i++)
            down += !is_up(cloud, set.device[i]);
        if (down > losses)
            return false;
    }
    return true;
}

/* The policy of a cluster's first drive stays after it has grown, and would make a start wait for every drive. */
static bool is_outgrown(struct cloud *cloud, const struct policy *policy)
{
    const struct ring *index = cloud_index_ring(cloud, 1);

    return policy_losses(policy) == 0 && !policy->is_default && index && ring_held_width(index) > 1;
}

static bool rings_serve(struct cloud *cloud)
{
    const struct cloud_plan *plan = cloud->plan;
    bool                     good = true;

    for (uint32_t i = 0; i < plan->policy_count && good; i++)
        good = plan->policies[i].removed || is_outgrown(cloud, &plan->policies[i]) ||
               ring_serves(cloud, cloud->rings->object[plan->policies[i].index], policy_losses(&plan->policies[i]));
    for (uint32_t i = 0; i < cloud->rings->index_count && good; i++)
        good = ring_serves(cloud, cloud->rings->index[i].ring, ring_held_width(cloud->rings->index[i].ring) / 2);
    return good;
}

bool cloud_storage_seen(void *ctx)
{
    struct cloud *cloud = ctx;

    cloud->drives->storage_seen = cloud->drives->storage_seen || cloud->plan->node_count < 2 || rings_serve(cloud);
    return cloud->drives->storage_seen;
}

/* In any ring: each may be bound to another class. */
static bool has_weight(const struct cloud *cloud, uint16_t id)
{
    struct named_ring named;

    for (uint32_t i = 0; cloud_ring_at(cloud, i, &named); i++)
        if (ring_device(named.ring, id) && ring_device(named.ring, id)->weight > 0)
            return true;
    return false;
}

/* At a start of the whole cluster all but a few come soon. Who is not there by then may be away for long: what is needed is enough, and
 * without that, the services that need no drives should not wait. */
WAITS int cloud_devices_wait(struct cloud *cloud)
{
    const struct cloud_plan *plan = cloud->plan;
    int64_t                  began = env_now(cloud->env), said = 0;

    for (;;) {
        int64_t  waited = env_now(cloud->env) - began;
        uint32_t up = 0, members = 0;
        for (uint32_t i = 0; i < plan->device_count; i++) {
            bool member = has_weight(cloud, plan->devices[i].id);
            members += member;
            up += member && is_up(cloud, plan->devices[i].id);
        }
        if (up + spare_devices(plan) >= members || (waited > PATIENCE_MS * NS_PER_MS && rings_serve(cloud))) {
            cloud->drives->storage_seen = true;
            return 0;
        }
        if (waited > WAIT_MS_MAX * NS_PER_MS) {
            log_warn("cloud.too_few_devices", "in_service=%u of=%u why=\"requests that need the others get 503\"", up, members);
            return 0;
        }
        if (env_now(cloud->env) - said > 5 * NS_PER_S) {
            log_info("cloud.waiting", "for=devices in_service=%u of=%u", up, members);
            said = env_now(cloud->env);
        }
        int rc = task_sleep(LOOK_MS * NS_PER_MS);
        if (rc != 0)
            return rc;
    }
}

struct pace_view cloud_device_pace(const struct cloud *cloud, uint16_t device)
{
    struct pace_view view = { 0 }, seen;

    task_exclusive();
    for (uint32_t i = 0; i < cloud->loop_count && cloud->rows; i++) {   /* The worst that any loop has seen. */
        if (!pace_look(row_client_paces(cloud->loop[i].rows), device, &seen))
            continue;
        view.slow = view.slow || seen.slow;
        view.slow_ms = seen.slow_ms > view.slow_ms ? seen.slow_ms : view.slow_ms;
        for (int kind = 0; kind < PACE_KINDS; kind++)
            view.tail_ns[kind] = seen.tail_ns[kind] > view.tail_ns[kind] ? seen.tail_ns[kind] : view.tail_ns[kind];
    }
    return view;
}

enum { METRIC_UP, METRIC_SIZE, METRIC_FREE, METRIC_SLOW, METRIC_ROW_READ, METRIC_BLOB_READ, METRIC_BLOB_WRITE, METRICS };

void cloud_devices_metrics(void *ctx, struct text *text)
{
    static const char *const names[METRICS][2] = {
        [METRIC_UP] = { "device_up", "Is the device in service, as far as this process knows?" },
        [METRIC_SIZE] = { "device_size_bytes", "Size of the device's file system." },
        [METRIC_FREE] = { "device_free_bytes", "Free bytes on it." },
        [METRIC_SLOW] = { "device_slow", "1 if the drive is much slower than its peers, so that reads prefer others." },
        [METRIC_ROW_READ] = { "device_row_read_us", "Recent 90th-percentile latency of metadata reads, as this process sees it." },
        [METRIC_BLOB_READ] = { "device_blob_read_us", "Recent 90th-percentile latency of blob reads." },
        [METRIC_BLOB_WRITE] = { "device_blob_write_us", "Recent 90th-percentile latency of durable blob writes." },
    };
    struct cloud            *cloud = ctx;
    const struct cloud_plan *plan = cloud->plan;
    char                     line[512];

    for (int m = 0; m < METRICS; m++) {
        snprintf(line, sizeof line, "# HELP ringstack_%s %s\n# TYPE ringstack_%s gauge\n", names[m][0], names[m][1], names[m][0]);
        text_add(text, slice_str(line));
        for (uint32_t i = 0; i < plan->device_count; i++) {
            const struct cloud_device *d = &plan->devices[i];
            if (d->left)
                continue;
            const struct device       *here = cloud->loop[0].service ? storage_service_anywhere(cloud->loop[0].service, d->id) : NULL;
            uint64_t size = here ? here->total_bytes : cloud->detector->room[i].total_bytes, left = here ? here->free_bytes : cloud->detector->room[i].free_bytes;
            struct pace_view  pace = cloud_device_pace(cloud, d->id);
            const uint64_t value[METRICS] = { is_up(cloud, d->id), size, left, pace.slow, (uint64_t)pace.tail_ns[PACE_ROW_READ] / 1000,
                                              (uint64_t)pace.tail_ns[PACE_BLOB_READ] / 1000, (uint64_t)pace.tail_ns[PACE_BLOB_WRITE] / 1000 };
            snprintf(line, sizeof line, "ringstack_%s{device=\"%u\",node=\"%u\",zone=\"%u\"} %" PRIu64 "\n", names[m][0], d->id, d->node, d->zone,
                     value[m]);
            text_add(text, slice_str(line));
        }
    }
}
