/* Scrubbing: everything is read, rot is found before anybody asks for it, and a restart goes on where the last life was. */
#include "tests/lib/test.h"

#include "base/counter.h"
#include "storage/repair/mend.h"
#include "storage/row/row_record.h"
#include "storage/repair/scrub.h"
#include "tests/storage/repair/outage.h"

enum { BLOBS = 12, SIZE = 300000 };

static struct mend *mend_of(struct world *w)
{
    struct mend_options o = { .rpc = w->rpc, .blobs = w->client, .service = w->service, .directory = w->directory, .later_ms = 1, .manual = true };
    struct mend        *mend;

    assert_int_equal(mend_new(&o, &mend), 0);
    for (uint32_t i = 0; i < w->devices; i++)
        assert_int_equal(mend_add(mend, w->device[i]), 0);
    return mend;
}

static struct scrub *scrub_of(struct world *w, bool manual, uint64_t bytes_per_s)
{
    struct scrub_options o = { .env = &w->t->env, .bytes_per_s = bytes_per_s, .manual = manual };
    struct scrub        *scrub;

    assert_int_equal(scrub_new(&o, &scrub), 0);
    for (uint32_t i = 0; i < w->devices; i++)
        assert_int_equal(scrub_add(scrub, w->device[i]), 0);
    return scrub;
}

static void rot_task(struct world *w)
{
    Rs__Extent  **e[BLOBS];
    size_t        n[BLOBS];
    char          command[512];

    struct scrub *scrub = scrub_of(w, true, 0);
    struct mend  *mend = mend_of(w);
    for (int i = 0; i < BLOBS; i++)
        assert_int_equal(put(w, SIZE, 0, &e[i], &n[i]), 0);
    int64_t quarantined = counter_value("blob_chunks_quarantined");
    scrub_run(scrub);
    assert_int_equal(counter_value("blob_chunks_quarantined"), quarantined);
    /* Every block of 64 KiB of the second device has a flipped byte; its first block is left alone. */
    snprintf(command, sizeof command, "for b in $(seq 65636 65536 $(stat -c %%s %s/d1/volumes/00000001.vol)); do "
             "printf X | dd of=%s/d1/volumes/00000001.vol bs=1 seek=$b conv=notrunc status=none; "
             "test $b -gt 4000000 && break; done; true", w->t->dir, w->t->dir);
    assert_int_equal(system(command), 0);
    scrub_run(scrub);
    assert_true(counter_value("blob_chunks_quarantined") > quarantined + 3);
    assert_int_equal(w->device[1]->state, DEVICE_IN_SERVICE);
    mend_run(mend);
    quarantined = counter_value("blob_chunks_quarantined");
    scrub_run(scrub);
    assert_int_equal(counter_value("blob_chunks_quarantined"), quarantined);
    /* Without the others that the policy can miss, so that it is needed. */
    for (uint16_t d = 0; d < w->devices; d++) {
        if (d == 1 || d == 3)
            continue;
        w->down[d] = true;
        if (w->policy.m > 1)
            w->down[3] = true;
        for (int i = 0; i < BLOBS; i++)
            assert_int_equal(get(w, e[i], n[i], 0, SIZE), 0);
        w->down[d] = w->down[3] = false;
    }
    mend_free(mend);
    scrub_free(scrub);
}

static void restart_task(struct world *w)
{
    struct scrub_status s = { 0 };
    Rs__Extent        **e;
    uint64_t            read;
    size_t              n;

    for (int i = 0; i < BLOBS; i++)
        assert_int_equal(put(w, SIZE, 0, &e, &n), 0);
    struct scrub *scrub = scrub_of(w, false, 2 * SIZE);
    while (s.bytes_read < 2 * SIZE) {
        task_sleep(10 * NS_PER_MS);
        assert_true(scrub_status(scrub, 0, &s));
    }
    assert_true(s.reading && s.seconds_left > 0 && s.bytes_left > 0);
    scrub_pause(scrub, true);
    task_sleep(1200 * NS_PER_MS);   /* The chunk at hand ends, and where it was is noted. */
    assert_true(scrub_status(scrub, 0, &s));
    read = s.bytes_read;
    task_sleep(100 * NS_PER_MS);
    assert_true(scrub_status(scrub, 0, &s));
    assert_int_equal(s.bytes_read, read);
    assert_int_equal(s.seconds_left, -1);
    scrub_free(scrub);

    scrub = scrub_of(w, false, 100 * SIZE);
    do {
        task_sleep(10 * NS_PER_MS);
        assert_true(scrub_status(scrub, 0, &s));
    } while (s.bytes_read == 0 || s.reading);
    assert_int_equal(s.bytes_read, BLOBS * SIZE);   /* The rest, and nothing twice. */
    assert_true(s.seconds_left > SCRUB_PERIOD_S - 3600);
    assert_false(scrub_status(scrub, w->devices, &s));
    scrub_free(scrub);
}

static void limit_task(struct world *w)
{
    struct scrub_status s;
    Rs__Extent        **e;
    size_t              n;

    for (int i = 0; i < 4; i++)
        assert_int_equal(put(w, SIZE, 0, &e, &n), 0);
    struct scrub *scrub = scrub_of(w, false, 100);
    AWAIT(scrub_status(scrub, 0, &s) && s.bytes_read == SIZE);
    assert_true(s.seconds_left >= 3 * SIZE / 100);
    scrub_limit(scrub, 200);
    assert_true(scrub_status(scrub, 0, &s) && s.seconds_left == -1);
    AWAIT(scrub_status(scrub, 0, &s) && s.bytes_read == 2 * SIZE);
    assert_in_range(s.seconds_left, 2 * SIZE / 200, 2 * SIZE / 150);
    scrub_limit(scrub, 0);
    AWAIT(scrub_status(scrub, 0, &s) && !s.reading);
    assert_int_equal(s.bytes_read, 4 * SIZE);
    scrub_free(scrub);
}

/* --- Rows. --- */

static void write_rows(struct world *w, const struct shard *shard, uint32_t count)
{
    struct row_client *rows = row_client_new(w->rpc, &w->hlc);
    uint8_t            bytes[1000] = { 7 };
    char               name[16];

    for (uint32_t i = 0; i < count; i++) {
        Rs__RowValue value = RS__ROW_VALUE__INIT;

        value.meta = (ProtobufCBinaryData) { 10, bytes };
        value.data = (ProtobufCBinaryData) { sizeof bytes, bytes };
        value.tombstone = i % 10 == 0;
        snprintf(name, sizeof name, "row-%03u", i);
        assert_int_equal(row_write(rows, shard, slice_str(name), &value, soon(w), NULL, NULL, NULL), 0);
    }
    while (sched_tasks(w->t->env.sched) > w->tasks)   /* The slowest replica. */
        task_sleep(NS_PER_MS);
    row_client_free(rows);
}

/* Flips the last byte of a value in the index. */
static void spoil(struct world *w, uint16_t device, enum row_key_kind kind, const struct shard *shard)
{
    struct kv_batch *batch = kv_batch_new();
    struct row_key   key;
    struct slice     name = row_key_make(&key, kind, shard->id, SLICE("row-131")), value;

    assert_int_equal(kv_get(w->device[device]->kv, name, &w->arena, &value), 0);
    ((uint8_t *)(uintptr_t)value.data)[value.size - 1] ^= 1;
    assert_int_equal(kv_batch_put(batch, name, value), 0);
    assert_int_equal(kv_write(w->device[device]->kv, batch), 0);
    kv_batch_free(batch);
}

static void rows_task(struct world *w)
{
    enum { ROWS = 150 };

    struct shard  shard = { .id = { 9 }, .ring = w->ring };
    struct scrub *scrub;
    int64_t       before = counter_value("scrub_rows");

    assert_int_equal(scrub_new(&(struct scrub_options) { .env = &w->t->env, .manual = true }, &scrub), 0);
    for (uint32_t i = 0; i < w->devices; i++)
        assert_int_equal(scrub_add(scrub, w->device[i]), 0);
    write_rows(w, &shard, ROWS);
    scrub_run(scrub);
    assert_int_equal(counter_value("scrub_rows") - before, 3 * (ROWS + 1));   /* And the shard's own record. */
    before = counter_value("row_damage_found");
    spoil(w, 0, ROW_KEY_DATA, &shard);
    spoil(w, 1, ROW_KEY_HEAD, &shard);
    scrub_run(scrub);
    assert_int_equal(counter_value("row_damage_found") - before, 2);
    for (uint32_t i = 0; i < w->devices; i++)
        assert_int_equal(w->device[i]->state, DEVICE_IN_SERVICE);
    scrub_free(scrub);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        READY_WORLD_CASE(scrub__finds_rot_that_mending_heals_replicated, rot_task, "replicated-3", 4),
        READY_WORLD_CASE(scrub__finds_rot_that_mending_heals_ec, rot_task, "ec-4-2", 6),
        READY_WORLD_CASE(scrub__finds_damaged_rows, rows_task, "replicated-3", 3),
        READY_WORLD_CASE(scrub__goes_on_after_a_restart, restart_task, "replicated-1", 1),
        READY_WORLD_CASE(scrub__its_sleep_and_estimate_follow_the_limit, limit_task, "replicated-1", 1),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
