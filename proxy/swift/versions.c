/* Versioning settings, version listings and restores. */
#include "proxy/swift/versions.h"

#include "proxy/swift/archive.h"
#include "proxy/swift/listing.h"
#include "proxy/swift/symlink.h"

enum { STEP_ARENA_MAX = 64 * 1024 * 1024 };

static int bad_request(struct call *c, const char *why)
{
    c->why = why;
    return 400;
}

int versions_parse(struct call *c)
{
    struct slice text = SLICE_NONE;

    /* The last one counts, so that an empty one in front cannot turn it into a delete of the current version. */
    for (uint32_t i = 0; i < c->rq->query_count; i++)
        if (slice_equal(c->rq->query[i].name, SLICE("version-id")) && c->rq->query[i].value.size)
            text = c->rq->query[i].value;
    if (!text.size)
        return 0;
    if (!c->object.size || http_query(c->rq, "extract-archive").data)
        return bad_request(c, "version-id applies to single objects only");
    if (slice_equal(c->rq->method, SLICE("POST")))
        return bad_request(c, "POST to a specific version is not allowed");
    return version_parse(text, &c->version) ? bad_request(c, "Invalid version parameter") : 0;
}

int versions_check(struct call *c, const struct container *container, const struct version_ref *version)
{
    if (version->given && !version->null_version && container->config->versioning == VERSIONING_OFF)
        return bad_request(c, "version-aware operations require that the container is versioned");
    return 0;
}

void reply_version(struct call *c, const struct container *container, const Rs__ObjectMeta *meta)
{
    char text[VERSION_TEXT_MAX + 1];

    if (meta && (container->config->versioning != VERSIONING_OFF || c->version.given))
        http_reply_header(c->rq, "X-Object-Version-Id", version_text(meta, text));
}

int versions_changes(struct call *c, struct config_changes *changes)
{
    static const enum versioning enabled = VERSIONING_ENABLED, suspended = VERSIONING_SUSPENDED;
    struct slice wanted = http_header(c->rq, "X-Versions-Enabled");
    struct container *container = NULL;
    int rc = archive_changes(c, changes);

    if (rc || (!wanted.data && changes->document_count == 0))
        return rc;
    rc = container_open(c->os, c->account, c->container, true, call_deadline(c), &container, &c->err);
    if (rc && rc != -ENOENT)
        return rc;
    bool versioned = container && container->config->versioning != VERSIONING_OFF;
    bool archived = changes->document_count ? changes->documents[0].value.size > 0
                                            : container && archive_of(container).container.size;
    bool has_policy = container && container_document(container, SLICE("policy")).size;
    container_unref(container);
    if (has_policy && !c->reseller) {
        c->why = "The container has a bucket policy: use the S3 API.";
        return 403;
    }
    if (archived && (versioned || header_true(wanted)))
        return bad_request(
            c, "X-Versions-Enabled cannot be combined with X-Versions-Location or X-History-Location.");
    if (header_true(wanted))
        changes->versioning = &enabled;
    else if (wanted.data && versioned)
        changes->versioning = &suspended;
    return 0;
}

void reply_versioning(struct call *c, const struct container *container)
{
    struct archive_setting archive = archive_of(container);
    uint32_t versioning = container->config->versioning;

    if (versioning != VERSIONING_OFF)
        http_reply_header(c->rq, "X-Versions-Enabled",
                          slice_str(versioning == VERSIONING_ENABLED ? "True" : "False"));
    if (archive.container.size)
        http_reply_header(c->rq, archive.history ? "X-History-Location" : "X-Versions-Location",
                          http_quote(c->arena, archive.container, ""));
}

static int parse_range(struct call *c, struct version_range *ret)
{
    struct slice marker = http_query(c->rq, "version_marker");
    struct list_request list;
    int rc = list_parse(c, &list);

    if (rc)
        return rc;
    if (list.format == LIST_XML || (list.format == LIST_PLAIN && http_query(c->rq, "format").size))
        return 406;
    if (list.range.reverse || list.range.before.size || list.path)
        return bad_request(c, "reverse, end_marker and path are not supported in a listing of versions");
    *ret = (struct version_range){.after = list.range.after,
                                  .prefix = list.range.prefix,
                                  .delimiter = list.range.delimiter,
                                  .limit = list.limit};
    if (!marker.size)
        return 0;
    if (!ret->after.size)
        return bad_request(c, "version_marker param requires marker");
    ret->after_version_given = true;
    return version_parse(marker, &ret->after_version) ? bad_request(c, "invalid version_marker param") : 0;
}

static void add_version(struct call *c, struct text *json, bool first, const struct version_item *item,
                        struct arena *arena)
{
    struct list_entry entry = {.name = item->name, .folded = item->folded};
    char hex[33], id[VERSION_TEXT_MAX + 1];

    if (!item->folded) {
        list_entry_of(c, item->name, item->stored, item->meta, hex, arena, &entry);
        entry.version = version_text(item->meta, id);
        entry.latest = item->current;
    }
    if (!item->folded && item->meta->delete_marker) {
        entry.content_type = SLICE(DELETE_MARKER_TYPE);
        entry.hash = SLICE("d41d8cd98f00b204e9800998ecf8427e"); /* MD5 of no bytes. */
    }
    list_object(json, LIST_JSON, first, &entry);
}

/* Moves the range past the last item. */
static int continue_after(struct call *c, struct version_range *range, const struct version_item *last)
{
    char id[VERSION_TEXT_MAX + 1];

    range->after = arena_dup(c->arena, last->name);
    range->after_version_given = !last->folded;
    if (!range->after.data)
        return -ENOMEM;
    return last->folded ? 0 : version_parse(version_text(last->meta, id), &range->after_version);
}

int versions_list_call(struct call *c, struct container *container, struct text *ret_json)
{
    struct version_range range;
    struct version_page page = {.more = true};
    struct arena arena;
    uint32_t count = 0;
    int rc = parse_range(c, &range);

    if (rc)
        return rc;
    arena_init(&arena, STEP_ARENA_MAX);
    text_lit(ret_json, "[");
    for (uint32_t limit = range.limit; rc == 0 && page.more && count < limit;) {
        arena_reset(&arena);
        range.limit = limit - count < LIST_STEP ? limit - count : LIST_STEP;
        rc = object_list_versions(c->os, container, &range, call_deadline(c), &arena, &page, &c->err);
        if (rc || page.count == 0)
            break;
        for (uint32_t i = 0; i < page.count; i++)
            add_version(c, ret_json, count++ == 0, &page.items[i], &arena);
        rc = continue_after(c, &range, &page.items[page.count - 1]);
    }
    text_lit(ret_json, "]");
    arena_done(&arena);
    return rc == 0 && ret_json->failed ? -ENOMEM : rc;
}

int versions_restore_call(struct call *c)
{
    struct object_path path = {c->account, c->container, c->object};
    struct upload *upload = arena_new(c->arena, struct upload);

    if (!upload)
        return -ENOMEM;
    if (c->rq->chunked || (c->rq->has_length && c->rq->content_length))
        return bad_request(c, "PUT version-id requests require a zero byte body");
    int rc = upload_clone(upload, c, &path, &c->version, &path);
    if (rc == 0)
        upload_reply(upload);
    upload_close(upload);
    if (rc == -ENOENT)
        c->why = "The specified version does not exist";
    return rc;
}
