/* compute/server/api/server_api.c - /servers: what their bodies may hold, and one server: shown, changed, deleted. */
#include "compute/server/api/create.h"
#include "compute/server/life/life.h"

/* --- One server. --- */

static int show(struct rest_call *call)
{
    const struct mirror_record *record = server_find(call);
    return record ? rest_answer_one(call, "server", server_json(call, SERVER_OF(record), SERVER_FULL)) : call->status;
}

static int update(struct rest_call *call)
{
    struct server_edit edit = { .record = server_find(call) };

    edit.server = edit.record ? rest_copy(call, edit.record) : NULL;
    if (edit.server == NULL || server_access(call, edit.server))
        return call->status;
    if (rest_has(call, "name"))
        edit.server->name = rest_text(call, "name");
    if (json_object_get(call->body, "description"))
        edit.server->description = rest_text(call, "description");
    if (rest_has(call, "hostname")) {
        edit.server->hostname = rest_text(call, "hostname");
        if (server_host_name_check(call, edit.server->hostname))
            return call->status;
    }
    server_put(call, &edit);
    return rest_answer_one(call, "server", server_json(call, edit.server, SERVER_CHANGED));
}

int server_delete(struct rest_call *call, enum server_act act)
{
    const struct life_bin *bin = nova_of(call)->options.bin;
    struct server_edit     edit;

    if (server_begin(call, act, &edit) || (bin && bin->note_deletion(call, SERVER_OF(edit.record))))
        return call->status;
    edit.server->wants_power = false;
    return server_put(call, &edit);
}

static int delete(struct rest_call *call) { return server_delete(call, ACT_DELETE); }

/* Where it can be reached. */
static int addresses(struct rest_call *call)
{
    const struct mirror_record *record = server_find(call);
    return record ? rest_answer_one(call, "addresses", server_addresses_json(call, SERVER_OF(record), NULL, false)) : call->status;
}

static int addresses_of(struct rest_call *call)
{
    const struct mirror_record *record = server_find(call);
    json_t                     *all = record ? server_addresses_json(call, SERVER_OF(record), call->param[1], false) : NULL;

    if (all && json_object_size(all) == 0) {
        json_decref(all);
        return rest_fail(call, 404, "Network name not found");
    }
    return all ? rest_answer(call, all) : call->status;
}

/* --- Bodies. --- */

#define NAME(flags) { .name = "name", REST_TEXT, flags, 1, SERVER_NAME_MAX }
#define ACCESS                                                                                     \
    { .name = "accessIPv4", REST_TEXT, 0 }, { .name = "accessIPv6", REST_TEXT, 0 },                \
    { .name = "OS-DCF:diskConfig", REST_TEXT, 0, .words = "AUTO MANUAL" }

static const struct rest_field create_fields[] = {
    NAME(REST_REQUIRED), ACCESS, { .name = "flavorRef", REST_ANY, REST_REQUIRED }, { .name = "imageRef", REST_TEXT, 0 }, { .name = "adminPass", REST_ANY, 0 },
    { .name = "metadata", REST_PAIRS, 0 }, { .name = "networks", REST_ANY, 0 }, { .name = "personality", REST_ANY, 0, .until = 56 },
    { .name = "availability_zone", REST_TEXT, 0, 1, 255 }, { .name = "block_device_mapping", REST_ANY, 0 }, { .name = "block_device_mapping_v2", REST_ANY, 0 },
    { .name = "config_drive", REST_BOOL, REST_NULL }, { .name = "key_name", REST_TEXT, 0, 1, 255 }, { .name = "min_count", REST_NUMBER, 0, 1, INT32_MAX },
    { .name = "max_count", REST_NUMBER, 0, 1, INT32_MAX }, { .name = "return_reservation_id", REST_BOOL, 0 }, { .name = "security_groups", REST_ANY, 0 },
    { .name = "user_data", REST_TEXT, 0, 0, SERVER_USER_DATA_MAX }, { .name = "description", REST_TEXT, REST_NULL, .since = 19 },
    { .name = "tags", REST_ANY, 0, .since = 52 }, { .name = "trusted_image_certificates", REST_ANY, 0, .since = 63 },
    { .name = "host", REST_TEXT, 0, 1, 255, .since = 74 }, { .name = "hypervisor_hostname", REST_TEXT, 0, 1, 255, .since = 74 },
    { .name = "hostname", REST_TEXT, 0, .since = 90 },
};
static const struct rest_object create_body = { REST_TABLE(create_fields), .beside = "os:scheduler_hints OS-SCH-HNT:scheduler_hints" };
static const struct rest_field  update_fields[] = { NAME(0), ACCESS, { .name = "description", REST_TEXT, REST_NULL, .since = 19 },
                                                    { .name = "hostname", REST_TEXT, 0, .since = 90 } };
static const struct rest_object update_body = { REST_TABLE(update_fields) };

static const struct rest_route routes[] = {
    { "os_compute_api:servers:index", "GET", "/servers", POLICY_READER, server_list, .status = 200 },
    { "os_compute_api:servers:detail", "GET", "/servers/detail", POLICY_READER, server_detail, .status = 200 },
    { "os_compute_api:servers:create", "POST", "/servers", POLICY_MEMBER, server_create, 202, "server", &create_body, 0, 0 },
    { "os_compute_api:servers:create", "POST", "/os-volumes_boot", POLICY_MEMBER, server_create, 202, "server", &create_body, 0, 0 },
    { "os_compute_api:servers:show", "GET", "/servers/{id}", POLICY_READER, show, .status = 200 },
    { "os_compute_api:servers:update", "PUT", "/servers/{id}", POLICY_MEMBER, update, 200, "server", &update_body, 0, 0 },
    { "os_compute_api:servers:delete", "DELETE", "/servers/{id}", POLICY_MEMBER, delete, .status = 204 },
    { "os_compute_api:ips:index", "GET", "/servers/{id}/ips", POLICY_READER, addresses, .status = 200 },
    { "os_compute_api:ips:show", "GET", "/servers/{id}/ips/{network}", POLICY_READER, addresses_of, .status = 200 },
};
const struct rest_routes nova_server_routes = { routes, REST_COUNT(routes) };
