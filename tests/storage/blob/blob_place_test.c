/* tests/storage/blob/blob_place_test.c - what is acknowledged survives the losses that the ring tolerates.
 *
 * Layouts are judged here by trying every loss, not by the code that the writer uses. */
#include "tests/storage/blob/blob_world.h"

#include "ring/builder.h"
#include "storage/blob/blob_delete.h"
#include "storage/blob/blob_layout.h"
#include "storage/repair/mend.h"
#include "tests/lib/compare.h"

enum { HOSTS_MAX = 8, DRIVES_MAX = 32, BLOBS = 24, PART_POWER = 5 };

struct shape {
    const char *policy;
    uint8_t drives[HOSTS_MAX]; /* Of each host. */
    uint32_t zones;            /* Hosts are in so many, in turn. */
};

static struct ring *ring_of(const struct shape *shape, uint8_t replicas)
{
    struct builder_options options = {
        .part_power = PART_POWER, .replicas = replicas, .hash_seed = 7, .overload = BUILDER_OVERLOAD_AUTO};
    struct builder *builder;
    struct ring *ring;
    uint16_t id = 0;

    assert_int_equal(builder_new(&options, &builder, NULL), 0);
    for (uint32_t host = 0; host < HOSTS_MAX; host++) {
        for (uint32_t i = 0; i < shape->drives[host]; i++, id++) {
            char host_name[] = {(char)('a' + host), 0}, name[] = {(char)('a' + i), 0};
            struct ring_device drive = {.id = id,
                                        .port = 1,
                                        .region = 1,
                                        .zone = 1 + host % shape->zones,
                                        .node = 1,
                                        .weight = 100,
                                        .host = host_name,
                                        .name = name};

            assert_int_equal(builder_add(builder, &drive, NULL, NULL), 0);
        }
    }
    assert_int_equal(builder_rebalance(builder, &(struct builder_rebalance){.now = 1, .seed = 1}, NULL, NULL),
                     0);
    assert_int_equal(ring_make(builder, 9, NULL, &ring, NULL), 0);
    builder_free(builder);
    return ring;
}

/* A bit for each drive in the same domain as this one. */
static uint32_t domain_of(const struct ring *ring, uint32_t id, enum ring_domain kind)
{
    uint32_t drives = 0;

    for (uint32_t other = 0; other < ring_device_end(ring); other++)
        drives |= (uint32_t)ring_same_domain(ring_device(ring, (uint16_t)id),
                                             ring_device(ring, (uint16_t)other), kind)
                  << other;
    return drives;
}

/* --- Plans, for many shapes. --- */

static bool is_not_out(void *ctx, uint16_t id)
{
    return !(*(const uint32_t *)ctx >> id & 1);
}

static void assert_survives(const struct blob_places *places, uint32_t lost)
{
    uint32_t left = 0;

    for (uint32_t i = 0; i < places->count; i++)
        if (places->alive >> i & 1 && !(lost >> places->device[i] & 1))
            left |= UINT32_C(1) << places->fragment[i];
    if (__builtin_popcount(left) < places->policy->k)
        fail_msg("%s: the loss of drives %#x leaves fragments %#x", places->policy->name, lost, left);
}

/* Any one domain that the ring tolerates, and any two if it still does. */
static void assert_tolerant(const struct blob_places *places, struct ring_tolerance whole,
                            struct ring_tolerance now)
{
    const struct ring *ring = places->ring;

    for (enum ring_domain kind = RING_ZONE; kind < RING_DOMAINS; kind++) {
        for (uint32_t a = 0; whole.domains[kind] > 0 && a < ring_device_end(ring); a++) {
            uint32_t first = domain_of(ring, a, kind);

            assert_survives(places, first);
            for (uint32_t b = 0; now.domains[kind] > 1 && b < a; b++)
                assert_survives(places, first | domain_of(ring, b, kind));
        }
    }
}

/* Returns the most slots that a blob took. */
static uint32_t check_plans(struct env *env, const struct ring *ring, const struct policy *policy,
                            uint32_t out)
{
    static struct blob_client client;
    struct ring_tolerance whole = ring_tolerance(ring, policy_losses(policy), NULL);
    struct ring_tolerance now =
        ring_tolerance(ring, policy_losses(policy), &(struct ring_drives){.ctx = &out, .up = is_not_out});
    uint32_t most = 0;

    client.env = env;
    client.directory = (struct blob_directory){.ctx = &out, .device_up = is_not_out};
    for (uint32_t blob = 0; blob < BLOBS; blob++) {
        struct blob_places places;
        uint8_t id[BLOB_ID_BYTES] = {(uint8_t)blob};

        blob_places_init(&places, &client, ring, policy, id);
        blob_place(&places, BLOB_TAKES);
        if (!blob_places_complete(&places))
            fail_msg("%s: no layout without drives %#x", policy->name, out);
        for (uint32_t i = 0; i < places.count; i++)
            assert_true(!(places.alive >> i & 1) || is_not_out(&out, places.device[i]));
        assert_tolerant(&places, whole, now);
        most = places.count > most ? places.count : most;
    }
    client.directory.ctx = NULL;
    return most;
}

static void plans_task(void *arg)
{
    static const struct {
        struct shape shape;
        enum ring_domain away;
        uint32_t slots; /* While one such domain is away. */
    } cases[] = {
        {{"ec-4-2", {3, 3, 3}, 1}, RING_HOST, 8},
        {{"ec-4-2", {2, 2, 2}, 1}, RING_HOST, 8},
        {{"ec-4-2", {2, 3, 8}, 1}, RING_HOST, 8},
        {{"ec-4-2", {2, 2, 2, 2}, 1}, RING_HOST, 6},
        {{"ec-4-2", {1, 1, 2, 2}, 1}, RING_HOST, 6},
        {{"ec-4-2", {2, 2, 2, 2, 2}, 1}, RING_HOST, 6},
        {{"ec-4-2", {1, 1, 1, 1, 1, 1}, 1}, RING_HOST, 6},
        {{"ec-4-2", {2, 2, 2, 2, 2, 2}, 3}, RING_ZONE, 8},
        {{"ec-2-1", {1, 1, 1}, 1}, RING_HOST, 4},
        {{"ec-2-1", {2, 2, 2}, 1}, RING_HOST, 4},
        {{"ec-6-3", {3, 3, 3}, 1}, RING_HOST, 12},
        {{"ec-8-3", {3, 3, 3, 3}, 1}, RING_HOST, 13},
        {{"ec-20-10", {10, 10, 10}, 1}, RING_HOST, 40},
        {{"replicated-2", {2, 2, 2}, 1}, RING_HOST, 2},
        {{"replicated-3", {1, 1, 1}, 1}, RING_HOST, 3},
        {{"replicated-3", {1, 2, 5}, 1}, RING_HOST, 3},
        {{"replicated-5", {2, 2, 2, 2, 2}, 1}, RING_HOST, 5},
    };
    struct world *w = arg;

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct policy policy;
        uint32_t most = 0;

        assert_int_equal(policy_parse(cases[i].shape.policy, 0, &policy, NULL), 0);
        struct ring *ring = ring_of(&cases[i].shape, policy_fragments(&policy));
        assert_compare(ring_tolerance(ring, policy_losses(&policy), NULL).domains[cases[i].away], >, 0);
        assert_int_equal(check_plans(&w->t->env, ring, &policy, 0), policy_fragments(&policy));
        for (uint32_t id = 0; id < ring_device_end(ring); id++) {
            uint32_t domain = domain_of(ring, id, cases[i].away);

            if ((uint32_t)__builtin_ctz(domain) != id)
                continue;
            uint32_t slots = check_plans(&w->t->env, ring, &policy, domain);
            most = slots > most ? slots : most;
            check_plans(&w->t->env, ring, &policy, UINT32_C(1) << id);
        }
        if (most != cases[i].slots)
            fail_msg("case %zu takes %u slots", i, most);
        ring_unref(ring);
    }
}

/* --- On drives. --- */

static const struct shape three_hosts = {.drives = {3, 3, 2}, .zones = 1};

WAITS static void setup_hosts(struct world *w)
{
    setup(w);
    ring_unref(w->ring);
    w->ring = ring_of(&three_hosts, policy_fragments(&w->policy));
}

/* 'known': the client is told. */
static void set_out(struct world *w, uint32_t drives, bool known)
{
    for (uint32_t id = 0; id < w->devices; id++) {
        w->device[id]->state = drives >> id & 1 ? DEVICE_FAILED : DEVICE_IN_SERVICE;
        w->down[id] = known && drives >> id & 1;
    }
}

WAITS static Rs__Extent *put_one(struct world *w, uint64_t size)
{
    Rs__Extent **extents = NULL;
    size_t count = 0;

    assert_int_equal(put(w, size, 0, &extents, &count), 0);
    if (count != 1)
        abort();
    return extents[0];
}

/* Also as a virtual disk reads it, without the extent's devices. Then deletes it. */
WAITS static void assert_survives_each_host(struct world *w, Rs__Extent *extent)
{
    Rs__Extent bare = *extent, *both[] = {extent, &bare};

    bare.n_devices = 0;
    for (uint32_t id = 0; id < w->devices; id += 3) {
        for (int i = 0; i < 4; i++) {
            set_out(w, domain_of(w->ring, id, RING_HOST), i / 2);
            assert_int_equal(get(w, &both[i % 2], 1, 0, extent->size), 0);
        }
    }
    set_out(w, 0, true);
}

WAITS static void assert_deleted_everywhere(struct world *w, const Rs__Extent *extent)
{
    assert_int_equal(blob_delete(w->client, extent, soon(w), NULL), 0);
    for (uint32_t id = 0; id < w->devices; id++) {
        struct blob_stat stat;

        assert_int_equal(blob_store_stat(w->device[id]->blobs, extent->blob.data, &stat), 0);
        for (uint32_t f = 0; f < POLICY_FRAGMENTS_MAX; f++)
            assert_int_equal(stat.chunks[f], 0);
    }
}

/* A long blob that finds out by itself has lost the fragments' bytes by then, and reads them back. */
static void host_away_task(void *arg)
{
    static const uint64_t sizes[] = {70000, (2 << 20) + 5};
    struct world *w = arg;

    setup_hosts(w);
    for (uint32_t id = 0; id < w->devices; id += 3) {
        for (int i = 0; i < 4; i++) {
            set_out(w, domain_of(w->ring, id, RING_HOST), i / 2);
            Rs__Extent *extent = put_one(w, sizes[i % 2]);
            assert_survives_each_host(w, extent);
            assert_deleted_everywhere(w, extent);
        }
    }
    teardown(w);
}

/* A host that stands in for a slow one has two of three copies. */
static void stand_in_away_task(void *arg)
{
    struct world *w = arg;

    setup_hosts(w);
    for (uint32_t i = 0; i < 3 * 3 * 2; i++) {
        set_slow(w, domain_of(w->ring, i % 3 * 3, RING_HOST));
        set_out(w, domain_of(w->ring, i / 3 % 3 * 3, RING_HOST), false);
        Rs__Extent *extent = put_one(w, (1 << 20) + 5);
        assert_survives_each_host(w, extent);
        assert_deleted_everywhere(w, extent);
    }
    teardown(w);
}

static void one_host_left_task(void *arg)
{
    struct world *w = arg;
    Rs__Extent **extents;
    size_t count;

    setup_hosts(w);
    for (int known = 0; known < 2; known++) {
        set_out(w, ~domain_of(w->ring, 0, RING_HOST), known);
        assert_int_equal(put(w, 70000, 0, &extents, &count), -E_UNAVAILABLE);
        assert_int_equal(put(w, (1 << 20) + 5, 0, &extents, &count), -E_UNAVAILABLE);
    }
    set_out(w, 0, true);
    teardown(w);
}

/* Drive 0 holds every partition, the last one has this weight, and the others have none. */
static void set_spare_weight(struct world *w, double weight)
{
    static const uint16_t table[2] = {0};
    struct ring_device drives[DEVICES];
    struct ring_spec spec = {.epoch = ring_epoch(w->ring) + 1,
                             .part_power = 1,
                             .replicas = 1,
                             .full = 2,
                             .devices = drives,
                             .device_count = w->devices,
                             .device = table};
    struct ring *before = w->ring;

    for (uint32_t id = 0; id < w->devices; id++) {
        drives[id] = *ring_device(w->ring, (uint16_t)id);
        drives[id].weight = id == 0;
    }
    drives[w->devices - 1].weight = weight;
    assert_int_equal(ring_new(&spec, &w->ring, NULL), 0);
    ring_unref(before);
}

static void weightless_task(void *arg)
{
    struct world *w = arg;

    w->devices = DEVICES; /* More than repair asks at once. */
    setup(w);
    set_spare_weight(w, 1);
    w->down[0] = true;
    Rs__Extent *extent = put_one(w, 70000);
    w->down[0] = false;
    set_spare_weight(w, 0);
    extent->n_devices = 0; /* As a virtual disk reads it. */
    assert_int_equal(get(w, &extent, 1, 0, extent->size), 0);

    struct mend_options options = {
        .rpc = w->rpc, .blobs = w->client, .service = w->service, .directory = w->directory, .manual = true};
    const Rs__Extent *probed = extent;
    enum mend_fate fate;
    struct mend *mend;
    assert_int_equal(mend_new(&options, &mend), 0);
    for (uint32_t id = 0; id < w->devices; id++)
        assert_int_equal(mend_add(mend, w->device[id]), 0);
    assert_int_equal(mend_probe(mend, &probed, 1, &fate), 0);
    assert_int_equal(fate, MEND_FATE_READABLE);
    mend_free(mend);
    teardown(w);
}

static void full_drive_task(void *arg)
{
    struct world *w = arg;

    setup_hosts(w);
    for (uint32_t i = 0; i < 2 * w->devices; i++) {
        w->device[i / 2]->full = true;
        Rs__Extent *extent = put_one(w, i % 2 ? 70000 : (1 << 20) + 5);
        w->device[i / 2]->full = false;
        w->t->ahead += 2 * NS_PER_MS * BLOB_FULL_MS;
        assert_survives_each_host(w, extent);
    }
    teardown(w);
}

/* One host is away, known or not, and another is full. Only its reserve can keep the promise. */
static void full_and_away_task(void *arg)
{
    struct world *w = arg;
    Rs__Extent **extents;
    size_t count;

    setup_hosts(w);
    w->urgent = true;
    for (int i = 0; i < 8; i++) {
        uint32_t full = i % 2 ? UINT32_MAX : domain_of(w->ring, 3, RING_HOST);
        uint64_t size = i / 4 ? 70000 : (1 << 20) + 5;

        for (uint32_t id = 0; id < w->devices; id++)
            w->device[id]->full = w->full[id] = full >> id & 1;
        set_out(w, domain_of(w->ring, 0, RING_HOST), i / 2 % 2);
        w->use_reserve = false;
        assert_int_equal(put(w, size, 0, &extents, &count), -ENOSPC);
        w->use_reserve = true;
        assert_survives_each_host(w, put_one(w, size));
    }
    teardown(w);
}

static bool uses_drive(const struct blob_places *places, uint16_t drive)
{
    for (uint32_t i = 0; i < places->count; i++)
        if (places->alive >> i & 1 && places->device[i] == drive)
            return true;
    return false;
}

/* A fragment that avoided its full drive would be stored twice until the outage ends. */
static void no_detour_task(void *arg)
{
    static const struct blob_layout_rules cleaner = {
        .urgent = true, .use_reserve = true, .may_degrade = true};
    struct world *w = arg;

    setup_hosts(w);
    set_out(w, domain_of(w->ring, 0, RING_HOST), true);
    for (uint32_t blob = 0; blob < BLOBS; blob++) {
        uint8_t id[BLOB_ID_BYTES] = {(uint8_t)blob};
        struct blob_places places;
        struct ring_set home;
        uint32_t deferred;
        uint16_t full_drive = 0;

        blob_places_init(&places, w->client, w->ring, &w->policy, id);
        ring_lookup(w->ring, places.partition, &home);
        for (uint32_t i = 0; i < home.count; i++)
            if (!w->down[home.device[i]])
                full_drive = home.device[i];
        w->full[full_drive] = true;
        assert_int_equal(blob_layout_choose(&places, &cleaner, &deferred), 0);
        assert_true(uses_drive(&places, full_drive));
        w->full[full_drive] = false;
    }
    teardown(w);
}

/* --- Stand-ins. --- */

/* Three hosts of three drives, whose first drives hold every partition. With 'regions', each host is one. */
static struct ring *fixed_ring(bool regions)
{
    static const char *const names[] = {"a", "b", "c"};
    static const uint16_t table[] = {0, 1, 2, 0, 1, 2};
    struct ring_device drives[9];
    struct ring_spec spec = {.epoch = 1,
                             .part_power = 1,
                             .replicas = 3,
                             .full = 2,
                             .devices = drives,
                             .device_count = 9,
                             .device = table};
    struct ring *ring;

    for (uint16_t id = 0; id < 9; id++)
        drives[id] = (struct ring_device){.id = id,
                                          .port = 1,
                                          .region = regions ? 1 + id % 3 : 1,
                                          .zone = 1,
                                          .node = 1 + id % 3,
                                          .weight = 1,
                                          .host = names[id % 3],
                                          .name = names[id / 3]};
    assert_int_equal(ring_new(&spec, &ring, NULL), 0);
    return ring;
}

#define SMALL_DRIVE (UINT64_C(512) << 20)
#define LARGE_DRIVE UINT64_C(8000000000000)

static uint64_t drive_size, percent_free[DRIVES_MAX];

static bool tell_room(void *ctx, uint16_t id, uint64_t *ret_room, uint64_t *ret_total)
{
    (void)ctx;
    *ret_total = drive_size;
    *ret_room = *ret_total / 100 * percent_free[id];
    return true;
}

static void lay_out(struct blob_places *places)
{
    uint32_t deferred;

    assert_int_equal(blob_layout_choose(places, &(struct blob_layout_rules){0}, &deferred), 0);
}

/* The drive of the fragment that belongs on drive 0. The spare is drive 3. */
static uint16_t first_drive(struct blob_places *places, uint64_t own_percent, uint64_t spare_percent)
{
    percent_free[0] = own_percent;
    percent_free[3] = spare_percent;
    lay_out(places);
    return places->device[0];
}

static void slow_down(struct world *w, struct paces *paces, uint16_t slow, uint16_t drives)
{
    for (int round = 0; round < 4 * PACE_SAMPLES_MIN; round++) {
        w->t->ahead += PACE_JUDGE_MS * NS_PER_MS;
        for (uint16_t drive = 0; drive < drives; drive++)
            pace_took(paces, drive, PACE_BLOB_WRITE, (drive == slow ? 500 : 1) * NS_PER_MS,
                      env_now(&w->t->env));
    }
}

/* Two hosts promise nothing, but the roomy drives of one must not get all copies. */
static void cramped_host_task(void *arg)
{
    static struct blob_client client;
    static uint32_t out;
    struct ring *ring = ring_of(&(struct shape){"replicated-3", {4, 4}, 1}, 3);
    struct policy policy;

    assert_int_equal(policy_parse("replicated-3", 0, &policy, NULL), 0);
    client.env = &((struct world *)arg)->t->env;
    client.directory =
        (struct blob_directory){.ctx = &out, .device_up = is_not_out, .device_room = tell_room};
    client.paces = paces_new(client.env);
    slow_down(arg, client.paces, 4, 8);
    drive_size = SMALL_DRIVE;
    for (uint16_t drive = 0; drive < 8; drive++)
        percent_free[drive] = drive <= 4 ? 50 : 5;
    for (uint32_t blob = 0; blob < 8 * BLOBS; blob++) {
        struct blob_places places;

        blob_places_init(&places, &client, ring, &policy, (uint8_t[BLOB_ID_BYTES]){(uint8_t)blob});
        lay_out(&places);
        assert_survives(&places, domain_of(ring, 0, RING_HOST));
    }
    client.paces = paces_unref(client.paces);
    ring_unref(ring);
}

static void slow_drive_task(void *arg)
{
    static const uint8_t id[BLOB_ID_BYTES];
    static struct blob_client client;
    static uint32_t out = ~UINT32_C(0) << 4;
    struct env *env = &((struct world *)arg)->t->env;
    struct ring *ring = fixed_ring(false);
    struct blob_places places;
    struct policy policy;

    assert_int_equal(policy_parse("replicated-3", 0, &policy, NULL), 0);
    client.env = env;
    client.directory = (struct blob_directory){.ctx = &out, .device_up = is_not_out};
    client.paces = paces_new(env);
    slow_down(arg, client.paces, 0, 4);
    blob_places_init(&places, &client, ring, &policy, id);
    assert_int_equal(blob_place(&places, BLOB_QUICK), 3);
    assert_int_equal(places.device[0], 3);

    blob_place_failed(&places, 0, -ENOSPC);
    assert_true(blob_place_anew(&places, 0, NULL));
    assert_int_equal(places.device[0], 0);
    blob_place_failed(&places, 0, -ENOSPC);
    assert_false(blob_place_anew(&places, 0, NULL));

    /* A nearly full drive stands in for an absent one, but not for a slow one with much more room. */
    client.directory.device_room = tell_room;
    blob_places_init(&places, &client, ring, &policy, id);
    for (int large = 0; large <= 1; large++) {
        drive_size = large ? LARGE_DRIVE : SMALL_DRIVE;
        assert_int_equal(first_drive(&places, 90, 20), 3);
        assert_int_equal(first_drive(&places, 90, 15), 0);
        assert_int_equal(first_drive(&places, 10, 6), 3);
        assert_int_equal(first_drive(&places, 10, 4), 0);
    }
    out |= 1;
    assert_int_equal(first_drive(&places, 90, 4), 3);

    /* Drives 3 and 6 share a host, so their room decides. */
    out &= ~(1U | 1U << 6);
    percent_free[6] = 90;
    assert_int_equal(first_drive(&places, 90, 4), 6);
    percent_free[6] = 4;
    assert_int_equal(first_drive(&places, 90, 90), 3);
    client.paces = paces_unref(client.paces);
    ring_unref(ring);
}

static void one_host_region_task(void *arg)
{
    static const uint8_t id[BLOB_ID_BYTES];
    static struct blob_client client;
    static uint32_t out;
    struct ring *ring = fixed_ring(true);
    struct blob_places places;
    struct policy policy;

    assert_int_equal(policy_parse("replicated-3-async", 0, &policy, NULL), 0);
    client.env = &((struct world *)arg)->t->env;
    client.directory = (struct blob_directory){.ctx = &out, .device_up = is_not_out};
    client.region = 1;
    blob_places_init(&places, &client, ring, &policy, id);
    places.defers = true;
    assert_int_equal(blob_place(&places, BLOB_TAKES), 3);
    assert_int_equal(__builtin_popcount(blob_place_near(&places)), 2);
    for (uint32_t slot = 0; slot < 3; slot++)
        assert_int_equal(ring_device(ring, places.device[slot])->region, 1);
    ring_unref(ring);
}

static void run(const char *policy, void (*task)(void *))
{
    struct world w = {.t = test_env_new(), .name = policy, .devices = 8};

    test_env_run(w.t, task, &w);
    test_env_free(w.t);
}

static void blob_place__written_without_a_host_survives_any_host(void **state)
{
    (void)state;
    run("ec-4-2", host_away_task);
    run("ec-2-1", host_away_task);
    run("replicated-3", host_away_task);
}

static void blob_place__a_write_survives_the_host_that_stands_in(void **state)
{
    (void)state;
    run("replicated-3", stand_in_away_task);
    run("replicated-2", stand_in_away_task);
    run("ec-4-2", stand_in_away_task);
}

static void blob_place__one_host_of_three_is_refused(void **state)
{
    (void)state;
    run("ec-2-1", one_host_left_task);
    run("replicated-3", one_host_left_task);
}

static void blob_place__falls_back_to_a_slow_drive(void **state)
{
    (void)state;
    run(NULL, slow_drive_task);
    run(NULL, cramped_host_task);
}

WAITS static uint32_t find_holders(struct world *w, const Rs__Extent *extent)
{
    uint32_t holders = 0;
    struct blob_stat stat;

    for (uint32_t id = 0; id < w->devices; id++)
        if (!w->down[id] && blob_store_stat(w->device[id]->blobs, extent->blob.data, &stat) == 0)
            holders |= (uint32_t)(stat.chunks[0] || stat.chunks[1] || stat.chunks[2]) << id;
    return holders;
}

/* As a virtual disk writes a segment. */
WAITS static void put_named(struct world *w, const uint8_t id[BLOB_ID_BYTES], uint32_t full_drives)
{
    struct buf *buf = buf_new(BUF_ALIGN);
    struct blob_writer *writer;
    Rs__Extent **extents;
    size_t count;

    for (uint32_t drive = 0; drive < w->devices; drive++)
        w->full[drive] = full_drives >> drive & 1;
    forget_paces(w);
    memset(buf->data, 1, BUF_ALIGN);
    assert_int_equal(
        blob_writer_new(w->client, &w->policy, &(struct shard){0}, SLICE("s"), soon(w), &writer, NULL), 0);
    blob_writer_id(writer, id);
    assert_int_equal(blob_write(writer, buf, 0, BUF_ALIGN, NULL), 0);
    assert_int_equal(blob_writer_finish(writer, &w->arena, &extents, &count, NULL), 0);
    blob_writer_free(writer);
    buf_unref(buf);
    memset(w->full, 0, sizeof w->full);
}

/* The blob's own drives have all copies or none, while another drive is away or full. */
static void hidden_copies_task(void *arg)
{
    struct world *w = arg;

    setup_hosts(w);
    for (uint8_t i = 0; i < 4; i++) {
        uint8_t id[BLOB_ID_BYTES] = {1, i};
        Rs__Extent extent = {.blob = {BLOB_ID_BYTES, id}};
        struct ring_set set;

        ring_lookup(w->ring, ring_partition(w->ring, slice_of(id, sizeof id)), &set);
        uint32_t homes = 1U << set.device[0] | 1U << set.device[1] | 1U << set.device[2];
        put_named(w, id, homes);
        if (i % 2)
            put_named(w, id, 0);
        assert_int_equal(__builtin_popcount(find_holders(w, &extent)), i % 2 ? 6 : 3);
        bool *trouble = &(i / 2 ? w->down : w->full)[__builtin_ctz(~(homes | find_holders(w, &extent)))];
        *trouble = true;
        assert_int_equal(blob_delete(w->client, &extent, soon(w), NULL), 0);
        for (int tries = 0; find_holders(w, &extent); tries++) {
            assert_true(tries < 2000);
            task_sleep(10 * NS_PER_MS);
        }
        *trouble = false;
    }
    teardown(w);
}

/* As garbage collection deletes a volume's segment. Returns the drives that still have some of it. */
WAITS static uint32_t collect_unlisted(struct world *w, Rs__Extent *extent, uint32_t away)
{
    struct blob_deleter deleter = {.client = w->client};
    struct blob_deletion deletion;

    extent->n_devices = 0;
    set_out(w, away, true);
    assert_int_equal(blob_deletion_init(&deletion, w->client, extent), 0);
    blob_delete_many(&deleter, &deletion, 1, soon(w));
    set_out(w, 0, true);
    return find_holders(w, extent);
}

static void collected_in_outage_task(void *arg)
{
    struct world *w = arg;
    uint32_t stand_ins = 0;

    setup_hosts(w);
    for (uint32_t i = 0; i < BLOBS; i++) {
        uint32_t away = domain_of(w->ring, i % 3 * 3, RING_HOST), homes = 0;
        bool pinned = i % 2;
        struct ring_set set;

        set_out(w, away, true);
        Rs__Extent *extent = put_one(w, 5000);
        set_out(w, 0, true);
        ring_lookup(w->ring, ring_partition(w->ring, slice_of(extent->blob.data, BLOB_ID_BYTES)), &set);
        for (uint32_t r = 0; r < set.count; r++) {
            homes |= 1U << set.device[r];
            if (pinned)
                assert_int_equal(blob_store_pin(w->device[set.device[r]]->blobs, extent->blob.data), 0);
        }
        uint32_t holders = find_holders(w, extent);
        stand_ins |= holders & ~homes;
        assert_int_equal(collect_unlisted(w, extent, homes), holders);
        assert_int_equal(collect_unlisted(w, extent, away), pinned ? holders : 0);
    }
    assert_int_not_equal(stand_ins, 0);
    teardown(w);
}

static void blob_place__collection_in_an_outage_reaches_stand_ins_unless_pinned(void **state)
{
    (void)state;
    run("replicated-3", collected_in_outage_task);
    run("ec-4-2", collected_in_outage_task);
}

static void blob_place__the_cleaner_stays_on_a_full_drive_in_an_outage(void **state)
{
    (void)state;
    run("ec-4-2", no_detour_task);
    run("replicated-3", no_detour_task);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        NAMED_WORLD_CASE(blob_place__plans_tolerate_what_the_ring_does, plans_task, NULL, 8),
        cmocka_unit_test(blob_place__written_without_a_host_survives_any_host),
        NAMED_WORLD_CASE(blob_place__full_drives_in_an_outage_refuse_all_but_the_cleaner, full_and_away_task,
                         "ec-4-2", 8),
        cmocka_unit_test(blob_place__the_cleaner_stays_on_a_full_drive_in_an_outage),
        cmocka_unit_test(blob_place__a_write_survives_the_host_that_stands_in),
        cmocka_unit_test(blob_place__one_host_of_three_is_refused),
        NAMED_WORLD_CASE(blob_place__a_full_drive_costs_no_tolerance, full_drive_task, "ec-4-2", 8),
        NAMED_WORLD_CASE(blob_place__a_stand_in_is_read_after_it_lost_its_weight, weightless_task,
                         "replicated-1", 8),
        NAMED_WORLD_CASE(blob_place__a_deletion_reaches_all_stand_ins_while_room_is_scarce,
                         hidden_copies_task, "replicated-3", 8),
        cmocka_unit_test(blob_place__collection_in_an_outage_reaches_stand_ins_unless_pinned),
        cmocka_unit_test(blob_place__falls_back_to_a_slow_drive),
        NAMED_WORLD_CASE(blob_place__asynchronous_writes_stay_in_a_region_of_one_host, one_host_region_task,
                         NULL, 8),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
