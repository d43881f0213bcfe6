/* storage/repair/scrub.c - see storage/repair/scrub.h. */
#include "storage/repair/scrub.h"

#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/counter.h"
#include "base/schedule/flow.h"
#include "base/estimate.h"
#include "base/log.h"
#include "base/progress.h"
#include "storage/blob/blob_store.h"
#include "storage/row/row_verify.h"

COUNTER(scrub_bytes, "Bytes of blobs and rows that were read to see whether they are still what they were.");
COUNTER(scrub_rows, "Metadata records that were verified.");
COUNTER(scrub_rounds, "Devices that were read from beginning to end.");

enum {
    NOTE_BYTES = 22 + 8 + 8,   /* The last chunk read; when the round began, ns since 1970; bytes read. */
    BURST_MS = 100,
    DONE = 1                   /* In the place of the last chunk's fragment and segment: the round is over. */
};
static const struct slice note_key = SLICE("Bs"), rows_key = SLICE("Br");

struct scrub_device {
    struct scrub   *scrub;
    struct device  *device;
    struct chunk_id last;       /* All zeros: from the start. */
    struct row_key  row;        /* The next to verify. Rows come first; size 0: they are done. */
    bool            reading, known;
    bool            requested;  /* The operator has started this round, so it is not spread over the period. */
    int64_t         began;      /* By the wall clock, ns; 0: never. */
    uint64_t        bytes;      /* Of this round. */
    struct estimate estimate;   /* Of the blobs, since the last start, pause or change of the limit. */
    int             failure;    /* Why the last reading ended early. */
    int64_t         next_at;    /* The next chunk is read then. */
};

struct scrub {
    struct scrub_options o;
    struct scrub_device *device[SCRUB_DEVICES_MAX];
    struct task         *task[SCRUB_DEVICES_MAX];
    uint32_t             count, tasks;
    bool                 paused, stopping;
    struct task         *closer;
};

/* --- Where it is, kept in the device's index. --- */

WAITS static void load(struct scrub_device *d)
{
    struct arena arena;
    struct slice value;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (kv_get(d->device->kv, note_key, &arena, &value) == 0 && value.size == NOTE_BYTES) {
        memcpy(d->last.blob, value.data, 16);
        d->last.fragment = value.data[16];
        d->last.segment = get_u32le(value.data + 17);
        d->reading = value.data[21] != DONE;
        d->began = (int64_t)get_u64le(value.data + 22);
        d->bytes = get_u64le(value.data + 30);
    }
    if (d->reading && kv_get(d->device->kv, rows_key, &arena, &value) == 0 && value.size <= ROW_KEY_MAX) {
        memcpy(d->row.bytes, value.data, value.size);
        d->row.size = value.size;
    }
    arena_done(&arena);
    d->known = true;
}

WAITS static void note(struct scrub_device *d)
{
    struct kv_batch *batch = kv_batch_new();
    uint8_t          value[NOTE_BYTES];

    memcpy(value, d->last.blob, 16);
    value[16] = d->last.fragment;
    put_u32le(value + 17, d->last.segment);
    value[21] = d->reading ? 0 : DONE;
    put_u64le(value + 22, (uint64_t)d->began);
    put_u64le(value + 30, d->bytes);
    if (batch && kv_batch_put(batch, note_key, slice_of(value, sizeof value)) == 0 &&
        (d->row.size ? kv_batch_put(batch, rows_key, slice_of(d->row.bytes, d->row.size)) : kv_batch_delete(batch, rows_key)) == 0)
        kv_write(d->device->kv, batch);   /* Lost, it costs reading some again. */
    kv_batch_free(batch);
}

/* --- Reading. --- */

static void begin(struct scrub_device *d)
{
    memset(&d->last, 0, sizeof d->last);
    row_verify_begin(&d->row);
    d->reading = true;
    d->began = env_wall(d->scrub->o.env);
    d->bytes = 0;
}

/* So that all is read a little before the period ends. */
static uint64_t rate(const struct scrub_device *d)
{
    uint64_t          limit = d->scrub->o.bytes_per_s, even;
    struct blob_usage usage;

    blob_store_usage(d->device->blobs, &usage);
    even = usage.live_bytes / d->scrub->o.period_s * 5 / 4;
    even = even < SCRUB_BYTES_PER_S_MIN ? SCRUB_BYTES_PER_S_MIN : even;
    return limit && limit < even ? limit : even;
}

/* A round catches up with the time that it has lost to clients, but not beyond the operator's limit. */
static void charge(struct scrub_device *d, uint64_t bytes)
{
    uint64_t limit = d->scrub->o.bytes_per_s, per_s = d->requested ? limit : rate(d);
    int64_t  earliest = env_now(d->scrub->o.env) - BURST_MS * NS_PER_MS;

    if (limit && d->next_at < earliest)
        d->next_at = earliest;
    if (per_s)
        d->next_at += (int64_t)((double)bytes * (double)NS_PER_S / (double)per_s);
}

/* A low limit makes the wait long, so the operator's orders are checked at each tick. */
WAITS static int await_next_read(struct scrub_device *d)
{
    const struct scrub *s = d->scrub;
    int64_t             left, tick = SCRUB_TICK_MS * NS_PER_MS;

    while ((left = d->next_at - env_now(s->o.env)) > tick && s->o.bytes_per_s) {
        int rc = progress_sleep(tick);
        if (rc || s->paused || !d->reading)
            return rc;
    }
    return left > 0 ? progress_sleep(left) : 0;
}

/* The share of the rows is not known beforehand, so they are read at the rate of the blobs, and a round takes that much longer. */
WAITS static bool read_rows(struct scrub_device *d, bool hurry)
{
    struct row_verified done;
    int                 rc = row_verify(d->device, &d->row, &done);

    d->failure = rc;
    if (rc)
        return false;
    progress_finish_step();
    counter_add(scrub_rows, done.rows);
    counter_add(scrub_bytes, done.bytes);
    note(d);
    charge(d, done.bytes);
    rc = hurry ? 0 : await_next_read(d);
    estimate_begin(&d->estimate, env_now(d->scrub->o.env));
    return rc == 0;
}

/* Reads the next chunks, unhurried or not. False: the device can't be read now, or the task shall end. */
WAITS static bool read_chunks(struct scrub_device *d, bool hurry)
{
    struct env      *env = d->scrub->o.env;
    struct chunk_id *id = malloc(SCRUB_BATCH * sizeof *id);
    uint32_t         count = 0, i;
    int rc = id ? blob_store_list(d->device->blobs, &d->last, SCRUB_BATCH, id, &count) : -ENOMEM;

    for (i = 0; i < count && rc == 0 && !d->scrub->stopping && !d->scrub->paused && d->reading; i++) {
        struct volume_record record;
        struct buf_part      part;

        if (blob_store_read(d->device->blobs, &id[i], 0, 0, &part, &record) == 0) {
            counter_add(scrub_bytes, part.size);
            d->bytes += part.size;
            charge(d, part.size);
            buf_unref(part.buf);
            estimate_add(&d->estimate, part.size, env_now(env));
        }
        d->last = id[i];
        progress_finish_step();
        if (d->device->state != DEVICE_IN_SERVICE)
            rc = -E_DEVICE;
        else if (!hurry)
            rc = await_next_read(d);
    }
    free(id);
    if (rc == 0 && i == count && count < SCRUB_BATCH && d->reading) {
        d->reading = d->requested = false;
        counter_inc(scrub_rounds);
    }
    if (d->device->state == DEVICE_IN_SERVICE && !task_cancelled())
        note(d);
    d->failure = rc;
    return rc == 0;
}

WAITS static bool read_some(struct scrub_device *d, bool hurry)
{
    return d->row.size ? read_rows(d, hurry) : read_chunks(d, hurry);
}

static bool is_due(const struct scrub_device *d)
{
    int64_t now = env_wall(d->scrub->o.env);

    return !d->reading && (d->began == 0 || now < d->began || now - d->began >= d->scrub->o.period_s * NS_PER_S);
}

WAITS static void scrub_task(void *arg)
{
    struct scrub_device *d = arg;
    struct scrub        *s = d->scrub;
    uint32_t             i = 0;

    while (s->device[i] != d)
        i++;
    s->task[i] = task_self();
    task_set_flow((struct flow) { .job = FLOW_JOB_SCRUB, .flow_class = FLOW_BACKGROUND });
    while (!s->stopping && task_sleep(SCRUB_TICK_MS * NS_PER_MS) == 0) {
        if (s->paused || d->device->state != DEVICE_IN_SERVICE)
            continue;
        if (!d->known)
            load(d);
        if (is_due(d))
            begin(d);
        d->next_at = env_now(s->o.env);   /* What was not read while it was paused is not made up for at once. */
        if (!d->reading)
            continue;
        estimate_begin(&d->estimate, d->next_at);
        progress_begin(s->o.env, "scrub", "drive %u", d->device->id);
        while (d->reading && !s->paused && !s->stopping && read_some(d, false))
            ;
        progress_end(d->failure, NULL, PROGRESS_RETRY_S);
    }
    s->task[i] = NULL;
    if (--s->tasks == 0 && s->closer)
        task_unpark(s->closer);
}

WAITS void scrub_run(struct scrub *s)
{
    struct flow former = task_set_job(FLOW_JOB_SCRUB, FLOW_BACKGROUND);

    for (uint32_t i = 0; i < s->count; i++) {
        struct scrub_device *d = s->device[i];

        if (d->device->state != DEVICE_IN_SERVICE)
            continue;
        begin(d);
        while (d->reading && read_some(d, true))
            ;
    }
    task_set_flow(former);
}

/* --- Life. --- */

int scrub_new(const struct scrub_options *options, struct scrub **ret_scrub)
{
    struct scrub *s = calloc(1, sizeof *s);

    if (!s)
        return -ENOMEM;
    s->o = *options;
    s->o.period_s = options->period_s ? options->period_s : SCRUB_PERIOD_S;
    *ret_scrub = s;
    return 0;
}

int scrub_add(struct scrub *s, struct device *device)
{
    struct scrub_device *d = s->count < SCRUB_DEVICES_MAX ? calloc(1, sizeof *d) : NULL;
    int                  rc;

    if (!d)
        return s->count < SCRUB_DEVICES_MAX ? -ENOMEM : -E_LIMIT;
    d->scrub = s;
    d->device = device;
    s->device[s->count++] = d;
    if (s->o.manual)
        return 0;
    s->tasks++;
    rc = env_spawn(s->o.env, "scrub", scrub_task, d);
    if (rc)
        s->tasks--;
    return rc;
}

WAITS struct scrub *scrub_free(struct scrub *s)
{
    if (!s)
        return NULL;
    s->stopping = true;
    s->closer = task_self();
    for (uint32_t i = 0; i < s->count; i++)
        if (s->task[i])
            task_cancel(s->task[i]);
    while (s->tasks > 0)
        task_park_shielded();
    for (uint32_t i = 0; i < s->count; i++)
        free(s->device[i]);
    free(s);
    return NULL;
}

/* --- What an operator wants. --- */

void scrub_pause(struct scrub *s, bool pause) { s->paused = pause; }
bool scrub_paused(const struct scrub *s) { return s->paused; }

void scrub_start(struct scrub *s)
{
    for (uint32_t i = 0; i < s->count; i++) {
        s->device[i]->known = true;
        s->device[i]->requested = true;
        s->device[i]->reading = false;   /* Ends the batch at hand; then it is due. */
        s->device[i]->began = 0;
    }
}

void scrub_limit(struct scrub *s, uint64_t bytes_per_s)
{
    if (s->o.bytes_per_s == bytes_per_s)
        return;
    s->o.bytes_per_s = bytes_per_s;
    for (uint32_t i = 0; i < s->count; i++) {
        s->device[i]->next_at = env_now(s->o.env);
        estimate_begin(&s->device[i]->estimate, s->device[i]->next_at);
    }
}

/* A chunk is read first and waited for afterwards, so the first chunks seem faster than the limit allows. */
static int64_t estimate_time_left(const struct scrub_device *d, uint64_t bytes_left)
{
    const struct scrub *s = d->scrub;
    int64_t             seconds = s->paused ? -1 : estimate_seconds(&d->estimate, bytes_left, env_now(s->o.env));

    if (seconds < 0 || s->o.bytes_per_s == 0)
        return seconds;
    int64_t at_limit = (int64_t)(bytes_left / s->o.bytes_per_s);
    return seconds > at_limit ? seconds : at_limit;
}

bool scrub_status(const struct scrub *s, uint32_t i, struct scrub_status *ret_status)
{
    const struct scrub_device *d = i < s->count ? s->device[i] : NULL;
    struct blob_usage          usage = { 0 };

    if (!d)
        return false;
    blob_store_usage(d->device->blobs, &usage);
    *ret_status = (struct scrub_status) { .device = d->device->id, .reading = d->reading, .bytes_read = d->bytes,
                                          .round_began_s = d->began / NS_PER_S, .chunks_quarantined = usage.quarantined };
    if (d->reading) {
        ret_status->bytes_left = usage.live_bytes > d->bytes ? usage.live_bytes - d->bytes : 0;
        ret_status->seconds_left = estimate_time_left(d, ret_status->bytes_left);
    } else if (d->began) {
        int64_t left = d->began + s->o.period_s * NS_PER_S - env_wall(s->o.env);

        ret_status->seconds_left = left > 0 ? left / NS_PER_S : 0;
    }
    return true;
}
