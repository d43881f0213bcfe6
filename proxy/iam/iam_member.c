/* proxy/iam/iam_member.c - the members of groups, access keys, and what an account has. */
#include "identity/login_groups.h"
#include "identity/maker.h"
#include "proxy/aws/bucket_access.h"
#include "proxy/iam/iam.h"

/* --- Members. --- */

struct membership {
    struct aws_call *c;
    const char      *group;
};

static int join(void *arg, struct arena *arena, Rs__IamEntity *user)
{
    const struct membership *m = arg;

    if (texts_have(user->groups, user->n_groups, m->group))
        return 0;
    if (user->n_groups == IAM_GROUPS_MAX)
        return aws_error(m->c, 409, "LimitExceeded", "Cannot exceed quota for GroupsPerUser: %d", IAM_GROUPS_MAX);
    return texts_add(arena, &user->groups, &user->n_groups, m->group);
}

static int leave(void *arg, struct arena *arena, Rs__IamEntity *user)
{
    const struct membership *m = arg;

    (void)arena;
    return texts_drop(user->groups, &user->n_groups, m->group)
               ? 0 : aws_error(m->c, 404, "NoSuchEntity", "The user %s is not in the group.", user->name);
}

WAITS static int change_member(struct aws_call *c, iam_edit_fn edit)
{
    struct membership    m = { .c = c };
    const Rs__IamEntity *user;
    const char          *name, *id;
    int                  rc = iam_text(c, "UserName", IAM_NAME, iam_nouns[IAM_USER].name_max, true, &name);

    if (rc == 0)
        rc = iam_target_id(c, &m.group);
    if (rc)
        return rc;
    user = iam_find(c->aws->identity, IAM_USER, c->who->project_id, slice_str(name));
    if (!user)
        return iam_missing(c, IAM_USER, name);
    id = arena_str(c->arena, slice_str(user->id));
    return id ? iam_edit_reply(c, id, edit == join ? m.group : NULL, edit, &m) : -ENOMEM;
}

int iam_add_member(struct aws_call *c)
{
    return change_member(c, join);
}

int iam_remove_member(struct aws_call *c)
{
    return change_member(c, leave);
}

int iam_check_login_group(struct aws_call *c, const char *path, const char *name)
{
    struct error why = { 0 };

    if (c->op->kind != IAM_GROUP || !path || strcmp(path, LOGIN_GROUP_PATH) != 0 ||
        login_group_check(c->aws->identity, c->who->project_id, name, &why) == 0)
        return 0;
    return aws_error(c, 400, "InvalidInput", "%s", why.text);
}

/* Our own operation, for ringstack-migrate: MinIO attaches policies to DNs. */
int iam_get_login_group_name(struct aws_call *c)
{
    struct text  xml = { .limit = AWS_REPLY_MAX };
    struct error why = { 0 };
    const char  *login, *dn;
    char         name[LOGIN_GROUP_NAME_MAX + 1];
    int          rc = iam_text(c, "Login", IAM_NAME, LOGIN_GROUP_NAME_MAX, true, &login);

    if (rc == 0)
        rc = iam_text(c, "DistinguishedName", IAM_ANY, IAM_ARN_MAX, true, &dn);
    if (rc == 0)
        rc = iam_may(c, "*", NULL);
    if (rc)
        return rc;
    if (login_group_name_of_dn(c->aws->identity, c->who->project_id, login, dn, name, &why))
        return aws_error(c, 404, "NoSuchEntity", "%s", why.text);
    aws_result_begin(c, &xml);
    xml_leaf(&xml, "GroupName", slice_str(name));
    return aws_result_reply(c, &xml);
}

int iam_list_groups_of(struct aws_call *c)
{
    struct text          xml = { .limit = AWS_REPLY_MAX };
    const Rs__IamEntity *user = NULL;
    const char          *name;
    int                  rc = iam_text(c, "UserName", IAM_NAME, iam_nouns[IAM_USER].name_max, true, &name);

    if (rc == 0)
        rc = iam_target(c, IAM_USER, &user);
    if (rc)
        return rc;
    aws_result_begin(c, &xml);
    xml_open(&xml, "Groups");
    for (size_t i = 0; i < user->n_groups; i++) {
        const Rs__IamEntity *group = iam_get(c->aws->identity, user->groups[i]);
        if (!group)
            continue;
        xml_open(&xml, "member");
        iam_write(c, &xml, group, false);
        xml_close(&xml, "member");
    }
    xml_close(&xml, "Groups");
    xml_leaf_bool(&xml, "IsTruncated", false);
    return aws_result_reply(c, &xml);
}

/* --- Access keys. The root's are those of the Keystone user that asks. --- */

struct key_owner {
    const char *id, *name;   /* name NULL: the root. */
};

static int key_owner(struct aws_call *c, struct key_owner *ret)
{
    const Rs__IamEntity *user = NULL;
    int                  rc = iam_target(c, IAM_USER, &user);

    if (rc)
        return rc;
    ret->id = arena_str(c->arena, slice_str(user ? user->id : c->who->user_id));
    ret->name = user ? arena_str(c->arena, slice_str(user->name)) : NULL;
    return ret->id && (ret->name || !user) ? 0 : -ENOMEM;
}

static void write_key(struct text *xml, const struct key_owner *owner, const struct iam_key *key)
{
    if (owner->name)
        xml_leaf(xml, "UserName", slice_str(owner->name));
    xml_leaf(xml, "AccessKeyId", slice_str(key->access));
    xml_leaf(xml, "Status", key->active ? SLICE("Active") : SLICE("Inactive"));
    xml_leaf_time(xml, "CreateDate", (uint64_t)key->created_s * 1000000);
}

/* Our own elements of a listed key, which AWS's clients ignore. */
static void write_origin(struct aws_call *c, struct text *xml, const struct iam_key *key, const char *suspended_by)
{
    struct slice id = maker_user(slice_str(key->maker));
    const char  *name = maker_name(c->aws->identity, id);

    if (id.size) {
        xml_leaf(xml, "MakerId", id);
        xml_leaf(xml, "MakerName", slice_str(name ? name : key->maker_name));
        xml_leaf_bool(xml, "HandedOver", key->handed_over);
    }
    if (suspended_by)
        xml_leaf(xml, "SuspendedBy", slice_str(suspended_by));
}

/* Our extension, for keys that come from another store: the request has both parts. -E_LIMIT as iam_key_create(). */
WAITS static int import_key(struct aws_call *c, const char *user_id, const struct maker *maker, struct iam_key *ret_key,
                            const char **ret_secret)
{
    const char *access;
    int         rc = iam_text(c, "AccessKeyId", IAM_NAME, IDENTITY_ACCESS_MAX, true, &access);

    if (rc == 0)
        rc = iam_text(c, "SecretAccessKey", IAM_ANY, IDENTITY_SECRET_MAX, true, ret_secret);
    if (rc)
        return rc;
    if (!identity_access_valid(slice_str(access)) || !http_is_value(slice_str(*ret_secret)))
        return aws_error(c, 400, "ValidationError", "AccessKeyId cannot have a comma, nor SecretAccessKey a control character.");
    rc = iam_key_import(c->aws->identity, c->arena, user_id, c->who->project_id, maker, access, slice_str(*ret_secret), ret_key);
    return rc == -E_CONDITION ? aws_error(c, 409, "EntityAlreadyExists", "The access key %s already exists.", access) : rc;
}

int iam_create_key(struct aws_call *c)
{
    struct text      xml = { .limit = AWS_REPLY_MAX };
    struct key_owner owner;
    struct iam_key   key;
    struct maker     maker;
    char             secret[IAM_SECRET_BYTES];
    const char      *shown = secret;
    int              rc = key_owner(c, &owner);

    if (rc)
        return rc;
    maker_of(c->aws->identity, c->who, &maker);
    if (aws_field(c, "AccessKeyId").data || aws_field(c, "SecretAccessKey").data)
        rc = import_key(c, owner.id, &maker, &key, &shown);
    else
        rc = iam_key_create(c->aws->identity, c->arena, owner.id, c->who->project_id, &maker, &key, secret);
    if (rc > 0)
        return rc;
    if (rc == -E_LIMIT)
        return aws_error(c, 409, "LimitExceeded", "Cannot exceed quota for AccessKeysPerUser: %d", IAM_KEYS_MAX);
    if (rc)
        return iam_fail(c, rc, IAM_USER, owner.name ? owner.name : "");
    aws_result_begin(c, &xml);
    xml_open(&xml, "AccessKey");
    write_key(&xml, &owner, &key);
    xml_leaf(&xml, "SecretAccessKey", slice_str(shown));
    xml_close(&xml, "AccessKey");
    explicit_bzero(secret, sizeof secret);
    return aws_result_reply(c, &xml);
}

/* Changes or deletes ('active' NULL) a key. */
WAITS static int change_key(struct aws_call *c, const bool *active)
{
    struct text      xml = { .limit = AWS_REPLY_MAX };
    struct key_owner owner;
    const char      *access;
    int              rc = iam_text(c, "AccessKeyId", IAM_NAME, IDENTITY_ACCESS_MAX, true, &access);

    if (rc == 0)
        rc = key_owner(c, &owner);
    if (rc)
        return rc;
    rc = active ? iam_key_activate(c->aws->identity, c->arena, owner.id, c->who->project_id, slice_str(access), *active)
                : iam_key_delete(c->aws->identity, owner.id, c->who->project_id, slice_str(access));
    if (rc == -EPERM)
        return aws_error(c, 409, "UnmodifiableEntity", "The key %s is suspended, because its maker is gone. Create another key, or "
                         "have an administrator hand it to the project.", access);
    if (rc == -ENOENT)
        return aws_error(c, 404, "NoSuchEntity", "The Access Key with id %s cannot be found.", access);
    if (rc)
        return iam_fail(c, rc, IAM_USER, owner.name ? owner.name : "");
    aws_result_begin(c, &xml);
    return aws_result_reply(c, &xml);
}

int iam_update_key(struct aws_call *c)
{
    struct slice status = aws_field(c, "Status");
    bool         active = slice_equal(status, SLICE("Active"));

    if (!active && !slice_equal(status, SLICE("Inactive")))
        return aws_error(c, 400, "ValidationError", "1 validation error detected: Status must be Active or Inactive.");
    return change_key(c, &active);
}

int iam_delete_key(struct aws_call *c)
{
    return change_key(c, NULL);
}

int iam_list_keys(struct aws_call *c)
{
    struct text      xml = { .limit = AWS_REPLY_MAX };
    struct iam_page  page;
    struct key_owner owner;
    struct iam_key  *keys;
    uint32_t         count;
    int              rc = key_owner(c, &owner);

    if (rc == 0)
        rc = iam_page_read(c, &page);
    if (rc == 0)
        rc = iam_keys(c->aws->identity, c->arena, owner.id, c->who->project_id, &keys, &count);
    const char **suspended_by = rc == 0 ? arena_array(c->arena, const char *, count + 1) : NULL;
    if (!suspended_by)
        return rc ? rc : -ENOMEM;
    for (uint32_t i = 0; i < count; i++) {
        rc = bucket_key_suspension(c->aws->objects, &keys[i], &suspended_by[i], &c->err);
        if (rc)
            return rc;
        keys[i].active &= !suspended_by[i];
    }
    aws_result_begin(c, &xml);
    xml_open(&xml, "AccessKeyMetadata");
    for (uint32_t i = 0; i < count && !page.more; i++) {
        if (!iam_page_takes(&page, keys[i].access))
            continue;
        xml_open(&xml, "member");
        write_key(&xml, &owner, &keys[i]);
        write_origin(c, &xml, &keys[i], suspended_by[i]);
        xml_close(&xml, "member");
    }
    xml_close(&xml, "AccessKeyMetadata");
    iam_page_end(&page, &xml);
    return aws_result_reply(c, &xml);
}

/* --- The account. --- */

static void entry(struct text *xml, const char *key, uint32_t value)
{
    xml_open(xml, "entry");
    xml_leaf(xml, "key", slice_str(key));
    xml_leaf_number(xml, "value", value);
    xml_close(xml, "entry");
}

int iam_summary(struct aws_call *c)
{
    static const char *const counts[IAM_KINDS] = { "Users", "Groups", "Roles", "Policies", "Providers" };
    const struct { const char *key; uint32_t value; } quotas[] = {
        { "UsersQuota", iam_quota(IAM_USER) }, { "GroupsQuota", iam_quota(IAM_GROUP) }, { "RolesQuota", iam_quota(IAM_ROLE) },
        { "PoliciesQuota", iam_quota(IAM_POLICY) },
        { "AccessKeysPerUserQuota", IAM_KEYS_MAX }, { "GroupsPerUserQuota", IAM_GROUPS_MAX },
        { "AttachedPoliciesPerUserQuota", IAM_ATTACHED_MAX }, { "AttachedPoliciesPerGroupQuota", IAM_ATTACHED_MAX },
        { "AttachedPoliciesPerRoleQuota", IAM_ATTACHED_MAX }, { "VersionsPerPolicyQuota", IAM_VERSIONS_MAX },
        { "PolicySizeQuota", IAM_MANAGED_CHARS_MAX }, { "AssumeRolePolicySizeQuota", IAM_TRUST_CHARS_MAX },
        { "UserPolicySizeQuota", iam_nouns[IAM_USER].inline_chars_max },
        { "GroupPolicySizeQuota", iam_nouns[IAM_GROUP].inline_chars_max },
        { "RolePolicySizeQuota", iam_nouns[IAM_ROLE].inline_chars_max },
    };
    struct text xml = { .limit = AWS_REPLY_MAX };
    int         rc = iam_may(c, "*", NULL);

    if (rc)
        return rc;
    aws_result_begin(c, &xml);
    xml_open(&xml, "SummaryMap");
    for (int kind = 0; kind < IAM_KINDS; kind++)
        entry(&xml, counts[kind], iam_count(c->aws->identity, kind, c->who->project_id));
    for (size_t i = 0; i < sizeof quotas / sizeof quotas[0]; i++)
        entry(&xml, quotas[i].key, quotas[i].value);
    xml_close(&xml, "SummaryMap");
    return aws_result_reply(c, &xml);
}
