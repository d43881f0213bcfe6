/* Fixed samples of the bundle row and of the head's usage in docs/formats/disk.md keep their meaning. */
#include <stdlib.h>

#include "base/record.h"
#include "proxy/block/disk/bundle/bundle.h"
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#define CHANGE "\11\7\0\0\0\0\0\0\0"
#define SLOT_3 "\22\10\10\3\30\1\42\2\15\1" /* From block 1 of the bundle: blocks 0, 2, 3 and 8. */

static int decode(struct slice meta, uint32_t blocks, struct bundles **ret_bundles)
{
    struct blob_ref blob = {.id = {1}, .size = blocks * BLOCK_BYTES, .policy = 1, .k = 1, .m = 2};
    Rs__RowValue value = RS__ROW_VALUE__INIT;
    Rs__Extent extent, *extents = &extent;

    blob_ref_extent(&blob, &extent);
    value.meta = pb_data(meta);
    value.extents = &extents;
    value.n_extents = 1;
    return bundles_decode(&value, ret_bundles);
}

static void row__locates_the_blocks_that_were_kept(void **state)
{
    struct bundles *b = NULL;
    uint32_t offset = 0;

    (void)state;
    assert_int_equal(decode(SLICE(CHANGE SLOT_3), 5, &b), 0);
    if (!b)
        return;
    assert_int_equal(b->change, 7);
    assert_null(b->entry[0].kept);
    assert_int_equal(bundle_offset(&b->entry[3], 2 * BLOCK_BYTES + 512, BLOCK_BYTES, &offset), 0);
    assert_int_equal(offset, 2 * BLOCK_BYTES + 512);
    assert_int_equal(bundle_offset(&b->entry[3], 8 * BLOCK_BYTES, BLOCK_BYTES, &offset), 0);
    assert_int_equal(offset, 4 * BLOCK_BYTES);
    assert_int_equal(bundle_offset(&b->entry[3], 0, 2 * BLOCK_BYTES, &offset), -E_GONE);
    assert_int_equal(bundle_offset(&b->entry[3], 16 * BLOCK_BYTES, 1, &offset), -E_GONE);
    free(b);
}

static void row__that_contradicts_itself_is_refused(void **state)
{
    struct bundles *b = NULL;

    (void)state;
    assert_int_equal(decode(SLICE(CHANGE SLOT_3), 4, &b), -E_CORRUPT);
    assert_int_equal(decode(SLICE(CHANGE SLOT_3 SLOT_3), 9, &b), -E_CORRUPT);
    assert_int_equal(decode(SLICE("\22\5\10\100\42\1\1"), 9, &b), -E_CORRUPT);
    assert_int_equal(decode(SLICE("\22\5\20\1\42\1\1"), 9, &b), -E_CORRUPT);
    assert_null(b);
}

static void name__is_that_of_the_group(void **state)
{
    const uint8_t third[BLOB_ID_BYTES] = {0, 0, 0, 0, 0, 0, 1, 2, 0, 0, 0, 9, 'a', 'b', 'c', 'd'};

    (void)state;
    struct bundle_key key = bundle_key_of(5 * GROUP_SEGMENTS + 2, third);
    assert_memory_equal(key.name, "\0bb\0\0\0\0\0\0\0\5\0\0\0\0\0\0\1\0\0\0\0\11abc", sizeof key.name);
}

static void head__holds_the_usage(void **state)
{
    struct slice sample = SLICE("\222\1\20\10\1\20\2\30\3\40\4\50\5\60\6\70\7\100\1\230\1\10\240\1\1");
    Rs__DiskHead *head = rs__disk_head__unpack(NULL, sample.size, sample.data);
    const Rs__DiskUsage *u = head->usage;

    (void)state;
    assert_compare(u->needed, ==, 1);
    assert_compare(u->snapshot, ==, 2);
    assert_compare(u->garbage, ==, 3);
    assert_compare(u->stubborn, ==, 4);
    assert_compare(u->changed, ==, 5);
    assert_compare(u->unordered, ==, 6);
    assert_compare(u->releases, ==, 7);
    assert_true(u->rested);
    assert_compare(head->releases, ==, 8);
    assert_true(head->bundles);
    rs__disk_head__free_unpacked(head, NULL);
}

static void head__holds_the_last_batch_that_was_shown(void **state)
{
    struct slice sample = SLICE("\261\1\2\1\0\0\0\0\0\0");
    Rs__DiskHead *head = rs__disk_head__unpack(NULL, sample.size, sample.data);

    (void)state;
    assert_int_equal(head->shown_seq, 0x102);
    rs__disk_head__free_unpacked(head, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(row__locates_the_blocks_that_were_kept),
        cmocka_unit_test(row__that_contradicts_itself_is_refused),
        cmocka_unit_test(name__is_that_of_the_group),
        cmocka_unit_test(head__holds_the_usage),
        cmocka_unit_test(head__holds_the_last_batch_that_was_shown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
