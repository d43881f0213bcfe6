/* identity/check.c - from a token's text to who its bearer is.
 *
 * A token says who asked and for which scope; names, roles and whether all of it
 * is still enabled are looked up in the model, so that a change counts at once.
 * What was found is cached until the model changes. */
#include <openssl/crypto.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/base64.h"
#include "base/counter.h"
#include "identity/external.h"
#include "identity/key_use.h"

COUNTER(identity_tokens_checked, "Tokens checked.");
COUNTER(identity_tokens_unsealed, "Tokens that were not in the cache.");
COUNTER(identity_tokens_refused, "Tokens that were not valid.");

bool identity_has_role(const struct identity_context *who, const char *role)
{
    for (uint32_t i = 0; who && i < who->role_count; i++) {
        if (strcmp(who->roles[i], role) == 0)
            return true;
    }
    return false;
}

static bool domain_enabled(struct identity *identity, const char *id)
{
    const Rs__IdentityDomain *domain = model_domain(&identity->model, id);
    return domain && domain->enabled;
}

int check_project(struct identity *identity, const char *project_id, struct identity_context *ret)
{
    const Rs__IdentityProject *project = model_project(&identity->model, project_id);

    if (project == NULL || !project->enabled || !domain_enabled(identity, project->domain_id))
        return -E_UNAUTHORIZED;
    text_copy(ret->project_id, sizeof ret->project_id, project->id);
    text_copy(ret->project_name, sizeof ret->project_name, project->name);
    text_copy(ret->project_domain_id, sizeof ret->project_domain_id, project->domain_id);
    return 0;
}

int check_scope(struct identity *identity, const struct token *token, struct identity_context *ret)
{
    if (token->scope == TOKEN_PROJECT) {
        int rc = check_project(identity, token->scope_id, ret);
        if (rc)
            return rc;
        check_roles(identity, GRANT_PROJECT, token->scope_id, token->user_id, ret);
    } else if (token->scope == TOKEN_DOMAIN) {
        if (!domain_enabled(identity, token->scope_id))
            return -E_UNAUTHORIZED;
        text_copy(ret->domain_id, sizeof ret->domain_id, token->scope_id);
        check_roles(identity, GRANT_DOMAIN, token->scope_id, token->user_id, ret);
    } else if (token->scope == TOKEN_SYSTEM) {
        ret->system = true;
        check_roles(identity, GRANT_SYSTEM, SYSTEM_ALL, token->user_id, ret);
    }
    return token->scope == TOKEN_UNSCOPED || ret->role_count ? 0 : -E_UNAUTHORIZED;
}

static int admit_user(struct identity *identity, const Rs__IdentityUser *user, int64_t at_us, struct identity_context *ret)
{
    if (!user->enabled || !domain_enabled(identity, user->domain_id) || external_valid_until(identity, user) <= at_us)
        return -E_UNAUTHORIZED;
    text_copy(ret->user_id, sizeof ret->user_id, user->id);
    text_copy(ret->user_name, sizeof ret->user_name, user->name);
    text_copy(ret->user_domain_id, sizeof ret->user_domain_id, user->domain_id);
    return 0;
}

int check_user(struct identity *identity, const char *id, int64_t issued_us, struct identity_context *ret)
{
    const Rs__IdentityUser *user = model_user(&identity->model, id);

    if (user == NULL || issued_us < user->tokens_after_us)
        return -E_UNAUTHORIZED;
    return admit_user(identity, user, env_wall(identity->env) / NS_PER_US, ret);
}

int check_maker(struct identity *identity, const char *id, bool outlasts_login, struct identity_context *ret)
{
    const Rs__IdentityUser *user = model_user(&identity->model, id);

    if (user == NULL)
        return -E_UNAUTHORIZED;
    /* A provider never says that a user has left, so there the end of the login has to count. */
    bool lapses = user->provider_id[0] && !outlasts_login;
    return admit_user(identity, user, lapses ? env_wall(identity->env) / NS_PER_US : 0, ret);
}

int64_t check_issue_time(struct identity *identity, const char *user_id, int64_t issued_us)
{
    const Rs__IdentityUser *user = model_user(&identity->model, user_id);

    return user && user->tokens_after_us > issued_us ? user->tokens_after_us : issued_us;
}

int64_t check_revoke_time(struct identity *identity, const Rs__IdentityUser *user)
{
    int64_t after_us = env_wall_peak(identity->env) / NS_PER_US;

    if (after_us < user->tokens_after_us)
        after_us = user->tokens_after_us;
    /* A trust's token counts as issued at the later revocation of its two users, which may be ahead of the clock. */
    for (const struct mirror_record *r = identity->model.first[MODEL_TRUST]; r; r = r->after) {
        const Rs__IdentityTrust *trust = MIRROR_MESSAGE(r, Rs__IdentityTrust);

        if (strcmp(trust->trustee_user_id, user->id) == 0)
            after_us = check_issue_time(identity, trust->trustor_user_id, after_us);
        if (strcmp(trust->trustor_user_id, user->id) == 0)
            after_us = check_issue_time(identity, trust->trustee_user_id, after_us);
    }
    return after_us + 1;
}

int check_resolve(struct identity *identity, const struct token *token, struct identity_context *ret)
{
    memset(ret, 0, sizeof *ret);
    if (token->expires_us <= env_wall(identity->env) / NS_PER_US || check_user(identity, token->user_id, token->issued_us, ret))
        return -E_UNAUTHORIZED;
    base64url_encode(ret->audit_id, token->audit, TOKEN_AUDIT_BYTES);
    if (token->has_parent)
        base64url_encode(ret->parent_audit_id, token->parent, TOKEN_AUDIT_BYTES);
    if (model_revoked(&identity->model, ret->audit_id))
        return -E_UNAUTHORIZED;
    ret->issued_us = token->issued_us;
    ret->expires_us = token->expires_us;
    ret->issued_s = token->issued_us / 1000000;
    ret->expires_s = token->expires_us / 1000000;
    ret->methods = token->methods;
    return token->via ? delegate_resolve(identity, token, ret) : check_scope(identity, token, ret);
}

/* --- The cache. --- */

struct identity_caches *identity_caches(struct identity *identity)
{
    struct identity_caches **caches = &identity->caches[task_loop()];

    if (!*caches)
        *caches = calloc(1, sizeof **caches);
    return *caches;
}

static void cached_free(struct cached *c)
{
    if (c) {
        free(c->text);
        free(c);
    }
}

void check_cache_clear(struct identity_caches *caches)
{
    for (int set = 0; set < CACHE_SETS; set++) {
        for (int way = 0; way < CACHE_WAYS; way++) {
            cached_free(caches->tokens[set][way]);
            caches->tokens[set][way] = NULL;
        }
    }
}

static struct cached **cache_find(struct identity_caches *caches, struct slice text, uint64_t hash)
{
    struct cached **set = caches->tokens[hash % CACHE_SETS];

    for (int way = 0; way < CACHE_WAYS; way++) {
        if (set[way] && set[way]->hash == hash && set[way]->size == text.size &&
            CRYPTO_memcmp(set[way]->text, text.data, text.size) == 0)
            return &set[way];
    }
    return NULL;
}

/* Remembers a token that we sealed; only those, so that made-up ones displace nothing. */
static struct cached *cache_add(struct identity_caches *caches, struct slice text, uint64_t hash,
                                const struct token *token)
{
    struct cached **set = caches->tokens[hash % CACHE_SETS], **at = &set[0];

    for (int way = 1; way < CACHE_WAYS && *at; way++) {
        if (set[way] == NULL || set[way]->used < (*at)->used)
            at = &set[way];
    }
    struct cached *c = calloc(1, sizeof *c);
    char          *copy = malloc(text.size);
    if (c == NULL || copy == NULL) {
        free(c);
        free(copy);
        return NULL;
    }
    memcpy(copy, text.data, text.size);
    *c = (struct cached) { .hash = hash, .text = copy, .size = text.size, .token = *token,
                           .generation = UINT64_MAX };
    cached_free(*at);
    *at = c;
    return c;
}

/* The cache entry of a token of ours, its context up to date; NULL: not ours, or no memory. */
static struct cached *look(struct identity *identity, struct slice text)
{
    struct identity_caches *caches = identity_caches(identity);
    struct token            token;

    counter_inc(identity_tokens_checked);
    if (!caches || text.size == 0 || text.size >= TOKEN_TEXT_MAX)
        return NULL;
    uint64_t        hash = XXH3_64bits_withSeed(text.data, text.size, identity->cache_seed);
    struct cached **at = cache_find(caches, text, hash);
    struct cached  *c = at ? *at : NULL;
    if (c == NULL) {
        counter_inc(identity_tokens_unsealed);
        if (token_unseal(identity->ring, text, &token) == 0)
            c = cache_add(caches, text, hash, &token);
        if (c == NULL)
            return NULL;
    }
    c->used = ++caches->clock;
    if (c->generation != identity->model.generation) {
        c->code = token_key_remains(identity->ring, text) ? check_resolve(identity, &c->token, &c->context) : -E_UNAUTHORIZED;
        c->generation = identity->model.generation;
    }
    if (c->code == 0 && c->token.expires_us <= env_wall(identity->env) / NS_PER_US)
        c->code = -E_UNAUTHORIZED;
    return c;
}

/* 'rq' NULL: no request in particular. */
static const struct identity_context *valid(struct identity *identity, struct slice token, const struct http_request *rq,
                                            bool any)
{
    const struct cached *c = look(identity, token);

    if (c && c->code == 0 && (any || !c->context.limited || (rq && delegate_allows(identity, &c->context, rq)))) {
        key_use_note_token(identity, &c->token);
        return &c->context;
    }
    counter_inc(identity_tokens_refused);
    return NULL;
}

static int copy_of(const struct identity_context *who, struct identity_context *ret)
{
    if (who == NULL)
        return -E_UNAUTHORIZED;
    *ret = *who;
    return 0;
}

int identity_check_token(struct identity *identity, struct slice token, struct identity_context *ret_context)
{
    return copy_of(valid(identity, token, NULL, false), ret_context);
}

int identity_check_request(struct identity *identity, const struct http_request *rq, struct slice token,
                           struct identity_context *ret_context)
{
    return copy_of(valid(identity, token, rq, false), ret_context);
}

int check_subject(struct identity *identity, struct slice token, struct identity_context *ret)
{
    return copy_of(valid(identity, token, NULL, true), ret);
}

const struct identity_context *identity_of_request(struct identity *identity, const struct http_request *rq,
                                                   bool *ret_present)
{
    struct slice token = http_header(rq, "X-Auth-Token");

    if (token.size == 0)
        token = http_header(rq, "X-Storage-Token");
    *ret_present = token.size > 0;
    return token.size ? valid(identity, token, rq, false) : NULL;
}
