/* proxy/backup/volume/listing.c - see listing.h. */
#include "proxy/backup/volume/listing.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "proxy/backup/volume/private.h"

enum { OBJECTS_MAX = 1 << 24 }; /* Any others are asked for one by one. */

static uint64_t hash_id(const uint8_t *backup_id)
{
    return XXH3_64bits(backup_id, UUID_BYTES);
}

/* "volume-backups/data/SERIES/ID/part-000012" */
static int add_object(void *ctx, struct slice name, uint64_t size, struct error *err)
{
    struct series_listing *listing = ctx;
    struct slice rest = name_after(name, SEALED_DATA);
    uint8_t id[UUID_BYTES];
    uint64_t part;

    slice_cut(&rest, '/');
    if (!uuid_parse(slice_cut(&rest, '/'), id) || !part_of_name(name, &part) || part >= BACKUP_PARTS_MAX ||
        size > UINT32_MAX /* Or OBJECT_MAY_BE_ARCHIVED. */ || listing->count == OBJECTS_MAX)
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
        (struct series_object){hash_id(id), (uint32_t)size, (uint32_t)part, false};
    return 0;
}

static int compare_objects(const void *left, const void *right)
{
    const struct series_object *a = left, *b = right;

    if (a->backup != b->backup)
        return a->backup > b->backup ? 1 : -1;
    return (a->part > b->part) - (a->part < b->part);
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

    assert(place->key);
    snprintf(start, sizeof start, SEALED_DATA "%.*s/", SLICE_ARG(series));
    int rc = store_of(b)->each(b, place, start, add_object, ret, err);
    return rc || ret->count == 0 ? rc : env_work(b->env, WORK_CPU, sort_listing, ret);
}

void series_listing_done(struct series_listing *listing)
{
    free(listing->objects);
    *listing = (struct series_listing){0};
}

/* The index of the first object that is not before this one. */
static size_t lower_bound(const struct series_listing *listing, const struct series_object *wanted)
{
    size_t low = 0, high = listing->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (compare_objects(&listing->objects[middle], wanted) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct series_object *series_listing_find(const struct series_listing *listing, const uint8_t *backup_id,
                                          uint32_t part)
{
    const struct series_object wanted = {.backup = hash_id(backup_id), .part = part};
    size_t at = lower_bound(listing, &wanted);

    return at < listing->count && compare_objects(&listing->objects[at], &wanted) == 0 ? &listing->objects[at]
                                                                                       : NULL;
}

const struct series_object *series_listing_of(const struct series_listing *listing, const uint8_t *backup_id,
                                              size_t *ret_count)
{
    uint64_t backup = hash_id(backup_id);
    size_t first = lower_bound(listing, &(struct series_object){.backup = backup});

    *ret_count =
        lower_bound(listing, &(struct series_object){.backup = backup, .part = BACKUP_PARTS_MAX}) - first;
    return *ret_count ? &listing->objects[first] : NULL;
}
