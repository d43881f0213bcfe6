/* A share's port, and the network that it is on. */
#include "compute/network/group.h"
#include "compute/network/port.h"
#include "compute/share/private.h"

#include "base/text.h"
#include "proto/cinder.pb-c.h"

#define GROUP_NAME "shares"
enum { NFS_PORT = 2049 };

static const Rs__ShareServer *server_of(const struct manila *manila, const char *id)
{
    const struct mirror_record *record = mirror_get(neutron_mirror(manila->neutron), SHARE_SERVER, id);

    return record ? SERVER_RECORD_OF(record) : NULL;
}

const char *share_port_id(const struct manila *manila, const char *id)
{
    const Rs__ShareServer *server = server_of(manila, id);

    return server ? server->port_id : NULL;
}

const char *share_host(const struct manila *manila, const char *id)
{
    const Rs__ShareServer *server = server_of(manila, id);

    return server ? server->host : "";
}

static bool has_subnet(const struct mirror *mirror, const char *network_id, const char *subnet_id)
{
    const struct mirror_record *subnet = mirror_get(mirror, SUBNET, subnet_id);

    return subnet && share_text_is(SUBNET_OF(subnet)->network_id, network_id);
}

int share_network_check(struct rest_call *call, const char *network_id, const char *subnet_id)
{
    struct neutron *neutron = manila_of(call)->neutron;
    const struct mirror *mirror = neutron_mirror(neutron);
    const struct mirror_record *network = mirror_get(mirror, NETWORK, network_id);

    if (network == NULL || !(call->admin || share_text_is(NETWORK_OF(network)->project_id, call->project) ||
                             neutron_granted(mirror, network_id, ACCESS_SHARED, call->project)))
        return rest_fail(call, 400, "The project has no network %.64s.", network_id);
    if (mirror_owned(mirror, SUBNET, network_id, NULL) == NULL)
        return rest_fail(call, 400, "Network %s has no subnet.", network_id);
    if (subnet_id[0] && !has_subnet(mirror, network_id, subnet_id))
        return rest_fail(call, 400, "Network %s has no subnet %.64s.", network_id, subnet_id);
    return 0;
}

/* --- Making the port. --- */

static Rs__NeutronRule *admit_nfs(struct rest_call *call, const Rs__NeutronSecurityGroup *group,
                                  char *ethertype)
{
    Rs__NeutronRule *rule = record_new(call->arena, &rs__neutron_rule__descriptor);

    if (rule == NULL)
        return NULL;
    rule->id = rest_new_id(call);
    rule->project_id = group->project_id;
    rule->security_group_id = group->id;
    rule->direction = "ingress";
    rule->ethertype = ethertype;
    rule->protocol = "tcp";
    rule->has_min = rule->has_max = true;
    rule->port_min = rule->port_max = NFS_PORT;
    rule->created_at = group->created_at;
    return rule;
}

/* One for each project. It lets everybody reach the NFS port, so that the access rules alone decide at first. */
static char *own_group(struct rest_call *call, const char *project)
{
    Rs__NeutronSecurityGroup group = RS__NEUTRON_SECURITY_GROUP__INIT;
    char id[UUID_TEXT_MAX];

    neutron_id_from(rest_str(call, arena_printf(call->arena, GROUP_NAME " %s", project)), id);
    group.id = rest_str(call, id);
    if (mirror_get(call->mirror, SECURITY_GROUP, id))
        return group.id;
    group.project_id = rest_str(call, project);
    group.name = GROUP_NAME;
    group.description = "Admits NFS clients to shares";
    group.stateful = true;
    group.created_at = group.updated_at = rest_now_us(call);
    if (!group_rules_first(call->txn, &group, false))
        return NULL;
    Rs__NeutronRule *rules[] = {group.rules[0], group.rules[1], admit_nfs(call, &group, "IPv4"),
                                admit_nfs(call, &group, "IPv6")};
    if (!rules[2] || !rules[3])
        return NULL;
    group.rules = rules;
    group.n_rules = REST_COUNT(rules);
    txn_set(call->txn, SECURITY_GROUP, id, &group.base);
    return group.id;
}

static void join_group(struct rest_call *call, Rs__NeutronPort *port, char *id)
{
    if (mirror_get(call->mirror, SECURITY_GROUP, id))
        txn_require(call->txn, CONTROL_IF_EXISTS, 0, "security-group/%s", id);
    rest_pass(call, id);
    if (texts_add(call->arena, &port->security_groups, &port->n_security_groups, id))
        rest_no_memory(call);
}

/* A share that comes back has those of its groups that still exist, and so is never more open than it was. */
static void set_groups(struct rest_call *call, const Rs__ShareSettings *share, Rs__NeutronPort *port)
{
    bool is_new = share->address[0] == '\0';
    char *own = is_new ? own_group(call, port->project_id) : NULL;

    if (is_new && own == NULL)
        rest_no_memory(call);
    else if (is_new)
        join_group(call, port, own);
    for (size_t i = 0; i < share->n_security_groups; i++)
        if (mirror_get(call->mirror, SECURITY_GROUP, share->security_groups[i]))
            join_group(call, port, share->security_groups[i]);
}

/* A share out of a backup or the recycle bin may have lost its network. */
static const struct mirror_record *find_network(struct rest_call *call, const Rs__CinderVolume *v)
{
    const struct mirror_record *network = mirror_get(call->mirror, NETWORK, v->share->network_id);
    const char *id;

    if (network && (share_text_is(NETWORK_OF(network)->project_id, v->project_id) ||
                    neutron_granted(call->mirror, v->share->network_id, ACCESS_SHARED, v->project_id) ||
                    v->share->network_granted))
        return network;
    if ((!v->share->blank || !v->share->network_id[0]) &&
        neutron_networks_of(neutron_of(call), call, v->project_id, &id, 1))
        return mirror_get(call->mirror, NETWORK, id);
    rest_fail(call, 400, "The share's network is gone. It is served once the project has a network.");
    return NULL;
}

static bool is_free(const struct mirror *mirror, const char *network_id, const char *address)
{
    char key[MIRROR_KEY_MAX];
    struct prefix prefix;
    struct ip ip;

    if (!ip_parse(address, &ip) || mirror_key(key, "%s/%s", network_id, address) ||
        mirror_get(mirror, CLAIM, key))
        return false;
    MIRROR_EACH_BY(subnet, mirror, SUBNET, "network_id", network_id)
        if (prefix_parse(SUBNET_OF(subnet)->cidr, &prefix, NULL) && prefix_has(prefix, ip))
            return true;
    return false;
}

Rs__NeutronPort *share_port_make(struct rest_call *call, const Rs__CinderVolume *v)
{
    const Rs__ShareSettings *share = v->share;
    const struct mirror_record *record = find_network(call, v);

    if (record == NULL)
        return NULL;
    const Rs__NeutronNetwork *network = NETWORK_OF(record);
    struct ip_want ip = {0};
    bool is_named = true;
    if (is_free(call->mirror, network->id, share->address))
        ip.ip = share->address;
    else if (has_subnet(call->mirror, network->id, share->subnet_id))
        ip.subnet_id = share->subnet_id;
    else
        is_named = false;
    Rs__NeutronPort *port =
        port_make(call, &(struct port_want){.network_id = network->id,
                                            .project = v->project_id,
                                            .name = arena_printf(call->arena, "share-%s", v->id),
                                            .device_id = v->id,
                                            .device_owner = "manila:share",
                                            .ips = is_named ? &ip : NULL,
                                            .ip_count = is_named});
    if (port == NULL)
        return NULL;
    if (port->n_fixed_ips == 0) {
        rest_fail(call, 400, "Network %s has no subnet.", network->id);
        return NULL;
    }
    port->share_id = v->id;
    port->port_security = true;
    set_groups(call, share, port);
    txn_set(call->txn, PORT, port->id, &port->base);
    return call->status ? NULL : port;
}
