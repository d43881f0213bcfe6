/* cluster/public_holder.h - a proxy claims the public address, and has it on its interface while it has the lease (public_vote.h). */
#ifndef CLUSTER_PUBLIC_HOLDER_H
#define CLUSTER_PUBLIC_HOLDER_H

#include "base/env.h"

struct cloud;

/* The first three block, and run on a worker. They are as in admin/public_link.h. */
struct public_link {
    int (*usable)(struct env *env, const char *address, struct error *err);
    int (*hold)(struct env *env, const char *address, int64_t stamp, bool announce, struct error *err);
    int (*drop)(struct env *env, const char *address);
    /* Has the services listen on the address, which is "" if there is none. Called again after a failure. */
    WAITS int (*serve)(struct cloud *cloud, const char *address, bool changed, struct error *err);
};

WAITS int public_holder_start(struct cloud *cloud, const struct public_link *link); /* Borrows 'link'. */
bool public_holder_holds(const struct cloud *cloud);
bool public_holder_has_held_since(const struct cloud *cloud, int64_t time); /* Without a break. */
WAITS void public_holder_stop(struct cloud *cloud); /* Gives the address back. Accepts a missing start. */

#endif
