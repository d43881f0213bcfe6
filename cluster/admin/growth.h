/* cluster/admin/growth.h - the calls that make a grown cluster safer: more replicas of the metadata, another
 * default policy, and other policies for buckets. */
#ifndef CLUSTER_ADMIN_GROWTH_H
#define CLUSTER_ADMIN_GROWTH_H

#include <jansson.h>

#include "cluster/cloud_private.h"

/* The request's member names a policy of the cluster. NULL: it does not, and 'err' has -ENOENT. */
const struct policy *growth_policy(const struct cloud *cloud, const json_t *request, const char *member,
                                   struct error *err);
int growth_check_releases(const struct cloud *cloud, struct error *err);

/* POST /cluster/raise-metadata {"policy"} */
WAITS int growth_raise_metadata(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                                struct error *err);
/* POST /cluster/set-default {"policy"} */
WAITS int growth_set_default(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                             struct error *err);

/* growth_buckets.c. An answer with "after" is a page; the next request passes that on. */

/* GET /migrations/accounts */
int growth_accounts(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
/* POST /migrations {"policy", "account"}, and "bucket" or "from" */
WAITS int growth_migrate(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
/* GET /migrations */
WAITS int growth_migrations(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                            struct error *err);
/* On a proxy: works on migrations, from the cluster's first one on. */
int growth_follow_migrations(struct cloud *cloud);

#endif
