/* admin/health/drive_monitor.c - see drive_monitor.h.
 *
 * One job counts errors and stores what has changed. Another runs smartctl, so a disk that hangs delays no count. */
#include "admin/health/drive_monitor.h"

#include <stdio.h>
#include <stdlib.h>

#include "admin/health/drive_reports.h"
#include "admin/health/raid_survey.h"
#include "admin/json_record.h"
#include "admin/node_ask.h"
#include "admin/services.h"
#include "base/attention.h"
#include "base/json.h"
#include "base/log.h"
#include "base/timer_override.h"

#define SYSFS "/sys"
enum { COUNT_EVERY_MS = 1000, RETRY_MS = 5000, SMART_EVERY_S = 600, SMART_TIMEOUT_S = 60, KEY_MAX = 32 };

struct own_drive {
    struct own_drive *next;
    uint16_t id;
    bool serving;      /* When its disks were last looked for. */
    bool locating;     /* A task looks for its disks. */
    bool changed;      /* The report may differ from 'stored'. */
    int64_t locate_at; /* By env_now(). */
    int64_t store_at, smart_at;
    bool smart_due;
    struct drive_report report;
    json_t *stored; /* What the control store has; NULL: nothing. */
};

struct drive_monitor {
    struct cloud *cloud;
    struct own_drive *drives; /* Entries stay until the stop. */
    struct periodic count_job, smart_job;
    struct smartctl smartctl;
    int64_t smart_every_s;
    bool following, storing;
    bool members_due; /* A logical disk was read since its controller's members were. */
};

static struct slice make_key(uint16_t id, char key[KEY_MAX])
{
    snprintf(key, KEY_MAX, DRIVE_REPORT_PREFIX "%u", id);
    return slice_str(key);
}

/* NULL: it is not this node's any more. */
static const struct cloud_device *find_planned(const struct cloud *cloud, uint16_t id)
{
    const struct cloud_device *drive = cloud_find_device(cloud, id);

    return drive && drive->node == cloud->plan->node_id && !drive->left ? drive : NULL;
}

static bool is_serving(const struct cloud *cloud, uint16_t id)
{
    return cloud->directory.device_up(cloud->directory.ctx, id);
}

static struct own_drive *find_own(const struct drive_monitor *monitor, uint16_t id)
{
    struct own_drive *own = monitor->drives;

    while (own && own->id != id)
        own = own->next;
    return own;
}

/* --- The control store. --- */

/* A report goes on from the stored one, so nothing is counted before that has been read. */
WAITS static int load_report(struct drive_monitor *monitor, uint16_t id)
{
    struct own_drive *own = calloc(1, sizeof *own);
    char key[KEY_MAX];

    if (!own)
        return -ENOMEM;
    int rc = json_record_get(monitor->cloud->control, make_key(id, key), &own->stored, NULL);
    if (rc == 0)
        rc = drive_report_unpack(own->stored, &own->report);
    if (rc) {
        json_decref(own->stored);
        free(own);
        return rc;
    }
    own->id = id;
    own->next = monitor->drives;
    monitor->drives = own;
    return 0;
}

WAITS static int store_report(struct drive_monitor *monitor, struct own_drive *own)
{
    struct cloud *cloud = monitor->cloud;
    json_t *packed = drive_report_pack(&own->report);
    bool needless = !own->stored && own->report.disk_count == 0 && own->report.errors.last_s == 0;
    char key[KEY_MAX];
    int rc = 0;

    if (!packed)
        return -ENOMEM;
    own->changed = false;
    drive_reports_put(cloud, own->id, packed);
    if (!needless && !json_equal(packed, own->stored)) {
        monitor->storing = true;
        rc = json_record_put(cloud->control, make_key(own->id, key), packed, NULL);
        monitor->storing = false;
        json_decref(own->stored);
        /* After a failure, what the store has is not known. */
        own->stored = rc ? json_object() : json_incref(packed);
    }
    own->changed |= rc != 0;
    own->store_at = rc && rc != -ECANCELED ? cloud_deadline(cloud, RETRY_MS) : 0;
    json_decref(packed);
    return rc;
}

/* --- Disks. --- */

struct search {
    char path[ENV_PATH_MAX];
    struct physical_disks disks;
    bool attached[PHYSICAL_DISKS_MAX];
};

static void search_by_path(void *arg)
{
    struct search *search = arg;

    physical_disks_of_path(SYSFS, search->path, &search->disks);
}

static void search_by_id(void *arg)
{
    struct search *search = arg;

    for (uint32_t i = 0; i < search->disks.count; i++)
        search->attached[i] = physical_disk_find(SYSFS, search->disks.disk[i].id, &search->disks.disk[i]);
}

static bool is_used_by_serving_drive(const struct drive_monitor *monitor, const char *device)
{
    for (const struct own_drive *own = monitor->drives; own; own = own->next)
        for (uint32_t i = 0; own->serving && i < own->report.disk_count; i++)
            if (!own->report.disks[i].absent && strcmp(own->report.disks[i].is.device, device) == 0)
                return true;
    return false;
}

/* The path of a drive that is out of service may be a bare mount point, or have another drive. So its disks are looked
 * for by their IDs. */
WAITS static int locate_idle_disks(struct cloud *cloud, struct drive_report *report, struct search *search)
{
    search->disks.count = report->disk_count;
    for (uint32_t i = 0; i < report->disk_count; i++)
        search->disks.disk[i] = report->disks[i].is;
    int rc = env_work(cloud->env, WORK_IO, search_by_id, search);
    for (uint32_t i = 0; rc == 0 && i < report->disk_count; i++) {
        const char *device = search->disks.disk[i].device;
        /* The bays of a USB enclosure may share one ID. */
        bool is_sibling = strcmp(device, report->disks[i].is.device) != 0 &&
                          is_used_by_serving_drive(cloud->services->drive_monitor, device);

        report->disks[i].absent = !search->attached[i] || is_sibling;
        if (is_sibling)
            continue;
        report->disks[i].is.ata = search->disks.disk[i].ata;
        report->disks[i].is.host = search->disks.disk[i].host;
        memcpy(report->disks[i].is.device, search->disks.disk[i].device, DISK_TEXT_MAX);
    }
    return rc;
}

WAITS static int locate_serving_disks(struct cloud *cloud, struct own_drive *own, struct search *search)
{
    const struct cloud_device *drive = find_planned(cloud, own->id);

    if (!drive)
        return -ENOENT;
    snprintf(search->path, sizeof search->path, "%s", drive->path);
    int rc = env_work(cloud->env, WORK_IO, search_by_path, search);
    if (rc)
        return rc;
    /* A drive that was just unmounted or pulled serves for another second, and its path leads elsewhere. */
    uint64_t cluster;
    uint16_t id;
    if (search->disks.count == 0 || device_identify(cloud->env, search->path, &cluster, &id) != 0 ||
        id != own->id)
        return locate_idle_disks(cloud, &own->report, search);
    return drive_report_set_disks(&own->report, &search->disks);
}

struct locating {
    struct drive_monitor *monitor;
    struct own_drive *own;
    struct search search;
};

/* A task for each drive, since it hangs if the drive does. */
WAITS static void locate_disks(void *arg)
{
    struct locating *l = arg;
    struct cloud *cloud = l->monitor->cloud;
    struct own_drive *own = l->own;
    int rc = own->serving ? locate_serving_disks(cloud, own, &l->search)
                          : locate_idle_disks(cloud, &own->report, &l->search);
    int64_t next_smart = cloud_deadline(cloud, l->monitor->smart_every_s * 1000);

    /* The disks of a drive that is out of service are about to be pulled. */
    own->locate_at = rc || !own->serving ? cloud_deadline(cloud, RETRY_MS) : next_smart;
    own->changed = true;
    if (rc == 0 && (own->serving || env_now(cloud->env) >= own->smart_at)) {
        own->smart_due = true;
        own->smart_at = next_smart;
    }
    own->locating = false;
    free(l);
}

static void start_locating(struct drive_monitor *monitor, struct own_drive *own, bool serving)
{
    struct locating *l = calloc(1, sizeof *l);

    if (!l)
        return;
    l->monitor = monitor;
    l->own = own;
    if (env_spawn(monitor->cloud->env, "drive.locate", locate_disks, l) != 0) {
        free(l);
        return;
    }
    own->serving = serving;
    own->locating = true;
}

/* --- Errors. --- */

static void count_errors(struct cloud *cloud, struct own_drive *own, const struct cloud_device *drive)
{
    const struct drive_errors *errors = &own->report.errors;
    bool were_many = drive_errors_are_many(errors);
    uint64_t added[DEVICE_ERROR_KINDS];

    for (int kind = 0; kind < DEVICE_ERROR_KINDS; kind++)
        added[kind] = device_errors_take(own->id, kind);
    own->changed |= drive_report_count(&own->report, added, is_serving(cloud, own->id),
                                       env_wall_certain(cloud->env) / NS_PER_S);
    if (!were_many && drive_errors_are_many(errors))
        log_error(
            "device.rotting", "device=%u path=\"%s\" chunks=%llu do=\"replace this drive\"", own->id,
            drive->path,
            (unsigned long long)(errors->count[DEVICE_ERROR_CHECKSUM] + errors->count[DEVICE_ERROR_IO]));
}

WAITS static int update_reports(void *arg)
{
    struct drive_monitor *monitor = arg;
    struct cloud *cloud = monitor->cloud;
    int rc = 0;

    if (!monitor->following) {
        monitor->following = drive_reports_follow(cloud) == 0;
        if (!monitor->following)
            return 0;
    }
    if (!cloud->plan->storage)
        return PERIODIC_END;
    for (uint32_t i = 0; rc == 0 && !cloud->stopping && i < cloud->plan->device_count; i++) {
        const struct cloud_device *drive = &cloud->plan->devices[i];

        if (drive->node == cloud->plan->node_id && !drive->left && !find_own(monitor, drive->id))
            rc = load_report(monitor, drive->id);
    }
    for (struct own_drive *own = monitor->drives; own; own = own->next) {
        const struct cloud_device *drive = find_planned(cloud, own->id);
        bool serving = is_serving(cloud, own->id);

        if (!drive)
            continue;
        if (!own->locating && !cloud->stopping &&
            (serving != own->serving || env_now(cloud->env) >= own->locate_at))
            start_locating(monitor, own, serving);
        count_errors(cloud, own, drive);
        if (rc == 0 && own->changed && !monitor->storing && env_now(cloud->env) >= own->store_at)
            rc = store_report(monitor, own);
    }
    return rc;
}

/* --- SMART. --- */

/* Gives a reading to every drive on the disk, since several may share one. */
static void share_reading(struct drive_monitor *monitor, const struct physical_disk *of,
                          const struct smart_reading *reading)
{
    for (struct own_drive *own = monitor->drives; own; own = own->next) {
        for (uint32_t i = 0; i < own->report.disk_count; i++) {
            struct reported_disk *disk = &own->report.disks[i];

            if (disk->absent || strcmp(disk->is.device, of->device) != 0 || strcmp(disk->is.id, of->id) != 0)
                continue;
            drive_report_take_smart(disk, reading);
            monitor->members_due |= disk->raid != RAID_NONE;
            if (disk->silent_runs >= DISK_SILENT_RUNS_WARN)
                attention_raise(ATTENTION_SMART, disk->is.device, disk->is.serial);
            else
                attention_clear(ATTENTION_SMART, disk->is.device);
            own->changed = true;
            if (own->report.disk_count == 1)
                own->smart_due = false;
        }
    }
}

WAITS static int read_smart(struct drive_monitor *monitor, struct physical_disk disk)
{
    struct smart_reading reading = {.status.known = false};
    struct smart_address address = {0};

    memcpy(address.device, disk.device, sizeof address.device);
    /* The type is given where it is known, since detecting it can wake the disk. */
    snprintf(address.type, sizeof address.type, "%s", disk.ata ? "sat" : "auto");
    int rc = smartctl_read(&monitor->smartctl, &address, &reading);
    if (rc && rc != -ENOENT && rc != -ECANCELED)
        log_warn("device.smart_unread", "disk=\"%s\" code=%s", disk.device, error_name(rc));
    reading.unreachable |= rc == -ETIMEDOUT || rc == -EBUSY;
    share_reading(monitor, &disk, &reading);
    return rc;
}

/* Drives share controllers, so one survey serves all. */
WAITS static int read_members(struct drive_monitor *monitor)
{
    struct raid_survey *survey = raid_survey_new();
    int rc = survey ? 0 : -ENOMEM;

    for (struct own_drive *own = monitor->drives; rc == 0 && own; own = own->next)
        if (find_planned(monitor->cloud, own->id))
            raid_survey_add_drive(survey, &own->report);
    if (rc == 0)
        rc = raid_survey_run(survey, &monitor->smartctl);
    for (struct own_drive *own = monitor->drives; rc == 0 && own; own = own->next) {
        rc = raid_survey_update_drive(survey, &own->report);
        own->changed = true;
    }
    raid_survey_free(survey);
    monitor->members_due = rc != 0;
    return rc;
}

WAITS static int read_due_disks(void *arg)
{
    struct drive_monitor *monitor = arg;

    for (struct own_drive *own = monitor->drives; own; own = own->next) {
        if (!own->smart_due)
            continue;
        own->smart_due = false;
        for (uint32_t i = 0; i < own->report.disk_count; i++)
            if (!own->report.disks[i].absent && read_smart(monitor, own->report.disks[i].is) == -ECANCELED)
                return -ECANCELED;
    }
    return monitor->members_due ? read_members(monitor) : 0;
}

/* --- The monitor. --- */

int drive_monitor_clear_errors(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                               struct error *err)
{
    struct drive_monitor *monitor = cloud->services->drive_monitor;
    json_int_t id = json_number_of(request, "device");
    const struct cloud_device *drive = id < RING_NONE ? cloud_find_device(cloud, (uint16_t)id) : NULL;

    (void)ret_answer;
    if (!drive || drive->left)
        return error_set(err, -ENOENT, "there is no drive %lld", id);
    if (drive->node != cloud->plan->node_id)
        return error_set(err, -E_CONFLICT, "drive %u belongs to node %u; run the command there", drive->id,
                         drive->node);
    struct own_drive *own = monitor ? find_own(monitor, drive->id) : NULL;
    if (!own)
        return error_set(err, -E_UNAVAILABLE, "the errors of drive %lld have not been read yet; try again",
                         id);
    count_errors(cloud, own, drive);
    drive_report_clear_errors(&own->report);
    own->changed = true;
    while (monitor->storing)
        if (task_sleep(10 * NS_PER_MS) != 0)
            return error_set(err, -ECANCELED, "the node is stopping");
    int rc = store_report(monitor, own);
    if (rc)
        return cloud_store_error(err, rc);
    log_info("device.errors_cleared", "device=%u", own->id);
    return 0;
}

int drive_monitor_start(struct cloud *cloud)
{
    struct drive_monitor *monitor = cloud_alloc(cloud, sizeof *monitor);

    if (!monitor)
        return -ENOMEM;
    monitor->cloud = cloud;
    monitor->smart_every_s = timer_override_s("smart", SMART_EVERY_S);
    monitor->smartctl.env = cloud->env;
    monitor->smartctl.timeout_s =
        monitor->smart_every_s < SMART_TIMEOUT_S ? monitor->smart_every_s + 2 : SMART_TIMEOUT_S;
    cloud->services->drive_monitor = monitor;
    int rc = cloud_job(cloud, &monitor->count_job, "drive.reports", update_reports, monitor, COUNT_EVERY_MS,
                       RUN_AT_ONCE);
    if (rc || !cloud->plan->storage)
        return rc;
    return cloud_job(cloud, &monitor->smart_job, "drive.smart", read_due_disks, monitor, COUNT_EVERY_MS, 0);
}

void drive_monitor_stop(struct cloud *cloud)
{
    struct drive_monitor *monitor = cloud->services->drive_monitor;

    if (!monitor)
        return;
    periodic_stop(&monitor->smart_job);
    periodic_stop(&monitor->count_job);
    if (monitor->following)
        update_reports(monitor); /* For the errors of the last second. */
}

void drive_monitor_done(struct cloud *cloud)
{
    struct drive_monitor *monitor = cloud->services ? cloud->services->drive_monitor : NULL;

    while (monitor && monitor->drives) {
        struct own_drive *own = monitor->drives;

        monitor->drives = own->next;
        drive_report_done(&own->report);
        json_decref(own->stored);
        free(own);
    }
    drive_reports_done(cloud);
}
