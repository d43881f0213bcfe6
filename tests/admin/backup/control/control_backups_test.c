/* Goal: the status of automatic backups does not hide that none is made.
 * Method: fixed status records (docs/formats/control-dump.md) in an embedded store. */
#include <stdlib.h>

#include "base/json.h"
#include "admin/backup/control/control_backups.h"
#include "admin/services.h"
#include "tests/lib/cases.h"

static const struct {
    const char *record, *error;
    json_int_t time;
} cases[] = {
    {"{\"attempt\":9,\"time\":9,\"revision\":1,\"error\":\"\"}", "", 9},
    {"{\"attempt\":9,\"begun\":0,\"time\":9,\"revision\":5000,\"error\":\"\"}", "",
     0}, /* Of another store. */
    {"{\"attempt\":200,\"begun\":10,\"time\":9,\"revision\":1,\"error\":\"\"}", "no attempt has ended", 9},
    {"{\"attempt\":200,\"begun\":10,\"time\":9,\"revision\":1,\"error\":\"full\"}", "full", 9},
};

WAITS static void status__tells_of_backups_that_are_not_made(struct env *env, void *dir)
{
    static struct cloud_plan plan = {.proxy = true};
    static struct services services;
    static struct cloud cloud = {.plan = &plan, .services = &services};

    cloud.env = env;
    assert_int_equal(control_open_embedded(env, dir, NULL, &cloud.control, NULL), 0);
    assert_int_equal(control_put(cloud.control, SLICE("other"), SLICE("1"), NULL), 0);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(
            control_put(cloud.control, SLICE("backup-status/drives"), slice_str(cases[i].record), NULL), 0);
        json_t *status = control_backups_status(&cloud);
        const json_t *drives = json_array_get(json_object_get(status, "destinations"), 0);
        const char *error = json_text_of(drives, "error");

        assert_int_equal(json_number_of(drives, "time"), cases[i].time);
        assert_true(cases[i].error[0] ? strstr(error, cases[i].error) != NULL : !error[0]);
        json_decref(status);
    }
    control_close(cloud.control);
}

int main(void)
{
    const struct CMUnitTest tests[] = {KERNEL_CASE(status__tells_of_backups_that_are_not_made)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
