/* proxy/backup/volume/restore.c - from objects to a disk or a sink, or only to the certainty that it could be done.
 *
 * A part's newest index says where each chunk is, in the objects of this backup and of those before it. fetch.c reads them. */
#include <stdlib.h>

#include "proxy/backup/volume/fetch.h"
#include "proxy/backup/volume/restore_room.h"

enum { WRITING_BYTES = 8 * BUF_SIZE_MAX };   /* Past the check for room, and not yet on the drives. */

struct restoring {
    struct team                team;
    const struct backup_place *place;
    struct fetch               fetch;
    struct disk               *disk;         /* NULL: only the sink is written, if there is one. */
    struct restore_room        room;         /* With 'disk'. */
    struct credit              writing;
    struct manifest            manifest;
    struct disk_key            key;          /* If chunks hold the disk's ciphertext. */
    const struct backup_check *check;
    struct manifest            checked;      /* Of check->checked. Without parts if there is none. */
};

WAITS static int write_disk(void *ctx, uint64_t offset, const struct buf_part *data, struct error *err)
{
    struct restoring *k = ctx;
    int               rc = credit_take(&k->writing, data->size, TASK_FOREVER);

    if (rc)
        return rc;
    rc = restore_room_take(&k->room, data->size, err);
    if (rc == 0)
        rc = disk_write(k->disk, offset, data, 1, err);
    credit_give(&k->writing, data->size);
    return rc;
}

/* --- One part. --- */

struct mind {
    struct restoring  *restoring;
    struct part_index  index, checked;
    struct arena       arena;
};

/* All that m->index has. The next part begins as soon as the last step of this one has. */
WAITS static int restore_entries(struct mind *m, uint32_t part, struct error *err)
{
    struct restoring *k = m->restoring;
    struct transfer   transfer;
    int               rc = team_await_turn(&k->team, part, 1);

    if (rc)
        return rc;
    transfer_init(&transfer, k->team.b->env, k->team.b->target);
    rc = fetch_start(&k->fetch, &transfer, part, m->index.entry, m->index.count, err);
    team_end_turn(&k->team, part);
    return transfer_finish(&transfer, rc, err);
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
    return rc ? rc : restore_entries(m, part, err);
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

    arena_done(&m->arena);
    free(m);
}

static void *mind_new(struct team *team)
{
    struct mind *m = malloc(sizeof *m);   /* Only the entries in use take memory. */

    if (!m)
        return NULL;
    m->restoring = (struct restoring *)team;
    arena_init(&m->arena, 64 * 1024 * 1024);
    return m;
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
    k->fetch.key = k->manifest.sealed ? NULL : &k->key;
    return k->manifest.sealed ? 0 : disk_key_unwrap(k->team.b->disks, wrapped_key, &k->key, err);
}

WAITS static int read_all(const struct backups *b, const struct backup_place *place, struct slice wrapped_key, const struct disk_id *disk,
                          struct backup_sink sink, const struct backup_check *check, uint32_t *ret_part, struct error *err)
{
    struct restoring *k = calloc(1, sizeof *k);
    struct arena      arena;
    int               rc;

    if (!k)
        return error_set(err, -ENOMEM, "no memory to restore a backup");
    k->team = (struct team) { .b = b, .watch = &check->watch, .work = restore_part, .mind_new = mind_new, .mind_free = mind_free };
    k->place = place;
    k->check = check;
    k->fetch = (struct fetch) { b, place, &k->manifest, .sink = disk ? (struct backup_sink) { write_disk, k } : sink };
    credit_init(&k->writing, WRITING_BYTES, TASKS_MAX);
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
                                                  k->team.next, 0 };
    if (rc == 0)
        rc = team_run(&k->team, err);
    if (rc == 0 && !k->fetch.sink.write && k->manifest.has_document)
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

    return read_all(b, place, wrapped_key, disk, (struct backup_sink) { 0 }, &all, &part, err);
}

WAITS int backup_restore_to(const struct backups *b, const struct backup_place *place, const struct backup_sink *sink,
                            const struct backup_watch *watch, struct error *err)
{
    struct backup_check all = { .watch = watch ? *watch : (struct backup_watch) { 0 } };
    uint32_t            part;

    assert(place->key);
    return read_all(b, place, SLICE_NONE, NULL, *sink, &all, &part, err);
}

WAITS int backup_check(const struct backups *b, const struct backup_place *place, const struct backup_check *check, uint32_t *ret_part,
                       struct error *err)
{
    return read_all(b, place, SLICE_NONE, NULL, (struct backup_sink) { 0 }, check, ret_part, err);
}
