/* proxy/object/crypt_keys_change.h - a new master key in steps, so that it can be saved before it encrypts anything.
 *
 * Each step can be repeated. */
#ifndef PROXY_OBJECT_CRYPT_KEYS_CHANGE_H
#define PROXY_OBJECT_CRYPT_KEYS_CHANGE_H

#include "proxy/object/crypt_keys.h"

/* Stores a key with that ID. */
WAITS int crypt_keys_add(struct crypt_keys *keys, const uint8_t id[CRYPT_KEY_ID_BYTES]);
/* Makes it the store's current key. */
WAITS int crypt_keys_use(struct crypt_keys *keys, const uint8_t id[CRYPT_KEY_ID_BYTES]);
/* Makes the store's current key that of this process. */
WAITS int crypt_keys_refresh(struct crypt_keys *keys);

#endif
