/* identity/review.c - see review.h. Tokens and keys are judged by the functions that admit them. */
#include "identity/review.h"

#include <stdio.h>

#include "identity/key_use.h"
#include "identity/maker.h"
#include "identity/private.h"

static void report_user(struct identity *identity, const char *kind, const Rs__IdentityUser *user,
                        int64_t used_s, exposure_fn found, void *arg)
{
    const Rs__IdentityDomain *domain = model_domain(&identity->model, user->domain_id);

    found(arg, &(struct exposure){kind, NULL, user->id, user->name, domain ? domain->name : NULL, used_s});
}

static bool can_log_in(struct identity *identity, const char *user_id, struct identity_context *ret)
{
    memset(ret, 0, sizeof *ret);
    return check_maker(identity, user_id, true, ret) == 0;
}

/* --- Admins. --- */

/* A reseller admin reads and changes the objects of every project. */
static bool has_admin_role(struct identity *identity, const struct identity_context *who)
{
    return api_is_admin(identity, who) || identity_has_role(who, "ResellerAdmin");
}

static bool is_admin_in(struct identity *identity, const char *user_id, enum token_scope scope,
                        struct slice scope_id)
{
    struct token token = {.scope = scope};
    struct identity_context who;

    text_copy(token.user_id, sizeof token.user_id, user_id);
    snprintf(token.scope_id, sizeof token.scope_id, "%.*s", SLICE_ARG(scope_id));
    return can_log_in(identity, user_id, &who) && check_scope(identity, &token, &who) == 0 &&
           has_admin_role(identity, &who);
}

/* The project in which an inherited grant is judged: one where it makes an admin, or else the first that it reaches. Judging
 * each member of a group in each project would hold up the loop. Empty: it reaches none. */
static struct slice choose_project_below(struct identity *identity, char kind, struct slice target,
                                         const char *holder)
{
    char above[IDENTITY_ID_MAX];
    const char *first = NULL;

    snprintf(above, sizeof above, "%.*s", SLICE_ARG(target));
    for (const struct mirror_record *r = identity->model.first[MODEL_PROJECT]; r; r = r->after) {
        const Rs__IdentityProject *project = MIRROR_MESSAGE(r, Rs__IdentityProject);

        if (kind == GRANT_BELOW_DOMAIN ? strcmp(project->domain_id, above) != 0
                                       : !project_below(identity, project, above))
            continue;
        struct identity_context who = {0};
        if (check_project(identity, project->id, &who) != 0)
            continue;
        check_roles(identity, GRANT_PROJECT, project->id, holder, &who);
        if (has_admin_role(identity, &who))
            return slice_str(project->id);
        first = first ?: project->id;
    }
    return slice_str(first ?: "");
}

static enum token_scope scope_of_grant(char kind)
{
    if (kind == GRANT_SYSTEM)
        return TOKEN_SYSTEM;
    return kind == GRANT_DOMAIN ? TOKEN_DOMAIN : TOKEN_PROJECT;
}

/* An OpenID provider's users have no password here, and their second factor is the provider's. */
static bool password_is_enough(const Rs__IdentityUser *user)
{
    return (user->password_hash[0] || user->directory_dn[0]) && factor_enough(user, TOKEN_BY_PASSWORD);
}

static void review_holder(struct identity *identity, const char *user_id, enum token_scope scope,
                          struct slice target, json_t *reported, exposure_fn found, void *arg)
{
    const Rs__IdentityUser *user = model_user(&identity->model, user_id);

    if (!user || json_object_get(reported, user_id) || !password_is_enough(user) ||
        !is_admin_in(identity, user_id, scope, target))
        return;
    json_object_set_new(reported, user_id, json_true());
    report_user(identity, "admin_without_factor", user, 0, found, arg);
}

void review_admins(struct identity *identity, exposure_fn found, void *arg)
{
    json_t *reported = json_object();

    for (const struct mirror_record *r = identity->model.first[MODEL_GRANT]; r; r = r->after) {
        struct slice rest = slice_from(slice_str(r->key), strlen("grant/"));
        char kind = (char)slice_cut(&rest, '/').data[0];
        struct slice target = slice_cut(&rest, '/');
        const char *holder = strrchr(r->key, '/') + 1;

        if (kind == GRANT_BELOW_PROJECT || kind == GRANT_BELOW_DOMAIN)
            target = choose_project_below(identity, kind, target, holder);
        review_holder(identity, holder, scope_of_grant(kind), target, reported, found, arg);
        MIRROR_EACH_BY(member, &identity->model, MODEL_MEMBER, "group_id", holder)
            review_holder(identity, record_text(member->message, "user_id"), scope_of_grant(kind), target,
                          reported, found, arg);
    }
    json_decref(reported);
}

/* --- Uses. --- */

struct review {
    struct identity *identity;
    const json_t *uses;
    int64_t since_s;
    exposure_fn found;
    void *arg;
};

static int review_key(const struct review *r, const Rs__IdentityCredential *record, struct arena *arena)
{
    int64_t used_s = json_number_of(r->uses, record->access_hash);
    bool unused = used_s < r->since_s && record->created_s < r->since_s;
    bool orphaned = !maker_is_present(r->identity, slice_str(record->maker));
    struct identity_context who;
    struct iam_key key;

    if (record->inactive || (!unused && !orphaned) ||
        (!iam_get(r->identity, record->user_id) && !can_log_in(r->identity, record->user_id, &who)))
        return 0;
    int rc = iam_key_read(r->identity, arena, record, &key);
    if (rc || key.lost_maker) /* Such a key is suspended. */
        return rc;
    const char *user = maker_name(r->identity, slice_str(record->user_id));
    if (unused)
        r->found(r->arg, &(struct exposure){"unused_key", key.account, key.access, user, NULL, used_s});
    if (orphaned)
        r->found(r->arg, &(struct exposure){"key_without_maker", key.account, key.access, user,
                                            key.maker_name, used_s});
    return 0;
}

static void review_application(const struct review *r, const Rs__IdentityApplicationCredential *a)
{
    int64_t used_s = json_number_of(r->uses, a->id);
    bool expired = a->expires_us && a->expires_us <= env_wall(r->identity->env) / NS_PER_US;
    struct identity_context who;

    if (used_s < r->since_s && !expired && can_log_in(r->identity, a->user_id, &who))
        r->found(r->arg, &(struct exposure){"unused_application", a->project_id, a->id, a->name,
                                            who.user_name, used_s});
}

int review_uses(struct identity *identity, int64_t since_s, exposure_fn found, void *arg)
{
    const struct mirror *model = &identity->model;
    struct identity_context who;
    struct arena arena;
    json_t *uses;
    int rc = key_uses_read(identity, NULL, NULL, &uses);

    if (rc)
        return rc;
    const struct review review = {identity, uses, since_s, found, arg};
    for (const struct mirror_record *r = model->first[MODEL_USER]; r; r = r->after) {
        const Rs__IdentityUser *user = MIRROR_MESSAGE(r, Rs__IdentityUser);
        int64_t used_s = json_number_of(uses, user->id);

        if (used_s < since_s && can_log_in(identity, user->id, &who))
            report_user(identity, "unused_user", user, used_s, found, arg);
    }
    for (const struct mirror_record *r = model->first[MODEL_APPLICATION]; r; r = r->after)
        review_application(&review, MIRROR_MESSAGE(r, Rs__IdentityApplicationCredential));
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (const struct mirror_record *r = model->first[MODEL_CREDENTIAL]; r; r = r->after) {
        const Rs__IdentityCredential *record = MIRROR_MESSAGE(r, Rs__IdentityCredential);

        arena_reset(&arena);
        if (credential_is_ec2(record))
            rc = review_key(&review, record, &arena) ?: rc;
    }
    arena_done(&arena);
    json_decref(uses);
    return rc;
}
