/* admin/policies/growth.h - the calls that make a grown cluster safer: more replicas of the metadata, another
 * default policy, other policies for buckets, and the removal of a policy. */
#ifndef ADMIN_POLICIES_GROWTH_H
#define ADMIN_POLICIES_GROWTH_H

#include <jansson.h>

#include "cluster/cloud_private.h"
#include "proto/cluster.pb-c.h"

/* The request's member names a policy of the cluster. NULL: it does not, and 'err' has -ENOENT. */
const struct policy *growth_policy(const struct cloud *cloud, const json_t *request, const char *member,
                                   struct error *err);
/* Rows stay on the index ring of 'rows', which must be as safe as the status says that 'to' is. */
int growth_check_metadata(struct cloud *cloud, const struct policy *rows, const struct policy *to,
                          struct error *err);
uint64_t growth_bytes_s(void *ctx); /* Of a cloud: the limit of a migration; 0: paused. */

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
/* For a bucket that needs blobs of a policy, whatever its project and its own policy: -EBUSY with its name, or
 * another failure. With 'migrate', its objects will leave the policies that are being removed. */
WAITS int growth_bucket_in_way(struct cloud *cloud, const uint8_t id[SHARD_ID_BYTES], bool migrate,
                               struct error *err);
/* Migrates the buckets of all projects that have a policy, also past those that fail. 'to' NULL: fails with the
 * name of the first. */
WAITS int growth_migrate_all(struct cloud *cloud, const struct policy *from, const struct policy *to,
                             struct error *err);

/* growth_removal.c */

/* POST /cluster/remove-policy {"policy"}, and "to" unless it is unused */
WAITS int growth_remove_policy(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                               struct error *err);
WAITS json_t *growth_removals(struct cloud *cloud); /* Those under way. */
int growth_start_removals(struct cloud *cloud);     /* May be repeated. */

#endif
