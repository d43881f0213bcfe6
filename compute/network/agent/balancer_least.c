/* LEAST_CONNECTIONS for UDP pools. nftables cannot compare counts, so the agent counts the tracked flows of each member
 * every second, and writes down whom the algorithm would choose next: the chain "l-POOL". When those choices are used
 * up, as without an agent, the pool's chain goes on by weighted round robin. */
#include <inttypes.h>
#include <stdlib.h>

#include "compute/network/agent/balancer.h"
#include "compute/network/agent/netlink.h"

enum { CHOICES = 128 }; /* In one chain. Each is for one flow, or for several if the members are far apart. */

static int by_endpoint(const void *one, const void *other)
{
    const struct plan_member *a = *(struct plan_member *const *)one, *b = *(struct plan_member *const *)other;

    if (a->address.number != b->address.number)
        return a->address.number < b->address.number ? -1 : 1;
    return a->port - b->port;
}

void balancer_least_begin(struct plan *plan)
{
    for (struct plan_least *pool = plan->least; pool; pool = pool->next) {
        qsort(pool->members, pool->count, sizeof(struct plan_member *), by_endpoint);
        for (uint32_t i = 0; i < pool->count; i++)
            pool->members[i]->flows = 0;
    }
}

void balancer_least_count(struct plan *plan, const struct netlink_flow *flow)
{
    const struct plan_member target = {.address = flow->reply_from, .port = flow->reply_port}, *key = &target;

    for (const struct plan_least *pool = plan->least; pool; pool = pool->next) {
        struct plan_member **found =
            bsearch(&key, pool->members, pool->count, sizeof(struct plan_member *), by_endpoint);
        if (found)
            (*found)->flows++;
    }
}

static bool is_lighter(const struct plan_member *a, const struct plan_member *b)
{
    return a->flows * b->weight < b->flows * a->weight;
}

/* How many flows would bring every member up to the busiest one. */
static int64_t shortfall(const struct plan_least *pool)
{
    const struct plan_member *busiest = pool->members[0];
    int64_t sum = 0;

    for (uint32_t i = 1; i < pool->count; i++)
        if (is_lighter(busiest, pool->members[i]))
            busiest = pool->members[i];
    for (uint32_t i = 0; i < pool->count; i++)
        sum += busiest->flows * pool->members[i]->weight / busiest->weight - pool->members[i]->flows;
    return sum;
}

/* 'turn' rotates who wins a tie. */
static struct plan_member *lightest(const struct plan_least *pool, int64_t turn)
{
    struct plan_member *best = pool->members[turn % pool->count];

    for (uint32_t i = 1; i < pool->count; i++)
        if (is_lighter(pool->members[(turn + i) % pool->count], best))
            best = pool->members[(turn + i) % pool->count];
    return best;
}

/* 'begun' is in the text so that the rule is replaced, and counts from zero, whenever a flow has used it. */
static void put_choices(struct text *out, const struct plan_least *pool, int64_t begun)
{
    int64_t step = 1 + shortfall(pool) / CHOICES;

    want_text(out, " chain l-%s {\n  numgen inc mod %d vmap { ", pool->id, INT32_MAX);
    for (int64_t from = 0; from < CHOICES * step; from += step) {
        struct plan_member *m = lightest(pool, begun);
        m->flows += step;
        want_text(out, "%" PRId64, from);
        if (step > 1)
            want_text(out, "-%" PRId64, from + step - 1);
        want_text(out, " : goto m-%s, ", m->id);
    }
    want_text(out, "} comment \"%" PRId64 "\"\n }\n", begun);
}

void balancer_least_write(struct plan *plan, struct text *out)
{
    int64_t begun = 0;

    for (const struct plan_listener *l = plan->listeners; l < plan->listeners + plan->listener_count; l++)
        begun += l->udp_port ? l->seen[COUNT_CONNECTIONS] : 0;
    for (const struct plan_least *pool = plan->least; pool; pool = pool->next)
        put_choices(out, pool, begun);
}
