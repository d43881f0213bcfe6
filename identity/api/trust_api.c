/* identity/api/trust_api.c - /v3/OS-TRUST/trusts: roles of one user (the trustor) in the hands of another (the trustee). */
#include "base/text.h"
#include "identity/resource.h"

static json_t *time_json(int64_t us)
{
    char text[TIME_TEXT_MAX];

    if (us == 0)
        return json_null();
    time_text(us, text);
    return json_string(text);
}

static json_t *trust_roles_json(struct identity *identity, const Rs__IdentityTrust *trust)
{
    json_t *array = json_array();

    for (size_t i = 0; i < trust->n_role_ids; i++) {
        const Rs__IdentityRole *role = model_role(&identity->model, trust->role_ids[i]);
        if (role)
            json_array_append_new(array, role_json(identity, role));
    }
    return array;
}

/* Lists leave the roles out. */
static json_t *trust_json(struct identity *identity, const Rs__IdentityTrust *trust, bool brief)
{
    json_t *object = json_pack("{s:s, s:s, s:s, s:s, s:b, s:o, s:n, s:o, s:i}", "id", trust->id, "trustor_user_id",
                               trust->trustor_user_id, "trustee_user_id", trust->trustee_user_id, "project_id", trust->project_id,
                               "impersonation", trust->impersonation, "expires_at", time_json(trust->expires_us), "deleted_at",
                               "remaining_uses", trust->counted ? json_integer(trust->uses_left) : json_null(), "redelegation_count", 0);

    if (!brief)
        json_object_set_new(object, "roles", trust_roles_json(identity, trust));
    api_self(identity, object, "OS-TRUST/trusts", trust->id);
    return object;
}

HANDLER(trust_list)
{
    struct identity        *identity = ctx;
    struct identity_context who;

    (void)params;
    if (!api_authenticated(identity, rq, &who))
        return;
    struct slice trustor = http_query(rq, "trustor_user_id"), trustee = http_query(rq, "trustee_user_id"), me = slice_str(who.user_id);
    if (!api_permitted(identity, rq, &who, slice_equal(trustor, me) || slice_equal(trustee, me) ? who.user_id : NULL))
        return;
    json_t *array = json_array();
    for (const struct mirror_record *o = identity->model.first[MODEL_TRUST]; o && !api_list_full(array); o = o->after) {
        const Rs__IdentityTrust *trust = MIRROR_MESSAGE(o, Rs__IdentityTrust);
        if (api_matches(rq, "trustor_user_id", trust->trustor_user_id) && api_matches(rq, "trustee_user_id", trust->trustee_user_id))
            json_array_append_new(array, trust_json(identity, trust, true));
    }
    api_reply_list(identity, rq, "trusts", array, 0);
}

/* The trust of the path, which belongs to its trustor and, to look at, to its trustee. NULL: answered. */
WAITS static const Rs__IdentityTrust *of_path(struct identity *identity, struct http_request *rq, const struct http_params *params,
                                              bool look)
{
    struct identity_context who;
    const char             *id = api_param(rq, params, 0);

    if (!api_authenticated(identity, rq, &who))
        return NULL;
    const Rs__IdentityTrust *trust = model_trust(identity, id);
    bool own = trust && (strcmp(trust->trustor_user_id, who.user_id) == 0 || (look && strcmp(trust->trustee_user_id, who.user_id) == 0));
    /* To others all ids look alike. */
    if (trust == NULL || !(own || api_is_admin(identity, &who))) {
        resource_missing(identity, rq, "trust", id);
        return NULL;
    }
    return api_permitted(identity, rq, &who, own ? who.user_id : NULL) ? trust : NULL;
}

HANDLER(trust_get)
{
    const Rs__IdentityTrust *trust = of_path(ctx, rq, params, true);

    if (trust)
        api_reply_one(ctx, rq, 200, "trust", trust_json(ctx, trust, false));
}

HANDLER(trust_delete)
{
    const Rs__IdentityTrust *trust = of_path(ctx, rq, params, false);

    if (trust == NULL)
        return;
    int rc = remove_plain(ctx, MODEL_TRUST, api_param(rq, params, 0));
    if (rc)
        reply_code(ctx, rq, rc, "trust");
    else
        reply_none(rq);
}

HANDLER(trust_roles)
{
    const Rs__IdentityTrust *trust = of_path(ctx, rq, params, true);

    if (trust)
        api_reply_list(ctx, rq, "roles", trust_roles_json(ctx, trust), 0);
}

HANDLER(trust_role)
{
    const Rs__IdentityTrust *trust = of_path(ctx, rq, params, true);
    const char              *id = api_param(rq, params, 1);
    const Rs__IdentityRole  *role = NULL;

    if (trust && texts_have(trust->role_ids, trust->n_role_ids, id))
        role = model_role(&((struct identity *)ctx)->model, id);
    if (role)
        api_reply_one(ctx, rq, 200, "role", role_json(ctx, role));
    else if (trust)
        resource_missing(ctx, rq, "role", id);
}

/* --- Making one. --- */

int roles_read(struct identity *identity, struct arena *arena, const json_t *list, const struct role_set *has, char ***ret_ids,
               size_t *ret_count)
{
    char        **ids = arena_array(arena, char *, IDENTITY_ROLES_MAX);
    const json_t *entry;
    size_t        i;

    if (!json_is_array(list) || json_array_size(list) > IDENTITY_ROLES_MAX)
        return -E_SYNTAX;
    if (ids == NULL)
        return -ENOMEM;
    json_array_foreach (list, i, entry) {
        const char *id = json_string_value(json_object_get(entry, "id")), *name = json_string_value(json_object_get(entry, "name"));
        if (id == NULL && name)
            id = model_id_of_name(&identity->model, "role", "", name);
        uint32_t k = 0;
        while (id && k < has->count && strcmp(has->role[k]->id, id) != 0)
            k++;
        if (id == NULL || k == has->count)
            return id || name ? -E_FORBIDDEN : -E_SYNTAX;   /* Nobody gives what he has not. */
        ids[i] = arena_str(arena, slice_str(id));
        if (ids[i] == NULL)
            return -ENOMEM;
    }
    *ret_ids = ids;
    *ret_count = json_array_size(list);
    return 0;
}

/* The body into the record. False: answered. */
WAITS static bool read_trust(struct identity *identity, struct http_request *rq, const json_t *body, Rs__IdentityTrust *trust)
{
    bool          bad = false;
    struct slice  trustor = json_text(body, "trustor_user_id", &bad), trustee = json_text(body, "trustee_user_id", &bad);
    struct slice  project = json_text(body, "project_id", &bad);
    const json_t *impersonation = json_object_get(body, "impersonation"), *uses = json_object_get(body, "remaining_uses");
    struct role_set has = { .count = 0 };

    if (bad || trustor.size == 0 || trustee.size == 0 || project.size == 0 || !json_is_boolean(impersonation) ||
        !api_time_to_come(identity, body, "expires_at", &trust->expires_us) ||
        (uses && !json_is_null(uses) && (!json_is_integer(uses) || json_integer_value(uses) < 1))) {
        reply_error(identity, rq, 400, "A trust has 'trustor_user_id', 'trustee_user_id', 'project_id', 'impersonation' and 'roles'; "
                    "'expires_at' is a time to come, 'remaining_uses' at least 1.");
        return false;
    }
    trust->trustor_user_id = arena_str(&rq->arena, trustor);
    trust->trustee_user_id = arena_str(&rq->arena, trustee);
    trust->project_id = arena_str(&rq->arena, project);
    trust->impersonation = json_is_true(impersonation);
    trust->counted = json_is_integer(uses);
    trust->uses_left = json_integer_value(uses);
    if (!trust->trustor_user_id || !trust->trustee_user_id || !trust->project_id) {
        reply_code(identity, rq, -ENOMEM, "trust");
        return false;
    }
    if (model_user(&identity->model, trust->trustee_user_id) == NULL || model_project(&identity->model, trust->project_id) == NULL) {
        reply_error(identity, rq, 404, "Could not find the trustee or the project.");
        return false;
    }
    roles_of(identity, GRANT_PROJECT, trust->project_id, trust->trustor_user_id, &has);
    int rc = roles_read(identity, &rq->arena, json_object_get(body, "roles"), &has, &trust->role_ids, &trust->n_role_ids);
    if (rc == -E_SYNTAX)
        reply_error(identity, rq, 400, "'roles' is a list of up to %d roles with 'id' or 'name'.", IDENTITY_ROLES_MAX);
    else if (rc == -E_FORBIDDEN || (rc == 0 && trust->n_role_ids == 0) || json_is_true(json_object_get(body, "allow_redelegation")))
        reply_error(identity, rq, 403, "A trust gives one or more roles that the trustor has on the project, and cannot be passed on.");
    else if (rc)
        reply_code(identity, rq, rc, "trust");
    else
        return true;
    return false;
}

HANDLER(trust_create)
{
    struct identity        *identity = ctx;
    struct identity_context who;
    Rs__IdentityTrust       trust = RS__IDENTITY_TRUST__INIT;
    char                    id[IDENTITY_ID_MAX];
    json_t                 *root;
    uint32_t                count = 0;

    (void)params;
    if (!api_authenticated(identity, rq, &who))
        return;
    const json_t *body = api_body(identity, rq, "trust", &root);
    if (body == NULL)
        return;
    const char *trustor = json_string_value(json_object_get(body, "trustor_user_id"));
    if (trustor == NULL || strcmp(trustor, who.user_id) == 0) {
        if (api_permitted(identity, rq, &who, who.user_id) && read_trust(identity, rq, body, &trust)) {
            for (const struct mirror_record *o = NULL; (o = mirror_owned(&identity->model, MODEL_TRUST, who.user_id, o)) != NULL;)
                count++;
            struct txn *w = arena_new(&rq->arena, struct txn);
            identity_new_id(identity, id);
            trust.id = id;
            int rc = w == NULL ? -ENOMEM : count >= TRUSTS_MAX ? -E_FORBIDDEN : 0;
            if (rc == 0) {
                txn_begin(w, &identity->model, &rq->arena);
                txn_require(w, CONTROL_IF_EXISTS, 0, "user/%s", trust.trustor_user_id);
                txn_require(w, CONTROL_IF_EXISTS, 0, "user/%s", trust.trustee_user_id);
                txn_require(w, CONTROL_IF_EXISTS, 0, "project/%s", trust.project_id);
                txn_put(w, &trust.base, "trust/%s", id);
                rc = txn_commit(w);
            }
            if (rc)
                reply_code(identity, rq, rc, "trust");
            else
                api_reply_one(identity, rq, 201, "trust", trust_json(identity, &trust, false));
        }
    } else {
        reply_error(identity, rq, 403, "The trustor is who makes the trust.");
    }
    json_decref(root);
}
