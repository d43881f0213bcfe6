/* proxy/backup/target/request.c - the URL and headers of a call, signed with AWS Signature Version 4. */
#include <stdlib.h>

#include "base/http/client.h"
#include "base/text.h"
#include "base/words.h"
#include "proxy/aws/auth.h"
#include "proxy/backup/target/private.h"

enum { OWN_HEADERS = 5, HEADERS_BYTES_MAX = 256 * 1024 };

struct draft {
    const struct target_settings *settings;
    struct arena *arena;
    struct slice path, query;
    struct target_header *headers;
    uint32_t count;
};

static struct slice path_of(const Rs__Target *target, const char *root, const struct target_call *call,
                            struct arena *arena)
{
    const char *bucket = call->bucket ? call->bucket : target->bucket;
    const char *prefix = call->bucket || call->key.size == 0 ? "" : target->prefix;
    struct slice quoted = http_quote(arena, slice_str(bucket), NULL), key = http_quote(arena, call->key, "/");

    if (!quoted.data || !key.data)
        return SLICE_NONE;
    return slice_str(arena_printf(arena, "%s/%.*s%s%s%.*s", strcmp(root, "/") == 0 ? "" : root,
                                  SLICE_ARG(quoted), key.size ? "/" : "", prefix, SLICE_ARG(key)));
}

static bool is_header(const struct target_header *header)
{
    for (const uint8_t *c = (const uint8_t *)header->name; *c; c++)
        if (*c <= ' ' || *c > '~' || *c == ':' || *c == ';')
            return false;
    for (const uint8_t *c = (const uint8_t *)header->value; *c; c++)
        if ((*c < ' ' && *c != '\t') || *c == 0x7f)
            return false;
    return header->name[0] != '\0';
}

/* The first of each name counts. */
static int add_header(struct draft *d, const char *name, const char *value)
{
    char *lower = text_lower(arena_str(d->arena, slice_str(name)));
    const char *trimmed = arena_str(d->arena, slice_trim(slice_str(value)));

    if (!lower || !trimmed)
        return -ENOMEM;
    for (uint32_t i = 0; i < d->count; i++)
        if (strcmp(d->headers[i].name, lower) == 0)
            return 0;
    d->headers[d->count++] = (struct target_header){lower, trimmed};
    return 0;
}

static int compare_headers(const void *a, const void *b)
{
    return strcmp(((const struct target_header *)a)->name, ((const struct target_header *)b)->name);
}

static void add_canonical(struct text *lines, struct text *names, const struct target_header *header)
{
    if (names->size)
        text_lit(names, ";");
    text_add(names, slice_str(header->name));
    text_add(lines, slice_str(header->name));
    text_lit(lines, ":");
    for (const char *rest = header->value; *rest; rest += strspn(rest, " \t")) {
        size_t word = strcspn(rest, " \t");

        text_add(lines, slice_of(rest, word));
        rest += word;
        if (*rest)
            text_lit(lines, " ");
    }
    text_lit(lines, "\n");
}

/* The value of the Authorization header; NULL without memory. */
static const char *authorization(struct draft *d, const char *method, const char *sha256, const char *now)
{
    const Rs__Target *target = &d->settings->record;
    const char *scope = arena_printf(d->arena, "%.8s/%s/s3/aws4_request", now, target->region), *value = NULL;
    struct text lines = {.limit = HEADERS_BYTES_MAX}, names = {.limit = HEADERS_BYTES_MAX};
    char signature[AWS_SIGNATURE_MAX];
    uint8_t key[SHA256_BYTES];
    struct slice canonical;

    qsort(d->headers, d->count, sizeof *d->headers, compare_headers);
    for (uint32_t i = 0; i < d->count; i++)
        add_canonical(&lines, &names, &d->headers[i]);
    const struct sigv4_request request = {.method = slice_str(method),
                                          .path = d->path,
                                          .query = d->query,
                                          .headers = text_slice(&lines),
                                          .signed_headers = text_slice(&names),
                                          .payload_hash = slice_str(sha256),
                                          .timestamp = slice_str(now),
                                          .scope = slice_str(scope)};
    struct slice to_sign = sigv4_string_to_sign(d->arena, &request, &canonical);
    if (to_sign.data && !lines.failed && !names.failed &&
        sigv4_signing_key(slice_str(d->settings->secret), slice_of(now, 8), slice_str(target->region),
                          SLICE("s3"), key) == 0) {
        sigv4_sign(key, to_sign, signature);
        value = arena_printf(d->arena, "AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%.*s, Signature=%s",
                             target->access_key, scope, SLICE_ARG(request.signed_headers), signature);
    }
    text_done(&lines);
    text_done(&names);
    return value;
}

static int sign(struct draft *d, const char *method, const struct target_payload *payload, int64_t now_s)
{
    char now[S3_TIMESTAMP + 1] = "";

    s3_timestamp(now_s, now);
    if (add_header(d, "x-amz-date", now) || add_header(d, "x-amz-content-sha256", payload->sha256) ||
        (payload->md5[0] && add_header(d, "content-md5", payload->md5)))
        return -ENOMEM;
    const char *value = authorization(d, method, payload->sha256, now);
    return value ? add_header(d, "authorization", value) : -ENOMEM;
}

static int finish(const struct draft *d, const struct http_url *url, struct target_request *ret)
{
    ret->url = arena_printf(d->arena, "%s://%s%.*s%s%.*s", url->tls ? "https" : "http", url->authority,
                            SLICE_ARG(d->path), d->query.size ? "?" : "", SLICE_ARG(d->query));
    ret->lines = arena_array(d->arena, const char *, d->count);
    ret->line_count = d->count;
    if (!ret->url || !ret->lines)
        return -ENOMEM;
    for (uint32_t i = 0; i < d->count; i++) {
        const struct target_header *h = &d->headers[i];

        ret->lines[i] = arena_printf(d->arena, "%s%s%s", h->name, h->value[0] ? ": " : ";", h->value);
        if (!ret->lines[i])
            return -ENOMEM;
    }
    return 0;
}

int target_request_make(const struct target_settings *settings, const struct target_call *call,
                        const struct target_payload *payload, int64_t now_s, struct arena *arena,
                        struct target_request *ret_request, struct error *err)
{
    const Rs__Target *target = &settings->record;
    struct draft d = {.settings = settings, .arena = arena};
    struct http_url url;

    if (!call->bucket && !target->bucket[0])
        return error_set(err, -E_CONFLICT, "target '%s' has no bucket for backups", target->name);
    if (call->header_count > TARGET_HEADERS_MAX)
        return error_set(err, -E_LIMIT, "a request to a target has at most %d headers", TARGET_HEADERS_MAX);
    if (http_url_parse(target->endpoint, &url) != 0 ||
        (call->key.size && memchr(call->key.data, 0, call->key.size)))
        return error_set(err, -E_SYNTAX, "target '%s': the endpoint or the key is not valid", target->name);
    d.path = path_of(target, url.target, call, arena);
    d.query = aws_canonical_query(arena, call->query, call->query_count, NULL, AWS_SORT_ENCODED);
    d.headers = arena_array(arena, struct target_header, call->header_count + OWN_HEADERS);
    int rc = d.path.data && d.query.data && d.headers ? add_header(&d, "host", url.authority) : -ENOMEM;
    for (uint32_t i = 0; rc == 0 && i < call->header_count; i++) {
        if (!is_header(&call->headers[i]))
            return error_set(err, -E_SYNTAX,
                             "a header cannot be sent to target '%s': it has a control character",
                             target->name);
        rc = add_header(&d, call->headers[i].name, call->headers[i].value);
    }
    if (rc == 0 && !target->realm[0])
        rc = sign(&d, call->method, payload, now_s);
    if (rc == 0)
        rc = finish(&d, &url, ret_request);
    return rc ? error_set(err, rc, "no memory") : 0;
}
