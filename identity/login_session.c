/* identity/login_session.c - from a company login to the principal of an STS session: see login_groups.h. */
#include "identity/claims.h"
#include "identity/external.h"
#include "identity/jwt.h"
#include "identity/login_groups.h"
#include "identity/oidc.h"

enum { US_PER_S = 1000000 };

static bool check_group_policy(void *arg, const Rs__IamEntity *group, bool in_doubt)
{
    bool *has_policy = arg;

    *has_policy = !in_doubt && (group->n_policies || group->n_attached);
    return !*has_policy;
}

static int begin_session(struct identity *identity, const char *login, const struct identity_context *who,
                         struct arena *arena, Rs__IamSession *session, struct error *err)
{
    const char *project = login_s3_project(identity, login);
    struct identity_context scope;
    bool has_policy = false;

    if (check_project(identity, project, &scope) != 0)
        return error_set(err, -E_FORBIDDEN, "the login's S3 project is disabled or deleted");
    login_groups_each(identity, login, who->user_id, check_group_policy, &has_policy);
    if (!has_policy)
        return error_set(err, -E_FORBIDDEN, "no policy is attached to the user or to one of its groups");
    session->principal = arena_str(arena, slice_str(who->user_id));
    session->origin_user = session->principal;
    session->account = arena_str(arena, slice_str(project));
    session->login = (char *)login;
    /* Policies see the name as a part of aws:userid. */
    session->name = session->login;
    return session->principal && session->account ? 0 : error_set(err, -ENOMEM, "no memory");
}

/* The only directory with an S3 project, or the one that the name begins with, as in "corp\ann". */
static int choose_directory(struct identity *identity, struct slice user_name, struct arena *arena,
                            const char **ret_login, struct error *err)
{
    struct slice rest = user_name, prefix = slice_cut(&rest, '\\');
    const char *login = NULL;
    size_t count = 0;

    for (const struct mirror_record *r = identity->model.first[MODEL_DIRECTORY]; r; r = r->after) {
        const Rs__IdentityDirectory *directory = MIRROR_MESSAGE(r, Rs__IdentityDirectory);
        const Rs__IdentityDomain *domain = model_domain(&identity->model, directory->id);

        if (!domain || !directory->s3_project[0])
            continue;
        login = domain->name;
        count++;
        if (rest.size && slice_is_nocase(prefix, login)) {
            count = 1;
            break;
        }
    }
    if (count == 0)
        return error_set(err, -E_UNAUTHORIZED,
                         "no directory is set up with 'ringstack login ldap --s3-project'");
    if (count > 1)
        return error_set(err, -E_UNAUTHORIZED,
                         "there are several directories; give the name as DOMAIN\\NAME");
    *ret_login = arena_str(arena, slice_str(login));
    return *ret_login ? 0 : error_set(err, -ENOMEM, "no memory");
}

int login_session_by_password(struct identity *identity, const struct identity_login *given,
                              struct arena *arena, Rs__IamSession *session, struct error *err)
{
    struct identity_login attempt = *given;
    struct identity_context who;
    char token[TOKEN_TEXT_MAX];
    const char *login = NULL;
    int rc = choose_directory(identity, given->user_name, arena, &login, err);

    if (rc)
        return rc;
    attempt.user_domain = slice_str(login);
    attempt.unscoped = true;
    rc = identity_login(identity, &attempt, token, &who, err);
    explicit_bzero(token, sizeof token);
    return rc ? rc : begin_session(identity, login, &who, arena, session, err);
}

/* By what the token says of itself, which the provider's keys then have to prove. */
static const char *choose_provider(struct identity *identity, struct slice token, struct arena *arena)
{
    const Rs__IdentityProvider *chosen = NULL;
    struct jwt jwt = {0};
    bool is_jwt = jwt_parse(arena, token, &jwt) == 0;

    for (const struct mirror_record *r = identity->model.first[MODEL_PROVIDER]; r && is_jwt; r = r->after) {
        const Rs__IdentityProvider *provider = MIRROR_MESSAGE(r, Rs__IdentityProvider);

        if (provider->s3_project[0] && federation_takes_logins(provider) &&
            oidc_is_issuer(provider, jwt_text(&jwt, "iss")) &&
            (!chosen || oidc_is_for_us(provider, jwt.claims)))
            chosen = provider;
    }
    jwt_done(&jwt);
    return chosen ? arena_str(arena, slice_str(chosen->id)) : NULL;
}

/* An ID token often has fewer claims than the user. So its refusal ends the user's other rights only if it has every
 * claim that the last complete login had. */
WAITS static void apply_refusal(struct identity *identity, const char *login, json_t *claims)
{
    struct identity_context who;
    char issued[TOKEN_TEXT_MAX];

    if (json_object_set_new(claims, CLAIMS_TOKEN_ONLY, json_true()) == 0)
        federation_login(identity, login, NULL, claims, issued, &who, &(struct error){0});
    explicit_bzero(issued, sizeof issued);
}

int login_session_by_token(struct identity *identity, struct slice token, struct arena *arena,
                           Rs__IamSession *session, json_t **ret_claims, struct error *err)
{
    const char *login = choose_provider(identity, token, arena);
    struct identity_context who;
    char issued[TOKEN_TEXT_MAX];
    json_t *preview = NULL;

    *ret_claims = NULL;
    if (!login)
        return error_set(err, -E_UNAUTHORIZED,
                         "without a RoleArn, the token must be a JWT of a provider that is set up with "
                         "'ringstack login oidc --s3-project'");
    int rc = federation_claims(identity, login, token, NULL, arena, ret_claims, err);
    if (rc)
        return rc;
    rc = federation_preview(identity, login, *ret_claims, &preview, err);
    json_decref(preview);
    if (rc == -E_UNAUTHORIZED)
        apply_refusal(identity, login, *ret_claims);
    if (rc == 0)
        rc = federation_login(identity, login, NULL, *ret_claims, issued, &who, err);
    explicit_bzero(issued, sizeof issued);
    if (rc)
        return rc;
    const Rs__IdentityUser *user = model_user(&identity->model, who.user_id);
    if (user && user->partial_login && json_object_get(*ret_claims, CLAIMS_INCOMPLETE))
        return error_set(err, -E_UNAVAILABLE,
                         "the provider gave no user info, so the user's groups are not known");
    if (user && user->partial_login) /* A missing group may carry a Deny. */
        return error_set(err, -E_FORBIDDEN,
                         "the token does not tell all of the user's groups; log in once with all claims");
    if (user && user->valid_until_us / US_PER_S < session->expires_s)
        session->expires_s = user->valid_until_us / US_PER_S;
    return begin_session(identity, login, &who, arena, session, err);
}
