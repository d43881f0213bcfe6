/* compute/server/api/group.c - server groups: servers that the scheduler keeps together, or apart. Members are the servers that name the group. */
#include "compute/server/private.h"

static const struct rest_field fields[] = { { .name = "created_at", REST_TIME, REST_HIDDEN | REST_SORT } };

static json_t *members_json(struct rest_call *call, const Rs__NovaGroup *group)
{
    const struct mirror_record *r = NULL;
    json_t                     *array = json_array();

    while ((r = mirror_owned(call->mirror, SERVER, group->project_id, r)) != NULL)
        if (strcmp(SERVER_OF(r)->group_id, group->id) == 0)
            json_array_append_new(array, json_string(SERVER_OF(r)->id));
    return array;
}

static json_t *show(struct rest_call *call, const ProtobufCMessage *message)
{
    const Rs__NovaGroup *g = (const Rs__NovaGroup *)message;
    json_t              *json = json_pack("{s:s, s:s, s:o}", "id", g->id, "name", g->name, "members", members_json(call, g));

    if (call->version >= 13)
        json_object_update_new(json, json_pack("{s:s, s:s}", "project_id", g->project_id, "user_id", g->user_id));
    if (call->version < 64) {
        json_object_update_new(json, json_pack("{s:[s], s:{}}", "policies", g->policy, "metadata"));
        return json;
    }
    json_object_set_new(json, "policy", json_string(g->policy));
    json_object_set_new(json, "rules", g->max_server_per_host ? json_pack("{s:I}", "max_server_per_host", (json_int_t)g->max_server_per_host) : json_object());
    return json;
}

static int group_list(struct rest_call *call)
{
    static const struct rest_list list = { .kind = SERVER_GROUP, .collection = "server_groups", .path = "os-server-groups", .fields = fields,
                                           .field_count = REST_COUNT(fields), .show = show, .all = "all_projects", .order = "created_at" };
    int rc = rest_list(call, &list);

    if (rc == 0)
        json_object_del(call->answer, "server_groups_links");   /* Nova's have none. */
    return rc;
}

static int group_show(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, SERVER_GROUP, call->param[0], "Instance group");
    return record ? rest_answer_one(call, "server_group", show(call, record->message)) : call->status;
}

static int group_delete(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, SERVER_GROUP, call->param[0], "Instance group");

    if (record)
        txn_replace(call->txn, record, NULL);
    return record ? 0 : call->status;
}

/* --- Making. --- */

#define POLICIES "anti-affinity affinity soft-anti-affinity soft-affinity"
static const struct rest_field  rule_fields[] = { { .name = "max_server_per_host", REST_NUMBER, 0, 1, INT32_MAX } };
static const struct rest_object rules = { REST_TABLE(rule_fields) };
static const struct rest_field  old_fields[] = { { .name = "name", REST_TEXT, REST_REQUIRED, 1, 255 }, { .name = "policies", REST_ANY, REST_REQUIRED } };
static const struct rest_object old_body = { REST_TABLE(old_fields) };
static const struct rest_field  create_fields[] = {
    { .name = "name", REST_TEXT, REST_REQUIRED, 1, 255 },
    { .name = "policy", REST_TEXT, REST_REQUIRED, .words = POLICIES },
    { .name = "rules", REST_OBJECT, 0, .object = &rules },
};
static const struct rest_object create_body = { REST_TABLE(create_fields) };

/* Until 2.64 it is a list of one; the soft ones came with 2.15. */
static const char *old_policy(struct rest_call *call)
{
    static const char *const names[] = { "anti-affinity", "affinity", "soft-anti-affinity", "soft-affinity" };
    const json_t            *list = json_object_get(call->body, "policies");
    const char              *wanted = json_array_size(list) == 1 ? json_string_value(json_array_get(list, 0)) : NULL;

    for (int i = 0; wanted && i < (call->version < 15 ? 2 : 4); i++)
        if (strcmp(names[i], wanted) == 0)
            return names[i];
    rest_fail(call, 400, "Invalid input for field/attribute policies. It must be a list of one policy that there is.");
    return NULL;
}

static int group_create(struct rest_call *call)
{
    const struct rest_need need = { "server_groups", 1 };
    Rs__NovaGroup          g = RS__NOVA_GROUP__INIT;
    const json_t          *rule = json_object_get(call->body, "rules");
    const char            *policy = call->version < 64 ? old_policy(call) : rest_text(call, "policy");

    if (policy == NULL)
        return call->status;
    if (json_object_size(rule) && strcmp(policy, "anti-affinity") != 0)
        return rest_fail(call, 400, "Only anti-affinity policy supports rules.");
    if (rest_claim(call, call->project, &need, 1))
        return rest_fail(call, 403, "Quota exceeded, too many server groups.");
    g.id = rest_new_id(call);
    g.name = rest_text(call, "name");
    g.project_id = rest_str(call, call->project);
    g.user_id = rest_str(call, call->who.user_id);
    g.policy = rest_str(call, policy);
    g.created_at = rest_now_us(call);
    if (json_object_size(rule)) {
        const json_t *whole = call->body;
        call->body = rule;
        g.max_server_per_host = rest_number(call, "max_server_per_host", 0);
        call->body = whole;
    }
    txn_put(call->txn, &g.base, "group/%s", g.id);
    return rest_answer_one(call, "server_group", show(call, &g.base));
}

#define NAME "os_compute_api:os-server-groups:"
static const struct rest_route routes[] = {
    { NAME "index", "GET", "/os-server-groups", POLICY_READER, group_list, .status = 200 },
    { NAME "create", "POST", "/os-server-groups", POLICY_MEMBER, group_create, 200, "server_group", &old_body, 0, 63 },
    { NAME "create", "POST", "/os-server-groups", POLICY_MEMBER, group_create, 200, "server_group", &create_body, 64, 0 },
    { NAME "show", "GET", "/os-server-groups/{id}", POLICY_READER, group_show, .status = 200 },
    { NAME "delete", "DELETE", "/os-server-groups/{id}", POLICY_MEMBER, group_delete, .status = 204 },
};
const struct rest_routes nova_group_routes = { routes, REST_COUNT(routes) };
