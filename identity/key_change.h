/* identity/key_change.h - replacing the key of tokens and the key that seals credentials. docs/formats/secrets.md
 *
 * Both new keys have the ID of the replacement, so each step can be repeated. -E_CONDITION: call it again. */
#ifndef IDENTITY_KEY_CHANGE_H
#define IDENTITY_KEY_CHANGE_H

#include "base/env.h"

/* The 'created_s' of a replaced sealing key. It only opens what a slow request may have sealed with it. */
enum { KEY_RETIRED = 0 };

struct identity;

/* Waits until this process has the keys that the store has now. */
WAITS int key_change_await(struct identity *identity);
WAITS int key_change_add(struct identity *identity, uint32_t id);
/* Once every proxy has the new keys: seals tokens with the new one, and seals the credentials anew.
 * -EAGAIN: some remain. */
WAITS int key_change_use(struct identity *identity, uint32_t id);
/* Ends the tokens of older keys, and retires the older sealing keys. */
WAITS int key_change_drop(struct identity *identity, uint32_t id);

#endif
