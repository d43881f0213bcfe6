/* The load balancer service: versions, errors, quotas, providers, and what it does not offer. */
#include <stdlib.h>

#include "compute/network/balancer/private.h"
#include "proxy/rest/over_quota.h"

/* The network service keeps a project's limits under its plain ID, and passes over keys that begin with a dot. */
#define QUOTA_PREFIX ".lb-"

enum { NEWEST_MINOR = 22 };

/* --- Quotas, in the order of the kinds. --- */

static const struct rest_quota quotas[LB_KINDS] = {
    {"load_balancer", 50},  {"listener", -1}, {"pool", -1},   {"member", -1},
    {"health_monitor", -1}, {"l7policy", -1}, {"l7rule", -1},
};
/* Octavia has two spellings for these. */
static const char *const spellings[][2] = {{"load_balancer", "loadbalancer"},
                                           {"health_monitor", "healthmonitor"}};

static const char *quota_key(struct rest_call *call, const char *project)
{
    return rest_str(call, arena_printf(call->arena, QUOTA_PREFIX "%s", project));
}

int lb_claim(struct rest_call *call, const char *project, int kind, int64_t more)
{
    int64_t limit = more > 0 ? rest_limit(call, quota_key(call, project), quotas[kind - BALANCER].name) : -1;

    if (limit < 0)
        return 0;
    if (mirror_count(call->mirror, kind, project) + more > limit) {
        rest_over_quota(call, quotas[kind - BALANCER].name, mirror_count(call->mirror, kind, project), limit,
                        more);
        return rest_fail(call, 403, "Quota has been met for resources: %s", lb_resource(kind)->noun);
    }
    rest_gate(call, project);
    return 0;
}

/* With what 'changes' says on top. */
static json_t *limits_of(struct rest_call *call, const char *project, json_t *changes)
{
    json_t *limits = json_object();

    for (int i = 0; i < LB_KINDS; i++)
        json_object_set_new(limits, quotas[i].name,
                            json_integer(rest_limit(call, quota_key(call, project), quotas[i].name)));
    json_object_update(limits, changes);
    for (uint32_t i = 0; i < REST_COUNT(spellings); i++)
        json_object_set(limits, spellings[i][1], json_object_get(limits, spellings[i][0]));
    return limits;
}

static int list_quotas(struct rest_call *call)
{
    struct slice wanted = call->admin ? http_query(call->rq, "project_id") : slice_str(call->project);
    json_t *array = json_array();

    for (const struct mirror_record *r = call->mirror->first[REST_QUOTAS]; r; r = r->after) {
        const char *key = r->key + strlen(neutron_kinds[REST_QUOTAS].prefix);
        if (!slice_starts(slice_str(key), SLICE(QUOTA_PREFIX)))
            continue;
        const char *project = key + strlen(QUOTA_PREFIX);
        if (wanted.size && !slice_equal(wanted, slice_str(project)))
            continue;
        json_t *limits = limits_of(call, project, NULL);
        json_object_set_new(limits, "project_id", json_string(project));
        json_array_append_new(array, limits);
    }
    return rest_answer_one(call, "quotas", array);
}

static int get_quota(struct rest_call *call)
{
    if (call->param[0][0] && !call->admin && !lb_is(call->param[0], call->project))
        return rest_fail(call, 403, "Only an admin sees the quotas of others.");
    return rest_answer_one(call, "quota", limits_of(call, call->param[0], NULL));
}

static int put_quota(struct rest_call *call)
{
    const json_t *body = call->body;

    if (!lb_made_of(call->param[0], "-_"))
        return lb_invalid(call, "That is not a project ID.");
    json_t *changes = json_object();
    for (int i = 0; i < LB_KINDS; i++) {
        const char *name = quotas[i].name;
        for (uint32_t k = 0; k < REST_COUNT(spellings); k++)
            if (lb_is(name, spellings[k][0]) && json_object_get(body, spellings[k][1]))
                name = spellings[k][1];
        if (json_object_get(body, name))
            json_object_set_new(changes, quotas[i].name,
                                json_integer(rest_number(call, name, quotas[i].standard)));
    }
    call->body = changes;
    int rc = rest_quota_store(call, quota_key(call, call->param[0]), false);
    call->body = body;
    if (rc == 0)
        rc = rest_answer_one(call, "quota", limits_of(call, call->param[0], changes));
    json_decref(changes);
    return rc;
}

static int reset_quota(struct rest_call *call)
{
    txn_drop(call->txn, CONTROL_DELETE, "quota/%s", quota_key(call, call->param[0]));
    return 0;
}

#define LIMIT(member)                                                                                        \
    {                                                                                                        \
        .name = (member), REST_NUMBER, REST_NULL, -1, INT32_MAX                                              \
    }
static const struct rest_field quota_fields[] = {
    LIMIT("load_balancer"),  LIMIT("loadbalancer"),  LIMIT("listener"), LIMIT("pool"),   LIMIT("member"),
    LIMIT("health_monitor"), LIMIT("healthmonitor"), LIMIT("l7policy"), LIMIT("l7rule"),
};
static const struct rest_object quota_body = {REST_TABLE(quota_fields)};

/* --- What there is. --- */

static int providers(struct rest_call *call)
{
    return rest_answer_one(call, "providers",
                           json_pack("[{s:s, s:s}, {s:s, s:s}, {s:s, s:s}]", "name", "ringstack",
                                     "description", "HAProxy and nftables", "name", "amphora", "description",
                                     "Alias of ringstack", "name", "octavia", "description",
                                     "Alias of ringstack"));
}

static int none(struct rest_call *call)
{
    const char *collection = strrchr(call->route->path, '/') + 1;

    return rest_answer_one(call, lb_is(collection, "availabilityzones") ? "availability_zones" : collection,
                           json_array());
}

static int not_offered(struct rest_call *call)
{
    return rest_fail(call, 501,
                     "Load balancer flavors, availability zones and their profiles are not supported.");
}

/* Clients take the last version for the current one. */
static int discover(struct rest_call *call, bool top)
{
    const char *href = rest_str(call, arena_printf(call->arena, "%s/v2", rest_host_url(call)));
    json_t *versions = json_array();

    (void)top;
    for (int minor = 0; minor <= NEWEST_MINOR; minor++)
        json_array_append_new(versions,
                              json_pack("{s:o, s:s, s:[{s:s, s:s}]}", "id", json_sprintf("v2.%d", minor),
                                        "status", minor == NEWEST_MINOR ? "CURRENT" : "SUPPORTED", "links",
                                        "rel", "self", "href", href));
    return rest_answer_one(call, "versions", versions);
}

static const char *fault(struct rest_call *call, const char **ret_type)
{
    json_t *body = json_pack("{s:s, s:s, s:n}", "faultcode", call->status < 500 ? "Client" : "Server",
                             "faultstring", call->message, "debuginfo");

    *ret_type = "application/json";
    return rest_dump(call, body);
}

static const struct rest_route routes[] = {
    {LB_ACTION("quota:get_all"), "GET", "/lbaas/quotas", POLICY_READER, list_quotas, .status = 200},
    {LB_ACTION("quota:get_defaults"), "GET", "/lbaas/quotas/defaults", POLICY_READER, get_quota,
     .status = 200},
    {LB_ACTION("quota:get_one"), "GET", "/lbaas/quotas/{project}", POLICY_READER, get_quota, .status = 200},
    {LB_ACTION("quota:put"), "PUT", "/lbaas/quotas/{project}", POLICY_ADMIN, put_quota, 202, "quota",
     &quota_body, 0, 0},
    {LB_ACTION("quota:delete"), "DELETE", "/lbaas/quotas/{project}", POLICY_ADMIN, reset_quota,
     .status = 202},
    {LB_ACTION("provider:get_all"), "GET", "/lbaas/providers", POLICY_READER, providers, .status = 200},
    {LB_ACTION("flavor:get_all"), "GET", "/lbaas/flavors", POLICY_READER, none, .status = 200},
    {LB_ACTION("availability-zone:get_all"), "GET", "/lbaas/availabilityzones", POLICY_READER, none,
     .status = 200},
    {LB_ACTION("amphora:get_all"), "GET", "/octavia/amphorae", POLICY_ADMIN, none, .status = 200},
    {LB_ACTION("flavor:post"), "POST", "/lbaas/flavors", POLICY_ADMIN, not_offered, .status = 201},
    {LB_ACTION("flavor-profile:post"), "POST", "/lbaas/flavorprofiles", POLICY_ADMIN, not_offered,
     .status = 201},
    {LB_ACTION("availability-zone:post"), "POST", "/lbaas/availabilityzones", POLICY_ADMIN, not_offered,
     .status = 201},
    {LB_ACTION("availability-zone-profile:post"), "POST", "/lbaas/availabilityzoneprofiles", POLICY_ADMIN,
     not_offered, .status = 201},
};
static const struct rest_routes *const more_routes[] = {&lb_routes, NULL};

const struct rest_api octavia_api = {
    .name = "octavia",
    .path = "/v2",
    .old_path = "/v2.0",
    .major = 2,
    .large_bodies = true,
    .picks = true,
    .suffixes = true,
    .routes = routes,
    .route_count = REST_COUNT(routes),
    .more_routes = more_routes,
    .quotas = quotas,
    .quota_count = LB_KINDS,
    .discover = discover,
    .fault = fault,
    .sees = neutron_sees,
};

int octavia_start(struct neutron *neutron, struct barbican *barbican, struct octavia **ret_octavia,
                  struct error *err)
{
    struct octavia *octavia = calloc(1, sizeof *octavia);

    if (!octavia)
        return error_set(err, -ENOMEM, "no memory");
    rest_borrow(&octavia->rest, &octavia_api, &neutron->rest);
    octavia->neutron = neutron;
    octavia->barbican = barbican;
    int rc = lb_placer_start(octavia, err);
    if (rc)
        free(octavia);
    else
        *ret_octavia = octavia;
    return rc;
}

struct octavia *octavia_stop(struct octavia *octavia)
{
    if (octavia)
        lb_placer_stop(octavia);
    free(octavia);
    return NULL;
}

void octavia_handle(struct octavia *octavia, struct http_request *rq)
{
    rest_handle(&octavia->rest, rq);
}

struct rest *octavia_rest(struct octavia *octavia)
{
    return &octavia->rest;
}
