/* tests/control/steward_test.c - rings that an operator wants otherwise, changed step by step. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/env_kernel.h"
#include "control/steward.h"
#include "ring/builder.h"
#include "tests/lib/test.h"
#include "tests/lib/tree.h"

struct fixture {
    bool            all_judge;
    uint16_t        carried;   /* A device that is in another machine. */
    struct env     *env;
    struct control *control;
    struct builder *builder;
    struct steward *steward;
};

static void put_builder(struct fixture *f)
{
    uint8_t *data;
    size_t   size;

    assert_int_equal(builder_encode(f->builder, &data, &size, NULL), 0);
    assert_int_equal(control_put(f->control, SLICE("ring-builder/index-3"), slice_of(data, size), NULL), 0);
    free(data);
}

/* The ring as it is published now, to unref. */
static struct ring *ring_now(struct fixture *f)
{
    struct control_entry entry;
    struct arena         arena;
    struct ring         *ring;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(control_get(f->control, SLICE("ring/index-3"), &arena, &entry), 0);
    assert_int_equal(ring_parse(entry.value, &ring, NULL), 0);
    arena_done(&arena);
    return ring;
}

static void add(struct fixture *f, uint16_t id)
{
    char               name[8];
    struct ring_device device = { .id = id, .region = 1, .zone = id, .node = id, .weight = 100, .host = name, .name = name };

    snprintf(name, sizeof name, "d%u", id);
    assert_int_equal(builder_add(f->builder, &device, NULL, NULL), 0);
}

static bool all_judge(void *ctx, const char *ring)
{
    return ((struct fixture *)ctx)->all_judge && strcmp(ring, "index-3") == 0;
}

static bool carried(void *ctx, struct ring_device *device)
{
    if (device->id != ((struct fixture *)ctx)->carried || device->node == 9)
        return false;
    device->node = 9;
    device->host = "elsewhere";
    return true;
}

static void start(struct fixture *f)
{
    struct steward_options options = { .env = f->env, .control = f->control, .ctx = f, .all_judge = all_judge, .carried = carried, .tick_ms = 2 };

    assert_int_equal(steward_start(&options, &f->steward), 0);
}

static void setup(struct fixture *f)
{
    struct builder_options options = { .part_power = 5, .replicas = 3, .hash_seed = 9 };
    struct ring           *ring;
    uint8_t               *data;
    size_t                 size;

    assert_int_equal(builder_new(&options, &f->builder, NULL), 0);
    for (uint16_t id = 1; id <= 4; id++)
        add(f, id);
    assert_int_equal(builder_rebalance(f->builder, &(struct builder_rebalance) { .now = 1, .seed = 1 }, NULL, NULL), 0);
    assert_int_equal(ring_make(f->builder, 1, NULL, &ring, NULL), 0);
    assert_int_equal(ring_encode(ring, &data, &size, NULL), 0);
    assert_int_equal(control_put(f->control, SLICE("ring/index-3"), slice_of(data, size), NULL), 0);
    free(data);
    ring_unref(ring);
    start(f);
}

static uint32_t slots_of(const struct ring *ring, uint16_t id, bool joining)
{
    struct ring_set set;
    uint32_t        count = 0;

    for (uint32_t p = 0; p < ring_partitions(ring); p++) {
        ring_lookup(ring, p, &set);
        for (uint8_t i = 0; i < set.count; i++)
            count += (joining ? set.joining[i] : set.device[i]) == id;
    }
    return count;
}

/* Waits for a ring that is newer and says whether something moves; to unref. */
static struct ring *next_ring(struct fixture *f, uint64_t after)
{
    for (int i = 0; i < 2000; i++) {
        struct ring *ring = ring_now(f);
        if (ring_epoch(ring) > after)
            return ring;
        ring_unref(ring);
        task_sleep(2 * NS_PER_MS);
    }
    fail_msg("no ring after epoch %llu", (unsigned long long)after);
    return NULL;
}

static void say_whole(struct fixture *f, const struct ring *ring, uint16_t except)
{
    struct ring_progress progress = { .epoch = ring_epoch(ring), .done = true };

    for (uint16_t id = 1; id < ring_device_end(ring); id++)
        if (id != except && slots_of(ring, id, true))
            assert_int_equal(ring_progress_put(f->control, "index-3", id, &progress), 0);
}

static void follows(struct fixture *f)
{
    struct ring *ring = ring_now(f);
    uint64_t     epoch = 1;
    uint32_t     steps = 0;

    add(f, 5);
    assert_int_equal(builder_remove(f->builder, 2, NULL), 0);
    put_builder(f);
    while (slots_of(ring, 2, false) || slots_of(ring, 5, false) < 20) {
        ring_unref(ring);
        ring = next_ring(f, epoch);
        assert_int_equal(ring_epoch(ring), epoch + 1);
        epoch++;
        /* Joint and settled take turns; nothing settles before all have said that they are whole. */
        assert_int_equal(ring_moving(ring) != 0, epoch % 2 == 0);
        if (ring_moving(ring)) {
            struct ring *still;

            say_whole(f, ring, 5);
            task_sleep(20 * NS_PER_MS);
            still = slots_of(ring, 5, true) ? ring_now(f) : next_ring(f, epoch);
            assert_int_equal(ring_epoch(still), slots_of(ring, 5, true) ? epoch : epoch + 1);
            ring_unref(still);
            say_whole(f, ring, 0);
        }
        assert_true(++steps < 20);
    }
    ring_unref(ring);
    task_sleep(50 * NS_PER_MS);
    ring = ring_now(f);
    assert_int_equal(ring_moving(ring), 0);   /* And then it rests. */
    ring_unref(ring);
}

/* A device that was to take over is gone: all goes back, and another takes its place. */
static void undoes(struct fixture *f)
{
    struct ring *ring;

    add(f, 5);
    put_builder(f);
    ring = next_ring(f, 1);
    assert_true(slots_of(ring, 5, true) > 0);
    ring_unref(ring);
    assert_int_equal(builder_remove(f->builder, 5, NULL), 0);
    put_builder(f);
    ring = next_ring(f, 2);
    assert_int_equal(ring_moving(ring), 0);
    assert_int_equal(slots_of(ring, 5, false), 0);
    assert_int_equal(slots_of(ring, 1, false) + slots_of(ring, 2, false) + slots_of(ring, 3, false) + slots_of(ring, 4, false), 96);
    ring_unref(ring);
}

static void pauses(struct fixture *f)
{
    struct ring *ring;

    assert_int_equal(control_put(f->control, SLICE("ring-steward/paused"), SLICE("1"), NULL), 0);
    task_sleep(20 * NS_PER_MS);
    add(f, 5);
    put_builder(f);
    task_sleep(50 * NS_PER_MS);
    ring = ring_now(f);
    assert_int_equal(ring_epoch(ring), 1);
    ring_unref(ring);
    assert_int_equal(control_delete(f->control, SLICE("ring-steward/paused"), NULL), 0);
    ring_unref(next_ring(f, 1));
}

/* Each device that holds something must say so, but for one that is lost. */
static void asks_all(struct fixture *f)
{
    struct ring_progress progress = { .epoch = 2, .done = true };
    struct ring         *ring;

    f->all_judge = true;
    add(f, 5);
    assert_int_equal(builder_remove(f->builder, 2, NULL), 0);
    put_builder(f);
    ring = next_ring(f, 1);
    say_whole(f, ring, 0);
    ring_unref(ring);
    for (uint16_t id = 1; id <= 5; id++) {
        task_sleep(20 * NS_PER_MS);
        ring = ring_now(f);
        assert_int_equal(ring_epoch(ring), 2);   /* The last one, 4, has not spoken. */
        ring_unref(ring);
        if (id != 2 && id != 4)
            assert_int_equal(ring_progress_put(f->control, "index-3", id, &progress), 0);
    }
    assert_int_equal(ring_progress_put(f->control, "index-3", 4, &progress), 0);
    ring_unref(next_ring(f, 2));
}

/* Sees a round through; the weight that the device has in it. */
static double round_with(struct fixture *f, uint64_t epoch, uint16_t id)
{
    struct ring *ring = next_ring(f, epoch - 1);
    double       weight = ring_device(ring, id)->weight;

    assert_true(ring_epoch(ring) == epoch && ring_moving(ring));
    say_whole(f, ring, 0);
    ring_unref(ring);
    return weight;
}

static void mark_out(struct fixture *f, uint32_t id)
{
    Rs__RingOutage        outage = RS__RING_OUTAGE__INIT;
    const Rs__RingOutage *before;
    struct arena          arena;
    uint64_t              revision;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(ring_outage_get(f->control, "index-3", &arena, &before, &revision), 0);
    arena_done(&arena);
    outage.out = &id;
    outage.n_out = id != RING_NONE;
    assert_int_equal(ring_outage_put(f->control, "index-3", &outage, revision), 0);
}

static void rebuilds(struct fixture *f)
{
    struct ring *ring;

    put_builder(f);
    mark_out(f, 2);
    ring = next_ring(f, 1);
    assert_int_equal(ring_moving(ring), slots_of(ring, 2, false));
    ring_unref(ring);

    assert_int_equal(control_put(f->control, SLICE(STEWARD_PAUSED), SLICE("1"), NULL), 0);
    mark_out(f, RING_NONE);   /* It returns before the round is over. */
    ring = next_ring(f, 2);
    assert_true(ring_moving(ring) == 0 && slots_of(ring, 2, false) == 24);
    ring_unref(ring);

    mark_out(f, 2);
    assert_int_equal(control_delete(f->control, SLICE(STEWARD_PAUSED), NULL), 0);
    assert_true(round_with(f, 4, 2) == 0);
    ring = next_ring(f, 4);
    assert_true(ring_device(ring, 2) && slots_of(ring, 2, false) == 0);
    ring_unref(ring);

    mark_out(f, RING_NONE);
    assert_true(round_with(f, 6, 2) == 100);
    ring = next_ring(f, 6);
    assert_int_equal(slots_of(ring, 2, false), 24);
    ring_unref(ring);
}

static void steps(struct fixture *f)
{
    assert_int_equal(control_put(f->control, SLICE(STEWARD_STEP), SLICE("40"), NULL), 0);
    f->steward = steward_stop(f->steward);   /* It may be within a turn that does not know of the step. */
    add(f, 5);
    put_builder(f);
    start(f);
    assert_true(round_with(f, 2, 5) == 40);
    assert_true(round_with(f, 4, 5) == 80);
    assert_true(round_with(f, 6, 5) == 100);
}

static void relocates(struct fixture *f)
{
    struct ring *joint, *ring;

    add(f, 5);
    put_builder(f);
    joint = next_ring(f, 1);
    f->carried = 5;
    ring = next_ring(f, 2);
    assert_int_equal(ring_device(ring, 5)->node, 9);
    assert_int_equal(slots_of(ring, 5, true), slots_of(joint, 5, true));
    say_whole(f, ring, 0);
    ring_unref(ring);
    ring_unref(joint);
    ring_unref(next_ring(f, 3));
    add(f, 6);
    put_builder(f);   /* Which has it in its old place. */
    ring = next_ring(f, 4);
    assert_true(slots_of(ring, 6, true) > 0);
    assert_string_equal(ring_device(ring, 5)->host, "elsewhere");
    ring_unref(ring);
}

static void run_task(struct env *env, void *arg)
{
    void         (*fn)(struct fixture *f) = *(void (**)(struct fixture *))arg;
    struct fixture f = { .env = env };
    char           dir[] = "/tmp/steward_test.XXXXXX";

    assert_non_null(mkdtemp(dir));
    assert_int_equal(control_open_embedded(env, dir, NULL, &f.control, NULL), 0);
    setup(&f);
    fn(&f);
    steward_stop(f.steward);
    builder_free(f.builder);
    control_close(f.control);
    test_remove_tree(dir);
}

static void run(void **state)
{
    void (*fn)(struct fixture *f) = *state;
    struct kernel_options options = { .cpu_threads = 1, .io_threads = 2, .node_id = 1 };

    assert_int_equal(kernel_main(&options, run_task, &fn), 0);
}

#define CASE(name, test) { #name, run, NULL, NULL, (void *)(test) }

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(steward__moves_until_the_ring_is_as_wanted, follows),
        CASE(steward__takes_back_what_cannot_be_done, undoes),
        CASE(steward__begins_nothing_while_paused, pauses),
        CASE(steward__hears_all_where_all_judge, asks_all),
        CASE(steward__rebuilds_a_device_that_is_out_and_takes_it_back, rebuilds),
        CASE(steward__changes_weights_step_by_step, steps),
        CASE(steward__follows_a_drive_to_another_machine, relocates),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
