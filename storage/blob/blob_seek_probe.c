/* storage/blob/blob_seek_probe.c - finds out whether a drive reads scattered data without seeking.
 *
 * Such a drive gains nothing from runs, and their memory slows downloads. A short access time proves
 * nothing, since a hard disk answers journal writes and sequential reads from its cache. Nor does the kernel's flag,
 * since a virtual flash drive calls itself rotational. So the probe reads blocks from all over the data files. */
#include <assert.h>
#include <string.h>

#include "base/counter.h"
#include "base/rng.h"
#include "storage/blob/blob_store_private.h"

COUNTER(blob_seek_probes, "Times that a drive read scattered blocks to find out whether it seeks.");

enum {
    LIVE_BYTES_MIN = 64 * 1024 * 1024,
    QUICK_US = 2000,     /* A quarter of a turn of a hard disk's platter. */
    SCORE_SEEKLESS = 10, /* The probe ends when its reads add up to this, ... */
    SCORE_SEEKS = -8,    /* ... or to this, ... */
    READS_MAX = 64,      /* ... or after so many. */
    BUSY_MS = 100,       /* After a slow read, because busy cores delay several in a row. */
    INTERVAL_S = 3600    /* Between two probes that agree, at most. */
};

/* Scores. More than two of three reads must be quick, so a cache with half of the data does not pass. */
enum sample { SAMPLE_QUICK = 1, SAMPLE_HOLE = 0, SAMPLE_SLOW = -2 };

/* By live bytes, because a cache may hold all of a small file. NULL: the data has been deleted meanwhile. */
static struct volume *find_volume_at(const struct blob_store *store, uint64_t live_offset)
{
    for (uint32_t i = 0; i < store->volumes; i++) {
        if (live_offset < store->volume[i]->live)
            return store->volume[i];
        live_offset -= store->volume[i]->live;
    }
    return NULL;
}

static bool is_zero_block(const uint8_t *block)
{
    return block[0] == 0 && memcmp(block, block + 1, VOLUME_ALIGN - 1) == 0;
}

/* An error counts as slow. Judging the drive is left to the readers of its chunks. */
WAITS static enum sample time_read(struct volume *volume, struct rng *rng, uint8_t *block)
{
    size_t got = 0;

    if (volume->position < VOLUME_ALIGN || volume_load(volume) != 0)
        return SAMPLE_SLOW;
    uint64_t position = rng_below(rng, volume->position / VOLUME_ALIGN) * VOLUME_ALIGN;
    int64_t began = env_now(volume->env);
    int rc = file_read(volume->file, block, VOLUME_ALIGN, position, &got);

    if (rc != 0 || env_now(volume->env) - began >= QUICK_US * NS_PER_US)
        return SAMPLE_SLOW;
    return got < VOLUME_ALIGN || is_zero_block(block) ? SAMPLE_HOLE : SAMPLE_QUICK;
}

WAITS static bool are_scattered_reads_quick(struct blob_store *store, uint64_t live_bytes, uint8_t *block)
{
    int score = 0;
    struct rng rng;

    assert(live_bytes > 0);
    /* The drive's cache may still have the blocks of the last probe, also after a restart. */
    rng_init(&rng, (uint64_t)env_wall(store->env), 0);
    for (uint32_t i = 0; i < READS_MAX && score > SCORE_SEEKS && !store->closing; i++) {
        struct volume *volume = find_volume_at(store, rng_below(&rng, live_bytes));

        if (!volume)
            return false;
        enum sample sample = time_read(volume_ref(volume), &rng, block);
        volume_unref(volume);
        score += sample;
        if (score >= SCORE_SEEKLESS)
            return true;
        if (sample == SAMPLE_SLOW && !store->closing)
            (void)waitq_wait(&store->close_q, env_now(store->env) + BUSY_MS * NS_PER_MS);
    }
    return false;
}

/* A busy moment makes flash look slow, so a slow result is checked again soon, and then more and more rarely. */
static void note_result(struct seek_probe *probe, bool quick, uint64_t live_bytes, int64_t now)
{
    int64_t pause = probe->pause_ns ? 2 * probe->pause_ns : BLOB_TICK_MS * NS_PER_MS;

    if (quick || pause > INTERVAL_S * NS_PER_S)
        pause = INTERVAL_S * NS_PER_S;
    *probe = (struct seek_probe){.seekless = quick,
                                 .unused = true,
                                 .live_bytes = live_bytes,
                                 .pause_ns = quick ? 0 : pause,
                                 .due_at = now + pause};
}

WAITS void store_probe_seeks_if_due(struct blob_store *store)
{
    struct seek_probe *probe = &store->seek_probe;
    struct blob_usage usage;

    if (probe->unused)
        return;
    blob_store_usage(store, &usage);
    /* Data that has doubled may have outgrown a cache in front of hard disks. */
    if (usage.live_bytes < LIVE_BYTES_MIN ||
        (env_now(store->env) < probe->due_at && usage.live_bytes / 2 < probe->live_bytes))
        return;
    struct buf *block = buf_new(VOLUME_ALIGN);
    if (!block)
        return;
    struct flow flow = task_flow();
    task_set_flow(FLOW_SYSTEM); /* Passes the drive's queue. */
    counter_inc(blob_seek_probes);
    bool quick = are_scattered_reads_quick(store, usage.live_bytes, block->data);
    note_result(probe, quick, usage.live_bytes, env_now(store->env));
    task_set_flow(flow);
    buf_unref(block);
}

bool store_use_seek_probe(struct blob_store *store)
{
    store->seek_probe.unused = false;
    return store->seek_probe.seekless;
}
