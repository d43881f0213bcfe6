/* control/poll.h - cheap reads for periodic jobs that mostly find nothing new. */
#ifndef CONTROL_POLL_H
#define CONTROL_POLL_H

#include "control/store.h"

enum { CONTROL_POLL_LAG_MS = 2000 };

/* Runs the job, and returns its result. The job's reads may be answered from memory. They then show the store as it was
 * at most CONTROL_POLL_LAG_MS ago, with all that this process has read or written. */
WAITS int control_poll(struct control *control, int (*job)(void *ctx), void *ctx);

#endif
