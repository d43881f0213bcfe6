/* compute/network/agent/monitor.h - notices changes in a namespace from the kernel's notifications.
 *
 * A notification only says "look again": the reconciler reads the state itself, so an overflow loses
 * nothing. No call blocks. One thread at a time. */
#ifndef COMPUTE_NETWORK_AGENT_MONITOR_H
#define COMPUTE_NETWORK_AGENT_MONITOR_H

#include <stdbool.h>
#include <sys/types.h>

enum monitor_source { MONITOR_LINKS, MONITOR_QUEUES, MONITOR_RULES, MONITOR_SERVER, MONITOR_SOURCES };

struct monitor;
/* Watches the calling thread's namespace, and keeps it alive. With 'bridges' it follows the forwarding
 * database and traffic control, without it addresses and routes. NULL: see errno. */
struct monitor *monitor_open(bool bridges);
struct monitor *monitor_open_rules(void); /* The same for MONITOR_RULES alone. */

/* These accept NULL. */
struct monitor *monitor_close(struct monitor *monitor);  /* Returns NULL. */
int monitor_namespace(const struct monitor *monitor);    /* A borrowed descriptor; -1: none. */
void monitor_server(struct monitor *monitor, pid_t pid); /* Watches for its exit; 0: for nobody's. */
bool monitor_poll(struct monitor *monitor);              /* Did a notification arrive since the last call? */
bool monitor_take(struct monitor *monitor, enum monitor_source source); /* Likewise, of one source. */

/* Logs and counts that 'what' was changed behind the agent's back, and restored. */
void monitor_repaired(const char *space, const char *what);

#endif
