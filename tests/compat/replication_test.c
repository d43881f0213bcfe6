/* Fixed samples of docs/formats/replication.md. */
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#include "base/hex.h"
#include "proxy/replication/look.h"

static void *unpacked(struct arena *arena, const ProtobufCMessageDescriptor *type, const char *hex)
{
    size_t size = strlen(hex) / 2;
    uint8_t *bytes = arena_alloc(arena, size);

    assert_true(hex_decode(bytes, size, slice_str(hex)));
    void *record = record_unpack(arena, type, slice_of(bytes, size));
    assert_non_null(record);
    return record;
}

static void version__owes_what_it_did(void **state)
{
    struct arena arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    /* "far", "copy", the prefix "p/", with delete markers. */
    const Rs__ReplicationRules *rules =
        unpacked(&arena, &rs__replication_rules__descriptor, "0a1318012202702f32036661723a04636f70794001");
    /* It owes its tags to that destination, where it is the version "v1". */
    Rs__ObjectMeta *meta = unpacked(&arena, &rs__object_meta__descriptor,
                                    "9a021a0a1809f8c997fcbb0d1f83110d0b652385933e52180232027631");
    const Rs__ReplicationRule *rule = rules->rules[0];

    assert_ptr_equal(replication_rule_for(rules, rule, SLICE("p/a"), meta), rule);
    assert_null(replication_rule_for(rules, rule, SLICE("q"), meta));
    assert_true(rule->delete_markers);
    Rs__ReplicaState *replica = replica_state(meta, rule);
    assert_non_null(replica);
    assert_int_equal(replica->target, replication_hash("far", ""));
    assert_int_equal(replica->owed, REPLICA_TAGS);
    assert_true(slice_is(pb_slice(replica->remote_version), "v1"));
    assert_string_equal(replication_status(meta), "PENDING");
    replica->owed = 0;
    assert_string_equal(replication_status(meta), "COMPLETED");
    assert_string_equal(replication_queue_of("far").name, "/far");
    assert_false(meta->replication->first);
    /* It owes itself, and the upload "u1" may be open there. */
    meta = unpacked(&arena, &rs__object_meta__descriptor,
                    "9a021a0a1809f8c997fcbb0d1f83110d0b652385933e5218013a027531");
    assert_true(slice_is(pb_slice(replica_state(meta, rule)->upload), "u1"));
    /* Its copy has an ETag of the destination's own. */
    meta =
        unpacked(&arena, &rs__object_meta__descriptor, "9a02160a1409f8c997fcbb0d1f83110d0b652385933e524001");
    assert_true(replica_state(meta, rule)->other_etag);
    /* Its copy is presumed to have the same ID, and lacks its legal hold. */
    meta = unpacked(&arena, &rs__object_meta__descriptor,
                    "9a021b0a1909f8c997fcbb0d1f83110d0b652385933e5218082801f00601");
    assert_true(replica_state(meta, rule)->unconfirmed && replica_state(meta, rule)->same_id);
    struct migrated_from origin;
    assert_true(migrated_from_parse(SLICE("2026-01-01T00:00:00.000Z a%2Bb 0f-2"), &origin));
    assert_string_equal(origin.version, "a+b");
    assert_true(slice_is(origin.etag, "0f-2"));
    /* The first version of its name, by the change 1. */
    meta = unpacked(&arena, &rs__object_meta__descriptor, "9a020b1101000000000000004801");
    assert_true(meta->replication->first);
    assert_compare(meta->replication->change, ==, 1);
    arena_done(&arena);
}

static void walk__still_compares(void **state)
{
    struct arena arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__Event *now = unpacked(&arena, &rs__event__descriptor, "08022201625a07636f6d70617265");
    const Rs__Event *slow = unpacked(&arena, &rs__event__descriptor, "08022201625a056175646974");
    assert_compare(now->type, ==, REPLICATE_CONTAINER);
    assert_true(slice_is(pb_slice(now->rule), COMPARE_NOW));
    assert_compare(slow->type, ==, REPLICATE_CONTAINER);
    assert_true(slice_is(pb_slice(slow->rule), COMPARE_SLOWLY));
    arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(version__owes_what_it_did),
                                       cmocka_unit_test(walk__still_compares)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
