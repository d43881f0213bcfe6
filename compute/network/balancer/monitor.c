/* Health monitors. */
#include "compute/network/balancer/private.h"

enum { DAY_S = 86400 };

static bool is_code(const char *text)
{
    return strspn(text, "0123456789") == 3 && text[0] >= '1' && text[0] <= '5';
}

/* "200", "200, 202" or "200-204" */
static bool codes_valid(const char *text)
{
    if (is_code(text) && text[3] == '-')
        return is_code(text + 4) && !text[7] && strncmp(text, text + 4, 3) <= 0;
    while (is_code(text)) {
        text += 3 + strspn(text + 3, " ");
        if (*text != ',')
            return !*text;
        text += 1 + strspn(text + 1, " ");
    }
    return false;
}

static int read_http(struct rest_call *call, Rs__LbMonitor *monitor)
{
    monitor->http_method = monitor->http_method[0] ? monitor->http_method : "GET";
    monitor->url_path = monitor->url_path[0] ? monitor->url_path : "/";
    monitor->expected_codes = monitor->expected_codes[0] ? monitor->expected_codes : "200";
    if (monitor->url_path[0] != '/' || !lb_made_of(monitor->url_path, "-._~!$&'()*+,;=:@/?%[]"))
        return lb_invalid(call, "url_path must be a URL path that begins with '/'.");
    if (!codes_valid(monitor->expected_codes))
        return lb_invalid(
            call,
            "expected_codes must be a status code, a list such as '200,202' or a range such as '200-204'.");
    if (monitor->domain_name[0] &&
        (!lb_made_of(monitor->domain_name, "-._") || !lb_is(monitor->http_version, "1.1")))
        return lb_invalid(call, "domain_name must be a host name, and needs http_version 1.1.");
    return 0;
}

static int read_version(struct rest_call *call, Rs__LbMonitor *monitor)
{
    const json_t *given = json_object_get(call->body, "http_version");

    if (!given)
        return 0;
    const char *text = json_is_number(given) ? arena_printf(call->arena, "%g", json_number_value(given))
                                             : json_string_value(given);
    if (!json_is_null(given) && (!text || !rest_is_word("1 1.0 1.1", slice_str(text))))
        return lb_invalid(call, "http_version must be 1.0 or 1.1.");
    monitor->http_version = !text ? "" : lb_is(text, "1.1") ? "1.1" : "1.0";
    return 0;
}

static int read_monitor(struct lb_draft *draft, void *node, const void *old)
{
    struct rest_call *call = draft->call;
    Rs__LbMonitor *monitor = node;
    const Rs__LbPool *pool = lb_draft_find(draft, LB_POOL, monitor->parent_id);

    if (!pool || read_version(call, monitor))
        return call->status;
    if (!old && lb_count(draft->tree, LB_MONITOR, pool->id) > 1)
        return rest_fail(call, 409, "This pool already has a health monitor.");
    if (lb_is(pool->protocol, "UDP") ? !rest_is_word("UDP-CONNECT TCP HTTP PING", slice_str(monitor->type))
                                     : lb_is(monitor->type, "UDP-CONNECT"))
        return lb_invalid(call, "A %s pool cannot have a health monitor of type %s.", pool->protocol,
                          monitor->type);
    if (rest_is_word("HTTP HTTPS", slice_str(monitor->type)))
        return read_http(call, monitor);
    if (monitor->http_method[0] || monitor->url_path[0] || monitor->expected_codes[0] ||
        monitor->domain_name[0] || monitor->http_version[0])
        return lb_invalid(call, "http_method, http_version, url_path, expected_codes and domain_name are "
                                "only for HTTP and HTTPS health monitors.");
    return 0;
}

static void set_defaults(void *node)
{
    ((Rs__LbMonitor *)node)->max_retries_down = 3;
}

static void show(const struct lb_tree *tree, const void *node, json_t *object)
{
    const Rs__LbMonitor *monitor = node;

    (void)tree;
    json_object_set_new(object, "pools", lb_one_id(monitor->parent_id));
    if (monitor->http_version[0])
        json_object_set_new(object, "http_version",
                            json_real(lb_is(monitor->http_version, "1.1") ? 1.1 : 1.0));
}

static const struct rest_field fields[] = {
    LB_FIELDS,
    LB_TEXT("name"),
    LB_TEXT("type"),
    LB_NUMBER("delay"),
    LB_NUMBER("timeout"),
    LB_NUMBER("max_retries"),
    LB_NUMBER("max_retries_down"),
    LB_OPTIONAL("http_method"),
    LB_OPTIONAL("url_path"),
    LB_OPTIONAL("expected_codes"),
    LB_OPTIONAL("domain_name"),
    LB_OTHER("http_version"),
    {.name = "pool_id", REST_TEXT, REST_FILTER | REST_HIDDEN, .at = "parent_id"},
};

#define CHANGEABLE(flags)                                                                                    \
    LB_CHANGEABLE, LB_OPTIONAL("name"), LB_OPTIONAL("expected_codes"), LB_OPTIONAL("domain_name"),           \
        LB_OTHER("http_version"), {.name = "url_path", REST_TEXT, REST_NULL, 0, 2048},                       \
        {.name = "http_method",                                                                              \
         REST_TEXT,                                                                                          \
         REST_NULL,                                                                                          \
         .words = "GET HEAD POST PUT DELETE TRACE OPTIONS PATCH CONNECT"},                                   \
        {.name = "delay", REST_NUMBER, flags, 1, DAY_S}, {.name = "timeout", REST_NUMBER, flags, 1, DAY_S},  \
        {.name = "max_retries", REST_NUMBER, flags, 1, 10},                                                  \
    {                                                                                                        \
        .name = "max_retries_down", REST_NUMBER, REST_NULL, 1, 10                                            \
    }
static const struct rest_field update_fields[] = {CHANGEABLE(0)};
static const struct rest_field create_fields[] = {
    CHANGEABLE(REST_REQUIRED),
    NEUTRON_NEW,
    {.name = "type", REST_TEXT, REST_REQUIRED, .words = "TCP HTTP HTTPS PING TLS-HELLO UDP-CONNECT"},
    {.name = "pool_id", REST_UUID, 0, .at = "-"},
};

const struct resource lb_monitors = {
    .member = "healthmonitor",
    .collection = "healthmonitors",
    .noun = "Health Monitor",
    .most = LB_POOLS_MAX,
    .parent = LB_POOL,
    .fields = fields,
    .field_count = REST_COUNT(fields),
    .create = {REST_TABLE(create_fields)},
    .update = {REST_TABLE(update_fields)},
    .set_defaults = set_defaults,
    .read = read_monitor,
    .show = show,
};
