/* cluster/members/census.h - counts the members in the control store, and decides whether more may come. */
#ifndef CLUSTER_MEMBERS_CENSUS_H
#define CLUSTER_MEMBERS_CENSUS_H

#include "cluster/members/cluster_members.h"

/* A change of the members. */
struct admission {
    const Rs__ClusterNode *node; /* That joins; NULL: none. */
    uint32_t dead;               /* A node that is removed first, with its drives; 0: none. */
    uint32_t drives;             /* New ones. */
    bool replaces_drive;         /* The new one does. */
    uint32_t lowest_drive_id;
};

struct census {
    uint32_t node_next, device_next; /* The first ids that were never used. */
    uint32_t nodes, devices;         /* Present ones. */
    /* Present nodes, or 0: */
    uint32_t there;    /* It has the address of the joining one. */
    uint32_t namesake; /* It has its compute name. */
};

/* -E_LIMIT: there is no room. */
WAITS int census_admit(struct control *control, const struct admission *admission, struct arena *arena,
                       struct census *ret, struct error *err);

#endif
