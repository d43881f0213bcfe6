/* Fixed samples of docs/formats/key-use.md. */
#include "identity/key_use.h"

#include "tests/lib/keystone.h"
#include "tests/lib/test.h"

#define HASH_OF_ABC "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"

WAITS static void last_use__is_a_time_under_the_hash_of_the_key(struct ks *f)
{
    json_t *uses;

    assert_int_equal(control_put(f->control, SLICE("key-use/p1/u1/" HASH_OF_ABC), SLICE("1800000000"), NULL),
                     0);
    assert_int_equal(key_uses_read(f->identity, "p1", "u1", &uses), 0);
    assert_int_equal(key_use_of(uses, "abc"), 1800000000);
    json_decref(uses);
    assert_int_equal(key_uses_read(f->identity, "p1", "u", &uses), 0);
    assert_int_equal(key_use_of(uses, "abc"), 0);
    json_decref(uses);
}

int main(void)
{
    const struct CMUnitTest tests[] = {KS_TEST(last_use__is_a_time_under_the_hash_of_the_key)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
