/* The cache of segments, behind readers of real devices. */
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#include "base/counter.h"
#include "storage/blob/blob_cache.h"
#include "tests/storage/blob/blob_world.h"

#define MIB (UINT64_C(1) << 20)

struct blob {
    Rs__Extent **extents;
    size_t count;
};

WAITS static struct blob stored(struct world *w, uint64_t size)
{
    struct blob blob = {0};

    assert_int_equal(put(w, size, 0, &blob.extents, &blob.count), 0);
    return blob;
}

/* Checks the bytes. Returns how many chunks the devices read for them. */
WAITS static int64_t read_cached(struct world *w, struct blob blob, uint64_t offset, uint64_t size)
{
    int64_t before = counter_value("blob_chunks_read");
    struct blob_reader *reader;
    struct buf_part part;
    uint64_t at = offset;

    assert_int_equal(
        blob_reader_new(w->client, blob.extents, blob.count, offset, size, soon(w), &reader, NULL), 0);
    blob_reader_use_cache(reader);
    do {
        assert_int_equal(blob_read(reader, &part, NULL), 0);
        for (uint32_t i = 0; i < part.size; i++, at++)
            if (part.buf->data[part.offset + i] != byte_at(at))
                fail_msg("byte %llu is wrong", (unsigned long long)at);
        buf_unref(part.buf);
    } while (part.size);
    blob_reader_free(reader);
    assert_int_equal(at, offset + size);
    return counter_value("blob_chunks_read") - before;
}

WAITS static struct blob_cache *begin(struct world *w, uint64_t bytes)
{
    struct blob_cache *cache = blob_cache_new(bytes);

    setup(w);
    blob_cache_set_limit(cache, bytes);
    blob_client_cache(w->client, cache);
    return cache;
}

WAITS static void end(struct world *w, struct blob_cache *cache)
{
    teardown(w);
    blob_cache_free(cache);
    assert_int_equal(counter_value("object_cache_bytes"), 0);
}

WAITS static void blob_cache__a_second_read_needs_no_drive(void *arg)
{
    struct world *w = arg;
    struct blob_cache *cache = begin(w, 16 * MIB);
    uint64_t size = 3 * MIB + 12345;
    struct blob blob = stored(w, size);

    w->down[blob.extents[0]->devices[0]] = true; /* What was decoded is cached too. */
    assert_compare(read_cached(w, blob, 0, size), >, 0);
    w->down[blob.extents[0]->devices[0]] = false;
    assert_int_equal(read_cached(w, blob, 0, size), 0);
    assert_int_equal(read_cached(w, blob, MIB, 2 * MIB), 0);
    assert_compare(read_cached(w, blob, 77, 2 * MIB), >, 0);

    int64_t before = counter_value("blob_chunks_read");
    assert_int_equal(get(w, blob.extents, blob.count, 0, size), 0);
    assert_compare(counter_value("blob_chunks_read"), >, before); /* Repair and scrub must see the drives. */
    end(w, cache);
}

WAITS static void blob_cache__damaged_memory_is_read_again(void *arg)
{
    struct world *w = arg;
    struct blob_cache *cache = begin(w, 16 * MIB);
    struct blob blob = stored(w, 2 * MIB);
    struct blob_cache_key key = {.segment = 1};
    struct blob_cached found;
    int64_t dropped = counter_value("object_cache_dropped");

    read_cached(w, blob, 0, 2 * MIB);
    memcpy(key.blob, blob.extents[0]->blob.data, BLOB_ID_BYTES);
    assert_true(blob_cache_get(cache, &key, &found));
    found.part[found.parts - 1].buf->data[found.part[found.parts - 1].offset + 5] ^= 1;
    for (uint32_t i = 0; i < found.parts; i++)
        buf_unref(found.part[i].buf);
    assert_compare(read_cached(w, blob, 0, 2 * MIB), >, 0);
    assert_int_equal(counter_value("object_cache_dropped"), dropped + 1);
    assert_int_equal(read_cached(w, blob, 0, 2 * MIB), 0);
    end(w, cache);
}

WAITS static void blob_cache__keeps_its_limit_and_what_is_hot(void *arg)
{
    struct world *w = arg;
    struct blob_cache *cache = begin(w, 4 * MIB);
    struct blob hot = stored(w, MIB), large = stored(w, 12 * MIB);

    read_cached(w, hot, 0, MIB);
    for (uint64_t at = 0; at < 12 * MIB; at += MIB) {
        assert_int_equal(read_cached(w, hot, 0, MIB), 0);
        assert_compare(read_cached(w, large, at, MIB), >, 0);
        assert_in_range(counter_value("object_cache_bytes"), 2 * MIB, 4 * MIB);
    }
    blob_cache_set_limit(cache, MIB / 2);
    assert_compare(read_cached(w, hot, 0, MIB), >, 0);
    assert_int_equal(counter_value("object_cache_bytes"), 0);
    end(w, cache);
}

/* The cache's misses count the segments that the reader has asked for. */
WAITS static void blob_reader__reads_further_ahead_only_after_a_wait(void *arg)
{
    struct world *w = arg;
    struct blob_cache *cache = begin(w, 16 * MIB);
    struct blob blob = stored(w, 5 * MIB);
    int64_t before = counter_value("object_cache_misses");
    struct blob_reader *reader;
    struct buf_part part;

    assert_int_equal(blob_reader_new(w->client, blob.extents, blob.count, 0, 5 * MIB, soon(w), &reader, NULL),
                     0);
    blob_reader_use_cache(reader);
    for (int64_t asked = 2; asked <= 3; asked++) { /* The first segment always makes the caller wait. */
        assert_int_equal(blob_read(reader, &part, NULL), 0);
        buf_unref(part.buf);
        assert_in_range(counter_value("object_cache_misses") - before, asked, asked + 1);
    }
    blob_reader_free(reader);
    end(w, cache);
}

static void run(void **state)
{
    static const char *const policies[] = {"replicated-3", "ec-4-2"};

    for (size_t i = 0; i < sizeof policies / sizeof policies[0]; i++) {
        struct world w = {.t = test_env_new(), .name = policies[i], .devices = 6};

        test_env_run(w.t, (task_fn)*state, &w);
        test_env_free(w.t);
    }
}

/* Reads segments of a blob in order, as a reader does. All share one buffer. Returns the hits. */
static uint32_t pass(struct blob_cache *cache, uint8_t blob, uint32_t segments, uint32_t bytes)
{
    struct blob_cached value = {.parts = 1, .part = {{buf_new(bytes), 0, bytes}}}, found;
    uint32_t hits = 0;

    for (struct blob_cache_key key = {.blob = {blob}}; key.segment < segments; key.segment++) {
        if (!blob_cache_get(cache, &key, &found)) {
            blob_cache_put(cache, &key, &value);
            continue;
        }
        buf_unref(found.part[0].buf);
        hits++;
    }
    buf_unref(value.part[0].buf);
    return hits;
}

static void blob_cache__grows_only_for_what_is_read_again(void **state)
{
    (void)state;
    for (uint32_t bytes = 32 * 1024; bytes <= MIB; bytes *= 2) {
        uint64_t limit = 8 * (uint64_t)BLOB_CACHE_FIRST_BYTES;
        uint32_t fit = (uint32_t)(limit / bytes);
        struct blob_cache *cache = blob_cache_new(limit);

        blob_cache_set_limit(cache, limit);
        assert_int_equal(pass(cache, 1, 4 * fit, bytes), 0);
        assert_int_equal(counter_value("object_cache_bytes"), BLOB_CACHE_FIRST_BYTES);

        /* A cycle has no hits in a cache that is too small, so hits could not have made it grow. */
        pass(cache, 2, fit / 2, bytes);
        pass(cache, 2, fit / 2, bytes);
        assert_compare(pass(cache, 2, fit / 2, bytes), >=, fit / 2 * 9 / 10);

        for (int again = 0; again < 3; again++)
            pass(cache, 3, 2 * fit, bytes);
        assert_int_equal(counter_value("object_cache_bytes"), limit);
        blob_cache_free(cache);
    }
}

static void blob_cache__grows_before_it_evicts_once_clients_reread(void **state)
{
    uint32_t segments = 4 * (BLOB_CACHE_FIRST_BYTES / MIB);
    struct blob_cache *cache = blob_cache_new(2 * MIB * segments);

    (void)state;
    blob_cache_set_limit(cache, 2 * MIB * segments);
    pass(cache, 1, 16, MIB);
    assert_int_equal(pass(cache, 1, 16, MIB), 16);
    pass(cache, 2, segments, MIB);
    assert_int_equal(pass(cache, 2, segments, MIB), segments);
    blob_cache_free(cache);
}

#define CASE(test) ((struct CMUnitTest){#test, run, NULL, NULL, (void *)(test)})

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(blob_cache__a_second_read_needs_no_drive),
        CASE(blob_cache__damaged_memory_is_read_again),
        CASE(blob_cache__keeps_its_limit_and_what_is_hot),
        CASE(blob_reader__reads_further_ahead_only_after_a_wait),
        cmocka_unit_test(blob_cache__grows_only_for_what_is_read_again),
        cmocka_unit_test(blob_cache__grows_before_it_evicts_once_clients_reread),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
