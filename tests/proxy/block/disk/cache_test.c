/* tests/proxy/block/disk/cache_test.c - blocks in memory: what stays, what goes, and nothing that is wrong. */
#include "tests/lib/test.h"

#include "base/counter.h"
#include "proxy/block/disk/cache.h"

enum { LIMIT = 512, HOT = 64 };
static const uint8_t blob[BLOB_ID_BYTES] = { 1, 2, 3 }, other[BLOB_ID_BYTES] = { 1, 2, 4 };

static void block_of(uint32_t i, uint8_t *out)
{
    for (uint32_t at = 0; at < BLOCK_BYTES; at += 4)
        put_u32le(out + at, i * 2654435761u + at);
}

static void put(struct block_cache *c, uint32_t first, uint32_t count, bool ahead)
{
    uint8_t data[BLOCK_BYTES];

    for (uint32_t i = first; i < first + count; i++) {
        block_of(i, data);
        block_cache_put(c, blob, i, 1, data, ahead);
    }
}

/* How many come, compared. */
static uint32_t get(struct block_cache *c, uint32_t first, uint32_t count)
{
    uint32_t        sums[LIMIT], n;
    uint8_t         data[BLOCK_BYTES];
    struct buf_part part;

    for (uint32_t i = 0; i < count; i++) {
        block_of(first + i, data);
        sums[i] = block_sum(data);
    }
    n = block_cache_get(c, blob, first, count, sums, &part);
    for (uint32_t i = 0; i < n; i++) {
        block_of(first + i, data);
        assert_memory_equal(part.buf->data + part.offset + i * BLOCK_BYTES, data, BLOCK_BYTES);
    }
    if (n)
        buf_unref(part.buf);
    return n;
}

static uint32_t present(struct block_cache *c, uint32_t first, uint32_t count)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < count; i++)
        n += get(c, first + i, 1);
    return n;
}

static void cache__what_is_asked_for_again_stays(void **state)
{
    struct block_cache *c = block_cache_new(LIMIT * BLOCK_BYTES);

    (void)state;
    put(c, 0, HOT, false);
    assert_int_equal(present(c, 0, HOT), HOT);
    put(c, 1000, 3 * LIMIT, true);                        /* As when a whole disk is read, each block once. */
    assert_int_equal(present(c, 0, HOT), HOT);
    assert_int_equal(get(c, 1000, 1), 0);
    assert_int_equal(get(c, 1000 + 3 * LIMIT - 1, 1), 1);
    put(c, 4000, 1, false);                               /* And then others are: these are forgotten. */
    for (uint32_t i = 0; i < 2 * LIMIT; i++) {
        put(c, 5000 + i, 1, false);
        assert_int_equal(get(c, 5000 + i, 1), 1);
    }
    assert_int_equal(present(c, 0, HOT), 0);
    assert_null(block_cache_free(c));
}

/* Servers that boot one after the other, from more than the part for new blocks holds. */
static void cache__what_comes_again_replaces_what_was_once_hot(void **state)
{
    enum { IMAGE = LIMIT / 2 };
    struct block_cache *c = block_cache_new(LIMIT * BLOCK_BYTES);
    uint32_t            misses = 0;

    (void)state;
    put(c, 0, LIMIT, false);
    assert_int_equal(present(c, 0, LIMIT), LIMIT);
    for (uint32_t boot = 0; boot < 20; boot++)
        for (uint32_t i = 1000; i < 1000 + IMAGE; i++)
            if (get(c, i, 1) == 0) {
                put(c, i, 1, false);
                misses++;
            }
    assert_in_range(misses, IMAGE, 2 * IMAGE);
    assert_int_equal(counter_value("disk_cache_bytes"), LIMIT * BLOCK_BYTES);
    block_cache_free(c);
    assert_int_equal(counter_value("disk_cache_bytes"), 0);
}

static void cache__shrinks_and_grows_again(void **state)
{
    struct block_cache *c = block_cache_new(LIMIT * BLOCK_BYTES);
    uint8_t             wrong[BLOCK_BYTES] = { 0 };

    (void)state;
    put(c, 0, LIMIT - 1, false);
    block_cache_put(c, blob, LIMIT - 1, 1, wrong, false);
    assert_int_equal(present(c, 0, LIMIT), LIMIT - 1);
    block_cache_resize(c, 0);                             /* One chunk always stays. */
    assert_int_equal(present(c, 0, LIMIT), LIMIT / 2);
    put(c, 1000, 3 * LIMIT, false);
    assert_int_equal(counter_value("disk_cache_bytes"), LIMIT / 2 * BLOCK_BYTES);
    block_cache_resize(c, UINT64_MAX);
    put(c, 4000, 3 * LIMIT, false);
    assert_int_equal(counter_value("disk_cache_bytes"), LIMIT * BLOCK_BYTES);
    assert_int_equal(present(c, 4000 + 3 * LIMIT - HOT, HOT), HOT);
    block_cache_resize(c, 0);
    block_cache_free(c);
    assert_int_equal(counter_value("disk_cache_bytes"), 0);
}

static void cache__few_blocks_among_others_are_fetched_with_them(void **state)
{
    struct block_cache *c = block_cache_new(LIMIT * BLOCK_BYTES);

    (void)state;
    put(c, 10, 4, false);
    put(c, 50, 40, false);
    assert_int_equal(get(c, 0, 100), 0);
    assert_int_equal(block_cache_lacks(c, blob, 0, 100), 50);
    assert_int_equal(get(c, 50, 50), 40);
    assert_int_equal(get(c, 90, 10), 0);
    assert_int_equal(block_cache_lacks(c, blob, 90, 10), 10);
    assert_int_equal(get(c, 10, 90), 0);                  /* Four are not worth a fetch of their own, ... */
    assert_int_equal(block_cache_lacks(c, blob, 10, 90), 40);
    assert_int_equal(get(c, 10, 4), 4);                   /* ... unless nothing else is needed. */
    assert_int_equal(block_cache_lacks(c, other, 50, 40), 40);
    block_cache_free(c);
}

static void cache__a_wrong_block_is_not_given_and_goes(void **state)
{
    struct block_cache *c = block_cache_new(LIMIT * BLOCK_BYTES);
    uint64_t            dropped = counter_value("disk_cache_dropped");
    uint8_t             data[BLOCK_BYTES] = { 0 };

    (void)state;
    put(c, 0, 20, false);
    block_cache_put(c, blob, 20, 1, data, false);         /* Not what the map will say. */
    put(c, 21, 20, false);
    assert_int_equal(get(c, 0, 41), 20);
    assert_int_equal(counter_value("disk_cache_dropped"), dropped + 1);
    assert_int_equal(get(c, 20, 1), 0);
    put(c, 20, 1, false);
    assert_int_equal(get(c, 0, 41), 41);
    put(c, 1000, 3 * LIMIT, false);                       /* Its memory is used again. */
    assert_int_equal(present(c, 1000 + 3 * LIMIT - LIMIT / 8, LIMIT / 8), LIMIT / 8);
    block_cache_free(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(cache__what_is_asked_for_again_stays),
        cmocka_unit_test(cache__what_comes_again_replaces_what_was_once_hot),
        cmocka_unit_test(cache__shrinks_and_grows_again),
        cmocka_unit_test(cache__few_blocks_among_others_are_fetched_with_them),
        cmocka_unit_test(cache__a_wrong_block_is_not_given_and_goes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
