/* tools/sim/site_machine.h - the kernel and the hypervisor of a simulated compute host, and its guests.
 *
 * They outlive the node's process, but not a power cut. A guest writes a counter to its disk, which is a real one.
 * The run fails when a guest is destroyed without cause, when a disk has two writers, or when a write is lost. */
#ifndef SIM_SITE_MACHINE_H
#define SIM_SITE_MACHINE_H

#include "base/ip.h"
#include "compute/server/hypervisor/hypervisor.h"

enum { SITE_SERVERS = 4, SITE_ROUTERS = 2, SITE_GUEST_MIB = 1024, SITE_NAME_MAX = 16 };

/* What is true of a server, on whichever host. */
struct site_server {
    uint32_t boots, crashes;
    uint32_t writer;       /* The latest boot that has had a write acknowledged. */
    uint64_t counter;      /* The last value that a guest began to write. */
    uint64_t acknowledged; /* The highest one that it has been told is on the disk. */
    uint64_t writes;
};

struct site_guest {
    enum guest_state state;
    uint32_t boot;
    int64_t wrote_at;
    bool forfeit; /* Its host has been away for so long that the server may run elsewhere. */
};

struct site_machine {
    bool off;
    bool unplugged;   /* From the external network. */
    bool broken;      /* No guest starts. */
    bool was_stopped; /* Its node has stopped in order while it had the control store, and is not back. */
    int64_t gate;     /* Its deadline; TASK_FOREVER: there is none. */
    bool tap[SITE_SERVERS], router[SITE_ROUTERS];
    uint64_t revision[SITE_ROUTERS]; /* A claim with a later one disconnects the router; 0: none does. */
    bool yielded[SITE_ROUTERS];
    struct site_guest guest[SITE_SERVERS];
};

/* What a node's process has of the compute role. */
struct site_host {
    char name[SITE_NAME_MAX], tunnel_ip[IP_TEXT_MAX];
    struct cinder *cinder; /* Not among the services, since health would then count by project. */
    struct lease *lease;
    struct network_agent *agent;
    const struct hypervisor_options *hypervisor; /* NULL: none runs. */
    uint32_t echoes;                             /* A bit for each node whose reply is waiting. */
};

enum site_record {
    SITE_SERVER,
    SITE_DISK,
    SITE_PORT, /* These three by server, the others by router. */
    SITE_ROUTER,
    SITE_NETWORK,
    SITE_SUBNET,
    SITE_INTERFACE,
    SITE_GATEWAY
};
char *site_id(enum site_record kind, uint32_t number, char out[UUID_TEXT_MAX]); /* Returns 'out'. */
struct ip site_tunnel_ip(uint32_t node);

struct site_node;
void site_machines_stand_in(bool on);
void site_machine_cut_power(struct site_machine *machine);
bool site_gate_passes(const struct site_node *node);
bool site_router_forwards(const struct site_node *node, uint32_t router); /* Whether or not it has a link. */
void site_crash_guest(struct site_node *node, uint32_t server);           /* One that runs. */
/* In the place of the NBD server: tasks of a process, by which its machine's guests reach their disks. */
int site_serve_disks(struct env *env);

#endif
