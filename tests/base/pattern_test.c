/* tests/base/pattern_test.c - regular expressions from outside. */
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/regex.h"
#include "tests/lib/test.h"

static struct arena arena;

static struct regex *compile(struct slice pattern)
{
    arena_reset(&arena);
    return regex_compile(&arena, pattern);
}

static bool matches(const char *pattern, const char *text)
{
    struct regex *regex = compile(slice_str(pattern));

    assert_non_null(regex);
    return regex_search(regex, slice_str(text));
}

static void pattern__matches_as_people_expect(void **state)
{
    static const struct { const char *pattern, *yes, *no; } cases[] = {
        { "vm1", "my-vm1-x", "vm2" }, { "^vm1$", "vm1", "vm11" }, { "^.*\\-instance\\-[0-9]+$", "a-instance-42", "a-instance-" },
        { "a|bc|d", "xbcx", "b" }, { "^(ab)+$", "abab", "aba" }, { "^(a|b)*c?$", "abba", "abd" }, { "[^a-c]", "abcd", "abc" },
        { "^[]x]+$", "]x", "[" }, { "\\d\\s\\w", "1 a", "1a" }, { "^x+y$", "xxxy", "y" }, { "^$", "", "a" }, { "a.c", "abc", "ac" },
        { "[\\d.-]$", "a-", "ab" }, { "^(|a)b$", "b", "aab" }, { "1\\.2", "1.2", "1x2" }, { "^(a|b|c)+d$", "abcd", "abc" },
        { "^a{2,3}$", "aa", "a" }, { "(?i)^web", "WEB", "aweb" }, { "^a$", "a", "a\n" },
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        if (!matches(cases[i].pattern, cases[i].yes) || matches(cases[i].pattern, cases[i].no))
            fail_msg("%s", cases[i].pattern);
    }
}

static void pattern__bad_ones_are_refused(void **state)
{
    static const char *const bad[] = { "(", ")", "a)", "[a", "[", "*", "a|*", "[b-a]", "\\", "(a" };
    char                     text[REGEX_PATTERN_MAX + 1];

    (void)state;
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        assert_null(compile(slice_str(bad[i])));
    memset(text, 'a', sizeof text);
    assert_non_null(compile(slice_of(text, REGEX_PATTERN_MAX)));
    assert_null(compile(slice_of(text, sizeof text)));
    memset(text, '(', 100);
    memset(text + 100, ')', 100);
    assert_null(compile(slice_of(text, 200)));
}

/* What takes others for ever. */
static void pattern__no_pattern_is_slow(void **state)
{
    char text[10001];

    (void)state;
    memset(text, 'a', 10000);
    text[10000] = '\0';
    struct regex *regex = compile(SLICE("^(a*)*(a|a?)+[bc]$"));
    assert_false(regex_search(regex, slice_str(text)));
    assert_true(regex_exhausted(regex));

    /* Cheap enough for one text, but not for a list. */
    regex = compile(SLICE("(a|a)+[bc]"));
    assert_false(regex_search(regex, slice_of(text, 12)) || regex_exhausted(regex));
    for (int i = 0; i < 1000; i++)
        regex_search(regex, slice_of(text, 12));
    assert_true(regex_exhausted(regex));

    regex = compile(SLICE(".*web.*-[0-9]+$"));
    for (int i = 0; i < 100000; i++)
        assert_true(regex_search(regex, SLICE("production-web-frontend-17")));
    assert_false(regex_search(regex, SLICE_NONE) || regex_exhausted(regex));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pattern__matches_as_people_expect),
        cmocka_unit_test(pattern__bad_ones_are_refused),
        cmocka_unit_test(pattern__no_pattern_is_slow),
    };
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_done(&arena);
    return failed;
}
