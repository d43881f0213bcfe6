/* compute/placement/candidate.h - ways to satisfy a request for resources: which providers would give what.
 *
 * A request has groups. One without a suffix may be satisfied by several providers of a tree; each other one by a single provider. A tree may use what
 * providers with the trait MISC_SHARES_VIA_AGGREGATE have, when one of its providers is in an aggregate with them. */
#ifndef COMPUTE_SERVER_PLACEMENT_CANDIDATE_H
#define COMPUTE_SERVER_PLACEMENT_CANDIDATE_H

#include "compute/placement/private.h"

enum {
    CANDIDATE_GROUPS_MAX = 32,
    CANDIDATE_SLOTS_MAX = 64,        /* Providers to be chosen: one for each group, and one for each resource of the group without a suffix. */
    CANDIDATES_MAX = 1000,           /* That are answered; */
    CANDIDATE_STEPS_MAX = 200000     /* tries to find them: then the search ends with what it has. */
};

struct candidate_request {
    struct wish       groups[CANDIDATE_GROUPS_MAX];
    uint32_t          group_count;
    struct wish_names root;          /* Traits of the tree's root. */
    bool              isolate;       /* No two groups with suffixes have one provider. */
    struct wish_set   subtrees[CANDIDATE_GROUPS_MAX];   /* Suffixes of groups of which one's provider must be above the others'. */
    uint32_t          subtree_count;
    uint32_t          limit;
    bool              flat;          /* At most one provider of a tree: for old clients. */
};
/* Where each thing comes from: for each slot its group, its resource (NULL: all of the group), and the provider. Borrowed for the call. */
struct candidate_slot {
    const struct wish           *group;
    const struct placement_need *need;
    const Rs__PlacementProvider *provider;
};
/* Calls found() for each candidate; it returns false when it has that one already, and it does not count. -ENOMEM. */
typedef bool (*candidate_fn)(void *arg, const struct candidate_slot *slots, uint32_t count);
int candidates_find(const struct mirror *mirror, const struct candidate_request *request, candidate_fn found, void *arg);

#endif
