/* Freezes guests' file systems for a proxy, and thaws them by itself if that proxy or this process dies.
 *
 * A file in the host's directory names each guest that may be frozen, from before the freeze until after the thaw. */
#ifndef COMPUTE_SERVER_FREEZE_H
#define COMPUTE_SERVER_FREEZE_H

#include <stdbool.h>

#include "base/error.h"

enum { FREEZE_MAX_S = 30 };

struct nova;

/* After nova_host_start(). Thaws what an earlier process left frozen. */
WAITS int freezer_start(struct nova *nova, struct error *err);
/* Thaws all. When no other call is running; accepts a missing start. */
WAITS void freezer_stop(struct nova *nova);

/* For FREEZE_MAX_S at most. -ENOSYS: no agent answers in the guest. */
WAITS int freezer_freeze(struct nova *nova, const char *server_id, struct error *err);
/* True if the guest was frozen from freezer_freeze() until now. A thaw that fails is repeated in the background. */
WAITS bool freezer_thaw(struct nova *nova, const char *server_id);

#endif
