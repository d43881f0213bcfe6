/* proxy/swift/web.c - containers as web sites (Swift's "static web"): who comes without a token gets pages.
 *
 * The container's metadata says what: Web-Index (the page of a directory), Web-Listings (a page that lists it), Web-Listings-CSS, Web-Listings-Label,
 * Web-Error ("404" before its name is the page of that error). Access lists decide as always. */
#include "proxy/swift/web.h"

#include <stdio.h>
#include <strings.h>

enum { WEB_TEXT_MAX = 8 * 1024 * 1024, WEB_ENTRIES_MAX = 10000 };

struct site {
    struct slice index, error, css, label;
    bool         listings;
};

/* False: the container is no site. */
WAITS static bool site_of(struct call *c, struct site *site)
{
    struct container *container;

    if (container_open(c->os, c->account, c->container, false, call_deadline(c), &container, &c->err) != 0)
        return false;
    *site = (struct site) { .index = container_setting(container, "web-index", c->arena), .error = container_setting(container, "web-error", c->arena),
                            .css = container_setting(container, "web-listings-css", c->arena), .label = container_setting(container, "web-listings-label", c->arena),
                            .listings = header_true(container_setting(container, "web-listings", c->arena)) };
    container_unref(container);
    return site->index.size || site->error.size || site->listings;
}

/* --- A page that lists a directory. --- */

static void row(struct text *t, struct arena *arena, struct slice name, bool folder, uint64_t bytes, uint64_t modified_us)
{
    text_lit(t, "   <tr class=\"item\">\n    <td class=\"colname\"><a href=\"");
    text_xml(t, http_quote(arena, name, "/"));
    text_lit(t, "\">");
    text_xml(t, name);
    text_lit(t, "</a></td>\n    <td class=\"colsize\">");
    if (!folder)
        text_number(t, bytes);
    text_lit(t, "</td>\n    <td class=\"coldate\">");
    if (!folder)
        text_iso_time(t, modified_us);
    text_lit(t, "</td>\n   </tr>\n");
}

static void page_head(struct text *t, struct call *c, const struct site *site, struct slice prefix)
{
    struct slice title = site->label.size ? site->label : c->rq->path;

    text_lit(t, "<!DOCTYPE html>\n<html>\n <head>\n  <title>Listing of ");
    text_xml(t, title);
    text_lit(t, "</title>\n");
    if (site->css.size) {   /* Beside the container's top, however deep this is; or anywhere, when it is a URL. */
        bool url = slice_starts(site->css, SLICE("http://")) || slice_starts(site->css, SLICE("https://")) || site->css.data[0] == '/';
        text_lit(t, "  <link rel=\"stylesheet\" type=\"text/css\" href=\"");
        for (size_t i = 0; i < prefix.size && !url; i++)
            if (prefix.data[i] == '/')
                text_lit(t, "../");
        text_xml(t, site->css);
        text_lit(t, "\" />\n");
    } else {
        text_lit(t, "  <style type=\"text/css\">h1 {font-size: 1em; font-weight: bold;} th {text-align: left; padding: 0px 1em 0px 1em;} "
                    "td {padding: 0px 1em 0px 1em;} a {text-decoration: none;}</style>\n");
    }
    text_lit(t, " </head>\n <body>\n  <h1 id=\"title\">Listing of ");
    text_xml(t, title);
    text_lit(t, "</h1>\n  <table id=\"listing\">\n   <tr id=\"heading\"><th class=\"colname\">Name</th><th class=\"colsize\">Size</th>"
                "<th class=\"coldate\">Date</th></tr>\n");
    if (prefix.size)
        text_lit(t, "   <tr id=\"parent\" class=\"item\"><td class=\"colname\"><a href=\"../\">../</a></td><td></td><td></td></tr>\n");
}

WAITS static int rows(struct call *c, struct container *container, struct slice prefix, struct text *t, uint32_t *ret_count)
{
    struct row_range range = { .prefix = prefix, .delimiter = SLICE("/"), .limit = LIST_STEP };
    struct row_page  page = { .more = true };
    struct arena     arena;
    char             after[ROW_NAME_MAX];
    int              rc = 0;

    arena_init(&arena, 16 * 1024 * 1024);
    for (*ret_count = 0; rc == 0 && page.more && *ret_count < WEB_ENTRIES_MAX;) {
        arena_reset(&arena);
        rc = container_list(c->os, container, &range, call_deadline(c), &arena, &page, &c->err);
        for (uint32_t i = 0; rc == 0 && i < page.count; i++) {
            const struct row_entry *e = &page.entries[i];
            if ((e->folded && slice_equal(e->name, range.after)) || slice_equal(e->name, prefix))
                continue;
            ProtobufCAllocator allocator = arena_allocator_of(&arena);
            Rs__ObjectMeta    *meta = e->value ? rs__object_meta__unpack(&allocator, e->value->meta.len, e->value->meta.data) : NULL;
            row(t, &arena, slice_from(e->name, prefix.size), e->folded, meta ? object_size_of(meta, e->value->size) : 0, meta ? meta->modified_us : 0);
            ++*ret_count;
        }
        if (rc || page.count == 0)
            break;
        struct slice last = page.entries[page.count - 1].name;
        memcpy(after, last.data, last.size < sizeof after ? last.size : sizeof after);
        range.after = slice_of(after, last.size);
    }
    arena_done(&arena);
    return rc;
}

/* 404 when nothing is there. */
WAITS static int list_page(struct call *c, const struct site *site, struct slice prefix)
{
    struct container *container;
    struct text       t = { .limit = WEB_TEXT_MAX };
    uint32_t          count;
    int               rc = call_container(c, c->account, c->container, ACCESS_LISTING, false, &container);

    if (rc)
        return rc;
    page_head(&t, c, site, prefix);
    rc = rows(c, container, prefix, &t, &count);
    container_unref(container);
    text_lit(&t, "  </table>\n </body>\n</html>\n");
    if (rc == 0 && t.failed)
        rc = -ENOMEM;
    if (rc == 0 && count == 0 && prefix.size)
        rc = 404;
    if (rc == 0) {
        http_reply_begin(c->rq, 200);
        reply_time(c->rq, "X-Timestamp", (uint64_t)(env_wall(c->rq->env) / NS_PER_US));
        http_reply_body(c->rq, "text/html; charset=UTF-8", text_slice(&t));
    }
    text_done(&t);
    return rc;
}

/* --- From a path to a page. --- */

static bool is_missing(int rc) { return rc == 404 || rc == -ENOENT; }

/* The site's own page for an error, with the error's status. */
WAITS static int error_page(struct call *c, const struct site *site, int rc)
{
    int         status = rc > 0 ? rc : call_status_of(c, rc);
    const char *why = c->why;

    if (!site->error.size || (status != 404 && status != 401))
        return rc;
    c->object = slice_str(arena_printf(c->arena, "%d%.*s", status, SLICE_ARG(site->error)));
    c->as_status = status;
    int sent = object_get_call(c);
    c->as_status = 0;
    c->why = why;
    return sent ? rc : 0;
}

WAITS static int go_into(struct call *c)
{
    http_reply_begin(c->rq, 301);
    http_reply_headerf(c->rq, "Location", "%.*s/", SLICE_ARG(c->rq->raw_path));
    http_reply_empty(c->rq);
    return 0;
}

/* 'prefix' is "" or ends with '/'. */
WAITS static int directory(struct call *c, const struct site *site, struct slice prefix)
{
    int rc = 404;

    if (site->index.size) {
        c->object = slice_str(arena_printf(c->arena, "%.*s%.*s", SLICE_ARG(prefix), SLICE_ARG(site->index)));
        rc = object_get_call(c);
    }
    if (is_missing(rc) && site->listings)
        rc = list_page(c, site, prefix);
    return rc;
}

WAITS static bool has_directory(struct call *c, struct slice name)
{
    struct row_range  range = { .prefix = slice_str(arena_printf(c->arena, "%.*s/", SLICE_ARG(name))), .limit = 1 };
    struct row_page   page = { 0 };
    struct container *container;

    if (container_open(c->os, c->account, c->container, false, call_deadline(c), &container, &c->err) != 0)
        return false;
    int rc = container_list(c->os, container, &range, call_deadline(c), c->arena, &page, &c->err);
    container_unref(container);
    return rc == 0 && page.count > 0;
}

int web_get_call(struct call *c, int (*plain)(struct call *c))
{
    struct slice path = c->rq->raw_path, object = c->object;
    bool         folder = path.data[path.size - 1] == '/';
    struct site  site;
    int          rc;

    if ((http_header(c->rq, "X-Auth-Token").size && !header_true(http_header(c->rq, "X-Web-Mode"))) || c->temp || !site_of(c, &site))
        return plain(c);
    if (object.size == 0) {
        if (!site.index.size && !site.listings)
            return plain(c);
        rc = folder ? directory(c, &site, SLICE("")) : go_into(c);
    } else {
        rc = plain(c);
        if (is_missing(rc) && folder)
            rc = directory(c, &site, object);
        else if (is_missing(rc) && (site.index.size || site.listings) && has_directory(c, object))
            rc = go_into(c);
    }
    return rc ? error_page(c, &site, rc) : 0;
}
