/* Pools and their members. */
#include "compute/network/balancer/private.h"
#include "compute/network/sealed.h"

#define COOKIE_CHARACTERS "!#$%&*+-.^_`|~"

/* --- Pools. --- */

static int read_persistence(struct rest_call *call, Rs__LbPool *pool)
{
    const json_t *given = json_object_get(call->body, "session_persistence");
    const char *type = json_string_value(json_object_get(given, "type"));
    const char *cookie = json_string_value(json_object_get(given, "cookie_name"));

    if (!given)
        return 0;
    if (json_is_integer(json_object_get(given, "persistence_timeout")) ||
        json_is_string(json_object_get(given, "persistence_granularity")))
        return lb_unsupported(call, "persistence_timeout and persistence_granularity");
    if (!type && cookie)
        type = pool->persistence;
    pool->persistence = rest_str(call, type ? type : "");
    pool->cookie_name = rest_str(call, cookie ? cookie : "");
    if (lb_is(pool->persistence, "APP_COOKIE") != (pool->cookie_name[0] != '\0'))
        return lb_invalid(call,
                          "cookie_name is required for APP_COOKIE session persistence, and only for that.");
    if (pool->cookie_name[0] && !lb_made_of(pool->cookie_name, COOKIE_CHARACTERS))
        return lb_invalid(call, "cookie_name may have letters, digits and %s", COOKIE_CHARACTERS);
    if (strstr(pool->persistence, "COOKIE") && !rest_is_word("HTTP PROXY PROXYV2", slice_str(pool->protocol)))
        return lb_invalid(call, "Session persistence by cookie is not possible in a %s pool.",
                          pool->protocol);
    return 0;
}

static int attach(struct lb_draft *draft, const Rs__LbPool *pool, const char *listener_id)
{
    const Rs__LbListener *listener = lb_draft_find(draft, LB_LISTENER, listener_id);

    if (listener && listener->default_pool_id[0])
        return rest_fail(draft->call, 409, "Listener %s already has a default pool.", listener->id);
    Rs__LbListener *changed = listener ? lb_draft_edit(draft, LB_LISTENER, listener) : NULL;
    if (changed)
        changed->default_pool_id = pool->id;
    return draft->call->status;
}

static int read_pool(struct lb_draft *draft, void *node, const void *old)
{
    struct rest_call *call = draft->call;
    Rs__LbPool *pool = node;

    if (read_persistence(call, pool) || lb_read_pool_tls(call, pool, old) || old)
        return call->status;
    if (rest_has(call, "listener_id") && attach(draft, pool, rest_text(call, "listener_id")))
        return call->status;
    if (rest_has(call, "healthmonitor") &&
        !lb_draft_add(draft, LB_MONITOR, pool->id, json_object_get(call->body, "healthmonitor")))
        return call->status;
    return lb_draft_add_all(draft, LB_MEMBER, pool->id, "members");
}

const Rs__LbPool *lb_inline_pool(struct lb_draft *draft, const json_t *body)
{
    const char *name = json_string_value(json_object_get(body, "name"));

    if (!name || json_object_size(body) > 1)
        return lb_draft_add(draft, LB_POOL, draft->lb->id, body);
    LB_EACH(Rs__LbPool, pool, draft->tree, LB_POOL, NULL)
        if (lb_is(pool->name, name))
            return pool;
    lb_invalid(draft->call, "Pool '%.255s' is named, but not defined before.", name);
    return NULL;
}

static int check_use(struct lb_draft *draft, const Rs__LbListener *listener, const Rs__LbPool *pool)
{
    const char *suitable = lb_speaks_http(listener)             ? "HTTP PROXY PROXYV2"
                           : lb_is(listener->protocol, "UDP")   ? "UDP"
                           : lb_is(listener->protocol, "HTTPS") ? "HTTPS TCP PROXY PROXYV2"
                                                                : "HTTP HTTPS TCP PROXY PROXYV2";

    if (!rest_is_word(suitable, slice_str(pool->protocol)))
        return lb_invalid(draft->call,
                          "The pool protocol '%s' is invalid while the listener protocol is '%s'.",
                          pool->protocol, listener->protocol);
    if (strstr(pool->persistence, "COOKIE") && !lb_speaks_http(listener) && !lb_is(pool->protocol, "HTTP"))
        return lb_invalid(draft->call,
                          "Session persistence by cookie needs an HTTP listener or an HTTP pool.");
    if (!lb_is(pool->protocol, "UDP"))
        return 0;
    LB_EACH(Rs__LbMember, member, draft->tree, LB_MEMBER, pool->id)
        if (!strchr(member->address, ':') != !strchr(draft->lb->vip_address, ':'))
            return lb_unsupported(
                draft->call, "mixing IPv4 and IPv6 addresses for the VIP and the members of a UDP listener");
    return 0;
}

static int check_reference(struct lb_draft *draft, const Rs__LbListener *listener, const char *pool_id)
{
    const Rs__LbPool *pool = pool_id[0] ? lb_draft_find(draft, LB_POOL, pool_id) : NULL;

    return pool ? check_use(draft, listener, pool) : draft->call->status;
}

int lb_check_pools(struct lb_draft *draft)
{
    LB_EACH(Rs__LbListener, listener, draft->tree, LB_LISTENER, NULL) {
        if (check_reference(draft, listener, listener->default_pool_id))
            return draft->call->status;
        LB_EACH(Rs__LbPolicy, policy, draft->tree, LB_POLICY, listener->id)
            if (check_reference(draft, listener, policy->redirect_pool_id))
                return draft->call->status;
    }
    return 0;
}

static int removing_pool(struct lb_draft *draft, const void *node)
{
    const char *id = LB_NODE(node)->id;

    LB_EACH(Rs__LbPolicy, policy, draft->tree, LB_POLICY, NULL)
        if (lb_is(policy->redirect_pool_id, id))
            return rest_fail(draft->call, 409, "Pool %s is in use by L7 policy %s.", id, policy->id);
    LB_EACH(Rs__LbListener, listener, draft->tree, LB_LISTENER, NULL) {
        Rs__LbListener *changed =
            lb_is(listener->default_pool_id, id) ? lb_draft_edit(draft, LB_LISTENER, listener) : NULL;
        if (changed)
            changed->default_pool_id = "";
    }
    if (lb_has_secrets(node))
        sealed_drop(draft->call, id);
    return draft->call->status;
}

static void show_pool(const struct lb_tree *tree, const void *node, json_t *object)
{
    const Rs__LbPool *pool = node;
    json_t *listeners = json_array();

    LB_EACH(Rs__LbListener, listener, tree, LB_LISTENER, NULL)
        if (lb_uses(tree, listener, pool->id))
            json_array_append_new(listeners, json_pack("{s:s}", "id", listener->id));
    LB_EACH(Rs__LbMonitor, monitor, tree, LB_MONITOR, pool->id)
        json_object_set_new(object, "healthmonitor_id", json_string(monitor->id));
    json_object_set_new(object, "listeners", listeners);
    json_object_set_new(object, "loadbalancers", lb_one_id(tree->lb->id));
    json_object_set_new(object, "members", lb_ids(tree, LB_MEMBER, pool->id));
    if (pool->n_tls_versions == 0)
        json_object_set_new(object, "tls_versions", json_null());
    if (pool->n_alpn_protocols == 0)
        json_object_set_new(object, "alpn_protocols", json_null());
    if (pool->persistence[0])
        json_object_set_new(object, "session_persistence",
                            json_pack("{s:s, s:s?, s:n, s:n}", "type", pool->persistence, "cookie_name",
                                      pool->cookie_name[0] ? pool->cookie_name : NULL, "persistence_timeout",
                                      "persistence_granularity"));
}

#define POOL_SECRETS                                                                                         \
    LB_OPTIONAL("tls_container_ref"), LB_OPTIONAL("ca_tls_container_ref"), LB_OPTIONAL("crl_container_ref")
static const struct rest_field pool_fields[] = {
    LB_FIELDS,
    LB_TEXT("name"),
    LB_TEXT("description"),
    LB_TEXT("protocol"),
    LB_TEXT("lb_algorithm"),
    POOL_SECRETS,
    LB_OPTIONAL("tls_ciphers"),
    {.name = "tls_enabled", REST_BOOL, LB_SHOWN},
    {.name = "tls_versions", REST_TEXTS, 0},
    {.name = "alpn_protocols", REST_TEXTS, 0},
    LB_OTHER("session_persistence"),
    LB_OTHER("healthmonitor_id"),
    {.name = "loadbalancer_id", REST_TEXT, REST_FILTER | REST_HIDDEN},
    {.name = "listener_id", REST_ANY, REST_FILTER | REST_HIDDEN},
};
static const struct rest_field persistence_fields[] = {
    {.name = "type", REST_TEXT, REST_NULL, .words = "SOURCE_IP HTTP_COOKIE APP_COOKIE"},
    LB_OPTIONAL("cookie_name"),
    LB_OPTIONAL("persistence_granularity"),
    {.name = "persistence_timeout", REST_NUMBER, REST_NULL},
};
static const struct rest_object persistence = {REST_TABLE(persistence_fields)};

#define ALGORITHM(flags)                                                                                     \
    {                                                                                                        \
        .name = "lb_algorithm", REST_TEXT, flags,                                                            \
        .words = "ROUND_ROBIN LEAST_CONNECTIONS SOURCE_IP SOURCE_IP_PORT"                                    \
    }
#define POOL_CHANGEABLE                                                                                      \
    LB_CHANGEABLE, LB_OPTIONAL("name"), LB_OPTIONAL("description"), POOL_SECRETS, LB_TLS_CHANGEABLE,         \
        {.name = "tls_enabled", REST_BOOL, REST_NULL},                                                       \
    {                                                                                                        \
        .name = "session_persistence", REST_OBJECT, REST_NULL, .object = &persistence                        \
    }
static const struct rest_field pool_update[] = {POOL_CHANGEABLE, ALGORITHM(0)};
static const struct rest_field pool_create[] = {
    POOL_CHANGEABLE,
    NEUTRON_NEW,
    ALGORITHM(REST_REQUIRED),
    {.name = "protocol", REST_TEXT, REST_REQUIRED, .words = "TCP UDP HTTP HTTPS PROXY PROXYV2"},
    {.name = "loadbalancer_id", REST_UUID, REST_NULL, .at = "-"},
    {.name = "listener_id", REST_UUID, REST_NULL, .at = "-"},
    LB_OTHER("members"),
    LB_OTHER("healthmonitor"),
};

const struct resource lb_pools = {
    .member = "pool",
    .collection = "pools",
    .noun = "Pool",
    .most = LB_POOLS_MAX,
    .parent = BALANCER,
    .fields = pool_fields,
    .field_count = REST_COUNT(pool_fields),
    .create = {REST_TABLE(pool_create)},
    .update = {REST_TABLE(pool_update)},
    .read = read_pool,
    .removing = removing_pool,
    .show = show_pool,
};

/* --- Members. --- */

/* It keeps its spelling, as in Octavia.
 * Addresses of the load balancer's own machine or of the metadata service are no members. */
static int check_address(struct rest_call *call, const char *address)
{
    static const char *const reserved[] = {"0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/3",
                                           "::/80",     "fe80::/10",   "ff00::/8"};
    struct prefix prefix;
    struct ip ip;

    if (!ip_parse(address, &ip))
        return lb_invalid(call, "'%s' is not an IPv4 or IPv6 address.", address);
    for (uint32_t i = 0; i < REST_COUNT(reserved); i++)
        if (prefix_parse(reserved[i], &prefix, NULL) && prefix_has(prefix, ip))
            return lb_invalid(call, "%s is not a valid option for a member's address.", address);
    return 0;
}

static bool same_address(const char *one, const char *other)
{
    struct ip a, b;

    if (!strchr(one, ':')) /* An IPv4 address has one spelling. */
        return lb_is(one, other);
    return ip_parse(one, &a) && ip_parse(other, &b) && ip_equal(a, b);
}

static const Rs__LbMember *member_at(const struct lb_tree *tree, const char *pool_id, const char *address,
                                     int64_t port)
{
    LB_EACH(Rs__LbMember, member, tree, LB_MEMBER, NULL)
        if (member->protocol_port == port && same_address(member->address, address) &&
            lb_is(member->parent_id, pool_id))
            return member;
    return NULL;
}

static int read_member(struct lb_draft *draft, void *node, const void *old)
{
    struct rest_call *call = draft->call;
    Rs__LbMember *member = node;

    if ((member->monitor_address[0] && check_address(call, member->monitor_address)) || old ||
        check_address(call, member->address))
        return call->status;
    if (member_at(draft->tree, member->parent_id, member->address, member->protocol_port) != member)
        return rest_fail(call, 409, "Another member on this pool is already using ip %s on protocol_port %d.",
                         member->address, (int)member->protocol_port);
    if (member->subnet_id[0] && !rest_find(call, SUBNET, member->subnet_id, "Subnet"))
        return call->status = 400;
    return 0;
}

static void set_member_defaults(void *node)
{
    Rs__LbMember *member = node;

    member->admin_state_up = true;
    member->weight = 1;
    member->backup = false;
    member->monitor_address = "";
    member->monitor_port = 0;
}

/* As in Octavia, a known member's settings that the body omits go back to their defaults. Its name, tags and subnet stay. */
static const Rs__LbMember *put_member(struct lb_draft *draft, const char *pool_id, const json_t *body)
{
    struct rest_call *call = draft->call;

    if (rest_check(call, &lb_members.create, body, "member"))
        return NULL;
    call->body = body;
    char *address = rest_text(call, "address");
    if (check_address(call, address))
        return NULL;
    const Rs__LbMember *known =
        member_at(draft->tree, pool_id, address, rest_number(call, "protocol_port", 0));
    if (!known)
        return lb_draft_add(draft, LB_MEMBER, pool_id, body);
    if (known->generation == draft->lb->generation) {
        lb_invalid(call, "The member %s port %d is listed twice.", address, (int)known->protocol_port);
        return NULL;
    }
    Rs__LbMember *member = lb_draft_edit(draft, LB_MEMBER, known);
    if (!member)
        return NULL;
    set_member_defaults(member);
    if (rest_has(call, "subnet_id"))
        member->subnet_id = rest_text(call, "subnet_id");
    return lb_draft_fill(draft, LB_MEMBER, member, known, body) ? NULL : member;
}

/* Members are matched by address and port. */
int lb_replace_members(struct lb_draft *draft, const char *pool_id, bool additive)
{
    struct rest_call *call = draft->call;
    const json_t *outer = call->body, *array = json_object_get(outer, "members");

    if (!json_is_array(array) || json_array_size(array) > LB_MEMBERS_MAX)
        return lb_invalid(call, "members must be a list of at most %d.", LB_MEMBERS_MAX);
    for (size_t i = 0; i < json_array_size(array) && call->status == 0; i++)
        put_member(draft, pool_id, json_array_get(array, i));
    call->body = outer;
    if (additive || call->status)
        return call->status;
    LB_EACH(Rs__LbMember, member, draft->tree, LB_MEMBER, pool_id)
        if (member->generation != draft->lb->generation)
            lb_draft_remove(draft, LB_MEMBER, member);
    return call->status;
}

static void show_member(const struct lb_tree *tree, const void *node, json_t *object)
{
    (void)tree;
    if (((const Rs__LbMember *)node)->monitor_port == 0)
        json_object_set_new(object, "monitor_port", json_null());
}

static const struct rest_field member_fields[] = {
    LB_FIELDS,
    LB_TEXT("name"),
    LB_TEXT("address"),
    LB_NUMBER("protocol_port"),
    LB_NUMBER("weight"),
    LB_OPTIONAL("subnet_id"),
    LB_OPTIONAL("monitor_address"),
    LB_NUMBER("monitor_port"),
    {.name = "backup", REST_BOOL, LB_SHOWN},
};
#define MEMBER_CHANGEABLE                                                                                    \
    LB_CHANGEABLE, LB_OPTIONAL("name"), LB_OPTIONAL("monitor_address"),                                      \
        {.name = "weight", REST_NUMBER, REST_NULL, 0, 256}, {.name = "backup", REST_BOOL, REST_NULL},        \
    {                                                                                                        \
        .name = "monitor_port", REST_NUMBER, REST_NULL, 1, 65535                                             \
    }
static const struct rest_field member_update[] = {MEMBER_CHANGEABLE};
static const struct rest_field member_create[] = {
    MEMBER_CHANGEABLE,
    NEUTRON_NEW,
    LB_OPTIONAL("subnet_id"),
    {.name = "address", REST_TEXT, REST_REQUIRED},
    {.name = "protocol_port", REST_NUMBER, REST_REQUIRED, 1, 65535},
};

const struct resource lb_members = {
    .member = "member",
    .collection = "members",
    .noun = "Member",
    .most = LB_MEMBERS_MAX,
    .parent = LB_POOL,
    .fields = member_fields,
    .field_count = REST_COUNT(member_fields),
    .create = {REST_TABLE(member_create)},
    .update = {REST_TABLE(member_update)},
    .set_defaults = set_member_defaults,
    .read = read_member,
    .show = show_member,
};
