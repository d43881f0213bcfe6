/* tests/ring/tolerance_test.c - failure domains win over weights, and what is called tolerated is. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ring/builder.h"
#include "ring/rooms.h"
#include "ring/tier.h"
#include "ring/tolerance.h"
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

enum { DRIVES_MAX = 64, ROUNDS_MAX = 40 };

/* Drives have ids from 0, and the test keeps its own record of their domains. */
struct cluster {
    struct builder *builder;
    unsigned drives, hosts;
    unsigned domain[DRIVES_MAX][RING_DOMAINS];
    uint64_t size[DRIVES_MAX];
    uint64_t down;
    uint64_t random;
};

static unsigned draw(struct cluster *c, unsigned below)
{
    c->random = tier_mix(c->random);
    return (unsigned)(c->random % below);
}

static bool drive_up(void *ctx, uint16_t id)
{
    return !(((struct cluster *)ctx)->down >> id & 1);
}

static uint64_t drive_size(void *ctx, uint16_t id)
{
    return ((struct cluster *)ctx)->size[id];
}

static void create(struct cluster *c, unsigned replicas, double overload)
{
    struct builder_options options = {.part_power = 7, .replicas = replicas, .overload = overload};

    assert_int_equal(builder_new(&options, &c->builder, NULL), 0);
}

static void add_host(struct cluster *c, unsigned region, unsigned zone, unsigned drives, unsigned weight)
{
    char host[16], name[16];

    snprintf(host, sizeof host, "h%u", c->hosts);
    for (unsigned i = 0; i < drives; i++, c->drives++) {
        struct ring_device device = {.id = (uint16_t)c->drives,
                                     .region = region,
                                     .zone = zone,
                                     .weight = weight,
                                     .host = host,
                                     .name = name};
        const unsigned domain[RING_DOMAINS] = {region, region * 4 + zone, c->hosts, c->drives};

        snprintf(name, sizeof name, "d%u", i);
        assert_int_equal(builder_add(c->builder, &device, NULL, NULL), 0);
        memcpy(c->domain[c->drives], domain, sizeof domain);
        c->size[c->drives] = weight * UINT64_C(1000);
    }
    c->hosts++;
}

/* One round; 'previous' may be NULL. */
static struct ring *rebalance(struct cluster *c, const struct ring *previous, bool *ret_moved)
{
    struct builder_rebalance how = {.seed = draw(c, 1000)};
    struct builder_moves moves;
    struct ring *ring;

    assert_int_equal(builder_rebalance(c->builder, &how, &moves, NULL), 0);
    assert_int_equal(ring_make(c->builder, previous ? 2 : 1, previous, &ring, NULL), 0);
    *ret_moved = moves.moved + moves.placed > 0;
    return ring;
}

static struct ring *converge(struct cluster *c)
{
    for (int round = 0;; round++) {
        bool moved;
        struct ring *ring = rebalance(c, NULL, &moved);

        if (!moved)
            return ring;
        ring_unref(ring);
        assert_in_range(round, 0, ROUNDS_MAX);
    }
}

static uint32_t undispersed(const struct ring *ring)
{
    uint32_t partitions;

    assert_int_equal(ring_undispersed(ring, &partitions), 0);
    return partitions;
}

static bool survives(const struct ring *ring, unsigned losses, uint64_t dead)
{
    for (uint32_t p = 0; p < ring_partitions(ring); p++) {
        struct ring_set set;
        unsigned lost = 0;

        ring_lookup(ring, p, &set);
        for (unsigned i = 0; i < set.count; i++)
            lost +=
                (dead >> set.device[i] & 1) || (set.joining[i] != RING_NONE && (dead >> set.joining[i] & 1));
        if (lost > losses)
            return false;
    }
    return true;
}

/* Tries every choice of up to 'more' domains, numbered 'from' or higher. */
static bool survives_any(const struct cluster *c, const struct ring *ring, unsigned losses, int kind,
                         unsigned more, unsigned from, uint64_t dead)
{
    if (!survives(ring, losses, dead))
        return false;
    for (unsigned domain = from; more > 0 && domain < DRIVES_MAX; domain++) {
        uint64_t members = 0;

        for (unsigned id = 0; id < c->drives; id++)
            members |= (uint64_t)(c->domain[id][kind] == domain) << id;
        if (members && !survives_any(c, ring, losses, kind, more - 1, domain + 1, dead | members))
            return false;
    }
    return true;
}

static void check_claims(struct cluster *c, const struct ring *ring, unsigned losses)
{
    struct ring_tolerance t = ring_tolerance(ring, losses, &(struct ring_drives){.ctx = c, .up = drive_up});

    assert_int_equal(t.unavailable == 0, survives(ring, losses, c->down));
    for (int kind = 0; kind < RING_DOMAINS && t.unavailable == 0; kind++) {
        assert_true(survives_any(c, ring, losses, kind, t.domains[kind], 0, c->down));
        if (!ring_moving(ring))
            assert_false(survives_any(c, ring, losses, kind, t.domains[kind] + 1, 0, c->down));
    }
}

static void add_random_host(struct cluster *c, unsigned regions, unsigned zones)
{
    static const unsigned weights[] = {100, 100, 100, 1, 25, 400, 5000};
    unsigned region = draw(c, regions), zone = draw(c, zones), drives = 1 + draw(c, 4);

    add_host(c, region, zone, drives, weights[draw(c, 7)]);
}

static void run_seed(uint64_t seed)
{
    static const unsigned codes[][2] = {{3, 1}, {5, 2}, {6, 2}, {2, 1}, {4, 2}, {9, 3}};
    struct cluster c = {.random = seed};
    const unsigned *code = codes[draw(&c, 6)];
    unsigned regions = draw(&c, 3) ? 1 : 1 + draw(&c, 3), zones = 1 + draw(&c, 4), hosts = 2 + draw(&c, 5);
    bool moved;

    create(&c, code[0], draw(&c, 2) ? BUILDER_OVERLOAD_AUTO : 0);
    while (c.hosts < hosts || c.drives < code[0])
        add_random_host(&c, regions, zones);
    struct ring *ring = converge(&c);
    check_claims(&c, ring, code[1]);

    assert_int_equal(builder_set_overload(c.builder, BUILDER_OVERLOAD_AUTO, NULL), 0);
    for (int change = 0; change < 4; change++) {
        uint16_t id = (uint16_t)draw(&c, c.drives);

        if (change && draw(&c, 2))
            add_random_host(&c, regions, zones);
        else if (change && builder_device_count(c.builder) > code[0])
            builder_remove(c.builder, id, NULL);
        struct ring *moving = rebalance(&c, ring, &moved);
        c.down = draw(&c, 2) ? UINT64_C(1) << id : 0;
        check_claims(&c, moving, code[1]);
        ring_unref(moving);
        ring_unref(ring);
        ring = converge(&c);
        check_claims(&c, ring, code[1]);
        if (undispersed(ring))
            fail_msg("seed %llu: %u partitions are not dispersed", (unsigned long long)seed,
                     undispersed(ring));
    }
    ring_unref(ring);
    builder_free(c.builder);
}

static void tolerance__every_claim_holds_on_random_topologies(void **state)
{
    const char *seeds = getenv("SEEDS");

    (void)state;
    for (uint64_t seed = 1; seed <= (seeds ? strtoull(seeds, NULL, 10) : 300); seed++)
        run_seed(seed);
}

static void tolerance__two_two_and_three_drives_survive_a_machine(void **state)
{
    static const unsigned codes[][2] = {{3, 1}, {5, 2}, {6, 2}};

    (void)state;
    for (int i = 0; i < 3; i++) {
        struct cluster c = {0};

        create(&c, codes[i][0], 0);
        add_host(&c, 1, 1, 2, 100);
        add_host(&c, 1, 1, 2, 100);
        add_host(&c, 1, 1, 3, 100);
        struct ring *ring = converge(&c);
        assert_int_equal(ring_tolerance(ring, codes[i][1], NULL).domains[RING_HOST], 0);
        assert_compare(undispersed(ring), >, 0);
        ring_unref(ring);

        assert_int_equal(builder_set_overload(c.builder, BUILDER_OVERLOAD_AUTO, NULL), 0);
        ring = converge(&c);
        assert_int_equal(ring_tolerance(ring, codes[i][1], NULL).domains[RING_HOST], 1);
        assert_int_equal(undispersed(ring), 0);
        ring_unref(ring);
        builder_free(c.builder);
    }
}

static void tolerance__two_uneven_zones_do_not_crowd_a_host(void **state)
{
    struct cluster c = {0};

    (void)state;
    create(&c, 6, BUILDER_OVERLOAD_AUTO);
    add_host(&c, 1, 1, 8, 100);
    add_host(&c, 1, 2, 2, 100);
    add_host(&c, 1, 2, 2, 100);
    struct ring *ring = converge(&c);
    assert_int_equal(ring_tolerance(ring, 2, NULL).domains[RING_HOST], 1);
    ring_unref(ring);
    builder_free(c.builder);
}

static struct ring_capacity capacity_of(struct cluster *c)
{
    struct ring *ring = converge(c);
    struct ring_capacity capacity;

    assert_int_equal(
        ring_capacity(ring, &(struct ring_drives){.ctx = c, .size_bytes = drive_size}, &capacity), 0);
    ring_unref(ring);
    return capacity;
}

static void capacity__the_surplus_of_one_machine_is_unusable(void **state)
{
    struct cluster c = {0};

    (void)state;
    create(&c, 3, BUILDER_OVERLOAD_AUTO);
    add_host(&c, 1, 1, 2, 100);
    add_host(&c, 1, 1, 2, 100);
    add_host(&c, 1, 1, 3, 100);
    struct ring_capacity capacity = capacity_of(&c);
    assert_int_equal(capacity.usable_bytes, 600000);
    assert_int_equal(capacity.unusable_bytes, 100000);
    assert_int_equal(capacity.first_full, 0);
    c.size[6] = 0;
    assert_int_equal(capacity_of(&c).unknown, 1);
    builder_free(c.builder);
}

static void capacity__a_small_extra_machine_gets_only_its_share(void **state)
{
    struct cluster c = {0};

    (void)state;
    create(&c, 6, BUILDER_OVERLOAD_AUTO);
    for (int i = 0; i < 3; i++)
        add_host(&c, 1, 1, 4, 100);
    add_host(&c, 1, 1, 1, 50);
    struct ring_capacity capacity = capacity_of(&c);
    assert_compare(capacity.unusable_bytes, <, capacity.total_bytes / 20);
    builder_free(c.builder);
}

/* The witness has a tiny weight, as after the conversion. */
static void rooms__each_has_two_rows_whatever_their_sizes(void **state)
{
    static const unsigned hosts[][ROOMS] = {{2, 2}, {1, 1}, {3, 1}, {2, 7}};

    (void)state;
    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++) {
        struct cluster c = {0};
        uint32_t zone[ROOMS];

        create(&c, 5, BUILDER_OVERLOAD_AUTO);
        for (unsigned room = 0; room < ROOMS; room++)
            for (unsigned host = 0; host < hosts[i][room]; host++)
                add_host(&c, 1, room + 1, 3, 100 * (room + 1));
        struct ring *before = converge(&c);
        assert_false(ring_find_rooms(before, zone));
        assert_true(ring_needs_zone(before, 2, 1, 1) || ring_needs_zone(before, 2, 1, 2));
        add_host(&c, 1, RING_WITNESS_ZONE, 1, 1);
        struct ring *ring = converge(&c);
        assert_true(ring_find_rooms(ring, zone) && zone[0] == 1 && zone[1] == 2);
        assert_false(ring_needs_zone(ring, 2, 1, 1) || ring_needs_zone(ring, 2, 1, 2));
        assert_true(ring_needs_zone(ring, 0, 1, RING_WITNESS_ZONE));
        ring_unref(before);
        ring_unref(ring);
        builder_free(c.builder);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tolerance__two_two_and_three_drives_survive_a_machine),
        cmocka_unit_test(tolerance__two_uneven_zones_do_not_crowd_a_host),
        cmocka_unit_test(tolerance__every_claim_holds_on_random_topologies),
        cmocka_unit_test(rooms__each_has_two_rows_whatever_their_sizes),
        cmocka_unit_test(capacity__the_surplus_of_one_machine_is_unusable),
        cmocka_unit_test(capacity__a_small_extra_machine_gets_only_its_share),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
