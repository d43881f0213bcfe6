/* compute/placement/candidate_api.c - GET /allocation_candidates: a query with groups of wishes, and the ways to fulfil them. */
#include <stdlib.h>

#include "base/text.h"
#include "compute/placement/candidate.h"

/* --- The query. --- */

/* "resources_NET" is "resources" of the group "_NET". False: it is no parameter of a group in this version. */
static bool split_name(const struct rest_call *call, struct slice name, struct slice *ret_key, struct slice *ret_suffix)
{
    static const struct { const char *key; uint16_t since; } keys[] = { { "resources", 0 }, { "required", 17 }, { "member_of", 21 }, { "in_tree", 31 } };
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";

    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        if (call->version < keys[i].since || !slice_starts(name, slice_str(keys[i].key)))
            continue;
        *ret_key = slice_str(keys[i].key);
        *ret_suffix = slice_from(name, ret_key->size);
        bool good = ret_suffix->size == 0 || (call->version >= 25 && ret_suffix->size <= 64 && (call->version >= 33 || ret_suffix->data[0] != '0'));
        for (size_t k = 0; k < ret_suffix->size; k++)
            good &= memchr(call->version >= 33 ? letters : letters + 52, ret_suffix->data[k], call->version >= 33 ? 64 : 10) != NULL;
        return good;
    }
    return false;
}

static struct wish *group_of(struct rest_call *call, struct candidate_request *r, struct slice suffix)
{
    for (uint32_t i = 0; i < r->group_count; i++)
        if (slice_equal(slice_str(r->groups[i].suffix), suffix))
            return &r->groups[i];
    if (r->group_count == CANDIDATE_GROUPS_MAX) {
        rest_fail(call, 400, "There are more than %d groups.", CANDIDATE_GROUPS_MAX);
        return NULL;
    }
    r->groups[r->group_count].suffix = rest_str(call, arena_str(call->arena, suffix));
    return &r->groups[r->group_count++];
}

static uint32_t count_of(const struct rest_call *call, struct slice name)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < call->rq->query_count; i++)
        count += slice_equal(call->rq->query[i].name, name);
    return count;
}

static int read_group(struct rest_call *call, struct candidate_request *r, const struct http_query *q, struct slice key, struct slice suffix)
{
    struct wish *group = group_of(call, r, suffix);

    if (group == NULL)
        return call->status;
    if (slice_equal(key, SLICE("resources")))
        return wish_resources(call, group, q->value);
    if (slice_equal(key, SLICE("required")))
        return wish_traits(call, &group->traits, q->value);
    if (slice_equal(key, SLICE("member_of")))
        return call->version < 24 && count_of(call, q->name) > 1 ? rest_fail(call, 400, "Multiple member_of%s parameters are not supported", group->suffix) :
               wish_aggregates(call, &group->aggregates, q->value);
    group->in_tree = rest_str(call, arena_str(call->arena, slice_trim(q->value)));
    if (uuid_parse(slice_str(group->in_tree), NULL))
        return 0;
    return rest_fail(call, 400, "Invalid query string parameters: Expected 'in_tree' parameter to be a format of uuid. Got: %.100s", group->in_tree);
}

/* "_NET,_DISK" */
static int read_subtree(struct rest_call *call, struct candidate_request *r, struct slice value)
{
    struct wish_set *set = &r->subtrees[r->subtree_count];

    if (r->subtree_count == CANDIDATE_GROUPS_MAX)
        return rest_fail(call, 400, "There are more than %d groups.", CANDIDATE_GROUPS_MAX);
    set->names = arena_array(call->arena, const char *, value.size + 1);
    if (set->names == NULL)
        return -ENOMEM;
    r->subtree_count++;
    for (bool more = true; more;) {
        const uint8_t *comma = value.size ? memchr(value.data, ',', value.size) : NULL;
        size_t         size = comma ? (size_t)(comma - value.data) : value.size;
        const char    *name = rest_str(call, arena_str(call->arena, slice_trim(slice_of(value.data, size))));
        if (name[0] == '\0')
            return rest_fail_as(call, 400, "placement.query.bad_value", "Empty string (unsuffixed group) can not be specified in `same_subtree`");
        set->names[set->count++] = name;
        more = comma != NULL;
        value = slice_from(value, more ? size + 1 : size);
    }
    return 0;
}

static int unexpected(struct rest_call *call, struct slice name)
{
    return rest_fail(call, 400, "Invalid query string parameters: Additional properties are not allowed ('%.*s' was unexpected)",
                     (int)(name.size < 100 ? name.size : 100), name.size ? (const char *)name.data : "");
}

/* Parameters of the whole request. */
static int read_whole(struct rest_call *call, struct candidate_request *r, const struct http_query *q)
{
    bool     first = q->value.data == http_query(call->rq, rest_str(call, arena_str(call->arena, q->name))).data;
    uint64_t n;

    if (!first && (slice_equal(q->name, SLICE("limit")) || slice_equal(q->name, SLICE("group_policy"))))
        return 0;   /* The first one counts. */
    if (slice_equal(q->name, SLICE("limit")) && call->version >= 16) {
        if (!slice_u64(q->value, &n) || n == 0)
            return rest_fail(call, 400, "Invalid query string parameters: limit does not match '^[1-9][0-9]*$'");
        r->limit = n < CANDIDATES_MAX ? (uint32_t)n : CANDIDATES_MAX;
        return 0;
    }
    if (slice_equal(q->name, SLICE("group_policy")) && call->version >= 25) {
        r->isolate = slice_equal(q->value, SLICE("isolate"));
        return r->isolate || slice_equal(q->value, SLICE("none")) ? 0 : rest_fail(call, 400, "Invalid query string parameters: group_policy is not one of none, isolate");
    }
    if (slice_equal(q->name, SLICE("root_required")) && call->version >= 35) {
        if (count_of(call, q->name) > 1)
            return rest_fail_as(call, 400, "placement.query.duplicate_key", "Query parameter 'root_required' may be specified only once.");
        if (slice_starts(q->value, SLICE("in:")))
            return rest_fail(call, 400, "Invalid query string parameters: The format 'in:HW_CPU_X86_VMX,CUSTOM_MAGIC' is not supported for root_required.");
        return wish_traits(call, &r->root, q->value);
    }
    if (slice_equal(q->name, SLICE("same_subtree")) && call->version >= 36)
        return read_subtree(call, r, q->value);
    return unexpected(call, q->name);
}

static const char *conflict(const struct wish_names *names)
{
    for (uint32_t i = 0; i < names->sets; i++) {
        uint32_t refused = 0;
        for (uint32_t k = 0; k < names->set[i].count; k++)
            refused += texts_have((char *const *)(uintptr_t)names->none, names->nones, names->set[i].names[k]);
        if (refused == names->set[i].count)
            return names->set[i].names[0];
    }
    return NULL;
}

static bool is_in_subtree(const struct candidate_request *r, const char *suffix)
{
    for (uint32_t i = 0; i < r->subtree_count; i++)
        if (texts_have((char *const *)(uintptr_t)r->subtrees[i].names, r->subtrees[i].count, suffix))
            return true;
    return false;
}

static int check_groups(struct rest_call *call, const struct candidate_request *r)
{
    uint32_t    with = 0, single = 0;
    const char *trait;

    for (uint32_t i = 0; i < r->group_count; i++) {
        const struct wish *g = &r->groups[i];
        with += g->count > 0;
        single += g->suffix[0] != '\0';
        if ((trait = conflict(&g->traits)) != NULL)
            return rest_fail(call, 400, "Conflicting required and forbidden traits found in the following traits keys: required%s: (%s)", g->suffix, trait);
        if (g->count == 0 && call->version < 36)
            return rest_fail(call, 400, g->traits.sets ? "All traits parameters must be associated with resources.  Found the following orphaned traits keys: required%s" :
                             g->aggregates.sets + g->aggregates.nones ? "All member_of parameters must be associated with resources. Found the following orphaned member_of "
                             "keys: member_of%s" : "All request groups must specify resources. (%s)", g->suffix);
    }
    if (with == 0)
        return call->version < 25 ? rest_fail(call, 400, "Invalid query string parameters: 'resources' is a required property") : call->version < 36 ?
               rest_fail(call, 400, "At least one request group (`resources` or `resources{$S}`) is required.") :
               rest_fail_as(call, 400, "placement.query.missing_value", "There must be at least one resources or resources[$S] parameter.");
    for (uint32_t i = 0; i < r->group_count; i++)
        if (r->groups[i].count == 0 && !is_in_subtree(r, r->groups[i].suffix))
            return rest_fail_as(call, 400, "placement.query.bad_value", "Resourceless suffixed group request should be specified in `same_subtree` query param: bad group(s) - "
                                "['%s'].", r->groups[i].suffix);
    if ((trait = conflict(&r->root)) != NULL)
        return rest_fail_as(call, 400, "placement.query.bad_value", "Conflicting required and forbidden traits found in root_required: %s", trait);
    if (single > 1 && http_query(call->rq, "group_policy").data == NULL)
        return rest_fail(call, 400, "The \"group_policy\" parameter is required when specifying more than one \"resources{N}\" parameter.");
    return 0;
}

static int check_subtrees(struct rest_call *call, const struct candidate_request *r)
{
    for (uint32_t i = 0; i < r->subtree_count; i++)
        for (uint32_t k = 0; k < r->subtrees[i].count; k++) {
            bool known = false;
            for (uint32_t g = 0; g < r->group_count; g++)
                known |= strcmp(r->groups[g].suffix, r->subtrees[i].names[k]) == 0;
            if (!known)
                return rest_fail_as(call, 400, "placement.query.bad_value", "Real suffixes should be specified in `same_subtree`: ['%s'] not found.", r->subtrees[i].names[k]);
        }
    return 0;
}

static int read_query(struct rest_call *call, struct candidate_request *r)
{
    struct slice key, suffix;

    r->limit = CANDIDATES_MAX;
    r->flat = call->version < 29;
    for (uint32_t i = 0; i < call->rq->query_count; i++) {
        const struct http_query *q = &call->rq->query[i];
        if (split_name(call, q->name, &key, &suffix) ? read_group(call, r, q, key, suffix) : read_whole(call, r, q))
            return call->status;
    }
    return check_groups(call, r) || check_subtrees(call, r) ? call->status : 0;
}

/* --- The answer. --- */

struct answer {
    struct rest_call               *call;
    const struct candidate_request *request;
    json_t                         *list, *seen, *roots;   /* What is there; as texts; trees that something comes from, or the providers. */
};

static json_t *member(json_t *object, const char *name)
{
    if (json_object_get(object, name) == NULL)
        json_object_set_new(object, name, json_object());
    return json_object_get(object, name);
}

static void take(json_t *allocations, const struct candidate_slot *slot, const struct placement_need *need)
{
    json_t *resources = member(member(allocations, slot->provider->id), "resources"), *old = json_object_get(resources, need->resource_class);
    json_object_set_new(resources, need->resource_class, json_integer(json_integer_value(old) + (json_int_t)need->amount));
}

/* Until 1.11: [{"resource_provider": {"uuid": ID}, "resources": {...}}, ...] */
static json_t *as_list(json_t *allocations)
{
    json_t     *list = json_array(), *one;
    const char *id;

    json_object_foreach (allocations, id, one)
        json_array_append_new(list, json_pack("{s:{s:s}, s:O}", "resource_provider", "uuid", id, "resources", json_object_get(one, "resources")));
    return list;
}

static bool found(void *arg, const struct candidate_slot *slots, uint32_t count)
{
    struct answer *a = arg;
    json_t        *allocations = json_object(), *mappings = json_object(), *both = json_pack("{s:o, s:o}", "allocations", allocations, "mappings", mappings);

    for (uint32_t i = 0; i < count; i++) {
        const struct candidate_slot *slot = &slots[i];
        for (uint32_t n = 0; n < (slot->need ? 1 : slot->group->count); n++)
            take(allocations, slot, slot->need ? slot->need : &slot->group->needs[n]);
        if (json_object_get(mappings, slot->group->suffix) == NULL)
            json_object_set_new(mappings, slot->group->suffix, json_array());
        json_t *providers = json_object_get(mappings, slot->group->suffix);
        bool    there = false;
        for (size_t k = 0; k < json_array_size(providers); k++)
            there |= strcmp(json_string_value(json_array_get(providers, k)), slot->provider->id) == 0;
        if (!there)
            json_array_append_new(providers, json_string(slot->provider->id));
    }
    char *text = json_dumps(both, JSON_SORT_KEYS | JSON_COMPACT);
    bool  fresh = text && json_object_get(a->seen, text) == NULL;
    if (fresh) {
        json_object_set_new(a->seen, text, json_true());
        for (uint32_t i = 0; i < count; i++)
            if (slots[i].need || slots[i].group->count)
                json_object_set_new(a->roots, a->request->flat ? slots[i].provider->id : slots[i].provider->root_id, json_true());
        if (a->call->version < 34)
            json_object_del(both, "mappings");
        if (a->call->version < 12)
            json_object_set_new(both, "allocations", as_list(allocations));
        json_array_append(a->list, both);
    }
    free(text);
    json_decref(both);
    return fresh;
}

static bool is_wanted(const struct candidate_request *r, const char *resource_class)
{
    for (uint32_t g = 0; g < r->group_count; g++)
        for (uint32_t i = 0; i < r->groups[g].count; i++)
            if (strcmp(r->groups[g].needs[i].resource_class, resource_class) == 0)
                return true;
    return false;
}

static json_t *summary(const struct answer *a, const Rs__PlacementProvider *p)
{
    json_t *resources = json_object(), *json = json_pack("{s:o}", "resources", resources);

    for (size_t i = 0; i < p->n_inventories; i++)
        if (a->call->version >= 27 || is_wanted(a->request, p->inventories[i]->resource_class))
            json_object_set_new(resources, p->inventories[i]->resource_class,
                                json_pack("{s:I, s:I}", "capacity", (json_int_t)placement_capacity(p->inventories[i]), "used",
                                          (json_int_t)placement_used(p, p->inventories[i]->resource_class)));
    if (a->call->version >= 17)
        json_object_set_new(json, "traits", json_texts(p->traits, p->n_traits));
    if (a->call->version >= 29) {
        json_object_set_new(json, "parent_provider_uuid", p->parent_id[0] ? json_string(p->parent_id) : json_null());
        json_object_set_new(json, "root_provider_uuid", json_string(p->root_id));
    }
    return json;
}

static int candidate_list(struct rest_call *call)
{
    struct candidate_request *request = arena_new(call->arena, struct candidate_request);
    struct answer             a = { .call = call, .request = request };

    if (request == NULL)
        return -ENOMEM;
    if (read_query(call, request))
        return call->status;
    a.list = json_array();
    a.seen = json_object();
    a.roots = json_object();
    int     rc = candidates_find(call->mirror, request, found, &a);
    json_t *summaries = json_object();
    for (const struct mirror_record *r = call->mirror->first[PROVIDER]; r; r = r->after)
        if (json_object_get(a.roots, request->flat ? PROVIDER_OF(r)->id : PROVIDER_OF(r)->root_id))
            json_object_set_new(summaries, PROVIDER_OF(r)->id, summary(&a, PROVIDER_OF(r)));
    json_decref(a.seen);
    json_decref(a.roots);
    int bad = placement_answer(call, json_pack("{s:o, s:o}", "allocation_requests", a.list, "provider_summaries", summaries), 0);
    return rc ? rc : bad;
}

static const struct rest_route routes[] = {
    { "placement:allocation_candidates:list", "GET", "/allocation_candidates", POLICY_SERVICE, candidate_list, .status = 200, .since = 10 },
};
const struct rest_routes placement_candidate_routes = { routes, REST_COUNT(routes) };
