/* proxy/swift/slo.c - see slo.h. */
#include "proxy/swift/slo.h"

#include <stdlib.h>

#include "base/base64.h"
#include "base/hex.h"
#include "base/json.h"
#include "base/mutant.h"
#include "proxy/swift/numbers.h"

enum { MANIFEST_ARENA_MAX = 8 * MANIFEST_BYTES_MAX };

/* --- Parsing. --- */

bool slo_range(struct slice range, uint64_t size, uint64_t *ret_first, uint64_t *ret_length)
{
    struct http_range part;

    if (swift_range(range, size, &part))
        return false;
    *ret_first = part.first;
    *ret_length = part.size;
    return true;
}

static struct slice json_copy_text(struct arena *arena, const json_t *value)
{
    return arena_dup(arena, slice_of(json_string_value(value), json_string_length(value)));
}

struct slice_pair {
    struct slice container, object;
};

/* The path "/container/object"; false when it is none. */
static bool item_path(struct arena *arena, const json_t *value, struct slice_pair *ret)
{
    struct slice   text = json_copy_text(arena, value);
    const uint8_t *slash;

    while (text.size && text.data[0] == '/')
        text = slice_from(text, 1);
    slash = text.size ? memchr(text.data, '/', text.size) : NULL;
    if (!slash || slash == text.data || slash == text.data + text.size - 1)
        return false;
    ret->container = slice_of(text.data, (size_t)(slash - text.data));
    ret->object = slice_from(text, ret->container.size + 1);
    return ret->container.size <= CONTAINER_NAME_MAX && ret->object.size <= OBJECT_NAME_MAX;
}

/* NULL, or what is wrong. 'known' ends with NULL. */
static const char *item_keys(struct arena *arena, const json_t *value, const char *const *known)
{
    struct text extra = { .limit = 1024 };
    const char *key;
    json_t     *v;

    json_object_foreach((json_t *)(uintptr_t)value, key, v) {
        const char *const *name = known;
        while (*name && strcmp(key, *name) != 0)
            name++;
        if (*name)
            continue;
        text_add(&extra, extra.size ? SLICE(", ") : SLICE("extraneous keys "));
        text_json(&extra, slice_str(key));
    }
    const char *why = extra.size ? arena_str(arena, text_slice(&extra)) : NULL;
    if (extra.size && !why)
        why = "extraneous keys";
    text_done(&extra);
    return why;
}

static const char *item_size(const json_t *value, bool last, struct slo_item *item)
{
    struct slice text;

    if (!value || json_is_null(value))
        return NULL;
    if (json_is_integer(value) && json_integer_value(value) >= 0)
        item->size = (uint64_t)json_integer_value(value);
    else if (json_is_string(value) && (text = slice_of(json_string_value(value), json_string_length(value)),
                                       slice_u64(text, &item->size)))
        ;
    else
        return "invalid size_bytes";
    item->has_size = true;
    return item->size < 1 && !last ? "too small; each segment must be at least 1 byte." : NULL;
}

static const char *item_data(struct arena *arena, const json_t *value, struct slo_item *item)
{
    const json_t *data = json_object_get(value, "data");
    struct slice  text = slice_of(json_string_value(data), json_string_length(data));
    uint8_t      *bytes = arena_alloc(arena, text.size + 1);
    size_t        size;

    if (json_object_size(value) > 1)
        return item_keys(arena, value, (const char *const[]) { "data", NULL });
    if (!bytes)
        return "data is too large";
    if (!json_is_string(data) || base64_decode_any(bytes, text.size, text, &size))
        return "data must be valid base64";
    item->data = slice_of(bytes, size);
    return size ? NULL : "too small; each segment must be at least 1 byte.";
}

static const char *item_parse(struct arena *arena, const json_t *value, bool last, struct slo_item *item)
{
    const json_t     *path, *etag, *range;
    const char       *why;
    struct slice_pair names;
    uint64_t          first, length;

    if (!json_is_object(value))
        return "not a JSON object";
    if (json_object_get(value, "data"))
        return item_data(arena, value, item);
    path = json_object_get(value, "path");
    if (!path)
        return "expected keys to include one of 'path', 'data'";
    why = item_keys(arena, value, (const char *const[]) { "path", "etag", "size_bytes", "range", NULL });
    if (why)
        return why;
    if (!json_is_string(path))
        return "\"path\" must be a string";
    etag = json_object_get(value, "etag");
    if (etag && !json_is_null(etag) && !json_is_string(etag))
        return "\"etag\" must be a string or null (if provided)";
    if (!item_path(arena, path, &names))
        return "path does not refer to an object. Path must be of the form /container/object.";
    item->path = json_copy_text(arena, path);
    item->container = names.container;
    item->object = names.object;
    if (json_is_string(etag))
        item->etag = strip_quotes(json_copy_text(arena, etag));
    why = item_size(json_object_get(value, "size_bytes"), last, item);
    if (why)
        return why;
    range = json_object_get(value, "range");
    if (!range || json_is_null(range) || (json_is_string(range) && json_string_length(range) == 0))
        return NULL;
    if (!json_is_string(range))
        return "invalid range";
    item->ranged = true;
    item->range = json_copy_text(arena, range);
    if (memchr(item->range.data, ',', item->range.size))
        return "multiple ranges (only one allowed)";
    if (!slo_range(item->range, UINT64_MAX, &first, &length))
        return "invalid range";
    if (item->has_size && !slo_range(item->range, item->size, &first, &length))
        return "unsatisfiable range";
    return NULL;
}

static int parse_items(struct call *c, const json_t *root, struct slo_item **ret_items, uint32_t *ret_count)
{
    size_t           n = json_array_size(root);
    struct slo_item *items;
    struct text      errors = { .limit = 64 * 1024 };

    size_t objects = 0;
    for (size_t i = 0; i < n; i++)
        objects += json_object_get(json_array_get(root, i), "data") == NULL;
    if (n > 0 && objects == 0) {
        c->why = "Inline data segments require at least one object-backed segment.\n";
        return 400;
    }
    if (n - objects > MANIFEST_INLINE_SEGMENTS_MAX) {
        c->why = arena_printf(c->arena, "Number of inline data segments must be <= %d", MANIFEST_INLINE_SEGMENTS_MAX);
        return 413;
    }
    if (objects > MANIFEST_SEGMENTS_MAX) {
        c->why = arena_printf(c->arena, "Number of object-backed segments must be <= %d", MANIFEST_SEGMENTS_MAX);
        return 413;
    }
    items = arena_array(c->arena, struct slo_item, n + 1);
    if (!items)
        return -ENOMEM;
    for (size_t i = 0; i < n; i++) {
        const char *why = item_parse(c->arena, json_array_get(root, i), i + 1 == n, &items[i]);
        if (!why && c->object.size && slice_equal(items[i].container, c->container) && slice_equal(items[i].object, c->object))
            why = "manifest must not include itself as a segment";
        if (!why)
            continue;
        text_lit(&errors, "Index ");
        text_number(&errors, i);
        text_lit(&errors, ": ");
        text_add(&errors, slice_str(why));
        text_lit(&errors, "\n");
    }
    if (errors.size) {
        c->why = arena_str(c->arena, text_slice(&errors));
        text_done(&errors);
        return 400;
    }
    *ret_items = items;
    *ret_count = (uint32_t)n;
    return 0;
}

int slo_parse(struct call *c, struct slice json, struct slo_item **ret_items, uint32_t *ret_count)
{
    json_t *root;
    int     rc;

    if (json_parse(json, json.size, &root, NULL)) {
        c->why = "Manifest must be valid JSON.\n";
        return 400;
    }
    if (json_is_array(root)) {
        rc = parse_items(c, root, ret_items, ret_count);
    } else {
        c->why = "Manifest must be a list.\n";
        rc = 400;
    }
    json_decref(root);
    return rc;
}

/* --- PUT. --- */

int slo_read_manifest(struct call *c, struct text *body)
{
    char buffer[16 * 1024];
    int  rc = 0;

    if (!c->rq->has_length && !c->rq->chunked) {
        c->why = "Missing Content-Length header.";
        return 411;
    }
    for (;;) {
        size_t n;
        if (body->size > MANIFEST_BYTES_MAX || (c->rq->has_length && c->rq->content_length > MANIFEST_BYTES_MAX)) {
            c->why = arena_printf(c->arena, "Manifest File > %d bytes", MANIFEST_BYTES_MAX);
            return 413;
        }
        rc = http_body_read(c->rq, buffer, sizeof buffer, &n);
        if (rc == -ETIMEDOUT)
            return 408;
        if (rc || n == 0)
            return rc;
        text_add(body, slice_of(buffer, n));
        if (body->failed)
            return -ENOMEM;
    }
}

struct slo_build {
    struct call     *c;
    struct upload   *u;
    Rs__SegmentList  list;
    uint64_t         total;
    struct text      etags;
};

static void problem(struct slo_build *b, const struct slo_item *item, const char *why)
{
    summary_error(&b->u->summary, item->path, 400, why);
}

/* Reads the segment, or its target if it is a symlink. */
WAITS static int segment_head(struct slo_build *b, const struct slo_item *item, struct object *ret_object)
{
    struct call        *c = b->c;
    struct source_query query = { .path = { b->u->account, item->container, item->object }, .want = ROW_META, .raw = true };
    struct source      *source = arena_new(c->arena, struct source);
    int                 rc = source ? source_open(c, &query, source) : -ENOMEM;

    c->location = SLICE_NONE;
    c->why = NULL;
    if (rc)
        return rc;
    *ret_object = source->object;
    bool itself = slice_equal(source->account, b->u->account) && slice_equal(source->container->name, b->u->container_name) &&
                  slice_equal(source->name, b->u->name);
    source_close(source);
    if (itself)
        problem(b, item, "manifest must not include itself as a segment");
    return 0;
}

/* Looks at the segment and adds it to the list; what does not fit becomes an error of the upload's summary. */
WAITS static int segment_add(struct slo_build *b, const struct slo_item *item, bool last, Rs__Segment *seg)
{
    struct object o;
    char          hex[33];
    struct slice  tag;
    int           rc = segment_head(b, item, &o);

    if (rc == -ENOENT || rc > 0) {
        summary_error(&b->u->summary, item->path, rc > 0 ? rc : 404, NULL);
        return 0;
    }
    if (rc)
        return rc;
    if (manifest_encryption(o.meta) < b->u->meta.segments_encryption)
        b->u->meta.segments_encryption = manifest_encryption(o.meta);
    object_etag(o.meta, hex, &tag);
    rs__segment__init(seg);
    seg->manifest = o.meta->manifest;
    seg->size = seg->length = seg->manifest ? o.meta->manifest_size : o.size;
    seg->modified_us = o.meta->modified_us;
    seg->content_type = o.meta->content_type;
    tag = arena_dup(b->c->arena, tag);
    seg->etag = (ProtobufCBinaryData) { tag.size, (uint8_t *)(uintptr_t)tag.data };
    seg->container = (ProtobufCBinaryData) { item->container.size, (uint8_t *)(uintptr_t)item->container.data };
    seg->object = (ProtobufCBinaryData) { item->object.size, (uint8_t *)(uintptr_t)item->object.data };
    bool all_of_nothing = item->ranged && seg->size == 0 && slice_starts(slice_trim(item->range), SLICE("-"));
    if (item->ranged && !all_of_nothing && !slo_range(item->range, seg->size, &seg->first, &seg->length))
        problem(b, item, "Unsatisfiable Range");
    if (manifest_kind(o.meta) == MANIFEST_DYNAMIC && seg->size == 0)
        problem(b, item, "A dynamic large object cannot be a segment.");
    else if (seg->size == 0 && !last)
        problem(b, item, "Too small; each segment must be at least 1 byte.");
    if (item->has_size && item->size != seg->size)
        problem(b, item, "Size Mismatch");
    if (item->etag.size && !slice_equal(item->etag, tag))
        problem(b, item, "Etag Mismatch");
    /* A range that is the whole object is none. */
    seg->ranged = item->ranged && seg->length != seg->size;
    text_add(&b->etags, tag);
    if (seg->ranged) {
        text_lit(&b->etags, ":");
        text_number(&b->etags, seg->first);
        text_lit(&b->etags, "-");
        text_number(&b->etags, seg->first + seg->length - 1);
        text_lit(&b->etags, ";");
    }
    if (__builtin_add_overflow(b->total, seg->length, &b->total))
        return -E_LIMIT;
    return 0;
}

static void data_add(struct slo_build *b, struct slice data, Rs__Segment *seg)
{
    char hex[33];

    seg->data = pb_data(data);
    seg->size = seg->length = data.size;
    b->total += data.size;
    md5_hex(data, hex);
    text_add(&b->etags, slice_of(hex, 32));
}

WAITS static int slo_build(struct slo_build *b, const struct slo_item *items, uint32_t count)
{
    struct call    *c = b->c;
    struct summary *summary = &b->u->summary;
    int             rc = 0;

    b->u->segments = &b->list;
    b->u->meta.segments_encryption = ENCRYPTION_KMS;   /* Each segment may lower it. */
    rs__segment_list__init(&b->list);
    b->list.segments = arena_array(c->arena, Rs__Segment *, count + 1);
    if (!b->list.segments)
        return -ENOMEM;
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        Rs__Segment *seg = arena_new(c->arena, Rs__Segment);
        if (!seg)
            return -ENOMEM;
        rs__segment__init(seg);
        b->list.segments[b->list.n_segments++] = seg;
        if (items[i].data.size) {
            data_add(b, items[i].data, seg);
            continue;
        }
        rc = segment_add(b, &items[i], i + 1 == count, seg);
        if (rc == 0 && summary->started)
            rc = summary_beat(summary, false);
    }
    if (rc)
        return rc;
    return summary->error_count ? 400 : b->etags.failed ? -ENOMEM : 0;
}

static int show_list(struct text *t, const Rs__SegmentList *list, bool raw);

int slo_manifest_md5(const Rs__SegmentList *list, uint8_t ret_md5[16])
{
    struct text json;
    char        hex[33];
    int         rc = show_list(&json, list, false);

    md5_hex(text_slice(&json), hex);
    text_done(&json);
    hex_decode(ret_md5, 16, slice_of(hex, 32));
    return rc;
}

int slo_set_manifest_etag(struct upload *u, const Rs__SegmentList *list)
{
    uint8_t md5[16];
    int     rc = slo_manifest_md5(list, md5);

    if (rc == 0)
        object_put_manifest_md5(u->put, md5);
    return rc;
}

WAITS static int slo_write(struct slo_build *b)
{
    struct call   *c = b->c;
    struct upload *u = b->u;
    size_t         size = rs__segment_list__get_packed_size(&b->list);
    uint8_t       *packed = arena_alloc(c->arena, size + 1);
    char          *hex = arena_alloc(c->arena, 33);

    if (!packed || !hex)
        return -ENOMEM;
    rs__segment_list__pack(&b->list, packed);
    md5_hex(text_slice(&b->etags), hex);
    if (u->etag.size && !slice_equal(u->etag, slice_of(hex, 32)))
        return 422;
    u->meta.manifest = true;
    u->meta.manifest_size = b->total;
    u->meta.manifest_etag = pb_data(slice_of(hex, 32));
    int rc = upload_begin(u, size);
    if (rc == 0)
        rc = object_put_bytes(u->put, slice_of(packed, size), &c->err);
    if (rc == 0)
        rc = object_put_end(u->put, &c->err);
    if (rc == 0)
        rc = slo_set_manifest_etag(u, &b->list);
    return rc ? rc : upload_commit(u);
}

WAITS static int slo_store(struct upload *u, const struct slo_item *items, uint32_t count)
{
    struct slo_build b = { .c = u->c, .u = u, .etags = { .limit = 1024 * 1024 } };
    int              rc = slo_build(&b, items, count);

    if (rc == 0)
        rc = slo_write(&b);
    text_done(&b.etags);
    return rc;
}

/* A manifest may be larger than a request's usual memory. */
static void make_room(struct call *c)
{
    if (c->arena->limit < MANIFEST_ARENA_MAX)
        c->arena->limit = MANIFEST_ARENA_MAX;
}

int slo_summary_reply(struct upload *u, int rc)
{
    return u->summary.started ? upload_heartbeat_end(u, rc) : summary_reply(&u->summary, NULL, 0, 0, NULL);
}

int slo_copy(struct upload *u, const struct source *source)
{
    struct call     *c = u->c;
    Rs__SegmentList *list;

    make_room(c);
    int rc = segments_of(c, &source->object, c->arena, &list);
    if (rc)
        return rc;
    struct slo_item *items = arena_array(c->arena, struct slo_item, list->n_segments + 1);
    if (!items)
        return -ENOMEM;
    for (size_t i = 0; i < list->n_segments; i++) {
        const Rs__Segment *s = list->segments[i];
        struct slo_item   *item = &items[i];

        *item = (struct slo_item) { .container = pb_slice(s->container), .object = pb_slice(s->object), .etag = pb_slice(s->etag),
                                    .data = pb_slice(s->data), .size = s->size, .has_size = true, .ranged = s->ranged };
        item->path = slice_str(arena_printf(c->arena, "/%.*s/%.*s", SLICE_ARG(item->container), SLICE_ARG(item->object)));
        item->range = slice_str(arena_printf(c->arena, "%llu-%llu", (unsigned long long)s->first, (unsigned long long)(s->first + s->length - 1)));
        if (!item->path.data || !item->range.data)
            return -ENOMEM;
    }
    return slo_store(u, items, (uint32_t)list->n_segments);
}

int slo_put_call(struct call *c)
{
    struct text      body = { .limit = MANIFEST_BYTES_MAX + 64 * 1024 };
    struct slo_item *items;
    struct upload   *u = arena_new(c->arena, struct upload);
    uint32_t         count;
    int              rc;

    if (!u)
        return -ENOMEM;
    rc = swift_upload_open(u, c, c->account, c->container, c->object);
    if (rc)
        return rc;
    make_room(c);
    rc = slo_read_manifest(c, &body);
    if (rc == 0)
        rc = slo_parse(c, text_slice(&body), &items, &count);
    text_done(&body);
    if (rc == 0)
        rc = upload_heartbeat_begin(u);
    if (rc == 0)
        rc = slo_store(u, items, count);
    if (u->summary.started || u->summary.error_count)
        rc = slo_summary_reply(u, rc);
    else if (rc == 0)
        upload_reply(u);
    upload_close(u);
    return rc;
}

/* --- GET ?multipart-manifest=get: as a listing, or (format=raw) as it can be put again. --- */

static void show_data(struct text *t, struct slice data)
{
    enum { STEP = 3 * 256 };
    char digits[BASE64_SIZE(STEP)];

    text_lit(t, "{\"data\":\"");
    for (size_t at = 0; at < data.size; at += STEP)
        text_add(t, slice_of(digits, base64_encode(digits, data.data + at, data.size - at < STEP ? data.size - at : STEP)));
    text_lit(t, "\"}");
}

static void show_segment(struct text *t, const Rs__Segment *s, bool raw)
{
    struct text path = { .limit = 64 * 1024 };

    text_lit(&path, "/");
    text_add(&path, slice_of(s->container.data, s->container.len));
    text_lit(&path, "/");
    text_add(&path, slice_of(s->object.data, s->object.len));
    text_add(t, raw ? SLICE("{\"path\":") : SLICE("{\"name\":"));
    text_json(t, text_slice(&path));
    text_done(&path);
    text_add(t, raw ? SLICE(",\"etag\":") : SLICE(",\"hash\":"));
    text_json(t, slice_of(s->etag.data, s->etag.len));
    text_add(t, raw ? SLICE(",\"size_bytes\":") : SLICE(",\"bytes\":"));
    text_number(t, s->size);
    if (s->ranged) {
        text_lit(t, ",\"range\":\"");
        text_number(t, s->first);
        text_lit(t, "-");
        text_number(t, s->first + s->length - 1);
        text_lit(t, "\"");
    }
    if (!raw) {
        text_lit(t, ",\"content_type\":");
        const uint8_t *parameters = s->content_type.len ? memchr(s->content_type.data, ';', s->content_type.len) : NULL;
        text_json(t, slice_of(s->content_type.data, parameters ? (size_t)(parameters - s->content_type.data) : s->content_type.len));
        text_lit(t, ",\"last_modified\":\"");
        text_iso_time(t, s->modified_us);
        text_lit(t, "\"");
        if (s->manifest)
            text_lit(t, ",\"sub_slo\":true");
    }
    text_lit(t, "}");
}

int show_list(struct text *t, const Rs__SegmentList *list, bool raw)
{
    *t = (struct text) { .limit = 2 * MANIFEST_BYTES_MAX };
    text_lit(t, "[");
    for (size_t i = 0; i < list->n_segments; i++) {
        if (i)
            text_lit(t, ",");
        if (list->segments[i]->data.len)
            show_data(t, pb_slice(list->segments[i]->data));
        else
            show_segment(t, list->segments[i], raw);
    }
    text_lit(t, "]");
    return t->failed ? -ENOMEM : 0;
}

/* Parts that an S3 client uploaded, as ranges of the object itself. A client that replaces a large object then deletes the segments
 * of its listing, so only the raw form names the object's own container. */
WAITS static int segments_of_parts(struct call *c, const struct source *source, bool raw, Rs__SegmentList **ret_list)
{
    Rs__PartTable   *table;
    Rs__SegmentList *list = arena_new(c->arena, Rs__SegmentList);
    uint64_t         at = 0;
    int              rc = object_parts(c->os, &source->object, call_deadline(c), c->arena, &table, &c->err);

    if (rc)
        return rc;
    struct slice home = raw || named_mutant("parts-name-their-object") ? c->container
                                                                       : slice_str(arena_printf(c->arena, "%.*s+parts", SLICE_ARG(c->container)));
    if (!list || !home.data)
        return -ENOMEM;
    rs__segment_list__init(list);
    list->n_segments = table->n_parts;
    list->segments = arena_array(c->arena, Rs__Segment *, table->n_parts + 1);
    for (size_t i = 0; list->segments && i < table->n_parts; i++) {
        const Rs__ObjectMeta *meta = source->object.meta;
        Rs__Segment          *s = list->segments[i] = arena_new(c->arena, Rs__Segment);

        if (!s)
            return -ENOMEM;
        rs__segment__init(s);
        s->container = pb_data(home);
        s->object = (ProtobufCBinaryData) { c->object.size, (uint8_t *)(uintptr_t)c->object.data };
        s->etag = meta->manifest_etag;
        s->content_type = meta->content_type;
        s->modified_us = meta->modified_us;
        s->size = source->size;
        s->first = at;
        s->length = table->parts[i]->size;
        s->ranged = true;
        at += s->length;
    }
    *ret_list = list;
    return list->segments ? 0 : -ENOMEM;
}

int slo_render(struct source *source, bool raw)
{
    struct call     *c = source->c;
    struct text     *t = &source->rendered;
    Rs__SegmentList *list;

    make_room(c);
    int rc = source->object.meta->upload.len ? segments_of_parts(c, source, raw, &list) : segments_of(c, &source->object, c->arena, &list);
    if (rc)
        return rc;
    rc = show_list(t, list, raw);
    if (rc)
        return rc;
    md5_hex(text_slice(t), source->hex);
    source->etag = slice_of(source->hex, 32);
    source->size = t->size;
    return 0;
}
