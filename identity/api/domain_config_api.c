/* identity/api/domain_config_api.c - /v3/domains/ID/config: options that clients keep for a domain, in Keystone's groups.
 *
 * As in a Keystone without domain-specific drivers they are kept and shown, and change nothing: the users of all domains are
 * in this cloud's own store. */
#include <stdlib.h>

#include "identity/resource.h"

enum { CONFIG_MAX = 16 * 1024 };   /* Bytes of JSON. */

/* What there is, and its value when nobody sets it: JSON. */
static const struct {
    const char *group, *name, *standard;
} options[] = {
    { "identity", "driver", "\"sql\"" }, { "identity", "list_limit", "null" },
    { "ldap", "url", "\"ldap://localhost\"" }, { "ldap", "user", "null" }, { "ldap", "suffix", "\"cn=example,cn=com\"" },
    { "ldap", "query_scope", "\"one\"" }, { "ldap", "page_size", "0" },
    { "ldap", "user_tree_dn", "null" }, { "ldap", "user_filter", "null" }, { "ldap", "user_objectclass", "\"inetOrgPerson\"" },
    { "ldap", "user_id_attribute", "\"cn\"" }, { "ldap", "user_name_attribute", "\"sn\"" },
    { "ldap", "user_mail_attribute", "\"mail\"" }, { "ldap", "user_pass_attribute", "\"userPassword\"" },
    { "ldap", "user_enabled_attribute", "\"enabled\"" }, { "ldap", "group_tree_dn", "null" }, { "ldap", "group_filter", "null" },
    { "ldap", "group_objectclass", "\"groupOfNames\"" }, { "ldap", "group_id_attribute", "\"cn\"" },
    { "ldap", "group_name_attribute", "\"ou\"" }, { "ldap", "group_member_attribute", "\"member\"" },
    { "ldap", "use_tls", "false" }, { "ldap", "tls_req_cert", "\"demand\"" }, { "ldap", "tls_cacertfile", "null" },
};

static bool is_option(const char *group, const char *name)   /* 'name' NULL: any of the group. */
{
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        if (strcmp(options[i].group, group) == 0 && (name == NULL || strcmp(options[i].name, name) == 0))
            return true;
    }
    return false;
}

/* The whole, a group or an option of a config, as {"config": ...}; NULL: it is not there. */
static json_t *part(json_t *config, const char *group, const char *name)
{
    json_t *in_group = group[0] ? json_object_get(config, group) : NULL, *value = name[0] ? json_object_get(in_group, name) : NULL;

    if (group[0] == '\0')
        return json_pack("{s:O}", "config", config);
    if (name[0] == '\0')
        return in_group ? json_pack("{s:{s:O}}", "config", group, in_group) : NULL;
    return value ? json_pack("{s:{s:O}}", "config", name, value) : NULL;
}

WAITS static void answer_part(struct identity *identity, struct http_request *rq, json_t *config, const char *group, const char *name)
{
    json_t *answer = config ? part(config, group, name) : NULL;

    if (answer)
        reply_json(rq, 200, answer);
    else
        reply_error(identity, rq, 404, "Could not find domain configuration%s%s.", group[0] ? " of " : "", name[0] ? name : group);
    json_decref(config);
}

HANDLER(domain_config_default)
{
    struct identity_context who;
    json_t                 *config = json_object();

    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        json_t *group = json_object_get(config, options[i].group);
        if (group == NULL) {
            group = json_object();
            json_object_set_new(config, options[i].group, group);
        }
        json_object_set_new(group, options[i].name, json_loads(options[i].standard, JSON_DECODE_ANY, NULL));
    }
    if (api_allowed(ctx, rq, NULL, &who))
        answer_part(ctx, rq, config, api_param(rq, params, 0), api_param(rq, params, 1));
    else
        json_decref(config);
}

/* --- Of a domain. --- */

static json_t *config_of(struct identity *identity, const char *domain)   /* New reference; NULL: none. */
{
    const struct mirror_record *record = mirror_get(&identity->model, MODEL_DOMAIN_CONFIG, domain);
    struct error                err;
    json_t                     *config = NULL;

    if (record)
        json_parse(slice_str(MIRROR_MESSAGE(record, Rs__IdentityDomainConfig)->config), CONFIG_MAX, &config, &err);
    return config;
}

/* The domain of the path; NULL: answered. */
WAITS static const char *domain_of(struct identity *identity, struct http_request *rq, const struct http_params *params)
{
    struct identity_context who;
    const char             *id = api_param(rq, params, 0);

    if (!api_allowed(identity, rq, NULL, &who))
        return NULL;
    if (model_domain(&identity->model, id))
        return id;
    resource_missing(identity, rq, "domain", id);
    return NULL;
}

HANDLER(domain_config_get)
{
    const char *domain = domain_of(ctx, rq, params);

    if (domain)
        answer_part(ctx, rq, config_of(ctx, domain), api_param(rq, params, 1), api_param(rq, params, 2));
}

/* NULL or without groups: deletes it. -E_LIMIT: longer than CONFIG_MAX. */
WAITS static int store(struct identity *identity, struct arena *arena, const char *domain, const json_t *config)
{
    const struct mirror_record *now = mirror_get(&identity->model, MODEL_DOMAIN_CONFIG, domain);
    Rs__IdentityDomainConfig    record = RS__IDENTITY_DOMAIN_CONFIG__INIT;
    struct txn                 *w = arena_new(arena, struct txn);
    char                       *text = json_object_size(config) ? json_dumps(config, JSON_COMPACT) : NULL;
    int                         rc = w == NULL ? -ENOMEM : text && strlen(text) > CONFIG_MAX ? -E_LIMIT : 0;

    if (rc == 0) {
        txn_begin(w, &identity->model, arena);
        txn_require(w, CONTROL_IF_EXISTS, 0, "domain/%s", domain);
        txn_require(w, CONTROL_IF_MOD_REVISION, now ? now->mod_revision : 0, "domain_config/%s", domain);
        record.config = text;
        if (text)
            txn_put(w, &record.base, "domain_config/%s", domain);
        else
            txn_drop(w, CONTROL_DELETE, "domain_config/%s", domain);
        rc = txn_commit(w);
    }
    free(text);
    return rc;
}

/* Groups and options that a body may have. */
static bool valid(const json_t *config)
{
    const char *group, *name;
    json_t     *in_group, *value;

    json_object_foreach ((json_t *)(uintptr_t)config, group, in_group) {
        if (!json_is_object(in_group) || !is_option(group, NULL))
            return false;
        json_object_foreach (in_group, name, value) {
            if (!is_option(group, name) || json_is_object(value) || json_is_array(value))
                return false;
        }
    }
    return json_object_size(config) > 0;
}

/* Puts what is in 'from' into a config, group by group. */
static void merge(json_t *config, const json_t *from)
{
    const char *group;
    json_t     *in_group;

    json_object_foreach ((json_t *)(uintptr_t)from, group, in_group) {
        if (json_object_get(config, group))
            json_object_update(json_object_get(config, group), in_group);
        else
            json_object_set_new(config, group, json_deep_copy(in_group));
    }
}

/* Replaces '*io_all' by the configuration that it has tried to store. */
WAITS static int try_merge(struct identity *identity, struct arena *arena, const char *domain, json_t *given, bool made, json_t **io_all)
{
    json_t *stored = made ? NULL : config_of(identity, domain);

    json_decref(*io_all);
    *io_all = stored ? stored : json_object();
    merge(*io_all, given);
    return store(identity, arena, domain, *io_all);
}

/* PUT replaces it, PATCH changes all, a group or an option of it. */
WAITS static void change(struct identity *identity, struct http_request *rq, const char *domain, const char *group,
                         const char *name, bool made)
{
    json_t       *root, *given;
    const json_t *body = api_body(identity, rq, "config", &root);

    if (body == NULL)
        return;
    /* An option comes without its group. */
    given = name[0] ? json_pack("{s:O}", group, body) : json_incref((json_t *)(uintptr_t)body);
    if (!valid(given) || (group[0] && (json_object_size(given) != 1 || json_object_get(given, group) == NULL)) ||
        (name[0] && (json_object_size(body) != 1 || json_object_get(body, name) == NULL))) {
        reply_error(identity, rq, 403, "Invalid domain specific configuration: not in the group, or no such option.");
    } else {
        json_t *all = NULL;
        int     rc = txn_retry(try_merge(identity, &rq->arena, domain, given, made, &all));
        if (rc == -E_LIMIT)
            reply_error(identity, rq, 413, "A domain configuration has at most %d bytes.", CONFIG_MAX);
        else if (rc)
            reply_code(identity, rq, rc, "domain configuration");
        else
            reply_json(rq, made ? 201 : 200, json_pack("{s:O}", "config", all));
        json_decref(all);
    }
    json_decref(given);
    json_decref(root);
}

HANDLER(domain_config_put)
{
    const char *domain = domain_of(ctx, rq, params);

    if (domain)
        change(ctx, rq, domain, "", "", true);
}

HANDLER(domain_config_patch)
{
    const char *domain = domain_of(ctx, rq, params), *group = api_param(rq, params, 1), *name = api_param(rq, params, 2);
    json_t     *config = domain ? config_of(ctx, domain) : NULL, *there = config ? part(config, group, name) : NULL;

    if (there)
        change(ctx, rq, domain, group, name, false);
    else if (domain)
        reply_error(ctx, rq, 404, "Could not find domain configuration.");
    json_decref(there);
    json_decref(config);
}

/* -ENOENT: it has no such part. */
WAITS static int drop_part(struct identity *identity, struct arena *arena, const char *domain, const char *group, const char *name)
{
    json_t *config = config_of(identity, domain), *there = config ? part(config, group, name) : NULL;

    if (there && name[0])
        json_object_del(json_object_get(config, group), name);
    else if (there && group[0])
        json_object_del(config, group);
    int rc = there ? store(identity, arena, domain, group[0] ? config : NULL) : -ENOENT;
    json_decref(there);
    json_decref(config);
    return rc;
}

HANDLER(domain_config_delete)
{
    const char *domain = domain_of(ctx, rq, params), *group = api_param(rq, params, 1), *name = api_param(rq, params, 2);

    if (domain == NULL)
        return;
    int rc = txn_retry(drop_part(ctx, &rq->arena, domain, group, name));
    if (rc == -ENOENT)
        reply_error(ctx, rq, 404, "Could not find domain configuration.");
    else if (rc)
        reply_code(ctx, rq, rc, "domain configuration");
    else
        reply_none(rq);
}
