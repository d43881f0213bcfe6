/* proxy/block/backup/presence.c - see presence.h.
 *
 * A manifest has only the total size of each backup's objects. If deletions have taken some of those, the indexes tell
 * how long the others must be. A digest of the listing spares later checks the indexes. */
#include "proxy/block/backup/presence.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/task_each.h"
#include "proxy/block/backup/private.h"

enum {
    OBJECTS_MAX = 1 << 23, /* The indexes decide about any others. */
    INDEXES_AT_ONCE = 8
};

struct series_object {
    uint64_t backup; /* A hash of its ID. */
    uint32_t size, part : 31;
    uint32_t complete : 1; /* The listing has all that its index needs. */
};

/* "volume-backups/data/SERIES/ID/part-000012" */
static int add_object(void *ctx, struct slice name, uint64_t size, struct error *err)
{
    struct series_listing *listing = ctx;
    struct slice rest = name_after(name, SEALED_DATA);
    uint8_t id[UUID_BYTES];
    uint64_t part;

    slice_cut(&rest, '/');
    if (!uuid_parse(slice_cut(&rest, '/'), id) || !part_of_name(name, &part) || part >= BACKUP_PARTS_MAX ||
        size > UINT32_MAX || listing->count == OBJECTS_MAX)
        return 0;
    if (listing->count == listing->capacity) {
        size_t capacity = listing->capacity ? 2 * listing->capacity : 64;
        struct series_object *more = realloc(listing->objects, capacity * sizeof *more);
        if (more == NULL)
            return error_set(err, -ENOMEM, "no memory to list a backup's objects");
        listing->objects = more;
        listing->capacity = capacity;
    }
    listing->objects[listing->count++] =
        (struct series_object){XXH3_64bits(id, sizeof id), (uint32_t)size, (uint32_t)part, false};
    return 0;
}

static int compare_backups(const void *left, const void *right)
{
    const struct series_object *a = left, *b = right;

    return (a->backup > b->backup) - (a->backup < b->backup);
}

static int compare_objects(const void *left, const void *right)
{
    const struct series_object *a = left, *b = right;

    return a->backup != b->backup ? compare_backups(a, b) : (a->part > b->part) - (a->part < b->part);
}

static void sort_listing(void *arg)
{
    struct series_listing *listing = arg;

    qsort(listing->objects, listing->count, sizeof *listing->objects, compare_objects);
}

int series_listing_take(const struct backups *b, const struct backup_place *place, struct series_listing *ret,
                        struct error *err)
{
    struct slice rest = place->prefix, series = slice_cut(&rest, '/');
    char start[sizeof SEALED_DATA + BACKUP_PREFIX_MAX + 1];

    snprintf(start, sizeof start, SEALED_DATA "%.*s/", SLICE_ARG(series));
    int rc = store_of(b)->each(b, place, start, add_object, ret, err);
    return rc || ret->count == 0 ? rc : env_work(b->env, WORK_CPU, sort_listing, ret);
}

void series_listing_done(struct series_listing *listing)
{
    free(listing->objects);
    *listing = (struct series_listing){0};
}

/* Returns the bytes of all objects of the link's backup. Adds the needed ones to the digest. */
static uint64_t sum_link(const struct series_listing *listing, const struct backup_link *link,
                         uint64_t *io_digest)
{
    const struct series_object wanted = {.backup = XXH3_64bits(link->id, UUID_BYTES)};
    const struct series_object *object =
        listing->count ? bsearch(&wanted, listing->objects, listing->count, sizeof wanted, compare_backups)
                       : NULL;
    uint64_t bytes = 0;

    if (object == NULL)
        return 0;
    while (object > listing->objects && object[-1].backup == wanted.backup)
        object--;
    for (; object < listing->objects + listing->count && object->backup == wanted.backup; object++) {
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
    const struct series_object wanted = {.backup = XXH3_64bits(c->manifest.chain[link].id, UUID_BYTES),
                                         .part = part};

    if (c->listing->count == 0)
        return NULL;
    return bsearch(&wanted, c->listing->objects, c->listing->count, sizeof wanted, compare_objects);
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
