/* Objects and deletions that container sync brings: the one with the later timestamp stays. See sync.h. */
#include "base/base64.h"
#include "base/counter.h"
#include "proxy/swift/slo.h"
#include "proxy/swift/sync.h"

COUNTER(container_sync_received, "Objects and deletions that another cluster's container sync has brought.");

enum { MANIFEST_DEPTH = 2, MANIFEST_ARENA_BYTES = 8 * MANIFEST_BYTES_MAX, ETAGS_BYTES_MAX = 1024 * 1024 };

/* --- Manifests --- */

static struct slice member(struct arena *arena, const json_t *item, const char *name)
{
    const json_t *value = json_object_get(item, name);

    return arena_dup(arena, slice_of(json_string_value(value), json_string_length(value)));
}

static int parse_data(struct arena *arena, struct slice text, Rs__Segment *segment, struct text *etags)
{
    uint8_t *bytes = arena_alloc(arena, text.size);
    char hex[33];
    size_t size;

    if (!bytes)
        return -ENOMEM;
    if (base64_decode_any(bytes, text.size, text, &size) || size == 0)
        return -E_SYNTAX;
    segment->data = pb_data(slice_of(bytes, size));
    segment->size = segment->length = size;
    md5_hex(pb_slice(segment->data), hex);
    text_add(etags, slice_str(hex));
    return 0;
}

static int parse_segment(struct arena *arena, const json_t *item, Rs__Segment *segment, struct text *etags)
{
    struct slice name = member(arena, item, "name"), range = member(arena, item, "range");
    const json_t *bytes = json_object_get(item, "bytes");

    if (json_string_length(json_object_get(item, "data")))
        return parse_data(arena, member(arena, item, "data"), segment, etags);
    if (slice_starts(name, SLICE("/")))
        name = slice_from(name, 1);
    segment->container = pb_data(slice_cut(&name, '/'));
    segment->object = pb_data(name);
    segment->etag = pb_data(member(arena, item, "hash"));
    segment->content_type = pb_data(member(arena, item, "content_type"));
    segment->manifest = json_is_true(json_object_get(item, "sub_slo"));
    if (!segment->container.len || segment->container.len > CONTAINER_NAME_MAX || !name.size ||
        name.size > OBJECT_NAME_MAX || !segment->etag.len || !json_is_integer(bytes) ||
        json_integer_value(bytes) < 0)
        return -E_SYNTAX;
    segment->size = segment->length = (uint64_t)json_integer_value(bytes);
    if (!time_parse(member(arena, item, "last_modified"), &segment->modified_us))
        segment->modified_us = 0;
    text_add(etags, pb_slice(segment->etag));
    if (!range.size)
        return 0;
    if (!slo_range(range, segment->size, &segment->first, &segment->length))
        return -E_SYNTAX;
    segment->ranged = true;
    text_lit(etags, ":");
    text_add(etags, range);
    text_lit(etags, ";");
    return 0;
}

static int parse_segments(struct arena *arena, const json_t *root, Rs__SegmentList *list,
                          Rs__ObjectMeta *meta, struct text *etags)
{
    size_t count = json_array_size(root);

    if (count == 0 || count > MANIFEST_SEGMENTS_MAX + MANIFEST_INLINE_SEGMENTS_MAX)
        return -E_SYNTAX;
    list->segments = arena_array(arena, Rs__Segment *, count);
    if (!list->segments)
        return -ENOMEM;
    meta->manifest_size = 0;
    while (list->n_segments < count) {
        Rs__Segment *segment = record_new(arena, &rs__segment__descriptor);
        int rc =
            segment ? parse_segment(arena, json_array_get(root, list->n_segments), segment, etags) : -ENOMEM;
        if (rc)
            return rc;
        if (__builtin_add_overflow(meta->manifest_size, segment->length, &meta->manifest_size))
            return -E_SYNTAX;
        list->segments[list->n_segments++] = segment;
    }
    return etags->failed ? -E_SYNTAX : 0;
}

int sync_manifest_parse(struct arena *arena, struct slice json, Rs__ObjectMeta *meta,
                        struct slice *ret_packed)
{
    json_t *root = json.size && json_is_flat(json, MANIFEST_DEPTH)
                       ? json_loadb((const char *)json.data, json.size, 0, NULL)
                       : NULL;
    struct text etags = {.limit = ETAGS_BYTES_MAX};
    Rs__SegmentList list = RS__SEGMENT_LIST__INIT;
    char *hex = arena_alloc(arena, 33);
    int rc = hex ? parse_segments(arena, root, &list, meta, &etags) : -ENOMEM;

    json_decref(root);
    if (rc == 0) {
        md5_hex(text_slice(&etags), hex);
        meta->manifest = true;
        meta->manifest_etag = pb_data(slice_str(hex));
        *ret_packed = record_pack(arena, &list.base);
        rc = ret_packed->data ? 0 : -ENOMEM;
    }
    text_done(&etags);
    return rc;
}

/* Its segments may come later, so they are not looked at. */
WAITS static int receive_manifest(struct upload *u)
{
    struct call *c = u->c;
    struct text body = {.limit = MANIFEST_BYTES_MAX};
    struct slice packed = SLICE_NONE;
    char hex[33];
    int rc = slo_read_manifest(c, &body);

    if (c->arena->limit < MANIFEST_ARENA_BYTES)
        c->arena->limit = MANIFEST_ARENA_BYTES;
    md5_hex(text_slice(&body), hex);
    if (rc == 0 && u->etag.size && !slice_is(u->etag, hex))
        rc = 422;
    if (rc == 0)
        rc = sync_manifest_parse(c->arena, text_slice(&body), &u->meta, &packed);
    text_done(&body);
    if (rc == -E_SYNTAX) {
        c->why = "The manifest is malformed.";
        return 400;
    }
    if (rc == 0)
        rc = upload_begin(u, packed.size);
    if (rc == 0)
        rc = object_put_bytes(u->put, packed, &c->err);
    if (rc == 0)
        rc = object_put_end(u->put, &c->err);
    if (rc)
        return rc;
    u->segments = RECORD_UNPACK(c->arena, rs__segment_list, packed);
    return u->segments ? slo_set_manifest_etag(u, u->segments) : -ENOMEM;
}

/* --- Requests --- */

/* 0 if the request is newer than what is here, else 409. '*ret_present': there is an object. */
WAITS static int judge_age(struct call *c, struct container *container, bool *ret_present)
{
    struct object object;
    uint64_t last_us = 0;
    int rc = object_read(c->os, container, c->object, ROW_META, call_deadline(c), c->arena, &object, &c->err);

    *ret_present = rc == 0;
    if (rc == 0 || (rc == -ENOENT && object.meta))
        last_us = object.meta->modified_us;
    else if (rc == -ENOENT)
        rc = sync_deletion_time(c->os, container, c->object, call_deadline(c), &last_us);
    if (rc && rc != -ENOENT)
        return rc;
    return last_us < c->synced_us ? 0 : 409;
}

/* Its target may come later, so it is not looked at either. */
static int take_symlink(struct upload *u)
{
    struct call *c = u->c;
    struct object_path path = {c->account, c->container, c->object};
    struct symlink link = {.target = http_header(c->rq, "X-Symlink-Target"),
                           .account = http_header(c->rq, "X-Symlink-Target-Account"),
                           .etag = http_header(c->rq, "X-Symlink-Target-Etag"),
                           .bytes = http_header(c->rq, "X-Symlink-Target-Bytes")};
    uint64_t size;

    if (!link.target.size)
        return 0;
    if (symlink_target(c->arena, &link, &path, &c->why) || (link.bytes.size && !slice_u64(link.bytes, &size)))
        return 412;
    return symlink_store(c->arena, &link, &u->meta);
}

WAITS static int store(struct upload *u)
{
    static const Rs__Encryption by_service = {.kind = ENCRYPTION_S3};
    struct call *c = u->c;
    bool present;
    int rc = judge_age(c, u->container, &present);

    if (rc)
        return rc;
    if (http_header(c->rq, "x-amz-server-side-encryption").size)
        u->encrypted_like = &by_service;
    u->meta.modified_us = c->synced_us;
    u->condition = (struct object_condition){.older_than_us = c->synced_us};
    rc = take_symlink(u);
    if (rc == 0 && header_true(http_header(c->rq, "X-Static-Large-Object")))
        rc = receive_manifest(u);
    else if (rc == 0)
        rc = upload_receive(u, c->rq->has_length ? c->rq->content_length : UINT64_MAX);
    if (rc == 0) /* It may have been deleted while the bytes came. */
        rc = judge_age(c, u->container, &present);
    return rc ? rc : upload_commit(u);
}

/* The sender wants only the timestamp. What a manifest or symlink points to is beyond the key's reach. */
int sync_head_call(struct call *c)
{
    struct access_need need = {.action = S3_DO_GET_OBJECT, .key = c->object};
    struct container *container;
    struct object object;
    int rc = call_container(c, c->account, c->container, &need, false, &container);

    if (rc)
        return rc;
    rc = object_read(c->os, container, c->object, ROW_META, call_deadline(c), c->arena, &object, &c->err);
    if (rc == 0)
        rc = access_object(c, container, &need, object.meta);
    container_unref(container);
    if (rc)
        return rc;
    http_reply_begin(c->rq, 200);
    reply_time(c->rq, "X-Timestamp", object.meta->modified_us);
    /* For the sender's comparison. Container sync sends nothing under SSE-C or SSE-KMS. */
    if (!object.meta->encryption || object.meta->encryption->kind == ENCRYPTION_S3) {
        struct slice etag;
        char hex[33];
        object_etag(object.meta, hex, &etag);
        http_reply_header(c->rq, "Etag", etag);
    }
    http_reply_empty(c->rq);
    return 0;
}

int sync_put_call(struct call *c)
{
    struct upload *u = arena_new(c->arena, struct upload);
    int rc = u ? swift_upload_open(u, c, c->account, c->container, c->object) : -ENOMEM;

    if (rc)
        return rc;
    rc = store(u);
    if (rc == 0) {
        counter_inc(container_sync_received);
        upload_reply(u);
    }
    upload_close(u);
    return rc == 409 || rc == -E_CONDITION ? 202 : rc; /* As Swift answers when it has a newer one. */
}

int sync_delete_call(struct call *c)
{
    struct object_condition condition = {.older_than_us = c->synced_us};
    struct object_deletion deletion = {.condition = &condition, .time_us = c->synced_us};
    struct container *container;
    bool present = false;
    struct access_need need = {.action = S3_DO_DELETE_OBJECT, .key = c->object};
    int rc = call_container(c, c->account, c->container, &need, false, &container);

    if (rc)
        return rc;
    rc = judge_age(c, container, &present);
    if (rc == 0 && !present)
        rc = sync_note_deletion(c->os, container, c->object, c->synced_us, call_deadline(c));
    container_unref(container);
    if (rc < 0)
        return rc;
    if (!present)
        return 404;
    if (rc == 0)
        rc = swift_delete_object(c, c->container, c->object, &deletion);
    counter_add(container_sync_received, rc == 0);
    if (rc == -E_CONDITION)
        return 409;
    return rc ? rc : 204;
}
