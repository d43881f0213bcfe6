/* tests/lib/cases.c - see cases.h. */
#include "tests/lib/cases.h"

#include <stdlib.h>

#include "tests/lib/disk_cluster.h"
#include "tests/lib/object_cluster.h"
#include "tests/lib/tree.h"

static void run_on_kernel(const struct test_case *test)
{
    char dir[] = "/tmp/ringstack-test-XXXXXX";

    assert_non_null(mkdtemp(dir));
    assert_int_equal(kernel_main(NULL, test->on_kernel, dir), 0);
    test_remove_tree(dir);
}

WAITS static void run_on_rows(struct row_cluster *c, void *arg)
{
    const struct test_case *test = arg;

    test->on_rows(c);
}

void test_case_run(void **state)
{
    struct test_case *test = *state;

    if (test->on_kernel)
        run_on_kernel(test);
    else if (test->on_rows)
        row_cluster_run(test->devices, test->replicas ? test->replicas : test->devices, run_on_rows, test);
    else if (test->on_disks)
        disk_cluster_run(test->on_disks);
    else
        object_cluster_run(test->on_objects);
}
