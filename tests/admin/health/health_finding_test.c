/* What every finding has: its true subject, and texts that a user's name cannot forge. */
#include "tests/lib/test.h"

#include "admin/health/health_checks.h"
#include "base/json.h"
#include "tests/lib/cloud_model.h"

#define FACTS(...) (&(struct health_facts){__VA_ARGS__})

static struct health_report report_on(struct cloud_model *m, const struct health_facts *facts)
{
    struct health_report report = {0};

    health_judge(&m->cloud, facts, &report);
    return report;
}

static void findings__name_every_subject_on_one_line(struct cloud_model *m)
{
    const char *forged = "x\nERROR \033[2J\u202ey\u202c";
    json_t *troubles = json_array();

    for (int i = 0; i < 25; i++)
        json_array_append_new(troubles, json_pack("{s:s, s:s, s:s, s:s, s:b}", "subject_kind", "bucket",
                                                  "subject_id", forged, "cause", forged, "fix", forged,
                                                  "awaits_first_backup", i == 0));
    struct health_report report = report_on(m, FACTS(.protection = troubles));
    json_t *json = health_report_encode(&report);
    const json_t *findings = json_object_get(json, "checks"), *first = json_array_get(findings, 0);
    assert_int_equal(report.findings.count, 25);
    assert_string_equal(json_string_value(json_object_get(first, "subject")), "bucket x?ERROR ?[2J?y?");
    assert_string_equal(json_string_value(json_object_get(first, "cause")), "x?ERROR ?[2J?y?");
    assert_string_equal(json_string_value(json_object_get(first, "fix")), "x?ERROR ?[2J?y?");
    assert_non_null(json_object_get(first, "grace_seconds"));
    assert_null(json_object_get(json_array_get(findings, 1), "grace_seconds"));

    assert_int_equal(json_array_size(findings), 10);
    assert_int_equal(json_number_of(json_object_get(json, "unlisted"), "unprotected"), 15);
    json_decref(json);
    health_report_done(&report);
    json_decref(troubles);
}

/* Scripts read these members, and so does the command of the previous release. */
static void report__has_the_errors_first_and_its_documented_members(void **state)
{
    struct health_report report = {.level = HEALTH_ERROR};

    (void)state;
    finding_list_insert(&report.findings, &(struct health_finding){CHECK_NODE_DOWN, HEALTH_WARN,
                                                                   subject_node(2), "f", "c", .grace_s = 9});
    finding_list_insert(&report.findings, &(struct health_finding){CHECK_ETCD_QUOTA, HEALTH_ERROR,
                                                                   SUBJECT_CLUSTER, "f", .cause = ""});
    json_t *json = health_report_encode(&report);
    json_t *wanted = model_json(
        "{'status': 'ERROR', 'checks': ["
        "{'name': 'etcd_quota', 'subject': 'cluster', 'subject_kind': 'cluster', 'subject_id': '',"
        " 'status': 'ERROR', 'cause': '', 'fix': 'f'},"
        "{'name': 'node_down', 'subject': 'node 2', 'subject_kind': 'node', 'subject_id': '2', 'node': 2,"
        " 'status': 'WARN', 'cause': 'c', 'fix': 'f', 'grace_seconds': 9}]}");
    assert_true(json_equal(json, wanted));
    json_decref(wanted);
    json_decref(json);
    health_report_done(&report);
}

static struct health_finding find(const struct finding_list *list, enum health_check check)
{
    for (const struct health_finding *f = list->first; f; f = f->next)
        if (f->check == check)
            return *f;
    return (struct health_finding){0};
}

static void node_down__is_routine_only_in_its_own_maintenance(struct cloud_model *m)
{
    model_set_node_up(m, 2, false);
    for (int node = 0; node <= 3; node++) {
        json_t *rebuild = json_pack("{s:[i]}", "maintenance", node);
        struct health_report report = report_on(m, FACTS(.rebuild = rebuild));
        const struct health_finding down = find(&report.findings, CHECK_NODE_DOWN);

        assert_string_equal(subject_format(&down.subject, (char[SUBJECT_TEXT_MAX]){0}), "node 2");
        assert_int_equal(down.grace_s > 0, node == 2);
        health_report_done(&report);
        json_decref(rebuild);
    }
}

static void drive__is_near_its_threshold_before_it_recovers(struct cloud_model *m)
{
    for (unsigned percent = 80; percent <= 84; percent += 4) {
        model_fill_drive(m, 2, percent);
        struct health_report report = report_on(m, FACTS(0));
        const struct health_finding near = find(&report.near, CHECK_DRIVE_NEARLY_FULL);

        assert_int_equal(report.level, HEALTH_OK);
        assert_string_equal(subject_format(&near.subject, (char[SUBJECT_TEXT_MAX]){0}),
                            percent == 84 ? "drive 2" : "");
        health_report_done(&report);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CLOUD_MODEL_TEST(findings__name_every_subject_on_one_line, "aabbcc"),
        cmocka_unit_test(report__has_the_errors_first_and_its_documented_members),
        CLOUD_MODEL_TEST(node_down__is_routine_only_in_its_own_maintenance, "aabbcc"),
        CLOUD_MODEL_TEST(drive__is_near_its_threshold_before_it_recovers, "aabbcc"),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
