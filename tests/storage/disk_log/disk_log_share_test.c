/* Which of the queued batches a commit takes. */
#include "tests/lib/test.h"

#include "base/schedule/io_queue.h"
#include "storage/disk_log/disk_log_share.h"

enum { KIB = 1024, COMMITS = 400, DISKS = 3 };

static int64_t read_clock(struct env *env)
{
    (void)env;
    return NS_PER_S;
}

static void share__large_batches_gain_nothing_and_delay_no_small_one(void **state)
{
    static const struct env_ops ops = {.now = read_clock};
    static struct env env = {.ops = &ops};
    static struct device device;
    static struct disk_log log = {.env = &env, .device = &device};
    static struct dlog_shares shares;
    static struct dlog_op batches[DISKS] = {{.kind = DLOG_OP_APPEND, .flow.project = 1, .bytes = 64 * KIB},
                                            {.kind = DLOG_OP_APPEND, .flow.project = 2, .bytes = 512 * KIB},
                                            {.kind = DLOG_OP_APPEND, .flow.project = 2, .bytes = 4 * KIB}};
    uint32_t taken[DISKS] = {0};

    (void)state;
    device.queue = io_queue_get(&env, "drive");
    for (int commit = 0; commit < COMMITS; commit++) {
        for (int i = 0; i < DISKS; i++)
            batches[i].next = i + 1 < DISKS ? &batches[i + 1] : NULL;
        log.op_first = batches;
        uint32_t due = dlog_defer_excess(&log, &shares);
        for (struct dlog_op *op = log.op_first; due > 0; op = op->next, due--) {
            dlog_charge_share(&shares, op);
            taken[op - batches]++;
        }
    }
    assert_int_equal(taken[0], COMMITS);
    assert_in_range(taken[1], COMMITS / 9, COMMITS / 7);
    assert_int_equal(taken[2], COMMITS);
    io_queue_unref(device.queue);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(share__large_batches_gain_nothing_and_delay_no_small_one),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
