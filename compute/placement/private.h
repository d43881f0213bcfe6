/* compute/placement/private.h - what the files of the placement service share; nobody else includes it. */
#ifndef COMPUTE_SERVER_PLACEMENT_PRIVATE_H
#define COMPUTE_SERVER_PLACEMENT_PRIVATE_H

#include "compute/placement/claim.h"
#include "proxy/rest/rest.h"

enum placement_kind { PROVIDER = REST_KINDS, CONSUMER, CLASS, TRAIT, PLACEMENT_KINDS };
#define PROVIDER_OF(record) MIRROR_MESSAGE(record, Rs__PlacementProvider)
#define CONSUMER_OF(record) MIRROR_MESSAGE(record, Rs__PlacementConsumer)

struct placement {
    struct rest rest;
};
static const struct placement_kinds placement_own_kinds = { PROVIDER, CONSUMER };

/* Names of errors, which clients tell apart since 1.23. */
#define IN_USE "placement.inventory.inuse"
#define CONCURRENT "placement.concurrent_update"
#define DUPLICATE "placement.duplicate_name"

/* An answer that changed last then (0: now), which clients are told since 1.15. */
int placement_answer(struct rest_call *call, json_t *answer, int64_t changed_us);
/* Where something new is; "/resource_providers/..." */
void placement_location(struct rest_call *call, const char *path);
/* Fails with 400 when the query has parameters that are not among these words. */
int placement_check_query(struct rest_call *call, const char *words);

/* --- Providers (provider.c). --- */
/* The one of the path; NULL: call->status is 404. */
const struct mirror_record *provider_named(struct rest_call *call);
/* A copy of it to change, for provider_put(), which gives it a new generation. NULL: the call failed. With 'generation' the body must have the one
 * that is known, else the call fails with 409. */
Rs__PlacementProvider *provider_change(struct rest_call *call, const struct mirror_record **ret_record, const json_t *generation);
void provider_put(struct rest_call *call, const struct mirror_record *record, Rs__PlacementProvider *provider);

/* --- Inventories (inventory_api.c). --- */
/* {"VCPU": {"total": 4, ...}, ...} instead of the provider's. Fails with 400. */
int inventories_read(struct rest_call *call, Rs__PlacementProvider *provider, const json_t *inventories);
/* Fails with 409 when somebody has of a class that the provider has no more. */
int inventories_check_used(struct rest_call *call, const Rs__PlacementProvider *provider, const char *type);

/* --- Names of traits and resource classes (names.c). --- */
struct names_walk {
    size_t                      i;
    const struct mirror_record *record;
};
bool names_is_known(const struct mirror *mirror, bool trait, const char *name);
bool names_is_custom(const char *name);                  /* May users have it? */
const char *names_at(const struct mirror *mirror, bool trait, struct names_walk *walk);   /* One after the other; NULL: that was the last. */

/* --- Wishes of a query (wish.c): ?resources=VCPU:2,MEMORY_MB:512&required=A,!B&member_of=in:X,Y&in_tree=ID --- */
enum { WISH_NEEDS_MAX = 32, WISH_SETS_MAX = 32 };
struct wish_set {                                        /* One of these. */
    const char **names;
    uint32_t     count;
};
struct wish_names {                                      /* Of each set one, and none of the others. */
    struct wish_set set[WISH_SETS_MAX];
    uint32_t        sets;
    const char    **none;
    uint32_t        nones;
};
struct wish {
    const char           *suffix;                        /* Of its parameters: "". */
    struct placement_need needs[WISH_NEEDS_MAX];
    uint32_t              count;
    struct wish_names     traits, aggregates;
    const char           *in_tree;                       /* NULL: any. */
};
/* A parameter into the wish; each fails with 400. */
int  wish_resources(struct rest_call *call, struct wish *wish, struct slice value);
int  wish_traits(struct rest_call *call, struct wish_names *names, struct slice value);
int  wish_aggregates(struct rest_call *call, struct wish_names *names, struct slice value);
bool wish_fits(const struct wish_names *wanted, char *const *names, size_t count);

extern const struct rest_routes placement_provider_routes, placement_inventory_routes, placement_allocation_routes, placement_name_routes,
    placement_candidate_routes;

#endif
