/* identity/federation.c - from a provider's checked claims to a shadow user and its token.
 *
 * Each login replaces the groups and roles that the last one gave, and renews the user's time. A login whose
 * claims are only a part takes nothing from a user who is still valid, and renews nothing. */
#include "base/counter.h"
#include "base/text.h"
#include "identity/claims.h"
#include "identity/external.h"
#include "identity/login_groups.h"
#include "identity/mapping.h"
#include "identity/oidc.h"

COUNTER(identity_federated_logins, "Tokens issued for a login at an OpenID provider.");

#define US_PER_MINUTE INT64_C(60000000)

struct login {
    struct identity *identity;
    const Rs__IdentityProvider *provider;
    const json_t *claims, *mapped; /* 'mapped' NULL: the mapping does not admit the user. */
    const char *protocol_id;
    const char *withheld; /* A claim that the mapping asks for and the provider did not tell; NULL: none. */
    json_t *asked;        /* Of mapping_asked(). */
    char user_id[IDENTITY_ID_MAX];
    struct txn txn;
    struct error *err;
};

const Rs__IdentityProtocol *federation_protocol(const Rs__IdentityProvider *provider, const char *id)
{
    for (size_t i = 0; provider && i < provider->n_protocols; i++)
        if (strcmp(provider->protocols[i]->id, id) == 0)
            return provider->protocols[i];
    return NULL;
}

bool federation_takes_logins(const Rs__IdentityProvider *provider)
{
    return provider && provider->enabled && provider->issuer[0] && provider->n_protocols &&
           (provider->n_remote_ids == 0 ||
            texts_have(provider->remote_ids, provider->n_remote_ids, provider->issuer));
}

int federation_claims(struct identity *identity, const char *provider_id, struct slice token,
                      const struct oidc_code *code, struct arena *arena, json_t **ret_claims,
                      struct error *err)
{
    const Rs__IdentityProvider *provider = model_provider(identity, provider_id);

    if (!federation_takes_logins(provider))
        return error_set(
            err, -E_UNAUTHORIZED,
            "the provider is disabled, or not set up with 'ringstack login oidc' for one of its remote IDs");
    const struct oidc_client client = {
        identity->env, record_copy(arena, &provider->base),
        external_unseal(identity, provider->id, provider->client_secret, arena), arena};
    if (!client.provider || !client.secret)
        return error_set(err, -E_UNAVAILABLE, "the provider's settings cannot be read");
    if (credit_take(&identity->provider_logins, 1, env_now(identity->env) + EXTERNAL_QUEUE_S * NS_PER_S) != 0)
        return error_set(err, -E_OVERLOAD, "too many logins wait for a provider");
    int rc = token.size || !code ? oidc_inspect(&client, token, ret_claims, err)
                                 : oidc_redeem(&client, code, ret_claims, err);
    credit_give(&identity->provider_logins, 1);
    return rc;
}

/* The provider's, unless the item names another. "": there is no such domain. */
static const char *domain_of(const struct login *l, const json_t *item)
{
    const json_t *domain = json_object_get(item, "domain");
    const char *id = domain ? json_text_of(domain, "id") : l->provider->domain_id;

    if (!id[0])
        id = model_id_of_name(&l->identity->model, "domain", "", json_text_of(domain, "name"));
    return id && model_domain(&l->identity->model, id) ? id : "";
}

/* A provider knows many groups that this cloud does not; those are left out (NULL). One that has S3 policies is made. */
static const char *group_id_of(struct login *l, const json_t *group)
{
    const char *id = json_text_of(group, "id"), *name = json_text_of(group, "name");
    const char *domain = domain_of(l, group);

    if (id[0])
        return model_group(&l->identity->model, id) ? id : NULL;
    if (strcmp(domain, l->provider->domain_id) == 0 && api_valid_name(slice_str(name)) &&
        login_group_find_alike(l->identity, l->provider->id, name))
        return external_ensure(l->identity, &l->txn, "group", domain, name);
    return model_id_of_name(&l->identity->model, "group", domain, name);
}

static int put_groups(struct login *l, bool drop_others)
{
    const struct mirror *model = &l->identity->model;
    const json_t *groups = json_object_get(l->mapped, "groups");
    char **ids = NULL;
    size_t count = 0;

    for (size_t i = 0; i < json_array_size(groups); i++) {
        const char *id = group_id_of(l, json_array_get(groups, i));

        if (id && !texts_have(ids, count, id) && texts_add(l->txn.arena, &ids, &count, id))
            return -ENOMEM;
    }
    for (const struct mirror_record *r = NULL; (r = mirror_owned(model, MODEL_MEMBER, l->user_id, r));) {
        const Rs__IdentityMember *member = MIRROR_MESSAGE(r, Rs__IdentityMember);

        if (!texts_drop(ids, &count, member->group_id) && member->external && drop_others)
            txn_replace(&l->txn, r, NULL);
    }
    for (size_t i = 0; ids && i < count; i++)
        external_put_member(&l->txn, l->user_id, ids[i]);
    return 0;
}

static int put_project(struct login *l, const json_t *project, char **old, size_t *io_old_count,
                       Rs__IdentityUser *user)
{
    const char *name = json_text_of(project, "name"), *domain = domain_of(l, project);
    const json_t *roles = json_object_get(project, "roles");

    if (!domain[0] || !api_valid_name(slice_str(name)) || strlen(name) > LABEL_MAX)
        return error_set(l->err, -E_UNAUTHORIZED,
                         "the mapping gives a project with a bad name or an unknown domain");
    const char *id = external_ensure(l->identity, &l->txn, "project", domain, name);
    for (size_t i = 0; i < json_array_size(roles); i++) {
        const char *role_name = json_text_of(json_array_get(roles, i), "name");
        const char *role = model_id_of_name(&l->identity->model, "role", "", role_name);

        if (!role)
            return error_set(l->err, -E_UNAUTHORIZED, "the mapping gives a role that does not exist");
        const char *pair = arena_printf(l->txn.arena, "%s/%s", id, role);
        if (!pair)
            return -ENOMEM;
        /* A role that an admin gave by hand is not the mapping's to take back. */
        bool ours = external_grant(&l->txn, id, l->user_id, role, true);
        ours |= texts_drop(old, io_old_count, pair);
        if (ours && texts_add(l->txn.arena, &user->mapped_grants, &user->n_mapped_grants, pair) != 0)
            return -ENOMEM;
    }
    return 0;
}

static int put_projects(struct login *l, Rs__IdentityUser *user)
{
    const json_t *projects = json_object_get(l->mapped, "projects");
    char **old = user->mapped_grants;
    size_t old_count = user->n_mapped_grants;

    user->n_mapped_grants = 0;
    for (size_t i = 0; i < json_array_size(projects); i++) {
        int rc = put_project(l, json_array_get(projects, i), old, &old_count, user);
        if (rc)
            return rc;
    }
    for (size_t i = 0; old && i < old_count; i++) {
        char *slash = strchr(old[i], '/');

        if (slash) {
            *slash = '\0';
            external_grant(&l->txn, old[i], l->user_id, slash + 1, false);
        }
    }
    return 0;
}

static int renew_user(struct login *l, Rs__IdentityUser *user, bool is_new)
{
    const json_t *mapped = json_object_get(l->mapped, "user");
    const char *names[] = {json_text_of(mapped, "name"),
                           json_text_of(mapped, "id"),
                           json_text_of(l->claims, "preferred_username"),
                           json_text_of(l->claims, "upn"),
                           json_text_of(l->claims, "email"),
                           json_text_of(l->claims, "sub")};
    const char *const *name = names,
                      *email = json_text_of(json_object_get(mapped, "email") ? mapped : NULL, "email");
    int64_t minutes =
        l->provider->authorization_ttl ? l->provider->authorization_ttl : FEDERATION_TTL_MINUTES;

    while (!(*name)[0]) /* The subject is never empty. */
        name++;
    if (strcmp(domain_of(l, mapped), l->provider->domain_id) != 0)
        return error_set(l->err, -E_UNAUTHORIZED,
                         "the mapping puts the user in another domain than its provider's");
    if (!is_new && !user->enabled)
        return error_set(l->err, -E_UNAUTHORIZED, "the user is disabled in this cloud");
    user->id = l->user_id;
    user->enabled = true;
    user->domain_id = l->provider->domain_id;
    user->provider_id = l->provider->id;
    user->protocol_id = (char *)l->protocol_id;
    user->email = (char *)(api_valid_name(slice_str(email)) ? email : "");
    user->name = (char *)external_rename(&l->txn, "user", user->domain_id, user->id,
                                         is_new ? NULL : user->name, *name);
    user->valid_until_us = env_wall(l->identity->env) / NS_PER_US + minutes * US_PER_MINUTE;
    return 0;
}

/* Does a token without user info lack a claim that the user had? 'if_unknown': the record does not say which it had. */
static bool lacks_claim(const struct login *l, const Rs__IdentityUser *user, bool if_unknown)
{
    if (!json_object_get(l->claims, CLAIMS_TOKEN_ONLY))
        return false;
    for (void *at = json_object_iter(l->asked); at; at = json_object_iter_next(l->asked, at)) {
        if (json_is_true(json_object_iter_value(at)))
            continue;
        if (user->n_seen_claims ? texts_have(user->seen_claims, user->n_seen_claims, json_object_iter_key(at))
                                : if_unknown)
            return true;
    }
    return false;
}

static int note_claims(struct login *l, Rs__IdentityUser *user)
{
    user->partial_login = l->withheld || lacks_claim(l, user, false);
    if (user->partial_login)
        return 0;
    user->n_seen_claims = 0;
    for (void *at = json_object_iter(l->asked); at; at = json_object_iter_next(l->asked, at)) {
        if (json_is_true(json_object_iter_value(at)) &&
            texts_add(l->txn.arena, &user->seen_claims, &user->n_seen_claims, json_object_iter_key(at)) != 0)
            return -ENOMEM;
    }
    return 0;
}

/* The groups that a part of the claims does give count at once, since one may carry a Deny. */
WAITS static int add_groups(struct login *l)
{
    int rc = put_groups(l, false);

    return rc == 0 && (l->txn.ops || l->txn.rc) ? txn_commit(&l->txn) : rc;
}

WAITS static int store_once(struct login *l, struct arena *arena)
{
    Rs__IdentityUser fresh = RS__IDENTITY_USER__INIT;

    txn_begin(&l->txn, &l->identity->model, arena);
    txn_require(&l->txn, CONTROL_IF_EXISTS, 0, "provider/%s", l->provider->id);
    Rs__IdentityUser *old = txn_edit(&l->txn, MODEL_USER, l->user_id), *user = old ? old : &fresh;
    if (!old && !l->mapped)
        return 0;
    bool is_part = old && (l->withheld || lacks_claim(l, old, !old->partial_login));
    if (is_part && !l->mapped)
        return 0;
    if (is_part && old->valid_until_us > env_wall(l->identity->env) / NS_PER_US)
        return add_groups(l);
    int rc = l->mapped ? renew_user(l, user, !old) : 0;
    if (!l->mapped) { /* What the provider says now ends what it said before. */
        user->valid_until_us = 0;
        user->tokens_after_us = check_revoke_time(l->identity, user);
    }
    if (rc == 0)
        rc = note_claims(l, user);
    if (rc == 0)
        rc = put_groups(l, true);
    if (rc == 0)
        rc = put_projects(l, user);
    if (rc)
        return rc;
    txn_set(&l->txn, MODEL_USER, l->user_id, &user->base);
    return txn_commit(&l->txn);
}

static int map_claims(struct login *l, struct arena *arena, json_t **ret_mapped)
{
    const Rs__IdentityProtocol *protocol = federation_protocol(l->provider, l->protocol_id);
    const struct mirror_record *mapping =
        protocol ? mirror_get(&l->identity->model, MODEL_MAPPING, protocol->mapping_id) : NULL;
    json_t *rules = NULL;

    if (!mapping ||
        json_parse(slice_str(MIRROR_MESSAGE(mapping, Rs__IdentityMapping)->rules), BODY_MAX, &rules, NULL))
        return error_set(l->err, -ENOENT, "the protocol has no mapping");
    int rc = mapping_apply(rules, l->claims, arena, ret_mapped, l->err);
    const char *withheld = mapping_withheld(rules, l->claims);
    l->withheld = withheld ? arena_str(arena, slice_str(withheld)) : NULL;
    l->asked = mapping_asked(rules, l->claims);
    if (!l->asked || (withheld && !l->withheld))
        rc = error_set(l->err, -ENOMEM, "no memory");
    json_decref(rules);
    return rc;
}

static int explain_refusal(const struct login *l, int refusal)
{
    if (refusal == -E_UNAUTHORIZED && l->withheld && json_object_get(l->claims, CLAIMS_INCOMPLETE))
        return error_set(l->err, -E_UNAVAILABLE,
                         "the token lacks the claim '%.64s', and the provider gave no user info",
                         l->withheld);
    if (refusal == -E_UNAUTHORIZED && l->withheld)
        return error_set(
            l->err, -E_UNAUTHORIZED,
            "the provider left the claim '%.64s' out of the token because it is too long; have it "
            "send only the groups that this cloud uses",
            l->withheld);
    if (refusal != -ENOENT && refusal != -E_LIMIT)
        return refusal;
    if (l->err)
        l->err->code = -E_UNAUTHORIZED;
    return -E_UNAUTHORIZED;
}

WAITS static int admit(struct login *l, struct arena *arena)
{
    json_t *mapped = NULL;
    int refusal = map_claims(l, arena, &mapped), rc = -E_CONDITION;

    if (refusal && refusal != -E_UNAUTHORIZED) /* That says nothing about the user. */
        rc = 0;
    l->mapped = mapped;
    for (int tries = 0; rc == -E_CONDITION && tries < TXN_TRIES_MAX; tries++) {
        if (!model_provider(l->identity, l->provider->id))
            break;
        rc = store_once(l, arena);
    }
    json_decref(mapped);
    json_decref(l->asked);
    return refusal ? explain_refusal(l, refusal) : rc;
}

static int begin_login(struct login *l, const char *provider_id, struct arena *arena)
{
    const Rs__IdentityProvider *provider = model_provider(l->identity, provider_id);
    struct slice subject = json_slice(json_object_get(l->claims, "sub"));

    if (!provider || !provider->enabled || subject.size == 0 || subject.data[0] == '\0') {
        error_set(l->err, -E_UNAUTHORIZED, "the provider is disabled, or named no subject");
        return -E_UNAUTHORIZED;
    }
    l->provider = record_copy(arena, &provider->base);
    /* By the subject, which never changes: names can, and be taken over. */
    const char *source = arena_printf(arena, "%s %s %s", provider->id, provider->domain_id, provider->issuer);
    if (!l->provider || !source)
        return -ENOMEM;
    if (!l->protocol_id)
        l->protocol_id = provider->n_protocols ? l->provider->protocols[0]->id : "";
    external_id(source, subject, l->user_id);
    return 0;
}

int federation_login(struct identity *identity, const char *provider_id, const char *protocol_id,
                     const json_t *claims, char ret_token[TOKEN_TEXT_MAX],
                     struct identity_context *ret_context, struct error *err)
{
    struct login l = {.identity = identity, .claims = claims, .protocol_id = protocol_id, .err = err};
    struct arena arena;

    arena_init(&arena, EXTERNAL_ARENA_BYTES);
    int rc = begin_login(&l, provider_id, &arena);
    if (rc == 0)
        rc = admit(&l, &arena);
    arena_done(&arena);
    if (rc == 0)
        rc = login_by_federation(identity, l.user_id, ret_token, ret_context, err);
    if (rc == 0)
        counter_inc(identity_federated_logins);
    return rc;
}

/* Builds the login's transaction, for its checks, and never commits it. */
static int preview(struct login *l, struct arena *arena, json_t **ret_preview)
{
    Rs__IdentityUser fresh = RS__IDENTITY_USER__INIT;
    const json_t *groups = json_object_get(l->mapped, "groups");

    txn_begin(&l->txn, &l->identity->model, arena);
    Rs__IdentityUser *old = txn_edit(&l->txn, MODEL_USER, l->user_id), *user = old ? old : &fresh;
    int rc = renew_user(l, user, !old);
    if (rc || (rc = put_projects(l, user)) != 0)
        return rc;
    json_t *known = json_object();
    for (size_t i = 0; i < json_array_size(groups); i++) {
        const char *id = group_id_of(l, json_array_get(groups, i));
        const Rs__IdentityGroup *group = id ? model_group(&l->identity->model, id) : NULL;

        if (id)
            json_object_set_new(
                known, id,
                json_string(group ? group->name : json_text_of(json_array_get(groups, i), "name")));
    }
    *ret_preview = json_pack("{s:s, s:s, s:O, s:o}", "user_id", l->user_id, "name", user->name, "projects",
                             json_object_get(l->mapped, "projects"), "groups", known);
    return *ret_preview ? 0 : error_set(l->err, -ENOMEM, "no memory");
}

int federation_preview(struct identity *identity, const char *provider_id, const json_t *claims,
                       json_t **ret_preview, struct error *err)
{
    struct login l = {.identity = identity, .claims = claims, .err = err};
    json_t *mapped = NULL;
    struct arena arena;

    arena_init(&arena, EXTERNAL_ARENA_BYTES);
    int rc = begin_login(&l, provider_id, &arena);
    if (rc == 0)
        rc = explain_refusal(&l, map_claims(&l, &arena, &mapped));
    l.mapped = mapped;
    if (rc == 0)
        rc = preview(&l, &arena, ret_preview);
    json_decref(mapped);
    json_decref(l.asked);
    arena_done(&arena);
    return rc;
}

/* The users go first: after a failure the provider is still there, to be removed again. */
int federation_remove_provider(struct identity *identity, const char *id)
{
    const struct mirror_record *user;
    char user_id[IDENTITY_ID_MAX];

    if (!model_provider(identity, id))
        return -ENOENT;
    while ((user = mirror_by(&identity->model, MODEL_USER, "provider_id", id, NULL))) {
        text_copy(user_id, sizeof user_id, MIRROR_MESSAGE(user, Rs__IdentityUser)->id);
        int rc = remove_user(identity, user_id);
        if (rc && rc != -ENOENT)
            return rc;
    }
    int rc = login_groups_remove(identity, id);
    return rc ? rc : remove_plain(identity, MODEL_PROVIDER, id);
}
