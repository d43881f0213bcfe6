/* tests/storage/device/kv_apart_test.c - an index that keeps large values apart: reads, and the space of dead values. */
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#include <fcntl.h>
#include <glob.h>
#include <unistd.h>

#include "base/counter.h"
#include "base/rng.h"
#include "storage/device/kv_rocks.h"
#include "storage/device/kv_rocks_private.h"
#include "tests/storage/env_posix.h"

enum { KEYS = 1000, VALUE_BYTES = 4000, BUFFER_BYTES = 256 * 1024, STEPS_MAX = 100, READERS = 50 };
#define PLENTY (UINT64_C(1) << 40)

struct world {
    struct test_env *t;
    task_fn test;
    struct kv *kv;
    char path[128];
    uint32_t version[KEYS]; /* 0: deleted. */
    uint8_t checked_kind;
    uint32_t next_reader;
    struct wait_group readers;
};

static void reopen(struct world *w, bool apart)
{
    struct kv_options options = {
        .write_buffer_bytes = BUFFER_BYTES, .values_apart = apart, .checked_kinds = {'x', w->checked_kind}};

    kv_close(w->kv);
    snprintf(w->path, sizeof w->path, "%s/index", w->t->dir);
    assert_int_equal(kv_open(&kv_rocks, &w->t->env, w->path, &options, &w->kv, NULL), 0);
}

static struct slice key_of(char kind, uint32_t n, char out[16])
{
    return slice_of(out, (size_t)snprintf(out, 16, "%c%05u", kind, n));
}

static struct slice value_of(const struct world *w, uint32_t n, uint8_t out[VALUE_BYTES])
{
    struct rng rng;

    rng_init(&rng, n, w->version[n]);
    rng_fill(&rng, out, VALUE_BYTES);
    return slice_of(out, VALUE_BYTES);
}

/* The head stays when the data is deleted. */
static void set(struct world *w, uint32_t n, uint32_t version)
{
    struct kv_batch *batch = kv_batch_new();
    uint8_t value[VALUE_BYTES];
    char key[16];

    w->version[n] = version;
    assert_int_equal(kv_batch_put(batch, key_of('r', n, key), SLICE("head")), 0);
    if (version)
        assert_int_equal(kv_batch_put(batch, key_of('d', n, key), value_of(w, n, value)), 0);
    else
        assert_int_equal(kv_batch_delete(batch, key_of('d', n, key)), 0);
    assert_int_equal(kv_write(w->kv, batch), 0);
    kv_batch_free(batch);
}

static void reader_task(void *arg)
{
    struct world *w = arg;
    struct arena arena;
    uint8_t expected[VALUE_BYTES];
    char head[16], data[16];

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (uint32_t n = w->next_reader++; n < KEYS + READERS; n += READERS) {
        struct slice keys[2] = {key_of('r', n, head), key_of('d', n, data)}, values[2];

        assert_int_equal(kv_read(w->kv, keys, 2, &arena, values), n < KEYS ? 0 : -ENOENT);
        if (n >= KEYS)
            continue;
        assert_true(slice_equal(values[0], SLICE("head")));
        assert_true(w->version[n] ? slice_equal(values[1], value_of(w, n, expected)) : !values[1].data);
    }
    arena_done(&arena);
    wait_group_done(&w->readers);
}

static void check_all(struct world *w)
{
    w->next_reader = 0;
    wait_group_add(&w->readers, READERS);
    for (int i = 0; i < READERS; i++)
        assert_int_equal(env_spawn(&w->t->env, "reader", reader_task, w), 0);
    wait_group_wait_shielded(&w->readers);
}

static uint64_t index_bytes(struct world *w)
{
    struct env_entry *entries;
    uint32_t count;
    uint64_t bytes = 0;

    reopen(w, true); /* Files are removed in the background. */
    assert_int_equal(env_list(&w->t->env, w->path, &entries, &count), 0);
    for (uint32_t i = 0; i < count; i++)
        bytes += strstr(entries[i].name, ".blob") || strstr(entries[i].name, ".sst") ? entries[i].size : 0;
    free(entries);
    return bytes;
}

/* Returns how many steps it took. */
static int reclaim(struct world *w, bool urgent, uint64_t free_bytes)
{
    assert_int_equal(kv_flush(w->kv), 0);
    for (int steps = 0; steps < STEPS_MAX; steps++) {
        int64_t before = counter_value("kv_reclaim_steps");

        assert_int_equal(kv_reclaim(w->kv, urgent, free_bytes), 0);
        if (counter_value("kv_reclaim_steps") == before)
            return steps;
    }
    fail_msg("reclaiming does not end");
    return STEPS_MAX;
}

static void fill(struct world *w, bool apart)
{
    reopen(w, apart);
    for (uint32_t n = 0; n < KEYS; n++)
        set(w, n * 7 % KEYS, 1);
    assert_int_equal(kv_flush(w->kv), 0);
}

/* Each file keeps some live values, so none goes by itself. */
static void overwritten_task(void *arg)
{
    struct world *w = arg;

    fill(w, true);
    assert_int_equal(reclaim(w, false, PLENTY), 0);
    for (uint32_t n = 0; n < 5 * KEYS; n++)
        set(w, n % 10 ? n % 10 : n / 5, 2 + n);
    reclaim(w, false, PLENTY);
    /* What has not been compacted yet is not known to be dead. */
    assert_in_range(index_bytes(w), KEYS * VALUE_BYTES, 2 * KEYS * VALUE_BYTES);
    check_all(w);
}

/* In the oldest blob file that has it. */
static void damage_value(struct world *w, uint32_t n)
{
    static uint8_t file[4 * BUFFER_BYTES];
    uint8_t value[VALUE_BYTES];
    char pattern[160];
    glob_t found;
    bool damaged = false;

    snprintf(pattern, sizeof pattern, "%s/*.blob", w->path);
    assert_int_equal(glob(pattern, 0, NULL, &found), 0);
    value_of(w, n, value);
    for (size_t i = 0; i < found.gl_pathc && !damaged; i++) {
        int fd = open(found.gl_pathv[i], O_RDWR);
        ssize_t size = read(fd, file, sizeof file);

        assert_compare(size, >, 0);
        const uint8_t *at = memmem(file, (size_t)size, value + 100, 64);
        damaged = at && pwrite(fd, &(uint8_t){*at ^ 1}, 1, at - file) == 1;
        close(fd);
    }
    globfree(&found);
    assert_true(damaged);
}

static void damaged_value_task(void *arg)
{
    struct world *w = arg;
    int64_t reopened = counter_value("kv_reopened");
    struct arena arena;
    struct slice value;
    char key[16];

    fill(w, true);
    for (uint32_t n = 1; n < KEYS; n += 2)
        set(w, n, 0);
    reopen(w, true);
    damage_value(w, 0);
    for (int step = 0; counter_value("kv_reopened") == reopened; step++) {
        assert_compare(step, <, STEPS_MAX);
        assert_int_equal(kv_reclaim(w->kv, true, PLENTY), 0);
        set(w, 2, 2 + (uint32_t)step);
    }
    assert_int_equal(kv_reclaim(w->kv, true, PLENTY), -E_CORRUPT);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(kv_get(w->kv, key_of('d', 0, key), &arena, &value), -E_CORRUPT);
    arena_done(&arena);
    set(w, 0, 1); /* As a restore does. */
    assert_compare(reclaim(w, true, PLENTY), >, 0);
    assert_in_range(index_bytes(w), KEYS * VALUE_BYTES / 2, KEYS * VALUE_BYTES * 6 / 10);
    check_all(w);
}

struct seen {
    uint32_t keys, empty_sum;
};

static bool see(void *arg, struct slice key, struct slice value)
{
    struct seen *seen = arg;
    uint32_t n = 0;

    for (size_t i = 1; i < key.size; i++)
        n = n * 10 + key.data[i] - '0';
    seen->keys++;
    seen->empty_sum += value.size ? 0 : n;
    return true;
}

static void checked_kind_task(void *arg)
{
    static const uint32_t damaged[] = {1, 500, 501, KEYS - 1};
    struct seen forward = {0}, backward = {0}, between = {0}, ranges = {0};
    struct kv_range halves[] = {{SLICE("d"), SLICE("d00501"), &ranges},
                                {SLICE("d00501"), SLICE("e"), &ranges}};
    struct world *w = arg;
    struct arena arena;
    struct slice value;

    fill(w, true);
    reopen(w, true);
    for (size_t i = 0; i < sizeof damaged / sizeof *damaged; i++)
        damage_value(w, damaged[i]);
    assert_int_equal(kv_scan(w->kv, SLICE("d"), SLICE("e"), false, see, &(struct seen){0}), -E_CORRUPT);

    w->checked_kind = 'd';
    reopen(w, true);
    assert_int_equal(kv_scan(w->kv, SLICE_NONE, SLICE("e"), false, see, &forward), 0);
    assert_int_equal(kv_scan(w->kv, SLICE_NONE, SLICE("e"), true, see, &backward), 0);
    assert_int_equal(kv_scan_ranges(w->kv, halves, 2, see), 0);
    assert_int_equal(forward.keys, KEYS);
    assert_int_equal(forward.empty_sum, 1 + 500 + 501 + KEYS - 1);
    assert_memory_equal(&backward, &forward, sizeof forward);
    assert_memory_equal(&ranges, &forward, sizeof forward);
    assert_int_equal(kv_scan(w->kv, SLICE("d00002"), SLICE("d00500"), true, see, &between), 0);
    assert_int_equal(between.keys, 498);
    assert_int_equal(between.empty_sum, 0);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(kv_get(w->kv, SLICE("d00500"), &arena, &value), 0);
    assert_int_equal(value.size, 0);
    arena_done(&arena);
}

static void nearly_full_task(void *arg)
{
    struct world *w = arg;

    fill(w, true);
    for (uint32_t n = 0; n < KEYS; n++)
        if (n % 5 < 3)
            set(w, n, 0);
    assert_int_equal(reclaim(w, true, BUFFER_BYTES), 0); /* No room for a step. */
    assert_compare(reclaim(w, true, 4 * BUFFER_BYTES), >, 4);
    assert_in_range(index_bytes(w), KEYS * VALUE_BYTES * 40 / 100, KEYS * VALUE_BYTES * 44 / 100);
    check_all(w);
}

static void emptying_task(void *arg)
{
    struct world *w = arg;

    fill(w, true);
    for (uint32_t n = 0; n < KEYS; n++)
        if (n % 5 < 3)
            set(w, n, 0);
    assert_int_equal(reclaim(w, true, BUFFER_BYTES), 0); /* Only finds out what is dead. */
    kv_rocks_note_shrunk(w->kv, KEYS * VALUE_BYTES / 100);
    assert_int_equal(reclaim(w, false, PLENTY), 0);
    assert_true(((struct rocks *)w->kv)->gathering);
    assert_compare(reclaim(w, false, 4 * BUFFER_BYTES), >, 0); /* The deletions have ended. */
    assert_false(((struct rocks *)w->kv)->gathering);
    kv_rocks_note_shrunk(w->kv, KEYS * VALUE_BYTES / 100);
    assert_compare(reclaim(w, true, PLENTY), >, 0);
    check_all(w);
}

/* An upgrade and a downgrade. */
static void either_way_task(void *arg)
{
    struct world *w = arg;
    int64_t shared = counter_value("kv_get_shared");

    fill(w, false);
    for (uint32_t round = 0; round < 2; round++) {
        reopen(w, round == 0);
        kv_warm(w->kv, PLENTY);
        check_all(w);
        for (uint32_t n = round; n < KEYS; n += 2)
            set(w, n, 2);
        check_all(w);
    }
    assert_compare(counter_value("kv_get_shared"), >, shared);
}

/* The index that comes first may take all of the allowance, until it is closed. */
static void warm_task(void *arg)
{
    struct world *w = arg;
    char first_path[sizeof w->path + 8];
    struct kv *first;

    fill(w, true);
    kv_close(w->kv);
    w->kv = NULL;
    snprintf(first_path, sizeof first_path, "%s.first", w->path);
    assert_int_equal(rename(w->path, first_path), 0);
    assert_int_equal(kv_open(&kv_rocks, &w->t->env, first_path, NULL, &first, NULL), 0);
    memset(w->version, 0, sizeof w->version);
    fill(w, true);
    reopen(w, true);

    kv_warm(first, PLENTY);
    uint64_t allowed = ((struct rocks *)first)->warmed_bytes;
    assert_compare(allowed, >, 0);
    kv_warm(w->kv, allowed);
    assert_int_equal(((struct rocks *)w->kv)->warmed_bytes, 0);
    kv_close(first);
    kv_warm(w->kv, allowed);
    assert_in_range(((struct rocks *)w->kv)->warmed_bytes, 1, allowed);
}

/* Compression ends after values that do not shrink, and comes back. */
static void compression_task(void *arg)
{
    static const uint8_t zeros[VALUE_BYTES];
    struct world *w = arg;
    struct kv_batch *batch = kv_batch_new();
    char key[16];

    fill(w, true);
    for (uint32_t n = 0; n < KEYS / 10; n++)
        set(w, n, 2);
    reclaim(w, false, PLENTY);
    for (uint32_t n = 0; n < 3 * KEYS; n++) {
        assert_int_equal(kv_batch_put(batch, key_of('z', n, key), slice_of(zeros, sizeof zeros)), 0);
        assert_int_equal(kv_write(w->kv, batch), 0);
        if (n == KEYS)
            reclaim(w, false, PLENTY);
    }
    kv_batch_free(batch);
    assert_in_range(index_bytes(w), 2 * KEYS * VALUE_BYTES, 5 * KEYS * VALUE_BYTES / 2);
    check_all(w);
}

static void run_task(void *arg)
{
    struct world *w = arg;

    w->test(w);
    kv_stop(w->kv);
    kv_close(w->kv);
}

static void run(void **state)
{
    struct world w = {.t = test_env_new(), .test = (task_fn)*state};

    test_env_run(w.t, run_task, &w);
    test_env_free(w.t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        {"apart__overwritten_values_are_freed", run, NULL, NULL, overwritten_task},
        {"apart__a_nearly_full_drive_frees_in_small_steps", run, NULL, NULL, nearly_full_task},
        {"apart__nothing_is_copied_during_a_mass_deletion", run, NULL, NULL, emptying_task},
        {"apart__a_damaged_value_only_holds_up_freeing", run, NULL, NULL, damaged_value_task},
        {"apart__damaged_values_of_the_checked_kind_read_as_empty", run, NULL, NULL, checked_kind_task},
        {"apart__only_compressible_values_are_compressed", run, NULL, NULL, compression_task},
        {"apart__opens_with_or_without", run, NULL, NULL, either_way_task},
        {"apart__indexes_share_one_allowance_for_warming", run, NULL, NULL, warm_task},
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
