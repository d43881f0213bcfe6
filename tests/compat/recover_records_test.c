/* Fixed samples of docs/formats/protection.md: the records of a recovery, and of sources that are being filled. */
#include "tests/lib/test.h"

#include "base/record.h"
#include "proto/protection.pb-c.h"
#include "proto/recovery.pb-c.h"
#include "proto/target_state.pb-c.h"

static void records__keep_their_fields(void **state)
{
    struct arena arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__LostResource *lost =
        RECORD_UNPACK(&arena, rs__lost_resource, SLICE("\x0a\6volume\x12\1i\x1a\1n\x22\1s\x2a\1r"));
    assert_string_equal(lost->kind, "volume");
    assert_string_equal(lost->id, "i");
    assert_string_equal(lost->name, "n");
    assert_string_equal(lost->backup, "s");
    assert_true(slice_is(pb_slice(lost->record), "r"));

    const Rs__RecoveredDisk *disk = RECORD_UNPACK(&arena, rs__recovered_disk, SLICE("\x32\3why\x38\1"));
    assert_string_equal(disk->failure, "why");
    assert_true(disk->no_space);

    const Rs__TargetRestore *restore = RECORD_UNPACK(&arena, rs__target_restore, SLICE("\x28\7\x32\3far"));
    assert_int_equal(restore->as_of, 7);
    assert_string_equal(restore->as_of_target, "far");

    const Rs__RecoverySchedule *s = RECORD_UNPACK(&arena, rs__recovery_schedule,
                                                  SLICE("\x80\5\1\x88\5\2\x90\5\3\x98\5\4\xa0\5\5\xa8\5\6"));
    assert_int_equal(s->outgrown_point, 1);
    assert_int_equal(s->settled_point, 2);
    assert_int_equal(s->filled_at, 3);
    assert_int_equal(s->filled_bytes, 4);
    assert_int_equal(s->fill_run_at, 5);
    assert_int_equal(s->fills, 6);
    arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(records__keep_their_fields)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
