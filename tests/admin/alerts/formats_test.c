/* An alert fits each service, begins with the worst problem, and keeps users' names as text. */
#include "admin/alerts/formats.h"

#include <regex.h>
#include <stdlib.h>

#include "admin/alerts/changes.h"
#include "base/json.h"
#include "tests/lib/test.h"

#define FORGED                                                                                               \
    "x\nERROR forged: <!channel> <users/all> @everyone @room ``` [a](http://b) \x1b[2J \xe2\x80\xae"

static struct alert *alert_with(size_t warnings, const char *cause)
{
    struct alert *alert = malloc(sizeof *alert);
    struct health_finding problem = {CHECK_DRIVE_DOWN, HEALTH_WARN, .fix = cause, .cause = cause};

    assert_non_null(alert);
    *alert = (struct alert){.references = 1, .cluster = "c1", .status = HEALTH_ERROR, .node = 1};
    finding_list_append(&alert->news.cleared, &(struct health_finding){.check = CHECK_NODE_DOWN});
    for (size_t i = 0; i < warnings; i++)
        finding_list_insert(&alert->news.problems, &problem);
    problem.name = "data_lost";
    problem.level = HEALTH_ERROR;
    finding_list_insert(&alert->news.problems, &problem);
    return alert;
}

static void text__fits_with_the_error_first_and_keeps_what_has_cleared(void **state)
{
    static const char *const letters[] = {"a", "<", "@", "\xf0\x9f\x92\xbe"};
    static const size_t counts[] = {0, 8, 300}, lengths[] = {1, 100, 3000};
    static const uint32_t sizes[] = {MESSAGE_BYTES_MIN, 2000, 16000};

    (void)state;
    for (size_t n = 0; n < 4 * 3 * 3 * 3 * 4; n++) {
        const struct message_style style = {(enum message_markup)(n / 108), sizes[n / 36 % 3],
                                            .titled = n / 108 != 0};
        struct text cause = {.limit = 65536};

        for (size_t i = 0; i < lengths[n / 12 % 3]; i++)
            text_add(&cause, slice_str(letters[n % 4]));
        text_add(&cause, slice_of("", 1));
        struct alert *alert = alert_with(counts[n / 4 % 3], cause.data);
        json_t *text = message_write_text(alert, &style);
        assert_non_null(text); /* It is UTF-8. */
        const char *words = json_string_value(text), *error = strstr(words, "ERROR data_lost: ");
        const char *warning = strstr(words, "WARN drive_down: ");
        assert_in_range(strlen(words), 1, style.bytes_max);
        assert_true(error && (!warning || error < warning));
        assert_non_null(strstr(words, "cleared: node_down\n"));
        if (counts[n / 4 % 3] == 300 && style.bytes_max <= 2000)
            assert_non_null(strstr(words, " more (see 'ringstack health'): drive_down\n"));
        json_decref(text);
        alert_unref(alert);
        text_done(&cause);
    }
}

static void text__a_name_forges_no_line_mention_or_markup(void **state)
{
    struct alert *alert = alert_with(0, FORGED);

    (void)state;
    for (enum message_markup markup = MARKUP_NONE; markup <= MARKUP_CODE; markup++) {
        json_t *text = message_write_text(alert, &(struct message_style){markup, .bytes_max = 2000});
        const char *words = json_string_value(text);

        assert_false(strstr(words, "\nERROR forged") || strchr(words, '\x1b') ||
                     strstr(words, "\xe2\x80\xae"));
        assert_true(markup == MARKUP_NONE || !(strstr(words, "<!channel") || strstr(words, "<users") ||
                                               strstr(words, "@everyone") || strstr(words, "@room")));
        if (markup == MARKUP_CODE)
            assert_ptr_equal(strstr(words + 3, "```"), words + strlen(words) - 3);
        json_decref(text);
    }
    alert_unref(alert);
}

static void format__comes_from_the_shape_of_the_url(void **state)
{
    static const char *const cases[][2] = {
        {"https://discord.com/api/v10/webhooks/12/abc?thread_id=1", "discord"},
        {"http://127.0.0.1:1/api/webhooks/12/abc/slack", "discord-slack"},
        {"https://e.api.powerplatform.com/powerautomate/automations/direct/workflows/1/triggers/manual/paths/"
         "invoke?sig=a",
         "teams"},
        {"https://shop.webhook.office.com/webhookb2/a/IncomingWebhook/b/c", "teams"},
        {"https://ntfy.sh/topic", "ntfy"},
        {"https://shop.test/gotify/message?token=abc", "gotify"},
        {"https://shop.test/message", "json"},
        {"https://shop.test/hooks/deploy", "json"},
        {"https://shop.test/api/v2/alerts", "json"},
        {"https://shop.test/api/webhooks/ringstack/abc", "json"},
        {"https://shop.test?to=/ntfy/topic", "json"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct alert_webhook webhook = {.url = cases[i][0]};

        format_recognize(&webhook);
        assert_string_equal(format_name(&webhook), cases[i][1]);
        webhook.format = "json";
        assert_string_equal(format_name(&webhook), "json");
    }
}

#define FLOW "https://shop.test/workflows/1/triggers/manual/paths/invoke?sig=a"
#define HOOK "https://shop.test/hooks/abcdefghijklmnopqrstuvwxyz"
#define TEMPLATE "https://ntfy.sh/T?tpl=yes&m={{.text}}"

/* The request's URL, and its body as JSON or else null. 'old': as release 0.4 has stored the URL. */
static json_t *request_to(const char *url, bool old, const struct alert *alert)
{
    static uint64_t random;
    struct alert_webhook webhook = {.url = url};
    struct format_request *request = NULL;
    struct error err = {0};
    struct arena arena;

    if (!old)
        format_recognize(&webhook);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(format_write_requests(&webhook, alert, ++random, &arena, &request, &err), 0);
    json_t *made = json_pack("{s:s, s:o?}", "url", request->url, "body", json_loads(request->body, 0, NULL));
    arena_done(&arena);
    return made;
}

static void upgrade__a_stored_url_keeps_every_member(void **state)
{
    static const char *const urls[] = {FLOW,
                                       HOOK,
                                       TEMPLATE,
                                       "https://ntfy.sh/T",
                                       "https://a.test/message?token=a",
                                       "https://a.test/v2/enqueue",
                                       "https://a.test/v2/alerts?apiKey=a",
                                       "https://a.test/api/webhooks/1/a",
                                       "https://a.test/api/webhooks/1/a/slack",
                                       "https://a.test/services/T1/B1/a",
                                       "https://a.test/bot1/sendMessage",
                                       "https://a.test/bot1/sendMessage?chat_id=1",
                                       "https://a.webhook.office.com/webhookb2/a",
                                       "https://a.test/v1/spaces/a/messages"};
    struct alert *alert = alert_with(500, "cause");

    (void)state;
    for (size_t i = 0; i < sizeof urls / sizeof *urls; i++) {
        json_t *request = request_to(urls[i], true, alert), *body = json_object_get(request, "body");

        assert_string_equal(json_text_of(request, "url"), urls[i]);
        assert_int_equal(json_array_size(json_object_get(body, "problems")), 501);
        assert_string_equal(json_text_of(body, "cluster"), "c1");
        assert_non_null(strstr(json_text_of(body, "text"), "ERROR data_lost"));
        assert_true(i != 0 || json_object_get(body, "attachments"));
        json_decref(request);
    }
    alert_unref(alert);
}

static void script__behind_a_new_url_gets_the_members_that_fit(void **state)
{
    static const char *const urls[] = {FLOW, HOOK, TEMPLATE, "https://a.test/message?token=a"};

    (void)state;
    for (size_t i = 0; i < 8; i++) {
        struct alert *alert = alert_with(i < 4 ? 7 : 500, "cause");
        json_t *request = request_to(urls[i % 4], false, alert);
        const json_t *body = json_object_get(request, "body"), *problems = json_object_get(body, "problems");

        assert_string_equal(json_text_of(json_array_get(problems, 0), "name"), "data_lost");
        assert_true(i < 4 ? json_array_size(problems) == 8
                          : json_is_true(json_object_get(body, "truncated")));
        assert_in_range(json_dumpb(body, NULL, 0, JSON_COMPACT), 1, 28000);
        assert_true(i % 4 == 0 || strlen(json_text_of(body, "text")) <= 4000);
        json_decref(request);
        alert_unref(alert);
    }
}

static void plain__text_is_whole_and_only_markup_changes(void **state)
{
    struct alert *alert = alert_with(500, "a < b && c > [d] (e) `f` g@h.test/?i&j=k <!channel> @here");

    (void)state;
    alert->delivery_id = 1;
    json_t *request = request_to("https://a.test/", false, alert), *body = json_object_get(request, "body");
    const char *text = json_text_of(body, "text");
    assert_non_null(strstr(text, ": a < b && c > [d] (e) `f` g@h.test/?i&j=k <"));
    assert_false(strstr(text, "<!channel") || strstr(text, "@here") || strstr(text, " more (see"));
    assert_false(json_object_get(body, "delivery_id") || json_object_get(body, "truncated"));
    json_decref(request);
    alert_unref(alert);
}

static bool matches(const char *text, const char *pattern)
{
    regex_t compiled;

    assert_int_equal(regcomp(&compiled, pattern, REG_EXTENDED | REG_NOSUB), 0);
    bool found = regexec(&compiled, text, 0, NULL, 0) == 0;
    regfree(&compiled);
    return found;
}

/* Looks at all that a service shows. The other members of the plain JSON are data. */
static void assert_no_markup(const char *format, const char *url, bool old, const char *name)
{
    static const char *const data[] = {"problems", "resolved", "recovered", "project"};
    struct alert_webhook webhook = {.url = url, .format = format};
    struct alert *alert = alert_with(0, name);
    struct format_request *request = NULL;
    struct arena arena;

    alert->node = 0;
    alert->project = strdup(name);
    if (!old)
        format_recognize(&webhook);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(format_write_requests(&webhook, alert, 1, &arena, &request, &(struct error){0}), 0);
    json_t *body = json_loads(request->body, 0, NULL);
    for (size_t i = 0; i < sizeof data / sizeof *data; i++)
        json_object_del(body, data[i]);
    char *shown = body ? json_dumps(body, JSON_COMPACT) : strdup(request->body);
    const char *text = json_text_of(body, "text");
    assert_non_null(strstr(shown, "words"));
    if (matches(shown, "<[a-zA-Z!@#/]|]\\(|&#[0-9]|&commat;|@(all|channel|everyone|here|room|words)") ||
        (strcmp(format_name(&webhook), "json") == 0 && matches(text, "<[^<|\n]+\\|")))
        fail_msg("%s: %s", format_name(&webhook), shown);
    free(shown);
    json_decref(body);
    arena_done(&arena);
    alert_unref(alert);
}

static void names__are_text_in_every_format(void **state)
{
    static const char *const names[] = {"<mailto:a@example.test|words>",
                                        "< https://a.test|words>",
                                        "<https://a.test/words>",
                                        "<#C1|words> <!subteam^S1> <@U1> <users/all>",
                                        "[words](https://a.test) ![](//a.test)",
                                        "<a href=//a.test>words</a> <at>all</at>",
                                        "@words a@channel &#64;all &commat;all",
                                        "``` [words](a.test) ```"};
    static const char *const formats[] = {"json",     "slack",      "discord",    "discord-slack",
                                          "teams",    "mattermost", "rocketchat", "googlechat",
                                          "telegram", "matrix",     "gotify",     "ntfy",
                                          "pushover", "pagerduty",  "opsgenie"};
    static const char *const mixed[] = {FLOW, HOOK, TEMPLATE, "https://a.test/message?token=a",
                                        "https://a.test/api/webhooks/1/a"};
    const char *any = "https://a.test/?chat_id=1&access_token=a&token=a&user=a&routing_key=a&apiKey=a";

    (void)state;
    for (size_t n = 0; n < sizeof names / sizeof *names; n++) {
        for (size_t i = 0; i < sizeof formats / sizeof *formats; i++)
            assert_no_markup(formats[i], any, false, names[n]);
        for (size_t i = 0; i < 2 * (sizeof mixed / sizeof *mixed); i++)
            assert_no_markup(NULL, mixed[i / 2], i % 2, names[n]);
    }
}

static void matrix__only_a_retry_has_the_same_transaction(void **state)
{
    json_t *requests[4];

    (void)state;
    for (size_t i = 0; i < 4; i++) {
        struct alert *alert = alert_with(i == 2, i == 1 ? "for 90 s" : "for 60 s");

        alert->delivery_id = i == 3 ? 8 : 7;
        requests[i] = request_to(
            "https://a.test/_matrix/client/v3/rooms/r/send/m.room.message?access_token=a", false, alert);
        assert_int_equal(strcmp(json_text_of(requests[0], "url"), json_text_of(requests[i], "url")) == 0,
                         i < 2);
        alert_unref(alert);
    }
    for (size_t i = 0; i < 4; i++)
        json_decref(requests[i]);
}

/* Returns the record after the request, which is for 'alerts add' if it has a name. Takes both. */
static json_t *change(json_t *record, json_t *request, const char *name, const char *format)
{
    struct alert_settings *settings = alert_settings_decode(record);
    struct destination destination;
    struct error err = {0};

    assert_int_equal(
        (json_object_get(request, "name") ? destinations_add : destinations_set)(settings, request, &err), 0);
    assert_true(destination_find(settings, name, &destination));
    assert_string_equal(format_name(&destination.webhook), format);
    json_t *changed = alert_settings_encode(settings);
    alert_settings_unref(settings);
    json_decref(request);
    return changed;
}

static void format__stays_until_it_is_changed(void **state)
{
    json_t *s = json_pack("{s:s}", "webhook", "https://ntfy.sh/T");

    (void)state;
    s = change(s, json_pack("{s:i}", "delay", 1), "webhook", "json");
    s = change(s, json_pack("{s:s}", "webhook", "https://ntfy.sh/T"), "webhook", "ntfy");
    json_object_set_new(s, "webhook", json_string(HOOK)); /* As release 0.4 has left a record. */
    s = change(s, json_object(), "webhook", "json");
    s = change(s, json_pack("{s:s, s:[s]}", "format", "slack", "more_webhooks", FLOW), "webhook-2", "slack");
    s = change(s, json_pack("{s:s}", "webhook", FLOW), "webhook", "slack");
    s = change(s, json_pack("{s:s}", "format", ""), "webhook-2", "teams");
    s = change(s, json_pack("{s:s, s:s, s:s}", "name", "push", "webhook", HOOK, "format", "ntfy"), "push",
               "ntfy");
    s = change(s, json_pack("{s:s, s:s}", "name", "push", "webhook", "https://a.test/new"), "push", "ntfy");
    s = change(s, json_pack("{s:s, s:s}", "name", "push", "format", ""), "push", "json");
    json_decref(s);
}

static void secrets__are_hidden_and_other_words_stay(void **state)
{
    char answer[] = "Unknown webhooks: abc1, a/b= and a%2Fb%3D at /api/webhooks/12/abc1";

    (void)state;
    format_hide_secrets("https://shop.test/api/webhooks/12/abc1?sig=a%2Fb%3D", answer);
    assert_string_equal(answer, "Unknown webhooks: ****, **** and ******** at *********************");
}

static void assert_body(const struct alert *alert, const char *wanted)
{
    json_t *body = alert_encode(alert), *json = json_loads(wanted, 0, NULL);

    if (!json_equal(body, json))
        fail_msg("%s", json_dumps(body, 0));
    json_decref(json);
    json_decref(body);
}

static void plain__has_the_members_that_scripts_read(void **state)
{
    struct alert alert = {.cluster = "c1", .status = HEALTH_WARN, .time_s = 5, .node = 1, .delivery_id = 7};
    const struct health_finding ending = {CHECK_DRIVE_DOWN, HEALTH_ERROR, .subject = subject_drive(3, 0)};

    (void)state;
    finding_list_append(&alert.news.resolved, &ending);
    finding_list_append(&alert.news.cleared, &ending);
    assert_body(&alert,
                "{\"cluster\": \"c1\", \"status\": \"WARN\", \"time\": 5, \"test\": false, \"node\": 1,"
                " \"problems\": [], \"cleared\": [\"drive_down\"], \"recovered\": [], \"resolved\": [{"
                "\"name\": \"drive_down\", \"status\": \"ERROR\", \"subject\": \"drive 3\","
                " \"subject_kind\": \"drive\", \"subject_id\": \"3\"}]}");
    news_done(&alert.news);
    alert = (struct alert){
        .cluster = "c1", .status = HEALTH_WARN, .time_s = 5, .project = "p", .project_id = "9"};
    finding_list_append(
        &alert.news.problems,
        &(struct health_finding){
            .name = "server_crashed", .level = HEALTH_WARN, .subject.id = "s", .cause = "c", .fix = "f"});
    assert_body(
        &alert,
        "{\"cluster\": \"c1\", \"status\": \"WARN\", \"time\": 5, \"test\": false, \"project\": \"p\","
        " \"project_id\": \"9\", \"cleared\": [], \"recovered\": [], \"problems\": [{\"name\":"
        " \"server_crashed\", \"status\": \"WARN\", \"subject\": \"s\", \"cause\": \"c\", \"fix\": \"f\"}]}");
    news_done(&alert.news);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(text__fits_with_the_error_first_and_keeps_what_has_cleared),
        cmocka_unit_test(text__a_name_forges_no_line_mention_or_markup),
        cmocka_unit_test(format__comes_from_the_shape_of_the_url),
        cmocka_unit_test(upgrade__a_stored_url_keeps_every_member),
        cmocka_unit_test(script__behind_a_new_url_gets_the_members_that_fit),
        cmocka_unit_test(plain__text_is_whole_and_only_markup_changes),
        cmocka_unit_test(names__are_text_in_every_format),
        cmocka_unit_test(matrix__only_a_retry_has_the_same_transaction),
        cmocka_unit_test(format__stays_until_it_is_changed),
        cmocka_unit_test(secrets__are_hidden_and_other_words_stay),
        cmocka_unit_test(plain__has_the_members_that_scripts_read)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
