/* Fixed samples of docs/formats/backup.md and protection.md: the records of backups and of protection, and the keys of
 * series. */
#include "tests/lib/arena_case.h"
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#include "base/hex.h"
#include "control/recovery_key.h"
#include "proxy/block/api/backup_private.h"
#include "proxy/block/api/backups.h"
#include "proxy/backup/bucket/bucket_backup.h"

static void record__keeps_its_checks_and_lock(void **state)
{
    (void)state;
    const Rs__CinderBackup *b =
        record_unpack(&arena, &rs__cinder_backup__descriptor,
                      SLICE("\x80\3\1\x88\3\2\x90\3\3\x98\3\4\xa0\3\5\xa8\3\6\xb2\3\2no\xe2\3\1u\xe8\3\1"));
    assert_non_null(b);
    assert_int_equal(b->checked_at, 1);
    assert_int_equal(b->check_tried_at, 2);
    assert_int_equal(b->check_began_at, 3);
    assert_int_equal(b->checked_parts, 4);
    assert_int_equal(b->damaged_at, 5);
    assert_int_equal(b->locked_until, 6);
    assert_string_equal(b->lock_failure, "no");
    assert_string_equal(b->undo_snapshot_id, "u");
    assert_true(b->verified_unasked);
}

static void record__keeps_its_size_and_presence(void **state)
{
    (void)state;
    const Rs__CinderBackup *b = RECORD_UNPACK(
        &arena, rs__cinder_backup, SLICE("\xb0\4\1\xb8\4\2\xc0\4\3\xc9\4\1\2\3\4\5\6\7\x08\xd0\4\5"));
    assert_non_null(b);
    assert_int_equal(b->needed_bytes, 1);
    assert_int_equal(b->finished_at, 2);
    assert_int_equal(b->present_at, 3);
    assert_int_equal(b->presence_digest, UINT64_C(0x0807060504030201));
    assert_int_equal(b->damaged_part, 5);
}

static void empty_disk__differs_from_a_record_without_the_size(void **state)
{
    (void)state;
    Rs__CinderBackup b = RS__CINDER_BACKUP__INIT;

    b.sealed = true;
    b.size = 2;
    b.stored_bytes = 300;
    assert_int_equal(cinder_backup_needed_bytes(&b), 300); /* A full backup of release 0.4, */
    b.parent_id = "parent";
    assert_int_equal(cinder_backup_needed_bytes(&b), UINT64_C(2) << 30); /* and an increment. */
    b.finished_at = 1;
    assert_int_equal(cinder_backup_needed_bytes(&b), 300);
    b.needed_bytes = 5000;
    assert_int_equal(cinder_backup_needed_bytes(&b), 5000);
}

static void plan__keeps_its_place(void **state)
{
    (void)state;
    const Rs__ProtectionPlan *plan =
        RECORD_UNPACK(&arena, rs__protection_plan, SLICE("\x0a\5cloud\x41\1\2\3\4\5\6\7\x08\x48\x09"));
    assert_non_null(plan);
    assert_string_equal(plan->id, "cloud");
    assert_int_equal(plan->place, UINT64_C(0x0807060504030201));
    assert_int_equal(plan->moved_at, 9);
}

static void account_and_image__keep_their_fields(void **state)
{
    (void)state;
    const Rs__ProtectedAccount *a = RECORD_UNPACK(&arena, rs__protected_account, SLICE("\x12\1a\x2a\1s"));
    assert_non_null(a);
    assert_true(slice_is(pb_slice(a->config), "a") && slice_is(pb_slice(a->service_config), "s"));
    const Rs__ProtectedImage *image = RECORD_UNPACK(&arena, rs__protected_image, SLICE("\x20\4\x28\5"));
    assert_non_null(image);
    assert_int_equal(image->checked_at, 4);
    assert_int_equal(image->locked_until, 5);
}

static void bucket__keeps_its_account_and_its_successor(void **state)
{
    (void)state;
    const Rs__ProtectedBucket *b = RECORD_UNPACK(&arena, rs__protected_bucket, SLICE("\xa8\1\1"));
    assert_true(b && b->service && !b->superseded);
    b = RECORD_UNPACK(&arena, rs__protected_bucket, SLICE("\xb0\1\1"));
    assert_true(b && !b->service && b->superseded);
}

static void bucket__keeps_its_verification(void **state)
{
    (void)state;
    const Rs__ProtectedBucket *b = RECORD_UNPACK(
        &arena, rs__protected_bucket,
        SLICE("\x3a\4\x28\5\x30\1\x60\1\xb8\1\2\xc2\1\1f\xc8\1\3\xd2\1\2no\xd8\1\4\xe2\1\1s\xe8\1\1"
              "\xf0\1\1\xf8\1\6"));
    assert_true(b);
    assert_compare(b->n_snapshots, ==, 1);
    assert_true(b->snapshots[0]->damage_seen);
    assert_true(b->all_suspect);
    assert_int_equal(b->snapshots[0]->damaged_at, 5);
    assert_int_equal(b->verified_at, 1);
    assert_int_equal(b->check_began_at, 2);
    assert_int_equal(b->check_tried_at, 3);
    assert_int_equal(b->suspected_at, 4);
    assert_true(b->check_skipped);
    assert_compare(b->suspected_since, ==, 6);
    assert_string_equal(b->check_failure, "no");
    assert_true(slice_is(pb_slice(b->check_from), "f") && slice_is(pb_slice(b->suspects), "s"));
}

static void series__keeps_its_key(void **state)
{
    struct recovery_sealer sealer = {0};
    uint8_t key[BACKUP_KEY_BYTES], wanted[BACKUP_KEY_BYTES];

    (void)state;
    memset(sealer.auth_key, 'A', sizeof sealer.auth_key);
    assert_true(hex_decode(wanted, sizeof wanted,
                           SLICE("852f36f5c35a2f2849d45483acbf429c947fd0db8b7a4766cfa0e950b887254e")));
    assert_int_equal(backup_key_derive(&sealer, SLICE("11111111-2222-4333-8444-555555555555"), key), 0);
    assert_memory_equal(key, wanted, sizeof key);
}

static void bucket_series__keep_their_names(void **state)
{
    struct recovery_sealer sealer = {0};
    uint8_t container[SHARD_ID_BYTES], key[BUCKET_KEY_BYTES];
    char id[BUCKET_SERIES_TEXT_MAX];

    (void)state;
    memset(sealer.auth_key, 'A', sizeof sealer.auth_key);
    memset(container, 'C', sizeof container);
    bucket_series_derive(&sealer, container, "far", 0, key, id);
    assert_string_equal(id, "9a2136382982fe249ef1adb208c3bd16");
    bucket_series_derive(&sealer, container, "far", 2, key, id);
    assert_string_equal(id, "1bfc4c3150a02ae9df5bb4c1be2402f5");
}

static void bucket__has_a_measured_step_or_an_estimate_from_all_snapshots(void **state)
{
    (void)state;
    const Rs__ProtectedBucket *b = RECORD_UNPACK(&arena, rs__protected_bucket, SLICE("\xa0\3\x80\x08"));
    assert_int_equal(bucket_verify_step_bytes(b), 1024);
    /* Of release 0.4: an empty snapshot, and an older one with 100 versions and 7 bytes. */
    b = RECORD_UNPACK(&arena, rs__protected_bucket, SLICE("\x3a\0\x3a\4\x18\x64\x20\7"));
    assert_int_equal(bucket_verify_step_bytes(b), 32007);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ARENA_CASE(bucket__has_a_measured_step_or_an_estimate_from_all_snapshots, ARENA_LIMIT_DEFAULT),
        ARENA_CASE(record__keeps_its_checks_and_lock, ARENA_LIMIT_DEFAULT),
        ARENA_CASE(record__keeps_its_size_and_presence, ARENA_LIMIT_DEFAULT),
        ARENA_CASE(plan__keeps_its_place, ARENA_LIMIT_DEFAULT),
        ARENA_CASE(account_and_image__keep_their_fields, ARENA_LIMIT_DEFAULT),
        ARENA_CASE(bucket__keeps_its_account_and_its_successor, ARENA_LIMIT_DEFAULT),
        ARENA_CASE(bucket__keeps_its_verification, ARENA_LIMIT_DEFAULT),
        cmocka_unit_test(empty_disk__differs_from_a_record_without_the_size),
        cmocka_unit_test(series__keeps_its_key),
        cmocka_unit_test(bucket_series__keep_their_names)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
