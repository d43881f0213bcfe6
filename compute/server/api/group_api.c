/* compute/server/api/group_api.c - security groups as Nova has them: their management up to 2.35, and those of a server. */
#include "compute/server/ask.h"

#include "base/text.h"

#define PATH(call, ...) rest_str(call, arena_printf((call)->arena, __VA_ARGS__))

static struct rest *neutron_of_call(const struct rest_call *call) { return neutron_rest(nova_of(call)->options.neutron); }

/* --- How they look. --- */

WAITS static json_t *group_name_json(struct rest_call *call, const char *id)
{
    json_t *group = ask_neutron(call, "GET", PATH(call, "/security-groups/%s", id), NULL, "security_group");
    json_t *object = group ? json_pack("{s:s, s:s}", "name", json_text_of(group, "name"), "tenant_id", json_text_of(group, "project_id")) : json_object();

    call->status = 0;   /* It went meanwhile. */
    json_decref(group);
    return object;
}

/* Ports that go without saying are said. */
static json_t *port_json(const json_t *rule, const char *name, int first, int64_t any)
{
    const json_t *port = json_object_get(rule, name);
    const char   *protocol = json_text_of(rule, "protocol");

    if (!json_is_null(port) || protocol[0] == '\0')
        return json_incref((json_t *)(uintptr_t)port);
    return json_integer(strcmp(protocol, "tcp") == 0 || strcmp(protocol, "udp") == 0 ? (first ? 1 : any) : -1);
}

WAITS static json_t *rule_json(struct rest_call *call, const json_t *rule)
{
    const char *group = json_text_of(rule, "remote_group_id"), *cidr = json_text_of(rule, "remote_ip_prefix");
    const char *any = strcmp(json_text_of(rule, "ethertype"), "IPv6") == 0 ? "::/0" : "0.0.0.0/0";

    return json_pack("{s:s, s:s, s:O, s:o, s:o, s:o, s:o}", "id", json_text_of(rule, "id"), "parent_group_id", json_text_of(rule, "security_group_id"), "ip_protocol",
                     json_object_get(rule, "protocol"), "from_port", port_json(rule, "port_range_min", 1, 0), "to_port", port_json(rule, "port_range_max", 0, 65535),
                     "group", group[0] ? group_name_json(call, group) : json_object(), "ip_range",
                     group[0] ? json_object() : json_pack("{s:s}", "cidr", cidr[0] ? cidr : any));
}

/* Nova knows only rules for what comes in. */
WAITS static json_t *group_json(struct rest_call *call, const json_t *group)
{
    json_t *rules = json_array(), *rule;
    size_t  i;

    json_array_foreach (json_object_get(group, "security_group_rules"), i, rule)
        if (strcmp(json_text_of(rule, "direction"), "ingress") == 0)
            json_array_append_new(rules, rule_json(call, rule));
    return json_pack("{s:s, s:s, s:s, s:s, s:o}", "id", json_text_of(group, "id"), "name", json_text_of(group, "name"), "description", json_text_of(group, "description"),
                     "tenant_id", json_text_of(group, "project_id"), "rules", rules);
}

WAITS static int answer(struct rest_call *call, json_t *group)
{
    if (group == NULL)
        return call->status;
    json_t *object = group_json(call, group);
    json_decref(group);
    return rest_answer_one(call, "security_group", object);
}

/* --- Groups. --- */

static const char *path_of(struct rest_call *call)
{
    if (!uuid_parse(slice_str(call->param[0]), NULL)) {
        rest_fail(call, 400, "Security group id should be uuid");
        return NULL;
    }
    return PATH(call, "%s/%s", strstr(call->route->path, "rules") ? "/security-group-rules" : "/security-groups", call->param[0]);
}

WAITS static int list(struct rest_call *call)
{
    const bool all = call->admin && http_query(call->rq, "all_tenants").data;
    json_t    *groups = ask_neutron(call, "GET", PATH(call, "/security-groups?sort_key=name%s%s", all ? "" : "&project_id=", all ? "" : call->project), NULL,
                                    "security_groups"), *array, *group;
    size_t     i;

    if (groups == NULL)
        return call->status;
    array = json_array();
    json_array_foreach (groups, i, group)
        json_array_append_new(array, group_json(call, group));
    json_decref(groups);
    return rest_answer_one(call, "security_groups", array);
}

WAITS static int show(struct rest_call *call)
{
    const char *path = path_of(call);
    return path ? answer(call, ask_neutron(call, "GET", path, NULL, "security_group")) : call->status;
}

WAITS static int write(struct rest_call *call, const char *method, const char *path)
{
    json_t *body = json_pack("{s:{s:s, s:s}}", "security_group", "name", json_text_of(call->body, "name"), "description", json_text_of(call->body, "description"));
    json_t *group = path ? ask_neutron(call, method, path, body, "security_group") : NULL;

    json_decref(body);
    if (path && group == NULL && call->status == 409)
        return rest_fail(call, 403, "Quota exceeded, too many security groups.");
    return answer(call, group);
}

WAITS static int create(struct rest_call *call) { return write(call, "POST", "/security-groups"); }
WAITS static int update(struct rest_call *call) { return write(call, "PUT", path_of(call)); }

/* Groups and rules. One that is in use, or "default", is a bad request here. */
WAITS static int delete(struct rest_call *call)
{
    const char *path = path_of(call);

    if (path && rest_ask(neutron_of_call(call), call, "DELETE", path, NULL, NULL) == 409)
        return rest_fail(call, 400, "%s", rest_str(call, call->message));
    return call->status;
}

/* --- Rules. --- */

static json_t *port_of(const json_t *rule, const char *name, bool *ret_bad)
{
    const json_t *port = json_object_get(rule, name);
    uint64_t      n;

    if (port == NULL || json_is_null(port) || (json_is_integer(port) && json_integer_value(port) == -1))
        return json_null();
    if (json_is_integer(port))
        return json_incref((json_t *)(uintptr_t)port);
    *ret_bad |= !json_is_string(port) || !slice_u64(slice_str(json_string_value(port)), &n);
    return *ret_bad ? json_null() : json_integer((json_int_t)n);
}

WAITS static int rule_create(struct rest_call *call)
{
    const char *parent = json_text_of(call->body, "parent_group_id"), *group = json_text_of(call->body, "group_id"), *cidr = json_text_of(call->body, "cidr");
    bool        bad = !uuid_parse(slice_str(parent), NULL) || (group[0] && !uuid_parse(slice_str(group), NULL));
    json_t     *rule = json_pack("{s:s, s:s, s:s}", "direction", "ingress", "ethertype", strchr(cidr, ':') ? "IPv6" : "IPv4", "security_group_id", parent);
    json_t     *body = json_pack("{s:o}", "security_group_rule", rule), *made = NULL;

    if (json_text_of(call->body, "ip_protocol")[0])
        json_object_set(rule, "protocol", json_object_get(call->body, "ip_protocol"));
    json_object_set_new(rule, "port_range_min", port_of(call->body, "from_port", &bad));
    json_object_set_new(rule, "port_range_max", port_of(call->body, "to_port", &bad));
    if (group[0])
        json_object_set_new(rule, "remote_group_id", json_string(group));
    else if (cidr[0])
        json_object_set_new(rule, "remote_ip_prefix", json_string(cidr));
    bad |= !group[0] && json_text_of(call->body, "ip_protocol")[0] == '\0';
    if (bad)
        rest_fail(call, 400, "Not enough parameters to build a valid rule.");
    else
        made = ask_neutron(call, "POST", "/security-group-rules", body, "security_group_rule");
    json_decref(body);
    if (made == NULL)
        return call->status == 409 ? rest_fail(call, 400, "%s", rest_str(call, call->message)) : call->status;
    json_t *object = rule_json(call, made);
    json_decref(made);
    if (cidr[0] && !group[0])   /* As it was asked for, whatever address of the network it names. */
        json_object_set_new(object, "ip_range", json_pack("{s:s}", "cidr", cidr));
    return rest_answer_one(call, "security_group_rule", object);
}

/* --- Groups of a server: those of its ports. --- */

/* By id or name, of the server's project. NULL: the call has failed. */
WAITS static const char *find_group(struct rest_call *call, const char *project, const char *name)
{
    const char *by = uuid_parse(slice_str(name), NULL) ? "id" : "name", *id;
    json_t     *groups = ask_neutron(call, "GET", PATH(call, "/security-groups?project_id=%s&%s=%.*s", project, by, SLICE_ARG(http_quote(call->arena, slice_str(name), ""))),
                                     NULL, "security_groups");

    if (groups == NULL)
        return NULL;
    id = json_array_size(groups) == 1 ? rest_str(call, json_text_of(json_array_get(groups, 0), "id")) : NULL;
    if (json_array_size(groups) > 1)
        rest_fail(call, 409, "Multiple security groups found matching '%.100s'. Use an ID to be more specific.", name);
    else if (id == NULL)
        rest_fail(call, 404, "Security group %.100s not found.", name);
    json_decref(groups);
    return id;
}

/* True: the port has others then. */
static bool change_list(json_t *groups, const char *id, bool add)
{
    json_t *group;
    size_t  i;

    json_array_foreach (groups, i, group)
        if (strcmp(json_string_value(group), id) == 0) {
            if (!add)
                json_array_remove(groups, i);
            return !add;
        }
    if (add)
        json_array_append_new(groups, json_string(id));
    return add;
}

WAITS static int change(struct rest_call *call, bool add)
{
    const char                 *name = json_text_of(call->body, "name"), *id;
    const struct mirror_record *record = server_find(call);
    const Rs__NovaServer       *s = record ? rest_copy(call, record) : NULL;   /* Others are waited for. */
    bool                        found = false;

    if (s == NULL)
        return call->status;
    if (name[strspn(name, " ")] == '\0')
        return rest_fail(call, 400, "Security group name cannot be empty");
    if ((id = find_group(call, s->project_id, name)) == NULL)
        return call->status;
    for (size_t i = 0; i < s->n_nics; i++) {
        const char *path = PATH(call, "/ports/%s", s->nics[i]->port_id);
        json_t     *port = ask_neutron(call, "GET", path, NULL, "port"), *groups = json_deep_copy(json_object_get(port, "security_groups"));
        bool        other = port && change_list(groups, id, add);
        json_t     *body = json_pack("{s:{s:o}}", "port", "security_groups", groups);
        found |= other;
        if (other)
            rest_ask(neutron_of_call(call), call, "PUT", path, body, NULL);
        json_decref(port);
        json_decref(body);
        if (call->status)
            return call->status;
    }
    if (!add && !found)
        return rest_fail(call, 404, "Security group %.100s not associated with the instance %s", name, s->id);
    return 0;
}

WAITS static int add(struct rest_call *call) { return change(call, true); }
WAITS static int drop(struct rest_call *call) { return change(call, false); }

WAITS static int server_list_groups(struct rest_call *call)
{
    const struct mirror_record *record = server_find(call);
    const Rs__NovaServer       *s = record ? rest_copy(call, record) : NULL;
    json_t                     *ids, *array, *id;
    size_t                      k;

    if (s == NULL)
        return call->status;
    ids = json_object();
    for (size_t i = 0; i < s->n_nics; i++) {
        json_t *port = ask_neutron(call, "GET", PATH(call, "/ports/%s", s->nics[i]->port_id), NULL, "port");
        json_array_foreach (json_object_get(port, "security_groups"), k, id)
            json_object_set_new(ids, json_string_value(id), json_true());
        json_decref(port);
        call->status = 0;   /* It is only coming, or went. */
    }
    array = json_array();
    for (void *at = json_object_iter(ids); at; at = json_object_iter_next(ids, at)) {
        json_t *group = ask_neutron(call, "GET", PATH(call, "/security-groups/%s", json_object_iter_key(at)), NULL, "security_group");
        if (group)
            json_array_append_new(array, group_json(call, group));
        json_decref(group);
        call->status = 0;
    }
    json_decref(ids);
    return rest_answer_one(call, "security_groups", array);
}

/* --- Routes. --- */

static const struct rest_field  group_fields[] = { { .name = "name", REST_TEXT, REST_REQUIRED, 0, 255 }, { .name = "description", REST_TEXT, REST_REQUIRED, 0, 255 } };
static const struct rest_object group_body = { REST_TABLE(group_fields), .open = true };
static const struct rest_field  name_fields[] = { { .name = "name", REST_TEXT, REST_REQUIRED } };
static const struct rest_object name_body = { REST_TABLE(name_fields) };
static const struct rest_object any_body = { .open = true };

#define GROUPS "/os-security-groups"
#define RULES "/os-security-group-rules"
#define P "os_compute_api:os-security-groups:"
static const struct rest_route routes[] = {
    { P "get", "GET", GROUPS, POLICY_READER, list, .until = 35 },
    { P "create", "POST", GROUPS, POLICY_MEMBER, create, 200, "security_group", &group_body, 0, 35 },
    { P "show", "GET", GROUPS "/{id}", POLICY_READER, show, .until = 35 },
    { P "update", "PUT", GROUPS "/{id}", POLICY_MEMBER, update, 200, "security_group", &group_body, 0, 35 },
    { P "delete", "DELETE", GROUPS "/{id}", POLICY_MEMBER, delete, .status = 202, .until = 35 },
    { P "rule:create", "POST", RULES, POLICY_MEMBER, rule_create, 200, "security_group_rule", &any_body, 0, 35 },
    { P "rule:delete", "DELETE", RULES "/{id}", POLICY_MEMBER, delete, .status = 202, .until = 35 },
    { P "add", "POST", "/servers/{id}/action", POLICY_MEMBER, add, 202, "addSecurityGroup", &name_body, 0, 0 },
    { P "remove", "POST", "/servers/{id}/action", POLICY_MEMBER, drop, 202, "removeSecurityGroup", &name_body, 0, 0 },
    { P "list", "GET", "/servers/{id}/os-security-groups", POLICY_READER, server_list_groups, .status = 200 },
};
const struct rest_routes nova_security_routes = { routes, REST_COUNT(routes) };
