/* identity/mapping.h - Keystone's mapping rules: from a provider's claims to a user, its groups and its projects.
 *
 * Pure. A claim NAME answers to the remote types NAME, OIDC-NAME and HTTP_OIDC_NAME, as behind mod_auth_openidc. */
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
 * -E_UNAUTHORIZED: no rule matches, or a claim cannot be used. */
int mapping_apply(const json_t *rules, const json_t *claims, struct arena *arena, json_t **ret_result,
                  struct error *err);

#endif
