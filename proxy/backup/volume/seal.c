/* proxy/backup/volume/seal.c - see seal.h. */
#include "proxy/backup/volume/seal.h"

#include <assert.h>
#include <openssl/hmac.h>
#include <stdlib.h>
#include <zstd.h>

#include "proxy/backup/volume/format.h"

enum { HEAD_VERSION = 3, ZSTD_LEVEL = 1 };
#define HEAD_MAGIC "RSSEALED"

_Static_assert(BACKUP_SEAL_BYTES == GCM_NONCE_BYTES + GCM_TAG_BYTES, "a nonce and a tag");

struct gcm *seal_key(const uint8_t series_key[GCM_KEY_BYTES], struct slice prefix)
{
    uint8_t key[EVP_MAX_MD_SIZE];
    bool derived = HMAC(EVP_sha256(), series_key, GCM_KEY_BYTES, prefix.data, prefix.size, key, NULL) != NULL;
    struct gcm *gcm = derived ? gcm_new(key) : NULL;

    explicit_bzero(key, sizeof key);
    return gcm;
}

static struct slice associated(enum seal_kind kind, struct slice head, uint8_t out[1 + SEAL_HEAD_MAX])
{
    assert(head.size <= SEAL_HEAD_MAX);
    out[0] = (uint8_t)kind;
    slice_put(out + 1, head);
    return slice_of(out, 1 + head.size);
}

static int seal(struct gcm *gcm, const uint8_t *nonce, enum seal_kind kind, struct slice head,
                struct slice plain, uint8_t *out)
{
    uint8_t data[1 + SEAL_HEAD_MAX];

    memcpy(out, nonce, GCM_NONCE_BYTES);
    return gcm_seal(gcm, nonce, associated(kind, head, data), plain, out + GCM_NONCE_BYTES);
}

static int unseal(struct gcm *gcm, enum seal_kind kind, struct slice head, struct slice sealed, uint8_t *out)
{
    uint8_t data[1 + SEAL_HEAD_MAX];

    if (sealed.size < BACKUP_SEAL_BYTES)
        return -E_CORRUPT;
    return gcm_open(gcm, sealed.data, associated(kind, head, data), slice_from(sealed, GCM_NONCE_BYTES), out);
}

int seal_chunk(struct gcm *gcm, const uint8_t *nonce, struct slice plain, uint8_t *out)
{
    return seal(gcm, nonce, SEAL_CHUNK, SLICE_NONE, plain, out);
}

int unseal_chunk(struct gcm *gcm, struct slice sealed, uint8_t *out)
{
    return unseal(gcm, SEAL_CHUNK, SLICE_NONE, sealed, out);
}

size_t seal_pack_bound(size_t plain_size)
{
    return ZSTD_compressBound(plain_size) + BACKUP_SEAL_BYTES;
}

int seal_pack(struct gcm *gcm, const uint8_t *nonce, enum seal_kind kind, struct slice head,
              struct slice plain, uint8_t *out, size_t *ret_size)
{
    size_t room = ZSTD_compressBound(plain.size);
    uint8_t *frame = malloc(room);

    if (frame == NULL)
        return -ENOMEM;
    size_t size = ZSTD_compress(frame, room, plain.data, plain.size, ZSTD_LEVEL);
    int rc = ZSTD_isError(size) ? -ENOMEM : seal(gcm, nonce, kind, head, slice_of(frame, size), out);
    free(frame);
    *ret_size = size + BACKUP_SEAL_BYTES;
    return rc;
}

static int expand(struct slice frame, size_t size_max, uint8_t **ret_plain, size_t *ret_size)
{
    unsigned long long size = ZSTD_getFrameContentSize(frame.data, frame.size);

    if (size > size_max) /* So are the values for "unknown" and "error". */
        return -E_CORRUPT;
    uint8_t *plain = malloc(size + 1);
    ZSTD_DCtx *zstd = ZSTD_createDCtx();
    int rc = plain && zstd ? 0 : -ENOMEM;
    if (rc == 0 && ZSTD_decompressDCtx(zstd, plain, size, frame.data, frame.size) != size)
        rc = -E_CORRUPT;
    ZSTD_freeDCtx(zstd);
    if (rc) {
        free(plain);
        return rc;
    }
    *ret_plain = plain;
    *ret_size = size;
    return 0;
}

int seal_unpack(struct gcm *gcm, enum seal_kind kind, struct slice head, struct slice sealed, size_t size_max,
                uint8_t **ret_plain, size_t *ret_size)
{
    uint8_t *frame = malloc(sealed.size + 1);
    int rc = frame ? unseal(gcm, kind, head, sealed, frame) : -ENOMEM;

    if (rc == 0)
        rc = expand(slice_of(frame, sealed.size - BACKUP_SEAL_BYTES), size_max, ret_plain, ret_size);
    free(frame);
    return rc;
}

size_t seal_head_encode(struct slice wrapped_key, uint8_t out[SEAL_HEAD_MAX])
{
    assert(wrapped_key.size <= SEAL_WRAPPED_MAX);
    slice_put(out, SLICE(HEAD_MAGIC));
    put_u32le(out + 8, HEAD_VERSION);
    put_u32le(out + 12, (uint32_t)wrapped_key.size);
    slice_put(out + SEAL_HEAD_BYTES, wrapped_key);
    return SEAL_HEAD_BYTES + wrapped_key.size;
}

int seal_head_decode(struct slice object, struct slice *ret_wrapped_key, struct error *err)
{
    if (object.size < SEAL_HEAD_BYTES || !slice_starts(object, SLICE(HEAD_MAGIC)))
        return error_set(err, -E_CORRUPT, "the object is not part of a backup");
    if (get_u32le(object.data + 8) != HEAD_VERSION)
        return error_set(err, -E_TOO_NEW, "the backup has format %u", get_u32le(object.data + 8));
    uint32_t size = get_u32le(object.data + 12);
    if (size > SEAL_WRAPPED_MAX || size > object.size - SEAL_HEAD_BYTES)
        return error_set(err, -E_CORRUPT, "the backup's key is damaged");
    *ret_wrapped_key = slice_of(object.data + SEAL_HEAD_BYTES, size);
    return 0;
}
