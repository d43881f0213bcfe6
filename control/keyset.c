/* control/keyset.c - see keyset.h. */
#include "control/keyset.h"

#include <stdlib.h>

enum { FIRST_ROOM = 256 };

/* The place of the first key that is not below 'key'. */
static uint32_t place_of(const struct keyset *set, struct slice key)
{
    uint32_t low = 0, high = set->count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (slice_compare(set->entry[middle].key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct control_entry *keyset_find(const struct keyset *set, struct slice key)
{
    uint32_t at = place_of(set, key);

    return at < set->count && slice_equal(set->entry[at].key, key) ? &set->entry[at] : NULL;
}

const struct control_entry *keyset_next(const struct keyset *set, const char *prefix,
                                        const struct control_entry *previous)
{
    uint32_t at = previous ? (uint32_t)(previous - set->entry) + 1 : place_of(set, slice_str(prefix));

    return at < set->count && slice_starts(set->entry[at].key, slice_str(prefix)) ? &set->entry[at] : NULL;
}

static bool make_room(struct keyset *set)
{
    if (set->count < set->room)
        return true;
    uint32_t room = set->room ? 2 * set->room : FIRST_ROOM;
    struct control_entry *more = reallocarray(set->entry, room, sizeof *more);
    if (!more)
        return false;
    set->entry = more;
    set->room = room;
    return true;
}

void keyset_put(struct keyset *set, const struct control_entry *entry)
{
    struct control_entry copy = *entry;
    uint32_t at = place_of(set, copy.key);
    bool known = keyset_find(set, copy.key) != NULL;

    if (set->arena.limit == 0)
        arena_init(&set->arena, SIZE_MAX);
    copy.key = arena_dup(&set->arena, copy.key);
    copy.value = arena_dup(&set->arena, copy.value);
    if (!copy.key.data || !copy.value.data || (!known && !make_room(set))) {
        set->failed = true;
        return;
    }
    if (!known)
        memmove(set->entry + at + 1, set->entry + at, (set->count++ - at) * sizeof copy);
    set->entry[at] = copy;
    if (copy.mod_revision > set->summary.revision)
        set->summary.revision = copy.mod_revision;
}

void keyset_set(struct keyset *set, struct slice key, struct slice value)
{
    const struct control_entry *old = keyset_find(set, key);
    uint64_t revision = set->summary.revision ? set->summary.revision : 1;

    keyset_put(set, &(struct control_entry){.key = key,
                                            .value = value,
                                            .create_revision = old ? old->create_revision : revision,
                                            .mod_revision = revision,
                                            .version = old ? old->version + 1 : 1});
}

static void cut(struct keyset *set, uint32_t from, uint32_t to)
{
    if (from == to)
        return;
    memmove(set->entry + from, set->entry + to, (set->count - to) * sizeof *set->entry);
    set->count -= to - from;
}

void keyset_delete(struct keyset *set, struct slice key)
{
    uint32_t at = place_of(set, key);

    cut(set, at, at + (keyset_find(set, key) != NULL));
}

void keyset_delete_prefix(struct keyset *set, struct slice prefix)
{
    uint32_t from = place_of(set, prefix), to = from;

    while (to < set->count && slice_starts(set->entry[to].key, prefix))
        to++;
    cut(set, from, to);
}

static int take(void *ctx, const struct control_entry *entry, bool deleted)
{
    struct keyset *set = ctx;

    if (deleted)
        keyset_delete(set, entry->key);
    else
        keyset_put(set, entry);
    return set->failed ? -ENOMEM : 0;
}

int keyset_load(struct keyset *set, struct slice dump, struct error *err)
{
    struct dump_source source = dump_source_of(&dump);
    struct dump_summary summary;
    int rc = dump_each(&source, take, set, &summary, err);

    if (rc) {
        keyset_done(set);
        return rc;
    }
    if (summary.revision < set->summary.revision)
        summary.revision = set->summary.revision;
    set->summary = summary;
    return 0;
}

void keyset_done(struct keyset *set)
{
    free(set->entry);
    arena_done(&set->arena);
    *set = (struct keyset){0};
}
