/* Fixed samples of the fields that say whether stored data can be read, and how it is encrypted. */
#include "base/record.h"
#include "proto/kms.pb-c.h"
#include "proto/protection.pb-c.h"
#include "proto/target_state.pb-c.h"
#include "proxy/object/manifest.h"
#include "tests/lib/test.h"

static void fields__keep_their_numbers(void **state)
{
    struct arena arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__ObjectMeta *manifest = RECORD_UNPACK(&arena, rs__object_meta, SLICE("\240\002\003"));
    assert_int_equal(manifest->segments_encryption, ENCRYPTION_KMS);
    const Rs__TargetState *target = RECORD_UNPACK(&arena, rs__target_state, SLICE("\222\001\004cold"));
    assert_string_equal(target->hazard, "cold");
    const Rs__BucketSnapshotRef *snapshot =
        RECORD_UNPACK(&arena, rs__bucket_snapshot_ref, SLICE("\362\003\003key\370\003\007"));
    assert_string_equal(snapshot->unreadable, "key");
    assert_int_equal(snapshot->records_revision, 7);
    const Rs__KmsKey *key = RECORD_UNPACK(&arena, rs__kms_key, SLICE("\160\011"));
    assert_int_equal(key->deleted_s, 9);
    arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(fields__keep_their_numbers)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
