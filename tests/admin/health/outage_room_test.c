/* The estimate behind the health check outage_capacity. */
#include "admin/health/outage_room.h"
#include "ring/builder.h"
#include "tests/lib/test.h"

enum { DRIVES_A_HOST = 4, DRIVE_BYTES = 1000 * 1000 * 1000 };

struct site {
    struct policy policy;
    struct ring *ring;
    uint64_t used_bytes; /* Of each drive. */
};

static const struct policy *find_policy(void *site, uint16_t index)
{
    return index == 0 ? &((struct site *)site)->policy : NULL;
}

static const struct ring *find_ring(void *site, uint16_t index)
{
    return index == 0 ? ((struct site *)site)->ring : NULL;
}

static bool find_room(void *site, uint16_t device, uint64_t *ret_room, uint64_t *ret_total)
{
    (void)device;
    *ret_total = DRIVE_BYTES;
    *ret_room = DRIVE_BYTES - ((struct site *)site)->used_bytes;
    return true;
}

static struct ring *make_ring(uint32_t hosts, uint32_t replicas)
{
    struct builder_options options = {
        .part_power = 8, .replicas = replicas, .hash_seed = 7, .overload = BUILDER_OVERLOAD_AUTO};
    struct builder *builder;
    struct ring *ring;

    assert_int_equal(builder_new(&options, &builder, NULL), 0);
    for (uint32_t id = 0; id < hosts * DRIVES_A_HOST; id++) {
        char host[] = {(char)('a' + id % hosts), 0}, name[] = {(char)('a' + id), 0};
        struct ring_device drive = {
            .id = (uint16_t)id, .port = 1, .node = 1 + id % hosts, .weight = 100, .host = host, .name = name};

        assert_int_equal(builder_add(builder, &drive, NULL, NULL), 0);
    }
    assert_int_equal(builder_rebalance(builder, &(struct builder_rebalance){.now = 1, .seed = 1}, NULL, NULL),
                     0);
    assert_int_equal(ring_make(builder, 1, NULL, &ring, NULL), 0);
    builder_free(builder);
    return ring;
}

static uint32_t estimate(const char *policy, uint32_t hosts, uint64_t volume_percent, uint64_t object_percent)
{
    struct site site = {.used_bytes = (volume_percent + object_percent) * DRIVE_BYTES / 100};
    struct blob_directory directory = {
        .ctx = &site, .policy = find_policy, .ring = find_ring, .device_room = find_room};
    struct outage_data data[POLICIES_MAX] = {0};

    assert_int_equal(policy_parse(policy, 0, &site.policy, NULL), 0);
    site.ring = make_ring(hosts, policy_fragments(&site.policy));
    data[0].writable_bytes = volume_percent * DRIVE_BYTES / 100 * hosts * DRIVES_A_HOST * site.policy.k /
                             policy_fragments(&site.policy);
    uint32_t percent = outage_room_estimate(&directory, data).fill_percent;
    ring_unref(site.ring);
    return percent;
}

static void outage_room__follows_the_sizing_rules(void **state)
{
    (void)state;
    assert_in_range(estimate("ec-4-2", 3, 40, 0), 79, 81);
    assert_in_range(estimate("ec-4-2", 3, 75, 0), 149, 151);
    assert_in_range(estimate("ec-4-2", 3, 10, 60), 79, 81);
    assert_in_range(estimate("ec-4-2", 5, 64, 0), 79, 87);
    assert_in_range(estimate("ec-8-3", 4, 50, 0), 72, 90);
    assert_int_equal(estimate("ec-4-2", 2, 75, 0), 0);
    assert_in_range(estimate("replicated-3", 3, 80, 0), 84, OUTAGE_FILL_PERCENT_MAX);
    assert_true(estimate("replicated-3", 3, 82, 0) > OUTAGE_FILL_PERCENT_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(outage_room__follows_the_sizing_rules)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
