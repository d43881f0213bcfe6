/* identity/admin_reset.c - see admin_reset.h, and docs/formats/admin-reset.md for the marks. */
#include "identity/admin_reset.h"

#include <stdlib.h>
#include <strings.h>

#include "base/text.h"
#include "identity/external.h"

#define ADMIN "admin"
#define RESET_MARK "admin//reset"

enum { COMMITS = 2 /* The second revokes what a thief made while the first was under way. */ };

/* What openrc names. */
static const struct fixture {
    enum model_kind kind;
    const char *word, *domain, *name, *mark;
} fixtures[] = {
    {MODEL_DOMAIN, "domain", "", "Default", NULL},
    {MODEL_ROLE, "role", "", ADMIN, "admin//role"},
    {MODEL_PROJECT, "project", DOMAIN_DEFAULT, ADMIN, "admin//project"},
    {MODEL_USER, "user", DOMAIN_DEFAULT, ADMIN, "admin//user"},
};
enum { THE_DOMAIN, THE_ROLE, THE_PROJECT, THE_USER, FIXTURES };

struct reset {
    struct identity *identity;
    struct admin_reset_options options;
    struct arena arena;
    struct txn txn;
    char id[FIXTURES][IDENTITY_ID_MAX];
    char hash[PASSWORD_HASH_MAX];
    bool needs_key; /* The key in s3.env is gone. */
    json_t *report; /* With the transaction at hand. */
};

static void report(struct reset *r, const char *list, const char *kind, const char *id, const char *name)
{
    json_t *entries = json_object_get(r->report, list);

    if (json_array_size(entries) >= ADMIN_LISTED_MAX ||
        json_array_append_new(entries, json_pack("{s:s, s:s, s:s}", "kind", kind, "id", id, "name", name)))
        json_object_set_new(r->report, "truncated", json_true());
}

/* --- Marks and names. --- */

/* 'id' NULL frees the name. */
static void set_name(struct txn *txn, const char *key, const char *id)
{
    Rs__IdentityName name = RS__IDENTITY_NAME__INIT;

    name.id = (char *)id;
    if (key)
        txn_set(txn, MODEL_NAME, key, id ? &name.base : NULL);
    else
        txn->rc = -ENOMEM;
}

/* NULL: none was marked, or the marked one was deleted. */
static const char *find_marked(const struct mirror *model, const struct fixture *f)
{
    const char *id = f->mark ? model_id_of_name(model, ADMIN, "", f->word) : DOMAIN_DEFAULT;

    return id && mirror_get(model, f->kind, id) ? id : NULL;
}

int admin_remember(struct identity *identity)
{
    struct arena arena;
    struct txn txn;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    txn_begin(&txn, &identity->model, &arena);
    for (const struct fixture *f = fixtures; f < fixtures + FIXTURES; f++) {
        const char *named = model_id_of_name(&identity->model, f->word, f->domain, f->name);

        if (f->mark && named && !find_marked(&identity->model, f))
            set_name(&txn, f->mark, named);
    }
    int rc = txn.ops ? txn_commit(&txn) : txn.rc;
    arena_done(&arena);
    return rc;
}

static void set_text(ProtobufCMessage *record, const char *field, const char *text)
{
    *(const char **)record_field(record, field, NULL) = text;
}

static void rename_record(struct reset *r, const struct fixture *f, ProtobufCMessage *record,
                          const char *name)
{
    const char *old = record_text(record, "name");

    if (old[0])
        set_name(&r->txn, arena_printf(&r->arena, "%s/%s/%s", f->word, f->domain, old), NULL);
    set_name(&r->txn, arena_printf(&r->arena, "%s/%s/%s", f->word, f->domain, name),
             record_text(record, "id"));
    set_text(record, "name", name);
}

/* The new name is random, so that nobody can have taken it. */
static int displace(struct reset *r, const struct fixture *f, const char *id)
{
    ProtobufCMessage *record = txn_edit(&r->txn, f->kind, id);
    const char *name =
        arena_printf(&r->arena, "renamed-%016llx", (unsigned long long)env_random64(r->identity->env));

    if (!record || !name)
        return -ENOMEM;
    rename_record(r, f, record, name);
    txn_set(&r->txn, f->kind, id, record);
    report(r, "repaired", f->word, id, name);
    return 0;
}

/* --- The way in. --- */

/* Makes the fixture exist under its name, and enables it. */
static int restore_fixture(struct reset *r, const struct fixture *f, char id[IDENTITY_ID_MAX])
{
    const struct mirror *model = &r->identity->model;
    const char *named = model_id_of_name(model, f->word, f->domain, f->name), *known = find_marked(model, f);

    if (!known)
        known = named;
    if (known)
        text_copy(id, IDENTITY_ID_MAX, known);
    else
        identity_new_id(r->identity, id);
    ProtobufCMessage *record =
        known ? txn_edit(&r->txn, f->kind, id) : record_new(&r->arena, model->kinds[f->kind].type);
    bool intact = named && strcmp(named, id) == 0;
    if (!record || (named && !intact && displace(r, f, named) != 0))
        return -ENOMEM;
    set_text(record, "id", id);
    if (f->domain[0]) {
        set_text(record, "domain_id", f->domain);
        r->needs_key |= !known;
    }
    if (!intact)
        rename_record(r, f, record, f->name);
    if (f->kind != MODEL_ROLE) {
        protobuf_c_boolean *enabled = record_field(record, "enabled", NULL);

        intact = intact && *enabled;
        *enabled = true;
    }
    txn_set(&r->txn, f->kind, id, record);
    if (f->mark)
        set_name(&r->txn, f->mark, id);
    if (!intact)
        report(r, "repaired", f->word, id, f->name);
    return 0;
}

/* The role goes first, because a token has room for only so many. */
static int restore_grant(struct reset *r, char kind, const char *target, const char *word)
{
    const char *key = arena_printf(&r->arena, "%c/%s/%s", kind, target, r->id[THE_USER]);
    const Rs__IdentityGrant *old = model_grant(&r->identity->model, kind, target, r->id[THE_USER]);
    Rs__IdentityGrant grant = RS__IDENTITY_GRANT__INIT;
    char *roles[IDENTITY_ROLES_MAX] = {r->id[THE_ROLE]};

    if (!key)
        return -ENOMEM;
    grant.role_ids = roles;
    grant.n_role_ids = 1;
    for (size_t i = 0; old && i < old->n_role_ids && grant.n_role_ids < IDENTITY_ROLES_MAX; i++)
        if (strcmp(old->role_ids[i], roles[0]) != 0)
            roles[grant.n_role_ids++] = old->role_ids[i];
    txn_set(&r->txn, MODEL_GRANT, key, &grant.base);
    if (!old || !texts_have(old->role_ids, old->n_role_ids, roles[0]))
        report(r, "repaired", "role_assignment", target, word);
    return 0;
}

static int restore_rights(struct reset *r)
{
    const struct mirror *model = &r->identity->model;
    char *member = (char *)model_id_of_name(model, "role", "", "member");
    Rs__IdentityRole *role = txn_edit(&r->txn, MODEL_ROLE, r->id[THE_ROLE]);

    if (!role)
        return -ENOMEM;
    if (member && !model_role(model, role->id)) {
        role->implies = &member;
        role->n_implies = 1;
        txn_set(&r->txn, MODEL_ROLE, role->id, &role->base);
    }
    if (mirror_get(model, MODEL_ENDPOINT_FILTER,
                   r->id[THE_PROJECT])) { /* It can hide Keystone from clients. */
        txn_set(&r->txn, MODEL_ENDPOINT_FILTER, r->id[THE_PROJECT], NULL);
        report(r, "revoked", "endpoint_filter", r->id[THE_PROJECT], ADMIN);
    }
    int rc = restore_grant(r, GRANT_PROJECT, r->id[THE_PROJECT], "project");
    if (rc == 0)
        rc = restore_grant(r, GRANT_DOMAIN, DOMAIN_DEFAULT, "domain");
    return rc ? rc : restore_grant(r, GRANT_SYSTEM, SYSTEM_ALL, "system");
}

static int clear_login_options(struct reset *r, Rs__IdentityUser *user)
{
    static const char *const names[] = {"multi_factor_auth_enabled", "multi_factor_auth_rules",
                                        "multi_factor_auth_self_service", "lock_password"};
    json_t *options = json_loads(user->options, 0, NULL);

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (json_object_del(options, names[i]) == 0)
            report(r, "revoked", "user_option", user->id, names[i]);
    char *text = json_object_size(options) ? json_dumps(options, JSON_COMPACT) : NULL;
    user->options = text ? arena_str(&r->arena, slice_str(text)) : "";
    free(text);
    json_decref(options);
    return user->options ? 0 : -ENOMEM;
}

static int restore_login(struct reset *r)
{
    Rs__IdentityUser *user = txn_edit(&r->txn, MODEL_USER, r->id[THE_USER]);

    if (!user || clear_login_options(r, user) != 0)
        return -ENOMEM;
    if (strcmp(user->password_hash, r->hash) != 0 &&
        rules_keep(r->identity, &r->arena, user, user->password_hash) != 0)
        return -ENOMEM;
    user->password_hash = r->hash;
    user->tokens_after_us = check_revoke_time(r->identity, user);
    user->directory_dn = user->provider_id = "";
    if (!model_project(&r->identity->model, user->default_project_id))
        user->default_project_id = r->id[THE_PROJECT];
    txn_set(&r->txn, MODEL_USER, user->id, &user->base);
    /* Without a condition, which a stream of wrong passwords would keep breaking. */
    txn_drop(&r->txn, CONTROL_DELETE, "failures/%s", user->id);
    return 0;
}

/* --- Other ways in. --- */

/* Returns 'revoke'. */
static bool revoke_or_name(struct reset *r, const struct mirror_record *record, const char *kind,
                           const char *name, bool revoke)
{
    if (revoke)
        txn_drop(&r->txn, CONTROL_DELETE, "%s", record->key);
    report(r, revoke ? "revoked" : "remaining", kind, record_text(record->message, "id"), name);
    return revoke;
}

static void review_credentials(struct reset *r)
{
    const struct mirror *model = &r->identity->model;
    const char *user = r->id[THE_USER];

    MIRROR_EACH_BY(at, model, MODEL_CREDENTIAL, "user_id", user) {
        const Rs__IdentityCredential *credential = MIRROR_MESSAGE(at, Rs__IdentityCredential);

        if (strcmp(credential->type, "totp") == 0) /* The key may be on a lost device. */
            revoke_or_name(r, at, "totp_credential", "", true);
        else if (credential_is_ec2(credential) &&
                 revoke_or_name(r, at, "ec2_credential", "", r->options.revoke))
            txn_drop(&r->txn, CONTROL_DELETE, "name/access//%s", credential->access_hash);
    }
    MIRROR_EACH_BY(at, model, MODEL_APPLICATION, "user_id", user) {
        const char *name = record_text(at->message, "name");

        if (revoke_or_name(r, at, "application_credential", name, r->options.revoke))
            txn_drop(&r->txn, CONTROL_DELETE, "name/application_credential/%s/%s", user, name);
    }
    MIRROR_EACH_BY(at, model, MODEL_TRUST, "trustor_user_id", user)
        revoke_or_name(r, at, "trust", "", r->options.revoke);
    MIRROR_EACH_BY(at, model, MODEL_OAUTH_TOKEN, "user_id", user)
        revoke_or_name(r, at, "oauth_token", "", r->options.revoke);
    MIRROR_EACH_BY(at, model, MODEL_IAM, "account", r->id[THE_PROJECT])
        revoke_or_name(r, at, "iam_entity", record_text(at->message, "name"), false);
    MIRROR_EACH_BY(at, model, MODEL_MAPPING, NULL, NULL) /* A mapping can give any role. */
        revoke_or_name(r, at, "mapping", "", false);
}

/* Rules compare the names of roles without case. Another role with exactly the name admin is being renamed. */
static bool grants_admin(struct reset *r, const Rs__IdentityGrant *grant)
{
    struct role_set set = {0};

    for (size_t i = 0; i < grant->n_role_ids; i++)
        roles_add(r->identity, &set, grant->role_ids[i]);
    for (uint32_t i = 0; i < set.count; i++) {
        const Rs__IdentityRole *role = set.role[i];

        if (strcmp(role->id, r->id[THE_ROLE]) == 0)
            return true;
        if (role->domain_id[0] || strcmp(role->name, ADMIN) == 0)
            continue;
        if (strcasecmp(role->name, ADMIN) == 0 || strcasecmp(role->name, "ResellerAdmin") == 0)
            return true;
    }
    return set.count == ROLE_SET_MAX; /* The set may have left it out. */
}

static void review_admin(struct reset *r, const char *id)
{
    const Rs__IdentityGroup *group = model_group(&r->identity->model, id);
    Rs__IdentityUser *user = txn_edit(&r->txn, MODEL_USER, id);

    if (group)
        report(r, "remaining", "admin_group", id, group->name);
    if (!user || !user->enabled || strcmp(id, r->id[THE_USER]) == 0)
        return;
    report(r, r->options.disable_others ? "revoked" : "remaining", "admin_user", id, user->name);
    if (!r->options.disable_others)
        return;
    user->enabled = false;
    user->tokens_after_us = check_revoke_time(r->identity, user);
    txn_set(&r->txn, MODEL_USER, id, &user->base);
}

static int review_admins(struct reset *r)
{
    const struct mirror *model = &r->identity->model;
    json_t *ids = json_object(); /* A set of users and groups. */
    int failed = 0;

    for (const struct mirror_record *at = model->first[MODEL_GRANT]; at; at = at->after)
        if (grants_admin(r, MIRROR_MESSAGE(at, Rs__IdentityGrant)))
            failed |= json_object_set_new(ids, strrchr(at->key, '/') + 1, json_true());
    for (const struct mirror_record *at = model->first[MODEL_MEMBER]; at; at = at->after) {
        const Rs__IdentityMember *member = MIRROR_MESSAGE(at, Rs__IdentityMember);

        if (json_object_get(ids, member->group_id))
            failed |= json_object_set_new(ids, member->user_id, json_true());
    }
    for (void *at = json_object_iter(ids); at; at = json_object_iter_next(ids, at))
        review_admin(r, json_object_iter_key(at));
    json_decref(ids);
    return failed ? -ENOMEM : 0;
}

/* --- The reset. --- */

/* One transaction, so that no credential that is about to go can undo another part. */
WAITS static int commit_reset(struct reset *r)
{
    int rc = 0;

    arena_reset(&r->arena);
    txn_begin(&r->txn, &r->identity->model, &r->arena);
    json_array_clear(json_object_get(r->report, "remaining"));
    for (int i = 0; rc == 0 && i < FIXTURES; i++)
        rc = restore_fixture(r, &fixtures[i], r->id[i]);
    if (rc == 0)
        rc = restore_rights(r);
    if (rc == 0)
        rc = restore_login(r);
    if (rc == 0)
        rc = review_admins(r);
    if (rc)
        return rc;
    review_credentials(r);
    return txn_commit(&r->txn);
}

/* A failed attempt leaves its lines in the report, so each starts from a copy of 'before'. */
WAITS static int try_commit(struct reset *r, const json_t *before)
{
    json_decref(r->report);
    r->report = json_deep_copy(before);
    return r->report ? commit_reset(r) : -ENOMEM;
}

WAITS static int commit_with_retries(struct reset *r)
{
    json_t *before = json_incref(r->report);
    int rc = txn_retry(try_commit(r, before));

    json_decref(before);
    return rc;
}

static int derive_secrets(struct identity *identity, const char *reset_id, struct admin_secrets *ret)
{
    int rc = credential_derive(identity, "admin-password", reset_id, ret->password);

    if (rc == 0)
        rc = credential_derive(identity, "admin-access-key", reset_id, ret->access_key);
    return rc ? rc : credential_derive(identity, "admin-secret-key", reset_id, ret->secret_key);
}

int admin_reset(struct identity *identity, struct admin_reset_options options, json_t **ret_report,
                struct error *err)
{
    struct reset r = {.identity = identity, .options = options, .needs_key = options.revoke};
    struct admin_secrets secrets;
    char reset_id[IDENTITY_ID_MAX];

    assert(task_loop() == 0);
    arena_init(&r.arena, EXTERNAL_ARENA_BYTES);
    r.report = json_pack("{s:[], s:[], s:[], s:b}", "repaired", "revoked", "remaining", "truncated", false);
    identity_new_id(identity, reset_id);
    int rc = derive_secrets(identity, reset_id, &secrets);
    if (rc == 0)
        rc = rules_hash(identity, slice_str(secrets.password), r.hash);
    for (int i = 0; rc == 0 && i < COMMITS; i++)
        rc = commit_with_retries(&r);
    if (rc == 0 && r.needs_key)
        rc = identity_create_key(identity, r.id[THE_USER], r.id[THE_PROJECT], slice_str(secrets.access_key),
                                 slice_str(secrets.secret_key));
    if (rc == 0) {
        txn_begin(&r.txn, &identity->model, &r.arena);
        set_name(&r.txn, RESET_MARK, reset_id);
        rc = txn_commit(&r.txn);
    }
    explicit_bzero(&secrets, sizeof secrets);
    arena_done(&r.arena);
    if (rc) {
        json_decref(r.report);
        return error_set(err, rc, "the reset is not complete (%s); run the command again", error_text(rc));
    }
    *ret_report = r.report;
    return 0;
}

uint64_t admin_reset_revision(struct identity *identity)
{
    const struct mirror_record *mark = mirror_get(&identity->model, MODEL_NAME, RESET_MARK);

    return mark ? mark->mod_revision : 0;
}

int admin_read_secrets(struct identity *identity, struct admin_secrets *ret_secrets)
{
    const struct mirror_record *mark = mirror_get(&identity->model, MODEL_NAME, RESET_MARK);
    const char *user_id = identity_user_id(identity, ADMIN);
    const Rs__IdentityUser *user = user_id ? model_user(&identity->model, user_id) : NULL;
    char hash[PASSWORD_HASH_MAX];

    *ret_secrets = (struct admin_secrets){0};
    if (!mark || !user)
        return 0;
    int rc = derive_secrets(identity, record_text(mark->message, "id"), ret_secrets);
    if (rc)
        return rc;
    if (!credential_of_access(identity, slice_str(ret_secrets->access_key)))
        ret_secrets->access_key[0] = ret_secrets->secret_key[0] = '\0';
    text_copy(hash, sizeof hash, user->password_hash);
    rc = password_check(identity->guard, hash, slice_str(ret_secrets->password), false);
    if (rc)
        ret_secrets->password[0] = '\0';
    return rc == -E_UNAUTHORIZED ? 0 : rc;
}
