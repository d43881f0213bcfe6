/* Mending: fragments that are missing come back, those that are elsewhere go home, and nothing else changes. */
#include "tests/lib/test.h"

#include "base/counter.h"
#include "storage/repair/mend.h"
#include "storage/repair/mend_private.h"
#include "tests/storage/blob/blob_world.h"

enum { BLOBS_MAX = 32 };

struct stored {
    Rs__Extent **extent;
    size_t       count;
    uint64_t     size;
};

struct fixture {
    struct world  w;
    struct mend  *mend;
    struct stored stored[BLOBS_MAX];
    uint32_t      count;
    bool          unnamed;
    uint32_t      doubts;     /* Times that nobody can tell. */
};

static int named(void *ctx, const uint8_t blob[BLOB_ID_BYTES], const struct blob_owner *owner, bool *ret_named)
{
    struct fixture *f = ctx;

    (void)blob;
    assert_true(slice_equal(owner->name, SLICE("an/object")));
    if (f->doubts) {
        f->doubts--;
        return -EAGAIN;
    }
    *ret_named = !f->unnamed;
    return 0;
}

static void start(struct fixture *f)
{
    struct mend_options o = { .ctx = f, .named = named, .later_ms = 1, .bytes_per_s = UINT64_MAX, .manual = true };

    setup(&f->w);
    o.rpc = f->w.rpc;
    o.blobs = f->w.client;
    o.service = f->w.service;
    o.directory = f->w.directory;
    assert_int_equal(mend_new(&o, &f->mend), 0);
    for (uint32_t i = 0; i < f->w.devices; i++)
        assert_int_equal(mend_add(f->mend, f->w.device[i]), 0);
}

static void finish(struct fixture *f)
{
    mend_free(f->mend);
    teardown(&f->w);
}

static void store(struct fixture *f, uint64_t size)
{
    struct stored *s = &f->stored[f->count++];

    s->size = size;
    assert_int_equal(put(&f->w, size, 0, &s->extent, &s->count), 0);
}

/* Sizes around every block that is cut somewhere. */
static void store_edges(struct fixture *f)
{
    uint64_t unit = policy_unit(&f->w.policy), blocks[] = { 1, 64, 65536, unit, unit * f->w.policy.k, 2 * unit * f->w.policy.k };

    for (uint32_t i = 0; i < 6; i++)
        for (int d = i ? -1 : 0; d <= 1; d++)
            store(f, blocks[i] + (uint64_t)d);
}

static void read_all(struct fixture *f)
{
    for (uint32_t i = 0; i < f->count; i++)
        assert_int_equal(get(&f->w, f->stored[i].extent, f->stored[i].count, 0, f->stored[i].size), 0);
}

/* Each fragment is whole in its place, and none is anywhere else. */
static void check_places(struct fixture *f)
{
    for (uint32_t i = 0; i < f->count; i++) {
        const uint8_t  *blob = f->stored[i].extent[0]->blob.data;
        struct ring_set set;
        uint32_t        end = 0;

        ring_lookup(f->w.ring, ring_partition(f->w.ring, slice_of(blob, 16)), &set);
        for (uint16_t d = 0; d < f->w.devices; d++) {
            struct blob_stat stat;

            if (f->w.device[d]->state != DEVICE_IN_SERVICE)
                continue;
            assert_int_equal(blob_store_stat(f->w.device[d]->blobs, blob, &stat), 0);
            for (uint32_t n = 0; n < policy_fragments(&f->w.policy); n++) {
                bool here = set.device[n] == d || set.joining[n] == d;

                if (here && end == 0)
                    end = stat.chunks[n];
                if (stat.chunks[n] != (here ? end : 0) || (here && end == 0))
                    fail_msg("blob %u (%llu bytes): device %u has %u chunks of fragment %u", i,
                             (unsigned long long)f->stored[i].size, d, stat.chunks[n], n);
            }
        }
    }
}

static void lose_all(struct fixture *f, uint16_t device)
{
    uint32_t chunks;

    for (uint32_t i = 0; i < f->count; i++)
        assert_int_equal(blob_store_delete(f->w.device[device]->blobs, f->stored[i].extent[0]->blob.data, &chunks), 0);
}

static void run(void **state)
{
    const struct world_case *one = *state;
    struct fixture f = { .w = { .t = test_env_new(), .name = one->policy, .devices = one->devices } };

    test_env_run(f.w.t, one->test, &f);
    test_env_free(f.w.t);
}

/* --- Missing. --- */

static void lost_task(void *arg)
{
    struct fixture *f = arg;
    uint32_t        losses = f->w.policy.m;

    start(f);
    losses = f->w.policy.m;
    store_edges(f);
    check_places(f);
    /* As many devices as the policy survives, again and again: after a while no fragment is one that the writer made. */
    for (uint16_t first = 0; first < f->w.devices; first += losses) {
        for (uint16_t i = 0; i < losses; i++)
            lose_all(f, (uint16_t)((first + i) % f->w.devices));
        mend_run(f->mend);
        check_places(f);
        read_all(f);
    }
    int64_t written = counter_value("mend_bytes");
    mend_run(f->mend);
    assert_int_equal(counter_value("mend_bytes"), written);   /* It is quiet. */
    finish(f);
}

/* A writer passes over a slow device. Its copies get there afterwards, and leave their stand-ins. */
static void slow_task(void *arg)
{
    struct fixture  *f = arg;
    struct blob_stat stat;

    start(f);
    while (f->count < BLOBS_MAX) {
        set_slow(&f->w, 1 << 3);
        store(f, 1000);
        assert_int_equal(blob_store_stat(f->w.device[3]->blobs, f->stored[f->count - 1].extent[0]->blob.data, &stat), 0);
        assert_int_equal(stat.chunks[0] + stat.chunks[1] + stat.chunks[2], 0);
    }
    read_all(f);
    mend_run(f->mend);
    check_places(f);
    read_all(f);
    finish(f);
}

static void unnamed_task(void *arg)
{
    struct fixture  *f = arg;
    struct blob_stat stat;

    start(f);
    store(f, 100000);
    uint16_t lost = (uint16_t)f->stored[0].extent[0]->devices[1];
    lose_all(f, lost);
    f->unnamed = true;
    mend_run(f->mend);
    assert_int_equal(blob_store_stat(f->w.device[lost]->blobs, f->stored[0].extent[0]->blob.data, &stat), 0);
    assert_int_equal(stat.chunks[1], 0);
    f->unnamed = false;
    mend_run(f->mend);
    check_places(f);
    finish(f);
}

/* A device waits for another one to mend a blob, which turns out to be garbage. Its walk, and so a ring, must not wait on. */
static void doubt_task(void *arg)
{
    struct fixture *f = arg;
    const uint32_t *devices;
    int64_t         began;

    start(f);
    store(f, 1000);
    devices = f->stored[0].extent[0]->devices;
    lose_all(f, (uint16_t)devices[2]);
    struct mend_device *first = f->mend->device[0];
    f->mend->device[0] = f->mend->device[devices[1]];
    f->mend->device[devices[1]] = first;
    f->mend->count = 1;   /* Only the second one walks. */
    f->mend->o.later_ms = 16000;
    f->unnamed = true;
    f->doubts = 1;
    began = env_now(f->mend->env);
    mend_run(f->mend);
    assert_int_equal(f->doubts, 0);
    assert_true(env_now(f->mend->env) < began + f->mend->o.later_ms * NS_PER_MS);
    f->mend->count = f->w.devices;
    finish(f);
}

/* --- Misplaced. --- */

static void handoff_task(void *arg)
{
    struct fixture *f = arg;

    start(f);
    f->w.down[1] = true;
    store_edges(f);
    mend_run(f->mend);   /* Its device is away: what others keep for it stays. */
    read_all(f);
    f->w.down[1] = false;
    int64_t dropped = counter_value("mend_fragments_dropped");
    mend_run(f->mend);
    assert_true(counter_value("mend_fragments_dropped") > dropped);
    check_places(f);
    read_all(f);
    finish(f);
}

/* Too few devices for a fragment each. 'seen': the writer knows which are out. */
static void write_degraded(struct fixture *f, uint32_t out, bool seen)
{
    struct world *w = &f->w;

    f->count = 0;
    for (uint32_t i = 0; i < out; i++) {
        w->down[i] = seen;
        w->device[i]->state = DEVICE_FAILED;
    }
    for (int i = 0; i < 6; i++)
        store(f, 70000);
    if (seen)
        store(f, 3 * 1024 * 1024 + 5);
    for (uint32_t lost = out; lost < w->devices; lost++) {
        w->down[lost] = true;
        read_all(f);
        w->down[lost] = false;
    }
    for (uint32_t i = 0; i < out; i++) {
        w->down[i] = false;
        w->device[i]->state = DEVICE_IN_SERVICE;
    }
    mend_run(f->mend);
    mend_run(f->mend);
    check_places(f);
    read_all(f);
}

static void degraded_task(void *arg)
{
    struct fixture *f = arg;
    struct world   *w = &f->w;
    struct stored   refused;

    start(f);
    for (uint32_t out = 1; out <= w->policy.m; out++)
        write_degraded(f, out, true);
    if (w->policy.m > 1)
        write_degraded(f, 2, false);
    for (uint32_t i = 0; i <= w->policy.m; i++)
        w->down[i] = true;
    assert_int_equal(put(w, 70000, 0, &refused.extent, &refused.count), -E_UNAVAILABLE);
    memset(w->down, 0, sizeof w->down);
    w->down[0] = true;
    blob_client_strict(w->client, true);
    assert_int_equal(put(w, 70000, 0, &refused.extent, &refused.count), -E_UNAVAILABLE);
    finish(f);
}

/* Each fragment is to move to the next device: 'joining' as a ring in motion, or all at once. */
static struct ring *next_ring(struct world *w, uint64_t epoch, uint32_t from, uint32_t by, bool joining)
{
    struct ring_device devices[DEVICES];
    uint8_t            replicas = policy_fragments(&w->policy);
    uint16_t           table[16 * 32], next[16 * 32];
    struct ring_spec   spec = { .epoch = epoch, .hash_seed = 1, .part_power = 4, .replicas = replicas, .full = 16,
                                .devices = devices, .device_count = w->devices, .device = joining ? table : next,
                                .joining = joining ? next : NULL };
    struct ring       *ring;
    struct error       err = { 0 };

    for (uint16_t i = 0; i < w->devices; i++)
        devices[i] = (struct ring_device) { .id = i, .port = 1, .region = 1, .zone = 1, .node = 1, .weight = 1, .host = "h", .name = "d" };
    for (uint32_t p = 0; p < 16; p++)
        for (uint32_t r = 0; r < replicas; r++) {
            table[p * replicas + r] = (uint16_t)((p + r + from) % w->devices);
            next[p * replicas + r] = (uint16_t)((p + r + from + by) % w->devices);
            /* Only the last slot moves in a ring in motion: a device has one place. */
            if (joining && r + 1 < replicas)
                next[p * replicas + r] = RING_NONE;
        }
    if (ring_new(&spec, &ring, &err))
        fail_msg("ring: %s", err.text);
    return ring;
}

static void moving_task(void *arg)
{
    struct fixture      *f = arg;
    struct mend_progress progress;
    struct ring         *old, *settled;

    start(f);
    store_edges(f);
    mend_run(f->mend);
    assert_true(mend_whole(f->mend, 0, 5, &progress));
    old = f->w.ring;
    f->w.ring = next_ring(&f->w, 6, 0, 1, true);
    ring_unref(old);
    assert_false(mend_whole(f->mend, 0, 6, &progress));
    mend_run(f->mend);
    mend_run(f->mend);   /* The first walks of some devices saw what others had not sent yet. */
    assert_true(mend_whole(f->mend, 0, 6, &progress));
    check_places(f);   /* Both have it. */
    assert_int_equal(ring_settle(f->w.ring, 7, NULL, &settled, NULL), 0);
    ring_unref(f->w.ring);
    f->w.ring = settled;
    mend_run(f->mend);
    check_places(f);   /* Only who took over. */
    read_all(f);
    finish(f);
}

/* Everything belongs elsewhere at once, three times, and nobody had time between. */
static void jump_task(void *arg)
{
    struct fixture *f = arg;

    start(f);
    store_edges(f);
    for (uint32_t i = 1; i <= 3; i++) {
        ring_unref(f->w.ring);
        f->w.ring = next_ring(&f->w, 5 + i, 3 * i, 0, false);
    }
    for (int i = 0; i < 3; i++)
        mend_run(f->mend);
    check_places(f);
    read_all(f);
    finish(f);
}

/* --- What must not be dropped. --- */

static void keeps_task(void *arg)
{
    struct fixture  *f = arg;
    struct blob_stat stat;
    struct ring_set  set;

    start(f);
    f->w.down[0] = f->w.down[1] = f->w.down[2] = true;
    while (f->count < BLOBS_MAX)
        store(f, 50000);
    f->w.down[0] = f->w.down[1] = f->w.down[2] = false;
    /* Somebody has heard of a newer ring. */
    f->mend->seen[0] = 6;
    int64_t refused = counter_value("mend_drops_refused"), dropped = counter_value("mend_fragments_dropped");
    mend_run(f->mend);
    assert_true(counter_value("mend_drops_refused") > refused);
    assert_int_equal(counter_value("mend_fragments_dropped"), dropped);
    f->mend->seen[0] = 0;
    /* A device of the set is away: whoever holds a fragment in vain keeps it. */
    f->w.device[1]->state = DEVICE_FAILED;
    f->w.down[1] = true;
    mend_run(f->mend);
    for (uint32_t i = 0; i < f->count; i++) {
        const Rs__Extent *e = f->stored[i].extent[0];

        ring_lookup(f->w.ring, ring_partition(f->w.ring, slice_of(e->blob.data, 16)), &set);
        for (uint32_t n = 0; n < 3; n++)
            if (e->devices[n] != set.device[n] && (set.device[0] == 1 || set.device[1] == 1 || set.device[2] == 1)) {
                assert_int_equal(blob_store_stat(f->w.device[e->devices[n]]->blobs, e->blob.data, &stat), 0);
                assert_int_equal(stat.chunks[n], 1);
            }
    }
    f->w.device[1]->state = DEVICE_IN_SERVICE;
    f->w.down[1] = false;
    mend_run(f->mend);
    check_places(f);
    finish(f);
}

#define CASE(name, ...) { #name, run, NULL, NULL, &(struct world_case) { __VA_ARGS__, NULL } }

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(mend__rebuilds_lost_copies, lost_task, "replicated-3", 5),
        CASE(mend__rebuilds_lost_fragments, lost_task, "ec-4-2", 7),
        CASE(mend__brings_home_what_avoided_a_slow_device, slow_task, "replicated-3", 5),
        CASE(mend__leaves_alone_what_no_row_names, unnamed_task, "ec-2-1", 4),
        CASE(mend__nobody_waits_for_garbage_to_be_mended, doubt_task, "replicated-3", 3),
        CASE(mend__handoffs_go_home_replicated, handoff_task, "replicated-3", 5),
        CASE(mend__handoffs_go_home_ec, handoff_task, "ec-4-2", 8),
        CASE(mend__completes_degraded_writes_ec_4_2, degraded_task, "ec-4-2", 6),
        CASE(mend__completes_degraded_writes_ec_2_1, degraded_task, "ec-2-1", 3),
        CASE(mend__completes_degraded_writes_ec_5_3, degraded_task, "ec-5-3", 8),
        CASE(mend__follows_a_moving_ring_replicated, moving_task, "replicated-3", 6),
        CASE(mend__follows_a_moving_ring_ec, moving_task, "ec-4-2", 8),
        CASE(mend__follows_rings_that_jump_replicated, jump_task, "replicated-3", 8),
        CASE(mend__follows_rings_that_jump_ec, jump_task, "ec-3-2", 8),
        CASE(mend__drops_nothing_without_proof, keeps_task, "replicated-3", 7),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
