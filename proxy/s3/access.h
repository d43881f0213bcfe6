/* proxy/s3/access.h - between access.c, which decides, and access_keys.c, which describes a request to policies. */
#ifndef PROXY_S3_ACCESS_H
#define PROXY_S3_ACCESS_H

#include "proxy/s3/call.h"
#include "proxy/aws/policy.h"
#include "proxy/aws/rights.h"

static inline struct asker s3_asker(const struct s3_call *c)
{
    return (struct asker) { .identity = c->s3->identity, .compiled = c->s3->compiled, .rq = c->rq, .who = c->who };
}

/* The request as policies see it, in 'arena': its condition keys, those of the object ('meta' may be NULL) and, when 'tagged'
 * (may be NULL) is given, of that bucket's tags. NULL: no memory, or more keys than are judged; that is a denial. */
struct policy_request *s3_policy_request(struct s3_call *c, const struct s3_need *need, const Rs__ObjectMeta *meta,
                                         const struct container *tagged, struct arena *arena);

static inline bool only_reads_needed(uint32_t permission)
{
    return (permission & ~(uint32_t)(ACL_READ | ACL_READ_ACP)) == 0;
}

#endif
