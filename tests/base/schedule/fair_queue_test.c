/* The shares that base/schedule/fair_queue.h gives to classes and projects. */
#include "tests/lib/test.h"

#include <string.h>

#include "base/schedule/fair_queue.h"
#include "base/rng.h"

enum { KIB = 1024, MIB = 1024 * KIB, ITEMS_MAX = 512 };

struct stream {
    struct fair_item item; /* First. */
    struct flow flow;
    uint32_t cost;
    uint64_t served, pushed_at;
};

static struct fair_queue queue;
static struct stream streams[ITEMS_MAX];
static uint32_t count;

static int reset(void **state)
{
    (void)state;
    memset(&queue, 0, sizeof queue);
    memset(streams, 0, sizeof streams);
    count = 0;
    return 0;
}

static void push(struct stream *stream)
{
    fair_queue_push(&queue, &stream->item, stream->flow, stream->cost);
}

static struct stream *add_stream(enum flow_class flow_class, uint32_t project, uint32_t cost)
{
    streams[count] = (struct stream){.flow = {.flow_class = flow_class, .project = project}, .cost = cost};
    push(&streams[count]);
    return &streams[count++];
}

/* Each stream asks again as soon as it was served. */
static void serve(uint64_t bytes)
{
    for (uint64_t done = 0; done < bytes;) {
        struct stream *stream = (struct stream *)fair_queue_pop(&queue);

        stream->served += stream->cost;
        done += stream->cost;
        push(stream);
    }
}

static void classes_share_by_weight(void **state)
{
    uint64_t weights = 0;

    (void)state;
    for (enum flow_class c = 0; c < FLOW_CLASSES; c++) {
        add_stream(c, 1, c == FLOW_INTERACTIVE ? 16 * KIB : MIB);
        weights += fair_class_weight(c);
    }
    serve(100 * weights * MIB);
    for (enum flow_class c = 0; c < FLOW_CLASSES; c++)
        assert_in_range(streams[c].served / MIB / fair_class_weight(c), 98, 102);
}

static void streams_and_sizes_win_nothing(void **state)
{
    (void)state;
    for (int i = 0; i < 100; i++)
        add_stream(FLOW_BULK, 1, MIB);
    serve(UINT64_C(500) * MIB); /* Neither does the time before a project came. */
    const struct stream *modest = add_stream(FLOW_BULK, 2, 256 * KIB);
    serve(UINT64_C(1000) * MIB);
    assert_in_range(modest->served / MIB, 495, 505);
}

static void small_requests_go_first(void **state)
{
    struct stream small = {.flow.project = 2, .cost = 16 * KIB};

    (void)state;
    for (enum flow_class c = FLOW_BULK; c < FLOW_CLASSES; c++)
        add_stream(c, 1, MIB);
    for (int i = 0; i < 1000; i++) {
        if (i % 10 == 0)
            serve(1);
        push(&small);
        assert_ptr_equal(fair_queue_pop(&queue), &small.item);
    }
}

static void large_batches_pass_uploads_without_starving_them(void **state)
{
    struct stream batch = {.flow = flow_of_transfer((struct flow){.project = 1}, MIB), .cost = MIB};

    (void)state;
    for (int i = 0; i < 10; i++)
        add_stream(FLOW_BULK, 1, MIB);
    push(&batch);
    assert_ptr_equal(fair_queue_peek(&queue, 1 << FLOW_BULK), &batch.item);
    serve(UINT64_C(900) * MIB);
    for (uint32_t i = 0; i < count; i++)
        assert_int_equal(streams[i].served / MIB, 10);
}

static void more_projects_than_slots(void **state)
{
    (void)state;
    for (uint32_t project = 1; project <= 3 * FAIR_PROJECTS_MAX; project++)
        add_stream(FLOW_BULK, project, MIB);
    serve(UINT64_C(100) * count * MIB);
    for (uint32_t i = 0; i < count; i++)
        assert_in_range(streams[i].served / MIB, 50, 200);
}

static bool is_oldest_of_its_flow(const struct stream *stream)
{
    for (const struct stream *other = streams; other < streams + ITEMS_MAX; other++)
        if (other->pushed_at && other->pushed_at < stream->pushed_at &&
            other->flow.project == stream->flow.project && other->flow.flow_class == stream->flow.flow_class)
            return false;
    return true;
}

static void nothing_is_lost_or_reordered(void **state)
{
    struct rng rng;

    (void)state;
    rng_init(&rng, 1, 0);
    for (uint64_t step = 1; step < 50000; step++) {
        struct stream *stream = &streams[rng_below(&rng, ITEMS_MAX)];

        assert_int_equal(queue.count, count);
        if (!stream->pushed_at) {
            stream->flow = (struct flow){.flow_class = (uint8_t)rng_below(&rng, FLOW_CLASSES),
                                         .project = (uint32_t)rng_below(&rng, 20)};
            stream->cost = (uint32_t)rng_between(&rng, 1, MIB);
            stream->pushed_at = step;
            push(stream);
            count++;
            continue;
        }
        if (step % 2) {
            fair_queue_remove(&queue, &stream->item);
        } else {
            stream = (struct stream *)fair_queue_pop(&queue);
            assert_true(stream->pushed_at && is_oldest_of_its_flow(stream));
        }
        stream->pushed_at = 0;
        count--;
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(classes_share_by_weight, reset),
        cmocka_unit_test_setup(streams_and_sizes_win_nothing, reset),
        cmocka_unit_test_setup(small_requests_go_first, reset),
        cmocka_unit_test_setup(large_batches_pass_uploads_without_starving_them, reset),
        cmocka_unit_test_setup(more_projects_than_slots, reset),
        cmocka_unit_test_setup(nothing_is_lost_or_reordered, reset),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
