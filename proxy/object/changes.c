/* proxy/object/changes.c - see changes.h. While the names are collected, their array is a hash table. */
#include "proxy/object/changes.h"

#include <stdlib.h>
#include <xxhash.h>

#include "proxy/object/service.h"
#include "storage/row/row_changes.h"

enum { ROOM_FIRST = 256 };

struct slice container_bookmark(struct object_service *s, const struct container *c, struct arena *arena)
{
    struct slice bookmark = SLICE_NONE;
    struct held held;

    if (held_container(s, c->shard.id, c->policy, (struct ballot){0}, &held, NULL))
        return SLICE_NONE;
    int rc = row_changes_bookmark(s->options.rows, &held.shard, arena, &bookmark);
    held_drop(&held);
    return rc ? SLICE_NONE : bookmark;
}

struct collecting {
    struct container_changes *changes;
    uint64_t seed; /* Clients choose the names. */
};

static struct slice *find_slot(const struct collecting *c, struct slice *table, size_t room,
                               struct slice name)
{
    size_t at = XXH3_64bits_withSeed(name.data, name.size, c->seed) % room;

    while (table[at].data && !slice_equal(table[at], name))
        at = (at + 1) % room;
    return &table[at];
}

static int grow_table(const struct collecting *c)
{
    struct container_changes *changes = c->changes;
    size_t room = changes->room ? 2 * changes->room : ROOM_FIRST;
    struct slice *table = changes->count < CHANGED_NAMES_MAX ? calloc(room, sizeof *table) : NULL;

    if (table == NULL)
        return -ENOMEM;
    for (size_t i = 0; i < changes->room; i++)
        if (changes->names[i].data)
            *find_slot(c, table, room, changes->names[i]) = changes->names[i];
    free(changes->names);
    changes->names = table;
    changes->room = room;
    return 0;
}

static int add_row(void *ctx, struct slice row)
{
    const struct collecting *c = ctx;
    struct container_changes *changes = c->changes;
    struct slice name = SLICE_NONE;
    uint8_t version[VERSION_BYTES];
    enum row_kind kind = name_parse(row, &name, version, NULL, NULL);

    if (kind != ROW_OBJECT && kind != ROW_VERSION)
        return -E_CORRUPT;
    if (2 * changes->count >= changes->room && grow_table(c))
        return -ENOMEM;
    struct slice *slot = find_slot(c, changes->names, changes->room, name);
    if (slot->data)
        return 0;
    *slot = arena_dup(&changes->arena, name);
    changes->count++;
    return slot->data ? 0 : -ENOMEM;
}

static int by_name(const void *a, const void *b)
{
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

static void sort_names(void *arg)
{
    struct container_changes *changes = arg;

    for (size_t i = 0, count = 0; i < changes->room; i++)
        if (changes->names[i].data)
            changes->names[count++] = changes->names[i];
    qsort(changes->names, changes->count, sizeof *changes->names, by_name);
}

void container_changes_read(struct object_service *s, const struct container *c, struct slice bookmark,
                            struct container_changes *ret)
{
    struct collecting collecting = {.changes = ret};
    struct held held;

    *ret = (struct container_changes){0};
    if (held_container(s, c->shard.id, c->policy, (struct ballot){0}, &held, NULL))
        return;
    arena_init(&ret->arena, CHANGED_NAMES_BYTES);
    env_random(s->options.env, &collecting.seed, sizeof collecting.seed);
    int rc = row_changes_since(s->options.rows, &held.shard, bookmark, add_row, &collecting);
    held_drop(&held);
    if (rc == 0 && ret->count)
        rc = env_work(s->options.env, WORK_CPU, sort_names, ret);
    if (rc)
        container_changes_done(ret);
    ret->known = rc == 0;
}

bool container_changes_within(const struct container_changes *changes, struct slice from, struct slice to)
{
    size_t low = 0, high = changes->count;

    if (!changes->known)
        return true;
    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (slice_compare(changes->names[middle], from) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low < changes->count && (to.size == 0 || slice_compare(changes->names[low], to) <= 0);
}

void container_changes_done(struct container_changes *changes)
{
    free(changes->names);
    arena_done(&changes->arena);
    *changes = (struct container_changes){0};
}
