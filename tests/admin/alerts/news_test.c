/* Which changes of health are told, and when. */
#include "admin/alerts/news.h"

#include <stdio.h>
#include <string.h>

#include "base/json.h"
#include "tests/lib/test.h"

enum { DELAY_S = 60 };

struct story {
    struct alert_watch watch;
    json_t *sent;
    int64_t now_s;
};

/* Health has these checks for so long; one that begins with '!' is an error, and "a=2" is about node 2. Each message is "+check", "-check" or "-check/subject", and a ';'. */
static void expect(struct story *s, const char *checks, int64_t seconds, const char *messages)
{
    json_t *findings = json_array(), *report = json_pack("{s:o}", "checks", findings), *news;
    char told[256] = "";

    for (struct slice rest = slice_str(checks); rest.size;) {
        struct slice node = slice_cut(&rest, ' '), name = slice_cut(&node, '=');
        bool error = name.data[0] == '!';

        json_array_append_new(findings,
                              json_pack("{s:s%, s:s, s:o}", "name", name.data + error, name.size - error,
                                        "status", error ? "ERROR" : "WARN", "cause",
                                        json_sprintf("node %.*s is down", SLICE_ARG(node))));
    }
    for (int64_t end_s = s->now_s + seconds; s->now_s < end_s; s->now_s += 10) {
        alert_watch_note(&s->watch, report, s->now_s, DELAY_S);
        json_t *next = alert_news(&s->watch, s->sent, s->now_s, DELAY_S, &news);
        const json_t *problems = json_object_get(news, "problems"),
                     *cleared = json_object_get(news, "cleared");
        for (size_t i = 0; i < json_array_size(problems); i++)
            snprintf(told + strlen(told), sizeof told - strlen(told), "+%s",
                     json_text_of(json_array_get(problems, i), "name"));
        for (size_t i = 0; i < json_array_size(cleared); i++)
            snprintf(told + strlen(told), sizeof told - strlen(told), "-%s",
                     json_string_value(json_array_get(cleared, i)));
        for (size_t i = 0; i < json_array_size(json_object_get(news, "recovered")); i++) {
            const json_t *one = json_array_get(json_object_get(news, "recovered"), i);

            snprintf(told + strlen(told), sizeof told - strlen(told), "-%s/%s", json_text_of(one, "name"),
                     json_text_of(one, "subject"));
        }
        snprintf(told + strlen(told), sizeof told - strlen(told), "%s", news ? ";" : "");
        json_decref(news);
        json_decref(s->sent);
        s->sent = next;
    }
    json_decref(report);
    assert_string_equal(told, messages);
}

static void restart(struct story *s)
{
    json_decref(s->watch.checks);
    s->watch = (struct alert_watch){0};
}

static void end(struct story *s)
{
    restart(s);
    json_decref(s->sent);
}

static void problem__is_told_once_then_daily_then_as_cleared(void **state)
{
    struct story s = {0};

    (void)state;
    expect(&s, "a", DELAY_S, "");
    expect(&s, "a", ALERT_REPEAT_S, "+a;");
    expect(&s, "a", 100, "+a;");
    expect(&s, "", DELAY_S, "");
    expect(&s, "", 1000, "-a;");
    end(&s);
}

static void problem__that_flaps_is_one_and_a_blip_is_none(void **state)
{
    struct story s = {0};

    (void)state;
    expect(&s, "a", 30, "");
    expect(&s, "", 100, "");
    for (int i = 0; i < 10; i++) {
        expect(&s, "a", 20, i == 2 ? "+a;" : "");
        expect(&s, "", 20, "");
    }
    end(&s);
}

static void problem__is_told_again_when_it_gets_worse(void **state)
{
    struct story s = {0};

    (void)state;
    expect(&s, "a", 100, "+a;");
    expect(&s, "a a", 100, "+a+a;");
    expect(&s, "a", 100, "");
    expect(&s, "a a", 100, "+a+a;");
    expect(&s, "!a", 100, "+a;");
    expect(&s, "b=2", 100, "+b-a;");
    expect(&s, "b=3", 100, "+b;-b/node 2;");
    end(&s);
}

static void problem__clears_for_each_subject(void **state)
{
    struct story s = {0};

    (void)state;
    expect(&s, "a=2 a=3", 100, "+a+a;");
    expect(&s, "a=3", 30, "");
    expect(&s, "a=2 a=3", 100, "");
    expect(&s, "a=3 b=2", 1000, "+b;");
    expect(&s, "a=3", 1000, "-a/node 2;-b;");
    expect(&s, "", 100, "-a;");
    end(&s);
}

static void problem__clears_only_in_plain_sight(void **state)
{
    struct story s = {0};

    (void)state;
    expect(&s, "a", 100, "+a;");
    expect(&s, "!control_store_down", 1000, "+control_store_down;");
    expect(&s, "", 20, "");
    expect(&s, "a", 100, "-control_store_down;");
    restart(&s);
    expect(&s, "", 20, "");
    expect(&s, "a", 1000, "");
    restart(&s);
    expect(&s, "", 100, "-a;");
    end(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(problem__is_told_once_then_daily_then_as_cleared),
        cmocka_unit_test(problem__that_flaps_is_one_and_a_blip_is_none),
        cmocka_unit_test(problem__is_told_again_when_it_gets_worse),
        cmocka_unit_test(problem__clears_for_each_subject),
        cmocka_unit_test(problem__clears_only_in_plain_sight),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
