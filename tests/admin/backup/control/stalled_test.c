/* A backup that has lost its claim leaves a later backup's status alone. */
#include "admin/backup/control/control_backups.c" // NOLINT(bugprone-suspicious-include)
#include "tests/lib/cases.h"

WAITS static void status__keeps_the_later_success(struct env *env, void *dir)
{
    static struct cloud cloud;
    struct status claim, now;

    cloud.env = env;
    assert_int_equal(control_open_embedded(env, dir, NULL, &cloud.control, NULL), 0);
    assert_int_equal(read_status(&cloud, DRIVES, &claim), 0);
    claim.attempt_s = 100;
    struct status stalled = claim, later = claim;
    stalled.done_s = 100;
    later.attempt_s = later.done_s = 300;
    assert_int_equal(update_status(&cloud, DRIVES, &claim, later), 0);
    assert_int_equal(update_status(&cloud, DRIVES, &claim, stalled), 0);
    assert_int_equal(read_status(&cloud, DRIVES, &now), 0);
    assert_int_equal(now.done_s, 300);
    control_close(cloud.control);
}

int main(void)
{
    const struct CMUnitTest tests[] = {KERNEL_CASE(status__keeps_the_later_success)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
