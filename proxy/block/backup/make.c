/* proxy/block/backup/make.c - from a snapshot of a disk to objects.
 *
 * Of each part it is first told which chunks may have changed since the parent's snapshot, and which are zeros; the others are read,
 * hashed, and stored if the parent's index has another hash. So what is told only spares reading: when nothing can be told, because
 * the parent's snapshot is gone, all that is allocated is read. An object exists only when it is whole, therefore a call that is
 * repeated goes on with the parts that have none. */
#include <openssl/evp.h>
#include <stdlib.h>
#include <zstd.h>

#include "base/counter.h"
#include "base/text.h"
#include "proxy/block/backup/private.h"

COUNTER(backup_read_bytes, "Bytes of disks that backups have read.");
COUNTER(backup_stored_bytes, "Bytes that backups have stored.");

enum { ZSTD_LEVEL = 1, EXTENTS = 64, READ_ARENA = 8 * 1024 * 1024, PUT_ARENA = 16 * 1024 * 1024 };

enum chunk_state { CHUNK_KEPT = 0, CHUNK_CHANGED = 1, CHUNK_DATA = 2 };   /* As bits: changed without data is zeros. */

struct making {
    struct team                  team;
    const struct backup_request *r;
    struct disk                 *disk;
    struct manifest              parent, own;
    uint16_t                     me;           /* In the chain. */
    uint64_t                    *have;         /* By part: bytes of its object, which an earlier call has written; 0: none. */
};

/* --- Chunks, on a worker. --- */

struct batch {
    const struct buf_part    *parts;
    uint32_t                  part_count, count;
    uint8_t                  *plain, *packed;  /* BATCH_CHUNKS chunks each. */
    ZSTD_CCtx                *zstd;            /* NULL: they are stored as they are. */
    const struct chunk_entry *old[BATCH_CHUNKS];
    struct chunk_entry        out[BATCH_CHUNKS];   /* 'size' 0: zeros; 'backup' and 'offset' are to be filled in. */
    bool                      same[BATCH_CHUNKS];
    bool                      failed;
};

static bool is_zero(const uint8_t *data, size_t size)
{
    return data[0] == 0 && memcmp(data, data + 1, size - 1) == 0;
}

static void gather(const struct batch *b)
{
    uint8_t *at = b->plain;

    for (uint32_t i = 0; i < b->part_count; i++) {
        memcpy(at, buf_part_slice(&b->parts[i]).data, b->parts[i].size);
        at += b->parts[i].size;
    }
    memset(at, 0, (size_t)(b->plain + b->count * (size_t)BACKUP_CHUNK - at));
}

static void look_at_chunks(void *arg)
{
    struct batch *b = arg;
    uint8_t      *to = b->packed;

    gather(b);
    for (uint32_t i = 0; i < b->count && !b->failed; i++) {
        const uint8_t      *plain = b->plain + i * (size_t)BACKUP_CHUNK;
        struct chunk_entry *out = &b->out[i];
        uint8_t             digest[EVP_MAX_MD_SIZE];
        size_t              n = BACKUP_CHUNK;

        out->size = 0;
        b->same[i] = false;
        if (is_zero(plain, BACKUP_CHUNK))
            continue;
        b->failed = EVP_Digest(plain, BACKUP_CHUNK, digest, NULL, EVP_sha256(), NULL) != 1;
        memcpy(out->hash, digest, BACKUP_HASH_BYTES);
        b->same[i] = b->old[i] && memcmp(b->old[i]->hash, out->hash, BACKUP_HASH_BYTES) == 0;
        if (b->same[i])
            continue;
        if (b->zstd)   /* One that does not get shorter is an error there: no room. */
            n = ZSTD_compressCCtx(b->zstd, to, BACKUP_CHUNK - 1, plain, BACKUP_CHUNK, ZSTD_LEVEL);
        if (!b->zstd || ZSTD_isError(n))
            memcpy(to, plain, n = BACKUP_CHUNK);
        out->size = (uint32_t)n;
        to += n;
    }
}

/* --- One part. --- */

struct mind {
    struct making     *making;
    struct batch       batch;
    struct part_index  old, index;
    uint8_t            state[BACKUP_PART_CHUNKS];
    uint32_t           number, chunks, at_old;  /* Of the part; 'at_old' walks through the parent's index. */
    struct object_put *put;
    bool               changed;
    struct arena       arena, reading;          /* Of the object; of a batch. */
};

/* Which chunks are to be read, by what is known without reading. */
WAITS static int find_changes(struct mind *m, struct error *err)
{
    const struct making *k = m->making;
    uint64_t             start = m->number * BACKUP_PART, end = start + (uint64_t)m->chunks * BACKUP_CHUNK, at = start;
    const struct disk_id *since = k->r->since;
    int                   rc = 0;

    if (end > k->own.size)
        end = k->own.size;
    memset(m->state, 0, sizeof m->state);
    while (rc == 0 && at < end) {
        struct disk_extent extents[EXTENTS];
        uint32_t           count = 0;

        rc = disk_extents(k->disk, since, at, end - at, extents, EXTENTS, &count, err);
        if (since && rc == -ENOENT) {
            since = NULL;
            rc = 0;
            continue;
        }
        for (uint32_t i = 0; rc == 0 && i < count; at += extents[i++].size) {
            uint8_t bits = (uint8_t)((!since || extents[i].flags & DISK_DIRTY ? CHUNK_CHANGED : 0) | (extents[i].flags & DISK_ZERO ? 0 : CHUNK_DATA));
            for (uint64_t c = (at - start) / BACKUP_CHUNK; c * BACKUP_CHUNK < at - start + extents[i].size; c++)
                m->state[c] |= bits;
        }
        if (rc == 0 && count == 0)
            rc = error_set(err, -E_CORRUPT, "the disk does not say what it has");
    }
    return rc;
}

static const struct chunk_entry *old_entry(struct mind *m, uint32_t chunk)
{
    while (m->at_old < m->old.count && m->old.entry[m->at_old].chunk < chunk)
        m->at_old++;
    return m->at_old < m->old.count && m->old.entry[m->at_old].chunk == chunk ? &m->old.entry[m->at_old] : NULL;
}

static void keep(struct mind *m, const struct chunk_entry *entry)
{
    m->index.entry[m->index.count++] = *entry;
}

/* What the worker found, into the object and its index. */
WAITS static int add_batch(struct mind *m, uint32_t first, struct error *err)
{
    struct making *k = m->making;
    struct batch  *b = &m->batch;
    uint8_t       *from = b->packed;
    uint64_t       bytes = 0;
    int            rc = 0;

    for (uint32_t i = 0; i < b->count; i++) {
        struct chunk_entry *e = &b->out[i];
        if (b->same[i]) {
            keep(m, b->old[i]);
            continue;
        }
        m->changed |= e->size > 0 || b->old[i];
        if (e->size == 0)
            continue;
        e->chunk = (uint16_t)(first + i);
        e->backup = k->me;
        e->offset = (uint32_t)(m->index.at + bytes);
        bytes += e->size;
        keep(m, e);
    }
    if (bytes && !m->put)
        rc = put_begin_object(k->team.b, &k->r->place, part_name(&k->r->place, m->number, &m->arena), &m->arena, &m->put, err);
    if (rc == 0 && bytes)
        rc = object_put_bytes(m->put, slice_of(from, bytes), err);
    m->index.at += bytes;
    return rc;
}

WAITS static int read_batch(struct mind *m, uint32_t first, uint32_t count, struct error *err)
{
    struct making   *k = m->making;
    struct batch    *b = &m->batch;
    uint64_t         offset = m->number * BACKUP_PART + first * (uint64_t)BACKUP_CHUNK, size = count * (uint64_t)BACKUP_CHUNK;
    struct buf_part *parts = NULL;
    int              rc;

    if (size > k->own.size - offset)
        size = k->own.size - offset;
    b->count = count;
    b->failed = false;
    for (uint32_t i = 0; i < count; i++)
        b->old[i] = old_entry(m, first + i);
    rc = disk_read_stored(k->disk, offset, (uint32_t)size, &m->reading, &parts, &b->part_count, err);
    if (rc)
        return rc;
    b->parts = parts;
    rc = env_work(k->team.b->env, WORK_CPU, look_at_chunks, b);
    for (uint32_t i = 0; i < b->part_count; i++)
        buf_unref(parts[i].buf);
    arena_reset(&m->reading);
    counter_add(backup_read_bytes, size);
    if (rc || b->failed)
        return error_set(err, rc ? rc : -ENOMEM, "a backup can't hash what it has read: %s", error_text(rc ? rc : -ENOMEM));
    return add_batch(m, first, err);
}

WAITS static int walk(struct mind *m, struct error *err)
{
    int rc = 0;

    for (uint32_t c = 0, n; c < m->chunks && rc == 0; c += n) {
        n = 1;
        if (m->state[c] == (CHUNK_CHANGED | CHUNK_DATA)) {
            while (n < BATCH_CHUNKS && c + n < m->chunks && m->state[c + n] == m->state[c])
                n++;
            rc = read_batch(m, c, n, err);
            continue;
        }
        const struct chunk_entry *old = old_entry(m, c);
        if (old && !(m->state[c] & CHUNK_CHANGED))
            keep(m, old);
        else if (old)
            m->changed = true;   /* Zeros now. */
    }
    return rc;
}

WAITS static int finish_part(struct mind *m, struct error *err)
{
    struct making *k = m->making;
    uint8_t       *tail = arena_alloc(&m->arena, BACKUP_TAIL_MAX);
    size_t         size;
    int            rc = tail ? 0 : error_set(err, -ENOMEM, "no memory for the index of a backup");

    if (rc == 0 && !m->put)
        rc = put_begin_object(k->team.b, &k->r->place, part_name(&k->r->place, m->number, &m->arena), &m->arena, &m->put, err);
    if (rc)
        return rc;
    m->index.number = m->number;
    memcpy(m->index.id, k->r->id, UUID_BYTES);
    size = part_index_encode(&m->index, tail);
    rc = object_put_bytes(m->put, slice_of(tail, size), err);
    if (rc == 0)
        rc = put_finish_object(k->team.b, &k->r->place, m->put, "application/octet-stream", err);
    if (rc)
        return rc;
    k->own.part[m->number] = k->me;
    k->team.progress.objects++;
    k->team.progress.stored_bytes += m->index.at + size;
    counter_add(backup_stored_bytes, m->index.at + size);
    return 0;
}

WAITS static int make_part(struct team *team, void *mind, uint32_t part, struct error *err)
{
    struct mind   *m = mind;
    struct making *k = m->making;
    uint16_t       before = part < k->parent.part_count ? k->parent.part[part] : BACKUP_PART_NONE;
    uint64_t       left = k->own.size - part * BACKUP_PART;
    int            rc = 0;

    if (k->have[part]) {
        k->own.part[part] = k->me;
        team->progress.objects++;
        team->progress.stored_bytes += k->have[part];
        return 0;
    }
    m->number = part;
    m->chunks = left < BACKUP_PART ? (uint32_t)((left + BACKUP_CHUNK - 1) / BACKUP_CHUNK) : BACKUP_PART_CHUNKS;
    m->old.count = m->index.count = m->at_old = 0;
    m->index.at = 0;
    m->changed = false;
    if (before != BACKUP_PART_NONE)
        rc = index_read(team->b, k->r->parent, &k->parent, part, &m->arena, &m->old, err);
    if (rc == 0)
        rc = find_changes(m, err);
    if (rc == 0)
        rc = walk(m, err);
    k->own.part[part] = m->index.count ? before : BACKUP_PART_NONE;
    if (rc == 0 && m->changed && m->index.count)
        rc = finish_part(m, err);
    m->put = object_put_free(m->put);
    arena_reset(&m->arena);
    return rc;
}

WAITS static void mind_free(void *mind)
{
    struct mind *m = mind;

    object_put_free(m->put);
    ZSTD_freeCCtx(m->batch.zstd);
    free(m->batch.plain);
    free(m->batch.packed);
    arena_done(&m->arena);
    arena_done(&m->reading);
    free(m);
}

WAITS static void *mind_new(struct team *team)
{
    struct making *k = (struct making *)team;
    struct mind   *m = calloc(1, sizeof *m);
    size_t         size = (size_t)BATCH_CHUNKS * BACKUP_CHUNK;

    if (!m)
        return NULL;
    m->making = k;
    m->batch.plain = malloc(size);
    m->batch.packed = malloc(size);
    m->batch.zstd = k->r->compress ? ZSTD_createCCtx() : NULL;
    arena_init(&m->arena, PUT_ARENA);
    arena_init(&m->reading, READ_ARENA);
    if (m->batch.plain && m->batch.packed && (m->batch.zstd || !k->r->compress))
        return m;
    mind_free(m);
    return NULL;
}

/* --- The whole. --- */

/* An object of an earlier call: "PREFIX/part-000012". */
WAITS static int remember(void *ctx, struct slice name, uint64_t size, struct error *err)
{
    struct making *k = ctx;
    struct slice   number = slice_from(name, k->r->place.prefix.size + 1);
    uint64_t       part;

    (void)err;
    if (slice_starts(number, SLICE("part-")) && slice_u64(slice_from(number, 5), &part) && part < k->own.part_count)
        k->have[part] = size;
    return 0;
}

/* The parent's chain, and this one behind it. */
static int join_chain(struct making *k, struct arena *arena, struct error *err)
{
    const struct backup_request *r = k->r;
    uint32_t                     n = k->parent.chain_count;

    if (n >= BACKUP_CHAIN_MAX)
        return error_set(err, -E_LIMIT, "a full backup is needed after %d incremental ones", BACKUP_CHAIN_MAX - 1);
    k->own.chain = arena_array(arena, struct backup_link, n + 1);
    if (!k->own.chain)
        return error_set(err, -ENOMEM, "no memory for a backup's manifest");
    for (uint32_t i = 0; i < n; i++) {
        struct backup_place at = link_place(r->parent, &k->parent.chain[i]);
        k->own.chain[i] = k->parent.chain[i];
        k->own.chain[i].container = slice_equal(at.container, r->place.container) ? SLICE_NONE : at.container;
    }
    memcpy(k->own.chain[n].id, r->id, UUID_BYTES);
    k->own.chain[n].prefix = r->place.prefix;
    k->own.chain_count = n + 1;
    k->me = (uint16_t)n;
    return 0;
}

WAITS static int write_manifest(struct making *k, struct arena *arena, struct error *err)
{
    const struct backup_place *place = &k->r->place;
    struct object_put         *put = NULL;
    struct slice               text;
    int                        rc;

    k->own.objects = k->team.progress.objects;
    k->own.stored_bytes = k->team.progress.stored_bytes;
    rc = manifest_encode(&k->own, arena, &text, err);
    if (rc == 0)
        rc = put_begin_object(k->team.b, place, manifest_name(place, arena), arena, &put, err);
    if (rc == 0)
        rc = object_put_bytes(put, text, err);
    if (rc == 0)
        rc = put_finish_object(k->team.b, place, put, "application/json", err);
    object_put_free(put);
    return rc;
}

WAITS static int prepare(struct making *k, struct arena *arena, struct error *err)
{
    const struct backup_request *r = k->r;
    int                          rc = r->parent ? manifest_read(k->team.b, r->parent, arena, &k->parent, err) : 0;

    if (rc == 0)
        rc = join_chain(k, arena, err);
    if (rc)
        return rc;
    k->own.size = k->team.progress.size = disk_size(k->disk);
    k->own.encrypted = disk_encrypted(k->disk);
    k->own.time_us = r->time_us;
    k->own.about = r->about;
    k->own.part_count = k->team.parts = backup_parts(k->own.size);
    k->own.part = arena_array(arena, uint16_t, k->own.part_count);
    k->have = arena_array(arena, uint64_t, k->own.part_count);
    if (!k->own.part || !k->have)
        return error_set(err, -ENOMEM, "no memory for a backup's manifest");
    rc = container_need(k->team.b, &r->place, err);
    return rc ? rc : objects_each(k->team.b, &r->place, remember, k, err);
}

/* -EALREADY: an earlier call has written the manifest, perhaps long ago; the snapshot may be gone. */
WAITS static int look_for_end(struct making *k, struct arena *arena, struct error *err)
{
    struct backup_info info;
    int                rc = backup_look(k->team.b, &k->r->place, arena, &info, err);

    if (rc)
        return rc == -ENOENT ? 0 : rc;
    if (memcmp(info.id, k->r->id, UUID_BYTES) != 0)
        return error_set(err, -E_CONFLICT, "another backup is there already");
    k->team.progress = (struct backup_progress) { info.size, info.size, info.objects, info.stored_bytes };
    return -EALREADY;
}

WAITS int backup_make(const struct backups *b, const struct backup_request *r, struct backup_progress *ret_made, struct error *err)
{
    struct making *k = calloc(1, sizeof *k);
    struct arena   arena;
    int            rc;

    if (!k)
        return error_set(err, -ENOMEM, "no memory for a backup");
    k->team = (struct team) { .b = b, .watch = &r->watch, .work = make_part, .mind_new = mind_new, .mind_free = mind_free };
    k->r = r;
    arena_init(&arena, 4 * (size_t)BACKUP_MANIFEST_MAX);
    rc = look_for_end(k, &arena, err);
    if (rc == 0)
        rc = disk_open(b->disks, &r->disk, &r->snapshot, DISK_READ_ONLY, soon(b, BACKUP_CALL_MS), &k->disk, err);
    if (rc == 0)
        rc = prepare(k, &arena, err);
    if (rc == 0)
        rc = team_run(&k->team, err);
    if (rc == 0)
        rc = write_manifest(k, &arena, err);
    if (rc == -EALREADY)
        rc = 0;
    if (rc == 0)
        *ret_made = k->team.progress;
    if (k->disk)
        disk_close(k->disk);
    arena_done(&arena);
    free(k);
    return rc;
}
