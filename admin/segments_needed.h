/* admin/segments_needed.h - storage nodes ask a proxy whether a virtual disk needs a segment, before they
 * report it as lost. Only proxies may read a disk's journals. */
#ifndef ADMIN_SEGMENTS_NEEDED_H
#define ADMIN_SEGMENTS_NEEDED_H

#include "proxy/block/disk/needs.h"

struct blob_owner;
struct cloud;
struct cloud_loop;

void segments_needed_init(struct cloud *cloud, struct rpc *rpc); /* For each end; the control loop serves. */

/* disk_needs(), from any loop of any storage node. */
WAITS int segments_needed(struct cloud_loop *loop, struct disk_question *question, int64_t deadline);

/* For mend_options.current: would the loss of this blob lose acknowledged data? */
WAITS int blob_needed(void *loop, const uint8_t blob[BLOB_ID_BYTES], const struct blob_owner *owner,
                      bool *ret_needed);

#endif
