/* cluster/members/cluster_members.h - nodes and drives as records of the control store.
 *
 * With `members = stored` in its configuration a node knows only itself and where the control store is; the rest it reads there, and
 * learns by a watch what comes later. Nodes and drives enter the plan while the process runs, and keep their place while they are present. */
#ifndef CLUSTER_MEMBERS_CLUSTER_MEMBERS_H
#define CLUSTER_MEMBERS_CLUSTER_MEMBERS_H

#include "base/uuid.h"
#include "cluster/cluster.h"
#include "control/store.h"
#include "proto/cluster.pb-c.h"

enum {
    MEMBERS_TRIES = 16,             /* Of a transaction that somebody else was quicker than. */
    MEMBER_KEY_MAX = 96,
    MEMBER_DRIVES_MAX = 100,        /* That are added at once. */
    TOKEN_SECRET_BYTES = 16,
    TOKEN_TTL_S = 3600,             /* So long a join token is good, unless something else is asked for. */
    TOKEN_TTL_MAX_S = 7 * 24 * 3600
};
enum { MEMBER_WEIGHT = 100, MEMBER_WEIGHT_MAX = 1000000 };
#define MEMBER_SETTINGS "cluster/settings"
#define JOIN_TOKEN_PREFIX "cluster/token/"
#define CREDENTIALS_NODE "cluster/credentials"   /* With stored members: which proxy makes the first users. */

/* Reads settings, nodes and drives into the plan, and follows them from then on. The control role waits until the machines that the first
 * rings are to be made of are there. Does nothing when the configuration lists the members. */
WAITS int cluster_members_load(struct cloud *cloud, struct error *err);

/* --- What commands and the join service change. 'control' may be one that was opened for this alone. --- */
struct new_member {
    Rs__ClusterNode     node;       /* Its id is given when it is 0; node.base must be initialised. Strings are the caller's. */
    const char *const  *drives;     /* Paths. */
    uint32_t            drive_count;
    uint32_t            weight;
    bool                by_size;    /* 'weight' is only for drives of unknown size. */
    uint64_t            sizes[MEMBER_DRIVES_MAX];   /* In bytes; 0: unknown. */
    const char         *classes[MEMBER_DRIVES_MAX]; /* NULL: to be detected. */
    double              weight_per_byte;            /* Of the cluster; 0: the largest of these drives gets MEMBER_WEIGHT. */
    bool                may_rename; /* A compute name that is taken gets the node's id appended, */
    char                renamed[MEMBER_KEY_MAX];   /* here; "": it was free. */
};
/* cluster_weights.c */
uint32_t member_drive_weight(const struct new_member *member, uint32_t drive);
uint32_t member_weight(double weight_per_byte, uint64_t size_bytes);
double   cluster_weight_per_byte(const struct cloud *cloud);   /* 0: no drive's size is known. */
/* Gives ids that were never used, for the node and its drives, and writes all of it at once. */
WAITS int members_add(struct control *control, struct new_member *member, struct error *err);
/* Would the limits allow that, once the node 'dead' is removed? */
WAITS int members_check_room(struct control *control, const struct new_member *member, uint32_t dead, struct arena *arena, struct error *err);
struct cloud_device;
/* Another drive has the place of this one from now on. Its id was never used, and is not below 'from'. */
WAITS int members_replace(struct cloud *cloud, const struct cloud_device *old, uint32_t from, const char *drive_class, struct error *err);
/* The drive is in this node now, with all that it holds. */
WAITS int members_carry_drive(struct control *control, uint16_t device, uint32_t node, const char *path, struct error *err);
/* A node's record, also of one that left, in the arena. 'ret_revision' may be NULL. -ENOENT. */
WAITS int members_node(struct control *control, uint32_t node, struct arena *arena, Rs__ClusterNode **ret_record, uint64_t *ret_revision, struct error *err);
WAITS int members_change_node(struct control *control, const Rs__ClusterNode *record, uint64_t revision, struct error *err);
WAITS int members_settings(struct control *control, const Rs__ClusterSettings *settings, struct error *err);
/* 'roles': that it grants, and that are wanted of it. */
WAITS int members_token(struct env *env, struct control *control, uint32_t seconds, uint32_t roles, char ret_secret[2 * TOKEN_SECRET_BYTES + 1], struct error *err);
WAITS int members_check_token(struct env *env, struct control *control, const char *secret, uint32_t roles, struct error *err);   /* -E_UNAUTHORIZED */

/* May this machine stop being a member? -EBUSY: the rings use it; -EAGAIN: it soon may; -E_CONFLICT: it never can. */
WAITS int cluster_check_removal(struct cloud *cloud, uint32_t node, struct error *err);
WAITS int cluster_remove(struct cloud *cloud, uint32_t node, struct error *err);   /* After that check. */
/* Do the rings put nothing on this drive; or, with RING_NONE, on any of this node? They are read from the store: those of this process may be
 * older, or not there yet. -EBUSY: they do. */
WAITS int cluster_check_unused(struct cloud *cloud, uint32_t node, uint16_t device, struct error *err);
/* cluster_holds.c: has this machine, or this drive of it, nothing that may be nowhere else? -EAGAIN: it has, for now. */
WAITS int cluster_holds_nothing(struct cloud *cloud, uint16_t device, struct error *err);
WAITS int members_remove(struct control *control, uint32_t node, struct error *err);
WAITS int members_remove_drive(struct control *control, uint16_t device, struct error *err);
/* Was it removed, by itself or with its node? The plan can't tell that from a drive that it has yet to hear of. */
WAITS int members_drive_left(struct control *control, uint16_t device, bool *ret_left, struct error *err);

#endif
