/* Goal: smartctl's output is understood for each kind of disk, and a drive's report keeps and forgets what it should.
 * Method: our own sample outputs, which are also the fuzzer's corpus. */
#include "tests/lib/test.h"

#include <stdarg.h>
#include <stdio.h>

#include "admin/health/drive_report.h"
#include "base/error.h"

#define DAY_S (INT64_C(24) * 3600)
#define START_S INT64_C(1800000000)

static struct smart_reading read_sample(const char *name)
{
    char path[128], text[4096];

    snprintf(path, sizeof path, "tests/fuzz/corpus/smart/%s.json", name);
    FILE *file = fopen(path, "re");
    assert_non_null(file);
    size_t size = fread(text, 1, sizeof text, file);
    fclose(file);
    return smart_parse(slice_of(text, size));
}

static void samples(void **state)
{
    static const struct {
        const char *name;
        struct smart_status wanted;
    } cases[] = {
        {"ata-healthy", {.known = true}},
        {"ata-failing",
         {true, .failing = "Reallocated_Sector_Ct is past its threshold", .reallocated = 3912}},
        {"ata-bad-sectors", {true, .unreadable = 24, .reallocated = 16}},
        {"ata-self-test", {true, .failing = "its last self-test failed"}},
        {"ata-worn", {true, .wear_percent = 94}},
        {"ata-endurance", {true, .wear_percent = 12}},
        {"ata-old-and-hot", {true, .hot = true}},
        {"ata-testing-again", {true, .failing = "its last self-test failed"}},
        {"sas-warning", {true, .failing = "it fails its own health assessment"}},
        {"sas-hot", {true, .hot = true}},
        {"sas-testing-again", {true, .failing = "its last self-test failed"}},
        {"ata-asleep", {.known = false}},
        {"nvme-healthy", {true, .wear_percent = 3}},
        {"nvme-worn", {true, .wear_percent = 97}},
        {"nvme-hot", {true, .hot = true, .wear_percent = 3}},
        {"nvme-failing",
         {true, .failing = "its spare capacity is used up", .wear_percent = 3, .unreadable = 311}},
        {"sas-healthy", {.known = true}},
        {"sas-failing", {true, .failing = "HARDWARE IMPENDING FAILURE"}},
        {"sas-defects", {true, .wear_percent = 40, .unreadable = 5, .reallocated = 140}},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct smart_status got = read_sample(cases[i].name).status, wanted = cases[i].wanted;

        if (got.known != wanted.known || got.hot != wanted.hot || strcmp(got.failing, wanted.failing) != 0 ||
            got.wear_percent != wanted.wear_percent || got.unreadable != wanted.unreadable ||
            got.reallocated != wanted.reallocated)
            fail_msg("%s: %d %d '%s' %u %u %u", cases[i].name, got.known, got.hot, got.failing,
                     got.wear_percent, got.unreadable, got.reallocated);
    }
    assert_string_equal(read_sample("sas-healthy").model, "EXAMPLE SAS8000");
    assert_false(smart_parse(SLICE("smartctl: unrecognized option")).status.known);
}

PRINTF_LIKE(1, 2) static struct smart_reading parse(const char *format, ...)
{
    char text[8192];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    for (char *c = text; (c = strchr(c, '\''));)
        *c = '"';
    json_t *json = json_loads(text, 0, NULL);
    assert_non_null(json);
    json_decref(json);
    return smart_parse(slice_str(text));
}

#define PHISON "Phison Driven SSDs"
#define SILICON_MOTION "Silicon Motion based SSDs"

static void wear__is_read_as_each_firmware_counts(void **state)
{
    enum { NONE = -1 };
    static const struct {
        long long wanted;
        const char *family, *model, *firmware, *name;
        int id, value, threshold;
        long long raw, indicator;
    } cases[] = {
        {1, PHISON, "KINGSTON SA400S37480G", "", "SSD_Life_Left", 231, 1, 0, 99, NONE},
        {95, PHISON, "KINGSTON SA400S37480G", "", "SSD_Life_Left", 231, 95, 0, 5, NONE},
        {95, PHISON, "KINGSTON SA400S37480G", "", "SSD_Life_Left", 231, 5, 0, 5, NONE},
        {3, PHISON, "KINGSTON SA400S37480G", "03070009", "SSD_Life_Left", 231, 97, 0, 3, NONE},
        {2, "", "KINGSTON SA400S37480G", "", "Temperature_Celsius", 231, 2, 0, 98, NONE},
        {97, PHISON, "KINGSTON SKC400S37512G", "", "SSD_Life_Left", 231, 100, 0, 3, NONE},
        {97, PHISON, "KINGSTON SKC400S37512G", "", "SSD_Life_Left", 231, 100, 0, 3, 5},
        {100, PHISON, "SATA SSD", "", "SSD_Life_Left", 231, 100, 0, 0, 0},
        {110, PHISON, "SATA SSD", "", "SSD_Life_Left", 231, 100, 0, 246, NONE},
        {6, "", "Seagate BarraCuda SSD ZA250", "", "SSD_Life_Left", 231, 100, 0, 0x64000000005e, NONE},
        {96, "", "ANY", "", "SSD_Life_Left", 231, 100, 0, 4, NONE},
        {100, "", "KINGSTON SKC600256G", "", "SSD_Life_Left", 231, 0, 0, 0, NONE},
        {2, "", "KINGSTON SUV500240G", "", "SSD_Life_Left", 231, 98, 0, 2, NONE},
        {0, "SandForce Driven SSDs", "ANY", "", "SSD_Life_Left", 231, 100, 10, 1, 255},
        {100, "", "ANY", "", "Remaining_Lifetime_Perc", 169, 0, 0, 0, NONE},
        {92, SILICON_MOTION, "TS256GSSD370", "", "Remaining_Lifetime_Perc", 169, 100, 0, 8, NONE},
        {0, SILICON_MOTION, "ADATA SU650", "", "Remaining_Lifetime_Perc", 169, 100, 10, 0, NONE},
        {93, "", "CT500MX500SSD1", "", "Percent_Lifetime_Remain", 202, 7, 1, 93, NONE},
        {101, "", "CT500MX500SSD1", "", "Percent_Lifetime_Remain", 202, 255, 1, 101, NONE},
        {100, "", "CT500MX500SSD1", "", "Unknown_SSD_Attribute", 202, 0, 1, 100, NONE},
        {5, "", "CT240BX500SSD1", "", "Percent_Lifetime_Remain", 202, 95, 1, 95, NONE},
        {1, "", "MTFDDAV240TDU", "", "Percent_Lifetime_Remain", 202, 99, 5, 513, NONE},
        {91, "", "ANY", "", "Perc_Rated_Life_Used", 202, 9, 1, 91, NONE},
        {99, "", "INTEL SSDSC2BB480G4", "", "Media_Wearout_Indicator", 233, 1, 0, 0, NONE},
        {6, "", "INTEL SSDSC2CW120A3", "", "Media_Wearout_Indicator", 233, 94, 0, 0, 255},
        {92, "", "SSDSC2KG480G8R", "", "Percent_Life_Remaining", 245, 8, 0, 8, NONE},
        {99, "", "Samsung SSD 860 EVO", "", "Wear_Leveling_Count", 177, 1, 0, 1500, NONE},
        {0, "", "ANY", "", "Wear_Leveling_Count", 177, 0, 0, 12, NONE},
        {0, "", "SK hynix SC311 SATA", "", "Media_Wearout_Indicator", 233, 1, 0, 100, NONE},
        {0, "", "WDC  WDS100T2B0A", "", "Media_Wearout_Indicator", 230, 1, 0, 0x000d0000000d, NONE},
        {95, "", "WDC WDS250G2B0A", "", "Media_Wearout_Indicator", 230, 100, 0, 0x5f005f005f00, NONE},
        {0, "", "SanDisk SD8SB8U", "", "Lifetime_Remaining%", 201, 100, 0, 1, NONE},
        {94, "", "TOSHIBA THNSNJ256", "", "Erase_Count", 173, 106, 100, 0, NONE},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        /* As smartctl 7.5 guesses it. */
        int guess = cases[i].value <= 100 ? 100 - cases[i].value : 0;
        uint32_t got =
            parse("{'model_family': '%s', 'model_name': '%s', 'firmware_version': '%s', 'rotation_rate': 0, "
                  "'endurance_used': {'current_percent': %d}, 'ata_smart_attributes': {'table': [{'id': %d, "
                  "'name': '%s', 'value': %d, 'thresh': %d, 'raw': {'value': %lld}}]}, "
                  "'ata_device_statistics': "
                  "{'pages': [{'table': [{'name': 'Percentage Used Endurance Indicator', '%s': %lld}]}]}}",
                  cases[i].family, cases[i].model, cases[i].firmware, guess, cases[i].id, cases[i].name,
                  cases[i].value, cases[i].threshold, cases[i].raw,
                  cases[i].indicator == NONE ? "offset" : "value", cases[i].indicator)
                .status.wear_percent;

        if (got != cases[i].wanted)
            fail_msg("case %zu, %s: %u", i, cases[i].model, got);
    }
}

enum protocol { ATA, NVME, SCSI, PROTOCOLS };

/* A letter for each test, the newest first: short or long that passed, the same in capitals that failed, or aborted. */
static struct smart_reading parse_tests(enum protocol protocol, const char *tests)
{
    char log[4096] = "";

    for (int i = 0; tests[i]; i++) {
        int type = strchr("sS", tests[i]) ? 1 : 2, result = strchr("SL", tests[i]) ? 7 : tests[i] == 'a';
        char *end = log + strlen(log);
        const char *comma = i ? "," : "";

        if (protocol == ATA)
            sprintf(end, "%s{'type': {'value': %d}, 'status': {'value': %d}}", comma, type, result << 4);
        else if (protocol == NVME)
            sprintf(end, "%s{'self_test_code': {'value': %d}, 'self_test_result': {'value': %d}}", comma,
                    type, result);
        else
            sprintf(end, "%s'scsi_self_test_%d': {'code': {'value': %d}, 'result': {'value': %d}}", comma, i,
                    type, result);
    }
    if (protocol == ATA)
        return parse("{'ata_smart_attributes': {'table': []}, 'ata_smart_self_test_log': {'standard': "
                     "{'table': [%s]}}}",
                     log);
    if (protocol == NVME)
        return parse("{'nvme_smart_health_information_log': {}, 'nvme_self_test_log': {'table': [%s]}}", log);
    return parse("{'smart_status': {'passed': true}, 'scsi_grown_defect_list': 0, %s}", log);
}

static void failed_test__counts_until_a_long_one_passes(void **state)
{
    static const char *const steps[][2] = {{"sals", ""},
                                           {"aLl", SMART_LAST_TEST_FAILED},
                                           {"slL", ""},
                                           {"ssssssssssssssssssss", ""},
                                           {"saLl", SMART_EARLIER_TEST_FAILED},
                                           {"ssssssssssssssssssss", SMART_EARLIER_TEST_FAILED},
                                           {"lsssssssssssssssssss", ""},
                                           {"sS", SMART_EARLIER_TEST_FAILED}};

    (void)state;
    for (enum protocol protocol = 0; protocol < PROTOCOLS; protocol++) {
        struct reported_disk disk = {0};

        for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
            struct smart_reading reading = parse_tests(protocol, steps[i][0]);

            drive_report_take_smart(&disk, &reading);
            assert_string_equal(disk.smart.failing, steps[i][1]);
        }
    }
}

static enum raid_kind raid_of(enum raid_kind driver, struct smart_reading reading)
{
    struct reported_disk disk = {.is.host.raid = driver};

    drive_report_take_smart(&disk, &reading);
    enum raid_kind kind = disk.raid;
    reading = read_sample("ata-unreachable");
    drive_report_take_smart(&disk, &reading);
    assert_int_equal(disk.raid, kind);
    return kind;
}

static void logical_disks__are_told_from_plain_ones(void **state)
{
    (void)state;
    assert_int_equal(raid_of(RAID_NONE, parse("{'scsi_vendor': 'DELL', 'scsi_product': 'PERC H730P'}")),
                     RAID_OTHER);
    assert_int_equal(raid_of(RAID_NONE, read_sample("raid-refused")), RAID_OTHER);
    assert_false(read_sample("raid-refused").unreachable);
    assert_int_equal(
        raid_of(RAID_NONE, parse("{'model_name': 'HP LOGICAL VOLUME', 'smart_status': {'passed': true}}")),
        RAID_CCISS);
    assert_int_equal(raid_of(RAID_OTHER, parse("{'model_name': 'ANY data'}")), RAID_OTHER);
    assert_int_equal(raid_of(RAID_NONE, parse("{'model_name': 'QEMU HARDDISK'}")), RAID_NONE);
    assert_int_equal(raid_of(RAID_OTHER, parse("{'scsi_vendor': 'QEMU', 'scsi_product': 'QEMU HARDDISK'}")),
                     RAID_NONE);
    assert_int_equal(raid_of(RAID_OTHER, read_sample("sas-healthy")), RAID_NONE);
    assert_int_equal(raid_of(RAID_OTHER, read_sample("ata-asleep")), RAID_NONE);
}

/* A letter for each address: the serial number of its disk, or '-' for no answer. Returns the members, with a '?'
 * after each that is absent. */
static const char *survey(struct drive_report *report, const char *disks, bool complete)
{
    static char text[32];
    struct member_reading members[8] = {0};
    const struct member_reading *readings[8];
    uint32_t count = (uint32_t)strlen(disks);

    for (uint32_t i = 0; i < count; i++) {
        members[i].device[0] = (char)('0' + i);
        members[i].reading = read_sample(disks[i] == '-' ? "ata-unreachable" : "sas-healthy");
        snprintf(members[i].reading.serial, DISK_TEXT_MAX, "%.*s", disks[i] != '-', &disks[i]);
        readings[i] = &members[i];
    }
    assert_int_equal(drive_report_take_members(report, readings, count, complete), 0);
    text[0] = '\0';
    for (uint32_t i = 0; i < report->member_count; i++)
        sprintf(text + strlen(text), "%.1s%s", report->members[i].is.serial,
                report->members[i].absent ? "?" : "");
    return text;
}

static void members__are_kept_through_doubt_and_missed_when_gone(void **state)
{
    struct drive_report report = {0};

    (void)state;
    assert_string_equal(survey(&report, "AB", true), "AB");
    assert_false(report.unwatched);
    assert_string_equal(survey(&report, "", false), "AB");
    assert_true(report.unwatched);
    for (int i = 1; i <= DISK_SILENT_RUNS_WARN; i++) {
        assert_string_equal(survey(&report, "A-", true), "AB");
        assert_int_equal(report.unwatched, i == DISK_SILENT_RUNS_WARN);
    }
    assert_string_equal(survey(&report, "B", true), "BA?");
    assert_string_equal(survey(&report, "CB", true), "CB");
    assert_string_equal(survey(&report, "C", true), "CB?");
    drive_report_clear_errors(&report);
    assert_string_equal(survey(&report, "C", true), "C");
    drive_report_done(&report);
}

static void add(struct drive_report *report, uint64_t checksum, uint64_t io, int64_t day)
{
    drive_report_count(report, (uint64_t[DEVICE_ERROR_KINDS]){checksum, io}, true, START_S + day * DAY_S);
}

static void errors__add_up_until_the_drive_is_quiet_for_long(void **state)
{
    struct drive_report report = {0};

    (void)state;
    for (int64_t year = 0; year < 20; year++)
        add(&report, year % 2, 1 - year % 2, year * 365);
    assert_false(drive_errors_are_many(&report.errors));
    report = (struct drive_report){0};
    add(&report, 15, 0, 0);
    assert_false(drive_errors_are_many(&report.errors));
    add(&report, 1, 0, 59);
    add(&report, 0, 0, 118);
    assert_true(drive_errors_are_many(&report.errors));
    add(&report, 0, 3, 119);
    assert_false(drive_errors_are_many(&report.errors));
    add(&report, 0, 1, 119);
    assert_true(drive_errors_are_many(&report.errors));
}

static void set_disk(struct drive_report *report, struct physical_disk disk)
{
    static struct physical_disks found = {.count = 1};

    found.disk[0] = disk;
    assert_int_equal(drive_report_set_disks(report, &found), 0);
}

static void take(struct drive_report *report, const char *sample)
{
    struct smart_reading reading = read_sample(sample);

    drive_report_take_smart(&report->disks[0], &reading);
}

static void history__follows_the_disk_and_not_its_name(void **state)
{
    struct drive_report report = {0};

    (void)state;
    set_disk(&report, (struct physical_disk){.device = "/dev/sdc", .model = "EXAMPLE HD16000-", .id = "A"});
    take(&report, "ata-bad-sectors");
    add(&report, 300, 0, 0);
    set_disk(&report, (struct physical_disk){.device = "/dev/sdd", .model = "EXAMPLE HD16000-", .id = "A"});
    take(&report, "ata-asleep");
    assert_string_equal(report.disks[0].is.device, "/dev/sdd");
    assert_string_equal(report.disks[0].is.model, "EXAMPLE HD16000-2KK103");
    assert_true(disk_has_bad_sectors(&report.disks[0]) && drive_errors_are_many(&report.errors));
    set_disk(&report, (struct physical_disk){.device = "/dev/sdd", .id = "B"});
    assert_string_equal(report.disks[0].is.serial, "");
    assert_false(disk_has_bad_sectors(&report.disks[0]) || drive_errors_are_many(&report.errors));
    drive_report_done(&report);
}

static void cleared_sectors__count_again_when_there_are_new_ones(void **state)
{
    struct drive_report report = {0};

    (void)state;
    set_disk(&report, (struct physical_disk){.device = "/dev/sdc"});
    take(&report, "ata-bad-sectors");
    drive_report_clear_errors(&report);
    take(&report, "ata-bad-sectors");
    assert_false(disk_has_bad_sectors(&report.disks[0]));
    take(&report, "ata-healthy");
    take(&report, "ata-bad-sectors");
    assert_true(disk_has_bad_sectors(&report.disks[0]));
    drive_report_done(&report);
}

static void doubt__erases_nothing_and_silence_is_counted(void **state)
{
    struct drive_report report = {0};

    (void)state;
    set_disk(&report, (struct physical_disk){.device = "/dev/sdc"});
    take(&report, "ata-unreachable");
    assert_int_equal(report.disks[0].silent_runs, 0); /* It may have no SMART. */
    take(&report, "ata-failing");
    take(&report, "ata-partial");
    assert_true(disk_has_bad_sectors(&report.disks[0]) && report.disks[0].smart.failing[0]);
    take(&report, "ata-unreachable");
    take(&report, "ata-unreachable");
    assert_int_equal(report.disks[0].silent_runs, 2);
    take(&report, "ata-asleep");
    assert_int_equal(report.disks[0].silent_runs, 0);
    drive_report_done(&report);
}

static void stored_sample__keeps_its_meaning(void **state)
{
    json_t *sample = json_load_file("tests/compat/drive-report.json", 0, NULL);
    struct drive_report report;

    (void)state;
    assert_int_equal(drive_report_unpack(sample, &report), 0);
    assert_int_equal(report.disk_count, 1);
    assert_int_equal(report.errors.count[DEVICE_ERROR_CHECKSUM], 300);
    assert_string_equal(report.disks[0].is.serial, "ZL2ATA01");
    json_t *again = drive_report_pack(&report);
    assert_true(json_equal(again, sample));
    json_decref(again);
    json_decref(sample);
    drive_report_done(&report);
}

static void stored_members__keep_their_meaning(void **state)
{
    json_t *sample = json_load_file("tests/compat/drive-report-raid.json", 0, NULL);
    struct drive_report report;

    (void)state;
    assert_int_equal(drive_report_unpack(sample, &report), 0);
    assert_true(drive_report_logical_disk(&report) && report.unwatched && report.unwatched_cleared);
    assert_int_equal(report.member_count, 1);
    assert_string_equal(report.members[0].is.serial, "7SAS0001");
    json_t *again = drive_report_pack(&report);
    assert_true(json_equal(again, sample));
    json_decref(again);
    json_decref(sample);
    drive_report_done(&report);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(samples),
        cmocka_unit_test(wear__is_read_as_each_firmware_counts),
        cmocka_unit_test(failed_test__counts_until_a_long_one_passes),
        cmocka_unit_test(logical_disks__are_told_from_plain_ones),
        cmocka_unit_test(members__are_kept_through_doubt_and_missed_when_gone),
        cmocka_unit_test(errors__add_up_until_the_drive_is_quiet_for_long),
        cmocka_unit_test(history__follows_the_disk_and_not_its_name),
        cmocka_unit_test(cleared_sectors__count_again_when_there_are_new_ones),
        cmocka_unit_test(doubt__erases_nothing_and_silence_is_counted),
        cmocka_unit_test(stored_sample__keeps_its_meaning),
        cmocka_unit_test(stored_members__keep_their_meaning),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
