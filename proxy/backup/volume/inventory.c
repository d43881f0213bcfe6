/* proxy/backup/volume/inventory.c - finds out whether the objects that a new backup would build on still exist, and are long enough.
 *
 * A backup reads only its parent's newest indexes, so it would not notice that a lifecycle rule or a person has deleted
 * or cut older objects. One listing of the series takes far fewer requests than asking for each of them. */
#include "base/mutant.h"
#include "proxy/backup/volume/private.h"

int inventory_take(const struct backups *b, const struct backup_place *place, const struct manifest *manifest,
                   struct inventory *ret, struct error *err)
{
    assert(manifest->sealed);
    *ret = (struct inventory){.manifest = manifest};
    return series_listing_take(b, place, &ret->listing, err);
}

static uint32_t listed_size(const struct inventory *inventory, uint32_t link, uint32_t part)
{
    const struct series_object *object =
        series_listing_find(&inventory->listing, inventory->manifest->chain[link].id, part);

    return object ? object->size : 0;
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
        if (end[link] == 0 || end[link] <= listed_size(inventory, link, index->number))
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
    series_listing_done(&inventory->listing);
}
