/* Maps in another storage policy than their data. */
#include "proxy/block/disk/map_class.h"
#include "tests/lib/compare.h"
#include "tests/lib/disk_model.h"
#include "tests/lib/test.h"

enum { LEAVES = 3, LEAF_BYTES = NODE_SPOTS * BLOCK_BYTES, REPLICATED = 0, CODED = 1 };

static uint64_t segment_of_leaf(struct model *m, uint64_t leaf)
{
    uint64_t ref;

    assert_int_equal(map_ref(m->disk, leaf, true, &ref, NULL), 0);
    return node_ref_segment(ref);
}

/* Returns the policy that the leaf is in afterwards. */
static uint16_t change_leaf(struct model *m, uint64_t leaf)
{
    uint64_t newest = m->disk->head.view.checkpoint.segment, place;
    uint32_t sum;

    model_write(m, leaf * LEAF_BYTES, BLOCK_BYTES);
    assert_int_equal(disk_checkpoint(m->disk, NULL), 0);
    assert_int_equal(map_look(m->disk, leaf * NODE_SPOTS, 1, &place, &sum, NULL), 0);
    assert_int_equal(segment_policy(m->disk, place_segment(place)), m->disk->head.policy);
    assert_compare(segment_of_leaf(m, leaf), >, place_segment(place));
    assert_compare(segment_of_leaf(m, leaf), >, newest);
    return segment_policy(m->disk, segment_of_leaf(m, leaf));
}

static bool has_little_room(void *ctx, uint16_t device, uint64_t *ret_room, uint64_t *ret_total)
{
    (void)ctx;
    (void)device;
    *ret_total = UINT64_C(1) << 40;
    *ret_room = *ret_total / 12;
    return true;
}

static void moves_and_falls_back(struct disk_cluster *f)
{
    struct model m;

    model_start(&m, f, (uint64_t)LEAVES * LEAF_BYTES, REPLICATED);
    for (uint64_t leaf = 0; leaf < LEAVES; leaf++)
        assert_int_equal(change_leaf(&m, leaf), REPLICATED);
    disk_maps_ignore_classes(f->service, true);
    assert_int_equal(change_leaf(&m, 0), CODED);
    f->service->o.directory.device_room = has_little_room;
    assert_int_equal(change_leaf(&m, 1), REPLICATED);
    f->service->o.directory.device_room = NULL;

    map_class_tick(m.disk);
    while (m.disk->map_class.moving)
        assert_int_equal(task_sleep(NS_PER_MS), 0);
    disk_cluster_kill(f);
    model_open(&m);
    for (uint64_t leaf = 0; leaf < LEAVES; leaf++)
        assert_int_equal(segment_policy(m.disk, segment_of_leaf(&m, leaf)), CODED);
    model_check_all(&m);
    model_end(&m);
}

static void groups_go(struct disk_cluster *f)
{
    struct model m;

    model_start(&m, f, LEAF_BYTES, REPLICATED);
    for (int i = 0; i < 20; i++) {
        disk_maps_ignore_classes(f->service, i % 2);
        assert_int_equal(change_leaf(&m, 0), i % 2);
    }
    assert_compare(m.disk->table.count, <, 8);
    model_end(&m);
}

static void keeps_redundancy(struct disk_cluster *f)
{
    struct model m;

    disk_maps_ignore_classes(f->service, true);
    model_start(&m, f, LEAF_BYTES, CODED);
    assert_int_equal(change_leaf(&m, 0), CODED);
    assert_true(disk_maps_lack_policy(f->service, CODED));
    model_end(&m);
}

static void run(void **state)
{
    disk_cluster_run((void (*)(struct disk_cluster *)) * state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        {"map_class__a_map_moves_to_its_policy_while_that_has_room", run, NULL, NULL, moves_and_falls_back},
        {"map_class__groups_that_end_early_leave_the_table", run, NULL, NULL, groups_go},
        {"map_class__a_less_redundant_policy_gets_no_map", run, NULL, NULL, keeps_redundancy},
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
