/* admin/health/raid_survey.c - see raid_survey.h. */
#include "admin/health/raid_survey.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/json.h"
#include "base/log.h"

enum {
    CONTROLLERS_MAX = 16,
    CCISS_NUMBERS = 128,
    CCISS_GAP_MAX = 8, /* Numbers in a row without a disk. Enclosures and expanders have numbers too. */
    HANGS_MAX = 4,     /* In one round, so that a dead controller leaves smartctl room for the other disks. */
};

struct controller {
    struct physical_disk logical; /* One of its logical disks. */
    enum raid_kind kind;
    uint32_t first, count; /* Of the survey's members. */
    bool incomplete;
};

struct raid_survey {
    struct smartctl *smartctl;
    json_t *plain; /* The serial numbers of the disks that drives use directly, as keys. */
    uint32_t controller_count, member_count, hangs;
    struct controller controllers[CONTROLLERS_MAX];
    struct member_reading members[RAID_MEMBERS_MAX];
};

struct raid_survey *raid_survey_new(void)
{
    struct raid_survey *survey = calloc(1, sizeof *survey);

    if (survey)
        survey->plain = json_object();
    return survey;
}

void raid_survey_free(struct raid_survey *survey)
{
    if (survey)
        json_decref(survey->plain);
    free(survey);
}

static const struct controller *find_controller(const struct raid_survey *survey,
                                                const struct scsi_host *host)
{
    for (const struct controller *c = survey->controllers; c < survey->controllers + survey->controller_count;
         c++)
        if (c->logical.host.known == host->known && c->logical.host.number == host->number)
            return c;
    return NULL;
}

void raid_survey_add_drive(struct raid_survey *survey, const struct drive_report *report)
{
    for (const struct reported_disk *disk = report->disks; disk < report->disks + report->disk_count;
         disk++) {
        if (disk->absent)
            continue;
        if (disk->raid == RAID_NONE && disk->is.serial[0])
            json_object_set_new(survey->plain, disk->is.serial, json_true());
        if (disk->raid != RAID_NONE && !find_controller(survey, &disk->is.host) &&
            survey->controller_count < CONTROLLERS_MAX)
            survey->controllers[survey->controller_count++] =
                (struct controller){disk->is, .kind = disk->raid};
    }
}

/* --- Asking. --- */

/* Returns false if smartctl did not run to its end. */
WAITS static bool ask(struct raid_survey *survey, const struct smart_address *address,
                      struct member_reading *ret)
{
    *ret = (struct member_reading){.reading.unreachable = true};
    snprintf(ret->device, sizeof ret->device, "%.32s -d %s", address->device, address->type);
    if (survey->hangs >= HANGS_MAX || task_cancelled())
        return false;
    int rc = smartctl_read(survey->smartctl, address, &ret->reading);
    if (rc && rc != -ECANCELED)
        log_warn("device.smart_unread", "disk=\"%s\" code=%s", ret->device, error_name(rc));
    survey->hangs += rc != 0;
    ret->reading.unreachable = !ret->reading.status.known && !ret->reading.asleep;
    return rc == 0;
}

/* A controller also lists the disks that it passes through, and lists a disk once for each path. */
static void add_member(struct raid_survey *survey, struct controller *c, const struct member_reading *member)
{
    const char *serial = member->reading.serial;

    if (json_object_get(survey->plain, serial))
        return;
    for (uint32_t i = c->first; serial[0] && i < survey->member_count; i++)
        if (strcmp(survey->members[i].reading.serial, serial) == 0)
            return;
    if (survey->member_count == RAID_MEMBERS_MAX) {
        c->incomplete = true;
        return;
    }
    survey->members[survey->member_count++] = *member;
    c->count++;
}

/* smartctl's scan does not look behind these controllers, which number their devices from 0. */
WAITS static void ask_by_number(struct raid_survey *survey, struct controller *c)
{
    struct smart_address address;
    struct member_reading member;

    memcpy(address.device, c->logical.device, sizeof address.device);
    for (uint32_t number = 0, gap = 0; number < CCISS_NUMBERS && gap < CCISS_GAP_MAX; number++) {
        snprintf(address.type, sizeof address.type, "cciss,%u", number);
        c->incomplete |= !ask(survey, &address, &member);
        const struct smart_reading *reading = &member.reading;
        bool is_disk = reading->has_counts || reading->asleep || reading->status.failing[0];
        gap = is_disk ? 0 : gap + 1;
        if (is_disk)
            add_member(survey, c, &member);
    }
}

/* The name of a scanned member ends in its controller's host number, as in /dev/bus/0. */
static bool is_on_host(const char *name, const struct scsi_host *host)
{
    char pattern[32];

    snprintf(pattern, sizeof pattern, "/dev/b*[!0-9]%u", host->number);
    return !host->known || fnmatch(pattern, name, 0) == 0;
}

WAITS static void ask_scanned(struct raid_survey *survey, struct controller *c, const json_t *scanned)
{
    const json_t *entry;
    size_t i;

    json_array_foreach(scanned, i, entry) {
        const char *name = json_text_of(entry, "name"), *type = json_text_of(entry, "type");
        struct smart_address address;
        struct member_reading member;

        if (fnmatch("/dev/+([a-z0-9/])", name, FNM_EXTMATCH) != 0 || !is_on_host(name, &c->logical.host) ||
            fnmatch("?(sat+)@(*raid|mpi3mr|cciss|3ware|areca),+([0-9,/])", type, FNM_EXTMATCH) != 0)
            continue;
        snprintf(address.device, sizeof address.device, "%s", name);
        snprintf(address.type, sizeof address.type, "%s", type);
        (void)ask(survey, &address, &member);
        add_member(survey, c, &member);
    }
}

int raid_survey_run(struct raid_survey *survey, struct smartctl *smartctl)
{
    json_t *scanned = NULL;
    int rc = smartctl_scan(smartctl, &scanned);

    if (rc && rc != -ECANCELED)
        log_warn("device.smart_unread", "disk=\"%s\" code=%s", "--scan", error_name(rc));
    survey->smartctl = smartctl;
    for (struct controller *c = survey->controllers; c < survey->controllers + survey->controller_count;
         c++) {
        c->first = survey->member_count;
        if (c->kind == RAID_CCISS)
            ask_by_number(survey, c);
        else
            ask_scanned(survey, c, scanned);
        c->incomplete |= c->count == 0;
    }
    json_decref(scanned);
    return task_cancelled() ? -ECANCELED : 0;
}

int raid_survey_update_drive(const struct raid_survey *survey, struct drive_report *report)
{
    const struct member_reading *readings[RAID_MEMBERS_MAX];
    bool taken[CONTROLLERS_MAX] = {false}, complete = true;
    uint32_t count = 0;

    if (!drive_report_logical_disk(report))
        return 0;
    /* A member that has become a drive of its own is not gone. */
    for (uint32_t i = report->member_count; i-- > 0;)
        if (json_object_get(survey->plain, report->members[i].is.serial))
            report->members[i] = report->members[--report->member_count];
    for (const struct reported_disk *disk = report->disks; disk < report->disks + report->disk_count;
         disk++) {
        if (disk->absent || disk->raid == RAID_NONE)
            continue;
        const struct controller *c = find_controller(survey, &disk->is.host);
        complete = complete && c && !c->incomplete;
        if (!c || taken[c - survey->controllers])
            continue;
        taken[c - survey->controllers] = true;
        for (uint32_t i = 0; i < c->count; i++)
            readings[count++] = &survey->members[c->first + i];
    }
    return drive_report_take_members(report, readings, count, complete);
}
