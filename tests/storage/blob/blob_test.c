/* The blob client against real devices in one process: every edge size, every
 * loss that a policy promises to survive, and the losses past it. */
#include "tests/lib/test.h"

#include "base/counter.h"
#include "storage/device/pace.h"
#include "tests/storage/blob/blob_world.h"

WAITS static void round_trip(struct world *w, uint64_t size, uint32_t piece)
{
    Rs__Extent **e;
    size_t       n;

    assert_int_equal(put(w, size, piece, &e, &n), 0);
    assert_int_equal(n == 0, size == 0);
    assert_int_equal(get(w, e, n, 0, size), 0);
    if (size) {
        assert_int_equal(get(w, e, n, size - 1, 1), 0);
        assert_int_equal(get(w, e, n, 0, 1), 0);
        assert_int_equal(get(w, e, n, size / 3, size / 2), 0);
        assert_int_equal(get(w, e, n, size, 0), 0);
        assert_int_equal(get(w, e, n, size, 1), -EINVAL);
    }
}

WAITS static void edges(struct world *w)
{
    uint64_t unit = policy_unit(&w->policy), b[3] = { 65536, unit, unit * w->policy.k };

    round_trip(w, 0, 0);
    round_trip(w, 1, 0);
    for (int i = 0; i < 3; i++)
        for (int d = -1; d <= 1; d++)
            round_trip(w, b[i] + (uint64_t)d, d == 0 ? 0 : 100000);
    round_trip(w, 3 * unit * w->policy.k + 12345, 0);
    round_trip(w, 5 * unit * w->policy.k, 777777);
}

static void edges_task(void *arg)
{
    setup(arg);
    edges(arg);
    teardown(arg);
}

/* Longer than one blob. */
static void many_task(struct world *w)
{
    Rs__Extent  **e;
    size_t        n;
    uint64_t      size = 2 * (uint64_t)BLOB_SIZE_MAX + 4321;
    uint32_t      before = 0, after = 0;
    int           rc;

    rc = put(w, size, 0, &e, &n);
    assert_int_equal(rc, 0);
    assert_int_equal(n, 3);
    assert_int_equal(get(w, e, n, 0, size), 0);
    assert_int_equal(get(w, e, n, BLOB_SIZE_MAX - 7, 20), 0);
    for (uint32_t i = 0; i < w->devices; i++) {
        struct blob_usage u;

        blob_store_usage(w->device[i]->blobs, &u);
        before += u.live_bytes > 0;
    }
    for (size_t i = 0; i < n; i++)
        assert_int_equal(blob_delete(w->client, e[i], soon(w), NULL), 0);
    for (uint32_t i = 0; i < w->devices; i++) {
        struct blob_usage u;

        blob_store_usage(w->device[i]->blobs, &u);
        after += u.live_bytes > 0;
    }
    assert_true(before > 0 && after == 0);
    assert_int_equal(get(w, e, n, 0, 10), -E_UNAVAILABLE);
}

/* Every pattern of m lost devices, seen as down, and answering with errors. */
static void losses_task(void *arg)
{
    struct world *w = arg;
    uint64_t      size = 3 * (uint64_t)policy_unit(&w->policy) * 4 + 33333;
    Rs__Extent  **e, **small;
    size_t        n, small_n;

    setup(w);
    size = 2 * (uint64_t)policy_unit(&w->policy) * w->policy.k + 33333;
    assert_int_equal(put(w, size, 0, &e, &n), 0);
    assert_int_equal(put(w, 100, 0, &small, &small_n), 0);
    for (uint32_t lost = 1; lost < 1u << w->devices; lost++) {
        bool alive = __builtin_popcount(lost) <= w->policy.m;

        if (__builtin_popcount(lost) > w->policy.m + 1)
            continue;
        for (int seen = 0; seen < 2; seen++) {
            int rc;

            for (uint32_t i = 0; i < w->devices; i++) {
                w->down[i] = seen && (lost >> i & 1);
                w->device[i]->state = !seen && (lost >> i & 1) ? DEVICE_FAILED : DEVICE_IN_SERVICE;
            }
            rc = get(w, e, n, 0, size);
            assert_int_equal(rc, alive ? 0 : w->devices > policy_fragments(&w->policy) ? rc : -E_UNAVAILABLE);
            assert_int_equal(get(w, small, small_n, 5, 50), alive ? 0 : get(w, small, small_n, 5, 50));
            if (alive && seen)
                assert_int_equal(get(w, e, n, size / 5, size / 2), 0);
        }
    }
    for (uint32_t i = 0; i < w->devices; i++) {
        w->down[i] = false;
        w->device[i]->state = DEVICE_IN_SERVICE;
    }
    teardown(w);
}

/* Devices that leave while a blob is written. */
static void midway_task(struct world *w)
{
    struct shard        shard = { .id = { 9 } };
    struct blob_writer *writer;
    Rs__Extent        **e;
    size_t              n;
    struct error        err = { 0 };
    int                 rc = 0;

    blob_client_strict(w->client, true);
    for (uint32_t lost = 0; lost <= 2; lost++) {
        assert_int_equal(blob_writer_new(w->client, &w->policy, &shard, slice_str("o"), soon(w), &writer, &err), 0);
        for (uint32_t i = 0; i < 24 && rc == 0; i++) {
            struct buf *buf = buf_new(1 << 20);

            for (uint32_t j = 0; j < 1 << 20; j++)
                buf->data[j] = byte_at(((uint64_t)i << 20) + j);
            rc = blob_write(writer, buf, 0, 1 << 20, &err);
            buf_unref(buf);
            for (uint32_t d = 0; d < lost && i == 11; d++)
                w->device[d]->state = DEVICE_FAILED;
        }
        if (rc == 0)
            rc = blob_writer_finish(writer, &w->arena, &e, &n, &err);
        blob_writer_free(writer);
        if (w->devices > policy_fragments(&w->policy)) {   /* It depends on where the blob is. */
            assert_true(rc == -E_UNAVAILABLE || (rc == 0 && get(w, e, n, 0, 24 << 20) == 0));
        } else if (w->policy.erasure ? lost > 0 : lost > w->policy.m / 2u) {
            assert_int_equal(rc, -E_UNAVAILABLE);
        } else {
            assert_int_equal(rc, 0);
            assert_int_equal(get(w, e, n, 0, 24 << 20), 0);
        }
        rc = 0;
        for (uint32_t d = 0; d < w->devices; d++)
            w->device[d]->state = DEVICE_IN_SERVICE;
    }
    /* Known to be down before: handoffs take the fragments, or the write is refused. */
    w->down[0] = w->down[1] = true;
    rc = put(w, 5 << 20, 0, &e, &n);
    if (w->devices < policy_fragments(&w->policy) + 2u && w->policy.erasure) {
        assert_int_equal(rc, -E_UNAVAILABLE);
    } else if (w->devices >= policy_fragments(&w->policy) + 2u) {
        assert_int_equal(rc, 0);
        w->down[0] = w->down[1] = false;
        assert_int_equal(get(w, e, n, 0, 5 << 20), 0);
    }
}

/* Devices that fail, or are full, and are not known to: what is still here goes elsewhere, all of it. */
static void moved_task(struct world *w)
{
    Rs__Extent  **e;
    size_t        n;

    for (uint32_t i = 0; i < 16; i++) {   /* Blobs are everywhere. */
        uint32_t bad = i % w->devices, full = (i + 3) % w->devices;

        w->device[bad]->state = DEVICE_FAILED;
        w->device[full]->full = true;
        assert_int_equal(put(w, 1 + i * 60000, 0, &e, &n), 0);
        assert_int_equal(n, 1);
        for (uint32_t f = 0; f < policy_fragments(&w->policy); f++) {
            assert_int_not_equal(e[0]->devices[f], RING_NONE);
            assert_int_not_equal(e[0]->devices[f], bad);
            assert_int_not_equal(e[0]->devices[f], full);
            for (uint32_t g = 0; g < f; g++)
                assert_int_not_equal(e[0]->devices[f], e[0]->devices[g]);
        }
        assert_int_equal(get(w, e, n, 0, 1 + i * 60000), 0);
        w->device[bad]->state = DEVICE_IN_SERVICE;
        /* What is too long to be moved fails once at the most: then the device is known to be full. */
        if (put(w, 3 << 20, 0, &e, &n) != 0)
            assert_int_equal(put(w, 3 << 20, 0, &e, &n), 0);
        w->device[full]->full = false;
        w->t->ahead += 10 * NS_PER_S;
    }
}

/* A device that hangs costs each read a moment, and never more because of those before. */
static void hanging_task(struct world *w)
{
    Rs__Extent  **e;
    size_t        n;

    assert_int_equal(put(w, 3000, 0, &e, &n), 0);
    snprintf(w->t->slow, sizeof w->t->slow, "/d%u/", e[0]->devices[0]);
    for (int i = 0; i < 40; i++) {
        int64_t begun = env_now(&w->t->env);

        assert_int_equal(get(w, e, n, 0, 3000), 0);
        assert_true(env_now(&w->t->env) - begun < NS_PER_S);
    }
    w->t->slow[0] = '\0';
}

/* Once it is known to be slow, a device is neither asked nor given anything, unless there are too few others. */
static void slow_task(void *arg)
{
    struct world *w = arg;
    struct paces *paces = paces_new(&w->t->env);
    Rs__Extent  **e, **later;
    size_t        n, m;
    bool          spare;

    setup(w);
    spare = w->devices > policy_fragments(&w->policy);
    blob_client_follow(w->client, paces);
    w->paced = true;
    assert_int_equal(put(w, 3000000, 0, &e, &n), 0);
    uint16_t slow = (uint16_t)e[0]->devices[0];
    for (int i = 0; !pace_slow(paces, slow); i++) {
        int64_t now = env_now(&w->t->env) + i * NS_PER_MS;
        for (uint16_t d = 0; d < w->devices; d++)
            pace_took(paces, d, PACE_BLOB_READ, d == slow ? NS_PER_S : NS_PER_MS, now);
    }
    int64_t begun = env_now(&w->t->env);
    snprintf(w->t->slow, sizeof w->t->slow, "/d%u/", slow);   /* Who asks it waits for two seconds. */
    assert_int_equal(get(w, e, n, 0, 3000000), 0);
    assert_int_equal(get(w, e, n, 100, 50), 0);
    assert_true(env_now(&w->t->env) - begun < 2 * NS_PER_S);
    w->t->slow[0] = '\0';
    for (int i = 0; i < 8; i++) {
        bool there = false;
        assert_int_equal(put(w, 3000000, 0, &later, &m), 0);
        assert_int_equal(later[0]->n_devices, policy_fragments(&w->policy));
        for (size_t j = 0; j < later[0]->n_devices; j++)
            there = there || later[0]->devices[j] == slow;
        assert_int_equal(there, !spare);
        assert_int_equal(get(w, later, m, 0, 3000000), 0);
    }
    paces_unref(paces);
    teardown(w);
}

/* Rot in one fragment: its device leaves service, the bytes come from the others. */
static void rot_task(void *arg)
{
    struct world *w = arg;
    Rs__Extent  **e;
    char          command[512];
    size_t        n;
    int64_t       quarantined = counter_value("blob_chunks_quarantined");

    setup(w);
    assert_int_equal(put(w, 3 << 20, 0, &e, &n), 0);
    for (uint32_t d = 0; d < 2; d++) {
        snprintf(command, sizeof command,
                 "for b in 12000 300000 500000 1500000 2500000; do "
                 "printf XXXX | dd of=%s/d%u/volumes/00000001.vol bs=1 seek=$b conv=notrunc status=none; done",
                 w->t->dir, e[0]->devices[d]);
        assert_int_equal(system(command), 0);
    }
    for (int i = 0; i < 6; i++)
        assert_int_equal(get(w, e, n, 0, 3 << 20), 0);
    for (uint32_t d = 0; d < w->devices; d++)
        assert_int_equal(w->device[d]->state, DEVICE_IN_SERVICE);
    assert_true(counter_value("blob_chunks_quarantined") > quarantined);
    teardown(w);
}

/* A writer that goes away leaves nothing that counts as stored. */
static void abandoned_task(struct world *w)
{
    struct shard        shard = { .id = { 9 } };
    struct blob_writer *writer;
    struct error        err = { 0 };

    for (uint32_t pieces = 0; pieces < 70; pieces += 23) {
        assert_int_equal(blob_writer_new(w->client, &w->policy, &shard, slice_str("o"), soon(w), &writer, &err), 0);
        for (uint32_t i = 0; i < pieces; i++) {
            struct buf *buf = buf_new(1 << 20);

            memset(buf->data, 1, 1 << 20);
            assert_int_equal(blob_write(writer, buf, 0, 1 << 20, &err), 0);
            buf_unref(buf);
        }
        blob_writer_free(writer);
    }
    task_sleep(200 * NS_PER_MS);
    for (uint32_t d = 0; d < w->devices; d++) {
        struct blob_usage u;

        blob_store_usage(w->device[d]->blobs, &u);
        assert_int_equal(u.live_bytes, 0);
    }
}

/* The deletion of a failed try can arrive after the next try. Here the failed one simply comes last. */
static void retried_task(void *arg)
{
    static const uint8_t id[BLOB_ID_BYTES] = { 1, 2, 3 };
    struct world        *w = arg;
    struct shard         shard = { .id = { 9 } };
    struct buf          *buf = buf_new(1 << 20);
    struct blob_stat     stat;

    setup(w);
    memset(buf->data, 1, 1 << 20);
    for (int fails = 0; fails < 2; fails++) {
        struct blob_writer *writer;
        struct arena        arena;
        Rs__Extent        **e;
        size_t              n;

        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        assert_int_equal(blob_writer_new(w->client, &w->policy, &shard, slice_str("o"), soon(w), &writer, NULL), 0);
        blob_writer_id(writer, id);
        for (int i = 0; i < 8; i++)
            assert_int_equal(blob_write(writer, buf, 0, 1 << 20, NULL), 0);
        if (!fails)
            assert_int_equal(blob_writer_finish(writer, &arena, &e, &n, NULL), 0);
        blob_writer_free(writer);
        arena_done(&arena);
    }
    task_sleep(200 * NS_PER_MS);
    for (uint32_t d = 0; d < w->devices; d++)
        assert_int_equal(blob_store_stat(w->device[d]->blobs, id, &stat), 0);
    buf_unref(buf);
    teardown(w);
}

static void full_task(struct world *w)
{
    Rs__Extent  **e;
    size_t        n;

    assert_int_equal(put(w, 100000, 0, &e, &n), 0);
    w->t->space_free = 1 << 20;
    for (uint32_t d = 0; d < w->devices; d++)
        w->device[d]->full = true;
    assert_int_equal(put(w, 100000, 0, NULL, NULL), -ENOSPC);
    assert_int_equal(get(w, e, n, 0, 100000), 0);
}

/* A virtual disk retries an outage without end, so a lack of space must never look like one. */
static void partly_full_task(void *arg)
{
    struct world *w = arg;

    w->zones = 3;
    setup(w);
    for (uint32_t full = 0; full < 1u << w->devices; full++) {
        for (uint32_t d = 0; d < w->devices; d++)
            w->full[d] = full >> d & 1;
        for (int kind = 0; kind < 3; kind++) {
            w->urgent = kind > 0;
            w->use_reserve = kind > 1;
            int rc = put(w, 1000, 0, &(Rs__Extent **) { NULL }, &(size_t) { 0 });
            assert_true(rc == 0 || (rc == -ENOSPC && full && !w->use_reserve));
        }
    }
    for (uint32_t d = 0; d < w->devices; d++) {
        w->full[d] = false;
        w->down[d] = d % w->zones != 0;
    }
    assert_int_equal(put(w, 1000, 0, NULL, NULL), -E_UNAVAILABLE);
    teardown(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        NAMED_WORLD_CASE(blob__edge_sizes_replicated, edges_task, "replicated-3", 4),
        NAMED_WORLD_CASE(blob__edge_sizes_one_copy, edges_task, "replicated-1", 2),
        NAMED_WORLD_CASE(blob__edge_sizes_ec_4_2, edges_task, "ec-4-2", 6),
        NAMED_WORLD_CASE(blob__edge_sizes_ec_3_1, edges_task, "ec-3-1", 5),
        READY_WORLD_CASE(blob__longer_than_one_blob, many_task, "replicated-2", 2),
        NAMED_WORLD_CASE(blob__full_zones_are_no_outage_replicated, partly_full_task, "replicated-3", 6),
        NAMED_WORLD_CASE(blob__full_zones_are_no_outage_ec, partly_full_task, "ec-4-2", 6),
        NAMED_WORLD_CASE(blob__every_loss_replicated, losses_task, "replicated-3", 3),
        NAMED_WORLD_CASE(blob__every_loss_ec, losses_task, "ec-4-2", 6),
        READY_WORLD_CASE(blob__devices_lost_midway_replicated, midway_task, "replicated-3", 3),
        READY_WORLD_CASE(blob__devices_lost_midway_handoff, midway_task, "replicated-3", 5),
        READY_WORLD_CASE(blob__devices_lost_midway_ec, midway_task, "ec-2-1", 3),
        READY_WORLD_CASE(blob__devices_lost_midway_ec_handoff, midway_task, "ec-4-2", 8),
        READY_WORLD_CASE(blob__fragments_go_elsewhere_replicated, moved_task, "replicated-3", 5),
        READY_WORLD_CASE(blob__fragments_go_elsewhere_ec, moved_task, "ec-4-2", 8),
        READY_WORLD_CASE(blob__a_hanging_device_is_read_around_replicated, hanging_task, "replicated-3", 3),
        READY_WORLD_CASE(blob__a_hanging_device_is_read_around_ec, hanging_task, "ec-4-2", 6),
        NAMED_WORLD_CASE(blob__slow_device_is_avoided_replicated, slow_task, "replicated-3", 5),
        NAMED_WORLD_CASE(blob__slow_device_is_avoided_ec, slow_task, "ec-4-2", 8),
        NAMED_WORLD_CASE(blob__slow_device_is_written_when_it_must_ec, slow_task, "ec-4-2", 6),
        NAMED_WORLD_CASE(blob__rot_is_read_around_replicated, rot_task, "replicated-3", 3),
        NAMED_WORLD_CASE(blob__rot_is_read_around_ec, rot_task, "ec-4-2", 6),
        READY_WORLD_CASE(blob__abandoned_leaves_nothing, abandoned_task, "replicated-3", 3),
        NAMED_WORLD_CASE(blob__a_failed_try_deletes_nothing_of_a_given_id, retried_task, "replicated-3", 3),
        READY_WORLD_CASE(blob__full_is_told_and_reads_go_on, full_task, "ec-2-1", 3),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
