/* UTF-8 at the edges of RFC 3629, and text in another encoding. */
#include "base/utf8.h"

#include "base/http/http.h"
#include "tests/lib/test.h"

static void each_length__is_read_from_its_first_to_its_last_character(void **state)
{
    static const int32_t letters[] = {0, 0x7f, 0x80, 0x7ff, 0x800, 0xd7ff, 0xe000, 0xffff, 0x10000, 0x10ffff};
    struct slice text = SLICE("\0\x7f\xc2\x80\xdf\xbf\xe0\xa0\x80\xed\x9f\xbf\xee\x80\x80\xef\xbf\xbf"
                              "\xf0\x90\x80\x80\xf4\x8f\xbf\xbf");

    (void)state;
    assert_true(http_valid_utf8(text));
    assert_int_equal(utf8_count(text), sizeof letters / sizeof *letters);
    for (size_t i = 0; i < sizeof letters / sizeof *letters; i++)
        assert_int_equal(utf8_take(&text), letters[i]);
    assert_int_equal(text.size, 0);
    assert_true(http_valid_utf8(SLICE_NONE));
    assert_int_equal(utf8_count(SLICE_NONE), 0);
}

static void overlong_forms_surrogates_and_cut_characters__are_not_utf8(void **state)
{
    static const char *const bad[] = {"\x80",
                                      "\xc0\x80",
                                      "\xc1\xbf",
                                      "\xe0\x9f\xbf",
                                      "\xed\xa0\x80",
                                      "\xed\xbf\xbf",
                                      "\xf0\x8f\xbf\xbf",
                                      "\xf4\x90\x80\x80",
                                      "\xf5\x80\x80\x80",
                                      "\xff",
                                      "\xc2",
                                      "\xe2\x82",
                                      "\xf0\x9f\x98",
                                      "\xc2z"};

    (void)state;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct slice text = slice_str(bad[i]);

        assert_false(http_valid_utf8(text));
        assert_true(utf8_take(&text) < 0);
    }
    assert_false(http_valid_utf8(slice_of("a€", 3)));
    assert_false(http_valid_utf8(SLICE("a\0\xff")));
}

static void repair__changes_only_text_that_is_not_utf8(void **state)
{
    char whole[] = "Größe\n", cut[] = "Größe\n\xe2\x82";

    (void)state;
    utf8_repair(whole);
    assert_string_equal(whole, "Größe\n");
    utf8_repair(cut);
    assert_string_equal(cut, "Gr????e\n??");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_length__is_read_from_its_first_to_its_last_character),
        cmocka_unit_test(overlong_forms_surrogates_and_cut_characters__are_not_utf8),
        cmocka_unit_test(repair__changes_only_text_that_is_not_utf8),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
