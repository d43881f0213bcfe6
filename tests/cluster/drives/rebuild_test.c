/* Goal: drives that stay down are marked out after the delay, unless a reason holds that back, which the status names.
 * Method: the watcher runs on virtual time in a model of a cluster. tests/ring/outage_test.c has more layouts. */
#include "tests/lib/test.h"

#include "cluster/drives/rebuild.h"
#include "control/steward.h"
#include "tests/lib/cloud_model.h"

/* The watcher looks every second, and reviews every 30 s while no drive changes. */
enum { SOON_S = 3, REVIEW_S = 30 + SOON_S, RETURN_S = 60, OVERDUE_S = REBUILD_AFTER_S + SOON_S };

static bool never(void *ctx, const char *ring)
{
    (void)ctx;
    (void)ring;
    return false;
}

/* The coordinator moves nothing, so the rings stay as the model made them. */
WAITS static struct steward *coordinator(struct env *env, struct control *control)
{
    struct steward_options options = {.env = env, .control = control, .moves = never};
    struct steward *steward;

    assert_int_equal(steward_start(&options, &steward), 0);
    model_pass(SOON_S);
    return steward;
}

WAITS static void watch(struct cloud *cloud)
{
    cloud->rebalance->steward = coordinator(cloud->env, cloud->control);
    assert_int_equal(rebuild_start(cloud), 0);
    model_pass(RETURN_S + SOON_S);
}

WAITS static void finish(struct cloud *cloud)
{
    periodic_stop(&cloud->rebalance->rebuild_job);
    steward_stop(cloud->rebalance->steward);
}

WAITS static void call(struct cloud *cloud, __typeof__(rebuild_set) handler, const char *body)
{
    json_t *request = model_json(body), *answer = NULL;
    struct error err = {0};

    if (handler(cloud, request, &answer, &err) != 0)
        fail_msg("%s: %s", body, err.text);
    json_decref(request);
    json_decref(answer);
}

static void expect_list(const json_t *ring, const char *name, const char *wanted)
{
    char *text = json_dumps(json_object_get(ring, name), JSON_COMPACT);

    assert_string_equal(text ? text : "[]", wanted);
    free(text);
}

/* Of both rings. 'why' is a part of the reason. */
WAITS static void expect(struct cloud *cloud, const char *out, const char *held_back, const char *why)
{
    json_t *status = NULL;
    struct error err;

    assert_int_equal(rebuild_status(cloud, NULL, &status, &err), 0);
    for (size_t i = 0; i < 2; i++) {
        const json_t *ring = json_array_get(json_object_get(status, "rings"), i);
        const char *reason = ring ? json_string_value(json_object_get(ring, "why")) : "";

        if (*why ? !strstr(reason, why) : *reason)
            fail_msg("the reason is '%s', not '%s'", reason, why);
        expect_list(ring, "out", out);
        expect_list(ring, "held_back", held_back);
    }
    json_decref(status);
}

#define expect_out(cloud, out) expect(cloud, out, "[]", "")
#define expect_held_back(cloud, held_back, why) expect(cloud, "[]", held_back, why)

/* --- When. --- */

static void delay__out_after_it_and_in_after_a_minute_of_service(struct cloud_model *m)
{
    watch(&m->cloud);
    model_set_node_up(m, 4, false);
    model_pass(REBUILD_AFTER_S - SOON_S);
    expect_out(&m->cloud, "[]");
    model_pass(SOON_S + SOON_S);
    expect_out(&m->cloud, "[6,7]");
    model_set_node_up(m, 4, true);
    model_pass(RETURN_S - SOON_S);
    expect_out(&m->cloud, "[6,7]");
    model_pass(SOON_S + SOON_S);
    expect_out(&m->cloud, "[]");
    finish(&m->cloud);
}

static void delay__starts_again_when_the_drive_was_seen(struct cloud_model *m)
{
    watch(&m->cloud);
    m->cloud.detector->up[7] = false;
    model_pass(REBUILD_AFTER_S - SOON_S);
    m->cloud.detector->up[7] = true;
    model_pass(SOON_S);
    m->cloud.detector->up[7] = false;
    model_pass(REBUILD_AFTER_S - SOON_S);
    expect_out(&m->cloud, "[]");
    model_pass(SOON_S + SOON_S);
    expect_out(&m->cloud, "[7]");
    finish(&m->cloud);
}

static void delay__never_holds_until_one_is_set(struct cloud_model *m)
{
    watch(&m->cloud);
    call(&m->cloud, rebuild_set, "{'after_seconds': 0}");
    m->cloud.detector->up[7] = false;
    model_pass(OVERDUE_S);
    expect_out(&m->cloud, "[]");
    call(&m->cloud, rebuild_set, "{'after_seconds': 30}");
    model_pass(SOON_S);
    expect_out(&m->cloud, "[7]");
    finish(&m->cloud);
}

static void maintenance__of_all_nodes_puts_the_delay_off(struct cloud_model *m)
{
    watch(&m->cloud);
    call(&m->cloud, rebuild_maintenance, "{'on': true}");
    m->cloud.detector->up[7] = false;
    model_pass(OVERDUE_S);
    call(&m->cloud, rebuild_maintenance, "{'on': false}");
    model_pass(REBUILD_AFTER_S - SOON_S);
    expect_out(&m->cloud, "[]");
    model_pass(SOON_S + SOON_S);
    expect_out(&m->cloud, "[7]");
    finish(&m->cloud);
}

static void maintenance__of_one_node_covers_no_other(struct cloud_model *m)
{
    watch(&m->cloud);
    call(&m->cloud, rebuild_maintenance, "{'on': true, 'node': 3, 'force': true}");
    model_set_node_up(m, 3, false);
    model_pass(OVERDUE_S);
    expect_out(&m->cloud, "[]");
    model_set_node_up(m, 3, true);
    m->cloud.detector->up[7] = false;
    model_pass(OVERDUE_S);
    expect_out(&m->cloud, "[7]");
    finish(&m->cloud);
}

static void coordinator__alone_decides(struct cloud_model *m)
{
    struct steward *other = coordinator(&m->node[2].env.env, m->cloud.control);

    watch(&m->cloud);
    m->cloud.detector->up[7] = false;
    model_pass(OVERDUE_S);
    expect_out(&m->cloud, "[]");
    steward_stop(other);
    model_pass(STEWARD_LEASE_S);
    expect_out(&m->cloud, "[7]");
    finish(&m->cloud);
}

/* --- Why not. --- */

static void held_back__by_too_many_drives_down(struct cloud_model *m)
{
    watch(&m->cloud);
    model_set_node_up(m, 3, false);
    model_set_node_up(m, 4, false);
    model_pass(OVERDUE_S);
    expect_held_back(&m->cloud, "[4,5,6,7]", "4 of 8 drives are down, which is over the limit of 40%");
    call(&m->cloud, rebuild_set, "{'max_percent': 50}");
    model_pass(SOON_S);
    expect_held_back(&m->cloud, "[4,5,6,7]", "too few replicas left to rebuild from");
    model_set_node_up(m, 3, true);
    model_pass(RETURN_S - SOON_S);
    expect_out(&m->cloud, "[]"); /* The other node may be about to return too. */
    model_pass(2 * SOON_S);
    expect_out(&m->cloud, "[6,7]");
    finish(&m->cloud);
}

static void held_back__on_three_machines_by_one_but_not_by_a_drive(struct cloud_model *m)
{
    watch(&m->cloud);
    model_set_node_up(m, 3, false);
    model_pass(OVERDUE_S);
    expect_held_back(&m->cloud, "[4,5]", "too few hosts");
    m->cloud.detector->up[4] = true;
    model_pass(RETURN_S + SOON_S);
    expect_out(&m->cloud, "[5]");
    finish(&m->cloud);
}

static void held_back__by_too_few_drives(struct cloud_model *m)
{
    watch(&m->cloud);
    m->cloud.detector->up[2] = false;
    model_pass(OVERDUE_S);
    expect_held_back(&m->cloud, "[2]", "fewer than 3 drives would remain");
    m->cloud.detector->up[2] = true;
    model_pass(SOON_S);
    expect_out(&m->cloud, "[]");
    finish(&m->cloud);
}

static void fill_all(struct cloud_model *m, unsigned percent)
{
    for (uint32_t i = 0; i < m->plan.device_count; i++)
        model_fill_drive(m, (uint16_t)i, percent);
}

/* The other drive of the machine has to take all of it. */
static void held_back__by_space_until_some_is_freed(struct cloud_model *m)
{
    watch(&m->cloud);
    fill_all(m, 46);
    m->cloud.detector->up[5] = false;
    model_pass(OVERDUE_S);
    expect_held_back(&m->cloud, "[5]", "drive 4 would be more than 90% full");
    fill_all(m, 44);
    model_pass(REVIEW_S);
    expect_out(&m->cloud, "[5]");
    finish(&m->cloud);
}

static void held_back__a_second_fault_leaves_the_first_mark(struct cloud_model *m)
{
    watch(&m->cloud);
    m->cloud.detector->up[5] = false;
    model_pass(OVERDUE_S);
    m->cloud.detector->up[4] = false;
    model_pass(OVERDUE_S);
    expect(&m->cloud, "[5]", "[4]", "too few hosts");
    finish(&m->cloud);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CLOUD_MODEL_TEST(delay__out_after_it_and_in_after_a_minute_of_service, "aabbccdd"),
        CLOUD_MODEL_TEST(delay__starts_again_when_the_drive_was_seen, "aabbccdd"),
        CLOUD_MODEL_TEST(delay__never_holds_until_one_is_set, "aabbccdd"),
        CLOUD_MODEL_TEST(maintenance__of_all_nodes_puts_the_delay_off, "aabbccdd"),
        CLOUD_MODEL_TEST(maintenance__of_one_node_covers_no_other, "aabbccdd"),
        CLOUD_MODEL_TEST(coordinator__alone_decides, "aabbccdd"),
        CLOUD_MODEL_TEST(held_back__by_too_many_drives_down, "aabbccdd"),
        CLOUD_MODEL_TEST(held_back__on_three_machines_by_one_but_not_by_a_drive, "aabbcc"),
        CLOUD_MODEL_TEST(held_back__by_too_few_drives, "abc"),
        CLOUD_MODEL_TEST(held_back__by_space_until_some_is_freed, "aabbcc"),
        CLOUD_MODEL_TEST(held_back__a_second_fault_leaves_the_first_mark, "aabbcc"),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
