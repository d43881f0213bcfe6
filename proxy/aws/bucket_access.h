/* proxy/aws/bucket_access.h - ends the keys of a bucket with the bucket (identity/bucket_key.h). */
#ifndef PROXY_AWS_BUCKET_ACCESS_H
#define PROXY_AWS_BUCKET_ACCESS_H

#include "identity/iam.h"

struct container;
struct object_service;

/* container_delete(), after which no key for this bucket opens another of its name. */
WAITS int bucket_delete(struct identity *identity, struct object_service *objects,
                        const struct container *bucket, int64_t deadline, struct error *err);

/* Why a key is suspended: "maker", "bucket", or NULL if it is not. */
WAITS int bucket_key_suspension(struct object_service *objects, const struct iam_key *key,
                                const char **ret_cause, struct error *err);

#endif
