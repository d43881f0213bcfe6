/* compute/server/api/nic.c - the interfaces of a new server, from "networks" and "security_groups" of its body.
 *
 * A port that is there is named; one to be made has its id already, so that making it can be repeated. The agents do both. */
#include "compute/server/server.h"

static const struct rest_field entry_fields[] = {
    { .name = "uuid", REST_TEXT, REST_NULL }, { .name = "port", REST_UUID, REST_NULL }, { .name = "fixed_ip", REST_TEXT, REST_NULL },
    { .name = "tag", REST_TEXT, REST_NULL, 1, SERVER_TAG_MAX, .since = 32 },
};
static const struct rest_object entry_body = { REST_TABLE(entry_fields) };
static const struct rest_field  group_fields[] = { { .name = "name", REST_TEXT, 0, 1, 255 } };
static const struct rest_object group_body = { REST_TABLE(group_fields) };

/* --- Security groups. --- */

int server_groups(struct rest_call *call, Rs__NovaServer *server)
{
    const json_t *groups = json_object_get(call->body, "security_groups"), *entry;
    size_t        i;

    if (groups == NULL)
        return 0;
    if (!json_is_array(groups) || json_array_size(groups) > SERVER_GROUPS_MAX)
        return rest_fail(call, 400, "Invalid input for field/attribute security_groups. It is not an array of up to %d.", SERVER_GROUPS_MAX);
    server->security_groups = arena_array(call->arena, char *, json_array_size(groups) + 1);
    if (server->security_groups == NULL)
        return rest_no_memory(call);
    json_array_foreach (groups, i, entry) {
        if (rest_check(call, &group_body, entry, "security_groups"))
            return call->status;
        const char *name = json_string_value(json_object_get(entry, "name"));
        if (name == NULL)
            continue;
        if (strcmp(name, "default") != 0 && !neutron_group_check(nova_of(call)->options.neutron, server->project_id, name))
            return rest_fail(call, 400, "Security group %s not found.", name);
        server->security_groups[server->n_security_groups++] = rest_str(call, name);
    }
    return 0;
}

/* --- Interfaces. --- */

struct server_nic_want { const char *port, *network, *ip, *tag; };

static int add(struct rest_call *call, Rs__NovaServer *server, const struct server_nic_want *w)
{
    struct neutron_nic_want want = { .port_id = w->port, .network_id = w->network, .fixed_ip = w->ip, .project = server->project_id,
                                     .user = server->user_id, .server_id = server->id, .zone = server->zone_wanted };
    Rs__NovaNic *nic = record_new(call->arena, &rs__nova_nic__descriptor);
    const char  *network = NULL;

    if (nic == NULL)
        return rest_no_memory(call);
    if (server->n_nics == SERVER_NICS_MAX)
        return rest_fail(call, 400, "A server has up to %d interfaces.", SERVER_NICS_MAX);
    if (neutron_nic_check(nova_of(call)->options.neutron, call, &want, &network))
        return call->status;
    nic->own = w->port == NULL;
    nic->port_id = nic->own ? rest_new_id(call) : rest_str(call, w->port);
    nic->network_id = rest_str(call, network);
    nic->fixed_ip = rest_str(call, w->ip ? w->ip : "");
    nic->tag = rest_str(call, w->tag ? w->tag : "");
    server->nics[server->n_nics++] = nic;
    return 0;
}

static int add_entry(struct rest_call *call, Rs__NovaServer *server, const json_t *entry)
{
    struct server_nic_want w = { .port = json_string_value(json_object_get(entry, "port")), .network = json_string_value(json_object_get(entry, "uuid")),
                                 .ip = json_string_value(json_object_get(entry, "fixed_ip")), .tag = json_string_value(json_object_get(entry, "tag")) };

    if (rest_check(call, &entry_body, entry, "networks"))
        return call->status;
    if (w.port) {
        for (size_t i = 0; i < server->n_nics; i++)
            if (strcmp(server->nics[i]->port_id, w.port) == 0)
                return rest_fail(call, 400, "Port ID '%s' was specified twice: you cannot attach a port multiple times.", w.port);
        if (w.ip)
            return rest_fail(call, 400, "Specified Fixed IP '%.100s' cannot be used with port '%s': the two cannot be specified together.", w.ip, w.port);
        w.network = NULL;
    } else if (w.network == NULL) {
        return rest_fail(call, 400, "Bad network format: missing 'uuid'");
    } else if (!uuid_parse(slice_str(w.network), NULL)) {
        return rest_fail(call, 400, "Bad networks format: network uuid is not in proper format (%.100s)", w.network);
    }
    return add(call, server, &w);
}

/* Who names none gets the only one there is. 'must': then there has to be one. */
static int add_usual(struct rest_call *call, Rs__NovaServer *server, bool must)
{
    const char *networks[2];
    uint32_t    count = neutron_networks_of(nova_of(call)->options.neutron, call, server->project_id, networks, 2);

    if (count > 1)
        return rest_fail(call, 409, "Multiple possible networks found, use a Network ID to be more specific.");
    if (count == 0)
        return must ? rest_fail(call, 400, "Unable to automatically allocate a network for project %s", server->project_id) : 0;
    return add(call, server, &(struct server_nic_want) { .network = networks[0] });
}

int server_auto_network(struct rest_call *call)
{
    struct neutron *neutron = nova_of(call)->options.neutron;
    const char     *word = json_string_value(json_object_get(call->body, "networks")), *network;

    if (word == NULL || call->version < 37 || strcmp(word, "auto") != 0 || neutron_networks_of(neutron, call, call->project, &network, 1))
        return 0;
    if (rest_ask(neutron_rest(neutron), call, "GET", "/auto-allocated-topology/null", NULL, NULL))
        return rest_fail(call, 400, "Unable to automatically allocate a network for project %s", call->project);
    return 0;
}

int server_nics(struct rest_call *call, Rs__NovaServer *server)
{
    const json_t *networks = json_object_get(call->body, "networks");
    const char   *word = json_string_value(networks);

    server->nics = arena_array(call->arena, Rs__NovaNic *, SERVER_NICS_MAX);
    if (server->nics == NULL)
        return rest_no_memory(call);
    if (networks == NULL && call->version >= 37)
        return rest_fail(call, 400, "'networks' is a required property");
    if (word && call->version >= 37 && strcmp(word, "none") == 0)
        return 0;
    if (word && call->version >= 37 && strcmp(word, "auto") == 0)
        return add_usual(call, server, true);
    if (networks && !json_is_array(networks))
        return rest_fail(call, 400, "Invalid input for field/attribute networks. It is neither an array nor one of: none auto");
    if (json_array_size(networks) == 0)
        return add_usual(call, server, false);
    for (size_t i = 0; i < json_array_size(networks); i++)
        if (add_entry(call, server, json_array_get(networks, i)))
            return call->status;
    return 0;
}
