/* identity/model.c - see model.h. */
#include "identity/model.h"

/* Hashes and keys must not stay in freed memory. */
static void wipe_keys(ProtobufCMessage *message)
{
    Rs__IdentityKeys *keys = (Rs__IdentityKeys *)message;

    for (size_t i = 0; i < keys->n_keys; i++)
        explicit_bzero(keys->keys[i]->secret.data, keys->keys[i]->secret.len);
}

static void wipe_user(ProtobufCMessage *message)
{
    Rs__IdentityUser *user = (Rs__IdentityUser *)message;

    explicit_bzero(user->password_hash, strlen(user->password_hash));
    for (size_t i = 0; i < user->n_old_hashes; i++)
        explicit_bzero(user->old_hashes[i], strlen(user->old_hashes[i]));
}

static const struct mirror_kind kinds[MODEL_KINDS] = {
    [MODEL_DOMAIN] = { "domain/", &rs__identity_domain__descriptor, NULL, NULL },
    [MODEL_PROJECT] = { "project/", &rs__identity_project__descriptor, NULL, NULL },
    [MODEL_USER] = { "user/", &rs__identity_user__descriptor, NULL, wipe_user },
    [MODEL_ROLE] = { "role/", &rs__identity_role__descriptor, NULL, NULL },
    [MODEL_NAME] = { "name/", &rs__identity_name__descriptor, NULL, NULL },
    [MODEL_GRANT] = { "grant/", &rs__identity_grant__descriptor, NULL, NULL },
    [MODEL_REVOKED] = { "revoked/", &rs__identity_revocation__descriptor, "user_id", NULL },
    [MODEL_KEYS] = { "keys", &rs__identity_keys__descriptor, NULL, wipe_keys },
    [MODEL_CREDENTIAL] = { "credential/", &rs__identity_credential__descriptor, "user_id", NULL },
    [MODEL_CREDENTIAL_KEYS] = { "credential_keys", &rs__identity_keys__descriptor, NULL, wipe_keys },
    [MODEL_IAM] = { "iam/", &rs__iam_entity__descriptor, "account", NULL },
    [MODEL_GROUP] = { "group/", &rs__identity_group__descriptor, NULL, NULL },
    [MODEL_MEMBER] = { "member/", &rs__identity_member__descriptor, "user_id", NULL },
    [MODEL_REGION] = { "region/", &rs__identity_region__descriptor, NULL, NULL },
    [MODEL_SERVICE] = { "service/", &rs__identity_service__descriptor, NULL, NULL },
    [MODEL_ENDPOINT] = { "endpoint/", &rs__identity_endpoint__descriptor, "service_id", NULL },
    [MODEL_ENDPOINT_GROUP] = { "endpoint_group/", &rs__identity_endpoint_group__descriptor, NULL, NULL },
    [MODEL_ENDPOINT_FILTER] = { "endpoint_filter/", &rs__identity_endpoint_filter__descriptor, NULL, NULL },
    [MODEL_POLICY] = { "policy/", &rs__identity_policy__descriptor, NULL, NULL },
    [MODEL_DOMAIN_CONFIG] = { "domain_config/", &rs__identity_domain_config__descriptor, NULL, NULL },
    [MODEL_TRUST] = { "trust/", &rs__identity_trust__descriptor, "trustor_user_id", NULL },
    [MODEL_APPLICATION] = { "application_credential/", &rs__identity_application_credential__descriptor, "user_id", NULL },
    [MODEL_CONSUMER] = { "consumer/", &rs__identity_consumer__descriptor, NULL, NULL },
    [MODEL_OAUTH_TOKEN] = { "oauth_token/", &rs__identity_oauth_token__descriptor, NULL, NULL },
    [MODEL_REGISTERED_LIMIT] = { "registered_limit/", &rs__identity_registered_limit__descriptor, NULL, NULL },
    [MODEL_LIMIT] = { "limit/", &rs__identity_limit__descriptor, NULL, NULL },
    [MODEL_FAILURES] = { "failures/", &rs__identity_failures__descriptor, NULL, NULL },
    [MODEL_PASSCODES] = { "passcodes/", &rs__identity_passcodes__descriptor, NULL, NULL },
    [MODEL_ENCRYPT] = { "encrypt/", &rs__identity_name__descriptor, NULL, NULL },
    [MODEL_ACCESS_RULE] = { "access_rule/", &rs__identity_access_rule__descriptor, "user_id", NULL },
    [MODEL_DIRECTORY] = { "directory/", &rs__identity_directory__descriptor, NULL, NULL },
    [MODEL_PROVIDER] = { "provider/", &rs__identity_provider__descriptor, NULL, NULL },
    [MODEL_MAPPING] = { "mapping/", &rs__identity_mapping__descriptor, NULL, NULL },
};

int model_init(struct mirror *model, struct env *env, struct control *control)
{
    return mirror_init(model, env, control, IDENTITY_PREFIX, kinds, MODEL_KINDS);
}

static const void *get(const struct mirror *model, enum model_kind kind, const char *id)
{
    const struct mirror_record *record = mirror_get(model, kind, id);

    return record ? record->message : NULL;
}

const Rs__IdentityDomain *model_domain(const struct mirror *model, const char *id)
{
    return get(model, MODEL_DOMAIN, id);
}

const Rs__IdentityProject *model_project(const struct mirror *model, const char *id)
{
    return get(model, MODEL_PROJECT, id);
}

const Rs__IdentityUser *model_user(const struct mirror *model, const char *id)
{
    return get(model, MODEL_USER, id);
}

const Rs__IdentityRole *model_role(const struct mirror *model, const char *id)
{
    return get(model, MODEL_ROLE, id);
}

const Rs__IdentityGroup *model_group(const struct mirror *model, const char *id)
{
    return get(model, MODEL_GROUP, id);
}

const char *model_id_of_name(const struct mirror *model, const char *kind, const char *domain, const char *name)
{
    char key[MIRROR_KEY_MAX];

    if (mirror_key(key, "name/%s/%s/%s", kind, domain, name))
        return NULL;
    const struct mirror_record *object = mirror_find(model, MODEL_NAME, key);
    return object ? MIRROR_MESSAGE(object, Rs__IdentityName)->id : NULL;
}

const Rs__IdentityGrant *model_grant(const struct mirror *model, char target_kind, const char *target,
                                     const char *who)
{
    char key[MIRROR_KEY_MAX];

    if (mirror_key(key, "grant/%c/%s/%s", target_kind, target, who))
        return NULL;
    const struct mirror_record *object = mirror_find(model, MODEL_GRANT, key);
    return object ? MIRROR_MESSAGE(object, Rs__IdentityGrant) : NULL;
}

bool model_revoked(const struct mirror *model, const char *audit_id)
{
    return get(model, MODEL_REVOKED, audit_id) != NULL;
}
