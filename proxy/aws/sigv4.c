/* proxy/aws/sigv4.c - AWS Signature Version 4 in the Authorization header and in the query.
 *
 * Canonical request: method, path (decoded, then encoded once), sorted query, the signed headers (trimmed, runs of
 * blanks made one, equal names joined by commas), their names, and x-amz-content-sha256 as sent. */
#include <stdlib.h>

#include "base/hex.h"
#include "base/text.h"
#include "proxy/aws/auth.h"

/* What the Authorization header or the query says, not verified. */
struct claim {
    struct sigv4_credential credential;
    struct slice signed_headers;
    struct slice signature;       /* Hex as sent. */
    struct slice timestamp;       /* S3_TIMESTAMP bytes. */
    struct slice payload;         /* As it goes into the canonical request. */
    bool         query;
    int          malformed;       /* Which code says that the claim cannot be read. */
};

/* --- Credentials. --- */

bool sigv4_credential_parse(struct slice text, struct sigv4_credential *ret)
{
    return sigv4_scope_parse(text, ret) && ret->access_key.size > 0 && ret->access_key.size <= S3_ACCESS_KEY_MAX;
}

int sigv4_credential_check(const struct s3_auth_options *options, const struct sigv4_credential *credential,
                           struct slice timestamp, int malformed, struct error *err)
{
    if (!slice_equal(credential->date, slice_of(timestamp.data, 8)))
        return error_set(err, malformed, "The credential's date \"%.*s\" is not that of the request's time \"%.*s\".",
                         SLICE_ARG(slice_of(credential->date.data, credential->date.size < 32 ? credential->date.size
                                                                                              : 32)),
                         SLICE_ARG(timestamp));
    struct slice service = options->service.size ? options->service : SLICE("s3");
    if (!slice_equal(credential->service, service))
        return error_set(err, malformed, "The credential's service is wrong; expecting \"%.*s\".", SLICE_ARG(service));
    /* A client may be set up without a region. */
    if (options->region.size && credential->region.size && !slice_equal(credential->region, options->region) &&
        !slice_equal(credential->region, SLICE("us-east-1")))
        return error_set(err, malformed, "The credential's region is wrong; expecting \"%.*s\".",
                         SLICE_ARG(options->region));
    return 0;
}

int sigv4_key(const struct s3_auth_options *options, const struct sigv4_credential *credential, struct s3_auth *auth,
              struct error *err)
{
    auth->access_key = credential->access_key;
    auth->scope = credential->scope;
    int rc = options->keys.signing_key(options->keys.ctx, credential->access_key, credential->date, credential->region,
                                       credential->service, &auth->who, auth->signing_key);
    return rc ? s3_fail(err, rc > 0 ? rc : S3_INVALID_ACCESS_KEY_ID) : 0;
}

/* --- The canonical request. --- */

static bool blank(uint8_t c)
{
    return c == ' ' || c == '\t';
}

static uint8_t *put_trimmed(uint8_t *out, struct slice value)
{
    uint8_t *start = out;

    for (size_t i = 0; i < value.size; i++) {
        if (!blank(value.data[i]))
            *out++ = value.data[i];
        else if (out > start && out[-1] != ' ')
            *out++ = ' ';
    }
    if (out > start && out[-1] == ' ')
        out--;
    return out;
}

/* Case-insensitive against a name that is in lower case already. */
static bool name_is(struct slice name, struct slice lower)
{
    if (name.size != lower.size)
        return false;
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        if (c >= 'A' && c <= 'Z')
            c |= 0x20;
        if (c != lower.data[i])
            return false;
    }
    return true;
}

static bool is_signed(struct slice list, struct slice name)
{
    while (list.size)
        if (name_is(name, slice_cut(&list, ';')))
            return true;
    return false;
}

static uint8_t *put_headers(uint8_t *out, const struct claim *claim, const struct http_request *rq)
{
    struct slice list = claim->signed_headers;

    while (list.size) {
        struct slice name = slice_cut(&list, ';');
        bool         first = true;

        out = slice_put(out, name);
        *out++ = ':';
        if (slice_equal(name, SLICE("host"))) {   /* The one that chooses the bucket; an absolute target may name another than the header. */
            out = put_trimmed(out, rq->host);
            *out++ = '\n';
            continue;
        }
        for (uint32_t i = 0; i < rq->header_count; i++) {
            if (!name_is(rq->headers[i].name, name))
                continue;
            if (!first)
                *out++ = ',';
            out = put_trimmed(out, rq->headers[i].value);
            first = false;
        }
        /* Some clients sign these, and a reverse proxy drops them. */
        if (first && slice_equal(name, SLICE("transfer-encoding")))
            out = slice_put(out, SLICE("chunked"));
        if (first && slice_equal(name, SLICE("expect")))
            out = slice_put(out, SLICE("100-continue"));
        *out++ = '\n';
    }
    return out;
}

/* The names ascend, so that none is there twice; the host and every x-amz- header are among them. */
static int check_signed_headers(const struct claim *claim, const struct http_request *rq, struct error *err)
{
    struct slice list = claim->signed_headers, last = SLICE_NONE;

    for (int count = 0; list.size; count++) {
        struct slice name = slice_cut(&list, ';');
        if (count == S3_SIGNED_HEADERS_MAX || name.size == 0 || slice_compare(last, name) >= 0)
            return error_set(err, claim->malformed, "SignedHeaders must be up to %d sorted names in lower case.",
                             S3_SIGNED_HEADERS_MAX);
        last = name;
    }
    bool missing = !is_signed(claim->signed_headers, SLICE("host"));
    for (uint32_t i = 0; i < rq->header_count && !missing; i++) {
        struct slice name = rq->headers[i].name;
        if (name.size > 6 && name_is(slice_of(name.data, 6), SLICE("x-amz-")) &&
            !(claim->query && name_is(name, SLICE("x-amz-content-sha256"))))
            missing = !is_signed(claim->signed_headers, name);
    }
    if (missing)
        return error_set(err, S3_ACCESS_DENIED, "There were headers present in the request which were not signed.");
    return 0;
}

/* In the arena; data NULL when that is full. */
static struct slice string_to_sign(const struct claim *claim, struct http_request *rq, struct slice *ret_canonical)
{
    size_t size = claim->signed_headers.size + S3_SIGNED_HEADERS_MAX * 2 + rq->host.size + sizeof "chunked" + sizeof "100-continue";

    for (uint32_t i = 0; i < rq->header_count; i++)
        size += rq->headers[i].value.size + 1;
    uint8_t *headers = arena_alloc(&rq->arena, size);
    if (!headers)
        return SLICE_NONE;
    struct sigv4_request request = {
        .method = rq->method, .path = rq->path.size ? http_quote(&rq->arena, rq->path, "/") : SLICE("/"),
        .query = aws_canonical_query(&rq->arena, rq->query, rq->query_count, claim->query ? "X-Amz-Signature" : NULL, AWS_SORT_ENCODED),
        .headers = slice_of(headers, (size_t)(put_headers(headers, claim, rq) - headers)), .signed_headers = claim->signed_headers,
        .payload_hash = claim->payload, .timestamp = claim->timestamp, .scope = claim->credential.scope,
    };
    return sigv4_string_to_sign(&rq->arena, &request, ret_canonical);
}

static int verify(const struct s3_auth_options *options, const struct claim *claim, struct http_request *rq,
                  struct s3_auth *auth, struct error *err)
{
    struct slice canonical = SLICE_NONE, to_sign;
    int          rc = check_signed_headers(claim, rq, err);

    if (rc == 0)
        rc = s3_payload_parse(claim->payload, auth, err);
    if (rc == 0)
        rc = sigv4_key(options, &claim->credential, auth, err);
    if (rc)
        return rc;
    to_sign = string_to_sign(claim, rq, &canonical);
    if (!to_sign.data)
        return error_set(err, -ENOMEM, "out of memory");
    sigv4_sign(auth->signing_key, to_sign, auth->signature);
    auth->timestamp = claim->timestamp;
    auth->region = claim->credential.region;
    if (aws_signature_equal(claim->signature, auth->signature))
        return 0;
    auth->string_to_sign = to_sign;
    auth->canonical_request = canonical;
    auth->given = claim->signature;
    auth->who = NULL;
    return s3_fail(err, S3_SIGNATURE_DOES_NOT_MATCH);
}

/* What the canonical request has for the body of another service than S3: its hash, whatever a header says. */
static struct slice body_hash(const struct s3_auth_options *options, struct arena *arena)
{
    char   *hex = arena_alloc(arena, SHA256_HEX);
    uint8_t digest[SHA256_BYTES];

    if (!hex)
        return SLICE_NONE;
    hash_sha256(*options->body, digest);
    hex_put(hex, digest, sizeof digest);
    return slice_of(hex, SHA256_HEX);
}

/* --- The Authorization header. --- */

static bool take(struct slice field, struct slice name, struct slice *value)
{
    if (!slice_starts(field, name) || value->data)
        return false;
    *value = slice_trim(slice_from(field, name.size));
    return value->size > 0;
}

static int parse_header(struct slice text, struct claim *claim, struct error *err)
{
    struct slice credential = SLICE_NONE;

    text = slice_trim(slice_from(text, strlen("AWS4-HMAC-SHA256")));
    while (text.size) {
        struct slice field = slice_cut(&text, ',');

        field = slice_trim(field);
        if (!take(field, SLICE("Credential="), &credential) &&
            !take(field, SLICE("SignedHeaders="), &claim->signed_headers) &&
            !take(field, SLICE("Signature="), &claim->signature))
            return s3_fail(err, S3_AUTHORIZATION_HEADER_MALFORMED);
    }
    if (!credential.data || !claim->signed_headers.data || !claim->signature.data)
        return error_set(err, S3_AUTHORIZATION_HEADER_MALFORMED,
                         "The Authorization header needs Credential, SignedHeaders and Signature.");
    if (!sigv4_credential_parse(credential, &claim->credential))
        return error_set(err, S3_AUTHORIZATION_HEADER_MALFORMED,
                         "The credential must be KEY/YYYYMMDD/REGION/SERVICE/aws4_request.");
    return 0;
}

int sigv4_header(const struct s3_auth_options *options, struct http_request *rq, struct s3_auth *auth,
                 struct error *err)
{
    struct claim claim = { .malformed = S3_AUTHORIZATION_HEADER_MALFORMED };
    char        *timestamp = arena_alloc(&rq->arena, S3_TIMESTAMP);
    int          rc = parse_header(http_header(rq, "Authorization"), &claim, err);

    if (rc)
        return rc;
    if (!timestamp)
        return error_set(err, -ENOMEM, "out of memory");
    rc = s3_request_time(options, rq, &auth->signed_s, err);
    if (rc)
        return rc;
    s3_timestamp(auth->signed_s, timestamp);
    claim.timestamp = slice_of(timestamp, S3_TIMESTAMP);
    rc = sigv4_credential_check(options, &claim.credential, claim.timestamp, claim.malformed, err);
    if (rc)
        return rc;
    claim.payload = options->body ? body_hash(options, &rq->arena) : http_header(rq, "x-amz-content-sha256");
    if (!claim.payload.size && options->body)
        return error_set(err, -ENOMEM, "out of memory");
    if (!claim.payload.size)
        return error_set(err, S3_MISSING_SECURITY_HEADER,
                         "Missing required header for this request: x-amz-content-sha256");
    return verify(options, &claim, rq, auth, err);
}

/* --- The query. --- */

static bool number(struct slice text, int64_t *ret)
{
    bool     minus = text.size && text.data[0] == '-';
    uint64_t value;

    if (minus)
        text = slice_from(text, 1);
    if (text.size > 15 || !slice_u64(text, &value))
        return false;
    *ret = minus ? -(int64_t)value : (int64_t)value;
    return true;
}

static int check_expiry(const struct s3_auth_options *options, const struct http_request *rq, int64_t signed_s,
                        struct error *err)
{
    int64_t seconds;

    if (!number(http_query(rq, "X-Amz-Expires"), &seconds))
        return error_set(err, S3_AUTHORIZATION_QUERY_PARAMETERS_ERROR, "X-Amz-Expires should be a number");
    if (seconds < 1 || seconds > S3_EXPIRES_MAX_S)
        return error_set(err, S3_ACCESS_DENIED, "X-Amz-Expires must be from 1 to %d seconds.", S3_EXPIRES_MAX_S);
    if (signed_s > options->now_s + S3_SKEW_MAX_S)
        return error_set(err, S3_ACCESS_DENIED, "Request is not valid yet");
    if (options->now_s > signed_s + seconds)
        return error_set(err, S3_ACCESS_DENIED, "Request has expired");
    return 0;
}

int sigv4_query(const struct s3_auth_options *options, struct http_request *rq, struct s3_auth *auth,
                struct error *err)
{
    struct claim claim = { .malformed = S3_AUTHORIZATION_QUERY_PARAMETERS_ERROR, .query = true };
    struct slice algorithm = http_query(rq, "X-Amz-Algorithm"), credential = http_query(rq, "X-Amz-Credential");
    struct slice sha256 = http_query(rq, "X-Amz-Content-Sha256");
    int          rc;

    claim.timestamp = http_query(rq, "X-Amz-Date");
    claim.signed_headers = http_query(rq, "X-Amz-SignedHeaders");
    claim.signature = http_query(rq, "X-Amz-Signature");
    if (!algorithm.size || !credential.size || !claim.timestamp.size || !claim.signed_headers.size ||
        !claim.signature.size || !http_query(rq, "X-Amz-Expires").size)
        return error_set(err, claim.malformed,
                         "Query-string authentication version 4 requires the X-Amz-Algorithm, X-Amz-Credential, "
                         "X-Amz-Signature, X-Amz-Date, X-Amz-SignedHeaders, and X-Amz-Expires parameters.");
    if (!slice_equal(algorithm, SLICE("AWS4-HMAC-SHA256")))
        return error_set(err, claim.malformed, "X-Amz-Algorithm only supports \"AWS4-HMAC-SHA256\"");
    if (!sigv4_credential_parse(credential, &claim.credential))
        return error_set(err, claim.malformed, "X-Amz-Credential must be KEY/YYYYMMDD/REGION/SERVICE/aws4_request.");
    if (claim.timestamp.size != S3_TIMESTAMP || !s3_time_parse(claim.timestamp, &auth->signed_s))
        return error_set(err, claim.malformed, "X-Amz-Date must be in the ISO8601 Long Format \"yyyyMMdd'T'HHmmss'Z'\"");
    rc = sigv4_credential_check(options, &claim.credential, claim.timestamp, claim.malformed, err);
    if (rc == 0)
        rc = check_expiry(options, rq, auth->signed_s, err);
    if (rc)
        return rc;
    /* A header is part of what was signed only when it is listed. */
    if (options->body)
        sha256 = body_hash(options, &rq->arena);
    else if (!sha256.size && is_signed(claim.signed_headers, SLICE("x-amz-content-sha256")))
        sha256 = http_header(rq, "x-amz-content-sha256");
    if (options->body && !sha256.size)
        return error_set(err, -ENOMEM, "out of memory");
    claim.payload = sha256.size ? sha256 : SLICE("UNSIGNED-PAYLOAD");
    rc = verify(options, &claim, rq, auth, err);
    /* One that is not signed still says how the body is framed. */
    if (rc == 0 && !sha256.size)
        rc = s3_payload_parse(http_header(rq, "x-amz-content-sha256"), auth, err);
    return rc;
}
