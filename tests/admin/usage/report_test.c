/* Months as people type them, costs, and names in CSV. */
#include "admin/usage/meters.h"
#include "admin/usage/month.h"
#include "admin/usage/report.h"
#include "base/json.h"
#include "tests/lib/test.h"

enum { NOW = 2027 * 12 + 0, DECEMBER = NOW - 1 };

static void month__is_read_as_people_type_it(void **state)
{
    static const char *const forms[] = {
        "2026-12",  "2026/12",        "2026.12",  "12/2026",      "12.2026",     "12-2026",  "202612",
        "Dec 2026", "december, 2026", "2026-DEC", "Dec2026",      "dec.",        "December", "12",
        "last",     "Last month",     "previous", " 2026-12\r\n", "2026년 12월", "12월",     "2026\u201312"};
    struct error err;
    int32_t month;

    (void)state;
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++)
        if (month_parse(forms[i], NOW, &month, &err) != 0 || month != DECEMBER)
            fail_msg("'%s' is not December 2026", forms[i]);
    for (const char *const *form = (const char *const[]){"this", "jan", "1", "2027-1", "01/2027", NULL};
         *form; form++)
        if (month_parse(*form, NOW, &month, &err) != 0 || month != NOW)
            fail_msg("'%s' is not January 2027", *form);
    assert_int_equal(month_first_day(2028 * 12 + 2) - month_first_day(2028 * 12 + 1), 29);
}

static void month__is_refused_with_the_cause(void **state)
{
    static const char *const cases[][2] = {
        {"", "is not a month"},         {"12?", "is not a month"},       {"\xff", "is not a month"},
        {"2026", "names a year"},       {"2026-12-01", "names a day"},   {"20261201", "names a day"},
        {"1 Dec 2026", "names a day"},  {"12/26", "no year of four"},    {"dec 26", "no year of four"},
        {"2026-13", "no month from 1"}, {"2026-00", "no month from 1"},  {"ju", "no month from 1"},
        {"decimal", "no month from 1"}, {"1969-12", "no year from 2000"}};
    struct error err;
    int32_t month;

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        if (month_parse(cases[i][0], NOW, &month, &err) != -E_SYNTAX || !strstr(err.text, cases[i][1]))
            fail_msg("'%s' is not refused with '%s'", cases[i][0], cases[i][1]);
}

static json_t *report_of(const char *name, const char *prices_text)
{
    struct ledger_month read = {.days = json_pack("{s:{s:{s:s, s:s, s:{s:f, s:f, s:f}}}}", "2026-12-01", "p",
                                                  "name", name, "domain", "Default", "amounts", "cpu", 3.0,
                                                  "volume:fast", 10.0, "volume:slow", 100.0)};
    json_t *prices = json_loads(prices_text, 0, NULL), *report = usage_report(DECEMBER, &read, prices);

    json_decref(prices);
    json_decref(read.days);
    return report;
}

static void report__prefers_a_meters_own_price_to_its_kinds(void **state)
{
    json_t *report =
        report_of("a", "{\"currency\": \"EUR\", \"prices\": {\"volume\": 0.25, \"volume:fast\": 2}}");
    json_t *csv = usage_report_csv(report), *unpriced = report_of("a", "{\"prices\": {}}");
    char meter[METER_MAX];

    (void)state;
    assert_true(json_real_value(json_object_get(report, "cost")) == 45);
    assert_true(json_is_null(json_object_get(unpriced, "cost")));
    assert_string_equal(
        json_string_value(csv),
        "day,project_id,domain,project,meter,amount,unit,price,cost,currency\r\n"
        "2026-12-01,p,\"Default\",\"a\",\"cpu\",3,\"vCPU-hours\",,,\"EUR\"\r\n"
        "2026-12-01,p,\"Default\",\"a\",\"volume:fast\",10,\"GiB-hours\",2,20,\"EUR\"\r\n"
        "2026-12-01,p,\"Default\",\"a\",\"volume:slow\",100,\"GiB-hours\",0.25,25,\"EUR\"\r\n");
    assert_string_equal(meter_of_device("CUSTOM_PCI_TESLA_T4", meter), "device:tesla-t4");
    json_decref(csv);
    json_decref(report);
    json_decref(unpriced);
}

static void csv__keeps_names_as_text(void **state)
{
    static const char *const cases[][2] = {{"=1+1", ",\"'=1+1\","},    {"+a", ",\"'+a\","},
                                           {"-a", ",\"'-a\","},        {"@a", ",\"'@a\","},
                                           {" =a", ",\"' =a\","},      {"\t=a", ",\"'?=a\","},
                                           {"＝a", ",\"'＝a\","},      {"007", ",\"'007\","},
                                           {"mar-1", ",\"'mar-1\","},  {"TRUE", ",\"'TRUE\","},
                                           {"a;=b", ",\"a;'=b\","},    {"a\n=b", ",\"a?=b\","},
                                           {"a\",b", ",\"a\"\",b\","}, {"market-1", ",\"market-1\","},
                                           {"연구", ",\"연구\","}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        json_t *report = report_of(cases[i][0], "{}"), *csv = usage_report_csv(report);
        if (!strstr(json_string_value(csv), cases[i][1]))
            fail_msg("%s is not in %s", cases[i][1], json_string_value(csv));
        json_decref(csv);
        json_decref(report);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(month__is_read_as_people_type_it),
                                       cmocka_unit_test(month__is_refused_with_the_cause),
                                       cmocka_unit_test(report__prefers_a_meters_own_price_to_its_kinds),
                                       cmocka_unit_test(csv__keeps_names_as_text)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
