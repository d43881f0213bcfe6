/* Fixed samples of the records of alerts (docs/formats/alerts.md) keep their meaning. */
#include <stdio.h>
#include <stdlib.h>

#include "admin/alerts/alerts.h"
#include "admin/alerts/formats.h"
#include "admin/alerts/project_alerts.h"
#include "admin/alerts/records.h"
#include "admin/services.h"
#include "base/base64.h"
#include "base/env_kernel.h"
#include "base/json.h"
#include "tests/lib/test.h"
#include "tests/lib/tree.h"
#include "tools/sim/env_sim.h"
#include "tools/sim/kv_sim.h"

enum { SENT_AT_S = 1700000000, DISK_BYTES = 64 << 20 };

/* A sample is an object, or the bytes of a master key in base64. */
WAITS static void put_samples(struct control *control, const char *path)
{
    json_t *samples = json_load_file(path, 0, NULL);

    assert_non_null(samples);
    for (void *at = json_object_iter(samples); at; at = json_object_iter_next(samples, at)) {
        const json_t *sample = json_object_iter_value(at);
        uint8_t bytes[2048];
        size_t size = json_dumpb(sample, (char *)bytes, sizeof bytes, JSON_COMPACT);

        if (json_is_string(sample))
            assert_int_equal(base64_decode(bytes, sizeof bytes, json_slice(sample), &size), 0);
        assert_in_range(size, 1, sizeof bytes);
        assert_int_equal(
            control_put(control, slice_str(json_object_iter_key(at)), slice_of(bytes, size), NULL), 0);
    }
    json_decref(samples);
}

static struct health_report report_of(uint32_t node)
{
    struct health_report report = {.level = HEALTH_WARN, .by_check[CHECK_NODE_DOWN] = HEALTH_WARN};

    finding_list_insert(&report.findings, &(struct health_finding){CHECK_NODE_DOWN, HEALTH_WARN,
                                                                   .subject = subject_node(node)});
    return report;
}

/* Has the recipient of this record to hear that the node is down? */
static bool is_news(const json_t *record, uint32_t node)
{
    struct told told = sent_state_decode(record).told;
    struct alert_watch watch = {0};
    struct news news = {0};

    alert_watch_update(&watch, report_of(node), 0, 0);
    assert_int_equal(news_gather(&news, &watch, &told, SENT_AT_S + 60, 0), 0);
    bool any = news.problems.count || news.resolved.count;
    news_done(&news);
    told_done(&told);
    alert_watch_done(&watch);
    return any;
}

WAITS static void read_destinations(struct cloud *cloud)
{
    json_t *record = json_load_file("tests/compat/alert-destinations.json", 0, NULL);
    struct alert_settings *settings = NULL;
    struct destination oncall, office;
    struct error err = {0};
    uint64_t revision;

    assert_non_null(record);
    assert_int_equal(control_delete(cloud->control, SLICE("alerts/settings"), NULL), 0);
    assert_int_equal(alert_record_write(cloud, "alerts/settings", record, 0), 0);
    json_decref(record);
    assert_int_equal(alert_settings_read(cloud, &settings, &revision, &err), 0);
    assert_true(destination_find(settings, "oncall", &oncall));
    assert_string_equal(oncall.webhook.url, "https://pager.example.com/v2/enqueue?routing_key=sample");
    assert_int_equal(oncall.severity, HEALTH_ERROR);
    assert_string_equal(oncall.webhook.format, "pagerduty");
    assert_null(oncall.server.password);
    assert_true(destination_find(settings, "office", &office));
    assert_string_equal(office.server.password, "sample secret");
    assert_string_equal(office.server.oauth_client_id, "app");
    record = alert_settings_encode(settings);
    assert_true(json_equal(record, settings->record));
    json_decref(record);
    alert_settings_unref(settings);
}

/* Release 0.5 reads all of the sample but the members that it wrote for release 0.4. */
static void sent__is_written_as_it_was_read(void **state)
{
    json_t *samples = json_load_file("tests/compat/alert-channels.json", 0, NULL);
    json_t *sample = json_object_get(json_object_get(samples, "alerts/sent"), "oncall");
    json_t *check = json_object_get(json_object_get(sample, "checks"), "node_down");
    struct sent_state sent = sent_state_decode(sample);
    json_t *written = sent_state_encode(&sent);

    (void)state;
    assert_int_equal(json_object_del(check, "count") | json_object_del(check, "errors") |
                         json_object_del(check, "subjects"),
                     0);
    assert_true(json_equal(written, sample));
    json_decref(written);
    told_done(&sent.told);
    json_decref(samples);
}

WAITS static void read_samples(struct env *env, void *dir)
{
    static struct services services;
    static struct cloud cloud = {.services = &services};
    struct alert_settings *settings = NULL;
    json_t *record = NULL, *sent = NULL;
    struct error err = {0};
    uint64_t revision;

    cloud.env = env;
    assert_int_equal(control_open_embedded(env, dir, NULL, &cloud.control, NULL), 0);
    put_samples(cloud.control, "tests/compat/alert-records.json");
    assert_int_equal(crypt_keys_open(env, cloud.control, &services.object_keys, &err), 0);

    assert_int_equal(alert_settings_read(&cloud, &settings, &revision, &err), 0);
    assert_string_equal(settings->basic.server.password, "sample password");
    alert_settings_unref(settings);

    /* The password does not follow to another server. */
    assert_int_equal(alert_record_read(&cloud, "alerts/settings", &record, &revision, &err), 0);
    json_object_set_new(record, "smtp", json_string("smtps://other.example.com"));
    assert_int_equal(alert_record_write(&cloud, "alerts/settings", record, revision), 0);
    json_decref(record);
    assert_int_equal(alert_settings_read(&cloud, &settings, &revision, &err), 0);
    assert_null(settings->basic.server.password);
    alert_settings_unref(settings);

    assert_int_equal(alert_record_read(&cloud, "alerts/sent", &sent, &revision, &err), 0);
    assert_false(is_news(json_object_get(sent, "mail"), 2));
    assert_true(is_news(json_object_get(sent, "mail"), 3));
    json_t *by_subject =
        json_pack("{s:o}", "checks", json_load_file("tests/compat/alert-told.json", 0, NULL));
    assert_false(is_news(by_subject, 2));
    assert_true(is_news(by_subject, 3));
    json_decref(by_subject);
    json_decref(sent);

    assert_int_equal(alert_record_read(&cloud, "alerts/projects/5d41402abc4b2a76b9719d911017c592", &record,
                                       &revision, &err),
                     0);
    settings = alert_settings_decode(record);
    json_t *shown = alert_settings_show(settings);
    assert_string_equal(json_text_of(shown, "webhook"), "https://chat.example.com");
    json_decref(shown);
    alert_settings_unref(settings);
    read_destinations(&cloud);

    crypt_keys_close(services.object_keys);
    control_close(cloud.control);
}

static void records__settings_what_was_sent_and_a_project(void **state)
{
    char dir[] = "/tmp/alert_records_sample.XXXXXX";

    (void)state;
    assert_non_null(mkdtemp(dir));
    assert_int_equal(kernel_main(NULL, read_samples, dir), 0);
    test_remove_tree(dir);
}

/* --- A proxy that starts on the samples, on virtual time. The Makefile links the next three in. --- */

int stand_in_report(struct cloud *cloud, struct health_report *ret_report) __asm__("__wrap_health_report");
int stand_in_report(struct cloud *cloud, struct health_report *ret_report)
{
    (void)cloud;
    *ret_report = report_of(2);
    return 0;
}

static json_t *mails,
    *calls;               /* The alerts that were tried. A call also has its "delivery_id" and "format". */
static uint32_t refusals; /* Of the next calls. */

/* A server that never finishes. */
WAITS int stand_in_mail(struct env *env, const struct destination *destination, const struct alert *alert,
                        int64_t deadline) __asm__("__wrap_mail_send");
int stand_in_mail(struct env *env, const struct destination *destination, const struct alert *alert,
                  int64_t deadline)
{
    (void)destination;
    json_array_append_new(mails, alert_encode(alert));
    assert_in_range(deadline - env_now(env), 900 * NS_PER_S, 1800 * NS_PER_S);
    return task_sleep(deadline - env_now(env)) ? -ECANCELED : -E_UNAVAILABLE;
}

int stand_in_call(struct env *env, const struct destination *destination,
                  const struct alert *alert) __asm__("__wrap_webhook_send");
int stand_in_call(struct env *env, const struct destination *destination, const struct alert *alert)
{
    json_t *call = alert_encode(alert);

    (void)env;
    json_object_set_new(call, "delivery_id", json_integer((json_int_t)alert->delivery_id));
    json_object_set_new(call, "format", json_string(format_name(&destination->webhook)));
    json_array_append_new(calls, call);
    if (refusals == 0)
        return 0;
    refusals--;
    return -E_UNAVAILABLE;
}

struct proxy {
    struct env_sim env;
    void (*prepare)(struct cloud *cloud);
    bool done;
    char error[256]; /* Of its mail, after some minutes. */
};

WAITS static void drop_partly(struct cloud *cloud)
{
    json_t *sent = NULL;
    uint64_t revision;

    assert_int_equal(alert_record_read(cloud, "alerts/sent", &sent, &revision, NULL), 0);
    assert_int_equal(json_object_del(json_object_get(sent, "mail"), "partly"), 0);
    assert_int_equal(alert_record_write(cloud, "alerts/sent", sent, revision), 0);
    json_decref(sent);
}

WAITS static void run_proxy(void *arg)
{
    static struct cloud_plan plan = {.node_id = 1, .proxy = true, .data = "srv"};
    static struct services services;
    static struct cloud cloud = {.services = &services, .plan = &plan};
    struct proxy *proxy = arg;
    struct error err = {0};

    cloud.env = &proxy->env.env;
    arena_init(&cloud.arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(control_open_embedded(cloud.env, "srv/control", &kv_sim, &cloud.control, &err), 0);
    put_samples(cloud.control, "tests/compat/alert-records.json");
    assert_int_equal(crypt_keys_open(cloud.env, cloud.control, &services.object_keys, &err), 0);
    if (proxy->prepare)
        proxy->prepare(&cloud);
    assert_int_equal(alerts_start(&cloud), 0);
    assert_int_equal(task_sleep(300 * NS_PER_S), 0);
    snprintf(proxy->error, sizeof proxy->error, "%s", json_text_of(services.alert_errors, "mail"));
    alerts_stop(&cloud);
    crypt_keys_close(services.object_keys);
    control_close(cloud.control);
    arena_done(&cloud.arena);
    proxy->done = true;
}

static void run_on_samples(void (*prepare)(struct cloud *cloud), const char *expected)
{
    struct proxy proxy = {.prepare = prepare};
    struct sim sim;

    json_array_clear(mails);
    json_array_clear(calls);
    sim_init(&sim, 1);
    struct drive *disk = drive_new(rng_fork(&sim.rng), DISK_BYTES);
    drive_mount(disk, "srv");
    env_sim_init(&proxy.env, &sim, disk, 1);
    proxy.env.wall_ahead = (SENT_AT_S + 60 - SIM_EPOCH_S) * NS_PER_S;
    assert_int_equal(env_spawn(&proxy.env.env, "proxy", run_proxy, &proxy), 0);
    assert_true(sim_run_while(&sim, &proxy.done, 4 * 3600 * NS_PER_S));
    drive_free(disk);
    sim_done(&sim);
    assert_string_equal(proxy.error, expected);
}

static void partly__keeps_the_warning_while_there_is_nothing_to_send(void **state)
{
    (void)state;
    run_on_samples(NULL, "the mail server refused <left@example.com> with status 550");
    assert_int_equal(json_array_size(mails) + json_array_size(calls), 0);
    run_on_samples(drop_partly, "");
    assert_int_equal(json_array_size(mails) + json_array_size(calls), 0);
}

WAITS static void put_channels(struct cloud *cloud)
{
    put_samples(cloud->control, "tests/compat/alert-channels.json");
}

static json_int_t delivery_of(size_t call)
{
    return json_number_of(json_array_get(calls, call), "delivery_id");
}

/* The sample's pager knows of node_down, which goes on, and of drive_down, which has ended. */
static void assert_incident_closed(size_t tries)
{
    const json_t *call = json_array_get(calls, tries - 1), *cleared = json_object_get(call, "cleared");

    assert_int_equal(json_array_size(calls), tries);
    assert_int_equal(json_array_size(json_object_get(call, "problems")), 0);
    assert_int_equal(json_array_size(cleared), 1);
    assert_true(json_has_text(cleared, "drive_down"));
}

static void open__closes_an_incident_in_the_delivery_that_had_failed(void **state)
{
    (void)state;
    refusals = 1;
    run_on_samples(put_channels, "");
    assert_incident_closed(2);
    assert_true(delivery_of(0) == 4711 && delivery_of(1) == 4711);
}

WAITS static void raise_severity(struct cloud *cloud)
{
    json_t *settings = NULL;
    uint64_t revision;

    put_channels(cloud);
    assert_int_equal(alert_record_read(cloud, "alerts/settings", &settings, &revision, NULL), 0);
    json_object_set_new(json_array_get(json_object_get(settings, "destinations"), 0), "severity",
                        json_string("error"));
    assert_int_equal(alert_record_write(cloud, "alerts/settings", settings, revision), 0);
    json_decref(settings);
}

static void open__outlasts_a_change_of_the_destination(void **state)
{
    (void)state;
    run_on_samples(raise_severity, "");
    assert_incident_closed(1);
}

WAITS static void crash_server(struct cloud *cloud, int64_t wait_s)
{
    json_t *entry = json_pack("{s:s, s:s, s:s}", "action", "server.crashed", "project_id",
                              "5d41402abc4b2a76b9719d911017c592", "subject", "s");

    assert_int_equal(project_alerts_start(cloud), 0);
    project_alerts_take_entry(cloud, entry);
    assert_int_equal(task_sleep(wait_s * NS_PER_S), 0);
    project_alerts_stop(cloud);
    json_decref(entry);
}

WAITS static void crash_for_hours(struct cloud *cloud)
{
    crash_server(cloud, 2 * INT64_C(3600));
}

static void project__tries_for_an_hour_however_long_a_try_takes(void **state)
{
    (void)state;
    run_on_samples(crash_for_hours, "the mail server refused <left@example.com> with status 550");
    assert_in_range(json_array_size(mails), 2, 4);
    assert_in_range(json_number_of(json_array_get(mails, json_array_size(mails) - 1), "time") -
                        json_number_of(json_array_get(mails, 0), "time"),
                    1800, 3600);
}

WAITS static void crash_with_channels(struct cloud *cloud)
{
    put_channels(cloud);
    crash_server(cloud, 100);
}

static void project__keeps_its_format_and_the_id_of_a_delivery(void **state)
{
    (void)state;
    refusals = 1;
    run_on_samples(crash_with_channels, "");
    assert_string_equal(json_text_of(json_array_get(calls, 1), "format"), "ntfy");
    assert_true(delivery_of(0) != 0 && delivery_of(0) == delivery_of(1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records__settings_what_was_sent_and_a_project),
        cmocka_unit_test(sent__is_written_as_it_was_read),
        cmocka_unit_test(partly__keeps_the_warning_while_there_is_nothing_to_send),
        cmocka_unit_test(open__closes_an_incident_in_the_delivery_that_had_failed),
        cmocka_unit_test(open__outlasts_a_change_of_the_destination),
        cmocka_unit_test(project__tries_for_an_hour_however_long_a_try_takes),
        cmocka_unit_test(project__keeps_its_format_and_the_id_of_a_delivery)};

    mails = json_array();
    calls = json_array();
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    json_decref(mails);
    json_decref(calls);
    return failed;
}
