/* identity/login.c - tokens are made here: by password, or from another token. */
#include <stdlib.h>

#include "base/counter.h"
#include "base/words.h"
#include "identity/external.h"
#include "identity/key_use.h"
#include "identity/passcode.h"

COUNTER(identity_logins, "Tokens issued for a password.");
COUNTER(identity_logins_failed, "Logins refused.");

/* A client's text for a lookup: "" when it cannot be a name. */
static void take(struct slice text, char out[IDENTITY_NAME_MAX + 1])
{
    if (text.size > IDENTITY_NAME_MAX || (text.size && memchr(text.data, '\0', text.size)))
        text.size = 0;
    if (text.size)
        memcpy(out, text.data, text.size);
    out[text.size] = '\0';
}

/* A domain by id or name; empty: Default. NULL when there is none. */
static const char *domain_of(struct identity *identity, struct slice text)
{
    char name[IDENTITY_NAME_MAX + 1];

    if (text.size == 0)
        return DOMAIN_DEFAULT;
    take(text, name);
    const Rs__IdentityDomain *domain = model_domain(&identity->model, name);
    return domain ? domain->id : model_id_of_name(&identity->model, "domain", "", name);
}

static const Rs__IdentityUser *user_of(struct identity *identity, const struct identity_login *login)
{
    char name[IDENTITY_NAME_MAX + 1];

    if (login->user_id.size) {
        take(login->user_id, name);
        return model_user(&identity->model, name);
    }
    const char *domain = domain_of(identity, login->user_domain);
    take(login->user_name, name);
    const char *id = domain ? model_id_of_name(&identity->model, "user", domain, name) : NULL;
    if (id == NULL && domain && model_directory(identity, domain))
        id = model_id_of_name(&identity->model, "user", domain, text_lower(name)); /* LDAP ignores case. */
    return id ? model_user(&identity->model, id) : NULL;
}

static const char *project_of(struct identity *identity, const struct identity_login *login)
{
    char name[IDENTITY_NAME_MAX + 1];

    if (login->project_id.size) {
        take(login->project_id, name);
        const Rs__IdentityProject *project = model_project(&identity->model, name);
        return project ? project->id : NULL;
    }
    const char *domain = domain_of(identity, login->project_domain);
    take(login->project_name, name);
    return domain ? model_id_of_name(&identity->model, "project", domain, name) : NULL;
}

/* -E_UNAUTHORIZED when the scope does not exist; whether the user has a role there is checked afterwards. */
static int choose_scope(struct identity *identity, const struct identity_login *login, struct token *token,
                        bool *ret_default)
{
    const char *id = NULL;

    *ret_default = false;
    token->scope = TOKEN_UNSCOPED;
    token->scope_id[0] = '\0';
    if (token->via) {   /* It has one scope for ever; naming it is fine. */
        const Rs__IdentityApplicationCredential *application = model_application(identity, token->via_id);
        const Rs__IdentityOauthToken            *access = model_oauth_token(identity, token->via_id);
        const char *only = token->via == IDENTITY_BY_APPLICATION && application ? application->project_id
                           : token->via == IDENTITY_BY_OAUTH && access ? access->project_id : "";
        const char *named = login->project_id.size || login->project_name.size ? project_of(identity, login) : only;
        bool        other = login->unscoped || login->system || login->domain.size || login->trust.size;
        token->scope = TOKEN_PROJECT;
        text_copy(token->scope_id, sizeof token->scope_id, only);
        return only[0] && named && strcmp(named, only) == 0 && !other ? 0 : -E_UNAUTHORIZED;
    }
    if (login->trust.size) {
        char name[IDENTITY_NAME_MAX + 1];
        take(login->trust, name);
        const Rs__IdentityTrust *trust = model_trust(identity, name);
        if (trust == NULL)
            return -E_UNAUTHORIZED;
        token->via = IDENTITY_BY_TRUST;
        token->scope = TOKEN_PROJECT;
        text_copy(token->via_id, sizeof token->via_id, trust->id);
        text_copy(token->scope_id, sizeof token->scope_id, trust->project_id);
        return strcmp(trust->trustee_user_id, token->user_id) == 0 ? 0 : -E_FORBIDDEN;
    }
    if (login->system)
        token->scope = TOKEN_SYSTEM;
    if (login->unscoped || login->system)
        return 0;
    if (login->project_id.size || login->project_name.size) {
        token->scope = TOKEN_PROJECT;
        id = project_of(identity, login);
    } else if (login->domain.size) {
        token->scope = TOKEN_DOMAIN;
        id = domain_of(identity, login->domain);
    } else {
        const Rs__IdentityUser *user = model_user(&identity->model, token->user_id);
        if (user == NULL || user->default_project_id[0] == '\0')
            return 0;
        *ret_default = true;
        token->scope = TOKEN_PROJECT;
        id = user->default_project_id;
    }
    if (id == NULL || strlen(id) >= sizeof token->scope_id)
        return -E_UNAUTHORIZED;
    text_copy(token->scope_id, sizeof token->scope_id, id);
    return 0;
}

/* When what it comes from ends, the token does. */
static void cut_life(struct identity *identity, struct token *token)
{
    const Rs__IdentityTrust                 *trust = token->via == IDENTITY_BY_TRUST ? model_trust(identity, token->via_id) : NULL;
    const Rs__IdentityApplicationCredential *application = token->via == IDENTITY_BY_APPLICATION ? model_application(identity, token->via_id)
                                                                                                : NULL;
    const Rs__IdentityOauthToken *access = token->via == IDENTITY_BY_OAUTH ? model_oauth_token(identity, token->via_id) : NULL;
    int64_t end_us = trust ? trust->expires_us : application ? application->expires_us : access ? access->expires_us : 0;

    if (end_us && end_us < token->expires_us)
        token->expires_us = end_us;
}

static int issue(struct identity *identity, const struct identity_login *login, struct token *token,
                 char ret_text[TOKEN_TEXT_MAX], struct identity_context *ret_context, struct error *err)
{
    struct identity_context context;
    bool                    by_default;

    env_random(identity->env, token->audit, sizeof token->audit);
    int rc = choose_scope(identity, login, token, &by_default);
    cut_life(identity, token);
    const Rs__IdentityTrust *trust = token->via == IDENTITY_BY_TRUST ? model_trust(identity, token->via_id) : NULL;
    /* Unless the trustee's password was changed meanwhile, which this must not hide. */
    if (trust && check_issue_time(identity, token->user_id, token->issued_us) == token->issued_us)
        token->issued_us = check_issue_time(identity, trust->trustor_user_id, token->issued_us);
    if (rc == 0)
        rc = check_resolve(identity, token, &context);
    if (rc == -E_UNAUTHORIZED && by_default) {
        /* As Keystone: a default project without a role there gives an unscoped token. */
        token->scope = TOKEN_UNSCOPED;
        rc = check_resolve(identity, token, &context);
    }
    if (rc)
        return error_set(err, rc, "no such scope, or no role there");
    rc = token_seal(identity->ring, identity->env, token, ret_text);
    if (rc)
        return error_set(err, rc, "no token can be sealed");
    key_use_note_token(identity, token);
    *ret_context = context;
    return 0;
}

/* What names the user in the table of failures, known or not. */
static struct slice guess_name(const struct identity_login *login, char out[2 * IDENTITY_NAME_MAX + 2])
{
    struct slice a = login->user_id.size ? login->user_id : login->user_name;
    struct slice b = login->user_id.size ? SLICE_NONE : login->user_domain;
    size_t       n = a.size < IDENTITY_NAME_MAX ? a.size : IDENTITY_NAME_MAX, m;

    if (n)
        memcpy(out, a.data, n);
    out[n] = '\0';
    m = b.size < IDENTITY_NAME_MAX ? b.size : IDENTITY_NAME_MAX;
    if (m)
        memcpy(out + n + 1, b.data, m);
    return slice_of(out, n + 1 + m);
}

/* NULL: the login names no domain that has one. */
static const Rs__IdentityDirectory *directory_of(struct identity *identity, const struct identity_login *login)
{
    const char *domain = login->user_id.size ? NULL : domain_of(identity, login->user_domain);

    return domain ? model_directory(identity, domain) : NULL;
}

/* While a directory cannot be read, its users may get 503. Then every failure does, or the status would show which names exist. */
static int refuse_password(struct identity *identity, const struct identity_login *login, struct error *err)
{
    const Rs__IdentityDirectory *directory = directory_of(identity, login);

    if (directory && directory->error[0])
        return error_set(err, -E_UNAVAILABLE, "the password could not be checked");
    return error_set(err, -E_UNAUTHORIZED, "wrong user or password");
}

/* A directory knows its users by more names than their shadow records have: in any case, by aliases, as a principal name. */
WAITS static int ask_directory(struct identity *identity, const struct identity_login *login, const Rs__IdentityUser **ret_user)
{
    const Rs__IdentityDirectory *directory = directory_of(identity, login);
    json_t                      *entry = NULL;

    if (!directory)
        return 0;
    int rc = directory_look_up(identity, directory, login->user_name, &entry, NULL);
    *ret_user = rc ? NULL : model_user(&identity->model, json_text_of(entry, "id"));
    json_decref(entry);
    return rc == -E_UNAUTHORIZED ? 0 : rc;
}

WAITS static int check_password(struct identity *identity, const struct identity_login *login, struct token *token,
                                struct error *err)
{
    char                    buffer[2 * IDENTITY_NAME_MAX + 2], hash[PASSWORD_HASH_MAX] = "";
    struct slice            name = guess_name(login, buffer);
    const Rs__IdentityUser *user = user_of(identity, login);

    if (login->passcode.data && !login->password.data)
        return error_set(err, -E_UNAUTHORIZED, "a one-time code needs the password too");
    int rc = !user && password_may_try(identity->guard, name, login->address) ? ask_directory(identity, login, &user) : 0;
    if (rc == -ENODATA)   /* No password was tried, so nothing counts. Another status would show which names exist. */
        return refuse_password(identity, login, err);
    if (rc)
        return error_set(err, rc, "the password could not be checked");
    /* A known user counts under one name, whichever way it was given. */
    if (user)
        name = guess_name(&(struct identity_login) { .user_id = slice_str(user->id) }, buffer);
    if (!password_may_try(identity->guard, name, login->address))
        return error_set(err, -E_UNAUTHORIZED, "too many failed logins; wait a minute");
    if (login->password.size > IDENTITY_PASSWORD_MAX)
        return error_set(err, -E_UNAUTHORIZED, "wrong user or password");
    if (user && rules_locked(identity, user))
        return error_set(err, -E_UNAUTHORIZED, "the user is locked after too many failed logins");
    if (user && strlen(user->id) < IDENTITY_ID_MAX && strlen(user->password_hash) < sizeof hash) {
        text_copy(token->user_id, sizeof token->user_id, user->id);
        text_copy(hash, sizeof hash, user->password_hash);
        token->issued_us = user->tokens_after_us;
    }
    token->methods |= TOKEN_BY_PASSWORD;
    bool more = user && strstr(user->options, "multi_factor_auth_rules");
    rc = user && user->directory_dn[0] ? directory_login(identity, user, login->user_name, login->password, err)
                                       : password_check_from(identity->guard, login->address, hash, login->password, more);   /* 'user' may be gone afterwards. */
    explicit_bzero(hash, sizeof hash);
    if (rc == 0 && login->passcode.data) {
        token->methods |= TOKEN_BY_TOTP;
        rc = passcode_spend(identity, token->user_id, login->passcode);
    }
    if (rc == -E_UNAUTHORIZED) {
        password_failed(identity->guard, name, login->address);
        if (token->user_id[0])
            rules_tell(identity, token->user_id, false);
        return refuse_password(identity, login, err);
    }
    if (rc)
        return error_set(err, rc, "the password could not be checked");
    user = model_user(&identity->model, token->user_id);
    if (user && !factor_enough(user, token->methods))
        return error_set(err, -E_UNAUTHORIZED, "this user needs more than one method");
    rules_tell(identity, token->user_id, true);
    return 0;
}

/* The application credential that a client names. */
WAITS static int check_application(struct identity *identity, const struct identity_login *login, struct token *token,
                                   struct error *err)
{
    char         id[IDENTITY_NAME_MAX + 1], name[IDENTITY_NAME_MAX + 1];
    struct slice named;

    take(login->application, id);
    if (login->application.size == 0) {
        const Rs__IdentityUser *user = user_of(identity, login);
        take(login->application_name, name);
        const char *found = user ? model_id_of_name(&identity->model, "application_credential", user->id, name) : NULL;
        text_copy(id, sizeof id, found ? found : "");
    }
    named = slice_str(id[0] ? id : "application");
    if (!password_may_try(identity->guard, named, login->address))
        return error_set(err, -E_UNAUTHORIZED, "too many failed logins; wait a minute");
    int rc = factor_application(identity, id, login->secret, login->address, token);
    if (rc == -E_UNAUTHORIZED)
        password_failed(identity->guard, named, login->address);
    return rc ? error_set(err, rc, "wrong application credential") : 0;
}

int identity_login(struct identity *identity, const struct identity_login *login, char ret_token[TOKEN_TEXT_MAX],
                   struct identity_context *ret_context, struct error *err)
{
    struct token token = { .methods = 0 };
    int64_t      begun_us = env_wall(identity->env) / NS_PER_US;

    int rc = login->secret.data ? check_application(identity, login, &token, err) : check_password(identity, login, &token, err);
    if (rc == 0) {
        /* From when the password was read: one that was changed during the check gives no token. */
        if (login->secret.data)
            token.issued_us = check_issue_time(identity, token.user_id, begun_us);
        else if (token.issued_us < begun_us)
            token.issued_us = begun_us;
        token.expires_us = begun_us + (int64_t)TOKEN_LIFETIME_S * 1000000;
        rc = issue(identity, login, &token, ret_token, ret_context, err);
    }
    if (rc == 0 && login->trust.size)
        rc = trust_spend(identity, token.via_id);
    if (rc)
        counter_inc(identity_logins_failed);
    else
        counter_inc(identity_logins);
    return rc;
}

int login_by_key(struct identity *identity, const char *user_id, const char *project_id,
                 char ret_token[TOKEN_TEXT_MAX], struct identity_context *ret_context, struct error *err)
{
    struct token                token = { .methods = TOKEN_BY_EC2 };
    const struct identity_login login = { .project_id = slice_str(project_id) };

    if (project_id[0] == '\0' || strlen(user_id) >= sizeof token.user_id)
        return error_set(err, -E_UNAUTHORIZED, "the access key is for no project");
    text_copy(token.user_id, sizeof token.user_id, user_id);
    token.issued_us = env_wall(identity->env) / NS_PER_US;
    token.expires_us = token.issued_us + (int64_t)TOKEN_LIFETIME_S * 1000000;
    token.issued_us = check_issue_time(identity, user_id, token.issued_us);
    return issue(identity, &login, &token, ret_token, ret_context, err);
}

int login_by_oauth(struct identity *identity, const char *user_id, const char *access_id, char ret_token[TOKEN_TEXT_MAX],
                   struct identity_context *ret_context, struct error *err)
{
    struct token                token = { .methods = TOKEN_BY_OAUTH, .via = IDENTITY_BY_OAUTH };
    const struct identity_login login = { .unscoped = false };

    text_copy(token.user_id, sizeof token.user_id, user_id);
    text_copy(token.via_id, sizeof token.via_id, access_id);
    token.issued_us = env_wall(identity->env) / NS_PER_US;
    token.expires_us = token.issued_us + (int64_t)TOKEN_LIFETIME_S * 1000000;
    token.issued_us = check_issue_time(identity, user_id, token.issued_us);
    return issue(identity, &login, &token, ret_token, ret_context, err);
}

int login_by_federation(struct identity *identity, const char *user_id, char ret_token[TOKEN_TEXT_MAX],
                        struct identity_context *ret_context, struct error *err)
{
    struct token            token = { .methods = TOKEN_BY_FEDERATION };
    const Rs__IdentityUser *user = model_user(&identity->model, user_id);

    text_copy(token.user_id, sizeof token.user_id, user_id);
    token.issued_us = env_wall(identity->env) / NS_PER_US;
    token.expires_us = token.issued_us + (int64_t)TOKEN_LIFETIME_S * 1000000;
    if (user && user->valid_until_us < token.expires_us)
        token.expires_us = user->valid_until_us;
    token.issued_us = check_issue_time(identity, user_id, token.issued_us);
    return issue(identity, &(struct identity_login) { .unscoped = true }, &token, ret_token, ret_context, err);
}

void login_reply_renewed(struct identity *identity, struct http_request *rq, const char *user_id, uint8_t methods)
{
    struct token            token = { .methods = methods };
    struct identity_context who;
    struct error            err;
    char                    text[TOKEN_TEXT_MAX];
    int64_t                 now_us = env_wall(identity->env) / NS_PER_US;

    text_copy(token.user_id, sizeof token.user_id, user_id);
    token.expires_us = now_us + (int64_t)TOKEN_LIFETIME_S * 1000000;
    token.issued_us = check_issue_time(identity, user_id, now_us);
    http_reply_begin(rq, 204);
    reply_vary(rq);
    /* The change is made, also if the user was disabled meanwhile and so gets no token. */
    if (issue(identity, &(struct identity_login) { .unscoped = true }, &token, text, &who, &err) == 0)
        http_reply_header(rq, "X-Subject-Token", slice_str(text));
    explicit_bzero(text, sizeof text);
    http_reply_empty(rq);
}

int identity_rescope(struct identity *identity, struct slice text, const struct identity_login *login,
                     char ret_token[TOKEN_TEXT_MAX], struct identity_context *ret_context, struct error *err)
{
    struct identity_context who;
    struct token            token;

    if (identity_check_token(identity, text, &who) || token_unseal(identity->ring, text, &token))
        return error_set(err, -ENOENT, "the token is not valid");
    if (token.via == IDENTITY_BY_TRUST)
        return error_set(err, -E_FORBIDDEN, "a trust gives one token, and no other from that");
    if (!token.has_parent)
        memcpy(token.parent, token.audit, sizeof token.parent);
    token.has_parent = true;
    token.methods |= TOKEN_BY_TOKEN;
    token.issued_us = check_issue_time(identity, token.user_id, env_wall(identity->env) / NS_PER_US);
    int rc = issue(identity, login, &token, ret_token, ret_context, err);
    return rc == 0 && login->trust.size ? trust_spend(identity, token.via_id) : rc;
}

const char *identity_user_id(struct identity *identity, const char *name)
{
    return model_id_of_name(&identity->model, "user", DOMAIN_DEFAULT, name);
}

WAITS static int store_password(struct identity *identity, const char *key, char *hash)
{
    const struct mirror_record *object = mirror_find(&identity->model, MODEL_USER, key);
    struct arena                arena;
    struct txn                  w;

    if (object == NULL)
        return -ENOENT;
    Rs__IdentityUser user = *MIRROR_MESSAGE(object, Rs__IdentityUser);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    txn_begin(&w, &identity->model, &arena);
    int rc = rules_keep(identity, &arena, &user, user.password_hash);
    user.password_hash = hash;
    user.tokens_after_us = check_revoke_time(identity, &user);
    txn_replace(&w, object, &user.base);
    if (rc == 0)
        rc = txn_commit(&w);
    arena_done(&arena);
    return rc;
}

int identity_set_password(struct identity *identity, const char *user_id, struct slice password)
{
    char hash[PASSWORD_HASH_MAX], key[MIRROR_KEY_MAX];

    if (password.size == 0 || password.size > IDENTITY_PASSWORD_MAX || mirror_key(key, "user/%s", user_id))
        return -E_LIMIT;
    int rc = rules_hash(identity, password, hash);
    if (rc)
        return rc;
    rc = txn_retry(store_password(identity, key, hash));
    explicit_bzero(hash, sizeof hash);
    return rc;
}
