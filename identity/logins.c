/* identity/logins.c - see logins.h. */
#include "identity/logins.h"

#include <stdlib.h>

#include "base/text.h"
#include "identity/directory.h"
#include "identity/external.h"
#include "identity/login_groups.h"
#include "identity/oidc.h"

enum { SETTING_MAX = 4096, CA_MAX = 64 * 1024, GRANTS_MAX = 256, US_PER_S = 1000000 };

#define PROTOCOL "openid"
#define DEFAULT_SCOPE "openid profile email"

struct setup {
    struct identity *identity;
    const json_t *request;
    const char *name;
    json_t *snapshot; /* Of a directory. */
    const char *no_dashboard;
    struct arena arena;
    struct txn txn;
    struct error *err;
};

/* --- What both kinds share. --- */

struct wanted_grant {
    const char *group, *project, *role; /* The group's name, and the IDs of the others. */
};

/* By ID, by DOMAIN/NAME, or by its name in the login's domain or else in Default. */
static const char *find_project(struct setup *s, char *text)
{
    const struct mirror *model = &s->identity->model;
    const char *own = model_id_of_name(model, "domain", "", s->name), *id = NULL;
    char *slash = strchr(text, '/');

    if (model_project(model, text))
        return text;
    if (own)
        id = model_id_of_name(model, "project", own, text);
    if (!id)
        id = model_id_of_name(model, "project", DOMAIN_DEFAULT, text);
    const char *domain_name = slash ? arena_str(&s->arena, slice_of(text, (size_t)(slash - text))) : NULL;
    const char *domain = domain_name ? model_id_of_name(model, "domain", "", domain_name) : NULL;
    return id || !domain ? id : model_id_of_name(model, "project", domain, slash + 1);
}

/* "GROUP=PROJECT:ROLE". A group's name may have both marks. */
static int parse_grant(struct setup *s, size_t index, struct wanted_grant *ret)
{
    char *text =
        arena_str(&s->arena, json_slice(json_array_get(json_object_get(s->request, "grants"), index)));
    char *equals = text ? strrchr(text, '=') : NULL, *colon = equals ? strrchr(equals, ':') : NULL;

    if (!colon || equals == text)
        return error_set(s->err, -E_SYNTAX, "a grant is GROUP=PROJECT:ROLE, as in developers=demo:member");
    *equals = *colon = '\0';
    *ret = (struct wanted_grant){text, find_project(s, equals + 1),
                                 model_id_of_name(&s->identity->model, "role", "", colon + 1)};
    if (!api_valid_name(slice_str(text)))
        return error_set(s->err, -E_SYNTAX, "a group's name is too long or has a control character");
    if (!ret->project)
        return error_set(s->err, -E_SYNTAX, "there is no project '%s'; create it first", equals + 1);
    return ret->role ? 0 : error_set(s->err, -E_SYNTAX, "there is no role '%s'", colon + 1);
}

static size_t grant_count(const struct setup *s)
{
    return json_array_size(json_object_get(s->request, "grants"));
}

static int check_common(struct setup *s, enum model_kind kind, bool exists)
{
    struct wanted_grant grant;
    uint32_t count = index_count(&s->identity->model, &(struct index_query){.kind = kind});

    if (!s->name[0] || strlen(s->name) >= LABEL_MAX ||
        s->name[strspn(s->name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.")])
        return error_set(s->err, -E_SYNTAX, "the name has up to %d letters, digits, '-', '_' and '.'",
                         LABEL_MAX - 1);
    if (strcasecmp(s->name, DOMAIN_DEFAULT) == 0)
        return error_set(s->err, -E_SYNTAX, "the domain Default is for local users; choose another name");
    if (!exists && count >= EXTERNAL_SOURCES_MAX)
        return error_set(s->err, -E_LIMIT, "a cloud has at most %d of these", EXTERNAL_SOURCES_MAX);
    for (void *at = json_object_iter((json_t *)s->request); at;
         at = json_object_iter_next((json_t *)s->request, at))
        if (json_string_length(json_object_iter_value(at)) >
            (strcmp(json_object_iter_key(at), "ca") ? SETTING_MAX : CA_MAX))
            return error_set(s->err, -E_LIMIT, "'%s' is too long", json_object_iter_key(at));
    if (grant_count(s) > GRANTS_MAX)
        return error_set(s->err, -E_LIMIT, "give at most %d grants at a time", GRANTS_MAX);
    for (size_t i = 0; i < grant_count(s); i++)
        if (parse_grant(s, i, &grant))
            return -E_SYNTAX;
    return 0;
}

static char *setting(const struct setup *s, const char *member, const char *usual)
{
    return (char *)(json_text_of(s->request, member)[0] ? json_text_of(s->request, member) : usual);
}

/* Its ID; "": none is asked for. */
static int read_s3_project(struct setup *s, char **ret_id)
{
    char *name = setting(s, "s3_project", "");
    const char *id = name[0] ? find_project(s, name) : "";

    if (!id)
        return error_set(s->err, -E_SYNTAX, "there is no project '%.100s'; create it first", name);
    *ret_id = arena_str(&s->arena, slice_str(id));
    return *ret_id ? 0 : error_set(s->err, -ENOMEM, "no memory");
}

/* The ID of the snapshot's one group with this cn, or else this cn or sAMAccountName in any case. */
static int find_group(struct setup *s, const char *name, const char **ret_id)
{
    json_t *groups = json_object_get(s->snapshot, "groups");
    char wanted[DIRECTORY_KEY_MAX], key[DIRECTORY_KEY_MAX];
    size_t count = 0;

    directory_name_key(name, wanted);
    for (int exact = 1; exact >= 0 && count == 0; exact--)
        for (void *at = json_object_iter(groups); at; at = json_object_iter_next(groups, at)) {
            const char *cn = json_text_of(json_object_iter_value(at), "name");
            const char *account = json_text_of(json_object_iter_value(at), "account_name");

            if (exact ? strcmp(cn, name) != 0
                      : strcmp(directory_name_key(cn, key), wanted) != 0 &&
                            (!account[0] || strcmp(directory_name_key(account, key), wanted) != 0))
                continue;
            *ret_id = json_object_iter_key(at);
            count++;
        }
    if (count > 1)
        return error_set(s->err, -E_CONFLICT, "several groups have the cn '%s'; narrow the group filter",
                         name);
    return count ? 0
                 : error_set(s->err, -E_CONFLICT,
                             "the directory has no group whose cn is '%s' below the base DN; distribution "
                             "groups do not count",
                             name);
}

static int put_grants(struct setup *s, const char *domain)
{
    struct wanted_grant grant = {0};

    for (size_t i = 0; i < grant_count(s); i++) {
        const char *group = NULL;

        if (parse_grant(s, i, &grant))
            return -E_SYNTAX;
        if (!s->snapshot)
            group = external_ensure(s->identity, &s->txn, "group", domain, grant.group);
        else if (find_group(s, grant.group, &group))
            return -E_CONFLICT;
        external_grant(&s->txn, grant.project, group, grant.role, true);
    }
    return 0;
}

static int stored(struct setup *s, int rc)
{
    if (rc == -E_CONDITION)
        return error_set(s->err, -E_CONFLICT, "something was changed meanwhile; run the command again");
    return rc ? error_set(s->err, rc, "control store: %s", error_text(rc)) : 0;
}

WAITS static int run(struct identity *identity, const json_t *request, WAITS int (*step)(struct setup *s),
                     struct error *err)
{
    struct setup s = {
        .identity = identity, .request = request, .name = json_text_of(request, "name"), .err = err};

    arena_init(&s.arena, EXTERNAL_ARENA_BYTES);
    int rc = step(&s);
    arena_done(&s.arena);
    return rc;
}

/* --- LDAP. --- */

static int read_directory(struct setup *s, Rs__IdentityDirectory *directory)
{
    json_int_t interval_s = json_number_of(s->request, "interval_s"),
               grace_s = json_number_of(s->request, "grace_s");
    uint32_t count = 0;

    directory->url = setting(s, "url", "");
    directory->ca = setting(s, "ca", "");
    directory->bind_dn = setting(s, "bind_dn", "");
    directory->base_dn = setting(s, "base_dn", "");
    directory->user_filter = setting(s, "user_filter", "");
    directory->group_filter = setting(s, "group_filter", "");
    directory->name_attribute = setting(s, "name_attribute", "");
    for (struct slice urls = slice_str(directory->url); urls.size || count == 0;) {
        struct slice url = slice_cut(&urls, ' ');
        bool known =
            slice_starts_nocase(url, SLICE("ldap://")) || slice_starts_nocase(url, SLICE("ldaps://"));

        if (!known || url.size < 9 || url.size > 255 || url.data[8] == '/' || url.data[7] == ':' ||
            memchr(url.data, ',', url.size) || ++count > DIRECTORY_URLS_MAX)
            return error_set(s->err, -E_SYNTAX, "give 1 to %d URLs such as ldaps://ldap.example.org",
                             DIRECTORY_URLS_MAX);
    }
    if (!directory->base_dn[0] || !directory->bind_dn[0] != !setting(s, "bind_password", "")[0])
        return error_set(s->err, -E_SYNTAX, "give a base DN, and the bind DN together with its password");
    if (interval_s > 3600 || grace_s > 30 * 86400)
        return error_set(s->err, -E_SYNTAX, "the interval is at most an hour, and the grace period 30 days");
    directory->interval_s = interval_s ? (uint32_t)interval_s : DIRECTORY_INTERVAL_S;
    directory->grace_s = grace_s ? (uint32_t)grace_s : DIRECTORY_GRACE_S;
    if (directory->grace_s < 2 * directory->interval_s)
        return error_set(s->err, -E_SYNTAX, "the grace period must be at least twice the interval");
    return read_s3_project(s, &directory->s3_project);
}

static int check_grants(struct setup *s)
{
    struct wanted_grant grant = {0};
    const char *group;

    for (size_t i = 0; i < grant_count(s); i++) {
        if (parse_grant(s, i, &grant))
            return -E_SYNTAX;
        if (find_group(s, grant.group, &group))
            return -E_CONFLICT;
    }
    return 0;
}

WAITS static int store_directory(struct setup *s, Rs__IdentityDirectory *directory, int64_t began_us)
{
    const Rs__IdentityDirectory *old = model_directory(s->identity, directory->id);

    directory->bind_password =
        external_seal(s->identity, directory->id, setting(s, "bind_password", ""), &s->arena);
    directory->synced_us = old ? old->synced_us : 0;
    directory->next_us = env_wall(s->identity->env) / NS_PER_US + (int64_t)DIRECTORY_READ_S * US_PER_S;
    if (!directory->bind_password)
        return stored(s, -ENOMEM);
    txn_put(&s->txn, &directory->base, "directory/%s", directory->id);
    int rc = txn_commit(&s->txn);
    const struct mirror_record *record = mirror_get(&s->identity->model, MODEL_DIRECTORY, directory->id);
    if (rc == 0)
        rc = record ? directory_apply(s->identity, directory->id, record->mod_revision, s->snapshot, began_us)
                    : -E_CONDITION;
    if (rc)
        return stored(s, rc);
    txn_begin(&s->txn, &s->identity->model, &s->arena);
    rc = put_grants(s, directory->id);
    return rc ? rc : stored(s, txn_commit(&s->txn));
}

WAITS static int set_ldap(struct setup *s)
{
    Rs__IdentityDirectory directory = RS__IDENTITY_DIRECTORY__INIT;
    const char *domain = model_id_of_name(&s->identity->model, "domain", "", s->name);
    int64_t began_us = env_wall(s->identity->env) / NS_PER_US;
    int rc = check_common(s, MODEL_DIRECTORY, domain && model_directory(s->identity, domain));

    if (rc == 0 && model_provider(s->identity, s->name))
        rc = error_set(s->err, -E_CONFLICT, "an OpenID provider is named '%s'; choose another name", s->name);
    if (rc || (rc = read_directory(s, &directory)) != 0)
        return rc;
    /* The users' IDs follow from the domain's, so that is chosen now, and stored only if the directory works. */
    txn_begin(&s->txn, &s->identity->model, &s->arena);
    directory.id =
        arena_str(&s->arena, slice_str(external_ensure(s->identity, &s->txn, "domain", "", s->name)));
    if (!directory.id)
        return stored(s, -ENOMEM);
    if (domain)
        txn_require(&s->txn, CONTROL_IF_EXISTS, 0, "domain/%s", directory.id);
    if (directory_fetch(s->identity, &directory, setting(s, "bind_password", ""), NULL, &s->snapshot,
                        s->err) != 0)
        return -E_CONFLICT;
    if (directory.group_filter[0] && json_object_size(json_object_get(s->snapshot, "groups")) == 0)
        rc = error_set(s->err, -E_CONFLICT,
                       "no group was found; check the group filter and the bind DN's rights");
    if (rc == 0)
        rc = check_grants(s);
    if (rc == 0)
        rc = store_directory(s, &directory, began_us);
    json_decref(s->snapshot);
    return rc;
}

int logins_set_ldap(struct identity *identity, const json_t *request, struct error *err)
{
    return run(identity, request, set_ldap, err);
}

/* --- OpenID Connect. --- */

static bool asks_for_openid(const char *scope)
{
    for (struct slice rest = slice_str(scope); rest.size;)
        if (slice_is(slice_cut(&rest, ' '), "openid"))
            return true;
    return false;
}

static int read_client(struct setup *s, Rs__IdentityProvider *provider)
{
    const json_t *audiences = json_object_get(s->request, "audiences");
    json_int_t minutes = json_number_of(s->request, "authorization_ttl");

    provider->issuer = setting(s, "issuer", "");
    provider->client_id = setting(s, "client_id", "");
    provider->ca = setting(s, "ca", "");
    provider->scope = setting(s, "scope", DEFAULT_SCOPE);
    provider->n_audiences = 0;
    if (!oidc_url_is_safe(provider->issuer) || !provider->client_id[0])
        return error_set(s->err, -E_SYNTAX, "give the issuer as an HTTPS URL, and a client ID");
    if (!asks_for_openid(provider->scope))
        return error_set(s->err, -E_SYNTAX, "the scope must include openid; separate scopes by spaces");
    if (minutes > FEDERATION_TTL_MAX_MINUTES)
        return error_set(s->err, -E_SYNTAX, "a login counts for at most a year");
    if (minutes)
        provider->authorization_ttl = (uint32_t)minutes;
    for (size_t i = 0; i < json_array_size(audiences); i++) {
        const char *audience = json_string_value(json_array_get(audiences, i));

        if (!audience || !api_valid_name(slice_str(audience)) || i == EXTERNAL_SOURCES_MAX)
            return error_set(s->err, -E_SYNTAX, "give up to %d audiences, each a client ID",
                             EXTERNAL_SOURCES_MAX);
        if (texts_add(&s->arena, &provider->audiences, &provider->n_audiences, audience) != 0)
            return stored(s, -ENOMEM);
    }
    return read_s3_project(s, &provider->s3_project);
}

/* Admits whoever has the claim, into those of its groups that exist in the provider's domain. */
static int put_mapping(struct setup *s, Rs__IdentityProvider *provider)
{
    Rs__IdentityMapping mapping = RS__IDENTITY_MAPPING__INIT;
    const Rs__IdentityProtocol *protocol = federation_protocol(provider, PROTOCOL);

    mapping.id = protocol ? protocol->mapping_id : provider->id;
    if (!protocol) {
        Rs__IdentityProtocol **all =
            arena_array(&s->arena, Rs__IdentityProtocol *, provider->n_protocols + 1);
        Rs__IdentityProtocol *added = record_new(&s->arena, &rs__identity_protocol__descriptor);
        if (!all || !added)
            return -ENOMEM;
        for (size_t i = 0; i < provider->n_protocols; i++)
            all[i] = provider->protocols[i];
        added->id = PROTOCOL;
        added->mapping_id = mapping.id;
        all[provider->n_protocols++] = added;
        provider->protocols = all;
    }
    if (mirror_get(&s->identity->model, MODEL_MAPPING, mapping.id) &&
        !json_object_get(s->request, "groups_claim"))
        return 0; /* The operator may have changed it. */
    json_t *rules = json_pack("[{s:[{s:s, s:{s:s}}], s:[{s:s}]}]", "local", "groups", "{0}", "domain", "id",
                              provider->domain_id, "remote", "type", setting(s, "groups_claim", "groups"));
    mapping.rules = json_dumps(rules, JSON_COMPACT);
    json_decref(rules);
    if (!mapping.rules)
        return -ENOMEM;
    txn_set(&s->txn, MODEL_MAPPING, mapping.id, &mapping.base);
    free(mapping.rules);
    return 0;
}

WAITS static int set_oidc(struct setup *s)
{
    Rs__IdentityProvider fresh = RS__IDENTITY_PROVIDER__INIT;
    const char *secret = setting(s, "client_secret", ""), *endpoint = NULL;
    const char *domain = model_id_of_name(&s->identity->model, "domain", "", s->name);
    int rc = check_common(s, MODEL_PROVIDER, model_provider(s->identity, s->name) != NULL);

    if (rc == 0 && domain && model_directory(s->identity, domain))
        rc = error_set(s->err, -E_CONFLICT, "the domain '%s' has a directory; choose another name", s->name);
    if (rc || (rc = read_client(s, &fresh)) != 0)
        return rc;
    if (oidc_try(&(struct oidc_client){s->identity->env, &fresh, secret, &s->arena}, &endpoint,
                 &s->no_dashboard, s->err) != 0)
        return -E_CONFLICT;
    txn_begin(&s->txn, &s->identity->model, &s->arena);
    Rs__IdentityProvider *provider = txn_edit(&s->txn, MODEL_PROVIDER, s->name);
    if (!provider) {
        provider = &fresh;
        provider->id = (char *)s->name;
        provider->enabled = true;
        provider->domain_id = (char *)external_ensure(s->identity, &s->txn, "domain", "", s->name);
    }
    /* Or the remote IDs of an issuer that is being replaced would still count. */
    if (provider->issuer[0] && strcmp(provider->issuer, fresh.issuer) != 0)
        provider->n_remote_ids = 0;
    rc = read_client(s, provider);
    provider->authorization_endpoint = (char *)endpoint;
    provider->client_secret = secret[0] ? external_seal(s->identity, s->name, secret, &s->arena) : NULL;
    if (rc == 0 &&
        ((secret[0] && !provider->client_secret) || put_mapping(s, provider) != 0 ||
         (!texts_have(provider->remote_ids, provider->n_remote_ids, provider->issuer) &&
          texts_add(&s->arena, &provider->remote_ids, &provider->n_remote_ids, provider->issuer) != 0)))
        rc = stored(s, -ENOMEM);
    if (rc || (rc = put_grants(s, provider->domain_id)) != 0)
        return rc;
    txn_set(&s->txn, MODEL_PROVIDER, s->name, &provider->base);
    return stored(s, txn_commit(&s->txn));
}

int logins_set_oidc(struct identity *identity, const json_t *request, const char **ret_no_dashboard,
                    struct error *err)
{
    struct setup s = {
        .identity = identity, .request = request, .name = json_text_of(request, "name"), .err = err};

    arena_init(&s.arena, EXTERNAL_ARENA_BYTES);
    int rc = set_oidc(&s);
    arena_done(&s.arena);
    *ret_no_dashboard = s.no_dashboard;
    return rc;
}

/* --- Both. --- */

/* Does a provider other than 'name' use the domain, or the mapping of that name? */
static bool others_use(struct identity *identity, const char *name, const char *domain)
{
    for (const struct mirror_record *r = identity->model.first[MODEL_PROVIDER]; r; r = r->after) {
        const Rs__IdentityProvider *other = MIRROR_MESSAGE(r, Rs__IdentityProvider);

        if (strcmp(other->id, name) == 0)
            continue;
        if (domain && strcmp(other->domain_id, domain) == 0)
            return true;
        for (size_t i = 0; !domain && i < other->n_protocols; i++)
            if (strcmp(other->protocols[i]->mapping_id, name) == 0)
                return true;
    }
    return false;
}

static bool has_other_members(struct identity *identity, const char *name, const char *group)
{
    for (const struct mirror_record *r = identity->model.first[MODEL_MEMBER]; r; r = r->after) {
        const Rs__IdentityMember *member = MIRROR_MESSAGE(r, Rs__IdentityMember);
        const Rs__IdentityUser *user =
            strcmp(member->group_id, group) == 0 ? model_user(&identity->model, member->user_id) : NULL;

        if (user && strcmp(user->provider_id, name) != 0)
            return true;
    }
    return false;
}

/* A group of the provider's own domain that nobody else is in. */
static bool find_provider_group(struct identity *identity, const char *name, char ret_id[IDENTITY_ID_MAX])
{
    const Rs__IdentityProvider *provider = model_provider(identity, name);
    const char *domain = model_id_of_name(&identity->model, "domain", "", name);

    if (!provider || !domain || strcmp(provider->domain_id, domain) != 0 ||
        strcmp(domain, DOMAIN_DEFAULT) == 0 || others_use(identity, name, domain))
        return false;
    for (const struct mirror_record *r = identity->model.first[MODEL_GROUP]; r; r = r->after) {
        const Rs__IdentityGroup *group = MIRROR_MESSAGE(r, Rs__IdentityGroup);

        if (strcmp(group->domain_id, domain) == 0 && !has_other_members(identity, name, group->id)) {
            text_copy(ret_id, IDENTITY_ID_MAX, group->id);
            return true;
        }
    }
    return false;
}

/* With what set_oidc() made, or the next provider of this name would inherit it. The provider goes last, so that the
 * command can be run again after a failure. */
WAITS static int remove_provider(struct identity *identity, const char *name)
{
    char group[IDENTITY_ID_MAX];
    int rc = 0;

    if (!model_provider(identity, name))
        return -ENOENT;
    if (mirror_get(&identity->model, MODEL_MAPPING, name) && !others_use(identity, name, NULL))
        rc = remove_plain(identity, MODEL_MAPPING, name);
    while (rc == 0 && find_provider_group(identity, name, group))
        rc = remove_group(identity, group);
    return rc ? rc : federation_remove_provider(identity, name);
}

WAITS static int remove_directory(struct identity *identity, const char *name, const char *domain_id)
{
    char domain[IDENTITY_ID_MAX];

    text_copy(domain, sizeof domain, domain_id);
    int rc = login_groups_remove(identity, name);
    return rc ? rc : remove_plain(identity, MODEL_DIRECTORY, domain);
}

WAITS static int remove_login(struct identity *identity, const char *name)
{
    const char *domain = model_id_of_name(&identity->model, "domain", "", name);

    if (domain && model_directory(identity, domain))
        return remove_directory(identity, name, domain);
    return remove_provider(identity, name);
}

int logins_remove(struct identity *identity, const char *name, struct error *err)
{
    /* Each reading of a directory rewrites the directory's record, at its start and at its end. */
    int rc = txn_retry(remove_login(identity, name));
    if (rc == -ENOENT)
        return error_set(err, rc, "there is no login '%.64s'; see 'ringstack login list'", name);
    return rc ? error_set(err, rc, "control store: %s", error_text(rc)) : 0;
}

int logins_confirm(struct identity *identity, const char *name, struct error *err)
{
    const char *found = model_id_of_name(&identity->model, "domain", "", name);
    char domain[IDENTITY_ID_MAX];

    if (!found || !model_directory(identity, found))
        return error_set(err, -ENOENT, "there is no directory '%.64s'; see 'ringstack login list'", name);
    text_copy(domain, sizeof domain, found);
    return directory_confirm(identity, domain, err) ? -E_CONFLICT : 0;
}

static const char *project_name(struct identity *identity, const char *id)
{
    const Rs__IdentityProject *project = model_project(&identity->model, id);

    if (project)
        return project->name;
    return id[0] ? "(deleted)" : "";
}

/* What readings lack, while nothing confirms that it is gone. */
static json_t *describe_missing(struct identity *identity, const Rs__IdentityDirectory *d)
{
    int64_t now_us = env_wall(identity->env) / NS_PER_US;
    int missing = 0, locked_out = 0;

    for (const struct mirror_record *r = identity->model.first[MODEL_USER]; r; r = r->after) {
        const Rs__IdentityUser *user = MIRROR_MESSAGE(r, Rs__IdentityUser);

        if (!user->valid_until_us || !user->directory_dn[0] || strcmp(user->domain_id, d->id) != 0)
            continue;
        missing++;
        locked_out += user->valid_until_us <= now_us;
    }
    return json_pack("{s:i, s:i, s:b, s:b}", "users", missing, "locked_out", locked_out, "memberships",
                     d->members_held_until_us != 0, "memberships_lapsed", d->n_lapsed_members != 0);
}

/* Of a domain's users or groups, without those that left its directory. */
static int count_present(struct identity *identity, enum model_kind kind, const char *domain)
{
    int count = 0;

    for (const struct mirror_record *r = identity->model.first[kind]; r; r = r->after) {
        bool left = kind == MODEL_USER ? directory_user_left(MIRROR_MESSAGE(r, Rs__IdentityUser))
                                       : directory_group_left(MIRROR_MESSAGE(r, Rs__IdentityGroup));

        count += !left && strcmp(record_text(r->message, "domain_id"), domain) == 0;
    }
    return count;
}

int logins_check_unused(struct identity *identity, const char *name, struct error *err)
{
    const char *domain = model_id_of_name(&identity->model, "domain", "", name);
    const char *loss = "delete the login's users, with their roles and keys";
    int users = 0;

    if (domain && model_directory(identity, domain)) {
        users = count_present(identity, MODEL_USER, domain);
        loss = "lock out the login's users, and delete its IAM groups";
    } else if (model_provider(identity, name)) {
        users = (int)mirror_count_by(&identity->model, MODEL_USER, "provider_id", name);
    }
    if (users == 0)
        return 0;
    return error_set(err, -E_CONFLICT, "'%.64s' has %d %s; give --force to %s", name, users,
                     users == 1 ? "user" : "users", loss);
}

static json_t *describe_directory(struct identity *identity, const Rs__IdentityDirectory *d)
{
    const Rs__IdentityDomain *domain = model_domain(&identity->model, d->id);
    int64_t age_s = (env_wall(identity->env) / NS_PER_US - d->synced_us) / US_PER_S;
    const Rs__IamEntity *orphan = domain ? login_group_orphan(identity, domain->name) : NULL;

    return json_pack("{s:s, s:s, s:s, s:s, s:i, s:i, s:o, s:i, s:b, s:o, s:o, s:s, s:s}", "name",
                     domain ? domain->name : "", "domain_id", d->id, "url", d->url, "base_dn", d->base_dn,
                     "users", count_present(identity, MODEL_USER, d->id), "groups",
                     count_present(identity, MODEL_GROUP, d->id), "age_seconds",
                     d->synced_us ? json_integer(age_s) : json_null(), "grace_seconds", (int)d->grace_s,
                     "locked_out", age_s >= d->grace_s, "error",
                     json_string(http_valid_utf8(slice_str(d->error)) ? d->error : "see the log"), "missing",
                     describe_missing(identity, d), "s3_project", project_name(identity, d->s3_project),
                     "unmatched_iam_group", orphan ? orphan->name : "");
}

json_t *logins_describe(struct identity *identity)
{
    json_t *directories = json_array(), *providers = json_array();

    for (const struct mirror_record *r = identity->model.first[MODEL_DIRECTORY]; r; r = r->after)
        json_array_append_new(directories,
                              describe_directory(identity, MIRROR_MESSAGE(r, Rs__IdentityDirectory)));
    for (const struct mirror_record *r = identity->model.first[MODEL_PROVIDER]; r; r = r->after) {
        const Rs__IdentityProvider *p = MIRROR_MESSAGE(r, Rs__IdentityProvider);

        json_array_append_new(
            providers,
            json_pack("{s:s, s:s, s:s, s:s, s:b, s:i, s:i, s:s}", "name", p->id, "domain_id", p->domain_id,
                      "issuer", p->issuer, "client_id", p->client_id, "enabled", p->enabled,
                      "authorization_ttl",
                      p->authorization_ttl ? (int)p->authorization_ttl : FEDERATION_TTL_MINUTES, "users",
                      (int)mirror_count_by(&identity->model, MODEL_USER, "provider_id", p->id), "s3_project",
                      project_name(identity, p->s3_project)));
    }
    return json_pack("{s:o, s:o}", "directories", directories, "providers", providers);
}
