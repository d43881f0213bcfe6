/* proxy/s3/public.h - what opens a bucket or object to everybody, after Block Public Access. */
#ifndef PROXY_S3_PUBLIC_H
#define PROXY_S3_PUBLIC_H

#include "proxy/object/object.h"

enum { PUBLIC_BY_POLICY = 1, PUBLIC_BY_ACL = 2, PUBLIC_BY_SWIFT_ACL = 4 };

/* '*ret_ways' gets those bits; 0: the bucket is private. -E_CORRUPT: its ACL or policy cannot be read. */
WAITS int bucket_public_ways(struct object_service *objects, const struct container *bucket, int64_t deadline,
                             struct arena *arena, unsigned *ret_ways, struct error *err);
bool object_acl_is_public(const struct container *bucket, const Rs__ObjectMeta *meta);

#endif
