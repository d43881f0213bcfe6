/* proxy/kms/access.c - the one place that says who may do what with a key.
 *
 *   the project's key for S3, asked for by anybody else ---> no, but it may be looked at
 *   member or admin of the key's project ------------------> yes; readers what only reads, and Decrypt
 *   denied to a principal of IAM by his policies ----------> no
 *   allowed by them, in the key's project -----------------> yes; S3 needs no such policy for its own key
 *   a grant of the key ------------------------------------> yes
 *   otherwise ---------------------------------------------> no */
#include "proxy/kms/private.h"
#include "proxy/aws/account.h"
#include "proxy/aws/rights.h"

static const struct {
    const char *name;
    bool        grantable, reader;
} actions[] = {
#define X(name, text, grantable, reader) [KMS_DO_##name] = { text, grantable, reader },
    KMS_ACTIONS(X)
#undef X
};

const char *kms_action_name(enum kms_action action)
{
    return actions[action].name;
}

bool kms_action_grantable(enum kms_action action)
{
    return actions[action].grantable;
}

/* --- Principals. --- */

struct principal {
    struct slice project, kind, name;    /* kind "root", "user", "role"; empty: 'name' is the id of a user or project. */
};

static bool parse(struct slice text, struct principal *ret)
{
    const struct slice arn = SLICE("arn:aws:iam::");
    const uint8_t     *colon, *slash;

    *ret = (struct principal) { .name = text };
    if (!slice_starts(text, SLICE("arn:")))
        return text.size > 0 && !memchr(text.data, ':', text.size) && !memchr(text.data, '/', text.size);
    if (!slice_starts(text, arn))
        return false;
    text = slice_from(text, arn.size);
    colon = memchr(text.data, ':', text.size);
    if (!colon || colon == text.data)
        return false;
    ret->project = slice_of(text.data, (size_t)(colon - text.data));
    text = slice_from(text, ret->project.size + 1);
    slash = text.size ? memchr(text.data, '/', text.size) : NULL;
    ret->kind = slice_of(text.data, slash ? (size_t)(slash - text.data) : text.size);
    ret->name = SLICE_NONE;
    if (slice_equal(ret->kind, SLICE("root")))
        return !slash;
    for (size_t i = text.size; i > 0 && !ret->name.data; i--)   /* Names of users and roles may have a path. */
        if (text.data[i - 1] == '/')
            ret->name = slice_from(text, i);
    return (slice_equal(ret->kind, SLICE("user")) || slice_equal(ret->kind, SLICE("role"))) && ret->name.size > 0;
}

bool kms_principal_valid(struct slice text)
{
    struct principal p;

    return parse(text, &p);
}

static bool has_role(const struct identity_context *who, struct slice name)
{
    if (who->principal == IDENTITY_IAM_ROLE)
        return slice_equal(name, slice_str(who->user_name));
    for (uint32_t i = 0; i < who->role_count && i < IDENTITY_ROLES_MAX; i++)
        if (slice_equal(name, slice_str(who->roles[i])))
            return true;
    return false;
}

bool kms_principal_is(struct slice text, const struct identity_context *who)
{
    struct slice     user_id = slice_str(who->user_id), project = slice_str(who->project_id);
    struct principal p;

    if (!parse(text, &p))
        return false;
    /* What an account is given its principals of IAM do not have yet: they are named themselves. */
    if (p.kind.size == 0)
        return slice_equal(p.name, user_id) || (who->principal == IDENTITY_KEYSTONE && slice_equal(p.name, project));
    if (!account_is(p.project, project))
        return false;
    if (slice_equal(p.kind, SLICE("role")))
        return has_role(who, p.name);
    if (slice_equal(p.kind, SLICE("root")))
        return who->principal == IDENTITY_KEYSTONE;
    return slice_equal(p.name, user_id) ||
           (who->principal != IDENTITY_IAM_ROLE && slice_equal(p.name, slice_str(who->user_name)));
}

/* --- Policies of IAM. --- */

/* "s3.REGION.amazonaws.com", by a key's ARN: arn:aws:kms:REGION:... */
static struct slice via_s3(struct arena *arena, struct slice arn)
{
    struct slice   rest = slice_from(arn, sizeof "arn:aws:kms:" - 1);
    const uint8_t *colon = memchr(rest.data, ':', rest.size);

    return slice_str(arena_printf(arena, "s3.%.*s.amazonaws.com", colon ? (int)(colon - rest.data) : 0, (const char *)rest.data));
}

/* What the caller's own policies say. AWS: "Condition keys for AWS KMS". */
static struct rights by_iam(const struct kms_caller *caller, enum kms_action action, struct slice arn, struct slice context)
{
    struct rights       rights = { .verdict = POLICY_DENY, .limited = true };
    struct policy_keys *k;
    struct kms_pair     pair;
    struct arena        arena;
    const char         *name = actions[action].name[0] ? actions[action].name : caller->operation;

    if (!caller->asker || !name)
        return rights;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    k = arena_new(&arena, struct policy_keys);
    name = arena_printf(&arena, "kms:%s", name);
    if (k && name) {
        k->arena = &arena;
        policy_key_add(k, SLICE("kms:CallerAccount"), slice_str(caller->who->project_id));
        if (caller->s3)
            policy_key_add(k, SLICE("kms:ViaService"), via_s3(&arena, arn));
        while (kms_context_next(&context, &pair)) {
            policy_key_named(k, "kms:EncryptionContext:", pair.name, pair.value);
            policy_key_add(k, SLICE("kms:EncryptionContextKeys"), pair.name);
        }
        if (!k->full)
            rights = rights_for(caller->asker, name, arn, k);
    }
    arena_done(&arena);
    return rights;
}

/* --- Judging. --- */

static bool member(const struct kms_caller *caller, enum kms_action action)
{
    return caller->rules && policy_allows(caller->rules, actions[action].reader ? "kms:read" : "kms:write", POLICY_NOBODY, caller->who, &(struct policy_target) { 0 });
}

static bool granted(const Rs__KmsKey *key, const struct identity_context *who, enum kms_action action, struct slice context)
{
    for (size_t i = 0; i < key->n_grants; i++) {
        const Rs__KmsGrant *grant = key->grants[i];
        struct slice        bound = slice_of(grant->context.data, grant->context.len);

        if ((grant->operations >> action & 1) && kms_principal_is(slice_str(grant->grantee), who) &&
            (!grant->bound || (grant->subset ? kms_context_has(context, bound) : slice_equal(context, bound))))
            return true;
    }
    return false;
}

int kms_allowed(const struct kms_caller *caller, const struct kms_key *key, enum kms_action action,
                struct slice context, struct error *err)
{
    const struct identity_context *who = caller->who;
    const Rs__KmsKey              *record = key->record;
    bool                           own;

    if (!who || !who->project_id[0])
        return kms_fail(err, KMS_ACCESS_DENIED);
    if (record->managed && !caller->s3 && action != KMS_DO_DESCRIBE_KEY && action != KMS_DO_READ)
        return error_set(err, KMS_ACCESS_DENIED, "This key belongs to S3, which alone uses and changes it.");
    own = strcmp(who->project_id, record->project) == 0;
    if (own && who->principal == IDENTITY_KEYSTONE && member(caller, action))
        return 0;
    if (who->principal != IDENTITY_KEYSTONE) {
        struct rights rights = by_iam(caller, action, key->arn, context);
        if (rights.verdict != POLICY_DENY && own && record->managed && caller->s3)
            return 0;
        if (rights.verdict == POLICY_DENY || rights.limited)
            return kms_fail(err, KMS_ACCESS_DENIED);
        if (own && rights.verdict == POLICY_ALLOW)
            return 0;
    }
    return granted(record, who, action, context) ? 0 : kms_fail(err, KMS_ACCESS_DENIED);
}

int kms_allowed_at_home(const struct kms_caller *caller, enum kms_action action, struct slice arn, struct error *err)
{
    const struct identity_context *who = caller->who;
    bool                           may = who && who->project_id[0];

    if (may)
        may = who->principal == IDENTITY_KEYSTONE ? member(caller, action)
                                                  : by_iam(caller, action, arn, SLICE_NONE).verdict == POLICY_ALLOW;
    return may ? 0 : kms_fail(err, KMS_ACCESS_DENIED);
}

int kms_usable(const struct kms_key *key, struct error *err)
{
    switch (key->record->state) {
    case RS__KMS_KEY__STATE__ENABLED: return 0;
    case RS__KMS_KEY__STATE__DISABLED: return error_set(err, KMS_DISABLED, "%.*s is disabled.", SLICE_ARG(key->arn));
    default: return error_set(err, KMS_INVALID_STATE, "%.*s is pending deletion.", SLICE_ARG(key->arn));
    }
}
