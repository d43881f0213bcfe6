/* Fixed samples of docs/formats/protection.md: keep-until dates, and the marks of `ringstack protect erase`. */
#include "tests/lib/test.h"

#include "control/sealed_dump.h"
#include "proto/recovery.pb-c.h"
#include "proxy/block/api/backup_private.h"
#include "proxy/backup/bucket/bucket_backup.h"

static void records__keep_their_dates(void **state)
{
    struct arena arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__CinderBackup *backup =
        RECORD_UNPACK(&arena, rs__cinder_backup, SLICE("\xf0\3\7\xf8\3\1\x80\4\6"));
    assert_true(backup && backup->keep_until == 7 && backup->hidden && backup->keep_span == 6);
    const Rs__RecoveryPoint *point =
        RECORD_UNPACK(&arena, rs__recovery_point, SLICE("\xb8\1\7\xc0\1\6\xc8\1\2\xd0\1\1"));
    assert_true(point && point->keep_until == 7 && point->keep_span == 6 && point->deleted_sources == 2 &&
                point->erased);
    const Rs__ProtectedBucket *bucket =
        RECORD_UNPACK(&arena, rs__protected_bucket, SLICE("\x3a\2\x38\7\x80\2\1"));
    assert_true(bucket && bucket->n_snapshots == 1 && bucket->snapshots[0]->keep_until == 7 &&
                bucket->erased);
    const Rs__ProtectionErasure *erasure =
        RECORD_UNPACK(&arena, rs__protection_erasure, SLICE("\x0a\1i\x10\7\x18\2\x22\1p\x28\3"));
    assert_true(erasure && erasure->erased_at == 7 && erasure->node == 2 && erasure->backups == 3 &&
                strcmp(erasure->project_id, "p") == 0);
    const Rs__ProtectionPlan *plan = RECORD_UNPACK(&arena, rs__protection_plan, SLICE("\x50\7\x58\1\x60\1"));
    assert_true(plan && plan->removal_at == 7 && plan->removal_saved && plan->inherited);
    arena_done(&arena);
}

static void control_backups__get_their_dates_from_their_times(void **state)
{
    const uint64_t hour = UINT64_C(3600) * 1000000, hours_kept[] = {720, 96, 2, 720};
    struct sealed_dump dumps[] = {
        {.time_us = 24 * hour}, {.time_us = 2 * hour}, {.time_us = hour + 1}, {.time_us = hour}};

    (void)state;
    sealed_dumps_set_dates(&(struct sealed_dumps){.item = dumps, .count = 4});
    for (int i = 0; i < 4; i++)
        assert_int_equal(dumps[i].keep_until, dumps[i].time_us + hours_kept[i] * hour);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records__keep_their_dates),
        cmocka_unit_test(control_backups__get_their_dates_from_their_times),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
