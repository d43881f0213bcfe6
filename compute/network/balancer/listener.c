/* Listeners. */
#include <strings.h>

#include "compute/network/balancer/private.h"
#include "compute/network/sealed.h"

enum { DAYS_24_MS = 2073600000 };

static int read_headers(struct rest_call *call, Rs__LbListener *listener)
{
    const json_t *given = json_object_get(call->body, "insert_headers");
    struct rest_pairs headers = {0};

    if (!given || rest_pairs_merge(call, headers, given, &headers))
        return call->status;
    for (size_t i = 0; i < headers.count; i++) {
        const Rs__RestPair *header = headers.pair[i];
        if (!lb_speaks_http(listener))
            return lb_invalid(call, "insert_headers is only for HTTP and TERMINATED_HTTPS listeners.");
        if (slice_starts(slice_str(header->name), SLICE("X-SSL-")))
            return lb_unsupported(call, header->name);
        if (!rest_is_word("X-Forwarded-For X-Forwarded-Port X-Forwarded-Proto", slice_str(header->name)))
            return rest_fail(call, 400, "%s is not a valid option for insert_headers.", header->name);
        if (strcasecmp(header->value, "true") != 0 && strcasecmp(header->value, "false") != 0)
            return lb_invalid(call, "The value of %s in insert_headers is 'true' or 'false'.", header->name);
    }
    listener->insert_headers = headers.pair;
    listener->n_insert_headers = headers.count;
    return 0;
}

static int read_cidrs(struct lb_draft *draft, Rs__LbListener *listener)
{
    int version = strchr(draft->lb->vip_address, ':') ? 6 : 4;
    char text[PREFIX_TEXT_MAX];
    struct prefix prefix;

    for (size_t i = 0; i < listener->n_allowed_cidrs; i++) {
        if (!prefix_parse(listener->allowed_cidrs[i], &prefix, NULL) || prefix.first.version != version)
            return lb_invalid(draft->call, "%s in allowed_cidrs is not an IPv%d CIDR, as the VIP needs.",
                              listener->allowed_cidrs[i], version);
        listener->allowed_cidrs[i] = rest_str(draft->call, prefix_text(prefix, text));
    }
    return 0;
}

static int read_listener(struct lb_draft *draft, void *node, const void *old)
{
    struct rest_call *call = draft->call;
    Rs__LbListener *listener = node;

    LB_EACH(Rs__LbListener, other, draft->tree, LB_LISTENER, NULL)
        if (other != listener && other->protocol_port == listener->protocol_port &&
            lb_is(other->protocol, "UDP") == lb_is(listener->protocol, "UDP"))
            return rest_fail(
                call, 409,
                "Another Listener on this Load Balancer is already using protocol %s and protocol_port %d.",
                other->protocol, (int)other->protocol_port);
    if (read_headers(call, listener) || read_cidrs(draft, listener) || lb_read_listener_tls(call, listener))
        return call->status;
    if (listener->default_pool_id[0] && !lb_draft_find(draft, LB_POOL, listener->default_pool_id))
        return call->status;
    if (old)
        return 0;
    if (rest_has(call, "default_pool")) {
        const Rs__LbPool *pool = lb_inline_pool(draft, json_object_get(call->body, "default_pool"));
        if (!pool)
            return call->status;
        listener->default_pool_id = pool->id;
    }
    return lb_draft_add_all(draft, LB_POLICY, listener->id, "l7policies");
}

static int removing(struct lb_draft *draft, const void *node)
{
    const Rs__LbListener *listener = node;

    if (listener->default_tls_container_ref[0])
        sealed_drop(draft->call, listener->id);
    return 0;
}

static void show(const struct lb_tree *tree, const void *node, json_t *object)
{
    static const char *const null_if_empty[] = {"allowed_cidrs", "tls_versions", "alpn_protocols"};

    json_object_set_new(object, "loadbalancers", lb_one_id(tree->lb->id));
    json_object_set_new(object, "l7policies", lb_ids(tree, LB_POLICY, LB_NODE(node)->id));
    json_object_set_new(object, "client_authentication", json_string("NONE"));
    for (uint32_t i = 0; i < REST_COUNT(null_if_empty); i++)
        if (json_array_size(json_object_get(object, null_if_empty[i])) == 0)
            json_object_set_new(object, null_if_empty[i], json_null());
}

static const struct rest_field fields[] = {
    LB_FIELDS,
    LB_TEXT("name"),
    LB_TEXT("description"),
    LB_TEXT("protocol"),
    LB_NUMBER("protocol_port"),
    LB_NUMBER("connection_limit"),
    LB_OPTIONAL("default_pool_id"),
    LB_NUMBER("timeout_client_data"),
    LB_NUMBER("timeout_member_connect"),
    LB_NUMBER("timeout_member_data"),
    LB_NUMBER("timeout_tcp_inspect"),
    LB_OPTIONAL("default_tls_container_ref"),
    LB_OPTIONAL("tls_ciphers"),
    {.name = "insert_headers", REST_PAIRS, 0},
    {.name = "allowed_cidrs", REST_TEXTS, 0},
    {.name = "sni_container_refs", REST_TEXTS, 0},
    {.name = "tls_versions", REST_TEXTS, 0},
    {.name = "alpn_protocols", REST_TEXTS, 0},
    {.name = "client_ca_tls_container_ref", REST_TEXT, 0},
    {.name = "client_crl_container_ref", REST_TEXT, 0},
    {.name = "loadbalancer_id", REST_TEXT, REST_FILTER | REST_HIDDEN},
    {.name = "load_balancer_id", REST_TEXT, REST_FILTER | REST_HIDDEN, .at = "loadbalancer_id"},
};

#define TIMEOUT(member)                                                                                      \
    {                                                                                                        \
        .name = (member), REST_NUMBER, REST_NULL, 0, DAYS_24_MS                                              \
    }
#define CHANGEABLE                                                                                           \
    LB_CHANGEABLE, LB_OPTIONAL("name"), LB_OPTIONAL("description"), LB_OPTIONAL("default_pool_id"),          \
        {.name = "connection_limit", REST_NUMBER, REST_NULL, -1, INT32_MAX},                                 \
        {.name = "insert_headers", REST_PAIRS, REST_NULL}, TIMEOUT("timeout_client_data"),                   \
        TIMEOUT("timeout_member_connect"), TIMEOUT("timeout_member_data"), TIMEOUT("timeout_tcp_inspect"),   \
        {.name = "allowed_cidrs", REST_TEXTS, REST_NULL | REST_LONG},                                        \
        LB_OPTIONAL("default_tls_container_ref"),                                                            \
        {.name = "sni_container_refs", REST_TEXTS, REST_NULL, 1, 255}, LB_TLS_CHANGEABLE,                    \
        LB_OTHER("client_authentication"), LB_OTHER("client_ca_tls_container_ref"),                          \
        LB_OTHER("client_crl_container_ref"), LB_OTHER("hsts_max_age"), LB_OTHER("hsts_include_subdomains"), \
        LB_OTHER("hsts_preload")
static const struct rest_field update_fields[] = {CHANGEABLE};
static const struct rest_field create_fields[] = {
    CHANGEABLE,
    NEUTRON_NEW,
    {.name = "protocol", REST_TEXT, REST_REQUIRED, .words = "TCP UDP HTTP HTTPS TERMINATED_HTTPS"},
    {.name = "protocol_port", REST_NUMBER, REST_REQUIRED, 1, 65535},
    {.name = "loadbalancer_id", REST_UUID, 0, .at = "-"},
    LB_OTHER("default_pool"),
    LB_OTHER("l7policies"),
};

static void set_defaults(void *node)
{
    Rs__LbListener *listener = node;

    listener->connection_limit = -1;
    listener->timeout_client_data = listener->timeout_member_data = 50000;
    listener->timeout_member_connect = 5000;
}

const struct resource lb_listeners = {
    .member = "listener",
    .collection = "listeners",
    .noun = "Listener",
    .most = LB_LISTENERS_MAX,
    .parent = BALANCER,
    .fields = fields,
    .field_count = REST_COUNT(fields),
    .create = {REST_TABLE(create_fields)},
    .update = {REST_TABLE(update_fields)},
    .unsupported = "client_authentication client_ca_tls_container_ref client_crl_container_ref hsts_max_age "
                   "hsts_include_subdomains hsts_preload",
    .set_defaults = set_defaults,
    .read = read_listener,
    .removing = removing,
    .show = show,
};
