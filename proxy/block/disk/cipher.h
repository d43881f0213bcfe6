/* proxy/block/disk/cipher.h - the cipher of encrypted disks: AES-256-XTS over 512-byte sectors, with the
 * sector number as the tweak (dm-crypt's aes-xts-plain64).
 *
 * A stored sector of zeros is a hole and decrypts to zeros, so trimming needs no key. */
#ifndef PROXY_BLOCK_DISK_CIPHER_H
#define PROXY_BLOCK_DISK_CIPHER_H

#include "base/slice.h"

enum { DISK_KEY_BYTES = 64, DISK_WRAPPED_KEY_MAX = 256 };

struct disk_key {
    uint8_t bytes[DISK_KEY_BYTES];
};

/* A data key as the key service wrapped it. */
struct disk_wrapped_key {
    uint32_t size; /* 0: the disk is not encrypted. */
    uint8_t bytes[DISK_WRAPPED_KEY_MAX];
};

/* In place; any thread. 'offset' is the data's position on the disk. It and 'size' are whole sectors.
 * Both fail with -ENOMEM. */
int disk_encrypt(const struct disk_key *key, uint64_t offset, uint8_t *data, size_t size);
int disk_decrypt(const struct disk_key *key, uint64_t offset, uint8_t *data, size_t size);

#endif
