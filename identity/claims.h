/* identity/claims.h - the claims of an OpenID token, as mappings and policies read them.
 *
 * A nested claim is named by its path, as in "realm_access.roles". A claim that the provider left out of the token,
 * but says that the user has, is withheld: it is neither present nor absent. Pure; any thread. */
#ifndef IDENTITY_CLAIMS_H
#define IDENTITY_CLAIMS_H

#include <jansson.h>
#include <stdbool.h>

enum { CLAIMS_PATH_MAX = 512 }; /* A claim with a longer path is left out. */

/* Set by this cloud when it could not get all claims. Then every missing claim counts as withheld. */
#define CLAIMS_INCOMPLETE "_incomplete"
/* Set when the user info endpoint does not take a bearer JWT. A claim that is absent then says nothing against the user. */
#define CLAIMS_TOKEN_ONLY "_token_only"

/* A new object: for each claim's path the list of its values as strings, or null if it is withheld. NULL: no memory. */
json_t *claims_flatten(const json_t *claims);

#endif
