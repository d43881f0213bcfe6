/* nftables in a load balancer's namespace: who may reach which listener, and the whole of UDP listeners.
 *
 * A UDP flow is translated to a member when it begins, and masqueraded so that the answers come back this way. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "compute/network/agent/balancer.h"
#include "compute/network/agent/netlink.h"
#include "compute/network/agent/space.h"

static const char counter_letters[COUNTS] = {
    [COUNT_CONNECTIONS] = 'c', [COUNT_IN] = 'i', [COUNT_OUT] = 'o', [COUNT_ERRORS] = 'e'};

/* --- Writing. --- */

static int64_t common_divisor(int64_t a, int64_t b)
{
    return b ? common_divisor(b, a % b) : a;
}

static struct plan_member *target(const struct plan *plan, const Rs__LbMember *member, bool backup)
{
    struct plan_member *m = plan_member(plan, member->id);

    return m && m->health != HEALTH_DOWN && member->weight && !member->backup == !backup ? m : NULL;
}

/* The chain "p-POOL" chooses a member; backups only when no other one is left. Returns whether there is any. */
static bool put_pool(struct plan *plan, const struct lb_tree *tree, const Rs__LbPool *pool, const char *ip,
                     bool backup)
{
    struct text *out = &plan->rules;
    int64_t total = 0, divisor = 0, from = 0;
    char address[IP_TEXT_MAX];

    LB_EACH(Rs__LbMember, member, tree, LB_MEMBER, pool->id) {
        struct plan_member *m = target(plan, member, backup);
        if (!m)
            continue;
        total += member->weight;
        divisor = common_divisor(divisor, member->weight);
        want_text(out,
                  m->address.version == 4 ? " chain m-%s {\n  meta l4proto udp dnat ip to %s:%u\n }\n"
                                          : " chain m-%s {\n  meta l4proto udp dnat ip6 to [%s]:%u\n }\n",
                  m->id, ip_text(m->address, address), m->port);
    }
    if (divisor == 0)
        return false;
    want_text(out, " chain p-%s {\n", pool->id);
    if (pool->persistence[0] || lb_is(pool->lb_algorithm, "SOURCE_IP"))
        want_text(out, "  jhash %s saddr mod %" PRId64 " seed 1 vmap { ", ip, total / divisor);
    else if (lb_is(pool->lb_algorithm, "SOURCE_IP_PORT"))
        want_text(out, "  jhash %s saddr . udp sport mod %" PRId64 " seed 1 vmap { ", ip, total / divisor);
    else
        want_text(out, "  numgen inc mod %" PRId64 " vmap { ", total / divisor);
    LB_EACH(Rs__LbMember, member, tree, LB_MEMBER, pool->id) {
        if (!target(plan, member, backup))
            continue;
        want_text(out, "%" PRId64, from);
        from += member->weight / divisor;
        if (member->weight > divisor)
            want_text(out, "-%" PRId64, from - 1);
        want_text(out, " : goto m-%s, ", member->id);
    }
    text_lit(out, "}\n }\n");
    return true;
}

static void put_udp_pools(struct plan *plan, const struct lb_tree *tree, const char *ip)
{
    LB_EACH(Rs__LbPool, pool, tree, LB_POOL, NULL) {
        bool used = false;
        LB_EACH(Rs__LbListener, listener, tree, LB_LISTENER, NULL)
            used |= listener->admin_state_up && lb_is(listener->protocol, "UDP") &&
                    lb_is(listener->default_pool_id, pool->id);
        if (!used)
            continue;
        if (!put_pool(plan, tree, pool, ip, false) && !put_pool(plan, tree, pool, ip, true))
            want_text(&plan->rules, " chain p-%s {\n }\n", pool->id);
        LB_EACH(Rs__LbMember, member, tree, LB_MEMBER, pool->id) {
            struct plan_member *m = plan_member(plan, member->id);
            if (m)
                m->udp = m->health != HEALTH_DOWN;
        }
    }
}

/* The chain "a-LISTENER" returns for the clients that are allowed, and drops the others. */
static void put_access(struct text *out, const Rs__LbListener *listener, const char *ip)
{
    char text[PREFIX_TEXT_MAX];
    struct prefix prefix;

    want_text(out, " chain a-%s {\n", listener->id);
    if (listener->connection_limit == 0)
        text_lit(out, "  drop\n");
    for (size_t i = 0; i < listener->n_allowed_cidrs; i++)
        if (prefix_parse(listener->allowed_cidrs[i], &prefix, NULL))
            want_text(out, "  %s saddr %s return\n", ip, prefix_text(prefix, text));
    want_text(out, "%s }\n", listener->n_allowed_cidrs ? "  drop\n" : "");
}

static void put_udp(struct text *out, const struct lb_tree *tree, const char *ip, const char *vip)
{
    text_lit(out, " chain choose {\n  type nat hook prerouting priority -100\n");
    LB_EACH(Rs__LbListener, listener, tree, LB_LISTENER, NULL)
        if (listener->admin_state_up && lb_is(listener->protocol, "UDP") && listener->default_pool_id[0])
            want_text(out, "  %s daddr %s udp dport %d goto p-%s\n", ip, vip, (int)listener->protocol_port,
                      listener->default_pool_id);
    text_lit(
        out,
        " }\n chain hide {\n  type nat hook postrouting priority 100\n  ct status dnat masquerade\n }\n");
    LB_EACH(Rs__LbListener, listener, tree, LB_LISTENER, NULL) {
        const char *id = listener->id;
        if (!lb_is(listener->protocol, "UDP"))
            continue;
        for (int i = 0; i < COUNTS; i++)
            want_text(out, " counter %c-%s {\n }\n", counter_letters[i], id);
        want_text(out, " chain u-%s {\n  ct direction reply counter name \"o-%s\" accept\n  jump a-%s\n", id,
                  id, id);
        if (listener->connection_limit > 0)
            want_text(out,
                      "  ct status & confirmed == 0 ct count over %" PRId64 " counter name \"e-%s\" drop\n",
                      listener->connection_limit, id);
        want_text(out,
                  "  ct status & confirmed == 0 counter name \"c-%s\"\n  counter name \"i-%s\" accept\n }\n",
                  id, id);
    }
}

void balancer_write_rules(struct plan *plan, const struct lb_tree *tree)
{
    struct text *out = &plan->rules;
    char vip[IP_TEXT_MAX];
    struct ip address;

    text_lit(out, BALANCER_TABLE "\ndelete " BALANCER_TABLE "\n" BALANCER_TABLE " {\n");
    bool serving = ip_parse(tree->lb->vip_address, &address) && tree->lb->admin_state_up;
    const char *ip = serving && address.version == 6 ? "ip6" : "ip";
    LB_EACH(Rs__LbListener, listener, tree, LB_LISTENER, NULL)
        put_access(out, listener, ip);
    if (serving && plan->udp) {
        put_udp_pools(plan, tree, ip);
        put_udp(out, tree, ip, ip_text(address, vip));
    }
    text_lit(out, " chain forwarded {\n  type filter hook forward priority 0; policy drop\n  ct state "
                  "related accept\n");
    LB_EACH(Rs__LbListener, listener, tree, LB_LISTENER, NULL)
        if (serving && listener->admin_state_up && lb_is(listener->protocol, "UDP"))
            want_text(out, "  meta l4proto udp ct status dnat ct original proto-dst %d goto u-%s\n",
                      (int)listener->protocol_port, listener->id);
    text_lit(out, " }\n chain received {\n  type filter hook input priority 0; policy drop\n  ct state "
                  "established,related accept\n"
                  "  iifname \"lo\" accept\n  meta l4proto { 1, 58 } accept\n");
    LB_EACH(Rs__LbListener, listener, tree, LB_LISTENER, NULL)
        if (!lb_is(listener->protocol, "UDP"))
            want_text(out, "  tcp dport %d jump a-%s\n", (int)listener->protocol_port, listener->id);
    text_lit(
        out,
        "  meta l4proto tcp accept\n }\n}\n"); /* Only listeners have a socket; other ports answer with a reset. */
}

/* --- Loading. --- */

static bool leads_to(const struct plan_member *members, uint32_t count, const struct netlink_flow *flow)
{
    for (const struct plan_member *m = members; m < members + count; m++)
        if (m->udp && m->port == flow->reply_port && ip_equal(m->address, flow->reply_from))
            return true;
    return false;
}

static bool is_stale(void *ctx, const struct netlink_flow *flow)
{
    const struct plan *plan = ctx;

    return !ip_equal(flow->to, flow->reply_from) && !leads_to(plan->members, plan->member_count, flow);
}

static bool count_flow(void *ctx, const struct netlink_flow *flow)
{
    const struct plan *plan = ctx;

    for (struct plan_listener *l = plan->listeners; l < plan->listeners + plan->listener_count; l++)
        l->active += l->udp_port && l->udp_port == flow->port && !ip_equal(flow->to, flow->reply_from);
    return false;
}

void balancer_count_udp(struct balancer *balancer)
{
    struct plan *plan = balancer->plan;
    json_t *items = plan->udp ? ruleset_list("list counters " BALANCER_TABLE) : NULL;

    for (size_t i = 0; i < json_array_size(items); i++) {
        const json_t *counter = json_object_get(json_array_get(items, i), "counter");
        const char *name = json_string_value(json_object_get(counter, "name"));
        struct plan_listener *listener = name && strlen(name) > 2 ? plan_listener(plan, name + 2) : NULL;
        for (int which = 0; listener && which < COUNTS; which++)
            if (name[0] == counter_letters[which])
                plan_count(listener, which,
                           json_integer_value(json_object_get(
                               counter, which == COUNT_IN || which == COUNT_OUT ? "bytes" : "packets")));
    }
    json_decref(items);
    for (struct plan_listener *l = plan->listeners; l < plan->listeners + plan->listener_count; l++)
        l->active = l->udp_port ? 0 : l->active;
    if (plan->udp)
        netlink_flows_end(count_flow, plan, NULL);
}

static int tune(const struct plan *plan)
{
    /* Each link answers ARP for its own address only; PING monitors need no raw socket. */
    int rc = space_set("net/ipv4/conf/all/arp_ignore", "1");

    if (rc == 0)
        rc = space_set("net/ipv4/ping_group_range", "0 65535");
    if (rc || !plan->udp)
        return rc;
    space_set("net/ipv6/conf/all/forwarding", "1"); /* The kernel may lack IPv6. */
    return space_set("net/ipv4/ip_forward", "1");
}

int balancer_sync_rules(struct balancer *balancer, struct error *err)
{
    struct plan *plan = balancer->plan;
    bool repaired;

    balancer_count_udp(balancer);
    if (slice_equal(text_slice(&balancer->ruleset.loaded), text_slice(&plan->rules)))
        return ruleset_verify(&balancer->ruleset, balancer->space, &repaired, err);
    bool adopted = balancer->ruleset.loaded.size == 0;
    text_done(
        &balancer->ruleset.loaded); /* So the whole table is replaced, and its counters begin at zero. */
    int rc = ruleset_load(&balancer->ruleset, balancer->space, text_slice(&plan->rules), err);
    if (rc)
        return rc;
    for (struct plan_listener *l = plan->listeners; l < plan->listeners + plan->listener_count; l++) {
        if (l->udp_port)
            memset(l->seen, 0, sizeof l->seen);
        if (l->udp_port && adopted) /* An earlier agent has reported those. */
            memset(l->unreported, 0, sizeof l->unreported);
    }
    if (plan->udp)
        netlink_flows_end(is_stale, plan, NULL);
    rc = tune(plan);
    if (rc)
        text_done(&balancer->ruleset.loaded);
    return rc ? error_set(err, rc, "cannot set up the namespace: %s", error_text(rc)) : 0;
}
