/* proxy/block/backup/inventory.c - finds out whether the objects that a new backup would build on still exist.
 *
 * A backup reads only its parent's newest indexes, so it would not notice that a lifecycle rule or a person has deleted
 * older objects. One listing of the series takes far fewer requests than asking for each of them. */
#include <stdlib.h>

#include "proxy/block/backup/private.h"

static size_t bit_of(const struct inventory *inventory, uint32_t link, uint64_t part)
{
    return (size_t)link * inventory->manifest->part_count + part;
}

/* "volume-backups/data/SERIES/ID/part-000012" */
static int note_object(void *ctx, struct slice name, uint64_t size, struct error *err)
{
    struct inventory *inventory = ctx;
    const struct manifest *m = inventory->manifest;
    struct slice rest = name_after(name, SEALED_DATA);
    uint8_t id[UUID_BYTES];
    uint64_t part;

    (void)size, (void)err;
    slice_cut(&rest, '/');
    if (!uuid_parse(slice_cut(&rest, '/'), id) || !part_of_name(name, &part) || part >= m->part_count)
        return 0;
    for (uint32_t i = 0; i < m->chain_count; i++) {
        uint32_t link = (inventory->last + i) % m->chain_count; /* A backup's objects come together. */

        if (m->chain[link].prefix.size == 0 || memcmp(m->chain[link].id, id, UUID_BYTES) != 0)
            continue;
        size_t bit = bit_of(inventory, link, part);
        inventory->present[bit / 8] |= (uint8_t)(1u << bit % 8);
        inventory->last = link;
        break;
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
    ret->present = calloc(bit_of(ret, manifest->chain_count, 0) / 8 + 1, 1);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const char *start = arena_printf(&arena, SEALED_DATA "%.*s/", SLICE_ARG(series));
    int rc = start && ret->present ? store_of(b)->each(b, place, start, note_object, ret, err)
                                   : error_set(err, -ENOMEM, "no memory to list a backup's objects");
    arena_done(&arena);
    return rc;
}

int inventory_check(const struct inventory *inventory, const struct part_index *index, struct error *err)
{
    const struct manifest *m = inventory->manifest;

    assert(index->number < m->part_count);
    for (const struct chunk_entry *e = index->entry; e < index->entry + index->count; e++) {
        size_t bit = bit_of(inventory, e->backup, index->number);

        assert(e->backup < m->chain_count);
        if (!(inventory->present[bit / 8] >> bit % 8 & 1))
            return error_set(err, -ENOENT, "part %u of the earlier backup %.*s is missing", index->number,
                             SLICE_ARG(m->chain[e->backup].prefix));
    }
    return 0;
}

void inventory_done(struct inventory *inventory)
{
    free(inventory->present);
    inventory->present = NULL;
}
