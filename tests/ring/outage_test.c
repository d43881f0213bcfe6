/* tests/ring/outage_test.c - when the replicas of drives that stay down may be rebuilt. */
#include <stdio.h>
#include <string.h>

#include "ring/outage.h"
#include "tests/lib/test.h"

enum { DRIVES_MAX = 32, SIZE = 1000000 };

struct example {
    unsigned replicas, losses;
    const char *hosts; /* A letter for each drive; a capital: it is down. */
    unsigned zones, percent_full, max_percent;
    const char *refusal; /* NULL: it is allowed. */
};

static void judge(const struct example *e, bool empty)
{
    struct builder_options options = {
        .part_power = 8, .replicas = e->replicas, .overload = BUILDER_OVERLOAD_AUTO};
    struct outage_drive drives[DRIVES_MAX] = {0};
    struct builder *builder;
    struct ring *ring;
    struct error err = {0};

    assert_int_equal(builder_new(&options, &builder, NULL), 0);
    for (uint16_t id = 0; e->hosts[id]; id++) {
        char host[] = {(char)(e->hosts[id] | 0x20), 0}, name[8];
        struct ring_device device = {.id = id,
                                     .zone = (unsigned)(host[0] - 'a') % e->zones,
                                     .weight = 100,
                                     .host = host,
                                     .name = name};
        uint64_t stored = (uint64_t)e->percent_full * (SIZE / 100);

        snprintf(name, sizeof name, "%u", id);
        assert_int_equal(builder_add(builder, &device, NULL, NULL), 0);
        drives[id] = (struct outage_drive){host[0] == e->hosts[id], host[0] != e->hosts[id], SIZE,
                                           SIZE - stored, stored};
    }
    assert_int_equal(builder_rebalance(builder, &(struct builder_rebalance){.seed = 1}, NULL, NULL), 0);
    assert_int_equal(ring_make(builder, 1, NULL, &ring, NULL), 0);

    int rc =
        outage_check(&(struct outage){ring, e->losses, e->max_percent, drives, {0}, empty}, builder, &err);
    if (e->refusal ? rc != -E_CONFLICT || !strstr(err.text, e->refusal) : rc != 0)
        fail_msg("%u replicas on %s: %s", e->replicas, e->hosts, rc ? err.text : "allowed");
    ring_unref(ring);
    builder_free(builder);
}

static void outage__is_rebuilt_only_where_domains_and_space_allow(void **state)
{
    static const struct example examples[] = {
        {3, 1, "aabbccDD", 1, 50, 40, NULL},
        {6, 2, "aabbccDD", 1, 50, 40, NULL},
        {3, 1, "aabbCC", 1, 10, 40, "too few hosts"},
        {3, 1, "aabbcC", 1, 40, 40, NULL},
        {3, 1, "aaaA", 1, 10, 40, NULL},
        {6, 2, "aabbcC", 1, 10, 40, "fewer than 6 drives"},
        {6, 2, "aAbbccc", 1, 10, 40, "too few hosts"},
        {6, 2, "aabbccC", 1, 10, 40, NULL},
        {6, 2, "aabbccddeeFF", 1, 10, 40, NULL},
        {3, 1, "Abcdef", 3, 10, 40, NULL},
        {3, 1, "AbcDef", 3, 10, 40, "too few zones"},
        {3, 1, "aabbcC", 1, 50, 40, "drive 4 would be more than 90% full"},
        {3, 1, "aabbccDD", 1, 70, 40, "full"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof examples / sizeof examples[0]; i++)
        judge(&examples[i], false);
}

static void outage__a_large_one_is_left_to_the_operator(void **state)
{
    static const struct example examples[] = {
        {5, 2, "abcdeFG", 1, 10, 40, NULL},
        {5, 2, "abcdeFG", 1, 10, 25, "2 of 7 drives are down"},
        {3, 1, "abcDDDD", 1, 10, 0, NULL},
        {3, 1, "AAbbCCddeeff", 1, 10, 100, "too few replicas left"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof examples / sizeof examples[0]; i++)
        judge(&examples[i], false);
}

static void outage__the_ring_of_a_removed_policy_needs_no_source(void **state)
{
    (void)state;
    judge(&(struct example){1, 0, "aabbcC", 1, 10, 40, "too few replicas left"}, false);
    judge(&(struct example){1, 0, "aabbcC", 1, 10, 40, NULL}, true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(outage__is_rebuilt_only_where_domains_and_space_allow),
        cmocka_unit_test(outage__the_ring_of_a_removed_policy_needs_no_source),
        cmocka_unit_test(outage__a_large_one_is_left_to_the_operator),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
