/* proxy/block/backup/restore.c - from objects to a disk, or only to the certainty that it could be done.
 *
 * A part's newest index says where each chunk is, in the objects of this backup and of those before it. Chunks that lie one behind
 * the other are read together. Every chunk is compared with its hash before anything of it is written. */
#include <openssl/evp.h>
#include <stdlib.h>
#include <zstd.h>

#include "base/counter.h"
#include "proxy/block/backup/private.h"

COUNTER(backup_restored_bytes, "Bytes that were read from backups, unpacked.");

struct restoring {
    struct team                team;
    const struct backup_place *place;
    struct disk               *disk;         /* NULL: nothing is written. */
    struct manifest            manifest;
    struct disk_key            key;          /* Of an encrypted backup. */
};

/* --- Chunks, on a worker. --- */

struct batch {
    const struct chunk_entry *entry;         /* Of chunks that lie one behind the other on the disk. */
    uint32_t                  count;
    uint8_t                  *packed;        /* BATCH_CHUNKS chunks, as they are stored, without gaps. */
    uint8_t                  *plain;
    ZSTD_DCtx                *zstd;
    uint32_t                  bad;           /* The first one that is not what it should be, + 1. */
};

static void unpack(void *arg)
{
    struct batch  *b = arg;
    const uint8_t *from = b->packed;

    b->bad = 0;
    for (uint32_t i = 0; i < b->count && !b->bad; from += b->entry[i++].size) {
        uint8_t *to = b->plain + i * (size_t)BACKUP_CHUNK, digest[EVP_MAX_MD_SIZE];
        size_t   n = BACKUP_CHUNK;

        if (b->entry[i].size == BACKUP_CHUNK)
            memcpy(to, from, BACKUP_CHUNK);
        else
            n = ZSTD_decompressDCtx(b->zstd, to, BACKUP_CHUNK, from, b->entry[i].size);
        if (n != BACKUP_CHUNK || EVP_Digest(to, BACKUP_CHUNK, digest, NULL, EVP_sha256(), NULL) != 1 ||
            memcmp(digest, b->entry[i].hash, BACKUP_HASH_BYTES) != 0)
            b->bad = i + 1;
    }
}

struct decryption {
    const struct disk_key *key;
    uint64_t               offset;
    const struct buf_part *part;
    int                    rc;
};

static void decrypt(void *arg)
{
    struct decryption *d = arg;

    d->rc = disk_decrypt(d->key, d->offset, d->part->buf->data, d->part->size);
}

/* --- One part. --- */

struct mind {
    struct restoring  *restoring;
    struct batch       batch;
    struct part_index  index;
    uint32_t           number;
    struct object    **source;               /* By place in the chain: the object of this part, once it was needed. */
    struct arena       arena;
};

WAITS static int source_of(struct mind *m, uint16_t backup, const struct object **ret, struct error *err)
{
    struct restoring   *k = m->restoring;
    struct backup_place place = link_place(k->place, &k->manifest.chain[backup]);
    struct object      *object = m->source[backup];
    int                 rc = 0;

    if (!object) {
        object = arena_new(&m->arena, struct object);
        rc = object ? object_find(k->team.b, &place, part_name(&place, m->number, &m->arena), &m->arena, object, err) : -ENOMEM;
        if (rc == 0)
            m->source[backup] = object;
    }
    *ret = object;
    return rc;
}

/* The stored bytes of a batch. */
WAITS static int fetch(struct mind *m, struct error *err)
{
    const struct batch *b = &m->batch;
    uint8_t            *to = b->packed;
    int                 rc = 0;

    for (uint32_t i = 0, n; i < b->count && rc == 0; i += n) {
        const struct chunk_entry *first = &b->entry[i];
        const struct object      *object = NULL;
        uint64_t                  size = first->size;

        for (n = 1; i + n < b->count && b->entry[i + n].backup == first->backup && b->entry[i + n].offset == first->offset + size; n++)
            size += b->entry[i + n].size;
        rc = source_of(m, first->backup, &object, err);
        if (rc == 0)
            rc = object_bytes(m->restoring->team.b, object, first->offset, size, to, err);
        to += size;
    }
    return rc == -ERANGE ? error_set(err, -E_CORRUPT, "a chunk of the backup lies behind the end of its object") : rc;
}

WAITS static int restore_batch(struct mind *m, struct error *err)
{
    struct restoring *k = m->restoring;
    struct batch     *b = &m->batch;
    uint64_t          offset = m->number * BACKUP_PART + b->entry->chunk * (uint64_t)BACKUP_CHUNK, left = k->manifest.size - offset;
    struct buf       *buf = buf_new(BATCH_CHUNKS * BACKUP_CHUNK);
    struct buf_part   part = { buf, 0, b->count * BACKUP_CHUNK };
    int               rc = buf ? fetch(m, err) : error_set(err, -ENOMEM, "no memory to restore a backup");

    if (rc == 0) {
        b->plain = buf->data;
        rc = env_work(k->team.b->env, WORK_CPU, unpack, b);
    }
    if (rc == 0 && b->bad)
        rc = error_set(err, -E_CORRUPT, "the backup is damaged: chunk %u of part %u has other bytes than were saved",
                       b->entry[b->bad - 1].chunk, m->number);
    if (part.size > left)
        part.size = (uint32_t)left;
    if (rc == 0)
        counter_add(backup_restored_bytes, part.size);
    if (rc == 0 && k->disk && k->manifest.encrypted) {
        struct decryption d = { &k->key, offset, &part, 0 };
        rc = env_work(k->team.b->env, WORK_CPU, decrypt, &d) ?: d.rc;
    }
    if (rc == 0 && k->disk)
        rc = disk_write(k->disk, offset, &part, 1, err);
    buf_unref(buf);
    return rc;
}

WAITS static int zero(struct mind *m, uint32_t first, uint32_t end, struct error *err)
{
    struct restoring *k = m->restoring;
    uint64_t          from = m->number * BACKUP_PART + first * (uint64_t)BACKUP_CHUNK, to = m->number * BACKUP_PART + end * (uint64_t)BACKUP_CHUNK;

    if (to > k->manifest.size)
        to = k->manifest.size;
    return k->disk && from < to ? disk_zero(k->disk, from, to - from, false, err) : 0;
}

WAITS static int restore_part(struct team *team, void *mind, uint32_t part, struct error *err)
{
    struct mind      *m = mind;
    struct restoring *k = m->restoring;
    uint32_t          done = 0;              /* Chunks. */
    int               rc = 0;

    m->number = part;
    m->index.count = 0;
    if (k->manifest.part[part] != BACKUP_PART_NONE)
        rc = index_read(team->b, k->place, &k->manifest, part, &m->arena, &m->index, err);
    m->source = arena_array(&m->arena, struct object *, k->manifest.chain_count);
    if (rc == 0 && !m->source)
        rc = error_set(err, -ENOMEM, "no memory to restore a backup");
    for (uint32_t i = 0, n; i < m->index.count && rc == 0; i += n) {
        const struct chunk_entry *e = &m->index.entry[i];

        if (part * BACKUP_PART + e->chunk * (uint64_t)BACKUP_CHUNK >= k->manifest.size)
            return error_set(err, -E_CORRUPT, "part %u of the backup is longer than the disk", part);
        for (n = 1; n < BATCH_CHUNKS && i + n < m->index.count && e[n].chunk == e->chunk + n; n++)
            ;
        m->batch.entry = e;
        m->batch.count = n;
        if (e->chunk > done)
            rc = zero(m, done, e->chunk, err);
        if (rc == 0)
            rc = restore_batch(m, err);
        done = e->chunk + n;
    }
    if (rc == 0)
        rc = zero(m, done, BACKUP_PART_CHUNKS, err);
    arena_reset(&m->arena);
    return rc;
}

static void mind_free(void *mind)
{
    struct mind *m = mind;

    ZSTD_freeDCtx(m->batch.zstd);
    free(m->batch.packed);
    arena_done(&m->arena);
    free(m);
}

static void *mind_new(struct team *team)
{
    struct mind *m = calloc(1, sizeof *m);

    if (!m)
        return NULL;
    m->restoring = (struct restoring *)team;
    m->batch.packed = malloc((size_t)BATCH_CHUNKS * BACKUP_CHUNK);
    m->batch.zstd = ZSTD_createDCtx();
    arena_init(&m->arena, 64 * 1024 * 1024);
    if (m->batch.packed && m->batch.zstd)
        return m;
    mind_free(m);
    return NULL;
}

/* --- The whole. --- */

WAITS static int unlock(struct restoring *k, struct slice wrapped_key, struct error *err)
{
    if (k->manifest.encrypted != (wrapped_key.size > 0))
        return error_set(err, -EINVAL, "the backup's record and its manifest disagree on whether it is encrypted");
    if (!k->manifest.encrypted)
        return 0;
    if (!disk_encrypted(k->disk))
        return error_set(err, -EINVAL, "an encrypted backup needs an encrypted volume");
    return disk_key_unwrap(k->team.b->disks, wrapped_key, &k->key, err);
}

WAITS int backup_restore(const struct backups *b, const struct backup_place *place, struct slice wrapped_key, const struct disk_id *disk,
                         const struct backup_watch *watch, struct error *err)
{
    struct restoring *k = calloc(1, sizeof *k);
    struct arena      arena;
    int               rc;

    if (!k)
        return error_set(err, -ENOMEM, "no memory to restore a backup");
    k->team = (struct team) { .b = b, .watch = watch, .work = restore_part, .mind_new = mind_new, .mind_free = mind_free };
    k->place = place;
    arena_init(&arena, 4 * (size_t)BACKUP_MANIFEST_MAX);
    rc = manifest_read(b, place, &arena, &k->manifest, err);
    if (rc == 0 && disk)
        rc = disk_open(b->disks, disk, NULL, 0, soon(b, BACKUP_CALL_MS), &k->disk, err);
    if (rc == 0 && disk && disk_size(k->disk) < k->manifest.size)
        rc = error_set(err, -EINVAL, "the disk is smaller than the backup");
    if (rc == 0 && disk)
        rc = unlock(k, wrapped_key, err);
    k->team.parts = k->manifest.part_count;
    k->team.progress = (struct backup_progress) { k->manifest.size, 0, k->manifest.objects, k->manifest.stored_bytes };
    if (rc == 0)
        rc = team_run(&k->team, err);
    if (k->disk)
        disk_close(k->disk);
    arena_done(&arena);
    explicit_bzero(&k->key, sizeof k->key);
    free(k);
    return rc;
}
