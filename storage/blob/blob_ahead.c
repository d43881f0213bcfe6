/* storage/blob/blob_ahead.c - reads a run of a fragment's chunks with one seek, and keeps each until it is asked for.
 *
 * The drive reads ahead, and not the proxy, so that the windows on the links stay small. Any trouble is left to the
 * ordinary read of the chunk, which judges the drive and has damage repaired. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/counter.h"
#include "storage/blob/blob_resume.h"
#include "storage/blob/blob_store_private.h"
#include "storage/blob/volume.h"

COUNTER(blob_chunks_read_ahead, "Chunks that were read together with their neighbours in the data file.");
COUNTER(blob_chunks_read_in_vain, "Of these, chunks that nobody asked for in time.");

struct ahead_run {
    struct ahead_run *next;
    struct chunk_id first;
    uint8_t flow_class; /* A client must not wait for the read of a background job. */
    uint32_t promised;  /* A bit for each chunk from 'first' on that the run has, or may get. */
    uint32_t project;   /* Whose share of the memory it takes. */
    bool reading;
    int64_t used_at;
    struct waitq changed;
    uint32_t count;
    struct volume_chunk chunk[VOLUME_RUN_CHUNKS];
};

static uint32_t bit_of(const struct ahead_run *run, uint32_t segment)
{
    return segment - run->first.segment < VOLUME_RUN_CHUNKS ? 1U << (segment - run->first.segment) : 0;
}

static struct ahead_run *find_run(const struct blob_store *store, const struct chunk_id *id)
{
    for (struct ahead_run *run = store->runs; run; run = run->next)
        if (run->promised & bit_of(run, id->segment) && run->first.fragment == id->fragment &&
            run->flow_class == task_flow().flow_class &&
            memcmp(run->first.blob, id->blob, sizeof id->blob) == 0)
            return run;
    return NULL;
}

static void free_run(struct blob_store *store, struct ahead_run *run)
{
    struct ahead_run **at = &store->runs;

    while (*at != run)
        at = &(*at)->next;
    *at = run->next;
    for (const struct volume_chunk *c = run->chunk; c < run->chunk + run->count; c++) {
        counter_add(blob_chunks_read_in_vain, c->part.buf != NULL);
        store_give_run_bytes(store, run->project, c->bytes);
        buf_unref(c->part.buf);
    }
    free(run);
}

void store_drop_runs(struct blob_store *store, int64_t unused_since)
{
    for (struct ahead_run *run = store->runs, *next; run; run = next) {
        next = run->next;
        if (!run->reading && run->used_at < unused_since)
            free_run(store, run);
    }
}

/* --- Reading a run. --- */

/* A writer's chunks can overtake each other. */
static bool is_near(const struct ahead_run *run, const struct place *place)
{
    return llabs((int64_t)(place->position - run->chunk[0].position)) <=
           (int64_t)VOLUME_RUN_CHUNKS * run->chunk[0].bytes;
}

/* Adds the promised chunks, up to the first that lies elsewhere. Returns the number of their data file. */
WAITS static uint32_t find_chunks(struct blob_store *store, struct ahead_run *run)
{
    struct place place;
    uint32_t volume = 0;

    for (struct chunk_id id = run->first; run->promised & bit_of(run, id.segment); id.segment++) {
        if (index_get(store, &id, &place) || place.bytes <= RECORD_SMALL_BYTES ||
            place.bytes > EC_UNIT_BYTES + RECORD_HEADER_LARGE)
            break;
        if (run->count && (place.volume != volume || !is_near(run, &place)))
            break;
        volume = place.volume;
        run->chunk[run->count++] =
            (struct volume_chunk){.position = place.position, .bytes = place.bytes, .id = id};
    }
    return volume;
}

static int by_position(const void *a, const void *b)
{
    const struct volume_chunk *x = a, *y = b;

    return (x->position > y->position) - (x->position < y->position);
}

static bool follows(const struct volume_chunk *chunk)
{
    return chunk->position - (chunk[-1].position + chunk[-1].bytes) <= VOLUME_RUN_GAP_BYTES;
}

/* Keeps the first chunk and its neighbours on both sides, as far as there is memory for them. */
static void keep_adjacent(struct blob_store *store, struct ahead_run *run)
{
    uint32_t from = 0, found = run->count;

    qsort(run->chunk, found, sizeof *run->chunk, by_position);
    while (from < found && run->chunk[from].id.segment != run->first.segment)
        from++;
    while (from > 0 && follows(&run->chunk[from]))
        from--;
    memmove(run->chunk, run->chunk + from, (found - from) * sizeof *run->chunk);
    run->promised = 0;
    for (run->count = 0; run->count < found - from; run->count++) {
        const struct volume_chunk *c = &run->chunk[run->count];

        if ((run->count && !follows(c)) || !store_take_run_bytes(store, c->bytes))
            break;
        run->promised |= bit_of(run, c->id.segment);
    }
}

/* NULL: no memory. With 'ret_headers', the records' names point into that buffer. */
WAITS static struct ahead_run *read_run(struct blob_store *store, const struct chunk_id *id, uint32_t ahead,
                                        struct buf **ret_headers)
{
    if (!store_has_run_bytes(store, 2 * (EC_UNIT_BYTES + RECORD_HEADER_LARGE)))
        return NULL;
    struct ahead_run *run = calloc(1, sizeof *run);
    if (run == NULL)
        return NULL;
    run->first = *id;
    run->project = task_flow().project;
    run->flow_class = task_flow().flow_class;
    run->promised = (1U << (ahead < VOLUME_RUN_CHUNKS ? ahead + 1 : VOLUME_RUN_CHUNKS)) - 1;
    run->reading = true;
    run->next = store->runs;
    store->runs = run;
    struct volume *volume = store_volume(store, find_chunks(store, run));
    keep_adjacent(store, run);
    waitq_wake_all(&run->changed);
    if (volume && run->count) {
        volume_ref(volume);
        if (ret_headers)
            *ret_headers = volume_read_run_with_headers(volume, run->chunk, run->count);
        else
            volume_read_run(volume, run->chunk, run->count);
        volume_unref(volume);
        counter_add(blob_chunks_read_ahead, run->count);
    }
    run->reading = false;
    waitq_wake_all(&run->changed);
    return run;
}

/* May free the run. */
static bool take_chunk(struct blob_store *store, struct ahead_run *run, uint32_t segment,
                       struct volume_chunk *ret_chunk)
{
    assert(!run->reading);
    ret_chunk->part.buf = NULL;
    for (struct volume_chunk *c = run->chunk; c < run->chunk + run->count; c++) {
        if (c->id.segment != segment)
            continue;
        *ret_chunk = *c;
        store_give_run_bytes(store, run->project, c->bytes);
        c->bytes = 0;
        c->part.buf = NULL;
    }
    run->used_at = env_now(store->env);
    run->promised &= ~bit_of(run, segment);
    if (run->promised == 0)
        free_run(store, run);
    return ret_chunk->part.buf != NULL;
}

/* A download keeps a drive busy with its own window. A job may read one chunk at a time. */
static bool is_worth_a_run(struct blob_store *store, uint32_t ahead)
{
    return ahead > 0 && (task_flow().job != FLOW_JOB_NONE || !store_use_seek_probe(store));
}

bool store_read_in_run(struct blob_store *store, const struct chunk_id *id, uint32_t ahead,
                       struct volume_chunk *ret_chunk, bool *ret_was_ahead)
{
    struct ahead_run *run = find_run(store, id);

    *ret_was_ahead = run && !run->reading;
    for (; run && run->reading; run = find_run(store, id))
        if (waitq_wait(&run->changed, TASK_FOREVER))
            return false;
    if (run == NULL && is_worth_a_run(store, ahead))
        run = read_run(store, id, ahead, NULL);
    return run && take_chunk(store, run, id->segment, ret_chunk);
}

WAITS static bool read_owner_in_run(struct blob_store *store, const struct chunk_id *last,
                                    struct arena *arena, struct blob_owner *ret_owner)
{
    struct chunk_id first = *last;
    struct buf *headers = NULL;
    bool found = false;

    first.segment = 0;
    struct ahead_run *run = find_run(store, &first) ? NULL : read_run(store, &first, last->segment, &headers);
    if (run == NULL)
        return false;
    for (struct volume_chunk *c = run->chunk; c < run->chunk + run->count; c++) {
        if (c->part.buf && c->id.segment == last->segment && c->record.owner_name.size)
            found = record_copy_owner(&c->record, arena, ret_owner) == 0;
        c->record.owner_name = SLICE_NONE;
    }
    buf_unref(headers);
    run->used_at = env_now(store->env);
    if (run->promised == 0)
        free_run(store, run);
    return found;
}

int blob_store_owner_read_ahead(struct blob_store *store, const struct chunk_id *last, struct arena *arena,
                                struct blob_owner *ret_owner)
{
    if (store_in_service(store) == 0 && read_owner_in_run(store, last, arena, ret_owner))
        return 0;
    return blob_store_owner(store, last->blob, arena, ret_owner);
}
