/* Discarding on full drives, behind writes that the journals have refused. */
#include <stdio.h>

#include "base/counter.h"
#include "proxy/block/disk/freeing.h"
#include "proxy/block/disk/pinned.h"
#include "proxy/block/disk/usage.h"
#include "storage/blob/blob_private.h"
#include "storage/blob/blob_room.h"
#include "tests/lib/cases.h"
#include "tests/lib/compare.h"
#include "tests/lib/disk_model.h"

enum { SIZE = 8 * MIB, WRITERS = 4, WRITE_BYTES = 128 * 1024, REFUSED_AT = SIZE / 2 };

struct writers {
    struct disk *disk;
    uint32_t next;
    int expected;
    struct wait_group done;
};

/* The file system has room, so the reserve is raised until only three quarters of it are free. */
static void set_full(struct disk_cluster *f, bool full)
{
    for (uint32_t i = 0; i < f->rows->devices; i++) {
        struct device *device = f->rows->device[i];

        assert_int_equal(device_space_refresh(device), 0);
        device->reserve_bytes = full ? device->free_bytes / 3 * 4 : MIB;
        assert_int_equal(device_space_refresh(device), 0);
        assert_true(device->full == full);
    }
}

static void writer(void *arg)
{
    struct writers *w = arg;
    struct buf_part part = {buf_new(WRITE_BYTES), 0, WRITE_BYTES};
    uint64_t offset = REFUSED_AT + (uint64_t)w->next++ * WRITE_BYTES;

    memset(part.buf->data, 1, WRITE_BYTES);
    assert_int_equal(disk_write(w->disk, offset, &part, 1, NULL), w->expected);
    buf_unref(part.buf);
    wait_group_done(&w->done);
}

static void start_writers(struct model *m, struct writers *w, int count, int expected)
{
    *w = (struct writers){.disk = m->disk, .expected = expected};
    memset(m->bytes + REFUSED_AT, 1, (size_t)count * WRITE_BYTES); /* Also refused writes commit later. */
    wait_group_add(&w->done, (uint32_t)count);
    for (int i = 0; i < count; i++)
        assert_int_equal(env_spawn(m->f->rows->env, "writer", writer, w), 0);
}

static void start_written(struct model *m, struct disk_cluster *f)
{
    disk_service_free(f->service);
    f->limits = (struct disk_limits){.batch_blocks = WRITE_BYTES / BLOCK_BYTES};
    f->service = disk_cluster_service(f);
    model_start(m, f, SIZE, 0);
    for (uint32_t at = 0; at < SIZE; at += MIB)
        model_write(m, at, MIB);
    model_write(m, 0, BLOCK_BYTES);
}

static void end_after_a_kill(struct model *m)
{
    model_check_all(m);
    disk_cluster_kill(m->f);
    set_full(m->f, false);
    model_open(m);
    model_check_all(m);
    model_end(m);
}

static void discard(struct disk_cluster *f, uint64_t offset, uint64_t end)
{
    int64_t refusals = counter_value("disk_writes_no_space");
    struct writers w;
    struct model m;

    start_written(&m, f);
    set_full(f, true);
    start_writers(&m, &w, WRITERS, -ENOSPC);
    wait_group_wait_shielded(&w.done);
    assert_compare(m.disk->space.abandoned, ==, WRITERS);
    assert_compare(counter_value("disk_writes_no_space"), ==, refusals + WRITERS);

    model_zero(&m, offset, end - offset);
    end_after_a_kill(&m);
}

static void full__a_discard_passes_refused_writes(struct disk_cluster *f)
{
    discard(f, REFUSED_AT + BLOCK_BYTES, SIZE);
}

static void full__so_does_one_that_begins_and_ends_inside_blocks(struct disk_cluster *f)
{
    discard(f, REFUSED_AT + DISK_SECTOR, SIZE - DISK_SECTOR);
}

static void full__a_discard_saves_the_writes_that_still_wait(struct disk_cluster *f)
{
    struct writers w;
    struct model m;

    start_written(&m, f);
    set_full(f, true);
    start_writers(&m, &w, WRITERS, 0);
    while (!m.disk->space.journal_refused_at)
        assert_int_equal(task_sleep(NS_PER_MS), 0);
    model_zero(&m, 0, REFUSED_AT);
    wait_group_wait_shielded(&w.done);
    end_after_a_kill(&m);
}

static bool no_room(void *ctx, uint16_t device, uint64_t *ret_room, uint64_t *ret_total)
{
    (void)ctx;
    (void)device;
    *ret_room = 0;
    *ret_total = (uint64_t)1024 * MIB;
    return true;
}

/* As if the nodes reported full drives, and writers had long waited in vain; or as if they reported room. */
static void report_full(struct model *m, bool full)
{
    int64_t now = env_now(m->f->service->env);

    m->f->service->o.directory.device_room = full ? no_room : NULL;
    m->f->service->room[0].until = 0;
    m->disk->space.full_since = now - 60 * NS_PER_S;
    m->disk->space.full_seen_at = now;
}

static void full__zeroing_parts_of_blocks_has_a_limit(struct disk_cluster *f)
{
    struct model m;

    start_written(&m, f);
    for (int episode = 0; episode < 2; episode++) {
        uint64_t block = 0;
        int rc = 0;

        for (; rc == 0 && block < SIZE / BLOCK_BYTES; block++) {
            uint64_t at = block * BLOCK_BYTES + (uint64_t)episode * DISK_SECTOR;

            report_full(&m, true);
            rc = disk_zero(m.disk, at, DISK_SECTOR, false, NULL);
            if (rc == 0)
                memset(m.bytes + at, 0, DISK_SECTOR);
        }
        assert_int_equal(rc, -ENOSPC);
        assert_compare(block - 1, ==, 256);
        model_zero(&m, SIZE - MIB, MIB);
        report_full(&m, false);
        model_write(&m, SIZE - MIB, BLOCK_BYTES);
    }
    end_after_a_kill(&m);
}

static void assert_writer_waits(struct model *m)
{
    struct writers w;

    start_writers(m, &w, 1, 0);
    assert_int_equal(task_sleep(200 * NS_PER_MS), 0);
    assert_compare(w.done.count, ==, 1);
    report_full(m, false);
    wait_group_wait_shielded(&w.done);
}

static void full__a_discard_renews_the_wait_of_writers_once_in_20_seconds(struct disk_cluster *f)
{
    struct model m;

    start_written(&m, f);
    report_full(&m, true);
    int64_t recently = m.disk->space.discarded_at = env_now(f->service->env) - 10 * NS_PER_S;
    model_zero(&m, 0, BLOCK_BYTES);
    assert_compare(m.disk->space.discarded_at, ==, recently);

    m.disk->space.discarded_at -= 11 * NS_PER_S;
    model_zero(&m, BLOCK_BYTES, BLOCK_BYTES);
    report_full(&m, true);
    assert_writer_waits(&m);
    end_after_a_kill(&m);
}

static void full__zeroed_parts_count_while_only_the_journals_refuse(struct disk_cluster *f)
{
    struct model m;
    uint64_t block = 0;
    int rc = 0;

    start_written(&m, f);
    set_full(f, true);
    for (; rc == 0 && block < 300; block++) {
        rc = disk_zero(m.disk, block * BLOCK_BYTES, DISK_SECTOR, false, NULL);
        memset(m.bytes + block * BLOCK_BYTES, 0, DISK_SECTOR); /* The next discard commits the refused one. */
    }
    assert_int_equal(rc, -ENOSPC);
    assert_compare(block - 1, ==, 256);
    model_zero(&m, SIZE - MIB, MIB);
    end_after_a_kill(&m);
}

static void full__so_does_a_large_discard_after_small_ones(struct disk_cluster *f)
{
    struct model m;

    start_written(&m, f);
    report_full(&m, true);
    model_zero(&m, 0, BLOCK_BYTES);
    m.disk->space.discarded_at -= 10 * NS_PER_S;
    model_zero(&m, MIB, (uint64_t)2 * MIB);
    report_full(&m, true);
    assert_writer_waits(&m);
    end_after_a_kill(&m);
}

/* As after a recovery on full drives that showed a batch which only one journal had. */
static int show_one_more(void *disk, bool exists, struct head *head, struct error *err)
{
    (void)exists;
    (void)err;
    head->shown_seq = ((const struct disk *)disk)->seq + 1;
    return 0;
}

/* Another drive takes its place among the shard's replicas. */
static struct ring *ring_without(const struct shard *shard, uint16_t gone)
{
    struct ring_device drives[6];
    uint16_t slots[2 * 3];
    struct ring_spec spec = {.epoch = ring_epoch(shard->ring),
                             .part_power = 1,
                             .replicas = 3,
                             .full = 2,
                             .devices = drives,
                             .device = slots};
    struct ring_set set;
    struct ring *ring;
    uint16_t spare = 0;

    ring_lookup(shard->ring, shard_partition(shard), &set);
    for (uint16_t id = 0; id < 6; id++) {
        if (id != gone)
            drives[spec.device_count++] = *ring_device(shard->ring, id);
        if (id != set.device[0] && id != set.device[1] && id != set.device[2])
            spare = id;
    }
    for (uint32_t i = 0; i < 2 * 3; i++)
        slots[i] = set.device[i % 3] == gone ? spare : set.device[i % 3];
    assert_int_equal(ring_new(&spec, &ring, NULL), 0);
    return ring;
}

static void full__the_wait_for_a_journal_ends_when_its_drive_leaves_the_ring(struct disk_cluster *f)
{
    struct error err = {0};
    struct model m;
    char advice[32];

    start_written(&m, f);
    uint16_t dead = m.disk->head.journal[1];
    struct ring *replaced = ring_without(&m.disk->shard, dead);
    assert_int_equal(own_head_update(m.disk, show_one_more, m.disk, f->soon, NULL), 0);
    disk_cluster_kill(f);
    row_cluster_down(f->rows->device[dead]);
    assert_int_equal(disk_open(f->service, &m.id, NULL, 0, f->soon, &m.disk, &err), -E_UNAVAILABLE);
    snprintf(advice, sizeof advice, "drive %u may have", dead);
    assert_non_null(strstr(err.text, advice));

    f->later = replaced;
    model_open(&m);
    model_write(&m, MIB, BLOCK_BYTES);
    model_check_all(&m);
    row_cluster_up(f->rows->device[dead]);
    model_end(&m);
    f->later = NULL;
    ring_unref(replaced);
}

static void full__writers_wait_for_room_that_is_expected(struct disk_cluster *f)
{
    struct model m;

    start_written(&m, f);
    report_full(&m, true);
    m.disk->space.full_since += 50 * NS_PER_S;
    disk_expect_room(f->service);
    assert_writer_waits(&m);
    end_after_a_kill(&m);
}

static bool upload_waits(struct disk_cluster *f, uint16_t policy)
{
    struct blob_places places = {.policy = &f->policies[policy], .ring = policy ? f->wide : f->rows->ring};

    return blob_await_room(f->blobs, &places, f->soon);
}

static bool room_at_second_look(void *ctx, uint16_t device, uint64_t *ret_room, uint64_t *ret_total)
{
    const struct disk_cluster *f = ctx;
    bool has_waited = f->blobs->room.full_since[0] != 0;

    (void)device;
    *ret_total = UINT64_C(1) << 40;
    *ret_room = has_waited ? *ret_total : 0;
    return true;
}

static void full__uploads_wait_anew_only_after_room_has_come(struct disk_cluster *f)
{
    struct blob_places places = {.policy = &f->policies[0], .ring = f->rows->ring, .count = 1, .alive = 1};
    struct blob_room *room = &f->blobs->room;

    f->blobs->directory.device_room = room_at_second_look;
    blob_expect_room(f->blobs);
    blob_pace_write(f->blobs, &places, MIB, f->soon);
    assert_true(room->full_since[0] != 0);
    room->full_since[0] -= 30 * NS_PER_S;
    assert_true(upload_waits(f, 0));

    room->full_since[0] -= 30 * NS_PER_S; /* No room has come this time. */
    assert_false(upload_waits(f, 0));
    f->blobs->directory.device_room = NULL;
}

/* Returns whether writers that have waited for a minute go on after one look at the head. */
static bool writers_go_on(struct model *m, struct disk_freeing *freeing)
{
    struct disk_cluster *f = m->f;
    int64_t now = env_now(f->service->env);

    report_full(m, true);
    f->blobs->room.freeing_until[0] = f->blobs->room.full_since[0] = now - 60 * NS_PER_S;
    f->blobs->room.forget_at[0] = TASK_FOREVER;
    disk_expect_room(f->service);
    assert_true(disk_follow_freeing(f->service, freeing));
    bool volumes_wait = !space_waited_enough(m->disk);
    assert_true(upload_waits(f, 0) == volumes_wait);
    return volumes_wait;
}

static void let_cleaner_look(struct disk *disk)
{
    disk->cleaner.looked_at = 0;
    (void)clean_tick(disk);
    while (disk->cleaner.looking)
        assert_int_equal(task_sleep(NS_PER_MS), 0);
}

/* The lock holds the round up, as a long scan would. */
static void full__writers_wait_as_long_as_the_freeing_advances(struct disk_cluster *f)
{
    struct model m;

    start_written(&m, f);
    struct disk_freeing freeing = {.disk = m.id};
    struct cleaner *cleaner = &m.disk->cleaner;
    assert_int_equal(credit_take(&m.disk->clean_lock, 1, f->soon), 0);
    model_write(&m, 0, MIB);
    assert_int_equal(disk_pack(m.disk, true), 0);
    report_full(&m, true);
    while (!m.disk->clean_lock.waiting || !cleaner->round_began) {
        let_cleaner_look(m.disk);
        assert_int_equal(task_sleep(NS_PER_MS), 0);
    }
    cleaner->round_began -= 60 * NS_PER_S;
    for (int i = 0; i < 3; i++) {
        let_cleaner_look(m.disk);
        assert_true(writers_go_on(&m, &freeing));
    }

    cleaner->retry_ms = 1000;
    for (cleaner->failed_rounds = 1; cleaner->failed_rounds < 3; cleaner->failed_rounds++) {
        let_cleaner_look(m.disk);
        assert_true(writers_go_on(&m, &freeing));
    }
    let_cleaner_look(m.disk);
    (void)writers_go_on(&m, &freeing);
    let_cleaner_look(m.disk);
    assert_false(writers_go_on(&m, &freeing));
    credit_give(&m.disk->clean_lock, 1);
    report_full(&m, false);
    end_after_a_kill(&m);
}

static void await_cleaner(struct disk *disk)
{
    do {
        (void)clean_tick(disk);
        assert_int_equal(task_sleep(NS_PER_MS), 0);
    } while (disk->cleaning || clean_due(disk));
}

static void full__blocks_discarded_before_their_segment_is_stored_are_freed(struct disk_cluster *f)
{
    struct model m;

    start_written(&m, f);
    assert_int_equal(disk_pack(m.disk, true), 0);
    for (uint32_t at = 0; at < MIB; at += WRITE_BYTES / 2)
        model_write(&m, at, WRITE_BYTES / 2);
    report_full(&m, true);
    model_zero(&m, 0, SIZE);
    await_cleaner(m.disk);
    assert_compare(m.disk->draft_first->blocks, ==, MIB / BLOCK_BYTES);

    int64_t cleared = counter_value("disk_segments_cleared");
    assert_int_equal(disk_pack(m.disk, true), 0);
    await_cleaner(m.disk);
    assert_compare(counter_value("disk_segments_cleared"), >, cleared);
    report_full(&m, false);
    end_after_a_kill(&m);
}

/* Gives data only to a drive that the cluster's rings lack. */
static struct ring *ring_apart(const struct disk_cluster *f)
{
    struct ring_device drives[] = {*ring_device(f->wide, 0), *ring_device(f->wide, 1)};
    uint16_t apart = (uint16_t)f->rows->devices, slots[] = {apart, apart};
    struct ring_spec spec = {.epoch = 1,
                             .part_power = 1,
                             .replicas = 1,
                             .full = 2,
                             .devices = drives,
                             .device_count = 2,
                             .device = slots};
    struct ring *ring;

    drives[0].weight = 0;
    drives[1].id = apart;
    assert_int_equal(ring_new(&spec, &ring, NULL), 0);
    return ring;
}

static void full__writers_wait_only_for_freeing_on_their_drives(struct disk_cluster *f)
{
    struct ring *shared = f->wide, *apart = ring_apart(f);
    struct model m;

    start_written(&m, f);
    blob_note_freeing(f->blobs, 1);
    report_full(&m, true);
    assert_false(space_waited_enough(m.disk));
    assert_true(upload_waits(f, 0));

    f->wide = apart;
    assert_true(upload_waits(f, 1));
    assert_false(upload_waits(f, 0));
    f->later = apart; /* Room for the journals helps only a disk that has room for its data. */
    report_full(&m, true);
    assert_true(space_waited_enough(m.disk));
    report_full(&m, false);
    assert_false(space_waited_enough(m.disk));
    f->later = NULL;
    f->wide = shared;
    ring_unref(apart);
    end_after_a_kill(&m);
}

static uint64_t percent_free[6]; /* 0: the drive is silent. */

static bool listed_room(void *ctx, uint16_t device, uint64_t *ret_room, uint64_t *ret_total)
{
    (void)ctx;
    *ret_total = UINT64_C(100) << 30;
    *ret_room = percent_free[device] << 30;
    return percent_free[device] != 0;
}

static uint16_t drives_up;

static bool listed_up(void *ctx, uint16_t device)
{
    (void)ctx;
    return device < drives_up;
}

static void full__a_policy_with_a_machine_away_lacks_room_only_near_the_end(struct disk_cluster *f)
{
    const struct blob_directory real = f->service->o.directory;
    const uint16_t coded = 1;

    f->service->o.directory.device_room = listed_room;
    f->service->o.directory.device_up = listed_up;
    drives_up = 4;
    memcpy(percent_free, (uint64_t[]){9, 9, 9, 9, 0, 0}, sizeof percent_free);
    assert_int_equal(disk_measure_lack(f->service, coded).bytes, 0);
    memcpy(percent_free, (uint64_t[]){1, 1, 1, 1, 0, 0}, sizeof percent_free);
    assert_true(disk_measure_lack(f->service, coded).bytes > 0);
    drives_up = 2;
    assert_int_equal(disk_measure_lack(f->service, coded).bytes, 0);
    f->service->o.directory = real;
}

static void full__a_policy_with_a_silent_drive_lacks_no_room(struct disk_cluster *f)
{
    const uint16_t coded = 1;

    f->service->o.directory.device_room = listed_room;
    memcpy(percent_free, (uint64_t[]){9, 90, 90, 90, 90, 90}, sizeof percent_free);
    struct disk_lack lack = disk_measure_lack(f->service, coded);
    assert_true(lack.bytes > 0 && !lack.urgent &&
                !lack.critical); /* Each of its blobs needs all six drives. */
    memcpy(percent_free, (uint64_t[]){1, 1, 1, 1, 1, 1}, sizeof percent_free);
    assert_true(disk_measure_lack(f->service, coded).critical);
    percent_free[3] = 0;
    assert_int_equal(disk_measure_lack(f->service, coded).bytes, 0);
    f->service->o.directory.device_room = NULL;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DISK_CASE(full__a_discard_passes_refused_writes),
        DISK_CASE(full__so_does_one_that_begins_and_ends_inside_blocks),
        DISK_CASE(full__a_discard_saves_the_writes_that_still_wait),
        DISK_CASE(full__zeroing_parts_of_blocks_has_a_limit),
        DISK_CASE(full__a_discard_renews_the_wait_of_writers_once_in_20_seconds),
        DISK_CASE(full__so_does_a_large_discard_after_small_ones),
        DISK_CASE(full__zeroed_parts_count_while_only_the_journals_refuse),
        DISK_CASE(full__the_wait_for_a_journal_ends_when_its_drive_leaves_the_ring),
        DISK_CASE(full__writers_wait_for_room_that_is_expected),
        DISK_CASE(full__uploads_wait_anew_only_after_room_has_come),
        DISK_CASE(full__writers_wait_as_long_as_the_freeing_advances),
        DISK_CASE(full__writers_wait_only_for_freeing_on_their_drives),
        DISK_CASE(full__blocks_discarded_before_their_segment_is_stored_are_freed),
        DISK_CASE(full__a_policy_with_a_silent_drive_lacks_no_room),
        DISK_CASE(full__a_policy_with_a_machine_away_lacks_room_only_near_the_end),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
