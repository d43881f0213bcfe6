/* compute/placement/inventory_api.c - what providers have of each resource class, and what is used of it. */
#include "compute/placement/private.h"

#define NAME "placement:resource_providers:inventories:"

/* --- As clients see them. --- */

static json_t *one_json(const Rs__PlacementInventory *i)
{
    return json_pack("{s:I, s:I, s:I, s:I, s:I, s:f}", "total", (json_int_t)i->total, "reserved", (json_int_t)i->reserved, "min_unit", (json_int_t)i->min_unit,
                     "max_unit", (json_int_t)i->max_unit, "step_size", (json_int_t)i->step_size, "allocation_ratio", i->allocation_ratio);
}

static int answer_one(struct rest_call *call, const Rs__PlacementProvider *p, const Rs__PlacementInventory *i)
{
    json_t *json = one_json(i);

    json_object_set_new(json, "resource_provider_generation", json_integer((json_int_t)p->generation));
    return placement_answer(call, json, p->updated_at);
}

static int answer_all(struct rest_call *call, const Rs__PlacementProvider *p)
{
    json_t *all = json_object();

    for (size_t i = 0; i < p->n_inventories; i++)
        json_object_set_new(all, p->inventories[i]->resource_class, one_json(p->inventories[i]));
    return placement_answer(call, json_pack("{s:o, s:I}", "inventories", all, "resource_provider_generation", (json_int_t)p->generation), p->updated_at);
}

static int inventory_list(struct rest_call *call)
{
    const struct mirror_record *record = provider_named(call);
    return record ? answer_all(call, PROVIDER_OF(record)) : call->status;
}

static int no_inventory(struct rest_call *call)
{
    return rest_fail(call, 404, "No inventory of class %.255s for %s", call->param[1], call->param[0]);
}

static int inventory_show(struct rest_call *call)
{
    const struct mirror_record   *record = provider_named(call);
    const Rs__PlacementInventory *i = record ? placement_inventory(PROVIDER_OF(record), call->param[1]) : NULL;

    return record == NULL ? call->status : i ? answer_one(call, PROVIDER_OF(record), i) : no_inventory(call);
}

/* --- Reading them. --- */

static const struct rest_field fields[] = {
    { .name = "total", REST_NUMBER, REST_REQUIRED, 1, INT32_MAX },  { .name = "reserved", REST_NUMBER, 0, 0, INT32_MAX },
    { .name = "min_unit", REST_NUMBER, 0, 1, INT32_MAX },           { .name = "max_unit", REST_NUMBER, 0, 1, INT32_MAX },
    { .name = "step_size", REST_NUMBER, 0, 1, INT32_MAX },          { .name = "allocation_ratio", REST_ANY },
    { .name = "resource_provider_generation", REST_NUMBER },        { .name = "resource_class", REST_TEXT, 0, 1, 255 },
};
static const struct rest_object item = { REST_TABLE(fields) };
static const struct rest_field  put_fields[] = {
    { .name = "total", REST_NUMBER, REST_REQUIRED, 1, INT32_MAX },  { .name = "reserved", REST_NUMBER, 0, 0, INT32_MAX },
    { .name = "min_unit", REST_NUMBER, 0, 1, INT32_MAX },           { .name = "max_unit", REST_NUMBER, 0, 1, INT32_MAX },
    { .name = "step_size", REST_NUMBER, 0, 1, INT32_MAX },          { .name = "allocation_ratio", REST_ANY },
    { .name = "resource_provider_generation", REST_NUMBER, REST_REQUIRED },
};
static const struct rest_object put_body = { REST_TABLE(put_fields) };
static const struct rest_field  all_fields[] = {
    { .name = "inventories", REST_OBJECT, REST_REQUIRED },
    { .name = "resource_provider_generation", REST_NUMBER, REST_REQUIRED },
};
static const struct rest_object all_body = { REST_TABLE(all_fields) };

/* Of a body that was checked. */
static Rs__PlacementInventory *read_one(struct rest_call *call, const Rs__PlacementProvider *p, const char *resource_class, const json_t *body)
{
    Rs__PlacementInventory *i = record_new(call->arena, &rs__placement_inventory__descriptor);
    const json_t           *ratio = json_object_get(body, "allocation_ratio"), *whole = call->body;

    if (i == NULL) {
        rest_no_memory(call);
        return NULL;
    }
    call->body = body;
    i->resource_class = rest_str(call, resource_class);
    i->total = rest_number(call, "total", 1);
    i->reserved = rest_number(call, "reserved", 0);
    i->min_unit = rest_number(call, "min_unit", 1);
    i->max_unit = rest_number(call, "max_unit", INT32_MAX);
    i->step_size = rest_number(call, "step_size", 1);
    i->allocation_ratio = ratio ? json_number_value(ratio) : 1;
    call->body = whole;
    if (ratio && (!json_is_number(ratio) || i->allocation_ratio > 3.40282e+38))
        rest_fail(call, 400, "JSON does not validate: allocation_ratio is not a number that is possible");
    else if (!names_is_known(call->mirror, false, resource_class))
        rest_fail(call, 400, "Unknown resource class in inventory for resource provider %s: No such resource class %.255s.", p->id, resource_class);
    else if ((double)(i->total - i->reserved) * i->allocation_ratio < 0 || (call->version < 26 && i->total <= i->reserved))
        rest_fail(call, 400, "Unable to %s inventory for resource provider %s: Invalid inventory for '%s' on resource provider '%s'. The reserved value is "
                  "greater than %stotal.", rest_has(call, "resource_class") ? "create" : "update", p->id, resource_class, p->id, call->version < 26 ? "or equal to " : "");
    return call->status ? NULL : i;
}

int inventories_read(struct rest_call *call, Rs__PlacementProvider *p, const json_t *inventories)
{
    const char *name;
    json_t     *body;

    p->inventories = arena_array(call->arena, Rs__PlacementInventory *, json_object_size(inventories) + 1);
    p->n_inventories = 0;
    if (p->inventories == NULL)
        return -ENOMEM;
    json_object_foreach ((json_t *)(uintptr_t)inventories, name, body) {
        if (rest_check(call, &item, body, name))
            return call->status;
        Rs__PlacementInventory *i = read_one(call, p, name, body);
        if (i == NULL)
            return call->status;
        p->inventories[p->n_inventories++] = i;
    }
    return 0;
}

int inventories_check_used(struct rest_call *call, const Rs__PlacementProvider *p, const char *type)
{
    const char *classes = "";

    for (size_t i = 0; i < p->n_used; i++)
        if (placement_inventory(p, p->used[i]->resource_class) == NULL)
            classes = rest_str(call, arena_printf(call->arena, "%s%s%s", classes, classes[0] ? ", " : "", p->used[i]->resource_class));
    return classes[0] ? rest_fail_as(call, 409, type, "update conflict: Inventory for '%s' on resource provider '%s' in use.", classes, p->id) : 0;
}

/* --- Changing them. --- */

static int inventory_put_all(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__PlacementProvider      *p = provider_change(call, &record, json_object_get(call->body, "resource_provider_generation"));

    if (p == NULL || inventories_read(call, p, json_object_get(call->body, "inventories")) || inventories_check_used(call, p, IN_USE))
        return call->status;
    provider_put(call, record, p);
    return answer_all(call, p);
}

static int inventory_delete_all(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__PlacementProvider      *p = provider_change(call, &record, NULL);

    if (p == NULL)
        return call->status;
    p->n_inventories = 0;
    if (inventories_check_used(call, p, IN_USE) == 0)
        provider_put(call, record, p);
    return call->status;
}

/* Takes the class's away, and puts 'fresh' (if there is one) in its place. -ENOENT: there was none. */
static int replace(struct rest_call *call, Rs__PlacementProvider *p, const char *resource_class, Rs__PlacementInventory *fresh)
{
    Rs__PlacementInventory **all = arena_array(call->arena, Rs__PlacementInventory *, p->n_inventories + 1);
    size_t                   count = 0;

    if (all == NULL)
        return rest_no_memory(call);
    for (size_t i = 0; i < p->n_inventories; i++)
        if (strcmp(p->inventories[i]->resource_class, resource_class) != 0)
            all[count++] = p->inventories[i];
    int rc = count < p->n_inventories ? 0 : -ENOENT;
    if (fresh)
        all[count++] = fresh;
    p->inventories = all;
    p->n_inventories = count;
    return rc;
}

static int inventory_create(struct rest_call *call)
{
    const char                 *name = rest_text(call, "resource_class");
    const struct mirror_record *record;
    Rs__PlacementProvider      *p = provider_change(call, &record, NULL);

    if (p == NULL)
        return call->status;
    if (name[0] == '\0')
        return rest_fail(call, 400, "JSON does not validate: 'resource_class' is a required property");
    Rs__PlacementInventory *i = read_one(call, p, name, call->body);
    if (i == NULL)
        return call->status;
    if (placement_inventory(p, name))
        return rest_fail_as(call, 409, CONCURRENT, "Update conflict: there is an inventory of class %s already.", name);
    replace(call, p, name, i);
    provider_put(call, record, p);
    placement_location(call, rest_str(call, arena_printf(call->arena, "/resource_providers/%s/inventories/%s", p->id, name)));
    return answer_one(call, p, i);
}

static int inventory_put(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__PlacementProvider      *p = provider_change(call, &record, json_object_get(call->body, "resource_provider_generation"));
    Rs__PlacementInventory     *i = p ? read_one(call, p, call->param[1], call->body) : NULL;

    if (i == NULL)
        return call->status;
    if (replace(call, p, call->param[1], i))
        return rest_fail(call, 400, "No inventory record with resource class for resource provider %s: No inventory of class %.255s found.", p->id, call->param[1]);
    provider_put(call, record, p);
    return answer_one(call, p, i);
}

static int inventory_delete(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__PlacementProvider      *p = provider_change(call, &record, NULL);

    if (p == NULL)
        return call->status;
    if (replace(call, p, call->param[1], NULL))
        return rest_fail(call, 404, "No inventory of class %.255s found for delete: No inventory of class %.255s found.", call->param[1], call->param[1]);
    if (inventories_check_used(call, p, CONCURRENT) == 0)
        provider_put(call, record, p);
    return call->status;
}

/* --- What is used. --- */

static int usage_show(struct rest_call *call)
{
    const struct mirror_record *record = provider_named(call);
    json_t                     *usages;

    if (record == NULL)
        return call->status;
    const Rs__PlacementProvider *p = PROVIDER_OF(record);
    usages = json_object();
    for (size_t i = 0; i < p->n_inventories; i++)
        json_object_set_new(usages, p->inventories[i]->resource_class, json_integer((json_int_t)placement_used(p, p->inventories[i]->resource_class)));
    return placement_answer(call, json_pack("{s:o, s:I}", "usages", usages, "resource_provider_generation", (json_int_t)p->generation), 0);
}

#define PATH "/resource_providers/{id}/inventories"
static const struct rest_route routes[] = {
    { NAME "list", "GET", PATH, POLICY_SERVICE, inventory_list, .status = 200 },
    { NAME "create", "POST", PATH, POLICY_SERVICE, inventory_create, .status = 201, .body = &item },
    { NAME "update", "PUT", PATH, POLICY_SERVICE, inventory_put_all, .status = 200, .body = &all_body },
    { NAME "delete", "DELETE", PATH, POLICY_SERVICE, inventory_delete_all, .status = 204, .since = 5 },
    { NAME "show", "GET", PATH "/{class}", POLICY_SERVICE, inventory_show, .status = 200 },
    { NAME "update", "PUT", PATH "/{class}", POLICY_SERVICE, inventory_put, .status = 200, .body = &put_body },
    { NAME "delete", "DELETE", PATH "/{class}", POLICY_SERVICE, inventory_delete, .status = 204 },
    { "placement:resource_providers:usages", "GET", "/resource_providers/{id}/usages", POLICY_SERVICE, usage_show, .status = 200 },
};
const struct rest_routes placement_inventory_routes = { routes, REST_COUNT(routes) };
