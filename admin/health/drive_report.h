/* admin/health/drive_report.h - what a node has found out about one of its drives: its disks, their SMART data, and
 * its errors (docs/formats/drive-report.md). Nothing here does I/O. */
#ifndef ADMIN_HEALTH_DRIVE_REPORT_H
#define ADMIN_HEALTH_DRIVE_REPORT_H

#include <jansson.h>

#include "admin/health/smart.h"
#include "storage/device/device_errors.h"

enum {
    DRIVE_ERRORS_WARN = 16, /* Of both kinds together. */
    DRIVE_IO_ERRORS_WARN = 4,
    DRIVE_ERRORS_KEPT_DAYS = 60, /* After the last error: two scrubs. */
    DISK_UNREADABLE_WARN = 2,
    DISK_REALLOCATED_WARN = 50,
    DISK_WEAR_WARN_PERCENT = 90,
    DISK_SILENT_RUNS_WARN = 3,
    RAID_MEMBERS_MAX = 256, /* Behind the controllers of one node. */
};

struct reported_disk {
    struct physical_disk is; /* With smartctl's model and serial number, which are more complete. */
    bool absent;         /* The node does not see the disk, and its device name may be another disk's now. */
    enum raid_kind raid; /* It is a logical disk. The stored form does not tell the kinds apart. */
    struct smart_status smart;
    uint32_t unreadable_cleared, reallocated_cleared; /* The counts at the last `cluster clear-errors`. */
    uint32_t silent_runs; /* Of smartctl, in a row, since the disk last answered. Not stored. */
};

struct drive_errors {
    uint64_t count[DEVICE_ERROR_KINDS];
    int64_t last_s; /* Cluster time of the last error. */
    bool returned;  /* The drive has served again after a fatal error. */
};

/* Zeros are an empty report. */
struct drive_report {
    struct drive_errors errors;
    uint32_t disk_count;
    struct reported_disk *disks; /* On the heap, as the members are. */
    /* All disks on the controllers of the logical disks. Which of them hold this drive's data is not known. */
    uint32_t member_count;
    struct reported_disk *members;
    bool unwatched;         /* Some of those disks cannot be found or asked. */
    bool unwatched_cleared; /* The operator knows that. */
};

/* What a disk behind a RAID controller has answered. */
struct member_reading {
    char device[DISK_TEXT_MAX]; /* As smartctl takes it: "/dev/bus/0 -d megaraid,4". */
    struct smart_reading reading;
};

void drive_report_done(struct drive_report *report);
json_t *drive_report_pack(const struct drive_report *report);
/* Members that are missing count as zero. -ENOMEM. */
int drive_report_unpack(const json_t *json, struct drive_report *ret);

/* The drive serves from these disks. Those that the report had keep their history. -ENOMEM. */
int drive_report_set_disks(struct drive_report *report, const struct physical_disks *found);
void drive_report_take_smart(struct reported_disk *disk, const struct smart_reading *reading);
/* Takes a round of readings. 'complete': they are of all disks on the drive's controllers. A member that is missing
 * from a complete round stays as absent, until a new disk appears or the errors are cleared. -ENOMEM. */
int drive_report_take_members(struct drive_report *report, const struct member_reading *const *readings,
                              uint32_t count, bool complete);
/* Adds new errors, and forgets all errors once the last is DRIVE_ERRORS_KEPT_DAYS old. Returns whether anything changed. */
bool drive_report_count(struct drive_report *report, const uint64_t added[DEVICE_ERROR_KINDS], bool serving,
                        int64_t now_s);
void drive_report_clear_errors(struct drive_report *report);

/* The first one that is attached; NULL: there is none, so the members say nothing about the drive. */
const struct reported_disk *drive_report_logical_disk(const struct drive_report *report);
bool drive_errors_are_many(const struct drive_errors *errors);
bool disk_has_bad_sectors(const struct reported_disk *disk);
static inline bool disk_is_worn(const struct reported_disk *disk)
{
    return disk->smart.wear_percent >= DISK_WEAR_WARN_PERCENT;
}

#endif
