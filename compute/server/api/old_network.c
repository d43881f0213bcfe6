/* compute/server/api/old_network.c - networks, floating IPs and security groups as clients asked Nova for them: most up to 2.35, those about a server up to
 * 2.43; the security groups of a server still. */
#include "compute/server/ask.h"

json_t *ask(struct rest_call *call, struct rest *rest, const char *method, const char *path, json_t *body, const char *member)
{
    json_t *answer = NULL, *value;

    if (rest_ask(rest, call, method, path, body, &answer))
        return NULL;
    value = json_incref(json_object_get(answer, member));
    json_decref(answer);
    if (value == NULL)
        rest_fail(call, 503, "Another service did not answer as expected.");
    return value;
}

/* Of a query's value. */
static const char *quoted(struct rest_call *call, const char *text)
{
    struct slice s = http_quote(call->arena, slice_str(text), "");
    return rest_str(call, arena_str(call->arena, s));
}
#define PATH(call, ...) rest_str(call, arena_printf((call)->arena, __VA_ARGS__))

/* --- Networks. --- */

static json_t *network_json(const struct rest_call *call, const json_t *n)
{
    static const char *const nothing[] = { "netmask", "gateway", "broadcast", "dns1", "dns2", "cidr_v6", "gateway_v6", "netmask_v6" };
    json_t *object = json_pack("{s:s, s:s}", "id", json_text_of(n, "id"), "label", json_text_of(n, "name"));

    if (strstr(call->route->path, "tenant")) {
        json_object_set_new(object, "cidr", json_string("None"));
        return object;
    }
    json_object_set_new(object, "cidr", json_null());
    for (size_t i = 0; i < sizeof nothing / sizeof nothing[0]; i++)
        json_object_set_new(object, nothing[i], json_null());
    return object;
}

WAITS static int network_list(struct rest_call *call)
{
    json_t *networks = ask_neutron(call, "GET", "/networks", NULL, "networks"), *array, *n;
    size_t  i;

    if (networks == NULL)
        return call->status;
    array = json_array();
    json_array_foreach (networks, i, n)
        json_array_append_new(array, network_json(call, n));
    json_decref(networks);
    return rest_answer_one(call, "networks", array);
}

WAITS static int network_show(struct rest_call *call)
{
    json_t *n = ask_neutron(call, "GET", PATH(call, "/networks/%s", quoted(call, call->param[0])), NULL, "network");

    if (n == NULL)
        return rest_fail(call, 404, "Network not found");
    json_t *object = network_json(call, n);
    json_decref(n);
    return rest_answer_one(call, "network", object);
}

/* --- Floating IPs. --- */

WAITS static json_t *pools(struct rest_call *call)
{
    return ask_neutron(call, "GET", "/networks?router:external=True", NULL, "networks");
}

WAITS static int pool_list(struct rest_call *call)
{
    json_t *networks = pools(call), *array, *n;
    size_t  i;

    if (networks == NULL)
        return call->status;
    array = json_array();
    json_array_foreach (networks, i, n)
        json_array_append_new(array, json_pack("{s:s}", "name", json_text_of(n, "name")[0] ? json_text_of(n, "name") : json_text_of(n, "id")));
    json_decref(networks);
    return rest_answer_one(call, "floating_ip_pools", array);
}

/* As Nova shows it: the server behind it, and its network's name. */
WAITS static json_t *floating_json(struct rest_call *call, const json_t *ip)
{
    json_t *object = json_pack("{s:s, s:s, s:o, s:n, s:n}", "id", json_text_of(ip, "id"), "ip", json_text_of(ip, "floating_ip_address"), "fixed_ip",
                               json_incref(json_object_get(ip, "fixed_ip_address")), "instance_id", "pool");
    json_t *port = json_text_of(ip, "port_id")[0] ? ask_neutron(call, "GET", PATH(call, "/ports/%s", json_text_of(ip, "port_id")), NULL, "port") : NULL;
    json_t *network = ask_neutron(call, "GET", PATH(call, "/networks/%s", json_text_of(ip, "floating_network_id")), NULL, "network");

    if (port && json_text_of(port, "device_id")[0])
        json_object_set(object, "instance_id", json_object_get(port, "device_id"));
    if (network)
        json_object_set(object, "pool", json_object_get(network, "name"));
    json_decref(port);
    json_decref(network);
    return object;
}

WAITS static int floating_answer(struct rest_call *call, json_t *ip)
{
    if (ip == NULL)
        return call->status;
    json_t *object = floating_json(call, ip);
    json_decref(ip);
    return call->status ? call->status : rest_answer_one(call, "floating_ip", object);
}

WAITS static int floating_list(struct rest_call *call)
{
    json_t *ips = ask_neutron(call, "GET", PATH(call, "/floatingips?project_id=%s", call->project), NULL, "floatingips"), *array, *ip;
    size_t  i;

    if (ips == NULL)
        return call->status;
    array = json_array();
    json_array_foreach (ips, i, ip)
        json_array_append_new(array, floating_json(call, ip));
    json_decref(ips);
    return rest_answer_one(call, "floating_ips", array);
}

WAITS static int floating_show(struct rest_call *call)
{
    return floating_answer(call, ask_neutron(call, "GET", PATH(call, "/floatingips/%s", quoted(call, call->param[0])), NULL, "floatingip"));
}

WAITS static int floating_create(struct rest_call *call)
{
    const char *pool = json_text_of(call->root, "pool"), *id = NULL;
    json_t     *networks = pools(call), *n;
    size_t      i;

    if (networks == NULL)
        return call->status;
    json_array_foreach (networks, i, n)
        if (id == NULL && (pool[0] == '\0' || strcmp(json_text_of(n, "name"), pool) == 0 || strcmp(json_text_of(n, "id"), pool) == 0))
            id = rest_str(call, json_text_of(n, "id"));
    json_decref(networks);
    if (id == NULL)
        return rest_fail(call, 404, "Floating IP pool not found.");
    json_t *body = json_pack("{s:{s:s}}", "floatingip", "floating_network_id", id), *ip = ask_neutron(call, "POST", "/floatingips", body, "floatingip");
    json_decref(body);
    if (ip == NULL && call->status == 409)
        return rest_fail(call, 403, "IP allocation over quota.");
    return floating_answer(call, ip);
}

WAITS static int floating_delete(struct rest_call *call)
{
    return rest_ask(neutron_rest(nova_of(call)->options.neutron), call, "DELETE", PATH(call, "/floatingips/%s", quoted(call, call->param[0])), NULL, NULL);
}

/* --- Addresses of a server. --- */

/* A server's addresses in the arena; the call fails with 404 without the server. */
struct place { const char *port, *subnet; };
static int find_place(struct rest_call *call, const char *network, const char *fixed, bool v4, struct place *ret)
{
    const struct mirror_record *record = server_find(call);
    struct neutron_nic          nic;

    *ret = (struct place) { 0 };
    for (size_t i = 0; record && i < SERVER_OF(record)->n_nics && ret->port == NULL; i++) {
        if (neutron_nic_get(nova_of(call)->options.neutron, SERVER_OF(record)->nics[i]->port_id, call->arena, &nic))
            continue;
        for (uint32_t k = 0; k < nic.addresses && ret->port == NULL; k++)
            if ((network == NULL || strcmp(nic.network_id, network) == 0) && (fixed == NULL || strcmp(nic.address[k].ip, fixed) == 0) &&
                (!v4 || nic.address[k].version == 4))
                *ret = (struct place) { .port = nic.port_id, .subnet = nic.address[k].subnet_id };
    }
    return record ? 0 : call->status;
}

/* The floating IP of this address; NULL: the call has failed. */
WAITS static const char *floating_of(struct rest_call *call, const char *address, const char **ret_port)
{
    json_t     *ips = ask_neutron(call, "GET", PATH(call, "/floatingips?floating_ip_address=%s", quoted(call, address)), NULL, "floatingips");
    json_t     *ip = json_array_get(ips, 0);
    const char *id = ip ? rest_str(call, json_text_of(ip, "id")) : NULL;

    *ret_port = ip ? rest_str(call, json_text_of(ip, "port_id")) : "";
    if (ips && id == NULL)
        rest_fail(call, 404, "floating IP not found");
    json_decref(ips);
    return id;
}

WAITS static int put_floating(struct rest_call *call, const char *id, json_t *value)
{
    json_t *body = json_pack("{s:o}", "floatingip", value);
    int     rc = rest_ask(neutron_rest(nova_of(call)->options.neutron), call, "PUT", PATH(call, "/floatingips/%s", id), body, NULL);

    json_decref(body);
    return rc == 409 ? rest_fail(call, 400, "%s", rest_str(call, call->message)) : rc;
}

WAITS static int add_floating(struct rest_call *call)
{
    const char  *fixed = json_text_of(call->body, "fixed_address"), *address = json_text_of(call->body, "address"), *old;
    struct place place;

    if (find_place(call, NULL, fixed[0] ? fixed : NULL, true, &place))
        return call->status;
    if (place.port == NULL)
        return rest_fail(call, 400, fixed[0] ? "Specified fixed address not assigned to instance" : "No fixed IPs associated to instance");
    const char *id = floating_of(call, address, &old);
    json_t     *value = json_pack("{s:s}", "port_id", place.port);
    if (fixed[0])
        json_object_set_new(value, "fixed_ip_address", json_string(fixed));
    if (id == NULL) {
        json_decref(value);
        return call->status;
    }
    return put_floating(call, id, value);
}

WAITS static int remove_floating(struct rest_call *call)
{
    const char                 *address = json_text_of(call->body, "address"), *port, *id = floating_of(call, address, &port);
    const struct mirror_record *record = id ? server_find(call) : NULL;
    bool                        there = false;

    if (record == NULL)
        return call->status;
    for (size_t i = 0; i < SERVER_OF(record)->n_nics; i++)
        there |= strcmp(SERVER_OF(record)->nics[i]->port_id, port) == 0;
    if (!there)
        return rest_fail(call, 409, "Floating IP %.100s is not associated with instance %s.", address, call->param[0]);
    return put_floating(call, id, json_pack("{s:n}", "port_id"));
}

/* The port's addresses with one more of the subnet, or without one. */
WAITS static int change_port(struct rest_call *call, const struct place *place, const char *without)
{
    const char *path = PATH(call, "/ports/%s", place->port);
    json_t     *port = ask_neutron(call, "GET", path, NULL, "port"), *ips, *ip, *body;
    size_t      i;

    if (port == NULL)
        return call->status;
    ips = json_array();
    json_array_foreach (json_object_get(port, "fixed_ips"), i, ip)
        if (without == NULL || strcmp(json_text_of(ip, "ip_address"), without) != 0)
            json_array_append(ips, ip);
    if (without == NULL)
        json_array_append_new(ips, json_pack("{s:s}", "subnet_id", place->subnet));
    json_decref(port);
    body = json_pack("{s:{s:o}}", "port", "fixed_ips", ips);
    int rc = rest_ask(neutron_rest(nova_of(call)->options.neutron), call, "PUT", path, body, NULL);
    json_decref(body);
    return rc;
}

WAITS static int add_fixed(struct rest_call *call)
{
    struct place place;

    if (find_place(call, rest_text(call, "networkId"), NULL, false, &place))
        return call->status;
    if (place.port == NULL)
        return rest_fail(call, 400, "Instance %s has no interface in network %.100s.", call->param[0], rest_text(call, "networkId"));
    return change_port(call, &place, NULL);
}

WAITS static int remove_fixed(struct rest_call *call)
{
    const char  *address = rest_text(call, "address");
    struct place place;

    if (find_place(call, NULL, address, false, &place))
        return call->status;
    if (place.port == NULL)
        return rest_fail(call, 400, "Instance %s doesn't have fixed IP '%.100s'.", call->param[0], address);
    return change_port(call, &place, address);
}

/* Nova's own network, which is no more, had these; with Neutron they were never told. */
static int no_interfaces(struct rest_call *call) { return rest_fail(call, 400, "Listing virtual interfaces is not supported by this cloud."); }

static int gone(struct rest_call *call) { return rest_fail(call, 410, "This resource is no longer available. No forwarding address is given."); }

/* --- Routes. --- */

#define BODY(name, ...)                                                                            \
    static const struct rest_field  name##_fields[] = { __VA_ARGS__ };                             \
    static const struct rest_object name = { REST_TABLE(name##_fields) }

static const struct rest_object any_body = { .open = true };
BODY(floating_body, { .name = "address", REST_TEXT, REST_REQUIRED }, { .name = "fixed_address", REST_TEXT, 0 });
BODY(network_body, { .name = "networkId", REST_TEXT, REST_REQUIRED });
BODY(address_body, { .name = "address", REST_TEXT, REST_REQUIRED });

#define ACTION "POST", "/servers/{id}/action"
#define P "os_compute_api:"
static const struct rest_route routes[] = {
    { P "os-networks:list", "GET", "/os-networks", POLICY_READER, network_list, .until = 35 },
    { P "os-networks:show", "GET", "/os-networks/{id}", POLICY_READER, network_show, .until = 35 },
    { P "os-tenant-networks:list", "GET", "/os-tenant-networks", POLICY_READER, network_list, .until = 35 },
    { P "os-tenant-networks:show", "GET", "/os-tenant-networks/{id}", POLICY_READER, network_show, .until = 35 },
    { P "os-floating-ip-pools", "GET", "/os-floating-ip-pools", POLICY_READER, pool_list, .until = 35 },
    { P "os-floating-ips:list", "GET", "/os-floating-ips", POLICY_READER, floating_list, .until = 35 },
    { P "os-floating-ips:create", "POST", "/os-floating-ips", POLICY_MEMBER, floating_create, .body = &any_body, .until = 35 },
    { P "os-floating-ips:show", "GET", "/os-floating-ips/{id}", POLICY_READER, floating_show, .until = 35 },
    { P "os-floating-ips:delete", "DELETE", "/os-floating-ips/{id}", POLICY_MEMBER, floating_delete, .status = 202, .until = 35 },
    { P "os-floating-ips:add", ACTION, POLICY_MEMBER, add_floating, 202, "addFloatingIp", &floating_body, 0, 43 },
    { P "os-floating-ips:remove", ACTION, POLICY_MEMBER, remove_floating, 202, "removeFloatingIp", &address_body, 0, 43 },
    { P "os-multinic:add", ACTION, POLICY_MEMBER, add_fixed, 202, "addFixedIp", &network_body, 0, 43 },
    { P "os-multinic:remove", ACTION, POLICY_MEMBER, remove_fixed, 202, "removeFixedIp", &address_body, 0, 43 },
    { P "os-virtual-interfaces", "GET", "/servers/{id}/os-virtual-interfaces", POLICY_READER, no_interfaces, .until = 43 },
    { P "os-fixed-ips", "GET", "/os-fixed-ips/{ip}", POLICY_ADMIN, gone, .until = 35 },
    { P "os-floating-ips-bulk", "GET", "/os-floating-ips-bulk", POLICY_ADMIN, gone, .until = 35 },
};
const struct rest_routes nova_old_network_routes = { routes, REST_COUNT(routes) };
