/* proxy/iam/jwt.c - see jwt.h. */
#include "proxy/iam/jwt.h"

#include <openssl/core_names.h>
#include <openssl/ecdsa.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/x509.h>
#include <strings.h>

#include "base/base64.h"
#include "base/hex.h"
#include "base/json.h"
#include "base/text.h"
#include "identity/token.h"

static const struct algorithm {
    const char *name, *type;
    const char *digest;
    const char *curve, *group;     /* Of a key; OpenSSL's name for it. */
    size_t      half;              /* Bytes of r and of s. */
} algorithms[] = {
    { "RS256", "RSA", "SHA256", NULL, NULL, 0 },
    { "RS384", "RSA", "SHA384", NULL, NULL, 0 },
    { "RS512", "RSA", "SHA512", NULL, NULL, 0 },
    { "ES256", "EC", "SHA256", "P-256", "prime256v1", 32 },
    { "ES384", "EC", "SHA384", "P-384", "secp384r1", 48 },
};

/* --- Reading. --- */

static int part(struct arena *arena, struct slice *rest, struct slice *ret)
{
    const uint8_t *dot = rest->size ? memchr(rest->data, '.', rest->size) : NULL;
    struct slice   text = slice_of(rest->data, dot ? (size_t)(dot - rest->data) : rest->size);
    uint8_t       *bytes = arena_alloc(arena, text.size + 1);
    size_t         size;

    *rest = slice_from(*rest, text.size + (dot != NULL));
    if (!bytes)
        return -ENOMEM;
    if (!text.size || base64url_decode(bytes, text.size, text, &size))
        return -E_SYNTAX;
    *ret = slice_of(bytes, size);
    return 0;
}

static int object(struct arena *arena, struct slice *rest, json_t **ret)
{
    struct slice text;
    int          rc = part(arena, rest, &text);

    if (rc)
        return rc;
    return json_parse(text, JWT_BYTES_MAX, ret, NULL) == 0 && json_is_object(*ret) ? 0 : -E_SYNTAX;
}

int jwt_parse(struct arena *arena, struct slice text, struct jwt *ret)
{
    struct slice rest = text;
    int          rc;

    *ret = (struct jwt) { .header = NULL };
    if (text.size > JWT_BYTES_MAX)
        return -E_SYNTAX;
    rc = object(arena, &rest, &ret->header);
    if (rc == 0)
        rc = object(arena, &rest, &ret->claims);
    if (rc == 0 && rest.size) {
        ret->signing_input = slice_of(text.data, text.size - rest.size - 1);
        rc = part(arena, &rest, &ret->signature);
    } else if (rc == 0) {
        rc = -E_SYNTAX;
    }
    return rc ? rc : rest.size ? -E_SYNTAX : 0;
}

void jwt_done(struct jwt *jwt)
{
    json_decref(jwt->header);
    json_decref(jwt->claims);
    *jwt = (struct jwt) { .header = NULL };
}

const char *jwt_text(const struct jwt *jwt, const char *claim)
{
    return json_text_of(jwt->claims, claim);
}

/* --- Keys. --- */

static bool member_bytes(const json_t *key, const char *name, uint8_t *out, size_t capacity, size_t *ret_size)
{
    return base64url_decode(out, capacity, slice_str(json_text_of(key, name)), ret_size) == 0 && *ret_size > 0;
}

static EVP_PKEY *build(const char *type, OSSL_PARAM_BLD *builder)
{
    OSSL_PARAM   *params = OSSL_PARAM_BLD_to_param(builder);
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    EVP_PKEY     *key = NULL;

    if (!params || !ctx || EVP_PKEY_fromdata_init(ctx) != 1 || EVP_PKEY_fromdata(ctx, &key, EVP_PKEY_PUBLIC_KEY, params) != 1)
        key = NULL;
    EVP_PKEY_CTX_free(ctx);
    OSSL_PARAM_free(params);
    return key;
}

static EVP_PKEY *rsa_key(const json_t *jwk)
{
    uint8_t         n[JWT_KEY_BYTES_MAX + 1], e[8];
    size_t          n_size, e_size;
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    BIGNUM         *modulus = NULL, *exponent = NULL;
    EVP_PKEY       *key = NULL;

    if (builder && member_bytes(jwk, "n", n, sizeof n, &n_size) && member_bytes(jwk, "e", e, sizeof e, &e_size) &&
        (modulus = BN_bin2bn(n, (int)n_size, NULL)) && (exponent = BN_bin2bn(e, (int)e_size, NULL)) &&
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, modulus) == 1 &&
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, exponent) == 1)
        key = build("RSA", builder);
    BN_free(modulus);
    BN_free(exponent);
    OSSL_PARAM_BLD_free(builder);
    return key;
}

static EVP_PKEY *ec_key(const json_t *jwk, const struct algorithm *a)
{
    uint8_t         point[1 + 2 * 48] = { 4 };   /* Uncompressed. */
    size_t          x, y;
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    EVP_PKEY       *key = NULL;

    if (builder && strcmp(json_text_of(jwk, "crv"), a->curve) == 0 && member_bytes(jwk, "x", point + 1, a->half, &x) && x == a->half &&
        member_bytes(jwk, "y", point + 1 + a->half, a->half, &y) && y == a->half &&
        OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, a->group, 0) == 1 &&
        OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point, 1 + 2 * a->half) == 1)
        key = build("EC", builder);
    OSSL_PARAM_BLD_free(builder);
    return key;
}

/* The key of the first certificate in "x5c", when that is one of 'thumbprints'. */
static EVP_PKEY *certified_key(const json_t *jwk, char *const *thumbprints, size_t count)
{
    const char    *text = json_string_value(json_array_get(json_object_get(jwk, "x5c"), 0));
    size_t         size = text ? strlen(text) : 0;
    uint8_t       *der = size ? OPENSSL_malloc(size) : NULL, sha1[20];
    bool           decoded = der && base64_decode(der, size, slice_trim(slice_of(text, size)), &size) == 0;
    const uint8_t *at = der;
    X509          *certificate = decoded ? d2i_X509(NULL, &at, (long)size) : NULL;
    EVP_PKEY      *key = NULL;
    char           hex[41];

    if (certificate && X509_digest(certificate, EVP_sha1(), sha1, NULL) == 1) {
        hex_encode(hex, sha1, 20);
        for (size_t i = 0; i < count && !key; i++)
            if (strcasecmp(thumbprints[i], hex) == 0)
                key = X509_get_pubkey(certificate);
    }
    X509_free(certificate);
    OPENSSL_free(der);
    return key;
}

/* --- Signatures. --- */

/* r and s, one behind the other, as OpenSSL wants them; 0: they are not. */
static int der_of(const struct algorithm *a, struct slice signature, uint8_t **ret)
{
    ECDSA_SIG *both = signature.size == 2 * a->half ? ECDSA_SIG_new() : NULL;
    BIGNUM    *r = both ? BN_bin2bn(signature.data, (int)a->half, NULL) : NULL;
    BIGNUM    *s = r ? BN_bin2bn(signature.data + a->half, (int)a->half, NULL) : NULL;
    int        size = 0;

    *ret = NULL;
    if (s && ECDSA_SIG_set0(both, r, s) == 1) {
        size = i2d_ECDSA_SIG(both, ret);
    } else {
        BN_free(r);
        BN_free(s);
    }
    ECDSA_SIG_free(both);
    return size > 0 ? size : 0;
}

static bool signed_by(const struct jwt *jwt, const struct algorithm *a, EVP_PKEY *key)
{
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    uint8_t    *der = NULL;
    size_t      size = a->half ? (size_t)der_of(a, jwt->signature, &der) : jwt->signature.size;
    bool        good = ctx && size && EVP_PKEY_is_a(key, a->type) &&
                (a->half || EVP_PKEY_get_bits(key) <= JWT_KEY_BYTES_MAX * 8) &&
                EVP_DigestVerifyInit_ex(ctx, NULL, a->digest, NULL, NULL, key, NULL) == 1 &&
                EVP_DigestVerify(ctx, der ? der : jwt->signature.data, size, jwt->signing_input.data, jwt->signing_input.size) == 1;

    OPENSSL_free(der);
    EVP_MD_CTX_free(ctx);
    return good;
}

int jwt_verify(const struct jwt *jwt, const json_t *set, char *const *thumbprints, size_t count)
{
    const char             *name = json_text_of(jwt->header, "alg"), *id = json_text_of(jwt->header, "kid");
    const json_t           *keys = json_object_get(set, "keys"), *jwk;
    const struct algorithm *a = NULL;
    size_t                  i;
    int                     rc = -ENOENT, tries = 0;

    for (i = 0; i < sizeof algorithms / sizeof algorithms[0]; i++)
        if (strcmp(algorithms[i].name, name) == 0)
            a = &algorithms[i];
    if (!a)
        return -E_UNAUTHORIZED;
    json_array_foreach (keys, i, jwk) {
        const char *its = json_text_of(jwk, "kid"), *use = json_text_of(jwk, "use");
        if (strcmp(json_text_of(jwk, "kty"), a->type) != 0 || (id[0] && its[0] && strcmp(id, its) != 0) || (use[0] && strcmp(use, "sig") != 0))
            continue;
        if (++tries > JWT_TRIES_MAX)
            break;
        EVP_PKEY *key = count ? certified_key(jwk, thumbprints, count) : a->half ? ec_key(jwk, a) : rsa_key(jwk);
        bool      good = key && signed_by(jwt, a, key);
        rc = key ? -E_UNAUTHORIZED : rc;
        EVP_PKEY_free(key);
        if (good)
            return 0;
    }
    return rc;
}
