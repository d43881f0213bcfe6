/* compute/network/availability.c - /network-ip-availabilities: how many addresses networks have, and how many are taken.
 *
 * An IPv6 subnet has more than fit into a JSON integer of jansson's: these answers are written by hand. */
#include "base/text.h"
#include "compute/network/ipam.h"

enum { ANSWER_MAX = 16 * 1024 * 1024 };

static void add_number(struct text *text, unsigned __int128 n)
{
    char digits[40];
    int  at = sizeof digits;

    do
        digits[--at] = (char)('0' + n % 10);
    while ((n /= 10) != 0);
    text_add(text, slice_of(digits + at, sizeof digits - (size_t)at));
}

static void add_member(struct text *text, const char *name, const char *value)
{
    text_json(text, slice_str(name));
    text_lit(text, ":");
    text_json(text, slice_str(value));
    text_lit(text, ",");
}

static unsigned __int128 total_of(const Rs__NeutronSubnet *subnet)
{
    struct ip_range   pools[SUBNET_POOLS_MAX];
    uint32_t          count = subnet_pools(subnet, pools);
    unsigned __int128 total = 0;

    for (uint32_t i = 0; i < count; i++)
        total += pools[i].last.number - pools[i].first.number + 1;
    return total;
}

static uint64_t used_of(const struct rest_call *call, const Rs__NeutronSubnet *subnet)
{
    const struct mirror_record *claim = NULL;
    uint64_t                    used = 0;

    while ((claim = mirror_owned(call->mirror, CLAIM, subnet->id, claim)) != NULL)
        used++;
    return used;
}

static void add_network(struct rest_call *call, struct text *text, const Rs__NeutronNetwork *network)
{
    struct subnet_set set;
    unsigned __int128 total = 0;
    uint64_t          used = 0;

    subnets_of(call->mirror, network->id, &set);
    text_lit(text, "{");
    add_member(text, "network_id", network->id);
    add_member(text, "network_name", network->name);
    add_member(text, "tenant_id", network->project_id);
    add_member(text, "project_id", network->project_id);
    text_lit(text, "\"subnet_ip_availability\":[");
    for (uint32_t i = 0; i < set.count; i++) {
        const Rs__NeutronSubnet *subnet = set.subnet[i];
        text_add(text, i ? SLICE(",{") : SLICE("{"));
        add_member(text, "subnet_id", subnet->id);
        add_member(text, "subnet_name", subnet->name);
        add_member(text, "cidr", subnet->cidr);
        text_add(text, subnet->ip_version == 4 ? SLICE("\"ip_version\":4,\"total_ips\":") : SLICE("\"ip_version\":6,\"total_ips\":"));
        add_number(text, total_of(subnet));
        text_lit(text, ",\"used_ips\":");
        text_number(text, used_of(call, subnet));
        text_lit(text, "}");
        total += total_of(subnet);
        used += used_of(call, subnet);
    }
    text_lit(text, "],\"total_ips\":");
    add_number(text, total);
    text_lit(text, ",\"used_ips\":");
    text_number(text, used);
    text_lit(text, "}");
}

WAITS static int send(struct rest_call *call, struct text *text)
{
    if (text->failed) {
        text_done(text);
        return rest_fail(call, 503, "There are too many networks for one answer.");
    }
    http_reply_begin(call->rq, 200);
    http_reply_body(call->rq, "application/json", text_slice(text));
    text_done(text);
    return 0;
}

static bool fits(const struct rest_call *call, const Rs__NeutronNetwork *network)
{
    const struct { const char *name, *value; } filters[] = {
        { "network_id", network->id }, { "network_name", network->name }, { "tenant_id", network->project_id }, { "project_id", network->project_id },
    };

    for (size_t i = 0; i < REST_COUNT(filters); i++) {
        struct slice wanted = http_query(call->rq, filters[i].name);
        if (wanted.data && !slice_equal(wanted, slice_str(filters[i].value)))
            return false;
    }
    return true;
}

WAITS static int list(struct rest_call *call)
{
    struct text text = { .limit = ANSWER_MAX };
    bool        any = false;

    text_lit(&text, "{\"network_ip_availabilities\":[");
    for (const struct mirror_record *r = call->mirror->first[NETWORK]; r; r = r->after) {
        if (!fits(call, NETWORK_OF(r)))
            continue;
        text_add(&text, any ? SLICE(",") : SLICE(""));
        add_network(call, &text, NETWORK_OF(r));
        any = true;
    }
    text_lit(&text, "]}");
    return send(call, &text);
}

WAITS static int get(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, NETWORK, call->param[0], "Network");
    struct text                 text = { .limit = ANSWER_MAX };

    if (record == NULL)
        return call->status;
    text_lit(&text, "{\"network_ip_availability\":");
    add_network(call, &text, NETWORK_OF(record));
    text_lit(&text, "}");
    return send(call, &text);
}

static const struct rest_route routes[] = {
    { "get_network_ip_availability", "GET", "/network-ip-availabilities", POLICY_ADMIN, list, .status = 200 },
    { "get_network_ip_availability", "GET", "/network-ip-availabilities/{network}", POLICY_ADMIN, get, .status = 200 },
};
const struct rest_routes neutron_availability_routes = { routes, REST_COUNT(routes) };
