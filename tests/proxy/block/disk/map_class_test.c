/* Maps in another storage policy than their data. */
#include "proxy/block/disk/map_class.h"
#include "proxy/block/disk/scan/scan.h"
#include "tests/lib/compare.h"
#include "tests/lib/disk_model.h"
#include "tests/lib/test.h"

enum { LEAVES = 3, LEAF_BYTES = NODE_SPOTS * BLOCK_BYTES, REPLICATED = 0, CODED = 1 };

static bool refuses[2]; /* By policy. */
static uint32_t refusals[2];

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names. */
__typeof__(segment_store_chunks) __real_segment_store_chunks, __wrap_segment_store_chunks;
__typeof__(bundles_rewrite) __real_bundles_rewrite, __wrap_bundles_rewrite;

int __wrap_segment_store_chunks(struct disk *disk, const struct segment_about *about,
                                struct buf *const *chunk, struct error *err)
{
    uint16_t policy = segment_policy(disk, about->number);

    refusals[policy] += refuses[policy];
    return refuses[policy] ? -ENOSPC : __real_segment_store_chunks(disk, about, chunk, err);
}

int __wrap_bundles_rewrite(struct disk_service *s, const struct shard *shard, const struct bundle_key *key,
                           const struct bundle_plan *plan, struct bundles **io_bundles, struct error *err)
{
    refusals[plan->policy] += refuses[plan->policy];
    return refuses[plan->policy] ? -ENOSPC : __real_bundles_rewrite(s, shard, key, plan, io_bundles, err);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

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

static void checkpoint_falls_back(struct disk_cluster *f)
{
    struct model m;

    disk_maps_ignore_classes(f->service, true);
    model_start(&m, f, LEAF_BYTES, REPLICATED);
    refuses[CODED] = true;
    assert_int_equal(change_leaf(&m, 0), REPLICATED);
    assert_int_equal(refusals[CODED], 1);
    disk_cluster_kill(f);
    model_open(&m);
    model_check_all(&m);
    model_end(&m);
}

static void cleaner_reaches_data(struct disk_cluster *f)
{
    enum { MAP_GROUPS = 12, BLOCKS = 256 };
    static struct scan_group groups[MAP_GROUPS + 1];
    struct scan_group *listed[MAP_GROUPS + 1];
    uint8_t needed[2][BLOCKS / 8] = {[REPLICATED] = {0xff}, [CODED] = {1}}; /* The maps are cheaper. */
    struct head_usage sum = {0};
    struct model m;

    for (uint32_t i = 0; i <= MAP_GROUPS; i++) {
        uint16_t policy = i < MAP_GROUPS ? CODED : REPLICATED;

        groups[i] = (struct scan_group){.about.policy = policy, .named = 1, .complete = 1};
        groups[i].segment[0] =
            (struct scan_segment){.needed = needed[policy], .blocks = BLOCKS, .k = f->policies[policy].k};
        listed[i] = &groups[i];
    }
    f->service->o.limits.dead_blocks = 1;
    disk_maps_ignore_classes(f->service, true);
    model_start(&m, f, LEAF_BYTES, REPLICATED);
    map_class_choose(m.disk);
    refuses[CODED] = refuses[REPLICATED] = true; /* The groups have no blobs to copy. */
    struct scan scan = {.disk = m.disk, .group = listed, .count = MAP_GROUPS + 1, .next_group = 1};
    assert_int_equal(reclaim_blocks(&scan, &sum, NULL), -ENOSPC);
    assert_int_equal(refusals[CODED], 1);
    assert_int_equal(refusals[REPLICATED], 1);
    refuses[CODED] = refuses[REPLICATED] = false;
    model_end(&m);
}

static void maps_count_apart(struct disk_cluster *f)
{
    enum { GROUPS = 3, BLOCKS = 256 };
    static struct scan_group groups[GROUPS];
    struct scan_group *listed[] = {&groups[0], &groups[1], &groups[2]};
    struct model m;

    for (uint32_t i = 0; i < GROUPS; i++) {
        groups[i] = (struct scan_group){.about.policy = REPLICATED, .named = 1, .complete = 1, .in_tree = 1};
        groups[i].segment[0] =
            (struct scan_segment){.blocks = BLOCKS, .live = BLOCKS, .k = 1, .leaf = SEGMENT_INDEXED};
    }
    groups[0].about.policy = CODED;
    groups[0].segment[0] =
        (struct scan_segment){.blocks = BLOCKS / 8, .live = 1, .k = 1, .leaf = SEGMENT_MAP};
    f->service->o.limits.dead_blocks = 1;
    disk_maps_ignore_classes(f->service, true);
    model_start(&m, f, (uint64_t)LEAVES * LEAF_BYTES, REPLICATED);
    for (uint64_t leaf = 0; leaf < LEAVES; leaf++)
        change_leaf(&m, leaf);
    groups[0].key = bundle_key_of(segment_of_leaf(&m, 0), groups[0].about.blob);
    struct scan scan = {
        .disk = m.disk, .group = listed, .count = GROUPS, .ignored_ratio = SCAN_RATIO_WHOLE / 8};
    assert_int_equal(scan_plan(&scan, NULL), 0);
    assert_int_equal(groups[1].estimated & groups[2].estimated, 1);
    assert_int_equal(groups[0].estimated, 0);
    free(scan.reach.leaves);

    scan.reach = (struct scan_reach){0};
    groups[0].segment[0].live = groups[0].segment[0].blocks * BLOCK_BYTES / NODE_UNIT;
    assert_int_equal(scan_plan(&scan, NULL), 0);
    assert_int_equal(groups[0].estimated, 1);
    free(scan.reach.leaves);
    model_end(&m);
}

static void round_knows_policy(struct disk_cluster *f)
{
    struct error err = {0};
    struct model m;

    disk_maps_ignore_classes(f->service, true);
    model_start(&m, f, LEAF_BYTES, REPLICATED);
    m.disk->map_class = (struct map_class){.look_at = TASK_FOREVER}; /* No tick, as in maintenance. */
    assert_int_equal(clean_once(m.disk, &err), 0);
    assert_int_equal(m.disk->head.view.checkpoint.segment, 0);
    assert_true(m.disk->map_class.has_policy);
    model_end(&m);
}

static void run(void **state)
{
    memset(refuses, 0, sizeof refuses);
    memset(refusals, 0, sizeof refusals);
    disk_cluster_run((void (*)(struct disk_cluster *)) * state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        {"map_class__a_map_moves_to_its_policy_while_that_has_room", run, NULL, NULL, moves_and_falls_back},
        {"map_class__groups_that_end_early_leave_the_table", run, NULL, NULL, groups_go},
        {"map_class__a_less_redundant_policy_gets_no_map", run, NULL, NULL, keeps_redundancy},
        {"map_class__a_refused_checkpoint_goes_beside_the_data", run, NULL, NULL, checkpoint_falls_back},
        {"map_class__a_round_without_a_checkpoint_knows_the_policy", run, NULL, NULL, round_knows_policy},
        {"map_class__scans_judge_maps_by_their_own_garbage", run, NULL, NULL, maps_count_apart},
        {"map_class__refused_maps_do_not_end_a_round", run, NULL, NULL, cleaner_reaches_data},
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
