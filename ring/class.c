/* ring/class.c - see class.h.
 *
 * Picks drives for one sample partition, those of the class first. The limits on domains are nested, so a
 * greedy choice finds the most replicas that the class can hold. */
#include "ring/class.h"

#include <math.h>
#include <stdlib.h>

#include "ring/rooms.h"
#include "ring/tier.h"

enum { POLICY_DOMAINS = 3 /* The fewest of which one can fail while a majority of the replicas stays. */ };
static const double WEIGHT_MIN = 1e-6; /* That a builder takes. */
/* Of all that one host lends. It is so low that they get only the replicas that the limits force on them. */
static const double BORROWED_WEIGHT = 1e-4;

struct domain {
    unsigned picked; /* Replicas of the sample partition. */
    bool used;       /* It has a drive that keeps a weight. */
    bool lends;      /* Of a host: its drives of other classes keep one. */
    double other_weight;
};

struct choice {
    const struct class_rule *rule;
    const struct ring_device **drive; /* Those with weight, and the witness, by rising id. */
    uint32_t drives, same, other;
    unsigned replicas, borrowed;
    struct tiers tiers;
    struct domain *domain; /* By tier; the first is the whole ring. */
};

enum class_match class_match(const struct class_rule *rule, uint32_t id)
{
    return id < rule->end ? rule->match[id] : CLASS_UNKNOWN;
}

bool class_is_borrowed(const struct ring_device *drive)
{
    return drive && drive->weight > 0 && drive->weight <= BORROWED_WEIGHT;
}

static bool is_other(const struct choice *c, uint32_t drive)
{
    return c->drive[drive]->weight > 0 && class_match(c->rule, c->drive[drive]->id) == CLASS_OTHER;
}

static struct domain *domain_of(const struct choice *c, uint32_t drive, int level)
{
    return &c->domain[c->tiers.tier[tier_leaf(&c->tiers, c->drive[drive]->id)].above[level]];
}

/* A policy's data must not spill onto another class merely because that has more machines. */
static unsigned limit_of(const struct choice *c, int level)
{
    unsigned best = c->tiers.limit[level], enough = (c->replicas + POLICY_DOMAINS - 1) / POLICY_DOMAINS;

    /* Two domains tolerate no outage, but a copy in the second still outlives the first. */
    if (c->rule->index || best > c->rule->losses)
        return best;
    if (enough > c->rule->losses)
        enough = c->rule->losses;
    return best > enough ? best : enough;
}

static bool pick(struct choice *c, uint32_t drive)
{
    for (int level = 0; level < TIER_DEVICE; level++)
        if (domain_of(c, drive, level)->picked >= limit_of(c, level))
            return false;
    for (int level = 0; level < TIER_DEVICE; level++)
        domain_of(c, drive, level)->picked++;
    return true;
}

static void use(struct choice *c, uint32_t drive)
{
    for (int level = 0; level < TIER_DEVICE; level++)
        domain_of(c, drive, level)->used = true;
    if (!is_other(c, drive))
        return;
    domain_of(c, drive, TIER_HOST)->lends = true;
    c->borrowed++;
}

/* With the replicas spread evenly over so many domains. */
static unsigned domains_tolerated(const struct choice *c, uint32_t domains)
{
    unsigned lost = 0;

    for (uint32_t failed = 0; failed < domains; failed++) {
        lost += c->replicas / domains + (failed < c->replicas % domains);
        if (lost > c->rule->losses)
            return failed;
    }
    return 0;
}

/* The same limit may tolerate less: seven replicas survive two of six hosts, but only one of four. */
static bool is_narrower(const struct choice *c)
{
    for (int level = TIER_REGION; level < TIER_DEVICE; level++) {
        uint32_t first = c->tiers.level[level], end = c->tiers.level[level + 1], used = 0;

        for (uint32_t tier = first; tier < end; tier++)
            used += c->domain[tier].used;
        if (domains_tolerated(c, used) < domains_tolerated(c, end - first))
            return true;
    }
    return false;
}

static void choose(struct choice *c)
{
    for (uint32_t i = 0; i < c->drives; i++) {
        if (is_other(c, i) || c->drive[i]->weight == 0)
            continue;
        pick(c, i);
        use(c, i);
    }
    for (uint32_t i = 0; i < c->drives; i++) {
        if (!is_other(c, i))
            continue;
        domain_of(c, i, TIER_HOST)->other_weight += c->drive[i]->weight;
        if (pick(c, i))
            use(c, i);
    }
}

static void set_weights(const struct choice *c, struct builder *builder)
{
    for (uint32_t i = 0; i < c->drives; i++) {
        if (!is_other(c, i))
            continue;
        const struct domain *host = domain_of(c, i, TIER_HOST);
        double weight = BORROWED_WEIGHT * (c->drive[i]->weight / host->other_weight);

        builder_set_weight(builder, c->drive[i]->id, host->lends ? fmax(weight, WEIGHT_MIN) : 0, NULL);
    }
    builder_set_overload(builder, BUILDER_OVERLOAD_AUTO, NULL);
}

static int confine(struct choice *c, struct builder *builder, struct class_fit *ret_fit)
{
    int rc = tiers_init(&c->tiers, c->drive, c->drives, c->replicas, BUILDER_OVERLOAD_AUTO, NULL);

    if (rc)
        return rc == -E_UNAVAILABLE ? 0 : rc; /* The rebalance reports too few drives. */
    c->domain = calloc(c->tiers.count, sizeof *c->domain);
    if (!c->domain) {
        tiers_done(&c->tiers);
        return -ENOMEM;
    }
    choose(c);
    ret_fit->borrowed = c->borrowed;
    ret_fit->confined = !c->rule->index || (c->borrowed <= c->rule->losses && !is_narrower(c));
    if (ret_fit->confined)
        set_weights(c, builder);
    free(c->domain);
    tiers_done(&c->tiers);
    return 0;
}

/* The witness holds one replica of every row, whatever its weight, and nothing else. */
static void place_witness(struct builder *builder, const struct ring_device *witness, bool index)
{
    if (!index || builder_options(builder)->replicas < POLICY_DOMAINS)
        builder_set_weight(builder, witness->id, 0, NULL);
    builder_set_overload(builder, BUILDER_OVERLOAD_AUTO, NULL);
}

int class_confine(struct builder *builder, const struct class_rule *rule, struct class_fit *ret_fit)
{
    struct choice c = {.rule = rule, .replicas = (unsigned)ceil(builder_options(builder)->replicas)};
    struct class_fit fit = {0};
    int rc = 0;

    c.drive = calloc(builder_device_end(builder) + 1u, sizeof(struct ring_device *));
    if (!c.drive)
        return -ENOMEM;
    for (uint32_t id = 0; id < builder_device_end(builder); id++) {
        const struct ring_device *drive = builder_device(builder, (uint16_t)id);

        if (!drive || (drive->weight == 0 && !ring_is_witness(drive)))
            continue;
        c.drive[c.drives++] = drive;
        if (ring_is_witness(drive)) {
            place_witness(builder, drive, rule->index);
            fit.witness = true;
        }
        if (drive->weight == 0)
            continue;
        c.other += class_match(rule, id) == CLASS_OTHER;
        c.same += class_match(rule, id) == CLASS_SAME;
    }
    if (c.other && c.same)
        rc = confine(&c, builder, &fit);
    else if (c.other)
        fit.borrowed = c.replicas;
    free(c.drive);
    if (rc == 0 && ret_fit)
        *ret_fit = fit;
    return rc;
}
