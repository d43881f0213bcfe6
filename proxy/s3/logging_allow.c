/* proxy/s3/logging_allow.c - whether a bucket lets the logs of another one in; see logging.h. */
#include "proxy/aws/account.h"
#include "proxy/s3/call.h"
#include "proxy/s3/logging.h"
#include "proxy/aws/policy.h"

enum { KEYS = 8, KEYS_OF_SOURCE = 2 };

/* "arn:aws:s3:::BUCKET"; of a bucket of another domain, where the same name may be taken too, with the domain's id. */
static struct slice source_arn(struct arena *arena, const struct container *target, const struct log_source *source)
{
    bool near = slice_equal(source->project, s3_project_of(target)) ||
                (source->domain.size && slice_equal(source->domain, s3_pb(target->config->domain)));

    if (!near && source->domain.size == 0)
        return SLICE_NONE;   /* Swift made it: its name is in no name space, so it proves nothing. */
    return slice_str(arena_printf(arena, "arn:aws:s3::%.*s:%.*s", SLICE_ARG(near ? SLICE_NONE : source->domain),
                                  SLICE_ARG(source->bucket)));
}

static enum policy_verdict judge(const struct s3_policy *policy, struct arena *arena, struct slice bucket, struct slice key,
                                 const struct policy_key *keys, uint32_t key_count)
{
    const struct policy_who who = { .service = LOGGING_SERVICE };
    struct policy_request   request = { .who = &who, .action = S3_DO_PUT_OBJECT, .keys = keys, .key_count = key_count };

    /* As one text: an empty key is the prefix of all keys here, not the bucket itself. */
    request.bucket = slice_str(arena_printf(arena, "%.*s/%.*s", SLICE_ARG(bucket), SLICE_ARG(key)));
    return request.bucket.data ? s3_policy_judge(policy, &request, arena) : POLICY_DENY;
}

/* For the key or for the prefix alone; a denial of either counts. */
static enum policy_verdict judge_both(const struct s3_policy *policy, struct arena *arena, struct slice bucket,
                                      struct slice prefix, struct slice key, const struct policy_key *keys, uint32_t count)
{
    enum policy_verdict whole = judge(policy, arena, bucket, key, keys, count);
    enum policy_verdict alone = judge(policy, arena, bucket, prefix, keys, count);

    return whole == POLICY_DENY || alone == POLICY_DENY ? POLICY_DENY : whole == POLICY_ALLOW ? whole : alone;
}

static enum policy_verdict policy_says(const struct container *target, const struct log_source *source, struct slice prefix,
                                       struct slice key, uint64_t now_us, struct arena *arena)
{
    struct slice        document = container_document(target, S3_DOC_POLICY);
    bool                own = slice_equal(source->project, s3_project_of(target));
    enum policy_verdict verdict;
    struct s3_policy   *policy;
    char                now[40];
    char               *epoch = arena_printf(arena, "%llu", (unsigned long long)(now_us / 1000000));

    s3_iso_time(now_us, now);
    const struct policy_key keys[KEYS] = {
        { SLICE("aws:CurrentTime"), slice_str(now) },
        { SLICE("aws:EpochTime"), slice_str(epoch) },
        { SLICE("aws:SecureTransport"), SLICE("true") },   /* It never leaves the cloud. */
        { SLICE("aws:PrincipalIsAWSService"), SLICE("true") },
        { SLICE("aws:PrincipalServiceName"), LOGGING_SERVICE },
        { SLICE("s3:x-amz-acl"), SLICE("bucket-owner-full-control") },
        /* Of the source, so that they can be left out: */
        { SLICE("aws:SourceAccount"), source->project },
        { SLICE("aws:SourceArn"), source_arn(arena, target, source) },
    };
    uint32_t count = keys[KEYS - 1].value.data ? KEYS : KEYS - 1;

    if (!document.size)
        return POLICY_NONE;
    document = account_in_policy(&(struct accounts) { .project = source->project }, arena, document);
    if (!epoch || !document.data || s3_policy_parse(arena, document, target->name, &policy, NULL))
        return POLICY_DENY;
    verdict = judge_both(policy, arena, target->name, prefix, key, keys, count);
    /* Who lets in everybody's logs without a word about the source means his own. */
    if (verdict == POLICY_ALLOW && !own &&
        judge_both(policy, arena, target->name, prefix, key, keys, KEYS - KEYS_OF_SOURCE) == POLICY_ALLOW)
        return POLICY_NONE;
    return verdict;
}

static bool acl_allows(const struct container *target, const struct log_source *source, struct arena *arena)
{
    struct slice       document = container_document(target, S3_DOC_ACL);
    ProtobufCAllocator allocator = arena_allocator_of(arena);
    const Rs__Acl     *acl;

    if (!document.size || s3_bucket_ownership(target) == OWNERSHIP_BUCKET_OWNER_ENFORCED ||
        !slice_equal(source->project, s3_project_of(target)))
        return false;
    acl = rs__acl__unpack(&allocator, document.size, document.data);
    return acl && s3_acl_allows_logs(acl);
}

bool logging_allowed(const struct container *target, const struct log_source *source, struct slice prefix, struct slice key,
                     uint64_t now_us)
{
    enum policy_verdict verdict;
    struct arena        arena;
    bool                allowed;

    if (container_encryption(target).kind == ENCRYPTION_KMS)
        return false;
    arena_init(&arena, 2 * S3_POLICY_ARENA_BYTES);   /* The policy, and its variables filled in four times. */
    verdict = policy_says(target, source, prefix, key, now_us, &arena);
    allowed = verdict == POLICY_ALLOW || (verdict == POLICY_NONE && acl_allows(target, source, &arena));
    arena_done(&arena);
    return allowed;
}
