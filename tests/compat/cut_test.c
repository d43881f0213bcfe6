/* tests/compat/cut_test.c - the records of a cut as release 0.5 stores them: docs/formats/rows.md. */
#include "tests/lib/test.h"

#include "base/record.h"
#include "proto/protection.pb-c.h"
#include "storage/row/row_cut.h"

#define MAP SLICE("\x42\x08\x50\x07\x58\x02\x60\x80\x80\x01")
#define NAME SLICE("\0k\0\0\0\0\0\0\0\x07o")
#define KEPT SLICE("\x12\x01m\x4a\x16\x08\x01\x11\x05\0\0\0\0\0\0\0\x1d\x06\0\0\0\x20\x03\x28\x01\x30\x09")
#define SNAPSHOT SLICE("\xe0\x03\x01")

static void cut__stored_records_keep_their_meaning(void **state)
{
    uint8_t bytes[ROW_NAME_MAX];
    struct arena arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__ShardPieces *map = RECORD_UNPACK(&arena, rs__row_value, MAP)->pieces;
    assert_int_equal(row_cut_of(map), 7);
    assert_int_equal(map->cut_state, RS__CUT_STATE__CUT_TAKEN);
    assert_int_equal(map->cut_until_s, 16384);
    assert_true(slice_equal(row_kept_name(bytes, 7, SLICE("o")), NAME));
    assert_true(slice_equal(row_kept_origin(NAME), SLICE("o")));
    const Rs__KeptRow *kept = RECORD_UNPACK(&arena, rs__row_value, KEPT)->kept;
    assert_true(kept->existed && kept->counted);
    assert_true(kept->time == 5 && kept->node == 6 && kept->size == 3 && kept->expires_s == 9);
    assert_true(RECORD_UNPACK(&arena, rs__bucket_snapshot_ref, SNAPSHOT)->consistent);
    arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(cut__stored_records_keep_their_meaning)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
