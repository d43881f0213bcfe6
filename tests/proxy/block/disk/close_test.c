/* Closing a virtual disk that is no longer this process's. */
#include "tests/lib/cases.h"

#include "tests/lib/disk_cluster.h"

struct stuck {
    struct disk *disk;
    int rc;
};

/* Like a checkpoint that waits for a map that the next writer has deleted. */
WAITS static void stuck_task(void *arg)
{
    struct stuck *stuck = arg;

    stuck->rc = task_sleep(READ_MS * NS_PER_MS);
    disk_task_ends(stuck->disk);
}

static void close__cancels_the_background_work_of_a_disk_that_was_taken_over(struct disk_cluster *f)
{
    struct disk_service *other = disk_cluster_service(f);
    struct disk_shape shape = {.size = 1 << 20};
    struct disk_id id = {{1}};
    struct stuck stuck = {0};
    struct disk *next;

    assert_int_equal(disk_create(f->service, &id, &shape, f->soon, NULL), 0);
    assert_int_equal(disk_open(f->service, &id, NULL, 0, f->soon, &stuck.disk, NULL), 0);
    assert_int_equal(disk_task_begin(stuck.disk, "stuck", stuck_task, &stuck), 0);
    assert_int_equal(disk_open(other, &id, NULL, 0, f->soon, &next, NULL), 0);
    disk_close(stuck.disk);
    assert_int_equal(stuck.rc, -ECANCELED);
    assert_int_equal(disk_zero(next, 0, 4096, false, NULL), 0);
    disk_close(next);
    disk_service_free(other);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DISK_CASE(close__cancels_the_background_work_of_a_disk_that_was_taken_over),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
