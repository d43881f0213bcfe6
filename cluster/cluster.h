/* cluster/cluster.h - the machines of a cluster: what this process knows of them, and what operators are told.
 *
 * Each process asks every other one how it is, once a second (cluster_nodes.c has the task): that is the failure detector. A node that
 * answers nothing is down, and so are its devices; who writes goes by that, but a wrong guess costs time only, never data. */
#ifndef CLUSTER_CLUSTER_H
#define CLUSTER_CLUSTER_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"

struct cloud;
struct rpc;

enum {
    NODE_VERSION_MAX = 32,
    NODE_CLOCK_WARN_MS = 500   /* Clocks further apart are reported. */
};
enum node_role { NODE_CONTROL = 1, NODE_STORAGE = 2, NODE_PROXY = 4, NODE_COMPUTE = 8 };

/* The certificate in use that expires first. */
struct node_certificate {
    int64_t expires_s;               /* Since 1970; 0: there is none. */
    char    file[128];
};

struct node_view {
    struct node_certificate certificate;
    bool     up, ready;
    bool     current;                /* readiness_current() there. */
    int64_t  heard;                  /* env_now() at its last status; 0: none came. */
    bool     clock_off;              /* And that was logged. */
    uint32_t roles;                  /* Bits; 0: it never answered. */
    uint32_t rooms_heard;            /* As its status has it. */
    uint32_t worse;                  /* Answers since the one that 'offset_ns' is from. */
    int64_t  since_ms;               /* Wall clock of the last change of 'up'; 0: there was none. */
    int64_t  silent_since;           /* env_now() at the first question in a row without an answer; 0: the last had one. */
    int64_t  silent_ns;              /* From then to the last such question. */
    int64_t  started_ms;             /* By its clock. */
    int64_t  offset_ns, trip_ns;     /* Its clock less ours, give or take half the round trip. */
    char     version[NODE_VERSION_MAX], commit[NODE_VERSION_MAX];
    uint64_t data_free, data_total;  /* Bytes, where its data directory is; 0: it has not told. */
};
uint32_t cluster_first_proxy(const struct cloud *cloud);   /* The lowest ID of the proxies that are up; 0: there is none. */

/* Before calls may come in: this node tells others about itself. */
void cluster_nodes_init(struct cloud *cloud, struct rpc *rpc);
/* Asks a node, by its place in the plan; is it up? */
WAITS bool cluster_ask_node(struct cloud *cloud, uint32_t place);
struct cloud_plan;
bool cluster_left(const struct cloud_plan *plan, uint32_t node);   /* Was it removed, while this process ran? */
bool cluster_is_member(const struct cloud_plan *plan, uint32_t node);
uint32_t cluster_own_roles(const struct cloud_plan *plan);
void     cluster_note_expiry(struct cloud *cloud);   /* Reads the certificates again. */
/* The same of this node itself. */
struct node_view cluster_own_view(const struct cloud *cloud);

#define CLUSTER_COPY_NAME "control-copy"   /* On each drive: cloud_copy.c. */

#endif
