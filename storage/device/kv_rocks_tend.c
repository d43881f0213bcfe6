/* storage/device/kv_rocks_tend.c - background work on a RocksDB index: warming it, and freeing dead values.
 *
 * Compactions count the dead bytes of each blob file, but free a file only when all of it is dead. A step of
 * reclaiming copies the live values out of the oldest files, so that successive steps cycle through all of them. */
#include "storage/device/kv_rocks_private.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <lz4.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/counter.h"
#include "storage/device/kv_rocks.h"

COUNTER(kv_reclaim_steps, "Compactions that copied live values out of an index's oldest blob files.");

enum {
    DELETIONS_PART = 64,    /* Of all entries: fewer deletions are not worth a compaction. */
    DEAD_PART = 4,          /* Of the index's bytes may be dead, ... */
    DEAD_FILES = 2,         /* ... and always as much as so many files, ... */
    URGENT_DEAD_PART = 32,  /* ... unless space is short. */
    EMPTYING_PART = 1024,   /* A mass deletion takes this fraction of the live bytes between two calls, ... */
    EMPTYING_FILE_PART = 8, /* ... and this fraction of a file. */
    SMALL_FILES_MAX = 512,  /* So many blob files are merged if they average less than ... */
    SMALL_FILE_PART = 8,    /* ... this fraction of a full one. */
    STEP_PART = 8,          /* Of the blob files' bytes. */
    STEP_TABLES = 4,        /* A step rewrites all tables, so it covers at least so many times their bytes. */
    WARM_STEP = 128 * 1024, /* The kernel may read no more than this for one advice. */
    WARM_RUN = 2 * 1024 * 1024,
    SAMPLE_EVERY = 64, /* Large values. */
    SAMPLE_BYTES = 4096,
    SAMPLES_MIN = 16,
    SAMPLES_MAX = 1024,
    WORTH_PART = 16 /* Compression has to save this fraction. */
};

struct usage {
    uint64_t table_bytes, blob_bytes, dead_bytes, blob_files;
};

static uint64_t larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static uint64_t property(rocksdb_t *db, const char *name)
{
    uint64_t value = 0;

    rocksdb_property_int(db, name, &value);
    return value;
}

/* A number in a property that is text. */
static uint64_t property_field(rocksdb_t *db, const char *name, const char *label)
{
    char *text = rocksdb_property_value(db, name);
    const char *at = text ? strstr(text, label) : NULL;
    uint64_t value = at ? strtoull(at + strlen(label), NULL, 10) : 0;

    rocksdb_free(text);
    return value;
}

static void compact(rocksdb_t *db, bool every_table)
{
    rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();

    rocksdb_compactoptions_set_exclusive_manual_compaction(options, 0);
    if (every_table)
        rocksdb_compactoptions_set_bottommost_level_compaction(options, BOTTOMMOST_FORCE_OPTIMIZED);
    rocksdb_compact_range_opt(db, options, NULL, 0, NULL, 0);
    rocksdb_compactoptions_destroy(options);
}

/* A value counts as dead only once a compaction has met it together with its deletion. */
static void apply_deletions(struct rocks *r)
{
    const char *tables = "rocksdb.aggregated-table-properties";
    uint64_t entries =
        property(r->db, "rocksdb.num-entries-active-mem-table") + property_field(r->db, tables, "# entries=");
    uint64_t deletions = property(r->db, "rocksdb.num-deletes-active-mem-table") +
                         property_field(r->db, tables, "# deletions=");

    if (deletions < r->deletions_kept)
        r->deletions_kept = deletions;
    if (deletions - r->deletions_kept <= entries / DELETIONS_PART)
        return;
    compact(r->db, false);
    /* A file that overlaps no other is moved down with its deletions; those made meanwhile count next time. */
    r->deletions_kept =
        property_field(r->db, "rocksdb.aggregated-table-properties-at-level6", "# deletions=");
}

static bool worth_a_step(const struct rocks *r, const struct usage *u, bool urgent)
{
    uint64_t bytes = u->table_bytes + u->blob_bytes;

    if (u->blob_files == 0)
        return false;
    if (urgent)
        return u->dead_bytes > bytes / URGENT_DEAD_PART;
    if (u->blob_files > SMALL_FILES_MAX && bytes / u->blob_files < r->file_bytes / SMALL_FILE_PART)
        return true;
    return u->dead_bytes > larger(bytes / DEAD_PART, DEAD_FILES * r->file_bytes);
}

/* The old files go only at the end of the step, so their live values must fit beside them. */
static uint64_t files_of_step(const struct rocks *r, const struct usage *u, uint64_t free_bytes)
{
    uint64_t bytes =
        larger(larger(u->blob_bytes / STEP_PART, STEP_TABLES * u->table_bytes), DEAD_FILES * r->file_bytes);
    uint64_t files = bytes / (u->blob_bytes / u->blob_files + 1) + 1;
    uint64_t fitting = free_bytes / 2 / r->file_bytes;

    if (u->blob_bytes - u->dead_bytes <= free_bytes / 2)
        return files;
    return files < fitting ? files : fitting;
}

/* RocksDB 7 cannot save options that turn its log off. Each try, at an open or a change, leaves a temporary file for good. */
void rocks_sweep_options(const struct rocks *r)
{
    DIR *directory = opendir(r->path);

    if (!directory)
        return;
    for (const struct dirent *entry; (entry = readdir(directory));)
        if (fnmatch("OPTIONS-*.dbtmp", entry->d_name, 0) == 0)
            unlinkat(dirfd(directory), entry->d_name, 0);
    closedir(directory);
}

static void set_options(struct rocks *r, int count, const char *const *keys, const char *const *values)
{
    char *error = NULL;

    rocksdb_set_options(r->db, count, keys, values, &error);
    rocksdb_free(error); /* They take effect even if the options file cannot be written. */
    rocks_sweep_options(r);
}

static void set_collection(struct rocks *r, double oldest_fraction)
{
    const char *keys[] = {"enable_blob_garbage_collection", "blob_garbage_collection_age_cutoff"};
    char cutoff[32];
    const char *values[] = {oldest_fraction > 0 ? "true" : "false", cutoff};

    snprintf(cutoff, sizeof cutoff, "%.9f", oldest_fraction);
    set_options(r, 2, keys, values);
}

/* A table of many deletions is compacted at once, which rewrites all of the level below it. During a mass deletion
 * every flush is such a table, so they wait until there are as many as ordinary flushes wait for. */
static void gather_flushes(struct rocks *r, bool emptying)
{
    uint64_t flushes = property_field(r->db, "rocksdb.num-files-at-level0", "");
    bool gather =
        emptying && flushes < (uint64_t)rocksdb_options_get_level0_file_num_compaction_trigger(r->options);
    const char *key = "disable_auto_compactions", *value = gather ? "true" : "false";

    if (gather == r->gathering || (gather && property(r->db, "rocksdb.num-running-compactions")))
        return;
    set_options(r, 1, &key, &value);
    r->gathering = gather;
}

static void step(struct rocks *r, bool urgent, uint64_t free_bytes, int64_t shrunk)
{
    if (urgent) {
        gather_flushes(r, false);
        apply_deletions(r);
    }
    struct usage usage = {
        .table_bytes = property(r->db, "rocksdb.live-sst-files-size"),
        .blob_bytes = property(r->db, "rocksdb.live-blob-file-size"),
        .dead_bytes = property_field(r->db, "rocksdb.blob-stats", "garbage in blob files: "),
        .blob_files = property(r->db, "rocksdb.num-blob-files"),
    };
    bool emptying = !urgent && shrunk > (int64_t)larger((usage.blob_bytes - usage.dead_bytes) / EMPTYING_PART,
                                                        r->file_bytes / EMPTYING_FILE_PART);

    r->kv.stored_bytes = larger(usage.table_bytes + usage.blob_bytes, 1);
    gather_flushes(r, emptying);
    if (emptying) /* A step would copy values that are about to be deleted. */
        return;
    uint64_t files = worth_a_step(r, &usage, urgent) ? files_of_step(r, &usage, free_bytes) : 0;
    if (files == 0)
        return;
    counter_inc(kv_reclaim_steps);
    r->copied_values = true;
    /* RocksDB rounds the fraction down to whole files. */
    set_collection(r, files >= usage.blob_files ? 1 : ((double)files + 0.5) / (double)usage.blob_files);
    compact(r->db, true);
    set_collection(r, 0);
}

void rocks_sample(struct samples *s, struct slice value)
{
    char packed[LZ4_COMPRESSBOUND(SAMPLE_BYTES)];
    int size = value.size < SAMPLE_BYTES ? (int)value.size : SAMPLE_BYTES;

    if (s->values++ % SAMPLE_EVERY || s->taken == SAMPLES_MAX)
        return;
    s->taken++;
    s->bytes += (uint32_t)size;
    s->packed_bytes += (uint32_t)LZ4_compress_default((const char *)value.data, packed, size, sizeof packed);
}

/* RocksDB compresses every value of a blob file, which for media and encrypted objects only costs. */
static void set_compression(struct rocks *r, bool plain)
{
    const char *key = "blob_compression_type", *value = plain ? "kNoCompression" : "kLZ4Compression";

    set_options(r, 1, &key, &value);
    r->plain_blobs = plain;
}

struct tend_job {
    struct rocks *rocks;
    bool plain_blobs;
    bool urgent;
    uint64_t bytes;
    int64_t shrunk;
};

static void reclaim_work(void *arg)
{
    struct tend_job *job = arg;

    if (job->plain_blobs != job->rocks->plain_blobs)
        set_compression(job->rocks, job->plain_blobs);
    step(job->rocks, job->urgent, job->bytes, job->shrunk); /* An error shows in the next write. */
    rocks_protect(job->rocks, PROTECT_STEP_BYTES);
}

static void end_gathering(void *rocks)
{
    gather_flushes(rocks, false);
}

void kv_rocks_note_shrunk(struct kv *kv, int64_t bytes)
{
    if (kv->backend == &kv_rocks)
        ((struct rocks *)kv)->shrunk += bytes;
}

WAITS int rocks_reclaim(struct kv *kv, bool urgent, uint64_t free_bytes)
{
    struct rocks *r = (struct rocks *)kv;
    struct tend_job job = {r, r->plain_blobs, urgent, free_bytes, r->shrunk};

    r->shrunk = 0;
    if (!r->slow && r->db) {
        rocks_deleted_trim(r);
        if (r->value_damaged) {
            r->value_damaged = false;
            if (r->gathering) /* The next call may be long in coming. */
                rocks_work(r, end_gathering, r);
            return -E_CORRUPT;
        }
    }
    if (r->samples.taken >= SAMPLES_MIN) {
        job.plain_blobs = r->samples.packed_bytes > r->samples.bytes - r->samples.bytes / WORTH_PART;
        r->samples = (struct samples){0};
    }
    return rocks_work(r, reclaim_work, &job);
}

/* Of all open indexes. They share one allowance, since a large bucket may be on few of the drives. */
static _Atomic uint64_t warmed_bytes;

static bool claim_warmth(struct rocks *r, uint64_t bytes, uint64_t allowed)
{
    if (atomic_fetch_add(&warmed_bytes, bytes) + bytes > allowed) {
        atomic_fetch_sub(&warmed_bytes, bytes);
        return false;
    }
    r->warmed_bytes += bytes;
    return true;
}

void rocks_release_warmth(struct rocks *r)
{
    atomic_fetch_sub(&warmed_bytes, r->warmed_bytes);
}

/* One request if the drive takes so much at once. Waiting for it keeps the drive's queue short for clients. */
static bool warm_run(int fd, uint64_t from, uint64_t to)
{
    char byte;

    posix_fadvise(fd, (off_t)from, (off_t)(to - from), POSIX_FADV_WILLNEED);
    for (uint64_t at = from + WARM_STEP; at < to; at += WARM_STEP)
        posix_fadvise(fd, (off_t)at, WARM_STEP, POSIX_FADV_WILLNEED);
    return pread(fd, &byte, 1, (off_t)to - 1) == 1;
}

static void warm_file(struct rocks *r, const char *name, uint64_t bytes)
{
    char path[2 * ENV_PATH_MAX];

    snprintf(path, sizeof path, "%s/%s", r->path, name);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return; /* Compacted meanwhile. */
    for (uint64_t at = 0; at < bytes && !atomic_load(&r->stopping); at += WARM_RUN)
        if (!warm_run(fd, at, at + WARM_RUN < bytes ? at + WARM_RUN : bytes))
            break;
    close(fd);
}

struct warm_job {
    struct rocks *rocks;
    uint64_t bytes;
    const rocksdb_livefiles_t *tables;
};

static void list_tables(void *arg)
{
    struct warm_job *job = arg;

    job->tables = rocksdb_livefiles(job->rocks->db);
}

static void warm_work(void *arg)
{
    const struct warm_job *job = arg;
    const rocksdb_livefiles_t *tables = job->tables;
    struct rocks *r = job->rocks;

    for (int i = 0; i < rocksdb_livefiles_count(tables) && !atomic_load(&r->stopping); i++) {
        if (!claim_warmth(r, rocksdb_livefiles_size(tables, i), job->bytes))
            break;
        warm_file(r, rocksdb_livefiles_name(tables, i), rocksdb_livefiles_size(tables, i));
    }
}

WAITS void rocks_warm(struct kv *kv, uint64_t bytes)
{
    struct warm_job job = {.rocks = (struct rocks *)kv, .bytes = bytes};

    rocksdb_set_perf_level(rocksdb_disable); /* Else RocksDB counts each comparison of keys on this loop. */
    rocks_work(job.rocks, list_tables, &job);
    if (!job.tables)
        return;
    /* It may take minutes, and needs only the files. So a repair may open the index again meanwhile. */
    io_queue_work(kv->env, job.rocks->queue, warm_work, &job);
    rocksdb_livefiles_destroy(job.tables);
}

static void stop_work(void *arg)
{
    const struct rocks *r = arg;

    rocksdb_disable_manual_compaction(r->db);
}

WAITS void rocks_stop(struct kv *kv)
{
    struct rocks *r = (struct rocks *)kv;

    atomic_store(&r->stopping, true);
    if (r->reopening || !r->db)
        return;
    /* Not behind a stalled write, which may be waiting for the very compaction that this ends. */
    r->users++;
    io_queue_work(r->kv.env, r->queue, stop_work, r); /* If it fails, a step runs to its end. */
    rocks_leave(r);
}
