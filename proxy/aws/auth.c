/* proxy/aws/auth.c - see auth.h: which kind of signature, times, forms of the body. */
#include "proxy/aws/auth.h"

#include <time.h>

#include "base/calendar.h"
#include "base/hex.h"
#include "base/text.h"
#include "identity/iam.h"

/* --- Times. --- */

/* "20260131T120000Z" if it is basic, else "2026-01-31T12:00:00Z" with up to nine digits of a fraction. */
static bool iso_parse(struct slice text, bool basic, int64_t *ret_unix_s)
{
    int64_t  unix_s;
    uint64_t fraction;

    if (!calendar_take(&text, basic ? "%04Y%m%dT%H%M%S" : "%04Y-%m-%dT%T", &unix_s) || text.size == 0 || text.data[text.size - 1] != 'Z')
        return false;
    if (text.size > 1 && (text.data[0] != '.' || text.size > 11 || !slice_u64(slice_of(text.data + 1, text.size - 2), &fraction)))
        return false;
    *ret_unix_s = unix_s;
    return true;
}

bool s3_time_parse(struct slice text, int64_t *ret_unix_s)
{
    uint8_t copy[40];

    if (text.size > 5 && text.size < sizeof copy &&
        (memcmp(text.data + text.size - 6, " +0000", 6) == 0 || memcmp(text.data + text.size - 6, " -0000", 6) == 0)) {
        memcpy(copy, text.data, text.size - 6);
        memcpy(copy + text.size - 6, " GMT", 4);
        return http_date_parse(slice_of(copy, text.size - 2), ret_unix_s);
    }
    if (text.size && text.data[0] >= '0' && text.data[0] <= '9')
        return iso_parse(text, text.size == S3_TIMESTAMP, ret_unix_s);
    return http_date_parse(text, ret_unix_s);
}

void s3_timestamp(int64_t unix_s, char out[S3_TIMESTAMP])
{
    time_t    t = (time_t)unix_s;
    struct tm tm = { 0 };
    char      text[64];

    if (!gmtime_r(&t, &tm) || strftime(text, sizeof text, "%Y%m%dT%H%M%SZ", &tm) != S3_TIMESTAMP)
        memset(text, '0', S3_TIMESTAMP);
    memcpy(out, text, S3_TIMESTAMP);
}

int s3_request_time(const struct s3_auth_options *options, const struct http_request *rq, int64_t *ret_unix_s,
                    struct error *err)
{
    struct slice text = http_header(rq, "x-amz-date");
    int64_t      t;

    if (!text.data)
        text = http_header(rq, "Date");
    if (!text.size || !s3_time_parse(text, &t) || t < 0)
        return error_set(err, S3_ACCESS_DENIED, "AWS authentication requires a valid Date or x-amz-date header.");
    if (t < options->now_s - S3_SKEW_MAX_S || t > options->now_s + S3_SKEW_MAX_S)
        return s3_fail(err, S3_REQUEST_TIME_TOO_SKEWED);
    *ret_unix_s = t;
    return 0;
}

/* --- Forms of the body. --- */

int s3_payload_parse(struct slice text, struct s3_auth *auth, struct error *err)
{
    static const struct {
        const char     *name;
        enum s3_payload payload;
    } names[] = {
        { "UNSIGNED-PAYLOAD", S3_PAYLOAD_UNSIGNED },
        { "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", S3_PAYLOAD_CHUNKS },
        { "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER", S3_PAYLOAD_CHUNKS_TRAILER },
        { "STREAMING-UNSIGNED-PAYLOAD-TRAILER", S3_PAYLOAD_UNSIGNED_TRAILER },
    };

    auth->payload = S3_PAYLOAD_UNSIGNED;
    if (text.size == 0)
        return 0;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (slice_equal(text, slice_str(names[i].name))) {
            auth->payload = names[i].payload;
            return 0;
        }
    if (hex_decode_lower(auth->payload_sha256, SHA256_BYTES, text)) {
        auth->payload = S3_PAYLOAD_SHA256;
        return 0;
    }
    if (slice_starts(text, SLICE("STREAMING-")))
        return error_set(err, S3_NOT_IMPLEMENTED, "This form of x-amz-content-sha256 is not implemented.");
    return error_set(err, S3_INVALID_ARGUMENT, "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, a form of STREAMING- "
                                               "or a SHA-256 in lower-case hex.");
}

/* --- Which kind. --- */

static enum s3_auth_kind query_kind(const struct http_request *rq)
{
    if (http_query(rq, "X-Amz-Algorithm").data || http_query(rq, "X-Amz-Signature").data ||
        http_query(rq, "X-Amz-Credential").data)
        return S3_AUTH_V4_QUERY;
    if (http_query(rq, "AWSAccessKeyId").data && (http_query(rq, "Signature").data || http_query(rq, "Expires").data))
        return S3_AUTH_V2_QUERY;
    return S3_AUTH_NONE;
}

bool s3_auth_present(const struct http_request *rq)
{
    struct slice header = http_header(rq, "Authorization");

    return slice_starts_nocase(header, slice_str("AWS4-")) || slice_starts_nocase(header, slice_str("AWS ")) || query_kind(rq) != S3_AUTH_NONE;
}

/* Without a signature over the headers nothing can be said of signed chunks. */
static int plain_payload(const struct http_request *rq, struct s3_auth *auth, struct error *err)
{
    int rc = s3_payload_parse(http_header(rq, "x-amz-content-sha256"), auth, err);

    if (rc == 0 && (auth->payload == S3_PAYLOAD_CHUNKS || auth->payload == S3_PAYLOAD_CHUNKS_TRAILER))
        rc = error_set(err, S3_INVALID_REQUEST, "Signed chunks need a request with a signature of version 4.");
    return rc;
}

int s3_authenticate(const struct s3_auth_options *options, struct http_request *rq, struct s3_auth *auth,
                    struct error *err)
{
    struct slice      header = http_header(rq, "Authorization");
    enum s3_auth_kind kind = query_kind(rq);
    int               rc;

    memset(auth, 0, sizeof *auth);
    if (header.size && kind != S3_AUTH_NONE)
        return error_set(err, S3_INVALID_ARGUMENT, "Only one way of authentication is allowed: the Authorization "
                                                   "header or the query.");
    if (slice_starts_nocase(header, slice_str("AWS4-HMAC-SHA256")))
        kind = S3_AUTH_V4_HEADER;
    else if (slice_starts_nocase(header, slice_str("AWS4-")))
        return error_set(err, S3_NOT_IMPLEMENTED, "Only the algorithm AWS4-HMAC-SHA256 is implemented.");
    else if (slice_starts_nocase(header, slice_str("AWS ")))
        kind = S3_AUTH_V2_HEADER;
    else if (header.size)
        return error_set(err, S3_INVALID_ARGUMENT, "Unsupported Authorization Type");
    auth->kind = kind;
    if (options->body && (kind == S3_AUTH_V2_HEADER || kind == S3_AUTH_V2_QUERY))
        return error_set(err, S3_INVALID_REQUEST, "This service takes signatures of version 4 only.");
    if (kind == S3_AUTH_V4_HEADER || kind == S3_AUTH_V4_QUERY) {
        rq->header_count -= options->hoisted;
        rc = kind == S3_AUTH_V4_HEADER ? sigv4_header(options, rq, auth, err) : sigv4_query(options, rq, auth, err);
        rq->header_count += options->hoisted;
        return rc;
    }
    switch (kind) {
    case S3_AUTH_V2_HEADER: rc = sigv2_header(options, rq, auth, err); break;
    case S3_AUTH_V2_QUERY: rc = sigv2_query(options, rq, auth, err); break;
    default: rc = 0; break;
    }
    return rc ? rc : plain_payload(rq, auth, err);
}

struct slice s3_session_token(const struct http_request *rq)
{
    struct slice token = http_header(rq, "x-amz-security-token");

    if (!token.size)
        token = http_query(rq, "X-Amz-Security-Token");
    return token.size ? token : http_query(rq, "x-amz-security-token");   /* Of version 2. */
}

/* --- Keys, from the identity service's memory, or from the token that came along. --- */

static int open_session(const struct s3_key_source *source, struct slice access_key, const struct identity_context **ret_who,
                        struct slice *ret_secret)
{
    int rc = iam_session_open(source->identity, source->arena, access_key, source->token, ret_who);

    if (rc == 0)
        *ret_secret = slice_str((*ret_who)->session->secret);
    return rc == -ETIMEDOUT ? S3_EXPIRED_TOKEN : rc == -E_UNAUTHORIZED ? S3_INVALID_TOKEN : rc;
}

static int secret_of(void *ctx, struct slice access_key, const struct identity_context **ret_who,
                     struct slice *ret_secret)
{
    struct s3_key_source *source = ctx;

    return source->token.size ? open_session(source, access_key, ret_who, ret_secret)
                              : identity_s3_key(source->identity, access_key, ret_who, ret_secret);
}

static int signing_key_of(void *ctx, struct slice access_key, struct slice date, struct slice region,
                          struct slice service, const struct identity_context **ret_who, uint8_t ret_key[SHA256_BYTES])
{
    struct s3_key_source *source = ctx;
    struct slice          secret;
    int                   rc;

    if (!source->token.size)
        return identity_s3_signing_key(source->identity, access_key, date, region, service, ret_who, ret_key);
    rc = open_session(source, access_key, ret_who, &secret);
    if (rc == 0)
        rc = sigv4_signing_key(secret, date, region, service, ret_key);
    return rc;
}

struct s3_keys s3_keys_of(struct s3_key_source *source)
{
    return (struct s3_keys) { .ctx = source, .secret = secret_of, .signing_key = signing_key_of };
}

void s3_iso_time(uint64_t us, char out[40])
{
    time_iso(us, out);
    memcpy(out + 23, "Z", 2);
}
