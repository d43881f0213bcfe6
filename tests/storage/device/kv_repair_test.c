/* Damaged tables of a real RocksDB index: a call gives exactly what was written, or an error. */
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#include <fcntl.h>
#include <glob.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/counter.h"
#include "storage/device/kv.h"
#include "storage/device/table_parity.h"
#include "tests/storage/env_posix.h"

enum {
    KEYS = 1200,
    VALUE_BYTES = 64,
    SECTOR = PARITY_SECTOR_BYTES,
    POSITIONS = 60,
    TAIL_BYTES = 60,
    CRASHES = 8
};
enum { TABLES_TO_COMPACT = 4 }; /* Besides the two that are there. */
enum state { OLDER = 1, FLUSHED, UNFLUSHED };

/* A sector with this text in it can't be read, by RocksDB either. */
static const char bad_sector[] = "this sector is unreadable";
/* Such a read waits for this before it fails. */
static pthread_mutex_t failure_held = PTHREAD_MUTEX_INITIALIZER;

ssize_t failing_pread(int fd, void *data, size_t size, off_t at) __asm__("pread");
ssize_t failing_pread64(int fd, void *data, size_t size, off_t at) __asm__("pread64");

ssize_t failing_pread(int fd, void *data, size_t size, off_t at)
{
    ssize_t got = syscall(SYS_pread64, fd, data, size, at);

    if (got <= 0 || !memmem(data, (size_t)got, bad_sector, sizeof bad_sector))
        return got;
    pthread_mutex_lock(&failure_held);
    pthread_mutex_unlock(&failure_held);
    errno = EIO;
    return -1;
}

ssize_t failing_pread64(int fd, void *data, size_t size, off_t at)
{
    return failing_pread(fd, data, size, at);
}

struct world {
    struct test_env *t;
    struct kv *kv;
    char path[128], table[160], parity[160];
    off_t table_bytes;
    enum state state;
    uint32_t served;
};

/* --- The content. Each state overwrites some keys of the one before, deletes some, and brings some back. --- */

static enum state writer_of(enum state state, int i)
{
    return state == UNFLUSHED && i % 7 > 1 ? FLUSHED : state;
}

static bool exists(enum state state, int i)
{
    enum state writer = writer_of(state, i);

    return writer == OLDER || (writer == FLUSHED ? i % 5 != 0 : i % 7 == 1);
}

static struct slice key_of(char out[8], int i)
{
    snprintf(out, 8, "k%05d", i % 100000);
    return slice_str(out);
}

static struct slice value_of(uint64_t out[VALUE_BYTES / 8], enum state state, int i)
{
    for (uint64_t word = 0; word < VALUE_BYTES / 8; word++)
        out[word] = XXH3_64bits_withSeed(&i, sizeof i, writer_of(state, i) * 100 + word);
    return slice_of(out, VALUE_BYTES);
}

static int write_state(struct world *w, enum state state)
{
    struct kv_batch *batch = kv_batch_new();
    uint64_t value[VALUE_BYTES / 8];
    char key[8];

    for (int i = 0; i < KEYS; i++)
        if (writer_of(state, i) == state)
            assert_int_equal(exists(state, i) ? kv_batch_put(batch, key_of(key, i), value_of(value, state, i))
                                              : kv_batch_delete(batch, key_of(key, i)),
                             0);
    int rc = kv_write(w->kv, batch);
    kv_batch_free(batch);
    w->state = state;
    return rc;
}

static int write_other(struct world *w)
{
    struct kv_batch *batch = kv_batch_new();

    assert_int_equal(kv_batch_put(batch, SLICE("z"), SLICE("z")), 0);
    int rc = kv_write(w->kv, batch);
    kv_batch_free(batch);
    return rc;
}

struct expected {
    enum state state;
    int next, step;
    bool wrong;
};

static void skip_deleted(struct expected *e)
{
    while (e->next >= 0 && e->next < KEYS && !exists(e->state, e->next))
        e->next += e->step;
}

static bool compare(void *arg, struct slice key, struct slice value)
{
    struct expected *e = arg;
    uint64_t right[VALUE_BYTES / 8];
    char name[8];

    skip_deleted(e);
    e->wrong =
        !slice_equal(key, key_of(name, e->next)) || !slice_equal(value, value_of(right, e->state, e->next));
    e->next += e->step;
    return !e->wrong;
}

enum way { FORWARD, BACKWARD, RANGES, LOOKUPS, WAYS };

static int look_up_all(struct world *w)
{
    int rc = 0;

    for (int i = 0; i < KEYS && rc == 0; i++) {
        uint64_t right[VALUE_BYTES / 8];
        struct slice value;
        struct arena arena;
        char key[8];

        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        rc = kv_get(w->kv, key_of(key, i), &arena, &value);
        if (rc == 0 || rc == -ENOENT)
            assert_int_equal(rc == 0, exists(w->state, i));
        if (rc == 0)
            assert_true(slice_equal(value, value_of(right, w->state, i)));
        arena_done(&arena);
        rc = rc == -ENOENT ? 0 : rc;
    }
    return rc;
}

/* Whatever it is given must be right, also before an error. */
static int read_all(struct world *w, enum way way)
{
    struct expected e = {w->state, way == BACKWARD ? KEYS - 1 : 0, way == BACKWARD ? -1 : 1, false};
    struct kv_range ranges[] = {{SLICE("k"), SLICE("k00500"), &e}, {SLICE("k00500"), SLICE("l"), &e}};

    if (way == LOOKUPS)
        return look_up_all(w);
    int rc = way == RANGES ? kv_scan_ranges(w->kv, ranges, 2, compare)
                           : kv_scan(w->kv, SLICE("k"), SLICE("l"), way == BACKWARD, compare, &e);
    assert_false(e.wrong);
    skip_deleted(&e);
    if (rc == 0)
        assert_int_equal(e.next, way == BACKWARD ? -1 : KEYS);
    return rc;
}

/* --- The files. --- */

static int open_index(struct world *w)
{
    w->kv = NULL;
    return kv_open(&kv_rocks, &w->t->env, w->path, NULL, &w->kv, NULL);
}

/* Two tables. The newer one is to be damaged: the older must never show through. */
static void build(struct world *w)
{
    static int count;
    struct stat status;
    glob_t found;

    snprintf(w->path, sizeof w->path, "%s/index%d", w->t->dir, count++);
    assert_int_equal(open_index(w), 0);
    assert_int_equal(write_state(w, OLDER), 0);
    assert_int_equal(kv_flush(w->kv), 0);
    assert_int_equal(write_state(w, FLUSHED), 0);
    kv_close(w->kv);
    snprintf(w->table, sizeof w->table, "%s/*.sst", w->path);
    assert_int_equal(glob(w->table, 0, NULL, &found), 0);
    assert_int_equal(found.gl_pathc, 2);
    snprintf(w->table, sizeof w->table, "%s", found.gl_pathv[1]);
    snprintf(w->parity, sizeof w->parity, "%.*sparity", (int)strlen(found.gl_pathv[1]) - 3,
             found.gl_pathv[1]);
    globfree(&found);
    assert_int_equal(stat(w->table, &status), 0);
    w->table_bytes = status.st_size;
    assert_compare(w->table_bytes, >, (off_t)2 * PARITY_COLUMNS * SECTOR);
}

static void overwrite(const char *path, off_t at, const void *data, size_t size)
{
    int fd = open(path, O_WRONLY);

    assert_int_equal(pwrite(fd, data, size, at), size);
    close(fd);
}

static uint8_t byte_at(const char *path, off_t at)
{
    int fd = open(path, O_RDONLY);
    uint8_t byte = 0;

    assert_int_equal(lseek(fd, at, SEEK_SET), at);
    assert_int_equal(read(fd, &byte, 1), 1);
    close(fd);
    return byte;
}

static void flip(const char *path, off_t at)
{
    overwrite(path, at, &(uint8_t){byte_at(path, at) ^ 0xff}, 1);
}

/* Compacts everything, as the table's deletions are many. */
static void compact(struct world *w)
{
    assert_int_equal(kv_reclaim(w->kv, true, UINT32_MAX), 0);
}

/* --- Cases. --- */

/* A new index each time, since the block cache outlives one. 'at' below 0 counts from the end. */
static void flip_and_read(struct world *w, off_t at, enum way way)
{
    build(w);
    at += at < 0 ? w->table_bytes : 0;
    uint8_t right = byte_at(w->table, at);

    flip(w->table, at);
    assert_int_equal(open_index(w), 0);
    assert_int_equal(read_all(w, way), 0);
    kv_close(w->kv);
    w->served += byte_at(w->table, at) == right;
}

static void positions_task(void *arg)
{
    struct world *w = arg;

    build(w);
    for (int i = 0; i < POSITIONS; i++)
        flip_and_read(w, w->table_bytes * i / POSITIONS, (enum way)(i % WAYS));
    /* The others are in the filter, which a scan does not need. */
    assert_compare(w->served, >=, POSITIONS * 9 / 10);
    for (int i = 1; i <= TAIL_BYTES; i++) /* The footer. */
        flip_and_read(w, -i, FORWARD);
    for (off_t at = TAIL_BYTES; at < 2000; at += 97) /* The index block and the properties. */
        flip_and_read(w, -at, FORWARD);
}

static void sectors_task(void *arg)
{
    static const uint8_t zeros[PARITY_COLUMNS * SECTOR];
    struct world *w = arg;

    for (enum way way = 0; way < WAYS; way++) {
        int64_t before = counter_value("kv_sectors_repaired");

        build(w);
        overwrite(w->table, (off_t)3 * SECTOR, zeros, sizeof zeros);
        assert_int_equal(open_index(w), 0);
        assert_int_equal(read_all(w, way), 0);
        kv_close(w->kv);
        build(w);
        overwrite(w->table, (off_t)5 * SECTOR + 100, bad_sector, sizeof bad_sector);
        assert_int_equal(open_index(w), 0);
        assert_int_equal(read_all(w, way), 0);
        kv_close(w->kv);
        assert_int_equal(counter_value("kv_sectors_repaired") - before, PARITY_COLUMNS + 1);
    }
}

static void beyond_repair_task(void *arg)
{
    struct world *w = arg;

    for (int fault = 0; fault < 3; fault++) {
        build(w);
        flip(w->table, SECTOR + 9);
        if (fault == 0)
            flip(w->table, (off_t)(1 + PARITY_COLUMNS) * SECTOR + 700);
        else if (fault == 1)
            flip(w->parity, 3000);
        else
            assert_int_equal(unlink(w->parity), 0); /* The next one is made from the damaged table. */
        assert_int_equal(open_index(w), 0);
        for (enum way way = 0; way < WAYS; way++)
            assert_int_equal(read_all(w, way), -E_CORRUPT);
        compact(w);
        assert_int_equal(write_other(w), -E_CORRUPT);
        assert_int_equal(read_all(w, FORWARD), -E_CORRUPT);
        kv_close(w->kv);
    }
}

/* Has a compaction meet a bad sector while the memtable holds writes and deletions. */
static void compact_in_background(struct world *w)
{
    int64_t before = counter_value("kv_reopened"), deadline = env_now(&w->t->env) + 60 * NS_PER_S;

    pthread_mutex_lock(&failure_held);
    for (int i = 0; i < TABLES_TO_COMPACT; i++) {
        assert_int_equal(write_state(w, FLUSHED), 0);
        assert_int_equal(kv_flush(w->kv), 0);
    }
    assert_int_equal(write_state(w, UNFLUSHED), 0);
    pthread_mutex_unlock(&failure_held);
    while (counter_value("kv_reopened") == before) {
        assert_compare(env_now(&w->t->env), <, deadline);
        assert_int_equal(write_other(w), 0);
        assert_int_equal(task_sleep(NS_PER_MS), 0);
    }
}

static void compaction_task(void *arg)
{
    struct world *w = arg;

    for (int fault = 0; fault < 4; fault++) {
        int64_t before = counter_value("kv_reopened");

        build(w);
        if (fault % 2)
            overwrite(w->table, (off_t)5 * SECTOR + 100, bad_sector, sizeof bad_sector);
        else
            flip(w->table, w->table_bytes / 2);
        assert_int_equal(open_index(w), 0);
        if (fault == 3)
            compact_in_background(w);
        else
            compact(w);
        if (fault == 2) /* A reader repairs it first. */
            assert_int_equal(read_all(w, FORWARD), 0);
        assert_int_equal(write_other(w), 0);
        assert_int_equal(counter_value("kv_reopened") - before, 1);
        assert_int_equal(read_all(w, LOOKUPS), 0);
        compact(w);
        assert_int_equal(write_other(w), 0);
        kv_close(w->kv);
        assert_int_equal(open_index(w), 0);
        assert_int_equal(read_all(w, FORWARD), 0);
        kv_close(w->kv);
    }
}

/* --- A process that is killed some time after it has rewritten the sector. --- */

static char **child_arguments;

static void *kill_later(void *arg)
{
    (void)arg;
    while (counter_value("kv_sectors_repaired") == 0)
        sched_yield();
    nanosleep(&(struct timespec){.tv_nsec = 1000 * strtol(child_arguments[2], NULL, 10)}, NULL);
    kill(getpid(), SIGKILL);
    return NULL;
}

static void child_task(void *arg)
{
    struct world *w = arg;
    pthread_t killer;

    assert_int_equal(rmdir(w->t->dir), 0);
    snprintf(w->path, sizeof w->path, "%s", child_arguments[1]);
    assert_int_equal(pthread_create(&killer, NULL, kill_later, NULL), 0);
    assert_int_equal(open_index(w), 0);
    compact_in_background(w);
    pthread_join(killer, NULL);
}

static void crash_task(void *arg)
{
    struct world *w = arg;

    for (int i = 0; i < CRASHES; i++) {
        char delay_us[16], *arguments[] = {(char[]){"kv_repair_test"}, w->path, delay_us, NULL};
        int status;
        pid_t child;

        build(w);
        overwrite(w->table, (off_t)5 * SECTOR + 100, bad_sector, sizeof bad_sector);
        snprintf(delay_us, sizeof delay_us, "%d", i * i * 500);
        assert_int_equal(posix_spawn(&child, "/proc/self/exe", NULL, NULL, arguments, environ), 0);
        assert_int_equal(waitpid(child, &status, 0), child);
        assert_true(WIFSIGNALED(status));
        assert_compare(WTERMSIG(status), ==, SIGKILL);
        if (i % 2 && access(w->table, F_OK) == 0) /* With the power gone, the rewritten sector may be torn. */
            flip(w->table, (off_t)5 * SECTOR + 100);
        assert_int_equal(open_index(w), 0);
        assert_int_equal(read_all(w, FORWARD), 0);
        kv_close(w->kv);
    }
}

static void upkeep_task(void *arg)
{
    struct world *w = arg;

    build(w);
    assert_int_equal(unlink(w->parity), 0); /* As release 0.2 leaves a table. */
    assert_int_equal(open_index(w), 0);
    assert_int_equal(kv_reclaim(w->kv, false, UINT32_MAX), 0);
    assert_int_equal(access(w->parity, F_OK), 0);
    compact(w);
    kv_close(w->kv);
    assert_int_equal(open_index(w), 0);
    assert_int_equal(access(w->parity, F_OK), -1);
    kv_close(w->kv);
}

/* The sample is that of a table whose byte i is i modulo 251. */
static void sample_task(void *arg)
{
    static uint8_t table[9 * SECTOR + 1000];
    struct world *w = arg;
    char sample[PATH_MAX];

    for (size_t i = 0; i < sizeof table; i++)
        table[i] = (uint8_t)(i % 251);
    snprintf(w->table, sizeof w->table, "%s/000012.sst", w->t->dir);
    snprintf(w->parity, sizeof w->parity, "%s/000012.parity", w->t->dir);
    assert_non_null(realpath("tests/compat/000012.parity", sample));
    assert_int_equal(symlink(sample, w->parity), 0);
    assert_int_equal(close(creat(w->table, 0600)), 0);
    overwrite(w->table, 0, table, sizeof table);
    assert_int_equal(table_parity_repair(w->t->dir, 12), 0);
    flip(w->table, 5);
    flip(w->table, sizeof table - 1);
    assert_int_equal(table_parity_repair(w->t->dir, 12), 2);
    assert_int_equal(byte_at(w->table, 5), table[5]);
    assert_int_equal(byte_at(w->table, sizeof table - 1), table[sizeof table - 1]);
}

static void run(void (*fn)(void *))
{
    struct world w = {.t = test_env_new()};

    test_env_run(w.t, fn, &w);
    test_env_free(w.t);
}

#define CASE(name)                                                                                           \
    static void kv_repair__##name(void **s)                                                                  \
    {                                                                                                        \
        (void)s;                                                                                             \
        run(name##_task);                                                                                    \
    }
CASE(positions)
CASE(sectors)
CASE(beyond_repair)
CASE(compaction)
CASE(crash)
CASE(upkeep)
CASE(sample)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(kv_repair__positions),     cmocka_unit_test(kv_repair__sectors),
        cmocka_unit_test(kv_repair__beyond_repair), cmocka_unit_test(kv_repair__compaction),
        cmocka_unit_test(kv_repair__crash),         cmocka_unit_test(kv_repair__upkeep),
        cmocka_unit_test(kv_repair__sample),
    };

    if (argc == 3) {
        child_arguments = argv;
        run(child_task);
        return 1;
    }
    return cmocka_run_group_tests_name("kv_repair", tests, NULL, NULL);
}
