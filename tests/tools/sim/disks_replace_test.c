/* The simulator excuses a disk's wait for a dead drive only on the evidence of the drives. */
#include "tools/sim/disks_replace.h"

#include <stdlib.h>

#include "proxy/block/disk/private.h"
#include "tests/lib/test.h"

enum { DEAD = 2, ON_ALL = 3, ON_DEAD = ON_ALL + 1 };

static const struct disk_id id = {{1}};

WAITS static void fill_journal(struct cluster_node *node, void *arg)
{
    struct disk_log *log = node->life->device->disk_log;
    struct buf_part part = {buf_new(DISK_SECTOR), 0, DISK_SECTOR};
    struct disk_batch batch = {.epoch = 1, .previous = DISK_LOG_ANEW, .parts = &part, .part_count = 1};
    struct disk_log_state state;
    uint32_t *filled = arg;

    memset(part.buf->data, 0, DISK_SECTOR);
    batch.last = node->id == DEAD ? ON_DEAD : ON_ALL;
    assert_int_equal(disk_log_open(log, id.bytes, 1, &state), 0);
    assert_int_equal(disk_log_append(log, id.bytes, &batch), 0);
    buf_unref(part.buf);
    ++*filled;
}

static bool is_justified(const struct cluster *cluster, uint64_t shown, uint64_t packed)
{
    struct head head = {.journals = 3, .journal = {1, DEAD, 3}, .shown_seq = shown, .view.seq = packed};

    return disks_wait_is_justified(cluster, &id, &head, DEAD);
}

static void judge_heads(bool killed)
{
    struct cluster *cluster = calloc(1, sizeof *cluster);
    uint32_t filled = 0;

    if (!cluster)
        abort();
    cluster_init(cluster, 1, &scenario_find("disks-damage")->options, false);
    cluster->started = fill_journal;
    cluster->started_arg = &filled;
    for (uint32_t node = 1; node <= cluster->options.nodes; node++)
        cluster_start(cluster, node);
    sim_run_until(&cluster->sim, cluster->sim.now + 20 * NS_PER_S);
    assert_int_equal(filled, cluster->options.nodes);
    if (killed)
        cluster_kill(cluster, DEAD, true);
    sim_run_until(&cluster->sim, cluster->sim.now + 5 * NS_PER_S);

    assert_true(is_justified(cluster, ON_DEAD, 0));
    assert_false(is_justified(cluster, 0, 0));
    assert_false(is_justified(cluster, ON_ALL, 0));
    assert_false(is_justified(cluster, ON_DEAD + 1, 0));
    assert_false(is_justified(cluster, ON_DEAD, ON_DEAD));
    cluster_done(cluster);
    free(cluster);
}

static void disks_replace__only_for_a_batch_that_the_dead_drive_alone_has_held(void **state)
{
    (void)state;
    judge_heads(false);
    judge_heads(true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(disks_replace__only_for_a_batch_that_the_dead_drive_alone_has_held)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
