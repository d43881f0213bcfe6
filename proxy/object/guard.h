/* What a container's configuration forbids, for every API: Block Public Access, disabled ACLs and quotas.
 *
 * Bucket policies need to know the requester, and are evaluated in proxy/s3/guard.h. Pure functions. */
#ifndef PROXY_OBJECT_GUARD_H
#define PROXY_OBJECT_GUARD_H

#include "base/error.h"
#include "base/slice.h"
#include "proto/object.pb-c.h"

/* As metadata these are the owner's quota, and as documents the one that only an administrator sets. */
#define GUARD_QUOTA_BYTES "quota-bytes"
#define GUARD_QUOTA_COUNT "quota-count"

struct public_access_block {
    bool block_acls;       /* New public ACLs are refused. */
    bool ignore_acls;      /* Public grants do not count. */
    bool block_policy;     /* New public policies are refused. */
    bool restrict_buckets; /* Under a public policy only the owner's project has access. */
};
struct public_access_block guard_public_block(const Rs__ContainerConfig *config);

/* Object ownership is BucketOwnerEnforced: no ACL of the container or its objects counts. */
bool guard_acls_disabled(const Rs__ContainerConfig *config);
/* Do grants to everybody, or to every user, count? */
bool guard_public_acls_count(const Rs__ContainerConfig *config);

/* Does a cleaned X-Container-Read or X-Container-Write list admit everybody? Anybody can send any Referer. */
bool guard_list_is_public(struct slice list);
/* -E_FORBIDDEN if the container may not be given this list. */
int guard_check_list(const Rs__ContainerConfig *config, struct slice list, struct error *err);

/* The lower of the owner's and the administrator's quota of that name. UINT64_MAX: there is none. */
uint64_t guard_quota(const Rs__ContainerConfig *config, struct slice name);
/* Only an administrator may delete such a container: a new one of that name would have no quota. */
bool guard_has_imposed_quota(const Rs__ContainerConfig *config);
#define GUARD_QUOTA_KEEPS_BUCKET "An administrator must remove this bucket's quota before it can be deleted."

#endif
