/* Sends what buckets and containers owe to targets: S3 replication and Swift's container sync.
 *
 * One proxy at a time holds the lease of a target's queue, and works on many names at once, but on one name with one
 * task. Writers only add to the queue (proxy/object/replication.h), so a target never holds them up. */
#ifndef PROXY_REPLICATION_REPLICATOR_H
#define PROXY_REPLICATION_REPLICATOR_H

#include "base/json.h"
#include "proxy/object/replication.h"
#include "proxy/backup/target/client.h"

/* "VERSION MICROSECONDS" on a request: it brings that version of that time, or an edit made at that time.
 * Ringstack honours it; other S3 servers ignore it. */
#define REPLICA_HEADER "x-amz-ringstack-replica"

struct identity;
struct kms;
struct replicator;

/* Everything is the control loop's, and borrowed for the replicator's life. */
struct replicator_options {
    struct event_queues *queues;
    struct object_service *objects;
    struct targets *targets;
    struct identity *identity;
    struct kms *kms;
};
/* Spawns its tasks into the env's group. '*ret_replicator' is set even if that fails. */
int replicator_start(const struct replicator_options *options, struct replicator **ret_replicator,
                     struct error *err);
/* Requests under way get until the deadline. Accepts NULL. */
WAITS void replicator_stop(struct replicator *replicator, int64_t deadline);
struct replicator *replicator_free(struct replicator *replicator); /* After its tasks ended; accepts NULL. */

/* Any loop. */
struct targets *replicator_targets(const struct replicator *replicator);
/* The project ID in an account's name, in the arena. NULL: no memory. */
const char *replication_project(struct slice account, struct arena *arena);

/* The signature in X-Container-Sync-Auth, as hex digits. 'path' is percent-encoded. Pure; -ENOMEM. */
struct sync_signed {
    struct slice method, path, timestamp, nonce, user_key;
};
enum { SYNC_SIGNATURE_SIZE = 41 };
int sync_signature(const char *realm_key, const struct sync_signed *request,
                   char ret_hex[SYNC_SIGNATURE_SIZE]);

/* Comparisons of replicas with their sources, and the claims that outlive their projects. */

/* Queues a comparison with each of the bucket's destinations. -ENOENT: it has none. On the control loop. */
WAITS int replication_resync(const struct replicator *replicator, const struct container *container,
                             struct error *err);
/* For health: {"subject_kind", "subject_id", "cause"} for each target whose replicas were not all compared in time.
 * Accepts NULL. On the control loop. */
json_t *replication_overdue(const struct replicator *replicator);
/* Frees the destination buckets of projects that were deleted. Any loop. */
WAITS int replication_release_claims(const struct replicator *replicator);

#endif
