/* S3's side of replication: the ReplicationConfiguration document, and requests that bring replicas. */
#ifndef PROXY_S3_REPLICATION_H
#define PROXY_S3_REPLICATION_H

#include "proxy/replication/replicator.h"
#include "proxy/s3/call.h"

enum { REPLICATION_RULES_MAX = 1000, REPLICATION_ID_MAX = 255 };

/* Everything is in the arena. 'shown' gets the document for GetBucketReplication. 0, S3_*, -ENOMEM. Pure. */
int replication_parse(struct arena *arena, struct slice document, Rs__ReplicationRules **ret_rules,
                      const char **ret_role_target, struct text *shown, struct error *err);

/* REPLICA_HEADER. Pure. */
bool replica_header_parse(struct slice text, uint8_t ret_version[VERSION_BYTES], uint64_t *ret_us);
/* What the request's REPLICA_HEADER says, if the requester may 'action'; NULL if it has none. */
int s3_replica_read(struct s3_call *c, const struct container *container, enum s3_action action,
                    Rs__ObjectReplication **ret_replica);
/* For an edit of 'part' that another cluster made at 'time_us'. -EALREADY: one that was made later is here. */
int s3_replica_edit(struct arena *arena, Rs__ObjectMeta *meta, enum replica_part part, uint64_t time_us);
/* x-amz-replication-status */
void s3_reply_replication(struct s3_call *c, const Rs__ObjectMeta *meta);

#endif
