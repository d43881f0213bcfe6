/* Uploads on a model of one link, which TCP divides equally among the connections with an open window. */
#include "base/schedule/link_uploads.h"

#include <math.h>

#include "base/env.h"
#include "tests/lib/test.h"

enum { LINK_BYTES_PER_MS = 30000, BUFFER_BYTES = 96 * 1024, CONNECTIONS_MAX = 300, CROWD = 1, MODEST = 32 };

struct connection {
    uint32_t project;
    double most_per_ms, unread;
    bool lossy, lost, paused;
    int64_t wake_at, reported_at;
};

static struct model {
    struct link_uploads uploads;
    struct connection connections[CONNECTIONS_MAX];
    int count;
    int64_t now;
    double arrived[MODEST + 1];
} model;

static void add_connections(uint32_t project, int count, double most_per_ms, bool lossy)
{
    while (count-- > 0)
        model.connections[model.count++] =
            (struct connection){.project = project, .most_per_ms = most_per_ms, .lossy = lossy};
}

static void carry_bytes(void)
{
    double open = 0, wanted = 0;

    for (struct connection *c = model.connections; c < model.connections + model.count; c++) {
        open += c->unread < BUFFER_BYTES;
        wanted += c->unread < BUFFER_BYTES ? c->most_per_ms : 0;
    }
    for (struct connection *c = model.connections; c < model.connections + model.count; c++) {
        if (c->unread >= BUFFER_BYTES)
            continue;
        double bytes = fmin(c->most_per_ms, LINK_BYTES_PER_MS / open);

        c->unread += bytes;
        c->lost |= c->lossy || wanted >= 2 * LINK_BYTES_PER_MS;
        model.arrived[c->project] += bytes;
    }
}

static void read_bytes(struct connection *c)
{
    uint64_t bytes = LINK_UPLOAD_STEP_BYTES;

    if (!c->paused) {
        bytes = (uint64_t)fmin(c->unread, LINK_UPLOAD_STEP_BYTES);
        c->unread -= (double)bytes;
        link_uploads_note_read(&model.uploads, model.now, c->project, bytes);
    }
    if (model.now - c->reported_at >= LINK_UPLOAD_SAMPLE_MS * NS_PER_MS ||
        link_uploads_paused_until(&model.uploads, c->project) > model.now) {
        struct link_upload_report report = {c->reported_at, c->lost,
                                            (uint64_t)fmax(0, BUFFER_BYTES - c->unread)};

        link_uploads_note_report(&model.uploads, model.now, c->project, &report);
        c->reported_at = model.now;
        c->lost = false;
    }
    c->wake_at = link_uploads_paused_until(&model.uploads, c->project);
    c->paused = c->wake_at > model.now;
    if (!c->paused)
        c->wake_at = link_uploads_charge(&model.uploads, model.now, c->project, bytes);
}

/* Returns the percentage of the link that the project used. */
static int run_for(int ms, uint32_t project)
{
    model.arrived[project] = 0;
    for (int i = 0; i < ms; i++, model.now += NS_PER_MS) {
        carry_bytes();
        for (struct connection *c = model.connections; c < model.connections + model.count; c++)
            if (c->wake_at <= model.now)
                read_bytes(c);
    }
    return (int)lround(100 * model.arrived[project] / ms / LINK_BYTES_PER_MS);
}

static void start_crowd(int count, double most_per_ms)
{
    model = (struct model){.now = 100 * NS_PER_S};
    add_connections(CROWD, count, most_per_ms, false);
    run_for(2000, CROWD);
}

static void uploads__one_connection_gets_half_beside_a_crowd(void **state)
{
    (void)state;
    for (int count = 10; count <= 250; count *= 5) {
        start_crowd(count, LINK_BYTES_PER_MS);
        assert_int_equal(run_for(2000, CROWD), 100);
        add_connections(MODEST, 1, LINK_BYTES_PER_MS, false);
        run_for(1200, MODEST);
        assert_in_range(run_for(500, MODEST), 40, 65);
        assert_in_range(run_for(10000, MODEST), 42, 58);
        model.count--;
        run_for(1000, CROWD);
        assert_int_equal(link_uploads_charge(&model.uploads, model.now, CROWD, 1), 0);
        assert_int_equal(run_for(2000, CROWD), 100);
    }
}

static void uploads__a_slow_project_leaves_its_share_to_the_crowd(void **state)
{
    (void)state;
    start_crowd(50, LINK_BYTES_PER_MS);
    add_connections(MODEST, 1, 100, true);
    assert_in_range(run_for(60000, CROWD), 70, 100);
}

static void uploads__losses_on_another_path_limit_nobody(void **state)
{
    (void)state;
    start_crowd(50, 300);
    add_connections(MODEST, 8, 100, true);
    assert_int_equal(run_for(10000, CROWD), 50);
    assert_int_equal(link_uploads_charge(&model.uploads, model.now, CROWD, 1), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(uploads__one_connection_gets_half_beside_a_crowd),
        cmocka_unit_test(uploads__a_slow_project_leaves_its_share_to_the_crowd),
        cmocka_unit_test(uploads__losses_on_another_path_limit_nobody),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
