/* cluster/drives/erase.h - removes drives from the cluster, and erases those that work.
 *
 * Only a drive's own node can prove that nothing on it is needed. The node records that proof as 'erase', in the same
 * write as 'left'. No other drive is ever erased: one that was removed while it was away may have the last copy. */
#ifndef CLUSTER_DRIVES_ERASE_H
#define CLUSTER_DRIVES_ERASE_H

#include <jansson.h>

#include "cluster/cluster.h"

/* The report of a removal: {"drives": [{"id", "path", "erased", "why", "percent", "free_space_kept"}], "erasing": false}.
 * NULL: no memory. */
json_t *erase_report_new(void);
bool erase_report_goes_on(const json_t *report);
/* Drops the report of a call that ends with 'rc'. Once a failed erasure was told for good, the next call tries it again. */
void erase_report_end(struct cloud *cloud, json_t *report, int rc);
void erase_report_kept(json_t *report, uint32_t id, const char *path, const char *why);

/* Removes a drive of this node, which no ring uses, and adds it to the report. If that then says "erasing", the erasure
 * goes on, and another call waits for it. -EAGAIN: the drive has data to move. -E_DEVICE: it is removed, but the erasure failed. */
WAITS int erase_remove_drive(struct cloud *cloud, uint16_t id, json_t *report, struct error *err);

/* At a node's start: goes on with erasures that were interrupted. */
int erase_resume(struct cloud *cloud);

#endif
