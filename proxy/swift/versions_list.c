/* GET ?versions on a container: all versions and delete markers, as JSON. */
#include <stdlib.h>

#include "proxy/object/version_id.h"
#include "proxy/swift/listing.h"
#include "proxy/swift/versions.h"

enum { STEP_ARENA_MAX = 64 * 1024 * 1024, ENTRY_BYTES_MAX = 128 * 1024 };

/* The object service lists versions in ascending order only. A reverse page is the end of an ascending scan, which
 * starts just far enough below the marker and keeps its last entries in a ring. */
struct scan {
    struct call *c;
    struct container *container;
    struct version_range range;
    struct slice end;    /* The first name that is not listed; empty: none. */
    bool end_at_version; /* That name's versions before `end_version` are listed. */
    struct version_ref end_version;
    bool reverse, done;
    uint32_t limit;
    uint64_t count;
    struct text *entries; /* `limit` of them. */
    uint8_t after[OBJECT_NAME_MAX];
};

static int parse_request(struct scan *scan)
{
    struct call *c = scan->c;
    struct slice marker = http_query(c->rq, "version_marker");
    struct version_ref version = {.given = false};
    struct list_request list;
    int rc = list_parse(c, &list);

    if (rc)
        return rc;
    if (list.format == LIST_XML || (list.format == LIST_PLAIN && http_query(c->rq, "format").size))
        return 406;
    if (list.path)
        return versions_bad_request(
            c, "path is not supported in a listing of versions: use prefix and delimiter");
    if (marker.size && !list.range.after.size)
        return versions_bad_request(c, "version_marker param requires marker");
    if (version_parse(marker, &version))
        return versions_bad_request(c, "invalid version_marker param");
    scan->limit = list.limit;
    scan->reverse = list.range.reverse;
    scan->range = (struct version_range){.prefix = list.range.prefix, .delimiter = list.range.delimiter};
    scan->range.after = scan->reverse ? list.range.before : list.range.after;
    scan->end = scan->reverse ? list.range.after : list.range.before;
    *(scan->reverse ? &scan->end_at_version : &scan->range.after_version_given) = version.given;
    *(scan->reverse ? &scan->end_version : &scan->range.after_version) = version;
    return 0;
}

static void start_after(struct scan *scan, struct slice name)
{
    assert(name.size <= sizeof scan->after);
    memcpy(scan->after, name.data, name.size);
    scan->range.after = slice_of(scan->after, name.size);
}

/* Every name has at least one version, so a reverse page lies within the `limit` names below its marker. */
WAITS static int skip_to_last_names(struct scan *scan, struct arena *arena)
{
    struct call *c = scan->c;
    struct row_range range = {.after = scan->end,
                              .before = arena_dup(c->arena, scan->range.after),
                              .prefix = scan->range.prefix,
                              .delimiter = scan->range.delimiter,
                              .reverse = true,
                              .uncounted = true};

    /* One more is the exclusive start, and one may be the folder of the marker itself. */
    for (uint32_t left = scan->limit + 2; left > 0;) {
        struct row_page page;
        arena_reset(arena);
        range.limit = left < LIST_STEP ? left : LIST_STEP;
        int rc = container_list(c->os, scan->container, &range, call_deadline(c), arena, &page, &c->err);
        if (rc || !page.more || page.count == 0)
            return rc;
        left -= page.count;
        range.after = arena_dup(c->arena, page.entries[page.count - 1].name);
        if (!range.after.data)
            return -ENOMEM;
    }
    start_after(scan, range.after);
    return 0;
}

static bool is_past_end(const struct scan *scan, const struct version_item *item)
{
    int order = scan->end.size ? slice_compare(item->name, scan->end) : -1;
    char text[VERSION_TEXT_MAX + 1];

    if (order != 0 || !scan->end_at_version || item->folded)
        return order >= 0;
    if (scan->end_version.null_version)
        return slice_equal(version_text(item->meta, text), SLICE("null"));
    struct version_ref position = version_position(item->meta);
    return memcmp(position.id, scan->end_version.id, VERSION_BYTES) <= 0;
}

static void add_entry(struct scan *scan, const struct version_item *item, struct arena *arena)
{
    struct text *text = &scan->entries[scan->count++ % scan->limit];
    struct list_entry entry = {.name = item->name, .folded = item->folded};
    char hex[33], id[VERSION_TEXT_MAX + 1];

    if (!item->folded) {
        list_entry_of(scan->c, item->name, item->stored, item->meta, hex, arena, &entry);
        entry.version = version_text(item->meta, id);
        entry.latest = item->current;
    }
    if (!item->folded && item->meta->delete_marker) {
        entry.content_type = SLICE(DELETE_MARKER_TYPE);
        entry.hash = SLICE("d41d8cd98f00b204e9800998ecf8427e"); /* MD5 of no bytes. */
    }
    text->size = 0;
    text->limit = ENTRY_BYTES_MAX;
    list_object(text, LIST_JSON, true, &entry);
}

WAITS static int scan_step(struct scan *scan, struct arena *arena)
{
    struct call *c = scan->c;
    uint64_t left = scan->reverse ? LIST_STEP : scan->limit - scan->count;
    struct version_page page;

    arena_reset(arena);
    scan->range.limit = left < LIST_STEP ? (uint32_t)left : LIST_STEP;
    int rc =
        object_list_versions(c->os, scan->container, &scan->range, call_deadline(c), arena, &page, &c->err);
    if (rc)
        return rc;
    for (uint32_t i = 0; i < page.count && !scan->done; i++) {
        scan->done = is_past_end(scan, &page.items[i]);
        if (!page.items[i].folded && version_is_hidden(page.items[i].meta))
            continue;
        /* A marker that is a folder stands for all that is in it. */
        if (!scan->done && !(page.items[i].folded && slice_equal(page.items[i].name, scan->range.after)))
            add_entry(scan, &page.items[i], arena);
    }
    scan->done =
        scan->done || !page.more || page.count == 0 || (!scan->reverse && scan->count == scan->limit);
    if (scan->done)
        return 0;
    const struct version_item *last = &page.items[page.count - 1];
    start_after(scan, last->name);
    scan->range.after_version_given = !last->folded;
    if (!last->folded)
        scan->range.after_version = version_position(last->meta);
    return 0;
}

static int join_entries(const struct scan *scan, struct text *json)
{
    text_lit(json, "[");
    for (uint64_t i = 0; i < scan->count && i < scan->limit; i++) {
        const struct text *entry = &scan->entries[scan->reverse ? (scan->count - 1 - i) % scan->limit : i];
        if (entry->failed)
            return -ENOMEM;
        text_add(json, i ? SLICE(",") : SLICE(""));
        text_add(json, text_slice(entry));
    }
    text_lit(json, "]");
    return json->failed ? -ENOMEM : 0;
}

int versions_list_call(struct call *c, struct container *container, struct text *ret_json)
{
    struct scan scan = {.c = c, .container = container};
    struct arena arena;
    int rc = parse_request(&scan);

    if (rc)
        return rc;
    scan.entries = calloc(scan.limit + 1, sizeof *scan.entries);
    if (!scan.entries)
        return -ENOMEM;
    arena_init(&arena, STEP_ARENA_MAX);
    if (scan.reverse)
        rc = skip_to_last_names(&scan, &arena);
    while (rc == 0 && scan.limit > 0 && !scan.done)
        rc = scan_step(&scan, &arena);
    arena_done(&arena);
    if (rc == 0)
        rc = join_entries(&scan, ret_json);
    for (uint32_t i = 0; i < scan.limit; i++)
        text_done(&scan.entries[i]);
    free(scan.entries);
    return rc;
}
