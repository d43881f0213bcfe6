/* Patches of a virtual disk's map, and the place of its defragmentation, as release 0.5 stores them. */
#include "proto/disk.pb-c.h"
#include "proxy/block/disk/patch.h"
#include "proxy/block/disk/table.h"
#include "tests/lib/test.h"

/* Leaf 5, over 4608 bytes at the start of segment 64. Spot 2 is block 1 of segment 65, and spot 1023 is a hole. */
static const uint8_t sample[NODE_UNIT] = "RSDP\1\0\2\0\5\0\0\0\0\0\0\0\11\0\0\10\0\0\0\0\7\0\0\0"
                                         "\2\0\1\20\4\0\0\0\0\0\3\0\0\0"
                                         "\377\3\0\0\0\0\0\0\0\0\0\0\0\0";

static void patch__is_read_and_written_as_the_sample(void **state)
{
    static struct patch_base base;
    static struct node_spots spots;
    uint8_t out[PATCH_BYTES_MAX];
    struct node_view view;

    (void)state;
    assert_int_equal(node_decode(slice_of(sample, sizeof sample), 5, false, &view), -E_CORRUPT);
    assert_int_equal(node_decode(slice_of(sample, 55), 5, true, &view), -E_CORRUPT);
    assert_int_equal(node_decode(slice_of(sample, sizeof sample), 5, true, &view), 0);
    assert_int_equal(view.base_ref, node_ref(64, 0, 4608));
    memset(spots.place, 0xff, sizeof spots.place);
    node_fill(&view, 0, NODE_SPOTS, spots.place, spots.sum);
    assert_int_equal(spots.place[2], place_make(65, 1));
    assert_int_equal(spots.sum[2], 3);

    base.ref = view.base_ref;
    base.sum = 7;
    base.spots.place[1023] = PLACE_ZERO;
    assert_int_equal(patch_encode(out, 5, true, &base, &spots), sizeof sample);
    assert_memory_equal(out, sample, sizeof sample);
}

static void roots__name_a_patch(void **state)
{
    struct roots_view view;

    (void)state;
    assert_int_equal(roots_decode(SLICE("RSDC\2\0\0\0\1\0\0\0\0\0\0\0\61\0\0\10\0\0\0\0\7\0\0\0"), &view), 0);
    assert_true(view.patched);
    assert_true(node_ref_is_patch(get_u64le(view.roots.data)));
    assert_int_equal(node_ref_size(get_u64le(view.roots.data)), NODE_UNIT);
}

static void table__has_a_compressed_page(void **state)
{
    /* Group 1 has one segment of 9 blocks, of which 7 are in use. */
    struct slice page = SLICE("\0\0\0\0\0\0\0\0\50\265\57\375\40\64\241\1\0"
                              "\1\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0abcdefghijklmnop\0\0\1\1\0\0\0\0\0\0\0"
                              "\11\0\7\0\1\0\0\0\0");
    struct table table = {0};

    (void)state;
    assert_int_equal(table_decode(&table, slice_of(page.data, page.size - 1)), -E_CORRUPT);
    assert_int_equal(table_decode(&table, page), 0);
    assert_int_equal(table_segment(&table, GROUP_SEGMENTS).live, 7);
    table_clear(&table);
}

static void table__has_a_group_in_columns(void **state)
{
    /* Two segments of 9 blocks in leaf 5, of which 7 and 8 are in use. */
    struct slice page = SLICE("\1\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0abcdefghijklmnop\0\0\201\3\0\0\0\0\0\0\0"
                              "\0\0\0\0\0\0\0\0\22\0\0\0\17\0\0\0\17\0\0\0\0\0\0\0\0"
                              "\11\0\0\0\0\0\0\0\0\0\1\0\0\0\0\10\0\0\0\0\7\0\0\0\1"
                              "\2\0\0\0\0\0\0\0");
    struct table table = {0};

    (void)state;
    for (size_t size = 1; size < page.size; size++)
        assert_int_equal(table_decode(&table, slice_of(page.data, size)), -E_CORRUPT);
    assert_int_equal(table_decode(&table, page), 0);
    struct segment s = table_segment(&table, GROUP_SEGMENTS + 1);
    assert_true(s.blocks == 9 && s.live == 8 && s.next == 8 && s.k == 1 && s.leaf == 5 && s.packed == 0);
    assert_int_equal(table_data_blocks(&table, 0), 15);
    assert_int_equal(table_group(&table, 1)->about.k, 1);
    table_clear(&table);
}

static void index__has_a_copy_of_an_earlier_one(void **state)
{
    struct slice bytes = SLICE("RSDI\2\0\1\0"
                               "abcdefghijklmnop\100\0\0\0\0\0\0\0\0\0\1\0\1\1\0\0\0\0\0\0\13\0\0\0"
                               "checksum\1\0\0\0\0\0\0\0"
                               "\17\0\0\0checksum\3\0\0\0old"
                               "new");
    struct index_view index;
    struct passage earlier;
    struct slice records;

    (void)state;
    assert_int_equal(index_decode(bytes, &index), 0);
    assert_int_equal(passage_decode(index.earlier, &earlier), 0);
    assert_true(earlier.copied);
    assert_true(index_copy_find(index.copies, earlier.checksum, &records));
    assert_true(slice_equal(records, SLICE("old")) && slice_equal(index.records, SLICE("new")));
}

static void head__holds_the_place_of_a_pass(void **state)
{
    struct slice bytes = SLICE("\222\1\5\170\3\200\1\11");
    Rs__DiskHead *head = rs__disk_head__unpack(NULL, bytes.size, bytes.data);

    (void)state;
    assert_int_equal(head->usage->defragment_leaf, 3);
    assert_int_equal(head->usage->defragment_unordered, 9);
    rs__disk_head__free_unpacked(head, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(patch__is_read_and_written_as_the_sample),
        cmocka_unit_test(roots__name_a_patch),
        cmocka_unit_test(table__has_a_compressed_page),
        cmocka_unit_test(table__has_a_group_in_columns),
        cmocka_unit_test(index__has_a_copy_of_an_earlier_one),
        cmocka_unit_test(head__holds_the_place_of_a_pass),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
