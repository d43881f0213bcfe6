/* cmd/bench_s3.c - signs the load generator's S3 requests. Payloads are unsigned, so that hashing them does
 * not limit the generator. */
#include "cmd/bench_private.h"
#include "proxy/aws/auth.h"

#define SIGNED_HEADERS "host;x-amz-content-sha256;x-amz-date"
#define PAYLOAD "UNSIGNED-PAYLOAD"

static int sign(const struct bench *b, const struct http_call *call, struct arena *arena, char *out,
                size_t capacity)
{
    const struct bench_options *o = &b->options;
    char now[S3_TIMESTAMP + 1] = "", signature[AWS_SIGNATURE_MAX];
    uint8_t key[SHA256_BYTES];
    struct slice path, canonical;

    s3_timestamp(env_wall(b->env) / NS_PER_S, now);
    int rc = http_unquote(arena, slice_str(call->target), false, &path);
    if (rc == 0)
        rc = sigv4_signing_key(slice_str(o->s3_secret), slice_of(now, 8), slice_str(o->region), SLICE("s3"),
                               key);
    if (rc)
        return rc;
    const char *scope = arena_printf(arena, "%.8s/%s/s3/aws4_request", now, o->region);
    const char *headers =
        arena_printf(arena, "host:%s\nx-amz-content-sha256:" PAYLOAD "\nx-amz-date:%s\n", call->host, now);
    struct sigv4_request request = {
        .method = slice_str(call->method),
        .path = http_quote(arena, path, "/"),
        .query = SLICE(""),
        .headers = slice_str(headers),
        .signed_headers = SLICE(SIGNED_HEADERS),
        .payload_hash = SLICE(PAYLOAD),
        .timestamp = slice_str(now),
        .scope = slice_str(scope),
    };
    struct slice to_sign = sigv4_string_to_sign(arena, &request, &canonical);
    if (!scope || !to_sign.data)
        return -ENOMEM;
    sigv4_sign(key, to_sign, signature);
    int size =
        snprintf(out, capacity,
                 "x-amz-content-sha256: " PAYLOAD "\r\nx-amz-date: %s\r\n"
                 "Authorization: AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%s\r\n",
                 now, o->s3_key, scope, SIGNED_HEADERS, signature);
    return (size_t)size < capacity ? 0 : -E_LIMIT;
}

int bench_s3_sign(const struct bench *b, const struct http_call *call, char *out, size_t capacity)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = sign(b, call, &arena, out, capacity);
    arena_done(&arena);
    return rc;
}
