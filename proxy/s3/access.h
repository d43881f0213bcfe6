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

struct s3_asking {
    struct s3_call *c;
    struct s3_need  need;
};
/* The condition keys of an S3 request, for struct guard_question. 'asking' is a struct s3_asking. */
void s3_add_policy_keys(struct policy_keys *k, const void *asking);

static inline bool only_reads_needed(uint32_t permission)
{
    return (permission & ~(uint32_t)(ACL_READ | ACL_READ_ACP)) == 0;
}

#endif
