/* Brings back the routers of a restored project, or of a server from the recycle bin, with the caller's roles.
 *
 * A router is connected only where that opens nothing that the restore has no claim to. What cannot come back is
 * noted, and fails nothing else. */
#include "compute/backup/private.h"

#define MADE_FROM "Restored from router "

struct routing {
    struct rest_call *call;
    const Rs__RecoveryDocument *document;
    Rs__RecoveryRestore *restore;
    enum restore_scope scope;
    struct neutron *neutron;
    const Rs__RecoveryRouter *saved;
    const char *id;   /* Of the router in this cloud; "": there is none yet. */
    bool is_too_open; /* It has a gateway, is up, or would pass a firewall by, unlike the saved one. */
};

static void report_loss(struct routing *r, const char *what, const char *why)
{
    struct arena *arena = r->call->arena;

    if (r->restore->job)
        restore_add_missing(arena, r->restore->job, "router '%s': %s: %s", r->saved->router->name, what, why);
    else
        restore_add_note(arena, r->restore, "Router %s: %s: %s", r->saved->router->name, what, why);
    r->call->status = 0;
}

/* Takes 'body'. */
WAITS static void change_router(struct routing *r, const char *action, json_t *body, const char *what)
{
    const char *path = arena_printf(r->call->arena, "/routers/%s%s", r->id, action);

    if (rest_ask(neutron_rest(r->neutron), r->call, "PUT", path, body, NULL))
        report_loss(r, what, r->call->message);
    json_decref(body);
}

/* The saved router itself, or the one that an earlier restore has made of it. */
WAITS static int find_router(struct routing *r, const char *description)
{
    const Rs__NeutronRouter *saved = r->saved->router;
    const char *path = arena_printf(r->call->arena, "/routers?project_id=%s", r->restore->project_id);
    json_t *answer = NULL;
    int rc = rest_ask(neutron_rest(r->neutron), r->call, "GET", path, NULL, &answer);
    const json_t *routers = json_object_get(answer, "routers");

    for (size_t i = 0; i < json_array_size(routers); i++) {
        const json_t *live = json_array_get(routers, i);

        if (!text_is(json_text_of(live, "id"), saved->id) &&
            !text_is(json_text_of(live, "description"), description))
            continue;
        bool has_gateway = json_is_object(json_object_get(live, "external_gateway_info"));
        bool is_up = json_is_true(json_object_get(live, "admin_state_up"));
        r->id = rest_str(r->call, json_text_of(live, "id"));
        r->is_too_open = is_up && (r->saved->filtered || !saved->admin_state_up ||
                                   (has_gateway && !saved->gateway_network_id[0]));
    }
    json_decref(answer);
    return rc;
}

WAITS static int make_router(struct routing *r, const char *description)
{
    const Rs__NeutronRouter *saved = r->saved->router;
    const char *id;

    if (restore_post(neutron_rest(r->neutron), r->call, "/routers",
                     json_pack("{s:{s:s, s:s, s:s, s:b}}", "router", "name", saved->name, "description",
                               description, "project_id", r->restore->project_id, "admin_state_up",
                               saved->admin_state_up && !r->saved->filtered),
                     &id))
        return r->call->status;
    r->id = id;
    restore_add_note(r->call->arena, r->restore, "Router %s (%s) was made.%s", saved->name, id,
                     r->saved->filtered ? " It is down, because its firewall was not saved." : "");
    if (saved->gateway_network_id[0])
        change_router(r, "",
                      json_pack("{s:{s:{s:s, s:o*}}}", "router", "external_gateway_info", "network_id",
                                saved->gateway_network_id, "enable_snat",
                                saved->enable_snat ? NULL : json_false()),
                      "it has no gateway");
    return 0;
}

/* On the original network, a router would also open the servers that are there now. Only the restore of a project
 * that has lost the router does that. */
static bool may_connect(const struct routing *r, const Rs__RecoveryPort *interface, const char *network_id,
                        const struct network_view *view)
{
    if (!text_is(network_id, interface->network_id))
        return restore_made_network(view, interface);
    return !view->has_servers || (r->scope == RESTORE_PROJECT && !text_is(r->id, r->saved->router->id));
}

WAITS static int connect_interface(struct routing *r, const Rs__RecoveryPort *interface,
                                   const char *description)
{
    const char *what = rest_str(
        r->call, arena_printf(r->call->arena, "network %s is not connected", interface->network_name));
    const char *network_id;

    if (restore_network_is_chosen(r->call, interface))
        return 0;
    if (restore_find_network(r->call, r->document, interface, r->restore, r->scope, &network_id)) {
        report_loss(r, what, r->call->message);
        return 0;
    }
    for (size_t i = 0; i < interface->n_subnets; i++) {
        const Rs__RecoverySubnet *subnet = interface->subnets[i];
        const struct network_view view = saved_network_view(r->neutron, network_id, subnet->cidr);

        if (view.subnet_is_routed)
            continue;
        if (!view.subnet_id || r->is_too_open || interface->down ||
            !text_is(subnet->address, subnet->gateway) || !may_connect(r, interface, network_id, &view)) {
            restore_add_note(r->call->arena, r->restore,
                             "Router %s: %s, since that could open more than before.", r->saved->router->name,
                             what);
            continue;
        }
        const char *subnet_id = rest_str(r->call, view.subnet_id);
        if (r->id[0] == '\0' && make_router(r, description))
            return r->call->status;
        change_router(r, "/add_router_interface", json_pack("{s:s}", "subnet_id", subnet_id), what);
    }
    return 0;
}

WAITS static int restore_router(struct routing *r)
{
    const Rs__NeutronRouter *saved = r->saved->router;
    const char *description = rest_str(r->call, arena_printf(r->call->arena, MADE_FROM "%s", saved->id));
    int rc = find_router(r, description);
    bool existed = r->id[0];

    if (rc == 0 && !existed && r->scope == RESTORE_PROJECT)
        rc = make_router(r, description);
    for (size_t i = 0; rc == 0 && i < r->saved->n_interfaces; i++)
        rc = connect_interface(r, r->saved->interfaces[i], description);
    if (rc == 0 && !existed && r->id[0] && saved->n_routes)
        change_router(
            r, "",
            json_pack("{s:{s:o}}", "router", "routes", restore_routes_json(saved->routes, saved->n_routes)),
            "it has no extra routes");
    return rc;
}

void restore_map_routers(struct rest_call *call, const Rs__RecoveryDocument *document,
                         Rs__RecoveryRestore *restore, enum restore_scope scope)
{
    for (size_t i = 0; i < document->networking->n_routers; i++) {
        struct routing r = {call,
                            document,
                            restore,
                            scope,
                            recovery_of(call)->nova->options.neutron,
                            .saved = document->networking->routers[i],
                            .id = ""};

        if (restore_router(&r))
            report_loss(&r, "it was not restored", call->message);
    }
}

void restore_project_networking(struct rest_call *call, const char *point_id, Rs__RecoveryRestore *restore)
{
    const struct mirror_record *record = mirror_get(call->mirror, POINT, point_id);
    const Rs__RecoveryPoint *point = record ? record_copy(call->arena, record->message) : NULL;
    Rs__RecoveryDocument *document = NULL;
    struct error err = {0};
    int rc = point ? document_load(recovery_of(call), point, call->arena, &document, &err) : -ENOENT;

    if (rc) {
        restore_add_missing(call->arena, restore->job, "security groups and routers: %s",
                            err.text[0] ? err.text : error_text(rc));
        return;
    }
    if (document->networking->partial)
        restore_add_note(call->arena, restore, "The backups lack some or all security groups and routers.");
    if (restore_map_groups(call, document, restore, RESTORE_PROJECT))
        restore_add_missing(call->arena, restore->job, "security groups: %s", call->message);
    call->status = 0;
    restore_map_routers(call, document, restore, RESTORE_PROJECT);
}
