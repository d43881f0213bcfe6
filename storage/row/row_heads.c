/* See row_heads.h. */
#include "storage/row/row_heads.h"

#include <assert.h>
#include <stdlib.h>

enum { PLACES = ROW_SHELF_LAST + 1 };

enum row_shelf row_shelf_for(struct slice name, uint8_t flags, size_t meta_size, size_t data_size)
{
    if (name.size == 0 || data_size || meta_size > ROW_SHELF_META_MAX)
        return ROW_SHELF_NONE;
    if (flags & ROW_FLAG_TOMBSTONE)
        return ROW_SHELF_TOMBSTONES;
    /* Hidden rows sort before all entries, so they are in no page's way. */
    if (row_hidden(name) || flags & (ROW_FLAG_COUNTED | ROW_FLAG_EXTENTS))
        return ROW_SHELF_NONE;
    return ROW_SHELF_MARKERS;
}

enum row_shelf row_shelf_of(struct slice name, const struct row_head *head)
{
    if (ballot_is_zero(head->accepted))
        return ROW_SHELF_NONE;
    return row_shelf_for(name, head->flags, head->meta.size, head->data_size);
}

struct slice row_key_on(struct row_key *ret_key, enum row_shelf shelf, struct slice key)
{
    assert(key.size > 0 && key.size <= ROW_KEY_MAX);
    memmove(ret_key->bytes, key.data, key.size);
    ret_key->bytes[0] = (uint8_t)(ROW_KEY_HEAD - shelf);
    ret_key->size = key.size;
    return slice_of(ret_key->bytes, key.size);
}

/* An upper bound may be the first key behind all heads. */
static struct slice bound_on(struct row_key *ret_key, enum row_shelf shelf, struct slice bound)
{
    struct slice moved = row_key_on(ret_key, shelf, bound);

    ret_key->bytes[0] += bound.data[0] > ROW_KEY_HEAD;
    return moved;
}

/* --- Lookups. --- */

WAITS int row_shelves_get(struct kv *kv, struct slice key, uint8_t shelves, struct arena *arena,
                          struct slice *ret_value, enum row_shelf *ret_shelf)
{
    for (enum row_shelf shelf = ROW_SHELF_LAST; shelf > ROW_SHELF_NONE; shelf--) {
        struct row_key moved;

        if (!(shelves >> shelf & 1))
            continue;
        int rc = kv_get(kv, row_key_on(&moved, shelf, key), arena, ret_value);
        if (rc == 0)
            *ret_shelf = shelf;
        if (rc != -ENOENT)
            return rc;
    }
    return -ENOENT;
}

struct lookup {
    struct arena *arena;
    struct slice value;
    int rc;
};

static bool copy_value(void *arg, struct slice key, struct slice value)
{
    struct lookup *l = arg;

    (void)key;
    l->value = arena_dup(l->arena, value);
    l->rc = l->value.data ? 0 : -ENOMEM;
    return false;
}

WAITS int row_heads_get(struct kv *kv, struct slice key, struct arena *arena, struct slice *ret_value)
{
    struct lookup l = {.arena = arena, .rc = -ENOENT};
    struct slice copy = arena_dup(arena, key);

    if (!copy.data)
        return -ENOMEM;
    /* With the NUL that follows a copy, it is the next key. */
    int rc = row_heads_scan(kv, copy, slice_of(copy.data, copy.size + 1), copy_value, &l);
    *ret_value = l.value;
    return rc ? rc : l.rc;
}

/* --- Merged scans. Before a place shows a row, it lets the next place show those that come earlier. --- */

struct place {
    struct merge *merge;
    enum row_shelf shelf;
    struct row_key from, to; /* What is left to scan. */
    struct row_key next;     /* The row at hand, or the one at which the last scan paused. */
    struct slice until;      /* Of the present scan; empty: the end. */
    bool paused, done;
};

struct merge {
    struct kv_view *view;
    enum row_shelf last;
    bool reverse, stopped;
    kv_visit visit;
    void *arg;
    int rc;
    struct place place[PLACES];
};

static bool comes_before(const struct merge *m, const struct row_key *key, struct slice until)
{
    if (until.size == 0)
        return true;
    int order = slice_compare(slice_of(key->bytes, key->size), until);
    return m->reverse ? order > 0 : order < 0;
}

static void show_until(struct merge *m, enum row_shelf shelf, struct slice until);

static bool show_row(void *arg, struct slice key, struct slice value)
{
    struct place *p = arg;
    struct merge *m = p->merge;

    if (key.size >= ROW_KEY_MAX) {
        m->rc = -E_CORRUPT;
        m->stopped = true;
        return false;
    }
    key = row_key_on(&p->next, ROW_SHELF_NONE, key);
    p->paused = !comes_before(m, &p->next, p->until);
    if (p->paused)
        return false;
    show_until(m, p->shelf + 1, key);
    m->stopped = m->stopped || !m->visit(m->arg, key, value);
    return !m->stopped;
}

static void scan_place(struct place *p, struct slice until)
{
    struct merge *m = p->merge;

    if (p->paused)
        row_key_on(m->reverse ? &p->to : &p->from, p->shelf, slice_of(p->next.bytes, p->next.size));
    if (p->paused && m->reverse)
        p->to.bytes[p->to.size++] = 0;
    p->paused = false;
    p->until = until;
    int rc = m->view->scan(m->view, slice_of(p->from.bytes, p->from.size), slice_of(p->to.bytes, p->to.size),
                           m->reverse, show_row, p);
    p->done = !p->paused;
    m->rc = m->rc ? m->rc : rc;
    m->stopped = m->stopped || rc != 0;
}

/* The rows of this place and the later ones that come before 'until'. */
static void show_until(struct merge *m, enum row_shelf shelf, struct slice until)
{
    for (; shelf <= m->last && !m->stopped; shelf++) {
        struct place *p = &m->place[shelf];

        if (!p->done && (!p->paused || comes_before(m, &p->next, until)))
            scan_place(p, until);
    }
}

int row_heads_merge(struct kv_view *view, enum row_shelf last, struct slice from, struct slice to,
                    bool reverse, kv_visit visit, void *arg)
{
    if (last == ROW_SHELF_NONE)
        return view->scan(view, from, to, reverse, visit, arg);
    struct merge *m = calloc(1, sizeof *m);
    if (!m)
        return -ENOMEM;
    m->view = view;
    m->last = last;
    m->reverse = reverse;
    m->visit = visit;
    m->arg = arg;
    for (enum row_shelf shelf = ROW_SHELF_NONE; shelf <= last; shelf++) {
        m->place[shelf].merge = m;
        m->place[shelf].shelf = shelf;
        bound_on(&m->place[shelf].from, shelf, from);
        bound_on(&m->place[shelf].to, shelf, to);
    }
    show_until(m, ROW_SHELF_NONE, SLICE_NONE);
    int rc = m->rc;
    free(m);
    return rc;
}

struct scan {
    struct kv_range range;
    kv_visit visit;
    enum row_shelf last;
    bool reverse;
};

static int scan_view(struct kv_view *view, void *arg)
{
    const struct scan *s = arg;

    return row_heads_merge(view, s->last, s->range.from, s->range.to, s->reverse, s->visit, s->range.arg);
}

WAITS int row_heads_scan(struct kv *kv, struct slice from, struct slice to, kv_visit visit, void *arg)
{
    return kv_view(kv, scan_view, &(struct scan){{from, to, arg}, visit, ROW_SHELF_LAST, false});
}

WAITS int row_heads_scan_live(struct kv *kv, struct slice from, struct slice to, bool reverse, kv_visit visit,
                              void *arg)
{
    return kv_view(kv, scan_view, &(struct scan){{from, to, arg}, visit, ROW_SHELF_MARKERS, reverse});
}

/* --- Many short ranges, for which the index keeps one iterator. --- */

struct short_range {
    kv_visit visit;
    void *arg;
    bool stopped;
};

static bool show_short(void *arg, struct slice key, struct slice value)
{
    struct short_range *r = arg;
    struct row_key head;

    if (r->stopped)
        return false;
    /* Under a key that no row can have, the record fails its check. */
    key.size = key.size < ROW_KEY_MAX ? key.size : ROW_KEY_MAX;
    r->stopped = !r->visit(r->arg, row_key_on(&head, ROW_SHELF_NONE, key), value);
    return !r->stopped;
}

WAITS int row_heads_scan_ranges(struct kv *kv, const struct kv_range *ranges, uint32_t count, kv_visit visit)
{
    struct arena arena;

    if (count == 0)
        return 0;
    arena_init(&arena, (size_t)count * PLACES * 4 * ROW_KEY_MAX + ARENA_LIMIT_DEFAULT);
    struct short_range *shorts = arena_array(&arena, struct short_range, count);
    struct kv_range *all = arena_array(&arena, struct kv_range, (size_t)PLACES * count);
    int rc = shorts && all ? 0 : -ENOMEM;
    for (uint32_t i = 0; i < PLACES * count && rc == 0; i++) {
        const struct kv_range *r = &ranges[i % count];
        struct row_key key;

        shorts[i % count] = (struct short_range){visit, r->arg, false};
        all[i].from = arena_dup(&arena, bound_on(&key, i / count, r->from));
        all[i].to = arena_dup(&arena, bound_on(&key, i / count, r->to));
        all[i].arg = &shorts[i % count];
        rc = all[i].from.data && all[i].to.data ? 0 : -ENOMEM;
    }
    if (rc == 0)
        rc = kv_scan_ranges(kv, all, PLACES * count, show_short);
    arena_done(&arena);
    return rc;
}
