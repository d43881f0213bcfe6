/* identity/jwt.c - see jwt.h. */
#include "identity/jwt.h"

#include <cjose/cjose.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/x509.h>
#include <strings.h>

#include "base/base64.h"
#include "base/hex.h"
#include "base/json.h"
#include "base/text.h"
#include "identity/token.h"

/* Only those with a public key: a provider's published key must never pass for a shared secret. */
static const struct algorithm {
    const char *name, *type, *curve;
} algorithms[] = {
    { "RS256", "RSA", "" }, { "RS384", "RSA", "" }, { "RS512", "RSA", "" }, { "PS256", "RSA", "" }, { "PS384", "RSA", "" }, { "PS512", "RSA", "" },
    { "ES256", "EC", "P-256" }, { "ES384", "EC", "P-384" },
};

/* --- Reading. --- */

static int part(struct arena *arena, struct slice *rest, struct slice *ret)
{
    struct slice   text = slice_cut(rest, '.');
    uint8_t       *bytes = arena_alloc(arena, text.size + 1);
    size_t         size;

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
    struct slice rest = text, signature;
    int          rc;

    *ret = (struct jwt) { .header = NULL };
    if (text.size > JWT_BYTES_MAX)
        return -E_SYNTAX;
    rc = object(arena, &rest, &ret->header);
    if (rc == 0)
        rc = object(arena, &rest, &ret->claims);
    if (rc == 0)
        rc = part(arena, &rest, &signature);
    if (rc == 0 && (ret->text = arena_dup(arena, text)).data == NULL)
        rc = -ENOMEM;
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

static void set_number(json_t *jwk, const char *member, const EVP_PKEY *key, const char *parameter, int size)
{
    uint8_t bytes[JWT_KEY_BYTES_MAX];
    char    text[BASE64_SIZE(JWT_KEY_BYTES_MAX)];
    BIGNUM *number = NULL;

    if (EVP_PKEY_get_bn_param(key, parameter, &number) == 1 && BN_num_bytes(number) <= JWT_KEY_BYTES_MAX && size <= JWT_KEY_BYTES_MAX &&
        (size = BN_bn2binpad(number, bytes, size ? size : BN_num_bytes(number))) > 0) {
        base64url_encode(text, bytes, (size_t)size);
        json_object_set_new(jwk, member, json_string(text));
    }
    BN_free(number);
}

/* A new JWK with the public numbers alone: those of 'certified' if there is one, else those of 'jwk'. */
static json_t *public_key(const json_t *jwk, const EVP_PKEY *certified, const struct algorithm *a)
{
    const char *first = a->curve[0] ? "x" : "n", *second = a->curve[0] ? "y" : "e";
    json_t     *key = json_pack("{s:s, s:s}", "kty", a->type, "crv", certified ? a->curve : json_text_of(jwk, "crv"));

    if (certified == NULL) {
        json_object_set_new(key, first, json_string(json_text_of(jwk, first)));
        json_object_set_new(key, second, json_string(json_text_of(jwk, second)));
    } else if (a->curve[0]) {
        set_number(key, first, certified, OSSL_PKEY_PARAM_EC_PUB_X, (EVP_PKEY_get_bits(certified) + 7) / 8);
        set_number(key, second, certified, OSSL_PKEY_PARAM_EC_PUB_Y, (EVP_PKEY_get_bits(certified) + 7) / 8);
    } else {
        set_number(key, first, certified, OSSL_PKEY_PARAM_RSA_N, 0);
        set_number(key, second, certified, OSSL_PKEY_PARAM_RSA_E, 0);
    }
    /* A long modulus or exponent would take long to check. */
    size_t size = strlen(json_text_of(key, first)), second_size = strlen(json_text_of(key, second));
    if (size && second_size && size <= BASE64_SIZE(JWT_KEY_BYTES_MAX + 1) &&
        (a->curve[0] ? strcmp(json_text_of(key, "crv"), a->curve) == 0 : second_size < BASE64_SIZE(8)))
        return key;
    json_decref(key);
    return NULL;
}

/* --- Signatures. --- */

/* 0, -E_UNAUTHORIZED; -ENOENT: it is no usable key. */
static int verify_with(const struct jwt *jwt, const json_t *jwk, const struct algorithm *a, char *const *thumbprints, size_t count)
{
    EVP_PKEY    *certified = count ? certified_key(jwk, thumbprints, count) : NULL;
    json_t      *numbers = count && !certified ? NULL : public_key(jwk, certified, a);
    cjose_jwk_t *key = numbers ? cjose_jwk_import_json(numbers, NULL) : NULL;
    cjose_jws_t *signature = key ? cjose_jws_import((const char *)jwt->text.data, jwt->text.size, NULL) : NULL;
    int          rc = key ? -E_UNAUTHORIZED : -ENOENT;

    if (signature && cjose_jws_verify(signature, key, NULL))
        rc = 0;
    cjose_jws_release(signature);
    if (key)
        cjose_jwk_release(key);
    json_decref(numbers);
    EVP_PKEY_free(certified);
    ERR_clear_error();
    return rc;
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
        int result = verify_with(jwt, jwk, a, thumbprints, count);
        if (result == 0)
            return 0;
        rc = result == -ENOENT ? rc : result;
    }
    return rc;
}

bool jwt_knows_algorithm(const char *name)
{
    for (size_t i = 0; i < sizeof algorithms / sizeof algorithms[0]; i++)
        if (strcmp(algorithms[i].name, name) == 0)
            return true;
    return false;
}

static bool is_usable(const json_t *jwk, const struct algorithm *a)
{
    enum { MODULUS_BITS_MIN = 512 };   /* A shorter one cannot hold a padded hash. */
    const char   *use = json_text_of(jwk, "use"), *name = json_text_of(jwk, "alg");
    const json_t *operations = json_object_get(jwk, "key_ops");

    if (strcmp(json_text_of(jwk, "kty"), a->type) != 0 || (use[0] && strcmp(use, "sig") != 0))
        return false;
    if (!use[0] && ((name[0] && !jwt_knows_algorithm(name)) || (operations && !json_has_text(operations, "verify"))))
        return false;   /* A key for encryption. */
    json_t      *numbers = public_key(jwk, NULL, a);
    cjose_jwk_t *key = numbers ? cjose_jwk_import_json(numbers, NULL) : NULL;
    bool         usable = key && (a->curve[0] || cjose_jwk_get_keysize(key, NULL) >= MODULUS_BITS_MIN);

    if (key)
        cjose_jwk_release(key);
    json_decref(numbers);
    ERR_clear_error();
    return usable;
}

bool jwt_has_usable_key(const json_t *set)
{
    const json_t *keys = json_object_get(set, "keys");

    for (size_t k = 0; k < json_array_size(keys); k++)
        for (size_t i = 0; i < sizeof algorithms / sizeof algorithms[0]; i++)
            if (is_usable(json_array_get(keys, k), &algorithms[i]))
                return true;
    return false;
}
