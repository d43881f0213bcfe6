/* Container sync: sends an object, or its deletion, with its timestamp. The other end keeps the newer one. */
#include <jansson.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/base64.h"
#include "base/counter.h"
#include "base/hex.h"
#include "base/text.h"
#include "proxy/object/manifest.h"
#include "proxy/replication/look.h"

COUNTER(container_sync_puts, "Objects that container sync has sent.");
COUNTER(container_sync_compared,
        "Objects whose copies a comparison has looked for in the container that they sync to.");
COUNTER(container_sync_deletes, "Deletions that container sync has sent.");

enum { SIGNED_BYTES_MAX = 32 * 1024, TIMESTAMP_SIZE = 32, MANIFEST_ARENA_BYTES = 32 * 1024 * 1024 };

int sync_signature(const char *realm_key, const struct sync_signed *request,
                   char ret_hex[SYNC_SIGNATURE_SIZE])
{
    const struct slice lines[] = {request->method, request->path, request->timestamp, request->nonce,
                                  request->user_key};
    struct text text = {.limit = SIGNED_BYTES_MAX};
    uint8_t digest[EVP_MAX_MD_SIZE];
    unsigned size = 0;

    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        text_add(&text, i ? SLICE("\n") : SLICE(""));
        text_add(&text, lines[i]);
    }
    bool done = !text.failed && HMAC(EVP_sha1(), realm_key, (int)strlen(realm_key),
                                     (const uint8_t *)text.data, text.size, digest, &size);
    text_done(&text);
    if (done)
        hex_encode(ret_hex, digest, SYNC_SIGNATURE_SIZE / 2);
    return done ? 0 : -ENOMEM;
}

struct syncing {
    struct look *look;
    struct slice user_key, key; /* The second is "container/object". */
    const char *account;
};

static void timestamp_text(uint64_t us, char text[TIMESTAMP_SIZE])
{
    snprintf(text, TIMESTAMP_SIZE, "%010llu.%05llu", (unsigned long long)(us / US_PER_S),
             (unsigned long long)(us % US_PER_S / 10));
}

static const char *path_of_url(const char *url)
{
    const char *host = strstr(url, "//"), *path = host ? strchr(host + 2, '/') : NULL;

    return path ? path : "";
}

/* NULL: no memory. */
static struct look_request *signed_request(struct syncing *s, const char *method, uint64_t time_us)
{
    struct look *look = s->look;
    struct arena *arena = &look->arena;
    const Rs__Target *target = target_client_record(*look->client);
    char timestamp[TIMESTAMP_SIZE], nonce[33], signature[SYNC_SIGNATURE_SIZE];
    uint8_t random[16];

    timestamp_text(time_us, timestamp);
    env_random(look->env, random, sizeof random);
    hex_encode(nonce, random, sizeof random);
    const char *names = arena_printf(arena, "/%s/%.*s", s->account, SLICE_ARG(s->key));
    struct slice quoted = http_quote(arena, slice_str(names), "/");
    const char *path = arena_printf(arena, "%s%.*s", path_of_url(target->endpoint), SLICE_ARG(quoted));
    struct sync_signed what = {slice_str(method), slice_str(path), slice_str(timestamp), slice_str(nonce),
                               s->user_key};
    if (!quoted.size || !path || sync_signature(target_client_secret(*look->client), &what, signature))
        return NULL;
    const char *auth = arena_printf(arena, "%s %s %s", target->realm, nonce, signature);
    struct look_request *request = auth ? look_request(look, method, s->account, s->key) : NULL;
    look_header(request, "x-timestamp", slice_str(timestamp));
    look_header(request, "x-container-sync-auth", slice_str(auth));
    return request;
}

/* --- Objects --- */

static json_t *segment_json(const Rs__Segment *segment, struct arena *arena)
{
    char time[TIME_ISO_MAX];

    if (segment->data.len) {
        char *text = arena_alloc(arena, BASE64_SIZE(segment->data.len));
        if (text)
            base64_encode(text, segment->data.data, segment->data.len);
        return json_pack("{ss}", "data", text);
    }
    time_iso(segment->modified_us, time);
    const char *name = arena_printf(arena, "/%.*s/%.*s", SLICE_ARG(pb_slice(segment->container)),
                                    SLICE_ARG(pb_slice(segment->object)));
    json_t *range = segment->ranged ? json_sprintf("%llu-%llu", (unsigned long long)segment->first,
                                                   (unsigned long long)(segment->first + segment->length - 1))
                                    : NULL;
    return json_pack("{ss sI ss ss ss so* so*}", "name", name, "bytes", (json_int_t)segment->size, "hash",
                     arena_str(arena, pb_slice(segment->etag)), "content_type",
                     arena_str(arena, pb_slice(segment->content_type)), "last_modified", time, "range", range,
                     "sub_slo", segment->manifest ? json_true() : NULL);
}

/* As Swift stores it. The caller frees '*ret_json'. */
WAITS static int manifest_json(struct look *look, const struct object *object, char **ret_json)
{
    json_t *array = json_array();
    Rs__SegmentList *list = NULL;
    struct arena arena;

    arena_init(&arena, MANIFEST_ARENA_BYTES);
    int rc = manifest_segments(look->objects, object, look_deadline(look), &arena, &list, &look->err);
    for (size_t i = 0; rc == 0 && i < list->n_segments; i++)
        rc = json_array_append_new(array, segment_json(list->segments[i], &arena)) ? -ENOMEM : 0;
    *ret_json = rc ? NULL : json_dumps(array, 0);
    json_decref(array);
    arena_done(&arena);
    return rc || *ret_json ? rc : -ENOMEM;
}

static void describe(struct look_request *request, const struct object *object)
{
    const Rs__ObjectMeta *meta = object->meta;
    struct symlink link = symlink_of(meta);
    char text[33];

    look_header(request, "content-type", pb_slice(meta->content_type));
    look_items(request, "x-object-meta-", meta->meta, meta->n_meta);
    for (size_t i = 0; i < meta->n_headers; i++)
        if (!slice_starts(pb_slice(meta->headers[i]->name), SLICE("x-symlink-")) &&
            !slice_starts(pb_slice(meta->headers[i]->name), SLICE("x-amz-")))
            look_items(request, "", &meta->headers[i], 1);
    look_header(request, "x-symlink-target", link.target);
    look_header(request, "x-symlink-target-account", link.account);
    look_header(request, "x-symlink-target-etag", link.etag);
    look_header(request, "x-symlink-target-bytes", link.bytes);
    if (meta->encryption) /* Ringstack then encrypts its copy. Swift ignores the header. */
        look_header(request, "x-amz-server-side-encryption", SLICE("AES256"));
    if (meta->manifest)
        look_header(request, "x-static-large-object", SLICE("True"));
    else if (!meta->upload.len && meta->etag.len == 16)
        look_header(request, "etag", slice_of(text, hex_encode(text, meta->etag.data, meta->etag.len)));
    snprintf(text, sizeof text, "%llu", (unsigned long long)object->value->expires_s);
    if (object->value->expires_s)
        look_header(request, "x-delete-at", slice_str(text));
}

static bool is_comparison(const struct look *look)
{
    for (const struct look_cause *cause = look->causes; cause; cause = cause->next)
        if (cause->event->type == REPLICATE_NAME && cause->event->rule.len)
            return true;
    return false;
}

/* Only a plain object has the same ETag at both ends. Release 0.3 shows neither an ETag nor the size. */
static bool has_other_bytes(const struct object *object, const struct target_answer *answer)
{
    const Rs__ObjectMeta *meta = object->meta;
    struct slice etag = slice_str(target_answer_header(answer, "etag"));

    if (manifest_kind(meta) != MANIFEST_NONE || symlink_of(meta).target.size || meta->upload.len)
        return false;
    return etag.size && !look_is_etag_of(meta, etag);
}

/* The other end has the object, or a newer one. */
WAITS static int is_there(struct syncing *s, const struct object *object, bool *ret_there)
{
    uint64_t time_us = object->meta->modified_us;
    struct look_request *request = signed_request(s, "HEAD", time_us);
    char own[TIMESTAMP_SIZE];

    look_query(request, "symlink", SLICE("get"));
    int rc = look_send(request);
    timestamp_text(time_us, own);
    *ret_there = rc == 0 && strcmp(target_answer_header(&request->answer, "x-timestamp"), own) >= 0;
    /* Sending it again would change nothing: only a later timestamp wins. */
    if (rc == 0 && strcmp(target_answer_header(&request->answer, "x-timestamp"), own) == 0 &&
        has_other_bytes(object, &request->answer)) {
        s->look->blame = BLAME_REFUSED;
        return error_set(&s->look->err, -E_CORRUPT,
                         "the copy of an object has other bytes; store this object again: %.*s",
                         SLICE_ARG(s->look->name));
    }
    if (rc != -ENOENT)
        return rc;
    s->look->blame = BLAME_HERE;
    return 0;
}

WAITS static int send_object(struct syncing *s, const struct object *object)
{
    struct look *look = s->look;
    const Rs__ObjectMeta *meta = object->meta;
    bool there = false;
    char *json = NULL;

    if (meta->encryption && meta->encryption->kind != ENCRYPTION_S3)
        return look_refuse(look, -ENOTSUP, "container sync cannot read objects under SSE-C or SSE-KMS");
    bool large = object->size > LOOK_SMALL_BYTES, compared = is_comparison(look);
    if (large && !compared && !look->may_stream)
        return -EFBIG;
    int rc = large || compared ? is_there(s, object, &there) : 0;
    counter_add(container_sync_compared, rc == 0 && compared);
    if (rc || there)
        return rc;
    struct look_request *request = signed_request(s, "PUT", meta->modified_us);
    if (!request)
        return -ENOMEM;
    describe(request, object);
    rc = meta->manifest ? manifest_json(look, object, &json) : look_body(request, object, 0, object->size);
    if (json)
        request->call.body = slice_str(json);
    if (rc == 0)
        rc = look_send(request);
    free(json);
    counter_add(container_sync_puts, rc == 0);
    return rc == -E_CONFLICT ? 0 : rc;
}

/* --- Deletions --- */

static bool is_deletion_here(const struct look *look, const Rs__Event *event)
{
    return event->type == REPLICATE_DELETION && event->intent &&
           slice_equal(pb_slice(event->intent->container),
                       slice_of(look->container->shard.id, SHARD_ID_BYTES)) &&
           slice_equal(pb_slice(event->rule), container_document(look->container, SYNC_TO_DOCUMENT));
}

WAITS static int send_deletion(struct syncing *s)
{
    uint64_t time_us = 0;

    for (struct look_cause *cause = s->look->causes; cause; cause = cause->next)
        if (is_deletion_here(s->look, cause->event) && cause->event->intent->modified_us > time_us)
            time_us = cause->event->intent->modified_us;
    if (time_us == 0)
        return 0;
    for (struct look_cause *cause = s->look->causes; cause; cause = cause->next)
        cause->seen = cause->seen || cause->event->type == REPLICATE_DELETION;
    int rc = look_send(signed_request(s, "DELETE", time_us));
    counter_add(container_sync_deletes, rc == 0);
    return rc == -ENOENT || rc == -E_CONFLICT ? 0 : rc;
}

/* --- The name --- */

WAITS static int prepare(struct syncing *s, const struct sync_to *to)
{
    struct look *look = s->look;
    struct slice account, container;

    if (http_unquote(&look->arena, to->account, false, &account) ||
        http_unquote(&look->arena, to->container, false, &container))
        return -ENOMEM;
    s->account = arena_str(&look->arena, account);
    s->key = slice_str(arena_printf(&look->arena, "%.*s/%.*s", SLICE_ARG(container), SLICE_ARG(look->name)));
    if (!s->account || !s->key.size)
        return -ENOMEM;
    if (!s->user_key.size)
        return look_refuse(look, -E_FORBIDDEN, "the container has no X-Container-Sync-Key");
    return look_connect(look);
}

/* A write that is older than the object would lose at the other end, so it is as good as over. */
static bool has_news(struct look *look, const Rs__ObjectMeta *meta)
{
    bool news = false;

    for (struct look_cause *cause = look->causes; cause; cause = cause->next) {
        if (cause->event->type == REPLICATE_NAME && meta->modified_us > cause->event->time_us)
            cause->seen = true;
        news = news || cause->seen || !cause->repeated;
    }
    return news;
}

int look_swift(struct look *look)
{
    struct syncing s = {.look = look, .user_key = container_document(look->container, SYNC_KEY_DOCUMENT)};
    struct object object;
    struct sync_to to;
    int rc = object_read(look->objects, look->container, look->name, ROW_FULL, look_deadline(look),
                         &look->arena, &object, &look->err);

    if (rc && rc != -ENOENT)
        return rc;
    bool present = rc == 0;
    if (present)
        look_saw(look, object.meta);
    if (!sync_to_parse(container_document(look->container, SYNC_TO_DOCUMENT), &to) ||
        strcmp(to.target, look->target->name) != 0)
        return 0;
    if (present && !has_news(look, object.meta))
        return 0;
    rc = prepare(&s, &to);
    if (rc == 0)
        rc = present ? send_object(&s, &object) : send_deletion(&s);
    look->target->accepted += rc == 0 && present;
    if (rc == -E_FORBIDDEN) /* A new client has the realm's key as it is now. */
        *look->client = target_client_free(*look->client);
    return rc;
}
