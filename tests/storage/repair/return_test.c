/* Counts and surveys claim only what is known: nothing from before a drive returned, and no loss that nobody confirms. */
#include "storage/blob/blob_private.h"
#include "tests/storage/repair/outage.h"
#include "tests/lib/compare.h"

enum { BLOBS = 10, DRIVES = 6 };

struct gate {
    bool closed;
    uint32_t waiting;
};

/* Holds a walk just before it would publish its findings. */
WAITS static int wait_at_gate(void *ctx, const struct device *device, struct survey *survey)
{
    struct gate *gate = ctx;

    (void)device;
    (void)survey;
    gate->waiting++;
    AWAIT(!gate->closed);
    gate->waiting--;
    return 0;
}

static void set_two(struct world *w, bool out)
{
    for (uint32_t d = 0; d < 2; d++) {
        w->down[d] = out;
        w->device[d]->state = out ? DEVICE_FAILED : DEVICE_IN_SERVICE;
    }
}

static bool is_surveyed(struct mend *mend, struct survey *ret_survey)
{
    survey_init(ret_survey);
    return mend_survey(mend, 0, ret_survey) != 0;
}

static void findings__end_when_a_drive_returns(void *arg)
{
    struct world *w = arg;
    struct gate gate = {.closed = false};
    struct survey survey;

    setup(w);
    outage_write(w, BLOBS);
    set_two(w, true);
    struct mend *mend = outage_mend(w, (struct mend_options){.ctx = &gate, .survey_journals = wait_at_gate});
    AWAIT(outage_status(mend).blobs_endangered == BLOBS && !outage_status(mend).walking);
    assert_true(is_surveyed(mend, &survey));
    assert_int_equal(survey.policy[0].tolerates[RING_DRIVE], 0);

    gate.closed = true;
    set_two(w, false);
    AWAIT(gate.waiting == DRIVES);
    assert_int_equal(outage_status(mend).blobs_endangered, 0);
    assert_int_equal(outage_status(mend).blobs_degraded, BLOBS);
    assert_true(outage_status(mend).estimated);
    assert_false(is_surveyed(mend, &survey));
    assert_int_equal(survey.policy[0].tolerates[RING_DRIVE], SURVEY_UNLIMITED);

    gate.closed = false;
    AWAIT(is_surveyed(mend, &survey) && outage_status(mend).blobs_degraded == 0);
    assert_int_equal(survey.policy[0].tolerates[RING_DRIVE], SURVEY_UNLIMITED);
    mend_free(mend);
    teardown(w);
}

static void count__leaves_out_what_is_left_of_a_removed_policy(struct world *w)
{
    outage_write(w, BLOBS);
    set_two(w, true);
    for (int removed = 0; removed < 2; removed++) {
        w->policy.removed = removed;
        struct mend *mend = outage_mend(w, (struct mend_options){.manual = true});

        mend_run(mend);
        assert_int_equal(outage_status(mend).blobs_endangered, removed ? 0 : BLOBS);
        mend_free(mend);
    }
}

static int answer_with(void *ctx, const uint8_t blob[BLOB_ID_BYTES], const struct blob_owner *owner,
                       bool *ret_named)
{
    (void)blob;
    (void)owner;
    *ret_named = true;
    return *(int *)ctx;
}

WAITS static bool surveys_unreadable(struct world *w)
{
    int answer = 0;
    struct mend *mend =
        outage_mend(w, (struct mend_options){.manual = true, .ctx = &answer, .current = answer_with});
    struct survey survey;

    mend_run(mend);
    assert_int_equal(outage_status(mend).blobs_lost, BLOBS);
    assert_int_equal(outage_status(mend).blobs_degraded, 0);
    assert_true(is_surveyed(mend, &survey));
    mend_free(mend);
    return survey.policy[0].unreadable;
}

static void survey__counts_lost_blobs_that_a_row_names(struct world *w)
{
    outage_write(w, BLOBS);
    set_two(w, true);
    w->down[2] = true;
    w->device[2]->state = DEVICE_FAILED;
    assert_true(surveys_unreadable(w));
}

WAITS static void expect_withheld(struct mend *mend, enum survey_doubt doubt)
{
    struct survey survey;

    mend_run(mend);
    assert_false(is_surveyed(mend, &survey));
    assert_int_equal(survey.doubt, doubt);
}

/* Two minutes on there is one, although the cause has stayed. */
WAITS static struct survey_policy survey_later(struct world *w, struct mend *mend)
{
    struct survey survey;

    w->t->ahead += 120 * NS_PER_S;
    mend_run(mend);
    assert_true(is_surveyed(mend, &survey));
    assert_int_equal(survey.doubt, SURVEY_NO_DOUBT);
    return survey.policy[0];
}

static void survey__waits_for_the_row_of_an_unreadable_blob(struct world *w)
{
    struct survey survey;
    int answer = -ETIMEDOUT;

    outage_write(w, BLOBS);
    set_two(w, true);
    w->down[2] = true;
    w->device[2]->state = DEVICE_FAILED;
    struct mend *mend =
        outage_mend(w, (struct mend_options){.manual = true, .ctx = &answer, .current = answer_with});
    expect_withheld(mend, SURVEY_DOUBT_ROW);
    assert_false(survey_later(w, mend).unreadable);
    answer = 0;
    mend_run(mend);
    assert_true(is_surveyed(mend, &survey) && survey.policy[0].unreadable);
    mend_free(mend);
}

/* Drive 2 stays in service for the others. It falls silent when a blob is about to be confirmed. */
static int silence_a_drive(void *ctx, const uint8_t blob[BLOB_ID_BYTES], const struct blob_owner *owner,
                           bool *ret_named)
{
    (void)blob;
    (void)owner;
    ((struct world *)ctx)->device[2]->state = DEVICE_FAILED;
    *ret_named = true;
    return 0;
}

static void survey__waits_for_a_silent_drive(struct world *w)
{
    struct mend_options options = {.manual = true, .ctx = w, .current = silence_a_drive};
    struct survey survey;
    struct mend *mend;

    outage_write(w, 1);
    set_two(w, true);
    options.rpc = w->rpc;
    options.blobs = w->client;
    options.service = w->service;
    options.directory = w->directory;
    assert_int_equal(mend_new(&options, &mend), 0);
    assert_int_equal(mend_add(mend, w->device[3]), 0);
    expect_withheld(mend, SURVEY_DOUBT_SILENCE);
    assert_true(survey_later(w, mend).unreadable);

    w->device[2]->state = DEVICE_IN_SERVICE;
    set_two(w, false);
    mend_run(mend);
    assert_true(is_surveyed(mend, &survey) && !survey.policy[0].unreadable);
    mend_free(mend);
}

static int name_nothing(void *ctx, const uint8_t blob[BLOB_ID_BYTES], const struct blob_owner *owner,
                        bool *ret_named)
{
    (void)ctx;
    (void)blob;
    (void)owner;
    *ret_named = false;
    return 0;
}

static bool count_entry(void *arg, struct slice key, struct slice value)
{
    (void)key;
    (void)value;
    ++*(uint32_t *)arg;
    return true;
}

WAITS static uint32_t backlogs(struct world *w)
{
    uint32_t count = 0;

    for (uint32_t d = 0; d < DRIVES; d++)
        assert_int_equal(kv_scan(w->device[d]->kv, SLICE("Bm"), SLICE("Bn"), false, count_entry, &count), 0);
    return count;
}

static void backlog__loses_garbage_and_keeps_uploads(struct world *w)
{
    struct blob_alive upload;
    struct survey survey;
    uint8_t id[BLOB_ID_BYTES];

    outage_set(w, true);
    outage_write(w, BLOBS);
    blob_alive_enter(w->client, &upload, 0);
    blob_alive_make_id(w->client, &upload, id);
    outage_write(w, 1); /* Nobody can tell it from a blob of that upload. */
    outage_set(w, false);

    struct mend *mend = outage_mend(w, (struct mend_options){.manual = true, .named = name_nothing});
    int64_t repaired = outage_repaired();
    mend_run(mend);
    assert_int_equal(backlogs(w), DRIVES - 1);
    blob_alive_leave(w->client, &upload);
    mend_run(mend);
    assert_int_equal(backlogs(w), 0);
    assert_int_equal(outage_repaired(), repaired);
    assert_int_equal(outage_status(mend).blobs_degraded, 0);
    assert_true(is_surveyed(mend, &survey));
    assert_int_equal(survey.policy[0].tolerates[RING_DRIVE], SURVEY_UNLIMITED);
    mend_free(mend);
}

static int count_question(void *ctx, const uint8_t blob[BLOB_ID_BYTES], const struct blob_owner *owner,
                          bool *ret_named)
{
    (void)blob;
    (void)owner;
    ++*(uint32_t *)ctx;
    *ret_named = true;
    return 0;
}

/* Each question follows the read of a chunk's header. */
static void rebuild__does_not_ask_about_each_blob_at_each_drive(struct world *w)
{
    enum { MANY = 100 };
    uint8_t blobs[MANY][BLOB_ID_BYTES];
    uint32_t asked = 0, count = 0;

    outage_write(w, MANY);
    assert_int_equal(blob_store_walk(w->device[0]->blobs, (uint8_t[BLOB_ID_BYTES]){0}, MANY, blobs, &count),
                     0);
    for (uint32_t i = 0; i < count; i++)
        assert_int_equal(blob_store_delete(w->device[0]->blobs, blobs[i], &(uint32_t){0}), 0);
    int64_t repaired = outage_repaired();
    struct mend *mend = outage_mend(w, (struct mend_options){.ctx = &asked, .named = count_question});
    AWAIT(outage_repaired() - repaired >= MANY);
    assert_in_range(asked, MANY, 3 * MANY);
    mend_free(mend);
}

static int answer_slowly(void *ctx, const uint8_t blob[BLOB_ID_BYTES], const struct blob_owner *owner,
                         bool *ret_named)
{
    (void)blob;
    (void)owner;
    ++*(uint32_t *)ctx;
    *ret_named = true;
    return task_sleep(NS_PER_S);
}

static void walk__drops_a_slow_batch_when_drives_return(struct world *w)
{
    enum { MANY = 300 };
    uint32_t asked = 0;
    struct survey survey;

    outage_write(w, MANY);
    set_two(w, true);
    w->down[2] = true;
    w->device[2]->state = DEVICE_FAILED;
    struct mend *mend = outage_mend(w, (struct mend_options){.ctx = &asked, .current = answer_slowly});
    AWAIT(asked > 0);
    set_two(w, false);
    w->down[2] = false;
    w->device[2]->state = DEVICE_IN_SERVICE;
    AWAIT(is_surveyed(mend, &survey) && !survey.policy[0].unreadable && outage_status(mend).blobs_lost == 0);
    assert_compare(asked, <, MANY / 10);
    mend_free(mend);
}

/* Every partition is on drives 0 to 5, and the fragment of drive 2 moves to drive 6. */
static struct ring *moving_ring(const struct ring *before)
{
    struct ring_device drives[DRIVES + 1];
    uint16_t table[2 * DRIVES], joining[2 * DRIVES];
    struct ring_spec spec = {.epoch = ring_epoch(before) + 1,
                             .part_power = 1,
                             .replicas = DRIVES,
                             .full = 2,
                             .devices = drives,
                             .device_count = DRIVES + 1,
                             .device = table,
                             .joining = joining};
    struct ring *ring;

    for (uint32_t id = 0; id <= DRIVES; id++)
        drives[id] = *ring_device(before, (uint16_t)id);
    for (uint32_t i = 0; i < 2 * DRIVES; i++) {
        table[i] = i % DRIVES;
        joining[i] = table[i] == 2 ? DRIVES : RING_NONE;
    }
    assert_int_equal(ring_new(&spec, &ring, NULL), 0);
    return ring;
}

static void findings__count_what_a_leaving_drive_holds_for_others(void *arg)
{
    struct world *w = arg;
    Rs__Extent **extents = NULL;
    size_t count = 0;

    w->devices = DRIVES + 1;
    setup(w);
    struct ring *ring = moving_ring(w->ring);
    ring_unref(w->ring);
    w->ring = ring;
    w->down[0] = w->down[1] = w->down[DRIVES] = true;
    assert_int_equal(put(w, 1000, 0, &extents, &count), 0);
    w->down[0] = w->down[1] = w->down[DRIVES] = false;
    for (uint32_t out = 2; out < DRIVES; out++) {
        w->down[out] = true;
        w->device[out]->state = DEVICE_FAILED;
        struct mend *mend = outage_mend(w, (struct mend_options){.manual = true});
        mend_pause(mend, true);
        mend_run(mend);
        assert_int_equal(get(w, extents, count, 0, 1000), 0);
        assert_int_equal(outage_status(mend).blobs_lost, 0);
        mend_free(mend);
        w->down[out] = false;
        w->device[out]->state = DEVICE_IN_SERVICE;
    }
    teardown(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_CASE(findings__end_when_a_drive_returns, "ec-4-2", DRIVES),
        WORLD_CASE(findings__count_what_a_leaving_drive_holds_for_others, "ec-4-2", DRIVES),
        READY_CASE(count__leaves_out_what_is_left_of_a_removed_policy, "ec-4-2", DRIVES),
        READY_CASE(survey__counts_lost_blobs_that_a_row_names, "ec-4-2", DRIVES),
        READY_CASE(survey__waits_for_the_row_of_an_unreadable_blob, "ec-4-2", DRIVES),
        READY_CASE(survey__waits_for_a_silent_drive, "ec-4-2", DRIVES),
        READY_CASE(walk__drops_a_slow_batch_when_drives_return, "ec-4-2", DRIVES),
        READY_CASE(rebuild__does_not_ask_about_each_blob_at_each_drive, "ec-4-2", DRIVES),
        READY_CASE(backlog__loses_garbage_and_keeps_uploads, "ec-4-2", DRIVES),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
