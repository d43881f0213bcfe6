/* compute/network/forwarding_api.c - /floatingips/ID/port_forwardings: single ports of an address outside lead to ports inside. They are in the floating
 * IP's record. */
#include "base/array.h"
#include "compute/network/floating.h"

enum { FORWARDINGS_MAX = 500 };   /* Of one floating IP. */

static const struct rest_field fields[] = {
    { .name = "id", REST_TEXT, REST_BRIEF | REST_FILTER | REST_SORT }, { .name = "protocol", REST_TEXT, REST_BRIEF | REST_FILTER | REST_SORT },
    { .name = "external_port", REST_NUMBER, REST_BRIEF | REST_FILTER | REST_SORT }, { .name = "internal_port", REST_NUMBER, REST_BRIEF | REST_FILTER | REST_SORT },
    { .name = "internal_ip_address", REST_TEXT, REST_BRIEF | REST_FILTER | REST_SORT, .at = "internal_ip" },
    { .name = "internal_port_id", REST_TEXT, REST_BRIEF | REST_FILTER | REST_SORT, .at = "port_id" }, { .name = "description", REST_TEXT, REST_FILTER },
};

json_t *forwarding_show(struct rest_call *call, const Rs__NeutronForwarding *forwarding, bool brief)
{
    return rest_show(call, fields, REST_COUNT(fields), &forwarding->base, brief);
}

static json_t *show(struct rest_call *call, const ProtobufCMessage *message) { return forwarding_show(call, (const void *)message, false); }

static int each(struct rest_call *call, int (*take)(void *arg, const ProtobufCMessage *message), void *arg)
{
    const struct mirror_record *record = rest_find(call, FLOATING_IP, call->param[0], "Floating IP");

    for (size_t i = 0; record && i < FLOATING_IP_OF(record)->n_forwardings; i++)
        if (take(arg, &FLOATING_IP_OF(record)->forwardings[i]->base))
            return call->status;
    return call->status;
}

static int list(struct rest_call *call)
{
    static const struct rest_list forwardings = { .each = each, .type = &rs__neutron_forwarding__descriptor, .collection = "port_forwardings",
                                                  .path = "floatingips", .fields = fields, .field_count = REST_COUNT(fields), .show = show };
    struct rest_list own = forwardings;

    own.path = rest_str(call, arena_printf(call->arena, "floatingips/%s/port_forwardings", call->param[0]));
    return rest_select(call, &own);
}

/* The path's forwarding; the call fails without it. */
static Rs__NeutronForwarding *find(struct rest_call *call, const Rs__NeutronFloatingIp *floating, size_t *ret_at)
{
    for (size_t i = 0; i < floating->n_forwardings; i++) {
        if (strcmp(floating->forwardings[i]->id, call->param[1]) == 0) {
            *ret_at = i;
            return floating->forwardings[i];
        }
    }
    rest_fail_as(call, 404, "PortForwardingNotFound", "Port Forwarding %.100s could not be found.", call->param[1]);
    return NULL;
}

static int get(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, FLOATING_IP, call->param[0], "Floating IP");
    size_t                      at;
    const Rs__NeutronForwarding *forwarding = record ? find(call, FLOATING_IP_OF(record), &at) : NULL;

    return forwarding ? rest_answer_one(call, "port_forwarding", forwarding_show(call, forwarding, false)) : call->status;
}

/* --- Changes. --- */

/* What a port outside leads to is one, and what is inside is reached by one. */
static int check_only(struct rest_call *call, const Rs__NeutronFloatingIp *floating, const Rs__NeutronForwarding *forwarding)
{
    for (size_t i = 0; i < floating->n_forwardings; i++) {
        const Rs__NeutronForwarding *other = floating->forwardings[i];
        bool                         inside = other->internal_port == forwarding->internal_port && strcmp(other->internal_ip, forwarding->internal_ip) == 0;
        if (strcmp(other->id, forwarding->id) != 0 && strcmp(other->protocol, forwarding->protocol) == 0 &&
            (other->external_port == forwarding->external_port || inside))
            return rest_fail_as(call, 400, "BadRequest", "Bad port_forwarding request: A duplicate port forwarding entry with same attributes already exists: "
                                "%s of %s.", other->id, floating->address);
    }
    return 0;
}

static bool has_floating(struct rest_call *call, const char *port_id)
{
    for (const struct mirror_record *r = call->mirror->first[FLOATING_IP]; r; r = r->after)
        if (strcmp(FLOATING_IP_OF(r)->port_id, port_id) == 0)
            return true;
    return false;
}

/* Its port and address inside, by the body or as they were. */
static int set_end(struct rest_call *call, Rs__NeutronFloatingIp *floating, Rs__NeutronForwarding *forwarding)
{
    const char         *port_id = rest_text(call, "internal_port_id"), *ip = rest_text(call, "internal_ip_address");
    struct floating_end end;

    if (port_id[0] == '\0' && ip[0] == '\0' && forwarding->port_id[0])
        return 0;
    if (floating_find_end(call, floating, port_id[0] ? port_id : forwarding->port_id, ip, &end))
        return call->status;
    if (has_floating(call, end.port->id))
        return rest_fail_as(call, 409, "PortHasBindingFloatingIP", "Cannot create port forwarding to floating IP %s (%s) with port %s using fixed IP %s, as "
                            "that port already has a binding floating IP.", floating->address, floating->id, end.port->id, end.ip);
    if (floating->n_forwardings && strcmp(floating->router_id, end.router_id) != 0)
        return rest_fail_as(call, 400, "BadRequest", "Bad port_forwarding request: The forwardings of a floating IP go through one router.");
    floating->router_id = (char *)(uintptr_t)end.router_id;
    forwarding->port_id = rest_str(call, end.port->id);
    forwarding->internal_ip = (char *)(uintptr_t)end.ip;
    return 0;
}

static int create(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NeutronFloatingIp      *floating = neutron_change(call, FLOATING_IP, call->param[0], "Floating IP", &record);
    Rs__NeutronForwarding       forwarding = RS__NEUTRON_FORWARDING__INIT;

    if (floating == NULL)
        return call->status;
    if (floating->port_id[0])
        return rest_fail_as(call, 409, "FloatingIPPortAlreadyAssociated", "Floating IP %s leads to port %s as a whole.", floating->id, floating->port_id);
    if (floating->n_forwardings == FORWARDINGS_MAX)
        return rest_fail_as(call, 409, "OverQuota", "A floating IP has at most %d port forwardings.", FORWARDINGS_MAX);
    if (neutron_new(call, &forwarding.base, NULL) || set_end(call, floating, &forwarding) || check_only(call, floating, &forwarding))
        return call->status;
    if (ARRAY_APPEND(call->arena, floating->forwardings, floating->n_forwardings, &forwarding))
        return -ENOMEM;
    neutron_save(call, record, &floating->base);
    return rest_answer_one(call, "port_forwarding", forwarding_show(call, &forwarding, false));
}

static int update(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NeutronFloatingIp      *floating = neutron_change(call, FLOATING_IP, call->param[0], "Floating IP", &record);
    size_t                      at;
    Rs__NeutronForwarding      *forwarding = floating ? find(call, floating, &at) : NULL;

    if (forwarding == NULL)
        return call->status;
    rest_fill(call, call->route->body, &forwarding->base);
    if (set_end(call, floating, forwarding) || check_only(call, floating, forwarding))
        return call->status;
    forwarding->updated_at = rest_now_us(call);
    forwarding->revision++;
    neutron_save(call, record, &floating->base);
    return rest_answer_one(call, "port_forwarding", forwarding_show(call, forwarding, false));
}

static int delete(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NeutronFloatingIp      *floating = neutron_change(call, FLOATING_IP, call->param[0], "Floating IP", &record);
    size_t                      at = 0;

    if (floating == NULL || find(call, floating, &at) == NULL)
        return call->status;
    memmove(floating->forwardings + at, floating->forwardings + at + 1, (--floating->n_forwardings - at) * sizeof *floating->forwardings);
    if (floating->n_forwardings == 0)
        floating->router_id = "";
    neutron_save(call, record, &floating->base);
    return 0;
}

/* --- Routes. --- */

#define CHANGEABLE(needed)                                                                         \
    { .name = "protocol", REST_TEXT, (needed) | REST_LOWER, .words = "tcp udp" }, { .name = "external_port", REST_NUMBER, needed, 1, 65535 }, \
    { .name = "internal_port", REST_NUMBER, needed, 1, 65535 }, { .name = "internal_port_id", REST_UUID, needed, .at = "-" }, \
    { .name = "internal_ip_address", REST_TEXT, 0, .at = "-" }, { .name = "description", REST_TEXT, 0 }
static const struct rest_field  create_fields[] = { NEUTRON_NEW, CHANGEABLE(REST_REQUIRED) };
static const struct rest_object create_body = { REST_TABLE(create_fields) };
static const struct rest_field  update_fields[] = { CHANGEABLE(0) };
static const struct rest_object update_body = { REST_TABLE(update_fields) };

#define FORWARDINGS "/floatingips/{id}/port_forwardings"
static const struct rest_route routes[] = {
    { "get_floatingip_port_forwarding", "GET", FORWARDINGS, POLICY_READER, list, .status = 200 },
    { "create_floatingip_port_forwarding", "POST", FORWARDINGS, POLICY_MEMBER, create, 201, "port_forwarding", &create_body, 0, 0 },
    { "get_floatingip_port_forwarding", "GET", FORWARDINGS "/{forwarding}", POLICY_READER, get, .status = 200 },
    { "update_floatingip_port_forwarding", "PUT", FORWARDINGS "/{forwarding}", POLICY_MEMBER, update, 200, "port_forwarding", &update_body, 0, 0 },
    { "delete_floatingip_port_forwarding", "DELETE", FORWARDINGS "/{forwarding}", POLICY_MEMBER, delete, .status = 204 },
};
const struct rest_routes neutron_forwarding_routes = { routes, REST_COUNT(routes) };
