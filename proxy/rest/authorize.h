/* proxy/rest/authorize.h - every policy decision of the OpenStack services other than Keystone. */
#ifndef PROXY_REST_AUTHORIZE_H
#define PROXY_REST_AUTHORIZE_H

#include "proxy/rest/rest.h"

/* Tells a policy set of every name that the service asks it for. */
int rest_declare_actions(const struct rest_api *api, struct policy_set *set, struct error *err);

/* A route has its own name and those of the original service. The rules that the operator gave under any of
 * them must all allow it; if there is none, the route's default decides. Returns the i-th name that decides,
 * or NULL past the last. */
const char *rest_deciding_rule(const struct rest_api *api, const struct rest_route *route,
                               const struct policy_set *set, uint32_t i);
/* The route of this name, its own or an alias; NULL: there is none. */
const struct rest_route *rest_route_named(const struct rest_api *api, const char *name);

/* Both fail the call with 403. A field is one that the request's body sets. */
int rest_authorize(struct rest_call *call);
int rest_authorize_field(struct rest_call *call, const char *field, bool admins_only);

#endif
