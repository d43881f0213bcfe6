/* tests/proxy/block/disk/table_test.c - the log of pages always reads back as the table. */
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#include <stdlib.h>

#include "base/counter.h"
#include "base/rng.h"
#include "proxy/block/disk/columns.h"

enum { GROUPS = 400, SEGMENTS = GROUPS * GROUP_SEGMENTS, PAGES_MAX = 4096, PAGE_BYTES = 2048, EPOCH = 9 };

struct world {
    struct rng rng;
    struct table table;
    struct text page[PAGES_MAX];
    uint32_t pages;
    uint64_t next_segment, seq;
    bool columnar; /* False: entries only, as release 0.4 stored tables of every size. */
    uint32_t page_bytes;
    size_t written; /* By the last checkpoint. */
};

static void add_segments(struct world *w, uint32_t count)
{
    for (; count > 0 && w->next_segment < SEGMENTS; count--) {
        struct group_about group = {.number = w->next_segment / GROUP_SEGMENTS, .epoch = EPOCH, .k = 4};
        struct segment_about segment = {.number = w->next_segment++, .blocks = 256, .k = 3};

        segment.packed = rng_chance(&w->rng, 1, 4) ? 300 : 0;
        assert_int_equal(table_add_group(&w->table, &group), 0);
        assert_int_equal(table_add_segment(&w->table, &segment, ++w->seq, (uint32_t)segment.number), 0);
    }
}

static void count_anew(struct world *w, uint32_t overwritten)
{
    table_count_anew(&w->table);
    for (uint32_t i = 0; i < w->table.fresh_count; i++)
        table_change(&w->table, w->table.fresh[i].number)->next = 200;
    for (uint32_t i = 0; i < overwritten; i++) {
        /* Often among the oldest, so that whole groups go. */
        uint64_t end = i % 2 ? w->next_segment : 4 * GROUP_SEGMENTS;
        struct segment *s = table_change(&w->table, rng_below(&w->rng, end));

        if (s && s->state == SEGMENT_SETTLED)
            s->next = i % 2 ? s->next / 2 : 0;
    }
}

static void checkpoint(struct world *w, uint32_t overwritten, bool succeeds)
{
    uint32_t end = w->pages;

    count_anew(w, overwritten);
    struct table_plan plan = table_plan(&w->table, w->seq, w->page_bytes, 0);
    plan.small |= !w->columnar;
    for (w->written = 0; plan.next_group<w->table.count; end += w->page[end].size> 0) {
        assert_compare(end, <, PAGES_MAX);
        w->page[end] = (struct text){.limit = w->page_bytes + TABLE_GROUP_BYTES_MAX + 1};
        table_encode(&w->table, &plan, &w->page[end]);
        assert_false(w->page[end].failed);
        w->written += w->page[end].size;
    }
    if (!succeeds) {
        while (end > w->pages)
            text_done(&w->page[--end]);
        return;
    }
    uint32_t dropped = (uint32_t)(plan.dropped - w->table.pages_dropped);
    for (uint32_t i = 0; i < dropped; i++)
        text_done(&w->page[i]);
    w->pages = end - dropped;
    memmove(w->page, w->page + dropped, w->pages * sizeof *w->page);
    table_settle(&w->table, w->seq);
    table_pages_settle(&w->table, &plan);
    assert_int_equal(w->table.pages - w->table.pages_dropped, w->pages);
}

static void release(struct world *w)
{
    for (uint32_t i = 0; i < w->table.count; i++)
        group_remove(w->table.group[i], w->table.group[i]->summary.unused);
    table_shrink(&w->table, EPOCH);
}

static struct table read_back(const struct world *w)
{
    struct table table = {0};

    for (uint32_t i = 0; i < w->pages; i++)
        assert_int_equal(table_decode(&table, text_slice(&w->page[i])), 0);
    return table;
}

static void check(const struct world *w)
{
    struct table got = read_back(w);

    for (uint64_t n = 0; n < w->next_segment; n++) {
        struct segment a = table_segment(&w->table, n), b = table_segment(&got, n);

        assert_compare(a.state, ==, b.state);
        assert_true(a.live == b.live && a.blocks == b.blocks && a.packed == b.packed && a.k == b.k &&
                    a.leaf == b.leaf);
    }
    for (uint32_t i = 0; i < got.count; i++) {
        struct group_summary stored = got.group[i]->summary;

        group_summarize(got.group[i]);
        assert_memory_equal(&stored, &got.group[i]->summary, sizeof stored);
    }
    assert_int_equal(table_data_blocks(&got, 0), table_data_blocks(&w->table, 0));
    table_clear(&got);
}

static void free_world(struct world *w)
{
    while (w->pages > 0)
        text_done(&w->page[--w->pages]);
    table_clear(&w->table);
    free(w);
}

static void run(uint64_t seed)
{
    struct world *w = calloc(1, sizeof *w);
    size_t total = 0;
    uint32_t rounds = 400;

    rng_init(&w->rng, seed, 1);
    w->page_bytes = PAGE_BYTES;
    w->next_segment = GROUP_SEGMENTS;
    add_segments(w, SEGMENTS / 2);
    checkpoint(w, 0, true);
    size_t whole = w->written;
    w->columnar = seed > 2;
    for (uint32_t i = 0; i < rounds; i++) {
        add_segments(w, (uint32_t)rng_below(&w->rng, 30));
        if (rng_chance(&w->rng, 1, 8))
            checkpoint(w, 20, false);
        checkpoint(w, 20, true);
        check(w);
        total += w->written;
        assert_compare(w->written, <, whole / 6);
        assert_compare(w->pages, <, 5 * whole / PAGE_BYTES);
        if (rng_chance(&w->rng, 1, 16)) {
            table_clear(&w->table);
            w->table = read_back(w);
        }
        if (rng_chance(&w->rng, 3, 4))
            release(w);
    }
    assert_compare(total / rounds, <, whole / 20);
    free_world(w);
}

static void pages__read_back_and_stay_few(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 3; seed++)
        run(seed);
}

static void pages__of_a_large_table_are_mostly_read_as_they_are(void **state)
{
    struct world *w = calloc(1, sizeof *w);

    (void)state;
    rng_init(&w->rng, 1, 1);
    w->columnar = true;
    w->page_bytes = PAGE_BYTES / 2;
    w->next_segment = GROUP_SEGMENTS;
    add_segments(w, SEGMENTS);
    for (uint32_t i = 0; i < 100; i++) {
        int64_t repacked = counter_value("disk_table_groups_repacked");

        checkpoint(w, 40, true);
        check(w);
        assert_compare(counter_value("disk_table_groups_repacked") - repacked, <, GROUPS / 2);
    }
    free_world(w);
}

static void pages__out_of_order_shift_each_group_once(void **state)
{
    struct world *w = calloc(1, sizeof *w);

    (void)state;
    rng_init(&w->rng, 1, 1);
    w->next_segment = GROUP_SEGMENTS;
    w->page_bytes = GROUPS / 2 * TABLE_GROUP_BYTES_MAX;
    add_segments(w, SEGMENTS);
    checkpoint(w, 0, true);
    assert_int_equal(w->pages, 2);
    struct text first = w->page[0];
    w->page[0] = w->page[1];
    w->page[1] = first;
    int64_t shifted = counter_value("disk_table_groups_shifted");
    check(w);
    assert_compare(counter_value("disk_table_groups_shifted") - shifted, <, GROUPS);
    free_world(w);
}

/* A volume that was filled by writes of 1 MiB, and is then overwritten all over. */
static void table__stays_small_in_memory(void **state)
{
    enum { COUNT = 512 * 1024, END = GROUP_SEGMENTS + COUNT };
    struct table table = {0};

    (void)state;
    for (uint32_t n = GROUP_SEGMENTS; n < END; n++) {
        struct segment_about segment = {.number = n, .blocks = 256, .k = 4};

        assert_int_equal(table_add_group(&table, &(struct group_about){.number = n / GROUP_SEGMENTS}), 0);
        assert_int_equal(table_add_segment(&table, &segment, 1, n / 4), 0);
        table_change(&table, n)->next = 256;
        if (n % 4096 == GROUP_SEGMENTS - 1)
            table_settle(&table, 1);
    }
    assert_compare(table_bytes(&table), <, 5 * COUNT);
    for (int try = 0; try < 2; try++) { /* The first checkpoint fails. */
        table_count_anew(&table);
        for (uint32_t n = 70; n < END; n += 35) {
            table_change(&table, n)->next -= n % 257;
            table_end_change(&table, n);
        }
        assert_compare(table_bytes(&table), <, 8 * COUNT);
    }
    table_settle(&table, 1);
    for (uint32_t n = GROUP_SEGMENTS; n < END; n++) {
        assert_compare(table_segment(&table, n).live, ==, (n % 35 ? 256 : 256 - n % 257));
        assert_compare(table_segment(&table, n).leaf, ==, n / 4);
    }
    table_clear(&table);
}

static uint32_t draw_bits(struct rng *rng, uint32_t width)
{
    return (uint32_t)rng_below(rng, UINT64_C(1) << width);
}

static void columns__keep_values_of_every_width(void **state)
{
    struct rng rng;

    (void)state;
    rng_init(&rng, 1, 1);
    for (uint32_t round = 0; round < 2000; round++) {
        struct segment segments[GROUP_SEGMENTS] = {0};

        for (uint32_t i = 0; i < round % 200; i++)
            segments[rng_below(&rng, GROUP_SEGMENTS)] =
                (struct segment){.state = SEGMENT_SETTLED,
                                 .blocks = (uint16_t)draw_bits(&rng, round % 17),
                                 .packed = (uint16_t)~draw_bits(&rng, round % 19),
                                 .live = (uint16_t)draw_bits(&rng, round % 18),
                                 .next = (uint16_t)draw_bits(&rng, round % 21),
                                 .k = (uint8_t)draw_bits(&rng, round % 9),
                                 .leaf = draw_bits(&rng, round % 33) - round % 5};
        struct columns *columns = columns_pack(segments);
        for (uint32_t i = 0; i < GROUP_SEGMENTS; i++) {
            struct segment a = segments[i], b = columns_get(columns, i);

            assert_true(a.state == b.state && a.blocks == b.blocks && a.packed == b.packed &&
                        a.live == b.live && a.next == b.next && a.k == b.k && a.leaf == b.leaf);
        }
        free(columns);
    }
}

/* Stored bytes, which every later release has to read: two segments of group 1, then a removal and a new count. */
static void pages__sample(void **state)
{
#define GROUP_1                                                                                              \
    "\1\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0"                                                                       \
    "blob id 16 bytes"                                                                                       \
    "\1\0\4"                                                                                                 \
    "\3\0\0\0\0\0\0\0"
    const struct slice older = SLICE(GROUP_1 "\0\1\0\1\4\7\0\0\0"
                                             "\x10\0\x40\0\x84\x08\0\0\0\x40\0");
    const struct slice newer = SLICE(GROUP_1 "\1\0\0\0\x84\0\0\0\0\0\0"
                                             "\x10\0\x20\0\x84\x08\0\0\0\x40\0");
    struct table table = {0};

    (void)state;
    assert_int_equal(table_decode(&table, older), 0);
    assert_int_equal(table_segment(&table, GROUP_SEGMENTS).live, 256);
    assert_int_equal(table_decode(&table, newer), 0);
    assert_int_equal(table_segment(&table, GROUP_SEGMENTS).state, SEGMENT_NONE);
    struct segment s = table_segment(&table, GROUP_SEGMENTS + 1);
    assert_compare(s.blocks, ==, 16);
    assert_compare(s.live, ==, 32);
    assert_compare(s.packed, ==, 64);
    assert_compare(s.k, ==, 4);
    assert_compare(s.leaf, ==, 8);
    table_clear(&table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(pages__read_back_and_stay_few),
                                       cmocka_unit_test(table__stays_small_in_memory),
                                       cmocka_unit_test(columns__keep_values_of_every_width),
                                       cmocka_unit_test(pages__sample),
                                       cmocka_unit_test(pages__out_of_order_shift_each_group_once),
                                       cmocka_unit_test(pages__of_a_large_table_are_mostly_read_as_they_are)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
