/* proxy/backup/volume/index.c - what a backup consists of, read from its objects. */
#include "proxy/backup/volume/look.h"
#include "proxy/backup/volume/private.h"

enum { GUESS_BYTES = 2048, GUESS_SHARE = 2048 };   /* With that fraction of the object, the first read mostly has the whole index. */

static int manifest_take(const struct backup_place *place, struct slice text, struct arena *arena, struct manifest *ret_manifest,
                         struct error *err)
{
    int rc = manifest_decode(text, arena, ret_manifest, err);

    if (rc == 0 && ret_manifest->sealed != (place->key != NULL))
        return error_set(err, -E_CORRUPT, "the backup's manifest is of another format than its objects");
    return rc;
}

WAITS int manifest_read(const struct backups *b, const struct backup_place *place, struct arena *arena, struct manifest *ret_manifest,
                        struct error *err)
{
    struct slice text;
    int          rc = stored_get(b, place, manifest_name(place, arena), SEAL_MANIFEST, BACKUP_MANIFEST_MAX, arena, &text, err);

    return rc ? rc : manifest_take(place, text, arena, ret_manifest, err);
}

struct backup_place link_place(const struct backup_place *manifest, const struct backup_link *link)
{
    return (struct backup_place) { manifest->account, link->container.size ? link->container : manifest->container, link->prefix, manifest->key };
}

WAITS static int read_tail(const struct backups *b, const struct stored *object, uint64_t size, struct arena *arena, struct slice *ret,
                           struct error *err)
{
    uint8_t *tail = arena_alloc(arena, size + 1);

    *ret = slice_of(tail, size);
    return tail ? stored_read(b, object, object->size - size, size, tail, err) : error_set(err, -ENOMEM, "no memory for a backup's index");
}

/* The object ends with the sealed index and its length. '*ret_size' is what the object's size would be with the plain index. */
WAITS static int read_sealed_tail(const struct backups *b, const struct backup_place *place, const struct stored *object, struct arena *arena,
                                  struct slice *ret_tail, uint64_t *ret_size, struct error *err)
{
    size_t       plain_max = part_index_bytes(BACKUP_ENTRIES_MAX);
    struct slice tail;
    uint64_t     guess = GUESS_BYTES + (object->size < BACKUP_PART ? object->size : BACKUP_PART) / GUESS_SHARE;

    if (object->size >= sizeof(uint32_t) && guess > object->size)
        guess = object->size;
    int rc = read_tail(b, object, guess, arena, &tail, err);
    if (rc)
        return rc;
    uint64_t size = get_u32le(tail.data + tail.size - sizeof(uint32_t));
    if (size > seal_pack_bound(plain_max))
        return error_set(err, -E_CORRUPT, "the index of a part is too long");
    if (size + sizeof(uint32_t) <= tail.size)
        tail = slice_from(tail, tail.size - size - sizeof(uint32_t));
    else
        rc = read_tail(b, object, size + sizeof(uint32_t), arena, &tail, err);
    if (rc == 0)
        rc = place_unpack(b, place, SEAL_INDEX, SLICE_NONE, slice_of(tail.data, size), plain_max, arena, ret_tail, err);
    if (rc == 0)
        *ret_size = object->size - tail.size + ret_tail->size;
    return rc;
}

WAITS int index_read(const struct backups *b, const struct backup_place *place, const struct manifest *manifest, uint32_t part,
                     struct arena *arena, struct part_index *ret_index, struct error *err)
{
    const struct backup_link *link = &manifest->chain[manifest->part[part]];
    struct backup_place       at = link_place(place, link);
    struct stored             object;
    struct slice              tail = SLICE_NONE;
    int                       rc = stored_find(b, &at, part_name(&at, part, arena), arena, &object, err);

    if (rc)
        return rc;
    uint64_t size = object.size;
    if (manifest->sealed)
        rc = read_sealed_tail(b, &at, &object, arena, &tail, &size, err);
    else
        rc = read_tail(b, &object, size < BACKUP_TAIL_MAX ? size : BACKUP_TAIL_MAX, arena, &tail, err);
    if (rc == 0)
        rc = part_index_decode(tail, size, manifest->sealed ? manifest->chain_count : manifest->part[part] + 1u, ret_index, err);
    if (rc == 0 && (ret_index->number != part || ret_index->sealed != manifest->sealed || memcmp(ret_index->id, link->id, UUID_BYTES) != 0))
        rc = error_set(err, -E_CORRUPT, "part %u of the backup is that of another one", part);
    for (uint32_t i = 0; rc == 0 && i < ret_index->count; i++)
        if (manifest->chain[ret_index->entry[i].backup].prefix.size == 0)
            rc = error_set(err, -E_CORRUPT, "part %u of the backup needs one that the manifest does not name", part);
    return rc;
}

static int describe(struct manifest *m, struct arena *arena, struct backup_info *ret_info, struct error *err)
{
    *ret_info = (struct backup_info) { .size = m->size, .time_us = m->time_us, .stored_bytes = m->stored_bytes, .objects = m->objects,
                                       .chain = m->chain_count, .about = arena_dup(arena, m->about), .encrypted = m->encrypted,
                                       .has_document = m->has_document, .needed_bytes = chain_needed_bytes(m) };
    while (m->part_count && m->part[m->part_count - 1] == BACKUP_PART_NONE)
        m->part_count--;
    ret_info->data_end = m->part_count * BACKUP_PART < m->size ? m->part_count * BACKUP_PART : m->size;
    memcpy(ret_info->id, m->chain[m->self].id, UUID_BYTES);
    return ret_info->about.data ? 0 : error_set(err, -ENOMEM, "no memory for what a backup says");
}

WAITS int backup_look(const struct backups *b, const struct backup_place *place, struct arena *arena, struct backup_info *ret_info,
                      struct error *err)
{
    struct manifest m;
    struct arena    own;   /* A manifest may be larger than what the caller wants of it. */
    int             rc;

    arena_init(&own, 4 * (size_t)BACKUP_MANIFEST_MAX);
    rc = manifest_read(b, place, &own, &m, err);
    if (rc == 0)
        rc = describe(&m, arena, ret_info, err);
    arena_done(&own);
    return rc;
}

WAITS int backup_look_opening(const struct backups *b, const struct backup_place *place, backup_key_opener *open_key, void *ctx,
                              struct arena *arena, struct backup_info *ret_info, struct error *err)
{
    struct slice    object = SLICE_NONE, wrapped = SLICE_NONE, text = SLICE_NONE;
    struct manifest m;
    struct arena    own;   /* As in backup_look(), and for the sealed bytes. */
    int             rc;

    arena_init(&own, 6 * (size_t)BACKUP_MANIFEST_MAX);
    rc = stored_fetch(b, place, manifest_name(place, &own), BACKUP_MANIFEST_MAX, &own, &object, err);
    if (rc == 0)
        rc = seal_head_decode(object, &wrapped, err);
    if (rc == 0)
        rc = open_key(ctx, wrapped, err);
    if (rc == 0)
        rc = stored_unseal(b, place, SEAL_MANIFEST, object, BACKUP_MANIFEST_MAX, &own, &text, err);
    if (rc == 0)
        rc = manifest_take(place, text, &own, &m, err);
    if (rc == 0)
        rc = describe(&m, arena, ret_info, err);
    arena_done(&own);
    return rc;
}
