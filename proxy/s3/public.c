/* proxy/s3/public.c - see public.h. */
#include "proxy/s3/public.h"

#include "proxy/aws/policy.h"
#include "proxy/s3/acl.h"
#include "proxy/s3/call.h"

static int add_policy(const struct container *bucket, unsigned *ways, struct error *err)
{
    struct slice document = container_document(bucket, S3_DOC_POLICY);
    struct s3_policy *policy;
    struct arena arena;

    if (!document.size)
        return 0;
    arena_init(&arena, S3_POLICY_ARENA_BYTES);
    int rc = s3_policy_parse(&arena, document, bucket->name, &policy, err);
    if (rc == 0 && !guard_public_block(bucket->config).restrict_buckets && s3_policy_is_public(policy))
        *ways |= PUBLIC_BY_POLICY;
    arena_done(&arena);
    return rc > 0 ? -E_CORRUPT : rc;
}

int bucket_public_ways(struct object_service *objects, const struct container *bucket, int64_t deadline,
                       struct arena *arena, unsigned *ret_ways, struct error *err)
{
    const Rs__ContainerConfig *config = bucket->config;
    struct slice packed = container_document(bucket, S3_DOC_ACL);
    const Rs__Acl *acl = packed.size ? RECORD_UNPACK(arena, rs__acl, packed) : NULL;
    Rs__AccountConfig *account;

    *ret_ways = 0;
    if (packed.size && !acl)
        return error_set(err, -E_CORRUPT, "the bucket's ACL cannot be read");
    int rc = account_settings(objects, bucket->account, deadline, arena, &account, err);
    if (rc)
        return rc;
    if (acl && s3_acl_is_public(acl))
        *ret_ways |= PUBLIC_BY_ACL;
    if (guard_list_is_public(pb_slice(config->read_acl)) ||
        guard_list_is_public(pb_slice(config->write_acl)) ||
        (account->acl.len && memmem(account->acl.data, account->acl.len, "\"*:*\"", 5)))
        *ret_ways |= PUBLIC_BY_SWIFT_ACL;
    if (!guard_public_acls_count(config))
        *ret_ways = 0;
    return add_policy(bucket, ret_ways, err);
}

bool object_acl_is_public(const struct container *bucket, const Rs__ObjectMeta *meta)
{
    return meta->acl && s3_acl_is_public(meta->acl) && guard_public_acls_count(bucket->config);
}
