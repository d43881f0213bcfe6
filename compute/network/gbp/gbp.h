/* Group-based policy. Each request maps its change to networks, subnets, routers, ports and security groups in the
 * same transaction, so agents know nothing of it. Nothing is shared: all changes pass their project's gate. */
#ifndef COMPUTE_NETWORK_GBP_GBP_H
#define COMPUTE_NETWORK_GBP_GBP_H

#include "compute/network/crud.h"
#include "proto/group_policy.pb-c.h"

#define GBP_PROVIDED "provided_policy_rule_sets"
#define GBP_CONSUMED "consumed_policy_rule_sets"

/* A body's member that only its default value is accepted for. List it in gbp_check_supported(). */
#define GBP_UNSUPPORTED(member)                                                                              \
    {                                                                                                        \
        .name = (member), REST_ANY, REST_NULL, .at = "-"                                                     \
    }

/* --- gbp.c --- */
int gbp_check_supported(struct rest_call *call); /* 501, with the member's name. */
int gbp_check_single(struct rest_call *call);    /* 400 for a bulk request. */
/* A record that `project` may refer to. NULL: the call failed. */
const void *gbp_find(struct rest_call *call, int kind, const char *id, const char *noun, const char *project);
const void *gbp_get(const struct rest_call *call, int kind, const char *id); /* NULL: there is none. */
/* 409 with `type` while a record of `kind` has `id` in `field`. */
int gbp_check_unused(struct rest_call *call, int kind, const char *field, const char *id, const char *type);
/* The ID of a policy or group that is mapped to this ROUTER, NETWORK or SUBNET and outlives the call; NULL: none. */
const char *gbp_user_of(struct rest_call *call, int kind, const char *id);
/* Before that resource of `project` is deleted: 409 while it has such a user. */
int gbp_check_free(struct rest_call *call, int kind, const char *id, const char *project);
/* `trouble` NULL: ACTIVE. */
void gbp_show_status(json_t *object, const char *trouble);

/* --- gbp_compile.c --- */
/* Brings the security groups of a project's groups up to date. `changed` is the record that this request writes;
 * `deleted`: it goes. */
int gbp_compile(struct rest_call *call, const ProtobufCMessage *changed, bool deleted);

/* --- gbp_network_api.c --- */
/* Gives a new group its subnet, and an L2 policy if it names none. */
int gbp_group_connect(struct rest_call *call, Rs__GbpGroup *group);
int gbp_group_disconnect(struct rest_call *call, const Rs__GbpGroup *group);
/* Commits the call's transaction, then deletes this L2 or L3 policy if it is implicit and now unused. */
WAITS int gbp_commit_and_sweep(struct rest_call *call, int kind, const char *id);

extern const struct rest_routes gbp_rule_routes, gbp_network_routes, gbp_group_routes;

#endif
