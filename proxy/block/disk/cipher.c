/* proxy/block/disk/cipher.c - AES-256-XTS over sectors. */
#include "proxy/block/disk/cipher.h"

#include <assert.h>
#include <openssl/evp.h>

#include "base/bytes.h"
#include "proxy/block/disk/disk.h"

static bool is_hole(const uint8_t *sector)
{
    return sector[0] == 0 && memcmp(sector, sector + 1, DISK_SECTOR - 1) == 0;
}

static int transform(const struct disk_key *key, bool encrypt, uint64_t offset, uint8_t *data, size_t size)
{
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    bool ok = cipher && EVP_CipherInit_ex(cipher, EVP_aes_256_xts(), NULL, key->bytes, NULL, encrypt) == 1;

    assert(offset % DISK_SECTOR == 0 && size % DISK_SECTOR == 0);
    for (size_t at = 0; ok && at < size; at += DISK_SECTOR) {
        uint8_t tweak[16] = {0};
        int done;

        if (!encrypt && is_hole(data + at))
            continue;
        put_u64le(tweak, (offset + at) / DISK_SECTOR);
        ok = EVP_CipherInit_ex(cipher, NULL, NULL, NULL, tweak, encrypt) == 1 &&
             EVP_CipherUpdate(cipher, data + at, &done, data + at, DISK_SECTOR) == 1;
    }
    EVP_CIPHER_CTX_free(cipher);
    return ok ? 0 : -ENOMEM;
}

int disk_encrypt(const struct disk_key *key, uint64_t offset, uint8_t *data, size_t size)
{
    return transform(key, true, offset, data, size);
}

int disk_decrypt(const struct disk_key *key, uint64_t offset, uint8_t *data, size_t size)
{
    return transform(key, false, offset, data, size);
}
