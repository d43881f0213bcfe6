/* admin/health/health_disks.c - the checks of what is behind a drive: its errors, and what SMART says of its disks.
 *
 * They go by the stored reports, so they hold while the drive's machine restarts. */
#include <stdio.h>

#include "admin/health/drive_reports.h"
#include "admin/health/health_judging.h"
#include "admin/services.h"

enum { FIX_MAX = 512 };

#define IS_FAILING "%s is failing, according to SMART: %s"
#define IS_HOT "%s is outside its range of temperatures, according to SMART"
#define IS_WORN "%s has used %u%% of its rated endurance"
#define HAS_BAD_SECTORS "%s has bad sectors: SMART counts %u unreadable and %u reallocated"
#define COOL_IT "check the machine's fans, and the temperature of its room"

static const char *advise_replacing(const struct judging *j, const struct cloud_device *d, bool may_clear,
                                    char fix[FIX_MAX])
{
    char fail[64] = "", clear[128] = "";

    if (j->cloud->directory.device_up(j->cloud->directory.ctx, d->id))
        snprintf(fail, sizeof fail, "run 'ringstack cluster fail-drive %u', ", d->id);
    if (may_clear)
        snprintf(clear, sizeof clear,
                 "; to keep the disk, as after changing a cable, run 'ringstack cluster clear-errors %u'",
                 d->id);
    snprintf(fix, FIX_MAX,
             "replace the disk: on node %u, %smount an empty drive at its path, and run 'ringstack repair "
             "replace %u'%s",
             d->node, fail, d->id, clear);
    return fix;
}

/* A drive has one finding for each check, however many of its disks are concerned. */
static const struct reported_disk *find_disk(const struct drive_report *report,
                                             bool (*test)(const struct reported_disk *))
{
    for (uint32_t i = 0; i < report->disk_count; i++)
        if (test(&report->disks[i]))
            return &report->disks[i];
    return NULL;
}

static bool is_failing(const struct reported_disk *disk)
{
    return disk->smart.failing[0];
}

static bool is_hot(const struct reported_disk *disk)
{
    return disk->smart.hot;
}

static void check_errors(const struct judging *j, const struct cloud_device *d,
                         const struct drive_report *report)
{
    const struct reported_disk *disk = find_disk(report, disk_has_bad_sectors);
    unsigned long long checksum = report->errors.count[DEVICE_ERROR_CHECKSUM],
                       io = report->errors.count[DEVICE_ERROR_IO];
    char name[DRIVE_NAME_MAX], fix[FIX_MAX];

    /* Until a drive has returned from a fatal error, drive_down tells of that error. */
    if (drive_errors_are_many(&report->errors) || report->errors.returned)
        found(j, CHECK_DRIVE_ERRORS, HEALTH_WARN, subject_drive(d->id, d->node),
              advise_replacing(j, d, true, fix), "%s has had %llu checksum error%s and %llu I/O error%s%s",
              drive_name(j->cloud, d, NULL, name), checksum, checksum == 1 ? "" : "s", io, io == 1 ? "" : "s",
              report->errors.returned ? ", and has dropped out of service" : "");
    else if (disk && !is_failing(disk))
        found(j, CHECK_DRIVE_ERRORS, HEALTH_WARN, subject_drive(d->id, d->node),
              advise_replacing(j, d, true, fix), HAS_BAD_SECTORS, drive_name(j->cloud, d, disk, name),
              disk->smart.unreadable, disk->smart.reallocated);
}

static void check_smart(const struct judging *j, const struct cloud_device *d,
                        const struct drive_report *report)
{
    const struct reported_disk *failing = find_disk(report, is_failing),
                               *worn = find_disk(report, disk_is_worn);
    const struct reported_disk *hot = find_disk(report, is_hot);
    struct health_subject subject = subject_drive(d->id, d->node);
    char name[DRIVE_NAME_MAX], fix[FIX_MAX];

    if (failing)
        found(j, CHECK_DRIVE_FAILING, HEALTH_WARN, subject, advise_replacing(j, d, false, fix), IS_FAILING,
              drive_name(j->cloud, d, failing, name), failing->smart.failing);
    else if (hot)
        found(j, CHECK_DRIVE_FAILING, HEALTH_WARN, subject, COOL_IT, IS_HOT,
              drive_name(j->cloud, d, hot, name));
    if (worn && worn != failing)
        found(j, CHECK_DRIVE_WORN, HEALTH_WARN, subject, advise_replacing(j, d, false, fix), IS_WORN,
              drive_name(j->cloud, d, worn, name), worn->smart.wear_percent);
}

/* --- The disks behind RAID controllers. Which drives a member holds is not known, so no finding blames a drive. --- */

static bool is_same_member(const struct reported_disk *a, const struct reported_disk *b)
{
    return strcmp(a->is.serial, b->is.serial) == 0 &&
           (a->is.serial[0] || strcmp(a->is.device, b->is.device) == 0);
}

/* Every drive on a controller lists all its members, and the first drive speaks for the others. */
static bool is_listed_earlier(const struct judging *j, const struct cloud_device *d,
                              const struct reported_disk *member)
{
    for (const struct cloud_device *other = j->plan->devices; other < d; other++) {
        const struct drive_report *report = drive_reports_get(j->cloud, other->id);

        if (other->node != d->node || other->left || !drive_report_logical_disk(report))
            continue;
        for (uint32_t i = 0; i < report->member_count; i++)
            if (is_same_member(&report->members[i], member))
                return true;
    }
    return false;
}

static void check_member(const struct judging *j, const struct cloud_device *d,
                         const struct reported_disk *member)
{
    const struct smart_status *smart = &member->smart;
    char name[DRIVE_NAME_MAX], fix[FIX_MAX], clear[FIX_MAX + 128];

    if (!(member->absent || is_failing(member) || smart->hot || disk_has_bad_sectors(member) ||
          disk_is_worn(member)) ||
        is_listed_earlier(j, d, member))
        return;
    struct health_subject subject =
        subject_on(d->node, subject_named(KIND_DEVICE, "%u/%s", d->node,
                                          member->is.serial[0] ? member->is.serial : member->is.device));
    raid_member_name(j->cloud, d, member, name);
    snprintf(
        fix, sizeof fix,
        "look up the disk's array with the controller's tool on node %u; if the array has redundancy, swap "
        "the disk and let the controller rebuild; otherwise replace the drive on that array",
        d->node);
    snprintf(clear, sizeof clear, "%s; to go on as it is, run 'ringstack cluster clear-errors %u'", fix,
             d->id);
    if (member->absent) {
        found(j, CHECK_DRIVE_FAILING, HEALTH_WARN, subject, clear, "%s is gone, so its array may be degraded",
              name);
        return;
    }
    if (is_failing(member)) {
        found(j, CHECK_DRIVE_FAILING, HEALTH_WARN, subject, fix, IS_FAILING, name, smart->failing);
        return;
    }
    if (smart->hot)
        found(j, CHECK_DRIVE_FAILING, HEALTH_WARN, subject, COOL_IT, IS_HOT, name);
    if (disk_has_bad_sectors(member))
        found(j, CHECK_DRIVE_ERRORS, HEALTH_WARN, subject, clear, HAS_BAD_SECTORS, name, smart->unreadable,
              smart->reallocated);
    if (disk_is_worn(member))
        found(j, CHECK_DRIVE_WORN, HEALTH_WARN, subject, fix, IS_WORN, name, smart->wear_percent);
}

static void check_raid(const struct judging *j, const struct cloud_device *d,
                       const struct drive_report *report)
{
    const struct reported_disk *logical = drive_report_logical_disk(report);
    char name[DRIVE_NAME_MAX], fix[FIX_MAX];

    if (!logical)
        return;
    for (uint32_t i = 0; i < report->member_count; i++)
        check_member(j, d, &report->members[i]);
    if (!report->unwatched || report->unwatched_cleared)
        return;
    snprintf(
        fix, sizeof fix,
        "watch those disks with the controller's tool, and then run 'ringstack cluster clear-errors %u' on "
        "node %u",
        d->id, d->node);
    found(j, CHECK_DRIVE_UNWATCHED, HEALTH_WARN, subject_drive(d->id, d->node), fix,
          "%s is not watched: smartctl cannot read all disks behind its RAID controller",
          drive_name(j->cloud, d, logical, name));
}

void health_check_disks(const struct judging *j)
{
    for (uint32_t i = 0; i < j->plan->device_count; i++) {
        const struct cloud_device *d = &j->plan->devices[i];

        if (d->left || cluster_left(j->plan, d->node))
            continue;
        check_errors(j, d, drive_reports_get(j->cloud, d->id));
        check_smart(j, d, drive_reports_get(j->cloud, d->id));
        check_raid(j, d, drive_reports_get(j->cloud, d->id));
    }
}
