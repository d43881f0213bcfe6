/* storage/blob/blob_compact.c - winning back the space of deleted chunks.
 *
 * A sealed volume that is less than half live is emptied and removed:
 *
 *   copy live records (verified) to the active volume -> sync -> read back, verify
 *   -> name the copies in the index -> ... -> flush the index -> unlink the source
 *
 * Killed anywhere, the source is still there and named, or the index durably names
 * the copies. It needs room outside the reserve; without that the source stays. So it does, for good, when
 * the index names a chunk in it that the walk did not find intact. When deletions leave too much dead space on a
 * nearly full drive, a compaction ends early so that holes are punched; the next one copies the rest. */
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/counter.h"
#include "base/schedule/flow.h"
#include "base/log.h"
#include "base/progress.h"
#include "storage/blob/blob_store_private.h"
#include "storage/device/device_errors.h"

COUNTER(compact_volumes, "Volumes emptied and removed.");
COUNTER(compact_volumes_kept, "Volumes that were not removed because a live chunk in them could not be read.");
COUNTER(compact_bytes, "Bytes of live chunks copied by compaction.");

enum { MOVES_MAX = 256, SEAL_PART = 4 /* Of a volume's size: less is not worth a seal. */ };
enum {
    IDLE_TICKS = 2,           /* With at most a trickle: then preallocated space is given back. */
    TRICKLE_BYTES = 512 * 1024,   /* In one tick. */
    RECLAIM_REST_TIMES = 8,   /* A pass's own time, before the next one; once when space is short. */
    DYING_PART = 16,          /* A volume that loses this fraction of its live bytes in a tick is not copied yet, ... */
    UNCOPIED_TICKS_MAX = 6,   /* ... but that holds up copying for so long at most. */
    HEADERS_A_TICK = 32,      /* A twentieth of what a hard disk can read. */
    COPY_ROOM_TIMES = 4,      /* Where holes free the space anyway, copies take at most this fraction of what is left. */
    URGENT_LOOK_MS = 100,     /* How often dead space is looked at between ticks, while chunks are being deleted. */
    URGENT_ROOM_PART = 4,     /* Dead space of this fraction of the room does not wait for the tick, ... */
    URGENT_LIVE_PART = 16,    /* ... nor of this fraction of the live bytes. */
    COMPACTIONS_A_TICK = 4    /* Then holes get their turn. */
};

struct move {
    struct chunk_id  id;
    uint64_t         from;
    struct volume   *to;        /* Referenced and pinned. */
    uint64_t         position;
    uint32_t         bytes;
    struct blob_kind kind;
};

struct compaction {
    struct blob_store *store;
    struct volume     *source;
    struct move        move[MOVES_MAX];
    uint32_t           count;
    uint64_t           bytes;   /* Of 'move'. */
    bool               has_copied;
    int64_t            began;
    int64_t            next_look;   /* At the dead space. */
};

static bool dead_space_is_urgent(const struct blob_store *store, const struct blob_usage *usage)
{
    return usage->dead_bytes > device_room(store->device->free_bytes, store->device->reserve_bytes) / URGENT_ROOM_PART;
}

/* No hole is punched during a compaction, so what is deleted meanwhile could fill the drive. */
static bool must_give_way(struct compaction *c)
{
    struct blob_store *store = c->store;
    int64_t            now = env_now(store->env);
    struct blob_usage  usage;

    if (store->cannot_punch || store->deleted_at <= c->began || now < c->next_look)
        return false;
    c->next_look = now + URGENT_LOOK_MS * NS_PER_MS;
    blob_store_usage(store, &usage);
    return dead_space_is_urgent(store, &usage);
}

static void moves_drop(struct compaction *c)
{
    for (uint32_t i = 0; i < c->count; i++) {
        c->move[i].to->pins--;
        volume_unref(c->move[i].to);
    }
    c->count = 0;
    c->bytes = 0;
}

/* The copies are durable and say what they should. */
WAITS static int moves_prove(struct compaction *c)
{
    struct volume *last = NULL;
    int            rc = 0;

    for (uint32_t i = 0; i < c->count && rc == 0; i++)
        if (c->move[i].to != last) {
            last = c->move[i].to;
            rc = store_check(c->store, volume_sync(last), "sync", last, 0);
        }
    for (uint32_t i = 0; i < c->count && rc == 0; i++) {
        struct move         *m = &c->move[i];
        struct buf_part      part;
        struct volume_record record;

        rc = store_check(c->store, volume_read(m->to, m->position, m->bytes, &m->id, 0, 0, &part, &record), "read back",
                         m->to, m->position);
        if (rc == 0)
            buf_unref(part.buf);
    }
    return rc;
}

/* The lock is held: what was deleted or moved since stays so. */
WAITS static int moves_enter(struct compaction *c, struct kv_batch *batch)
{
    int rc = 0;

    for (uint32_t i = 0; i < c->count && rc == 0; i++) {
        struct move *m = &c->move[i];
        struct place place, to = { m->to->header.number, m->position, m->bytes, m->kind };

        rc = index_get(c->store, &m->id, &place);
        if (rc == -ENOENT || (rc == 0 && !place_is(&place, c->source, m->from))) {
            rc = 0;
            continue;
        }
        if (rc == 0)
            rc = batch_put_place(batch, &m->id, &to);
        if (rc == 0) {
            m->to->live += m->bytes;
            c->source->live -= m->bytes < c->source->live ? m->bytes : c->source->live;
            rc = batch_put_live(batch, m->to);
        }
    }
    if (rc == 0)
        rc = batch_put_live(batch, c->source);
    return rc ? rc : kv_write(c->store->device->kv, batch);
}

WAITS static int moves_commit(struct compaction *c)
{
    struct kv_batch *batch = kv_batch_new();
    uint64_t         bytes = c->bytes;
    int              rc = batch ? 0 : -ENOMEM;

    if (rc == 0)
        rc = moves_prove(c);
    if (rc == 0)
        rc = index_lock(c->store);
    if (rc == 0) {
        rc = store_check(c->store, moves_enter(c, batch), "writing the index", NULL, 0);
        index_unlock(c->store);
    }
    kv_batch_free(batch);
    moves_drop(c);
    if (rc)
        return rc;
    c->store->unflushed += bytes;
    counter_add(compact_bytes, bytes);
    progress_finish_step();
    return 0;
}

/* Writers will soon wait for the space of a drive that is short of it, or that holds more dead bytes than live ones. */
static void set_class(const struct blob_store *store)
{
    struct blob_usage usage;

    blob_store_usage(store, &usage);
    bool behind = device_space_short(store->device) || dead_space_is_urgent(store, &usage) || usage.dead_bytes > usage.live_bytes;
    task_set_job(FLOW_JOB_COMPACTION, behind ? FLOW_BULK : FLOW_BACKGROUND);
}

WAITS static int end_batch(struct compaction *c)
{
    int rc = moves_commit(c);

    if (rc)
        return rc;
    set_class(c->store);
    return task_cancelled() || c->store->closing ? -ECANCELED : 0;
}

/* Only after a copy, or the next compaction would get no further. -EAGAIN: holes go first. */
WAITS static int give_way_if_due(struct compaction *c)
{
    if (!c->has_copied || !must_give_way(c))
        return 0;
    int rc = c->count ? moves_commit(c) : 0;
    return rc ? rc : -EAGAIN;
}

WAITS static int copy(void *ctx, struct volume *source, uint64_t position, const struct volume_record *record,
                      const struct buf_part *part)
{
    struct compaction *c = ctx;
    struct move       *m = &c->move[c->count];
    struct place       place;
    int                rc;

    progress_add_bytes(1);
    if (!part)
        return 0;   /* If the index names it, prove_empty() finds out. */
    m->id = (struct chunk_id) { .fragment = record->fragment, .segment = record->segment };
    memcpy(m->id.blob, record->blob, 16);
    rc = index_get(c->store, &m->id, &place);
    if (rc == -ENOENT || (rc == 0 && !place_is(&place, source, position)))
        return give_way_if_due(c);
    if (rc)
        return store_check(c->store, rc, "reading the index", NULL, 0);
    m->from = position;
    m->bytes = volume_record_bytes(record);
    m->kind = kind_of(record);
    if (c->store->device->full)
        return -ENOSPC;
    rc = store_reserve(c->store, record, &m->to, &m->position);
    if (rc)
        return rc;
    m->to->pins++;
    c->count++;
    c->bytes += m->bytes;
    rc = store_check(c->store, volume_write(m->to, m->position, record, part, 1), "write", m->to, m->position);
    c->has_copied = true;
    if (rc == 0)
        rc = give_way_if_due(c);
    if (rc)
        return rc;
    return c->count == MOVES_MAX || c->bytes >= COMPACT_BATCH_BYTES ? end_batch(c) : 0;
}

struct referred {
    uint32_t volume;
    uint64_t count;
};

static bool count_references(void *arg, struct slice key, struct slice value)
{
    struct referred *r = arg;
    struct place     place;

    (void)key;
    if (place_decode(value, &place) == 0 && place.volume == r->volume)
        r->count++;
    return true;
}

/* Nothing in the index may name the source any more. What does was not found by the walk: -E_CORRUPT. */
WAITS static int prove_empty(struct compaction *c)
{
    struct referred referred = { .volume = c->source->header.number };
    int             rc;

    if (c->source->live == 0)
        return 0;
    rc = kv_scan(c->store->device->kv, SLICE("b"), SLICE("c"), false, count_references, &referred);
    rc = store_check(c->store, rc, "reading the index", NULL, 0);
    if (rc || referred.count == 0)
        return rc;
    c->source->damaged = true;
    counter_inc(compact_volumes_kept);
    device_errors_add(c->store->device->id, DEVICE_ERROR_CHECKSUM, referred.count);
    log_error("volume.damaged", "device=%u volume=%u live_chunks_unreadable=%llu", c->store->device->id,
              c->source->header.number, (unsigned long long)referred.count);
    return -E_CORRUPT;
}

WAITS static int remove_source(struct compaction *c)
{
    struct blob_store *store = c->store;
    struct kv_batch   *batch;
    uint8_t            key[6] = { 'B', 'v' };
    int                rc = store_check(store, kv_flush(store->device->kv), "flushing the index", NULL, 0);

    if (rc)
        return rc;
    rc = store_check(store, volume_unlink(c->source, store->dir), "removing a volume", c->source, 0);
    if (rc)
        return rc;
    put_u32be(key + 2, c->source->header.number);
    store_volume_remove(store, c->source);
    counter_inc(compact_volumes);
    batch = kv_batch_new();
    rc = batch ? kv_batch_delete(batch, slice_of(key, sizeof key)) : -ENOMEM;
    key[1] = 'h';
    if (rc == 0)
        rc = kv_batch_delete(batch, slice_of(key, sizeof key));
    if (rc == 0)
        rc = store_check(store, kv_write(store->device->kv, batch), "writing the index", NULL, 0);
    kv_batch_free(batch);
    return rc;
}

/* An active volume that is mostly dead and not small is sealed, so that its space can come back, too. */
WAITS static int seal_if_dead(struct blob_store *store)
{
    struct volume *v = store->active;

    if (!v || store->rolling || store->device->exhausted || v->position - VOLUME_ALIGN < store->volume_bytes / SEAL_PART ||
        v->live * 2 >= v->position - VOLUME_ALIGN)
        return 0;
    return store_check(store, store_roll(store), "creating a volume", NULL, 0);
}

/* Less than half live; when space is short and holes can't be punched, less than nine tenths. */
static bool worth_compacting(const struct blob_store *store, const struct volume *v)
{
    const struct device *device = store->device;
    uint64_t             bytes = v->position - VOLUME_ALIGN;
    uint64_t             wanted = store->cannot_punch ? v->live : v->live * COPY_ROOM_TIMES;

    if (v->live > 0 && (device->full || device->free_bytes < device->reserve_bytes + wanted))
        return false;
    return store->cannot_punch && device_space_short(device) ? v->live * 10 < bytes * 9 : v->live * 2 < bytes;
}

/* 'copies': also one that has live chunks. */
static struct volume *choose(const struct blob_store *store, bool copies)
{
    struct volume *best = NULL;

    for (uint32_t i = 0; i < store->volumes; i++) {
        struct volume *v = store->volume[i];

        if (v == store->active || v->pins || v->failed || v->damaged || (v->live && !copies) || !worth_compacting(store, v))
            continue;
        if (!best || v->live < best->live)
            best = v;
    }
    return best;
}

WAITS static int compact_one(struct blob_store *store, bool copies, bool *ret_done)
{
    struct volume     *source;
    struct compaction *c;
    int                rc;

    rc = seal_if_dead(store);
    source = rc ? NULL : choose(store, copies);
    if (!source)
        return rc;
    c = calloc(1, sizeof *c);
    if (!c)
        return -ENOMEM;
    c->store = store;
    c->source = volume_ref(source);
    c->began = env_now(store->env);
    progress_begin(store->env, "compaction", "drive %u", store->device->id);
    rc = source->live ? store_check(store, volume_load(source), "opening a volume", source, 0) : 0;
    if (rc == 0 && source->live)
        rc = volume_scan(source, 0, copy, c, NULL);
    if (rc == 0 && c->count > 0)
        rc = end_batch(c);
    if (rc == 0)
        rc = prove_empty(c);
    if (rc == 0)
        rc = remove_source(c);
    if (rc == 0) {
        *ret_done = true;
        log_info("volume.compacted", "device=%u volume=%u", store->device->id, source->header.number);
    }
    moves_drop(c);
    volume_unref(source);
    free(c);
    rc = rc == -E_CORRUPT || rc == -EAGAIN ? 0 : rc;
    progress_end(rc, NULL, PROGRESS_RETRY_S);
    return rc;
}

WAITS static int compact(struct blob_store *store, bool copies, bool *ret_done)
{
    *ret_done = false;
    if (store->device->state == DEVICE_FAILED)
        return 0;
    int rc = credit_take(&store->space_lock, 1, TASK_FOREVER);
    if (rc)
        return rc;
    struct flow former = task_flow();
    set_class(store);
    rc = compact_one(store, copies, ret_done);
    task_set_flow(former);
    credit_give(&store->space_lock, 1);
    return rc;
}

WAITS int blob_store_compact(struct blob_store *store, bool *ret_done)
{
    return compact(store, true, ret_done);
}

struct maintenance {
    uint32_t candidate;    /* The volume that was next to be copied at the last tick, ... */
    uint64_t candidate_live;   /* ... and what it had then; 0: there was none. */
    uint64_t position;     /* Of the active volume at the last tick. */
    uint32_t idle_ticks, ticks_uncopied;
    int64_t  reclaim_ended, reclaim_took;
};

WAITS static void trim_if_idle(struct blob_store *store, struct maintenance *m)
{
    struct volume *v = store->active;

    if (!v)
        return;
    m->idle_ticks = v->position >= m->position && v->position < m->position + TRICKLE_BYTES ? m->idle_ticks + 1 : 0;
    m->position = v->position;
    if (m->idle_ticks >= IDLE_TICKS)
        store->rests_below = v->position + TRICKLE_BYTES;
    if (v->allocated > v->position && !store->rolling && (m->idle_ticks >= IDLE_TICKS || store->device->full))
        store_trim(store);
}

WAITS static void reclaim_if_due(struct blob_store *store, struct maintenance *m, bool urgent)
{
    int64_t began = env_now(store->env);
    bool    hurry = urgent || device_space_short(store->device);

    if (began < m->reclaim_ended + m->reclaim_took * (hurry ? 1 : RECLAIM_REST_TIMES) || !store_reclaim_due(store, hurry))
        return;
    set_class(store);
    blob_store_reclaim(store);
    if (hurry)
        device_space_refresh(store->device);
    m->reclaim_ended = env_now(store->env);
    m->reclaim_took = m->reclaim_ended - began;
}

/* Chunks that were written together often die together. While a volume is losing them, copying the rest is likely to be in vain, and
 * holes return the space meanwhile. */
static bool copying_due(const struct blob_store *store, struct maintenance *m)
{
    const struct volume *v = choose(store, true);
    bool                 settled = v && m->candidate_live && v->header.number == m->candidate &&
                                   v->live >= m->candidate_live - m->candidate_live / DYING_PART;

    m->candidate = v ? v->header.number : 0;
    m->candidate_live = v ? v->live : 0;
    return settled || store->cannot_punch || ++m->ticks_uncopied >= UNCOPIED_TICKS_MAX;
}

WAITS static void compact_if_due(struct blob_store *store, struct maintenance *m)
{
    bool done = true;

    while (done && !store->closing && !task_cancelled())   /* Empty volumes cost nothing, however many there are. */
        compact(store, false, &done);
    if (!copying_due(store, m))
        return;
    m->ticks_uncopied = 0;
    done = true;
    for (int i = 0; i < COMPACTIONS_A_TICK && done && !store->closing && !task_cancelled(); i++)
        compact(store, true, &done);
}

/* A start reads no old headers. Until a damaged one is found, the index counts that file's chunks as present. */
WAITS static void identify_some(struct blob_store *store)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < store->volumes && count < HEADERS_A_TICK && !store->closing; i++) {
        struct volume *v = store->volume[i];

        if (v->header.bytes || v->live == 0)
            continue;
        count++;
        int rc = store_check(store, volume_identify(volume_ref(v)), "reading the header", v, 0);
        volume_unref(v);
        if (rc)
            return;
    }
}

/* Virtual disks delete as fast as they write, so a tick's worth of dead chunks could fill a drive. */
WAITS static void await_tick(struct blob_store *store, struct maintenance *m)
{
    const struct device *device = store->device;
    int64_t              tick = env_now(store->env) + BLOB_TICK_MS * NS_PER_MS;

    while (!store->closing && !task_cancelled() && env_now(store->env) < tick) {
        int64_t           now = env_now(store->env);
        int64_t           look = now < store->deleted_at + BLOB_TICK_MS * NS_PER_MS ? now + URGENT_LOOK_MS * NS_PER_MS : tick;
        struct blob_usage usage;

        waitq_wait(&store->close_q, look < tick ? look : tick);
        if (store->closing || device->state != DEVICE_IN_SERVICE || env_now(store->env) >= tick)
            continue;
        blob_store_usage(store, &usage);
        if (dead_space_is_urgent(store, &usage))
            reclaim_if_due(store, m, true);
        else if (usage.dead_bytes > usage.live_bytes / URGENT_LIVE_PART)
            reclaim_if_due(store, m, false);
    }
}

void store_note_deletion(struct blob_store *store)
{
    int64_t now = env_now(store->env);

    if (now >= store->deleted_at + BLOB_TICK_MS * NS_PER_MS)
        waitq_wake_all(&store->close_q);
    store->deleted_at = now;
}

WAITS void blob_store_maintain(void *arg)
{
    struct blob_store *store = arg;
    struct maintenance m = { 0 };

    task_set_flow((struct flow) { .job = FLOW_JOB_COMPACTION, .flow_class = FLOW_BACKGROUND });
    store_probe_seeks_if_due(store);
    while (!store->closing && !task_cancelled()) {
        await_tick(store, &m);
        if (store->closing || task_cancelled() || store->device->state != DEVICE_IN_SERVICE)
            continue;
        open_blobs_expire(store);
        store_probe_seeks_if_due(store);
        trim_if_idle(store, &m);
        reclaim_if_due(store, &m, false);
        compact_if_due(store, &m);
        identify_some(store);
    }
    store_task_ends(store);
}
