/* A backup that has lost its claim leaves a later backup's status alone. */
#include "admin/backup/control/control_backups.c" // NOLINT(bugprone-suspicious-include)
#include "base/env_kernel.h"
#include "tests/lib/test.h"
#include "tests/lib/tree.h"

WAITS static void end_late(struct env *env, void *dir)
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

static void status__keeps_the_later_success(void **state)
{
    char dir[] = "/tmp/stalled_test.XXXXXX";

    (void)state;
    assert_non_null(mkdtemp(dir));
    assert_int_equal(kernel_main(NULL, end_late, dir), 0);
    test_remove_tree(dir);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(status__keeps_the_later_success)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
