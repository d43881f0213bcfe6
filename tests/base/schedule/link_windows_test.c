/* Uploads that only their receive windows limit, on a model of one link whose queue loses no packet. */
#include <math.h>

#include "base/env.h"
#include "base/schedule/link_pacer.h"
#include "base/schedule/link_uploads.h"
#include "tests/lib/test.h"

enum { LINK_BYTES_PER_MS = 30000, PATH_US = 200, FIT_MS = 20, SEGMENT_BYTES = 1448, PROJECTS_MAX = 3 };

/* A project's connections are alike. Its number is its index plus one. */
struct project {
    int connections;
    double window, arrived;
    bool fixed; /* The client wants no larger window. */
};

static struct model {
    struct link_uploads uploads;
    struct project projects[PROJECTS_MAX];
    int64_t now, round_trip, longest_round_trip;
} model;

static void fit_windows(void)
{
    double flying = 0;

    for (int i = 0; i < PROJECTS_MAX; i++)
        flying += model.projects[i].connections * model.projects[i].window;
    model.round_trip = (int64_t)fmax(PATH_US * NS_PER_US, flying / LINK_BYTES_PER_MS * NS_PER_MS);
    model.now += FIT_MS * NS_PER_MS;

    struct tcp_progress progress = {.round_trip_min = PATH_US * NS_PER_US, .segment_bytes = SEGMENT_BYTES};
    for (uint32_t i = 0; i < PROJECTS_MAX && model.projects[i].connections > 0; i++) {
        struct project *project = &model.projects[i];
        uint64_t bytes = (uint64_t)(project->window * FIT_MS * NS_PER_MS / (double)model.round_trip);

        link_uploads_note_read(&model.uploads, model.now, i + 1, bytes * project->connections);
        if (model.now % (LINK_UPLOAD_SAMPLE_MS * NS_PER_MS) == 0)
            for (int sent = 0; sent < project->connections; sent++)
                link_uploads_note_report(&model.uploads, model.now, i + 1,
                                         &(struct link_upload_report){.previous_at = model.now});
        project->arrived += (double)bytes * project->connections;
        if (!project->fixed)
            project->window = fmax(link_window_bytes(bytes, FIT_MS * NS_PER_MS, &progress),
                                   link_uploads_owed_window(&model.uploads, i + 1, model.round_trip));
    }
}

static void run_for(int ms)
{
    model.longest_round_trip = 0;
    for (int i = 0; i < PROJECTS_MAX; i++)
        model.projects[i].arrived = 0;
    for (int done = 0; done < ms; done += FIT_MS) {
        fit_windows();
        if (model.round_trip > model.longest_round_trip)
            model.longest_round_trip = model.round_trip;
    }
}

/* Leaves the figures of one second, after the windows have settled. */
static void settle(int first, int second, int third, double window)
{
    model = (struct model){.now = 100 * NS_PER_S,
                           .projects = {{.connections = first, .window = window},
                                        {.connections = second, .window = window},
                                        {.connections = third, .window = window}}};
    run_for(2000);
    run_for(1000);
}

static int percent_of(int index)
{
    return (int)lround(100 * model.projects[index].arrived / 1000 / LINK_BYTES_PER_MS);
}

static void windows__a_crowds_queue_leaves_a_few_connections_their_share(void **state)
{
    (void)state;
    for (int crowd = 32; crowd <= 128; crowd *= 2) {
        int64_t crowds_queue = (int64_t)crowd * 2 * SEGMENT_BYTES * NS_PER_MS / LINK_BYTES_PER_MS;

        settle(crowd, 4, 0, 2 * SEGMENT_BYTES);
        assert_in_range(percent_of(1), 45, 50);
        assert_in_range(model.longest_round_trip, crowds_queue, 2 * crowds_queue);
    }
    settle(64, 4, 1, 2 * SEGMENT_BYTES);
    assert_in_range(percent_of(1), 30, 34);
    assert_in_range(percent_of(2), 30, 34);
    assert_in_range(model.longest_round_trip, 0, 3 * 64 * 2 * SEGMENT_BYTES * NS_PER_MS / LINK_BYTES_PER_MS);
}

static void windows__a_light_uploader_leaves_its_share_to_both_others(void **state)
{
    (void)state;
    settle(64, 4, 1, 2 * SEGMENT_BYTES);
    model.projects[2] = (struct project){.connections = 1, .window = 8 * SEGMENT_BYTES, .fixed = true};
    run_for(2000);
    run_for(1000);
    assert_in_range(percent_of(2), 2, 4);
    assert_in_range(percent_of(1), 44, 49);
}

static void windows__shares_keep_no_queue_of_their_own(void **state)
{
    (void)state;
    for (int others = 0; others < 3; others++) {
        settle(2, others > 0, others > 1, 256 * 1024);
        assert_in_range(model.longest_round_trip, 0, 2 * NS_PER_MS);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(windows__a_crowds_queue_leaves_a_few_connections_their_share),
        cmocka_unit_test(windows__a_light_uploader_leaves_its_share_to_both_others),
        cmocka_unit_test(windows__shares_keep_no_queue_of_their_own),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
