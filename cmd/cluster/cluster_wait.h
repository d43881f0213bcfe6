/* cmd/cluster/cluster_wait.h - the waits of planned work, which end at their limit or at a signal. */
#ifndef CMD_CLUSTER_CLUSTER_WAIT_H
#define CMD_CLUSTER_CLUSTER_WAIT_H

#include <stdbool.h>
#include <stdint.h>

/* From now on SIGINT, SIGTERM and SIGHUP end every wait instead of the process. A repeated signal ends the process. */
void wait_catch_signals(void);
int wait_signal(void); /* The one that came; 0: none. */

int64_t wait_deadline(uint64_t seconds);
bool wait_goes_on(int64_t deadline_ms);
void wait_pause(int64_t ms);

#endif
