/* proxy/s3/access_keys.c - a request as bucket policies see it: principal and condition keys.
 *
 * AWS: "Policy condition keys" of the S3 user guide and of the service authorization reference. */
#include <strings.h>
#include <stdio.h>

#include "base/words.h"
#include "proxy/kms/objects.h"
#include "proxy/s3/access.h"
#include "proxy/s3/docs.h"

#define SSE_KEY "s3:x-amz-server-side-encryption"

enum { TAGS_MAX = 50 };

/* --- The requester. --- */

static void add_signature(struct policy_keys *k, const struct s3_call *c)
{
    if (!c->who)
        return;
    policy_key_add(k, SLICE("s3:authType"), c->post ? SLICE("POST") : c->query_auth ? SLICE("REST-QUERY-STRING") : SLICE("REST-HEADER"));
    policy_key_add(k, SLICE("s3:signatureversion"), c->v2 ? SLICE("AWS") : SLICE("AWS4-HMAC-SHA256"));
    if (c->signed_s)
        policy_key_number(k, "s3:signatureAge", (env_wall(c->rq->env) / NS_PER_S - c->signed_s) * 1000);
}

/* --- The request. --- */

static void add_request_tags(struct policy_keys *k, const struct s3_call *c)
{
    struct slice text = s3_header(c, "x-amz-tagging");

    for (uint32_t i = 0; text.size && i < TAGS_MAX; i++) {
        struct slice value = slice_cut(&text, '&'), key = slice_cut(&value, '=');

        if (http_unquote(k->arena, key, true, &key) || http_unquote(k->arena, value, true, &value)) {
            k->full = true;
            return;
        }
        policy_key_named(k, "s3:RequestObjectTag/", key, value);
        policy_key_add(k, SLICE("s3:RequestObjectTagKeys"), key);
    }
    for (uint32_t i = 0; i < c->tag_count; i++) {
        policy_key_named(k, "s3:RequestObjectTag/", c->tags[i].name, c->tags[i].value);
        policy_key_add(k, SLICE("s3:RequestObjectTagKeys"), c->tags[i].name);
    }
}

/* x-amz-* headers are keys by their own names; one with several lines has several values. */
static bool is_repeated(const struct http_request *rq, const struct http_header *h)
{
    for (uint32_t i = 0; i < rq->header_count; i++) {
        struct slice name = rq->headers[i].name;

        if (name.size == h->name.size && strncasecmp((const char *)name.data, (const char *)h->name.data, name.size) == 0)
            return name.data != h->name.data;
    }
    return false;
}

static void add_headers(struct policy_keys *k, const struct s3_call *c)
{
    struct http_header h;
    uint32_t           at = 0;

    while (http_header_prefix(c->rq, "x-amz-", &at, &h)) {
        if (is_repeated(c->rq, &h))
            continue;   /* The first line takes effect, so it alone is judged. */
        if (c->op && c->op->query && strcmp(c->op->query, "tagging") == 0 && slice_is_nocase(h.name, "x-amz-tagging"))
            continue;   /* It has no effect there, and must not pass for an upload with tags. */
        char *name = text_lower(arena_printf(k->arena, "s3:%.*s", SLICE_ARG(h.name)));
        policy_key_add(k, slice_str(name), h.value.data ? h.value : slice_of("", 0));
    }
}

static void add_query(struct policy_keys *k, const struct s3_call *c)
{
    static const struct { const char *query, *name; } known[] = {
        { "prefix", "s3:prefix" }, { "delimiter", "s3:delimiter" }, { "max-keys", "s3:max-keys" },
        { "versionId", "s3:VersionId" },
    };

    for (size_t i = 0; i < sizeof known / sizeof *known && c->rq->query_count; i++)
        policy_key_add(k, slice_str(known[i].name), s3_query(c, known[i].query));
}

static void add_lock(struct policy_keys *k, const struct s3_call *c)
{
    struct slice          until = s3_header(c, "x-amz-object-lock-retain-until-date");
    uint64_t              until_us;

    policy_key_add(k, SLICE("s3:object-lock-mode"), s3_header(c, "x-amz-object-lock-mode"));
    policy_key_add(k, SLICE("s3:object-lock-legal-hold"), s3_header(c, "x-amz-object-lock-legal-hold"));
    policy_key_add(k, SLICE("s3:object-lock-retain-until-date"), until);
    if (until.size && time_parse(until, &until_us))
        policy_key_number(k, "s3:object-lock-remaining-retention-days",
                   ((int64_t)(until_us / 1000000) - env_wall(c->rq->env) / NS_PER_S) / (24 * 3600));
}

/* Clients send these headers only when the upload begins. */
static void add_upload(struct policy_keys *k, const struct s3_call *c, const Rs__Encryption *encryption)
{
    if (encryption->kind == ENCRYPTION_CUSTOMER) {
        policy_key_add(k, SLICE(SSE_KEY "-customer-algorithm"), SLICE("AES256"));
        return;
    }
    policy_key_add(k, SLICE(SSE_KEY), encryption->kind == ENCRYPTION_KMS ? SLICE("aws:kms") : SLICE("AES256"));
    if (encryption->kind == ENCRYPTION_KMS)
        policy_key_add(k, SLICE(SSE_KEY "-aws-kms-key-id"), kms_arn_of_blob(c->s3->kms, s3_pb(encryption->kms_blob), k->arena));
}

void s3_add_policy_keys(struct policy_keys *k, const void *ctx)
{
    const struct s3_asking *asking = ctx;
    const struct s3_call   *c = asking->c;

    add_signature(k, c);
    add_query(k, c);
    policy_key_add(k, SLICE("s3:prefix"), asking->need.prefix);
    add_headers(k, c);
    if (asking->need.upload)
        add_upload(k, c, asking->need.upload);
    policy_key_add(k, SLICE("s3:if-match"), s3_header(c, "If-Match"));
    policy_key_add(k, SLICE("s3:if-none-match"), s3_header(c, "If-None-Match"));
    add_request_tags(k, c);
    add_lock(k, c);
}
