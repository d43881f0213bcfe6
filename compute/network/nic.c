/* compute/network/nic.c - what servers need: ports that they take, move and give up, and what these are like. See neutron.h.
 *
 * The service's own handlers do it, without a client (rest_inside()), so that addresses, quotas and gates are as for everybody. Each says what should
 * be, not what to do: repeated, it finds it done. */
#include <stdio.h>

#include "compute/network/port.h"
#include "compute/network/starter.h"

struct rest *neutron_rest(struct neutron *n) { return &n->rest; }

/* --- Security groups of a project, by id or name. --- */

static const Rs__NeutronSecurityGroup *find_group(const struct mirror *mirror, const char *project, const char *name)
{
    const struct mirror_record *r = mirror_get(mirror, SECURITY_GROUP, name);

    if (r && (strcmp(SECURITY_GROUP_OF(r)->project_id, project) == 0 || neutron_granted(mirror, name, ACCESS_SHARED, project)))
        return SECURITY_GROUP_OF(r);
    r = mirror_by_both(mirror, SECURITY_GROUP, "project_id", project, "name", name, NULL);
    return r ? SECURITY_GROUP_OF(r) : NULL;
}

bool neutron_group_check(struct neutron *n, const char *project, const char *name)
{
    return strcmp(name, "default") == 0 || find_group(&n->rest.mirror, project, name) != NULL;
}

int port_set_groups(struct rest_call *call, const struct neutron_nic_want *want, Rs__NeutronPort *port)
{
    port->security_groups = arena_array(call->arena, char *, want->group_count + 1);
    if (port->security_groups == NULL)
        return -ENOMEM;
    for (uint32_t i = 0; i < want->group_count || i == 0; i++) {
        const char                     *name = want->group_count ? want->groups[i] : "default", *id;
        const Rs__NeutronSecurityGroup *group = find_group(call->mirror, want->project, name);
        if (group == NULL && strcmp(name, "default") != 0)
            return rest_fail(call, 404, "Security group %s could not be found.", name);
        id = group ? group->id : neutron_default_group(call->txn, want->project);
        if (id == NULL)
            return -ENOMEM;
        if (group && !txn_has(call->txn, CONTROL_IF_EXISTS, "security-group/%s", id))
            txn_require(call->txn, CONTROL_IF_EXISTS, 0, "security-group/%s", id);
        rest_pass(call, id);
        port->security_groups[port->n_security_groups++] = rest_str(call, id);
    }
    return 0;
}

/* --- At the time of a request. --- */

static bool has_subnet(const struct mirror *mirror, const char *network_id) { return mirror_owned(mirror, SUBNET, network_id, NULL) != NULL; }

static int check_port(const struct mirror *mirror, struct rest_call *call, const struct neutron_nic_want *want, const char **ret_network)
{
    const struct mirror_record *record = mirror_get(mirror, PORT, want->port_id);
    const Rs__NeutronPort      *port = record ? PORT_OF(record) : NULL;

    if (port == NULL || (!call->admin && strcmp(port->project_id, want->project) != 0))
        return rest_fail(call, 400, "Port id %.64s could not be found.", want->port_id);
    if (port->device_id[0] && (want->server_id == NULL || strcmp(port->device_id, want->server_id) != 0))
        return rest_fail(call, 409, "Port %s is still in use.", port->id);
    if (port->n_fixed_ips == 0)
        return rest_fail(call, 400, "Port %s requires a FixedIP in order to be used.", port->id);
    *ret_network = port->network_id;
    return 0;
}

static int check_address(const struct mirror *mirror, struct rest_call *call, const char *network_id, const char *wanted)
{
    const struct mirror_record *subnet = NULL;
    struct ip                   ip;
    struct prefix               prefix;
    char                        text[IP_TEXT_MAX], key[MIRROR_KEY_MAX];

    if (!ip_parse(wanted, &ip))
        return rest_fail(call, 400, "Invalid fixed IP Address %.60s in request", wanted);
    if (mirror_key(key, "%s/%s", network_id, ip_text(ip, text)) == 0 && mirror_get(mirror, CLAIM, key))
        return rest_fail(call, 400, "Fixed IP address %s is already in use.", text);
    while ((subnet = mirror_owned(mirror, SUBNET, network_id, subnet)) != NULL)
        if (prefix_parse(SUBNET_OF(subnet)->cidr, &prefix, NULL) && prefix_has(prefix, ip))
            return 0;
    return rest_fail(call, 400, "Fixed IP %s is not a valid ip address for network %s.", text, network_id);
}

int neutron_nic_check(struct neutron *n, struct rest_call *call, const struct neutron_nic_want *want, const char **ret_network)
{
    const struct mirror        *mirror = &n->rest.mirror;
    const struct mirror_record *record;

    if (want->port_id)
        return check_port(mirror, call, want, ret_network);
    record = want->network_id ? mirror_get(mirror, NETWORK, want->network_id) : NULL;
    const Rs__NeutronNetwork *network = record ? NETWORK_OF(record) : NULL;
    bool outside = network && neutron_granted(mirror, network->id, ACCESS_EXTERNAL, want->project);
    bool own = network && (strcmp(network->project_id, want->project) == 0 || neutron_granted(mirror, network->id, ACCESS_SHARED, want->project));
    if (network == NULL || (!own && !outside && !call->admin))
        return rest_fail(call, 400, "Network %.64s could not be found.", want->network_id ? want->network_id : "");
    if (!own && !call->admin)
        return rest_fail(call, 403, "It is not allowed to create an interface on external network %s", network->id);
    if (!has_subnet(mirror, network->id))
        return rest_fail(call, 400, "Network %s requires a subnet in order to boot instances on.", network->id);
    if (want->fixed_ip && want->fixed_ip[0] && check_address(mirror, call, network->id, want->fixed_ip))
        return call->status;
    *ret_network = network->id;
    return 0;
}

uint32_t neutron_networks_of(struct neutron *n, struct rest_call *call, const char *project, const char **ret_ids, uint32_t max)
{
    const char *starter = NULL;
    uint32_t    count = 0;

    for (const struct mirror_record *r = n->rest.mirror.first[NETWORK]; r && count < max; r = r->after) {
        const Rs__NeutronNetwork *network = NETWORK_OF(r);
        bool own = strcmp(network->project_id, project) == 0 || neutron_granted(&n->rest.mirror, network->id, ACCESS_SHARED, project);
        if (!own || network->external)
            continue;
        if (starter_is_network(&n->rest.mirror, network->id))
            starter = network->id;
        else
            ret_ids[count++] = rest_str(call, network->id);
    }
    if (starter && count == 0 && max > 0)   /* It never makes the choice of a user's only network ambiguous. */
        ret_ids[count++] = rest_str(call, starter);
    return count;
}

/* --- Taking. --- */

struct change {
    const struct neutron_nic_want *want;
    const char                    *port_id, *server_id, *host;
    bool                           coming, own;
    rest_handler                   handler;
    const struct neutron_nic_guard *guard;
};

/* Runs the change's handler, and makes what that writes conditional on the guard. */
static int guarded(struct rest_call *call)
{
    const struct change            *c = call->inside->arg;
    const struct neutron_nic_guard *guard = c->guard;
    int                             rc = c->handler(call);

    if (rc || guard == NULL || call->txn->ops == 0)
        return rc;
    const struct mirror_record *server = mirror_get(guard->mirror, guard->kind, guard->id);
    if (server == NULL || strcmp(record_text(server->message, "host"), guard->host) != 0)
        return -E_STALE;
    call->txn->mirror = call->txn->also = guard->mirror;   /* A condition's key gets the prefix of 'mirror'. */
    txn_require_same(call->txn, server);
    call->txn->mirror = call->mirror;
    return 0;
}

/* What has no room is told apart from what is another's. */
static int fail_take(struct rest_call *call)
{
    if (call->status == 409 && call->type && (strcmp(call->type, "OverQuota") == 0 || strcmp(call->type, "IpAddressGenerationFailure") == 0))
        call->status = 413;
    return call->status;
}

/* Without its domain, which is the network's matter. */
static char *dns_name(struct rest_call *call, const struct neutron_nic_want *want)
{
    const char *name = want->dns_name ? want->dns_name : "";
    return rest_str(call, arena_printf(call->arena, "%.*s", (int)strcspn(name, "."), name));
}

static int need_dhcp(struct rest_call *call, const struct neutron_nic_want *want, const char *network_id)
{
    return want->restores ? port_need_high_dhcp(call, network_id) : port_need_dhcp(call, network_id);
}

static int make_port(struct rest_call *call, const struct change *c)
{
    const struct neutron_nic_want *want = c->want;
    const struct mirror_record    *network = want->network_id ? mirror_get(call->mirror, NETWORK, want->network_id) : NULL;
    const struct ip_want           ip = { .ip = want->fixed_ip };
    bool                           named = want->fixed_ip && want->fixed_ip[0];

    if (network == NULL)
        return rest_fail(call, 404, "%s %s could not be found.", want->network_id ? "Network" : "Port", want->network_id ? want->network_id : want->port_id);
    if (neutron_claim(call, want->project, "port", 1))
        return fail_take(call);
    /* The DHCP port needs an address in each subnet, so it comes first. But it must not take an address that the server has named. */
    if (!named && need_dhcp(call, want, want->network_id))
        return fail_take(call);
    Rs__NeutronPort *port = port_make(call, &(struct port_want) {
        .id = want->port_id, .network_id = want->network_id, .project = want->project, .device_id = want->server_id,
        .device_owner = rest_str(call, arena_printf(call->arena, "compute:%s", want->zone && want->zone[0] ? want->zone : "nova")),
        .ips = named ? &ip : NULL, .ip_count = named });
    if (port == NULL || (named && need_dhcp(call, want, want->network_id)))
        return fail_take(call);
    port->host = rest_str(call, c->host);
    port->dns_name = dns_name(call, want);
    port->port_security = NETWORK_OF(network)->port_security;
    int rc = port->port_security ? port_set_groups(call, want, port) : 0;
    txn_set(call->txn, PORT, port->id, &port->base);
    return rc;
}

static int take(struct rest_call *call)
{
    const struct change           *c = call->inside->arg;
    const struct neutron_nic_want *want = c->want;
    const struct mirror_record    *record = mirror_get(call->mirror, PORT, want->port_id);

    if (record == NULL)
        return make_port(call, c);
    const Rs__NeutronPort *old = PORT_OF(record);
    if (old->device_id[0] && strcmp(old->device_id, want->server_id) != 0)
        return rest_fail(call, 409, "Port %s is still in use.", old->id);
    if (old->device_id[0] && strcmp(old->host, c->host) == 0)
        return 0;   /* It was done before. */
    Rs__NeutronPort *port = rest_copy(call, record);
    if (port == NULL || need_dhcp(call, want, port->network_id))
        return fail_take(call);
    port->device_id = rest_str(call, want->server_id);
    port->device_owner = rest_str(call, arena_printf(call->arena, "compute:%s", want->zone && want->zone[0] ? want->zone : "nova"));
    port->host = rest_str(call, c->host);
    port->migrating_to = "";   /* Or that host would keep a tap, and get the port's frames, after the next move. */
    port->status = "DOWN";
    if (port->dns_name[0] == '\0')
        port->dns_name = dns_name(call, want);
    neutron_save(call, record, &port->base);
    return 0;
}

int neutron_nic_take(struct neutron *n, const struct neutron_nic_guard *guard, const struct neutron_nic_want *want, const char *host, struct error *err)
{
    const struct change      change = { .want = want, .host = host, .handler = take, .guard = guard };
    const struct rest_inside inside = { .project = want->project, .user = want->user, .arg = &change };

    return rest_inside(&n->rest, &inside, guarded, err);
}

/* --- Moving and leaving. --- */

static int bind_port(struct rest_call *call)
{
    const struct change        *c = call->inside->arg;
    const struct mirror_record *record = mirror_get(call->mirror, PORT, c->port_id);
    Rs__NeutronPort            *port;

    if (record == NULL)
        return rest_fail(call, 404, "Port %s could not be found.", c->port_id);
    if (strcmp(c->coming ? PORT_OF(record)->migrating_to : PORT_OF(record)->host, c->host) == 0 && (c->coming || PORT_OF(record)->migrating_to[0] == '\0'))
        return 0;
    port = rest_copy(call, record);
    if (port == NULL)
        return call->status;
    if (c->coming) {
        port->migrating_to = rest_str(call, c->host);
    } else {
        if (strcmp(port->host, c->host) != 0 && strcmp(port->migrating_to, c->host) != 0)
            port->status = "DOWN";   /* But whoever was announced has it already. */
        port->host = rest_str(call, c->host);
        port->migrating_to = "";
    }
    if (c->host[0] && port_need_dhcp(call, port->network_id))
        return fail_take(call);
    neutron_save(call, record, &port->base);
    return 0;
}

int neutron_nic_bind(struct neutron *n, const struct neutron_nic_guard *guard, const char *port_id, const char *host, bool coming, struct error *err)
{
    const struct change      change = { .port_id = port_id, .host = host, .coming = coming, .handler = bind_port, .guard = guard };
    const struct rest_inside inside = { .arg = &change };

    return rest_inside(&n->rest, &inside, guarded, err);
}

static int leave(struct rest_call *call)
{
    const struct change        *c = call->inside->arg;
    const struct mirror_record *record = mirror_get(call->mirror, PORT, c->port_id);
    Rs__NeutronPort            *port;

    if (record == NULL || strcmp(PORT_OF(record)->device_id, c->server_id) != 0)
        return 0;   /* Gone, or another's by now. */
    if (c->own) {
        port_drop(call, record);
        return 0;
    }
    port = rest_copy(call, record);
    if (port == NULL)
        return call->status;
    port->device_id = port->device_owner = port->host = port->migrating_to = port->dns_name = "";
    port->status = "DOWN";
    neutron_save(call, record, &port->base);
    return 0;
}

int neutron_nic_leave(struct neutron *n, const struct neutron_nic_guard *guard, const char *port_id, const char *server_id, bool own, struct error *err)
{
    const struct change      change = { .port_id = port_id, .server_id = server_id, .own = own, .handler = leave, .guard = guard };
    const struct rest_inside inside = { .arg = &change };

    return rest_inside(&n->rest, &inside, guarded, err);
}

bool neutron_nic_routed_by(struct neutron *n, const char *port_id, const char *host)
{
    const struct mirror        *mirror = &n->rest.mirror;
    const struct mirror_record *port = mirror_get(mirror, PORT, port_id), *other = NULL;

    while (port && (other = mirror_owned(mirror, PORT, PORT_OF(port)->network_id, other)) != NULL) {
        bool                        inside = strncmp(PORT_OF(other)->device_owner, "network:router_interface", 24) == 0;
        const struct mirror_record *router = inside ? mirror_get(mirror, ROUTER, PORT_OF(other)->device_id) : NULL;

        if (router && strcmp(ROUTER_OF(router)->host, host) == 0)
            return true;
    }
    return false;
}
