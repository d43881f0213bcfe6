/* admin/health/drive_report.c - see drive_report.h. */
#include "admin/health/drive_report.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "base/json.h"

enum { DAY_S = 24 * 3600 };

static const char *const error_names[DEVICE_ERROR_KINDS] = {[DEVICE_ERROR_CHECKSUM] = "checksum_errors",
                                                            [DEVICE_ERROR_IO] = "io_errors",
                                                            [DEVICE_ERROR_FATAL] = "fatal_errors"};

void drive_report_done(struct drive_report *report)
{
    free(report->disks);
    free(report->members);
    *report = (struct drive_report){0};
}

/* --- The stored form. --- */

static json_t *pack_disk(const struct reported_disk *disk)
{
    const struct smart_status *smart = &disk->smart;

    return json_pack("{s:s, s:s, s:s, s:s, s:b, s:b, s:s, s:b, s:I, s:I, s:I, s:I, s:I}", "device",
                     disk->is.device, "model", disk->is.model, "serial", disk->is.serial, "id", disk->is.id,
                     "absent", disk->absent, "smart", smart->known, "failing", smart->failing, "hot",
                     smart->hot, "wear_percent", (json_int_t)smart->wear_percent, "unreadable",
                     (json_int_t)smart->unreadable, "reallocated", (json_int_t)smart->reallocated,
                     "unreadable_cleared", (json_int_t)disk->unreadable_cleared, "reallocated_cleared",
                     (json_int_t)disk->reallocated_cleared);
}

static int set_if_true(json_t *json, const char *name, bool value)
{
    return value ? json_object_set_new(json, name, json_true()) : 0;
}

static json_t *pack_disks(const struct reported_disk *disks, uint32_t count)
{
    json_t *json = json_array();

    for (uint32_t i = 0; i < count; i++) {
        if (json_array_append_new(json, pack_disk(&disks[i])) != 0 ||
            set_if_true(json_array_get(json, i), "raid", disks[i].raid != RAID_NONE) != 0) {
            json_decref(json);
            return NULL;
        }
    }
    return json;
}

json_t *drive_report_pack(const struct drive_report *report)
{
    json_t *json =
        json_pack("{s:o, s:I, s:b}", "disks", pack_disks(report->disks, report->disk_count), "last_error",
                  (json_int_t)report->errors.last_s, "returned", report->errors.returned);
    int rc = json ? 0 : -1;

    if (rc == 0 && report->member_count)
        rc = json_object_set_new(json, "members", pack_disks(report->members, report->member_count));
    if (rc == 0)
        rc = set_if_true(json, "unwatched", report->unwatched);
    if (rc == 0)
        rc = set_if_true(json, "unwatched_cleared", report->unwatched_cleared);
    for (int kind = 0; rc == 0 && kind < DEVICE_ERROR_KINDS; kind++)
        rc = json_object_set_new(json, error_names[kind],
                                 json_integer((json_int_t)report->errors.count[kind]));
    if (rc == 0)
        return json;
    json_decref(json);
    return NULL;
}

static void unpack_text(char to[DISK_TEXT_MAX], const json_t *json, const char *name)
{
    physical_disk_copy_text(to, json_text_of(json, name), strlen(json_text_of(json, name)));
}

static void unpack_disk(const json_t *json, struct reported_disk *disk)
{
    unpack_text(disk->is.device, json, "device");
    unpack_text(disk->is.model, json, "model");
    unpack_text(disk->is.serial, json, "serial");
    unpack_text(disk->is.id, json, "id");
    unpack_text(disk->smart.failing, json, "failing");
    disk->absent = json_is_true(json_object_get(json, "absent"));
    disk->raid = json_is_true(json_object_get(json, "raid")) ? RAID_OTHER : RAID_NONE;
    disk->smart.known = json_is_true(json_object_get(json, "smart"));
    disk->smart.hot = json_is_true(json_object_get(json, "hot"));
    disk->smart.wear_percent = (uint32_t)json_number_of(json, "wear_percent");
    disk->smart.unreadable = (uint32_t)json_number_of(json, "unreadable");
    disk->smart.reallocated = (uint32_t)json_number_of(json, "reallocated");
    disk->unreadable_cleared = (uint32_t)json_number_of(json, "unreadable_cleared");
    disk->reallocated_cleared = (uint32_t)json_number_of(json, "reallocated_cleared");
}

/* NULL: no memory. */
static struct reported_disk *unpack_disks(const json_t *json, uint32_t most, uint32_t *ret_count)
{
    uint32_t count = json_array_size(json) < most ? (uint32_t)json_array_size(json) : most;
    struct reported_disk *disks = calloc(count + 1, sizeof *disks);

    for (uint32_t i = 0; disks && i < count; i++)
        unpack_disk(json_array_get(json, i), &disks[i]);
    *ret_count = count;
    return disks;
}

int drive_report_unpack(const json_t *json, struct drive_report *ret)
{
    struct drive_report report = {.unwatched = json_is_true(json_object_get(json, "unwatched")),
                                  .unwatched_cleared =
                                      json_is_true(json_object_get(json, "unwatched_cleared"))};

    report.disks = unpack_disks(json_object_get(json, "disks"), PHYSICAL_DISKS_MAX, &report.disk_count);
    report.members = unpack_disks(json_object_get(json, "members"), RAID_MEMBERS_MAX, &report.member_count);
    if (!report.disks || !report.members) {
        drive_report_done(&report);
        return -ENOMEM;
    }
    for (int kind = 0; kind < DEVICE_ERROR_KINDS; kind++)
        report.errors.count[kind] = (uint64_t)json_number_of(json, error_names[kind]);
    report.errors.last_s = json_number_of(json, "last_error");
    report.errors.returned = json_is_true(json_object_get(json, "returned"));
    *ret = report;
    return 0;
}

/* --- Changes. --- */

/* The earlier entry of a disk. One without an ID is recognised by its name, or by being the drive's only disk. */
static const struct reported_disk *find_earlier(const struct drive_report *report,
                                                const struct physical_disks *found,
                                                const struct physical_disk *disk)
{
    const struct reported_disk *best = NULL;
    bool alone = report->disk_count == 1 && found->count == 1;

    for (const struct reported_disk *old = report->disks; old < report->disks + report->disk_count; old++) {
        if (strcmp(old->is.id, disk->id) != 0)
            continue;
        if (strcmp(old->is.device, disk->device) == 0)
            return old;
        if (disk->id[0] || alone)
            best = old;
    }
    return best;
}

static void prefer_text(char to[DISK_TEXT_MAX], const char from[DISK_TEXT_MAX])
{
    if (from[0])
        memcpy(to, from, DISK_TEXT_MAX);
}

int drive_report_set_disks(struct drive_report *report, const struct physical_disks *found)
{
    struct reported_disk *disks = calloc(found->count + 1, sizeof *disks);
    bool all_new = report->disk_count > 0 && report->disks[0].is.id[0] && found->count > 0;

    if (!disks)
        return -ENOMEM;
    for (uint32_t i = 0; i < found->count; i++) {
        const struct reported_disk *old = find_earlier(report, found, &found->disk[i]);

        all_new = all_new && !old && found->disk[i].id[0];
        if (old)
            disks[i] = *old;
        disks[i].is = found->disk[i];
        disks[i].absent = false;
        if (old) {
            prefer_text(disks[i].is.model, old->is.model);
            prefer_text(disks[i].is.serial, old->is.serial);
        }
    }
    if (all_new) { /* The drive was copied to other disks, as by pvmove. */
        report->errors = (struct drive_errors){0};
        report->member_count = 0;
        report->unwatched = report->unwatched_cleared = false;
    }
    free(report->disks);
    report->disks = disks;
    report->disk_count = found->count;
    return 0;
}

/* A hypervisor may show its virtual disks behind an emulated MegaRAID, which has no members. */
static bool is_emulated(const char *model)
{
    return slice_starts(slice_str(model), SLICE("QEMU "));
}

/* A disk that a RAID controller passes through has counts of its own. Silence changes nothing. */
static enum raid_kind judge_raid(const struct reported_disk *disk, const struct smart_reading *reading)
{
    bool is_bare = reading->model[0] && !reading->asleep && !disk->is.ata && !disk->smart.known;

    if (reading->has_counts || is_emulated(reading->model))
        return RAID_NONE;
    if (reading->raid == RAID_NONE && disk->raid == RAID_NONE && !is_bare)
        return RAID_NONE;
    if (disk->is.host.raid != RAID_NONE)
        return disk->is.host.raid;
    return reading->raid != RAID_NONE ? reading->raid : disk->raid;
}

static bool has_failed_test(const struct smart_status *status)
{
    return strcmp(status->failing, SMART_LAST_TEST_FAILED) == 0 ||
           strcmp(status->failing, SMART_EARLIER_TEST_FAILED) == 0;
}

void drive_report_take_smart(struct reported_disk *disk, const struct smart_reading *reading)
{
    disk->raid = judge_raid(disk, reading);
    prefer_text(disk->is.model, reading->model);
    prefer_text(disk->is.serial, reading->serial);
    disk->silent_runs = reading->unreachable && disk->smart.known ? disk->silent_runs + 1 : 0;
    if (!reading->status.known)
        return;
    /* A logical disk has no counts, and passes again once its array is rebuilt. */
    if (!reading->has_counts && disk->smart.known &&
        disk->raid == RAID_NONE) { /* A dying disk may answer only in part. */
        prefer_text(disk->smart.failing, reading->status.failing);
        return;
    }
    /* Daily short tests push a failure out of the disk's log in three weeks. */
    bool is_test_forgotten = reading->tests_overflow && has_failed_test(&disk->smart);
    disk->smart = reading->status;
    if (is_test_forgotten && !disk->smart.failing[0])
        memcpy(disk->smart.failing, SMART_EARLIER_TEST_FAILED, sizeof SMART_EARLIER_TEST_FAILED);
    /* A pending sector stops counting once it is written again. */
    if (disk->unreadable_cleared > disk->smart.unreadable)
        disk->unreadable_cleared = disk->smart.unreadable;
    if (disk->reallocated_cleared > disk->smart.reallocated)
        disk->reallocated_cleared = disk->smart.reallocated;
}

/* Moves the earlier entry of a member out of the report. A member that does not answer is known by its address. */
static bool take_earlier_member(struct drive_report *report, const struct member_reading *now,
                                struct reported_disk *ret)
{
    const char *serial = now->reading.serial;

    for (struct reported_disk *old = report->members; old < report->members + report->member_count; old++) {
        if (serial[0] && old->is.serial[0] ? strcmp(old->is.serial, serial) != 0
                                           : strcmp(old->is.device, now->device) != 0)
            continue;
        *ret = *old;
        *old = report->members[--report->member_count];
        return true;
    }
    return false;
}

int drive_report_take_members(struct drive_report *report, const struct member_reading *const *readings,
                              uint32_t count, bool complete)
{
    struct reported_disk *members = calloc(count + report->member_count + 1, sizeof *members);
    uint32_t new_disks = 0, end = count;
    bool unwatched = !complete;

    assert(count <= RAID_MEMBERS_MAX);
    if (!members)
        return -ENOMEM;
    /* Addresses shift when a disk is pulled, so the members with a serial number go first. */
    for (uint32_t step = 0; step < 2 * count; step++) {
        uint32_t i = step < count ? step : step - count;
        const struct member_reading *now = readings[i];
        struct reported_disk *member = &members[i];

        if ((now->reading.serial[0] != '\0') != (step < count))
            continue;
        bool is_new = !take_earlier_member(report, now, member) || !member->is.serial[0];
        new_disks += is_new && now->reading.serial[0];
        member->absent = false;
        memcpy(member->is.device, now->device, DISK_TEXT_MAX);
        drive_report_take_smart(member, &now->reading);
        member->raid = RAID_NONE;
        unwatched |=
            member->smart.known ? member->silent_runs >= DISK_SILENT_RUNS_WARN : !now->reading.asleep;
    }
    for (uint32_t i = 0; i < report->member_count && end < RAID_MEMBERS_MAX; i++) {
        if (complete && !report->members[i].is.serial[0])
            continue;
        if (complete && new_disks > 0) {
            new_disks--;
            continue;
        }
        members[end] = report->members[i];
        members[end++].absent |= complete;
    }
    free(report->members);
    report->members = members;
    report->member_count = end;
    report->unwatched = unwatched;
    report->unwatched_cleared &= unwatched;
    return 0;
}

bool drive_report_count(struct drive_report *report, const uint64_t added[DEVICE_ERROR_KINDS], bool serving,
                        int64_t now_s)
{
    struct drive_errors *errors = &report->errors;
    bool changed = false;

    if (errors->last_s && errors->last_s <= now_s - (int64_t)DRIVE_ERRORS_KEPT_DAYS * DAY_S) {
        *errors = (struct drive_errors){0};
        changed = true;
    }
    if (serving && errors->count[DEVICE_ERROR_FATAL] && !errors->returned)
        changed = errors->returned = true;
    for (int kind = 0; kind < DEVICE_ERROR_KINDS; kind++) {
        if (added[kind] == 0)
            continue;
        errors->count[kind] += added[kind];
        errors->last_s = now_s;
        changed = true;
    }
    return changed;
}

static void clear_sectors(struct reported_disk *disk)
{
    disk->unreadable_cleared = disk->smart.unreadable;
    disk->reallocated_cleared = disk->smart.reallocated;
}

void drive_report_clear_errors(struct drive_report *report)
{
    report->errors = (struct drive_errors){0};
    report->unwatched_cleared = report->unwatched;
    for (uint32_t i = 0; i < report->disk_count; i++)
        clear_sectors(&report->disks[i]);
    for (uint32_t i = report->member_count; i-- > 0;) {
        clear_sectors(&report->members[i]);
        if (report->members[i].absent)
            report->members[i] = report->members[--report->member_count];
    }
}

const struct reported_disk *drive_report_logical_disk(const struct drive_report *report)
{
    for (uint32_t i = 0; i < report->disk_count; i++)
        if (report->disks[i].raid != RAID_NONE && !report->disks[i].absent)
            return &report->disks[i];
    return NULL;
}

/* --- Thresholds. --- */

bool drive_errors_are_many(const struct drive_errors *errors)
{
    return errors->count[DEVICE_ERROR_CHECKSUM] + errors->count[DEVICE_ERROR_IO] >= DRIVE_ERRORS_WARN ||
           errors->count[DEVICE_ERROR_IO] >= DRIVE_IO_ERRORS_WARN;
}

bool disk_has_bad_sectors(const struct reported_disk *disk)
{
    return disk->smart.unreadable >= (uint64_t)disk->unreadable_cleared + DISK_UNREADABLE_WARN ||
           disk->smart.reallocated >= (uint64_t)disk->reallocated_cleared + DISK_REALLOCATED_WARN;
}
