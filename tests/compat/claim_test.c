/* Fixed samples of a claim and of its secret (docs/design/fencing.md) keep their meaning. */
#include "tests/lib/test.h"

#include "base/hex.h"
#include "compute/network/agent/claim_frame.h"
#include "compute/network/claim_secret.h"

#define SECRET "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static void secret__is_the_holder_of_its_record(void **state)
{
    const struct control_entry entry = {
        .key = SLICE("neutron/claim/secret"), .value = SLICE("\x12\x40" SECRET), .mod_revision = 1};
    struct mirror mirror;

    (void)state;
    assert_int_equal(mirror_init(&mirror, NULL, NULL, "neutron/", neutron_kinds, NEUTRON_KINDS), 0);
    assert_int_equal(claim_secret(&mirror).size, 0);
    assert_int_equal(mirror_apply(&mirror, &entry, false), 0);
    assert_true(slice_equal(claim_secret(&mirror), SLICE(SECRET)));
    mirror_done(&mirror);
}

static void claim__has_its_bytes(void **state)
{
    static const char sample[] =
        "fffffffffffffa163e000e0f80350001080006040003fa163e000e0f00000000fa163e000e0f0000000000000000"
        "0000000012345678"
        "72f3547cf0a9e9897a88f8fcf253a773f92911f8767df8460cc4b4ad15abe2ea276589a982f22648"
        "c622b6ced7d0a1a7d3714a78f90bf9f54a721f28844693ccf7b2abdfe5c1e3adc84d1b778f14c23a"
        "3e9fff1ba337c811d372c066e7ee7cb9e9097bbd4585611b221f3d6d09ed3ac11de626d9656741ae"
        "4beb894539f5933e755cabcbea90baf158e30ce0b5fbb3c4e84fec458357a04185285b2125cb5b52";
    static const uint8_t mac[] = {0xfa, 0x16, 0x3e, 0x00, 0x0e, 0x0f};
    uint8_t frame[CLAIM_FRAME_BYTES];
    char text[2 * sizeof frame + 1];
    struct claim_key key;

    (void)state;
    assert_int_equal(claim_key_derive(SLICE(SECRET), "router/r", 17, &key), 0);
    assert_int_equal(claim_frame_write(mac, &key, 0x12345678, frame), sizeof frame);
    hex_encode(text, frame, sizeof frame);
    assert_string_equal(text, sample);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(secret__is_the_holder_of_its_record),
        cmocka_unit_test(claim__has_its_bytes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
