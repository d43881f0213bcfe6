/* tests/tools/sim/disk_model_test.c - the model of a disk: what must be refused is, and what a real disk does never is. */
#include "tools/sim/disk_model.h"

#include <string.h>

#include "base/rng.h"
#include "tests/lib/test.h"

/* --- Known cases. --- */

static void model__acknowledged_writes_are_read(void **state)
{
    struct content *c = content_new(4, NULL);
    struct writer   w = { MODEL_NEVER };
    uint32_t        first, second;

    (void)state;
    assert_true(content_read(c, 0, 0, 1, 2));
    first = content_write(c, &w, 0, 2, 7, 3);
    assert_true(content_read(c, 0, 7, 4, 5));      /* Seen before its answer: ... */
    assert_false(content_read(c, 0, 0, 6, 8));     /* ... it stays seen. */
    assert_true(content_read(c, 1, 0, 6, 8));      /* The next sector may still be old. */
    assert_true(content_written(c, first, 9));
    assert_false(content_read(c, 1, 0, 10, 11));
    second = content_write(c, &w, 0, 2, 8, 12);
    assert_true(content_written(c, second, 13));
    assert_false(content_read(c, 0, 7, 14, 15));
    assert_true(content_read(c, 1, 7, 11, 15));    /* A read that began before the second write. */
    assert_true(content_read(c, 3, 0, 14, 15));
    assert_false(content_read(c, 3, 7, 14, 15));
    content_free(c);
}

static void model__what_was_not_answered_is_decided_by_the_next_writer(void **state)
{
    struct content *c = content_new(2, NULL);
    struct writer   w = { MODEL_NEVER };
    uint32_t        late;

    (void)state;
    content_write(c, &w, 0, 2, 7, 1);
    content_fence(c, &w, 5);
    assert_true(content_read(c, 0, 0, 6, 7));      /* It never came there... */
    assert_false(content_read(c, 0, 7, 8, 9));     /* ...and does not any more. */
    assert_true(content_read(c, 1, 7, 6, 7));
    assert_false(content_read(c, 1, 0, 8, 9));
    late = content_write(c, &w, 0, 1, 9, 10);
    assert_false(content_read(c, 0, 9, 11, 12));
    assert_false(content_written(c, late, 13));
    content_free(c);
}

static void model__stills_of_one_moment_agree(void **state)
{
    struct content *a = content_new(1, NULL), *b = content_new(1, NULL), *clone;
    struct writer   w = { MODEL_NEVER };
    struct moment   moment = { 1, 20 };
    struct still   *of_a = still_new(a, &moment), *of_b = still_new(b, &moment);
    uint32_t        sector;

    (void)state;
    assert_true(content_written(a, content_write(a, &w, 0, 1, 7, 2), 3));
    assert_true(content_written(b, content_write(b, &w, 0, 1, 8, 4), 5));
    assert_true(still_read(of_b, 0, 8));
    assert_false(still_read(of_a, 0, 0));          /* 7 was there before 8 was. */
    assert_true(still_read(of_a, 0, 7));
    assert_true(still_possible(of_a, &sector));
    clone = content_new(1, of_a);
    assert_false(content_read(clone, 0, 0, 30, 31));
    assert_true(content_read(clone, 0, 7, 30, 31));
    content_free(clone);
    still_free(of_a);
    still_free(of_b);
    content_free(a);
    content_free(b);
}

/* --- A real register, whose requests overlap: nothing that it does may be refused. --- */

enum { REQUESTS = 6, EVENTS = 400, ROUNDS = 300 };

struct request {
    bool     busy, done, read;
    uint32_t write, value, begin;
};

static void run(struct rng *rng)
{
    struct content *c = content_new(1, NULL);
    struct writer   w = { MODEL_NEVER };
    struct request  requests[REQUESTS] = { { 0 } };
    uint32_t        now = 0, value = 0, values = 0;

    for (uint32_t i = 0; i < EVENTS; i++) {
        struct request *r = &requests[rng_below(rng, REQUESTS)];

        now++;
        if (!r->busy) {
            *r = (struct request) { .busy = true, .read = rng_chance(rng, 1, 2), .begin = now };
            r->value = rng_chance(rng, 1, 4) ? 0 : ++values;
            if (!r->read)
                r->write = content_write(c, &w, 0, 1, r->value, now);
        } else if (!r->done) {
            r->done = true;
            if (r->read)
                r->value = value;
            else
                value = r->value;
        } else {
            assert_true(r->read ? content_read(c, 0, r->value, r->begin, now) : content_written(c, r->write, now));
            r->busy = false;
        }
        if (rng_chance(rng, 1, 40))                /* Its answer got lost. */
            r->busy = false;
    }
    content_free(c);
}

static void model__a_real_register_is_never_refused(void **state)
{
    struct rng rng;

    (void)state;
    rng_init(&rng, 11, 1);
    for (uint32_t i = 0; i < ROUNDS; i++)
        run(&rng);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(model__acknowledged_writes_are_read),
        cmocka_unit_test(model__what_was_not_answered_is_decided_by_the_next_writer),
        cmocka_unit_test(model__stills_of_one_moment_agree),
        cmocka_unit_test(model__a_real_register_is_never_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
