/* proxy/block/backup/restore.c - from objects to a disk or into memory, or only to the certainty that it could be done.
 *
 * A part's newest index says where each chunk is, in the objects of this backup and of those before it. Those objects are read one after
 * the other, in large ranges. Every chunk is compared with its hash before anything of it is written. */
#include <openssl/evp.h>
#include <stdlib.h>
#include <zstd.h>

#include "base/counter.h"
#include "base/task_each.h"
#include "proxy/block/backup/private.h"
#include "proxy/block/backup/restore_room.h"

COUNTER(backup_restored_bytes, "Bytes that were read from backups, unpacked.");

enum {
    BATCH_BLOCKS = BATCH_CHUNKS * BACKUP_CHUNK_BLOCKS,
    RANGE_MAX = BATCH_CHUNKS * (BACKUP_CHUNK + BACKUP_SEAL_BYTES),   /* Bytes of one read, with what is no longer needed between entries. */
    WRITES_AT_ONCE = 16
};

struct restoring {
    struct team                team;
    const struct backup_place *place;
    struct disk               *disk;         /* NULL: nothing is written. */
    uint8_t                   *window;       /* Or here, from the disk's offset 'window_at' on. */
    uint64_t                   window_at;
    struct restore_room        room;         /* With 'disk'. */
    struct manifest            manifest;
    struct disk_key            key;          /* If chunks hold the disk's ciphertext. */
    const struct backup_check *check;
    struct manifest            checked;      /* Of check->checked. Without parts if there is none. */
};

/* --- Chunks, on a worker. --- */

struct run {                                 /* Bytes that lie together, both in the batch and on the disk. */
    uint64_t offset;
    uint32_t at, size;
};

struct batch {
    const struct restoring   *restoring;
    const struct chunk_entry *entry;         /* Of one object, by offset. */
    uint32_t                  count;
    uint64_t                  start;         /* Of the part on the disk. */
    uint8_t                  *packed;        /* The object's bytes from the first entry on. */
    struct buf               *plain;
    struct run                run[BATCH_BLOCKS];
    uint32_t                  runs;
    ZSTD_DCtx                *zstd;
    struct gcm               *gcm;           /* Of the object; NULL: it is not sealed. */
    uint8_t                   opened[BACKUP_CHUNK];
    int                       rc;
    struct error              err;
};

static int unpack_entry(struct batch *b, const struct chunk_entry *e, uint8_t *to)
{
    struct slice from = slice_of(b->packed + (e->offset - b->entry->offset), e->size);
    size_t       size = entry_plain_bytes(e);
    uint8_t      digest[EVP_MAX_MD_SIZE];

    if (b->gcm) {
        int rc = unseal_chunk(b->gcm, from, b->opened);
        if (rc)
            return rc;
        from = slice_of(b->opened, e->size - BACKUP_SEAL_BYTES);
    }
    if (from.size == size)
        slice_put(to, from);
    else if (ZSTD_decompressDCtx(b->zstd, to, size, from.data, from.size) != size)
        return -E_CORRUPT;
    if (EVP_Digest(to, size, digest, NULL, EVP_sha256(), NULL) != 1)
        return -ENOMEM;
    return memcmp(digest, e->hash, b->gcm ? BACKUP_SEALED_HASH_BYTES : BACKUP_HASH_BYTES) == 0 ? 0 : -E_CORRUPT;
}

/* The entry's current blocks. 'at': where its bytes are in the batch. */
static void add_runs(struct batch *b, const struct chunk_entry *e, uint32_t at)
{
    uint64_t end = b->restoring->manifest.size, offset = b->start + e->chunk * (uint64_t)BACKUP_CHUNK;

    for (uint32_t i = 0; i < BACKUP_CHUNK_BLOCKS && offset < end; i++, offset += BACKUP_BLOCK) {
        struct run *last = b->runs ? &b->run[b->runs - 1] : NULL;
        uint32_t    size = end - offset < BACKUP_BLOCK ? (uint32_t)(end - offset) : BACKUP_BLOCK;
        bool        live = e->live >> i & 1;

        if (live && last && last->offset + last->size == offset && last->at + last->size == at)
            last->size += size;
        else if (live)
            b->run[b->runs++] = (struct run) { offset, at, size };
        if (e->stored >> i & 1)
            at += BACKUP_BLOCK;
    }
}

static void unpack(void *arg)
{
    struct batch           *b = arg;
    const struct restoring *k = b->restoring;

    for (uint32_t i = 0, at = 0; i < b->count; at += entry_plain_bytes(&b->entry[i++])) {
        b->rc = unpack_entry(b, &b->entry[i], b->plain->data + at);
        if (b->rc == -E_CORRUPT)
            error_set(&b->err, b->rc, "the backup is damaged: chunk %u of part %u has other bytes than were saved", b->entry[i].chunk,
                      (unsigned)(b->start / BACKUP_PART));
        if (b->rc)
            return;
        add_runs(b, &b->entry[i], at);
    }
    for (uint32_t i = 0; i < b->runs && b->rc == 0 && k->disk && k->manifest.encrypted && !k->manifest.sealed; i++)
        b->rc = disk_decrypt(&k->key, b->run[i].offset, b->plain->data + b->run[i].at, b->run[i].size);
}

WAITS static void write_run(void *arg, uint32_t i)
{
    struct batch   *b = arg;
    struct buf_part part = { b->plain, b->run[i].at, b->run[i].size };
    struct error    err = { 0 };
    int             rc = b->rc ? 0 : disk_write(b->restoring->disk, b->run[i].offset, &part, 1, &err);

    if (rc && b->rc == 0) {
        b->rc = rc;
        b->err = err;
    }
}

/* --- One part. --- */

struct mind {
    struct restoring  *restoring;
    struct batch       batch;
    struct part_index  index, checked;
    struct arena       arena;
};

/* Takes as many of the entries as fit. */
WAITS static int restore_batch(struct mind *m, const struct stored *object, const struct chunk_entry *e, uint32_t count, struct error *err)
{
    struct restoring *k = m->restoring;
    struct batch     *b = &m->batch;
    uint32_t          blocks = 0, range = 0;

    b->entry = e;
    for (b->count = 0; b->count < count; b->count++) {
        const struct chunk_entry *next = &e[b->count];
        uint32_t                  end = next->offset - e->offset + next->size;

        if (end > RANGE_MAX || blocks + block_count(next->stored) > BATCH_BLOCKS)
            break;
        blocks += block_count(next->stored);
        range = end > range ? end : range;
    }
    b->runs = 0;
    b->err.text[0] = '\0';
    b->plain = buf_new(blocks * BACKUP_BLOCK);
    if (b->plain == NULL)
        return error_set(err, -ENOMEM, "no memory to restore a backup");
    int rc = stored_read(k->team.b, object, e->offset, range, b->packed, err);
    if (rc == 0)
        rc = env_work(k->team.b->env, WORK_CPU, unpack, b);
    if (rc == 0 && b->rc == 0 && k->disk)
        rc = restore_room_take(&k->room, (uint64_t)blocks * BACKUP_BLOCK, err);
    if (rc == 0 && b->rc == 0 && k->disk)
        task_each(k->team.b->env->sched, "backup.write", b->runs, WRITES_AT_ONCE, write_run, b);
    buf_unref(b->plain);
    if (rc || task_cancelled())
        return rc ? rc : -ECANCELED;
    if (b->rc)
        return error_set(err, b->rc, "%s", b->err.text[0] ? b->err.text : error_text(b->rc));
    for (const struct run *run = b->run; run < b->run + b->runs; run++) {
        counter_add(backup_restored_bytes, run->size);
        if (k->window)
            memcpy(k->window + (run->offset - k->window_at), b->plain->data + run->at, run->size);
    }
    return 0;
}

/* All entries of one object. */
WAITS static int restore_object(struct mind *m, const struct chunk_entry *e, uint32_t count, struct error *err)
{
    struct restoring   *k = m->restoring;
    struct backup_place place = link_place(k->place, &k->manifest.chain[e->backup]);
    struct stored       object;
    int                 rc = stored_find(k->team.b, &place, part_name(&place, m->index.number, &m->arena), &m->arena, &object, err);

    m->batch.gcm = place.key ? seal_key(place.key, place.prefix) : NULL;
    if (rc == 0 && place.key && m->batch.gcm == NULL)
        rc = error_set(err, -ENOMEM, "no memory to restore a backup");
    for (uint32_t i = 0; i < count && rc == 0; i += m->batch.count)
        rc = restore_batch(m, &object, e + i, count - i, err);
    gcm_free(m->batch.gcm);
    arena_reset(&m->arena);
    return rc;
}

static int by_position(const void *left, const void *right)
{
    const struct chunk_entry *a = left, *b = right;

    return a->backup != b->backup ? a->backup - b->backup : (a->offset > b->offset) - (a->offset < b->offset);
}

/* All that m->index has, object by object. */
WAITS static int restore_entries(struct mind *m, struct error *err)
{
    struct chunk_entry *entry = m->index.entry;
    int                 rc = 0;

    qsort(entry, m->index.count, sizeof *entry, by_position);
    for (uint32_t i = 0, n; i < m->index.count && rc == 0; i += n) {
        for (n = 1; i + n < m->index.count && entry[i + n].backup == entry[i].backup; n++)
            ;
        rc = restore_object(m, entry + i, n, err);
    }
    return rc;
}

static bool is_checked(const struct mind *m, const struct chunk_entry *e, const struct chunk_entry *from)
{
    const struct restoring *k = m->restoring;

    for (; from < m->checked.entry + m->checked.count && from->chunk == e->chunk; from++)
        if (from->offset == e->offset && from->size == e->size && memcmp(from->hash, e->hash, sizeof e->hash) == 0 &&
            slice_equal(k->checked.chain[from->backup].prefix, k->manifest.chain[e->backup].prefix))
            return true;
    return false;
}

/* Takes the entries out of the index that the intact backup has too. If its index cannot be read, all stay. */
WAITS static void skip_checked(struct mind *m, uint32_t part)
{
    struct restoring         *k = m->restoring;
    const struct chunk_entry *from = m->checked.entry;
    uint32_t                  kept = 0;

    if (part >= k->checked.part_count || k->checked.part[part] == BACKUP_PART_NONE ||
        index_read(k->team.b, k->check->checked, &k->checked, part, &m->arena, &m->checked, &(struct error) { 0 }))
        return;
    for (const struct chunk_entry *e = m->index.entry; e < m->index.entry + m->index.count; e++) {
        while (from < m->checked.entry + m->checked.count && from->chunk < e->chunk)
            from++;
        if (!is_checked(m, e, from))
            m->index.entry[kept++] = *e;
    }
    m->index.count = kept;
}

WAITS static int restore_part(struct team *team, void *mind, uint32_t part, struct error *err)
{
    struct mind        *m = mind;
    struct restoring   *k = m->restoring;
    struct chunk_entry *entry = m->index.entry;
    uint64_t            start = part * BACKUP_PART, left = k->manifest.size - start, size = left < BACKUP_PART ? left : BACKUP_PART;
    uint32_t            blocks = 0;
    int                 rc = 0;

    m->batch.start = start;
    m->index.count = 0;
    if (k->manifest.part[part] != BACKUP_PART_NONE)
        rc = index_read(team->b, k->place, &k->manifest, part, &m->arena, &m->index, err);
    if (rc == 0 && m->index.count)
        skip_checked(m, part);
    arena_reset(&m->arena);
    if (rc)
        return rc;
    if (m->index.count && entry[m->index.count - 1].chunk * (uint64_t)BACKUP_CHUNK >= size)
        return error_set(err, -E_CORRUPT, "part %u of the backup is longer than the disk", part);
    for (uint32_t i = 0; i < m->index.count; i++)
        blocks += block_count(entry[i].live);
    if (k->disk && blocks < BACKUP_ENTRIES_MAX)   /* One call for all that the index leaves out. */
        rc = disk_zero(k->disk, start, size, false, err);
    return rc ? rc : restore_entries(m, err);
}

WAITS static int restore_part_rereading(struct team *team, void *mind, uint32_t part, struct error *err)
{
    int64_t until = 0;
    int     rc = restore_part(team, mind, part, err);

    while (rc == -E_CORRUPT && target_pool_await_reread(team->b->target, &until))
        rc = restore_part(team, mind, part, err);
    return task_cancelled() ? -ECANCELED : rc;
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
    m->batch.restoring = m->restoring = (struct restoring *)team;
    m->batch.packed = malloc(RANGE_MAX);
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
    if (!k->manifest.sealed && k->manifest.encrypted != (wrapped_key.size > 0))
        return error_set(err, -EINVAL, "the backup's record and its manifest disagree on whether it is encrypted");
    if (!k->manifest.encrypted)
        return 0;
    if (!disk_encrypted(k->disk))
        return error_set(err, -EINVAL, "an encrypted backup needs an encrypted volume");
    return k->manifest.sealed ? 0 : disk_key_unwrap(k->team.b->disks, wrapped_key, &k->key, err);
}

WAITS static int read_all(const struct backups *b, const struct backup_place *place, struct slice wrapped_key, const struct disk_id *disk,
                          const struct backup_check *check, uint32_t *ret_part, struct error *err)
{
    struct restoring *k = calloc(1, sizeof *k);
    struct arena      arena;
    int               rc;

    if (!k)
        return error_set(err, -ENOMEM, "no memory to restore a backup");
    k->team = (struct team) { .b = b, .watch = &check->watch, .work = restore_part, .mind_new = mind_new, .mind_free = mind_free };
    k->place = place;
    k->check = check;
    if (b->rereads && b->target)
        k->team.work = restore_part_rereading;
    arena_init(&arena, 8 * (size_t)BACKUP_MANIFEST_MAX);
    rc = manifest_read(b, place, &arena, &k->manifest, err);
    if (rc == 0 && check->checked && manifest_read(b, check->checked, &arena, &k->checked, &(struct error) { 0 }))
        k->checked.part_count = 0;
    if (rc == 0 && disk)
        rc = disk_open(b->disks, disk, NULL, 0, soon(b, BACKUP_CALL_MS), &k->disk, err);
    if (rc == 0 && disk && disk_size(k->disk) < k->manifest.size)
        rc = error_set(err, -EINVAL, "the disk is smaller than the backup");
    if (rc == 0 && disk)
        rc = unlock(k, wrapped_key, err);
    if (rc == 0 && disk)
        rc = restore_room_start(&k->room, b->disks, disk, soon(b, BACKUP_CALL_MS), err);
    k->team.parts = k->manifest.part_count;
    k->team.next = check->watch.settled < k->team.parts ? check->watch.settled : 0;
    if (check->one_part && k->team.parts)
        k->team.parts = k->team.next + 1;
    k->team.progress = (struct backup_progress) { k->manifest.size, k->team.next * BACKUP_PART, k->manifest.objects, k->manifest.stored_bytes,
                                                  k->team.next };
    if (rc == 0)
        rc = team_run(&k->team, err);
    if (rc == 0 && !disk && k->manifest.has_document)
        rc = backup_document_read(b, place, &arena, &(struct slice) { 0 }, err);
    if (k->disk)
        disk_close(k->disk);
    arena_done(&arena);
    explicit_bzero(&k->key, sizeof k->key);
    *ret_part = k->team.failed_part;
    free(k);
    return rc;
}

WAITS int backup_restore(const struct backups *b, const struct backup_place *place, struct slice wrapped_key, const struct disk_id *disk,
                         const struct backup_watch *watch, struct error *err)
{
    struct backup_check all = { .watch = watch ? *watch : (struct backup_watch) { 0 } };
    uint32_t            part;

    return read_all(b, place, wrapped_key, disk, &all, &part, err);
}

WAITS int backup_check(const struct backups *b, const struct backup_place *place, const struct backup_check *check, uint32_t *ret_part,
                       struct error *err)
{
    return read_all(b, place, SLICE_NONE, NULL, check, ret_part, err);
}

/* --- Ranges. --- */

enum { WINDOW_CHUNKS = 8, WINDOW_BYTES = WINDOW_CHUNKS * BACKUP_CHUNK, INDEXES_KEPT = 8 };
_Static_assert(BACKUP_PART_CHUNKS % WINDOW_CHUNKS == 0, "a window lies in one part");

struct backup_reader {
    struct restoring    restoring;
    struct backup_check unlimited;
    struct arena        arena;               /* Of the manifest. */
    struct mind        *mind;
    struct kept_index {                      /* By part, modulo their number: a file system's metadata is far from its data. */
        struct chunk_entry *entry;           /* NULL: none. */
        uint32_t            part, count;
    }                   kept[INDEXES_KEPT];
    bool                window_valid;
    uint8_t             window[WINDOW_BYTES];
};

WAITS int backup_reader_open(const struct backups *b, const struct backup_place *place, struct backup_reader **ret_reader, uint64_t *ret_size,
                             struct error *err)
{
    if (place->key == NULL)
        return error_set(err, -EINVAL, "only a sealed backup can be read without a restore");
    struct backup_reader *r = calloc(1, sizeof *r);
    if (!r)
        return error_set(err, -ENOMEM, "no memory to read a backup");
    r->restoring.team.b = b;
    r->restoring.place = place;
    r->restoring.check = &r->unlimited;
    r->restoring.window = r->window;
    r->mind = mind_new(&r->restoring.team);
    arena_init(&r->arena, 4 * (size_t)BACKUP_MANIFEST_MAX);
    int rc = r->mind ? manifest_read(b, place, &r->arena, &r->restoring.manifest, err) : error_set(err, -ENOMEM, "no memory to read a backup");
    if (rc) {
        backup_reader_close(r);
        return rc;
    }
    *ret_reader = r;
    *ret_size = r->restoring.manifest.size;
    return 0;
}

void backup_reader_close(struct backup_reader *reader)
{
    if (!reader)
        return;
    for (uint32_t i = 0; i < INDEXES_KEPT; i++)
        free(reader->kept[i].entry);
    if (reader->mind)
        mind_free(reader->mind);
    arena_done(&reader->arena);
    free(reader);
}

WAITS static int keep_index(struct backup_reader *r, uint32_t part, struct kept_index *kept, struct error *err)
{
    struct restoring *k = &r->restoring;
    struct mind      *m = r->mind;

    if (kept->entry && kept->part == part)
        return 0;
    int rc = index_read(k->team.b, k->place, &k->manifest, part, &m->arena, &m->index, err);
    arena_reset(&m->arena);
    if (rc)
        return rc;
    free(kept->entry);
    *kept = (struct kept_index) { malloc(m->index.count * sizeof *kept->entry + 1), part, m->index.count };
    if (!kept->entry)
        return error_set(err, -ENOMEM, "no memory for a backup's index");
    memcpy(kept->entry, m->index.entry, kept->count * sizeof *kept->entry);
    return 0;
}

WAITS static int fill_window(struct backup_reader *r, uint64_t at, struct error *err)
{
    struct mind       *m = r->mind;
    uint32_t           part = (uint32_t)(at / BACKUP_PART), first = (uint32_t)(at % BACKUP_PART / BACKUP_CHUNK);
    struct kept_index *kept = &r->kept[part % INDEXES_KEPT];

    r->restoring.window_at = at;
    memset(r->window, 0, sizeof r->window);
    if (r->restoring.manifest.part[part] == BACKUP_PART_NONE)
        return 0;
    int rc = keep_index(r, part, kept, err);
    if (rc)
        return rc;
    m->batch.start = part * BACKUP_PART;
    m->index.number = part;
    m->index.count = 0;
    for (const struct chunk_entry *e = kept->entry; e < kept->entry + kept->count; e++)
        if (e->chunk >= first && e->chunk < first + WINDOW_CHUNKS)
            m->index.entry[m->index.count++] = *e;
    return restore_entries(m, err);
}

WAITS int backup_reader_read(struct backup_reader *reader, uint64_t offset, uint32_t size, uint8_t *to, struct error *err)
{
    assert(offset <= reader->restoring.manifest.size && size <= reader->restoring.manifest.size - offset);
    while (size > 0) {
        uint32_t skip = (uint32_t)(offset % WINDOW_BYTES), taken = size < WINDOW_BYTES - skip ? size : WINDOW_BYTES - skip;

        if (!reader->window_valid || reader->restoring.window_at != offset - skip) {
            int rc = fill_window(reader, offset - skip, err);
            reader->window_valid = rc == 0;
            if (rc)
                return rc;
        }
        memcpy(to, reader->window + skip, taken);
        to += taken;
        offset += taken;
        size -= taken;
    }
    return 0;
}
