/* proxy/object/whereabouts.h - which shards recurring work has to watch (storage/row/shard_watch.h) to notice the changes
 * of an account or a container. */
#ifndef PROXY_OBJECT_WHEREABOUTS_H
#define PROXY_OBJECT_WHEREABOUTS_H

#include "proxy/object/object.h"

/* The shard with the account's settings and the names of its containers. False: it is not known now. */
bool account_shard_id(struct object_service *service, struct slice account, uint8_t ret_id[SHARD_ID_BYTES]);

/* True only if a read shows that the container's own shard has all its rows. A split changes that shard first. */
WAITS bool container_is_in_one_shard(struct object_service *service, const struct container *container,
                                     int64_t deadline);

#endif
