/* Versions that were brought back from a replica. The destination has them, although this bucket never sent them.
 *
 * The first edit of such a version gives it an unconfirmed ReplicaState. The sender asks the destination, and then
 * confirms or drops that state. */
#ifndef PROXY_OBJECT_BROUGHT_BACK_H
#define PROXY_OBJECT_BROUGHT_BACK_H

#include "proxy/object/replication.h"

enum { MIGRATED_VERSION_MAX = 1024 /* S3's limit for a version ID. */ };

/* What `ringstack-migrate versions` has noted of the original. */
struct migrated_from {
    char version[MIGRATED_VERSION_MAX + 1];
    struct slice etag; /* Borrowed from the metadata. */
};

bool migrated_from_parse(struct slice text, struct migrated_from *ret_origin);
bool migrated_from_read(const Rs__ObjectMeta *meta, struct migrated_from *ret_origin);
bool may_be_brought_back(const Rs__ObjectMeta *meta);
/* Adds the unconfirmed state to such a version. NULL: no memory. */
Rs__ReplicaState *brought_back_presume(Rs__ObjectMeta *meta, const Rs__ReplicationRule *rule,
                                       struct arena *arena);
/* The edits of such a version that have not gone to the destination, for lack of a state. Bits of enum replica_part. */
uint32_t brought_back_unsent(const Rs__ObjectMeta *meta, const Rs__ReplicationRule *rule);

#endif
