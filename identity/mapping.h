/* identity/mapping.h - Keystone's mapping rules: from a provider's claims to a user, its groups and its projects.
 *
 * Pure. A claim NAME answers to the remote types NAME, OIDC-NAME, OIDC_CLAIM_NAME and HTTP_OIDC_NAME, as behind
 * mod_auth_openidc. REMOTE_USER is preferred_username, or else sub. */
#ifndef IDENTITY_MAPPING_H
#define IDENTITY_MAPPING_H

#include <jansson.h>

#include "base/arena.h"

enum { MAPPING_VALUES_MAX = 1024 /* Groups, and projects, that one login gets. */ };

/* -E_SYNTAX with a sentence. */
int mapping_check(const json_t *rules, struct arena *arena, struct error *err);

/* Of rules that passed the check. The result has what the matching rules give, with each {N} replaced:
 *
 *   {"user": {...}, "groups": [{"id"} or {"name", "domain"}], "projects": [{"name", "roles", "domain"}]}
 *
 * -E_UNAUTHORIZED: no rule matches. -E_LIMIT: the rules cannot be applied to these claims. */
int mapping_apply(const json_t *rules, const json_t *claims, struct arena *arena, json_t **ret_result,
                  struct error *err);
/* A remote type of the rules whose claim is withheld (claims.h), borrowed from them; NULL: they can see all they ask for. */
const char *mapping_withheld(const json_t *rules, const json_t *claims);
/* A new object: for each remote type of the rules, whether the claims have it. NULL: no memory. */
json_t *mapping_asked(const json_t *rules, const json_t *claims);

#endif
