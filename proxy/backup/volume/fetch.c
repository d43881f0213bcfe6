/* proxy/backup/volume/fetch.c - see fetch.h.
 *
 * One step reads all ranges of a batch (batch.h), and then unpacks it piece by piece. Every entry is compared with
 * its hash before anything of its piece is written. */
#include "proxy/backup/volume/fetch.h"

#include <assert.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <zstd.h>

#include "base/counter.h"
#include "base/schedule/flow.h"
#include "base/task_each.h"
#include "proxy/backup/volume/batch.h"
#include "proxy/backup/volume/chunk_hash.h"

COUNTER(backup_restored_bytes, "Bytes that were read from backups, unpacked.");

enum {
    PIECE_BYTES = BUF_SIZE_MAX,
    PIECE_BLOCKS = PIECE_BYTES / BACKUP_BLOCK,
    PIECE_CHUNKS = PIECE_BYTES / BACKUP_CHUNK,
    BYTES_PER_UNPACKER = 12 * 1024 * 1024,
    READS_AT_ONCE = 32,
    WRITES_AT_ONCE = 16,
    STRIPES_MAX = 4,
    STRIPE_BYTES_MIN = 64 * 1024,
    FIND_ARENA = 64 * 1024 * 1024
};

struct batch {
    const struct fetch *fetch;
    struct transfer *transfer;
    uint32_t part;
    const struct chunk_entry *entry;
    struct batch_plan plan;
    uint8_t *packed[BATCH_RANGES_MAX];
    uint32_t next; /* The first entry that is in no piece yet. */
    int rc;
    struct error err;
};

static void keep_first_error(struct batch *b, int rc, const struct error *err)
{
    if (rc && b->rc == 0)
        b->rc = error_set(&b->err, rc, "%s", err->text[0] ? err->text : error_text(rc));
}

/* --- A piece: the current blocks of some chunks, in order and without gaps. Unpacked on a worker. --- */

struct piece {
    struct batch *batch;
    uint32_t first, end; /* Entries of the batch. */
    struct buf *plain;
    struct run { /* Bytes that lie together on the disk. */
        uint64_t offset;
        uint32_t at, size;
    } run[PIECE_BLOCKS];
    uint32_t runs;
    struct chunk_hash whole[PIECE_CHUNKS]; /* Chunks in 'plain' that are still to be hashed, ... */
    const struct chunk_entry *whole_entry[PIECE_CHUNKS]; /* ... and their entries. */
    uint32_t wholes;
    ZSTD_DCtx *zstd;
    struct gcm *gcm[BACKUP_CHAIN_MAX];
    uint8_t opened[BACKUP_CHUNK], blocks[BACKUP_CHUNK];
    int rc;
    struct error err;
};

/* The current blocks of the chunk whose entries begin at '*io_entry', which moves past them. */
static uint16_t next_chunk(const struct batch *b, uint32_t *io_entry)
{
    uint16_t chunk = b->entry[*io_entry].chunk, live = 0;

    for (; *io_entry < b->plan.entries && b->entry[*io_entry].chunk == chunk; ++*io_entry)
        live |= b->entry[*io_entry].live;
    return live;
}

static int unseal_entry(struct piece *p, const struct chunk_entry *e, struct slice sealed, uint8_t *to)
{
    const struct fetch *f = p->batch->fetch;

    if (p->gcm[e->backup] == NULL)
        p->gcm[e->backup] = seal_key(f->place->key, f->manifest->chain[e->backup].prefix);
    return p->gcm[e->backup] ? unseal_chunk(p->gcm[e->backup], sealed, to) : -ENOMEM;
}

static int unpack_entry(struct piece *p, uint32_t i, uint8_t *to)
{
    const struct batch *b = p->batch;
    const struct chunk_entry *e = &b->entry[i];
    uint16_t range = b->plan.range_of[i];
    struct slice from = slice_of(b->packed[range] + (e->offset - b->plan.range[range].offset), e->size);
    size_t size = entry_plain_bytes(e);

    if (b->fetch->manifest->sealed) {
        int rc = unseal_entry(p, e, from, p->opened);
        if (rc)
            return rc;
        from = slice_of(p->opened, e->size - BACKUP_SEAL_BYTES);
    }
    if (from.size == size)
        slice_put(to, from);
    else if (ZSTD_decompressDCtx(p->zstd, to, size, from.data, from.size) != size)
        return -E_CORRUPT;
    return 0;
}

static bool has_hash(const struct piece *p, const struct chunk_entry *e, const uint8_t *digest)
{
    size_t size = p->batch->fetch->manifest->sealed ? BACKUP_SEALED_HASH_BYTES : BACKUP_HASH_BYTES;

    return memcmp(digest, e->hash, size) == 0;
}

static int unpack_and_verify(struct piece *p, uint32_t i, uint8_t *to)
{
    const struct chunk_entry *e = &p->batch->entry[i];
    uint8_t digest[EVP_MAX_MD_SIZE];
    int rc = unpack_entry(p, i, to);

    if (rc)
        return rc;
    if (EVP_Digest(to, entry_plain_bytes(e), digest, NULL, EVP_sha256(), NULL) != 1)
        return -ENOMEM;
    return has_hash(p, e, digest) ? 0 : -E_CORRUPT;
}

static int report_damage(struct piece *p, uint32_t chunk)
{
    return error_set(&p->err, -E_CORRUPT,
                     "the backup is damaged: chunk %u of part %u has other bytes than were saved", chunk,
                     p->batch->part);
}

static int verify_whole_chunks(struct piece *p)
{
    int rc = chunk_hash_all(p->whole, p->wholes);

    for (uint32_t i = 0; rc == 0 && i < p->wholes; i++)
        if (!has_hash(p, p->whole_entry[i], p->whole[i].digest))
            rc = report_damage(p, p->whole_entry[i]->chunk);
    return rc;
}

static size_t bytes_before(uint16_t blocks, uint32_t block)
{
    return (size_t)block_count(blocks & (uint16_t)((1u << block) - 1)) * BACKUP_BLOCK;
}

/* 'to' has room for 'live', the current blocks of the entry's chunk. */
static int place_entry(struct piece *p, uint32_t i, uint16_t live, uint8_t *to)
{
    const struct chunk_entry *e = &p->batch->entry[i];

    if (e->stored == BACKUP_ALL_BLOCKS && e->live == BACKUP_ALL_BLOCKS) {
        assert(p->wholes < PIECE_CHUNKS);
        p->whole[p->wholes].data = to;
        p->whole_entry[p->wholes++] = e;
        return unpack_entry(p, i, to);
    }
    if (e->stored == live && e->live == live)
        return unpack_and_verify(p, i, to);
    int rc = unpack_and_verify(p, i, p->blocks);
    for (uint32_t block = 0; rc == 0 && block < BACKUP_CHUNK_BLOCKS; block++)
        if (e->live >> block & 1)
            memcpy(to + bytes_before(live, block), p->blocks + bytes_before(e->stored, block), BACKUP_BLOCK);
    return rc;
}

static void add_runs(struct piece *p, uint32_t chunk, uint16_t live, uint32_t at)
{
    uint64_t end = p->batch->fetch->manifest->size;
    uint64_t offset = p->batch->part * BACKUP_PART + chunk * (uint64_t)BACKUP_CHUNK;

    for (uint32_t i = 0; i < BACKUP_CHUNK_BLOCKS && offset < end; i++, offset += BACKUP_BLOCK) {
        struct run *last = p->runs ? &p->run[p->runs - 1] : NULL;
        uint32_t size = end - offset < BACKUP_BLOCK ? (uint32_t)(end - offset) : BACKUP_BLOCK;

        if (!(live >> i & 1))
            continue;
        if (last && last->offset + last->size == offset)
            last->size += size;
        else
            p->run[p->runs++] = (struct run){offset, at, size};
        at += BACKUP_BLOCK;
    }
}

static void unpack_piece(void *arg)
{
    struct piece *p = arg;
    const struct batch *b = p->batch;

    for (uint32_t i = p->first, end = i, at = 0; i < p->end;) {
        uint16_t chunk = b->entry[i].chunk, live = next_chunk(b, &end);

        for (; i < end && p->rc == 0; i++)
            p->rc = place_entry(p, i, live, p->plain->data + at);
        if (p->rc == -E_CORRUPT)
            report_damage(p, chunk);
        if (p->rc)
            return;
        add_runs(p, chunk, live, at);
        at += block_count(live) * BACKUP_BLOCK;
    }
    p->rc = verify_whole_chunks(p);
    for (const struct run *run = p->run; run < p->run + p->runs && p->rc == 0 && b->fetch->key; run++)
        p->rc = disk_decrypt(b->fetch->key, run->offset, p->plain->data + run->at, run->size);
}

WAITS static void write_run(void *arg, uint32_t i)
{
    struct piece *p = arg;
    const struct backup_sink *sink = &p->batch->fetch->sink;
    struct buf_part bytes = {p->plain, p->run[i].at, p->run[i].size};
    struct error err = {0};

    if (p->batch->rc == 0 && sink->write)
        keep_first_error(p->batch, sink->write(sink->ctx, p->run[i].offset, &bytes, &err), &err);
    if (p->batch->rc == 0)
        counter_add(backup_restored_bytes, bytes.size);
}

WAITS static int write_next_piece(struct piece *p)
{
    struct batch *b = p->batch;
    struct env *env = b->fetch->b->env;
    uint32_t blocks = 0;

    p->first = b->next;
    while (b->next < b->plan.entries && blocks + BACKUP_CHUNK_BLOCKS <= PIECE_BLOCKS)
        blocks += block_count(next_chunk(b, &b->next));
    p->end = b->next;
    p->runs = p->wholes = 0;
    p->plain = buf_new((size_t)blocks * BACKUP_BLOCK);
    int rc = p->plain ? env_work(env, WORK_CPU, unpack_piece, p) : -ENOMEM;
    if (rc == 0 && p->rc == 0)
        task_each(env->sched, "backup.write", p->runs, WRITES_AT_ONCE, write_run, p);
    p->plain = buf_unref(p->plain);
    return rc ? rc : p->rc;
}

WAITS static void write_pieces(void *arg, uint32_t unpacker)
{
    struct batch *b = arg;
    struct piece *p = calloc(1, sizeof *p);

    (void)unpacker;
    if (p == NULL || (p->zstd = ZSTD_createDCtx()) == NULL) {
        keep_first_error(b, -ENOMEM, &(struct error){0});
        free(p);
        return;
    }
    p->batch = b;
    while (b->rc == 0 && b->next < b->plan.entries && !task_cancelled())
        keep_first_error(b, write_next_piece(p), &p->err);
    for (uint32_t i = 0; i < BACKUP_CHAIN_MAX; i++)
        gcm_free(p->gcm[i]);
    ZSTD_freeDCtx(p->zstd);
    free(p);
}

/* --- A batch. --- */

static bool fills_buffer(const struct batch *b, uint32_t range)
{
    uint32_t size = b->plan.range[range].size;

    return b->fetch->b->target && size > TARGET_POOL_BUFFER_BYTES / 4 * 3 && size <= TARGET_POOL_BUFFER_BYTES;
}

/* A range that is read with several requests at once. */
struct stripes {
    struct batch *batch;
    const struct stored *object;
    uint32_t range, count;
};

/* Connections share a full link equally, so a read that a guest waits for takes several. */
static uint32_t count_stripes(const struct batch *b, uint32_t range)
{
    uint32_t count = b->plan.range[range].size / STRIPE_BYTES_MIN;
    struct flow flow = task_flow();

    if (count == 0 || !b->fetch->b->target || flow.job != FLOW_JOB_RESTORE ||
        flow.flow_class != FLOW_INTERACTIVE)
        return 1;
    return count < STRIPES_MAX ? count : STRIPES_MAX;
}

WAITS static void read_stripe(void *arg, uint32_t i)
{
    const struct stripes *s = arg;
    struct batch *b = s->batch;
    const struct batch_range *range = &b->plan.range[s->range];
    uint64_t from = (uint64_t)range->size * i / s->count, end = (uint64_t)range->size * (i + 1) / s->count;
    struct error err = {0};
    int rc = stored_read(b->fetch->b, s->object, range->offset + from, end - from, b->packed[s->range] + from,
                         &err);

    keep_first_error(b, rc, &err);
}

WAITS static void read_range(void *arg, uint32_t i)
{
    struct batch *b = arg;
    const struct fetch *f = b->fetch;
    const struct batch_range *range = &b->plan.range[i];
    struct backup_place place = link_place(f->place, &f->manifest->chain[range->backup]);
    struct error err = {0};
    struct arena arena;

    if (b->rc)
        return;
    arena_init(&arena, FIND_ARENA);
    struct stored object = {.size = UINT64_MAX, .name = part_name(&place, b->part, &arena)};
    b->packed[i] = fills_buffer(b, i) ? target_pool_take_buffer(f->b->target) : malloc(range->size);
    int rc = b->packed[i] && object.name.data ? 0 : -ENOMEM;
    if (rc == 0 && f->b->target == NULL) /* A target needs only the name, which saves a round trip. */
        rc = stored_find(f->b, &place, object.name, &arena, &object, &err);
    struct stripes stripes = {b, &object, i, count_stripes(b, i)};
    if (rc == 0)
        task_each(f->b->env->sched, "backup.stripe", stripes.count, stripes.count, read_stripe, &stripes);
    arena_done(&arena);
    keep_first_error(b, rc, &err);
}

static uint32_t count_unpackers(const struct batch *b)
{
    return 1 + b->plan.bytes / BYTES_PER_UNPACKER;
}

static size_t memory_of(const struct batch *b)
{
    size_t data = b->plan.bytes + (size_t)count_unpackers(b) * PIECE_BYTES;
    size_t reads = b->plan.ranges < READS_AT_ONCE ? b->plan.ranges : READS_AT_ONCE;

    return data > reads * TRANSFER_REQUEST_BYTES ? data : reads * TRANSFER_REQUEST_BYTES;
}

WAITS static int fetch_batch(void *arg, struct error *err)
{
    struct batch *b = arg;
    struct sched *sched = b->fetch->b->env->sched;

    task_each(sched, "backup.read", b->plan.ranges, transfer_width(b->transfer, memory_of(b)), read_range, b);
    task_each(sched, "backup.unpack", count_unpackers(b), count_unpackers(b), write_pieces, b);
    int rc = b->rc ? error_set(err, b->rc, "%s", b->err.text) : 0;
    for (uint32_t i = 0; i < b->plan.ranges; i++) {
        if (fills_buffer(b, i))
            target_pool_give_buffer(b->fetch->b->target, b->packed[i]);
        else
            free(b->packed[i]);
    }
    free(b);
    return task_cancelled() ? -ECANCELED : rc;
}

int fetch_start(const struct fetch *fetch, struct transfer *transfer, uint32_t part,
                const struct chunk_entry *entry, uint32_t count, struct error *err)
{
    for (uint32_t first = 0; first < count;) {
        struct batch *b = calloc(1, sizeof *b);
        if (b == NULL)
            return error_set(err, -ENOMEM, "no memory to read a backup");
        b->fetch = fetch;
        b->transfer = transfer;
        b->part = part;
        b->entry = entry + first;
        batch_plan(b->entry, count - first, &b->plan);
        first += b->plan.entries;
        int rc = transfer_start(transfer, memory_of(b), fetch_batch, b, err);
        if (rc) {
            free(b);
            return rc;
        }
    }
    return 0;
}
