/* Finds the flavor, networks and security groups that a restored server gets in this cloud.
 *
 * What is missing is made with the caller's roles. A handler that runs again finds what its first run made. */
#include "base/mutant.h"
#include "base/text.h"
#include "compute/backup/private.h"
#include "compute/server/machine.h"
#include "compute/server/pci.h"

#define MADE_FROM "Restored from network "

int restore_post(struct rest *service, struct rest_call *call, const char *path, json_t *body,
                 const char **ret_id)
{
    json_t *answer = NULL;
    int rc = body ? rest_ask(service, call, "POST", path, body, &answer) : rest_no_memory(call);

    *ret_id = rest_str(call, json_text_of(json_object_iter_value(json_object_iter(answer)), "id"));
    json_decref(answer);
    json_decref(body);
    return rc;
}

/* --- The flavor. --- */

static bool is_usable(const Rs__NovaFlavor *f, const char *project)
{
    return !f->disabled && (f->is_public || texts_have(f->projects, f->n_projects, project));
}

/* The disks come from the point, so their sizes do not count. Extra specs may hold the TPM. */
static bool is_equivalent(const Rs__NovaFlavor *f, const Rs__NovaFlavorCopy *saved)
{
    if (f->vcpus != saved->vcpus || f->ram != saved->ram || f->swap < saved->swap ||
        f->n_extra_specs != saved->n_extra_specs)
        return false;
    for (size_t i = 0; i < f->n_extra_specs; i++) {
        const char *value = rest_pair(saved->extra_specs, saved->n_extra_specs, f->extra_specs[i]->name);
        if (value == NULL || !text_is(value, f->extra_specs[i]->value))
            return false;
    }
    return true;
}

static const struct mirror_record *find_flavor(const struct mirror *mirror, const char *project,
                                               const char *wanted, const Rs__NovaFlavorCopy *saved)
{
    const struct mirror_record *found = NULL;

    for (const struct mirror_record *r = mirror->first[FLAVOR]; r; r = r->after) {
        const Rs__NovaFlavor *f = FLAVOR_OF(r);
        if (!is_usable(f, project) || (!wanted[0] && !is_equivalent(f, saved)))
            continue;
        if (wanted[0] ? text_is(f->id, wanted) : text_is(f->name, saved->name))
            return r;
        if (found == NULL && (!wanted[0] || text_is(f->name, wanted)))
            found = r;
    }
    return found;
}

/* Private to the project, so that a restore offers other projects nothing new. */
WAITS static int make_flavor(struct rest_call *call, const Rs__NovaFlavorCopy *saved,
                             Rs__RecoveryRestore *restore)
{
    struct rest *nova = &recovery_of(call)->nova->rest;
    const char *name = saved->name, *id, *none;

    if (mirror_by(&nova->mirror, FLAVOR, "name", name, NULL))
        name = rest_str(call, arena_printf(call->arena, "restored-%.8s", restore->id));
    if (restore_post(nova, call, "/flavors",
                     json_pack("{s:{s:s, s:I, s:I, s:I, s:I, s:I, s:b}}", "flavor", "name", name, "vcpus",
                               (json_int_t)saved->vcpus, "ram", (json_int_t)saved->ram, "disk",
                               (json_int_t)saved->disk, "OS-FLV-EXT-DATA:ephemeral",
                               (json_int_t)saved->ephemeral, "swap", (json_int_t)saved->swap,
                               "os-flavor-access:is_public", false),
                     &id))
        return call->status;
    if (saved->n_extra_specs &&
        restore_post(
            nova, call, arena_printf(call->arena, "/flavors/%s/os-extra_specs", id),
            json_pack("{s:o}", "extra_specs", rest_pairs_json(saved->extra_specs, saved->n_extra_specs)),
            &none))
        return call->status;
    restore_add_note(call->arena, restore, "Flavor %s was made.", name);
    return restore_post(nova, call, arena_printf(call->arena, "/flavors/%s/action", id),
                        json_pack("{s:{s:s}}", "addTenantAccess", "tenant", restore->project_id), &none);
}

int restore_map_flavor(struct rest_call *call, const Rs__RecoveryDocument *document,
                       Rs__RecoveryRestore *restore)
{
    const struct mirror *mirror = &recovery_of(call)->nova->rest.mirror;
    const Rs__NovaFlavorCopy *saved = document->server->flavor;
    const char *wanted = rest_text(call, "flavor");
    const struct mirror_record *record = find_flavor(mirror, restore->project_id, wanted, saved);

    if (record == NULL && wanted[0])
        return rest_fail(call, 400, "Flavor %s could not be found.", wanted);
    if (record == NULL && call->admin) {
        if (make_flavor(call, saved, restore))
            return call->status;
        record = find_flavor(mirror, restore->project_id, "", saved);
    }
    if (record == NULL)
        return rest_fail(
            call, 400,
            "No flavor here is like %s, with %lld vCPUs, %lld MiB and its extra specs. Name one in "
            "'flavor', or have an admin restore the server, which makes one.",
            saved->name, (long long)saved->vcpus, (long long)saved->ram);
    const Rs__NovaFlavor *f = rest_copy(call, record);
    Rs__NovaFlavorCopy *copy = record_new(call->arena, &rs__nova_flavor_copy__descriptor);
    if (f == NULL || copy == NULL)
        return rest_no_memory(call);
    copy->id = f->id;
    copy->name = f->name;
    copy->vcpus = f->vcpus;
    copy->ram = f->ram;
    copy->disk = f->disk;
    copy->ephemeral = f->ephemeral;
    copy->swap = f->swap;
    copy->extra_specs = f->extra_specs;
    copy->n_extra_specs = f->n_extra_specs;
    copy->machine_version = saved->machine_version; /* The guest finds the hardware that it knows. */
    /* Version 0 would ignore the devices. */
    if (copy->machine_version == 0 && wanted[0] && pci_spec_of(copy))
        copy->machine_version = MACHINE_VERSION;
    restore->flavor = copy;
    if (!wanted[0] && !text_is(f->name, saved->name))
        restore_add_note(call->arena, restore, "Flavor %s stands in for %s.", f->name, saved->name);
    return 0;
}

/* --- Networks. --- */

struct network_search {
    const char *project, *field, *value;
    bool named; /* By the caller, who thereby accepts whatever the network reaches. */
    const Rs__RecoveryPort *port;
    const Rs__RecoveryNetworking *saved;
};

/* NULL: the network is no more open than the saved one. Without a saved reach, only the routers that the original
 * network had by then are known. */
static const char *explain_opening(struct neutron *neutron, const struct network_search *search,
                                   const char *network_id)
{
    Rs__RecoveryReach saved = search->port->reach;

    if (saved == REACH(UNKNOWN))
        saved = saved_network_reach(neutron, search->port->network_id, search->saved->saved_at);
    if (search->named)
        return NULL;
    if (saved_network_reach(neutron, network_id, INT64_MAX) > saved)
        return "it is routed further than the original was";
    if (saved_network_lacks_firewall(neutron, search->saved, search->port, network_id))
        return "its router lacks the firewall that the original had";
    return NULL;
}

/* The ID of the project's one network with this value; "" if there is none, or several. Any project can share a
 * network of any name, so another project's counts only by its ID, or if the caller has named it. */
WAITS static int find_network(struct rest_call *call, const struct network_search *search,
                              Rs__RecoveryRestore *restore, const char **ret_id)
{
    const char *project = search->project, *field = search->field, *value = search->value;
    bool named = search->named;
    struct rest *neutron = neutron_rest(recovery_of(call)->nova->options.neutron);
    struct text path = {.limit = (size_t)4 * REST_PATH_MAX};
    json_t *answer = NULL;
    uint32_t matches = 0;

    *ret_id = "";
    if (value[0] == '\0')
        return 0;
    text_lit(&path, "/networks?");
    text_add(&path, slice_str(field));
    text_lit(&path, "=");
    for (const char *c = value; *c; c++) {
        char escaped[4];
        snprintf(escaped, sizeof escaped, "%%%02X", (unsigned char)*c);
        text_add(&path, slice_str(escaped));
    }
    text_add(&path, slice_of("", 1));
    int rc = rest_ask(neutron, call, "GET", path.failed ? NULL : path.data, NULL, &answer);
    text_done(&path);
    const json_t *networks = json_object_get(answer, "networks");
    for (size_t i = 0; i < json_array_size(networks); i++) {
        const json_t *network = json_array_get(networks, i);
        /* A member's list has only what the project may use, but an admin's has everybody's. */
        bool usable = !call->admin || json_is_true(json_object_get(network, "shared"));
        bool by_id = text_is(field, "id") && (named || usable || !rest_has(call, "to_project"));
        if (!by_id && !text_is(json_text_of(network, "project_id"), project) &&
            !((named || named_mutant("shared-network-joined")) && usable))
            continue;
        const char *opening =
            explain_opening(recovery_of(call)->nova->options.neutron, search, json_text_of(network, "id"));
        if (opening)
            restore_add_note(call->arena, restore, "Network %s (%s) was passed over: %s.",
                             json_text_of(network, "name"), json_text_of(network, "id"), opening);
        else
            *ret_id = matches++ ? "" : rest_str(call, json_text_of(network, "id"));
    }
    json_decref(answer);
    return rc;
}

json_t *restore_routes_json(Rs__NeutronRoute *const *routes, size_t count)
{
    json_t *array = json_array();

    for (size_t i = 0; i < count; i++)
        json_array_append_new(array, json_pack("{s:s, s:s}", "destination", routes[i]->destination, "nexthop",
                                               routes[i]->nexthop));
    return array;
}

static json_t *subnet_body(const Rs__RecoverySubnet *subnet, const char *network_id, const char *project)
{
    const char *mode = subnet->v6_mode[0] ? subnet->v6_mode : NULL;
    json_t *pools = subnet->n_pools ? json_array() : NULL;

    for (size_t i = 0; i < subnet->n_pools; i++)
        json_array_append_new(
            pools, json_pack("{s:s, s:s}", "start", subnet->pools[i]->start, "end", subnet->pools[i]->end));
    return json_pack("{s:{s:s, s:s, s:s, s:s, s:I, s:o, s:b, s:o, s:s*, s:s*, s:o*, s:o}}", "subnet",
                     "network_id", network_id, "project_id", project, "name", subnet->name, "cidr",
                     subnet->cidr, "ip_version", (json_int_t)subnet->ip_version, "gateway_ip",
                     json_text_or_null(subnet->gateway), "enable_dhcp", subnet->dhcp, "dns_nameservers",
                     json_texts(subnet->dns, subnet->n_dns), "ipv6_address_mode", mode, "ipv6_ra_mode", mode,
                     "allocation_pools", pools, "host_routes",
                     restore_routes_json(subnet->host_routes, subnet->n_host_routes));
}

static bool repeats_subnet(const Rs__RecoveryPort *port, size_t index)
{
    for (size_t i = 0; i < index; i++)
        if (text_is(port->subnets[i]->cidr, port->subnets[index]->cidr))
            return true;
    return false;
}

WAITS static int make_network(struct rest_call *call, const Rs__RecoveryPort *port, const char *description,
                              Rs__RecoveryRestore *restore, const char **ret_id)
{
    struct rest *neutron = neutron_rest(recovery_of(call)->nova->options.neutron);
    const char *subnet_id;

    if (restore_post(neutron, call, "/networks",
                     json_pack("{s:{s:s, s:s, s:s}}", "network", "name", port->network_name, "description",
                               description, "project_id", restore->project_id),
                     ret_id))
        return call->status;
    for (size_t i = 0; i < port->n_subnets; i++) {
        if (repeats_subnet(port, i) ||
            restore_post(neutron, call, "/subnets",
                         subnet_body(port->subnets[i], *ret_id, restore->project_id), &subnet_id) == 0)
            continue;
        rest_ask(neutron, call, "DELETE", arena_printf(call->arena, "/networks/%s", *ret_id), NULL, NULL);
        return call->status;
    }
    restore_add_note(call->arena, restore, "Network %s (%s) was made.", port->network_name, *ret_id);
    return 0;
}

bool restore_made_network(const struct network_view *view, const Rs__RecoveryPort *port)
{
    return slice_starts(slice_str(view->description), SLICE(MADE_FROM)) &&
           slice_starts(slice_str(view->description + strlen(MADE_FROM)), slice_str(port->network_id));
}

/* The port takes another address if one cannot be made. */
WAITS static void make_missing_subnets(struct rest_call *call, const Rs__RecoveryPort *port,
                                       const char *network_id, Rs__RecoveryRestore *restore,
                                       enum restore_scope scope)
{
    struct neutron *neutron = recovery_of(call)->nova->options.neutron;
    const struct network_view network = saved_network_view(neutron, network_id, "");
    bool is_original = text_is(network_id, port->network_id) && text_is(network.project, restore->project_id);
    const char *id;

    if (!restore_made_network(&network, port) &&
        !(is_original && (scope != RESTORE_SERVER || !network.has_subnets)))
        return;
    for (size_t i = 0; i < port->n_subnets; i++) {
        if (saved_network_view(neutron, network_id, port->subnets[i]->cidr).subnet_id)
            continue;
        if (restore_post(neutron_rest(neutron), call, "/subnets",
                         subnet_body(port->subnets[i], network_id, restore->project_id), &id))
            restore_add_note(call->arena, restore, "Subnet %s was left out: %s", port->subnets[i]->cidr,
                             call->message);
        else
            restore_add_note(call->arena, restore, "Subnet %s (%s) was made.", port->subnets[i]->cidr, id);
        call->status = 0;
    }
}

static bool name_is_shared(const Rs__RecoveryDocument *document, const Rs__RecoveryPort *port)
{
    for (size_t i = 0; i < document->n_ports; i++)
        if (text_is(document->ports[i]->network_name, port->network_name) &&
            !text_is(document->ports[i]->network_id, port->network_id))
            return true;
    return false;
}

/* NULL: the request does not map this port's network. */
static const char *mapping_of(const json_t *map, const Rs__RecoveryPort *port)
{
    const json_t *entry = json_object_get(map, port->network_id);

    if (entry == NULL)
        entry = json_object_get(map, port->network_name);
    return json_string_value(entry ? entry : json_object_get(map, "*"));
}

bool restore_network_is_chosen(const struct rest_call *call, const Rs__RecoveryPort *port)
{
    return mapping_of(json_object_get(call->body, "networks"), port) != NULL;
}

int restore_find_network(struct rest_call *call, const Rs__RecoveryDocument *document,
                         const Rs__RecoveryPort *port, Rs__RecoveryRestore *restore, enum restore_scope scope,
                         const char **ret_id)
{
    const char *wanted = mapping_of(json_object_get(call->body, "networks"), port);
    /* A later restore may give a router to the copy of a routed network, so an isolated one has its own copy. */
    const char *description =
        rest_str(call, arena_printf(call->arena, MADE_FROM "%s%s", port->network_id,
                                    port->reach == REACH(ISOLATED) ? ", without a router" : ""));
    const char *name = name_is_shared(document, port) ? "" : port->network_name;
    const char *const lookups[][2] = {{"id", wanted ? wanted : port->network_id},
                                      {"description", wanted ? "" : description},
                                      {"name", wanted ? wanted : name}};

    for (uint32_t i = 0; i < REST_COUNT(lookups); i++) {
        if (i == 0 && !uuid_parse(slice_str(lookups[i][1]), NULL))
            continue;
        const struct network_search search = {restore->project_id, lookups[i][0], lookups[i][1],
                                              wanted != NULL,      port,          document->networking};
        if (find_network(call, &search, restore, ret_id))
            return call->status;
        if ((*ret_id)[0] == '\0')
            continue;
        if (wanted == NULL)
            make_missing_subnets(call, port, *ret_id, restore, scope);
        return 0;
    }
    if (wanted)
        return rest_fail(call, 400, "Network %s could not be found, or several have that name.", wanted);
    return make_network(call, port, description, restore, ret_id);
}

static int check_mappings(struct rest_call *call, const Rs__RecoveryDocument *document)
{
    json_t *map = json_object_get(call->body, "networks");

    for (void *at = json_object_iter(map); at; at = json_object_iter_next(map, at)) {
        const char *from = json_object_iter_key(at);
        bool known = text_is(from, "*");
        for (size_t i = 0; i < document->n_ports; i++)
            known |= text_is(document->ports[i]->network_id, from) ||
                     text_is(document->ports[i]->network_name, from);
        if (!known)
            return rest_fail(call, 400, "The saved server was on no network %s.", from);
    }
    return 0;
}

WAITS static int map_networks(struct rest_call *call, const Rs__RecoveryDocument *document,
                              Rs__RecoveryRestore *restore, enum restore_scope scope)
{
    restore->ports = arena_array(call->arena, Rs__RecoveryPort *, SERVER_NICS_MAX);
    if (check_mappings(call, document))
        return call->status;
    for (size_t i = 0; i < document->n_ports; i++) {
        const char *wanted = mapping_of(json_object_get(call->body, "networks"), document->ports[i]);
        Rs__RecoveryPort *port = record_copy(call->arena, &document->ports[i]->base);
        struct neutron_nic_want want = {.project = restore->project_id};
        const char *checked;

        if (port == NULL || restore->ports == NULL)
            return rest_no_memory(call);
        if (wanted && text_is(wanted, "none"))
            continue;
        if (!wanted && port->n_subnets == 0) {
            restore_add_note(call->arena, restore, "The port on network %s had no address, and was left out.",
                             port->network_name);
            continue;
        }
        if (restore_find_network(call, document, port, restore, scope, &want.network_id) ||
            neutron_nic_check(recovery_of(call)->nova->options.neutron, call, &want, &checked))
            return call->status;
        /* Only the owner of a network may turn port security off there. */
        struct neutron *neutron = recovery_of(call)->nova->options.neutron;
        if (!text_is(port->network_id, want.network_id) &&
            !text_is(saved_network_view(neutron, want.network_id, "").project, restore->project_id))
            port->unfiltered = false;
        if (scope == RESTORE_SERVER && port->reach > REACH(ISOLATED) &&
            saved_network_reach(neutron, want.network_id, INT64_MAX) == REACH(ISOLATED))
            restore_add_note(call->arena, restore, "Network %s has no router.", port->network_name);
        port->id = rest_new_id(call);
        port->network_id = (char *)want.network_id;
        restore->ports[restore->n_ports++] = port;
    }
    return 0;
}

/* --- Security groups. --- */

int restore_map_groups(struct rest_call *call, const Rs__RecoveryDocument *document,
                       Rs__RecoveryRestore *restore, enum restore_scope scope)
{
    const struct saved_groups_want want = {.saved = document->networking,
                                           .project = restore->project_id,
                                           .ports = restore->ports,
                                           .port_count = restore->n_ports,
                                           .whole_project = scope == RESTORE_PROJECT,
                                           .may_create =
                                               rest_may(call, "create_security_group", POLICY_MEMBER) &&
                                               rest_may(call, "create_security_group_rule", POLICY_MEMBER),
                                           .arena = call->arena,
                                           .notes = json_array()};
    struct error err = {0};
    int rc = saved_groups_restore(recovery_of(call)->nova->options.neutron, &want, &err);

    for (size_t i = 0; rc == 0 && i < json_array_size(want.notes); i++)
        restore_add_note(call->arena, restore, "%s", json_string_value(json_array_get(want.notes, i)));
    json_decref(want.notes);
    if (rc == 0)
        return 0;
    return rest_fail(call, rc == -E_CONFLICT || rc == -E_LIMIT ? 403 : 503,
                     "The security groups cannot be restored: %s", err.text[0] ? err.text : error_text(rc));
}

int restore_map_ports(struct rest_call *call, const Rs__RecoveryDocument *document,
                      Rs__RecoveryRestore *restore, enum restore_scope scope)
{
    if (map_networks(call, document, restore, scope) || restore_map_groups(call, document, restore, scope))
        return call->status;
    return 0;
}
