/* tests/base/typed_test.c - files, numbers and booleans as people write them. */
#include "base/typed.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/config.h"
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#define COUNT(array) (sizeof(array) / sizeof(array)[0])

static void text__any_encoding_and_line_end(void **state)
{
    const struct slice files[] = {
        SLICE("\xc3\xa4\nz\n"),
        SLICE("\xef\xbb\xbf\xc3\xa4\r\nz\r\n"),
        SLICE("\xc3\xa4\rz\r"),
        SLICE("\xff\xfe\xe4\0\r\0\n\0z\0\n\0"),
        SLICE("\xfe\xff\0\xe4\0\n\0z\0\r"),
    };
    char *text;

    (void)state;
    for (size_t i = 0; i < COUNT(files); i++) {
        assert_int_equal(typed_text(files[i], &text, NULL), 0);
        assert_string_equal(text, "\xc3\xa4\nz\n");
        free(text);
    }
    assert_int_equal(typed_text(SLICE("z\0z\0"), &text, NULL), -E_SYNTAX);
    assert_int_equal(typed_text(SLICE("\xff\xfez"), &text, NULL), -E_SYNTAX);
}

static void numbers__spellings(void **state)
{
    const char *const millions[] = {"1000000",     "+1000000",     "1,000,000",          "1_000_000",
                                    "1 000 000",   "1.000.000",    "1'000'000",          "1e6",
                                    "1.0E+06",     "1000000.0",    "01000000",           "1.000e6",
                                    "1,000,000.0", "1.000.000,00", "1\u00a0000\u00a0000"};
    const char *const refused[] = {"",   "-1", "1.000", "1,5", "1,00,0", "1,000_000", "1,000,00",
                                   "1.", "e3", "1e",    "1 2", "0x10",   "1e20",      "18446744073709551616"};
    uint64_t integer;
    double real;

    (void)state;
    for (size_t i = 0; i < COUNT(millions); i++) {
        assert_true(typed_integer(millions[i], &integer));
        assert_compare(integer, ==, 1000000);
        assert_true(typed_real(millions[i], &real));
        assert_compare(real, ==, 1e6);
    }
    for (size_t i = 0; i < COUNT(refused); i++)
        assert_false(typed_integer(refused[i], &integer));
    assert_true(typed_integer("18446744073709551615", &integer));
    assert_compare(integer, ==, UINT64_MAX);
    assert_true(typed_real("100,5", &real));
    assert_compare(real, ==, 100.5);
    assert_true(typed_real("0,125", &real));
    assert_compare(real, ==, 0.125);
}

static void sizes__spellings(void **state)
{
    const char *const sizes[] = {"1536M", "1536 MiB", "1536mb", "1.5G", "1,5 GB", "1,536Mi", "1610612736 B"};
    const char *const refused[] = {"M", "1X", "1iB", "1.5", "1.000M", "1MBs", "20000000T"};
    uint64_t bytes;

    (void)state;
    for (size_t i = 0; i < COUNT(sizes); i++) {
        assert_true(typed_size(sizes[i], &bytes));
        assert_compare(bytes, ==, UINT64_C(1536) << 20);
    }
    for (size_t i = 0; i < COUNT(refused); i++)
        assert_false(typed_size(refused[i], &bytes));
}

static void mib__a_bare_number_keeps_its_unit(void **state)
{
    const char *const sizes[] = {"1536", "1,536", "1536M", "1536 MiB", "1.5G", "1610612736B"};
    const char *const refused[] = {"", "G", "1.5", "512K", "1536B", "-1", "25%"};
    uint64_t mib;

    (void)state;
    for (size_t i = 0; i < COUNT(sizes); i++) {
        assert_true(typed_mib(sizes[i], &mib));
        assert_compare(mib, ==, 1536);
    }
    for (size_t i = 0; i < COUNT(refused); i++)
        assert_false(typed_mib(refused[i], &mib));
    assert_true(typed_mib("0G", &mib));
    assert_compare(mib, ==, 0);
}

static void seconds__spellings(void **state)
{
    const char *const durations[] = {"5400", "05400",  "5,400",      "5.4e3", "5400s",
                                     "90m",  "90 min", "90 Minutes", "1.5h",  "0.0625d"};
    const char *const refused[] = {"",   "m",   "0.5",    "0.5s", "500ms", "1h30m",
                                   "1w", "-1m", "1.000h", "10 ",  "1e18d"};
    uint64_t seconds;

    (void)state;
    for (size_t i = 0; i < COUNT(durations); i++) {
        assert_true(typed_seconds(durations[i], &seconds));
        assert_compare(seconds, ==, 5400);
    }
    for (size_t i = 0; i < COUNT(refused); i++)
        assert_false(typed_seconds(refused[i], &seconds));
}

static void config__comments_quotes_and_letter_case(void **state)
{
    static const char *const strings[][2] = {
        {"a", "x y"}, {"b", "x#y;z"}, {"c", "x # y"}, {"d", ""}, {"e", "'x' y"}};
    struct config *config;
    const char *text;
    uint64_t number;
    bool flag;

    (void)state;
    assert_int_equal(
        config_parse(SLICE("\xef\xbb\xbf[s] # one\ra =\u00a0x y\t; two\rb = x#y;z\rc = \"x # y\" # three\r"
                           "d = # none\re = 'x' y\rn = 4,000 # GB\rf = TRUE\r"),
                     "t", &config, NULL),
        0);
    struct config_section *section = config_find(config, "s", "");
    for (size_t i = 0; i < COUNT(strings); i++) {
        assert_int_equal(config_string(section, strings[i][0], NULL, &text, NULL), 0);
        assert_string_equal(text, strings[i][1]);
    }
    assert_compare(config_u64(section, "n", 0, 0, 9999, &number, NULL), ==, 0);
    assert_compare(number, ==, 4000);
    assert_compare(config_bool(section, "f", false, &flag, NULL), ==, 0);
    assert_true(flag);
    config_free(config);
}

static void pasted__blanks_and_quotes_become_plain(void **state)
{
    char text[] =
        "\u201ca\u00a0b\u201d\u200b:\u3000\u201ec\u201c \u2018d\u2019 O\u2019Neil \u201c\n\u201d \u00fc\xc2";

    (void)state;
    typed_blanks(text);
    typed_quotes(text);
    assert_string_equal(text, "\"a b\": \"c\" 'd' O\u2019Neil \u201c\n\u201d \u00fc\xc2");
}

static void pasted__quotes_within_a_string_stay(void **state)
{
    char text[] = "{\"meta\": \"3.5\\\" \u201cold\u201d\", \u201cid\u201d: 1}";

    (void)state;
    typed_json(text);
    assert_string_equal(text, "{\"meta\": \"3.5\\\" \u201cold\u201d\", \"id\": 1}");
}

static void config__pasted_lines_and_fractions(void **state)
{
    struct config *config;
    const char *text;
    double weight;

    (void)state;
    assert_int_equal(config_parse(SLICE("\u00a0[device\u00a00]\u202f\n\u00a0\n\u00a0# a = b\n"
                                        "\u00a0a\u00a0=\u200912.5\u200b\nb = 0,25\nc = 3.638\nd = 1.500\n"
                                        "e = 100.5\npath = \u201c/srv/a b\u201d\n"),
                                  "t", &config, NULL),
                     0);
    struct config_section *section = config_find(config, "device", "0");
    assert_compare(config_real(section, "a", 1, 100, &weight, NULL), ==, 0);
    assert_compare(weight, ==, 12.5);
    assert_compare(config_real(section, "b", 1, 100, &weight, NULL), ==, 0);
    assert_compare(weight, ==, 0.25);
    assert_compare(config_real(section, "c", 1, 100, &weight, NULL), ==, 0);
    assert_compare(weight, ==, 3638 / 1000.0);
    assert_compare(config_real(section, "none", 7, 100, &weight, NULL), ==, 0);
    assert_compare(weight, ==, 7);
    assert_int_equal(config_real(section, "d", 1, 100, &weight, NULL), -E_SYNTAX);
    assert_int_equal(config_real(section, "e", 1, 100, &weight, NULL), -E_LIMIT);
    assert_int_equal(config_path(section, "path", NULL, &text, NULL), 0);
    assert_string_equal(text, "/srv/a b");
    config_free(config);
}

static void config__a_path_named_with_its_comment_is_still_found(void **state)
{
    char directory[] = "/tmp/ringstack-test  # XXXXXX", line[64];
    struct config *config;
    const char *path;

    (void)state;
    assert_non_null(mkdtemp(directory));
    snprintf(line, sizeof line, "path = %s\n", directory);
    assert_int_equal(config_parse(slice_str(line), "t", &config, NULL), 0);
    assert_int_equal(config_path(config_find(config, "", ""), "path", NULL, &path, NULL), 0);
    assert_int_equal(rmdir(directory), 0);
    assert_string_equal(path, directory);
    assert_int_equal(config_path(config_find(config, "", ""), "path", NULL, &path, NULL), 0);
    assert_string_equal(path, "/tmp/ringstack-test");
    config_free(config);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(text__any_encoding_and_line_end),
        cmocka_unit_test(numbers__spellings),
        cmocka_unit_test(sizes__spellings),
        cmocka_unit_test(mib__a_bare_number_keeps_its_unit),
        cmocka_unit_test(seconds__spellings),
        cmocka_unit_test(config__comments_quotes_and_letter_case),
        cmocka_unit_test(pasted__blanks_and_quotes_become_plain),
        cmocka_unit_test(pasted__quotes_within_a_string_stay),
        cmocka_unit_test(config__pasted_lines_and_fractions),
        cmocka_unit_test(config__a_path_named_with_its_comment_is_still_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
