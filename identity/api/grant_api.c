/* identity/api/grant_api.c - grants of roles to users and groups, on projects, domains, all projects beneath one, or the
 * system. */
#include "base/http/subject.h"
#include "base/text.h"
#include "identity/resource.h"

struct grant {
    char        kind;              /* enum grant_kind */
    const char *target, *who, *role;
};

/* /v3/{projects,domains}/TARGET/{users,groups}/WHO/roles[/ROLE]; the same behind /v3/OS-INHERIT, and with
 * "inherited_to_projects" at the end; and /v3/system/{users,groups}/WHO/roles[/ROLE]. '*ret_group': WHO is one. */
static int parse(struct http_request *rq, const struct http_params *params, struct grant *ret, bool *ret_group)
{
    struct http_path path;
    uint32_t         at = 1, first = 1;

    if (http_path_split(rq, &path) || path.count < 5)
        return -E_SYNTAX;
    bool below = slice_equal(path.value[at], SLICE("OS-INHERIT"));
    at += below;
    if (slice_equal(path.value[at], SLICE("system"))) {
        *ret = (struct grant) { .kind = GRANT_SYSTEM, .target = SYSTEM_ALL };
        at++;
        first = 0;
    } else {
        bool project = slice_equal(path.value[at], SLICE("projects"));
        ret->kind = project ? below ? GRANT_BELOW_PROJECT : GRANT_PROJECT : below ? GRANT_BELOW_DOMAIN : GRANT_DOMAIN;
        ret->target = api_param(rq, params, 0);
        at += 2;
    }
    *ret_group = slice_equal(path.value[at], SLICE("groups"));
    ret->who = api_param(rq, params, first);
    ret->role = params->count > first + 1 ? api_param(rq, params, first + 1) : NULL;
    return 0;
}

/* False: answered 404 already. */
WAITS static bool read_grant(struct identity *identity, struct http_request *rq, const struct http_params *params,
                             struct grant *ret)
{
    const struct mirror *model = &identity->model;
    bool                 group;

    if (parse(rq, params, ret, &group)) {
        reply_error(identity, rq, 404, "The resource could not be found.");
        return false;
    }
    bool project = ret->kind == GRANT_PROJECT || ret->kind == GRANT_BELOW_PROJECT;
    const Rs__IdentityRole *role = ret->role ? model_role(model, ret->role) : NULL;
    if (ret->kind != GRANT_SYSTEM && (project ? (const void *)model_project(model, ret->target) : model_domain(model, ret->target)) == NULL)
        resource_missing(identity, rq, project ? "project" : "domain", ret->target);
    else if ((group ? (const void *)model_group(model, ret->who) : model_user(model, ret->who)) == NULL)
        resource_missing(identity, rq, group ? "group" : "user", ret->who);
    else if (ret->role && role == NULL)
        resource_missing(identity, rq, "role", ret->role);
    else
        return true;
    return false;
}

static bool grant_has(const Rs__IdentityGrant *grant, const char *role)
{
    return grant && texts_have(grant->role_ids, grant->n_role_ids, role);
}

/* Adds or takes away a role, once. -E_CONDITION: somebody else changed the grant; try again. */
WAITS static int change_grant(struct identity *identity, struct http_request *rq, const struct grant *g, bool add)
{
    char              key[MIRROR_KEY_MAX];
    struct txn *w = arena_new(&rq->arena, struct txn);
    Rs__IdentityGrant grant = RS__IDENTITY_GRANT__INIT;
    char             *ids[IDENTITY_ROLES_MAX];

    if (w == NULL)
        return -ENOMEM;
    int rc = mirror_key(key, "grant/%c/%s/%s", g->kind, g->target, g->who);
    if (rc)
        return rc;
    const struct mirror_record *object = mirror_find(&identity->model, MODEL_GRANT, key);
    const Rs__IdentityGrant   *now = object ? MIRROR_MESSAGE(object, Rs__IdentityGrant) : NULL;
    if (grant_has(now, g->role) == add)
        return add ? 0 : -ENOENT;
    grant.role_ids = ids;
    for (size_t i = 0; now && i < now->n_role_ids; i++) {
        /* Roles that were deleted go on this occasion. */
        if (strcmp(now->role_ids[i], g->role) != 0 && model_role(&identity->model, now->role_ids[i]) &&
            grant.n_role_ids < IDENTITY_ROLES_MAX)
            ids[grant.n_role_ids++] = now->role_ids[i];
    }
    if (add && grant.n_role_ids == IDENTITY_ROLES_MAX)
        return -E_LIMIT;
    if (add)
        ids[grant.n_role_ids++] = (char *)(uintptr_t)g->role;
    txn_begin(w, &identity->model, &rq->arena);
    txn_require(w, CONTROL_IF_MOD_REVISION, object ? object->mod_revision : 0, "%s", key);
    if (grant.n_role_ids)
        txn_put(w, &grant.base, "%s", key);
    else
        txn_drop(w, CONTROL_DELETE, "%s", key);
    return txn_commit(w);
}

/* The path has only IDs, which tell a reader of the activity log nothing. read_grant() has found all three. */
static void name_grant(struct identity *identity, struct http_request *rq, const struct grant *g)
{
    const struct mirror       *model = &identity->model;
    const Rs__IdentityUser    *user = model_user(model, g->who);
    const Rs__IdentityGroup   *group = model_group(model, g->who);
    const Rs__IdentityProject *project = model_project(model, g->target);
    const Rs__IdentityDomain  *domain = model_domain(model, g->target);
    const char                *scope = "the system";

    if (g->kind == GRANT_PROJECT)
        scope = project->name;
    else if (g->kind == GRANT_DOMAIN)
        scope = arena_printf(&rq->arena, "the domain %s", domain->name);
    else if (g->kind != GRANT_SYSTEM)
        scope = arena_printf(&rq->arena, "the projects in %s", g->kind == GRANT_BELOW_PROJECT ? project->name : domain->name);
    if (scope == NULL)
        return;
    const char *name = arena_printf(&rq->arena, "%s%s as %s of %s", user ? "" : "the group ", user ? user->name : group->name,
                                    model_role(model, g->role)->name, scope);
    http_subject_set(rq, (struct http_subject) { .name = name });
}

WAITS static void answer_grant(void *ctx, struct http_request *rq, const struct http_params *params, bool add)
{
    struct identity        *identity = ctx;
    struct identity_context who;
    struct grant            g;

    if (!api_allowed(identity, rq, NULL, &who) || !read_grant(identity, rq, params, &g))
        return;
    name_grant(identity, rq, &g);
    int rc = txn_retry(change_grant(identity, rq, &g, add));
    if (rc == -ENOENT) {
        reply_error(identity, rq, 404, "Could not find role assignment with role: %s.", g.role);
    } else if (rc == -E_LIMIT) {
        reply_error(identity, rq, 413, "A user or group has at most %d roles on one project or domain.", IDENTITY_ROLES_MAX);
    } else if (rc) {
        reply_code(identity, rq, rc, "role assignment");
    } else {
        reply_none(rq);
    }
}

HANDLER(grant_put)
{
    answer_grant(ctx, rq, params, true);
}

HANDLER(grant_delete)
{
    answer_grant(ctx, rq, params, false);
}

HANDLER(grant_check)
{
    struct identity        *identity = ctx;
    struct identity_context who;
    struct grant            g;

    if (!api_allowed(identity, rq, NULL, &who) || !read_grant(identity, rq, params, &g))
        return;
    if (!grant_has(model_grant(&identity->model, g.kind, g.target, g.who), g.role)) {
        reply_error(identity, rq, 404, "Could not find role assignment with role: %s.", g.role);
        return;
    }
    reply_none(rq);
}

HANDLER(grant_list)
{
    struct identity        *identity = ctx;
    struct identity_context who;
    struct grant            g;

    if (!api_allowed(identity, rq, NULL, &who) || !read_grant(identity, rq, params, &g))
        return;
    const Rs__IdentityGrant *grant = model_grant(&identity->model, g.kind, g.target, g.who);
    json_t                  *array = json_array();
    for (size_t i = 0; grant && i < grant->n_role_ids; i++) {
        const Rs__IdentityRole *role = model_role(&identity->model, grant->role_ids[i]);
        if (role)
            json_array_append_new(array, role_json(identity, role));
    }
    api_reply_list(identity, rq, "roles", array, 0);
}
