/* cluster/kept_ring.h - the newest index rings, in the data directory (docs/formats/control-dump.md).
 *
 * A drive that has adopted an index ring refuses older ones for good, so a restore of the control store must find that
 * ring. The control-copy takes many reads of the store to follow a change. This writes the one record at once. */
#ifndef CLUSTER_KEPT_RING_H
#define CLUSTER_KEPT_RING_H

#include "cluster/cloud_private.h"

/* Call it before the ring is used. 'entry' is its record. A failure is logged: the cloud has to go on. */
WAITS void cloud_keep_ring(struct cloud *cloud, const struct control_entry *entry, const struct ring *ring);

/* cloud_plan.c: cloud_write_file() for any bytes. */
WAITS int cloud_write_bytes(struct cloud *cloud, const char *name, struct slice bytes, struct error *err);

#endif
