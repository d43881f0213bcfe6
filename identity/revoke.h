/* identity/revoke.h - the bound on revoked tokens, of which every proxy holds a record until they expire. */
#ifndef IDENTITY_REVOKE_H
#define IDENTITY_REVOKE_H

#include "identity/identity.h"

enum {
    REVOKED_MAX = 10000, /* Of one user: a logout every 9 seconds, day and night. */
    REVOKED_FOLDED = 100 /* Records that go at once. */
};

/* identity_revoke() with another bound. At the bound a logout still works: the records of the user's oldest
 * revoked tokens give way to the time before which all of that user's tokens are void. */
WAITS int revoke_token(struct identity *identity, struct slice token, uint32_t revoked_max);

#endif
