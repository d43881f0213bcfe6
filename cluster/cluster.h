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
    uint32_t roles;                  /* Bits; 0: it never answered, or is of a version that does not tell. */
    uint32_t worse;                  /* Answers since the one that 'offset_ns' is from. */
    int64_t  since_ms;               /* Wall clock of the last change of 'up'; 0: there was none. */
    int64_t  silent_since;           /* env_now() at the first question in a row without an answer; 0: the last had one. */
    int64_t  silent_ns;              /* From then to the last such question. */
    int64_t  started_ms;             /* By its clock. */
    int64_t  offset_ns, trip_ns;     /* Its clock less ours, give or take half the round trip. */
    char     version[NODE_VERSION_MAX], commit[NODE_VERSION_MAX];
    uint64_t data_free, data_total;  /* Bytes, where its data directory is; 0: it has not told. */
    uint32_t features;               /* Bits, enum node_feature; of its last answer. */
};
enum node_feature { NODE_PIECES = 1 /* storage/row/row_pieces.h */, NODE_RINGS_GROW = 2 /* Their part power. */,
                    NODE_RESTORES_ALONE = 1 << 30 /* admin/backup/recover/kinds.h */,
                    NODE_MARKS_OUT = 32 /* rebuild.h */, NODE_ADDS_POLICIES = 64, NODE_LONG_HISTORY = 1 << 12 /* members/census.c */,
                    NODE_NAMES_ROLES = 1024 /* access.h */, NODE_LARGE_CHANGES = 16384 /* control/large_txn.h */,
                    NODE_VOTES_ADDRESS = 1 << 9 /* public_vote.h */, NODE_EXPIRES_USERS = 1 << 23 /* identity/external.h */,
                    NODE_KEEPS_CUTS = 1 << 29 /* storage/row/row_cut.h */,
                    NODE_KEEPS_REVISION = 1 << 18 /* credential_lease.h */, NODE_SHARES_DISKS = 1 << 19 /* proxy/block/disk/shared/shared.h */,
                    NODE_REPLICATES = 1 << 22 /* proxy/object/replication.h */, NODE_RECYCLES = 1 << 15 /* compute/recycle */,
                    NODE_TELLS_HEALTH = 1 << 27 /* proto/health.proto */, NODE_KNOWS_CLASSES = 1 << 24 /* drive_classes.h */,
                    NODE_RAISES_EVENTS = 131072 /* proxy/object/event.h */, NODE_CHANGES_POLICIES = 1 << 25 /* admin/policies/growth.h */,
                    NODE_SHARES_BLOBS = 1 << 20 /* storage/blob/blob_share.h */, NODE_SPREADS_HIDDEN = 1 << 21 /* Rows, over pieces. */,
                    NODE_READS_BUNDLES = 1 << 28 /* proxy/block/disk/bundle/bundle.h */ };
enum { NODE_FEATURES = NODE_KEEPS_CUTS | NODE_VOTES_ADDRESS | NODE_EXPIRES_USERS | NODE_KEEPS_REVISION | NODE_SHARES_DISKS |
                       NODE_LONG_HISTORY | NODE_PIECES | NODE_RINGS_GROW | NODE_MARKS_OUT | NODE_ADDS_POLICIES | NODE_NAMES_ROLES | NODE_LARGE_CHANGES |
                       NODE_TELLS_HEALTH | NODE_RAISES_EVENTS | NODE_SHARES_BLOBS | NODE_SPREADS_HIDDEN | NODE_KNOWS_CLASSES |
                       NODE_REPLICATES | NODE_READS_BUNDLES | NODE_RECYCLES |
                       NODE_CHANGES_POLICIES | NODE_RESTORES_ALONE };
/* Does every node of the plan have the feature? One that has not answered since this process began may not. */
bool cluster_all_have(const struct cloud *cloud, enum node_feature feature);
uint32_t cluster_first_proxy(const struct cloud *cloud);   /* The lowest ID of the proxies that are up; 0: there is none. */
/* Once the members are known: allows large changes of the control store when all of them understand those. */
int cluster_large_start(struct cloud *cloud);
/* Is no node of release 3adf6de? Unlike cluster_all_have(), it stays true while a node is down. 'ctx': the cloud. */
bool cluster_upgraded(void *ctx);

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
