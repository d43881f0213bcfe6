/* Goal: the checks of dying drives, of paths and of faults that need a person fire on their causes, and not below them.
 * Method: reports and answers of other nodes are put into a model of a healthy cluster. */
#include "tests/lib/test.h"

#include <stdlib.h>

#include "admin/health/drive_reports.h"
#include "admin/health/health_checks.h"
#include "admin/health/told_faults.h"
#include "base/attention.h"
#include "tests/lib/cloud_model.h"

#define FACTS(...) (&(struct health_facts){__VA_ARGS__})

/* 'wanted' is the check of the only finding, or "" for none. 'part' is in its cause or its fix. */
static void judge(struct cloud_model *m, const struct health_facts *facts, const char *wanted,
                  const char *part)
{
    struct health_report report = {0};

    health_judge(&m->cloud, facts, &report);
    json_t *findings = finding_list_encode(&report.findings);
    char *text = json_dumps(findings, 0);
    if (json_array_size(findings) != (*wanted != 0) || !strstr(text, wanted) || !strstr(text, part))
        fail_msg("wanted '%s' with '%s': %s", wanted, part, text);
    assert_int_equal(report.level, *wanted ? HEALTH_WARN : HEALTH_OK);
    free(text);
    json_decref(findings);
    health_report_done(&report);
}

static void expect(struct cloud_model *m, const char *wanted, const char *part)
{
    judge(m, FACTS(0), wanted, part);
}

static void put_report(struct cloud_model *m, uint16_t drive, const char *text)
{
    json_t *stored = model_json(text);

    drive_reports_put(&m->cloud, drive, stored);
    json_decref(stored);
}

#define DISK "'device': '/dev/sdc', 'model': 'HD16', 'serial': 'ZL2', 'smart': true"

static void dying_drives(struct cloud_model *m)
{
    put_report(m, 3,
               "{'checksum_errors': 12, 'io_errors': 3, 'fatal_errors': 1, 'disks': [{" DISK
               ", 'wear_percent': 89, "
               "'unreadable': 1, 'reallocated': 49}]}");
    expect(m, "", "[]");
    put_report(m, 3, "{'checksum_errors': 300, 'disks': [{" DISK "}]}");
    expect(m, "drive_errors",
           "drive 3 (/srv/drive on node 2, machine b: /dev/sdc, HD16, serial ZL2) has had 300");
    put_report(m, 3, "{'io_errors': 1, 'fatal_errors': 1, 'returned': true}");
    expect(m, "drive_errors", "'ringstack cluster clear-errors 3'");
    put_report(m, 3,
               "{'disks': [{'device': '/dev/sda'}, {'device': '/dev/sdb'}, {" DISK ", 'reallocated': 50}]}");
    expect(m, "drive_errors", "b: /dev/sdc, HD16, serial ZL2) has bad sectors");
    put_report(m, 3,
               "{'disks': [{" DISK
               ", 'absent': true, 'failing': 'why', 'wear_percent': 99, 'unreadable': 9}]}");
    expect(m, "drive_failing", "last seen as /dev/sdc, HD16, serial ZL2) is failing");
    put_report(m, 3, "{'disks': [{" DISK ", 'hot': true}]}");
    expect(m, "drive_failing", "fans");
    put_report(m, 3, "{'disks': [{" DISK ", 'wear_percent': 90}]}");
    expect(m, "drive_worn", "'ringstack cluster fail-drive 3'");
    drive_reports_done(&m->cloud);
}

#define LOGICAL "'disks': [{'device': '/dev/sda', 'model': 'PERC', 'raid': true}]"
#define MEMBER "'members': [{'device': '/dev/bus/0 -d megaraid,1', 'serial': 'M1', 'smart': true"

static void raid_members__are_named_once_and_blame_no_drive(struct cloud_model *m)
{
    for (uint16_t drive = 2; drive <= 3; drive++)
        put_report(m, drive, "{" LOGICAL ", " MEMBER ", 'failing': 'why', 'unreadable': 70}]}");
    expect(m, "drive_failing", "-d megaraid,1, serial M1) on the RAID controller of drive 2");
    expect(m, "drive_failing", "\"device 2/M1\"");
    expect(m, "drive_failing", "let the controller rebuild");
    put_report(m, 2, "{'disks': [{'absent': true, 'raid': true}], " MEMBER "}]}");
    expect(m, "drive_failing", "controller of drive 3");
    put_report(m, 3, "{" LOGICAL ", " MEMBER ", 'wear_percent': 95}]}");
    expect(m, "drive_worn", "serial M1");
    put_report(m, 3, "{" LOGICAL ", " MEMBER ", 'reallocated': 900}]}");
    expect(m, "drive_errors", "clear-errors 3");
    put_report(m, 3, "{" LOGICAL ", " MEMBER ", 'absent': true}]}");
    expect(m, "drive_failing", "its array may be degraded");
    put_report(m, 3, "{" LOGICAL ", 'unwatched': true}");
    expect(m, "drive_unwatched", "/dev/sda, PERC) is not watched");
    put_report(m, 3, "{" LOGICAL ", " MEMBER "}], 'unwatched': true, 'unwatched_cleared': true}");
    expect(m, "", "[]");
    drive_reports_done(&m->cloud);
}

static void large_packets_dropped(struct cloud_model *m)
{
    static struct told_faults told = {.path_count = 2, .paths = {{3, 2, 9000, 1500}, {2, 3, 9000, 1400}}};

    judge(m, FACTS(.told = &told), "large_packets_dropped", "mtu 1500");
    judge(m, FACTS(.told = &told), "large_packets_dropped", "between node 2 (b) and node 3 (c)");
}

/* As node 2 would tell this node, so many seconds from now. */
static const struct told_faults *tell_actions(uint32_t roles, int64_t later_s)
{
    static struct told_faults told;
    Rs__ProxyFailuresReply reply = RS__PROXY_FAILURES_REPLY__INIT;
    struct arena arena;

    told.action_count = 0;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(health_tell_actions(roles, attention_now_s() + later_s, &arena, &reply), 0);
    health_take_actions(&told, 2, &reply);
    arena_done(&arena);
    return &told;
}
#define TOLD(roles, later_s) FACTS(.told = (struct told_faults *)(uintptr_t)tell_actions(roles, later_s))

static void action_needed(struct cloud_model *m)
{
    attention_note_write("cluster-time", -ENOSPC);
    attention_raise(ATTENTION_ACCEPT, "", "once");
    attention_raise(ATTENTION_TLS_FILES, "/etc/cert.pem", "no key");
    judge(m, TOLD(NODE_PROXY, 30), "", "[]");
    judge(m, TOLD(NODE_PROXY, 60), "action_needed", "node 2 cannot load the new certificate /etc/cert.pem");
    judge(m, TOLD(NODE_COMPUTE, 60), "", "[]");
    attention_clear(ATTENTION_TLS_FILES, "/etc/cert.pem");
    judge(m, TOLD(NODE_PROXY, 60), "", "[]");
    attention_raise(ATTENTION_FALSE_CLAIM, "", "");
    judge(m, TOLD(NODE_PROXY, 0), "action_needed", "a copy of this cloud");
    judge(m, TOLD(NODE_PROXY, 3600), "", "[]");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CLOUD_MODEL_TEST(dying_drives, "aabbcc"),
        CLOUD_MODEL_TEST(raid_members__are_named_once_and_blame_no_drive, "aabbcc"),
        CLOUD_MODEL_TEST(large_packets_dropped, "aabbcc"),
        CLOUD_MODEL_TEST(action_needed, "aabbcc"),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
