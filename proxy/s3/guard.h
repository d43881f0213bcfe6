/* The evaluation of a bucket policy and of an object's ownership, for the S3 and the Swift API alike.
 *
 * Each API says what a request amounts to: an action, a key, and the condition keys that take effect in it. Nothing waits. */
#ifndef PROXY_S3_GUARD_H
#define PROXY_S3_GUARD_H

#include "proxy/aws/rights.h"
#include "proxy/object/object.h"

struct guard_question {
    struct asker asker;
    enum policy_signer signer;
    const struct container *container; /* NULL: there is no bucket yet. */
    enum s3_action action;
    struct slice bucket, key;
    const Rs__ObjectMeta *meta; /* Of the object, once it is known. */
    /* Adds the condition keys that depend on the API. */
    void (*add_keys)(struct policy_keys *keys, const void *ctx);
    const void *ctx;
};

struct guard_answer {
    enum policy_verdict verdict; /* POLICY_NONE also without a policy. */
    enum policy_grant grant;
    bool object_tags; /* The policy looks at them, so the verdict is final only with `meta`. */
};

static inline bool guard_has_policy(const struct container *container)
{
    return container && container_document(container, SLICE("policy")).size;
}

/* `arena` needs S3_POLICY_ARENA_BYTES. A policy that cannot be evaluated denies. */
struct guard_answer guard_policy(const struct guard_question *question, struct arena *arena);

/* The question as policies see it. NULL: no memory, or too many keys, which is a denial. */
struct policy_request *guard_request(const struct guard_question *question, bool bucket_tags,
                                     struct arena *arena);

/* An object that another project owns is closed to those whom the container admits, unless its own ACL admits them too.
 * `project` is the requester's; empty: anonymous. */
bool guard_object_is_closed(const struct container *container, const Rs__ObjectMeta *meta,
                            struct slice project);

bool guard_is_backup_key(struct slice key);
/* The objects of a volume's backup are that volume's data, which a project's readers may not have. 'who' may be NULL. */
bool guard_withholds_backup(struct identity *identity, const struct identity_context *who,
                            const struct container *container, struct slice key);

/* Nothing that a disabled or deleted project has granted or signed counts, since no member could take it back. */
bool guard_account_is_closed(struct identity *identity, struct slice account);

/* The ID of the project that owns the container. */
struct slice s3_project_of(const struct container *container);

#endif
