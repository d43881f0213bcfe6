/* compute/placement/allocation_api.c - what consumers (servers, migrations) have of providers; and the reshaper, which moves inventories with it. */
#include "compute/placement/private.h"

#define NOBODY "00000000-0000-0000-0000-000000000000"   /* Project and user of old clients, which name none. */

/* --- As clients see them. --- */

static json_t *resources_in(json_t *all, const char *key)
{
    json_t *one = json_object_get(all, key);

    if (one == NULL) {
        one = json_pack("{s:{}}", "resources");
        json_object_set_new(all, key, one);
    }
    return json_object_get(one, "resources");
}

static int consumer_show(struct rest_call *call)
{
    const struct mirror_record *record = strchr(call->param[0], '/') ? NULL : mirror_get(call->mirror, CONSUMER, call->param[0]);
    json_t                     *all = json_object(), *answer = json_pack("{s:o}", "allocations", all);

    if (record == NULL)
        return placement_answer(call, answer, 0);   /* Whoever has nothing is not known. */
    const Rs__PlacementConsumer *c = CONSUMER_OF(record);
    for (size_t i = 0; i < c->n_taken; i++) {
        const struct mirror_record *provider = mirror_get(call->mirror, PROVIDER, c->taken[i]->provider_id);
        json_object_set_new(resources_in(all, c->taken[i]->provider_id), c->taken[i]->resource_class, json_integer((json_int_t)c->taken[i]->amount));
        json_object_set_new(json_object_get(all, c->taken[i]->provider_id), "generation", json_integer(provider ? (json_int_t)PROVIDER_OF(provider)->generation : 0));
    }
    if (call->version >= 12)
        json_object_update_new(answer, json_pack("{s:s, s:s}", "project_id", c->project_id, "user_id", c->user_id));
    if (call->version >= 28)
        json_object_set_new(answer, "consumer_generation", json_integer((json_int_t)c->generation));
    if (call->version >= 38)
        json_object_set_new(answer, "consumer_type", json_string(c->type[0] ? c->type : "unknown"));
    return placement_answer(call, answer, c->updated_at);
}

static int provider_allocations(struct rest_call *call)
{
    const struct mirror_record *record = provider_named(call);
    json_t                     *all;

    if (record == NULL)
        return call->status;
    all = json_object();
    MIRROR_EACH_BY(r, call->mirror, CONSUMER, "taken.provider_id", call->param[0]) {
        const Rs__PlacementConsumer *c = CONSUMER_OF(r);
        for (size_t i = 0; i < c->n_taken; i++) {
            if (strcmp(c->taken[i]->provider_id, call->param[0]) != 0)
                continue;
            json_object_set_new(resources_in(all, c->id), c->taken[i]->resource_class, json_integer((json_int_t)c->taken[i]->amount));
            if (call->version >= 28)
                json_object_set_new(json_object_get(all, c->id), "consumer_generation", json_integer((json_int_t)c->generation));
        }
    }
    return placement_answer(call, json_pack("{s:o, s:I}", "allocations", all, "resource_provider_generation", (json_int_t)PROVIDER_OF(record)->generation), 0);
}

/* --- Reading them. --- */

static int bad(struct rest_call *call, const char *why) { return rest_fail(call, 400, "JSON does not validate: %s", why); }

static const struct rest_field  entry_fields[] = { { .name = "resources", REST_OBJECT, REST_REQUIRED }, { .name = "generation", REST_NUMBER } };
static const struct rest_object entry_body = { REST_TABLE(entry_fields) };

/* {"VCPU": 1, ...} of one provider, behind what the consumer has already. */
static int read_resources(struct rest_call *call, Rs__PlacementConsumer *c, const char *provider, const json_t *resources)
{
    Rs__PlacementTaken **all = arena_array(call->arena, Rs__PlacementTaken *, c->n_taken + json_object_size(resources) + 1);
    const char          *name;
    json_t              *amount;

    if (all == NULL)
        return -ENOMEM;
    if (json_object_size(resources) == 0)
        return bad(call, "{} does not have enough properties");
    if (mirror_get(call->mirror, PROVIDER, provider) == NULL)
        return rest_fail(call, 400, "Allocation for resource provider '%.100s' that does not exist.", provider);
    if (c->n_taken)
        memcpy(all, c->taken, c->n_taken * sizeof *all);
    c->taken = all;
    json_object_foreach ((json_t *)(uintptr_t)resources, name, amount) {
        Rs__PlacementTaken *taken = record_new(call->arena, &rs__placement_taken__descriptor);
        if (taken == NULL)
            return -ENOMEM;
        if (!json_is_integer(amount) || json_integer_value(amount) < 1)
            return bad(call, "an amount is an integer of 1 or more");
        if (!names_is_known(call->mirror, false, name))
            return rest_fail(call, 400, "Unable to allocate inventory for consumer %s: No such resource class %.255s.", c->id, name);
        taken->provider_id = rest_str(call, provider);
        taken->resource_class = rest_str(call, name);
        taken->amount = json_integer_value(amount);
        c->taken[c->n_taken++] = taken;
    }
    return 0;
}

static const struct rest_object reference = { .open = true };

/* Until 1.11: [{"resource_provider": {"uuid": ID}, "resources": {...}}, ...] */
static int read_list(struct rest_call *call, Rs__PlacementConsumer *c, const json_t *list)
{
    if (!json_is_array(list) || json_array_size(list) == 0)
        return bad(call, "allocations is an array of one or more");
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *entry = json_array_get(list, i);
        const char   *id = json_string_value(json_object_get(json_object_get(entry, "resource_provider"), "uuid"));
        if (id == NULL || !uuid_parse(slice_str(id), NULL) || json_object_size(entry) != 2 || rest_check(call, &reference, json_object_get(entry, "resources"), "resources"))
            return call->status ? call->status : bad(call, "an allocation names a resource_provider by its uuid, and resources");
        if (read_resources(call, c, id, json_object_get(entry, "resources")))
            return call->status;
    }
    return 0;
}

static int read_object(struct rest_call *call, Rs__PlacementConsumer *c, const json_t *object, bool empty)
{
    const char *id;
    json_t     *entry;

    if (!json_is_object(object) || (!empty && json_object_size(object) == 0))
        return bad(call, "allocations is an object, and not empty");
    json_object_foreach ((json_t *)(uintptr_t)object, id, entry) {
        if (!uuid_parse(slice_str(id), NULL))
            return bad(call, "a provider is named by its uuid");
        if (rest_check(call, &entry_body, entry, id) || read_resources(call, c, id, json_object_get(entry, "resources")))
            return call->status;
    }
    return 0;
}

static const struct rest_field consumer_fields[] = {
    { .name = "allocations", REST_ANY, REST_REQUIRED },
    { .name = "project_id", REST_TEXT, REST_REQUIRED, 1, 255, .since = 8 },
    { .name = "user_id", REST_TEXT, REST_REQUIRED, 1, 255, .since = 8 },
    { .name = "consumer_generation", REST_NUMBER, REST_REQUIRED | REST_NULL, .since = 28 },
    { .name = "mappings", REST_OBJECT, 0, .since = 34 },
    { .name = "consumer_type", REST_TEXT, REST_REQUIRED, 1, 255, .since = 38 },
};
static const struct rest_object consumer_body = { REST_TABLE(consumer_fields) };

/* What the candidate said, sent back by clients: nothing follows from it. */
static int check_mappings(struct rest_call *call, const json_t *mappings)
{
    const char *group;
    json_t     *providers;

    if (mappings && json_object_size(mappings) == 0)
        return bad(call, "mappings {} does not have enough properties");
    json_object_foreach ((json_t *)(uintptr_t)mappings, group, providers) {
        bool good = json_array_size(providers) > 0;
        for (size_t i = 0; i < json_array_size(providers); i++)
            good &= uuid_parse(slice_str(json_string_value(json_array_get(providers, i))), NULL);
        if (!good)
            return bad(call, "mappings name providers by their uuids");
    }
    return 0;
}

static bool is_type(const char *type) { return type[strspn(type, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_")] == '\0'; }

/* The consumer as the body says it; its generation must be what the client thinks. NULL: the call failed. */
static Rs__PlacementConsumer *read_consumer(struct rest_call *call, const char *name, const json_t *body, bool empty)
{
    Rs__PlacementConsumer *c = record_new(call->arena, &rs__placement_consumer__descriptor);
    const json_t          *whole = call->body, *wanted = json_object_get(body, "consumer_generation");
    uint8_t                bytes[UUID_BYTES];
    char                   id[UUID_TEXT_MAX];

    if (!uuid_parse(slice_str(name), bytes)) {
        rest_fail(call, 400, "Malformed consumer_uuid: %.100s", name);
        return NULL;
    }
    if (c == NULL || rest_check(call, &consumer_body, body, name))
        return NULL;
    uuid_text(bytes, id);
    call->body = body;
    c->id = rest_str(call, id);
    c->project_id = call->version < 8 ? NOBODY : rest_text(call, "project_id");
    c->user_id = call->version < 8 ? NOBODY : rest_text(call, "user_id");
    c->type = rest_text(call, "consumer_type");
    call->body = whole;
    const struct mirror_record *old = mirror_get(call->mirror, CONSUMER, c->id);
    if (!is_type(c->type))
        bad(call, "consumer_type has A-Z, 0-9 and _");
    else if (check_mappings(call, json_object_get(body, "mappings")))
        return NULL;
    else if (call->version >= 28 && old && (json_is_null(wanted) || json_integer_value(wanted) != CONSUMER_OF(old)->generation))
        rest_fail_as(call, 409, CONCURRENT, "consumer generation conflict - expected %lld but got %lld", (long long)CONSUMER_OF(old)->generation,
                     (long long)json_integer_value(wanted));
    else if (call->version >= 28 && old == NULL && !json_is_null(wanted))
        rest_fail_as(call, 409, CONCURRENT, "consumer generation conflict - expected null but got %lld", (long long)json_integer_value(wanted));
    else if (call->version < 12)
        read_list(call, c, json_object_get(body, "allocations"));
    else
        read_object(call, c, json_object_get(body, "allocations"), empty);
    if (c->type[0] == '\0' && old)
        c->type = rest_str(call, CONSUMER_OF(old)->type);
    return call->status ? NULL : c;
}

/* --- Setting them. --- */

/* Why does it not fit? */
static int refuse(struct rest_call *call, int rc, const Rs__PlacementTaken *taken)
{
    const Rs__PlacementProvider  *p = rc == -ENOSPC && taken ? txn_edit(call->txn, PROVIDER, taken->provider_id) : NULL;
    const Rs__PlacementInventory *i = p ? placement_inventory(p, taken->resource_class) : NULL;

    if (p == NULL)
        return rc;
    if (i == NULL)
        return rest_fail(call, 409, "Unable to allocate inventory: Inventory for '%s' on resource provider '%s' invalid.", taken->resource_class, taken->provider_id);
    return rest_fail(call, 409, "Unable to allocate inventory: Unable to create allocation for '%s' on resource provider '%s'. The requested amount would %s",
                     taken->resource_class, taken->provider_id, placement_possible(i, taken->amount) ? "exceed the capacity." : "violate inventory constraints.");
}

static int set(struct rest_call *call, Rs__PlacementConsumer *c)
{
    const Rs__PlacementTaken *failed = NULL;
    int                       rc = placement_set(call->txn, placement_own_kinds, c, rest_now_us(call), &failed);

    return rc ? refuse(call, rc, failed) : 0;
}

/* {CONSUMER: {"allocations": {...}, ...}, ...} */
struct consumers {
    Rs__PlacementConsumer **all;
    size_t                  count;
};

static int read_all(struct rest_call *call, const json_t *bodies, struct consumers *ret)
{
    const char *id;
    json_t     *body;

    *ret = (struct consumers) { .all = arena_array(call->arena, Rs__PlacementConsumer *, json_object_size(bodies) + 1) };
    if (ret->all == NULL)
        return -ENOMEM;
    json_object_foreach ((json_t *)(uintptr_t)bodies, id, body)
        if ((ret->all[ret->count++] = read_consumer(call, id, body, true)) == NULL)
            return call->status ? call->status : -ENOMEM;
    return 0;
}

/* First all give back what they have, so that two may exchange it. */
static int let_all_go(struct rest_call *call, const struct consumers *c)
{
    int rc = 0;

    for (size_t i = 0; i < c->count && rc == 0; i++)
        rc = placement_let_go(call->txn, placement_own_kinds, c->all[i]->id, rest_now_us(call));
    return rc;
}

static int set_all(struct rest_call *call, const struct consumers *c)
{
    int rc = 0;

    for (size_t i = 0; i < c->count && rc == 0; i++)
        rc = set(call, c->all[i]);
    return rc;
}

static int consumer_put(struct rest_call *call)
{
    Rs__PlacementConsumer *c = read_consumer(call, call->param[0], call->body, call->version >= 28);
    return c ? set(call, c) : call->status ? call->status : -ENOMEM;
}

static int consumer_delete(struct rest_call *call)
{
    if (strchr(call->param[0], '/') || mirror_get(call->mirror, CONSUMER, call->param[0]) == NULL)
        return rest_fail(call, 404, "No allocations for consumer '%.100s'", call->param[0]);
    return placement_give_back(call->txn, placement_own_kinds, call->param[0], rest_now_us(call));
}

static int allocations_post(struct rest_call *call)
{
    struct consumers c;
    int              rc = json_object_size(call->body) ? read_all(call, call->body, &c) : bad(call, "{} does not have enough properties");

    if (rc == 0)
        rc = let_all_go(call, &c);
    return rc ? rc : set_all(call, &c);
}

/* --- Inventories that move from one provider to another, with what consumers have of them. --- */

static const struct rest_field  reshape_fields[] = { { .name = "inventories", REST_OBJECT, REST_REQUIRED }, { .name = "allocations", REST_OBJECT, REST_REQUIRED } };
static const struct rest_object reshape_body = { REST_TABLE(reshape_fields) };
static const struct rest_field  inventory_fields[] = {
    { .name = "inventories", REST_OBJECT, REST_REQUIRED },
    { .name = "resource_provider_generation", REST_NUMBER, REST_REQUIRED },
};
static const struct rest_object inventory_body = { REST_TABLE(inventory_fields) };

/* OpenStack's reshaper changes a provider so often, besides what is taken of it; there are clients that count along. */
enum { RESHAPE_GENERATIONS = 2 };

static int set_inventories(struct rest_call *call, const char *id, const json_t *body)
{
    const struct mirror_record *record = strchr(id, '/') ? NULL : mirror_get(call->mirror, PROVIDER, id);

    if (rest_check(call, &inventory_body, body, id))
        return call->status;
    if (record == NULL)
        return rest_fail_as(call, 400, "placement.resource_provider.not_found", "Resource provider %.100s in inventories not found: No resource provider with uuid %.100s "
                            "found", id, id);
    json_int_t given = json_integer_value(json_object_get(body, "resource_provider_generation"));
    if (given != PROVIDER_OF(record)->generation)
        return rest_fail_as(call, 409, CONCURRENT, "resource provider generation conflict for provider %s: actual: %lld, given: %lld", id,
                            (long long)PROVIDER_OF(record)->generation, (long long)given);
    Rs__PlacementProvider *p = txn_edit(call->txn, PROVIDER, id);
    if (p == NULL || inventories_read(call, p, json_object_get(body, "inventories")))
        return p ? call->status : -ENOMEM;
    p->updated_at = rest_now_us(call);
    txn_set(call->txn, PROVIDER, id, &p->base);
    return 0;
}

static int reshape(struct rest_call *call)
{
    const json_t    *inventories = json_object_get(call->body, "inventories");
    struct consumers consumers;
    const char      *id;
    json_t          *body;
    int              rc;

    if (json_object_size(inventories) == 0)
        return bad(call, "{} does not have enough properties");
    if ((rc = read_all(call, json_object_get(call->body, "allocations"), &consumers)) != 0 || (rc = let_all_go(call, &consumers)) != 0)
        return rc;
    json_object_foreach ((json_t *)(uintptr_t)inventories, id, body)
        if ((rc = set_inventories(call, id, body)) != 0)
            return rc;
    if ((rc = set_all(call, &consumers)) != 0)
        return rc;
    json_object_foreach ((json_t *)(uintptr_t)inventories, id, body) {
        Rs__PlacementProvider *p = txn_edit(call->txn, PROVIDER, id);
        if (p == NULL || inventories_check_used(call, p, IN_USE))
            return p ? call->status : -ENOMEM;
        p->generation += RESHAPE_GENERATIONS;
        txn_set(call->txn, PROVIDER, id, &p->base);
    }
    return 0;
}

/* --- Usages of a project. --- */

static int usages_show(struct rest_call *call)
{
    struct slice project = http_query(call->rq, "project_id"), user = http_query(call->rq, "user_id"), type = http_query(call->rq, "consumer_type");
    bool         typed = call->version >= 38, all = typed && slice_equal(type, SLICE("all"));
    json_t      *usages;

    if (placement_check_query(call, typed ? "project_id user_id consumer_type" : "project_id user_id"))
        return call->status;
    if (project.size == 0 || project.size > 255 || (user.data && user.size == 0) || user.size > 255 || (type.data && type.size == 0))
        return rest_fail(call, 400, "Invalid query string parameters: 'project_id' is a required property");
    if (type.data && !all && !slice_equal(type, SLICE("unknown")) && !is_type(rest_str(call, arena_str(call->arena, type))))
        return rest_fail(call, 400, "Invalid query string parameters: consumer_type does not match");
    if (!rest_may(call, "placement:allocations:manage", POLICY_SERVICE) && !slice_equal(project, slice_str(call->project)))
        return rest_fail(call, 403, "Policy does not allow placement:usages to be performed.");
    usages = json_object();
    for (const struct mirror_record *r = call->mirror->first[CONSUMER]; r; r = r->after) {
        const Rs__PlacementConsumer *c = CONSUMER_OF(r);
        const char                  *group = all ? "all" : c->type[0] ? c->type : "unknown";
        if (!slice_equal(project, slice_str(c->project_id)) || (user.size && !slice_equal(user, slice_str(c->user_id))) ||
            (typed && type.size && !all && !slice_equal(type, slice_str(group))))
            continue;
        if (typed && json_object_get(usages, group) == NULL)
            json_object_set_new(usages, group, json_pack("{s:i}", "consumer_count", 0));
        json_t *sums = typed ? json_object_get(usages, group) : usages, *count = json_object_get(sums, "consumer_count");
        if (typed)
            json_integer_set(count, json_integer_value(count) + 1);
        for (size_t i = 0; i < c->n_taken; i++)
            json_object_set_new(sums, c->taken[i]->resource_class,
                                json_integer(json_integer_value(json_object_get(sums, c->taken[i]->resource_class)) + (json_int_t)c->taken[i]->amount));
    }
    return placement_answer(call, json_pack("{s:o}", "usages", usages), 0);
}

#define NAME "placement:allocations:"
static const struct rest_object any_object = { .open = true };
static const struct rest_route routes[] = {
    { NAME "list", "GET", "/allocations/{consumer}", POLICY_SERVICE, consumer_show, .status = 200 },
    { NAME "update", "PUT", "/allocations/{consumer}", POLICY_SERVICE, consumer_put, .status = 204, .body = &any_object },
    { NAME "delete", "DELETE", "/allocations/{consumer}", POLICY_SERVICE, consumer_delete, .status = 204 },
    { NAME "manage", "POST", "/allocations", POLICY_SERVICE, allocations_post, .status = 204, .body = &any_object, .since = 13 },
    { "placement:resource_providers:allocations:list", "GET", "/resource_providers/{id}/allocations", POLICY_SERVICE, provider_allocations, .status = 200 },
    { "placement:usages", "GET", "/usages", POLICY_READER, usages_show, .status = 200, .since = 9 },
    { "placement:reshaper:reshape", "POST", "/reshaper", POLICY_SERVICE, reshape, .status = 204, .body = &reshape_body, .since = 30 },
};
const struct rest_routes placement_allocation_routes = { routes, REST_COUNT(routes) };
