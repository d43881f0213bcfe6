/* The edges of splitting text, of lowering its case, and of appending to an array. */
#include "base/words.h"

#include "base/array.h"
#include "tests/lib/test.h"

static void words__skip_separators_and_parts_keep_empty_ones(void **state)
{
    struct slice words = SLICE(", a,, bc "), parts = SLICE("a,"), part;

    (void)state;
    assert_true(slice_is(slice_next_word(&words, " ,"), "a"));
    assert_true(slice_is(slice_next_word(&words, " ,"), "bc"));
    assert_int_equal(slice_next_word(&words, " ,").size, 0);
    assert_true(slice_next_part(&parts, ',', &part) && slice_is(part, "a"));
    assert_true(slice_next_part(&parts, ',', &part) && part.size == 0);
    assert_false(slice_next_part(&parts, ',', &part));
}

static void lower__changes_only_ascii_letters(void **state)
{
    char text[] = "A-\xc3\x84Z";
    struct arena arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_string_equal(text_lower(text), "a-\xc3\x84z");
    assert_null(text_lower(NULL));
    assert_true(slice_equal(arena_lower(&arena, SLICE("A\0B")), SLICE("a\0b")));
    arena_done(&arena);
}

static void append__changes_nothing_when_the_arena_is_full(void **state)
{
    const size_t *items = NULL;
    size_t count = 0;
    struct arena arena;
    int rc = 0;

    (void)state;
    arena_init(&arena, 4 * ARENA_BLOCK_BYTES);
    while (rc == 0)
        rc = ARRAY_APPEND(&arena, items, count, count);
    assert_int_equal(rc, -ENOMEM);
    assert_true(count > 1);
    for (size_t i = 0; i < count; i++)
        assert_int_equal(items[i], i);
    arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(words__skip_separators_and_parts_keep_empty_ones),
        cmocka_unit_test(lower__changes_only_ascii_letters),
        cmocka_unit_test(append__changes_nothing_when_the_arena_is_full),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
