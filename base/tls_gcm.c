/* See tls_gcm.h. Only what TLS 1.3 does with a cipher is accepted: a nonce, one piece of additional data, the
 * text, and a full tag. Anything else fails. */
#include "base/tls_gcm.h"

#include <openssl/opensslv.h>
#include <stddef.h>

#if __has_include(<intel-ipsec-mb.h>) && !OPENSSL_VERSION_PREREQ(3, 1)

#include <intel-ipsec-mb.h>
#include <openssl/core_dispatch.h>
#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/provider.h>
#include <pthread.h>
#include <string.h>

enum { KEY_BYTES = 16, NONCE_BYTES = 12, TAG_BYTES = 16, KEY_ALIGN = 64 };

enum stage { NO_NONCE, HAS_NONCE, IN_TEXT, SEALED };

struct cipher {
    _Alignas(KEY_ALIGN) struct gcm_key_data key;
    struct gcm_context_data state;
    uint8_t nonce[NONCE_BYTES], tag[TAG_BYTES];
    enum stage stage;
    bool has_key, has_tag, seals;
};

static IMB_MGR *engine; /* A table of functions; the calls used here keep no state in it. */
static OSSL_LIB_CTX *library;

static void *cipher_new(void *provider)
{
    struct cipher *c = aligned_alloc(KEY_ALIGN, sizeof *c);

    (void)provider;
    if (c)
        memset(c, 0, sizeof *c);
    return c;
}

static void cipher_free(void *c)
{
    if (c)
        OPENSSL_cleanse(c, sizeof(struct cipher));
    free(c);
}

static int set_params(void *arg, const OSSL_PARAM params[])
{
    struct cipher *c = arg;
    size_t size;

    for (const OSSL_PARAM *p = params; p && p->key; p++) {
        if (strcmp(p->key, OSSL_CIPHER_PARAM_AEAD_TAG) == 0) {
            if (c->seals || !p->data || p->data_size != TAG_BYTES)
                return 0;
            memcpy(c->tag, p->data, TAG_BYTES);
            c->has_tag = true;
        } else if (strcmp(p->key, OSSL_CIPHER_PARAM_AEAD_IVLEN) != 0 || !OSSL_PARAM_get_size_t(p, &size) ||
                   size != NONCE_BYTES) {
            return 0;
        }
    }
    return 1;
}

static int begin(struct cipher *c, bool seals, const uint8_t *key, size_t key_size, const uint8_t *nonce,
                 size_t nonce_size)
{
    if ((key && key_size != KEY_BYTES) || (nonce && nonce_size != NONCE_BYTES))
        return 0;
    if (key) {
        IMB_AES128_GCM_PRE(engine, key, &c->key);
        c->has_key = true;
    }
    if (nonce)
        memcpy(c->nonce, nonce, NONCE_BYTES);
    c->stage = nonce ? HAS_NONCE : NO_NONCE;
    c->seals = seals;
    c->has_tag = false;
    return 1;
}

static int seal_begin(void *c, const unsigned char *key, size_t key_size, const unsigned char *nonce,
                      size_t nonce_size, const OSSL_PARAM params[])
{
    return begin(c, true, key, key_size, nonce, nonce_size) && set_params(c, params);
}

static int open_begin(void *c, const unsigned char *key, size_t key_size, const unsigned char *nonce,
                      size_t nonce_size, const OSSL_PARAM params[])
{
    return begin(c, false, key, key_size, nonce, nonce_size) && set_params(c, params);
}

/* Without 'out', the input is additional data. */
static int update(void *arg, unsigned char *out, size_t *ret_size, size_t capacity, const unsigned char *in,
                  size_t size)
{
    struct cipher *c = arg;

    if (!c->has_key || c->stage != (out ? IN_TEXT : HAS_NONCE) || (out && capacity < size))
        return 0;
    if (!out)
        IMB_AES128_GCM_INIT(engine, &c->key, &c->state, c->nonce, in, size);
    else if (c->seals)
        IMB_AES128_GCM_ENC_UPDATE(engine, &c->key, &c->state, out, in, size);
    else
        IMB_AES128_GCM_DEC_UPDATE(engine, &c->key, &c->state, out, in, size);
    c->stage = IN_TEXT;
    *ret_size = size;
    return 1;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): the type is OpenSSL's. */
static int finish(void *arg, unsigned char *out, size_t *ret_size, size_t capacity)
{
    struct cipher *c = arg;
    uint8_t tag[TAG_BYTES];

    (void)out;
    (void)capacity;
    if (c->stage != IN_TEXT)
        return 0;
    *ret_size = 0;
    c->stage = c->seals ? SEALED : NO_NONCE; /* Either way, the nonce is spent. */
    if (c->seals) {
        IMB_AES128_GCM_ENC_FINALIZE(engine, &c->key, &c->state, c->tag, TAG_BYTES);
        return 1;
    }
    IMB_AES128_GCM_DEC_FINALIZE(engine, &c->key, &c->state, tag, TAG_BYTES);
    return c->has_tag && CRYPTO_memcmp(tag, c->tag, TAG_BYTES) == 0;
}

static int get_constants(OSSL_PARAM params[])
{
    static const struct {
        const char *key;
        unsigned value;
    } constants[] = {
        {OSSL_CIPHER_PARAM_IVLEN, NONCE_BYTES},
        {OSSL_CIPHER_PARAM_KEYLEN, KEY_BYTES},
        {OSSL_CIPHER_PARAM_AEAD_TAGLEN, TAG_BYTES},
        {OSSL_CIPHER_PARAM_BLOCK_SIZE, 1},
        {OSSL_CIPHER_PARAM_MODE, EVP_CIPH_GCM_MODE},
        {OSSL_CIPHER_PARAM_AEAD, 1},
        {OSSL_CIPHER_PARAM_CUSTOM_IV, 1},
    };

    for (OSSL_PARAM *p = params; p->key; p++)
        for (size_t i = 0; i < sizeof constants / sizeof *constants; i++)
            if (strcmp(p->key, constants[i].key) == 0 && !OSSL_PARAM_set_uint(p, constants[i].value))
                return 0;
    return 1;
}

static int get_params(void *arg, OSSL_PARAM params[])
{
    const struct cipher *c = arg;
    OSSL_PARAM *tag = OSSL_PARAM_locate(params, OSSL_CIPHER_PARAM_AEAD_TAG);

    if (!tag)
        return get_constants(params);
    return c->stage == SEALED && tag->data_size == TAG_BYTES &&
           OSSL_PARAM_set_octet_string(tag, c->tag, TAG_BYTES);
}

#define FUNCTION(id, fn)                                                                                     \
    {                                                                                                        \
        id, (void (*)(void))(fn)                                                                             \
    }

static const OSSL_ALGORITHM *algorithms(void *provider, int operation, int *ret_no_cache)
{
    static const OSSL_DISPATCH functions[] = {
        FUNCTION(OSSL_FUNC_CIPHER_NEWCTX, cipher_new),
        FUNCTION(OSSL_FUNC_CIPHER_FREECTX, cipher_free),
        FUNCTION(OSSL_FUNC_CIPHER_ENCRYPT_INIT, seal_begin),
        FUNCTION(OSSL_FUNC_CIPHER_DECRYPT_INIT, open_begin),
        FUNCTION(OSSL_FUNC_CIPHER_UPDATE, update),
        FUNCTION(OSSL_FUNC_CIPHER_FINAL, finish),
        FUNCTION(OSSL_FUNC_CIPHER_GET_PARAMS, get_constants),
        FUNCTION(OSSL_FUNC_CIPHER_GET_CTX_PARAMS, get_params),
        FUNCTION(OSSL_FUNC_CIPHER_SET_CTX_PARAMS, set_params),
        {0, NULL},
    };
    static const OSSL_ALGORITHM ciphers[] = {
        {"AES-128-GCM:id-aes128-GCM:2.16.840.1.101.3.4.1.6", "provider=ringstack", functions, NULL},
        {0},
    };

    (void)provider;
    *ret_no_cache = 0;
    return operation == OSSL_OP_CIPHER ? ciphers : NULL;
}

static int provider_init(const OSSL_CORE_HANDLE *core, const OSSL_DISPATCH *in,
                         const OSSL_DISPATCH **ret_functions, void **ret_provider)
{
    static const OSSL_DISPATCH functions[] = {FUNCTION(OSSL_FUNC_PROVIDER_QUERY_OPERATION, algorithms),
                                              {0, NULL}};

    (void)core;
    (void)in;
    *ret_functions = functions;
    *ret_provider = NULL;
    return 1;
}

static void library_init(void)
{
    if (EVP_default_properties_is_fips_enabled(NULL) || !(engine = alloc_mb_mgr(0)))
        return;
    init_mb_mgr_auto(engine, NULL);
    OSSL_LIB_CTX *made = imb_get_errno(engine) == 0 ? OSSL_LIB_CTX_new() : NULL;
    if (made && OSSL_PROVIDER_add_builtin(made, "ringstack", provider_init) &&
        OSSL_PROVIDER_load(made, "default") && OSSL_PROVIDER_load(made, "ringstack"))
        library = made;
    else
        OSSL_LIB_CTX_free(made);
}

OSSL_LIB_CTX *tls_gcm_library(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, library_init);
    return library;
}

bool tls_gcm_is_faster(void)
{
    return (imb_get_feature_flags() & IMB_CPUFLAGS_AVX512_T2) == IMB_CPUFLAGS_AVX512_T2;
}

#else

OSSL_LIB_CTX *tls_gcm_library(void)
{
    return NULL;
}

bool tls_gcm_is_faster(void)
{
    return false;
}

#endif
