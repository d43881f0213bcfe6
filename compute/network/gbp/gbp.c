/* Checks and answers that the resources of group-based policy have in common. */
#include "compute/network/gbp/gbp.h"

#include "base/record.h"

static bool is_empty(const json_t *value)
{
    if (json_is_string(value))
        return json_string_length(value) == 0;
    return !value || json_is_null(value) || json_is_false(value) ||
           ((json_is_array(value) || json_is_object(value)) &&
            json_array_size(value) + json_object_size(value) == 0);
}

int gbp_check_supported(struct rest_call *call)
{
    static const char *const members[] = {"shared",
                                          "action_value",
                                          "child_policy_rule_sets",
                                          "cluster_id",
                                          "service_management",
                                          "subnets",
                                          "network_service_policy_id",
                                          "application_policy_group_id",
                                          "external_segments",
                                          "address_scope_v4_id",
                                          "address_scope_v6_id",
                                          "subnetpools_v4",
                                          "subnetpools_v6"};

    for (size_t i = 0; i < REST_COUNT(members); i++)
        if (!is_empty(json_object_get(call->body, members[i])))
            return rest_fail(call, 501, "Group-based policy does not support setting %s.", members[i]);
    return 0;
}

int gbp_check_single(struct rest_call *call)
{
    return call->items
               ? rest_fail(call, 400, "Create each %s with a request of its own.", call->route->member)
               : 0;
}

const void *gbp_find(struct rest_call *call, int kind, const char *id, const char *noun, const char *project)
{
    const struct mirror_record *record = rest_find(call, kind, id, noun);

    if (!record)
        return NULL;
    if (strcmp(record_text(record->message, "project_id"), project) == 0)
        return record->message;
    rest_fail_as(call, 400, "InvalidCrossTenantReference", "%s %s belongs to another project.", noun, id);
    return NULL;
}

const void *gbp_get(const struct rest_call *call, int kind, const char *id)
{
    const struct mirror_record *record = mirror_get(call->mirror, kind, id);

    return record ? record->message : NULL;
}

int gbp_check_unused(struct rest_call *call, int kind, const char *field, const char *id, const char *type)
{
    const struct mirror_record *user = mirror_by(call->mirror, kind, field, id, NULL);

    if (!user)
        return 0;
    return rest_fail_as(call, 409, type, "Unable to complete operation, %s is in use by %s.", id,
                        record_text(user->message, "id"));
}

static const struct mapping {
    int resource, user;
    const char *field, *in_use;
} mappings[] = {{ROUTER, GBP_L3, "routers", "RouterInUse"},
                {NETWORK, GBP_L2, "network_id", "NetworkInUse"},
                {SUBNET, GBP_GROUP, "subnets", "SubnetInUse"}};

static const struct mapping *mapping_of(int kind)
{
    size_t i = 0;

    while (i + 1 < REST_COUNT(mappings) && mappings[i].resource != kind)
        i++;
    assert(mappings[i].resource == kind);
    return &mappings[i];
}

const char *gbp_user_of(struct rest_call *call, int kind, const char *id)
{
    const struct mapping *mapping = mapping_of(kind);

    MIRROR_EACH_BY(r, call->mirror, mapping->user, mapping->field, id)
        if (txn_edit(call->txn, mapping->user, record_text(r->message, "id")))
            return record_text(r->message, "id");
    return NULL;
}

int gbp_check_free(struct rest_call *call, int kind, const char *id, const char *project)
{
    const char *user = gbp_user_of(call, kind, id);

    if (user)
        return rest_fail_as(call, 409, mapping_of(kind)->in_use,
                            "Group-based policy %s is mapped to %s. Delete that first.", user, id);
    rest_gate(call, project); /* Whoever maps a policy to it meanwhile passes, too. */
    return 0;
}

void gbp_show_status(json_t *object, const char *trouble)
{
    json_object_set_new(object, "shared", json_false());
    json_object_set_new(object, "status", json_string(trouble ? "ERROR" : "ACTIVE"));
    json_object_set_new(object, "status_details", trouble ? json_string(trouble) : json_null());
}
