/* Backups, snapshots and images can be the parts of a recovery point, which a higher module keeps. */
#ifndef PROXY_BLOCK_API_PART_GUARD_H
#define PROXY_BLOCK_API_PART_GUARD_H

#include "proxy/rest/rest.h"

struct cinder;
struct part_guard {
    /* Fails the call if a point needs the part. NULL: no points are kept here. */
    int (*check)(void *ctx, struct rest_call *call, const char *noun, const char *id);
    void *ctx;
};

void cinder_set_part_guard(struct cinder *cinder, struct part_guard guard);

/* Before a deletion. Those of other services pass, since a point deletes its parts that way. */
static inline int part_guard_check(const struct part_guard *guard, struct rest_call *call, const char *noun,
                                   const char *id)
{
    return guard->check && !call->inside ? guard->check(guard->ctx, call, noun, id) : 0;
}

#endif
