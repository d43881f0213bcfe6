/* Goal: a healthy hard disk is not taken for hung, however much work waits for it; one that stops is.
 * Method: its I/O queue is kept full on virtual time, and it serves one operation after the other. */
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#include "base/schedule/io_queue.h"
#include "storage/node/watchdog.h"
#include "tests/lib/cloud_model.h"

enum {
    OPERATIONS_PER_S = 150,
    BYTES_PER_S = 150 * 1000 * 1000,
    OPERATION_BYTES = 9 * 1024 * 1024, /* The largest group commit of a data file. */
    CALLERS = 4 * IO_QUEUE_DEPTH,
    BUSY_TICKS = 120
};

struct hard_disk {
    struct device device;
    struct watchdog watchdog;
    int64_t free_at, longest_ns;
    unsigned callers;
};

WAITS static void keep_busy(void *arg)
{
    struct hard_disk *disk = arg;
    enum io_kind kind = disk->callers++ % IO_TURN;
    struct io_ticket ticket;
    int rc = 0;

    while (rc == 0 && io_queue_enter(disk->device.queue, kind, 0, &ticket) == 0) {
        disk->free_at += NS_PER_S / OPERATIONS_PER_S + OPERATION_BYTES * NS_PER_S / BYTES_PER_S;
        if (disk->free_at - ticket.started > disk->longest_ns)
            disk->longest_ns = disk->free_at - ticket.started;
        rc = task_sleep_until(disk->free_at);
        io_queue_leave(&ticket);
    }
}

WAITS static void watch(struct hard_disk *disk)
{
    for (int tick = 0; tick < BUSY_TICKS; tick++) {
        assert_int_equal(task_sleep(DEVICE_CHECK_MS * NS_PER_MS), 0);
        watchdog_tick(&disk->watchdog, &disk->device);
    }
}

static void busy_is_not_hung(struct cloud_model *m)
{
    struct env *env = m->cloud.env;
    struct hard_disk disk = {
        .free_at = env_now(env),
        .device = {.state = DEVICE_IN_SERVICE, .path = "disk", .queue = io_queue_get(env, "disk")}};
    struct task_group callers;

    task_group_init(&callers, env->sched);
    for (int i = 0; i < CALLERS; i++)
        assert_int_equal(task_spawn(env->sched, &callers, "caller", keep_busy, &disk), 0);
    watch(&disk);
    /* One slot stays free for bulk work. */
    assert_int_equal(io_queue_waiting(disk.device.queue), CALLERS - (IO_QUEUE_DEPTH - 1));
    assert_int_equal(disk.watchdog.hangs, 0);
    assert_compare(disk.longest_ns, <, DEVICE_HANG_MS * NS_PER_MS);

    disk.free_at += NS_PER_MS * 2 * DEVICE_HANG_MS;
    watch(&disk);
    assert_int_equal(disk.watchdog.hangs, 1);
    assert_int_equal(disk.device.state, DEVICE_IN_SERVICE); /* It returns although it is still busy. */
    task_group_close(&callers);
    io_queue_unref(disk.device.queue);
}

int main(void)
{
    const struct CMUnitTest tests[] = {CLOUD_MODEL_TEST(busy_is_not_hung, "aaa")};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
