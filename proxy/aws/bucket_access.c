/* proxy/aws/bucket_access.c - see bucket_access.h. */
#include "proxy/aws/bucket_access.h"

#include <stdio.h>

#include "identity/bucket_key.h"
#include "proxy/object/object.h"

#define ACCOUNT_PREFIX "AUTH_"

enum { OPEN_MS = 20000 };

int bucket_delete(struct identity *identity, struct object_service *objects, const struct container *bucket,
                  int64_t deadline, struct error *err)
{
    char project[ACCOUNT_NAME_MAX];

    if (slice_starts(bucket->account, SLICE(ACCOUNT_PREFIX))) {
        snprintf(project, sizeof project, "%.*s",
                 SLICE_ARG(slice_from(bucket->account, strlen(ACCOUNT_PREFIX))));
        int rc =
            bucket_keys_bind(identity, project, bucket->name, slice_of(bucket->shard.id, SHARD_ID_BYTES));
        if (rc)
            return error_set(err, -E_UNAVAILABLE, "the bucket's keys cannot be ended: %s", error_text(rc));
    }
    return container_delete(objects, bucket->account, bucket->name, deadline, err);
}

int bucket_key_suspension(struct object_service *objects, const struct iam_key *key, const char **ret_cause,
                          struct error *err)
{
    char account[ACCOUNT_NAME_MAX];
    struct container *bucket = NULL;

    *ret_cause = key->lost_maker ? "maker" : NULL;
    if (key->lost_maker || !key->bucket_id.size)
        return 0;
    snprintf(account, sizeof account, ACCOUNT_PREFIX "%s", key->account);
    int rc = container_open(objects, slice_str(account), slice_str(key->bucket), true,
                            env_now(object_service_env(objects)) + OPEN_MS * NS_PER_MS, &bucket, err);
    if (rc && rc != -ENOENT)
        return rc;
    if (!bucket || !slice_equal(key->bucket_id, slice_of(bucket->shard.id, SHARD_ID_BYTES)))
        *ret_cause = "bucket";
    container_unref(bucket);
    return 0;
}
