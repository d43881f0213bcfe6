/* admin/health/smart.c - see smart.h. */
#include "admin/health/smart.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

#include "admin/health/ssd_wear.h"
#include "base/json.h"

enum {
    NVME_WARNING_TEMPERATURE = 2,
    ATA_AIRFLOW_TEMPERATURE = 190,
    ATA_TEMPERATURE = 194,
    ATA_SSD_LIFE = 231
};
enum {
    EXIT_OPEN_FAILED = 2,
    SCSI_WARNING = 0x0b,
    SCSI_WARNING_HOT = 1,
    SCSI_WARNING_ENCLOSURE = 2,
    EXIT_ASLEEP = 3,
    TEST_LOG_ENTRIES = 20 /* Of a full log. ATA has one more. */
};

/* The member at a path such as "a.b"; NULL if there is none. */
static const json_t *member(const json_t *json, const char *path)
{
    const char *dot;

    for (; (dot = strchr(path, '.')); path = dot + 1)
        json = json_object_getn(json, path, (size_t)(dot - path));
    return json_object_get(json, path);
}

static uint32_t limit_count(double count)
{
    if (count < 0)
        return 0;
    return count > INT32_MAX ? INT32_MAX : (uint32_t)count;
}

static uint32_t count_at(const json_t *json, const char *path)
{
    return limit_count(json_number_value(member(json, path)));
}

static void raise_to(uint32_t *value, uint32_t least)
{
    if (*value < least)
        *value = least;
}

/* The first reason stays, so callers give the most telling one first. */
static void note_failing(struct smart_status *status, const char *why)
{
    if (!status->failing[0])
        physical_disk_copy_text(status->failing, why, strlen(why));
}

/* --- Self-tests. A short test reads little of the disk, so only a long one outdates a failure. --- */

struct test_log {
    uint32_t entries;
    bool failed, passed_since, long_passed;
};

/* Newest first. A test that runs or was aborted has neither failed nor passed. */
static void add_test(struct test_log *log, bool is_long, bool passed, bool failed)
{
    log->entries++;
    if (log->failed || log->long_passed)
        return;
    log->failed = failed;
    log->passed_since |= passed;
    log->long_passed = is_long && passed;
}

static void add_nvme_tests(const json_t *all, struct test_log *log)
{
    enum { EXTENDED = 2 };
    const json_t *test;
    size_t i;

    json_array_foreach(member(all, "nvme_self_test_log.table"), i, test) {
        uint32_t result = count_at(test, "self_test_result.value");

        add_test(log, count_at(test, "self_test_code.value") == EXTENDED, result == 0,
                 result >= 5 && result <= 7);
    }
}

static void add_scsi_tests(const json_t *all, struct test_log *log)
{
    enum { BACKGROUND_LONG = 2, FOREGROUND_LONG = 6 };

    for (int i = 0; i < TEST_LOG_ENTRIES; i++) {
        char name[32];

        snprintf(name, sizeof name, "scsi_self_test_%d", i);
        const json_t *test = member(all, name);
        uint32_t code = count_at(test, "code.value"), result = count_at(test, "result.value");
        if (test)
            add_test(log, code == BACKGROUND_LONG || code == FOREGROUND_LONG, result == 0,
                     result >= 4 && result <= 7);
    }
}

static void add_ata_tests(const json_t *all, struct test_log *log)
{
    enum { EXTENDED = 2, CAPTIVE = 0x80 };
    const json_t *ata = member(all, "ata_smart_self_test_log.extended"), *test;
    size_t i;

    if (!ata)
        ata = member(all, "ata_smart_self_test_log.standard");
    if (json_is_false(member(all, "ata_smart_data.self_test.status.passed")))
        add_test(log, false, false, true);
    json_array_foreach(member(ata, "table"), i, test) {
        uint32_t type = count_at(test, "type.value"), result = count_at(test, "status.value") >> 4;

        add_test(log, type == EXTENDED || type == (CAPTIVE | EXTENDED), result == 0,
                 result >= 3 && result <= 8);
    }
    log->failed |= count_at(ata, "error_count_total") > count_at(ata, "error_count_outdated");
}

static void read_tests(const json_t *all, struct smart_reading *reading)
{
    struct test_log log = {0};

    add_nvme_tests(all, &log);
    add_scsi_tests(all, &log);
    add_ata_tests(all, &log);
    if (log.failed)
        note_failing(&reading->status, log.passed_since ? SMART_EARLIER_TEST_FAILED : SMART_LAST_TEST_FAILED);
    reading->tests_overflow = log.entries >= TEST_LOG_ENTRIES && !log.long_passed;
}

/* --- The protocols. --- */

static void read_nvme(const json_t *all, struct smart_status *status)
{
    /* By the bit of the critical warning. */
    static const char *const warnings[] = {"its spare capacity is used up",
                                           NULL,
                                           "its reliability is degraded",
                                           "it has become read-only",
                                           "the backup of its volatile memory has failed",
                                           "its persistent memory has become read-only"};
    const json_t *log = member(all, "nvme_smart_health_information_log");
    uint32_t warning = count_at(log, "critical_warning");

    for (size_t bit = 0; bit < sizeof warnings / sizeof *warnings; bit++)
        if (warnings[bit] && (warning >> bit & 1))
            note_failing(status, warnings[bit]);
    status->known |= log != NULL;
    status->hot |= (warning & NVME_WARNING_TEMPERATURE) != 0;
    raise_to(&status->wear_percent, count_at(log, "percentage_used"));
    raise_to(&status->unreadable, count_at(log, "media_errors"));
}

/* Such a warning is about the disk's surroundings, such as a fan, and fails the assessment all the same. */
static bool has_scsi_warning(const json_t *all)
{
    uint32_t which = count_at(all, "smart_status.scsi.ascq");

    return count_at(all, "smart_status.scsi.asc") == SCSI_WARNING &&
           (which == SCSI_WARNING_HOT || which == SCSI_WARNING_ENCLOSURE);
}

static void read_scsi(const json_t *all, struct smart_status *status)
{
    const json_t *log = member(all, "scsi_error_counter_log");
    const char *exception = json_string_value(member(all, "smart_status.scsi.ie_string"));

    if (has_scsi_warning(all))
        status->hot |= count_at(all, "smart_status.scsi.ascq") == SCSI_WARNING_HOT;
    else if (exception && json_is_false(member(all, "smart_status.passed")))
        note_failing(status, exception);
    raise_to(&status->unreadable, limit_count((double)count_at(log, "read.total_uncorrected_errors") +
                                              count_at(log, "write.total_uncorrected_errors") +
                                              count_at(log, "verify.total_uncorrected_errors")));
    raise_to(&status->unreadable, count_at(all, "scsi_pending_defects.count"));
    raise_to(&status->reallocated, count_at(all, "scsi_grown_defect_list"));
    raise_to(&status->wear_percent, count_at(all, "scsi_percentage_used_endurance_indicator"));
}

/* Some disks pack several numbers into a raw value. smartctl prints the count first. */
static uint32_t raw_count(const json_t *attribute)
{
    const char *text = json_string_value(member(attribute, "raw.string"));

    return text ? limit_count((double)strtoll(text, NULL, 10)) : count_at(attribute, "raw.value");
}

/* Vendors use one ID for different things, so attributes go by the name that smartctl has for this model. */
static void read_attribute(const json_t *attribute, bool is_ssd, struct smart_status *status)
{
    static const char *const unreadable[] = {"Current_Pending_Sector", "Offline_Uncorrectable",
                                             "Reported_Uncorrect", "Uncorrectable_Error_Cnt", NULL};
    static const char *const reallocated[] = {"Reallocated_Sector_Ct", "Reallocate_NAND_Blk_Cnt", NULL};
    struct slice name = slice_str(json_text_of(attribute, "name"));
    uint32_t id = count_at(attribute, "id");
    bool failing = strcmp(json_text_of(attribute, "when_failed"), "now") == 0;
    char why[2 * DISK_TEXT_MAX];

    if (slice_is_one_of(name, unreadable))
        raise_to(&status->unreadable, raw_count(attribute));
    if (slice_is_one_of(name, reallocated))
        raise_to(&status->reallocated, raw_count(attribute));
    /* An older smartctl takes this ID for a temperature on any model that it does not know. */
    if (!failing || (is_ssd && id == ATA_SSD_LIFE && slice_starts(name, SLICE("Temp"))))
        return;
    if (id == ATA_AIRFLOW_TEMPERATURE || id == ATA_TEMPERATURE ||
        strstr(json_text_of(attribute, "name"), "Temp")) {
        status->hot = true;
        return;
    }
    if (json_is_false(member(attribute, "flags.prefailure"))) /* It shows age, and predicts no failure. */
        return;
    snprintf(why, sizeof why, "%.40s is past its threshold", json_text_of(attribute, "name"));
    note_failing(status, why);
}

static void read_ata(const json_t *all, struct smart_status *status)
{
    const json_t *table = member(all, "ata_smart_attributes.table"), *rate = member(all, "rotation_rate");

    for (size_t i = 0; i < json_array_size(table); i++)
        read_attribute(json_array_get(table, i), rate && json_number_value(rate) == 0, status);
    status->known |= table != NULL;
    raise_to(&status->wear_percent, ssd_wear_percent(all));
    if (json_array_size(table) == 0) /* Otherwise it may be smartctl's guess from an attribute. */
        raise_to(&status->wear_percent, count_at(all, "endurance_used.current_percent"));
}

/* --- RAID controllers. --- */

/* smartctl refuses the logical disks of some controllers, and names the option that it wants. */
static enum raid_kind find_raid_hint(const json_t *all)
{
    const json_t *message;
    size_t i;

    json_array_foreach(member(all, "smartctl.messages"), i, message) {
        const char *text = json_text_of(message, "string");

        if (strstr(text, "-d cciss,"))
            return RAID_CCISS;
        if (strstr(text, "-d megaraid,") || strstr(text, "-d 3ware,"))
            return RAID_OTHER;
    }
    return RAID_NONE;
}

static enum raid_kind find_raid(const json_t *all, const char *model)
{
    enum raid_kind hint = find_raid_hint(all);

    if (hint != RAID_NONE)
        return hint;
    if (fnmatch("*LOGICAL VOLUME*", model, FNM_CASEFOLD) == 0)
        return RAID_CCISS;
    if (fnmatch(
            "@(*RAID*|*PERC *|DELL*@(BOSS|VD|Virtual)*|@(LSI|AVAGO|BROADCOM|Adaptec|ASR[0-9]|Areca|SMC)*)",
            model, FNM_EXTMATCH | FNM_CASEFOLD) == 0)
        return RAID_OTHER;
    return RAID_NONE;
}

/* --- The whole. --- */

static void copy_member(char to[DISK_TEXT_MAX], const json_t *all, const char *name)
{
    if (!to[0])
        physical_disk_copy_text(to, json_text_of(all, name), strlen(json_text_of(all, name)));
}

static void read_model(const json_t *all, char model[DISK_TEXT_MAX])
{
    char both[2 * DISK_TEXT_MAX];

    copy_member(model, all, "model_name");
    copy_member(model, all, "scsi_model_name");
    snprintf(both, sizeof both, "%.16s %.64s", json_text_of(all, "scsi_vendor"),
             json_text_of(all, "scsi_product"));
    if (!model[0])
        physical_disk_copy_text(model, both, strlen(both));
}

struct smart_reading smart_parse(struct slice output)
{
    /* NVMe counters have 128 bits, which would overflow an integer and fail the whole document. */
    json_t *all = json_loadb((const char *)output.data, output.size, JSON_DECODE_INT_AS_REAL, NULL);
    const json_t *passed = member(all, "smart_status.passed");
    struct smart_reading reading = {.status.known = json_is_boolean(passed)};

    read_nvme(all, &reading.status);
    read_scsi(all, &reading.status);
    read_ata(all, &reading.status);
    read_tests(all, &reading);
    /* Heat alone fails the assessment of an NVMe disk. */
    if (json_is_false(passed) && !has_scsi_warning(all) &&
        !(reading.status.hot && member(all, "nvme_smart_health_information_log")))
        note_failing(&reading.status, "it fails its own health assessment");
    reading.has_counts = member(all, "ata_smart_attributes.table") ||
                         member(all, "nvme_smart_health_information_log") ||
                         member(all, "scsi_error_counter_log") || member(all, "scsi_grown_defect_list");
    reading.unreachable = !reading.status.known && count_at(all, "smartctl.exit_status") == EXIT_OPEN_FAILED;
    reading.asleep = !reading.status.known && count_at(all, "smartctl.exit_status") == EXIT_ASLEEP;
    read_model(all, reading.model);
    reading.raid = reading.has_counts ? RAID_NONE : find_raid(all, reading.model);
    reading.unreachable &= reading.raid == RAID_NONE; /* A refusal is an answer. */
    copy_member(reading.serial, all, "serial_number");
    json_decref(all);
    return reading;
}
