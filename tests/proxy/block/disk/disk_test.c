/* Virtual disks over real rows, journals and blobs: every write is compared with a plain array, also after kills. */
#include "tests/lib/test.h"

#include <stdlib.h>

#include "base/counter.h"
#include "base/rng.h"
#include "proxy/block/disk/forward.h"
#include "proxy/block/disk/needs.h"
#include "proxy/block/disk/relocate.h"
#include "storage/blob/blob_store.h"
#include "tests/lib/disk_model.h"
#include "proxy/block/disk/usage.h"
#include "tests/lib/cases.h"

/* --- The simplest. --- */

static void written(struct disk_cluster *f)
{
    struct model m;

    model_start(&m, f, 8 * MIB, 0);
    model_check_all(&m);
    model_write(&m, 0, 4096);
    model_write(&m, 8 * MIB - 4096, 4096);
    model_write(&m, 512, 512);
    model_write(&m, 4096 * 5 + 1024, 4096 * 3);
    model_check_all(&m);
    disk_cluster_kill(f);
    model_open(&m);
    model_check_all(&m);
    disk_close(m.disk);
    model_open(&m);
    model_check_all(&m);
    model_end(&m);
}

/* What a writer wrote into a segment that was begun while he recovered is found by the next one. */
static void killed_twice(struct disk_cluster *f)
{
    struct model m;

    model_start(&m, f, 4 * MIB, 0);
    model_write(&m, 0, 4096);
    disk_cluster_kill(f);
    model_open(&m);
    model_write(&m, MIB, MIB);
    disk_cluster_kill(f);
    model_open(&m);
    model_check_all(&m);
    model_end(&m);
}

/* --- Everything at random. --- */

static void random_step(struct model *m)
{
    uint64_t sectors = m->size / DISK_SECTOR, from = rng_below(&m->rng, sectors);
    uint64_t most = sectors - from < 4096 ? sectors - from : 4096, n = 1 + rng_below(&m->rng, most);

    if (rng_chance(&m->rng, 1, 2)) {   /* Aligned, and small. */
        from = from / 8 * 8;
        n = sectors - from < 8 ? sectors - from : 8;
    }
    if (rng_chance(&m->rng, 1, 40)) {
        struct error err = { 0 };
        if (disk_checkpoint(m->disk, &err))
            fail_msg("checkpoint: %s", err.text);
    }
    switch (rng_below(&m->rng, 10)) {
    case 0:
        model_zero(m, from * DISK_SECTOR, n * DISK_SECTOR);
        break;
    case 1: case 2: case 3:
        model_check(m, from * DISK_SECTOR, (uint32_t)n * DISK_SECTOR);
        break;
    default:
        model_write(m, from * DISK_SECTOR, (uint32_t)n * DISK_SECTOR);
    }
}

static void at_random(struct disk_cluster *f, uint16_t policy)
{
    struct model m;

    model_start(&m, f, 20 * MIB + 1536, policy);
    for (int round = 0; round < 6; round++) {
        for (int i = 0; i < 150; i++)
            random_step(&m);
        if (round % 2) {
            disk_close(m.disk);
        } else {
            disk_cluster_kill(f);
        }
        model_open(&m);
        model_check_all(&m);
    }
    model_end(&m);
}

static void random_copies(struct disk_cluster *f)
{
    at_random(f, 0);
}

static void random_fragments(struct disk_cluster *f)
{
    at_random(f, 1);
}

static void random_compressed(struct disk_cluster *f)
{
    at_random(f, 1 | COMPRESSED);
}

static void disk__the_same_compressed(void **state)
{
    uint64_t from = counter_value("disk_compressed_from"), to = counter_value("disk_compressed_to");

    (void)state;
    disk_cluster_run(random_compressed);
    assert_true(counter_value("disk_compressed_from") - from > 2 * (counter_value("disk_compressed_to") - to));
}

/* --- Space. --- */

/* What the table says is in use is what the map names; after a checkpoint without later changes. */
static void check_counts(struct model *m)
{
    struct disk *disk = m->disk;
    uint64_t     blocks = (m->size + BLOCK_BYTES - 1) / BLOCK_BYTES, places[NODE_SPOTS];
    uint32_t     sums[NODE_SPOTS], *live, segments;

    assert_int_equal(disk_checkpoint(disk, NULL), 0);
    assert_int_equal(disk->map.now.count, 0);
    segments = disk->table.count * GROUP_SEGMENTS;
    live = calloc(segments, sizeof *live);
    for (uint64_t at = 0; at < blocks; at += NODE_SPOTS) {
        uint32_t n = blocks - at < NODE_SPOTS ? (uint32_t)(blocks - at) : NODE_SPOTS;

        assert_int_equal(map_look(disk, at, n, places, sums, NULL), 0);
        for (uint32_t i = 0; i < n; i++)
            for (uint32_t g = 0; place_stored(places[i]) && g < disk->table.count; g++)
                if (disk->table.group[g]->about.number == place_segment(places[i]) / GROUP_SEGMENTS)
                    live[g * GROUP_SEGMENTS + place_segment(places[i]) % GROUP_SEGMENTS]++;
    }
    for (uint32_t i = 0; i < segments; i++) {
        const struct segment segment = group_segment(disk->table.group[i / GROUP_SEGMENTS], i % GROUP_SEGMENTS), *s = &segment;

        if (s->leaf != SEGMENT_MAP && s->live != live[i])
            fail_msg("segment %llu of %u blocks, leaf %x, state %u: %u blocks are said to be in use, and %u are",
                     (unsigned long long)disk->table.group[i / GROUP_SEGMENTS]->about.number * GROUP_SEGMENTS + i % GROUP_SEGMENTS,
                     s->blocks, s->leaf, s->state, s->live, live[i]);
    }
    free(live);
}

static uint64_t bytes_stored(struct disk_cluster *f)
{
    struct blob_usage usage;
    uint64_t          bytes = 0;

    for (uint32_t i = 0; i < f->rows->devices; i++) {
        blob_store_usage(f->rows->device[i]->blobs, &usage);
        bytes += usage.live_bytes;
    }
    return bytes;
}

static void overwritten(struct disk_cluster *f)
{
    struct model m;

    model_start(&m, f, 4 * MIB, 0);
    for (int round = 0; round < 8; round++) {
        for (uint32_t at = 0; at < 4 * MIB; at += MIB)
            model_write(&m, at, MIB);
        for (int i = 0; i < 30; i++)
            random_step(&m);
        check_counts(&m);
        if (round == 4) {
            disk_cluster_kill(f);
            model_open(&m);
        }
    }
    model_check_all(&m);
    /* Deletions that a busy machine had no time for are done after the next checkpoints. */
    for (int i = 0; i < 20 && bytes_stored(f) > 3 * 12 * MIB; i++) {
        model_write(&m, 0, MIB);
        check_counts(&m);
    }
    /* Three copies of the disk, half of it in segments that are not wholly dead, and a little for the map. */
    assert_in_range(bytes_stored(f), 3 * 4 * MIB, 3 * 12 * MIB);
    model_end(&m);
}

/* Small limits, so that the cleaner works all the time. */
static void cleaned(struct disk_cluster *f)
{
    struct model m;
    int64_t      cleared = counter_value("disk_segments_cleared"), moved = counter_value("disk_blocks_bundled");

    disk_service_free(f->service);
    f->limits = (struct disk_limits) { .draft_blocks = 256, .batch_blocks = 64, .dead_blocks = 512, .fresh_blocks = 1024, .direct_blocks = 100 };
    f->service = disk_cluster_service(f);
    for (uint16_t policy = 0; policy < 2; policy++) {
        model_start(&m, f, 8 * MIB, policy ? policy | COMPRESSED : policy);
        for (int round = 0; round < 6; round++) {
            for (int i = 0; i < 300; i++)
                random_step(&m);
            if (round % 3 == 2) {
                disk_cluster_kill(f);
                model_open(&m);
            }
            while (m.disk->cleaning || m.disk->checkpointing)
                task_sleep(NS_PER_MS);
            check_counts(&m);
        }
        model_check_all(&m);
        model_end(&m);
    }
    assert_true(counter_value("disk_segments_cleared") > cleared + 20);
    assert_true(counter_value("disk_blocks_bundled") > moved + 100);
}

/* Neither a checkpoint nor cleaning is due by the limits that hold under load. */
static void settled(struct disk_cluster *f)
{
    struct model m;

    disk_service_free(f->service);
    f->limits = (struct disk_limits) { .draft_blocks = 256, .batch_blocks = 64, .dead_blocks = 2048, .settle_ms = 100 };
    f->service = disk_cluster_service(f);
    model_start(&m, f, 8 * MIB, 0);
    for (int closes = 0; closes < 2; closes++) {
        if (closes)
            f->service->o.limits.settle_ms = 60000;
        for (uint32_t at = 0; at < 8 * MIB; at += MIB)
            model_write(&m, at, MIB);
        for (int i = 0; i < 100; i++)
            model_write(&m, rng_below(&m.rng, 128) * 65536, 65536);
        if (closes) {
            struct disk_usage usage;

            disk_close(m.disk);
            assert_int_equal(disk_usage(f->service, &m.id, f->soon, &usage, NULL), 0);
            assert_true(usage.due);
            assert_int_equal(disk_maintain(f->service, &m.id, usage.epoch, f->soon, NULL), 0);
        }
        while (!closes && bytes_stored(f) > 3 * 11 * MIB && env_now(f->service->env) < f->soon)
            task_sleep(10 * NS_PER_MS);
        assert_in_range(bytes_stored(f), 3 * 7 * MIB, 3 * 11 * MIB);
    }
    model_open(&m);
    model_check_all(&m);
    model_end(&m);
}

/* --- Devices that are lost. --- */

static void change(struct model *m, int steps)
{
    for (int i = 0; i < steps; i++)
        random_step(m);
}

/* A majority of each row's three replicas must stay: they are neighbours in the ring. */
static void lose_devices(struct disk_cluster *f)
{
    static const uint16_t lost[] = { 0, 3 };
    struct model          m;

    for (uint16_t policy = 0; policy < 2; policy++) {
        model_start(&m, f, 8 * MIB, policy);
        change(&m, 60);
        for (int i = 0; i < 2; i++) {
            row_cluster_down(f->rows->device[lost[i]]);
            change(&m, 60);
            assert_int_equal(disk_checkpoint(m.disk, NULL), 0);   /* Whatever the policy, segments can be stored. */
            model_check_all(&m);
            disk_cluster_kill(f);
            model_open(&m);
            model_check_all(&m);
        }
        for (int i = 0; i < 2; i++)
            row_cluster_up(f->rows->device[lost[i]]);
        change(&m, 60);
        disk_close(m.disk);
        model_open(&m);
        model_check_all(&m);
        model_end(&m);
    }
}

/* As after a time in which only two devices were in service. */
static void third_journal(struct disk_cluster *f)
{
    struct model m;

    model_start(&m, f, 4 * MIB, 0);
    change(&m, 20);
    m.disk->journals.count = m.disk->head.journals = 2;
    change(&m, 20);
    assert_int_equal(m.disk->journals.count, 3);
    assert_int_equal(m.disk->head.journals, 3);
    disk_cluster_kill(f);
    model_open(&m);
    model_check_all(&m);
    model_end(&m);
}

/* The rows' ring of a later epoch, in which a device has no share. */
static struct ring *without(const struct ring *ring, uint16_t id)
{
    struct ring_device device[6];
    uint16_t           table[64 * 3];
    struct ring_spec   spec = { .epoch = ring_epoch(ring) + 1, .hash_seed = ring_hash_seed(ring), .part_power = (uint8_t)ring_part_power(ring),
                                .replicas = 3, .full = ring_partitions(ring), .devices = device, .device = table };
    struct ring       *ret;

    for (uint16_t i = 0; i < 6; i++) {
        device[spec.device_count] = *ring_device(ring, i);
        device[spec.device_count++].weight = i != id;
    }
    for (uint32_t p = 0; p < ring_partitions(ring) && p < 64; p++) {
        struct ring_set set;
        ring_lookup(ring, p, &set);
        memcpy(&table[p * 3], set.device, 3 * sizeof table[0]);
    }
    assert_int_equal(ring_new(&spec, &ret, NULL), 0);
    return ret;
}

static bool has_journal(const struct disk *disk, uint16_t device)
{
    for (uint32_t i = 0; i < disk->head.journals; i++)
        if (disk->head.journal[i] == device)
            return true;
    return false;
}

static void empty_a_device(struct disk_cluster *f)
{
    struct model m;
    struct shard shard = { .ring = f->rows->ring };
    bool         needed = false;

    model_start(&m, f, 4 * MIB, 0);
    change(&m, 20);
    uint16_t     device = m.disk->head.journal[1];
    struct ring *later = without(f->rows->ring, device);

    memcpy(shard.id, m.id.bytes, SHARD_ID_BYTES);
    assert_int_equal(disk_needs_journal(f->rows->client, &shard, device, f->soon, &needed), 0);
    assert_true(needed);
    f->later = later;
    disk_rings_changed(f->service);   /* Nobody writes. */
    while (has_journal(m.disk, device))
        task_sleep(NS_PER_MS);
    assert_int_equal(m.disk->head.journals, 3);
    assert_int_equal(disk_needs_journal(f->rows->client, &shard, device, f->soon, &needed), 0);
    assert_false(needed);
    change(&m, 20);
    assert_false(has_journal(m.disk, device));
    disk_cluster_kill(f);
    model_open(&m);
    model_check_all(&m);
    model_end(&m);
    f->later = NULL;
    ring_unref(later);
}

static void disk__goes_on_while_two_devices_are_lost(void **state)
{
    int64_t degraded = counter_value("blob_writes_degraded"), replaced = counter_value("disk_journals_replaced");

    (void)state;
    disk_cluster_run(lose_devices);
    assert_true(counter_value("blob_writes_degraded") > degraded);
    assert_true(counter_value("disk_journals_replaced") > replaced);
}

/* --- Snapshots and what is made of them. --- */

static void snapshot(struct model *m, uint8_t n)
{
    struct disk_id id = id_of(n);
    struct error   err = { 0 };

    if (disk_snapshot(m->f->service, &m->id, &id, 1, m->f->soon, &err))
        fail_msg("snapshot: %s", err.text);
}

/* A clone of m's snapshot n, whose content was 'bytes'; the model takes them. */
static void clone_from(struct model *m, uint8_t n, uint8_t *bytes, uint8_t child, struct model *ret)
{
    struct disk_id    snap = id_of(n);
    struct disk_shape shape = { .size = m->size, .parent = &m->id, .snapshot = &snap };
    struct error      err = { 0 };

    *ret = (struct model) { .f = m->f, .size = m->size, .bytes = bytes, .id = id_of(child) };
    rng_init(&ret->rng, child, 2);
    if (disk_create(m->f->service, &ret->id, &shape, m->f->soon, &err))
        fail_msg("clone: %s", err.text);
    model_open(ret);
}

static uint8_t *copy(const struct model *m)
{
    uint8_t *bytes = malloc(m->size);

    memcpy(bytes, m->bytes, m->size);
    return bytes;
}

/* Another process reads it, or a snapshot of it, while it goes on here. */
static void read_only(struct model *m, const struct disk_id *snapshot, uint8_t *bytes)
{
    struct model         reader = { .f = m->f, .size = m->size, .bytes = bytes };
    struct disk_service *here = m->f->service, *there = disk_cluster_service(m->f);
    struct buf_part      part = { buf_new(4096), 0, 4096 };
    struct error         err = { 0 };

    if (disk_open(there, &m->id, snapshot, DISK_READ_ONLY, m->f->soon, &reader.disk, &err))
        fail_msg("open to read: %s", err.text);
    model_check_all(&reader);
    assert_int_equal(disk_write(reader.disk, 0, &part, 1, NULL), -EROFS);
    buf_unref(part.buf);
    disk_close(reader.disk);
    disk_service_free(there);
    m->f->service = here;
    model_write(m, 0, 4096);
}

/* Closes the only draft as early versions could: its index does not have the group's record. */
static void index_without_group(struct disk *disk)
{
    struct draft       *draft = disk->draft_last;
    struct text         text = { .limit = UINT32_MAX };
    struct bytes_reader reader;
    struct record       r;

    index_begin(&text, NULL, 0);
    bytes_reader_init(&reader, text_slice(&disk->history));
    while (record_next(&reader, &r) == 1)
        if (r.kind == RECORD_AT)
            record_put_at(&text, r.first, (uint32_t)r.count, r.place, r.sums);
    assert_int_equal(segment_close(disk, draft->number, draft->chunk, draft->blocks * BLOCK_BYTES, text_slice(&text), &draft->index), 0);
    draft->index.seq = disk->seq;
    draft->marks = disk->marks;
    text_done(&text);
    assert_int_equal(disk_pack(disk, false), 0);
}

static void early_index(struct disk_cluster *f)
{
    struct model   m, child;
    struct disk_id snap = id_of(101);
    int64_t        repaired = counter_value("disk_indexes_repaired");

    model_start(&m, f, 4 * MIB, 1);
    model_write(&m, 8192, 40960);
    index_without_group(m.disk);
    snapshot(&m, 101);
    uint8_t *then = copy(&m);
    disk_close(m.disk);
    model_open(&m);
    assert_int_equal(counter_value("disk_indexes_repaired"), repaired + 1);
    model_check_all(&m);
    read_only(&m, &snap, then);
    clone_from(&m, 101, then, 102, &child);
    check_counts(&child);
    model_check_all(&child);
    model_end(&child);

    /* A checkpoint deletes what the table does not know under its right epoch, and makes the repair last. */
    check_counts(&m);
    disk_cluster_kill(f);
    repaired = counter_value("disk_indexes_repaired");
    model_open(&m);
    assert_int_equal(counter_value("disk_indexes_repaired"), repaired);
    model_check_all(&m);
    model_end(&m);
}

static void migrations(struct disk_cluster *f)
{
    struct model m, child;

    model_start(&m, f, 6 * MIB, 0);
    change(&m, 40);
    snapshot(&m, 101);
    clone_from(&m, 101, copy(&m), 11, &child);
    for (int step = 1; step <= 4; step++) {
        struct disk_migration to = { .policy = (step + 1) / 2 % 2, .compress = step / 2 % 2 };
        change(&child, 20);
        assert_int_equal(disk_migrate(f->service, &child.id, &to, NULL), 0);
        assert_false(child.disk->head.cloned);
        for (uint32_t g = 0; g < child.disk->table.count; g++) {
            const struct group *group = child.disk->table.group[g];
            bool                outdated = group->about.policy != to.policy || group->about.number < child.disk->head.rewrite_below;
            for (uint32_t i = 0; outdated && i < GROUP_SEGMENTS; i++)   /* The parent's stay in the table. */
                assert_true(group->about.number < child.disk->head.own_group ? !group_segment(group, i).live : group_segment(group, i).state == SEGMENT_NONE);
        }
        model_check_all(&child);
    }
    model_end(&child);
    model_end(&m);
}

static void snapshots(struct disk_cluster *f)
{
    struct model     m, one, two;
    uint8_t         *first;
    struct disk_id   s1 = id_of(101);
    struct disk_info info;

    model_start(&m, f, 6 * MIB, 0);
    change(&m, 40);
    snapshot(&m, 101);
    first = copy(&m);
    snapshot(&m, 101);   /* Again: there is nothing to do. */
    change(&m, 40);
    read_only(&m, NULL, m.bytes);
    read_only(&m, &s1, first);
    clone_from(&m, 101, copy(&(struct model) { .bytes = first, .size = m.size }), 11, &one);
    model_check_all(&one);
    change(&one, 40);
    disk_cluster_kill(f);
    model_open(&m);
    model_open(&one);
    model_check_all(&m);
    model_check_all(&one);
    assert_int_equal(disk_flatten(f->service, &one.id, f->soon, NULL), 0);
    assert_false(one.disk->head.cloned);
    model_check_all(&one);
    snapshot(&one, 102);
    clone_from(&one, 102, copy(&one), 12, &two);
    change(&two, 20);
    change(&one, 20);
    model_check_all(&two);
    model_check_all(&one);

    /* Back to the first. */
    assert_int_equal(disk_revert(f->service, &m.id, &s1, f->soon, NULL), -EBUSY);
    disk_close(m.disk);
    assert_int_equal(disk_revert(f->service, &m.id, &s1, f->soon, NULL), 0);
    free(m.bytes);
    m.bytes = first;
    model_open(&m);
    model_check_all(&m);
    change(&m, 20);
    model_check_all(&m);

    /* What has clones stays for them, unseen. */
    assert_int_equal(disk_delete(f->service, &m.id, f->soon, NULL), -EBUSY);
    model_end(&m);
    assert_int_equal(disk_snapshot_delete(f->service, &m.id, &s1, f->soon, NULL), 0);
    assert_int_equal(disk_delete(f->service, &m.id, f->soon, NULL), 0);
    assert_int_equal(disk_info(f->service, &m.id, f->soon, &info, NULL), -ENOENT);
    model_check_all(&one);
    model_check_all(&two);
    model_end(&two);
    assert_int_equal(disk_delete(f->service, &two.id, f->soon, NULL), 0);
    model_check_all(&one);
    model_end(&one);
    assert_int_equal(disk_delete(f->service, &one.id, f->soon, NULL), 0);
}

/* A map without a single node has a checkpoint, too. */
static void nothing_written(struct disk_cluster *f)
{
    struct model m, one;

    model_start(&m, f, MIB, 1);
    snapshot(&m, 101);
    clone_from(&m, 101, copy(&m), 11, &one);
    assert_int_equal(disk_flatten(f->service, &one.id, f->soon, NULL), 0);
    assert_false(one.disk->head.cloned);
    model_check_all(&one);
    model_end(&one);
    model_end(&m);
}

/* Seed 1000899 of the scenario "disks": the clone was written anew while a snapshot of what it had been was on its way. */
static void hold_and_parent(struct disk_cluster *f)
{
    struct disk_id parents = id_of(101), snap = id_of(102);
    struct model   m, one;
    struct error   err = { 0 };
    uint64_t       token;

    model_start(&m, f, MIB, 0);
    change(&m, 40);
    snapshot(&m, 101);
    clone_from(&m, 101, copy(&m), 11, &one);
    uint8_t *was = copy(&one);
    assert_int_equal(disk_hold(one.disk, &token), 0);
    assert_int_equal(disk_release(one.disk, token), 0);
    model_write(&one, 0, MIB);
    assert_int_equal(disk_checkpoint(one.disk, &err), 0);
    assert_true(one.disk->head.cloned);
    assert_int_equal(disk_keep(one.disk, token, &snap, 7, f->soon, &err), 0);
    model_end(&m);
    assert_int_equal(disk_snapshot_delete(f->service, &m.id, &parents, f->soon, NULL), 0);
    assert_int_equal(disk_delete(f->service, &m.id, f->soon, NULL), 0);
    assert_int_equal(disk_checkpoint(one.disk, &err), 0);
    read_only(&one, &snap, was);
    free(was);
    model_end(&one);
}

static void resized(struct disk_cluster *f)
{
    struct model     m;
    struct disk_info info;

    model_start(&m, f, MIB + 512, 1);
    change(&m, 20);
    assert_int_equal(disk_resize(f->service, &m.id, MIB, f->soon, NULL), -EINVAL);
    assert_int_equal(disk_resize(f->service, &m.id, 5 * MIB, f->soon, NULL), 0);
    m.bytes = realloc(m.bytes, 5 * MIB);
    memset(m.bytes + m.size, 0, 5 * MIB - m.size);
    m.size = 5 * MIB;
    assert_int_equal(disk_size(m.disk), m.size);
    change(&m, 20);
    model_check_all(&m);
    disk_close(m.disk);
    assert_int_equal(disk_resize(f->service, &m.id, 5 * MIB, f->soon, NULL), 0);   /* Also when nobody has it open. */
    assert_int_equal(disk_info(f->service, &m.id, f->soon, &info, NULL), 0);
    assert_int_equal(info.size, m.size);
    assert_int_equal(info.owner, 0);
    model_open(&m);
    model_check_all(&m);
    model_end(&m);
}

/* --- Reading ahead. --- */

static void read_in_order(struct disk_cluster *f)
{
    struct model m;
    uint64_t     hits, ahead;

    model_start(&m, f, 8 * MIB, 0);
    for (uint32_t at = 0; at < 8; at++)
        model_write(&m, at * MIB, MIB);   /* Straight into segments. */
    hits = counter_value("disk_cache_hits");
    ahead = counter_value("disk_blocks_ahead");
    for (uint32_t at = 0; at < 8 * MIB; at += 16384)
        model_check(&m, at, 16384);
    assert_true(counter_value("disk_cache_hits") - hits > 1800);   /* Of 2048 blocks. */
    assert_in_range(counter_value("disk_blocks_ahead") - ahead, 1800, 2048);
    ahead = counter_value("disk_blocks_ahead");
    for (uint32_t i = 0; i < 100; i++)
        model_check(&m, rng_below(&m.rng, 2048) * 4096, 4096);
    assert_in_range(counter_value("disk_blocks_ahead") - ahead, 0, 64);   /* Two may be neighbours. */
    model_end(&m);
}

struct visits {
    uint64_t moved, cost;
};

static int count_visit(void *ctx, uint64_t moved_bytes, uint64_t cost)
{
    struct visits *visits = ctx;

    visits->moved += moved_bytes;
    visits->cost += cost;
    return 0;
}

static struct visits relocate(struct model *m)
{
    struct visits          visits = { 0 };
    struct disk_relocation how = { .from = &m->f->policies[0], .visited = count_visit, .ctx = &visits };

    assert_int_equal(disk_relocate(m->f->service, &m->id, &how, NULL), 0);
    return visits;
}

static int note_segment(void *ctx, const struct group_about *group, const struct blob_ref *segment)
{
    (void)group;
    *(struct blob_ref *)ctx = *segment;
    return 0;
}

static bool is_needed(struct model *m, const struct blob_ref *segment, bool copies)
{
    uint8_t              needed;
    struct disk_question question = { .disk = m->id, .blobs = segment->id, .count = 1, .copies = copies, .fresh = true, .needed = &needed };

    assert_int_equal(disk_needs(m->f->service, &question, m->f->soon), 0);
    return needed;
}

static void relocated(struct disk_cluster *f)
{
    struct model    m, child;
    struct blob_ref segment, moved;

    model_start(&m, f, 4 * MIB, 0);
    model_write(&m, 0, 4096);
    snapshot(&m, 101);
    clone_from(&m, 101, copy(&m), 11, &child);
    for (uint32_t at = 0; at < 4 * MIB; at += MIB / 2)
        model_write(&m, at, MIB / 2);
    disk_close(m.disk);
    f->policies[0].successor = &f->policies[1];
    assert_true(relocate(&m).moved >= 4 * MIB);
    struct visits again = relocate(&m);
    assert_true(again.moved == 0 && again.cost > 0);

    model_end(&child);
    disk_cluster_kill(f);   /* Empties the caches. */
    model_open(&m);
    uint64_t slow = counter_value("disk_reads_repeated"), late = counter_value("blob_fetches_failed");
    model_check(&m, 4096, 4 * MIB - 4096);
    assert_in_range(counter_value("disk_reads_repeated") - slow, 0, counter_value("blob_fetches_failed") - late);
    assert_int_equal(needs_each(f->service, &m.id, note_segment, &segment), 0);
    assert_true(is_needed(&m, &segment, true) && !is_needed(&m, &segment, false));
    model_end(&m);

    /* The disk's rows stay for the clone, which does not need the last segment. */
    assert_int_equal(disk_delete(f->service, &m.id, f->soon, NULL), 0);
    assert_int_equal(forward_read(f->service, &m.id, segment.id, &moved, NULL), 0);
    assert_false(is_needed(&m, &segment, true));
    assert_int_equal(disk_delete(f->service, &child.id, f->soon, NULL), 0);
    assert_int_equal(forward_read(f->service, &m.id, segment.id, &moved, NULL), -ENOENT);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST_CASE("disk__write_is_read_after_kill_and_close", .on_disks = written),
        TEST_CASE("disk__large_write_survives_kills_before_and_after", .on_disks = killed_twice),
        TEST_CASE("disk__random_changes_like_a_plain_array", .on_disks = random_copies),
        TEST_CASE("disk__the_same_on_an_erasure_code", .on_disks = random_fragments),
        cmocka_unit_test(disk__the_same_compressed),
        TEST_CASE("disk__what_was_overwritten_takes_no_space", .on_disks = overwritten),
        TEST_CASE("disk__cleaning_moves_what_lives", .on_disks = cleaned),
        TEST_CASE("disk__garbage_goes_when_it_rests_or_closes", .on_disks = settled),
        TEST_CASE("disk__an_index_without_its_group_is_repaired", .on_disks = early_index),
        cmocka_unit_test(disk__goes_on_while_two_devices_are_lost),
        TEST_CASE("disk__has_three_journals_again_when_it_can", .on_disks = third_journal),
        TEST_CASE("disk__journals_leave_a_device_that_is_to_be_empty", .on_disks = empty_a_device),
        TEST_CASE("snapshot__is_what_was_there_for_clones_and_reverts", .on_disks = snapshots),
        TEST_CASE("migration__leaves_nothing_under_the_old_policy", .on_disks = migrations),
        TEST_CASE("removal__copies_are_read_directly_and_go_with_their_segments", .on_disks = relocated),
        TEST_CASE("clone__of_an_empty_disk_is_flattened", .on_disks = nothing_written),
        TEST_CASE("clone__keeps_its_parent_for_a_snapshot_on_its_way", .on_disks = hold_and_parent),
        TEST_CASE("disk__grows_while_it_is_open", .on_disks = resized),
        TEST_CASE("disk__what_is_read_in_order_is_fetched_ahead", .on_disks = read_in_order),
    };
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);   /* A pattern: "disk__*". */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
