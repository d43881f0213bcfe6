/* /v3/users/ID/totp. Keystone lets only admins write MFA rules, so users need these routes.
 *
 * The key and the rule change in one transaction. A rule without a key would lock the user out, and a key
 * without a rule protects nothing. */
#include "identity/api/totp_api.h"

#include <stdlib.h>

#include "identity/passcode.h"
#include "identity/resource.h"
#include "identity/private.h"

#define OPTION_ENABLED "multi_factor_auth_enabled"
#define OPTION_RULES "multi_factor_auth_rules"

enum { TOTP_KEY_MIN = 16 }; /* Bytes, as RFC 4226 demands. */

struct totp_change {
    struct identity *identity;
    struct http_request *rq;
    const char *user_id;
    bool removes;
    struct slice password, passcode, secret;
    int64_t step;        /* Of the code that proves a new key. */
    const char *refusal; /* Why the user's record does not allow the change. */
};

static const char *refusal_of(const Rs__IdentityUser *user, bool removes)
{
    bool has_factor = !factor_enough(user, TOKEN_BY_PASSWORD);

    if (user->provider_id[0])
        return "This user logs in at a provider. Set up the second factor there.";
    if (option_is(&user->base, "lock_password"))
        return "The password of this user is locked, so only an administrator changes the second factor.";
    if (!removes)
        return has_factor ? "This user has a second factor already." : NULL;
    if (!has_factor)
        return "This user has no second factor.";
    if (!option_is(&user->base, OPTION_MFA_SELF_SERVICE) || option_is(&user->base, OPTION_ENABLED))
        return "An administrator requires the second factor of this user.";
    return NULL;
}

/* Takes over the reference to 'options'. */
static int store_options(struct arena *arena, Rs__IdentityUser *user, json_t *options)
{
    char *text = json_dumps(options, JSON_COMPACT);

    user->options = text ? arena_str(arena, slice_str(text)) : NULL;
    free(text);
    json_decref(options);
    return user->options ? 0 : -ENOMEM;
}

int totp_end_self_service(struct arena *arena, Rs__IdentityUser *user, const json_t *given)
{
    if (!json_object_get(given, OPTION_RULES) || json_object_get(given, OPTION_MFA_SELF_SERVICE) ||
        !option_is(&user->base, OPTION_MFA_SELF_SERVICE))
        return 0;
    json_t *options = json_loads(user->options, 0, NULL);
    json_object_del(options, OPTION_MFA_SELF_SERVICE);
    return store_options(arena, user, options);
}

static int write_options(struct arena *arena, Rs__IdentityUser *user, bool removes)
{
    json_t *options = user->options[0] ? json_loads(user->options, 0, NULL) : json_object();
    bool failed = !options;

    if (!option_is(&user->base, OPTION_ENABLED))
        json_object_del(options, OPTION_ENABLED);
    json_object_del(options, OPTION_RULES);
    json_object_del(options, OPTION_MFA_SELF_SERVICE);
    if (!removes) {
        failed |= json_object_set_new(options, OPTION_RULES, json_pack("[[ss]]", "password", "totp")) != 0;
        failed |= json_object_set_new(options, OPTION_MFA_SELF_SERVICE, json_true()) != 0;
    }
    int rc = store_options(arena, user, options);
    return failed ? -ENOMEM : rc;
}

static int put_key(const struct totp_change *c, struct txn *txn, const Rs__IdentityUser *user)
{
    Rs__IdentityCredential credential = RS__IDENTITY_CREDENTIAL__INIT;
    char id[IDENTITY_ID_MAX];

    if (credential_count(c->identity, user->id) >= CREDENTIALS_MAX)
        return -E_LIMIT;
    passcode_restart(txn, user->id, c->step);
    identity_new_id(c->identity, id);
    credential.id = id;
    credential.user_id = user->id;
    credential.type = "totp";
    int rc = credential_seal(c->identity, &credential, c->secret, txn->arena);
    if (rc == 0)
        txn_put(txn, &credential.base, "credential/%s", id);
    return rc;
}

static int edit_user(void *arg, struct txn *txn, ProtobufCMessage *record)
{
    struct totp_change *c = arg;
    Rs__IdentityUser *user = (Rs__IdentityUser *)record;

    c->refusal = refusal_of(user, c->removes);
    if (c->refusal)
        return -E_FORBIDDEN;
    /* A set-up drops earlier keys too: one of them may be on a lost device. */
    MIRROR_EACH_BY(at, &c->identity->model, MODEL_CREDENTIAL, "user_id", user->id) {
        if (strcmp(MIRROR_MESSAGE(at, Rs__IdentityCredential)->type, "totp") == 0)
            txn_replace(txn, at, NULL);
    }
    if (!c->removes) /* Earlier sessions have proved only the password. */
        user->tokens_after_us = check_revoke_time(c->identity, user);
    int rc = c->removes ? 0 : put_key(c, txn, user);
    return rc ? rc : write_options(txn->arena, user, c->removes);
}

/* Returns what is wrong with the body, or NULL. */
static const char *read_body(struct totp_change *c, const json_t *body)
{
    bool bad = false;
    uint8_t key[TOTP_KEY_MAX];
    size_t size = 0;

    c->password = json_text(body, "password", &bad);
    c->passcode = json_text(body, "passcode", &bad);
    if (bad || !c->password.size || !c->passcode.size)
        return "'password' and 'passcode' are required texts.";
    if (c->removes)
        return NULL;
    c->secret = json_text(body, "secret", &bad);
    int rc = totp_key(c->secret, key, &size);
    explicit_bzero(key, sizeof key);
    if (rc || size < TOTP_KEY_MIN)
        return "'secret' must be a key of 16 to 128 bytes in base32.";
    c->step = totp_step_of(c->secret, env_wall(c->identity->env) / NS_PER_S, c->passcode);
    if (!c->step)
        return "The one-time code does not match the key. Check the key and the clock of your device.";
    return NULL;
}

/* A token is not proof enough: whoever found a session open could lock its owner out. */
WAITS static int log_in_again(const struct totp_change *c)
{
    const struct identity_login login = {.user_id = slice_str(c->user_id),
                                         .password = c->password,
                                         .passcode = c->removes ? c->passcode : SLICE_NONE,
                                         .unscoped = true,
                                         .address = api_client_address(c->rq)};
    struct identity_context *who = arena_new(&c->rq->arena, struct identity_context);
    char token[TOKEN_TEXT_MAX];
    struct error err;

    int rc = who ? identity_login(c->identity, &login, token, who, &err) : -ENOMEM;
    explicit_bzero(token, sizeof token);
    return rc;
}

WAITS static int apply(struct totp_change *c)
{
    const Rs__IdentityUser *user = model_user(&c->identity->model, c->user_id);

    if (!user)
        return -ENOENT;
    c->refusal = refusal_of(user, c->removes);
    if (c->refusal)
        return -E_FORBIDDEN;
    int rc = log_in_again(c);
    return rc ? rc : api_edit(c->identity, &c->rq->arena, MODEL_USER, c->user_id, edit_user, c);
}

WAITS static void handle(struct identity *identity, struct http_request *rq, const char *user_id,
                         bool removes)
{
    struct totp_change c = {.identity = identity, .rq = rq, .user_id = user_id, .removes = removes};
    struct identity_context who;
    json_t *root;

    if (!api_allowed(identity, rq, user_id, &who))
        return;
    const json_t *body = api_body(identity, rq, "totp", &root);
    if (!body)
        return;
    const char *fault = read_body(&c, body);
    int rc = fault ? -E_SYNTAX : apply(&c);
    json_decref(root);
    if (fault)
        reply_error(identity, rq, 400, "%s", fault);
    else if (c.refusal)
        reply_error(identity, rq, 409, "%s", c.refusal);
    else if (rc == -E_UNAUTHORIZED) /* Clients take 401 for the end of their token. */
        reply_error(identity, rq, 403, "The password%s is wrong, or too many logins have failed.",
                    removes ? " or the one-time code" : "");
    else if (rc)
        reply_code(identity, rq, rc, "user");
    else if (removes)
        reply_none(rq);
    else
        login_reply_renewed(identity, rq, user_id, TOKEN_BY_PASSWORD | TOKEN_BY_TOTP);
}

HANDLER(totp_set_up)
{
    handle(ctx, rq, api_param(rq, params, 0), false);
}

HANDLER(totp_remove)
{
    handle(ctx, rq, api_param(rq, params, 0), true);
}
