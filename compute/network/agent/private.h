/* compute/network/agent/private.h - what agent.c, metadata.c and records.c share. */
#ifndef COMPUTE_NETWORK_AGENT_PRIVATE_H
#define COMPUTE_NETWORK_AGENT_PRIVATE_H

#include "compute/network/agent/carrier.h"
#include "compute/network/agent/gate.h"
#include "compute/network/agent/maker.h"
#include "compute/network/sealed.h"

struct network_agent {
    struct network_agent_options options;   /* Its own copy. */
    struct env                  *env;
    struct mirror               *mirror;
    const struct neutron_site   *site;
    struct mirror_listener       listener;
    struct maker                 maker;
    struct credit                nftables;  /* Taken for each job that uses nftables, but for the gate's. */
    struct balancer             *balancers; /* Of balancer.c, */
    struct event                 balancers_news;
    struct sealed_key            key;       /* Opens the secrets of what this host carries. */
    struct want                 *want;      /* Of the last round; NULL: there was none. */
    uint64_t                     generation;   /* Of the mirror, then. */
    const struct interest       *interest;  /* Of the newest round, finished or not; NULL: every change counts. */
    uint64_t                     concerned; /* The generation of the last change that counted. */
    uint32_t                     rounds;
    int64_t                      spent;     /* On the loop, in the last round; nanoseconds. */
    int64_t                      alive;     /* When the last sign of life was given; 0: none yet. */
    int                          heartbeat_rc;
    int64_t                      heartbeat_wanted;   /* One that begins after this time. */
    gate_state_fn                gate_of;   /* May be NULL. */
    void                        *gate_ctx;
    struct text                  meters;    /* Metrics of routers, since the last round. */
    struct error                 trouble;   /* Of the last round. */
    struct tap_request          *tap_requests;
    struct event                 news;
    struct event                 claims_news;
    struct event                 unreported;   /* A round has ended. */
    struct event                 round_ended, tunnels_seen;   /* For the tasks of vpn.c, */
    struct charon               *charons;   /* as are the routers with tunnels, */
    bool                         tunnels_busy;   /* and whether a worker has them now. */
    uint64_t                     released;  /* handover_awaited(), as the last round began. */
    bool                         leaving;   /* It is about to stop, and takes nothing new. */
    bool                         fenced;    /* This host is cut off. */
    struct carriers              carriers;
    struct gateway              *gateways;  /* Of gateways.c. */
    struct waitq                 moved;     /* A round ended. */
    struct task_group            tasks;
    struct arena                 arena;
    char                         path[WANT_NAME_MAX + 16];   /* Of the namespace of taps; "": the process's own. */
};

/* Is all there that the port needs? */
bool network_port_made(const struct network_agent *agent, const struct want_port *port);
/* And does it reach the rest of its network? */
bool network_port_works(const struct network_agent *agent, const struct want_port *port);

/* metadata.c: servers on the sockets that the maker made, and the end of those whose namespace went. */
WAITS void network_metadata_sync(struct network_agent *agent);
WAITS void network_metadata_close(struct made *made);

/* meter.c: takes over what the maker counted. */
void network_meters_sync(struct network_agent *agent);

/* records.c: what the agent says in the records. Rounds never wait for that, for they must go on without the control store. */
WAITS void network_records_alive(struct network_agent *agent, bool probes, const char **unreachable, size_t count);   /* Copies the names before it waits. */
WAITS void network_records_report(void *agent);   /* A task: status of ports. */

/* balancer.c: a task that runs the load balancers; and their end, after that task's. */
WAITS void network_balancers_run(void *agent);
WAITS void network_balancers_stop(struct network_agent *agent);

/* peers.c: a task that sends heartbeats, probes the other hosts and fences this one. */
WAITS void network_peers_run(void *agent);

#endif
