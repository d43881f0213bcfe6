/* proxy/backup/bucket/browse.c - finds names in a snapshot, whose pages are in the order of the names. */
#include "proxy/backup/bucket/tree.h"

enum { STEPS_MAX = 32 /* Pages that one call lists. Each may take a search. */ };

bool bucket_selection_has(struct bucket_selection selection, struct slice name)
{
    return selection.exact ? slice_equal(name, selection.prefix) : slice_starts(name, selection.prefix);
}

bool bucket_selection_ends_before(struct bucket_selection selection, struct slice name)
{
    return slice_compare(name, selection.prefix) > 0 && !bucket_selection_has(selection, name);
}

/* Lists the version if it is a current object, and moves b->next past the name or its folder. */
static int list_version(struct bucket_browser *b, const Rs__BucketVersion *entry, struct arena *arena)
{
    const Rs__ObjectMeta *meta = RECORD_UNPACK(arena, rs__object_meta, pb_slice(entry->meta));
    struct slice name = pb_slice(entry->name), rest = slice_from(name, b->prefix.size);

    if (meta == NULL || name.size > OBJECT_NAME_MAX)
        return meta ? -E_CORRUPT : -ENOMEM;
    *(uint8_t *)slice_put(b->next, name) = 1; /* No name has a zero. */
    b->next_size = name.size + 1;
    if (entry->older || meta->delete_marker)
        return 0;
    const uint8_t *slash = b->folds && rest.data ? memchr(rest.data, '/', rest.size) : NULL;
    if (slash) {
        name.size = b->next_size = (size_t)(slash - name.data) + 1;
        b->next[name.size - 1]++;
    }
    b->visit(b->ctx, name, slash ? NULL : meta, entry->size);
    b->limit--;
    return 0;
}

/* '*ret_passed': all of the page was before b->next. */
static int list_page(struct bucket_browser *b, const Rs__BucketPage *page, struct arena *arena,
                     bool *ret_passed)
{
    int rc = 0;

    *ret_passed = true;
    for (size_t i = 0; rc == 0 && i < page->n_versions && b->limit && b->more; i++) {
        struct slice name = pb_slice(page->versions[i]->name);

        if (slice_compare(name, slice_of(b->next, b->next_size)) < 0)
            continue;
        *ret_passed = false;
        b->more = slice_starts(name, b->prefix);
        rc = b->more ? list_version(b, page->versions[i], arena) : 0;
    }
    return rc;
}

WAITS static int list_pages(struct tree_cursor *c, struct bucket_browser *b, struct arena *arena,
                            struct error *err)
{
    bool seeks = true;

    for (size_t steps = 0; b->more && b->limit && steps < STEPS_MAX; tree_skip(c)) {
        const Rs__BucketPage *page = NULL;
        int rc = tree_seek(c, 0, slice_of(b->next, seeks || c->indexed ? b->next_size : 0), err);
        const Rs__BucketChild *child = tree_peek(c);

        b->more = child != NULL;
        if (child == NULL)
            return rc;
        arena_reset(arena);
        bool passed = false;
        if (rc == 0)
            rc = series_get_record(c->series, child->id, &rs__bucket_page__descriptor, arena, &page, err);
        if (rc == 0)
            rc = list_page(b, page, arena, &passed);
        if (rc && rc != -E_CORRUPT)
            return rc;
        b->damaged |= rc != 0;
        steps += rc == 0;
        seeks = passed && !seeks; /* A folder may go on for any number of pages. */
    }
    return 0;
}

int bucket_backup_browse(const struct bucket_series *series, const Rs__BucketSnapshotRef *ref,
                         struct bucket_browser *b, struct error *err)
{
    struct slice from = slice_compare(b->from, b->prefix) > 0 ? b->from : b->prefix;
    struct tree_cursor cursor = {0};
    struct arena page;
    struct series s;

    assert(from.size <= sizeof b->next);
    slice_put(b->next, from);
    b->next_size = from.size;
    b->more = true;
    arena_init(&page, SERIES_ARENA);
    int rc = series_open(&s, series, err);
    if (rc == 0)
        rc = tree_open(&cursor, &s, ref->id, err);
    if (rc == 0)
        rc = list_pages(&cursor, b, &page, err);
    series_close(&s);
    arena_done(&page);
    tree_close(&cursor);
    return rc;
}
