/* identity/api/role_api.c - /v3/roles, and which role implies which. */
#include "base/text.h"
#include "identity/resource.h"

enum { ROLE_NAME_MAX = 63 };   /* As a context holds it. */

static const struct field fields[] = {
    { "name", FIELD_REQUIRED | FIELD_FILTER, ROLE_NAME_MAX },
    { "description", FIELD_NULL, DESCRIPTION_MAX },
    { "domain_id", FIELD_FIXED | FIELD_NULL, IDENTITY_ID_MAX - 1 },
};

/* Roles of a domain are only shown to who asks for them. */
static bool listed(struct identity *identity, const struct http_request *rq, const struct identity_context *who,
                   const ProtobufCMessage *record)
{
    struct slice domain = http_query(rq, "domain_id");

    (void)identity;
    (void)who;
    return slice_equal(domain, slice_str(((const Rs__IdentityRole *)record)->domain_id));
}

WAITS static bool accept_role(struct change *c)
{
    const char *domain = RECORD(c, Rs__IdentityRole)->domain_id;

    return c->old || domain[0] == '\0' || resource_domain_exists(c, domain);
}

static const struct resource roles = {
    .member = "role", .collection = "roles", .kind = MODEL_ROLE, .type = &rs__identity_role__descriptor,
    .fields = fields, .field_count = sizeof fields / sizeof fields[0], .named = true, .options = options_common,
    .listed = listed, .accept = accept_role, .remove = remove_role,
};

RESOURCE_HANDLERS(role, roles)

json_t *role_json(struct identity *identity, const Rs__IdentityRole *role)
{
    return resource_json(&roles, identity, &role->base);
}

/* --- /v3/roles/PRIOR/implies/IMPLIED, /v3/role_inferences --- */

/* As it stands in rules. */
static json_t *brief(struct identity *identity, const Rs__IdentityRole *role)
{
    json_t *object = json_pack("{s:s, s:s}", "id", role->id, "name", role->name);

    api_self(identity, object, "roles", role->id);
    return object;
}

static json_t *implied(struct identity *identity, const Rs__IdentityRole *role)
{
    json_t *array = json_array();

    for (size_t i = 0; i < role->n_implies; i++) {
        const Rs__IdentityRole *other = model_role(&identity->model, role->implies[i]);
        if (other)
            json_array_append_new(array, brief(identity, other));
    }
    return json_pack("{s:o, s:o}", "prior_role", brief(identity, role), "implies", array);
}

/* The roles of the path, of which the second may be none. False: answered. */
WAITS static bool roles_of_path(struct identity *identity, struct http_request *rq, const struct http_params *params,
                                const Rs__IdentityRole **ret_prior, const Rs__IdentityRole **ret_implied)
{
    struct identity_context who;
    const char             *prior = api_param(rq, params, 0), *other = api_param(rq, params, 1);

    if (!api_allowed(identity, rq, NULL, &who))
        return false;
    *ret_prior = model_role(&identity->model, prior);
    *ret_implied = model_role(&identity->model, other);
    if (*ret_prior && (*ret_implied || params->count < 2))
        return true;
    resource_missing(identity, rq, "role", *ret_prior ? other : prior);
    return false;
}

HANDLER(implied_list)
{
    const Rs__IdentityRole *prior, *other;

    if (roles_of_path(ctx, rq, params, &prior, &other))
        reply_json(rq, 200, json_pack("{s:o}", "role_inference", implied(ctx, prior)));
}

HANDLER(implied_get)
{
    const Rs__IdentityRole *prior, *other;

    if (!roles_of_path(ctx, rq, params, &prior, &other))
        return;
    if (!texts_have(prior->implies, prior->n_implies, other->id))
        reply_error(ctx, rq, 404, "%s does not imply %s.", prior->id, other->id);
    else if (rq->head)
        reply_none(rq);
    else
        reply_json(rq, 200, json_pack("{s:{s:o, s:o}}", "role_inference", "prior_role", brief(ctx, prior), "implies",
                                      brief(ctx, other)));
}

struct rule {
    struct identity *identity;
    struct arena    *arena;
    char             implied[IDENTITY_ID_MAX];
    bool             add;
};

static int edit_rule(void *arg, struct txn *txn, ProtobufCMessage *record)
{
    const struct rule *rule = arg;
    Rs__IdentityRole  *role = (Rs__IdentityRole *)record;
    char             **list = arena_array(rule->arena, char *, role->n_implies + 1);
    size_t             count = 0;

    if (list == NULL)
        return -ENOMEM;
    if (!rule->add && !texts_have(role->implies, role->n_implies, rule->implied))
        return -ENOENT;
    for (size_t i = 0; i < role->n_implies; i++) {   /* Roles that were deleted go on this occasion. */
        if (strcmp(role->implies[i], rule->implied) != 0 && model_role(&rule->identity->model, role->implies[i]))
            list[count++] = role->implies[i];
    }
    if (rule->add) {
        if (count == IDENTITY_ROLES_MAX)
            return -E_LIMIT;
        list[count++] = (char *)(uintptr_t)rule->implied;
        txn_require(txn, CONTROL_IF_EXISTS, 0, "role/%s", rule->implied);
    }
    role->implies = list;
    role->n_implies = count;
    return 0;
}

WAITS static void change_rule(struct identity *identity, struct http_request *rq, const struct http_params *params, bool add)
{
    const Rs__IdentityRole *prior, *other;
    struct rule             rule = { .identity = identity, .arena = &rq->arena, .add = add };
    char                    id[IDENTITY_ID_MAX];

    if (!roles_of_path(identity, rq, params, &prior, &other))
        return;
    if (add && ((prior->domain_id[0] == '\0' && other->domain_id[0]) || strcmp(other->name, "admin") == 0)) {
        reply_error(identity, rq, 403, "%s cannot be an implied role%s.", other->id,
                    other->domain_id[0] ? " of a role that all domains have" : "");
        return;
    }
    text_copy(id, sizeof id, prior->id);
    text_copy(rule.implied, sizeof rule.implied, other->id);
    int rc = api_edit(identity, &rq->arena, MODEL_ROLE, id, edit_rule, &rule);
    if (rc == -ENOENT)
        reply_error(identity, rq, 404, "%s does not imply %s.", id, rule.implied);
    else if (rc == -E_LIMIT)
        reply_error(identity, rq, 413, "A role implies at most %d others.", IDENTITY_ROLES_MAX);
    else if (rc)
        reply_code(identity, rq, rc, "role");
    else if (!add)
        reply_none(rq);
    else if ((prior = model_role(&identity->model, id)) != NULL && (other = model_role(&identity->model, rule.implied)) != NULL)
        reply_json(rq, 201, json_pack("{s:{s:o, s:o}}", "role_inference", "prior_role", brief(identity, prior), "implies",
                                      brief(identity, other)));
    else
        resource_missing(identity, rq, "role", rule.implied);   /* Gone again, already. */
}

HANDLER(implied_put)
{
    change_rule(ctx, rq, params, true);
}

HANDLER(implied_delete)
{
    change_rule(ctx, rq, params, false);
}

HANDLER(implied_all)
{
    struct identity        *identity = ctx;
    struct identity_context who;

    (void)params;
    if (!api_allowed(identity, rq, NULL, &who))
        return;
    json_t *array = json_array();
    for (const struct mirror_record *o = identity->model.first[MODEL_ROLE]; o && !api_list_full(array); o = o->after) {
        const Rs__IdentityRole *role = MIRROR_MESSAGE(o, Rs__IdentityRole);
        if (role->n_implies)
            json_array_append_new(array, implied(identity, role));
    }
    api_reply_list(identity, rq, "role_inferences", array, 0);
}
