/* Goal: rings follow the drive classes through adoption, failures and changes, and unsafe changes are refused.
 * Method: the coordinator and the automatic rebuild run on virtual time in a model, where copying takes none. */
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/json.h"
#include "cluster/drives/class_calls.h"
#include "cluster/drives/rebuild.h"
#include "cluster/drives/ring_calls.h"
#include "cluster/members/cluster_members.h"
#include "control/steward.h"
#include "tests/lib/cloud_model.h"

#define LAYOUT "aaabbbccc"
#define ADOPT "{'subject': 'metadata', 'class': 'ssd'}"
enum { DRIVES = sizeof LAYOUT - 1, TURN_S = 5, TURNS = 16, RETURN_S = 70 };

static const char *const names[] = {"index-3", "object-replicated-3"};
static const char *const keys[] = {"ring/index-3", "ring/object-replicated-3"};

static struct ring **ring_of(struct cloud *cloud, int i)
{
    return i ? &cloud->rings->object[0] : &cloud->rings->index[0].ring;
}

static void detect(struct cloud *cloud, const char *kinds)
{
    for (int id = 0; id < DRIVES; id++)
        snprintf(cloud->detector->room[id].detected_class, DRIVE_CLASS_BYTES, "%s",
                 kinds[id] == 's' ? "ssd" : "hdd");
}

WAITS static void start(struct cloud *cloud, const char *kinds)
{
    struct steward_options options = {.env = cloud->env,
                                      .control = cloud->control,
                                      .ctx = cloud,
                                      .device_up = cloud->directory.device_up,
                                      .class_rule = cloud_class_rule_recorded};

    detect(cloud, kinds);
    for (int i = 0; i < 2; i++) {
        uint8_t *data;
        size_t size;

        assert_int_equal(ring_encode(*ring_of(cloud, i), &data, &size, NULL), 0);
        assert_int_equal(control_put(cloud->control, slice_str(keys[i]), slice_of(data, size), NULL), 0);
        free(data);
    }
    assert_int_equal(steward_start(&options, &cloud->rebalance->steward), 0);
    assert_int_equal(rebuild_start(cloud), 0);
}

WAITS static void finish(struct cloud *cloud)
{
    periodic_stop(&cloud->rebalance->rebuild_job);
    steward_stop(cloud->rebalance->steward);
}

WAITS static void load_ring(struct cloud *cloud, int i)
{
    struct control_entry entry;

    assert_int_equal(control_get(cloud->control, slice_str(keys[i]), &cloud->arena, &entry), 0);
    ring_unref(*ring_of(cloud, i));
    assert_int_equal(ring_parse(entry.value, ring_of(cloud, i), NULL), 0);
}

WAITS static void follow(struct cloud *cloud, int i)
{
    load_ring(cloud, i);
    struct ring_progress done = {.epoch = ring_epoch(*ring_of(cloud, i)), .done = true};
    for (uint32_t id = 0; id < DRIVES && ring_moving(*ring_of(cloud, i)); id++)
        if (cloud->detector->up[id])
            assert_int_equal(ring_progress_put(cloud->control, names[i], (uint16_t)id, &done), 0);
}

/* Once the rings have settled: an 'x' for each drive that has partitions. */
WAITS static void expect(struct cloud *cloud, const char *index, const char *objects)
{
    for (int turn = 0; turn < TURNS; turn++) {
        model_pass(TURN_S);
        follow(cloud, 0);
        follow(cloud, 1);
    }
    for (int i = 0; i < 2; i++) {
        const struct ring *ring = *ring_of(cloud, i);
        char used[] = ".........";
        struct ring_set set;

        for (uint32_t partition = 0; partition < ring_partitions(ring); partition++) {
            ring_lookup(ring, partition, &set);
            for (unsigned slot = 0; slot < set.count; slot++)
                used[set.device[slot]] = 'x';
        }
        assert_string_equal(used, i ? objects : index);
        assert_int_equal(ring_moving(ring), 0);
    }
}

/* 'refusal' is a part of the error, or NULL. */
WAITS static void call(struct cloud *cloud, __typeof__(class_call_set) handler, const char *body,
                       const char *refusal)
{
    json_t *request = model_json(body), *answer = NULL;
    struct error err = {0};
    int rc = handler(cloud, request, &answer, &err);

    if (refusal ? rc == 0 || !strstr(err.text, refusal) : rc != 0)
        fail_msg("%s: %s", body, rc ? err.text : "accepted");
    json_decref(request);
    json_decref(answer);
}

static void existing_cluster__moves_only_on_command_and_back(struct cloud_model *m)
{
    struct cloud *cloud = &m->cloud;

    start(cloud, "shhshhshh");
    assert_int_equal(drive_classes_init(cloud, NULL), 0);
    expect(cloud, "xxxxxxxxx", "xxxxxxxxx");
    call(cloud, class_call_bind, ADOPT, NULL);
    call(cloud, class_call_bind, "{'subject': 'replicated-3', 'class': 'hdd'}", NULL);
    expect(cloud, "x..x..x..", ".xx.xx.xx");
    for (int id = 0; id < DRIVES; id++) /* As for a coordinator that has not heard the nodes. */
        cloud->detector->room[id].detected_class[0] = '\0';
    expect(cloud, "x..x..x..", ".xx.xx.xx");
    call(cloud, class_call_set, "{'class': 'ssd', 'devices': [1]}", NULL);
    expect(cloud, "xx.x..x..", "..x.xx.xx");
    call(cloud, class_call_bind, "{'subject': 'metadata', 'class': 'any'}", NULL);
    expect(cloud, "xxxxxxxxx", "..x.xx.xx");
    assert_compare(ring_device(cloud->rings->index[0].ring, 8)->weight, ==, 100);
    finish(cloud);
}

static void new_cluster__of_one_class_keeps_its_rings(struct cloud_model *m)
{
    uint64_t epoch = ring_epoch(m->cloud.rings->index[0].ring);

    assert_int_equal(drive_classes_init(&m->cloud, NULL), 0);
    start(&m->cloud, "hhhhhhhhh");
    expect(&m->cloud, "xxxxxxxxx", "xxxxxxxxx");
    call(&m->cloud, class_call_set, "{'class': 'ssd', 'devices': [0]}", NULL);
    expect(&m->cloud, "xxxxxxxxx", "xxxxxxxxx");
    assert_int_equal(ring_epoch(m->cloud.rings->index[0].ring), epoch);
    call(&m->cloud, class_call_set, "{'class': 'ssd', 'devices': [3, 6]}", NULL);
    expect(&m->cloud, "x..x..x..", "xxxxxxxxx");
    finish(&m->cloud);
}

static void failed_ssds__are_rebuilt_on_hard_disks_until_they_return(struct cloud_model *m)
{
    start(&m->cloud, "shhshhshh");
    call(&m->cloud, class_call_bind, ADOPT, NULL);
    expect(&m->cloud, "x..x..x..", "xxxxxxxxx");
    m->cloud.detector->up[6] = false;
    model_pass(REBUILD_AFTER_S);
    expect(&m->cloud, "x..x...xx", "xxxxxx.xx");
    m->cloud.detector->up[3] = false;
    model_pass(REBUILD_AFTER_S);
    expect(&m->cloud, "xxx.xx.xx", "xxx.xx.xx");
    m->cloud.detector->up[3] = m->cloud.detector->up[6] = true;
    model_pass(RETURN_S);
    expect(&m->cloud, "x..x..x..", "xxxxxxxxx");
    finish(&m->cloud);
}

static void round_under_way__is_taken_back_when_its_target_fails(struct cloud_model *m)
{
    start(&m->cloud, "shhshhshh");
    call(&m->cloud, class_call_bind, ADOPT, NULL);
    m->cloud.detector->up[6] = false;
    model_pass(REBUILD_AFTER_S);
    expect(&m->cloud, "x..x...xx", "xxxxxx.xx");
    finish(&m->cloud);
}

static void rebuild__is_held_back_if_the_class_has_no_room(struct cloud_model *m)
{
    start(&m->cloud, "shhshhshh");
    call(&m->cloud, class_call_bind, "{'subject': 'replicated-3', 'class': 'hdd'}", NULL);
    expect(&m->cloud, "xxxxxxxxx", ".xx.xx.xx");
    for (uint32_t id = 0; id < DRIVES; id++)
        model_fill_drive(m, (uint16_t)id, id % 3 ? 50 : 1);
    m->cloud.detector->up[8] = false;
    model_pass(REBUILD_AFTER_S);
    expect(&m->cloud, "xxxxxxxx.", ".xx.xx.xx");
    finish(&m->cloud);
}

static void idle_drive__must_be_drained_before_it_leaves(struct cloud_model *m)
{
    start(&m->cloud, "shhshhshh");
    call(&m->cloud, class_call_bind, ADOPT, NULL);
    call(&m->cloud, class_call_bind, "{'subject': 'replicated-3', 'class': 'ssd'}", NULL);
    expect(&m->cloud, "x..x..x..", "x..x..x..");
    assert_int_equal(cluster_check_unused(&m->cloud, 0, 1, NULL), -EBUSY);
    finish(&m->cloud);
}

static void refused__bad_names_and_a_class_that_is_too_small(struct cloud_model *m)
{
    detect(&m->cloud, "sshshhhhh");
    call(&m->cloud, class_call_set, "{'class': 'any', 'devices': [1]}", "a drive class is a name");
    call(&m->cloud, class_call_set, "{'class': '', 'devices': [1]}", "a drive class is a name");
    call(&m->cloud, class_call_set, "{'class': 'ssd', 'devices': [8, 65537]}", "no drive 65537");
    call(&m->cloud, class_call_bind, "{'subject': 'ec-4-2', 'class': 'ssd'}", "no such policy");
    call(&m->cloud, class_call_bind, "{'subject': 'metadata', 'class': 'sdd'}", "no drive has the class sdd");
    call(&m->cloud, class_call_bind, "{'subject': 'replicated-3', 'class': 'ssd'}", "only 2 of 3 replicas");
    call(&m->cloud, class_call_bind, "{'subject': 'replicated-3', 'class': 'hdd'}", NULL);
    call(&m->cloud, class_call_set, "{'class': 'ssd', 'devices': [2]}", "only 2 of 3 replicas");
    call(&m->cloud, class_call_set, "{'class': 'ssd', 'devices': [2], 'force': true}", NULL);
}

static void refused__without_room_for_what_would_move(struct cloud_model *m)
{
    detect(&m->cloud, "shhshhshh");
    for (uint32_t id = 0; id < DRIVES; id++)
        model_fill_drive(m, (uint16_t)id, 50);
    call(&m->cloud, class_call_bind, ADOPT, "drive 0 would be more than 90% full");
    for (uint32_t id = 0; id < DRIVES; id++)
        m->cloud.detector->room[id].blob_bytes = MODEL_DRIVE_BYTES / 100 * 45;
    call(&m->cloud, class_call_bind, ADOPT, NULL);
    call(&m->cloud, class_call_bind, "{'subject': 'replicated-3', 'class': 'ssd'}", "90% full");
}

static void room__for_metadata_is_judged_by_the_indexes(struct cloud_model *m)
{
    detect(&m->cloud, "shhshhshh");
    for (uint32_t id = 0; id < DRIVES; id++) {
        model_fill_drive(m, (uint16_t)id, 50);
        m->cloud.detector->room[id].index_bytes = MODEL_DRIVE_BYTES / 100 * 30;
    }
    call(&m->cloud, class_call_bind, ADOPT, "drive 0 would be more than 90% full");
    for (uint32_t id = 0; id < DRIVES; id++)
        m->cloud.detector->room[id].index_bytes = MODEL_DRIVE_BYTES / 100;
    call(&m->cloud, class_call_bind, ADOPT, NULL);
}

static void hard_disks__go_by_the_class_and_then_by_the_kernel(struct cloud_model *m)
{
    const char *expected = "hshssh";
    struct drive_classes classes;
    struct arena arena;

    detect(&m->cloud, "shhsshshh");
    call(&m->cloud, class_call_set, "{'class': 'hdd', 'devices': [0]}", NULL);
    call(&m->cloud, class_call_set, "{'class': 'ssd', 'devices': [1]}", NULL);
    call(&m->cloud, class_call_set, "{'class': 'bulk', 'devices': [2, 3]}", NULL);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(drive_classes_read(&m->cloud, &arena, &classes, NULL), 0);
    for (int id = 0; expected[id]; id++)
        assert_int_equal(drive_is_hard_disk(&classes, &m->cloud.plan->devices[id]), expected[id] == 'h');
    arena_done(&arena);
}

static void bind__does_not_need_a_node_that_was_never_heard(struct cloud_model *m)
{
    detect(&m->cloud, "shhshhshh");
    m->cloud.detector->view[2] = (struct node_view){0};
    call(&m->cloud, class_call_bind, ADOPT, NULL);
}

/* Of the index ring, 'later_s' after every drive has reported this. */
WAITS static json_int_t estimate_after(struct cloud *cloud, uint64_t items_left, int later_s)
{
    struct ring_progress said = {.epoch = ring_epoch(*ring_of(cloud, 0)),
                                 .items_done = 10,
                                 .items_left = items_left,
                                 .ms = 10000,
                                 .advanced_s = (uint64_t)(env_wall(cloud->env) / NS_PER_S)};
    json_t *request = json_object(), *answer = NULL;

    for (uint32_t id = 0; id < DRIVES; id++)
        assert_int_equal(ring_progress_put(cloud->control, names[0], (uint16_t)id, &said), 0);
    model_pass(later_s);
    assert_int_equal(ring_call_status(cloud, request, &answer, &(struct error){0}), 0);
    json_int_t seconds = json_number_of(json_array_get(json_object_get(answer, "rings"), 0), "seconds_left");
    json_decref(request);
    json_decref(answer);
    return seconds;
}

static void round_under_way__has_no_estimate_while_a_drive_hangs(struct cloud_model *m)
{
    start(&m->cloud, "shhshhshh");
    call(&m->cloud, class_call_bind, ADOPT, NULL);
    model_pass(TURN_S);
    load_ring(&m->cloud, 0);
    assert_int_equal(estimate_after(&m->cloud, 1000, 20), 1001);
    assert_int_equal(estimate_after(&m->cloud, 1000, 200), -1);
    assert_int_equal(estimate_after(&m->cloud, 1, 20), -1);
    assert_int_equal(estimate_after(&m->cloud, 0, 1), -1);
    finish(&m->cloud);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CLOUD_MODEL_TEST(round_under_way__has_no_estimate_while_a_drive_hangs, LAYOUT),
        CLOUD_MODEL_TEST(existing_cluster__moves_only_on_command_and_back, LAYOUT),
        CLOUD_MODEL_TEST(new_cluster__of_one_class_keeps_its_rings, LAYOUT),
        CLOUD_MODEL_TEST(failed_ssds__are_rebuilt_on_hard_disks_until_they_return, LAYOUT),
        CLOUD_MODEL_TEST(round_under_way__is_taken_back_when_its_target_fails, LAYOUT),
        CLOUD_MODEL_TEST(rebuild__is_held_back_if_the_class_has_no_room, LAYOUT),
        CLOUD_MODEL_TEST(idle_drive__must_be_drained_before_it_leaves, LAYOUT),
        CLOUD_MODEL_TEST(refused__bad_names_and_a_class_that_is_too_small, LAYOUT),
        CLOUD_MODEL_TEST(refused__without_room_for_what_would_move, LAYOUT),
        CLOUD_MODEL_TEST(room__for_metadata_is_judged_by_the_indexes, LAYOUT),
        CLOUD_MODEL_TEST(hard_disks__go_by_the_class_and_then_by_the_kernel, LAYOUT),
        CLOUD_MODEL_TEST(bind__does_not_need_a_node_that_was_never_heard, LAYOUT),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
