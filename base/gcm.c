/* base/gcm.c - see gcm.h. A struct gcm is OpenSSL's cipher context. */
#include "base/gcm.h"

#include <limits.h>
#include <openssl/evp.h>
#include <pthread.h>

/* With EVP_aes_256_gcm(), OpenSSL looks the cipher up by name for each key, under a lock. */
static EVP_CIPHER *fetched;

static void fetch_cipher(void)
{
    fetched = EVP_CIPHER_fetch(NULL, "AES-256-GCM", NULL);
}

struct gcm *gcm_new(const uint8_t key[GCM_KEY_BYTES])
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();

    pthread_once(&once, fetch_cipher);
    if (ctx && EVP_EncryptInit_ex(ctx, fetched ?: EVP_aes_256_gcm(), NULL, key, NULL) == 1)
        return (struct gcm *)ctx;
    EVP_CIPHER_CTX_free(ctx);
    return NULL;
}

void gcm_free(struct gcm *gcm)
{
    EVP_CIPHER_CTX_free((EVP_CIPHER_CTX *)gcm);
}

static bool update(EVP_CIPHER_CTX *ctx, struct slice in, uint8_t *out)
{
    int size;

    return in.size == 0 ||
           (in.size <= INT_MAX && EVP_CipherUpdate(ctx, out, &size, in.data, (int)in.size) == 1);
}

int gcm_seal(struct gcm *gcm, const uint8_t *nonce, struct slice aad, struct slice plain, uint8_t *out)
{
    EVP_CIPHER_CTX *ctx = (EVP_CIPHER_CTX *)gcm;
    int tail;

    if (!ctx || EVP_EncryptInit_ex(ctx, NULL, NULL, NULL, nonce) != 1 || !update(ctx, aad, NULL) ||
        !update(ctx, plain, out) || EVP_EncryptFinal_ex(ctx, out + plain.size, &tail) != 1 ||
        EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_GET_TAG, GCM_TAG_BYTES, out + plain.size) != 1)
        return -ENOMEM;
    return 0;
}

int gcm_open(struct gcm *gcm, const uint8_t *nonce, struct slice aad, struct slice sealed, uint8_t *out)
{
    EVP_CIPHER_CTX *ctx = (EVP_CIPHER_CTX *)gcm;
    uint8_t tag[GCM_TAG_BYTES];
    int tail;

    if (!ctx)
        return -ENOMEM;
    if (sealed.size < sizeof tag)
        return -E_CORRUPT;
    sealed.size -= sizeof tag;
    memcpy(tag, sealed.data + sealed.size, sizeof tag);
    if (EVP_DecryptInit_ex(ctx, NULL, NULL, NULL, nonce) == 1 && update(ctx, aad, NULL) &&
        update(ctx, sealed, out) && EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_SET_TAG, sizeof tag, tag) == 1 &&
        EVP_DecryptFinal_ex(ctx, out + sealed.size, &tail) == 1)
        return 0;
    explicit_bzero(out, sealed.size);
    return -E_CORRUPT;
}
