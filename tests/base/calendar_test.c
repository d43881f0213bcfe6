/* What strptime() and timegm() would let through is refused, in each form that the program reads. */
#include "base/calendar.h"

#include "base/http/http.h"
#include "base/text.h"
#include "tests/lib/test.h"

#define ISO "%04Y-%m-%dT%T"

static void a_time__is_taken_off_the_text(void **state)
{
    struct slice text = SLICE("2000-02-29T00:00:01Z and more text than the reader has room for");
    int64_t s;

    (void)state;
    assert_true(calendar_take(&text, ISO, &s));
    assert_int_equal(s, 951782401);
    assert_true(slice_starts(text, SLICE("Z and")));
    text = SLICE("2016-12-31T23:59:60");
    assert_true(calendar_take(&text, ISO, &s));
    assert_int_equal(s, 1483228800);
    text = SLICE("20260102T030405");
    assert_true(calendar_take(&text, "%04Y%m%dT%H%M%S", &s));
    assert_int_equal(s, 1767323045);
}

static void impossible_dates_and_loose_forms__are_refused(void **state)
{
    static const char *const bad[] = {"2024-02-30T00:00:00", "2100-02-29T00:00:00",  "2026-04-31T00:00:00",
                                      "2026-01-00T00:00:00", "2026-00-01T00:00:00",  "2026-01-01T24:00:00",
                                      "2026-01-01T00:60:00", "2026-01-01T00:00:61",  "2026-1-01T00:00:00Z",
                                      "2026- 1-01T00:00:00", " 2026-01-01T00:00:00", "26-01-01T00:00:00",
                                      "2026-01-01T00:00:7Z", "2026-01-01T00:00",     ""};

    (void)state;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct slice text = slice_str(bad[i]);
        int64_t s = 42;

        if (calendar_take(&text, ISO, &s))
            fail_msg("accepted: %s", bad[i]);
        assert_int_equal(s, 42);
        assert_true(slice_is(text, bad[i]));
    }
}

static void http_dates__keep_their_edges(void **state)
{
    char text[32];
    int64_t s;

    (void)state;
    http_date(INT64_MIN, text);
    assert_string_equal(text, "Mon, 01 Jan 0001 00:00:00 GMT");
    assert_true(http_date_parse(slice_str(text), &s));
    assert_int_equal(s, -62135596800);
    assert_true(http_date_parse(SLICE("Tuesday, 01-Jan-69 00:00:00 GMT"), &s));
    assert_int_equal(s, 3124224000);
    assert_true(http_date_parse(SLICE("Friday, 01-Jan-70 00:00:00 GMT"), &s)); /* It was a Thursday. */
    assert_int_equal(s, 0);
    assert_false(http_date_parse(SLICE("sun, 06 nov 1994 08:49:37 GMT"), &s));
    assert_false(http_date_parse(SLICE("Sunday, 06 November 1994 08:49:37 GMT"), &s));
    assert_false(http_date_parse(SLICE("Sun, 06 Nov 1994 08:49:37 GMT\0"), &s));
    assert_false(http_date_parse(SLICE_NONE, &s));
}

static void iso_times__keep_their_edges(void **state)
{
    char text[TIME_ISO_MAX];
    uint64_t us;

    (void)state;
    assert_true(time_parse(SLICE("9999-12-31T23:59:59.9999999Z"), &us));
    time_iso(us, text);
    assert_string_equal(text, "9999-12-31T23:59:59.999999");
    assert_true(time_parse(SLICE("2024-03-01T01:30:00+0200"), &us));
    time_iso(us, text);
    assert_string_equal(text, "2024-02-29T23:30:00.000000");
    time_iso(UINT64_MAX, text);
    assert_int_equal(strlen(text), TIME_ISO_MAX - 1);
    assert_false(time_parse(SLICE("1969-12-31T23:00:00-02:00"), &us));
    assert_false(time_parse(SLICE("2026-01-31Z"), &us));
    assert_false(time_parse(SLICE("2026-01-31T12:00:00+24:00"), &us));
    assert_false(time_parse(SLICE("2026-01-31T12:00:00+02"), &us));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_time__is_taken_off_the_text),
        cmocka_unit_test(impossible_dates_and_loose_forms__are_refused),
        cmocka_unit_test(http_dates__keep_their_edges),
        cmocka_unit_test(iso_times__keep_their_edges),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
