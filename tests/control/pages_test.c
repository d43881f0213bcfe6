/* Pages of a range hold each key once, also where one key is the beginning of the next. */
#include "control/pages.h"

#include "base/log.h"
#include "tests/lib/control_face.h"
#include "tests/lib/test.h"

static void pages__give_each_key_of_the_range_once(struct control_face *f)
{
    static const char *const keys[] = {"p/", "p/a", "p/a-", "p/a-b", "p/b"};
    const uint32_t count = sizeof keys / sizeof *keys;

    assert_int_equal(control_put(f->control, SLICE("p0"), SLICE("outside"), NULL), 0);
    for (uint32_t i = 0; i < count; i++)
        assert_int_equal(control_put(f->control, slice_str(keys[i]), SLICE("1"), NULL), 0);
    for (uint32_t limit = 1; limit <= count + 1; limit++) {
        struct control_pages pages = {f->control, SLICE("p/"), SLICE("p0"), limit, .arena = &f->arena};
        uint32_t seen = 0;
        int rc = 0;

        while (control_next_page(&pages, &rc)) {
            assert_in_range(pages.count, 1, limit);
            for (uint32_t i = 0; i < pages.count; i++, seen++)
                assert_true(seen < count && slice_is(pages.entries[i].key, keys[seen]));
        }
        assert_int_equal(rc, 0);
        assert_int_equal(seen, count);
    }
}

static void pages__tell_an_error_from_an_empty_range(struct control_face *f)
{
    struct control_pages empty = {f->control, SLICE("p/"), SLICE("p0"), .arena = &f->arena};
    struct control_pages refused = {f->control, .limit = CONTROL_RANGE_MAX + 1, .arena = &f->arena};
    int rc = 0;

    assert_false(control_next_page(&empty, &rc));
    assert_int_equal(rc, 0);
    assert_false(control_next_page(&refused, &rc));
    assert_int_equal(rc, -E_LIMIT);
}

static void peek__gives_the_revision_and_whether_there_is_a_key(struct control_face *f)
{
    uint64_t written, revision;
    bool any;

    assert_int_equal(control_put(f->control, SLICE("p/a"), SLICE("1"), &written), 0);
    assert_int_equal(control_peek(f->control, SLICE("p/"), SLICE("p0"), &any, NULL), 0);
    assert_true(any);
    assert_int_equal(control_peek(f->control, SLICE("q/"), SLICE("q0"), &any, &revision), 0);
    assert_false(any);
    assert_true(revision >= written);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CONTROL_FACE_TESTS(pages__give_each_key_of_the_range_once),
        CONTROL_FACE_TEST(pages__tell_an_error_from_an_empty_range, CONTROL_FACE_EMBEDDED),
        CONTROL_FACE_TEST(peek__gives_the_revision_and_whether_there_is_a_key, CONTROL_FACE_EMBEDDED),
    };

    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
