/* proxy/backup/volume/chunk_hash.h - the SHA-256 of several whole chunks at once.
 *
 * On a processor without SHA instructions, this hash is half of a backup's CPU time and most of a restore's.
 * With AVX-512, such a processor hashes 16 chunks side by side. OpenSSL has no call for that. */
#ifndef PROXY_BACKUP_VOLUME_CHUNK_HASH_H
#define PROXY_BACKUP_VOLUME_CHUNK_HASH_H

#include <stdint.h>

enum { CHUNK_DIGEST_BYTES = 32 };

struct chunk_hash {
    const uint8_t *data; /* BACKUP_CHUNK bytes. */
    uint8_t digest[CHUNK_DIGEST_BYTES];
};

/* Fills in the digests. -ENOMEM. Any thread. */
int chunk_hash_all(struct chunk_hash *chunk, uint32_t count);
/* The first step of that, on any processor. Returns how many of the first chunks have their digests. */
uint32_t chunk_hash_in_lanes(struct chunk_hash *chunk, uint32_t count);

#endif
