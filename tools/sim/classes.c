/* tools/sim/classes.c - see classes.h. */
#include "tools/sim/classes.h"

#include "base/counter.h"
#include "ring/class.h"
#include "ring/tolerance.h"

COUNTER(sim_class_rounds, "Simulator: rounds that moved replicas of a ring confined to a drive class.");
COUNTER(sim_class_borrowed, "Simulator: those of them in which the ring borrowed other drives.");

enum { MACHINES = 3, WEIGHT = 100 };

void classes_draw_shape(struct cluster *cluster)
{
    uint32_t ssds = (uint32_t)rng_between(&cluster->sim.rng, MACHINES, cluster->options.nodes - MACHINES);

    for (uint32_t i = 1; i <= cluster->options.nodes; i++) {
        cluster->node[i].machine = 1 + i % MACHINES;
        cluster->node[i].weight = WEIGHT;
        cluster->node[i].ssd = i <= ssds;
    }
}

static void change_a_class(struct cluster *cluster)
{
    struct cluster_node *node = &cluster->node[rng_between(&cluster->sim.rng, 1, cluster->options.nodes)];

    node->ssd = !node->ssd;
    sim_note(&cluster->sim, "drive %u has the class %s", node->id, node->ssd ? "ssd" : "hdd");
}

static int plan_round(struct cluster *cluster, const struct ring *last, const struct class_rule *rule,
                      struct ring **ret_next)
{
    struct builder_rebalance how = {.seed = rng_u64(&cluster->sim.rng)};
    struct builder *builder;
    struct class_fit fit;
    int rc = builder_of_ring(last, &builder, NULL);

    if (rc)
        return rc;
    builder_set_overload(builder, BUILDER_OVERLOAD_AUTO, NULL);
    for (uint32_t id = 1; id <= cluster->options.nodes; id++)
        builder_set_weight(builder, (uint16_t)id, WEIGHT, NULL);
    rc = class_confine(builder, rule, &fit);
    if (rc == 0)
        rc = builder_rebalance(builder, &how, NULL, NULL);
    if (rc == 0)
        rc = ring_make(builder, ring_epoch(last) + 1, last, ret_next, NULL);
    if (rc == 0 && fit.confined && ring_moving(*ret_next)) {
        counter_inc(sim_class_rounds);
        counter_add(sim_class_borrowed, fit.borrowed > 0);
    }
    builder_free(builder);
    return rc;
}

struct ring *classes_next_ring(struct cluster *cluster, const struct ring *last, const struct policy *policy)
{
    uint8_t match[CLUSTER_NODES_MAX + 1] = {0};
    struct class_rule rule = {match, sizeof match, policy ? policy_losses(policy) : ring_replicas(last) / 2,
                              !policy};
    bool wants_ssd = !policy || policy->index == 0;
    struct ring *next = NULL, *settled = NULL;

    if (rng_chance(&cluster->sim.rng, 1, 3))
        change_a_class(cluster);
    for (uint32_t id = 1; id <= cluster->options.nodes; id++)
        match[id] = cluster->node[id].ssd == wants_ssd ? CLASS_SAME : CLASS_OTHER;
    if (plan_round(cluster, last, &rule, &next) ||
        ring_settle(next, ring_epoch(next) + 1, NULL, &settled, NULL))
        sim_fail(&cluster->sim, "classes: a ring can't be changed");
    else if (ring_tolerance(settled, rule.losses, NULL).domains[RING_HOST] <
             ring_tolerance(last, rule.losses, NULL).domains[RING_HOST])
        sim_fail(&cluster->sim, "classes: a ring of %u replicas tolerates fewer machines",
                 ring_replicas(last));
    ring_unref(settled);
    return sim_failed(&cluster->sim) ? ring_unref(next) : next;
}
