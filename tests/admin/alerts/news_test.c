/* Which changes of health are told, and when. */
#include "admin/alerts/news.h"

#include <stdio.h>
#include <string.h>

#include "base/json.h"
#include "base/text.h"
#include "tests/lib/test.h"

enum { DELAY_S = 60, GRACE_S = 5000 };

struct story {
    struct alert_watch watch;
    struct told told;
    struct news last_news;
    int64_t now_s;
    unsigned wording;
};

/* The stories call two checks "a" and "b", which cause nothing and follow from nothing. */
static const enum health_check plain_checks[] = {CHECK_POLICY_FILE, CHECK_ACME_FAILING};

static const char *name_check(enum health_check check)
{
    if (check == plain_checks[0])
        return "a";
    return check == plain_checks[1] ? "b" : health_check_names[check];
}

/* "a=2" is about node 2, and "a=drive:3@2" about drive 3 on node 2. Before that, '!' makes an error, '~' routine work,
 * and '?' a subject that is only near the threshold. */
static void add_finding(struct health_report *report, struct slice word, const char *cause)
{
    char mark = strchr("!~?", word.data[0]) ? (char)word.data[0] : 0;
    struct slice node = slice_from(word, mark != 0), name = slice_cut(&node, '='), id = slice_cut(&node, '@');
    struct slice kind = id.size ? SLICE("node") : SLICE("cluster");
    struct health_finding f = {.level = mark == '!' ? HEALTH_ERROR : HEALTH_WARN,
                               .cause = cause,
                               .grace_s = mark == '~' ? GRACE_S : 0};
    uint64_t number = 0;

    if (id.size && memchr(id.data, ':', id.size))
        kind = slice_cut(&id, ':');
    else
        node = id;
    slice_u64(node, &number);
    f.subject = subject_on((uint32_t)number, subject_named(KIND_NONE, "%.*s", (int)id.size,
                                                           id.size ? (const char *)id.data : ""));
    while (f.check < HEALTH_CHECK_COUNT && !slice_is(name, name_check(f.check)))
        f.check++;
    while (f.subject.kind < SUBJECT_KINDS && !slice_is(kind, subject_kind_names[f.subject.kind]))
        f.subject.kind++;
    assert_true(f.check < HEALTH_CHECK_COUNT && f.subject.kind < SUBJECT_KINDS);
    finding_list_append(mark == '?' ? &report->near : &report->findings, &f);
}

/* Every story has new words at every look, and words that name another subject. */
static struct health_report make_report(struct story *s, const char *checks)
{
    struct health_report report = {0};
    char cause[32];

    for (struct slice rest = slice_str(checks); rest.size;) {
        snprintf(cause, sizeof cause, "node %u is down", s->wording++);
        add_finding(&report, slice_cut(&rest, ' '), cause);
    }
    return report;
}

static void describe_list(const struct finding_list *list, const char *sign, bool subjects, struct text *told)
{
    char subject[SUBJECT_TEXT_MAX];

    for (const struct health_finding *f = list->first; f; f = f->next) {
        text_add(told, slice_str(sign));
        text_add(told, slice_str(name_check(f->check)));
        if (!subjects)
            continue;
        text_lit(told, "/");
        text_add(told, slice_str(subject_format(&f->subject, subject)));
    }
}

/* What a recipient was told goes through its record between two looks. */
static void store_and_load(struct told *told)
{
    json_t *record = sent_state_encode(&(struct sent_state){.told = *told});

    told_done(told);
    *told = sent_state_decode(record).told;
    json_decref(record);
}

/* Health has these findings for so long. Each message is "+check", "-check" or "-check/subject", and a ';'. NULL: any. */
static void expect(struct story *s, const char *checks, int64_t seconds, const char *messages)
{
    struct text told = {.limit = 65536};

    for (int64_t end_s = s->now_s + seconds; s->now_s < end_s; s->now_s += 10) {
        struct news news = {0};

        alert_watch_update(&s->watch, make_report(s, checks), s->now_s, DELAY_S);
        assert_int_equal(news_gather(&news, &s->watch, &s->told, s->now_s, DELAY_S), 0);
        store_and_load(&s->told);
        if (!news.problems.count && !news.resolved.count)
            continue;
        describe_list(&news.problems, "+", false, &told);
        describe_list(&news.cleared, "-", false, &told);
        describe_list(&news.recovered, "-", true, &told);
        text_lit(&told, ";");
        news_done(&s->last_news);
        s->last_news = news;
    }
    text_add(&told, slice_of("", 1));
    if (messages)
        assert_string_equal(told.data, messages);
    text_done(&told);
}

static void restart(struct story *s)
{
    alert_watch_done(&s->watch);
}

static void end(struct story *s)
{
    restart(s);
    told_done(&s->told);
    news_done(&s->last_news);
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
    expect(&s, "a=1", 100, "+a;");
    expect(&s, "!a=1", 100, "+a;");
    expect(&s, "a=1", 100, "");
    expect(&s, "!a=1", 100, "");
    expect(&s, "a=1", 1000, "");
    expect(&s, "!a=1", 100, "+a;");
    expect(&s, "a=1", 100, "");
    expect(&s, "", 100, "-a;");
    assert_int_equal(s.last_news.resolved.first->level, HEALTH_ERROR);
    expect(&s, "b=2", 100, "+b;");
    expect(&s, "b=3", 100, "+b-b/node 2;");
    end(&s);
}

static void subject__has_its_own_delay_repeat_and_end(void **state)
{
    struct story s = {0};

    (void)state;
    expect(&s, "a=volume:x", 1000, "+a;");
    expect(&s, "a=volume:x a=volume:y", 30, "");
    expect(&s, "a=volume:x", 1000, "");
    expect(&s, "a=volume:x a=volume:y", DELAY_S, "");
    expect(&s, "a=volume:x a=volume:y", ALERT_REPEAT_S - 3000, "+a;");
    expect(&s, "a=volume:x a=volume:y", 2000, "+a;");
    expect(&s, "a=volume:x a=volume:y", 2000, "+a;");
    expect(&s, "a=volume:y", 30, "");
    expect(&s, "a=volume:x a=volume:y", 100, "");
    expect(&s, "a=volume:y", 100, "-a/volume x;");
    expect(&s, "", 100, "-a;");
    end(&s);
}

static void subjects__that_change_together_share_a_message(void **state)
{
    struct story s = {0};

    (void)state;
    expect(&s, "a=1", 10, "");
    expect(&s, "a=1 !b=2", 100, "+b+a;");
    expect(&s, "!b=2", 10, "");
    expect(&s, "", 100, "-a-b;");
    end(&s);
}

static void subjects__past_the_limit_are_counted_and_named_later(void **state)
{
    char words[2048] = "";
    size_t rest = 0;
    struct story s = {0};

    (void)state;
    for (int i = 1; i <= ALERT_SUBJECTS_MAX + 20; i++) {
        snprintf(words + strlen(words), sizeof words - strlen(words), "a=%d ", i);
        rest = i == 30 ? strlen(words) : rest;
    }
    expect(&s, words, 100, NULL);
    assert_int_equal(s.last_news.problems.count, ALERT_SUBJECTS_MAX + 1);
    expect(&s, words, 1000, "");
    restart(&s);
    expect(&s, words, 1000, "");
    expect(&s, words + rest, DELAY_S + 10, NULL);
    assert_int_equal(s.last_news.recovered.count, 30);
    expect(&s, words + rest, 100, NULL);
    assert_int_equal(s.last_news.problems.count, 20);
    end(&s);
}

static void routine_work__is_told_only_if_it_fails_or_never_ends(void **state)
{
    struct story s = {0};

    (void)state;
    expect(&s, "~a=volume:x", GRACE_S, "");
    expect(&s, "~a=volume:x", 100, "+a;");
    expect(&s, "~a=volume:y", 1000, "-a;");
    expect(&s, "a=volume:y", DELAY_S, "");
    expect(&s, "a=volume:y", 100, "+a;");
    expect(&s, "~a=volume:y", 1000, "");
    end(&s);
}

static void rolling_restart__is_silent(void **state)
{
    struct story s = {0};
    char words[128];

    (void)state;
    for (int node = 1; node <= 5; node++) {
        snprintf(words, sizeof words, "node_down=%d data_degraded=policy:p requests_failing=service:s", node);
        expect(&s, "!control_store_down", 10, "");
        expect(&s, words, 30, "");
        expect(&s, "data_degraded=policy:p", 40, "");
    }
    expect(&s, "", 1000, "");
    expect(&s, "~node_down=2 data_degraded=policy:p", GRACE_S, "");
    expect(&s, "~node_down=2 data_degraded=policy:p", 100, "+data_degraded+node_down;");
    end(&s);
}

static void dead_drive__is_one_message_with_its_consequences(void **state)
{
    struct story s = {0};

    (void)state;
    expect(&s, "data_degraded=policy:p drive_down=drive:1@2", 100, "+data_degraded+drive_down;");
    expect(&s, "data_degraded=policy:p drive_down=drive:1@2 data_degraded data_endangered", 3000, "");
    expect(&s, "data_degraded=policy:p node_down=2", 1000, "+node_down;");
    expect(&s, "data_degraded=policy:p drive_down=drive:1@2", 1000, "-node_down;");
    expect(&s, "data_degraded", 100, "");
    expect(&s, "", 1000, "-data_degraded-drive_down;");
    expect(&s, "data_degraded=policy:p node_down=3", 100, "+data_degraded+node_down;");
    expect(&s, "", 100, "-data_degraded-node_down;");
    end(&s);
}

static void outage__ends_in_one_message_while_another_fault_stays(void **state)
{
    struct story s = {0};

    (void)state;
    expect(&s, "drive_down=drive:1@2 data_degraded", 100, "+drive_down+data_degraded;");
    expect(&s, "drive_down=drive:1@2 data_degraded node_down=1 !data_unavailable !probe_failing", 100,
           "+data_unavailable+probe_failing+node_down;");
    expect(&s, "drive_down=drive:1@2 data_degraded", 100, "-node_down-data_unavailable-probe_failing;");
    end(&s);
}

static void filling_pool__is_one_message_for_each_worsening(void **state)
{
    struct story s = {0};

    (void)state;
    expect(&s, "drives_filling=policy:p", 100, "+drives_filling;");
    expect(&s, "drives_filling=policy:p outage_capacity", 100, "");
    expect(&s, "drives_filling=policy:p drive_nearly_full=drive:1", 100, "+drive_nearly_full;");
    expect(&s, "drives_filling=policy:p drive_nearly_full=drive:1 drive_nearly_full=drive:2", 100, "");
    expect(&s, "!drive_full=drive:1 drive_nearly_full=drive:2", 100, "+drive_full+drive_nearly_full;");
    expect(&s, "!drive_full=drive:1 !drive_full=drive:2 !probe_failing !requests_failing", 100, "");
    expect(&s, "!drive_full=drive:2 drive_nearly_full=drive:1 requests_failing", 1000, "");
    expect(&s, "", 1000, "-drives_filling-drive_nearly_full-drive_full;");

    expect(&s, "!drive_full=drive:5", 100, "+drive_full;");
    expect(&s, "!drive_full=drive:5 !drive_full=drive:6", 2 * ALERT_GROUP_S, "+drive_full;");
    end(&s);
}

static void broken_path__is_one_message_with_the_node_that_seems_down(void **state)
{
    struct story s = {0};

    (void)state;
    expect(&s, "node_down=2", 40, "");
    expect(&s, "node_down=2 large_packets_dropped=path:2-3", 100, "+node_down+large_packets_dropped;");
    end(&s);
}

static void cause__hides_nothing_for_long(void **state)
{
    struct story s = {0};

    (void)state;
    expect(&s, "node_down=3", 2 * ALERT_GROUP_S, "+node_down;");
    expect(&s, "node_down=3 requests_failing=service:s", 100, "+requests_failing;");
    expect(&s, "", 1000, NULL);
    expect(&s, "!drive_full=drive:1", 100, "+drive_full;");
    expect(&s, "?drive_full=drive:1 unprotected=volume:v", 100, "");
    expect(&s, "?drive_full=drive:1 unprotected=volume:v", ALERT_GROUP_S, "+unprotected;");
    expect(&s, "", 1000, NULL);
    expect(&s, "!data_unavailable=policy:p", 100, "+data_unavailable;");
    expect(&s, "!data_unavailable=policy:p !data_unavailable=policy:q", 100, "+data_unavailable;");
    end(&s);
}

static void watch__that_is_full_still_takes_a_fault(void **state)
{
    struct story s = {0};
    struct health_report report = {0};
    char word[32];

    (void)state;
    for (int i = 0; i < 17000; i++) {
        snprintf(word, sizeof word, "~a=volume:%d", i);
        add_finding(&report, slice_str(word), "");
    }
    alert_watch_update(&s.watch, report, 0, DELAY_S);
    s.now_s = 10;
    expect(&s, "node_down=1", DELAY_S + 20, "+node_down;");
    end(&s);
}

static void value__that_hovers_does_not_flap(void **state)
{
    struct story s = {0};

    (void)state;
    for (int i = 0; i < 5; i++) {
        expect(&s, "a", 200, i == 0 ? "+a;" : "");
        expect(&s, "?a", 2000, "");
    }
    expect(&s, "", 100, "-a;");
    for (int i = 0; i < 5; i++) {
        expect(&s, "b", 200, i < 2 ? "+b;" : "");
        expect(&s, "", 200, i == 0 ? "-b;" : "");
    }
    expect(&s, "", 1000, "-b;");
    end(&s);
}

static struct story begin_with(const char *checks)
{
    json_t *record = json_pack("{s:o}", "checks", json_loads(checks, 0, NULL));
    struct story s = {.told = sent_state_decode(record).told};

    assert_non_null(record);
    json_decref(record);
    return s;
}

static void record__of_release_0_4_repeats_nothing_and_clears(void **state)
{
    const char *open = "drive_down=drive:1 data_degraded=policy:p backup_damaged=backup:b";
    struct story s =
        begin_with("{\"drive_down\": {\"count\": 2, \"subjects\": {\"drive 1\": true, \"drive 2\": true}},"
                   " \"data_degraded\": {\"count\": 1, \"subjects\": {\"policy p:\": true}},"
                   " \"backup_damaged\": {\"count\": 1}, \"repair_paused\": {\"count\": 1}}");

    (void)state;
    expect(&s, "", 10, "");
    expect(&s, open, 1000, "-repair_paused-drive_down/drive 2;");
    restart(&s);
    expect(&s, open, 1000, "");
    expect(&s, "", 1000, "-drive_down-data_degraded-backup_damaged;");
    end(&s);
}

static void record__of_release_0_4_hides_no_problem_beyond_its_count(void **state)
{
    struct story s = begin_with("{\"backup_damaged\": {\"count\": 1}}");

    (void)state;
    expect(&s, "backup_damaged=backup:b backup_damaged=backup:c", 1000, "+backup_damaged+backup_damaged;");
    expect(&s, "", 1000, "-backup_damaged;");
    assert_int_equal(s.last_news.resolved.count, 2);
    end(&s);
}

static void severity__error_hears_only_of_errors_and_of_their_end(void **state)
{
    bool open[HEALTH_CHECK_COUNT] = {0};
    struct story s = {0};

    (void)state;
    expect(&s, "b=1 repair_paused", 100, NULL);
    expect(&s, "!a=1 b=2 b=3", 70, "+a+b+b-repair_paused-b/node 1;");
    assert_true(news_filter(&s.last_news, HEALTH_ERROR, open));
    assert_int_equal(s.last_news.problems.count, 1);
    assert_int_equal(s.last_news.cleared.count + s.last_news.recovered.count + s.last_news.resolved.count, 0);
    expect(&s, "", 100, "-b-a;");
    assert_true(news_filter(&s.last_news, HEALTH_ERROR, open));
    assert_true(s.last_news.cleared.count == 1 && finding_list_has(&s.last_news.cleared, plain_checks[0]));
    assert_false(news_filter(&s.last_news, HEALTH_ERROR, open));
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
        cmocka_unit_test(subject__has_its_own_delay_repeat_and_end),
        cmocka_unit_test(subjects__that_change_together_share_a_message),
        cmocka_unit_test(subjects__past_the_limit_are_counted_and_named_later),
        cmocka_unit_test(routine_work__is_told_only_if_it_fails_or_never_ends),
        cmocka_unit_test(rolling_restart__is_silent),
        cmocka_unit_test(dead_drive__is_one_message_with_its_consequences),
        cmocka_unit_test(outage__ends_in_one_message_while_another_fault_stays),
        cmocka_unit_test(filling_pool__is_one_message_for_each_worsening),
        cmocka_unit_test(broken_path__is_one_message_with_the_node_that_seems_down),
        cmocka_unit_test(cause__hides_nothing_for_long),
        cmocka_unit_test(watch__that_is_full_still_takes_a_fault),
        cmocka_unit_test(value__that_hovers_does_not_flap),
        cmocka_unit_test(record__of_release_0_4_repeats_nothing_and_clears),
        cmocka_unit_test(record__of_release_0_4_hides_no_problem_beyond_its_count),
        cmocka_unit_test(severity__error_hears_only_of_errors_and_of_their_end),
        cmocka_unit_test(problem__clears_only_in_plain_sight),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
