/* nftables in a load balancer's namespace: who may reach which listener, and the whole of UDP listeners.
 *
 * A UDP flow is translated to a member when it begins, and masqueraded so that the answers come back this way. */
#include <inttypes.h>
#include <stdio.h>

#include "compute/network/agent/balancer.h"
#include "compute/network/agent/netlink.h"
#include "compute/network/agent/space.h"

enum {
    CLIENTS_MAX = 102400, /* That a UDP pool remembers, as in HAProxy's stick tables. */
    PERSISTENCE_S = 360,  /* After a client's last packet, as in Octavia. */
    IDLE_MS_MAX = 86400000
};

static const char counter_letters[COUNTS] = {
    [COUNT_CONNECTIONS] = 'c', [COUNT_IN] = 'i', [COUNT_OUT] = 'o', [COUNT_ERRORS] = 'e'};

/* --- Writing. --- */

static int64_t common_divisor(int64_t a, int64_t b)
{
    return b ? common_divisor(b, a % b) : a;
}

/* Backups serve only when no other member takes new flows. */
static struct plan_member *serving(const struct plan *plan, const Rs__LbMember *member, bool backup)
{
    struct plan_member *m = plan_member(plan, member->id);

    return m && m->udp && !member->backup == !backup ? m : NULL;
}

static uint32_t count_takers(const struct plan *plan, const struct lb_tree *tree, const Rs__LbPool *pool,
                             bool backup)
{
    uint32_t count = 0;

    LB_EACH(Rs__LbMember, member, tree, LB_MEMBER, pool->id)
        count += member->weight && serving(plan, member, backup);
    return count;
}

/* The chain "m-MEMBER" of each healthy one. A flow's mark, the beginning of the member's ID, is for persistence. */
static void put_members(struct plan *plan, const struct lb_tree *tree, const Rs__LbPool *pool)
{
    char address[IP_TEXT_MAX];

    LB_EACH(Rs__LbMember, member, tree, LB_MEMBER, pool->id) {
        struct plan_member *m = plan_member(plan, member->id);
        if (!m || m->health == HEALTH_DOWN)
            continue;
        m->udp = true;
        want_text(&plan->rules, " chain m-%s {\n  ct mark set 0x%.8s\n", m->id, m->id);
        want_text(&plan->rules,
                  m->address.version == 4 ? "  meta l4proto udp dnat ip to %s:%u\n }\n"
                                          : "  meta l4proto udp dnat ip6 to [%s]:%u\n }\n",
                  ip_text(m->address, address), m->port);
    }
}

static void put_least(struct plan *plan, const struct lb_tree *tree, const Rs__LbPool *pool, bool backup)
{
    struct plan_least *least = arena_new(&plan->arena, struct plan_least);
    struct plan_member **members =
        arena_array(&plan->arena, struct plan_member *, count_takers(plan, tree, pool, backup));

    if (!least || !members) {
        plan->rules.failed = true;
        return;
    }
    *least = (struct plan_least){.next = plan->least, .members = members};
    snprintf(least->id, sizeof least->id, "%s", pool->id);
    LB_EACH(Rs__LbMember, member, tree, LB_MEMBER, pool->id)
        if (member->weight && serving(plan, member, backup))
            members[least->count++] = plan_member(plan, member->id);
    plan->least = least;
    want_text(&plan->rules, "  jump l-%s\n", pool->id);
}

static void put_choice(struct plan *plan, const struct lb_tree *tree, const Rs__LbPool *pool, const char *ip,
                       bool backup)
{
    struct text *out = &plan->rules;
    int64_t total = 0, divisor = 0, from = 0;

    LB_EACH(Rs__LbMember, member, tree, LB_MEMBER, pool->id) {
        if (!serving(plan, member, backup))
            continue;
        total += member->weight;
        divisor = common_divisor(divisor, member->weight);
    }
    if (divisor == 0)
        return;
    if (lb_is(pool->lb_algorithm, "LEAST_CONNECTIONS"))
        put_least(plan, tree, pool, backup);
    if (lb_is(pool->lb_algorithm, "SOURCE_IP"))
        want_text(out, "  jhash %s saddr mod %" PRId64 " seed 1 vmap { ", ip, total / divisor);
    else if (lb_is(pool->lb_algorithm, "SOURCE_IP_PORT"))
        want_text(out, "  jhash %s saddr . udp sport mod %" PRId64 " seed 1 vmap { ", ip, total / divisor);
    else
        want_text(out, "  numgen inc mod %" PRId64 " vmap { ", total / divisor);
    LB_EACH(Rs__LbMember, member, tree, LB_MEMBER, pool->id) {
        if (!member->weight || !serving(plan, member, backup))
            continue;
        want_text(out, "%" PRId64, from);
        from += member->weight / divisor;
        if (member->weight > divisor)
            want_text(out, "-%" PRId64, from - 1);
        want_text(out, " : goto m-%s, ", member->id);
    }
    text_lit(out, "}\n");
}

/* The chain "p-POOL" chooses a member. With persistence, the set "s-POOL" has each client's address with its mark. */
static void put_pool(struct plan *plan, const struct lb_tree *tree, const Rs__LbPool *pool, const char *ip)
{
    struct text *out = &plan->rules;

    put_members(plan, tree, pool);
    bool backup = !count_takers(plan, tree, pool, false) && count_takers(plan, tree, pool, true);
    if (pool->persistence[0])
        want_text(out,
                  " set s-%s {\n  type %s . mark\n  size %d\n  flags dynamic,timeout\n  timeout %ds\n }\n",
                  pool->id, lb_is(ip, "ip") ? "ipv4_addr" : "ipv6_addr", CLIENTS_MAX, PERSISTENCE_S);
    want_text(out, " chain p-%s {\n", pool->id);
    LB_EACH(Rs__LbMember, member, tree, LB_MEMBER, pool->id)
        if (pool->persistence[0] && serving(plan, member, backup))
            want_text(out, "  ct mark set 0x%.8s %s saddr . ct mark @s-%s goto m-%s\n", member->id, ip,
                      pool->id, member->id);
    put_choice(plan, tree, pool, ip, backup);
    text_lit(out, " }\n");
}

static bool serves_udp(const Rs__LbListener *listener)
{
    return listener->admin_state_up && lb_is(listener->protocol, "UDP");
}

static void put_udp_pools(struct plan *plan, const struct lb_tree *tree, const char *ip)
{
    LB_EACH(Rs__LbPool, pool, tree, LB_POOL, NULL) {
        bool used = false;
        LB_EACH(Rs__LbListener, listener, tree, LB_LISTENER, NULL)
            used |= serves_udp(listener) && lb_is(listener->default_pool_id, pool->id);
        if (used)
            put_pool(plan, tree, pool, ip);
    }
}

/* The chain "a-LISTENER" returns for the clients that are allowed, and drops the others. "r-LISTENER" does so for
 * replies to them. */
static void put_access(struct text *out, const Rs__LbListener *listener, const char *ip, bool reply)
{
    char text[PREFIX_TEXT_MAX];
    struct prefix prefix;

    want_text(out, " chain %c-%s {\n", reply ? 'r' : 'a', listener->id);
    if (listener->connection_limit == 0)
        text_lit(out, "  drop\n");
    for (size_t i = 0; i < listener->n_allowed_cidrs; i++)
        if (prefix_parse(listener->allowed_cidrs[i], &prefix, NULL))
            want_text(out, "  %s %s %s return\n", ip, reply ? "daddr" : "saddr", prefix_text(prefix, text));
    want_text(out, "%s }\n", listener->n_allowed_cidrs ? "  drop\n" : "");
}

/* A flow ends when it has been idle for the shorter of the listener's timeouts, of which 0 means none. */
static int64_t idle_seconds(const Rs__LbListener *listener)
{
    int64_t ms = IDLE_MS_MAX;

    if (listener->timeout_client_data && listener->timeout_client_data < ms)
        ms = listener->timeout_client_data;
    if (listener->timeout_member_data && listener->timeout_member_data < ms)
        ms = listener->timeout_member_data;
    return (ms + 999) / 1000;
}

/* The chain "u-LISTENER" sees every packet of its flows. A timeout cannot be changed, so its name has its value. */
static void put_flows(struct text *out, const struct lb_tree *tree, const Rs__LbListener *listener,
                      const char *ip)
{
    const Rs__LbPool *pool = lb_find(tree, LB_POOL, listener->default_pool_id);
    int64_t idle = idle_seconds(listener);
    const char *id = listener->id;

    for (int i = 0; i < COUNTS; i++)
        want_text(out, " counter %c-%s {\n }\n", counter_letters[i], id);
    want_text(out, " ct timeout t-%s-%" PRId64 " {\n  protocol udp\n  l3proto %s\n", id, idle, ip);
    want_text(out, "  policy = { unreplied : %" PRId64 ", replied : %" PRId64 " }\n }\n", idle, idle);
    put_access(out, listener, ip, true);
    want_text(out, " chain u-%s {\n  ct direction reply jump r-%s\n", id, id);
    want_text(out, "  ct direction reply counter name \"o-%s\" accept\n  jump a-%s\n", id, id);
    if (listener->connection_limit > 0)
        want_text(out, "  ct status & confirmed == 0 ct count over %" PRId64 " counter name \"e-%s\" drop\n",
                  listener->connection_limit, id);
    want_text(out, "  ct status & confirmed == 0 counter name \"c-%s\" ct timeout set \"t-%s-%" PRId64 "\"\n",
              id, id, idle);
    if (listener->admin_state_up && pool && pool->persistence[0])
        want_text(out, "  update @s-%s { %s saddr . ct mark }\n", pool->id, ip);
    want_text(out, "  counter name \"i-%s\" accept\n }\n", id);
}

static void put_udp(struct text *out, const struct lb_tree *tree, const char *ip, const char *vip)
{
    text_lit(out, " chain choose {\n  type nat hook prerouting priority -100\n");
    LB_EACH(Rs__LbListener, listener, tree, LB_LISTENER, NULL)
        if (serves_udp(listener) && listener->default_pool_id[0])
            want_text(out, "  %s daddr %s udp dport %d goto p-%s\n", ip, vip, (int)listener->protocol_port,
                      listener->default_pool_id);
    text_lit(
        out,
        " }\n chain hide {\n  type nat hook postrouting priority 100\n  ct status dnat masquerade\n }\n");
    LB_EACH(Rs__LbListener, listener, tree, LB_LISTENER, NULL)
        if (lb_is(listener->protocol, "UDP"))
            put_flows(out, tree, listener, ip);
}

/* A client in a members' network comes through a router. Replies by the direct link would pass that router's firewall
 * and the VIP's security groups by, which would then drop the rest of the connection. So they get a mark, and with it
 * the routes of the VIP's subnet. */
static void put_return_path(struct plan *plan, const struct mirror *mirror, const Rs__LbBalancer *lb,
                            struct ip vip)
{
    char link[NETWORK_NIC_MAX], address[IP_TEXT_MAX];
    struct text links = {.limit = WANT_TEXT_MAX}, *out = &plan->rules;

    MIRROR_EACH_BY(r, mirror, PORT, "balancer_id", lb->id) {
        want_name(link, 't', PORT_OF(r)->id);
        if (!lb_is(PORT_OF(r)->network_id, lb->vip_network_id))
            want_text(&links, "\"%s\", ", link);
    }
    out->failed |= links.failed;
    if (links.size) {
        plan->return_version = vip.version;
        text_lit(out, " chain answers {\n  type route hook output priority -150\n");
        want_text(out, "  %s saddr %s oifname { %.*s} meta mark set %d\n }\n",
                  vip.version == 4 ? "ip" : "ip6", ip_text(vip, address), (int)links.size, links.data,
                  WANT_ROUTE_MARK);
    }
    if (links.size && plan->udp) {
        text_lit(out, " chain returns {\n  type filter hook prerouting priority -90\n");
        want_text(out, "  ct direction reply ct status dnat fib daddr oifname { %.*s} meta mark set %d\n }\n",
                  (int)links.size, links.data, WANT_ROUTE_MARK);
    }
    text_done(&links);
}

/* HAProxy's connections are not tracked, which would cost time and room in the host's table. Without UDP nothing is. */
static void put_filters(struct plan *plan, const struct lb_tree *tree, bool up)
{
    struct text *out = &plan->rules;
    bool tracks = plan->udp;

    LB_EACH(Rs__LbPool, pool, tree, LB_POOL, NULL)
        tracks |= lb_is(pool->protocol, "UDP"); /* For its health checks. */
    for (int i = 0; tracks && i < 2; i++)
        want_text(out,
                  " chain raw-%d {\n  type filter hook %s priority -300\n  meta l4proto tcp notrack\n }\n", i,
                  i ? "output" : "prerouting");
    text_lit(out, " chain forwarded {\n  type filter hook forward priority 0; policy drop\n");
    if (tracks)
        text_lit(out, "  ct state related accept\n");
    LB_EACH(Rs__LbListener, listener, tree, LB_LISTENER, NULL)
        if (up && serves_udp(listener))
            want_text(out, "  meta l4proto udp ct status dnat ct original proto-dst %d goto u-%s\n",
                      (int)listener->protocol_port, listener->id);
    text_lit(out, " }\n chain received {\n  type filter hook input priority 0; policy drop\n"
                  "  iifname \"lo\" accept\n");
    LB_EACH(Rs__LbListener, listener, tree, LB_LISTENER, NULL)
        if (listener->admin_state_up && !lb_is(listener->protocol, "UDP") &&
            (listener->n_allowed_cidrs || listener->connection_limit == 0))
            want_text(out, "  tcp dport %d jump a-%s\n", (int)listener->protocol_port, listener->id);
    /* Only listeners have a TCP socket; other ports answer with a reset. */
    want_text(out, "  meta l4proto { tcp, 1, 58 } accept\n%s }\n",
              tracks ? "  ct state established accept\n" : "");
}

void balancer_write_rules(struct plan *plan, const struct mirror *mirror, const struct lb_tree *tree)
{
    struct text *out = &plan->rules;
    char vip[IP_TEXT_MAX];
    struct ip address;

    text_lit(out, BALANCER_TABLE "\ndelete " BALANCER_TABLE "\n" BALANCER_TABLE " {\n");
    bool up = ip_parse(tree->lb->vip_address, &address) && tree->lb->admin_state_up;
    const char *ip = strchr(tree->lb->vip_address, ':') ? "ip6" : "ip";
    LB_EACH(Rs__LbListener, listener, tree, LB_LISTENER, NULL)
        put_access(out, listener, ip, false);
    if (up && plan->udp) {
        put_udp_pools(plan, tree, ip);
        put_udp(out, tree, ip, ip_text(address, vip));
    }
    if (up)
        put_return_path(plan, mirror, tree->lb, address);
    put_filters(plan, tree, up);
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
    struct plan *plan = ctx;

    if (ip_equal(flow->to, flow->reply_from)) /* Not translated: one of HAProxy's, or a health check. */
        return false;
    for (struct plan_listener *l = plan->listeners; l < plan->listeners + plan->listener_count; l++)
        l->active += l->udp_port && l->udp_port == flow->port;
    balancer_least_count(plan, flow);
    return false;
}

static void count_udp(struct plan *plan)
{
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
    balancer_least_begin(plan);
    if (plan->udp)
        netlink_flows_end(count_flow, plan, NULL);
}

static int route_marked(int version)
{
    struct netlink *netlink = NULL;
    int rc = netlink_open(&netlink);

    if (rc)
        return rc;
    rc = netlink_mark_rule(netlink, version);
    netlink_close(netlink);
    return rc;
}

static int tune(const struct plan *plan)
{
    /* Each link answers ARP for its own address only; PING monitors need no raw socket. */
    int rc = space_set("net/ipv4/conf/all/arp_ignore", "1");

    if (rc == 0)
        rc = space_set("net/ipv4/ping_group_range", "0 65535");
    if (rc == 0 && plan->return_version)
        rc = route_marked(plan->return_version);
    if (rc || !plan->udp)
        return rc;
    space_set("net/ipv6/conf/all/forwarding", "1"); /* The kernel may lack IPv6. */
    return space_set("net/ipv4/ip_forward", "1");
}

/* Only the chains that differ are replaced, so counters and the clients of persistent pools stay. */
static int load(struct balancer *balancer, struct error *err)
{
    struct text rules = {.limit = WANT_TEXT_MAX};

    text_add(&rules, text_slice(&balancer->plan->rules));
    balancer_least_write(balancer->plan, &rules);
    text_lit(&rules, "}\n");
    int rc =
        rules.failed ? -E_LIMIT : ruleset_load(&balancer->ruleset, balancer->space, text_slice(&rules), err);
    text_done(&rules);
    return rc;
}

int balancer_sync_rules(struct balancer *balancer, struct error *err)
{
    struct plan *plan = balancer->plan;
    bool first = balancer->ruleset.loaded.size == 0, repaired;

    count_udp(plan);
    int rc = ruleset_verify(&balancer->ruleset, balancer->space, &repaired, err);
    if (rc || (balancer->rules_loaded && !plan->least))
        return rc;
    rc = load(balancer, err);
    if (rc || balancer->rules_loaded)
        return rc;
    /* The first load replaces the whole table. An earlier agent has reported what that had counted. */
    for (struct plan_listener *l = plan->listeners; first && l < plan->listeners + plan->listener_count;
         l++) {
        if (!l->udp_port)
            continue;
        memset(l->seen, 0, sizeof l->seen);
        memset(l->unreported, 0, sizeof l->unreported);
    }
    if (plan->udp)
        netlink_flows_end(is_stale, plan, NULL);
    rc = tune(plan);
    return rc ? error_set(err, rc, "cannot set up the namespace: %s", error_text(rc)) : 0;
}
