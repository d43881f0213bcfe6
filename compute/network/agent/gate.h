/* A dead man's switch in the kernel: the guests, routers and load balancers of this host are connected only
 * until a deadline, whatever becomes of this process. compute/server/life/lease.c moves the deadline. */
#ifndef COMPUTE_NETWORK_AGENT_GATE_H
#define COMPUTE_NETWORK_AGENT_GATE_H

#include "compute/network/agent/agent.h"

/* The gate only marks frames. The agent's table drops the frames that have this mark. */
#define GATE_MARK "0x72700000"

enum { GATE_LATE_MS = 1000 }; /* The gate closes at most so long after its deadline. */

/* 'until' is a time of env_now(), which may have passed; TASK_FOREVER removes the gate. After a failure the
 * old deadline holds. One call at a time. */
WAITS int network_gate_set(struct network_agent *agent, int64_t until, struct error *err);
/* The same without an agent, for a gate that exists. 'netns' is as in its options. */
WAITS int network_gate_move(struct env *env, const char *netns, int64_t until, struct error *err);
/* The deadline that the kernel has, whichever process set it. TASK_FOREVER: there is no gate. */
WAITS int64_t network_gate_deadline(struct env *env, const char *netns);
/* Or there is none. False also if the kernel cannot be asked. */
WAITS bool network_gate_is_open(struct network_agent *agent);
/* A round ends also when it has failed, so the kernel is asked. -EBUSY: a port that has left still has its link. */
WAITS int network_gate_check_links(struct network_agent *agent, struct error *err);
/* Waits until this host has dropped the ports and routers that were taken from it before the call. */
WAITS int network_gate_catch_up(struct network_agent *agent, int64_t deadline, struct error *err);

/* Of another host, whose kernel last answered a probe at 'heard_at'. */
enum gate_state {
    GATE_ATTENDED,   /* Or it has none. When it is silent, it is dead or has stopped its HA routers. */
    GATE_UNATTENDED, /* Open, without a node that would stop them: silence proves nothing. */
    GATE_CLOSED,     /* It counts as unreachable, although its kernel may answer. */
};
typedef enum gate_state (*gate_state_fn)(void *ctx, const char *host, int64_t heard_at);
void network_gate_watch(struct network_agent *agent, gate_state_fn state_of, void *ctx);

#endif
