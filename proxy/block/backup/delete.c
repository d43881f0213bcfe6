/* proxy/block/backup/delete.c - deletes backups. The manifest goes first: what is left is no backup any more.
 *
 * What a sealed series still needs is read from its manifests, not from the caller's records, which may be older
 * or fewer. A backup only needs objects that its parent needs and its own, so a backup in the making is safe for
 * as long as its parent's manifest is there. */
#include <stdlib.h>

#include "proxy/block/backup/private.h"

enum { NEEDED_MAX = 32768 }; /* Backups of one series whose objects are in use. */

struct removal {
    const struct backups *b;
    const struct backup_place *place;
    bool (*keeps)(void *ctx, struct slice prefix);
    void *ctx;
    struct needed {
        uint8_t id[UUID_BYTES];
        bool finished; /* It has a manifest. */
        uint8_t parts[BACKUP_NEEDS_BITS / 8];
    } * needed; /* By ID. */
    uint32_t count, room;
};

WAITS static int remove_one(void *ctx, struct slice name, uint64_t size, struct error *err)
{
    struct removal *r = ctx;

    (void)size;
    return store_of(r->b)->remove(r->b, r->place, name, err);
}

int backup_delete(const struct backups *b, const struct backup_place *place, struct error *err)
{
    struct removal r = {.b = b, .place = place};
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const char *start = (const char *)data_name(place, "", &arena).data;
    int rc = start ? remove_one(&r, manifest_name(place, &arena), 0, err) : -ENOMEM;
    if (rc == 0)
        rc = store_of(b)->each(b, place, start, remove_one, &r, err);
    arena_done(&arena);
    return rc == -ENOENT ? 0 : rc; /* The container is gone. */
}

/* --- Sealed series. --- */

/* Where the ID is in r->needed, or belongs. */
static uint32_t position(const struct removal *r, const uint8_t *id, bool *ret_found)
{
    uint32_t low = 0, high = r->count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (memcmp(r->needed[middle].id, id, UUID_BYTES) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    *ret_found = low < r->count && memcmp(r->needed[low].id, id, UUID_BYTES) == 0;
    return low;
}

static int add_need(struct removal *r, const struct backup_link *link, bool finished, struct error *err)
{
    bool found;
    uint32_t at = position(r, link->id, &found);

    if (!found && r->count == r->room) {
        if (r->room == NEEDED_MAX)
            return error_set(err, -E_LIMIT, "the series has more than %d backups", NEEDED_MAX);
        uint32_t room = r->room ? 2 * r->room : 64;
        struct needed *more = realloc(r->needed, room * sizeof *more);
        if (more == NULL)
            return error_set(err, -ENOMEM, "no memory to delete a backup");
        r->needed = more;
        r->room = room;
    }
    struct needed *needed = &r->needed[at];
    if (!found) {
        memmove(needed + 1, needed, (r->count++ - at) * sizeof *needed);
        *needed = (struct needed){0};
        memcpy(needed->id, link->id, UUID_BYTES);
    }
    needed->finished |= finished;
    for (size_t i = 0; i < sizeof needed->parts; i++)
        needed->parts[i] |= link->needs[i];
    return 0;
}

WAITS static int read_needs(void *ctx, struct slice name, uint64_t size, struct error *err)
{
    struct removal *r = ctx;
    struct backup_place place = *r->place;
    struct manifest m;
    struct arena arena;

    (void)size;
    place.prefix = name_after(name, SEALED_MANIFESTS);
    if (slice_equal(place.prefix, r->place->prefix)) /* A listing may lag behind its deletion. */
        return 0;
    arena_init(&arena, 4 * (size_t)BACKUP_MANIFEST_MAX);
    int rc = manifest_read(r->b, &place, &arena, &m, err);
    for (uint32_t i = 0; rc == 0 && i < m.chain_count; i++) {
        if (m.chain[i].prefix.size)
            rc = add_need(r, &m.chain[i], i == m.self, err);
    }
    arena_done(&arena);
    return rc;
}

WAITS static int sweep_one(void *ctx, struct slice name, uint64_t size, struct error *err)
{
    struct removal *r = ctx;
    struct slice path = name_after(name, SEALED_DATA), rest = path;
    struct slice series = slice_cut(&rest, '/'), id_text = slice_cut(&rest, '/');
    uint8_t id[UUID_BYTES];
    uint64_t part;
    bool found;

    if (!uuid_parse(id_text, id))
        return 0;
    uint32_t at = position(r, id, &found);
    if (found && r->needed[at].finished)
        return 0;
    if (found && part_of_name(name, &part) && needs_part(r->needed[at].parts, part))
        return 0;
    if (r->keeps(r->ctx, slice_of(path.data, series.size + 1 + id_text.size)))
        return 0;
    return remove_one(r, name, size, err);
}

int backup_prune(const struct backups *b, const struct backup_place *place,
                 bool (*keeps)(void *ctx, struct slice prefix), void *ctx, struct error *err)
{
    struct removal r = {.b = b, .place = place, .keeps = keeps, .ctx = ctx};
    struct slice rest = place->prefix, series = slice_cut(&rest, '/');
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const char *manifests = arena_printf(&arena, SEALED_MANIFESTS "%.*s/", SLICE_ARG(series));
    const char *data = arena_printf(&arena, SEALED_DATA "%.*s/", SLICE_ARG(series));
    int rc = manifests && data ? remove_one(&r, manifest_name(place, &arena), 0, err) : -ENOMEM;
    if (rc == 0)
        rc = store_of(b)->each(b, place, manifests, read_needs, &r, err);
    if (rc == 0)
        rc = store_of(b)->each(b, place, data, sweep_one, &r, err);
    free(r.needed);
    arena_done(&arena);
    /* An unreadable manifest may need anything, so all stays until that backup is deleted too. */
    return rc == -ENOENT || rc == -E_CORRUPT || rc == -E_TOO_NEW ? 0 : rc;
}
