/* identity/holder.h - the holder of a secret that another service hands out, and that must end with the holder's access. */
#ifndef IDENTITY_HOLDER_H
#define IDENTITY_HOLDER_H

#include "identity/identity.h"

enum { HOLDER_TEXT_MAX = 2 * IDENTITY_ID_MAX + 2 };

/* Names the user whose roles 'who' has, and their scope unless that is the project 'home'. */
void holder_format(struct identity *identity, const struct identity_context *who, const char *home,
                   char out[HOLDER_TEXT_MAX]);
/* That user with the roles of this moment. -E_UNAUTHORIZED: the user or the scope is gone or disabled, or no role is left.
 * 'goes_on': the secret is in use already, which the expiry of the user's login does not end. */
int holder_resolve(struct identity *identity, struct slice text, const char *home, bool goes_on,
                   struct identity_context *ret);

#endif
