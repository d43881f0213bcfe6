/* Judges a model of a cluster, and compares the findings with those that a test expects. */
#ifndef TESTS_ADMIN_HEALTH_CHECKS_FIXTURE_H
#define TESTS_ADMIN_HEALTH_CHECKS_FIXTURE_H

#include "tests/lib/test.h"

#include <stdio.h>
#include <stdlib.h>

#include "admin/health/health_checks.h"
#include "tests/lib/cloud_model.h"

static bool has_fired[HEALTH_CHECK_COUNT];

static inline bool says(const json_t *findings, const char *part)
{
    char *text = json_dumps(findings, 0);
    bool found = text && strstr(text, part);

    free(text);
    return found;
}

/* 'wanted' has all checks that fire, in the order of the enum: "data_degraded WARN, node_down WARN". 'part' is in a
 * cause or a fix. Releases the facts' answers. */
static inline void judge(struct cloud_model *m, const struct health_facts *facts, const char *wanted,
                         const char *part)
{
    struct health_report report = {0};
    char fired[1024] = "";
    size_t size = 0;

    health_judge(&m->cloud, facts, &report);
    json_t *findings = finding_list_encode(&report.findings);
    for (int check = 0; check < HEALTH_CHECK_COUNT; check++) {
        if (report.by_check[check] == HEALTH_OK)
            continue;
        has_fired[check] = true;
        assert_true(says(findings, health_check_names[check]));
        size += (size_t)snprintf(fired + size, sizeof fired - size, "%s%s %s", size ? ", " : "",
                                 health_check_names[check], health_level_names[report.by_check[check]]);
    }
    for (size_t i = 0; i < json_array_size(findings); i++)
        assert_true(json_string_length(json_object_get(json_array_get(findings, i), "subject_kind")));
    assert_string_equal(fired, wanted);
    assert_int_equal(report.level, strstr(wanted, "ERROR") ? HEALTH_ERROR : *wanted != 0);
    if (!says(findings, part))
        fail_msg("'%s' is not in %s", part, json_dumps(findings, 0));
    json_decref(findings);
    health_report_done(&report);
    json_decref(facts->control_backups);
    json_decref(facts->restore);
    json_decref(facts->repair);
    json_decref(facts->rebuild);
    json_decref(facts->classes);
    json_decref(facts->space);
    json_decref(facts->schedules);
    json_decref(facts->protection);
    json_decref(facts->volume_backups);
    json_decref(facts->hosts);
    json_decref(facts->unreachable);
    json_decref(facts->addresses);
    json_decref(facts->orphans);
    json_decref(facts->policy_keys);
    json_decref(facts->uncompared);
    json_decref(facts->shares);
}

#define FACTS(...) (&(struct health_facts){__VA_ARGS__})

static inline void expect(struct cloud_model *m, const char *wanted, const char *part)
{
    judge(m, FACTS(0), wanted, part);
}

static inline void quiet_with(struct cloud_model *m, const struct health_facts *facts)
{
    judge(m, facts, "", "[]");
}

static inline void quiet(struct cloud_model *m)
{
    quiet_with(m, FACTS(0));
}

#endif
