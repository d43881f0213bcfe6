/* The chunks of an erasure-coded fragment are written and read in runs, also beside other writers. */
#include "tests/lib/test.h"

#include <assert.h>

#include "base/budget.h"
#include "base/counter.h"
#include "base/schedule/io_queue.h"
#include "base/task_each.h"
#include "storage/blob/blob_store_private.h"
#include "tests/storage/blob/blob_world.h"

enum {
    MIB = 1024 * 1024,
    RECORD_BYTES = EC_UNIT_BYTES + RECORD_HEADER_LARGE,
    CHUNKS = VOLUME_RUN_CHUNKS + 3,
    PIECE_CHUNKS = 4,
    BLOBS = 3
};

static struct chunk_id id_of(uint32_t blob, uint32_t segment)
{
    return (struct chunk_id){.blob = {(uint8_t)(blob + 1)}, .segment = segment};
}

WAITS static void write_chunk(struct blob_store *store, uint32_t blob, uint32_t segment)
{
    struct volume_record record = {.blob = {(uint8_t)(blob + 1)},
                                   .k = 4,
                                   .m = 2,
                                   .erasure = true,
                                   .segment = segment,
                                   .unit = EC_UNIT_BYTES,
                                   .length = EC_UNIT_BYTES,
                                   .segment_bytes = MIB,
                                   .full_chunks = blob < BLOBS ? CHUNKS : 0,
                                   .owner_name = SLICE("owner")};
    struct buf_part part = {buf_new(blob ? EC_UNIT_BYTES : MIB), 0, EC_UNIT_BYTES};

    memset(part.buf->data, (int)(blob * CHUNKS + segment), part.size);
    chunk_checksums(part.buf->data, part.size, record.checksum);
    assert_int_equal(blob_store_write(store, &record, &part, 1, false), 0);
    buf_unref(part.buf);
}

WAITS static int sync_blob(struct blob_store *store, uint32_t blob, uint32_t chunks)
{
    struct chunk_id id = id_of(blob, 0);

    return blob_store_sync(store, id.blob, 0, chunks);
}

/* Returns the number of reads that the drive needed. */
WAITS static uint32_t read_chunks(struct blob_store *store, uint32_t blob, uint32_t end)
{
    uint32_t reads = 0;

    for (struct chunk_id id = id_of(blob, 0); id.segment < end; id.segment++) {
        struct volume_record record;
        struct buf_part part;
        bool was_ahead = false;

        assert_int_equal(
            blob_store_read_on(store, &id, CHUNKS - id.segment - 1, true, &part, &record, &was_ahead), 0);
        assert_int_equal(part.size, EC_UNIT_BYTES);
        assert_int_equal(part.buf->data[part.offset + part.size - 1], blob * CHUNKS + id.segment);
        buf_unref(part.buf);
        reads += !was_ahead;
    }
    return reads;
}

WAITS static void parallel_writers(struct world *w, struct blob_store *store)
{
    write_chunk(store, BLOBS, 0);
    for (uint32_t i = 0; i < BLOBS * CHUNKS * 2; i++) /* Each chunk comes twice. */
        write_chunk(store, i % BLOBS, i / BLOBS / 2);
    for (uint32_t blob = 0; blob < BLOBS; blob++) {
        struct chunk_id id = id_of(blob, 0);
        struct blob_owner owner;

        assert_int_equal(sync_blob(store, blob, CHUNKS + 1), -ENOENT);
        assert_int_equal(sync_blob(store, blob, CHUNKS), 0);
        assert_int_equal(read_chunks(store, blob, CHUNKS), 2);
        assert_int_equal(blob_store_owner(store, id.blob, &w->arena, &owner), 0);
        assert_true(slice_is(owner.name, "owner"));
    }
    assert_int_equal(store->active->position, VOLUME_ALIGN + (BLOBS * CHUNKS + 1) * RECORD_BYTES);
    assert_int_equal(store->run_bytes, 0);
}

WAITS static void parallel_writers_on_a_quick_drive(struct world *w, struct blob_store *store)
{
    struct io_queue *measured = store->device->queue; /* A busy machine would look like a hard disk. */

    write_chunk(store, BLOBS, 0);
    assert_int_equal(volume_extend(store->active, (uint64_t)BLOBS * CHUNKS * RECORD_BYTES), 0);
    store->seeks = false;
    store->device->queue = io_queue_get(store->env, "unused");
    for (uint32_t i = 0; i < PIECE_CHUNKS; i++)
        write_chunk(store, 0, i);
    assert_int_equal(store->run_bytes, 0);
    assert_int_equal(blob_store_reclaim(store), 0);
    assert_int_equal(store->active->punched, 0);
    parallel_writers(w, store);
    io_queue_unref(store->device->queue);
    store->device->queue = measured;
}

WAITS static void lone_writer_out_of_order(struct world *w, struct blob_store *store)
{
    (void)w;
    for (uint32_t i = 0; i < VOLUME_RUN_CHUNKS; i++) {
        write_chunk(store, 0, i ^ 1);
        assert_int_equal(store->run_bytes, (i + 1) % PIECE_CHUNKS * RECORD_BYTES);
    }
    assert_int_equal(store->active->written, VOLUME_RUN_CHUNKS / PIECE_CHUNKS);
    assert_int_equal(sync_blob(store, 0, VOLUME_RUN_CHUNKS), 0);
    assert_int_equal(read_chunks(store, 0, VOLUME_RUN_CHUNKS), 1);
}

WAITS static void chunk_overtakes_a_piece_on_a_quick_drive(struct world *w, struct blob_store *store)
{
    struct io_queue *measured = store->device->queue;

    (void)w;
    write_chunk(store, BLOBS, 0);
    assert_int_equal(volume_extend(store->active, (uint64_t)BLOBS * CHUNKS * RECORD_BYTES), 0);
    store->seeks = false;
    store->device->queue = io_queue_get(store->env, "unused");
    write_chunk(store, 0, PIECE_CHUNKS);
    for (uint32_t i = 0; i < 2 * VOLUME_RUN_CHUNKS; i++)
        write_chunk(store, i % 2, i / 2);
    assert_int_equal(store->run_bytes, 0);
    assert_int_equal(sync_blob(store, 0, VOLUME_RUN_CHUNKS), 0);
    store->seeks = true;
    assert_int_equal(read_chunks(store, 0, VOLUME_RUN_CHUNKS), 1);
    io_queue_unref(store->device->queue);
    store->device->queue = measured;
}

WAITS static void last_chunks_are_not_held(struct world *w, struct blob_store *store)
{
    (void)w;
    for (uint32_t i = 0; i < CHUNKS; i++) {
        write_chunk(store, 0, i);
        assert_true(i < VOLUME_RUN_CHUNKS || store->run_bytes == 0);
    }
}

WAITS static void leave_alone(struct blob_store *store, uint32_t blob)
{
    struct chunk_id other = id_of(1, 0);

    write_chunk(store, 1, 0);
    for (uint32_t i = 0; i < 2 * PIECE_CHUNKS - 1; i++)
        write_chunk(store, blob, i);
    assert_int_equal(blob_store_delete(store, other.blob, &(uint32_t){0}), 0);
    assert_int_equal(store->run_bytes, (2 * PIECE_CHUNKS - 1) * RECORD_BYTES);
    write_chunk(store, blob, 2 * PIECE_CHUNKS - 1);
    assert_int_equal(store->run_bytes, 0);
    assert_int_equal(store->active->written, 1);
}

WAITS static void writer_is_left_alone(struct world *w, struct blob_store *store)
{
    (void)w;
    leave_alone(store, 0);
}

WAITS static void upload_of_unknown_size_is_left_alone(struct world *w, struct blob_store *store)
{
    (void)w;
    leave_alone(store, BLOBS);
}

WAITS static void damage_within_a_run(struct world *w, struct blob_store *store)
{
    struct buf *sector = buf_new(VOLUME_ALIGN);
    int64_t quarantined = counter_value("blob_chunks_quarantined");

    lone_writer_out_of_order(w, store);
    memset(sector->data, 'x', VOLUME_ALIGN);
    /* The header of chunk 3, and the payload of chunk 5. */
    assert_int_equal(
        file_write(store->active->file, sector->data, VOLUME_ALIGN, VOLUME_ALIGN + 3 * RECORD_BYTES), 0);
    assert_int_equal(
        file_write(store->active->file, sector->data, VOLUME_ALIGN, 3 * VOLUME_ALIGN + 5 * RECORD_BYTES), 0);
    buf_unref(sector);
    for (struct chunk_id id = id_of(0, 0); id.segment < VOLUME_RUN_CHUNKS; id.segment++) {
        struct volume_record record;
        struct buf_part part = {0};
        int rc = blob_store_read_on(store, &id, VOLUME_RUN_CHUNKS, true, &part, &record, &(bool){false});

        assert_int_equal(rc != 0, id.segment == 3 || id.segment == 5);
        buf_unref(part.buf);
    }
    assert_int_equal(counter_value("blob_chunks_quarantined") - quarantined, 2);
}

WAITS static void silence_and_deletion(struct world *w, struct blob_store *store)
{
    struct chunk_id deleted = id_of(3, 0);
    int64_t deadline = soon(w);

    lone_writer_out_of_order(w, store);
    assert_int_equal(read_chunks(store, 0, 1), 1);
    for (uint32_t blob = 1; blob <= 3; blob++)
        write_chunk(store, blob, 0);
    assert_int_equal(blob_store_delete(store, deleted.blob, &(uint32_t){0}), 0);
    assert_int_equal(store->run_bytes,
                     (VOLUME_RUN_CHUNKS - 1 + 2) * RECORD_BYTES); /* Read ahead, and held. */
    while (store->run_bytes && env_now(store->env) < deadline)
        task_sleep(100 * NS_PER_MS);
    assert_int_equal(store->run_bytes, 0);
    assert_int_equal(sync_blob(store, 3, 1), -ENOENT);
    assert_int_equal(sync_blob(store, 2, 1), 0);
    assert_int_equal(read_chunks(store, 2, 1), 1);
}

WAITS static void put_and_get(void *world, uint32_t number)
{
    uint64_t size = (uint64_t)(3 + 7 * number) * MIB + 1 + (uint64_t)number * 200000;
    Rs__Extent **extents = NULL;
    size_t count = 0;

    assert_int_equal(put(world, size, 0, &extents, &count), 0);
    assert_int_equal(get(world, extents, count, 0, size), 0);
    assert_int_equal(get(world, extents, count, 5, size - 6), 0);
}

WAITS static void whole_blobs(struct world *w, struct blob_store *store)
{
    int64_t before = counter_value("blob_chunks_read_ahead");

    task_each(store->env->sched, "put", BLOBS, BLOBS, put_and_get, w);
    assert_true(counter_value("blob_chunks_read_ahead") > before);
}

enum { GREEDY = 1, MODEST = 2 };

static uint32_t take_all_memory(struct blob_store *store, uint32_t project)
{
    uint32_t bytes = 0;

    task_set_flow((struct flow){.project = project});
    while (store_take_run_bytes(store, RECORD_BYTES))
        bytes += RECORD_BYTES;
    return bytes;
}

WAITS static uint32_t count_reads_of(struct blob_store *store, uint32_t project)
{
    task_set_flow((struct flow){.project = project});
    return read_chunks(store, 0, VOLUME_RUN_CHUNKS);
}

WAITS static void projects_share_a_drive(struct world *w, struct blob_store *store)
{
    lone_writer_out_of_order(w, store);
    uint32_t greedy = take_all_memory(store, GREEDY), modest = 0;
    assert_int_equal(count_reads_of(store, GREEDY), VOLUME_RUN_CHUNKS);
    assert_int_equal(count_reads_of(store, MODEST), 1);
    for (uint32_t i = 0; i < RUN_BYTES_MAX / RECORD_BYTES; i++) {
        store_give_run_bytes(store, GREEDY, RECORD_BYTES);
        greedy += take_all_memory(store, GREEDY) - RECORD_BYTES;
        modest += take_all_memory(store, MODEST);
    }
    assert_in_range(modest, greedy - MIB * 2, greedy + MIB * 2);
    store_give_run_bytes(store, GREEDY, greedy);
    store_give_run_bytes(store, MODEST, modest);
}

/* The last case, because the budget stays set. */
WAITS static void projects_share_the_budget(struct world *w, struct blob_store *store)
{
    struct blob_store *other = w->device[1]->blobs;
    struct buf *buffers[BUDGET_MIB_MIN];
    uint32_t count = 0;

    lone_writer_out_of_order(w, store);
    uint32_t greedy = take_all_memory(other, GREEDY);
    budget_set((uint64_t)BUDGET_MIB_MIN * MIB, 2);
    while (count < BUDGET_MIB_MIN && budget_window(MIB) > MIB / 8 * 7)
        buffers[count++] = buf_new(MIB);
    assert_int_equal(count_reads_of(store, GREEDY), VOLUME_RUN_CHUNKS);
    assert_int_equal(count_reads_of(store, MODEST), 1);
    while (count < BUDGET_MIB_MIN && budget_window(MIB) > MIB / 4)
        buffers[count++] = buf_new(MIB);
    assert_int_equal(count_reads_of(store, MODEST), VOLUME_RUN_CHUNKS);
    while (count > 0)
        buf_unref(buffers[--count]);
    store_give_run_bytes(other, GREEDY, greedy);
}

struct runs_case {
    WAITS void (*run)(struct world *w, struct blob_store *store);
    struct world world;
};

WAITS static void case_task(void *arg)
{
    struct runs_case *one = arg;

    setup(&one->world);
    one->world.device[0]->blobs->seeks = true;
    one->run(&one->world, one->world.device[0]->blobs);
    teardown(&one->world);
}

static void run_case(void **state)
{
    struct runs_case *one = *state;

    one->world = (struct world){.t = test_env_new(), .name = "ec-4-2", .devices = 6, .paced = true};
    test_env_run(one->world.t, case_task, one);
    test_env_free(one->world.t);
}

#define CASE(function)                                                                                       \
    {                                                                                                        \
        "runs__" #function, run_case, NULL, NULL, &(struct runs_case)                                        \
        {                                                                                                    \
            .run = (function)                                                                                \
        }                                                                                                    \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {CASE(parallel_writers),
                                       CASE(parallel_writers_on_a_quick_drive),
                                       CASE(lone_writer_out_of_order),
                                       CASE(damage_within_a_run),
                                       CASE(silence_and_deletion),
                                       CASE(whole_blobs),
                                       CASE(last_chunks_are_not_held),
                                       CASE(chunk_overtakes_a_piece_on_a_quick_drive),
                                       CASE(upload_of_unknown_size_is_left_alone),
                                       CASE(writer_is_left_alone),
                                       CASE(projects_share_a_drive),
                                       CASE(projects_share_the_budget)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
