/* admin/health/drive_reports.c - see drive_reports.h. */
#include "admin/health/drive_reports.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "admin/machine_name.h"
#include "admin/node_ask.h"
#include "admin/services.h"
#include "base/json.h"

enum { DISKS_NAMED_MAX = 2, DISK_NAME_MAX = 3 * DISK_TEXT_MAX + 32, STORED_BYTES_MAX = 256 * 1024 };

struct drive_reports {
    struct drive_report by_id[UINT16_MAX + 1];
    uint32_t end; /* Behind the highest ID with a report. */
};

void drive_reports_put(struct cloud *cloud, uint16_t drive, const json_t *stored)
{
    struct drive_report report;

    assert(cloud_on_control_loop(cloud));
    if (!cloud->services->drive_reports)
        cloud->services->drive_reports = calloc(1, sizeof(struct drive_reports));
    struct drive_reports *all = cloud->services->drive_reports;
    if (!all || drive_report_unpack(stored, &report) != 0)
        return;
    drive_report_done(&all->by_id[drive]);
    all->by_id[drive] = report;
    if (drive >= all->end)
        all->end = drive + 1u;
}

const struct drive_report *drive_reports_get(const struct cloud *cloud, uint16_t drive)
{
    static const struct drive_report none;

    return cloud->services->drive_reports ? &cloud->services->drive_reports->by_id[drive] : &none;
}

static void take_record(struct cloud *cloud, const struct control_entry *entry, bool deleted)
{
    json_t *stored = NULL;
    uint64_t id;

    if (!slice_u64(slice_from(entry->key, strlen(DRIVE_REPORT_PREFIX)), &id) || id > UINT16_MAX)
        return;
    if (deleted || json_parse(entry->value, STORED_BYTES_MAX, &stored, &(struct error){0}) == 0)
        drive_reports_put(cloud, (uint16_t)id, stored);
    json_decref(stored);
}

int drive_reports_follow(struct cloud *cloud)
{
    return cloud_follow(
        (struct following){.cloud = cloud, .prefix = DRIVE_REPORT_PREFIX, .take = take_record});
}

void drive_reports_done(struct cloud *cloud)
{
    struct drive_reports *all = cloud->services ? cloud->services->drive_reports : NULL;

    if (!all)
        return;
    for (uint32_t id = 0; id < all->end; id++)
        drive_report_done(&all->by_id[id]);
    free(all);
    cloud->services->drive_reports = NULL;
}

/* --- Names. --- */

/* Does the device name still lead to this disk? A machine that is away may come back with other names. */
static bool is_attached(const struct cloud *cloud, const struct cloud_device *drive,
                        const struct reported_disk *disk)
{
    return !disk->absent && node_answers(cloud, drive->node);
}

static const char *name_disk(const struct cloud *cloud, const struct cloud_device *drive,
                             const struct reported_disk *disk, char name[DISK_NAME_MAX])
{
    snprintf(name, DISK_NAME_MAX, "%s%s%s%s%s%s", is_attached(cloud, drive, disk) ? "" : "last seen as ",
             disk->is.device, disk->is.model[0] ? ", " : "", disk->is.model,
             disk->is.serial[0] ? ", serial " : "", disk->is.serial);
    return name;
}

const char *drive_name(struct cloud *cloud, const struct cloud_device *drive,
                       const struct reported_disk *disk, char name[DRIVE_NAME_MAX])
{
    const struct drive_report *report = drive_reports_get(cloud, drive->id);
    const struct reported_disk *disks = disk ? disk : report->disks;
    const char *machine = machine_name(cloud, drive->node);
    uint32_t count = disk ? 1 : report->disk_count;
    char first[DISK_NAME_MAX], second[DISK_NAME_MAX], more[32] = "";

    if (count > DISKS_NAMED_MAX)
        snprintf(more, sizeof more, "; %u more disk%s", count - DISKS_NAMED_MAX,
                 count == DISKS_NAMED_MAX + 1 ? "" : "s");
    int size =
        snprintf(name, DRIVE_NAME_MAX, "drive %u (%.200s on node %u%s%.64s%s%s%s%s%s)", drive->id,
                 drive->path, drive->node, machine ? ", machine " : "", machine ? machine : "",
                 count ? ": " : "", count ? name_disk(cloud, drive, &disks[0], first) : "",
                 count > 1 ? "; " : "", count > 1 ? name_disk(cloud, drive, &disks[1], second) : "", more);
    if (size >= DRIVE_NAME_MAX)
        name[DRIVE_NAME_MAX - 2] = ')';
    return name;
}

void raid_member_name(struct cloud *cloud, const struct cloud_device *drive,
                      const struct reported_disk *member, char name[DRIVE_NAME_MAX])
{
    const char *machine = machine_name(cloud, drive->node);
    char disk[DISK_NAME_MAX];

    snprintf(name, DRIVE_NAME_MAX,
             "a disk (%s) on the RAID controller of drive %u (%.200s on node %u%s%.64s)",
             name_disk(cloud, drive, member, disk), drive->id, drive->path, drive->node,
             machine ? ", machine " : "", machine ? machine : "");
}

/* --- Status and metrics. --- */

static const char *smart_word(const struct reported_disk *disk)
{
    /* A logical disk passes whatever its members say. */
    if (!disk->smart.known || (disk->raid != RAID_NONE && !disk->smart.failing[0]))
        return "unknown";
    if (disk->smart.failing[0])
        return "failing";
    if (disk_has_bad_sectors(disk))
        return "bad sectors";
    if (disk_is_worn(disk))
        return "worn";
    return disk->smart.hot ? "hot" : "ok";
}

void drive_reports_describe(struct cloud *cloud, const struct cloud_device *drive, json_t *entry)
{
    const struct drive_report *report = drive_reports_get(cloud, drive->id);
    const uint64_t *errors = report->errors.count;
    json_t *disks = json_array();

    for (uint32_t i = 0; i < report->disk_count; i++) {
        const struct reported_disk *disk = &report->disks[i];

        json_array_append_new(disks, json_pack("{s:s, s:s, s:s, s:b, s:s}", "device", disk->is.device,
                                               "model", disk->is.model, "serial", disk->is.serial, "attached",
                                               is_attached(cloud, drive, disk), "smart", smart_word(disk)));
    }
    json_object_set_new(entry, "machine", json_string(machine_name(cloud, drive->node)));
    json_object_set_new(entry, "disks", disks);
    json_object_set_new(entry, "checksum_errors", json_integer((json_int_t)errors[DEVICE_ERROR_CHECKSUM]));
    json_object_set_new(entry, "io_errors", json_integer((json_int_t)errors[DEVICE_ERROR_IO]));
}

enum metric {
    CHECKSUM_ERRORS,
    IO_ERRORS,
    DISK_INFO,
    DISK_FAILING,
    DISK_WEAR,
    DISK_UNREADABLE,
    DISK_REALLOCATED,
    METRICS
};

static const char *const metrics[METRICS][2] = {
    [CHECKSUM_ERRORS] = {"ringstack_device_checksum_errors", "Recent checksum errors of the drive."},
    [IO_ERRORS] = {"ringstack_device_io_errors", "Recent I/O errors of the drive."},
    [DISK_INFO] = {"ringstack_device_disk_info", "Always 1; the labels name a disk behind the drive."},
    [DISK_FAILING] = {"ringstack_device_smart_failing", "1 if the disk says that it is failing."},
    [DISK_WEAR] = {"ringstack_device_smart_wear_percent", "Used part of an SSD's rated endurance."},
    [DISK_UNREADABLE] = {"ringstack_device_smart_unreadable",
                         "Unreadable sectors or uncorrected errors of the disk."},
    [DISK_REALLOCATED] = {"ringstack_device_smart_reallocated", "Reallocated sectors of the disk."},
};

void metric_add_label(struct text *text, const char *name, const char *value)
{
    text_add(text, slice_str(name));
    text_lit(text, "=\"");
    for (; *value; value++) {
        if (*value == '\n' || *value == '"' || *value == '\\')
            text_lit(text, "\\");
        text_add(text, slice_of(*value == '\n' ? "n" : value, 1));
    }
    text_lit(text, "\"");
}

static void add_sample(struct text *text, enum metric metric, const struct cloud_device *drive,
                       const struct reported_disk *disk, uint64_t value)
{
    char part[128];

    snprintf(part, sizeof part, "%s{device=\"%u\",node=\"%u\",zone=\"%u\"", metrics[metric][0], drive->id,
             drive->node, drive->zone);
    text_add(text, slice_str(part));
    if (disk) {
        metric_add_label(text, ",disk", disk->is.device);
        metric_add_label(text, ",model", disk->is.model);
        metric_add_label(text, ",serial", disk->is.serial);
    }
    snprintf(part, sizeof part, "} %" PRIu64 "\n", value);
    text_add(text, slice_str(part));
}

static void add_samples(struct text *text, enum metric metric, const struct cloud_device *drive,
                        const struct drive_report *report)
{
    if (metric < DISK_INFO) {
        add_sample(text, metric, drive, NULL,
                   report->errors.count[metric == IO_ERRORS ? DEVICE_ERROR_IO : DEVICE_ERROR_CHECKSUM]);
        return;
    }
    for (uint32_t i = 0; i < report->disk_count; i++) {
        const struct smart_status *smart = &report->disks[i].smart;
        const uint64_t values[METRICS] = {[DISK_INFO] = 1,
                                          [DISK_FAILING] = smart->failing[0] != '\0',
                                          [DISK_WEAR] = smart->wear_percent,
                                          [DISK_UNREADABLE] = smart->unreadable,
                                          [DISK_REALLOCATED] = smart->reallocated};

        if (metric == DISK_INFO || smart->known)
            add_sample(text, metric, drive, &report->disks[i], values[metric]);
    }
}

void drive_reports_metrics(struct cloud *cloud, struct text *text)
{
    char head[256];

    for (enum metric metric = 0; metric < METRICS; metric++) {
        snprintf(head, sizeof head, "# HELP %s %s\n# TYPE %s gauge\n", metrics[metric][0], metrics[metric][1],
                 metrics[metric][0]);
        text_add(text, slice_str(head));
        for (uint32_t i = 0; i < cloud->plan->device_count; i++) {
            const struct cloud_device *drive = &cloud->plan->devices[i];

            if (!drive->left)
                add_samples(text, metric, drive, drive_reports_get(cloud, drive->id));
        }
    }
}
