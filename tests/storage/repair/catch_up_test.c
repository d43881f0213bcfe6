/* After an outage, repair looks at what was missed and not at what is stored; also across a restart. */
#include "tests/storage/repair/outage.h"
#include "tests/lib/compare.h"

enum { OLD = 5000, MISSED = 30 };

/* The time window is short, so only the backlog knows of the blobs when the drive returns. */
static void catch_up__costs_what_was_missed(struct world *w)
{
    struct mend_options options = {.small_fragments = 100, .again_ms = 300};

    outage_store_old(w, OLD);
    outage_scan(w);
    int64_t checked = counter_value("mend_blobs_checked"), repaired = outage_repaired();
    struct mend *mend = outage_mend(w, options);
    outage_set(w, true);
    assert_int_equal(outage_write(w, MISSED), MISSED);
    AWAIT(outage_status(mend).blobs_degraded >= MISSED);
    int64_t catch_ups = counter_value("mend_catch_ups");
    AWAIT(counter_value("mend_catch_ups") >= catch_ups + 2);
    assert_int_equal(outage_status(mend).blobs_lost, 0);
    mend_free(mend);
    assert_int_equal(outage_write(w, 1), 1); /* Its writer tells drives whose repair has ended. */

    outage_set(w, false);
    mend = outage_mend(w, options);
    AWAIT(outage_repaired() == repaired + MISSED + 1 && !outage_status(mend).walking &&
          outage_status(mend).blobs_degraded == 0);
    assert_compare(counter_value("mend_blobs_checked") - checked, <, OLD);
    mend_free(mend);
}

static const uint8_t named_ahead[BLOB_ID_BYTES] = {[7] = 1}; /* Far older than its fragments. */

WAITS static void write_named_ahead(struct world *w)
{
    struct shard shard = {.id = {1}};
    struct blob_writer *writer;
    struct buf *buf = buf_new(BUF_ALIGN);
    Rs__Extent **extents;
    size_t count;

    memset(buf->data, 7, BUF_ALIGN);
    assert_int_equal(blob_writer_new(w->client, &w->policy, &shard, SLICE("row"), soon(w), &writer, NULL), 0);
    blob_writer_id(writer, named_ahead);
    assert_int_equal(blob_write(writer, buf, 0, BUF_ALIGN, NULL), 0);
    assert_int_equal(blob_writer_finish(writer, &w->arena, &extents, &count, NULL), 0);
    blob_writer_free(writer);
    buf_unref(buf);
}

WAITS static int named_and_arriving(void *ctx, const uint8_t blob[BLOB_ID_BYTES],
                                    const struct blob_owner *owner, bool *ret_named)
{
    (void)blob;
    (void)owner;
    write_named_ahead(ctx);
    *ret_named = true;
    return 0;
}

WAITS static uint64_t count_lost(struct world *w, struct mend_options options)
{
    options.manual = true;
    struct mend *mend = outage_mend(w, options);

    mend_run(mend);
    uint64_t lost = outage_status(mend).blobs_lost;
    mend_free(mend);
    return lost;
}

/* With a drive out, only one has its fragment when repair looks. Once the others never come, once they do. */
static void count__a_blob_being_written_is_not_lost(struct world *w)
{
    uint32_t chunks;

    write_named_ahead(w);
    for (uint32_t d = 2; d < w->devices; d++)
        assert_int_equal(blob_store_delete(w->device[d]->blobs, named_ahead, &chunks), 0);
    outage_set(w, true);
    assert_int_equal(count_lost(w, (struct mend_options){0}), 1);
    assert_int_equal(count_lost(w, (struct mend_options){.ctx = w, .current = named_and_arriving}), 0);
}

WAITS static int named_unless_failing(void *ctx, const uint8_t blob[BLOB_ID_BYTES],
                                      const struct blob_owner *owner, bool *ret_named)
{
    (void)blob;
    (void)owner;
    *ret_named = true;
    return *(int *)ctx;
}

static void count__an_unreadable_blob_that_may_be_needed_is_not_healthy(struct world *w)
{
    static const int codes[] = {0, -ETIMEDOUT, -EAGAIN, -E_UNAVAILABLE, 0};
    uint32_t chunks;
    int code;

    write_named_ahead(w);
    for (uint32_t d = 2; d < w->devices; d++)
        assert_int_equal(blob_store_delete(w->device[d]->blobs, named_ahead, &chunks), 0);
    outage_set(w, true);
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        struct mend *mend = outage_mend(
            w, (struct mend_options){.manual = true, .ctx = &code, .current = named_unless_failing});

        code = codes[i];
        mend_run(mend);
        assert_int_equal(outage_status(mend).blobs_lost, code == 0);
        assert_int_equal(outage_status(mend).blobs_endangered, code != 0);
        mend_free(mend);
    }
}

/* The cursor's time of the next scan, and nothing else in it. */
WAITS static void postpone_scan(struct world *w, struct device *device, uint64_t ms)
{
    struct kv_batch *batch = kv_batch_new();
    struct slice value;
    uint8_t cursor[41];

    assert_int_equal(kv_get(device->kv, SLICE("Bw"), &w->arena, &value), 0);
    assert_int_equal(value.size, sizeof cursor);
    memcpy(cursor, value.data, sizeof cursor);
    put_u64le(cursor + 17, get_u64le(cursor + 17) + ms);
    assert_int_equal(kv_batch_put(batch, SLICE("Bw"), slice_of(cursor, sizeof cursor)), 0);
    assert_int_equal(kv_write(device->kv, batch), 0);
    kv_batch_free(batch);
}

static void scan__keeps_its_period_when_clocks_are_set_back(void *arg)
{
    const int64_t error = NS_PER_S * 40 * 86400;
    struct mend_options options = {.pass_ms = 1500, .again_ms = 300};
    struct world *w = arg;
    struct env *env = &w->t->env;
    struct env_clock clock = {.certain = env_wall(env) - env_now(env)};

    clock.offset = clock.certain;
    env->clock = &clock;
    setup(w);
    struct mend *mend = outage_mend(w, options);
    for (int restart = 0; restart < 2; restart++) {
        uint32_t scans = outage_status(mend).walks;

        clock.offset = clock.certain += error;
        AWAIT(outage_status(mend).walks > scans);
        if (restart)
            mend_free(mend);
        clock.offset = clock.certain -= error;
        if (restart)
            mend = outage_mend(w, options);
        scans = outage_status(mend).walks;
        AWAIT(outage_status(mend).walks >= scans + 2); /* The first may be for the start. */
    }
    mend_free(mend);
    postpone_scan(w, w->device[0], UINT64_C(365) * 86400 * 1000);
    mend = outage_mend(w, options);
    AWAIT(outage_status(mend).walks >= 2);
    mend_free(mend);
    teardown(w);
    env->clock = NULL;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        READY_CASE(catch_up__costs_what_was_missed, "replicated-3", 3),
        READY_CASE(count__a_blob_being_written_is_not_lost, "ec-4-2", 6),
        READY_CASE(count__an_unreadable_blob_that_may_be_needed_is_not_healthy, "ec-4-2", 6),
        WORLD_CASE(scan__keeps_its_period_when_clocks_are_set_back, "replicated-3", 3),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
