/* ring/tier_limit.c - shares of the tiers when failure domains take priority over weights.
 *
 * Each level gets the lowest limit on the replicas of a partition in one domain that the devices can meet.
 * Within those limits all devices fill at the same rate per unit of weight, so no more capacity is given up
 * than the limits cost. */
#include <math.h>

#include "ring/tier.h"

enum {
    QUORUM_DOMAINS = 3, /* With fewer, one domain holds half of the replicas whatever is done. */
    BISECTIONS = 64     /* Narrow any range of rates to the precision of a double. */
};
static const double RATE_MIN = 0x1p-64, RATE_MAX = 0x1p80; /* Weights differ by less than 2^60. */

static double held(const struct tiers *tiers, const struct tier *tier, double rate);

static double held_by_children(const struct tiers *tiers, const struct tier *tier, double rate)
{
    double sum = 0;

    for (uint32_t i = 0; i < tier->children; i++)
        sum += held(tiers, &tiers->tier[tier->child + i], rate);
    return sum;
}

/* Replicas of the average partition in a tier whose devices take 'rate' times their share, within limits. */
static double held(const struct tiers *tiers, const struct tier *tier, double rate)
{
    double wanted = tier->level == TIER_DEVICE ? tier->share * rate : held_by_children(tiers, tier, rate);

    return fmin(wanted, tiers->limit[tier->level]);
}

static uint32_t domains_with_weight(const struct tiers *tiers, int level)
{
    uint32_t count = 0;

    for (uint32_t i = tiers->level[level]; i < tiers->level[level + 1]; i++)
        count += tiers->tier[i].able > 0;
    return count;
}

/* With a witness, two zones are enough. */
static bool can_lose_one(const struct tiers *tiers, int level)
{
    return domains_with_weight(tiers, level) + (level == TIER_ZONE && tiers->witness) >= QUORUM_DOMAINS;
}

static void tighten(struct tiers *tiers, int level)
{
    tiers->limit[level] = 1;
    while (tiers->limit[level] < tiers->limit[0] && held(tiers, tiers->tier, RATE_MAX) < tiers->limit[0])
        tiers->limit[level]++;
}

static void share_among_children(struct tiers *tiers, const struct tier *parent)
{
    double low = RATE_MIN, high = RATE_MAX;

    if (parent->children == 1) {
        tiers->tier[parent->child].dispersed = parent->dispersed;
        return;
    }
    for (int i = 0; i < BISECTIONS; i++) {
        double rate = sqrt(low * high);

        if (held_by_children(tiers, parent, rate) < parent->dispersed)
            low = rate;
        else
            high = rate;
    }
    for (uint32_t i = parent->child; i < parent->child + parent->children; i++)
        tiers->tier[i].dispersed = held(tiers, &tiers->tier[i], high);
}

void tiers_disperse_within_limits(struct tiers *tiers)
{
    for (int level = 0; level < TIER_DEVICE; level++)
        tiers->limit[level] = (uint32_t)ceil(tiers->tier[0].dispersed);
    tiers->limit[TIER_DEVICE] = 1;

    /* Wide domains first, except those too few to survive a loss: evening out two zones must not crowd a host. */
    for (int level = TIER_REGION; level < TIER_DEVICE; level++)
        if (can_lose_one(tiers, level))
            tighten(tiers, level);
    for (int level = TIER_REGION; level < TIER_DEVICE; level++)
        if (!can_lose_one(tiers, level))
            tighten(tiers, level);

    for (uint32_t i = 0; i < tiers->level[TIER_DEVICE]; i++)
        share_among_children(tiers, &tiers->tier[i]);
}
