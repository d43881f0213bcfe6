/* control/etcd_compact.h - dropping etcd's history ahead of its own schedule. */
#ifndef CONTROL_ETCD_COMPACT_H
#define CONTROL_ETCD_COMPACT_H

#include "control/store.h"

/* Drops the history before '*revision', unless that is 0, and sets it to the member's present revision for the next
 * call. Watches that lag by more than the time between two calls read everything anew. */
WAITS int control_etcd_compact(struct control *control, const char *url, uint64_t *revision);

#endif
