/* proxy/block/backup/inventory.c - finds out whether the objects that a new backup would build on still exist, and are long enough.
 *
 * A backup reads only its parent's newest indexes, so it would not notice that a lifecycle rule or a person has deleted
 * or cut older objects. One listing of the series takes far fewer requests than asking for each of them. */
#include <stdlib.h>

#include "base/mutant.h"
#include "proxy/block/backup/private.h"

enum { LISTED_MAX = 1 << 25 }; /* Objects of one chain. */

struct listed_part {
    uint32_t key, size;
};
_Static_assert((uint64_t)BACKUP_CHAIN_MAX *BACKUP_PARTS_MAX <= UINT32_MAX, "a key holds a place and a part");

static uint32_t key_of(uint32_t link, uint64_t part)
{
    return link * BACKUP_PARTS_MAX + (uint32_t)part;
}

static int by_key(const void *left, const void *right)
{
    const struct listed_part *a = left, *b = right;

    return (a->key > b->key) - (a->key < b->key);
}

static int add_listed(struct inventory *inventory, uint32_t key, uint64_t size, struct error *err)
{
    if (inventory->count == LISTED_MAX) /* The others are asked for one by one. */
        return 0;
    if (inventory->count == inventory->room) {
        uint32_t room = inventory->room ? 2 * inventory->room : 64;
        struct listed_part *more = realloc(inventory->listed, room * sizeof *more);
        if (more == NULL)
            return error_set(err, -ENOMEM, "no memory to list a backup's objects");
        inventory->listed = more;
        inventory->room = room;
    }
    inventory->listed[inventory->count++] =
        (struct listed_part){key, size < UINT32_MAX ? (uint32_t)size : UINT32_MAX};
    return 0;
}

/* "volume-backups/data/SERIES/ID/part-000012" */
static int note_object(void *ctx, struct slice name, uint64_t size, struct error *err)
{
    struct inventory *inventory = ctx;
    const struct manifest *m = inventory->manifest;
    struct slice rest = name_after(name, SEALED_DATA);
    uint8_t id[UUID_BYTES];
    uint64_t part;

    slice_cut(&rest, '/');
    if (!uuid_parse(slice_cut(&rest, '/'), id) || !part_of_name(name, &part) || part >= m->part_count)
        return 0;
    for (uint32_t i = 0; i < m->chain_count; i++) {
        uint32_t link = (inventory->last + i) % m->chain_count; /* A backup's objects come together. */

        if (m->chain[link].prefix.size == 0 || memcmp(m->chain[link].id, id, UUID_BYTES) != 0)
            continue;
        inventory->last = link;
        return add_listed(inventory, key_of(link, part), size, err);
    }
    return 0;
}

int inventory_take(const struct backups *b, const struct backup_place *place, const struct manifest *manifest,
                   struct inventory *ret, struct error *err)
{
    struct slice rest = place->prefix, series = slice_cut(&rest, '/');
    struct arena arena;

    assert(manifest->sealed);
    *ret = (struct inventory){.manifest = manifest};
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const char *start = arena_printf(&arena, SEALED_DATA "%.*s/", SLICE_ARG(series));
    int rc = start ? store_of(b)->each(b, place, start, note_object, ret, err)
                   : error_set(err, -ENOMEM, "no memory to list a backup's objects");
    arena_done(&arena);
    if (ret->count)
        qsort(ret->listed, ret->count, sizeof *ret->listed, by_key);
    return rc;
}

static uint32_t listed_size(const struct inventory *inventory, uint32_t link, uint32_t part)
{
    const struct listed_part wanted = {.key = key_of(link, part)};
    const struct listed_part *found =
        inventory->count ? bsearch(&wanted, inventory->listed, inventory->count, sizeof wanted, by_key)
                         : NULL;

    return found ? found->size : 0;
}

int inventory_check(const struct backups *b, const struct backup_place *place,
                    const struct inventory *inventory, const struct part_index *index, struct arena *arena,
                    struct error *err)
{
    const struct manifest *m = inventory->manifest;
    uint64_t end[BACKUP_CHAIN_MAX] = {0};

    assert(index->number < m->part_count);
    for (const struct chunk_entry *e = index->entry; e < index->entry + index->count; e++) {
        assert(e->backup < m->chain_count);
        if ((uint64_t)e->offset + e->size > end[e->backup])
            end[e->backup] = (uint64_t)e->offset + e->size;
    }
    for (uint32_t link = 0; link < m->chain_count; link++) {
        if (end[link] <= listed_size(inventory, link, index->number))
            continue;
        /* A listing may lag, so the object itself decides. */
        struct backup_place at = link_place(place, &m->chain[link]);
        struct stored object;
        int rc = stored_find(b, &at, part_name(&at, index->number, arena), arena, &object, err);
        if (rc)
            return rc;
        if (object.size < end[link] && !named_mutant("cut-inherited"))
            return error_set(err, -E_CORRUPT, "part %u of the earlier backup %.*s is cut off", index->number,
                             SLICE_ARG(at.prefix));
    }
    return 0;
}

void inventory_done(struct inventory *inventory)
{
    free(inventory->listed);
    inventory->listed = NULL;
}
