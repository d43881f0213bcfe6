/* compute/network/port_api.c - /ports. */
#include "compute/network/port.h"

static const struct rest_field fields[] = {
    NEUTRON_FIELDS,
    { .name = "name", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "network_id", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "mac_address", REST_TEXT, REST_FILTER | REST_SORT, .at = "mac" },
    { .name = "admin_state_up", REST_BOOL, REST_FILTER | REST_SORT },
    { .name = "status", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "device_id", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "device_owner", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "security_groups", REST_TEXTS, REST_FILTER },
    { .name = "port_security_enabled", REST_BOOL, REST_FILTER, .at = "port_security" },
    { .name = "binding:vnic_type", REST_TEXT, REST_FILTER, .at = "vnic_type" },
    { .name = "binding:host_id", REST_TEXT, REST_FILTER | REST_ADMIN, .at = "host" },
    { .name = "dns_name", REST_TEXT, REST_FILTER },
    { .name = "qos_policy_id", REST_TEXT, REST_NULL | REST_FILTER },
    { .name = "fixed_ips", REST_ANY, REST_FILTER },
};

#define CHANGEABLE                                                                                 \
    NEUTRON_NAMED,                                                                                 \
    { .name = "admin_state_up", REST_BOOL, 0 },                                                    \
    { .name = "mac_address", REST_TEXT, REST_NULL, .at = "-" },                                    \
    { .name = "fixed_ips", REST_ANY, 0, .at = "-" },                                               \
    { .name = "device_id", REST_TEXT, REST_NULL },                                                 \
    { .name = "device_owner", REST_TEXT, REST_NULL },                                              \
    { .name = "security_groups", REST_TEXTS, REST_NULL, 1, 36, .at = "-" },                        \
    { .name = "allowed_address_pairs", REST_ANY, 0 },                                              \
    { .name = "extra_dhcp_opts", REST_ANY, 0 },                                                    \
    { .name = "port_security_enabled", REST_BOOL, 0, .at = "port_security" },                      \
    { .name = "dns_name", REST_TEXT, REST_LOWER, 0, 63 },                                                   \
    { .name = "qos_policy_id", REST_UUID, REST_NULL },                                             \
    { .name = "binding:host_id", REST_TEXT, REST_ADMIN | REST_NULL, .at = "host" },                \
    { .name = "binding:profile", REST_OBJECT, REST_ADMIN | REST_NULL },                            \
    { .name = "binding:vnic_type", REST_TEXT, 0, .words = "normal", .at = "vnic_type" }

static const struct rest_field create_fields[] = {
    NEUTRON_NEW, CHANGEABLE,
    { .name = "network_id", REST_UUID, REST_REQUIRED },
    { .name = "tags", REST_TEXTS, 0, 1, 255 },
};
static const struct rest_object create_body = { REST_TABLE(create_fields) };
static const struct rest_field  update_fields[] = { CHANGEABLE };
static const struct rest_object update_body = { REST_TABLE(update_fields) };

/* --- Out. --- */

static void show_names(struct rest_call *call, const Rs__NeutronPort *port, json_t *object)
{
    const struct mirror_record *network = mirror_get(call->mirror, NETWORK, port->network_id);
    const char                 *domain = network && NETWORK_OF(network)->dns_domain[0] ? NETWORK_OF(network)->dns_domain : NEUTRON_DOMAIN;
    json_t                     *array = json_array();

    for (size_t i = 0; i < port->n_fixed_ips; i++) {
        char *host = rest_str(call, port->dns_name[0] ? port->dns_name : arena_printf(call->arena, "host-%s", port->fixed_ips[i]->ip));
        for (char *c = host; port->dns_name[0] == '\0' && *c; c++)
            *c = *c == '.' || *c == ':' ? '-' : *c;
        json_array_append_new(array, json_pack("{s:s, s:s, s:s}", "ip_address", port->fixed_ips[i]->ip, "hostname", host, "fqdn",
                                               rest_str(call, arena_printf(call->arena, "%s.%s", host, domain))));
    }
    json_object_set_new(object, "dns_assignment", array);
}

static json_t *show(struct rest_call *call, const ProtobufCMessage *record)
{
    const Rs__NeutronPort *port = (const void *)record;
    json_t                *object = rest_show(call, fields, REST_COUNT(fields), record, false);
    json_t                *ips = json_array(), *pairs = json_array(), *options = json_array();

    for (size_t i = 0; i < port->n_fixed_ips; i++)
        json_array_append_new(ips, json_pack("{s:s, s:s}", "subnet_id", port->fixed_ips[i]->subnet_id, "ip_address", port->fixed_ips[i]->ip));
    for (size_t i = 0; i < port->n_address_pairs; i++)
        json_array_append_new(pairs, json_pack("{s:s, s:s}", "mac_address", port->address_pairs[i]->mac, "ip_address", port->address_pairs[i]->ip));
    for (size_t i = 0; i < port->n_dhcp_options; i++)
        json_array_append_new(options, json_pack("{s:s, s:s, s:I}", "opt_name", port->dhcp_options[i]->name, "opt_value", port->dhcp_options[i]->value,
                                                 "ip_version", (json_int_t)port->dhcp_options[i]->ip_version));
    json_object_set_new(object, "fixed_ips", ips);
    json_object_set_new(object, "allowed_address_pairs", pairs);
    json_object_set_new(object, "extra_dhcp_opts", options);
    show_names(call, port, object);
    const struct mirror_record *network = mirror_get(call->mirror, NETWORK, port->network_id);
    json_object_set_new(object, "qos_network_policy_id", network && NETWORK_OF(network)->qos_policy_id[0] ? json_string(NETWORK_OF(network)->qos_policy_id)
                                                                                                          : json_null());
    if (call->admin) {
        json_t *profile = port->profile[0] ? json_loads(port->profile, 0, NULL) : NULL;
        json_object_set_new(object, "binding:profile", profile ? profile : json_object());
        json_object_set_new(object, "binding:vif_type", json_string(port->host[0] ? "bridge" : "unbound"));
        json_object_set_new(object, "binding:vif_details", port->host[0] ? json_pack("{s:b, s:s}", "port_filter", 1, "connectivity", "l2") : json_object());
    }
    return object;
}

/* --- Lists. --- */

static bool fits_word(const Rs__NeutronPort *port, struct slice word, struct slice value)
{
    bool subnet = slice_equal(word, SLICE("subnet_id")), part = slice_equal(word, SLICE("ip_address_substr"));

    for (size_t i = 0; i < port->n_fixed_ips; i++) {
        struct slice own = slice_str(subnet ? port->fixed_ips[i]->subnet_id : port->fixed_ips[i]->ip);
        if (part ? value.size == 0 || memmem(own.data, own.size, value.data, value.size) != NULL : slice_equal(own, value))
            return true;
    }
    return false;
}

/* "ip_address=10.0.0.3": values of one word are alternatives, but several words must fit. So all of them are looked at each time. */
static bool fits(struct rest_call *call, const ProtobufCMessage *record, const struct rest_field *field, struct slice first)
{
    static const char *const words[] = { "subnet_id=", "ip_address=", "ip_address_substr=" };

    (void)first;
    for (size_t w = 0; w < REST_COUNT(words); w++) {
        struct slice word = slice_str(words[w]);
        bool         asked = false, found = false;
        for (uint32_t i = 0; i < call->rq->query_count; i++) {
            const struct http_query *q = &call->rq->query[i];
            if (!slice_equal(q->name, slice_str(field->name)) || !slice_starts(q->value, word))
                continue;
            asked = true;
            found |= fits_word((const void *)record, slice_of(word.data, word.size - 1), slice_from(q->value, word.size));
        }
        if (asked && !found)
            return false;
    }
    return true;
}

static int list(struct rest_call *call)
{
    static const struct rest_list ports = { .kind = PORT, .collection = "ports", .path = "ports", .fields = fields, .field_count = REST_COUNT(fields),
                                            .show = show, .fits = fits };
    return rest_select(call, &ports);
}

static int get(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, PORT, call->param[0], "Port");
    return record ? rest_answer_one(call, "port", show(call, record->message)) : call->status;
}

/* --- Judging. --- */

static bool names_an_address(const json_t *ips)
{
    for (size_t i = 0; i < json_array_size(ips); i++)
        if (json_object_get(json_array_get(ips, i), "ip_address"))
            return true;
    return false;
}

/* On a network of somebody else a port is as that one wants it. And what the service's own ports are for is never said by clients: whoever has a
 * router's port has its network in the router. */
static int check_rights(struct rest_call *call, const struct mirror_record *network, const Rs__NeutronPort *old)
{
    const char *owner = rest_text(call, "device_owner");

    if (call->admin)
        return 0;
    if (strncmp(owner, "network:", 8) == 0 && strcmp(owner, old ? old->device_owner : "") != 0)
        return rest_fail(call, 403, "Only an admin makes ports of the network service itself.");
    if (neutron_owns(call, network))
        return 0;
    if (rest_has(call, "mac_address") || json_array_size(json_object_get(call->body, "allowed_address_pairs")) ||
        !rest_bool(call, "port_security_enabled", true) || names_an_address(json_object_get(call->body, "fixed_ips")))
        return rest_fail(call, 403, "Only the owner of the network may say this about a port.");
    return 0;
}

static int read_mac(struct rest_call *call, Rs__NeutronPort *port)
{
    const char *text = rest_text(call, "mac_address");
    char        mac[MAC_TEXT_MAX] = "";

    if (text[0] && (!mac_parse(text, mac) || strcmp(mac, "00:00:00:00:00:00") == 0 || strchr("13579bdf", mac[1])))   /* The last: of a group. */
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for mac_address. Reason: '%.40s' is not a valid MAC address.", text);
    port->mac = rest_str(call, mac);
    return 0;
}

static int read_rest(struct rest_call *call, Rs__NeutronPort *port, bool fresh)
{
    const json_t               *profile = json_object_get(call->body, "binding:profile");
    const struct mirror_record *old = fresh ? NULL : mirror_get(call->mirror, PORT, port->id);

    if (neutron_use_qos(call, old ? PORT_OF(old)->qos_policy_id : "", port->qos_policy_id))
        return call->status;

    if (profile) {
        char *text = json_is_object(profile) ? json_dumps(profile, JSON_COMPACT) : NULL;
        port->profile = rest_str(call, text ? text : "");
        free(text);
        if (strlen(port->profile) > PORT_PROFILE_MAX)
            return rest_fail_as(call, 400, "InvalidInput", "Invalid input for operation: binding:profile value too large.");
    }
    return port_read_pairs(call, port) || port_read_options(call, port) || port_read_groups(call, port, fresh) ? call->status : 0;
}

/* --- Changes. --- */

static int create(struct rest_call *call)
{
    Rs__NeutronPort             port = RS__NEUTRON_PORT__INIT;
    const struct mirror_record *network = rest_find(call, NETWORK, rest_text(call, "network_id"), "Network");
    const struct ip_want       *wants;
    uint32_t                    count;

    if (network == NULL)
        return call->status;
    port.admin_state_up = true;
    port.port_security = NETWORK_OF(network)->port_security;
    port.vnic_type = "normal";
    port.status = "DOWN";
    if (check_rights(call, network, NULL) || neutron_new(call, &port.base, "port"))
        return call->status;
    if (!call->admin && !neutron_may_use(call, NETWORK_OF(network), port.project_id))
        return rest_fail(call, 403, "Project %s may not make ports on this network.", port.project_id);
    if (read_mac(call, &port) || port_read_ips(call, &wants, &count) || port_take_mac(call, &port) || port_address(call, &port, wants, count) ||
        read_rest(call, &port, true))
        return call->status;
    if (port.host[0] && port_need_dhcp(call, port.network_id))
        return call->status;
    txn_put(call->txn, &port.base, "port/%s", port.id);
    return rest_answer_one(call, "port", show(call, &port.base));
}

/* The addresses that it has, but for those that follow from its MAC. */
static uint32_t named_ips(struct rest_call *call, const Rs__NeutronPort *port, struct ip_want **ret)
{
    uint32_t count = 0;

    *ret = arena_array(call->arena, struct ip_want, port->n_fixed_ips + 1);
    for (size_t i = 0; *ret && i < port->n_fixed_ips; i++) {
        const struct mirror_record *subnet = mirror_get(call->mirror, SUBNET, port->fixed_ips[i]->subnet_id);
        if (subnet && !subnet_is_auto(SUBNET_OF(subnet)))
            (*ret)[count++] = (struct ip_want) { .subnet_id = port->fixed_ips[i]->subnet_id, .ip = port->fixed_ips[i]->ip };
    }
    return count;
}

static int change_mac(struct rest_call *call, Rs__NeutronPort *port)
{
    const char     *old = port->mac;
    struct ip_want *wants;

    if (read_mac(call, port) || strcmp(port->mac, old) == 0)
        return call->status;
    if (port->host[0] && strncmp(port->device_owner, "compute:", 8) == 0)
        return rest_fail_as(call, 409, "PortBound", "Unable to complete operation on port %s, port is already bound, port type: bridge, old_mac %s, new_mac %s.",
                            port->id, old, port->mac);
    if (port_take_mac(call, port))
        return call->status;
    neutron_give(call, "%s/%s", port->network_id, old);
    uint32_t count = named_ips(call, port, &wants);
    return port_address(call, port, wants, count);
}

static bool changes_identity(const Rs__NeutronPort *old, const Rs__NeutronPort *port)
{
    bool same = old->n_fixed_ips == port->n_fixed_ips && strcmp(old->host, port->host) == 0 && strcmp(old->device_id, port->device_id) == 0 &&
                strcmp(old->device_owner, port->device_owner) == 0;

    for (size_t i = 0; same && i < port->n_fixed_ips; i++)
        same = strcmp(old->fixed_ips[i]->ip, port->fixed_ips[i]->ip) == 0;
    return !same;
}

static int update(struct rest_call *call)
{
    const struct mirror_record *record, *network;
    Rs__NeutronPort            *port = neutron_change(call, PORT, call->param[0], "Port", &record);
    const struct ip_want       *wants;
    uint32_t                    count;

    if (port == NULL)
        return call->status;
    network = mirror_get(call->mirror, NETWORK, port->network_id);
    if (network == NULL)
        return -E_CONDITION;   /* Both go just now. */
    if (check_rights(call, network, port))
        return call->status;
    const char *host = port->host;
    rest_fill(call, call->route->body, &port->base);
    if (json_object_get(call->body, "mac_address") && change_mac(call, port))
        return call->status;
    if (port_read_ips(call, &wants, &count) || (wants && port_address(call, port, wants, count)) || read_rest(call, port, false))
        return call->status;
    if (port_holder(port)[0] && changes_identity(PORT_OF(record), port))
        return rest_fail_as(call, 409, "ServicePortInUse", "The addresses, device and host of port %s are those of %s %s.", port->id,
                            port->share_id[0] ? "share" : "load balancer", port_holder(port));
    if (strcmp(host, port->host) != 0) {
        port->status = "DOWN";
        if (port->host[0] && port_need_dhcp(call, port->network_id))
            return call->status;
    }
    if (wants)
        port_unlink(call, PORT_OF(record), port);
    neutron_save(call, record, &port->base);
    return rest_answer_one(call, "port", show(call, &port->base));
}

static int delete(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NeutronPort            *port = neutron_change(call, PORT, call->param[0], "Port", &record);

    if (port == NULL)
        return call->status;
    if (port_is_router(port) || port_holder(port)[0] || strcmp(port->device_owner, "network:floatingip") == 0)
        return rest_fail_as(call, 409, "ServicePortInUse", "Port %s cannot be deleted directly via the port API: has device owner %s.", port->id,
                            port->device_owner);
    port_drop(call, record);
    return 0;
}

static const struct rest_route routes[] = {
    { "get_port", "GET", "/ports", POLICY_READER, list, .status = 200 },
    { "create_port", "POST", "/ports", POLICY_MEMBER, create, 201, "port", &create_body, 0, 0 },
    { "get_port", "GET", "/ports/{id}", POLICY_READER, get, .status = 200 },
    { "update_port", "PUT", "/ports/{id}", POLICY_MEMBER, update, 200, "port", &update_body, 0, 0 },
    { "delete_port", "DELETE", "/ports/{id}", POLICY_MEMBER, delete, .status = 204 },
};
const struct rest_routes neutron_port_routes = { routes, REST_COUNT(routes) };
