/* Fixed samples of the records in docs/formats/targets.md keep their meaning. */
#include <stdio.h>
#include <stdlib.h>

#include "base/env_kernel.h"
#include "proxy/object/crypt_keys.h"
#include "proxy/backup/target/state.h"
#include "proxy/backup/target/traffic.h"
#include "tests/lib/test.h"
#include "tests/lib/tree.h"

#define KEY_ID "IIIIIIIIIIIIIIII"
#define SEALED                                                                                               \
    KEY_ID "SSSSSSSSSSSSSSSS"                                                                                \
           "NNNNNNNNNNNN"                                                                                    \
           "\x16\x11\x29\xa1\x2a\x65\x6d\x26\x3a\xf1\x12\xed\x8f\x35\xe4\x1a\x36\xac\x4a\xe6\xb7\x57"

#define USAGE "\n\x0c\x08\1\x10\2\x18\3 \4(\5\x30\6\x10\x08\x18\7 \x09"

static const char *const records[][2] = {
    {"object/master-keys/49494949494949494949494949494949", "MMMMMMMMMMMMMMMMMMMMMMMMMMMMMMMM"},
    {"target/record/far", "\n\3far\x12\nhttp://far\x1a\1r\"\2id*B" SEALED ":\5vault"
                          "B\2p/"
                          "J\2p1"
                          "J\2p2"
                          "X\x80\x80\4"},
    {"target/record/new", "\n\3newhZp\x80\x08"},
    {"target/usage/far", USAGE},
    {"target/claim/far/b", "\n\2p1\x12\3far"},
    {"target/state/far", "\n\20"
                         "00000000000000ab\x10\3\x1a\4down \7(\5\x82\1\2no\x8a\1\10\xcd\1\1\1\1\1\1\1"},
    {"target/restore/last", "\x08\x09\x11"
                            "\xab\1\1\1\1\1\1\1"},
};

static struct targets *targets;
static struct crypt_keys *keys;

WAITS static void read_samples(struct env *env, void *dir)
{
    struct control *control = NULL;
    struct target_settings far;
    struct arena arena;
    uint64_t revision;

    assert_int_equal(control_open_embedded(env, dir, NULL, &control, NULL), 0);
    for (size_t i = 0; i < sizeof records / sizeof records[0]; i++)
        assert_int_equal(control_put(control, slice_str(records[i][0]), slice_str(records[i][1]), NULL), 0);
    assert_int_equal(crypt_keys_open(env, control, &keys, NULL), 0);
    assert_int_equal(targets_open(env, control, keys, &targets, NULL), 0);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(target_read(targets, "far", &arena, &far, &revision, NULL), 0);
    assert_string_equal(far.secret, "secret");
    assert_string_equal(far.record.access_key, "id");
    assert_string_equal(far.record.bucket, "vault");
    assert_string_equal(far.record.prefix, "p/");
    assert_int_equal(far.record.bytes_per_s, 65536);
    assert_int_equal(target_claim_bucket(targets, "far", "p1", "b", NULL), 0);
    assert_int_equal(target_claim_bucket(targets, "far", "p2", "b", NULL), -E_FORBIDDEN);
    assert_string_equal(target_state(targets, "far")->other_owner, "00000000000000ab");
    assert_int_equal(target_state(targets, "far")->unknown_backups, 3);
    assert_string_equal(target_state(targets, "far")->failure, "down");
    assert_int_equal(target_state(targets, "far")->compared_at, 7);
    assert_string_equal(target_state(targets, "far")->uncompared, "no");
    assert_int_equal(target_state(targets, "far")->denied[0], 0x01010101010101cd);
    assert_int_equal(target_last_restore(targets)->restored_at, 9);
    assert_int_equal(target_epoch(targets, "far"), 14); /* Names the object in restores/. */
    assert_int_equal(target_last_restore(targets)->from_cluster, 0x01010101010101ab);
    assert_int_equal(target_verify_days(targets, "new"), 90);
    assert_int_equal(target_verify_budget(targets, "new"), 1024);
    assert_int_equal(target_verify_budget(targets, "far"), 4);
    arena_done(&arena);
    control_close(control);
}

static void target__its_secret_and_its_claim(void **state)
{
    char dir[] = "/tmp/target_sample.XXXXXX";

    (void)state;
    assert_non_null(mkdtemp(dir));
    assert_int_equal(kernel_main(NULL, read_samples, dir), 0);
    targets_free(targets);
    crypt_keys_close(keys);
    test_remove_tree(dir);
}

static void usage__its_days_and_stored_bytes(void **state)
{
    Rs__TargetUsage *stored = rs__target_usage__unpack(NULL, sizeof USAGE - 1, (const uint8_t *)USAGE);
    const struct target_usage expected = {2, 3, 4, 5, 6, 8, 7, 9};
    struct target_ledger ledger;

    (void)state;
    target_ledger_make(&ledger, stored, &(struct target_traffic){0}, TRAFFIC_DAY_US);
    struct target_usage usage = target_ledger_sum(&ledger);
    assert_memory_equal(&usage, &expected, sizeof usage);
    rs__target_usage__free_unpacked(stored, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(target__its_secret_and_its_claim),
                                       cmocka_unit_test(usage__its_days_and_stored_bytes)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
