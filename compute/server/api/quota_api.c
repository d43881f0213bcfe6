/* compute/server/api/quota_api.c - os-quota-sets, os-quota-class-sets and limits. Which quotas there are depends on the microversion. */
#include "compute/server/private.h"

/* --- What clients of this version know. --- */

static bool is_shown(const struct rest_call *call, const char *quota, bool class)
{
    static const char *const network[] = { "floating_ips", "fixed_ips", "security_groups", "security_group_rules" };

    if (strncmp(quota, "injected_", 9) == 0)
        return call->version < 57;
    if (class && strncmp(quota, "server_group", 12) == 0)
        return call->version >= 50;
    for (int i = 0; i < 4; i++)
        if (strcmp(quota, network[i]) == 0)
            return call->version < (class ? 50 : 36);
    return true;
}

/* Takes away what is not shown. */
static int trim(struct rest_call *call, int rc, const char *member, bool class)
{
    json_t *sheet = rc ? NULL : json_object_get(call->answer, member);

    for (int i = 0; sheet && i < NOVA_QUOTAS; i++)
        if (!is_shown(call, nova_quotas[i].name, class))
            json_object_del(sheet, nova_quotas[i].name);
    return rc;
}

static int check_names(struct rest_call *call, bool class)
{
    const char *name;
    json_t     *value;

    json_object_foreach ((json_t *)(uintptr_t)call->body, name, value)
        if (!is_shown(call, name, class))
            return rest_fail(call, 400, "Additional properties are not allowed ('%.100s' was unexpected)", name);
    return 0;
}

/* --- os-quota-sets. --- */

/* The path's project, for which an admin or its members ask; with ?user_id, a user in it. NULL: the call failed. */
static const char *whose(struct rest_call *call)
{
    struct slice            user = http_query(call->rq, "user_id");
    struct identity_project project;

    if (!call->admin && strcmp(call->param[0], call->project) != 0) {
        rest_fail(call, 403, "Policy doesn't allow %s to be performed.", call->route->name);
        return NULL;
    }
    if (identity_project(call->rest->identity, slice_str(call->param[0]), &project)) {
        rest_fail(call, 400, "Project ID %.100s is not a valid project.", call->param[0]);
        return NULL;
    }
    if (user.size == 0)
        return call->param[0];
    if (user.size > 64 || memchr(user.data, '/', user.size)) {
        rest_fail(call, 400, "Invalid input for query parameters user_id.");
        return NULL;
    }
    return rest_str(call, arena_printf(call->arena, "%s/%.*s", call->param[0], SLICE_ARG(user)));
}

static int show(struct rest_call *call, bool usage)
{
    const char *project = whose(call);
    return project ? trim(call, rest_quota_sheet(call, "quota_set", project, call->param[0], usage), "quota_set", false) : call->status;
}

static int quota_show(struct rest_call *call) { return show(call, false); }
static int quota_detail(struct rest_call *call) { return show(call, true); }

static int quota_defaults(struct rest_call *call)
{
    return whose(call) ? trim(call, rest_quota_sheet(call, "quota_set", NULL, call->param[0], false), "quota_set", false) : call->status;
}

static int quota_put(struct rest_call *call)
{
    const char *project = whose(call), *path = call->param[0];

    if (project == NULL || check_names(call, false))
        return call->status;
    call->param[0] = project;
    int rc = rest_quota_put(call);
    call->param[0] = path;   /* As the next run of this finds it. */
    return trim(call, rc, "quota_set", false);
}

/* A project's go with those of its users. The project itself may be gone already. */
static int quota_delete(struct rest_call *call)
{
    struct slice user = http_query(call->rq, "user_id");

    if (strchr(call->param[0], '/'))
        return 0;
    if (user.size) {
        txn_drop(call->txn, CONTROL_DELETE, "quota/%s/%.*s", call->param[0], SLICE_ARG(user));
        return 0;
    }
    txn_drop(call->txn, CONTROL_DELETE, "quota/%s", call->param[0]);
    txn_drop(call->txn, CONTROL_DELETE_PREFIX, "quota/%s/", call->param[0]);
    return 0;
}

static int class_show(struct rest_call *call) { return trim(call, rest_quota_class_get(call), "quota_class_set", true); }

static int class_put(struct rest_call *call)
{
    return check_names(call, true) ? call->status : trim(call, rest_quota_class_put(call), "quota_class_set", true);
}

/* --- Limits. --- */

static const struct limit {
    const char *quota, *limit, *used;
    uint16_t    until;                   /* The last microversion that has it; 0: all. */
} limits[] = {
    { "instances", "maxTotalInstances", "totalInstancesUsed", 0 }, { "cores", "maxTotalCores", "totalCoresUsed", 0 },
    { "ram", "maxTotalRAMSize", "totalRAMUsed", 0 }, { "key_pairs", "maxTotalKeypairs", NULL, 0 },
    { "metadata_items", "maxServerMeta", NULL, 0 }, { "metadata_items", "maxImageMeta", NULL, 38 },
    { "server_groups", "maxServerGroups", "totalServerGroupsUsed", 0 }, { "server_group_members", "maxServerGroupMembers", NULL, 0 },
    { "injected_files", "maxPersonality", NULL, 56 }, { "injected_file_content_bytes", "maxPersonalitySize", NULL, 56 },
    { "floating_ips", "maxTotalFloatingIps", "totalFloatingIpsUsed", 35 }, { "security_groups", "maxSecurityGroups", "totalSecurityGroupsUsed", 35 },
    { "security_group_rules", "maxSecurityGroupRules", NULL, 35 },
};

static int limits_show(struct rest_call *call)
{
    struct slice other = http_query(call->rq, "tenant_id");
    const char  *project = other.size ? rest_str(call, arena_str(call->arena, other)) : call->project;
    json_t      *absolute;

    if (!call->admin && strcmp(project, call->project) != 0)
        return rest_fail(call, 403, "Policy doesn't allow os_compute_api:limits:other_project to be performed.");
    absolute = json_object();
    for (size_t i = 0; i < sizeof limits / sizeof limits[0]; i++) {
        const struct limit *l = &limits[i];
        if (l->until && call->version > l->until)
            continue;
        json_object_set_new(absolute, l->limit, json_integer((json_int_t)rest_limit(call, project, l->quota)));
        if (l->used)
            json_object_set_new(absolute, l->used, json_integer((json_int_t)rest_used(call, project, l->quota)));
    }
    return rest_answer_one(call, "limits", json_pack("{s:[], s:o}", "rate", "absolute", absolute));
}

#define SETS "os_compute_api:os-quota-sets:"
#define CLASSES "os_compute_api:os-quota-class-sets:"
static const struct rest_route routes[] = {
    { SETS "show", "GET", "/os-quota-sets/{project}", POLICY_READER, quota_show, .status = 200 },
    { SETS "detail", "GET", "/os-quota-sets/{project}/detail", POLICY_READER, quota_detail, .status = 200 },
    { SETS "defaults", "GET", "/os-quota-sets/{project}/defaults", POLICY_READER, quota_defaults, .status = 200 },
    { SETS "update", "PUT", "/os-quota-sets/{project}", POLICY_ADMIN, quota_put, .member = "quota_set" },
    { SETS "delete", "DELETE", "/os-quota-sets/{project}", POLICY_ADMIN, quota_delete, .status = 202 },
    { CLASSES "show", "GET", "/os-quota-class-sets/{class}", POLICY_ADMIN, class_show, .status = 200 },
    { CLASSES "update", "PUT", "/os-quota-class-sets/{class}", POLICY_ADMIN, class_put, .member = "quota_class_set" },
    { "os_compute_api:limits", "GET", "/limits", POLICY_READER, limits_show, .status = 200 },
};
const struct rest_routes nova_quota_routes = { routes, REST_COUNT(routes) };
