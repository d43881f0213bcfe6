/* identity/key_name.h - the name that a user gave an access key. It is the member "name" of the credential's blob. */
#ifndef IDENTITY_KEY_NAME_H
#define IDENTITY_KEY_NAME_H

#include "identity/iam.h"

enum { KEY_NAME_MAX = 255 };

/* The ID of the user who has this key for the account; NULL. Borrowed until the next wait. */
const char *key_user_of(struct identity *identity, const char *account, const char *access);
/* In the arena. Empty: the key has no name, or there is no such key. */
struct slice key_name_of(struct identity *identity, struct arena *arena, const char *access);
/* An empty name removes it. -ENOENT: the user has no such key for the account. -E_SYNTAX: no valid name. */
WAITS int key_name_set(struct identity *identity, struct arena *arena, const char *user_id,
                       const char *account, const char *access, const char *name);

#endif
