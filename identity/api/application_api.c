/* identity/api/application_api.c - /v3/users/ID/application_credentials, and the access rules that limit them. */
#include <stdio.h>

#include "base/base64.h"
#include "base/text.h"
#include "identity/resource.h"

enum { SECRET_BYTES = 48 };   /* Random ones, in base64 then. */

/* --- What clients see. --- */

static json_t *rule_json(struct identity *identity, const Rs__IdentityAccessRule *rule, bool alone)
{
    json_t *object = json_pack("{s:s, s:s, s:s, s:s}", "id", rule->id, "service", rule->service, "method", rule->method, "path",
                               rule->path);

    if (alone) {
        char path[IDENTITY_ID_MAX + 32];
        snprintf(path, sizeof path, "users/%s/access_rules", rule->user_id);
        api_self(identity, object, path, rule->id);
    }
    return object;
}

static const Rs__IdentityAccessRule *rule_of(struct identity *identity, const char *id)
{
    const struct mirror_record *record = id[0] ? mirror_get(&identity->model, MODEL_ACCESS_RULE, id) : NULL;
    return record ? MIRROR_MESSAGE(record, Rs__IdentityAccessRule) : NULL;
}

static void add_rules(struct identity *identity, const Rs__IdentityApplicationCredential *a, json_t *object)
{
    json_t *rules = json_array();

    for (size_t i = 0; i < a->n_rule_ids; i++) {
        const Rs__IdentityAccessRule *rule = rule_of(identity, a->rule_ids[i]);
        if (rule)
            json_array_append_new(rules, rule_json(identity, rule, false));
    }
    if (a->limited)
        json_object_set(object, "access_rules", rules);
    json_decref(rules);
}

json_t *application_brief(struct identity *identity, const Rs__IdentityApplicationCredential *a)
{
    json_t *object = json_pack("{s:s, s:s, s:b}", "id", a->id, "name", a->name, "restricted", !a->unrestricted);

    add_rules(identity, a, object);
    return object;
}

static json_t *application_json(struct identity *identity, const Rs__IdentityApplicationCredential *a)
{
    json_t *roles = json_array();
    char    expires[TIME_ISO_MAX], path[IDENTITY_ID_MAX + 32];

    for (size_t i = 0; i < a->n_role_ids; i++) {
        const Rs__IdentityRole *role = model_role(&identity->model, a->role_ids[i]);
        if (role)
            json_array_append_new(roles, json_pack("{s:s, s:s, s:n}", "id", role->id, "name", role->name, "domain_id"));
    }
    time_iso((uint64_t)a->expires_us, expires);
    json_t *object = json_pack("{s:s, s:s, s:s, s:s, s:s, s:b, s:o, s:s?}", "id", a->id, "name", a->name, "description", a->description,
                               "project_id", a->project_id, "user_id", a->user_id, "unrestricted", a->unrestricted, "roles", roles,
                               "expires_at", a->expires_us ? expires : NULL);
    add_rules(identity, a, object);
    snprintf(path, sizeof path, "users/%s/application_credentials", a->user_id);
    api_self(identity, object, path, a->id);
    return object;
}

/* --- Looking. --- */

HANDLER(application_list)
{
    struct identity        *identity = ctx;
    struct identity_context who;
    const char             *user = api_param(rq, params, 0);

    if (!api_allowed(identity, rq, user, &who))
        return;
    json_t *array = json_array();
    for (const struct mirror_record *o = NULL; (o = mirror_owned(&identity->model, MODEL_APPLICATION, user, o)) != NULL;) {
        const Rs__IdentityApplicationCredential *a = MIRROR_MESSAGE(o, Rs__IdentityApplicationCredential);
        if (api_matches(rq, "name", a->name))
            json_array_append_new(array, application_json(identity, a));
    }
    api_reply_list(identity, rq, "application_credentials", array, 0);
}

/* The one of the path; NULL: answered. */
WAITS static const Rs__IdentityApplicationCredential *of_path(struct identity *identity, struct http_request *rq,
                                                              const struct http_params *params)
{
    struct identity_context who;
    const char             *user = api_param(rq, params, 0), *id = api_param(rq, params, 1);

    if (!api_allowed(identity, rq, user, &who))
        return NULL;
    const Rs__IdentityApplicationCredential *a = model_application(identity, id);
    if (a && strcmp(a->user_id, user) == 0)
        return a;
    resource_missing(identity, rq, "application credential", id);
    return NULL;
}

HANDLER(application_get)
{
    const Rs__IdentityApplicationCredential *a = of_path(ctx, rq, params);

    if (a)
        api_reply_one(ctx, rq, 200, "application_credential", application_json(ctx, a));
}

HANDLER(application_delete)
{
    if (of_path(ctx, rq, params) == NULL)
        return;
    int rc = remove_application(ctx, api_param(rq, params, 1));
    if (rc)
        reply_code(ctx, rq, rc, "application credential");
    else
        reply_none(rq);
}

HANDLER(access_rule_list)
{
    struct identity        *identity = ctx;
    struct identity_context who;
    const char             *user = api_param(rq, params, 0);

    if (!api_allowed(identity, rq, user, &who))
        return;
    json_t *array = json_array();
    for (const struct mirror_record *o = NULL; (o = mirror_owned(&identity->model, MODEL_ACCESS_RULE, user, o)) != NULL;) {
        const Rs__IdentityAccessRule *rule = MIRROR_MESSAGE(o, Rs__IdentityAccessRule);
        if (api_matches(rq, "service", rule->service) && api_matches(rq, "method", rule->method) && api_matches(rq, "path", rule->path) &&
            !api_list_full(array))
            json_array_append_new(array, rule_json(identity, rule, true));
    }
    api_reply_list(identity, rq, "access_rules", array, 0);
}

WAITS static const Rs__IdentityAccessRule *rule_of_path(struct identity *identity, struct http_request *rq,
                                                        const struct http_params *params)
{
    struct identity_context who;
    const char             *user = api_param(rq, params, 0), *id = api_param(rq, params, 1);

    if (!api_allowed(identity, rq, user, &who))
        return NULL;
    const Rs__IdentityAccessRule *rule = rule_of(identity, id);
    if (rule && strcmp(rule->user_id, user) == 0)
        return rule;
    resource_missing(identity, rq, "access rule", id);
    return NULL;
}

HANDLER(access_rule_get)
{
    const Rs__IdentityAccessRule *rule = rule_of_path(ctx, rq, params);

    if (rule)
        api_reply_one(ctx, rq, 200, "access_rule", rule_json(ctx, rule, true));
}

HANDLER(access_rule_delete)
{
    if (rule_of_path(ctx, rq, params) == NULL)
        return;
    int rc = remove_access_rule(ctx, api_param(rq, params, 1));
    if (rc == -E_FORBIDDEN)
        reply_error(ctx, rq, 403, "The access rule is used by an application credential.");
    else if (rc)
        reply_code(ctx, rq, rc, "access rule");
    else
        reply_none(rq);
}

/* --- Making one. --- */

/* What is being made. */
struct making {
    struct identity                  *identity;
    struct http_request              *rq;
    const struct identity_context    *who;
    Rs__IdentityApplicationCredential record;
    struct txn                       *txn;
    struct slice                      secret;
};

/* "*" stands for whole segments only. */
static bool valid_path(struct slice path)
{
    for (size_t i = 0; i < path.size; i++) {
        bool begins = i == 0 || path.data[i - 1] == '/' || path.data[i - 1] == '*';
        bool ends = i + 1 == path.size || path.data[i + 1] == '/' || path.data[i + 1] == '*';
        if (path.data[i] == '*' && !(begins && ends))
            return false;
    }
    return path.size && path.size <= ACCESS_PATH_MAX && path.data[0] == '/' && !memmem(path.data, path.size, "***", 3);
}

/* One rule of the body: its id; "" when it is malformed. A rule that the user has not yet is added. */
static const char *read_rule(struct making *m, const json_t *entry)
{
    Rs__IdentityAccessRule rule = RS__IDENTITY_ACCESS_RULE__INIT;
    struct arena          *arena = &m->rq->arena;
    bool                   bad = false;
    struct slice           id = json_text(entry, "id", &bad), service = json_text(entry, "service", &bad);
    struct slice           method = json_text(entry, "method", &bad), path = json_text(entry, "path", &bad);
    char                   hash[SHA256_TEXT];

    if (!bad && id.size && id.size < IDENTITY_ID_MAX) {
        char *known = arena_str(arena, id);
        const Rs__IdentityAccessRule *old = known ? rule_of(m->identity, known) : NULL;
        return old && strcmp(old->user_id, m->who->user_id) == 0 ? known : "";
    }
    if (bad || service.size == 0 || service.size > IDENTITY_NAME_MAX || method.size == 0 || method.size > 16 || !valid_path(path))
        return "";
    const char *text = arena_printf(arena, "%s\n%.*s\n%.*s\n%.*s", m->who->user_id, SLICE_ARG(service), SLICE_ARG(method), SLICE_ARG(path));
    if (text == NULL)
        return "";
    sha256_text(slice_str(text), hash);
    hash[32] = '\0';
    rule.id = arena_str(arena, slice_str(hash));
    rule.user_id = (char *)(uintptr_t)m->who->user_id;
    rule.service = arena_str(arena, service);
    rule.method = arena_str(arena, method);
    rule.path = arena_str(arena, path);
    if (!rule.id || !rule.service || !rule.method || !rule.path)
        return "";
    txn_put(m->txn, &rule.base, "access_rule/%s", rule.id);
    return rule.id;
}

static int read_rules(struct making *m, const json_t *list)
{
    const json_t *entry;
    size_t        i;

    if (list == NULL || json_is_null(list))
        return 0;
    if (!json_is_array(list) || json_array_size(list) > ACCESS_RULES_MAX)
        return -E_SYNTAX;
    m->record.rule_ids = arena_array(&m->rq->arena, char *, json_array_size(list) + 1);
    if (m->record.rule_ids == NULL)
        return -ENOMEM;
    m->record.limited = true;
    json_array_foreach (list, i, entry) {
        const char *id = read_rule(m, entry);
        if (id[0] == '\0')
            return -E_SYNTAX;
        m->record.rule_ids[m->record.n_rule_ids++] = (char *)(uintptr_t)id;
    }
    return 0;
}

/* Those of the body, or all of the token. */
static int read_roles(struct making *m, const json_t *list)
{
    struct role_set has = { .count = 0 };

    for (uint32_t i = 0; i < m->who->role_count; i++) {
        const char             *id = model_id_of_name(&m->identity->model, "role", "", m->who->roles[i]);
        const Rs__IdentityRole *role = id ? model_role(&m->identity->model, id) : NULL;
        if (role)
            has.role[has.count++] = role;
    }
    if (list && json_array_size(list))
        return roles_read(m->identity, &m->rq->arena, list, &has, &m->record.role_ids, &m->record.n_role_ids);
    m->record.role_ids = arena_array(&m->rq->arena, char *, has.count + 1);
    if (m->record.role_ids == NULL)
        return -ENOMEM;
    for (uint32_t i = 0; i < has.count; i++)
        m->record.role_ids[m->record.n_role_ids++] = arena_str(&m->rq->arena, slice_str(has.role[i]->id));
    return 0;
}

/* The client's secret, or a new one; only its hash is kept. */
WAITS static int make_secret(struct making *m, struct slice given)
{
    uint8_t random[SECRET_BYTES];
    char   *text = arena_alloc(&m->rq->arena, SECRET_BYTES * 4 / 3 + 4), *hash = arena_alloc(&m->rq->arena, PASSWORD_HASH_MAX);

    if (text == NULL || hash == NULL)
        return -ENOMEM;
    m->record.secret_hash = hash;
    if (given.size) {
        m->secret = given;
        return password_hash(m->identity->guard, given, hash);
    }
    env_random(m->identity->env, random, sizeof random);
    base64url_encode(text, random, sizeof random);
    explicit_bzero(random, sizeof random);
    m->secret = slice_str(text);
    memcpy(hash, "sha256:", 7);
    sha256_text(m->secret, hash + 7);
    return 0;
}

WAITS static int read_body(struct making *m, const json_t *body)
{
    Rs__IdentityApplicationCredential *r = &m->record;
    struct arena                      *arena = &m->rq->arena;
    bool                               bad = false;
    struct slice  name = json_text(body, "name", &bad), description = json_text(body, "description", &bad);
    struct slice  secret = json_text(body, "secret", &bad);
    const json_t *unrestricted = json_object_get(body, "unrestricted");

    if (bad || !api_valid_name(name) || description.size > DESCRIPTION_MAX || secret.size > IDENTITY_PASSWORD_MAX ||
        (unrestricted && !json_is_boolean(unrestricted)) || !api_time_to_come(m->identity, body, "expires_at", &r->expires_us))
        return -E_SYNTAX;
    r->name = arena_str(arena, name);
    r->description = arena_str(arena, description.size ? description : SLICE(""));
    r->unrestricted = json_is_true(unrestricted);
    if (r->name == NULL || r->description == NULL)
        return -ENOMEM;
    int rc = read_roles(m, json_object_get(body, "roles"));
    if (rc == 0)
        rc = make_secret(m, secret);   /* Waits: nothing of the model is held. */
    if (rc)
        return rc;
    txn_begin(m->txn, &m->identity->model, arena);
    return read_rules(m, json_object_get(body, "access_rules"));
}

WAITS static int make(struct making *m, const json_t *body, char id[IDENTITY_ID_MAX])
{
    uint32_t count = 0;

    for (const struct mirror_record *o = NULL; (o = mirror_owned(&m->identity->model, MODEL_APPLICATION, m->who->user_id, o)) != NULL;)
        count++;
    if (count >= APPLICATIONS_MAX)
        return -E_FORBIDDEN;
    m->txn = arena_new(&m->rq->arena, struct txn);
    if (m->txn == NULL)
        return -ENOMEM;
    identity_new_id(m->identity, id);
    m->record.id = id;
    m->record.user_id = (char *)(uintptr_t)m->who->user_id;
    m->record.project_id = (char *)(uintptr_t)m->who->project_id;
    int rc = read_body(m, body);
    if (rc)
        return rc;
    txn_require(m->txn, CONTROL_IF_EXISTS, 0, "user/%s", m->who->user_id);
    txn_require(m->txn, CONTROL_IF_EXISTS, 0, "project/%s", m->who->project_id);
    txn_put(m->txn, &m->record.base, "application_credential/%s", id);
    api_put_name(m->txn, id, "application_credential", m->who->user_id, m->record.name);
    return txn_commit(m->txn);
}

HANDLER(application_create)
{
    struct identity         *identity = ctx;
    struct identity_context *who = arena_new(&rq->arena, struct identity_context);
    struct making            m = { identity, rq, who, RS__IDENTITY_APPLICATION_CREDENTIAL__INIT, NULL, SLICE_NONE };
    const char              *user = api_param(rq, params, 0);
    char                     id[IDENTITY_ID_MAX];
    json_t                  *root;

    if (who == NULL || !api_allowed(identity, rq, user, who))
        return;
    if (strcmp(user, who->user_id) != 0 || who->project_id[0] == '\0') {
        reply_error(identity, rq, 403, "Application credentials are made by the user himself, with a token for the project.");
        return;
    }
    const json_t *body = api_body(identity, rq, "application_credential", &root);
    if (body == NULL)
        return;
    int rc = make(&m, body, id);
    if (rc == -E_SYNTAX) {
        reply_error(identity, rq, 400, "Invalid application credential: 'name' is required; 'expires_at' is a time to come; "
                    "'roles' have 'id' or 'name'; 'access_rules' have 'service', 'method' and 'path', where '*' is a whole segment.");
    } else if (rc) {
        reply_code(identity, rq, rc, "application credential");
    } else {
        json_t *object = application_json(identity, &m.record);
        json_object_set_new(object, "secret", json_stringn((const char *)m.secret.data, m.secret.size));
        api_reply_one(identity, rq, 201, "application_credential", object);
    }
    json_decref(root);
}
