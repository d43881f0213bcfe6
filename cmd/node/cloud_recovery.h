/* cmd/node/cloud_recovery.h - the recovery key of `ringstack dev`. */
#ifndef CMD_NODE_CLOUD_RECOVERY_H
#define CMD_NODE_CLOUD_RECOVERY_H

#include "cluster/cloud_private.h"

#define RECOVERY_KEY_FILE "recovery-key" /* In the data directory. */

/* Gives a cloud without a recovery key the one in that file, which is made if need be. */
WAITS int cloud_recovery_key_file(struct cloud *cloud, struct error *err);

#endif
