/* proxy/iam/iam.c - AWS IAM as a table, and who may use it. docs/api/iam.md says what is there. */
#include "proxy/iam/iam.h"

#include "proxy/iam/iam_absent.h"

const struct iam_noun iam_nouns[IAM_KINDS] = {
    [IAM_USER] = { "User", "Users", "UserName", "UserId", 64, 2048 },
    [IAM_GROUP] = { "Group", "Groups", "GroupName", "GroupId", 128, 5120 },
    [IAM_ROLE] = { "Role", "Roles", "RoleName", "RoleId", 64, 10240 },
    [IAM_POLICY] = { "Policy", "Policies", "PolicyArn", "PolicyId", 128, 0 },
    [IAM_PROVIDER] = { "OpenIDConnectProvider", "OpenIDConnectProviders", "OpenIDConnectProviderArn", "", 255, 0 },
};

#define OP(name, fn, which) { #name, fn, .kind = IAM_##which }
/* What users, groups and roles have alike. */
#define FOR_PRINCIPAL(Noun, KIND)                                                                                  \
    OP(Create##Noun, iam_create_entity, KIND), OP(Get##Noun, iam_get_entity, KIND), OP(List##Noun##s, iam_list_entities, KIND), \
    OP(Update##Noun, iam_update_entity, KIND), OP(Delete##Noun, iam_delete_entity, KIND),                          \
    OP(Put##Noun##Policy, iam_put_inline, KIND), OP(Get##Noun##Policy, iam_get_inline, KIND),                      \
    OP(Delete##Noun##Policy, iam_delete_inline, KIND), OP(List##Noun##Policies, iam_list_inline, KIND),            \
    OP(Attach##Noun##Policy, iam_attach, KIND), OP(Detach##Noun##Policy, iam_detach, KIND),                        \
    OP(ListAttached##Noun##Policies, iam_list_attached, KIND)
#define FOR_TAGGED(Noun, KIND)                                                                                     \
    OP(Tag##Noun, iam_tag, KIND), OP(Untag##Noun, iam_untag, KIND), OP(List##Noun##Tags, iam_list_tags, KIND)
#define FOR_BOUNDED(Noun, KIND)                                                                                    \
    OP(Put##Noun##PermissionsBoundary, iam_put_boundary, KIND), OP(Delete##Noun##PermissionsBoundary, iam_delete_boundary, KIND)

static const struct aws_operation operations[] = {
    FOR_PRINCIPAL(User, USER), FOR_PRINCIPAL(Group, GROUP), FOR_PRINCIPAL(Role, ROLE),
    FOR_TAGGED(User, USER), FOR_TAGGED(Role, ROLE), FOR_TAGGED(Policy, POLICY), FOR_TAGGED(OpenIDConnectProvider, PROVIDER),
    FOR_BOUNDED(User, USER), FOR_BOUNDED(Role, ROLE),
    OP(UpdateRoleDescription, iam_update_entity, ROLE),
    OP(UpdateAssumeRolePolicy, iam_update_trust, ROLE),

    OP(AddUserToGroup, iam_add_member, GROUP),
    OP(RemoveUserFromGroup, iam_remove_member, GROUP),
    OP(ListGroupsForUser, iam_list_groups_of, USER),

    OP(CreateAccessKey, iam_create_key, USER),
    OP(UpdateAccessKey, iam_update_key, USER),
    OP(DeleteAccessKey, iam_delete_key, USER),
    OP(ListAccessKeys, iam_list_keys, USER),
    OP(GetAccessKeyLastUsed, iam_get_key_use, USER),

    OP(CreatePolicy, iam_create_policy, POLICY),
    OP(GetPolicy, iam_get_entity, POLICY),
    OP(DeletePolicy, iam_delete_entity, POLICY),
    OP(ListPolicies, iam_list_policies, POLICY),
    OP(ListEntitiesForPolicy, iam_list_policy_users, POLICY),
    OP(CreatePolicyVersion, iam_create_version, POLICY),
    OP(GetPolicyVersion, iam_get_version, POLICY),
    OP(ListPolicyVersions, iam_list_versions, POLICY),
    OP(DeletePolicyVersion, iam_delete_version, POLICY),
    OP(SetDefaultPolicyVersion, iam_default_version, POLICY),

    OP(CreateOpenIDConnectProvider, iam_create_provider, PROVIDER),
    OP(GetOpenIDConnectProvider, iam_get_provider, PROVIDER),
    OP(DeleteOpenIDConnectProvider, iam_delete_entity, PROVIDER),
    OP(ListOpenIDConnectProviders, iam_list_providers, PROVIDER),
    OP(AddClientIDToOpenIDConnectProvider, iam_add_client, PROVIDER),
    OP(RemoveClientIDFromOpenIDConnectProvider, iam_remove_client, PROVIDER),
    OP(UpdateOpenIDConnectProviderThumbprint, iam_update_thumbprints, PROVIDER),

    OP(GetAccountSummary, iam_summary, KINDS),
    OP(GenerateCredentialReport, iam_generate_report, KINDS), OP(GetCredentialReport, iam_get_report, KINDS),

    OP(GetLoginProfile, iam_no_login_profile, USER), OP(DeleteLoginProfile, iam_no_login_profile, USER),
    OP(ListMFADevices, iam_list_none, USER), OP(ListSigningCertificates, iam_list_none, USER),
    OP(ListSSHPublicKeys, iam_list_none, USER), OP(ListServiceSpecificCredentials, iam_list_none, USER),
    OP(ListInstanceProfilesForRole, iam_list_none, ROLE),
    OP(ListVirtualMFADevices, iam_list_none, KINDS), OP(ListAccountAliases, iam_list_none, KINDS),

    { .name = "GetLoginGroupName", .fn = iam_get_login_group_name },
    { .name = "GetPolicyFindings", .fn = iam_check_policy },
    /* Not built: 501. */
#define NOT(operation) { .name = #operation }
    NOT(GetAccountAuthorizationDetails), NOT(SimulateCustomPolicy), NOT(SimulatePrincipalPolicy),
    NOT(GetContextKeysForCustomPolicy), NOT(GetContextKeysForPrincipalPolicy),
    NOT(GenerateServiceLastAccessedDetails), NOT(GetServiceLastAccessedDetails),
    NOT(CreateAccountAlias), NOT(DeleteAccountAlias),
    NOT(CreateLoginProfile), NOT(UpdateLoginProfile), NOT(ChangePassword),
    NOT(GetAccountPasswordPolicy), NOT(UpdateAccountPasswordPolicy), NOT(DeleteAccountPasswordPolicy),
    NOT(CreateVirtualMFADevice), NOT(DeleteVirtualMFADevice), NOT(EnableMFADevice), NOT(DeactivateMFADevice), NOT(ResyncMFADevice),
    NOT(CreateInstanceProfile), NOT(GetInstanceProfile), NOT(DeleteInstanceProfile), NOT(ListInstanceProfiles),
    NOT(AddRoleToInstanceProfile), NOT(RemoveRoleFromInstanceProfile),
    NOT(CreateSAMLProvider), NOT(GetSAMLProvider), NOT(UpdateSAMLProvider), NOT(DeleteSAMLProvider), NOT(ListSAMLProviders),
    NOT(UploadServerCertificate), NOT(GetServerCertificate), NOT(UpdateServerCertificate), NOT(DeleteServerCertificate),
    NOT(ListServerCertificates), NOT(UploadSigningCertificate), NOT(UpdateSigningCertificate), NOT(DeleteSigningCertificate),
    NOT(UploadSSHPublicKey), NOT(GetSSHPublicKey), NOT(UpdateSSHPublicKey), NOT(DeleteSSHPublicKey),
    NOT(CreateServiceSpecificCredential),
    NOT(CreateServiceLinkedRole), NOT(DeleteServiceLinkedRole), NOT(GetServiceLinkedRoleDeletionStatus),
#undef NOT
};

const struct aws_service aws_iam = {
    .name = "iam", .version = "2010-05-08", .xmlns = "https://iam.amazonaws.com/doc/2010-05-08/",
    .operations = operations, .operation_count = sizeof operations / sizeof operations[0],
};

/* --- Who may. --- */

struct asker iam_asker(const struct aws_call *c)
{
    return (struct asker) { .identity = c->aws->identity, .compiled = c->aws->compiled, .rq = c->rq, .who = c->who };
}

const char *iam_arn_of_who(struct aws_call *c)
{
    const Rs__IamEntity *entity = by_policies(c->who) ? iam_get(c->aws->identity, c->who->user_id) : NULL;
    const char          *arn = entity ? iam_arn(c->arena, entity)
                                      : arena_printf(c->arena, "arn:aws:iam::%s:root", c->who->project_id);

    if (entity && c->who->principal == IDENTITY_IAM_ROLE)
        arn = arena_printf(c->arena, "arn:aws:sts::%s:assumed-role/%s/%s", entity->bare ? "" : entity->account, entity->name,
                           c->who->session->name);
    if (by_login(c->who))
        arn = login_arn(c->arena, c->who);
    return arn ? arn : "";
}

int iam_denied(struct aws_call *c, const char *arn)
{
    return aws_error(c, 403, "AccessDenied", "User: %s is not authorized to perform: %s:%s on resource: %s",
                     iam_arn_of_who(c), c->service->name, c->op->name, arn);
}

static struct slice boundary_of(struct aws_call *c, const Rs__IamEntity *entity)
{
    const Rs__IamEntity *policy = iam_get(c->aws->identity, entity->boundary);
    return policy ? slice_str(iam_arn(c->arena, policy)) : SLICE_NONE;
}

/* What the call will do with policies and tags: only fields that it heeds, or anybody could claim anything. Their number is small
 * enough that a call with more is refused by its own limits. */
static void form_keys(struct aws_call *c, const Rs__IamEntity *entity, struct policy_keys *k)
{
    aws_fn fn = c->op->fn;
    bool   makes = fn == iam_create_entity && c->op->kind != IAM_GROUP;
    bool   tags = makes || fn == iam_create_policy || fn == iam_create_provider || fn == iam_tag;

    if (fn == iam_attach || fn == iam_detach)
        policy_key_add(k, SLICE("iam:PolicyARN"), aws_field(c, "PolicyArn"));
    if (makes || fn == iam_put_boundary)
        policy_key_add(k, SLICE("iam:PermissionsBoundary"), aws_field(c, "PermissionsBoundary"));
    else if (entity && entity->boundary[0])   /* So may somebody who changes only those that have it. */
        policy_key_add(k, SLICE("iam:PermissionsBoundary"), boundary_of(c, entity));
    for (int i = 1; i <= IAM_TAGS_MAX && (tags || fn == iam_untag); i++) {
        struct slice key = aws_field(c, arena_printf(c->arena, tags ? "Tags.member.%d.Key" : "TagKeys.member.%d", i));
        if (!key.size)
            break;
        policy_key_add(k, SLICE("aws:TagKeys"), key);
        if (tags)
            policy_key_named(k, "aws:RequestTag/", key, aws_field(c, arena_printf(c->arena, "Tags.member.%d.Value", i)));
    }
}

int iam_may(struct aws_call *c, const char *arn, const Rs__IamEntity *entity)
{
    struct asker        asker = iam_asker(c);
    const char         *action = arena_printf(c->arena, "%s:%s", c->service->name, c->op->name);
    struct policy_keys *k = arena_new(c->arena, struct policy_keys);

    if (!action || !arn || !k)
        return -ENOMEM;
    /* Or what ends by itself would make keys that do not. A role's sessions have what its policies say. */
    if (c->who->session && c->who->principal != IDENTITY_IAM_ROLE)
        return aws_error(c, 403, "AccessDenied", "Cannot call IAM with the session credentials of a user.");
    k->arena = c->arena;
    if (by_policies(c->who))
        form_keys(c, entity, k);
    for (size_t i = 0; by_policies(c->who) && entity && i < entity->n_tags; i++) {
        policy_key_named(k, "iam:ResourceTag/", slice_str(entity->tags[i]->key), slice_str(entity->tags[i]->value));
        policy_key_named(k, "aws:ResourceTag/", slice_str(entity->tags[i]->key), slice_str(entity->tags[i]->value));
    }
    return rights_say(&asker, action, slice_str(arn), k) == POLICY_ALLOW ? 0 : iam_denied(c, arn);
}
