/* proxy/backup/volume/delete.c - deletes backups. The manifest goes first: what is left is no backup any more.
 *
 * What a sealed series still needs is read from its manifests. Both the caller's records and a target's listing
 * may lack some, so those of either count. A backup only needs objects that its parent needs and its own, so a backup in the making is safe for
 * as long as its parent's manifest is there. */
#include <stdlib.h>

#include "base/mutant.h"
#include "proxy/backup/volume/private.h"

enum { NEEDED_MAX = 32768 }; /* Backups of one series whose objects are in use. */

struct removal {
    const struct backups *b;
    const struct backup_place *place;
    const struct backup_records *records;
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

/* -ENOENT: the backup has no manifest. */
WAITS static int add_needs_of(struct removal *r, struct slice prefix, struct error *err)
{
    struct backup_place place = *r->place;
    struct slice id_text = prefix;
    uint8_t id[UUID_BYTES];
    struct manifest m;
    struct arena arena;
    bool found = false;

    slice_cut(&id_text, '/');
    uint32_t at = uuid_parse(id_text, id) ? position(r, id, &found) : 0;
    if ((found && r->needed[at].finished) || slice_equal(prefix, r->place->prefix))
        return 0;
    place.prefix = prefix;
    arena_init(&arena, 4 * (size_t)BACKUP_MANIFEST_MAX);
    int rc = manifest_read(r->b, &place, &arena, &m, err);
    for (uint32_t i = 0; rc == 0 && i < m.chain_count; i++) {
        if (m.chain[i].prefix.size)
            rc = add_need(r, &m.chain[i], i == m.self, err);
    }
    arena_done(&arena);
    return rc;
}

WAITS static int read_listed(void *ctx, struct slice name, uint64_t size, struct error *err)
{
    int rc = add_needs_of(ctx, name_after(name, SEALED_MANIFESTS), err);

    (void)size;
    return rc == -ENOENT ? 0 : rc; /* The listing lags behind a deletion. */
}

WAITS static int read_recorded(struct removal *r, struct error *err)
{
    for (uint32_t i = 0; i < r->records->count; i++) {
        int rc = add_needs_of(r, r->records->series[i].prefix, err);
        if (rc && (rc != -ENOENT || r->records->series[i].finished))
            return rc;
    }
    return 0;
}

/* "SERIES/ID" of an object in SEALED_DATA; empty if its name has no ID. */
static struct slice prefix_of_data(struct slice name, uint8_t ret_id[UUID_BYTES])
{
    struct slice path = name_after(name, SEALED_DATA), rest = path;
    struct slice series = slice_cut(&rest, '/'), id_text = slice_cut(&rest, '/');

    return uuid_parse(id_text, ret_id) ? slice_of(path.data, series.size + 1 + id_text.size) : SLICE_NONE;
}

/* Data that no known backup accounts for may have a manifest that the listing lacked. */
WAITS static int read_unlisted(void *ctx, struct slice name, uint64_t size, struct error *err)
{
    struct removal *r = ctx;
    struct backup_link link = {0};
    struct slice prefix = prefix_of_data(name, link.id);
    bool found = true;

    (void)size;
    if (prefix.size)
        position(r, link.id, &found);
    int rc = found ? 0 : add_needs_of(r, prefix, err);
    return rc == -ENOENT ? add_need(r, &link, false, err) : rc; /* So that it is asked for only once. */
}

WAITS static int sweep_one(void *ctx, struct slice name, uint64_t size, struct error *err)
{
    struct removal *r = ctx;
    uint8_t id[UUID_BYTES];
    struct slice prefix = prefix_of_data(name, id);
    uint64_t part;
    bool found;

    if (prefix.size == 0)
        return 0;
    uint32_t at = position(r, id, &found);
    if (found && r->needed[at].finished)
        return 0;
    if (found && part_of_name(name, &part) && needs_part(r->needed[at].parts, part))
        return 0;
    if (!found && r->b->target && !slice_equal(prefix, r->place->prefix)) /* The listing before lacked it. */
        return 0;
    return r->records->keeps(r->records->ctx, prefix) ? 0 : remove_one(r, name, size, err);
}

int backup_prune_at_target(const struct backups *b, const struct backup_place *place,
                           const struct backup_records *records, struct error *err)
{
    struct removal r = {.b = b, .place = place, .records = records};
    struct slice rest = place->prefix, series = slice_cut(&rest, '/');
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const char *manifests = arena_printf(&arena, SEALED_MANIFESTS "%.*s/", SLICE_ARG(series));
    const char *data = arena_printf(&arena, SEALED_DATA "%.*s/", SLICE_ARG(series));
    int rc = manifests && data ? remove_one(&r, manifest_name(place, &arena), 0, err) : -ENOMEM;
    if (rc == 0 && records->restore)
        rc = listing_check(b, records->restore, err);
    if (rc == 0 && !named_mutant("listing-trusted"))
        rc = read_recorded(&r, err);
    if (rc == 0)
        rc = store_of(b)->each(b, place, manifests, read_listed, &r, err);
    if (rc == 0 && b->target)
        rc = store_of(b)->each(b, place, data, read_unlisted, &r, err);
    if (rc == 0)
        rc = store_of(b)->each(b, place, data, sweep_one, &r, err);
    free(r.needed);
    arena_done(&arena);
    /* A manifest that is unreadable, missing or unseen may need anything. A later deletion frees what stays. */
    return rc == -ENOENT || rc == -E_CORRUPT || rc == -E_TOO_NEW ? 0 : rc;
}

int backup_prune(const struct backups *b, const struct backup_place *place,
                 bool (*keeps)(void *ctx, struct slice prefix), void *ctx, struct error *err)
{
    assert(b->target == NULL); /* The object service's listings have all that was acknowledged. */
    return backup_prune_at_target(b, place, &(struct backup_records){.keeps = keeps, .ctx = ctx}, err);
}
