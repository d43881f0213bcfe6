/* base/gcm.h - AES-256-GCM (NIST SP 800-38D). Any thread, but one at a time for each key. */
#ifndef BASE_GCM_H
#define BASE_GCM_H

#include "base/error.h"
#include "base/slice.h"

enum { GCM_KEY_BYTES = 32, GCM_NONCE_BYTES = 12, GCM_TAG_BYTES = 16 };

/* An expanded key, for any number of messages. NULL without memory; the calls below then return -ENOMEM. */
struct gcm *gcm_new(const uint8_t key[GCM_KEY_BYTES]);
void gcm_free(struct gcm *gcm);

/* Writes the ciphertext and then the tag: plain.size + GCM_TAG_BYTES. */
int gcm_seal(struct gcm *gcm, const uint8_t *nonce, struct slice aad, struct slice plain, uint8_t *out);
/* The reverse. -E_CORRUPT: not authentic; 'out' is wiped. */
int gcm_open(struct gcm *gcm, const uint8_t *nonce, struct slice aad, struct slice sealed, uint8_t *out);

#endif
