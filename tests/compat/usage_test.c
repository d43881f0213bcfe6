/* Fixed samples of the ledger's records and of prices keep their meaning (docs/formats/usage.md). */
#include "admin/usage/month.h"
#include "admin/usage/prices.h"
#include "admin/usage/report.h"
#include "base/json.h"
#include "tests/lib/test.h"
#include "tools/sim/env_sim.h"
#include "tools/sim/kv_sim.h"

enum { DECEMBER = 2026 * 12 + 11 };

static const char *const records[][2] = {
    {"usage/head",
     "{\"writer\":1,\"wall\":1796176800000,\"meter\":10800000,\"date\":1796176800000,\"day\":20789,"
     "\"due\":0,\"guessed\":0,\"doubt\":0,\"skew\":0,\"skewed\":0,\"follows\":false}"},
    {"usage/days", "[20788,20789]"},
    {"usage/held/p", "{\"name\":\"web\",\"domain\":\"Default\",\"amounts\":{\"cpu\":4.0},\"since\":3600000}"},
    {"usage/day/2026-12-01/p",
     "{\"amounts\":{\"cpu\":96.0,\"requests\":7.0},\"name\":\"old\",\"domain\":\"Default\","
     "\"until\":3600000,\"batch-1\":12345}"},
    {"usage-prices", "{\"2026-11\":{\"currency\":\"EUR\",\"prices\":{\"cpu\":0.5}},"
                     "\"2027-01\":{\"currency\":\"EUR\",\"prices\":{\"cpu\":9.0}}}"}};

struct run {
    struct env_sim env;
    json_t *report;
    bool done;
};

WAITS static void read_samples(void *arg)
{
    struct run *run = arg;
    struct control *control;
    struct ledger_month read;
    struct error err;
    json_t *prices;

    assert_int_equal(control_open_embedded(&run->env.env, "srv/control", &kv_sim, &control, &err), 0);
    for (size_t i = 0; i < sizeof records / sizeof *records; i++)
        assert_int_equal(control_put(control, slice_str(records[i][0]), slice_str(records[i][1]), NULL), 0);
    assert_int_equal(ledger_read(control, DECEMBER, "p", &read), 0);
    assert_int_equal(prices_read(control, DECEMBER, &prices, &err), 0);
    run->report = usage_report(DECEMBER, &read, prices);
    json_decref(prices);
    json_decref(read.days);
    control_close(control);
    run->done = true;
}

static void usage__samples_give_their_report(void **state)
{
    struct run run = {0};
    struct sim sim;

    (void)state;
    sim_init(&sim, 1);
    struct drive *disk = drive_new(rng_fork(&sim.rng), 1 << 28);
    drive_mount(disk, "srv");
    env_sim_init(&run.env, &sim, disk, 1);
    assert_int_equal(env_spawn(&run.env.env, "read", read_samples, &run), 0);
    assert_true(sim_run_while(&sim, &run.done, sim.now + 60 * NS_PER_S));
    assert_string_equal(json_text_of(run.report, "since"), "2026-12-01");
    assert_string_equal(json_text_of(run.report, "until"), "2026-12-02T02:00:00Z");
    assert_string_equal(json_text_of(json_array_get(json_object_get(run.report, "projects"), 0), "name"),
                        "web");
    assert_true(json_real_value(json_object_get(run.report, "cost")) == (96 + 2 * 4) * 0.5);
    json_decref(run.report);
    drive_free(disk);
    sim_done(&sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(usage__samples_give_their_report)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
