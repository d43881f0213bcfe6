/* proxy/iam/iam_member.c - the members of groups, and what an account has. */
#include "identity/login_groups.h"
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
