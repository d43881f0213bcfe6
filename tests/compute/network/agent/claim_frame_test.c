/* The tags of a claim stop exactly the older copies of the same router. */
#include "tests/lib/test.h"

#include <endian.h>

#include "compute/network/agent/claim_frame.h"

static struct claim_key key_of(const char *secret, const char *record, uint64_t created)
{
    struct claim_key key;

    assert_int_equal(claim_key_derive(slice_str(secret), record, created, &key), 0);
    return key;
}

/* Whether the claim has any tag that the copy obeys, at any place: whoever has seen it can rearrange it. */
static bool stops(const struct claim_key *sender, uint64_t claimed, const struct claim_key *copy,
                  uint64_t held)
{
    static const uint8_t mac[6] = {2};
    struct claim_tag tags[CLAIM_OBEYED_MAX];
    uint8_t frame[CLAIM_FRAME_BYTES];
    int count = claim_tags_obeyed(copy, held, tags);

    assert_true(count > 0);
    assert_int_equal(claim_frame_write(mac, sender, claimed, frame), sizeof frame);
    for (int i = 0; i < count; i++) {
        uint64_t value = htobe64(tags[i].value);

        if (!memmem(frame, sizeof frame, &value, sizeof value))
            continue;
        assert_memory_equal(frame + tags[i].at, &value, sizeof value);
        return true;
    }
    return false;
}

static void claim__stops_exactly_the_older_copies(void **state)
{
    const struct claim_key key = key_of("secret", "router/r", 1);

    (void)state;
    for (uint64_t claimed = 1; claimed < 70; claimed++)
        for (uint64_t held = 1; held < 70; held++)
            assert_int_equal(stops(&key, claimed, &key, held), claimed > held);
    for (int bit = 1; bit < CLAIM_DIGITS * CLAIM_DIGIT_BITS; bit++) {
        uint64_t round = UINT64_C(1) << bit;

        assert_true(stops(&key, round, &key, 1) && stops(&key, round, &key, round - 1));
        assert_false(stops(&key, round, &key, round) || stops(&key, round - 1, &key, round));
    }
}

static void claim__stops_no_other_router(void **state)
{
    const struct claim_key key = key_of("secret", "router/r", 1);
    const struct claim_key others[] = {key_of("guess", "router/r", 1), key_of("secret", "router/s", 1),
                                       key_of("secret", "router/r", 2)};

    (void)state;
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        assert_false(stops(&others[i], 9, &key, 5));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(claim__stops_exactly_the_older_copies),
        cmocka_unit_test(claim__stops_no_other_router),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
