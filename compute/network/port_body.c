/* compute/network/port_body.c - what bodies say of a port in lists and objects: addresses, address pairs, DHCP options, security groups. */
#include "base/text.h"
#include "compute/network/port.h"

static int invalid(struct rest_call *call, const char *what, const char *why)
{
    return rest_fail_as(call, 400, "InvalidInput", "Invalid input for %s. Reason: %s.", what, why);
}

int port_read_ips(struct rest_call *call, const struct ip_want **ret, uint32_t *ret_count)
{
    const json_t   *array = json_object_get(call->body, "fixed_ips");
    size_t          count = json_array_size(array);
    struct ip_want *wants = arena_array(call->arena, struct ip_want, count + 1);

    if (array && !json_is_array(array) && !json_is_null(array))
        return invalid(call, "fixed_ips", "it is not a list");
    if (wants == NULL)
        return rest_no_memory(call);
    for (size_t i = 0; i < count; i++) {
        const json_t *entry = json_array_get(array, i), *subnet = json_object_get(entry, "subnet_id"), *ip = json_object_get(entry, "ip_address");
        if (subnet == NULL && ip == NULL)
            return invalid(call, "fixed_ips", "each has a subnet_id, an ip_address, or both");
        wants[i] = (struct ip_want) { .subnet_id = json_text_of(entry, "subnet_id"), .ip = json_text_of(entry, "ip_address") };
        for (size_t k = 0; k < i; k++)
            if (wants[i].ip[0] && strcmp(wants[i].ip, wants[k].ip) == 0)
                return invalid(call, "fixed_ips", "an IP address is there twice");
    }
    *ret = array && !json_is_null(array) ? wants : NULL;
    *ret_count = (uint32_t)count;
    return 0;
}

static int read_pair(struct rest_call *call, const json_t *entry, const char *own_mac, Rs__NeutronAddressPair *pair)
{
    const char   *ip = json_text_of(entry, "ip_address"), *mac = json_text_of(entry, "mac_address");
    char          text[PREFIX_TEXT_MAX], shown[MAC_TEXT_MAX];
    struct ip     address;

    rs__neutron_address_pair__init(pair);
    if (!json_is_object(entry) || json_object_size(entry) > 3)
        return invalid(call, "allowed_address_pairs", "each has an ip_address and perhaps a mac_address");
    if (ip_parse(ip, &address))
        pair->ip = rest_str(call, ip_text(address, text));
    else if (prefix_spelling(ip, text))
        pair->ip = rest_str(call, text);
    else
        return invalid(call, "allowed_address_pairs", "an ip_address is not valid");
    if (mac[0] && !mac_parse(mac, shown))
        return invalid(call, "allowed_address_pairs", "a mac_address is not valid");
    pair->mac = mac[0] ? rest_str(call, shown) : rest_str(call, own_mac);
    return 0;
}

int port_read_pairs(struct rest_call *call, Rs__NeutronPort *port)
{
    const json_t            *array = json_object_get(call->body, "allowed_address_pairs");
    size_t                   count = json_array_size(array);
    Rs__NeutronAddressPair **pairs = arena_array(call->arena, Rs__NeutronAddressPair *, count + 1);

    if (array == NULL)
        return 0;
    if (!json_is_array(array) && !json_is_null(array))
        return invalid(call, "allowed_address_pairs", "it is not a list");
    if (count > PORT_PAIRS_MAX)
        return rest_fail_as(call, 400, "AddressPairsExhausted", "The number of allowed address pair exceeds the maximum %d.", PORT_PAIRS_MAX);
    for (size_t i = 0; i < count; i++) {
        if (pairs == NULL || (pairs[i] = arena_new(call->arena, Rs__NeutronAddressPair)) == NULL)
            return rest_no_memory(call);
        if (read_pair(call, json_array_get(array, i), port->mac, pairs[i]))
            return call->status;
        for (size_t k = 0; k < i; k++)
            if (strcmp(pairs[i]->ip, pairs[k]->ip) == 0 && strcmp(pairs[i]->mac, pairs[k]->mac) == 0)
                return rest_fail_as(call, 400, "DuplicateAddressPairInRequest", "Request contains duplicate address pair: mac_address %s ip_address %s.",
                                    pairs[i]->mac, pairs[i]->ip);
    }
    port->address_pairs = pairs;
    port->n_address_pairs = count;
    return 0;
}

/* Options by name and version replace what was there; without a value they go. */
int port_read_options(struct rest_call *call, Rs__NeutronPort *port)
{
    const json_t           *array = json_object_get(call->body, "extra_dhcp_opts");
    size_t                  size = json_array_size(array), count = port->n_dhcp_options;
    Rs__NeutronDhcpOption **options = arena_array(call->arena, Rs__NeutronDhcpOption *, size + count + 1);

    if (array == NULL)
        return 0;
    if (options == NULL)
        return rest_no_memory(call);
    if (!json_is_array(array) && !json_is_null(array))
        return invalid(call, "extra_dhcp_opts", "it is not a list");
    if (count)
        memcpy(options, port->dhcp_options, count * sizeof *options);
    for (size_t i = 0; i < size; i++) {
        const json_t *entry = json_array_get(array, i), *version = json_object_get(entry, "ip_version");
        const char   *name = json_text_of(entry, "opt_name"), *value = json_string_value(json_object_get(entry, "opt_value"));
        int64_t       ip_version = json_is_integer(version) ? json_integer_value(version) : strcmp(json_text_of(entry, "ip_version"), "6") == 0 ? 6 : 4;
        if (name[0] == '\0' || strlen(name) > 64 || (value && strlen(value) > REST_TEXT_MAX) || (ip_version != 4 && ip_version != 6))
            return invalid(call, "extra_dhcp_opts", "each has an opt_name, an opt_value and perhaps an ip_version");
        for (size_t k = 0; k < count; k++)
            if (strcmp(options[k]->name, name) == 0 && options[k]->ip_version == ip_version)
                options[k--] = options[--count];
        if (value == NULL)
            continue;
        if (count == PORT_OPTIONS_MAX || (options[count] = arena_new(call->arena, Rs__NeutronDhcpOption)) == NULL)
            return count == PORT_OPTIONS_MAX ? invalid(call, "extra_dhcp_opts", "there are too many") : rest_no_memory(call);
        rs__neutron_dhcp_option__init(options[count]);
        options[count]->name = rest_str(call, name);
        options[count]->value = rest_str(call, value);
        options[count++]->ip_version = ip_version;
    }
    port->dhcp_options = options;
    port->n_dhcp_options = count;
    return 0;
}

/* --- Security groups. --- */

static int use_group(struct rest_call *call, const char *id)
{
    if (rest_find(call, SECURITY_GROUP, id, "Security group") == NULL)
        return call->status;
    if (!txn_has(call->txn, CONTROL_IF_EXISTS, "security-group/%s", id))
        txn_require(call->txn, CONTROL_IF_EXISTS, 0, "security-group/%s", id);
    rest_pass(call, id);
    return 0;
}

static int set_groups(struct rest_call *call, Rs__NeutronPort *port, const json_t *array)
{
    size_t size = json_array_size(array), count = 0;
    char **groups = arena_array(call->arena, char *, size + 1);

    if (groups == NULL)
        return rest_no_memory(call);
    for (size_t i = 0; i < size; i++) {
        const char *id = json_string_value(json_array_get(array, i));
        if (use_group(call, id))
            return call->status;
        if (!texts_have(groups, count, id))
            groups[count++] = rest_str(call, id);
    }
    port->security_groups = groups;
    port->n_security_groups = count;
    return 0;
}

int port_read_groups(struct rest_call *call, Rs__NeutronPort *port, bool fresh)
{
    const json_t *array = json_object_get(call->body, "security_groups");

    if (array && !json_is_null(array)) {
        if (set_groups(call, port, array))
            return call->status;
    } else if (fresh && port->port_security && strncmp(port->device_owner, "network:", 8) != 0) {
        const char *id = neutron_default_group(call->txn, port->project_id);
        char      **groups = arena_array(call->arena, char *, 1);
        if (id == NULL || groups == NULL)
            return rest_no_memory(call);
        groups[0] = rest_str(call, id);
        port->security_groups = groups;
        port->n_security_groups = 1;
    }
    if (!port->port_security && port->n_security_groups)
        return rest_fail_as(call, fresh ? 400 : 409, fresh ? "PortSecurityAndIPRequiredForSecurityGroups" : "PortSecurityPortHasSecurityGroup",
                            "Port has security group associated. Cannot disable port security or ip address until security group is removed.");
    if (!port->port_security && port->n_address_pairs)
        return rest_fail_as(call, 409, "AddressPairAndPortSecurityRequired",
                            "Port Security must be enabled in order to have allowed address pairs on a port.");
    return 0;
}
