/* identity/external.c - what directories and providers share: see external.h. */
#include "identity/external.h"

#include "base/hex.h"
#include "base/text.h"
#include "identity/logins.h"

enum { TICK_MS = 500, US_PER_S = 1000000 };

void external_init(struct identity *identity)
{
    credit_init(&identity->directory_logins, EXTERNAL_LOGINS_AT_ONCE, EXTERNAL_LOGINS_WAITING);
    credit_init(&identity->provider_logins, 4 * EXTERNAL_LOGINS_AT_ONCE, EXTERNAL_LOGINS_WAITING);
}

const Rs__IdentityDirectory *model_directory(struct identity *identity, const char *domain_id)
{
    const struct mirror_record *record = mirror_get(&identity->model, MODEL_DIRECTORY, domain_id);

    return record ? MIRROR_MESSAGE(record, Rs__IdentityDirectory) : NULL;
}

const Rs__IdentityProvider *model_provider(struct identity *identity, const char *id)
{
    const struct mirror_record *record = mirror_get(&identity->model, MODEL_PROVIDER, id);

    return record ? MIRROR_MESSAGE(record, Rs__IdentityProvider) : NULL;
}

bool external_user(const Rs__IdentityUser *user)
{
    return user->directory_dn[0] || user->provider_id[0];
}

int64_t external_valid_until(struct identity *identity, const Rs__IdentityUser *user)
{
    if (user->directory_dn[0]) {
        const Rs__IdentityDirectory *directory = model_directory(identity, user->domain_id);

        if (!directory || user->directory_disabled)
            return 0;
        int64_t until_us = directory->synced_us + (int64_t)directory->grace_s * US_PER_S;
        return user->valid_until_us && user->valid_until_us < until_us ? user->valid_until_us : until_us;
    }
    if (user->provider_id[0]) {
        const Rs__IdentityProvider *provider = model_provider(identity, user->provider_id);

        return provider && provider->enabled ? user->valid_until_us : 0;
    }
    return INT64_MAX;
}

void external_id(const char *source, struct slice subject, char ret_id[IDENTITY_ID_MAX])
{
    uint8_t digest[SHA256_BYTES];

    hmac_sha256(slice_str(source), subject, digest);
    hex_encode(ret_id, digest, 16);
}

static Rs__IdentityCredential credential_for(const char *id)
{
    Rs__IdentityCredential credential = RS__IDENTITY_CREDENTIAL__INIT;

    credential.id = (char *)id;
    credential.type = "external";
    return credential;
}

Rs__IdentitySealed *external_seal(struct identity *identity, const char *id, const char *secret,
                                  struct arena *arena)
{
    Rs__IdentityCredential credential = credential_for(id);
    Rs__IdentitySealed *sealed = record_new(arena, &rs__identity_sealed__descriptor);

    if (!sealed || credential_seal(identity, &credential, slice_str(secret), arena) != 0)
        return NULL;
    sealed->key_id = credential.key_id;
    sealed->nonce = credential.nonce;
    sealed->sealed = credential.sealed;
    return sealed;
}

const char *external_unseal(struct identity *identity, const char *id, const Rs__IdentitySealed *sealed,
                            struct arena *arena)
{
    Rs__IdentityCredential credential = credential_for(id);
    struct slice secret;

    if (!sealed)
        return "";
    credential.key_id = sealed->key_id;
    credential.nonce = sealed->nonce;
    credential.sealed = sealed->sealed;
    return credential_open(identity, &credential, arena, &secret) == 0 ? (const char *)secret.data : NULL;
}

const char *external_rename(struct txn *txn, const char *kind, const char *domain, const char *id,
                            const char *old, const char *wanted)
{
    if (old && strcmp(old, wanted) == 0)
        return old;
    bool taken = !api_valid_name(slice_str(wanted)) || model_id_of_name(txn->mirror, kind, domain, wanted) ||
                 txn_puts(txn, "name/%s/%s/%s", kind, domain, wanted);
    const char *name = taken ? id : wanted;
    if (old && strcmp(old, name) == 0)
        return old;
    api_put_name(txn, id, kind, domain, name);
    if (old)
        txn_drop(txn, CONTROL_DELETE, "name/%s/%s/%s", kind, domain, old);
    return name;
}

const char *external_ensure(struct identity *identity, struct txn *txn, const char *kind, const char *domain,
                            const char *name)
{
    const char *found = model_id_of_name(&identity->model, kind, domain, name);
    const char *key = found ? NULL : arena_printf(txn->arena, "%s/%s", domain, name);
    const Rs__IdentityName *made =
        key ? txn_edit(txn, MODEL_NAME, arena_printf(txn->arena, "%s/%s", kind, key)) : NULL;

    if (found || made)
        return found ? found : made->id;
    int model_kind = strcmp(kind, "domain") == 0 ? MODEL_DOMAIN : MODEL_GROUP;
    if (strcmp(kind, "project") == 0)
        model_kind = MODEL_PROJECT;
    ProtobufCMessage *record = record_new(txn->arena, identity->model.kinds[model_kind].type);
    char *id = arena_alloc(txn->arena, IDENTITY_ID_MAX);
    if (!record || !id) {
        txn->rc = -ENOMEM;
        return "";
    }
    identity_new_id(identity, id);
    *(const char **)record_field(record, "id", NULL) = id;
    *(const char **)record_field(record, "name", NULL) = name;
    if (model_kind != MODEL_DOMAIN)
        *(const char **)record_field(record, "domain_id", NULL) = domain;
    if (model_kind != MODEL_GROUP)
        *(protobuf_c_boolean *)record_field(record, "enabled", NULL) = true;
    api_put_name(txn, id, kind, domain, name);
    txn_set(txn, model_kind, id, record);
    return id;
}

bool external_grant(struct txn *txn, const char *project, const char *who, const char *role, bool add)
{
    Rs__IdentityGrant empty = RS__IDENTITY_GRANT__INIT;
    const char *id = arena_printf(txn->arena, "%c/%s/%s", GRANT_PROJECT, project, who);
    Rs__IdentityGrant *grant = id ? txn_edit(txn, MODEL_GRANT, id) : NULL;

    if (!grant)
        grant = &empty;
    if (!id || add == texts_have(grant->role_ids, grant->n_role_ids, role))
        return false;
    if (!add)
        texts_drop(grant->role_ids, &grant->n_role_ids, role);
    else if (grant->n_role_ids >= IDENTITY_ROLES_MAX)
        txn->rc = -E_LIMIT;
    else if (texts_add(txn->arena, &grant->role_ids, &grant->n_role_ids, role) != 0)
        txn->rc = -ENOMEM;
    txn_set(txn, MODEL_GRANT, id, grant->n_role_ids ? &grant->base : NULL);
    return true;
}

void external_put_member(struct txn *txn, const char *user, const char *group)
{
    Rs__IdentityMember member = RS__IDENTITY_MEMBER__INIT;

    member.user_id = (char *)user;
    member.group_id = (char *)group;
    member.external = true;
    txn_put(txn, &member.base, "member/%s/%s", user, group);
}

/* --- Tasks. --- */

static int64_t next_lapse(struct identity *identity, int64_t after_us)
{
    int64_t next_us = INT64_MAX;

    if (!identity->model.first[MODEL_DIRECTORY] && !identity->model.first[MODEL_PROVIDER])
        return next_us;
    for (const struct mirror_record *r = identity->model.first[MODEL_USER]; r; r = r->after) {
        int64_t until_us = external_valid_until(identity, MIRROR_MESSAGE(r, Rs__IdentityUser));

        if (until_us > after_us && until_us < next_us)
            next_us = until_us;
    }
    return next_us;
}

/* Checked tokens and keys are cached until the model changes. A user's time also runs out without a change. */
WAITS static void watch_lapses(void *arg)
{
    struct identity *identity = arg;
    uint64_t generation = UINT64_MAX;
    int64_t lapse_us = INT64_MAX, looked_us = 0;

    do {
        int64_t now_us = env_wall(identity->env) / NS_PER_US;

        if (generation != identity->model.generation || now_us < looked_us)
            lapse_us = next_lapse(identity, looked_us < now_us ? looked_us : now_us);
        generation = identity->model.generation;
        looked_us = now_us;
        if (lapse_us <= now_us) {
            task_exclusive();
            identity->model.generation++;
        }
    } while (task_sleep(TICK_MS * NS_PER_MS) == 0);
}

/* Both tasks are of the env's group, which a forced stop cancels. An orderly one must not close the store under this. */
WAITS static void sync_directories(void *arg)
{
    struct identity *identity = arg;

    identity->syncer = task_self();
    while (!identity->sync_ends && task_sleep(TICK_MS * NS_PER_MS) == 0)
        directory_sync_due(identity);
    identity->syncer = NULL;
    wait_group_done(&identity->syncing);
}

int logins_start(struct identity *identity, struct error *err)
{
    int rc = env_spawn(identity->env, "identity.lapses", watch_lapses, identity);

    if (rc == 0)
        rc = env_spawn(identity->env, "identity.directories", sync_directories, identity);
    if (rc)
        return error_set(err, rc, "cannot follow the directories: %s", error_text(rc));
    wait_group_add(&identity->syncing, 1);
    return 0;
}

void logins_stop(struct identity *identity)
{
    if (!identity)
        return;
    identity->sync_ends = true;
    if (identity->syncer)
        task_cancel(identity->syncer);
    /* All tasks but the mirror's wake by the clock, and would find the control store closed. */
    for (size_t i = 1; i < sizeof identity->tasks / sizeof *identity->tasks; i++)
        if (identity->tasks[i])
            task_cancel(identity->tasks[i]);
    wait_group_wait_shielded(&identity->syncing);
}
