/* What storage/disk_log/disk_log.h promises: epochs that fence for good, batches without gaps, and what was acknowledged read back. */
#include "tests/lib/test.h"

#include "base/bytes.h"
#include "base/counter.h"
#include "base/schedule/flow.h"
#include "proto/storage.pb-c.h"
#include "storage/disk_log/disk_log.h"
#include "tests/storage/env_posix.h"

enum { SEGMENT = 256 * 1024, PAGES = 64 };

struct world {
    struct test_env *t;
    struct hlc       hlc;
    struct device   *device;
    struct disk_log *log;
    char             path[128];
    uint64_t         segment_bytes;   /* 0: SEGMENT. */
    bool             use_reserve;     /* Of the batches. */
};

WAITS static int reopen_code(struct world *w)
{
    struct device_options o = { .id = 3, .path = w->path, .cluster_id = 77, .journal_segment_bytes = 64 * 1024,
                                .disk_segment_bytes = w->segment_bytes ? w->segment_bytes : SEGMENT, .disk_segments = 2 };
    struct error          err = { 0 };
    int                   rc;

    w->device = device_close(w->device);
    rc = device_open(&w->t->env, &w->hlc, &o, &w->device, &err);
    if (rc)
        assert_string_not_equal(err.text, "");
    w->log = rc ? NULL : w->device->disk_log;
    return rc;
}

WAITS static void reopen(struct world *w)
{
    assert_int_equal(reopen_code(w), 0);
}

/* Disk 'n'. */
static const uint8_t *id(uint32_t n)
{
    static uint8_t ids[8][DISK_ID_BYTES];

    put_u32le(ids[n % 8], n);
    return ids[n % 8];
}

/* Bytes that tell their disk and sequence number. */
static void fill(uint8_t *out, uint32_t disk, uint64_t last, size_t size)
{
    for (size_t i = 0; i < size; i++)
        out[i] = (uint8_t)(disk * 31 + last * 7 + i + i / 251);
}

WAITS static int append(struct world *w, uint32_t disk, uint64_t epoch, uint64_t previous, uint64_t last, uint64_t trimmed,
                        uint32_t size)
{
    struct buf       *buf = buf_new(size + 1);
    struct buf_part   parts[2] = { { buf, 0, size / 3 }, { buf, size / 3, size - size / 3 } };
    struct disk_batch batch = { .epoch = epoch, .previous = previous, .last = last, .trimmed = trimmed, .parts = parts,
                                .part_count = 2, .use_reserve = w->use_reserve };
    int               rc;

    fill(buf->data, disk, last, size);
    rc = disk_log_append(w->log, id(disk), &batch);
    buf_unref(buf);
    return rc;
}

WAITS static struct disk_log_state open_disk(struct world *w, uint32_t disk, uint64_t epoch)
{
    struct disk_log_state state = { 0 };

    assert_int_equal(disk_log_open(w->log, id(disk), epoch, &state), 0);
    assert_int_equal(state.epoch, epoch);
    return state;
}

/* Reads everything behind 'after' and checks the bytes; returns the last sequence number. */
WAITS static uint64_t check(struct world *w, uint32_t disk, uint64_t epoch, uint64_t after, uint32_t *ret_batches)
{
    struct disk_log_page pages[PAGES];
    uint8_t             *expected = malloc(DISK_BATCH_MAX);
    uint32_t             count = 0, total = 0;
    bool                 more = true;

    while (more) {
        assert_int_equal(disk_log_read(w->log, id(disk), epoch, after, 300 * 1024, pages, PAGES, &count, &more), 0);
        for (uint32_t i = 0; i < count; i++) {
            struct slice part = buf_part_slice(&pages[i].part);

            if (total + i)
                assert_int_equal(pages[i].previous, after);
            fill(expected, disk, pages[i].last, part.size);
            assert_memory_equal(part.data, expected, part.size);
            after = pages[i].last;
            buf_unref(pages[i].part.buf);
        }
        total += count;
        assert_true(count || !more);
    }
    free(expected);
    if (ret_batches)
        *ret_batches = total;
    return after;
}

static void run(void **task)
{
    struct world w = { .t = test_env_new() };

    snprintf(w.path, sizeof w.path, "%s/d", w.t->dir);
    hlc_init(&w.hlc, &w.t->env);
    test_env_run(w.t, (task_fn)*task, &w);
    test_env_free(w.t);
}

#define CASE(name) { #name, run, NULL, NULL, (void *)(name) }

static void disk_log__batches_are_read_back(void *arg)
{
    struct world         *w = arg;
    struct disk_log_state s;
    uint32_t              batches;

    reopen(w);
    assert_int_equal(append(w, 1, 1, 0, 1, 0, 10), -ENOENT);
    s = open_disk(w, 1, 1);
    assert_int_equal(s.first + s.last, 0);
    for (uint32_t i = 0; i < 100; i++)
        assert_int_equal(append(w, 1, 1, 2 * i, 2 * i + 2, 0, i * 97), 0);
    for (int life = 0; life < 3; life++) {
        s = open_disk(w, 1, 1);
        assert_int_equal(s.first, 0);
        assert_int_equal(s.last, 200);
        assert_int_equal(check(w, 1, 1, 0, &batches), 200);
        assert_int_equal(batches, 100);
        assert_int_equal(check(w, 1, 1, 150, &batches), 200);
        assert_int_equal(batches, 25);
        reopen(w);
    }
    device_close(w->device);
}

struct mixed {
    struct world     *w;
    uint32_t          begun;
    struct wait_group done;
};

/* Disks 1 to 6 are of one project, and disk 7 of another. */
WAITS static void append_in_crowd(void *arg)
{
    struct mixed *c = arg;
    uint32_t      disk = ++c->begun;

    task_set_flow((struct flow) { .project = disk == 7 ? 2 : 1 });
    assert_int_equal(append(c->w, disk, 1, 1, 2, 0, FLOW_SMALL_BYTES), 0);
    for (uint32_t from = 2; disk == 7 && from < 7; from++) {
        task_sleep(NS_PER_MS);   /* The round trip. */
        assert_int_equal(append(c->w, disk, 1, from, from + 1, 0, FLOW_SMALL_BYTES), 0);
    }
    wait_group_done(&c->done);
}

/* So that the drive's speed, which sets a project's share, is the same everywhere, and no wait for a batch runs out. */
static int64_t frozen_at;

static int64_t frozen_clock(struct env *env)
{
    (void)env;
    return frozen_at;
}

static void disk_log__projects_share_a_commit(void *arg)
{
    static struct env_ops ops;
    struct mixed          c = { .w = arg };

    frozen_at = env_now(&c.w->t->env) + 3600 * NS_PER_S;
    ops = *c.w->t->env.ops;
    ops.now = frozen_clock;
    c.w->t->env.ops = &ops;
    c.w->segment_bytes = 8 * SEGMENT;
    reopen(c.w);
    for (uint32_t disk = 1; disk <= 7; disk++) {
        task_set_flow((struct flow) { .project = disk == 7 ? 2 : 1 });
        open_disk(c.w, disk, 1);
        assert_int_equal(append(c.w, disk, 1, 0, 1, 0, 100), 0);
    }
    task_set_flow((struct flow) { .project = 1 });
    int64_t commits = counter_value("disk_log_commits");
    wait_group_add(&c.done, 7);
    for (int i = 0; i < 7; i++)
        assert_int_equal(env_spawn(&c.w->t->env, "writer", append_in_crowd, &c), 0);
    wait_group_wait_shielded(&c.done);
    /* One batch fills a share, and the second project has a batch in every commit. */
    assert_int_equal(counter_value("disk_log_commits") - commits, 6);
    for (uint32_t disk = 1; disk <= 7; disk++)
        assert_int_equal(check(c.w, disk, 1, 0, NULL), disk == 7 ? 7 : 2);
    device_close(c.w->device);
}

static void disk_log__epochs_fence_also_after_a_restart(void *arg)
{
    struct world         *w = arg;
    struct disk_log_state s = { 0 };

    reopen(w);
    open_disk(w, 1, 5);
    assert_int_equal(append(w, 1, 5, 0, 1, 0, 100), 0);
    assert_int_equal(open_disk(w, 1, 7).last, 1);
    for (int life = 0; life < 3; life++) {
        assert_int_equal(append(w, 1, 5, 1, 2, 0, 100), -E_FENCED);
        assert_int_equal(append(w, 1, 5, 0, 1, 0, 100), -E_FENCED);   /* Also what is there already. */
        assert_int_equal(append(w, 1, 8, 1, 2, 0, 100), -E_BEHIND);
        assert_int_equal(disk_log_open(w->log, id(1), 6, &s), -E_FENCED);
        assert_int_equal(s.epoch, 7);
        assert_int_equal(disk_log_trim(w->log, id(1), 6, 1), -E_FENCED);
        assert_int_equal(disk_log_drop(w->log, id(1), 6), -E_FENCED);
        reopen(w);
    }
    assert_int_equal(append(w, 1, 7, 1, 2, 0, 100), 0);
    device_close(w->device);
}

static void disk_log__only_what_follows_is_taken(void *arg)
{
    struct world *w = arg;

    reopen(w);
    open_disk(w, 1, 1);
    assert_int_equal(append(w, 1, 1, 0, 3, 0, 100), 0);
    assert_int_equal(append(w, 1, 1, 4, 5, 0, 100), -E_STALE);
    assert_int_equal(append(w, 1, 1, 2, 5, 0, 100), -E_STALE);
    assert_int_equal(append(w, 1, 1, 0, 3, 0, 100), 0);   /* Again. */
    assert_int_equal(append(w, 1, 1, 3, 5, 0, 100), 0);
    assert_int_equal(append(w, 1, 1, 0, 3, 0, 100), 0);
    assert_int_equal(append(w, 1, 1, 3, 3, 0, 100), -E_LIMIT);
    /* What an earlier writer left is not the new one's, even if the numbers are. */
    open_disk(w, 1, 2);
    assert_int_equal(append(w, 1, 2, 3, 5, 0, 100), -E_STALE);
    assert_int_equal(append(w, 1, 2, 5, 6, 0, 100), 0);
    assert_int_equal(check(w, 1, 2, 0, NULL), 6);
    device_close(w->device);
}

/* Several batches of one disk are on their way at once, and share a sync. */
struct flight {
    struct world *w;
    uint64_t      next;
    uint32_t      left;
    int           rc;
};

static void fly(void *arg)
{
    struct flight *f = arg;
    uint64_t       last = ++f->next;
    int            rc = append(f->w, 1, 1, last - 1, last, 0, 4096);

    f->rc = f->rc ? f->rc : rc;
    f->left--;
}

static void disk_log__batches_on_their_way_share_a_sync(void *arg)
{
    struct world *w = arg;
    struct flight f = { .w = w, .left = 100 };
    uint64_t      writes;

    reopen(w);
    open_disk(w, 1, 1);
    writes = w->t->writes;
    for (uint32_t i = 0; i < 100; i++)
        assert_int_equal(env_spawn(&w->t->env, "batch", fly, &f), 0);
    while (f.left)
        task_yield();
    assert_int_equal(f.rc, 0);
    assert_true(w->t->writes - writes < 10);
    assert_int_equal(check(w, 1, 1, 0, NULL), 100);
    device_close(w->device);
}

static void disk_log__a_device_that_joins_begins_anew(void *arg)
{
    struct world *w = arg;

    reopen(w);
    open_disk(w, 1, 1);
    for (uint32_t i = 0; i < 5; i++)
        assert_int_equal(append(w, 1, 1, i, i + 1, 0, 1000), 0);
    open_disk(w, 1, 2);
    /* What it holds from another writer is given up, although the numbers are lower. */
    assert_int_equal(append(w, 1, 2, DISK_LOG_ANEW, 4, 3, 2000), 0);
    assert_int_equal(append(w, 1, 2, 4, 9, 3, 2000), 0);
    /* The same call comes again, late: what followed stays. */
    assert_int_equal(append(w, 1, 2, DISK_LOG_ANEW, 4, 3, 2000), 0);
    assert_int_equal(append(w, 1, 2, DISK_LOG_ANEW, 8, 2, 2000), -E_STALE);
    for (int life = 0; life < 2; life++) {
        assert_int_equal(open_disk(w, 1, 2).first, 3);
        assert_int_equal(check(w, 1, 2, 0, NULL), 9);
        reopen(w);
    }
    assert_int_equal(append(w, 1, 2, DISK_LOG_ANEW, 21, 20, 2000), 0);
    assert_int_equal(append(w, 1, 2, DISK_LOG_ANEW, 4, 3, 2000), -E_STALE);
    assert_int_equal(check(w, 1, 2, 0, NULL), 21);
    device_close(w->device);
}

/* --- Trimming. --- */

static void disk_log__what_an_idle_disk_holds_is_copied_forward(void *arg)
{
    struct world *w = arg;
    int64_t       copied = counter_value("disk_log_copied_bytes");
    char          path[160];
    struct env_entry *entries;
    uint32_t      count, batches;

    reopen(w);
    open_disk(w, 1, 1);
    open_disk(w, 2, 7);
    open_disk(w, 3, 3);
    for (uint32_t i = 0; i < 20; i++)
        assert_int_equal(append(w, 1, 1, i, i + 1, 0, 3000), 0);
    for (uint64_t i = 0; i < 3000; i++) {
        assert_int_equal(append(w, 3, 3, i, i + 1, i > 10 ? i - 10 : 0, 4096), 0);
        if (i == 1500)
            assert_int_equal(disk_log_trim(w->log, id(1), 1, 5), 0);
    }
    assert_true(counter_value("disk_log_copied_bytes") - copied > 20 * 3000);
    for (int life = 0; life < 2; life++) {
        assert_int_equal(check(w, 1, 1, 5, &batches), 20);
        assert_int_equal(batches, 15);
        assert_int_equal(open_disk(w, 2, 7).last, 0);
        assert_int_equal(append(w, 2, 6, 0, 1, 0, 1), -E_FENCED);
        assert_int_equal(check(w, 3, 3, 2990, NULL), 3000);
        reopen(w);
    }
    /* 3000 * 8 KiB went through it. */
    snprintf(path, sizeof path, "%s/disks", w->path);
    assert_int_equal(env_list(&w->t->env, path, &entries, &count), 0);
    assert_in_range(count, 2, 8);
    free(entries);
    device_close(w->device);
}

static void disk_log__room_is_given_back(void *arg)
{
    struct world     *w = arg;
    char              path[160];
    struct env_entry *entries;
    uint32_t          most, count;

    reopen(w);
    open_disk(w, 1, 1);
    for (uint32_t i = 0; i < 100; i++)
        assert_int_equal(append(w, 1, 1, i, i + 1, 0, 100 * 1024), 0);
    snprintf(path, sizeof path, "%s/disks", w->path);
    assert_int_equal(env_list(&w->t->env, path, &entries, &most), 0);
    free(entries);
    assert_true(most >= 50);
    assert_int_equal(disk_log_trim(w->log, id(1), 1, 100), 0);
    for (uint32_t i = 0; i < 10000 && w->t->env.group.count; i++)
        task_yield();   /* A task sees to it. */
    assert_int_equal(env_list(&w->t->env, path, &entries, &count), 0);
    free(entries);
    assert_in_range(count, 2, 5);
    assert_int_equal(append(w, 1, 1, 100, 101, 100, 1), 0);
    reopen(w);
    assert_int_equal(open_disk(w, 1, 1).last, 101);
    device_close(w->device);
}

static void disk_log__a_dropped_disk_is_remembered_for_an_hour(void *arg)
{
    struct world         *w = arg;
    struct disk_log_state s;
    uint64_t              i = 0;

    reopen(w);
    open_disk(w, 1, 4);
    open_disk(w, 3, 1);
    assert_int_equal(append(w, 1, 4, 0, 1, 0, 100), 0);
    assert_int_equal(disk_log_drop(w->log, id(1), 4), 0);
    assert_int_equal(disk_log_drop(w->log, id(2), 5), 0);   /* Never seen, and yet it shall not come. */
    for (int life = 0; life < 2; life++) {
        assert_int_equal(append(w, 1, 4, 1, 2, 0, 100), -E_GONE);
        assert_int_equal(disk_log_open(w->log, id(1), 4, &s), -E_GONE);
        assert_int_equal(disk_log_open(w->log, id(2), 5, &s), -E_GONE);
        assert_int_equal(disk_log_drop(w->log, id(1), 4), 0);
        for (uint64_t to = i + 1000; i < to; i++)   /* Enough for some rounds of the journal. */
            assert_int_equal(append(w, 3, 1, i, i + 1, i, 4096), 0);
        reopen(w);
    }
    assert_int_equal(open_disk(w, 2, 6).last, 0);
    w->t->ahead = 3601 * NS_PER_S;
    for (uint64_t to = i + 1000; i < to; i++)
        assert_int_equal(append(w, 3, 1, i, i + 1, i, 4096), 0);
    assert_int_equal(append(w, 1, 4, 1, 2, 0, 100), -ENOENT);
    device_close(w->device);
}

/* --- Limits and faults. --- */

static void disk_log__limits_of_a_disk(void *arg)
{
    struct world *w = arg;
    uint64_t      i = 0;
    int           rc = 0;

    w->segment_bytes = 8 << 20;
    reopen(w);
    open_disk(w, 1, 1);
    assert_int_equal(append(w, 1, 1, 0, 1, 0, DISK_BATCH_MAX + 1), -E_LIMIT);
    while (rc == 0) {
        rc = append(w, 1, 1, i, i + 1, 0, DISK_BATCH_MAX);
        i += rc == 0;
    }
    assert_int_equal(rc, -E_OVERLOAD);
    assert_int_equal(i, DISK_UNTRIMMED_MAX / (DISK_BATCH_MAX + DISK_BATCH_COST));
    assert_int_equal(check(w, 1, 1, i - 3, NULL), i);
    open_disk(w, 2, 1);
    assert_int_equal(append(w, 2, 1, 0, 1, 0, 10), 0);   /* It is the disk's limit. */
    assert_int_equal(append(w, 1, 1, i, i + 1, 1, DISK_BATCH_MAX), 0);
    device_close(w->device);
}

static void disk_log__limit_of_the_journal(void *arg)
{
    struct world *w = arg;
    uint64_t      i = 0;
    int           rc = 0;

    w->segment_bytes = 64 * 1024;
    reopen(w);
    open_disk(w, 1, 1);
    open_disk(w, 2, 1);
    while (rc == 0 && i < 10000) {
        rc = append(w, 1, 1, i, i + 1, 0, 12000);
        i += rc == 0;
    }
    assert_int_equal(rc, -E_OVERLOAD);
    assert_in_range(i, 900, 1300);   /* 254 segments; what is copied lies closer together. */
    assert_int_equal(append(w, 2, 1, 0, 1, 0, 10), -E_OVERLOAD);
    for (int life = 0; life < 2; life++) {   /* New writers are let in, and read. */
        assert_int_equal(open_disk(w, 1, 2 + (uint64_t)life).last, i);
        assert_int_equal(check(w, 1, 2 + (uint64_t)life, 0, NULL), i);
        reopen(w);
    }
    assert_int_equal(disk_log_trim(w->log, id(1), 3, i), 0);
    for (int turn = 0; turn < 20000; turn++)
        task_yield();
    assert_int_equal(append(w, 2, 1, 0, 1, 0, 10), 0);
    assert_int_equal(append(w, 1, 3, i, i + 1, 0, 12000), 0);
    device_close(w->device);
}

static void disk_log__limit_of_the_queue(void *arg)
{
    enum { TOO_MANY = 4096 + 300 };
    struct world *w = arg;
    struct flight f = { .w = w, .left = TOO_MANY };
    int64_t       batches, overload;

    reopen(w);
    open_disk(w, 1, 1);
    batches = counter_value("disk_log_batches");
    overload = counter_value("disk_log_overload");
    for (uint32_t i = 0; i < TOO_MANY; i++)
        assert_int_equal(env_spawn(&w->t->env, "batch", fly, &f), 0);
    while (f.left)
        task_yield();
    batches = counter_value("disk_log_batches") - batches;
    overload = counter_value("disk_log_overload") - overload;
    assert_int_equal(f.rc, -E_OVERLOAD);
    assert_int_equal(batches + overload, TOO_MANY);
    assert_in_range(batches, 4096, 4096 + 256);   /* Those that wait, and those of the first append. */
    device_close(w->device);
}

struct crowd {
    struct world *w;
    uint32_t      next, left;
    int           rc;
};

static void open_many(void *arg)
{
    struct crowd         *c = arg;
    struct disk_log_state state;
    uint8_t               disk[DISK_ID_BYTES] = { 0 };

    while (c->next < DISK_LOGS_MAX && c->rc == 0) {
        put_u32le(disk, c->next++);
        c->rc = disk_log_open(c->w->log, disk, 1, &state);
    }
    c->left--;
}

static void disk_log__limit_of_disks(void *arg)
{
    struct world         *w = arg;
    struct crowd          c = { .w = w, .left = 200 };
    struct disk_log_state state;
    uint64_t              writes;

    w->segment_bytes = 2 << 20;
    reopen(w);
    for (uint32_t i = 0; i < 200; i++)
        assert_int_equal(env_spawn(&w->t->env, "open", open_many, &c), 0);
    while (c.left)
        task_yield();
    assert_int_equal(c.rc, 0);
    for (int life = 0; life < 2; life++) {
        assert_int_equal(disk_log_open(w->log, id(DISK_LOGS_MAX), 1, &state), -E_LIMIT);
        assert_int_equal(append(w, 5, 1, life, life + 1, 0, 100), 0);
        reopen(w);
    }
    /* Many epochs are remembered in few appends: copying them comes to an end. */
    for (int i = 0; i < 20000; i++)
        task_yield();
    writes = w->t->writes;
    for (int i = 0; i < 1000; i++)
        task_yield();
    assert_int_equal(w->t->writes, writes);
    assert_int_equal(disk_log_drop(w->log, id(7), 1), 0);
    assert_int_equal(disk_log_open(w->log, id(DISK_LOGS_MAX), 1, &state), -E_LIMIT);
    w->t->ahead = 3601 * NS_PER_S;
    assert_int_equal(disk_log_open(w->log, id(DISK_LOGS_MAX), 1, &state), 0);
    device_close(w->device);
}

static void disk_log__full_device_refuses_before_it_writes(void *arg)
{
    struct world *w = arg;
    uint64_t      i = 0;
    int           rc = 0;

    reopen(w);
    open_disk(w, 1, 1);
    w->t->space_free = 1;
    w->device->full = true;
    while (rc == 0 && i < 1000) {
        rc = append(w, 1, 1, i, i + 1, 0, 4096);
        i += rc == 0;
    }
    assert_int_equal(rc, -ENOSPC);
    assert_int_equal(open_disk(w, 1, 2).last, i);   /* A new writer is let in, and reads. */
    assert_int_equal(check(w, 1, 2, 0, NULL), i);
    w->t->space_free = 0;
    w->device->full = false;
    assert_int_equal(append(w, 1, 2, i, i + 1, 0, 4096), 0);
    device_close(w->device);
}

static void disk_log__batches_before_a_discard_use_the_reserve_but_do_not_exhaust_it(void *arg)
{
    struct world *w = arg;

    reopen(w);
    open_disk(w, 1, 1);
    assert_int_equal(append(w, 1, 1, 0, 1, 0, 4096), 0);
    w->t->space_free = w->device->reserve_bytes / 4 + SEGMENT;
    assert_int_equal(device_space_refresh(w->device), 0);
    assert_int_equal(append(w, 1, 1, 1, 2, 0, 4096), -ENOSPC);

    uint64_t i = 1;
    int      rc;
    w->use_reserve = true;
    while ((rc = append(w, 1, 1, i, i + 1, 0, 4096)) == 0 && i < 1000)
        i++;
    assert_int_equal(rc, -ENOSPC);
    assert_in_range(i * 4096, SEGMENT / 4, 2 * SEGMENT);
    assert_int_equal(append(w, 1, 1, i, i + 1, 0, 64), 0);
    w->t->space_free = w->device->reserve_bytes / 8 * 3;   /* What is left above 5/16 is the cleaner's. */
    assert_int_equal(device_space_refresh(w->device), 0);
    assert_int_equal(append(w, 1, 1, i + 1, i + 2, 0, 4096), -ENOSPC);
    w->t->space_free = w->device->reserve_bytes / 2;   /* Other blobs stop here. */
    assert_int_equal(device_space_refresh(w->device), 0);
    assert_int_equal(append(w, 1, 1, i + 1, i + 2, 0, 4096), 0);
    assert_int_equal(check(w, 1, 1, 0, NULL), i + 2);
    w->t->space_free = 0;
    device_close(w->device);
}

static void disk_log__growth_of_the_journal_shows_that_the_device_is_full(void *arg)
{
    struct world *w = arg;
    uint64_t      i = 0;
    int           rc = 0;

    reopen(w);
    open_disk(w, 1, 1);
    w->t->space_free = 1;
    while (rc == 0 && i < 1000) {
        rc = append(w, 1, 1, i, i + 1, 0, 64 * 1024);
        i += rc == 0;
    }
    assert_int_equal(rc, -ENOSPC);
    assert_in_range(i * 64 * 1024, 0, 3 * SEGMENT);
    w->t->space_free = 0;
    device_close(w->device);
}

static void disk_log__a_failed_write_fails_the_device(void *arg)
{
    struct world *w = arg;
    uint64_t      last;

    reopen(w);
    open_disk(w, 1, 1);
    assert_int_equal(append(w, 1, 1, 0, 1, 0, 4096), 0);
    w->t->fail_sync_after = 1;
    assert_int_equal(append(w, 1, 1, 1, 2, 0, 4096), -E_DEVICE);
    assert_int_equal(w->device->state, DEVICE_FAILED);
    assert_int_equal(append(w, 1, 1, 1, 2, 0, 4096), -E_DEVICE);
    reopen(w);
    last = open_disk(w, 1, 2).last;
    assert_in_range(last, 1, 2);   /* Nobody was told. */
    assert_int_equal(check(w, 1, 2, 0, NULL), last);
    device_close(w->device);
}

static void scribble(struct world *w, uint64_t offset)
{
    char  path[160];
    FILE *f;

    snprintf(path, sizeof path, "%s/disks/journal-000000", w->path);
    f = fopen(path, "r+");
    assert_non_null(f);
    fseek(f, (long)offset, SEEK_SET);
    fputc(0x5a, f);
    fclose(f);
}

static void disk_log__rot_is_not_handed_out(void *arg)
{
    struct world        *w = arg;
    struct disk_log_page pages[PAGES];
    uint32_t             count;
    bool                 more;

    reopen(w);
    open_disk(w, 1, 1);
    for (uint32_t i = 0; i < 4; i++)
        assert_int_equal(append(w, 1, 1, i, i + 1, 0, 4096), 0);
    scribble(w, 4096 + 4096 + 8192 + 200);   /* In the second batch. */
    assert_int_equal(disk_log_read(w->log, id(1), 1, 2, 1 << 20, pages, PAGES, &count, &more), 0);
    assert_int_equal(count, 2);
    for (uint32_t i = 0; i < count; i++)
        buf_unref(pages[i].part.buf);
    assert_int_equal(disk_log_read(w->log, id(1), 1, 0, 1 << 20, pages, PAGES, &count, &more), -E_DEVICE);
    assert_int_equal(w->device->state, DEVICE_FAILED);
    assert_int_equal(reopen_code(w), -E_CORRUPT);   /* Later batches prove the loss. */
}

static void disk_log__a_missing_journal_is_found(void *arg)
{
    struct world *w = arg;
    char          command[256];

    reopen(w);
    reopen(w);   /* Without disks there is none. */
    open_disk(w, 1, 1);
    w->device = device_close(w->device);
    snprintf(command, sizeof command, "rm -r %s/disks", w->path);
    assert_int_equal(system(command), 0);
    assert_int_equal(reopen_code(w), -E_CORRUPT);
}

struct sight {
    uint32_t              count;
    struct disk_log_about one, two;
};

static void see(void *ctx, const struct disk_log_about *about)
{
    struct sight *s = ctx;

    s->count++;
    *(about->disk[0] == 1 ? &s->one : &s->two) = *about;
}

static void disk_log__can_be_looked_at_when_stopped(void *arg)
{
    struct world *w = arg;
    struct sight  s = { 0 };
    struct error  err = { 0 };
    char          path[160];

    snprintf(path, sizeof path, "%s/disks", w->path);
    reopen(w);
    assert_int_equal(disk_log_inspect(&w->t->env, path, see, &s, &err), -ENOENT);
    open_disk(w, 1, 3);
    open_disk(w, 2, 4);
    for (uint32_t i = 0; i < 5; i++)
        assert_int_equal(append(w, 1, 3, i, i + 1, 0, 1000), 0);
    assert_int_equal(append(w, 1, 3, 5, 6, 2, 1000), 0);
    assert_int_equal(disk_log_drop(w->log, id(2), 4), 0);
    w->device = device_close(w->device);
    for (int again = 0; again < 2; again++) {
        s.count = 0;
        assert_int_equal(disk_log_inspect(&w->t->env, path, see, &s, &err), 0);
        assert_int_equal(s.count, 2);
        assert_int_equal(s.one.state.epoch, 3);
        assert_int_equal(s.one.state.first, 2);
        assert_int_equal(s.one.state.last, 6);
        assert_int_equal(s.one.batches, 4);
        assert_int_equal(s.one.bytes, 4000);
        assert_true(s.two.dropped && !s.one.dropped);
    }
}

/* --- By RPC. --- */

static struct rpc_message *last_reply;

WAITS static int call(struct world *w, struct rpc *rpc, enum storage_method method, ProtobufCMessage *head, struct buf *payload)
{
    struct rpc_message *m = rpc_message_new();
    int                 rc;

    m->head = head;
    if (payload)
        assert_int_equal(rpc_message_add(m, payload, 0, 5000), 0);
    last_reply = rpc_message_unref(last_reply);
    rc = rpc_call(rpc, w->t->env.node_id, (uint16_t)method, 0, m, env_now(&w->t->env) + 10 * NS_PER_S, &last_reply, NULL);
    rpc_message_unref(m);
    return rc;
}

static void disk_log__is_served(void *arg)
{
    struct world           *w = arg;
    struct rpc             *rpc = rpc_new(&w->t->env, 1);
    struct storage_service *service;
    struct buf             *buf = buf_new(5000);
    uint8_t                 disk[DISK_ID_BYTES] = { 9 };
    ProtobufCBinaryData     name = { sizeof disk, disk };
    Rs__DiskLogOpen         open = RS__DISK_LOG_OPEN__INIT;
    Rs__DiskLogAppend       add = RS__DISK_LOG_APPEND__INIT;
    Rs__DiskLogRead         read = RS__DISK_LOG_READ__INIT;
    Rs__DiskLogDrop         drop = RS__DISK_LOG_DROP__INIT;

    reopen(w);
    assert_int_equal(storage_service_new(rpc, &w->hlc, &service), 0);
    assert_int_equal(storage_service_add(service, w->device), 0);
    open.device = add.device = read.device = drop.device = 3;
    open.disk = add.disk = read.disk = drop.disk = name;
    open.epoch = add.epoch = read.epoch = drop.epoch = 4;
    assert_int_equal(call(w, rpc, METHOD_DISK_LOG_OPEN, &open.base, NULL), 0);
    for (uint32_t i = 0; i < 100; i++) {
        memset(buf->data, (int)i, 5000);
        add.previous = i;
        add.last = i + 1;
        assert_int_equal(call(w, rpc, METHOD_DISK_LOG_APPEND, &add.base, buf), 0);
    }
    read.after = 10;
    assert_int_equal(call(w, rpc, METHOD_DISK_LOG_READ, &read.base, NULL), 0);
    {
        const Rs__DiskLogBatches *r = (const Rs__DiskLogBatches *)last_reply->head;

        assert_int_equal(r->previous, 10);
        assert_int_equal(r->n_last, 90);
        assert_int_equal(r->n_bytes, 90);
        assert_int_equal(r->last[89], 100);
        assert_false(r->more);
        assert_int_equal(last_reply->payload_bytes, 90 * 5000);
        assert_int_equal(last_reply->parts[0].buf->data[last_reply->parts[0].offset + 5000], 11);
    }
    assert_int_equal(disk_log_trim(w->log, disk, 4, 99), 0);
    open.epoch = 3;
    assert_int_equal(call(w, rpc, METHOD_DISK_LOG_OPEN, &open.base, NULL), -E_FENCED);
    assert_int_equal(((const Rs__DiskLogState *)last_reply->head)->epoch, 4);
    assert_int_equal(((const Rs__DiskLogState *)last_reply->head)->first, 99);
    assert_int_equal(call(w, rpc, METHOD_DISK_LOG_DROP, &drop.base, NULL), 0);
    assert_int_equal(call(w, rpc, METHOD_DISK_LOG_APPEND, &add.base, buf), -E_GONE);
    open.disk.len = 15;
    assert_int_equal(call(w, rpc, METHOD_DISK_LOG_OPEN, &open.base, NULL), -E_SYNTAX);
    open.device = 4;
    open.disk.len = 16;
    assert_int_equal(call(w, rpc, METHOD_DISK_LOG_OPEN, &open.base, NULL), -E_DEVICE);
    last_reply = rpc_message_unref(last_reply);
    buf_unref(buf);
    device_close(w->device);
    storage_service_free(service);
    rpc_free(rpc);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(disk_log__batches_are_read_back),
        CASE(disk_log__projects_share_a_commit),
        CASE(disk_log__epochs_fence_also_after_a_restart),
        CASE(disk_log__only_what_follows_is_taken),
        CASE(disk_log__batches_on_their_way_share_a_sync),
        CASE(disk_log__a_device_that_joins_begins_anew),
        CASE(disk_log__what_an_idle_disk_holds_is_copied_forward),
        CASE(disk_log__room_is_given_back),
        CASE(disk_log__a_dropped_disk_is_remembered_for_an_hour),
        CASE(disk_log__limits_of_a_disk),
        CASE(disk_log__limit_of_disks),
        CASE(disk_log__limit_of_the_journal),
        CASE(disk_log__limit_of_the_queue),
        CASE(disk_log__full_device_refuses_before_it_writes),
        CASE(disk_log__batches_before_a_discard_use_the_reserve_but_do_not_exhaust_it),
        CASE(disk_log__growth_of_the_journal_shows_that_the_device_is_full),
        CASE(disk_log__a_failed_write_fails_the_device),
        CASE(disk_log__rot_is_not_handed_out),
        CASE(disk_log__a_missing_journal_is_found),
        CASE(disk_log__can_be_looked_at_when_stopped),
        CASE(disk_log__is_served),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
