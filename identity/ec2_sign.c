/* identity/ec2_sign.c - the signatures that POST /v3/ec2tokens and /v3/s3tokens check.
 *
 * A service that got a signed request sends what was signed, as JSON; the
 * signature is made again here. AWS Signature Version 2 (HMAC-SHA256 over verb,
 * host, path and sorted query) and Version 4, in the variants that Keystone's
 * clients send: the path goes in as given, a POST of version 4 signs no query,
 * and headers count by their own names, whatever their case. */
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/base64.h"
#include "base/calendar.h"
#include "base/text.h"
#include "base/words.h"
#include "identity/private.h"

enum { PARAMS_MAX = 128, SIGNED_HEADERS_MAX = 128 };

static struct slice text_of(const json_t *object, const char *name)
{
    bool bad = false;
    return json_text(object, name, &bad);
}

/* A member whose name differs at most in case: header names. */
static struct slice header_of(const json_t *headers, struct slice name)
{
    const char *key;
    json_t     *value;

    json_object_foreach ((json_t *)(uintptr_t)headers, key, value) {
        if (strlen(key) == name.size && strncasecmp(key, (const char *)name.data, name.size) == 0 &&
            json_is_string(value))
            return slice_of(json_string_value(value), json_string_length(value));
    }
    return SLICE_NONE;
}

/* --- Version 2. --- */

/* name=value&..., sorted by name, all but unreserved characters quoted. 'method': SignatureMethod as it counts. */
static int canonical_query(struct arena *arena, const json_t *params, const char *method, struct slice *ret)
{
    struct http_query query[PARAMS_MAX];
    uint32_t          count = 0;
    const char       *key;
    json_t           *value;

    if (method)
        query[count++] = (struct http_query) { SLICE("SignatureMethod"), slice_str(method) };
    json_object_foreach ((json_t *)(uintptr_t)params, key, value) {
        if (method && strcmp(key, "SignatureMethod") == 0)
            continue;
        if (!json_is_string(value) || count == PARAMS_MAX)
            return -E_SYNTAX;
        query[count++] = (struct http_query) { slice_str(key), text_of(params, key) };
    }
    *ret = aws_canonical_query(arena, query, count, NULL, AWS_SORT_DECODED);
    return ret->data ? 0 : -ENOMEM;
}

static int signature_2(struct arena *arena, const json_t *credentials, struct slice host, struct slice secret,
                       char ret[AWS_SIGNATURE_MAX])
{
    struct slice verb = text_of(credentials, "verb"), path = text_of(credentials, "path"), query;
    uint8_t      digest[SHA256_BYTES];

    if (verb.data == NULL || path.data == NULL)
        return -E_SYNTAX;
    int rc = canonical_query(arena, json_object_get(credentials, "params"), "HmacSHA256", &query);
    if (rc)
        return rc;
    const char *text = arena_printf(arena, "%.*s\n%.*s\n%.*s\n%.*s", SLICE_ARG(verb), SLICE_ARG(host), SLICE_ARG(path),
                                    SLICE_ARG(query));
    if (text == NULL)
        return -ENOMEM;
    hmac_sha256(secret, slice_str(text), digest);
    base64_encode(ret, digest, sizeof digest);
    return 0;
}

/* --- Version 4. --- */

/* "name=" up to a comma in the Authorization header, or X-Amz-name of the parameters. */
static struct slice auth_part(const json_t *credentials, const char *name)
{
    struct slice authorization = header_of(json_object_get(credentials, "headers"), SLICE("Authorization"));
    char         wanted[64];

    if (authorization.data == NULL) {
        snprintf(wanted, sizeof wanted, "X-Amz-%s", name);
        return text_of(json_object_get(credentials, "params"), wanted);
    }
    snprintf(wanted, sizeof wanted, "%s=", name);
    const uint8_t *at = memmem(authorization.data, authorization.size, wanted, strlen(wanted));
    if (at == NULL)
        return SLICE_NONE;
    at += strlen(wanted);
    size_t         left = (size_t)(authorization.data + authorization.size - at);
    const uint8_t *comma = memchr(at, ',', left);
    return slice_trim(slice_of(at, comma ? (size_t)(comma - at) : left));
}

static bool is_version_4(const json_t *credentials)
{
    struct slice authorization = header_of(json_object_get(credentials, "headers"), SLICE("Authorization"));

    if (authorization.data)
        return slice_starts(authorization, SLICE("AWS4-HMAC-SHA256"));
    return slice_equal(text_of(json_object_get(credentials, "params"), "X-Amz-Algorithm"), SLICE("AWS4-HMAC-SHA256"));
}

/* "name:value\n" of the signed headers that are there; NULL without memory. */
static const char *canonical_headers(struct arena *arena, const json_t *headers, struct slice signed_names)
{
    const char  *text = "";
    struct slice name;

    for (int i = 0; i < SIGNED_HEADERS_MAX && text && slice_next_part(&signed_names, ';', &name); i++) {
        struct slice value = header_of(headers, name);
        if (value.data) {
            value = slice_trim(value);
            text = arena_printf(arena, "%s%.*s:%.*s\n", text, SLICE_ARG(name), SLICE_ARG(value));
        }
    }
    return text;
}

static int sign_4(struct slice string_to_sign, const struct sigv4_credential *scope, struct slice secret, char ret[AWS_SIGNATURE_MAX])
{
    uint8_t key[SHA256_BYTES];

    int rc = sigv4_signing_key(secret, scope->date, scope->region, scope->service, key);
    if (rc == 0)
        sigv4_sign(key, string_to_sign, ret);
    explicit_bzero(key, sizeof key);
    return rc;
}

static int signature_4(struct arena *arena, const json_t *credentials, struct slice secret, char ret[AWS_SIGNATURE_MAX])
{
    const json_t *headers = json_object_get(credentials, "headers"), *params = json_object_get(credentials, "params");
    struct slice  verb = text_of(credentials, "verb"), path = text_of(credentials, "path"), query = SLICE("");
    struct slice  body_hash = text_of(credentials, "body_hash"), signed_names = auth_part(credentials, "SignedHeaders");
    struct slice  credential = auth_part(credentials, "Credential"), canonical, date;
    struct sigv4_credential scope;

    date = header_of(headers, SLICE("X-Amz-Date"));
    if (date.data == NULL)
        date = text_of(params, "X-Amz-Date");
    if (verb.data == NULL || path.data == NULL || body_hash.data == NULL || signed_names.data == NULL ||
        date.data == NULL || !sigv4_scope_parse(credential, &scope) || scope.access_key.data == NULL || scope.date.size == 0)
        return -E_SYNTAX;
    if (!slice_starts(date, scope.date))
        return -E_UNAUTHORIZED;
    if (verb.size != 4 || strncasecmp((const char *)verb.data, "POST", 4) != 0) {
        int rc = canonical_query(arena, params, NULL, &query);
        if (rc)
            return rc;
    }
    char *upper = arena_str(arena, verb);
    for (size_t i = 0; upper && upper[i]; i++)
        upper[i] = (char)(upper[i] >= 'a' && upper[i] <= 'z' ? upper[i] - 'a' + 'A' : upper[i]);
    const char *names = canonical_headers(arena, headers, signed_names);
    struct sigv4_request request = { slice_str(upper), path, query, slice_str(names && !names[0] ? "\n" : names), signed_names, body_hash, date, scope.scope };
    struct slice text = sigv4_string_to_sign(arena, &request, &canonical);
    return text.data ? sign_4(text, &scope, secret, ret) : -ENOMEM;
}

int ec2_signature(struct arena *arena, const json_t *credentials, struct slice host, struct slice secret,
                  char ret[AWS_SIGNATURE_MAX])
{
    struct slice version = text_of(json_object_get(credentials, "params"), "SignatureVersion");

    if (slice_equal(version, SLICE("2")))
        return signature_2(arena, credentials, host, secret, ret);
    if (version.data == NULL && is_version_4(credentials))
        return signature_4(arena, credentials, secret, ret);
    return -E_SYNTAX;
}

int s3_signature(struct slice text, struct slice secret, char ret[AWS_SIGNATURE_MAX])
{
    struct slice rest = text, algorithm, date, scope_text, hash;
    struct sigv4_credential scope;

    if (!slice_starts(text, SLICE("AWS4"))) {
        sigv2_sign(secret, text, ret);
        return 0;
    }
    if (!slice_next_part(&rest, '\n', &algorithm) || !slice_next_part(&rest, '\n', &date) ||
        !slice_next_part(&rest, '\n', &scope_text) || !slice_next_part(&rest, '\n', &hash) || rest.data ||
        !slice_equal(algorithm, SLICE("AWS4-HMAC-SHA256")) || !sigv4_scope_parse(scope_text, &scope) || scope.access_key.data || scope.date.size == 0 ||
        (!slice_equal(scope.service, SLICE("s3")) && !slice_equal(scope.service, SLICE("iam")) &&
         !slice_equal(scope.service, SLICE("sts"))))
        return -E_UNAUTHORIZED;
    return sign_4(text, &scope, secret, ret);
}

/* --- Times and base64. --- */

bool ec2_time(struct slice text, int64_t *ret_s)
{
    static const char *const forms[] = { "%04Y-%m-%dT%T", "%04Y-%m-%d %T", "%04Y%m%dT%H%M%S", "%04Y%m%d %H%M%S" };
    int64_t                  s = -1;

    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++)
        if (calendar_take(&text, forms[i], &s))
            break;
    if (text.size && text.data[0] == '.') {   /* A fraction of a second does not matter. */
        do
            text = slice_from(text, 1);
        while (text.size && text.data[0] >= '0' && text.data[0] <= '9');
    }
    if (s < 0 || (text.size && !slice_is(text, "Z") && !slice_is(text, "+00:00")))
        return false;
    *ret_s = s;
    return true;
}

int ec2_unbase64(struct arena *arena, struct slice text, struct slice *ret)
{
    uint8_t *out = arena_alloc(arena, text.size + 1);
    size_t   size;

    if (out == NULL)
        return -ENOMEM;
    int rc = base64_decode_any(out, text.size + 1, text, &size);
    if (rc == 0)
        *ret = slice_of(out, size);
    return rc;
}
