/* identity/api/federation_api.h - Keystone's OS-FEDERATION, for OpenID Connect. */
#ifndef IDENTITY_API_FEDERATION_API_H
#define IDENTITY_API_FEDERATION_API_H

#include "identity/private.h"

/* federation_api.c */
ALL_HANDLERS(identity_provider);
ALL_HANDLERS(mapping);
ALL_HANDLERS(protocol);
/* federation_auth.c */
HANDLER(federation_choices);
HANDLER(federation_auth);
void federation_describe_token(struct identity *identity, const struct identity_context *who, json_t *token);

/* clang-format off */
#define PROVIDERS_PATH "/v3/OS-FEDERATION/identity_providers"
#define NAMED_BY_PUT_ROUTES(path, noun) \
    {"GET", path, noun##_list, "identity:list_" #noun "s"}, \
    {"GET", path "/{id}", noun##_get, "identity:get_" #noun}, \
    {"PUT", path "/{id}", noun##_create, "identity:create_" #noun}, \
    {"PATCH", path "/{id}", noun##_update, "identity:update_" #noun}, \
    {"DELETE", path "/{id}", noun##_delete, "identity:delete_" #noun}
#define FEDERATION_ROUTES \
    NAMED_BY_PUT_ROUTES(PROVIDERS_PATH, identity_provider), \
    NAMED_BY_PUT_ROUTES(PROVIDERS_PATH "/{provider}/protocols", protocol), \
    NAMED_BY_PUT_ROUTES("/v3/OS-FEDERATION/mappings", mapping), \
    {"GET", PROVIDERS_PATH "/{provider}/protocols/{id}/auth", federation_auth, "identity:authenticate"}, \
    {"POST", PROVIDERS_PATH "/{provider}/protocols/{id}/auth", federation_auth, "identity:authenticate"}, \
    {"GET", "/v3/auth/OS-FEDERATION/providers", federation_choices, "identity:discovery"}, \
    {"GET", "/v3/OS-FEDERATION/projects", auth_projects, "identity:get_auth_projects"}, \
    {"GET", "/v3/OS-FEDERATION/domains", auth_domains, "identity:get_auth_domains"}
/* clang-format on */

#endif
