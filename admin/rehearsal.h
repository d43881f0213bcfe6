/* admin/rehearsal.h - whether this cloud is a rehearsal, which has no way out (docs/design/backups.md).
 *
 * A cloud becomes one only while its proxies and compute hosts restart, and stays one. */
#ifndef ADMIN_REHEARSAL_H
#define ADMIN_REHEARSAL_H

#include "cluster/cloud_private.h"

/* On a proxy or a compute host. */
WAITS int rehearsal_read(struct cloud *cloud, bool *ret_is, struct error *err);
/* -E_CONFLICT in a rehearsal. 'what' ends the sentence, as "sends no alerts" does. */
WAITS int rehearsal_refuse(struct cloud *cloud, const char *what, struct error *err);
/* Before a proxy serves. The address may be the real cloud's, and only its holder orders certificates. */
WAITS int rehearsal_drop_public_address(struct cloud *cloud, struct error *err);

#endif
