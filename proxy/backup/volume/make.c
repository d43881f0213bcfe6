/* proxy/backup/volume/make.c - from a snapshot of a disk to objects.
 *
 * Of each part it is first told which chunks may have changed since the parent's snapshot, and which are zeros; the others are read,
 * hashed, and stored if the parent's index has another hash. So what is told only spares reading: when nothing can be told, because
 * the parent's snapshot is gone, all that is allocated is read. An object exists only when it is whole, therefore a call that is
 * repeated goes on with the parts that have none. */
#include <assert.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <zstd.h>

#include "base/counter.h"
#include "base/task_each.h"
#include "proxy/backup/volume/batch.h"
#include "proxy/backup/volume/chunk_hash.h"
#include "proxy/backup/volume/private.h"
#include "proxy/block/disk/disk.h"
#include "proxy/block/disk/usage.h"

COUNTER(backup_read_bytes, "Bytes of disks that backups have read.");
COUNTER(backup_stored_bytes, "Bytes that backups have stored.");

enum { ZSTD_LEVEL = 1, EXTENTS = 64, READS_AT_ONCE = 8, READ_ARENA = 8 * 1024 * 1024, PUT_ARENA = 32 * 1024 * 1024 };

enum { INPUTS = 3 };   /* The disk is read ahead while a batch is hashed. */

struct chunk_state {                           /* Blocks, as bits. */
    uint16_t changed, filled;                  /* What is changed and not filled is zeros. */
    uint16_t doubted;                          /* Changed by the map, but probably with the same bytes. */
};

struct making {
    struct team                  team;
    const struct backup_request *r;
    struct disk                 *disk;
    struct manifest              parent, own;
    uint16_t                     me;           /* In the chain. */
    uint64_t                    *have;         /* By part: bytes of its object, which this or an earlier call has written; 0: none. */
    uint64_t                     retire[BACKUP_CHAIN_MAX];   /* By chain_plan(). */
    struct inventory             inventory;    /* Of a sealed parent. */
    struct mind                 *idle[BACKUP_AT_ONCE];       /* For the parts whose turn it is. */
    uint32_t                     idle_count;
};

/* --- Chunks, on a worker. --- */

/* Chunks on their way from the disk. */
struct input {
    struct making            *making;
    struct batch_read {
        uint64_t         offset;               /* On the disk. */
        uint32_t         at, size;             /* In 'plain'. It may pass the disk's end. */
        struct arena     arena;
        struct buf_part *parts;
        uint32_t         part_count;
    }                         read[BATCH_CHUNKS * BACKUP_CHUNK_BLOCKS / 2];
    uint32_t                  reads, count;
    struct chunk_work {
        const struct chunk_entry *old;         /* The parent's entries. */
        uint32_t                  olds, number;
        uint16_t                  read;        /* The blocks that 'plain' has. */
        uint16_t                  changed;     /* The worker takes off the blocks that are as they were. */
        struct chunk_entry        out;         /* 'size' 0: zeros; 'chunk', 'backup' and 'offset' are to be filled in. */
    } chunk[BATCH_CHUNKS];
    struct task_group         reader;
    int                       rc;
    struct error              err;
};

struct batch {
    struct input             *in;
    uint8_t                  *plain, *packed;  /* BATCH_CHUNKS chunks each. */
    ZSTD_CCtx                *zstd;            /* NULL: they are stored as they are. */
    struct gcm               *gcm;             /* NULL: they are not sealed. */
    uint8_t                   nonce[BATCH_CHUNKS][GCM_NONCE_BYTES];
    uint8_t                   picked[BACKUP_CHUNK], squeezed[BACKUP_CHUNK];
    bool                      failed;
};

static bool is_zero(const uint8_t *data, size_t size)
{
    return data[0] == 0 && memcmp(data, data + 1, size - 1) == 0;
}

static void gather(const struct batch *b)
{
    for (const struct batch_read *r = b->in->read; r < b->in->read + b->in->reads; r++) {
        uint8_t *at = b->plain + r->at;

        for (uint32_t i = 0; i < r->part_count; i++) {
            memcpy(at, buf_part_slice(&r->parts[i]).data, r->parts[i].size);
            at += r->parts[i].size;
        }
        memset(at, 0, (size_t)(b->plain + r->at + r->size - at));
    }
}

/* Some blocks of a chunk, without gaps. */
static struct slice pick(struct batch *b, const uint8_t *plain, uint16_t blocks)
{
    size_t size = 0;

    if (blocks == BACKUP_ALL_BLOCKS)
        return slice_of(plain, BACKUP_CHUNK);
    for (size_t i = 0; i < BACKUP_CHUNK_BLOCKS; i++)
        if (blocks >> i & 1) {
            memcpy(b->picked + size, plain + i * BACKUP_BLOCK, BACKUP_BLOCK);
            size += BACKUP_BLOCK;
        }
    return slice_of(b->picked, size);
}

static void note_hash(const struct batch *b, const uint8_t *digest, uint16_t blocks, struct chunk_entry *out)
{
    memcpy(out->hash, digest, b->gcm ? BACKUP_SEALED_HASH_BYTES : BACKUP_HASH_BYTES);
    out->stored = blocks;
}

static void hash_whole_chunks(struct batch *b)
{
    struct chunk_hash whole[BATCH_CHUNKS];
    uint32_t          count = 0;

    for (uint32_t i = 0; i < b->in->count; i++)
        if (b->in->chunk[i].changed == BACKUP_ALL_BLOCKS)
            whole[count++] = (struct chunk_hash) { .data = b->plain + i * (size_t)BACKUP_CHUNK };
    b->failed |= chunk_hash_all(whole, count) != 0;
    for (uint32_t i = 0; i < count; i++)
        note_hash(b, whole[i].digest, BACKUP_ALL_BLOCKS, &b->in->chunk[(whole[i].data - b->plain) / BACKUP_CHUNK].out);
}

/* Into out->hash, unless that is of these blocks already. */
static void hash_blocks(struct batch *b, const uint8_t *plain, uint16_t blocks, struct chunk_entry *out)
{
    uint8_t digest[EVP_MAX_MD_SIZE] = { 0 };

    if (out->stored == blocks)
        return;
    struct slice bytes = pick(b, plain, blocks);
    b->failed |= EVP_Digest(bytes.data, bytes.size, digest, NULL, EVP_sha256(), NULL) != 1;
    note_hash(b, digest, blocks, out);
}

static void look_at_chunk(struct batch *b, uint32_t i, uint8_t *to)
{
    const uint8_t     *plain = b->plain + i * (size_t)BACKUP_CHUNK;
    struct chunk_work *c = &b->in->chunk[i];

    for (const struct chunk_entry *old = c->old; old < c->old + c->olds; old++) {
        if (!(old->live & c->changed) || (old->stored & ~c->read))
            continue;
        hash_blocks(b, plain, old->stored, &c->out);
        if (memcmp(old->hash, c->out.hash, BACKUP_HASH_BYTES) == 0)
            c->changed &= (uint16_t)~old->live;
    }
    if (c->changed == 0)
        return;
    hash_blocks(b, plain, c->changed, &c->out);
    struct slice bytes = pick(b, plain, c->changed);
    if (is_zero(bytes.data, bytes.size))
        return;
    if (b->zstd) {   /* One that does not get shorter is an error there: no room. */
        size_t n = ZSTD_compressCCtx(b->zstd, b->squeezed, bytes.size - 1, bytes.data, bytes.size, ZSTD_LEVEL);
        if (!ZSTD_isError(n))
            bytes = slice_of(b->squeezed, n);
    }
    if (b->gcm)
        b->failed |= seal_chunk(b->gcm, b->nonce[i], bytes, to) != 0;
    else
        slice_put(to, bytes);
    c->out.size = (uint32_t)bytes.size + (b->gcm ? BACKUP_SEAL_BYTES : 0);
    c->out.live = c->changed;
}

static void look_at_chunks(void *arg)
{
    struct batch *b = arg;
    uint8_t      *to = b->packed;

    gather(b);
    hash_whole_chunks(b);
    for (uint32_t i = 0; i < b->in->count && !b->failed; to += b->in->chunk[i++].out.size)
        look_at_chunk(b, i, to);
}

/* --- One part. --- */

/* What a part needs before and after its turn. */
struct part_work {
    struct part_index  old;
    void              *put;
    uint64_t           stored_bytes;            /* Of its new object; 0: it gets none. */
    struct arena       arena;
};

struct mind {
    struct making     *making;
    struct part_work  *work;
    struct batch       batch;
    struct part_index *old, index;
    struct chunk_state state[BACKUP_PART_CHUNKS];
    uint32_t           number, chunks;          /* Of the part. */
    uint32_t           at_old, at_kept;         /* They walk through the parent's index. */
    struct disk_gather *gather;
    bool               changed, knows_changes;
    struct input       input[INPUTS];
};

/* 'from' and 'to' are offsets in the part. Only a sealed backup can store less than a chunk. */
static void mark(struct mind *m, uint64_t from, uint64_t to, uint32_t flags)
{
    uint32_t unit = m->making->own.sealed ? BACKUP_BLOCK : BACKUP_CHUNK;

    for (uint64_t at = from / unit * unit; at < to; at += unit) {
        struct chunk_state *state = &m->state[at / BACKUP_CHUNK];
        uint16_t            blocks = unit == BACKUP_CHUNK ? BACKUP_ALL_BLOCKS : (uint16_t)(1u << at % BACKUP_CHUNK / BACKUP_BLOCK);

        state->changed |= flags & DISK_DIRTY ? blocks : 0;
        state->filled |= flags & DISK_ZERO ? 0 : blocks;
        state->doubted |= flags & DISK_SAME_SUM ? blocks : 0;
    }
}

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

        rc = disk_changes_since(k->disk, since, at, end - at, extents, EXTENTS, &count, err);
        if (since && rc == -ENOENT) {
            since = NULL;
            rc = 0;
            continue;
        }
        for (uint32_t i = 0; rc == 0 && i < count; at += extents[i++].size)
            mark(m, at - start, at - start + extents[i].size, extents[i].flags | (since ? 0 : DISK_DIRTY));
        if (rc == 0 && count == 0)
            rc = error_set(err, -E_CORRUPT, "the disk does not say what it has");
    }
    m->knows_changes = since != NULL;
    return rc;
}

static void store_again(struct mind *m, const struct chunk_entry *e)
{
    m->state[e->chunk].changed |= e->live;
    m->changed = true;
}

/* Takes entries out of the parent's index as chain_plan() says, so that their blocks are stored anew. */
static void retire(struct mind *m, uint16_t holder)
{
    uint64_t left[BACKUP_CHAIN_MAX];
    uint32_t kept = 0;

    memcpy(left, m->making->retire, sizeof left);
    m->changed |= left[holder] == RETIRE_WHOLE;
    for (uint32_t i = 0; i < m->old->count; i++) {
        struct chunk_entry e = m->old->entry[i];
        uint64_t           cost = e.size * block_count(e.live) / block_count(e.stored) + 1;

        if (left[e.backup] == 0) {
            m->old->entry[kept++] = e;
            continue;
        }
        left[e.backup] -= cost < left[e.backup] ? cost : left[e.backup];
        store_again(m, &e);
    }
    m->old->count = kept;
}

/* Likewise, as batch_choose_rewrites() says. */
static int shorten_restore(struct mind *m, struct error *err)
{
    uint16_t changed[BACKUP_PART_CHUNKS], rewritten[BACKUP_PART_CHUNKS];
    uint32_t new_blocks = 0, kept = 0;

    for (uint32_t c = 0; c < BACKUP_PART_CHUNKS; c++) {
        changed[c] = m->state[c].changed & (uint16_t)~m->state[c].doubted;
        new_blocks += block_count(changed[c] & m->state[c].filled);
    }
    if (batch_choose_rewrites(m->old, m->knows_changes ? changed : NULL, new_blocks, rewritten))
        return error_set(err, -ENOMEM, "no memory for the index of a backup");
    for (uint32_t i = 0; i < m->old->count; i++) {
        struct chunk_entry e = m->old->entry[i];

        if (e.live & rewritten[e.chunk])
            store_again(m, &e);
        else
            m->old->entry[kept++] = e;
    }
    m->old->count = kept;
    return 0;
}

/* Chunks are asked for in order. The parent's hashes can settle a doubt only with the whole chunk. */
static struct chunk_work work_of(struct mind *m, uint32_t chunk)
{
    while (m->at_old < m->old->count && m->old->entry[m->at_old].chunk < chunk)
        m->at_old++;
    struct chunk_work c = { .old = m->old->entry + m->at_old, .number = chunk, .changed = m->state[chunk].changed };

    c.read = m->state[chunk].doubted || block_count(c.changed) >= BACKUP_CHUNK_BLOCKS / 2 ? BACKUP_ALL_BLOCKS : c.changed;
    for (; m->at_old < m->old->count && m->old->entry[m->at_old].chunk == chunk; m->at_old++)
        c.olds++;
    return c;
}

/* The parent's entries of the chunks before 'end', less the blocks that changed. */
static void keep(struct mind *m, uint32_t end)
{
    for (; m->at_kept < m->old->count && m->old->entry[m->at_kept].chunk < end; m->at_kept++) {
        struct chunk_entry e = m->old->entry[m->at_kept];
        uint16_t           changed = m->state[e.chunk].changed;

        m->changed |= (e.live & changed) != 0;
        e.live &= (uint16_t)~changed;
        if (e.live)
            m->index.entry[m->index.count++] = e;
    }
}

WAITS static int put_bytes(struct mind *m, struct slice bytes, struct error *err)
{
    const struct backups      *b = m->making->team.b;
    const struct backup_place *place = &m->making->r->place;
    int rc = m->work->put ? 0 : store_of(b)->put_begin(b, place, part_name(place, m->number, &m->work->arena), &m->work->arena, &m->work->put, err);

    return rc ? rc : store_of(b)->put_bytes(m->work->put, bytes, err);
}

/* A backup in the cluster leaves the last room to other writers. */
WAITS static int check_room(const struct backups *b, const struct backup_place *place, struct error *err)
{
    struct container *container;

    if (b->target || container_open(b->objects, place->account, place->container, false, soon(b, BACKUP_CALL_MS), &container, NULL))
        return 0;
    bool scarce = disk_measure_shortage(b->disks, container->data_policy->index).urgent;
    container_unref(container);
    return scarce ? error_set(err, -E_LIMIT, BACKUP_GAVE_WAY "; add drives, or back up to a target") : 0;
}

/* What the worker found, into the object and its index. */
WAITS static int add_batch(struct mind *m, struct error *err)
{
    struct batch *b = &m->batch;
    uint64_t      bytes = 0;

    for (uint32_t i = 0; i < b->in->count; i++) {
        struct chunk_entry *e = &b->in->chunk[i].out;

        m->state[b->in->chunk[i].number].changed = b->in->chunk[i].changed;
        keep(m, b->in->chunk[i].number + 1);
        if (e->size == 0)
            continue;
        m->changed = true;
        e->chunk = (uint16_t)b->in->chunk[i].number;
        e->backup = m->making->me;
        e->offset = (uint32_t)(m->index.at + bytes);
        bytes += e->size;
        m->index.entry[m->index.count++] = *e;
    }
    m->index.at += bytes;
    return bytes ? put_bytes(m, slice_of(b->packed, bytes), err) : 0;
}

static void add_chunk(struct mind *m, struct input *in, uint32_t chunk)
{
    uint64_t offset = m->number * BACKUP_PART + chunk * (uint64_t)BACKUP_CHUNK;

    in->chunk[in->count] = work_of(m, chunk);
    for (uint32_t i = 0; i < BACKUP_CHUNK_BLOCKS; i++, offset += BACKUP_BLOCK) {
        struct batch_read *last = in->reads ? &in->read[in->reads - 1] : NULL;

        if (!(in->chunk[in->count].read >> i & 1))
            continue;
        if (last && last->offset + last->size == offset)
            last->size += BACKUP_BLOCK;
        else
            in->read[in->reads++] = (struct batch_read) { offset, in->count * BACKUP_CHUNK + i * BACKUP_BLOCK, .size = BACKUP_BLOCK };
    }
    in->count++;
}

WAITS static void read_blocks(void *arg, uint32_t i)
{
    struct input      *in = arg;
    struct making     *k = in->making;
    struct batch_read *r = &in->read[i];
    struct error       err = { 0 };
    uint32_t           count = 0;

    if (in->rc || r->offset >= k->own.size)
        return;
    uint32_t size = r->size < k->own.size - r->offset ? r->size : (uint32_t)(k->own.size - r->offset);
    int      rc = (k->own.sealed ? disk_read : disk_read_stored)(k->disk, r->offset, size, &r->arena, &r->parts, &count, &err);
    if (rc == 0) {
        r->part_count = count;
        counter_add(backup_read_bytes, size);
    } else if (in->rc == 0) {
        in->rc = rc;
        in->err = err;
    }
}

WAITS static void read_input(void *arg)
{
    struct input *in = arg;

    task_each(task_sched(), "backup.read", in->reads, READS_AT_ONCE, read_blocks, in);
    if (task_cancelled())   /* Reads were skipped. */
        in->rc = -ECANCELED;
}

/* Begins to read the next chunks from '*io_chunk' on. The input stays empty if none is left. */
WAITS static void input_start(struct mind *m, struct input *in, uint32_t *io_chunk)
{
    for (; *io_chunk < m->chunks && in->count < BATCH_CHUNKS; ++*io_chunk)
        if (m->state[*io_chunk].changed & m->state[*io_chunk].filled)
            add_chunk(m, in, *io_chunk);
    if (in->count == 0)
        return;
    for (uint32_t i = 0; i < in->reads; i++)
        arena_init(&in->read[i].arena, READ_ARENA);
    in->making = m->making;
    in->err.text[0] = '\0';
    disk_gather(m->making->disk, m->making->r->since, in->read[0].offset, &m->gather);
    task_group_init(&in->reader, task_sched());
    in->rc = task_spawn(task_sched(), &in->reader, "backup.read", read_input, in);
}

WAITS static void input_end(struct input *in)
{
    if (in->count)
        task_group_close(&in->reader);
    for (struct batch_read *r = in->read; r < in->read + in->reads; r++) {
        for (uint32_t i = 0; i < r->part_count; i++)
            buf_unref(r->parts[i].buf);
        arena_done(&r->arena);
    }
    in->count = in->reads = 0;
}

WAITS static int store_input(struct mind *m, struct input *in, struct error *err)
{
    struct making *k = m->making;
    struct batch  *b = &m->batch;
    int            rc = task_group_wait(&in->reader, TASK_FOREVER);

    if (rc || in->rc)
        return rc ? rc : error_set(err, in->rc, "%s", in->err.text);
    b->in = in;
    b->failed = false;
    if (b->gcm)
        env_random(k->team.b->env, b->nonce, in->count * sizeof b->nonce[0]);
    rc = env_work(k->team.b->env, WORK_CPU, look_at_chunks, b);
    if (rc || b->failed)
        return error_set(err, rc ? rc : -ENOMEM, "a backup can't hash what it has read: %s", error_text(rc ? rc : -ENOMEM));
    rc = check_room(k->team.b, &k->r->place, err);
    return rc ? rc : add_batch(m, err);
}

WAITS static int walk(struct mind *m, struct error *err)
{
    uint32_t chunk = 0;
    int      rc = 0;

    for (uint32_t i = 0; i < INPUTS; i++)
        input_start(m, &m->input[i], &chunk);
    for (uint32_t i = 0; rc == 0 && m->input[i].count; i = (i + 1) % INPUTS) {
        rc = store_input(m, &m->input[i], err);
        input_end(&m->input[i]);
        if (rc == 0)
            input_start(m, &m->input[i], &chunk);
    }
    for (uint32_t i = 0; i < INPUTS; i++)
        input_end(&m->input[i]);
    if (rc == 0)
        keep(m, m->chunks);
    return rc;
}

WAITS static int put_index(struct mind *m, size_t *ret_size, struct error *err)
{
    struct making *k = m->making;
    uint8_t       *bytes = arena_alloc(&m->work->arena, part_index_bytes(m->index.count)), length[sizeof(uint32_t)];

    if (bytes == NULL)
        return error_set(err, -ENOMEM, "no memory for the index of a backup");
    m->index.sealed = k->own.sealed;
    memcpy(m->index.id, k->r->id, UUID_BYTES);
    struct slice tail = slice_of(bytes, part_index_encode(&m->index, bytes));
    *ret_size = tail.size;
    if (!k->own.sealed)
        return put_bytes(m, tail, err);
    int rc = place_pack(k->team.b, &k->r->place, SEAL_INDEX, SLICE_NONE, tail, &m->work->arena, &tail, err);
    put_u32le(length, (uint32_t)tail.size);
    *ret_size = tail.size + sizeof length;
    if (rc == 0)
        rc = put_bytes(m, tail, err);
    return rc ? rc : put_bytes(m, slice_of(length, sizeof length), err);
}

WAITS static int end_object(struct mind *m, struct error *err)
{
    const struct backup_store *store = store_of(m->making->team.b);
    size_t                     size = 0;
    int                        rc = put_index(m, &size, err);

    m->making->own.part[m->number] = m->making->me;
    m->work->stored_bytes = m->index.at + size;
    return rc || store->put_flush == NULL ? rc : store->put_flush(m->work->put, err);
}

/* 'before': whose object has the parent's index. */
WAITS static int send_changes(struct mind *m, uint32_t part, uint16_t before, struct error *err)
{
    struct making *k = m->making;
    uint64_t       left = k->own.size - part * BACKUP_PART;

    m->number = m->index.number = part;
    m->chunks = left < BACKUP_PART ? (uint32_t)((left + BACKUP_CHUNK - 1) / BACKUP_CHUNK) : BACKUP_PART_CHUNKS;
    m->index.count = m->at_old = m->at_kept = 0;
    m->index.at = 0;
    m->changed = false;
    int rc = find_changes(m, err);
    if (rc == 0 && before != BACKUP_PART_NONE && k->own.sealed)
        rc = shorten_restore(m, err);
    if (rc == 0 && before != BACKUP_PART_NONE)
        retire(m, before);
    if (rc == 0)
        rc = walk(m, err);
    k->own.part[part] = m->index.count ? before : BACKUP_PART_NONE;
    if (rc == 0 && m->changed && m->index.count)
        rc = end_object(m, err);
    if (rc == 0 && k->own.sealed && m->index.count)
        chain_count(&k->own, &m->index, k->own.part[part]);
    return rc;
}

WAITS static void mind_free(struct mind *m)
{
    disk_gather_end(m->making->disk, &m->gather);
    gcm_free(m->batch.gcm);
    ZSTD_freeCCtx(m->batch.zstd);
    free(m->batch.plain);
    free(m->batch.packed);
    free(m);
}

WAITS static struct mind *mind_new(struct making *k)
{
    struct mind   *m = calloc(1, sizeof *m);
    size_t         size = (size_t)BATCH_CHUNKS * (BACKUP_CHUNK + BACKUP_SEAL_BYTES);

    if (!m)
        return NULL;
    m->making = k;
    m->batch.plain = malloc(size);
    m->batch.packed = malloc(size);
    m->batch.zstd = k->r->compress ? ZSTD_createCCtx() : NULL;
    m->batch.gcm = k->own.sealed ? seal_key(k->r->place.key, k->r->place.prefix) : NULL;
    if (m->batch.plain && m->batch.packed && (m->batch.zstd || !k->r->compress) && (m->batch.gcm || !k->own.sealed))
        return m;
    mind_free(m);
    return NULL;
}

WAITS static int send_in_turn(struct making *k, struct part_work *w, uint32_t part, uint16_t before, struct error *err)
{
    struct mind *m = k->idle_count ? k->idle[--k->idle_count] : mind_new(k);

    if (m == NULL)
        return error_set(err, -ENOMEM, "no memory to work on a backup");
    m->work = w;
    m->old = &w->old;
    int rc = send_changes(m, part, before, err);
    assert(k->idle_count < BACKUP_AT_ONCE);
    k->idle[k->idle_count++] = m;
    if (rc)
        return rc;
    team_end_turn(&k->team, part);
    if (w->stored_bytes)
        rc = store_of(k->team.b)->put_finish(k->team.b, &k->r->place, w->put, "application/octet-stream", err);
    if (rc == 0)
        counter_add(backup_stored_bytes, w->stored_bytes);
    return rc;
}

/* An earlier call has written the part's object. */
WAITS static int adopt_object(struct making *k, struct part_work *w, uint32_t part, struct error *err)
{
    team_end_turn(&k->team, part);
    k->own.part[part] = k->me;
    w->stored_bytes = k->have[part];
    if (!k->own.sealed)
        return 0;
    int rc = index_read(k->team.b, &k->r->place, &k->own, part, &w->arena, &w->old, err);
    if (rc == 0)
        chain_count(&k->own, &w->old, k->me);
    return rc;
}

WAITS static int make_part(struct team *team, void *work, uint32_t part, struct error *err)
{
    struct part_work *w = work;
    struct making    *k = (struct making *)team;
    uint16_t          before = part < k->parent.part_count ? k->parent.part[part] : BACKUP_PART_NONE;
    int               rc = 0;

    w->old.count = 0;
    w->stored_bytes = 0;
    w->put = NULL;
    arena_init(&w->arena, PUT_ARENA);
    if (before != BACKUP_PART_NONE && (k->parent.sealed || !k->have[part]))
        rc = index_read(team->b, k->r->parent, &k->parent, part, &w->arena, &w->old, err);
    if (rc == 0 && before != BACKUP_PART_NONE && k->parent.sealed)
        rc = inventory_check(team->b, k->r->parent, &k->inventory, &w->old, &w->arena, err);
    arena_reset(&w->arena);
    if (rc == 0)
        rc = team_await_turn(team, part, BACKUP_AT_ONCE);
    if (rc == 0)
        rc = k->have[part] ? adopt_object(k, w, part, err) : send_in_turn(k, w, part, before, err);
    if (rc == 0) {
        k->have[part] = w->stored_bytes;
        team->progress.objects += w->stored_bytes > 0;
        team->progress.stored_bytes += w->stored_bytes;
    }
    store_of(team->b)->put_free(w->put);
    arena_done(&w->arena);
    return rc;
}

static void *work_new(struct team *team)
{
    (void)team;
    return malloc(sizeof(struct part_work));   /* Only the entries in use take memory. */
}

WAITS static void free_minds(struct team *team)
{
    struct making *k = (struct making *)team;

    while (k->idle_count)
        mind_free(k->idle[--k->idle_count]);
}

/* --- The whole. --- */

/* An object of an earlier call: "PREFIX/part-000012". */
WAITS static int remember(void *ctx, struct slice name, uint64_t size, struct error *err)
{
    struct making *k = ctx;
    uint64_t       part;

    (void)err;
    if (part_of_name(name, &part) && part < k->own.part_count && size != OBJECT_MAY_BE_ARCHIVED)
        k->have[part] = size;
    return 0;
}

WAITS static int check_size(void *ctx, struct slice name, uint64_t size, struct error *err)
{
    const struct making *k = ctx;
    uint64_t             part;

    if (!part_of_name(name, &part) || part >= k->own.part_count || k->have[part] == 0)
        return 0;
    if (size == OBJECT_MAY_BE_ARCHIVED) {
        struct stored object = { 0 };
        struct arena  arena;

        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        int rc = stored_find(k->team.b, &k->r->place, name, &arena, &object, err);
        arena_done(&arena);
        if (rc)
            return rc;
        size = object.size;
    }
    if (k->have[part] == size)
        return 0;
    return error_set(err, -E_UNAVAILABLE, "part %u of the backup has changed since it was written", (uint32_t)part);
}

/* A late write of an earlier call may have replaced an object with one that needs other old objects. The next call adopts it. */
WAITS static int check_own_objects(struct making *k, struct arena *arena, struct error *err)
{
    const char *start = (const char *)data_name(&k->r->place, "", arena).data;

    if (start == NULL)
        return error_set(err, -ENOMEM, "no memory to list a backup's objects");
    return store_of(k->team.b)->each(k->team.b, &k->r->place, start, check_size, k, err);
}

/* The parent's chain, and this one in its first free place or behind it. */
static int join_chain(struct making *k, struct arena *arena, struct error *err)
{
    const struct backup_request *r = k->r;
    uint32_t                     n = k->parent.chain_count, me = 0;

    while (me < n && k->parent.chain[me].prefix.size)
        me++;
    if (me >= BACKUP_CHAIN_MAX)
        return error_set(err, -E_LIMIT, "a full backup is needed after %d incremental ones", BACKUP_CHAIN_MAX - 1);
    k->own.chain = arena_array(arena, struct backup_link, n + 1);
    if (!k->own.chain)
        return error_set(err, -ENOMEM, "no memory for a backup's manifest");
    for (uint32_t i = 0; i < n; i++) {
        struct backup_place at = link_place(r->parent, &k->parent.chain[i]);
        k->own.chain[i] = (struct backup_link) { .prefix = at.prefix, .stored = k->parent.chain[i].stored };
        memcpy(k->own.chain[i].id, k->parent.chain[i].id, UUID_BYTES);
        k->own.chain[i].container = slice_equal(at.container, r->place.container) ? SLICE_NONE : at.container;
    }
    memcpy(k->own.chain[me].id, r->id, UUID_BYTES);
    k->own.chain[me].prefix = r->place.prefix;
    k->own.chain_count = me < n ? n : n + 1;
    k->own.self = k->me = (uint16_t)me;
    if (k->parent.sealed)
        chain_plan(&k->parent, k->retire);
    return 0;
}

WAITS static int write_manifest(struct making *k, struct arena *arena, struct error *err)
{
    const struct backup_place *place = &k->r->place;
    struct slice               text;
    int                        rc;

    k->own.objects = k->team.progress.objects;
    k->own.stored_bytes = k->team.progress.stored_bytes;
    if (k->own.sealed)
        chain_trim(&k->own);
    k->team.progress.needed_bytes = chain_needed_bytes(&k->own);
    rc = manifest_encode(&k->own, arena, &text, err);
    if (rc == 0 && k->own.has_document)
        rc = backup_document_write(k->team.b, place, SLICE_NONE, k->r->document, err);
    return rc ? rc : stored_put(k->team.b, place, manifest_name(place, arena), SEAL_MANIFEST, k->r->wrapped_key, text, err);
}

WAITS static int prepare(struct making *k, struct arena *arena, struct error *err)
{
    const struct backup_request *r = k->r;
    int                          rc = r->parent ? manifest_read(k->team.b, r->parent, arena, &k->parent, err) : 0;

    if (rc == 0 && k->parent.sealed)
        rc = inventory_take(k->team.b, r->parent, &k->parent, &k->inventory, err);
    if (rc == 0)
        rc = join_chain(k, arena, err);
    if (rc)
        return rc;
    k->own.size = k->team.progress.size = disk_size(k->disk);
    k->own.encrypted = disk_encrypted(k->disk);
    k->own.sealed = r->place.key != NULL;
    k->own.has_document = k->own.sealed && r->document.size;
    k->own.time_us = r->time_us;
    k->own.about = r->about;
    k->own.part_count = k->team.parts = backup_parts(k->own.size);
    k->own.part = arena_array(arena, uint16_t, k->own.part_count);
    k->have = arena_array(arena, uint64_t, k->own.part_count);
    const char *start = (const char *)data_name(&r->place, "", arena).data;
    if (!k->own.part || !k->have || !start)
        return error_set(err, -ENOMEM, "no memory for a backup's manifest");
    rc = store_of(k->team.b)->prepare(k->team.b, &r->place, err);
    return rc ? rc : store_of(k->team.b)->each(k->team.b, &r->place, start, remember, k, err);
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
    k->team.progress = (struct backup_progress) { info.size, info.size, info.objects, info.stored_bytes, 0, info.needed_bytes };
    return -EALREADY;
}

WAITS int backup_make(const struct backups *b, const struct backup_request *r, struct backup_progress *ret_made, struct error *err)
{
    struct making *k = calloc(1, sizeof *k);
    struct arena   arena;
    int            rc;

    if (!k)
        return error_set(err, -ENOMEM, "no memory for a backup");
    k->team = (struct team) { .b = b, .watch = &r->watch, .work = make_part, .mind_new = work_new, .mind_free = free, .rest = free_minds };
    k->team.is_wanted = r->is_wanted;
    k->r = r;
    assert(!r->parent || !r->parent->key == !r->place.key);
    arena_init(&arena, 4 * (size_t)BACKUP_MANIFEST_MAX);
    rc = look_for_end(k, &arena, err);
    if (rc == 0)
        rc = disk_open(b->disks, &r->disk, &r->snapshot, DISK_READ_ONLY, soon(b, BACKUP_CALL_MS), &k->disk, err);
    if (rc == 0)
        rc = prepare(k, &arena, err);
    if (rc == 0)
        rc = team_run(&k->team, err);
    if (rc == 0 && k->parent.sealed && k->team.progress.objects)
        rc = check_own_objects(k, &arena, err);
    if (rc == 0)
        rc = write_manifest(k, &arena, err);
    if (rc == -EALREADY)
        rc = 0;
    if (rc == 0)
        *ret_made = k->team.progress;
    if (k->disk)
        disk_close(k->disk);
    inventory_done(&k->inventory);
    arena_done(&arena);
    free(k);
    return rc;
}
