/* storage/device/kv_rocks.c - storage/device/kv.h on RocksDB, without its write-ahead log.
 *
 * Calls that stay in memory run on the loop: a get that the memtable or the
 * block cache can answer, and a write that RocksDB does not want to stall. The
 * others run on a worker while the task waits. Writes stay in call order: while
 * one is on a worker, later ones (and reads) wait for it.
 *
 * The block cache is one for the process. 'path' is used by RocksDB itself, so
 * it must be absolute, or relative to the process's current directory.
 *
 * A damaged table is repaired (kv_rocks_repair.c). Any other I/O error or corruption is final for the index: it
 * refuses writes from then on, and the device leaves service. A lack of space may pass. */
#include <assert.h>
#include <fcntl.h>
#include <pthread.h>
#include <rocksdb/c.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/budget.h"
#include "base/counter.h"
#include "base/schedule/io_queue.h"
#include "base/log.h"
#include "storage/device/kv_rocks.h"
#include "storage/device/kv_rocks_private.h"
#include "storage/device/table_parity.h"

COUNTER(kv_write_slow, "Index writes that RocksDB wanted to delay.");

enum {
    WRITE_BUFFER_BYTES = 16 * 1024 * 1024,
    LEVEL_BUFFERS = 8,                       /* Size of the first sorted level: as much as what comes down at once. */
    COMPACTION_BUFFERS = 12,                 /* Input of one compaction, which needs as much free space. */
    APART_LEVEL_BUFFERS = 1,                 /* The same when flushes leave most of their bytes in blob files. */
    APART_FILE_PART = 8,                     /* Of a memtable: a table of that level then. */
    DELETIONS_WINDOW = 16 * 1024,            /* A table with half of so many neighbours deleted is compacted: scans step over each. */
    SKIPPED_RUN = 512,                       /* So many deleted keys in a row are counted against their range. */
    LEVEL0_FILES = 6,                        /* Flushed files that a compaction waits for. */
    ARENA_BYTES = 256 * 1024,                /* A memtable grows by this: idle devices stay small. */
    OPEN_FILES_MIN = 512,                    /* Of a device: 8 GiB of rows. */
    OPEN_FILES_MAX = 8192,
    OPEN_FILES_PART = 128,                   /* Of the process's limit. */
    BLOCK_BYTES = 4096,
    FILTER_BITS = 16,                        /* For each key. A false hit makes the committer, and its whole batch, wait for a worker. */
    CHECKSUM_XXH3 = 4,                       /* rocksdb::kXXH3: a portable build computes CRC32C without the CPU's help. */
    NO_ROOM_TRIES = 12,                      /* A second apart. */
    OPEN_ROOM_BYTES = 256 * 1024,            /* For the log's header, the options and a new manifest. */
    PERF_NOTHING = 1,                        /* rocksdb::PerfLevel::kDisable */
    LOG_NOTHING = 6,                         /* rocksdb::NUM_INFO_LOG_LEVELS */
    READ_TIER_MEMORY = 1                     /* rocksdb::kBlockCacheTier */
};

/* --- What every instance shares. --- */

static struct {
    pthread_once_t   once;
    rocksdb_cache_t *cache;
    rocksdb_env_t   *env;
} shared = { .once = PTHREAD_ONCE_INIT };

static void shared_init(void)
{
    shared.cache = rocksdb_cache_create_lru(budget_share(BUDGET_INDEX_CACHE));
    shared.env = rocksdb_create_default_env();
}

uint64_t kv_rocks_cache_capacity(void)
{
    pthread_once(&shared.once, shared_init);
    return rocksdb_cache_get_capacity(shared.cache);
}

void kv_rocks_resize_cache(uint64_t bytes)
{
    pthread_once(&shared.once, shared_init);
    rocksdb_cache_set_capacity(shared.cache, bytes);
}

/* Background threads are shared by all instances, and one on a drive that hangs keeps those it has: one that compacts,
 * one that flushes, and one that deletes files. */
static void fit_threads(int more_drives)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static int             drives;   /* Of all loops. */

    pthread_mutex_lock(&lock);
    drives += more_drives;
    if (rocksdb_env_get_low_priority_background_threads(shared.env) <= drives)
        rocksdb_env_set_low_priority_background_threads(shared.env, drives + 1);
    if (rocksdb_env_get_high_priority_background_threads(shared.env) <= 2 * drives)
        rocksdb_env_set_high_priority_background_threads(shared.env, 2 * drives + 1);
    pthread_mutex_unlock(&lock);
}

static bool is_incomplete(const char *text)
{
    return strncmp(text, "Result incomplete", 17) == 0;
}

/* RocksDB tells errors in words only; the prefixes are those of Status::ToString(). */
int rocks_code(char *text, struct error *err)
{
    int code = -EIO;

    if (!text)
        return 0;
    if (is_incomplete(text))
        code = -EAGAIN;
    else if (strncmp(text, "Corruption", 10) == 0 || strncmp(text, "Not implemented", 15) == 0)
        code = -E_CORRUPT;
    else if (strncmp(text, "NotFound", 8) == 0)
        code = -ENOENT;
    else if (strstr(text, "No space left") || strstr(text, "quota exceeded"))
        code = -ENOSPC;
    else if (strstr(text, "While lock file"))
        code = -EBUSY;
    error_set(err, code, "index: %s", text);
    rocksdb_free(text);
    return code;
}

/* --- Opening and closing. --- */

struct open_job {
    struct rocks *rocks;
    const char   *path;
    bool          read_only;
    char         *error;
    int           rc;
};

/* RocksDB aborts the process when it can't write the header of its info log, and its C API can't turn that off. */
static int check_writable(const char *directory)
{
    static const char zeros[BLOCK_BYTES];
    char              path[ENV_PATH_MAX + 32];
    int               rc = 0;

    snprintf(path, sizeof path, "%s/write-test", directory);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0)
        return errno == ENOENT ? 0 : -errno;   /* RocksDB makes the directory. */
    for (size_t done = 0; done < OPEN_ROOM_BYTES && rc == 0; done += sizeof zeros)
        rc = write(fd, zeros, sizeof zeros) < 0 ? -errno : 0;
    close(fd);
    unlink(path);
    return rc == -EDQUOT ? -ENOSPC : rc;
}

static void open_work(void *arg)
{
    struct open_job *job = arg;

    job->rc = job->read_only ? 0 : check_writable(job->path);
    if (job->rc)
        return;
    if (!job->read_only)
        table_parity_sweep(job->path);   /* Before a new table can get the number of one that is gone. */
    job->rocks->db = rocks_open_repairing(job->rocks, job->read_only, &job->error);
}

static int open_files(void)
{
    struct rlimit limit;
    rlim_t        files = getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur / OPEN_FILES_PART : 0;

    return files < OPEN_FILES_MIN ? OPEN_FILES_MIN : files > OPEN_FILES_MAX ? OPEN_FILES_MAX : (int)files;
}

/* RocksDB's own collection of blob files stays off: it would copy the oldest ones in every compaction, dead or not. */
static void keep_values_apart(rocksdb_options_t *options, size_t buffer)
{
    rocksdb_options_set_enable_blob_files(options, 1);
    rocksdb_options_set_min_blob_size(options, APART_BYTES);
    rocksdb_options_set_blob_file_size(options, buffer);
    rocksdb_options_set_blob_compression_type(options, rocksdb_lz4_compression);
    rocksdb_options_set_max_bytes_for_level_base(options, APART_LEVEL_BUFFERS * buffer);
    rocksdb_options_set_target_file_size_base(options, buffer / APART_FILE_PART);
    rocksdb_options_set_target_file_size_multiplier(options, 2);
}

/* Debian 12's RocksDB 7 lacks these, and its C header names no version. */
__attribute__((weak)) rocksdb_logger_t *rocksdb_logger_create_callback_logger(int level, void (*write)(void *, unsigned, char *, size_t), void *ctx);
__attribute__((weak)) void              rocksdb_logger_destroy(rocksdb_logger_t *logger);

static void drop_line(void *ctx, unsigned level, char *line, size_t size)
{
    (void)ctx, (void)level, (void)line, (void)size;
}

/* It would write warnings from the loop thread, and abort on a full drive. Errors reach us through its calls.
 * RocksDB 9 opens no database with LOG_NOTHING in its options, because its options file has no name for that level. */
static void log_nothing(rocksdb_options_t *options)
{
    if (!rocksdb_logger_create_callback_logger) {
        rocksdb_options_set_info_log_level(options, LOG_NOTHING);
        return;
    }
    rocksdb_logger_t *logger = rocksdb_logger_create_callback_logger(LOG_NOTHING, drop_line, NULL);
    rocksdb_options_set_info_log(options, logger);
    rocksdb_logger_destroy(logger);
}

static rocksdb_options_t *options_new(const struct kv_options *o)
{
    size_t                               buffer = o->write_buffer_bytes ? o->write_buffer_bytes : WRITE_BUFFER_BYTES;
    rocksdb_options_t                   *options = rocksdb_options_create();
    rocksdb_block_based_table_options_t *table = rocksdb_block_based_options_create();
    /* What was just flushed is soon compacted: not worth it there. */
    int compression[] = { rocksdb_no_compression, rocksdb_lz4_compression };

    pthread_once(&shared.once, shared_init);
    rocksdb_set_perf_level(PERF_NOTHING);   /* For the drive's loop, which inserts into the memtables. */
    rocksdb_options_set_create_if_missing(options, !o->read_only);
    rocksdb_options_set_paranoid_checks(options, 1);
    rocksdb_options_set_write_buffer_size(options, buffer);
    rocksdb_options_set_max_write_buffer_number(options, 2);
    rocksdb_options_set_arena_block_size(options, buffer / 8 < ARENA_BYTES ? buffer / 8 : ARENA_BYTES);
    rocksdb_options_set_max_background_jobs(options, 2);
    rocksdb_options_set_max_open_files(options, open_files());
    rocksdb_options_set_level_compaction_dynamic_level_bytes(options, 1);
    rocksdb_options_set_target_file_size_base(options, buffer);
    rocksdb_options_set_max_bytes_for_level_base(options, LEVEL_BUFFERS * buffer);
    rocksdb_options_set_max_compaction_bytes(options, COMPACTION_BUFFERS * buffer);
    rocksdb_options_set_level0_file_num_compaction_trigger(options, LEVEL0_FILES);
    rocksdb_options_add_compact_on_deletion_collector_factory(options, DELETIONS_WINDOW, DELETIONS_WINDOW / 2);
    if (o->values_apart)
        keep_values_apart(options, buffer);
    rocksdb_options_set_compression_per_level(options, compression, sizeof compression / sizeof compression[0]);
    /* Most lookups of a writer are for rows that are new: a filter saves it the search in the memtable. */
    rocksdb_options_set_memtable_prefix_bloom_size_ratio(options, 0.02);
    rocksdb_options_set_memtable_whole_key_filtering(options, 1);
    rocksdb_options_set_bytes_per_sync(options, 1024 * 1024);
    log_nothing(options);
    rocksdb_options_set_keep_log_file_num(options, 2);
    rocksdb_options_set_max_log_file_size(options, 1024 * 1024);
    rocksdb_options_set_max_manifest_file_size(options, 4 * 1024 * 1024);
    rocksdb_options_set_manifest_preallocation_size(options, 64 * 1024);   /* The default takes half of a drive's ballast. */
    rocksdb_options_set_stats_dump_period_sec(options, 0);
    rocksdb_options_set_stats_persist_period_sec(options, 0);
    rocksdb_options_set_skip_stats_update_on_db_open(options, 1);
    rocksdb_options_set_avoid_unnecessary_blocking_io(options, 1);

    rocksdb_block_based_options_set_block_cache(table, shared.cache);
    rocksdb_block_based_options_set_block_size(table, BLOCK_BYTES);
    rocksdb_block_based_options_set_cache_index_and_filter_blocks(table, 1);
    rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(table, 1);
    rocksdb_block_based_options_set_filter_policy(table, rocksdb_filterpolicy_create_bloom_full(FILTER_BITS));
    rocksdb_block_based_options_set_checksum(table, CHECKSUM_XXH3);
    rocksdb_block_based_options_set_format_version(table, 5);
    rocksdb_options_set_block_based_table_factory(options, table);
    rocksdb_block_based_options_destroy(table);
    return options;
}

static void rocks_free(struct rocks *r)
{
    rocks_deleted_free(r);
    rocks_release_warmth(r);
    rocksdb_writebatch_destroy(r->batch);
    rocksdb_writeoptions_destroy(r->write);
    rocksdb_writeoptions_destroy(r->write_now);
    rocksdb_readoptions_destroy(r->read);
    rocksdb_readoptions_destroy(r->read_memory);
    rocksdb_options_destroy(r->options);
    fit_threads(-(r->queue != NULL));
    io_queue_unref(r->queue);
    pthread_mutex_destroy(&r->repairing);
    pthread_mutex_destroy(&r->protecting);
    pthread_mutex_destroy(&r->skipped.lock);
    free(r);
}

static void log_repairs(struct rocks *r)
{
    uint32_t repaired = atomic_load(&r->repaired);

    if (repaired == r->repaired_logged)
        return;
    log_warn("index.repaired", "path=\"%s\" sectors=%u", r->path, repaired - r->repaired_logged);
    r->repaired_logged = repaired;
}

WAITS static int rocks_open(struct env *env, const char *path, const struct kv_options *o, struct kv **ret_kv,
                            struct error *err)
{
    struct rocks   *r = calloc(1, sizeof *r);
    struct open_job job = { .rocks = r, .path = path, .read_only = o->read_only };
    int             rc;

    if (!r)
        return error_set(err, -ENOMEM, "no memory for an index");
    snprintf(r->path, sizeof r->path, "%s", path);
    r->read_only = o->read_only;
    memcpy(r->checked_kinds, o->checked_kinds, sizeof r->checked_kinds);
    pthread_mutex_init(&r->protecting, NULL);
    pthread_mutex_init(&r->repairing, NULL);
    pthread_mutex_init(&r->skipped.lock, NULL);
    r->queue = io_queue_ref(io_queue_find(env, path));
    r->options = options_new(o);
    fit_threads(r->queue != NULL);
    r->read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_verify_checksums(r->read, 1);
    r->read_memory = rocksdb_readoptions_create();
    rocksdb_readoptions_set_verify_checksums(r->read_memory, 1);
    rocksdb_readoptions_set_read_tier(r->read_memory, READ_TIER_MEMORY);
    r->write = rocksdb_writeoptions_create();
    rocksdb_writeoptions_disable_WAL(r->write, 1);
    r->write_now = rocksdb_writeoptions_create();
    rocksdb_writeoptions_disable_WAL(r->write_now, 1);
    rocksdb_writeoptions_set_no_slowdown(r->write_now, 1);
    r->batch = rocksdb_writebatch_create();

    rc = io_queue_work(env, r->queue, open_work, &job);
    if (rc == 0 && job.rc)
        rc = error_set(err, job.rc, "%s can't be written: %s", path, error_text(job.rc));
    if (rc == 0)
        rc = rocks_code(job.error, err);
    if (rc) {
        rocks_free(r);
        return rc;
    }
    r->file_bytes = rocksdb_options_get_write_buffer_size(r->options);
    log_repairs(r);
    *ret_kv = &r->kv;
    return 0;
}

static void close_work(void *arg)
{
    struct rocks *r = arg;

    if (!r->db)
        return;
    if (!r->read_only)
        rocksdb_cancel_all_background_work(r->db, 1);   /* Flushes, as closing would: no table comes after this. */
    rocks_protect(r, PROTECT_QUICK_BYTES);
    rocksdb_close(r->db);
}

WAITS static void rocks_close(struct kv *kv)
{
    struct rocks *r = (struct rocks *)kv;

    if (io_queue_work(kv->env, r->queue, close_work, r))
        close_work(r);   /* The pool is gone or full: better late than leaked. */
    rocks_free(r);
}

/* --- Reading. --- */

WAITS static int wait_slow(struct rocks *r)
{
    int rc = 0;

    while (r->slow && rc == 0)
        rc = waitq_wait(&r->slow_q, TASK_FOREVER);
    return rc;
}

WAITS int rocks_enter(struct rocks *r)
{
    int rc = wait_slow(r);

    if (rc)
        return rc;
    if (!r->db)
        return -EIO;
    r->users++;
    return 0;
}

void rocks_leave(struct rocks *r)
{
    log_repairs(r);
    if (--r->users == 0)
        waitq_wake_all(&r->unused_q);
}

WAITS int rocks_work(struct rocks *r, work_fn fn, void *arg)
{
    int rc = rocks_enter(r);

    if (rc)
        return rc;
    rc = io_queue_work(r->kv.env, r->queue, fn, arg);
    rocks_leave(r);
    return rc;
}

WAITS static int look_up(struct kv *kv, const struct slice *key, uint32_t count, bool likely, struct arena *arena,
                         struct slice *ret_value)
{
    struct rocks *r = (struct rocks *)kv;
    int           rc = rocks_enter(r);

    if (rc)
        return rc;
    rc = rocks_look_up(r, key, count, likely, arena, ret_value);
    rocks_leave(r);
    return rc;
}

WAITS static int rocks_get(struct kv *kv, struct slice key, struct arena *arena, struct slice *ret_value)
{
    return look_up(kv, &key, 1, false, arena, ret_value);
}

WAITS static int rocks_read(struct kv *kv, const struct slice *key, uint32_t count, struct arena *arena, struct slice *ret_value)
{
    return look_up(kv, key, count, true, arena, ret_value);
}

/* How far a scan has come, so that it can go on after a repair. */
struct progress {
    uint8_t  visited[KV_KEY_MAX];
    size_t   visited_size;
    uint8_t  bound[KV_KEY_MAX + 1];
    uint32_t tries;
};

static void progress_note(struct progress *p, struct slice key)
{
    p->visited_size = key.size < KV_KEY_MAX ? key.size : KV_KEY_MAX;
    memcpy(p->visited, key.data, p->visited_size);
}

/* Takes what was visited out of the range. */
static void progress_narrow(struct progress *p, bool reverse, struct slice *io_from, struct slice *io_to)
{
    if (p->visited_size == 0)
        return;
    memcpy(p->bound, p->visited, p->visited_size);
    p->bound[p->visited_size] = 0;
    if (reverse)
        *io_to = slice_of(p->bound, p->visited_size);
    else
        *io_from = slice_of(p->bound, p->visited_size + 1);
}

struct scan_job {
    struct rocks *rocks;
    struct slice  from, to;
    bool          reverse;
    kv_visit      visit;
    void         *arg;
    char         *error;
};

/* Destroys the iterator. */
static void visit_all(struct scan_job *job, rocksdb_iterator_t *it, struct progress *progress)
{
    struct slice key, value;

    while (rocksdb_iter_valid(it)) {
        key.data = (const uint8_t *)rocksdb_iter_key(it, &key.size);
        value.data = (const uint8_t *)rocksdb_iter_value(it, &value.size);
        if (!job->visit(job->arg, key, value))
            break;
        progress_note(progress, key);
        if (job->reverse)
            rocksdb_iter_prev(it);
        else
            rocksdb_iter_next(it);
    }
    rocksdb_iter_get_error(it, &job->error);
    rocksdb_iter_destroy(it);
}

/* Counting steps slows a scan down, so only one that meets a long run of deleted keys counts that run. */
static void scan_once(struct scan_job *job, rocksdb_readoptions_t *options, struct progress *progress)
{
    rocksdb_readoptions_set_max_skippable_internal_keys(options, SKIPPED_RUN);
    visit_all(job, rocks_iterate(job->rocks, options, job->from, job->to, job->reverse), progress);
    rocksdb_readoptions_set_max_skippable_internal_keys(options, 0);
    if (!job->error || !is_incomplete(job->error))
        return;
    rocksdb_free(job->error);
    job->error = NULL;
    progress_narrow(progress, job->reverse, &job->from, &job->to);
    visit_all(job, rocks_iterate_past_deleted(job->rocks, options, job->from, job->to, job->reverse), progress);
}

/* Visits a damaged value as empty, if its owner can tell. Returns whether the scan goes on. */
static bool pass_unreadable(struct scan_job *job, rocksdb_readoptions_t *options, struct progress *progress)
{
    uint8_t bytes[KV_KEY_MAX + 1];

    if (!job->rocks->checked_kinds[0] || !rocks_is_value_damage(job->error))
        return false;
    progress_narrow(progress, job->reverse, &job->from, &job->to);
    struct slice key = rocks_find_unreadable(job->rocks, options, job->from, job->to, job->reverse, bytes);
    if (!rocks_is_checked(job->rocks, key))
        return false;
    rocksdb_free(job->error);
    job->error = NULL;
    progress_note(progress, key);
    return job->visit(job->arg, key, SLICE(""));
}

/* An iterator that has met damage is of no further use. The snapshot lets its successor see the same. */
static void scan_repairing(struct scan_job *job, const rocksdb_snapshot_t *snapshot, struct progress *progress)
{
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();

    rocksdb_readoptions_set_verify_checksums(options, 1);
    rocksdb_readoptions_set_snapshot(options, snapshot);
    do {
        progress_narrow(progress, job->reverse, &job->from, &job->to);
        scan_once(job, options, progress);
    } while (pass_unreadable(job, options, progress) || rocks_repair(job->rocks, &job->error, &progress->tries));
    rocksdb_readoptions_destroy(options);
}

struct view_job {
    struct kv_view            view;
    struct rocks             *rocks;
    const rocksdb_snapshot_t *snapshot;
    kv_viewer                 viewer;
    void                     *arg;
    int                       rc;
};

static int scan_view(struct kv_view *view, struct slice from, struct slice to, bool reverse, kv_visit visit, void *arg)
{
    struct view_job *whole = (struct view_job *)view;
    struct scan_job  job = { .rocks = whole->rocks, .from = from, .to = to, .reverse = reverse, .visit = visit, .arg = arg };
    struct progress  progress = { .tries = 0 };

    if (to.size && slice_compare(from, to) >= 0)
        return 0;
    scan_repairing(&job, whole->snapshot, &progress);
    return rocks_code(job.error, NULL);
}

static void view_work(void *arg)
{
    struct view_job *job = arg;

    job->snapshot = rocksdb_create_snapshot(job->rocks->db);
    rocksdb_set_perf_level(PERF_NOTHING);   /* It would count each key and comparison in thread-local storage. */
    job->rc = job->viewer(&job->view, job->arg);
    rocksdb_release_snapshot(job->rocks->db, job->snapshot);
}

WAITS int rocks_view(struct kv *kv, kv_viewer viewer, void *arg)
{
    struct view_job job = { .view.scan = scan_view, .rocks = (struct rocks *)kv, .viewer = viewer, .arg = arg };
    int             rc = rocks_work(job.rocks, view_work, &job);

    rocks_announce_skipped(job.rocks);
    return rc ? rc : job.rc;
}

static int scan_range(struct kv_view *view, void *arg)
{
    const struct scan_job *job = arg;

    return scan_view(view, job->from, job->to, job->reverse, job->visit, job->arg);
}

WAITS static int rocks_scan(struct kv *kv, struct slice from, struct slice to, bool reverse, kv_visit visit,
                            void *arg)
{
    return rocks_view(kv, scan_range, &(struct scan_job) { .from = from, .to = to, .reverse = reverse, .visit = visit, .arg = arg });
}

struct ranges_job {
    struct rocks          *rocks;
    const struct kv_range *range;
    uint32_t               count;
    kv_visit               visit;
    char                  *error;
};

/* One iterator for all. It refers to the bound in the options, which may change before each seek. */
static void ranges_work(void *arg)
{
    struct ranges_job     *job = arg;
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    rocksdb_iterator_t    *it = NULL;
    bool                   was_bounded = false;
    struct progress        progress = { .tries = 0 };
    const rocksdb_snapshot_t *snapshot = rocksdb_create_snapshot(job->rocks->db);

    rocksdb_readoptions_set_snapshot(options, snapshot);
    rocksdb_readoptions_set_verify_checksums(options, 1);
    for (const struct kv_range *r = job->range; r < job->range + job->count && !job->error; r++) {
        struct slice key, value;

        if (it && was_bounded != (r->to.size > 0)) {
            rocksdb_iter_destroy(it);
            it = NULL;
        }
        was_bounded = r->to.size > 0;
        progress.visited_size = 0;
        rocksdb_readoptions_set_iterate_upper_bound(options, was_bounded ? (const char *)r->to.data : NULL, r->to.size);
        if (!it)
            it = rocksdb_create_iterator(job->rocks->db, options);
        for (rocksdb_iter_seek(it, (const char *)r->from.data, r->from.size); rocksdb_iter_valid(it); rocksdb_iter_next(it)) {
            key.data = (const uint8_t *)rocksdb_iter_key(it, &key.size);
            value.data = (const uint8_t *)rocksdb_iter_value(it, &value.size);
            if (!job->visit(r->arg, key, value))
                break;
            progress_note(&progress, key);
        }
        rocksdb_iter_get_error(it, &job->error);
        if (rocks_is_value_damage(job->error))
            rocksdb_free(job->error);   /* The scan below meets it again. */
        else if (!rocks_repair(job->rocks, &job->error, &progress.tries))
            continue;
        struct scan_job rest = { .rocks = job->rocks, .from = r->from, .to = r->to, .visit = job->visit, .arg = r->arg };
        rocksdb_iter_destroy(it);
        it = NULL;
        scan_repairing(&rest, snapshot, &progress);
        job->error = rest.error;
    }
    if (it)
        rocksdb_iter_destroy(it);
    rocksdb_release_snapshot(job->rocks->db, snapshot);
    rocksdb_readoptions_destroy(options);
}

WAITS static int rocks_scan_ranges(struct kv *kv, const struct kv_range *range, uint32_t count, kv_visit visit)
{
    struct rocks     *r = (struct rocks *)kv;
    struct ranges_job job = { .rocks = r, .range = range, .count = count, .visit = visit };
    int               rc = rocks_work(r, ranges_work, &job);

    return rc ? rc : rocks_code(job.error, NULL);
}

/* --- Writing. --- */

struct write_job {
    struct rocks *rocks;
    char         *error;
    int           rc;
};

static void reopen_work(void *arg)
{
    struct write_job *job = arg;

    job->rc = check_writable(job->rocks->path);
    if (job->rc)
        return;
    job->rc = rocks_reopen(job->rocks, job->error);
    job->error = NULL;
}

/* A compaction has met damage. The caller has set 'slow', so no further call gets in. Frees the error. */
WAITS static int reopen(struct rocks *r, char *error)
{
    struct write_job job = { .rocks = r, .error = error };
    int              rc = 0;

    assert(r->slow);
    r->reopening = true;
    while (r->users && rc == 0)
        rc = waitq_wait(&r->unused_q, TASK_FOREVER);
    if (rc == 0)
        rc = io_queue_work(r->kv.env, r->queue, reopen_work, &job);
    rocksdb_free(job.error);
    r->reopening = false;
    r->reopened++;
    log_repairs(r);
    if (rc == 0 && job.rc == 0)
        log_warn("index.reopened", "path=\"%s\"", r->path);
    return rc ? rc : job.rc;
}

bool kv_rocks_is_reopening(const struct kv *kv)
{
    return kv && kv->backend == &kv_rocks && ((const struct rocks *)kv)->reopening;
}

uint32_t kv_rocks_repaired_sectors(const struct kv *kv)
{
    return kv && kv->backend == &kv_rocks ? atomic_load(&((const struct rocks *)kv)->repaired) : 0;
}

static void end_slow(struct rocks *r)
{
    r->slow = false;
    waitq_wake_all(&r->slow_q);
}

static void write_work(void *arg)
{
    struct write_job *job = arg;

    rocksdb_write(job->rocks->db, job->rocks->write, job->rocks->batch, &job->error);
}

/* After a flush without room, RocksDB refuses writes until it finds room again, for which it looks every five seconds. A
 * compaction that failed gives its output back, and the drive its ballast, so that is worth waiting for. */
WAITS static int write_with_room(struct rocks *r)
{
    for (int tries = 1;; tries++) {
        struct write_job job = { .rocks = r };
        int            rc = io_queue_work(r->kv.env, r->queue, write_work, &job);

        if (rc == 0 && rocks_is_damage(job.error)) {
            rc = reopen(r, job.error);   /* Succeeds only once for each repair or step of reclaiming. */
            if (rc == 0)
                continue;
        }
        if (rc == 0)
            rc = rocks_code(job.error, NULL);
        if (rc != -ENOSPC || tries >= NO_ROOM_TRIES || task_sleep(NS_PER_S))
            return rc;
    }
}

WAITS static int rocks_write(struct kv *kv, struct kv_batch *batch)
{
    struct rocks  *r = (struct rocks *)kv;
    struct write_job job = { .rocks = r };
    int            rc;

    rc = wait_slow(r);
    if (rc)
        return rc;
    if (!r->db)
        return -EIO;
    rocksdb_writebatch_clear(r->batch);
    for (size_t i = 0; i < kv_batch_count(batch); i++) {
        struct slice key, value;
        bool         deletes;

        kv_batch_entry(batch, i, &deletes, &key, &value);
        if (value.size >= APART_BYTES)
            rocks_sample(&r->samples, value);
        if (deletes)
            rocksdb_writebatch_delete(r->batch, (const char *)key.data, key.size);
        else
            rocksdb_writebatch_put(r->batch, (const char *)key.data, key.size, (const char *)value.data, value.size);
    }
    rocksdb_write(r->db, r->write_now, r->batch, &job.error);
    bool damage = rocks_is_damage(job.error);
    rc = rocks_code(job.error, NULL);
    if (rc == -EAGAIN || rc == -ENOSPC || damage) {
        counter_inc(kv_write_slow);
        r->slow = true;
        rc = write_with_room(r);
        end_slow(r);
    }
    if (r->db)
        rocks_deleted_note(r, batch);
    return rc;
}

static void flush_work(void *arg)
{
    struct write_job       *job = arg;
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();

    rocksdb_flushoptions_set_wait(options, 1);
    rocksdb_flush(job->rocks->db, options, &job->error);
    rocksdb_flushoptions_destroy(options);
    if (!job->error)
        rocks_protect(job->rocks, PROTECT_QUICK_BYTES);
}

/* Unless a write has seen to it since the attempt with that number. Frees the error. */
WAITS static int reopen_for_flush(struct rocks *r, char *error, uint32_t reopened)
{
    int rc = wait_slow(r);

    if (rc || r->reopened != reopened) {
        rocksdb_free(error);
        return rc;
    }
    r->slow = true;
    rc = reopen(r, error);
    end_slow(r);
    return rc;
}

WAITS static int rocks_flush(struct kv *kv)
{
    struct rocks *r = (struct rocks *)kv;

    for (;;) {
        struct write_job job = { .rocks = r };
        uint32_t         reopened = r->reopened;
        int              rc = rocks_work(r, flush_work, &job);

        if (rc || !rocks_is_damage(job.error))
            return rc ? rc : rocks_code(job.error, NULL);
        rc = reopen_for_flush(r, job.error, reopened);
        if (rc)
            return rc;
    }
}

const struct kv_backend kv_rocks = {
    .name = "rocksdb",
    .open = rocks_open,
    .close = rocks_close,
    .get = rocks_get,
    .write = rocks_write,
    .scan = rocks_scan,
    .scan_ranges = rocks_scan_ranges,
    .flush = rocks_flush,
    .read = rocks_read,
    .reclaim = rocks_reclaim,
    .warm = rocks_warm,
    .stop = rocks_stop,
};
