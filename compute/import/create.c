/* Creates a server and stores its UEFI variables in one transaction, so that no host starts the guest without them.
 * The server service's own route does the creation, with a handler that adds the variables. */
#include <assert.h>

#include "compute/import/private.h"
#include "compute/server/api/create.h"
#include "compute/server/life/life.h"

struct creation {
    struct rest rest; /* The first member: a call leads back to the creation. */
    struct rest_api api;
    struct rest_route route;
    const struct bundle *bundle;
};

WAITS static int create_with_variables(struct rest_call *call)
{
    const struct bundle *b = ((const struct creation *)call->rest)->bundle;
    int rc = server_create(call);

    if (rc || call->status)
        return rc;
    call->arena->limit = REST_MANY_ARENA_MAX; /* Each try packs the variables again. */
    const char *id = json_text_of(json_object_get(call->answer, "server"), "id");
    return life_firmware_put(call->txn, id, b->vm.secure_boot, b->variables);
}

void import_create_server(struct machine_import *m, json_t *body)
{
    const struct rest_route *route = nova_server_routes.routes;

    if (m->bundle.variables.size == 0) {
        import_ask(m, IMPORT_NOVA, "POST", "/servers", body);
        return;
    }
    struct creation *c = arena_new(m->call->arena, struct creation);
    if (!import_keep(m, body) || m->call->status)
        return;
    if (!c || m->vm->failure.code) {
        rest_no_memory(m->call);
        return;
    }
    for (; route->handler != server_create; route++)
        assert(route + 1 < nova_server_routes.routes + nova_server_routes.count);
    c->bundle = &m->bundle;
    c->route = *route;
    c->route.handler = create_with_variables;
    c->api = *m->nova->rest.api;
    c->api.routes = &c->route;
    c->api.route_count = 1;
    c->api.more_routes = NULL;
    rest_borrow(&c->rest, &c->api, &m->nova->rest);
    rest_ask(&c->rest, m->call, route->method, route->path, body, NULL);
}
