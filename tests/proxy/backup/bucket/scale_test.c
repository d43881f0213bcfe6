/* tests/proxy/backup/bucket/scale_test.c - the parts of a bucket's backup that only very large buckets reach. */
#include "tests/lib/test.h"

#include <stdio.h>
#include <xxhash.h>

#include "base/hex.h"
#include "proxy/backup/bucket/id_filter.h"
#include "proxy/backup/bucket/needs.h"
#include "proxy/backup/bucket/tree.h"

static struct need need_of(uint32_t number)
{
    XXH128_hash_t hash = XXH3_128bits(&number, sizeof number);
    struct need need = {0};

    memcpy(need.id, &hash, sizeof need.id);
    return need;
}

static uint32_t count_listings(struct id_range range, uint64_t objects, const uint8_t *id)
{
    char hex[BUCKET_SERIES_TEXT_MAX];
    struct id_prefixes round;
    uint32_t count = 0;

    hex_encode(hex, id, BUCKET_ID_BYTES);
    while (range.from < range.to) {
        id_range_take_prefixes(&range, objects, &round);
        for (uint32_t i = 0; i < round.count; i++)
            count += slice_starts(slice_str(hex), slice_str(round.prefix[i]));
    }
    return count;
}

static void needs__have_exactly_what_their_range_lists(void **state)
{
    enum { COUNT = 1500, SLOTS = 128 };
    size_t total = 0;

    (void)state;
    for (uint32_t from = 0; from < ID_RANGE_END;) {
        struct needs needs = {.range = {from, ID_RANGE_END}, .slots_max = SLOTS};

        for (uint32_t i = 0; i < 2 * COUNT; i++) {
            struct need need = need_of(i % COUNT);

            assert_int_equal(needs_add(&needs, &need), 0);
        }
        assert_true(needs.slots <= SLOTS);
        needs_sort(&needs);
        for (uint32_t i = 0; i < COUNT; i++) {
            struct need need = need_of(i);

            assert_int_equal(needs_find(&needs, need.id) != NULL, count_listings(needs.range, 0, need.id));
        }
        total += needs.count;
        from = needs.range.to;
        needs_done(&needs);
    }
    assert_int_equal(total, COUNT);
}

/* A sweep would delete an object that is listed outside its range. */
static void listings__cover_their_range_once_at_any_size(void **state)
{
    const struct id_range range = {0x1234, 0xfedc};

    (void)state;
    for (uint64_t objects = 1000; objects <= 1000000000; objects *= 100) {
        for (uint32_t i = 0; i < 200; i++) {
            struct need need = need_of(i);

            assert_int_equal(count_listings(range, objects, need.id), id_range_has(range, need.id));
        }
    }
}

/* Returns how many of a million other objects the full filter has. */
static uint64_t count_errors(enum id_filter_density density, uint64_t seed)
{
    enum { OTHERS = 1000000 };
    struct id_filter filter;
    uint32_t taken = 0;
    uint64_t errors = 0;

    assert_int_equal(id_filter_init(&filter, 0, density, seed), 0);
    while (id_filter_add(&filter, need_of(taken).id, 7))
        taken++;
    assert_true(taken >= filter.capacity);
    for (uint32_t i = 0; i < taken; i++)
        assert_true(id_filter_has(&filter, need_of(i).id, 7));
    for (uint32_t i = 0; i < OTHERS; i++) /* Half of them differ only in their size. */
        errors += i % 2 ? id_filter_has(&filter, need_of(taken + i).id, 7)
                        : id_filter_has(&filter, need_of(i % 1000).id, 8 + i);
    id_filter_done(&filter);
    return errors;
}

static void filter__has_all_that_it_took_and_little_else(void **state)
{
    (void)state;
    assert_in_range(count_errors(ID_FILTER_ROUGH, 1), 1, 30000);
    assert_in_range(count_errors(ID_FILTER_FINE, 2), 0, 15);
}

/* Each filter costs one reading of the indexes. */
static void upkeep__of_100_million_objects_is_bounded(void **state)
{
    const uint64_t objects = 100000000;
    struct id_range range = {0, ID_RANGE_END};
    struct id_prefixes round;
    struct id_filter filter;

    (void)state;
    assert_int_equal(bucket_presence_days(1000), 7);
    assert_int_equal(bucket_presence_days(objects), 28);
    assert_int_equal(id_filter_init(&filter, objects, ID_FILTER_FINE, 0), 0);
    assert_true(objects / filter.capacity < 6);
    id_range_take_prefixes(&range, objects, &round);
    assert_int_equal(round.count, LISTINGS_AT_ONCE);
    assert_true(objects * range.from / ID_RANGE_END < filter.capacity / 8);
    id_filter_done(&filter);
}

static int store_node(void *stored, struct slice node, uint8_t ret_id[BUCKET_ID_BYTES], struct error *err)
{
    struct need need = need_of((uint32_t)XXH3_64bits(node.data, node.size));

    (void)err;
    assert_true(node.size < 32 * 1024);
    memcpy(ret_id, need.id, BUCKET_ID_BYTES);
    return needs_add(stored, &need);
}

static void build_without(struct needs *stored, uint32_t left_out)
{
    enum { PAGES = 200000 }; /* Of 100 million objects. */
    struct tree_builder builder = {.store = store_node, .ctx = stored};
    struct arena arena;
    uint64_t pages = 0;

    for (uint32_t i = 0; i <= PAGES; i++) {
        Rs__BucketChild page = RS__BUCKET_CHILD__INIT;
        char name[16];

        snprintf(name, sizeof name, "%06u", i);
        page.first = page.last = pb_data(slice_str(name));
        page.pages = 1;
        if (i != left_out)
            assert_int_equal(tree_append(&builder, &page, NULL), 0);
    }
    assert_int_equal(tree_finish(&builder, NULL), 0);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__BucketNode *root = tree_root(&builder, NULL, &arena);
    for (size_t i = 0; i < root->n_children; i++)
        pages += root->children[i]->pages;
    assert_true(pages == PAGES && root->n_children < 200);
    arena_done(&arena);
    tree_builder_done(&builder);
}

static void tree__changes_only_above_a_changed_page(void **state)
{
    struct needs stored = {.range.to = ID_RANGE_END, .slots_max = NEEDS_SLOTS_MAX};

    (void)state;
    build_without(&stored, 5);
    size_t before = stored.count;
    build_without(&stored, 123456);
    assert_in_range(stored.count - before, 2, 10);
    needs_done(&stored);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(needs__have_exactly_what_their_range_lists),
                                       cmocka_unit_test(listings__cover_their_range_once_at_any_size),
                                       cmocka_unit_test(filter__has_all_that_it_took_and_little_else),
                                       cmocka_unit_test(upkeep__of_100_million_objects_is_bounded),
                                       cmocka_unit_test(tree__changes_only_above_a_changed_page)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
