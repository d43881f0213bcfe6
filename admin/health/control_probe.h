/* admin/health/control_probe.h - whether the control store answers, for someone who waits to be told.
 *
 * Silence alone does not tell a lost quorum from an election or a busy machine, so a read takes CONTROL_CALL_MS to
 * fail. A probe ends sooner only with other evidence of an outage. */
#ifndef ADMIN_HEALTH_CONTROL_PROBE_H
#define ADMIN_HEALTH_CONTROL_PROBE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"

struct cloud;

enum { CONTROL_PROBE_PATIENCE_MS = 1000 /* The store always gets so long. */ };

/* Times are of env_now(), and 0 for never. */
struct control_history {
    int64_t answered_at;
    int64_t silent_at; /* When the last read began that had all its time, and got no answer. */
};

/* A linearizable read, with the codes of control/store.h. 'ret_revision' may be NULL. */
WAITS int control_probe(struct cloud *cloud, struct control_history history, uint64_t *ret_revision);

#endif
