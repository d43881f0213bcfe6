/* Goal: a ring ends up on its class, and no round on the way costs a failure domain.
 * Method: a layout has a letter for each drive, which names its host; capitals are of the class. */
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#include <ctype.h>
#include <stdio.h>

#include "ring/class.h"
#include "ring/tier.h"
#include "ring/tolerance.h"

enum { DRIVES_MAX = 64, ROUNDS_MAX = 24, LAYOUTS = 300 };

struct outcome {
    struct class_fit fit;
    char used[DRIVES_MAX + 1]; /* The layout, with '.' for each drive that holds nothing. */
    uint32_t hosts_before, hosts_least;
};

static uint32_t hosts_tolerated(const struct builder *builder, unsigned losses)
{
    struct ring *ring;

    assert_int_equal(ring_make(builder, 1, NULL, &ring, NULL), 0);
    uint32_t hosts = ring_tolerance(ring, losses, NULL).domains[RING_HOST];
    ring_unref(ring);
    return hosts;
}

/* A digit is a drive without a class. Those of other classes are ten times as large. */
static struct builder *build(const char *layout, unsigned replicas, uint8_t *ret_match)
{
    struct builder_options options = {
        .part_power = 7, .replicas = replicas, .overload = BUILDER_OVERLOAD_AUTO};
    struct builder *builder;

    assert_int_equal(builder_new(&options, &builder, NULL), 0);
    for (uint16_t id = 0; layout[id]; id++) {
        char host[] = {(char)tolower(layout[id]), '\0'};
        struct ring_device drive = {
            .id = id, .port = id, .weight = islower(layout[id]) ? 100 : 10, .host = host, .name = "d"};

        if (!isdigit(layout[id]))
            ret_match[id] = isupper(layout[id]) ? CLASS_SAME : CLASS_OTHER;
        assert_int_equal(builder_add(builder, &drive, NULL, NULL), 0);
    }
    assert_int_equal(builder_rebalance(builder, &(struct builder_rebalance){0}, NULL, NULL), 0);
    return builder;
}

static struct outcome adopt(const char *layout, unsigned replicas, unsigned losses, bool index)
{
    uint8_t match[DRIVES_MAX] = {0};
    struct builder *builder = build(layout, replicas, match);
    struct builder_moves moves = {.moved = 1};
    struct outcome o = {.hosts_before = hosts_tolerated(builder, losses), .hosts_least = UINT32_MAX};

    assert_int_equal(class_confine(builder, &(struct class_rule){match, DRIVES_MAX, losses, index}, &o.fit),
                     0);
    for (uint64_t round = 0; moves.moved; round++) {
        assert_compare(round, <, ROUNDS_MAX);
        assert_int_equal(builder_rebalance(builder, &(struct builder_rebalance){.seed = round}, &moves, NULL),
                         0);
        uint32_t hosts = hosts_tolerated(builder, losses);
        o.hosts_least = hosts < o.hosts_least ? hosts : o.hosts_least;
    }
    memset(o.used, '.', strlen(layout));
    for (uint32_t partition = 0; partition < 1u << builder_options(builder)->part_power; partition++) {
        uint16_t set[RING_SET_MAX];

        builder_set(builder, partition, set);
        for (unsigned i = 0; i < replicas; i++) {
            if (builder_device(builder, set[i])->weight == 0)
                fail_msg("%s, %u replicas: drive %u is not drained", layout, replicas, set[i]);
            o.used[set[i]] = layout[set[i]];
        }
    }
    builder_free(builder);
    return o;
}

static void expect(struct outcome o, const char *used, unsigned borrowed, uint32_t hosts)
{
    assert_string_equal(o.used, used);
    assert_int_equal(o.fit.borrowed, borrowed);
    assert_int_equal(o.hosts_least, hosts);
}

static void index__goes_to_a_class_that_covers_the_hosts(void **state)
{
    (void)state;
    expect(adopt("AaaBbbCcc", 3, 1, true), "A..B..C..", 0, 1);
    expect(adopt("AAaaBBbbCcc", 5, 2, true), "AA..BB..C..", 0, 1);
    expect(adopt("AaBbCcdd", 3, 1, true), "A.B.C...", 0, 1);
    expect(adopt("AAAaaa", 3, 1, true), "AAA...", 0, 0);
}

static void index__borrows_for_a_minority(void **state)
{
    (void)state;
    expect(adopt("AAaBBbcc", 3, 1, true), "AA.BB.cc", 1, 1);
    expect(adopt("AaaBbbCcc", 5, 2, true), "AaaBbbC..", 2, 1);
    expect(adopt("AAaBBbCCcde", 5, 2, true), "AA.BB.CC.de", 2, 2);
}

static void index__stays_on_all_drives_otherwise(void **state)
{
    (void)state;
    expect(adopt("AAAabbcc", 3, 1, true), "AAAabbcc", 2, 1);
    assert_false(adopt("AAaBBbCCcDDdeeff", 7, 3, true).fit.confined);
}

static void policy__needs_only_to_survive_one_host(void **state)
{
    (void)state;
    expect(adopt("AABBCCdef", 6, 2, false), "AABBCC...", 0, 1);
    expect(adopt("AAAaBBBbCc", 6, 2, false), "AAA.BBB.Cc", 1, 1);
    expect(adopt("AAAabc", 3, 2, false), "AAA.bc", 2, 2);
    expect(adopt("AAAabc", 3, 1, false), "AAA.bc", 2, 1);
    expect(adopt("AAAabb", 3, 1, false), "AAA.bb", 1, 0);
}

static void one_class_or_none__changes_nothing(void **state)
{
    (void)state;
    assert_false(adopt("AABBCC", 3, 1, true).fit.confined);
    assert_false(adopt("aabbcc", 3, 2, false).fit.confined);
    assert_false(adopt("ABC123", 3, 1, true).fit.confined);
    assert_false(adopt("abc123", 3, 1, true).fit.confined);
    expect(adopt("AaBbCc1", 3, 1, true), "A.B.C.1", 0, 1);
}

static void random_layouts__lose_no_tolerance(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < LAYOUTS; seed++) {
        char layout[DRIVES_MAX] = "";
        uint64_t random = tier_mix(seed), hosts = 1 + random % 7, drives = 7 + (random >> 8) % 20;
        unsigned replicas = seed % 2 ? 3 : 5;

        for (uint64_t i = 0; i < drives; i++) {
            random = tier_mix(random);
            layout[i] = (char)((random >> 32 & 1 ? 'A' : 'a') + random % hosts);
        }
        struct outcome index = adopt(layout, replicas, replicas / 2, true),
                       policy = adopt(layout, 6, 2, false);
        if (index.hosts_least < index.hosts_before)
            fail_msg("%s, %u replicas: %u hosts, not %u", layout, replicas, index.hosts_least,
                     index.hosts_before);
        if (policy.hosts_before && !policy.hosts_least)
            fail_msg("%s: the policy tolerates no host", layout);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(index__goes_to_a_class_that_covers_the_hosts),
        cmocka_unit_test(index__borrows_for_a_minority),
        cmocka_unit_test(index__stays_on_all_drives_otherwise),
        cmocka_unit_test(policy__needs_only_to_survive_one_host),
        cmocka_unit_test(one_class_or_none__changes_nothing),
        cmocka_unit_test(random_layouts__lose_no_tolerance),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
