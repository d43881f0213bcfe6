/* proxy/backup/volume/presence.c - see presence.h.
 *
 * A manifest has only the total size of each backup's objects. If deletions have taken some of those, the indexes tell
 * how long the others must be. A digest of the listing spares later checks the indexes. */
#include "proxy/backup/volume/presence.h"

#include <stdlib.h>
#include <xxhash.h>

#include "base/task_each.h"
#include "proxy/backup/volume/private.h"

enum { INDEXES_AT_ONCE = 8 };

/* Returns the bytes of all objects of the link's backup. Adds the needed ones to the digest. */
static uint64_t sum_link(const struct series_listing *listing, const struct backup_link *link,
                         uint64_t *io_digest)
{
    size_t count;
    const struct series_object *object = series_listing_of(listing, link->id, &count);
    uint64_t bytes = 0;

    for (size_t i = 0; i < count; i++, object++) {
        bytes += object->size;
        if (needs_part(link->needs, object->part))
            *io_digest +=
                XXH3_64bits((uint64_t[]){object->backup, object->part, object->size}, 3 * sizeof(uint64_t));
    }
    return bytes;
}

struct checking {
    const struct backups *b;
    const struct backup_place *place;
    const struct series_listing *listing;
    struct manifest manifest;
    uint8_t doubtful[BACKUP_NEEDS_BITS / 8]; /* Parts, as in backup_link. */
    bool lags; /* The listing lacks something that is there, so its digest would hide a later loss. */
    int rc;
    uint32_t failed_part;
    struct error err;
};

static struct series_object *find_object(const struct checking *c, uint16_t link, uint32_t part)
{
    return series_listing_find(c->listing, c->manifest.chain[link].id, part);
}

WAITS static int check_index(struct checking *c, uint32_t part, struct part_index *index, struct arena *arena,
                             struct error *err)
{
    struct series_object *holder = find_object(c, c->manifest.part[part], part);
    uint32_t unlisted = 0;

    if (holder && holder->complete)
        return 0;
    int rc = index_read(c->b, c->place, &c->manifest, part, arena, index, err);
    if (rc)
        return rc;
    for (const struct chunk_entry *e = index->entry; e < index->entry + index->count; e++) {
        const struct series_object *object = find_object(c, e->backup, part);

        if (object == NULL || object->size < (uint64_t)e->offset + e->size)
            index->entry[unlisted++] = *e;
    }
    index->count = unlisted;
    if (holder && unlisted == 0)
        holder->complete = true;
    else
        c->lags = true;
    /* With an empty inventory, the objects themselves decide. */
    return inventory_check(c->b, c->place, &(struct inventory){.manifest = &c->manifest}, index, arena, err);
}

WAITS static void check_part(void *arg, uint32_t part)
{
    struct checking *c = arg;
    struct error err = {0};
    struct arena arena;

    if (c->rc || c->manifest.part[part] == BACKUP_PART_NONE || !needs_part(c->doubtful, part))
        return;
    struct part_index *index = malloc(sizeof *index);
    arena_init(&arena, 4 * (size_t)BACKUP_MANIFEST_MAX);
    int rc = index ? check_index(c, part, index, &arena, &err)
                   : error_set(&err, -ENOMEM, "no memory for a backup's index");
    arena_done(&arena);
    free(index);
    if (rc == 0 || c->rc)
        return;
    c->rc = rc;
    c->failed_part = part;
    c->err = err;
}

WAITS static int check_doubtful_parts(struct checking *c, uint32_t *ret_part, struct error *err)
{
    task_each(c->b->env->sched, "backup.presence", c->manifest.part_count, INDEXES_AT_ONCE, check_part, c);
    *ret_part = c->failed_part;
    if (task_cancelled())
        return -ECANCELED;
    return c->rc ? error_set(err, c->rc, "%s", c->err.text) : 0;
}

int backup_check_presence(const struct backups *b, const struct backup_place *place,
                          const struct series_listing *listing, uint64_t *io_digest, uint32_t *ret_part,
                          struct error *err)
{
    struct checking c = {.b = b, .place = place, .listing = listing};
    uint64_t digest = 1;
    struct stored document;
    struct arena arena;

    assert(place->key);
    *ret_part = 0;
    arena_init(&arena, 4 * (size_t)BACKUP_MANIFEST_MAX);
    int rc = manifest_read(b, place, &arena, &c.manifest, err);
    for (uint32_t i = 0; rc == 0 && i < c.manifest.chain_count; i++) {
        const struct backup_link *link = &c.manifest.chain[i];

        if (link->prefix.size == 0 || sum_link(listing, link, &digest) == link->stored)
            continue;
        for (size_t at = 0; at < sizeof c.doubtful; at++)
            c.doubtful[at] |= link->needs[at];
    }
    if (rc == 0 && c.manifest.has_document)
        rc = stored_find(b, place, data_name(place, "document", &arena), &arena, &document, err);
    if (rc == 0 && digest != *io_digest)
        rc = check_doubtful_parts(&c, ret_part, err);
    *io_digest = rc || c.lags ? 0 : digest;
    arena_done(&arena);
    return rc;
}
