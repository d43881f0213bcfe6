/* compute/network/service.c - the network service's tables, what it says about itself, its errors, its beginning and end. */
#include <stdio.h>
#include <stdlib.h>

#include "base/text.h"
#include "compute/network/claim_secret.h"
#include "compute/network/firewall/firewall.h"
#include "compute/network/gbp/gbp.h"
#include "compute/network/host.h"
#include "compute/network/sealed.h"
#include "compute/network/starter.h"
#include "compute/network/trace/trace.h"
#include "compute/network/vpn/vpn.h"

/* --- Quotas: limits of a new cloud, and what is counted. --- */

static const struct rest_quota quotas[] = {
    { "network", 100 }, { "subnet", 100 }, { "port", 500 }, { "subnetpool", -1 }, { "router", 10 }, { "floatingip", 50 },
    { "security_group", 10 }, { "security_group_rule", 100 }, { "rbac_policy", 10 },
    { "firewall_group", 10 }, { "firewall_policy", 10 }, { "firewall_rule", 100 },
    { "l3_policy", -1 }, { "l2_policy", -1 }, { "policy_target_group", -1 }, { "policy_target", -1 },
    { "policy_classifier", -1 }, { "policy_action", -1 }, { "policy_rule", -1 }, { "policy_rule_set", -1 },
    { "vpnservice", -1 }, { "ikepolicy", -1 }, { "ipsecpolicy", -1 }, { "endpoint_group", -1 }, { "ipsec_site_connection", -1 },
};
static const struct { const char *quota; int kind; } counted[] = {
    { "network", NETWORK }, { "subnet", SUBNET }, { "port", PORT }, { "subnetpool", SUBNET_POOL }, { "router", ROUTER }, { "floatingip", FLOATING_IP },
    { "security_group", SECURITY_GROUP }, { "rbac_policy", RBAC },
    { "firewall_group", FIREWALL_GROUP }, { "firewall_policy", FIREWALL_POLICY }, { "firewall_rule", FIREWALL_RULE },
    { "l3_policy", GBP_L3 }, { "l2_policy", GBP_L2 }, { "policy_target_group", GBP_GROUP }, { "policy_target", GBP_TARGET },
    { "policy_classifier", GBP_CLASSIFIER }, { "policy_action", GBP_ACTION }, { "policy_rule", GBP_RULE }, { "policy_rule_set", GBP_RULE_SET },
    { "vpnservice", VPN_SERVICE }, { "ikepolicy", VPN_IKE_POLICY }, { "ipsecpolicy", VPN_IPSEC_POLICY }, { "endpoint_group", VPN_ENDPOINTS },
    { "ipsec_site_connection", VPN_CONNECTION },
};

static void count_group(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    const Rs__NeutronSecurityGroup *group = (const Rs__NeutronSecurityGroup *)record;

    mirror_add(adder, (int64_t)group->n_rules, "%s", group->project_id);
}

/* Rules that this request adds are in groups that it has put into the transaction. */
static int64_t count_rules(struct rest_call *call, const char *project)
{
    static const struct mirror_counter rules = { SECURITY_GROUP, count_group };
    const Rs__NeutronSecurityGroup *pending;
    const struct mirror_record     *record = NULL;
    int64_t                         count = mirror_sum(call->mirror, &rules, "%s", project);
    uint32_t                        at = 0;

    while (call->items && (pending = rest_pending(call, SECURITY_GROUP, &at)) != NULL) {
        record = mirror_get(call->mirror, SECURITY_GROUP, pending->id);
        if (strcmp(pending->project_id, project) == 0)
            count += (int64_t)pending->n_rules - (record ? (int64_t)SECURITY_GROUP_OF(record)->n_rules : 0);
    }
    return count;
}

/* With what this request has made so far: it may make many. */
static int64_t count(struct rest_call *call, const char *project, int kind)
{
    const ProtobufCMessage *pending;
    uint32_t                at = 0;
    int64_t                 n = mirror_count(call->mirror, kind, project) - starter_count(call->mirror, kind, project);

    while (call->items && (pending = rest_pending(call, kind, &at)) != NULL)
        n += strcmp(record_text(pending, "project_id"), project) == 0;
    return n;
}

static int64_t used(struct rest_call *call, const char *project, const char *quota)
{
    for (uint32_t i = 0; i < REST_COUNT(counted); i++)
        if (strcmp(counted[i].quota, quota) == 0)
            return count(call, project, counted[i].kind);
    return strcmp(quota, "security_group_rule") == 0 ? count_rules(call, project) : 0;
}

/* --- Errors: {"NeutronError": {"type": "NetworkNotFound", "message": "...", "detail": ""}} --- */

/* "Security group" was not found: "SecurityGroupNotFound". */
static void type_not_found(const char *noun, struct text *text)
{
    bool first = true;

    for (; *noun; noun++) {
        char c = first && *noun >= 'a' && *noun <= 'z' ? (char)(*noun - 'a' + 'A') : *noun;
        first = c == ' ';
        if (c != ' ')
            text_add(text, slice_of(&c, 1));
    }
    text_lit(text, "NotFound");
}

static const char *fault(struct rest_call *call, const char **ret_type)
{
    static const struct { int status; const char *type; } types[] = {
        { 400, "HTTPBadRequest" }, { 401, "HTTPUnauthorized" }, { 403, "PolicyNotAuthorized" }, { 404, "HTTPNotFound" }, { 409, "HTTPConflict" },
        { 413, "HTTPRequestEntityTooLarge" }, { 415, "HTTPUnsupportedMediaType" }, { 501, "HTTPNotImplemented" }, { 503, "ServiceUnavailable" },
    };
    const char *type = call->type;
    struct text text = { .limit = 8 * REST_MESSAGE_MAX };

    for (uint32_t i = 0; i < REST_COUNT(types) && type == NULL; i++)
        if (types[i].status == call->status)
            type = types[i].type;
    text_lit(&text, "{\"NeutronError\":{\"type\":\"");
    if (call->status == 404 && call->type == NULL && call->noun)
        type_not_found(call->noun, &text);
    else
        text_add(&text, slice_str(type ? type : "HTTPInternalServerError"));
    text_lit(&text, "\",\"message\":");
    text_json(&text, slice_str(call->message));
    text_lit(&text, ",\"detail\":\"\"}}");
    const char *shown = text.failed ? "{\"NeutronError\":{\"type\":\"ServiceUnavailable\",\"message\":\"\",\"detail\":\"\"}}"
                                    : arena_str(call->arena, text_slice(&text));
    text_done(&text);
    *ret_type = "application/json";
    return shown;
}

/* --- What there is. --- */

/* Every resource that can be made, by the tables of routes. */
static json_t *resources(struct rest_call *call)
{
    const struct rest_route *route;
    json_t                  *array = json_array();

    for (uint32_t i = 0; (route = rest_route_at(&neutron_rest_api, i)) != NULL; i++) {
        if (strcmp(route->method, "POST") != 0 || route->member == NULL || strchr(route->path, '{'))
            continue;
        const char *path = route->path + 1;
        char       *collection = rest_str(call, path);
        for (char *c = collection; *c; c++)
            *c = *c == '-' || *c == '/' ? '_' : *c;
        json_array_append_new(array, json_pack("{s:s, s:s, s:[{s:s, s:s}]}", "name", route->member, "collection", collection, "links", "rel", "self",
                                               "href", rest_url(call, "%s", path)));
    }
    return array;
}

static int discover(struct rest_call *call, bool top)
{
    const char *href = rest_str(call, arena_printf(call->arena, "%s/v2.0/", rest_host_url(call)));

    if (!top)
        return rest_answer_one(call, "resources", resources(call));
    return rest_answer(call, json_pack("{s:[{s:s, s:s, s:[{s:s, s:s}]}]}", "versions", "id", "v2.0", "status", "CURRENT", "links", "rel", "self",
                                       "href", href));
}

/* --- The service. --- */

/* Who does what: only this service itself. */
static int providers(struct rest_call *call)
{
    return rest_answer(call, json_pack("{s:[{s:s, s:s, s:b}]}", "service_providers", "service_type", "L3_ROUTER_NAT", "name", "ringstack", "default", 1));
}

static const struct rest_route routes[] = {
    { "get_service_provider", "GET", "/service-providers", POLICY_READER, providers, .status = 200 },
    { "get_extension", "GET", "/extensions", POLICY_ANYBODY, neutron_extension_list, .status = 200 },
    { "get_extension", "GET", "/extensions/{alias}", POLICY_ANYBODY, neutron_extension_show, .status = 200 },
};

/* Resources, each with its table beside its handlers. */
static const struct rest_routes *const more_routes[] = {
    &neutron_network_routes, &neutron_subnet_routes, &neutron_subnet_pool_routes, &neutron_port_routes, &neutron_tag_routes,
    &neutron_quota_routes, &neutron_availability_routes,
    &firewall_policy_routes, &firewall_group_routes, &neutron_dscp_routes, &gbp_rule_routes, &gbp_network_routes, &gbp_group_routes, &trace_routes,
    &vpn_policy_routes, &vpn_service_routes, &vpn_connection_routes,
    &neutron_group_routes, &neutron_address_routes, &neutron_rbac_routes, &neutron_agent_routes,
    &neutron_router_routes, &neutron_floating_routes, &neutron_forwarding_routes, &neutron_qos_routes, &neutron_topology_routes, &neutron_meter_routes, NULL,
};

static const struct rest_privilege privileges[] = {
    { "create_rbac_policy:target_tenant", POLICY_ADMIN },
    { "create_floatingip:floating_ip_address", POLICY_ADMIN },
    { "update_router:external_gateway_info:enable_snat", POLICY_ADMIN },
    { 0 }
};

const struct rest_api neutron_rest_api = {
    .name = "neutron", .records = "neutron/", .path = "/v2.0", .major = 2, .many = true, .picks = true, .short_times = true, .suffixes = true,
    .routes = routes, .route_count = REST_COUNT(routes), .more_routes = more_routes, .kinds = neutron_kinds, .kind_count = NEUTRON_KINDS,
    .quotas = quotas, .quota_count = REST_COUNT(quotas), .used = used, .discover = discover, .fault = fault, .sees = neutron_sees, .scope = neutron_scope,
    .field_rules = true, .privileges = privileges,
};

const struct rest_api *neutron_api(void) { return &neutron_rest_api; }
struct mirror *neutron_mirror(struct neutron *n) { return &n->rest.mirror; }

int neutron_start(const struct neutron_options *options, struct neutron **ret_neutron, struct error *err)
{
    struct neutron *n = calloc(1, sizeof *n);

    if (n == NULL)
        return error_set(err, -ENOMEM, "no memory");
    n->options = *options;
    int rc = rest_start(&n->rest, &neutron_rest_api, options->env, options->control, options->identity, n, err);
    if (rc == 0 && options->external)
        rc = neutron_first_network(n, err);
    if (rc == 0 && options->keys)
        rc = claim_secret_make(&n->rest.mirror, err);
    if (rc == 0 && !options->records_only)
        rc = starter_finish(n, err);
    if (rc == 0 && !options->records_only)
        rc = host_work_start(n, err);
    if (rc == 0 && options->keys)
        rc = sealed_work_start(n, err);
    if (rc)
        neutron_stop(n);
    else
        *ret_neutron = n;
    return rc;
}

struct neutron *neutron_stop(struct neutron *n)
{
    if (n) {
        sealed_work_stop(n);
        host_work_stop(n);
        rest_stop(&n->rest);
        free(n);
    }
    return NULL;
}

void neutron_handle(void *ctx, struct http_request *rq)
{
    rest_handle(&((struct neutron *)ctx)->rest, rq);
}
