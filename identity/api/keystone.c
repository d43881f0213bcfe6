/* identity/api/keystone.c - the Keystone v3 API as a table. Policy: identity/policy.c. */
#include "identity/api/federation_api.h"
#include "identity/api/totp_api.h"
#include "identity/resource.h"

/* Roles of WHO: a user or group. 'end' is at the end of all paths. */
#define GRANT_ROUTES(path, end, grant)                                                             \
    { "GET", "/v3/" path "/{who}/roles" end, grant_list, "identity:list_" grant "s" },             \
    { "GET", "/v3/" path "/{who}/roles/{role}" end, grant_check, "identity:check_" grant },        \
    { "PUT", "/v3/" path "/{who}/roles/{role}" end, grant_put, "identity:create_" grant },         \
    { "DELETE", "/v3/" path "/{who}/roles/{role}" end, grant_delete, "identity:revoke_" grant }

#define DOMAIN_CONFIG_ROUTES(path)                                                                 \
    { "GET", path, domain_config_get, "identity:get_domain_config" },                              \
    { "PATCH", path, domain_config_patch, "identity:update_domain_config" },                       \
    { "DELETE", path, domain_config_delete, "identity:delete_domain_config" }

static const struct http_route routes[] = {
    { "GET", "/", discover_all, "identity:discovery" },
    { "GET", "/v3", discover_v3, "identity:discovery" },
    { "POST", "/v3/auth/tokens", auth_token_post, "identity:authenticate" },
    { "GET", "/v3/auth/tokens", auth_token_get, "identity:validate_token" },
    { "DELETE", "/v3/auth/tokens", auth_token_delete, "identity:revoke_token" },
    { "GET", "/v3/auth/catalog", auth_catalog, "identity:get_auth_catalog" },
    { "GET", "/v3/auth/projects", auth_projects, "identity:get_auth_projects" },
    { "GET", "/v3/auth/domains", auth_domains, "identity:get_auth_domains" },
    { "GET", "/v3/auth/system", auth_system, "identity:get_auth_system" },
    FEDERATION_ROUTES,
    RESOURCE_ROUTES("users", user),
    { "GET", "/v3/users/{user_id}/application_credentials", application_list, "identity:list_application_credentials" },
    { "POST", "/v3/users/{user_id}/application_credentials", application_create, "identity:create_application_credential" },
    { "GET", "/v3/users/{user_id}/application_credentials/{id}", application_get, "identity:get_application_credential" },
    { "DELETE", "/v3/users/{user_id}/application_credentials/{id}", application_delete, "identity:delete_application_credential" },
    { "GET", "/v3/users/{user_id}/access_rules", access_rule_list, "identity:list_access_rules" },
    { "GET", "/v3/users/{user_id}/access_rules/{id}", access_rule_get, "identity:get_access_rule" },
    { "DELETE", "/v3/users/{user_id}/access_rules/{id}", access_rule_delete, "identity:delete_access_rule" },
    RESOURCE_ROUTES_AT("OS-OAUTH1/consumers", "consumers", consumer),
    { "POST", "/v3/OS-OAUTH1/request_token", oauth_request_token, "identity:create_request_token" },
    { "PUT", "/v3/OS-OAUTH1/authorize/{id}", oauth_authorize, "identity:authorize_request_token" },
    { "POST", "/v3/OS-OAUTH1/access_token", oauth_access_token, "identity:create_access_token" },
    { "GET", "/v3/users/{user_id}/OS-OAUTH1/access_tokens", access_token_list, "identity:list_access_tokens" },
    { "GET", "/v3/users/{user_id}/OS-OAUTH1/access_tokens/{id}", access_token_get, "identity:get_access_token" },
    { "DELETE", "/v3/users/{user_id}/OS-OAUTH1/access_tokens/{id}", access_token_delete, "identity:delete_access_token" },
    { "GET", "/v3/users/{user_id}/OS-OAUTH1/access_tokens/{id}/roles", access_token_roles, "identity:list_access_token_roles" },
    { "GET", "/v3/OS-TRUST/trusts", trust_list, "identity:list_trusts" },
    { "POST", "/v3/OS-TRUST/trusts", trust_create, "identity:create_trust" },
    { "GET", "/v3/OS-TRUST/trusts/{id}", trust_get, "identity:get_trust" },
    { "DELETE", "/v3/OS-TRUST/trusts/{id}", trust_delete, "identity:delete_trust" },
    { "GET", "/v3/OS-TRUST/trusts/{id}/roles", trust_roles, "identity:list_roles_for_trust" },
    { "GET", "/v3/OS-TRUST/trusts/{id}/roles/{role}", trust_role, "identity:get_role_for_trust" },
    { "POST", "/v3/users/{user_id}/password", user_password, "identity:change_password" },
    { "POST", "/v3/users/{user_id}/totp", totp_set_up, "identity:create_credential" },
    { "POST", "/v3/users/{user_id}/totp/remove", totp_remove, "identity:delete_credential" },
    { "GET", "/v3/users/{user_id}/projects", user_projects, "identity:list_user_projects" },
    { "GET", "/v3/users/{user_id}/credentials/OS-EC2", ec2_list, "identity:ec2_list_credentials" },
    { "POST", "/v3/users/{user_id}/credentials/OS-EC2", ec2_create, "identity:ec2_create_credential" },
    { "GET", "/v3/users/{user_id}/credentials/OS-EC2/{access}", ec2_get, "identity:ec2_get_credential" },
    { "DELETE", "/v3/users/{user_id}/credentials/OS-EC2/{access}", ec2_delete, "identity:ec2_delete_credential" },
    { "POST", "/v3/ec2tokens", ec2_token, "identity:ec2tokens_validate" },
    { "POST", "/v3/s3tokens", s3_token, "identity:s3tokens_validate" },
    RESOURCE_ROUTES("credentials", credential),
    RESOURCE_ROUTES("projects", project),
    RESOURCE_ROUTES("domains", domain),
    RESOURCE_ROUTES("roles", role),
    { "GET", "/v3/projects/{project_id}/tags", project_tags, "identity:list_project_tags" },
    { "PUT", "/v3/projects/{project_id}/tags", project_tags_put, "identity:update_project_tags" },
    { "DELETE", "/v3/projects/{project_id}/tags", project_tags_delete, "identity:delete_project_tags" },
    { "GET", "/v3/projects/{project_id}/tags/{tag}", project_tag_get, "identity:get_project_tag" },
    { "PUT", "/v3/projects/{project_id}/tags/{tag}", project_tag_put, "identity:create_project_tag" },
    { "DELETE", "/v3/projects/{project_id}/tags/{tag}", project_tag_delete, "identity:delete_project_tag" },
    RESOURCE_ROUTES("groups", group),
    { "GET", "/v3/groups/{group_id}/users", group_users, "identity:list_users_in_group" },
    { "GET", "/v3/groups/{group_id}/users/{user_id}", group_user_get, "identity:check_user_in_group" },
    { "PUT", "/v3/groups/{group_id}/users/{user_id}", group_user_put, "identity:add_user_to_group" },
    { "DELETE", "/v3/groups/{group_id}/users/{user_id}", group_user_delete, "identity:remove_user_from_group" },
    { "GET", "/v3/users/{user_id}/groups", user_groups, "identity:list_groups_for_user" },
    { "GET", "/v3/roles/{prior}/implies", implied_list, "identity:list_implied_roles" },
    { "GET", "/v3/roles/{prior}/implies/{implied}", implied_get, "identity:get_implied_role" },
    { "PUT", "/v3/roles/{prior}/implies/{implied}", implied_put, "identity:create_implied_role" },
    { "DELETE", "/v3/roles/{prior}/implies/{implied}", implied_delete, "identity:delete_implied_role" },
    { "GET", "/v3/role_inferences", implied_all, "identity:list_role_inference_rules" },
    GRANT_ROUTES("projects/{target}/users", "", "grant"),
    GRANT_ROUTES("projects/{target}/groups", "", "grant"),
    GRANT_ROUTES("domains/{target}/users", "", "grant"),
    GRANT_ROUTES("domains/{target}/groups", "", "grant"),
    GRANT_ROUTES("system/users", "", "system_grant"),
    GRANT_ROUTES("system/groups", "", "system_grant"),
    GRANT_ROUTES("OS-INHERIT/projects/{target}/users", "/inherited_to_projects", "grant"),
    GRANT_ROUTES("OS-INHERIT/projects/{target}/groups", "/inherited_to_projects", "grant"),
    GRANT_ROUTES("OS-INHERIT/domains/{target}/users", "/inherited_to_projects", "grant"),
    GRANT_ROUTES("OS-INHERIT/domains/{target}/groups", "/inherited_to_projects", "grant"),
    { "GET", "/v3/role_assignments", assignment_list, "identity:list_role_assignments" },
    RESOURCE_ROUTES("services", service),
    RESOURCE_ROUTES("endpoints", endpoint),
    { "GET", "/v3/limits/model", limit_model, "identity:get_limit_model" },
    LIMIT_ROUTES("registered_limits", registered_limit),
    LIMIT_ROUTES("limits", limit),
    RESOURCE_ROUTES("regions", region),
    { "PUT", "/v3/regions/{id}", region_create, "identity:create_region" },
    RESOURCE_ROUTES("policies", policy),
    RESOURCE_ROUTES_AT("OS-EP-FILTER/endpoint_groups", "endpoint_groups", endpoint_group),
    { "GET", "/v3/OS-EP-FILTER/endpoint_groups/{group}/endpoints", filter_group_endpoints, "identity:list_endpoints_associated_with_endpoint_group" },
    { "GET", "/v3/OS-EP-FILTER/endpoint_groups/{group}/projects", filter_projects, "identity:list_projects_associated_with_endpoint_group" },
    { "GET", "/v3/OS-EP-FILTER/endpoints/{endpoint}/projects", filter_projects, "identity:list_projects_for_endpoint" },
    { "GET", "/v3/OS-EP-FILTER/projects/{project}/endpoint_groups", filter_list, "identity:list_endpoint_groups_for_project" },
    { "GET", "/v3/OS-EP-FILTER/projects/{project}/endpoints", filter_list, "identity:list_endpoints_for_project" },
    { "GET", "/v3/OS-EP-FILTER/projects/{project}/endpoints/{endpoint}", filter_get, "identity:check_endpoint_in_project" },
    { "PUT", "/v3/OS-EP-FILTER/projects/{project}/endpoints/{endpoint}", filter_put, "identity:add_endpoint_to_project" },
    { "DELETE", "/v3/OS-EP-FILTER/projects/{project}/endpoints/{endpoint}", filter_delete, "identity:remove_endpoint_from_project" },
    { "GET", "/v3/OS-EP-FILTER/endpoint_groups/{group}/projects/{project}", filter_get, "identity:get_endpoint_group_in_project" },
    { "PUT", "/v3/OS-EP-FILTER/endpoint_groups/{group}/projects/{project}", filter_put, "identity:add_endpoint_group_to_project" },
    { "DELETE", "/v3/OS-EP-FILTER/endpoint_groups/{group}/projects/{project}", filter_delete, "identity:remove_endpoint_group_from_project" },
    { "GET", "/v3/domains/config/default", domain_config_default, "identity:get_domain_config_default" },
    { "GET", "/v3/domains/config/{group}/default", domain_config_default, "identity:get_domain_config_default" },
    { "GET", "/v3/domains/config/{group}/{option}/default", domain_config_default, "identity:get_domain_config_default" },
    DOMAIN_CONFIG_ROUTES("/v3/domains/{domain_id}/config"),
    { "PUT", "/v3/domains/{domain_id}/config", domain_config_put, "identity:create_domain_config" },
    DOMAIN_CONFIG_ROUTES("/v3/domains/{domain_id}/config/{group}"),
    DOMAIN_CONFIG_ROUTES("/v3/domains/{domain_id}/config/{group}/{option}"),
};

const struct http_route *keystone_route_at(uint32_t i)
{
    return i < sizeof routes / sizeof routes[0] ? &routes[i] : NULL;
}

WAITS static void fail(void *ctx, struct http_request *rq, int status, const char *why)
{
    reply_error(ctx, rq, status, "%s", why);
}

void keystone_handle(void *ctx, struct http_request *rq)
{
    rq->service = "keystone";
    http_route(routes, sizeof routes / sizeof routes[0], ctx, rq, fail);
}
