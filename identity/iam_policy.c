/* identity/iam_policy.c - the managed policies that come with the cloud, and which policies a principal has.
 *
 * They have the names and the sense of AWS's own, as far as this cloud has the services. */
#include "identity/iam.h"

enum { MADE_S = 1795392000 };   /* 2026-11-23 */

#define TEXT(literal) ((char *)(uintptr_t)(literal))
#define STATEMENT(effect, what) "{\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"" effect "\"," what ",\"Resource\":\"*\"}]}"
#define ALLOW(actions) STATEMENT("Allow", "\"Action\":" actions)

/* For the one bucket that the principal's tag "bucket" names. */
#define IN_BUCKET(actions)                                                                                                    \
    "{\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"Allow\",\"Action\":[\"s3:GetBucketLocation\","                   \
    "\"s3:GetBucketVersioning\",\"s3:ListBucket\",\"s3:ListBucketVersions\",\"s3:GetObject\",\"s3:GetObjectVersion\","          \
    "\"s3:GetObjectAttributes\",\"s3:GetObjectVersionAttributes\",\"s3:GetObjectTagging\",\"s3:GetObjectVersionTagging\"" actions \
    "],\"Resource\":[\"arn:aws:s3:::${aws:PrincipalTag/bucket}\",\"arn:aws:s3:::${aws:PrincipalTag/bucket}/*\"]}]}"

/* X(name, document), sorted by name without case. */
#define BUILTIN(X)                                                                                                            \
    X(AdministratorAccess, ALLOW("\"*\""))                                                                                    \
    X(AmazonS3FullAccess, ALLOW("[\"s3:*\"]"))                                                                                \
    X(AmazonS3ReadOnlyAccess, ALLOW("[\"s3:Get*\",\"s3:List*\",\"s3:Describe*\"]"))                                           \
    X(AmazonSNSFullAccess, ALLOW("[\"sns:*\"]"))                                                                              \
    X(AmazonSNSReadOnlyAccess, ALLOW("[\"sns:Get*\",\"sns:List*\"]"))                                                         \
    X(AWSDenyAll, STATEMENT("Deny", "\"Action\":\"*\""))                                                                      \
    X(AWSKeyManagementServicePowerUser,                                                                                       \
      ALLOW("[\"kms:CreateAlias\",\"kms:CreateKey\",\"kms:DeleteAlias\",\"kms:Describe*\",\"kms:GenerateRandom\",\"kms:Get*\"," \
            "\"kms:List*\",\"kms:TagResource\",\"kms:UntagResource\",\"iam:ListGroups\",\"iam:ListRoles\",\"iam:ListUsers\"]"))   \
    X(BucketReadOnlyAccess, IN_BUCKET(""))                                                                                    \
    X(BucketReadWriteAccess, IN_BUCKET(",\"s3:PutObject\",\"s3:PutObjectTagging\",\"s3:DeleteObject\",\"s3:AbortMultipartUpload\","\
                                       "\"s3:ListBucketMultipartUploads\",\"s3:ListMultipartUploadParts\",\"s3:GetObjectAcl\"")) \
    X(IAMFullAccess, ALLOW("[\"iam:*\"]"))                                                                                    \
    X(IAMReadOnlyAccess, ALLOW("[\"iam:Get*\",\"iam:List*\"]"))                                                               \
    X(PowerUserAccess, STATEMENT("Allow", "\"NotAction\":[\"iam:*\",\"organizations:*\",\"account:*\"]"))                     \
    X(ReadOnlyAccess, ALLOW("[\"s3:Get*\",\"s3:List*\",\"iam:Get*\",\"iam:List*\",\"sns:Get*\",\"sns:List*\",\"kms:Describe*\"," \
                            "\"kms:Get*\",\"kms:List*\"]"))

#define X(policy, text)                                                                                                       \
    static Rs__IamPolicy policy##_text = {                                                                                    \
        .base = PROTOBUF_C_MESSAGE_INIT(&rs__iam_policy__descriptor), .name = TEXT("v1"), .document = TEXT(text),             \
        .created_s = MADE_S,                                                                                                  \
    };                                                                                                                        \
    static Rs__IamPolicy *policy##_versions[] = { &policy##_text };
BUILTIN(X)
#undef X

static const Rs__IamEntity builtin[] = {
#define X(policy, text)                                                                                                       \
    {                                                                                                                         \
        .base = PROTOBUF_C_MESSAGE_INIT(&rs__iam_entity__descriptor), .id = TEXT("ANPA" #policy), .account = TEXT("aws"),     \
        .name = TEXT(#policy), .path = TEXT("/"), .created_s = MADE_S, .changed_s = MADE_S, .boundary = TEXT(""),             \
        .description = TEXT(""), .document = TEXT(""), .version = TEXT("v1"), .versions_made = 1,                             \
        .policies = policy##_versions, .n_policies = 1,                                                                       \
    },
    BUILTIN(X)
#undef X
};

const Rs__IamEntity *iam_builtin(uint32_t index)
{
    return index < sizeof builtin / sizeof builtin[0] ? &builtin[index] : NULL;
}

struct slice iam_document(const Rs__IamEntity *policy)
{
    for (size_t i = 0; i < policy->n_policies; i++) {
        if (strcmp(policy->policies[i]->name, policy->version) == 0)
            return slice_str(policy->policies[i]->document);
    }
    return SLICE_NONE;
}

/* The own and the attached ones of one entity. */
static bool each_of(struct identity *identity, const Rs__IamEntity *entity, bool (*each)(void *arg, struct slice document),
                    void *arg)
{
    for (size_t i = 0; i < entity->n_policies; i++) {
        if (!each(arg, slice_str(entity->policies[i]->document)))
            return false;
    }
    for (size_t i = 0; i < entity->n_attached; i++) {
        const Rs__IamEntity *policy = iam_get(identity, entity->attached[i]);
        if (policy && iam_kind_of(policy) == IAM_POLICY && !each(arg, iam_document(policy)))
            return false;
    }
    return true;
}

void iam_each_policy(struct identity *identity, const Rs__IamEntity *entity, bool (*each)(void *arg, struct slice document),
                     void *arg)
{
    bool more = each_of(identity, entity, each, arg);

    for (size_t i = 0; more && i < entity->n_groups; i++) {
        const Rs__IamEntity *group = iam_get(identity, entity->groups[i]);
        if (group && iam_kind_of(group) == IAM_GROUP)
            more = each_of(identity, group, each, arg);
    }
}
