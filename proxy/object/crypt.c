/* proxy/object/crypt.c - see crypt.h. */
#include "proxy/object/crypt.h"

#include <assert.h>
#include <openssl/crypto.h>

#include "base/bytes.h"
#include "base/gcm.h"
#include "identity/aws_signature.h"

enum { NONCE_LAST = 1 };   /* In the nonce's first byte, of an object's last frame. */

void crypt_wipe(struct crypt_key *key)
{
    OPENSSL_cleanse(key, sizeof *key);
}

uint64_t crypt_stored_size(uint64_t plain)
{
    uint64_t frames = plain / CRYPT_FRAME_BYTES + (plain % CRYPT_FRAME_BYTES != 0);

    return plain + frames * CRYPT_TAG_BYTES;
}

static void frame_nonce(uint8_t nonce[CRYPT_NONCE_BYTES], uint64_t number, bool last)
{
    memset(nonce, 0, CRYPT_NONCE_BYTES);
    nonce[0] = last ? NONCE_LAST : 0;
    put_u64be(nonce + CRYPT_NONCE_BYTES - 8, number);
}

int crypt_seal(const struct crypt_key *key, uint64_t first, bool ends, struct slice plain, uint8_t *out)
{
    struct gcm *cipher = gcm_new(key->bytes);
    int         rc = 0;

    while (rc == 0 && plain.size > 0) {
        uint8_t nonce[CRYPT_NONCE_BYTES];
        size_t  n = plain.size < CRYPT_FRAME_BYTES ? plain.size : CRYPT_FRAME_BYTES;
        bool    last = ends && n == plain.size;

        if (n < CRYPT_FRAME_BYTES && !last)
            rc = -EINVAL;
        frame_nonce(nonce, first++, last);
        if (rc == 0)
            rc = gcm_seal(cipher, nonce, SLICE_NONE, slice_of(plain.data, n), out);
        plain = slice_from(plain, n);
        out += n + CRYPT_TAG_BYTES;
    }
    gcm_free(cipher);
    return rc;
}

int crypt_open(const struct crypt_key *key, uint64_t first, bool ends, struct slice stored, uint8_t *out)
{
    struct gcm *cipher = gcm_new(key->bytes);
    int         rc = 0;

    while (rc == 0 && stored.size > 0) {
        uint8_t nonce[CRYPT_NONCE_BYTES];
        size_t  n = stored.size < CRYPT_SEALED_BYTES ? stored.size : CRYPT_SEALED_BYTES;
        bool    last = ends && n == stored.size;

        if (n <= CRYPT_TAG_BYTES || (n < CRYPT_SEALED_BYTES && !last)) {
            rc = -E_CORRUPT;
            break;
        }
        frame_nonce(nonce, first++, last);
        rc = gcm_open(cipher, nonce, SLICE_NONE, slice_of(stored.data, n), out);
        stored = slice_from(stored, n);
        out += n - CRYPT_TAG_BYTES;
    }
    gcm_free(cipher);
    return rc;
}

int crypt_derive(const struct crypt_key *from, struct slice salt, struct crypt_key *ret_key)
{
    static_assert((int)CRYPT_KEY_BYTES == (int)SHA256_BYTES, "a digest is a key");
    hmac_sha256(slice_of(from->bytes, CRYPT_KEY_BYTES), salt, ret_key->bytes);
    return 0;
}

/* --- Boxes. --- */

int crypt_box(const struct crypt_key *by, const uint8_t *nonce, struct slice context, struct slice plain, uint8_t *out)
{
    struct gcm *cipher = gcm_new(by->bytes);
    int         rc = gcm_seal(cipher, nonce, context, plain, out + CRYPT_NONCE_BYTES);

    memcpy(out, nonce, CRYPT_NONCE_BYTES);
    gcm_free(cipher);
    return rc;
}

int crypt_unbox(const struct crypt_key *by, struct slice context, struct slice box, uint8_t *out)
{
    if (box.size < CRYPT_BOX_BYTES)
        return -E_UNAUTHORIZED;
    struct gcm *cipher = gcm_new(by->bytes);
    int         rc = gcm_open(cipher, box.data, context, slice_from(box, CRYPT_NONCE_BYTES), out);
    gcm_free(cipher);
    return rc == -E_CORRUPT ? -E_UNAUTHORIZED : rc;
}

int crypt_wrap(const struct crypt_key *by, const uint8_t *nonce, struct slice context, const struct crypt_key *key,
               uint8_t out[CRYPT_WRAPPED_BYTES])
{
    return crypt_box(by, nonce, context, slice_of(key->bytes, CRYPT_KEY_BYTES), out);
}

int crypt_unwrap(const struct crypt_key *by, struct slice context, struct slice wrapped, struct crypt_key *ret_key)
{
    struct crypt_key key;
    int              rc = wrapped.size == CRYPT_WRAPPED_BYTES ? crypt_unbox(by, context, wrapped, key.bytes) : -E_UNAUTHORIZED;

    if (rc == 0)
        *ret_key = key;
    crypt_wipe(&key);
    return rc;
}
