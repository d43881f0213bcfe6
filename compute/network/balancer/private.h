/* What the files of the load balancer API share.
 *
 * A request changes a draft of one load balancer's whole tree. The draft is then checked as a whole and written as
 * one transaction, on the condition that the load balancer's record is unchanged. */
#ifndef COMPUTE_NETWORK_BALANCER_PRIVATE_H
#define COMPUTE_NETWORK_BALANCER_PRIVATE_H

#include "compute/network/balancer/octavia.h"
#include "compute/network/balancer/tree.h"

enum {
    LB_LISTENERS_MAX = 256, /* Of one load balancer, like the next five. */
    LB_POOLS_MAX = 512,
    LB_MEMBERS_MAX = 10000,
    LB_POLICIES_MAX = 512,
    LB_RULES_MAX = 4096,
    LB_MEMBER_SUBNETS_MAX = 32,
    LB_POLICY_RULES_MAX = 50, /* Of one policy: HAProxy takes 64 words on a line. */
    LB_SNI_MAX = 32           /* Of one listener. */
};

/* call->ctx is the network service, whose helpers the handlers use; call->rest is this. */
struct octavia {
    struct rest rest;
    struct neutron *neutron;
    struct barbican *barbican;
    struct agent *placer;
    struct mirror_listener listener;
};

struct lb_draft {
    struct rest_call *call;
    struct lb_tree *tree;
    Rs__LbBalancer *lb;                 /* The tree's, to change. */
    const struct mirror_record *record; /* NULL: it is new. */
    int64_t added[LB_KINDS];            /* Less what was removed. */
    Rs__NeutronPort *vip_port;          /* Not NULL: to be written. */
};

/* One kind of resource. The hooks may be NULL; those that judge return 0 or the status of the failure. */
struct resource {
    const char *member, *collection, *noun;
    uint32_t most; /* In one load balancer. */
    int parent;    /* Its kind. */
    const struct rest_field *fields;
    uint32_t field_count;
    struct rest_object create, update;
    const char *unsupported;          /* Members of the original API that must say nothing: "a b". */
    void (*set_defaults)(void *node); /* Of numbers. */
    /* Judges call->body, whose plain members the node has already. 'old' NULL: it is new. */
    int (*read)(struct lb_draft *draft, void *node, const void *old);
    int (*removing)(struct lb_draft *draft, const void *node);
    void (*show)(const struct lb_tree *tree, const void *node, json_t *object);
};
extern const struct resource lb_balancers, lb_listeners, lb_pools, lb_members, lb_monitors, lb_policies,
    lb_rules;
const struct resource *lb_resource(int kind);

#define LB_ACTION(name) "os_load-balancer_api:" name
#define LB_SHOWN (REST_FILTER | REST_SORT)
#define LB_FIELDS                                                                                            \
    {.name = "id", REST_TEXT, LB_SHOWN}, {.name = "project_id", REST_TEXT, LB_SHOWN},                        \
        {.name = "tenant_id", REST_TEXT, REST_FILTER, .at = "project_id"},                                   \
        {.name = "admin_state_up", REST_BOOL, LB_SHOWN}, {.name = "tags", REST_TEXTS, 0},                    \
        {.name = "created_at", REST_TIME, REST_SORT}, {.name = "updated_at", REST_TIME, REST_SORT},          \
        {.name = "provisioning_status", REST_ANY, REST_FILTER},                                              \
    {                                                                                                        \
        .name = "operating_status", REST_ANY, REST_FILTER                                                    \
    }
#define LB_TEXT(member)                                                                                      \
    {                                                                                                        \
        .name = (member), REST_TEXT, LB_SHOWN                                                                \
    }
#define LB_OPTIONAL(member)                                                                                  \
    {                                                                                                        \
        .name = (member), REST_TEXT, LB_SHOWN | REST_NULL                                                    \
    }
#define LB_NUMBER(member)                                                                                    \
    {                                                                                                        \
        .name = (member), REST_NUMBER, LB_SHOWN                                                              \
    }
/* In bodies. */
#define LB_CHANGEABLE                                                                                        \
    {.name = "admin_state_up", REST_BOOL, REST_NULL},                                                        \
    {                                                                                                        \
        .name = "tags", REST_TEXTS, REST_NULL, 0, 255 /* Kubernetes clears them by sending [""]. */          \
    }
#define LB_TLS_CHANGEABLE                                                                                    \
    {.name = "tls_ciphers", REST_TEXT, REST_NULL, 0, 2048},                                                  \
        {.name = "tls_versions", REST_TEXTS, REST_NULL, .words = "TLSv1.2 TLSv1.3"},                         \
    {                                                                                                        \
        .name = "alpn_protocols", REST_TEXTS, REST_NULL, .words = "h2 http/1.1 http/1.0"                     \
    }
#define LB_OTHER(member)                                                                                     \
    {                                                                                                        \
        .name = (member), REST_ANY, 0, .at = "-"                                                             \
    }

/* --- draft.c. What returns a pointer has failed the call when that is NULL. --- */
struct lb_draft *lb_draft_open(struct rest_call *call, const char *balancer_id);
struct lb_draft *lb_draft_new(struct rest_call *call, const char *project);
void *lb_draft_add(struct lb_draft *draft, int kind, const char *parent_id, const json_t *body);
/* Each element of an array in the call's body. */
int lb_draft_add_all(struct lb_draft *draft, int kind, const char *parent_id, const char *member);
void *lb_draft_update(struct lb_draft *draft, int kind, const void *node, const json_t *body);
void *lb_draft_edit(struct lb_draft *draft, int kind, const void *node); /* A copy in its place. */
int lb_draft_fill(struct lb_draft *draft, int kind, void *node, const void *old, const json_t *body);
int lb_draft_remove(struct lb_draft *draft, int kind, const void *node); /* With its children. */
int lb_draft_commit(struct lb_draft *draft);
const void *lb_draft_find(struct lb_draft *draft, int kind, const char *id);
#define lb_invalid(call, ...) rest_fail(call, 400, "Validation failure: " __VA_ARGS__)
int lb_unsupported(struct rest_call *call, const char *what);
/* Is the text not empty, and all letters, digits and 'others'? With NULL: without blanks and control characters. */
bool lb_made_of(const char *text, const char *others);

/* --- status.c --- */
const char *lb_provisioning(const struct rest_call *call, const struct lb_tree *tree, const void *node);
const char *lb_operating(const struct rest_call *call, const struct lb_tree *tree, int kind,
                         const void *node);
json_t *lb_show(const struct rest_call *call, const struct lb_tree *tree, int kind, const void *node);
json_t *lb_status_tree(const struct rest_call *call, const struct lb_tree *tree);
json_t *lb_show_stats(const struct lb_tree *tree, const char *listener_id);  /* NULL: of all. */
json_t *lb_ids(const struct lb_tree *tree, int kind, const char *parent_id); /* [{"id": ...}] */
json_t *lb_one_id(const char *id);

/* --- balancer.c --- */
int lb_sync_ports(struct lb_draft *draft);

/* --- tls.c --- */
/* Reads the certificates that the request names. It waits, so it comes before any look into the mirror. */
WAITS int lb_fetch_certificates(struct rest_call *call);
int lb_read_listener_tls(struct rest_call *call, Rs__LbListener *listener);
int lb_read_pool_tls(struct rest_call *call, Rs__LbPool *pool, const Rs__LbPool *old);

/* --- pool.c --- */
int lb_check_pools(struct lb_draft *draft); /* Do they suit the listeners that use them? */
/* The pool that a fully populated request describes, or names by its name. */
const Rs__LbPool *lb_inline_pool(struct lb_draft *draft, const json_t *body);
int lb_replace_members(struct lb_draft *draft, const char *pool_id, bool additive);

/* --- placer.c --- */
/* The host with the fewest load balancers that can carry one on this network, other than 'except'; "": none. */
const char *lb_choose_host(const struct neutron *neutron, const Rs__LbBalancer *lb, const char *except);
bool lb_host_works(const struct neutron *neutron, const Rs__LbBalancer *lb);
int lb_placer_start(struct octavia *octavia, struct error *err);
WAITS void lb_placer_stop(struct octavia *octavia);

/* --- routes.c, service.c --- */
extern const struct rest_routes lb_routes;
int lb_claim(struct rest_call *call, const char *project, int kind, int64_t more);

#endif
