/* compute/network/subnet_pool.c - /subnetpools: prefixes from which subnets get theirs. Which are taken, the subnets say. */
#include "compute/network/subnet.h"

#include <stdlib.h>

static const struct rest_field fields[] = {
    NEUTRON_FIELDS,
    { .name = "name", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "prefixes", REST_TEXTS, REST_FILTER },
    { .name = "ip_version", REST_NUMBER, REST_FILTER | REST_SORT },
    { .name = "address_scope_id", REST_TEXT, REST_NULL | REST_FILTER | REST_SORT },
    { .name = "is_default", REST_BOOL, REST_FILTER },
    { .name = "shared", REST_ANY, REST_FILTER },
    { .name = "min_prefixlen", REST_NUMBER, REST_FILTER | REST_SORT },
    { .name = "max_prefixlen", REST_NUMBER, REST_FILTER | REST_SORT },
    { .name = "default_prefixlen", REST_NUMBER, REST_FILTER | REST_SORT },
};

#define CHANGEABLE                                                                                 \
    NEUTRON_NAMED,                                                                                 \
    { .name = "min_prefixlen", REST_NUMBER, REST_NULL, 0, 128 },                                   \
    { .name = "max_prefixlen", REST_NUMBER, REST_NULL, 0, 128 },                                   \
    { .name = "default_prefixlen", REST_NUMBER, REST_NULL, 0, 128 },                               \
    { .name = "default_quota", REST_NUMBER, REST_NULL, 0, INT32_MAX },                             \
    { .name = "address_scope_id", REST_UUID, REST_NULL },                                          \
    { .name = "is_default", REST_BOOL, REST_ADMIN }

static const struct rest_field create_fields[] = {
    NEUTRON_NEW, CHANGEABLE,
    { .name = "prefixes", REST_TEXTS, REST_REQUIRED | REST_LONG, .at = "-" },
    { .name = "shared", REST_BOOL, REST_ADMIN },
};
static const struct rest_object create_body = { REST_TABLE(create_fields) };
static const struct rest_field  update_fields[] = { CHANGEABLE, { .name = "prefixes", REST_TEXTS, REST_LONG, .at = "-" } };
static const struct rest_object update_body = { REST_TABLE(update_fields) };
static const struct rest_field  prefix_fields[] = { { .name = "prefixes", REST_TEXTS, REST_REQUIRED | REST_LONG, .at = "-" } };
static const struct rest_object prefix_body = { REST_TABLE(prefix_fields) };

/* --- Out. --- */

static bool is_shared(const struct rest_call *call, const Rs__NeutronSubnetPool *pool)
{
    return pool->shared || neutron_granted(call->mirror, pool->id, ACCESS_SHARED, call->project);
}

static json_t *show(struct rest_call *call, const ProtobufCMessage *record)
{
    const Rs__NeutronSubnetPool *pool = (const void *)record;
    const struct { const char *name; int64_t bits; } lengths[] = {
        { "min_prefixlen", pool->min_prefixlen }, { "max_prefixlen", pool->max_prefixlen }, { "default_prefixlen", pool->default_prefixlen },
    };
    json_t *object = rest_show(call, fields, REST_COUNT(fields), record, false);

    for (size_t i = 0; i < REST_COUNT(lengths); i++)   /* Texts, for once: so clients know them. */
        json_object_set_new(object, lengths[i].name, json_string(rest_str(call, arena_printf(call->arena, "%lld", (long long)lengths[i].bits))));
    json_object_set_new(object, "shared", json_boolean(is_shared(call, pool)));
    json_object_set_new(object, "default_quota", pool->default_quota < 0 ? json_null() : json_integer(pool->default_quota));
    return object;
}

static bool fits(struct rest_call *call, const ProtobufCMessage *record, const struct rest_field *field, struct slice value)
{
    bool wanted;

    (void)field;
    return rest_bool_parse(value, &wanted) && is_shared(call, (const void *)record) == wanted;
}

static int list(struct rest_call *call)
{
    static const struct rest_list pools = { .kind = SUBNET_POOL, .collection = "subnetpools", .path = "subnetpools", .fields = fields,
                                            .field_count = REST_COUNT(fields), .show = show, .fits = fits };
    return rest_select(call, &pools);
}

static int get(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, SUBNET_POOL, call->param[0], "Subnet pool");
    return record ? rest_answer_one(call, "subnetpool", show(call, record->message)) : call->status;
}

/* --- Prefixes. --- */

static uint32_t prefixes_of(const Rs__NeutronSubnetPool *pool, struct prefix set[POOL_PREFIXES_MAX])
{
    uint32_t count = 0;

    for (size_t i = 0; i < pool->n_prefixes && count < POOL_PREFIXES_MAX; i++)
        count += prefix_parse(pool->prefixes[i], &set[count], NULL);
    return count;
}

static int set_prefixes(struct rest_call *call, Rs__NeutronSubnetPool *pool, struct prefix *set, uint32_t count)
{
    char text[PREFIX_TEXT_MAX];

    count = prefixes_merge(set, count);
    pool->prefixes = arena_array(call->arena, char *, count + 1);
    if (pool->prefixes == NULL)
        return rest_no_memory(call);
    for (uint32_t i = 0; i < count; i++)
        pool->prefixes[i] = rest_str(call, prefix_text(set[i], text));
    pool->n_prefixes = count;
    return 0;
}

/* The body's, behind those that are in 'set'. */
static int read_prefixes(struct rest_call *call, Rs__NeutronSubnetPool *pool, struct prefix set[POOL_PREFIXES_MAX], uint32_t *count)
{
    const json_t *array = json_object_get(call->body, "prefixes");

    for (size_t i = 0; i < json_array_size(array); i++) {
        const char *text = json_string_value(json_array_get(array, i));
        if (*count == POOL_PREFIXES_MAX)
            return rest_fail_as(call, 400, "InvalidInput", "Invalid input for prefixes. Reason: there are more than %d.", POOL_PREFIXES_MAX);
        if (!prefix_parse(text, &set[*count], NULL))
            return rest_fail_as(call, 400, "InvalidInput", "Invalid input for prefixes. Reason: '%.60s' is not a valid IP subnet.", text);
        if (pool->ip_version == 0)
            pool->ip_version = set[*count].first.version;
        if (set[(*count)++].first.version != pool->ip_version)
            return rest_fail_as(call, 400, "PrefixVersionMismatch", "Cannot mix IPv4 and IPv6 prefixes in a subnet pool.");
    }
    return *count ? 0 : rest_fail_as(call, 400, "EmptySubnetPoolPrefixList", "Empty subnet pool prefix list.");
}

/* --- Judging. --- */

static int check_lengths(struct rest_call *call, const Rs__NeutronSubnetPool *pool)
{
    int64_t width = pool->ip_version == 4 ? 32 : 128;

    if (pool->min_prefixlen < (pool->ip_version == 4 ? 8 : 1))
        return rest_fail_as(call, 400, "UnsupportedMinSubnetPoolPrefix", "Prefix '%lld' not supported in IPv%lld pool.", (long long)pool->min_prefixlen,
                            (long long)pool->ip_version);
    if (pool->max_prefixlen > width || pool->min_prefixlen > pool->max_prefixlen || pool->default_prefixlen < pool->min_prefixlen ||
        pool->default_prefixlen > pool->max_prefixlen)
        return rest_fail_as(call, 400, "IllegalSubnetPoolPrefixBounds", "Illegal prefix bounds: min_prefixlen=%lld, default_prefixlen=%lld, max_prefixlen=%lld.",
                            (long long)pool->min_prefixlen, (long long)pool->default_prefixlen, (long long)pool->max_prefixlen);
    return 0;
}

static int check_default(struct rest_call *call, const Rs__NeutronSubnetPool *pool)
{
    const Rs__NeutronSubnetPool *other = pool->is_default ? subnet_pool_default(call, pool->ip_version) : NULL;

    if (other && strcmp(other->id, pool->id) != 0)
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for operation: A default subnetpool for this IP family has already been set. "
                            "Only one default may exist per IP family.");
    if (pool->is_default)
        rest_gate(call, "default-subnetpool");
    return 0;
}

/* Pools of one scope do not overlap. */
static int check_scope(struct rest_call *call, const Rs__NeutronSubnetPool *pool)
{
    struct prefix own[POOL_PREFIXES_MAX], other[POOL_PREFIXES_MAX];
    uint32_t      count = prefixes_of(pool, own);

    if (pool->address_scope_id[0] == '\0')
        return 0;
    const struct mirror_record *scope = rest_find(call, ADDRESS_SCOPE, pool->address_scope_id, "Address scope");
    if (scope == NULL)
        return call->status;
    if (ADDRESS_SCOPE_OF(scope)->ip_version != pool->ip_version)
        return rest_fail_as(call, 400, "IllegalSubnetPoolIpVersionAssociationToAddressScope",
                            "Illegal subnetpool association: subnetpool %s cannot associate with address scope %s because subnetpool ip_version is not %lld.",
                            pool->id, pool->address_scope_id, (long long)ADDRESS_SCOPE_OF(scope)->ip_version);
    rest_gate(call, pool->address_scope_id);
    for (const struct mirror_record *r = call->mirror->first[SUBNET_POOL]; r; r = r->after) {
        if (strcmp(SUBNET_POOL_OF(r)->address_scope_id, pool->address_scope_id) != 0 || strcmp(SUBNET_POOL_OF(r)->id, pool->id) == 0)
            continue;
        uint32_t others = prefixes_of(SUBNET_POOL_OF(r), other);
        for (uint32_t i = 0; i < count * others; i++)
            if (prefixes_overlap(own[i / others], other[i % others]))
                return rest_fail_as(call, 409, "AddressScopePrefixConflict", "Failed to associate address scope: subnetpools within an address scope must have "
                                    "unique prefixes.");
    }
    return 0;
}

/* What a scope has more of is its owner's decision. */
static int check_scope_owner(struct rest_call *call, const Rs__NeutronSubnetPool *pool)
{
    const struct mirror_record *scope = pool->address_scope_id[0] ? mirror_get(call->mirror, ADDRESS_SCOPE, pool->address_scope_id) : NULL;

    if (scope && !neutron_owns(call, scope))
        return rest_fail_as(call, 400, "IllegalSubnetPoolAssociationToAddressScope",
                            "Illegal subnetpool association: subnetpool %s cannot be associated with address scope %s.", pool->id, pool->address_scope_id);
    return 0;
}

static int check(struct rest_call *call, const Rs__NeutronSubnetPool *pool)
{
    return check_lengths(call, pool) || check_default(call, pool) || check_scope(call, pool) ? call->status : 0;
}

/* --- Calls. --- */

static int create(struct rest_call *call)
{
    Rs__NeutronSubnetPool pool = RS__NEUTRON_SUBNET_POOL__INIT;
    struct prefix         set[POOL_PREFIXES_MAX];
    uint32_t              count = 0;

    pool.default_quota = -1;
    if (neutron_new(call, &pool.base, "subnetpool") || read_prefixes(call, &pool, set, &count) || set_prefixes(call, &pool, set, count))
        return call->status;
    if (!rest_has(call, "min_prefixlen"))
        pool.min_prefixlen = pool.ip_version == 4 ? 8 : 64;
    if (!rest_has(call, "max_prefixlen"))
        pool.max_prefixlen = pool.ip_version == 4 ? 32 : 128;
    if (!rest_has(call, "default_prefixlen"))
        pool.default_prefixlen = pool.min_prefixlen;
    if (!rest_has(call, "default_quota"))
        pool.default_quota = -1;
    if (check(call, &pool))
        return call->status;
    neutron_grant_all(call->txn, "subnetpool", pool.id, pool.project_id, ACCESS_SHARED, pool.shared);
    txn_put(call->txn, &pool.base, "subnetpool/%s", pool.id);
    return rest_answer_one(call, "subnetpool", show(call, &pool.base));
}

static int change_prefixes(struct rest_call *call, Rs__NeutronSubnetPool *pool)
{
    struct prefix old[POOL_PREFIXES_MAX], set[POOL_PREFIXES_MAX];
    uint32_t      olds = prefixes_of(pool, old), count = 0;

    if (read_prefixes(call, pool, set, &count))
        return call->status;
    count = prefixes_merge(set, count);
    for (uint32_t i = 0; i < olds; i++)
        if (!prefixes_hold(set, count, old[i]))
            return rest_fail_as(call, 400, "IllegalSubnetPoolPrefixUpdate", "Illegal update to prefixes: Existing prefixes must be a subset of the new prefixes.");
    return set_prefixes(call, pool, set, count);
}

static int update(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NeutronSubnetPool      *pool = neutron_change(call, SUBNET_POOL, call->param[0], "Subnet pool", &record);

    if (pool == NULL)
        return call->status;
    rest_fill(call, call->route->body, &pool->base);
    if (json_object_get(call->body, "default_quota") && !rest_has(call, "default_quota"))
        pool->default_quota = -1;
    if ((json_object_get(call->body, "prefixes") && (check_scope_owner(call, pool) || change_prefixes(call, pool))) || check(call, pool))
        return call->status;
    neutron_save(call, record, &pool->base);
    return rest_answer_one(call, "subnetpool", show(call, &pool->base));
}

/* The prefixes that a pool's subnets have; the first 'room'. */
static uint32_t taken(struct rest_call *call, const char *pool_id, struct prefix *ret, uint32_t room)
{
    const Rs__NeutronSubnet *pending;
    uint32_t                 count = 0, at = 0;

    for (const struct mirror_record *r = call->mirror->first[SUBNET]; r && count < room; r = r->after)
        if (strcmp(SUBNET_OF(r)->subnetpool_id, pool_id) == 0)
            count += prefix_parse(SUBNET_OF(r)->cidr, &ret[count], NULL);
    while (call->items && count < room && (pending = rest_pending(call, SUBNET, &at)) != NULL)
        if (strcmp(pending->subnetpool_id, pool_id) == 0)
            count += prefix_parse(pending->cidr, &ret[count], NULL);
    return count;
}

static int delete(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NeutronSubnetPool      *pool = neutron_change(call, SUBNET_POOL, call->param[0], "Subnet pool", &record);
    struct prefix               any;

    if (pool == NULL)
        return call->status;
    txn_set(call->txn, REST_GATE, pool->id, NULL);   /* Subnets that take of it pass this gate. */
    if (taken(call, pool->id, &any, 1))
        return rest_fail_as(call, 400, "SubnetPoolDeleteError", "Unable to delete subnet pool: Subnet pool has existing allocations.");
    neutron_grants_drop(call->txn, pool->id);
    txn_replace(call->txn, record, NULL);
    return 0;
}

static int answer_prefixes(struct rest_call *call, const struct mirror_record *record, Rs__NeutronSubnetPool *pool)
{
    neutron_save(call, record, &pool->base);
    return rest_answer_one(call, "prefixes", json_texts(pool->prefixes, pool->n_prefixes));
}

static int add_prefixes(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NeutronSubnetPool      *pool = neutron_change(call, SUBNET_POOL, call->param[0], "Subnet pool", &record);
    struct prefix               set[POOL_PREFIXES_MAX];
    uint32_t                    count = pool ? prefixes_of(pool, set) : 0;

    if (pool == NULL || check_scope_owner(call, pool) || read_prefixes(call, pool, set, &count) || set_prefixes(call, pool, set, count) ||
        check_scope(call, pool))
        return call->status;
    return answer_prefixes(call, record, pool);
}

/* Only whole prefixes, of which no subnet has anything. */
static int remove_prefixes(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NeutronSubnetPool      *pool = neutron_change(call, SUBNET_POOL, call->param[0], "Subnet pool", &record);
    struct prefix               old[POOL_PREFIXES_MAX], gone[POOL_PREFIXES_MAX], *used = arena_array(call->arena, struct prefix, NEUTRON_POOL_SUBNETS_MAX);
    uint32_t                    olds = pool ? prefixes_of(pool, old) : 0, count = 0, kept = 0;

    if (pool == NULL || read_prefixes(call, pool, gone, &count))
        return call->status;
    if (used == NULL)
        return -ENOMEM;
    rest_gate(call, pool->id);
    count = prefixes_merge(gone, count);
    uint32_t users = taken(call, pool->id, used, NEUTRON_POOL_SUBNETS_MAX);
    for (uint32_t i = 0; i < users; i++)
        for (uint32_t k = 0; k < count; k++)
            if (prefixes_overlap(used[i], gone[k]))
                return rest_fail_as(call, 409, "IllegalSubnetPoolPrefixUpdate", "Illegal update to prefixes: a subnet has some of them.");
    for (uint32_t i = 0; i < olds; i++)
        if (!prefixes_hold(gone, count, old[i]))
            old[kept++] = old[i];
    if (olds - kept == 0 || kept == 0)
        return rest_fail_as(call, 400, "IllegalSubnetPoolPrefixUpdate", "Illegal update to prefixes: the pool has no such prefix, or no other.");
    return set_prefixes(call, pool, old, kept) ? call->status : answer_prefixes(call, record, pool);
}

static const struct rest_route routes[] = {
    { "get_subnetpool", "GET", "/subnetpools", POLICY_READER, list, .status = 200 },
    { "create_subnetpool", "POST", "/subnetpools", POLICY_MEMBER, create, 201, "subnetpool", &create_body, 0, 0 },
    { "get_subnetpool", "GET", "/subnetpools/{id}", POLICY_READER, get, .status = 200 },
    { "update_subnetpool", "PUT", "/subnetpools/{id}", POLICY_MEMBER, update, 200, "subnetpool", &update_body, 0, 0 },
    { "delete_subnetpool", "DELETE", "/subnetpools/{id}", POLICY_MEMBER, delete, .status = 204 },
    { "add_prefixes", "PUT", "/subnetpools/{id}/add_prefixes", POLICY_MEMBER, add_prefixes, 200, NULL, &prefix_body, 0, 0 },
    { "remove_prefixes", "PUT", "/subnetpools/{id}/remove_prefixes", POLICY_MEMBER, remove_prefixes, 200, NULL, &prefix_body, 0, 0 },
};
const struct rest_routes neutron_subnet_pool_routes = { routes, REST_COUNT(routes) };

/* --- For subnets. --- */

const Rs__NeutronSubnetPool *subnet_pool_default(struct rest_call *call, int64_t version)
{
    for (const struct mirror_record *r = call->mirror->first[SUBNET_POOL]; r; r = r->after)
        if (SUBNET_POOL_OF(r)->is_default && SUBNET_POOL_OF(r)->ip_version == version)
            return SUBNET_POOL_OF(r);
    return NULL;
}

/* In IPv4 addresses are counted, in IPv6 networks of 64 bits. */
static int64_t cost(struct prefix prefix)
{
    int bits = (prefix.first.version == 4 ? 32 : 64) - prefix.bits;
    return bits < 0 ? 1 : bits > 40 ? (int64_t)1 << 40 : (int64_t)1 << bits;
}

static int check_quota(struct rest_call *call, const Rs__NeutronSubnetPool *pool, const char *project, struct prefix wanted)
{
    const Rs__NeutronSubnet *pending;
    int64_t                  used = cost(wanted);
    struct prefix            prefix;
    uint32_t                 at = 0;

    for (const struct mirror_record *r = call->mirror->first[SUBNET]; r; r = r->after)
        if (strcmp(SUBNET_OF(r)->subnetpool_id, pool->id) == 0 && strcmp(SUBNET_OF(r)->project_id, project) == 0 &&
            prefix_parse(SUBNET_OF(r)->cidr, &prefix, NULL))
            used += cost(prefix);
    while (call->items && pool->default_quota >= 0 && (pending = rest_pending(call, SUBNET, &at)) != NULL)
        if (strcmp(pending->subnetpool_id, pool->id) == 0 && strcmp(pending->project_id, project) == 0 && prefix_parse(pending->cidr, &prefix, NULL))
            used += cost(prefix);
    if (pool->default_quota >= 0 && used > pool->default_quota)
        return rest_fail_as(call, 409, "SubnetPoolQuotaExceeded", "Per-tenant subnet pool prefix quota exceeded.");
    return 0;
}

int subnet_pool_take(struct rest_call *call, const Rs__NeutronSubnet *subnet, const struct prefix *wanted, int bits, struct prefix *ret)
{
    const struct mirror_record  *record = rest_find(call, SUBNET_POOL, subnet->subnetpool_id, "Subnet pool");
    const Rs__NeutronSubnetPool *pool = record ? SUBNET_POOL_OF(record) : NULL;
    struct prefix                set[POOL_PREFIXES_MAX];

    if (pool == NULL)
        return call->status;
    /* The subnets of a bulk request share it. */
    struct prefix *used = call->drafts ? call->drafts : arena_array(call->arena, struct prefix, NEUTRON_POOL_SUBNETS_MAX);
    call->drafts = used;
    if (used == NULL)
        return -ENOMEM;
    if (pool->ip_version != subnet->ip_version || (wanted->bits >= 0 && bits >= 0))
        return rest_fail_as(call, 400, "BadRequest", "Bad subnets request: it has another IP version than its subnet pool, or both a cidr and a prefixlen.");
    bits = wanted->bits >= 0 ? wanted->bits : bits >= 0 ? bits : (int)pool->default_prefixlen;
    if (bits < pool->min_prefixlen || bits > pool->max_prefixlen)
        return rest_fail_as(call, 400, bits < pool->min_prefixlen ? "MinPrefixSubnetAllocationError" : "MaxPrefixSubnetAllocationError",
                            "Unable to allocate subnet with prefix length %d, the pool has %lld to %lld.", bits, (long long)pool->min_prefixlen,
                            (long long)pool->max_prefixlen);
    rest_gate(call, pool->id);
    uint32_t count = prefixes_of(pool, set), users = taken(call, pool->id, used, NEUTRON_POOL_SUBNETS_MAX);
    bool     found = users < NEUTRON_POOL_SUBNETS_MAX;
    if (wanted->bits < 0) {
        found = found && prefixes_free(set, count, used, users, bits, ret);
    } else {
        found = found && prefixes_hold(set, count, *wanted);
        for (uint32_t i = 0; i < users && found; i++)
            found = !prefixes_overlap(used[i], *wanted);
        *ret = *wanted;
    }
    if (!found)
        return rest_fail_as(call, 409, "SubnetAllocationError", "Failed to allocate subnet: Insufficient prefix space to allocate subnet size /%d.", bits);
    return check_quota(call, pool, subnet->project_id, *ret);
}
