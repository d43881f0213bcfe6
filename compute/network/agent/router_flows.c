/* See router_flows.h. It follows the rules of router.c. */
#include "compute/network/agent/router_flows.h"

#include <assert.h>
#include <netinet/in.h>

#include "compute/network/agent/want.h"

static bool destination_holds(const struct want_space *router, const struct netlink_flow *flow)
{
    for (const struct want_nat *n = router->nat; n; n = n->next) {
        if (!ip_equal(flow->to, n->outer))
            continue;
        if (!n->protocol)
            return ip_equal(flow->reply_from, n->inner);
        if (n->protocol == flow->protocol && n->outer_port == flow->port)
            return ip_equal(flow->reply_from, n->inner) && flow->reply_port == n->inner_port;
    }
    return ip_equal(flow->to, flow->reply_from);
}

static const struct want_nat *floating_ip_of(const struct want_space *router, struct ip inner)
{
    for (const struct want_nat *n = router->nat; n; n = n->next)
        if (!n->protocol && ip_equal(n->inner, inner))
            return n;
    return NULL;
}

static bool is_own(const struct want_space *router, struct ip address)
{
    for (const struct want_address *a = router->addresses; a; a = a->next)
        if (ip_equal(a->address, address))
            return true;
    return false;
}

static bool is_inside(const struct want_space *router, struct ip address)
{
    return want_prefix_has(router->inside, address) && !want_prefix_has(router->external, address);
}

static bool is_outside(const struct want_space *router, struct ip address)
{
    return router->source.version && !is_own(router, address) && !is_inside(router, address) &&
           !want_prefix_has(router->tunnelled, address);
}

static bool source_holds(const struct want_space *router, const struct netlink_flow *flow)
{
    bool translated = !ip_equal(flow->from, flow->reply_to);

    if (router->snat && is_outside(router, flow->from) && is_inside(router, flow->to))
        return false; /* Its replies would leave with a private address. */
    if (!is_inside(router, flow->from))
        return !translated;

    const struct want_nat *floating = floating_ip_of(router, flow->from);
    if (!translated)
        return !(floating || router->snat) || !is_outside(router, flow->reply_from);
    if (floating && ip_equal(flow->reply_to, floating->outer))
        return true;
    /* TCP cannot change its address, so a guest that gets a floating IP keeps the router's for a download. */
    if (floating && flow->protocol != IPPROTO_TCP)
        return false;
    bool hairpin = !ip_equal(flow->to, flow->reply_from);
    return (router->snat || hairpin) && ip_equal(flow->reply_to, router->source);
}

bool router_flow_is_stale(void *space, const struct netlink_flow *flow)
{
    const struct want_space *router = space;

    assert(router->type == WANT_ROUTER);
    return !destination_holds(router, flow) || !source_holds(router, flow);
}
