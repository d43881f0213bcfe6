/* identity/api/oauth_api.c - /v3/OS-OAUTH1: consumers, programs that ask users for some of their roles on a project.
 *
 * A consumer gets a request token for a project; a user authorises it with roles, and
 * tells the consumer the verifier; with that the consumer turns it into an access
 * token, which opens Keystone tokens with these roles. */
#include <openssl/crypto.h>
#include <stdio.h>

#include "identity/resource.h"

enum { REQUEST_S = 8 * 3600, ACCESS_S = 24 * 3600, TOKENS_MAX = 10000 };   /* How long they live, as Keystone's; of one consumer. */

/* --- Consumers. --- */

static const struct field fields[] = { { "description", FIELD_NULL, DESCRIPTION_MAX } };

static void created(struct identity *identity, const ProtobufCMessage *record, json_t *object)
{
    char secret[33];

    if (credential_derive(identity, "consumer", ((const Rs__IdentityConsumer *)record)->id, secret) == 0)
        json_object_set_new(object, "secret", json_string(secret));
}

static const struct resource consumers = {
    .member = "consumer", .collection = "consumers", .path = "OS-OAUTH1/consumers", .kind = MODEL_CONSUMER,
    .type = &rs__identity_consumer__descriptor, .fields = fields, .field_count = sizeof fields / sizeof fields[0],
    .created = created, .remove = remove_consumer,
};

RESOURCE_HANDLERS(consumer, consumers)

/* --- Tokens. --- */

/* The answer that OAuth wants: a form with the token and its secret. */
WAITS static void reply_token(struct identity *identity, struct http_request *rq, const Rs__IdentityOauthToken *token)
{
    char secret[33], expires[TIME_TEXT_MAX];

    time_text(token->expires_us, expires);
    struct slice time = http_quote(&rq->arena, slice_str(expires), "");
    int          rc = credential_derive(identity, "oauth_token", token->id, secret);
    char        *text = rc == 0 ? arena_printf(&rq->arena, "oauth_token=%s&oauth_token_secret=%s&oauth_expires_at=%.*s", token->id, secret,
                                               SLICE_ARG(time)) : NULL;
    if (text == NULL) {
        reply_code(identity, rq, rc ? rc : -ENOMEM, "token");
        return;
    }
    http_reply_begin(rq, 201);
    reply_vary(rq);
    http_reply_body(rq, "application/x-www-form-urlencoded", slice_str(text));
}

/* A new token instead of 'old' (NULL: of none). */
WAITS static void make_token(struct identity *identity, struct http_request *rq, Rs__IdentityOauthToken *token,
                             const struct mirror_record *old)
{
    struct txn *w = arena_new(&rq->arena, struct txn);
    char        id[IDENTITY_ID_MAX];
    int         rc = w ? 0 : -ENOMEM;

    identity_new_id(identity, id);
    token->id = id;
    if (rc == 0) {
        txn_begin(w, &identity->model, &rq->arena);
        txn_require(w, CONTROL_IF_EXISTS, 0, "consumer/%s", token->consumer_id);
        txn_require(w, CONTROL_IF_EXISTS, 0, "project/%s", token->project_id);
        if (old)
            txn_replace(w, old, NULL);
        txn_put(w, &token->base, "oauth_token/%s", id);
        rc = txn_commit(w);
    }
    if (rc)
        reply_code(identity, rq, rc, "token");
    else
        reply_token(identity, rq, token);
}

HANDLER(oauth_request_token)
{
    struct identity       *identity = ctx;
    struct oauth_request   oauth;
    Rs__IdentityOauthToken token = RS__IDENTITY_OAUTH_TOKEN__INIT;
    struct slice           project = http_header(rq, "Requested-Project-Id");
    uint32_t               count = 0;

    (void)params;
    int rc = oauth_check(identity, rq, &rq->arena, &oauth);
    token.consumer_id = rc ? NULL : arena_str(&rq->arena, oauth.consumer);
    token.project_id = project.size && project.size < IDENTITY_ID_MAX ? arena_str(&rq->arena, project) : (char *)(uintptr_t)"";
    if (rc || !token.consumer_id || !token.project_id || !mirror_get(&identity->model, MODEL_CONSUMER, token.consumer_id)) {
        reply_code(identity, rq, -E_UNAUTHORIZED, "token");
        return;
    }
    for (const struct mirror_record *o = identity->model.first[MODEL_OAUTH_TOKEN]; o; o = o->after)
        count += strcmp(MIRROR_MESSAGE(o, Rs__IdentityOauthToken)->consumer_id, token.consumer_id) == 0;
    token.expires_us = env_wall(identity->env) / NS_PER_US + (int64_t)REQUEST_S * 1000000;
    if (model_project(&identity->model, token.project_id) == NULL)
        resource_missing(identity, rq, "project", token.project_id);
    else if (count >= TOKENS_MAX)
        reply_code(identity, rq, -E_OVERLOAD, "token");
    else
        make_token(identity, rq, &token, NULL);
}

struct giving {
    struct identity *identity;
    const char      *user;
    char           **roles;
    size_t           count;
};

static int give(void *arg, struct txn *txn, ProtobufCMessage *record)
{
    const struct giving    *giving = arg;
    Rs__IdentityOauthToken *token = (Rs__IdentityOauthToken *)record;

    (void)txn;
    if (token->access || token->user_id[0])
        return -E_FORBIDDEN;   /* It is somebody's already. */
    token->user_id = (char *)(uintptr_t)giving->user;
    token->role_ids = giving->roles;
    token->n_role_ids = giving->count;
    return 0;
}

/* Nobody but the user learns it, and tells whom he will. */
HANDLER(oauth_authorize)
{
    struct identity         *identity = ctx;
    struct identity_context *who = arena_new(&rq->arena, struct identity_context);
    const char              *id = api_param(rq, params, 0);
    struct role_set          has = { .count = 0 };
    struct giving            giving = { .identity = identity };
    char                     verifier[33];
    json_t                  *root;

    if (who == NULL || !api_allowed(identity, rq, NULL, who))
        return;
    const json_t *body = api_body(identity, rq, NULL, &root);
    if (body == NULL)
        return;
    const Rs__IdentityOauthToken *token = model_oauth_token(identity, id);
    int rc = token && token->expires_us > env_wall(identity->env) / NS_PER_US ? 0 : -ENOENT;
    if (rc == 0) {
        roles_of(identity, GRANT_PROJECT, token->project_id, who->user_id, &has);
        rc = roles_read(identity, &rq->arena, json_object_get(body, "roles"), &has, &giving.roles, &giving.count);
    }
    giving.user = who->user_id;
    if (rc == 0 && giving.count == 0)
        rc = -E_SYNTAX;
    if (rc == 0)
        rc = api_edit(identity, &rq->arena, MODEL_OAUTH_TOKEN, id, give, &giving);
    if (rc == 0)
        rc = credential_derive(identity, "verifier", id, verifier);
    if (rc == -ENOENT)
        resource_missing(identity, rq, "request token", id);
    else if (rc)
        reply_code(identity, rq, rc, "roles");
    else
        reply_json(rq, 200, json_pack("{s:{s:s}}", "token", "oauth_verifier", verifier));
    json_decref(root);
}

HANDLER(oauth_access_token)
{
    struct identity     *identity = ctx;
    struct oauth_request oauth;
    char                 verifier[33];

    (void)params;
    int   rc = oauth_check(identity, rq, &rq->arena, &oauth);
    char *id = rc == 0 ? arena_str(&rq->arena, oauth.token) : NULL, *consumer = rc == 0 ? arena_str(&rq->arena, oauth.consumer) : NULL;
    const struct mirror_record   *record = id && id[0] ? mirror_get(&identity->model, MODEL_OAUTH_TOKEN, id) : NULL;
    const Rs__IdentityOauthToken *request = record ? MIRROR_MESSAGE(record, Rs__IdentityOauthToken) : NULL;
    if (request == NULL || consumer == NULL || request->access || request->user_id[0] == '\0' ||
        strcmp(request->consumer_id, consumer) != 0 || request->expires_us <= env_wall(identity->env) / NS_PER_US ||
        credential_derive(identity, "verifier", id, verifier) || oauth.verifier.size != 32 ||
        CRYPTO_memcmp(oauth.verifier.data, verifier, 32) != 0) {
        reply_code(identity, rq, -E_UNAUTHORIZED, "token");
        return;
    }
    Rs__IdentityOauthToken *access = record_copy(&rq->arena, &request->base);
    if (access == NULL) {
        reply_code(identity, rq, -ENOMEM, "token");
        return;
    }
    access->access = true;
    access->expires_us = env_wall(identity->env) / NS_PER_US + (int64_t)ACCESS_S * 1000000;
    make_token(identity, rq, access, record);
}

/* --- What a user has given. --- */

static json_t *access_json(struct identity *identity, const Rs__IdentityOauthToken *token)
{
    char    expires[TIME_TEXT_MAX];
    json_t *object;

    time_text(token->expires_us, expires);
    object = json_pack("{s:s, s:s, s:s, s:s, s:s}", "id", token->id, "consumer_id", token->consumer_id, "project_id", token->project_id,
                       "authorizing_user_id", token->user_id, "expires_at", expires);
    char where[2 * IDENTITY_ID_MAX + 64];
    snprintf(where, sizeof where, "%s/OS-OAUTH1/access_tokens/%s", token->user_id, token->id);
    api_self(identity, object, "users", where);
    return object;
}

HANDLER(access_token_list)
{
    struct identity        *identity = ctx;
    struct identity_context who;
    const char             *user = api_param(rq, params, 0);

    if (!api_allowed(identity, rq, user, &who))
        return;
    json_t *array = json_array();
    for (const struct mirror_record *o = identity->model.first[MODEL_OAUTH_TOKEN]; o && !api_list_full(array); o = o->after) {
        const Rs__IdentityOauthToken *token = MIRROR_MESSAGE(o, Rs__IdentityOauthToken);
        if (token->access && strcmp(token->user_id, user) == 0)
            json_array_append_new(array, access_json(identity, token));
    }
    api_reply_list(identity, rq, "access_tokens", array, 0);
}

/* NULL: answered. */
WAITS static const Rs__IdentityOauthToken *of_path(struct identity *identity, struct http_request *rq, const struct http_params *params)
{
    struct identity_context who;
    const char             *user = api_param(rq, params, 0), *id = api_param(rq, params, 1);

    if (!api_allowed(identity, rq, user, &who))
        return NULL;
    const Rs__IdentityOauthToken *token = model_oauth_token(identity, id);
    if (token && token->access && strcmp(token->user_id, user) == 0)
        return token;
    resource_missing(identity, rq, "access token", id);
    return NULL;
}

HANDLER(access_token_get)
{
    const Rs__IdentityOauthToken *token = of_path(ctx, rq, params);

    if (token)
        api_reply_one(ctx, rq, 200, "access_token", access_json(ctx, token));
}

HANDLER(access_token_roles)
{
    const Rs__IdentityOauthToken *token = of_path(ctx, rq, params);

    if (token == NULL)
        return;
    json_t *array = json_array();
    for (size_t i = 0; i < token->n_role_ids; i++) {
        const Rs__IdentityRole *role = model_role(&((struct identity *)ctx)->model, token->role_ids[i]);
        if (role)
            json_array_append_new(array, role_json(ctx, role));
    }
    api_reply_list(ctx, rq, "roles", array, 0);
}

HANDLER(access_token_delete)
{
    if (of_path(ctx, rq, params) == NULL)
        return;
    int rc = remove_plain(ctx, MODEL_OAUTH_TOKEN, api_param(rq, params, 1));
    if (rc)
        reply_code(ctx, rq, rc, "access token");
    else
        reply_none(rq);
}
