/* proxy/backup/bucket/needs.c - see needs.h. */
#include "proxy/backup/bucket/needs.h"

#include <stdlib.h>

#include "base/bytes.h"
#include "proxy/backup/bucket/tree.h"

enum {
    SLOTS_FIRST = 64,
    WALKED_SLOTS = 512 * 1024, /* Subtrees that a walk remembers. It walks the others again. */
    NODES_AT_ONCE = 8,
    YIELD_EVERY = 512 /* Objects. */
};

/* --- The set. --- */

static void insert_need(struct needs *needs, const struct need *need)
{
    size_t at = get_u64be(need->id + 8) % needs->slots;

    if (!id_range_has(needs->range, need->id))
        return;
    while (needs->need[at].used && memcmp(needs->need[at].id, need->id, BUCKET_ID_BYTES) != 0)
        at = (at + 1) % needs->slots;
    if (needs->need[at].used)
        return;
    needs->need[at] = *need;
    needs->need[at].used = true;
    needs->count++;
}

static int make_room(struct needs *needs)
{
    uint32_t width = needs->range.to - needs->range.from;
    bool grows = needs->slots < needs->slots_max || width == 1;
    size_t old_slots = needs->slots, slots = grows ? 2 * old_slots : old_slots;

    slots = slots ? slots : SLOTS_FIRST;
    struct need *old = needs->need, *table = calloc(slots, sizeof *table);
    if (table == NULL)
        return -ENOMEM;
    needs->range.to -= grows ? 0 : width / 2;
    needs->need = table;
    needs->slots = slots;
    needs->count = 0;
    for (size_t i = 0; i < old_slots; i++)
        if (old[i].used)
            insert_need(needs, &old[i]);
    free(old);
    return 0;
}

int needs_add(struct needs *needs, const struct need *need)
{
    assert(needs->range.from < needs->range.to);
    while (needs->count >= needs->slots - needs->slots / 4)
        if (make_room(needs))
            return -ENOMEM;
    insert_need(needs, need);
    return 0;
}

static int by_id(const void *a, const void *b)
{
    return memcmp(a, b, BUCKET_ID_BYTES);
}

void needs_sort(void *arg)
{
    struct needs *needs = arg;

    for (size_t i = 0, count = 0; i < needs->slots; i++)
        if (needs->need[i].used)
            needs->need[count++] = needs->need[i];
    if (needs->count)
        qsort(needs->need, needs->count, sizeof *needs->need, by_id);
}

struct need *needs_find(const struct needs *needs, const uint8_t id[BUCKET_ID_BYTES])
{
    return needs->count ? bsearch(id, needs->need, needs->count, sizeof *needs->need, by_id) : NULL;
}

void needs_done(struct needs *needs)
{
    free(needs->need);
    needs->need = NULL;
}

/* --- The walk. --- */

struct walked {
    uint8_t id[BUCKET_ID_BYTES];
    bool used, damaged;
};

struct walk {
    struct series *series;
    const struct needs_visitor *visitor;
    struct walked *walked;
    bool newest;
    uint64_t visits;
};

struct node_walk {
    struct walk *walk;
    const Rs__BucketNode *node;
    bool damaged;
};

WAITS static bool visit(struct walk *w, const uint8_t *id, uint64_t size, bool checked)
{
    struct need need = {.size = (uint32_t)size, .checked = checked};

    if (++w->visits % YIELD_EVERY == 0)
        series_keep_error(w->series, task_yield(), &(struct error){0});
    memcpy(need.id, id, BUCKET_ID_BYTES);
    return w->visitor->visit(w->visitor->ctx, &need, w->newest);
}

WAITS static bool visit_data(struct walk *w, const Rs__BucketChild *page)
{
    uint8_t id[BUCKET_ID_BYTES];
    bool damaged = false;

    for (size_t i = 0; i < page->n_data; i++) {
        for (uint64_t n = 0; w->series->rc == 0 && n < series_data_objects(page->data[i]); n++) {
            uint64_t size = series_data_object(w->series, page->data[i], n, id);

            damaged |= visit(w, id, size, false);
        }
    }
    return damaged;
}

WAITS static void walk_child(void *arg, uint32_t at);

/* Only the lowest reads are parallel, so that their number is bounded. */
WAITS static bool walk_node(struct walk *w, const Rs__BucketNode *node)
{
    struct node_walk n = {w, node, false};
    bool lowest = node->n_children && (node->children[0]->height == 1 || tree_is_flat(node->children[0]));
    struct error err = {0};
    int rc =
        series_each(w->series, (uint32_t)node->n_children, lowest ? NODES_AT_ONCE : 1, walk_child, &n, &err);

    series_keep_error(w->series, rc, &err);
    return n.damaged;
}

WAITS static bool read_child(struct walk *w, const Rs__BucketChild *child, struct arena *arena)
{
    Rs__BucketChild page = RS__BUCKET_CHILD__INIT;
    const void *record = NULL;
    struct error err = {0};
    int rc = series_get_record(w->series, child->id,
                               child->height ? &rs__bucket_node__descriptor : &rs__bucket_page__descriptor,
                               arena, (void *)&record, &err);

    if (rc == 0 && child->height == 0)
        rc = tree_describe_page(record, arena, &page);
    bool damaged = w->visitor->classify_read(w->visitor->ctx, rc, &err);
    if (rc)
        return damaged;
    return child->height ? walk_node(w, record) : visit_data(w, &page);
}

WAITS static void walk_child(void *arg, uint32_t at)
{
    struct node_walk *n = arg;
    struct walk *w = n->walk;
    const Rs__BucketChild *child = n->node->children[at];
    struct arena arena;

    if (child->id.len != BUCKET_ID_BYTES)
        series_keep_error(w->series, -E_CORRUPT, &(struct error){0});
    if (w->series->rc)
        return;
    struct walked *walked = &w->walked[get_u64be(child->id.data) % WALKED_SLOTS];
    if (!walked->used || memcmp(walked->id, child->id.data, BUCKET_ID_BYTES) != 0) {
        bool reads = child->height || (tree_is_flat(child) && (w->newest || !w->visitor->spares_pages));

        arena_init(&arena, SERIES_ARENA);
        bool damaged = reads ? read_child(w, child, &arena) : visit_data(w, child);
        arena_done(&arena);
        damaged |= visit(w, child->id.data, child->size, reads);
        *walked = (struct walked){.used = true, .damaged = damaged};
        memcpy(walked->id, child->id.data, BUCKET_ID_BYTES);
    }
    n->damaged |= walked->damaged;
}

WAITS static bool walk_snapshot(struct walk *w, ProtobufCBinaryData id)
{
    Rs__BucketSnapshot *snapshot = NULL;
    struct error err = {0};
    struct arena arena;

    arena_init(&arena, SERIES_ARENA);
    int rc = tree_read_snapshot(w->series, id, &arena, &snapshot, &err);
    bool damaged = w->visitor->classify_read(w->visitor->ctx, rc, &err);
    if (rc == 0) {
        visit(w, id.data, 0, true);
        damaged = walk_node(w, snapshot->root);
    }
    arena_done(&arena);
    return damaged;
}

/* The newest snapshot comes first, so that none of its subtrees is skipped as walked. */
void needs_walk(struct series *s, const struct needs_visitor *visitor)
{
    struct walk w = {.series = s, .visitor = visitor, .walked = calloc(WALKED_SLOTS, sizeof *w.walked)};

    if (w.walked == NULL)
        series_keep_error(s, -ENOMEM, &(struct error){0});
    for (size_t i = 0; s->rc == 0 && i < s->of->record->n_snapshots; i++) {
        w.newest = i == 0;
        if (walk_snapshot(&w, s->of->record->snapshots[i]->id) && visitor->damaged)
            visitor->damaged[i] = true;
    }
    free(w.walked);
}
