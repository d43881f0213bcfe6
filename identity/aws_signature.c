/* identity/aws_signature.c - see aws_signature.h.
 *
 * HMAC (RFC 2104) uses OpenSSL's plain SHA functions: EVP allocates at each use, which costs more than
 * hashing such short texts. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include "identity/aws_signature.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>
#include <stdlib.h>

#include "base/base64.h"
#include "base/hex.h"

enum { BLOCK = 64 };

void hash_sha256(struct slice text, uint8_t ret_digest[SHA256_BYTES])
{
    SHA256_CTX ctx;

    SHA256_Init(&ctx);
    SHA256_Update(&ctx, text.size ? text.data : (const uint8_t *)"", text.size);
    SHA256_Final(ret_digest, &ctx);
}

void hmac_sha256(struct slice key, struct slice text, uint8_t ret_digest[SHA256_BYTES])
{
    uint8_t pad[BLOCK] = {0}, inner[SHA256_BYTES];
    SHA256_CTX ctx;

    if (key.size > BLOCK)
        hash_sha256(key, pad);
    else if (key.size)
        memcpy(pad, key.data, key.size);
    for (int i = 0; i < BLOCK; i++)
        pad[i] ^= 0x36;
    SHA256_Init(&ctx);
    SHA256_Update(&ctx, pad, BLOCK);
    SHA256_Update(&ctx, text.size ? text.data : (const uint8_t *)"", text.size);
    SHA256_Final(inner, &ctx);
    for (int i = 0; i < BLOCK; i++)
        pad[i] ^= 0x36 ^ 0x5c;
    SHA256_Init(&ctx);
    SHA256_Update(&ctx, pad, BLOCK);
    SHA256_Update(&ctx, inner, sizeof inner);
    SHA256_Final(ret_digest, &ctx);
    explicit_bzero(pad, sizeof pad);
    explicit_bzero(&ctx, sizeof ctx);
}

void hmac_sha1(struct slice key, struct slice text, uint8_t ret_digest[SHA1_BYTES])
{
    uint8_t pad[BLOCK] = {0}, inner[SHA1_BYTES];
    SHA_CTX ctx;

    if (key.size > BLOCK)
        SHA1(key.data, key.size, pad);
    else if (key.size)
        memcpy(pad, key.data, key.size);
    for (int i = 0; i < BLOCK; i++)
        pad[i] ^= 0x36;
    SHA1_Init(&ctx);
    SHA1_Update(&ctx, pad, BLOCK);
    SHA1_Update(&ctx, text.size ? text.data : (const uint8_t *)"", text.size);
    SHA1_Final(inner, &ctx);
    for (int i = 0; i < BLOCK; i++)
        pad[i] ^= 0x36 ^ 0x5c;
    SHA1_Init(&ctx);
    SHA1_Update(&ctx, pad, BLOCK);
    SHA1_Update(&ctx, inner, sizeof inner);
    SHA1_Final(ret_digest, &ctx);
}

bool equal_secret(const void *a, const void *b, size_t size)
{
    return CRYPTO_memcmp(a, b, size) == 0;
}

bool aws_signature_equal(struct slice given, const char *expected)
{
    return given.size == strlen(expected) && equal_secret(given.data, expected, given.size);
}

static int compare_parameters(const void *a, const void *b)
{
    const struct http_query *x = a, *y = b;
    int order = slice_compare(x->name, y->name);

    return order ? order : slice_compare(x->value, y->value);
}

struct slice aws_canonical_query(struct arena *arena, const struct http_query *query, uint32_t count,
                                 const char *skip, enum aws_query_order order)
{
    struct http_query *sorted = arena_array(arena, struct http_query, count + 1);
    size_t kept = 0, size = 0;

    if (!sorted)
        return SLICE_NONE;
    for (uint32_t i = 0; i < count; i++)
        if (!skip || !slice_equal(query[i].name, slice_str(skip)))
            sorted[kept++] = query[i];
    if (kept == 0)
        return SLICE("");
    if (order == AWS_SORT_DECODED)
        qsort(sorted, kept, sizeof *sorted, compare_parameters);
    for (struct http_query *q = sorted; q < sorted + kept; q++) {
        *q = (struct http_query){http_quote(arena, q->name, NULL), http_quote(arena, q->value, NULL)};
        if (!q->name.data || !q->value.data)
            return SLICE_NONE;
        size += q->name.size + q->value.size + 2;
    }
    if (order == AWS_SORT_ENCODED)
        qsort(sorted, kept, sizeof *sorted, compare_parameters);
    char *text = arena_alloc(arena, size), *out = text;
    if (!text)
        return SLICE_NONE;
    for (struct http_query *q = sorted; q < sorted + kept; q++) {
        out = mempcpy(out, q->name.data, q->name.size);
        *out++ = '=';
        out = mempcpy(out, q->value.data, q->value.size);
        *out++ = '&';
    }
    return slice_of(text, size - 1);
}

void sigv2_sign(struct slice secret, struct slice to_sign, char ret[AWS_SIGNATURE_MAX])
{
    uint8_t digest[SHA1_BYTES];

    hmac_sha1(secret, to_sign, digest);
    base64_encode(ret, digest, sizeof digest);
}

bool sigv4_scope_parse(struct slice text, struct sigv4_credential *ret)
{
    struct slice rest = text, end, *parts[] = {&end, &ret->service, &ret->region, &ret->date};

    for (int i = 0; i < 4; i++) { /* From the end: an access key may contain slashes. */
        if (!rest.data)
            return false;
        const uint8_t *slash = memrchr(rest.data, '/', rest.size);
        *parts[i] = slash ? slice_from(rest, (size_t)(slash + 1 - rest.data)) : rest;
        rest = slash ? slice_of(rest.data, (size_t)(slash - rest.data)) : SLICE_NONE;
    }
    ret->access_key = rest;
    ret->scope = slice_from(text, (size_t)(ret->date.data - text.data));
    return slice_equal(end, SLICE("aws4_request"));
}

int sigv4_signing_key(struct slice secret, struct slice date, struct slice region, struct slice service,
                      uint8_t ret_key[SHA256_BYTES])
{
    uint8_t first[4 + AWS_SECRET_MAX] = "AWS4";
    struct slice key = slice_of(ret_key, SHA256_BYTES);

    if (secret.size == 0 || secret.size > AWS_SECRET_MAX)
        return -E_LIMIT;
    memcpy(first + 4, secret.data, secret.size);
    hmac_sha256(slice_of(first, 4 + secret.size), date, ret_key);
    hmac_sha256(key, region, ret_key);
    hmac_sha256(key, service, ret_key);
    hmac_sha256(key, SLICE("aws4_request"), ret_key);
    explicit_bzero(first, sizeof first);
    return 0;
}

static struct slice join_lines(struct arena *arena, const struct slice *lines, size_t count)
{
    size_t size = count;

    for (size_t i = 0; i < count; i++)
        size += lines[i].size;
    char *text = arena_alloc(arena, size), *out = text;
    for (size_t i = 0; i < count; i++) {
        if (!text || !lines[i].data)
            return SLICE_NONE;
        out = mempcpy(out, lines[i].data, lines[i].size);
        *out++ = '\n';
    }
    return slice_of(text, size - 1);
}

struct slice sigv4_string_to_sign(struct arena *arena, const struct sigv4_request *request,
                                  struct slice *ret_canonical)
{
    const struct sigv4_request *r = request;
    uint8_t digest[SHA256_BYTES];
    char hash[SHA256_HEX];
    struct slice canonical[] = {r->method, r->path, r->query, r->headers, r->signed_headers, r->payload_hash};

    *ret_canonical = join_lines(arena, canonical, sizeof canonical / sizeof *canonical);
    if (!ret_canonical->data)
        return SLICE_NONE;
    hash_sha256(*ret_canonical, digest);
    hex_put(hash, digest, sizeof digest);
    struct slice lines[] = {SLICE("AWS4-HMAC-SHA256"), r->timestamp, r->scope, slice_of(hash, sizeof hash)};
    return join_lines(arena, lines, sizeof lines / sizeof *lines);
}

void sigv4_sign(const uint8_t key[SHA256_BYTES], struct slice to_sign, char ret[AWS_SIGNATURE_MAX])
{
    uint8_t digest[SHA256_BYTES];

    hmac_sha256(slice_of(key, SHA256_BYTES), to_sign, digest);
    hex_encode(ret, digest, sizeof digest);
}
