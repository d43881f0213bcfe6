/* compute/network/agent_api.c - /agents: OpenStack shows a host as an L3, a DHCP and an L2 agent. They follow from the records of hosts, and what
 * admins say of them is kept there. Which networks and routers they have; and the availability zones. */
#include "base/text.h"
#include "compute/network/firewall/firewall.h"
#include "compute/network/host.h"
#include "compute/network/vpn/vpn.h"

static const struct rest_field fields[] = {
    { .name = "id", REST_TEXT, REST_FILTER | REST_SORT }, { .name = "agent_type", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "binary", REST_TEXT, REST_FILTER | REST_SORT }, { .name = "topic", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "host", REST_TEXT, REST_FILTER | REST_SORT }, { .name = "availability_zone", REST_TEXT, REST_NULL | REST_FILTER | REST_SORT, .at = "zone" },
    { .name = "alive", REST_BOOL, REST_FILTER | REST_SORT }, { .name = "admin_state_up", REST_BOOL, REST_FILTER | REST_SORT },
    { .name = "description", REST_TEXT, REST_NULL | REST_FILTER | REST_SORT }, { .name = "created_at", REST_TIME, 0 }, { .name = "started_at", REST_TIME, 0 },
    { .name = "heartbeat_timestamp", REST_TIME, 0, .at = "seen_at" },
};
static const struct type { const char *name, *binary, *topic; bool zoned; } types[] = {
    { HOST_L3, "neutron-l3-agent", "l3_agent", true }, { HOST_DHCP, "neutron-dhcp-agent", "dhcp_agent", true },
    { HOST_L2, "neutron-linuxbridge-agent", "N/A", false },
};

/* --- A host's agents. --- */

static bool derive(struct rest_call *call, const Rs__NeutronHost *host, const struct type *type, Rs__NeutronAgent *ret)
{
    const Rs__NeutronAgent *said = host_agent(host, type->name);
    char                    id[UUID_TEXT_MAX];

    rs__neutron_agent__init(ret);
    neutron_id_from(rest_str(call, arena_printf(call->arena, "%s of %s", type->name, host->name)), id);
    ret->id = rest_str(call, id);
    ret->agent_type = (char *)(uintptr_t)type->name;
    ret->binary = (char *)(uintptr_t)type->binary;
    ret->topic = (char *)(uintptr_t)type->topic;
    ret->host = host->name;
    ret->zone = type->zoned ? host->zone : "";
    ret->alive = host_alive(host, rest_now_us(call)) && !host_unreachable(call->mirror, host);
    ret->disabled = host->disabled || (said && said->disabled);
    ret->admin_state_up = !ret->disabled;
    ret->description = said ? said->description : "";
    ret->created_at = host->created_at;
    ret->started_at = host->started_at;
    ret->seen_at = host->seen_at;
    return call->status == 0;
}

static json_t *show(struct rest_call *call, const ProtobufCMessage *message)
{
    const Rs__NeutronAgent     *agent = (const void *)message;
    const struct mirror_record *host = mirror_get(call->mirror, NETWORK_HOST, agent->host);
    json_t                     *object = rest_show(call, fields, REST_COUNT(fields), message, false), *more = json_object();

    if (strcmp(agent->agent_type, HOST_L3) == 0)
        json_object_set_new(more, "agent_mode", json_string("legacy"));
    if (host && strcmp(agent->agent_type, HOST_L2) == 0) {
        json_object_set_new(more, "tunnel_types", json_pack("[s]", "vxlan"));
        json_object_set_new(more, "tunneling_ip", json_string(NETWORK_HOST_OF(host)->tunnel_ip));
        json_object_set_new(more, "physical_networks", json_texts(NETWORK_HOST_OF(host)->physical_networks, NETWORK_HOST_OF(host)->n_physical_networks));
    }
    json_object_set_new(object, "configurations", more);
    return object;
}

/* Who is no admin sees none, as in Neutron. */
static int each(struct rest_call *call, int (*take)(void *arg, const ProtobufCMessage *message), void *arg)
{
    for (const struct mirror_record *r = call->admin ? call->mirror->first[NETWORK_HOST] : NULL; r; r = r->after) {
        for (uint32_t i = 0; i < REST_COUNT(types); i++) {
            Rs__NeutronAgent *agent = arena_new(call->arena, Rs__NeutronAgent);
            if (agent == NULL)
                return rest_no_memory(call);
            if (!derive(call, NETWORK_HOST_OF(r), &types[i], agent) || take(arg, &agent->base))
                return call->status;
        }
    }
    return 0;
}

static int list(struct rest_call *call)
{
    static const struct rest_list agents = { .each = each, .type = &rs__neutron_agent__descriptor, .collection = "agents", .path = "agents", .fields = fields,
                                             .field_count = REST_COUNT(fields), .show = show };
    return rest_select(call, &agents);
}

/* The agent of the path, and its host; of this type, unless 'type' is NULL. NULL: the call failed. */
static const struct mirror_record *find(struct rest_call *call, const char *type, Rs__NeutronAgent *ret)
{
    for (const struct mirror_record *r = call->mirror->first[NETWORK_HOST]; r; r = r->after)
        for (uint32_t i = 0; i < REST_COUNT(types); i++)
            if (derive(call, NETWORK_HOST_OF(r), &types[i], ret) && strcmp(ret->id, call->param[0]) == 0 && (type == NULL || strcmp(type, types[i].name) == 0))
                return r;
    if (call->status == 0)
        rest_fail_as(call, 404, "AgentNotFound", "Agent %.100s could not be found", call->param[0]);
    return NULL;
}

static int get(struct rest_call *call)
{
    Rs__NeutronAgent agent;
    return find(call, NULL, &agent) ? rest_answer_one(call, "agent", show(call, &agent.base)) : call->status;
}

static int update(struct rest_call *call)
{
    Rs__NeutronAgent            agent, *said = arena_new(call->arena, Rs__NeutronAgent);
    const struct mirror_record *record = find(call, NULL, &agent);
    Rs__NeutronHost            *host = record ? rest_copy(call, record) : NULL;
    size_t                      at = 0;

    if (host == NULL)
        return call->status;
    Rs__NeutronAgent **agents = arena_array(call->arena, Rs__NeutronAgent *, host->n_agents + 1);
    if (agents == NULL || said == NULL)
        return -ENOMEM;
    rs__neutron_agent__init(said);
    agent.admin_state_up = rest_bool(call, "admin_state_up", agent.admin_state_up);
    said->agent_type = agent.agent_type;
    said->disabled = agent.disabled = !agent.admin_state_up;
    said->description = agent.description = rest_has(call, "description") ? rest_text(call, "description") : agent.description;
    for (size_t i = 0; i < host->n_agents; i++)
        if (strcmp(host->agents[i]->agent_type, said->agent_type) != 0)
            agents[at++] = host->agents[i];
    agents[at++] = said;
    host->agents = agents;
    host->n_agents = at;
    txn_replace(call->txn, record, &host->base);
    return rest_answer_one(call, "agent", show(call, &agent.base));
}

static int delete(struct rest_call *call)
{
    Rs__NeutronAgent            agent;
    const struct mirror_record *record = find(call, NULL, &agent);

    if (record == NULL)
        return call->status;
    if (agent.alive)
        return rest_fail_as(call, 409, "AgentInUse", "Agent %s is alive: stop its host first. Its host's other agents go with it.", agent.id);
    txn_replace(call->txn, record, NULL);
    return 0;
}

/* --- Routers of an L3 agent. --- */

static int router_list(struct rest_call *call)
{
    Rs__NeutronAgent agent;
    json_t          *array = json_array();

    if (find(call, HOST_L3, &agent) == NULL) {
        json_decref(array);
        return call->status;
    }
    for (const struct mirror_record *r = call->mirror->first[ROUTER]; r; r = r->after)
        if (strcmp(ROUTER_OF(r)->host, agent.host) == 0)
            json_array_append_new(array, neutron_router_show(call, r->message));
    return rest_answer_one(call, "routers", array);
}

static int router_add(struct rest_call *call)
{
    Rs__NeutronAgent            agent;
    const struct mirror_record *record;
    Rs__NeutronRouter          *router;
    const struct mirror_record *host = find(call, HOST_L3, &agent);

    if (host == NULL || (router = neutron_change(call, ROUTER, rest_text(call, "router_id"), "Router", &record)) == NULL)
        return call->status;
    if (agent.disabled)
        return rest_fail_as(call, 409, "InvalidL3Agent", "Agent %s is not a L3 Agent or has been disabled", agent.id);
    if (router->host[0] && strcmp(router->host, agent.host) != 0)
        return rest_fail_as(call, 409, "RouterHostedByL3Agent", "The router %s has been already hosted by the L3 Agent of %s.", router->id, router->host);
    if (!host_reaches(call->mirror, NETWORK_HOST_OF(host), router->gateway_network_id))
        return rest_fail_as(call, 409, "InvalidL3Agent", "The L3 Agent %s does not reach the external network of router %s.", agent.id, router->id);
    router->host = agent.host;
    router->parked = false;
    txn_replace(call->txn, record, &router->base);
    return rest_answer(call, json_null());
}

static int router_remove(struct rest_call *call)
{
    Rs__NeutronAgent            agent;
    const struct mirror_record *record;
    Rs__NeutronRouter          *router;

    if (find(call, HOST_L3, &agent) == NULL || (router = neutron_change(call, ROUTER, call->param[1], "Router", &record)) == NULL)
        return call->status;
    if (strcmp(router->host, agent.host) != 0)
        return rest_fail_as(call, 409, "RouterNotHostedByL3Agent", "The router %s is not hosted by L3 agent %s.", router->id, agent.id);
    router->host = "";
    router->parked = true;
    txn_replace(call->txn, record, &router->base);
    return 0;
}

static json_t *shown(struct rest_call *call, const Rs__NeutronHost *host, const char *type)
{
    Rs__NeutronAgent agent;
    uint32_t         i = 0;

    while (strcmp(types[i].name, type) != 0)
        i++;
    derive(call, host, &types[i], &agent);
    return show(call, &agent.base);
}

static int router_agents(struct rest_call *call)
{
    const struct mirror_record *router = rest_find(call, ROUTER, call->param[0], "Router");
    const struct mirror_record *host = router ? mirror_get(call->mirror, NETWORK_HOST, ROUTER_OF(router)->host) : NULL;
    json_t                     *array = router ? json_array() : NULL;

    if (router == NULL)
        return call->status;
    if (host) {
        json_t *agent = shown(call, NETWORK_HOST_OF(host), HOST_L3);
        json_object_set_new(agent, "ha_state", ROUTER_OF(router)->ha ? json_string("active") : json_null());
        json_array_append_new(array, agent);
    }
    return rest_answer_one(call, "agents", array);
}

/* --- Networks of a DHCP agent: each host serves the guests that it has, of all networks but those that an admin took from it. --- */

static bool serves(const Rs__NeutronHost *host, const Rs__NeutronNetwork *network)
{
    return !texts_have(network->without_dhcp, network->n_without_dhcp, host->name);
}

static int network_list(struct rest_call *call)
{
    Rs__NeutronAgent            agent;
    const struct mirror_record *host = find(call, HOST_DHCP, &agent);
    json_t                     *array = host ? json_array() : NULL;

    if (host == NULL)
        return call->status;
    for (const struct mirror_record *r = call->mirror->first[NETWORK]; r; r = r->after)
        if (serves(NETWORK_HOST_OF(host), NETWORK_OF(r)))
            json_array_append_new(array, neutron_network_show(call, r->message));
    return rest_answer_one(call, "networks", array);
}

static int network_agents(struct rest_call *call)
{
    const struct mirror_record *network = rest_find(call, NETWORK, call->param[0], "Network");
    json_t                     *array = network ? json_array() : NULL;

    if (network == NULL)
        return call->status;
    for (const struct mirror_record *r = call->mirror->first[NETWORK_HOST]; r; r = r->after)
        if (serves(NETWORK_HOST_OF(r), NETWORK_OF(network)))
            json_array_append_new(array, shown(call, NETWORK_HOST_OF(r), HOST_DHCP));
    return rest_answer_one(call, "agents", array);
}

/* The network serves, or not, on the agent's host from now on. */
static int serve(struct rest_call *call, const char *network_id, bool on)
{
    Rs__NeutronAgent            agent;
    const struct mirror_record *host = find(call, HOST_DHCP, &agent), *record;
    Rs__NeutronNetwork         *network = host ? neutron_change(call, NETWORK, network_id, "Network", &record) : NULL;

    if (network == NULL)
        return call->status;
    if (serves(NETWORK_HOST_OF(host), network) == on)
        return on ? rest_fail_as(call, 409, "NetworkHostedByDHCPAgent", "The network %s has been already hosted by the DHCP Agent %s.", network->id, agent.id)
                  : rest_fail_as(call, 409, "NetworkNotHostedByDhcpAgent", "The network %s is not hosted by the DHCP agent %s.", network->id, agent.id);
    texts_drop(network->without_dhcp, &network->n_without_dhcp, agent.host);
    if (!on && texts_add(call->arena, &network->without_dhcp, &network->n_without_dhcp, agent.host))
        return -ENOMEM;
    txn_replace(call->txn, record, &network->base);
    return on ? rest_answer(call, json_null()) : 0;
}

static int network_add(struct rest_call *call) { return serve(call, rest_text(call, "network_id"), true); }
static int network_remove(struct rest_call *call) { return serve(call, call->param[1], false); }

/* --- Availability zones. --- */

static int zones(struct rest_call *call)
{
    static const char *const resources[] = { "network", "router" };
    json_t                  *array = json_array();

    for (const struct mirror_record *r = call->mirror->first[NETWORK_HOST]; r; r = r->after) {
        const struct mirror_record *before = r->before;
        while (before && strcmp(NETWORK_HOST_OF(before)->zone, NETWORK_HOST_OF(r)->zone) != 0)
            before = before->before;
        for (int i = 0; i < 2 && before == NULL; i++)
            json_array_append_new(array, json_pack("{s:s, s:s, s:s}", "name", NETWORK_HOST_OF(r)->zone, "resource", resources[i], "state",
                                                   NETWORK_HOST_OF(r)->disabled ? "unavailable" : "available"));
    }
    return rest_answer_one(call, "availability_zones", array);
}

/* --- Routes. --- */

static const struct rest_field  update_fields[] = { { .name = "admin_state_up", REST_BOOL, 0 }, { .name = "description", REST_TEXT, REST_NULL } };
static const struct rest_object update_body = { REST_TABLE(update_fields) };
static const struct rest_field  router_fields[] = { { .name = "router_id", REST_TEXT, REST_REQUIRED } };
static const struct rest_object router_body = { REST_TABLE(router_fields) };
static const struct rest_field  network_fields[] = { { .name = "network_id", REST_TEXT, REST_REQUIRED } };
static const struct rest_object network_body = { REST_TABLE(network_fields) };

static const struct rest_route routes[] = {
    { "get_agents", "GET", "/agents", POLICY_READER, list, .status = 200 },
    { "get_agent", "GET", "/agents/{id}", POLICY_ADMIN, get, .status = 200 },
    { "update_agent", "PUT", "/agents/{id}", POLICY_ADMIN, update, 200, "agent", &update_body, 0, 0 },
    { "delete_agent", "DELETE", "/agents/{id}", POLICY_ADMIN, delete, .status = 204 },
    { "get_l3-routers", "GET", "/agents/{id}/l3-routers", POLICY_ADMIN, router_list, .status = 200 },
    { "create_l3-router", "POST", "/agents/{id}/l3-routers", POLICY_ADMIN, router_add, 201, NULL, &router_body, 0, 0 },
    { "delete_l3-router", "DELETE", "/agents/{id}/l3-routers/{router}", POLICY_ADMIN, router_remove, .status = 204 },
    { "get_l3-agents", "GET", "/routers/{id}/l3-agents", POLICY_ADMIN, router_agents, .status = 200 },
    { "get_dhcp-networks", "GET", "/agents/{id}/dhcp-networks", POLICY_ADMIN, network_list, .status = 200 },
    { "create_dhcp-network", "POST", "/agents/{id}/dhcp-networks", POLICY_ADMIN, network_add, 201, NULL, &network_body, 0, 0 },
    { "delete_dhcp-network", "DELETE", "/agents/{id}/dhcp-networks/{network}", POLICY_ADMIN, network_remove, .status = 204 },
    { "get_dhcp-agents", "GET", "/networks/{id}/dhcp-agents", POLICY_ADMIN, network_agents, .status = 200 },
    { "get_availability_zone", "GET", "/availability_zones", POLICY_READER, zones, .status = 200 },
};
const struct rest_routes neutron_agent_routes = { routes, REST_COUNT(routes) };
