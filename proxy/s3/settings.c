/* After s3_hoist_settings(), operations and policy conditions need to look only at headers. */
#include "proxy/s3/settings.h"

#include <strings.h>

#include "base/words.h"
#include "proxy/object/checksum.h"

#define CHECKSUM "x-amz-checksum-"

static bool is_part_of_signature(struct slice name)
{
    static const char *const names[] = {"x-amz-algorithm",      "x-amz-credential",    "x-amz-date",
                                        "x-amz-expires",        "x-amz-signedheaders", "x-amz-signature",
                                        "x-amz-security-token", "x-amz-content-sha256"};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (slice_is_nocase(name, names[i]))
            return true;
    return false;
}

/* The JavaScript SDK presigns the checksum of the body that it has, which is none. */
static bool is_checksum_of_nothing(const struct http_query *setting)
{
    uint8_t sent[CHECKSUM_BYTES_MAX], empty[CHECKSUM_BYTES_MAX];
    struct checksum checksum;

    if (!slice_starts_nocase(setting->name, slice_str(CHECKSUM)))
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
        if (!slice_starts_nocase(q->name, slice_str("x-amz-")) || is_part_of_signature(q->name) ||
            is_checksum_of_nothing(q))
            continue;
        int rc = hoist(c, q);
        if (rc)
            return rc;
    }
    return 0;
}

/* --- Headers --- */

static bool is_unsupported(const struct http_header *header)
{
    static const char *const prefixes[] = {
        /* AWS's. */
        CHECKSUM "sha512", CHECKSUM "md5", CHECKSUM "xxhash", "x-amz-object-lock-event-hold", "x-amz-mfa",
        "x-amz-if-match-initiated-time", "x-amz-confirm-remove-self-bucket-access",
        "x-amz-write-offset-bytes", "x-amz-request-route",
        /* MinIO's. */
        "x-amz-meta-snowball-auto-extract", "x-minio-"};

    if (slice_is_nocase(header->name, "x-amz-bucket-namespace"))
        return !slice_is_nocase(header->value, "global");
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++)
        if (slice_starts_nocase(header->name, slice_str(prefixes[i])))
            return !slice_is_nocase(header->value, "false");
    return false;
}

static bool is_listed(struct slice word, const char *list)
{
    for (struct slice rest = slice_str(list), one; (one = slice_next_word(&rest, " ")).size;)
        if (slice_equal_nocase(one, word))
            return true;
    return false;
}

static bool names_unsupported_checksum(const struct http_header *header)
{
    struct slice algorithm = header->value;

    if (slice_is_nocase(header->name, "x-amz-trailer") && slice_starts_nocase(algorithm, slice_str(CHECKSUM)))
        algorithm = slice_from(algorithm, strlen(CHECKSUM));
    else if (!is_listed(header->name, "x-amz-sdk-checksum-algorithm x-amz-checksum-algorithm"))
        return false;
    return is_listed(algorithm, "SHA512 MD5 XXHASH64 XXHASH3 XXHASH128");
}

/* The values of a header whose operations would take any other for its absence. NULL: no such header. */
static const char *choices_of(struct slice name)
{
    static const char *const choices[][2] = {
        {"x-amz-bypass-governance-retention", "true false"},
        {"x-amz-checksum-mode", "ENABLED DISABLED"},
        {"x-amz-sdk-checksum-algorithm", "CRC32 CRC32C CRC64NVME SHA1 SHA256"},
        {"x-amz-server-side-encryption-bucket-key-enabled", "true false"},
        {"x-amz-skip-destination-validation", "true false"},
        /* These have nothing to act on: no bucket bills its requesters, and no object is archived or annotated. */
        {"x-amz-request-payer", "requester"},
        {"x-amz-optional-object-attributes", "RestoreStatus"},
        {"x-amz-object-annotation-directive", "COPY EXCLUDE"}};

    for (size_t i = 0; i < sizeof choices / sizeof choices[0]; i++)
        if (slice_is_nocase(name, choices[i][0]))
            return choices[i][1];
    return NULL;
}

int s3_check_headers(struct s3_call *c)
{
    const struct http_request *rq = c->rq;

    for (const struct http_header *h = rq->headers; h < rq->headers + rq->header_count; h++) {
        if (!slice_starts_nocase(h->name, slice_str("x-")))
            continue;
        if (is_unsupported(h))
            return s3_errorf(c, S3_NOT_IMPLEMENTED, "The header %.*s is not implemented.",
                             SLICE_ARG(h->name));
        if (names_unsupported_checksum(h))
            return s3_errorf(c, S3_NOT_IMPLEMENTED, "%.*s: %.*s is not implemented.", SLICE_ARG(h->name),
                             SLICE_ARG(h->value));
        const char *choices = choices_of(h->name);
        if (choices && h->value.size && !is_listed(h->value, choices))
            return s3_errorf(c, S3_INVALID_ARGUMENT, "%.*s must be one of: %s.", SLICE_ARG(h->name), choices);
    }
    return 0;
}

/* --- Operations --- */

static int refuse_minio_path(struct s3_call *c)
{
    static const char *const paths[][2] = {
        {"/minio/admin/v", "admin API is not implemented: use Keystone or IAM"},
        {"/minio/kms/v", "KMS API is not implemented: use AWS's"},
        {"/minio/health/cluster", "cluster probe is not implemented: use 'ringstack health'"},
        {"/minio/v2/metrics/", "metrics are not implemented: use /metrics on the metrics port"},
        {"/minio/metrics/v3", "metrics are not implemented: use /metrics on the metrics port"},
        {"/minio/prometheus/metrics", "metrics are not implemented: use /metrics on the metrics port"}};

    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++)
        if (slice_starts(c->rq->path, slice_str(paths[i][0])))
            return s3_errorf(c, S3_NOT_IMPLEMENTED, "MinIO's %s.", paths[i][1]);
    return 0;
}

int s3_refuse_unsupported(struct s3_call *c)
{
    /* Without a row in ops.c, these would be taken for the plain operation: a write, or a deletion. */
    static const char *const of_objects = "annotation append encryption renameObject lambdaArn";
    static const char *const of_buckets =
        "abac session metadataAnnotationTable metadataConfiguration metadataInventoryTable "
        "metadataJournalTable "
        "metadataTable replication-check replication-metrics replication-reset replication-reset-status";
    const char *unsupported = c->key.size      ? of_objects
                              : c->bucket.size ? of_buckets
                                               : "max-directory-buckets";
    int rc = c->virtual_host ? 0 : refuse_minio_path(c);

    if (rc)
        return rc;
    for (const struct http_query *q = c->rq->query; q < c->rq->query + c->rq->query_count; q++) {
        if (is_listed(q->name, unsupported))
            return s3_errorf(c, S3_NOT_IMPLEMENTED, "The subresource ?%.*s is not implemented.",
                             SLICE_ARG(q->name));
        if (!c->key.size && slice_is_nocase(q->name, "events"))
            return s3_errorf(c, S3_NOT_IMPLEMENTED, "MinIO's ListenBucketNotification is not implemented.");
    }
    return s3_check_headers(c);
}

int s3_check_parameters(struct s3_call *c)
{
    bool creates = c->op->level == S3_OBJECT && c->op->action == S3_DO_PUT_OBJECT;

    if (creates && c->version.given)
        return s3_bad_argument(c, "versionId", s3_query(c, "versionId"),
                               "This operation does not accept a versionId.");
    if (creates && !c->op->query && s3_query(c, "partNumber").data)
        return s3_bad_argument(c, "partNumber", s3_query(c, "partNumber"), "partNumber needs an uploadId.");
    return 0;
}
