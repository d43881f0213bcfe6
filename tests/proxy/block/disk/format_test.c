/* tests/proxy/block/disk/format_test.c - bytes of virtual disks: what is written is read again, and what is not right is refused. */
#include "tests/lib/test.h"

#include <stdlib.h>

#include "base/rng.h"
#include "proxy/block/disk/frames.h"
#include "proxy/block/disk/table.h"

enum { SEGMENT = 70 };
static const uint8_t sums[3 * sizeof(uint32_t)] = { 1, 0, 0, 0, 2, 0, 0, 0, 3 };

/* --- Records. --- */

static void records__are_read_as_written(void **state)
{
    struct text          text = { .limit = UINT32_MAX };
    struct segment_about segment = { .number = SEGMENT, .blocks = SEGMENT_BLOCKS, .packed = 7, .k = 4, .indexed = true };
    struct group_about   group = { .number = 1, .epoch = 5, .policy = 2, .k = 4, .blob = { 9, 8 } };
    struct bytes_reader  reader;
    struct record        r;

    (void)state;
    record_put_group(&text, &group);
    record_put_segment(&text, &segment);
    record_put_at(&text, 1000, 3, place_make(SEGMENT, SEGMENT_BLOCKS - 3), sums);
    record_put_zero(&text, 5, UINT64_C(1) << 40, PLACE_ZERO);
    bytes_reader_init(&reader, text_slice(&text));
    assert_int_equal(record_next(&reader, &r), 1);
    assert_int_equal(r.kind, RECORD_GROUP);
    assert_true(r.group.number == 1 && r.group.epoch == 5 && r.group.policy == 2 && r.group.k == 4);
    assert_memory_equal(r.group.blob, group.blob, BLOB_ID_BYTES);
    assert_int_equal(record_next(&reader, &r), 1);
    assert_int_equal(r.kind, RECORD_SEGMENT);
    assert_true(r.segment.number == SEGMENT && r.segment.blocks == SEGMENT_BLOCKS && r.segment.packed == 7 && r.segment.k == 4 &&
                r.segment.indexed);
    assert_int_equal(record_next(&reader, &r), 1);
    assert_int_equal(r.kind, RECORD_AT);
    assert_true(r.first == 1000 && r.count == 3 && place_segment(r.place) == SEGMENT && place_block(r.place) == SEGMENT_BLOCKS - 3);
    assert_memory_equal(r.sums, sums, sizeof sums);
    assert_int_equal(record_next(&reader, &r), 1);
    assert_int_equal(r.kind, RECORD_ZERO);
    assert_true(r.first == 5 && r.count == UINT64_C(1) << 40 && r.place == PLACE_ZERO);
    assert_int_equal(record_next(&reader, &r), 0);
    for (size_t cut = 1; cut < text.size; cut++) {   /* However it ends, nothing is made up. */
        int rc;

        bytes_reader_init(&reader, slice_of(text.data, cut));
        while ((rc = record_next(&reader, &r)) == 1)
            ;
        assert_true(rc == -E_CORRUPT || (rc == 0 && reader.at == cut));
    }
    text_done(&text);
}

static void records__what_cannot_be_is_refused(void **state)
{
    static const struct { uint64_t first, place; uint32_t count; } bad[] = {
        { 0, (uint64_t)GROUP_SEGMENTS * SEGMENT_BLOCKS - 1, 1 },             /* No segment has such a number. */
        { 0, (uint64_t)SEGMENT * SEGMENT_BLOCKS + SEGMENT_BLOCKS - 2, 3 },   /* Into the next segment. */
        { 0, (uint64_t)SEGMENT * SEGMENT_BLOCKS, 0 },
        { UINT64_MAX / BLOCK_BYTES, (uint64_t)SEGMENT * SEGMENT_BLOCKS, 3 }, /* Past the end of any disk. */
    };

    (void)state;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct text         text = { .limit = UINT32_MAX };
        struct bytes_reader reader;
        struct record       r;

        record_put_at(&text, bad[i].first, bad[i].count, bad[i].place, sums);
        bytes_reader_init(&reader, text_slice(&text));
        assert_int_equal(record_next(&reader, &r), -E_CORRUPT);
        text_done(&text);
    }
}

/* A blob that was written with fewer fragments is another one, and none of another segment. */
static void groups__give_each_blob_an_id_of_its_own(void **state)
{
    struct group_about group = { .number = 1, .k = 4 };
    uint8_t            id[GROUP_SEGMENTS * 4][BLOB_ID_BYTES];

    (void)state;
    memset(group.blob, 0xfe, BLOB_ID_BYTES);
    for (uint32_t i = 0; i < GROUP_SEGMENTS * 4; i++) {
        group_blob(&group, GROUP_SEGMENTS + i / 4, (uint8_t)(1 + i % 4), id[i]);
        for (uint32_t n = 0; n < i; n++)
            assert_memory_not_equal(id[i], id[n], BLOB_ID_BYTES);
    }
    assert_memory_equal(id[3], group.blob, BLOB_ID_BYTES);
}

/* --- Batches. --- */

static void batches__any_changed_byte_of_the_records_is_noticed(void **state)
{
    uint8_t            bytes[BATCH_HEADER_BYTES + 32 + BLOCK_BYTES] = { 0 };
    struct batch_about about = { .place = 77, .blocks = 1, .records = slice_of(bytes + BATCH_HEADER_BYTES, 32) }, got;
    struct slice       blocks;

    (void)state;
    batch_header(bytes, &about);
    assert_int_equal(batch_decode(slice_of(bytes, sizeof bytes), &got, &blocks), 0);
    assert_true(got.place == 77 && got.blocks == 1 && got.records.size == 32 && blocks.size == BLOCK_BYTES);
    assert_int_equal(batch_decode(slice_of(bytes, sizeof bytes - 1), &got, &blocks), -E_CORRUPT);
    for (size_t i = 0; i < BATCH_HEADER_BYTES + 32; i++) {
        bytes[i] ^= 1;
        assert_int_not_equal(batch_decode(slice_of(bytes, sizeof bytes), &got, &blocks), 0);
        bytes[i] ^= 1;
    }
}

/* --- Nodes. --- */

static void fill_nodes(struct rng *rng, bool leaf, uint64_t *places, uint32_t *node_sums)
{
    for (uint32_t i = 0; i < NODE_SPOTS;) {
        uint32_t n = (uint32_t)rng_between(rng, 1, rng_chance(rng, 1, 4) ? 300 : 3);
        uint64_t kind = rng_below(rng, 4), place = place_make(SEGMENT + rng_below(rng, 9), (uint32_t)rng_below(rng, 3000));

        for (; n > 0 && i < NODE_SPOTS; n--, i++) {
            places[i] = kind == 0 ? PLACE_HOLE : kind == 1 ? PLACE_ZERO : leaf ? place++ : node_ref(SEGMENT, i * NODE_UNIT, 900);
            node_sums[i] = (uint32_t)rng_u32(rng);
        }
    }
}

static void check_node(struct rng *rng, bool leaf)
{
    uint64_t         places[NODE_SPOTS], got[NODE_SPOTS];
    uint32_t         node_sums[NODE_SPOTS], got_sums[NODE_SPOTS], size;
    uint8_t          bytes[NODE_BYTES_MAX];
    struct node_view view;

    fill_nodes(rng, leaf, places, node_sums);
    size = node_encode(bytes, 5, leaf, places, node_sums);
    assert_true(size <= NODE_BYTES_MAX && size % NODE_UNIT == 0);
    assert_int_equal(node_decode(slice_of(bytes, size), 5, leaf, &view), 0);
    assert_int_equal(node_decode(slice_of(bytes, size), 6, leaf, &view), -E_CORRUPT);
    assert_int_equal(node_decode(slice_of(bytes, size), 5, !leaf, &view), -E_CORRUPT);
    assert_int_equal(node_decode(slice_of(bytes, size), 5, leaf, &view), 0);
    for (int i = 0; i < 20; i++) {
        uint32_t first = (uint32_t)rng_below(rng, NODE_SPOTS), count = (uint32_t)rng_between(rng, 1, NODE_SPOTS - first);

        for (uint32_t n = 0; n < count; n++)   /* What is known already stays. */
            got[n] = n % 7 == 3 ? 12345 : PLACE_UNKNOWN;
        node_fill(&view, first, count, got, got_sums);
        for (uint32_t n = 0; n < count; n++) {
            assert_int_equal(got[n], n % 7 == 3 ? 12345 : places[first + n]);
            if (n % 7 != 3 && place_stored(got[n]))
                assert_int_equal(got_sums[n], node_sums[first + n]);
        }
    }
}

static void nodes__give_back_every_spot(void **state)
{
    struct rng rng;

    (void)state;
    rng_init(&rng, 1, 1);
    for (int i = 0; i < 200; i++)
        check_node(&rng, i % 2);
}

/* --- Tables of segments. --- */

static void tables__are_read_as_written(void **state)
{
    struct table table = { 0 }, got = { 0 };
    struct text  page = { .limit = UINT32_MAX };

    (void)state;
    for (uint64_t n = 1; n <= 3; n++) {
        struct group_about   group = { .number = n, .epoch = n, .policy = 1, .k = 4, .blob = { (uint8_t)n } };
        struct segment_about segment = { .number = n * GROUP_SEGMENTS + 63, .blocks = 12, .packed = n == 2 ? 40 : 0, .k = 4 };

        assert_int_equal(table_add_group(&table, &group), 0);
        assert_int_equal(table_add_segment(&table, &segment, n, (uint32_t)n), 0);
        segment.number--;
        assert_int_equal(table_add_segment(&table, &segment, 10 + n, SEGMENT_INDEXED), 0);
    }
    table_settle(&table, 2);
    struct table_plan plan = table_plan(&table, 3, TABLE_PAGE_BYTES, 0);
    table_encode(&table, &plan, &page);
    assert_int_equal(plan.next_group, 3);
    assert_int_equal(table_decode(&got, text_slice(&page)), 0);
    for (uint64_t n = 1; n <= 3; n++) {
        struct segment s = table_segment(&got, n * GROUP_SEGMENTS + 63);

        assert_int_equal(s.state, SEGMENT_SETTLED);
        assert_true(s.blocks == 12 && s.k == 4 && s.leaf == n && s.packed == (n == 2 ? 40 : 0));
        assert_int_equal(table_segment(&got, n * GROUP_SEGMENTS + 62).state, SEGMENT_NONE);   /* Batch 3 did not know it. */
    }
    table_clear(&got);
    for (size_t cut = 1; cut < page.size; cut += 3) {
        int rc = table_decode(&got, slice_of(page.data, cut));

        assert_true(rc == 0 || rc == -E_CORRUPT);
        table_clear(&got);
    }
    table_clear(&table);
    text_done(&page);
}

/* --- Compressed frames. --- */

enum { FRAMED = 3 * FRAME_BLOCKS + 5 };

static void frames__give_back_any_blocks(void **state)
{
    static uint8_t in[FRAMED * BLOCK_BYTES], out[2 * sizeof in], got[FRAME_BYTES];
    void          *memory = malloc(frame_memory());
    uint32_t       used = frames_head_size(FRAMED), end[4], from, to;
    struct slice   head = slice_of(out, used);
    struct rng     rng;

    (void)state;
    rng_init(&rng, 1, 1);
    rng_fill(&rng, in, FRAME_BYTES);   /* The first one does not get smaller. */
    for (uint32_t i = FRAME_BYTES; i < sizeof in; i++)
        in[i] = (uint8_t)(i / 1000);
    for (uint32_t i = 0; i < 4; i++) {
        uint32_t size = i < 3 ? FRAME_BYTES : 5 * BLOCK_BYTES;

        used += frame_pack(memory, slice_of(in + i * FRAME_BYTES, size), out + used);
        end[i] = used;
    }
    free(memory);
    assert_in_range(used, FRAME_BYTES, FRAME_BYTES + 4096);
    frames_head(out, FRAMED, end);
    assert_int_equal(frames_decode(head, FRAMED), 0);
    assert_int_equal(frames_decode(head, FRAMED - 1), -E_CORRUPT);
    for (uint32_t first = 0; first < FRAMED; first++) {
        uint32_t begin = first / FRAME_BLOCKS * FRAME_BLOCKS, blocks = FRAMED - begin < FRAME_BLOCKS ? FRAMED - begin : FRAME_BLOCKS;

        frames_range(head, first, 1, &from, &to);
        assert_int_equal(frame_unpack(slice_of(out + from, to - from), blocks * BLOCK_BYTES, (first - begin + 1) * BLOCK_BYTES, got), 0);
        assert_memory_equal(got, in + begin * BLOCK_BYTES, (first - begin + 1) * BLOCK_BYTES);
    }
    frames_range(head, 3, FRAMED - 3, &from, &to);
    assert_int_equal(from, head.size);
    assert_int_equal(to, used);
    for (size_t i = 0; i < head.size; i++) {
        out[i] ^= 1;
        assert_int_not_equal(frames_decode(head, FRAMED), 0);
        out[i] ^= 1;
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records__are_read_as_written),
        cmocka_unit_test(records__what_cannot_be_is_refused),
        cmocka_unit_test(groups__give_each_blob_an_id_of_its_own),
        cmocka_unit_test(batches__any_changed_byte_of_the_records_is_noticed),
        cmocka_unit_test(nodes__give_back_every_spot),
        cmocka_unit_test(tables__are_read_as_written),
        cmocka_unit_test(frames__give_back_any_blocks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
