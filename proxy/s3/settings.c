/* After s3_hoist_settings(), operations and policy conditions need to look only at headers. */
#include "proxy/s3/settings.h"

#include <strings.h>

#include "proxy/object/checksum.h"

#define CHECKSUM "x-amz-checksum-"

static bool starts_with(struct slice name, const char *prefix)
{
    return name.size >= strlen(prefix) && strncasecmp((const char *)name.data, prefix, strlen(prefix)) == 0;
}

static bool is_named(struct slice name, const char *text)
{
    return name.size == strlen(text) && starts_with(name, text);
}

static bool is_part_of_signature(struct slice name)
{
    static const char *const names[] = {"x-amz-algorithm",      "x-amz-credential",    "x-amz-date",
                                        "x-amz-expires",        "x-amz-signedheaders", "x-amz-signature",
                                        "x-amz-security-token", "x-amz-content-sha256"};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (is_named(name, names[i]))
            return true;
    return false;
}

/* The JavaScript SDK presigns the checksum of the body that it has, which is none. */
static bool is_checksum_of_nothing(const struct http_query *setting)
{
    uint8_t sent[CHECKSUM_BYTES_MAX], empty[CHECKSUM_BYTES_MAX];
    struct checksum checksum;

    if (!starts_with(setting->name, CHECKSUM))
        return false;
    enum checksum_kind kind = checksum_kind_of(slice_from(setting->name, strlen(CHECKSUM)));
    if (kind == CHECKSUM_NONE || checksum_parse(kind, setting->value, sent, NULL))
        return false;
    checksum_init(&checksum, kind);
    checksum_end(&checksum, empty);
    return memcmp(sent, empty, checksum_size(kind)) == 0;
}

static int hoist(struct s3_call *c, const struct http_query *setting)
{
    struct http_request *rq = c->rq;
    struct slice value = slice_trim(setting->value.data ? setting->value : SLICE(""));

    if (!http_is_token(setting->name) || !http_is_value(value))
        return s3_errorf(c, S3_INVALID_ARGUMENT,
                         "An x-amz- parameter has a character that no header may have.");
    const char *name = arena_str(c->arena, setting->name);
    if (!name)
        return -ENOMEM;
    struct slice header = http_header(rq, name);
    if (header.data)
        return slice_equal(header, value) ? 0
                                          : s3_errorf(c, S3_INVALID_ARGUMENT, "%.100s is given twice.", name);
    if (c->hoisted == 0) {
        struct http_header *more =
            arena_array(c->arena, struct http_header, rq->header_count + rq->query_count);
        if (!more)
            return -ENOMEM;
        for (uint32_t i = 0; i < rq->header_count; i++)
            more[i] = rq->headers[i];
        rq->headers = more;
    }
    rq->headers[rq->header_count++] = (struct http_header){setting->name, value};
    c->hoisted++;
    return 0;
}

int s3_hoist_settings(struct s3_call *c)
{
    for (uint32_t i = 0; i < c->rq->query_count; i++) {
        const struct http_query *q = &c->rq->query[i];
        if (!starts_with(q->name, "x-amz-") || is_part_of_signature(q->name) || is_checksum_of_nothing(q))
            continue;
        int rc = hoist(c, q);
        if (rc)
            return rc;
    }
    return 0;
}

static bool is_unsupported(struct slice name)
{
    static const char *const prefixes[] = {
        /* AWS's. */
        CHECKSUM "sha512", CHECKSUM "md5", CHECKSUM "xxhash", "x-amz-object-lock-event-hold", "x-amz-mfa",
        "x-amz-if-match-initiated-time", "x-amz-bucket-namespace",
        /* MinIO's. */
        "x-amz-meta-snowball-auto-extract", "x-minio-extract", "x-minio-force-", "x-minio-source-"};

    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++)
        if (starts_with(name, prefixes[i]))
            return true;
    return false;
}

int s3_refuse_unsupported(struct s3_call *c)
{
    const struct http_request *rq = c->rq;

    for (const struct http_header *h = rq->headers; h < rq->headers + rq->header_count; h++)
        if (is_unsupported(h->name) && !is_named(h->value, "false"))
            return s3_errorf(c, S3_NOT_IMPLEMENTED, "The header %.*s is not implemented.",
                             SLICE_ARG(h->name));
    if (slice_starts(rq->path, SLICE("/minio/admin/v")) && !c->virtual_host)
        return s3_errorf(c, S3_NOT_IMPLEMENTED, "MinIO's admin API is not implemented: use Keystone or IAM.");
    if (!c->key.size && rq->query_count && s3_query(c, "events").data)
        return s3_errorf(c, S3_NOT_IMPLEMENTED, "MinIO's ListenBucketNotification is not implemented.");
    return 0;
}
