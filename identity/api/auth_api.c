/* identity/api/auth_api.c - version discovery and /v3/auth: tokens, catalog, where one may go. */
#include <stdio.h>
#include <stdlib.h>

#include "identity/api/federation_api.h"
#include "identity/names.h"
#include "identity/private.h"
#include "identity/resource.h"

/* --- Discovery. --- */

static json_t *version_json(struct identity *identity, const struct http_request *rq)
{
    char base[URL_MAX], url[URL_MAX + 8];

    catalog_url(identity, rq, "keystone", base, sizeof base);
    snprintf(url, sizeof url, "%s/v3/", base);
    return json_pack("{s:s, s:s, s:s, s:[{s:s, s:s}], s:[{s:s, s:s}]}", "id", "v3.14", "status", "stable", "updated",
                     "2020-04-07T00:00:00Z", "links", "rel", "self", "href", url, "media-types", "base",
                     "application/json", "type", "application/vnd.openstack.identity-v3+json");
}

HANDLER(discover_all)
{
    struct identity *identity = ctx;
    char             base[URL_MAX];

    (void)params;
    catalog_url(identity, rq, "keystone", base, sizeof base);
    http_reply_begin(rq, 300);
    reply_vary(rq);
    http_reply_headerf(rq, "Location", "%s/v3/", base);
    reply_json(rq, 300, json_pack("{s:{s:[o]}}", "versions", "values", version_json(identity, rq)));
}

HANDLER(discover_v3)
{
    (void)params;
    reply_json(rq, 200, json_pack("{s:o}", "version", version_json(ctx, rq)));
}

/* --- What a token says. --- */

json_t *domain_name_json(struct identity *identity, const char *id)
{
    const Rs__IdentityDomain *domain = model_domain(&identity->model, id);
    return json_pack("{s:s, s:s}", "id", id, "name", domain ? domain->name : "");
}

static json_t *roles_json(struct identity *identity, const struct identity_context *who)
{
    json_t *roles = json_array();

    for (uint32_t i = 0; i < who->role_count; i++) {
        const char *id = model_id_of_name(&identity->model, "role", "", who->roles[i]);
        json_array_append_new(roles, json_pack("{s:s, s:s}", "id", id ? id : "", "name", who->roles[i]));
    }
    return roles;
}

/* The trust or application credential that the token's roles are from. */
static void add_via(struct identity *identity, const struct identity_context *who, json_t *token)
{
    const Rs__IdentityTrust                 *trust = who->via == IDENTITY_BY_TRUST ? model_trust(identity, who->via_id) : NULL;
    const Rs__IdentityApplicationCredential *application = who->via == IDENTITY_BY_APPLICATION ? model_application(identity, who->via_id)
                                                                                              : NULL;
    if (trust)
        json_object_set_new(token, "OS-TRUST:trust",
                            json_pack("{s:s, s:b, s:{s:s}, s:{s:s}}", "id", trust->id, "impersonation", trust->impersonation,
                                      "trustor_user", "id", trust->trustor_user_id, "trustee_user", "id", trust->trustee_user_id));
    const Rs__IdentityOauthToken *access = who->via == IDENTITY_BY_OAUTH ? model_oauth_token(identity, who->via_id) : NULL;
    if (access)
        json_object_set_new(token, "OS-OAUTH1", json_pack("{s:s, s:s}", "access_token_id", access->id, "consumer_id", access->consumer_id));
    if (application)
        json_object_set_new(token, "application_credential", application_brief(identity, application));
}

json_t *auth_token_json(struct identity *identity, const struct http_request *rq, const struct identity_context *who, bool catalog)
{
    char    issued[TIME_TEXT_MAX], expires[TIME_TEXT_MAX];
    json_t *methods = json_array(), *audits = json_array();

    time_text(who->issued_us, issued);
    time_text(who->expires_us, expires);
    if (who->methods & TOKEN_BY_TOKEN)
        json_array_append_new(methods, json_string("token"));
    if (who->methods & TOKEN_BY_PASSWORD)
        json_array_append_new(methods, json_string("password"));
    if (who->methods & TOKEN_BY_TOTP)
        json_array_append_new(methods, json_string("totp"));
    if (who->methods & TOKEN_BY_APPLICATION)
        json_array_append_new(methods, json_string("application_credential"));
    if (who->methods & TOKEN_BY_OAUTH)
        json_array_append_new(methods, json_string("oauth1"));
    if (who->methods & TOKEN_BY_EC2)
        json_array_append_new(methods, json_string("ec2credential"));
    json_array_append_new(audits, json_string(who->audit_id));
    if (who->parent_audit_id[0])
        json_array_append_new(audits, json_string(who->parent_audit_id));
    json_t *token = json_pack("{s:o, s:{s:o, s:s, s:s, s:n}, s:o, s:s, s:s}", "methods", methods, "user", "domain",
                              domain_name_json(identity, who->user_domain_id), "id", who->user_id, "name",
                              who->user_name, "password_expires_at", "audit_ids", audits, "expires_at", expires,
                              "issued_at", issued);
    if (who->project_id[0]) {
        json_object_set_new(token, "project", json_pack("{s:o, s:s, s:s}", "domain",
                                                        domain_name_json(identity, who->project_domain_id), "id",
                                                        who->project_id, "name", who->project_name));
        json_object_set_new(token, "is_domain", json_false());
    } else if (who->domain_id[0]) {
        json_object_set_new(token, "domain", domain_name_json(identity, who->domain_id));
    } else if (who->system) {
        json_object_set_new(token, "system", json_pack("{s:b}", "all", 1));
    }
    if (who->methods & TOKEN_BY_FEDERATION)
        federation_describe_token(identity, who, token);
    if (who->via)
        add_via(identity, who, token);
    if (who->project_id[0] || who->domain_id[0] || who->system) {
        json_object_set_new(token, "roles", roles_json(identity, who));
        if (catalog)
            json_object_set_new(token, "catalog", catalog_json(identity, rq, who));
    }
    return json_pack("{s:o}", "token", token);
}

/* --- POST /v3/auth/tokens --- */

/* {"id": ...} or {"name": ..., "domain": {"id" or "name": ...}} */
static void parse_domain(const json_t *domain, struct slice *ret, bool *bad)
{
    if (domain == NULL)
        return;
    if (!json_is_object(domain))
        *bad = true;
    *ret = json_text(domain, "id", bad);
    if (ret->size == 0)
        *ret = json_text(domain, "name", bad);
    if (ret->size == 0)
        *bad = true;
}

/* {"id": ...} or {"name": ..., "domain": ...}. A name alone says nothing. */
static void parse_user(const json_t *user, struct identity_login *login, bool *bad)
{
    login->user_id = json_text(user, "id", bad);
    login->user_name = json_text(user, "name", bad);
    parse_domain(json_object_get(user, "domain"), &login->user_domain, bad);
    if (!json_is_object(user) || (login->user_id.size == 0) == (login->user_name.size == 0) ||
        (login->user_name.size && login->user_domain.size == 0))
        *bad = true;
}

/* What one method needs. */
static void parse_method(const char *name, const json_t *member, struct auth *auth, bool *bad)
{
    struct identity_login *login = &auth->login;
    const json_t          *user = json_object_get(member, "user");

    if (strcmp(name, "password") == 0) {
        auth->by_password = true;
        login->password = json_text(user, "password", bad);
        parse_user(user, login, bad);
        *bad |= login->password.data == NULL;
    } else if (strcmp(name, "totp") == 0) {
        auth->by_passcode = true;
        login->passcode = json_text(user, "passcode", bad);
        parse_user(user, login, bad);
        *bad |= login->passcode.data == NULL;
    } else if (strcmp(name, "application_credential") == 0) {
        auth->by_application = true;
        login->application = json_text(member, "id", bad);
        login->application_name = json_text(member, "name", bad);
        login->secret = json_text(member, "secret", bad);
        if (login->application.size == 0)
            parse_user(user, login, bad);
        *bad |= login->secret.data == NULL || (login->application.size == 0) == (login->application_name.size == 0);
    } else {
        auth->by_token = true;
        auth->token = json_text(member, "id", bad);
        *bad |= auth->token.size == 0;
    }
}

static bool parse_identity(const json_t *identity, struct auth *auth)
{
    static const char *const known[] = { "password", "token", "totp", "application_credential" };
    const json_t            *methods = json_object_get(identity, "methods"), *method;
    size_t                   i;
    bool                     bad = !json_is_array(methods) || json_array_size(methods) == 0;

    json_array_foreach (methods, i, method) {
        const char *name = json_string_value(method);
        if (name && strcmp(name, "oauth1") == 0)   /* What it needs is in a header. */
            auth->by_oauth = true;
        for (size_t k = 0; name && k < sizeof known / sizeof known[0]; k++) {
            if (strcmp(name, known[k]) != 0)
                continue;
            if (json_is_object(json_object_get(identity, name)))
                parse_method(name, json_object_get(identity, name), auth, &bad);
            else
                bad = true;
        }
    }
    /* One credential of its own is not to be mixed with a user's proofs. */
    bool users = auth->by_password || auth->by_passcode || auth->by_token;
    return !bad && auth->by_application + auth->by_oauth + users <= 1;
}

/* False: malformed. */
static bool parse_scope(const json_t *scope, struct auth *auth)
{
    const json_t *project = json_object_get(scope, "project"), *domain = json_object_get(scope, "domain");
    bool          bad = false;

    if (scope == NULL)
        return true;
    if (json_is_string(scope)) {
        auth->login.unscoped = strcmp(json_string_value(scope), "unscoped") == 0;
        return auth->login.unscoped;
    }
    if (!json_is_object(scope) || json_object_size(scope) != 1)
        return false;
    if (json_object_get(scope, "unscoped")) {
        auth->login.unscoped = true;
    } else if (json_is_object(project)) {
        auth->login.project_id = json_text(project, "id", &bad);
        auth->login.project_name = json_text(project, "name", &bad);
        parse_domain(json_object_get(project, "domain"), &auth->login.project_domain, &bad);
        if ((auth->login.project_id.size == 0) == (auth->login.project_name.size == 0))
            bad = true;
        if (auth->login.project_name.size && auth->login.project_domain.size == 0)
            bad = true;
    } else if (json_is_object(domain)) {
        parse_domain(domain, &auth->login.domain, &bad);
    } else {
        const json_t *trust = json_object_get(scope, "OS-TRUST:trust");
        auth->login.system = json_is_true(json_object_get(json_object_get(scope, "system"), "all"));
        auth->login.trust = json_text(trust, "id", &bad);
        if (!auth->login.system && auth->login.trust.size == 0)
            return false;
    }
    return !bad;
}

int auth_parse(const json_t *auth, struct auth *ret)
{
    const json_t *who = json_object_get(auth, "identity");

    memset(ret, 0, sizeof *ret);
    if (!json_is_object(who) || !parse_identity(who, ret) || !parse_scope(json_object_get(auth, "scope"), ret))
        return -E_SYNTAX;
    return ret->by_password || ret->by_token || ret->by_passcode || ret->by_application || ret->by_oauth ? 0 : -E_UNAUTHORIZED;
}

WAITS static void answer_login(struct identity *identity, struct http_request *rq, struct auth *auth)
{
    struct identity_context *who = arena_new(&rq->arena, struct identity_context);
    char                     text[TOKEN_TEXT_MAX];
    struct error             err = { 0 };

    auth->login.address = api_client_address(rq);
    int rc = who == NULL ? -ENOMEM
             : auth->by_oauth ? oauth_login(identity, rq, &rq->arena, text, who, &err)
             : auth->by_password || auth->by_passcode || auth->by_application
                 ? identity_login(identity, &auth->login, text, who, &err)
                 : identity_rescope(identity, auth->token, &auth->login, text, who, &err);
    if (rc) {
        identity_note_failed_login(identity, rq, &auth->login);
        reply_code(identity, rq, rc, rc == -ENOENT ? "token" : "authentication");   /* Keystone says 404 of a token that is void. */
        return;
    }
    rq->user = arena_dup(&rq->arena, slice_str(who->user_id));
    rq->project = arena_dup(&rq->arena, slice_str(who->project_id));
    http_reply_begin(rq, 201);
    reply_vary(rq);
    http_reply_header(rq, "X-Subject-Token", slice_str(text));
    explicit_bzero(text, sizeof text);
    reply_json(rq, 201, auth_token_json(identity, rq, who, http_query(rq, "nocatalog").data == NULL));
}

HANDLER(auth_token_post)
{
    struct identity *identity = ctx;
    struct auth      auth;
    json_t          *root;
    const json_t    *object = api_body(identity, rq, "auth", &root);

    (void)params;
    if (object == NULL)
        return;
    int rc = auth_parse(object, &auth);
    if (rc == -E_SYNTAX)
        reply_error(identity, rq, 400, "Expecting to find valid JSON in 'auth': identity.methods with their data, and "
                    "at most one scope.");
    else if (rc)
        reply_code(identity, rq, rc, "authentication");
    else
        answer_login(identity, rq, &auth);
    json_decref(root);
}

/* --- GET, HEAD, DELETE /v3/auth/tokens --- */

/* The subject, which must be the caller's own unless an admin asks. */
WAITS static bool subject_of(struct identity *identity, struct http_request *rq, struct identity_context *ret_subject)
{
    struct identity_context *who = arena_new(&rq->arena, struct identity_context);
    struct slice             subject = http_header(rq, "X-Subject-Token");
    bool                     valid = subject.size && check_subject(identity, subject, ret_subject) == 0;

    if (who == NULL) {
        reply_code(identity, rq, -ENOMEM, "token");
        return false;
    }
    /* What is void is nobody's: whoever may ask at all learns just that. */
    if (!api_authenticated(identity, rq, who) || (valid && !api_permitted(identity, rq, who, ret_subject->user_id)))
        return false;
    /* A service that does not know access rules would let its bearer do everything. */
    if (valid && ret_subject->limited && http_header(rq, "OpenStack-Identity-Access-Rules").size == 0 && !slice_equal(rq->method, SLICE("DELETE")))
        valid = false;
    if (!valid) {
        reply_error(identity, rq, 404, "Could not find token.");
        return false;
    }
    return true;
}

HANDLER(auth_token_get)
{
    struct identity         *identity = ctx;
    struct identity_context *subject = arena_new(&rq->arena, struct identity_context);

    (void)params;
    if (subject == NULL || !subject_of(identity, rq, subject))
        return;
    http_reply_begin(rq, 200);
    reply_vary(rq);
    http_reply_header(rq, "X-Subject-Token", http_header(rq, "X-Subject-Token"));
    reply_json(rq, 200, auth_token_json(identity, rq, subject, http_query(rq, "nocatalog").data == NULL));
}

HANDLER(auth_token_delete)
{
    struct identity         *identity = ctx;
    struct identity_context *subject = arena_new(&rq->arena, struct identity_context);

    (void)params;
    if (subject == NULL || !subject_of(identity, rq, subject))
        return;
    int rc = identity_revoke(identity, http_header(rq, "X-Subject-Token"));
    if (rc && rc != -E_UNAUTHORIZED) {   /* Void already: fine. */
        reply_code(identity, rq, rc, "token");
        return;
    }
    reply_none(rq);
}

/* --- The catalog, and where one may go. --- */

HANDLER(auth_catalog)
{
    struct identity         *identity = ctx;
    struct identity_context *who = arena_new(&rq->arena, struct identity_context);

    (void)params;
    if (who == NULL || !api_allowed(identity, rq, NULL, who))
        return;
    if (who->project_id[0] == '\0' && who->domain_id[0] == '\0' && !who->system)
        reply_error(identity, rq, 403, "Unscoped tokens have no catalog.");
    else
        api_reply_list(identity, rq, "catalog", catalog_json(identity, rq, who), 0);
}

HANDLER(auth_projects)
{
    struct identity         *identity = ctx;
    struct identity_context *who = arena_new(&rq->arena, struct identity_context);

    if (who == NULL || !api_allowed(identity, rq, NULL, who))
        return;
    (void)params;
    struct slice user = slice_str(who->user_id);
    struct http_params own = { .count = 1, .value = { user } };
    rq->action = "identity:list_user_projects";
    user_projects(ctx, rq, &own);
}

HANDLER(auth_domains)
{
    struct identity         *identity = ctx;
    struct identity_context *who = arena_new(&rq->arena, struct identity_context);
    json_t                  *array;

    (void)params;
    if (who == NULL || !api_allowed(identity, rq, NULL, who))
        return;
    array = json_array();
    for (const struct mirror_record *o = identity->model.first[MODEL_DOMAIN]; o; o = o->after) {
        const Rs__IdentityDomain *domain = MIRROR_MESSAGE(o, Rs__IdentityDomain);
        if (domain->enabled && roles_any(identity, GRANT_DOMAIN, domain->id, who->user_id))
            json_array_append_new(array, domain_json(identity, domain));
    }
    api_reply_list(identity, rq, "domains", array, 0);
}

HANDLER(auth_system)
{
    struct identity         *identity = ctx;
    struct identity_context *who = arena_new(&rq->arena, struct identity_context);

    (void)params;
    if (who == NULL || !api_allowed(identity, rq, NULL, who))
        return;
    json_t *array = json_array();
    if (roles_any(identity, GRANT_SYSTEM, SYSTEM_ALL, who->user_id))
        json_array_append_new(array, json_pack("{s:b}", "all", 1));
    api_reply_list(identity, rq, "system", array, 0);
}
