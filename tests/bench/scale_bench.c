/* How clusters of 10 to 10,000 devices fare: size of their rings, time to rebuild a device, years until data is lost.
 *
 * Sets of devices come from the real builder. Years are counted by simulation: devices and whole hosts fail at random, what
 * they held is rebuilt by all others together, the partitions with the fewest fragments left first; data is lost when a partition
 * has too few. Since that takes ages, failures during a rebuild are drawn as if they were frequent, and each run counts as much
 * as it is likely (importance sampling by failure biasing; P. Shahabuddin, "Importance sampling for the simulation of highly reliable
 * Markovian systems", Management Science 40(3), 1994). One run is a cycle from "all whole" to "all whole again" or to a loss; the mean time
 * to a loss is the mean length of a cycle through the chance of a loss in it.
 *
 *   scale_bench [CYCLES [MB_S]]        (200000; 50: what each device gives to a rebuild, in MB/s)
 *
 * Prints one JSON object a line; docs/design/scale.md says what they mean. The first two lines compare the method with plain counting, on
 * devices so bad that both can see losses. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ring/builder.h"

#define YEAR_S (365.25 * 24 * 3600)
enum { LOSSES_MAX = 8 };

struct shape {
    const char *name;
    unsigned    fragments, spare;     /* 'spare' may be missing. */
};

struct plan {
    uint32_t devices, per_host;
    uint8_t  part_power;
    double   device_bytes;            /* Stored on each. */
    double   rebuild_bytes_s;         /* That a device gives to rebuilding. */
    double   notice_s;                /* Before a rebuild begins. */
    double   device_losses, host_losses;   /* A year, of one. */
};

struct world {
    struct plan  plan;
    struct shape shape;
    uint32_t     partitions, hosts;
    uint16_t    *set;                 /* Slot r of partition p: p * fragments + r. */
    uint32_t    *held, *held_from;    /* Places in 'set' where a device is. */
    uint16_t    *missing;             /* A bit for each fragment, by partition. */
    uint32_t    *queue[LOSSES_MAX];            /* Partitions that miss i + 1 fragments; rebuilt from the end. */
    uint32_t     queued[LOSSES_MAX];
    uint64_t     random;
};

static double draw(struct world *w)   /* (0, 1) */
{
    w->random ^= w->random << 13;
    w->random ^= w->random >> 7;
    w->random ^= w->random << 17;
    return ((double)(w->random >> 11) + 0.5) / 9007199254740992.0;
}

static void *need(void *memory)
{
    if (!memory) {
        fprintf(stderr, "scale_bench: no memory\n");
        exit(1);
    }
    return memory;
}

static void check(int rc, const struct error *err)
{
    if (rc) {
        fprintf(stderr, "scale_bench: %s\n", err->text);
        exit(1);
    }
}

/* --- The ring. --- */

static struct builder *build(const struct plan *plan, const struct shape *shape)
{
    struct builder_options   options = { .part_power = plan->part_power, .replicas = shape->fragments, .hash_seed = 1 };
    struct builder_rebalance how = { .now = 1700000000, .seed = 1, .ignore_min_part_hours = true };
    struct builder          *b;
    struct error             err;
    char                     host[24], name[12];

    check(builder_new(&options, &b, &err), &err);
    for (uint32_t i = 0; i < plan->devices; i++) {
        uint32_t           h = i / plan->per_host;
        struct ring_device d = { .id = (uint16_t)i, .port = 6200, .region = 1, .zone = h % 5, .weight = 100, .host = host, .name = name };

        snprintf(host, sizeof host, "host%u", h);
        snprintf(name, sizeof name, "d%u", i % plan->per_host);
        check(builder_add(b, &d, NULL, &err), &err);
    }
    check(builder_rebalance(b, &how, NULL, &err), &err);
    return b;
}

static size_t ring_bytes(const struct builder *b)
{
    struct ring *ring;
    struct error err;
    uint8_t     *data;
    size_t       size;

    check(ring_make(b, 1, NULL, &ring, &err), &err);
    check(ring_encode(ring, &data, &size, &err), &err);
    free(data);
    ring_unref(ring);
    return size;
}

static void world_init(struct world *w, const struct plan *plan, const struct shape *shape, const struct builder *b)
{
    uint32_t n = UINT32_C(1) << plan->part_power, slots = n * shape->fragments, *filled;

    *w = (struct world) { .plan = *plan, .shape = *shape, .partitions = n, .random = 0x9e3779b97f4a7c15 };
    w->hosts = (plan->devices + plan->per_host - 1) / plan->per_host;
    w->set = need(calloc(slots, sizeof *w->set));
    w->missing = need(calloc(n, sizeof *w->missing));
    w->held = need(calloc(slots, sizeof *w->held));
    w->held_from = need(calloc(plan->devices + 1, sizeof *w->held_from));
    filled = need(calloc(plan->devices, sizeof *filled));
    for (unsigned i = 0; i <= shape->spare; i++)
        w->queue[i] = need(calloc(n, sizeof *w->queue[i]));
    for (uint32_t p = 0; p < n; p++) {
        uint16_t device[RING_SET_MAX];

        builder_set(b, p, device);
        for (unsigned r = 0; r < shape->fragments; r++) {
            w->set[p * shape->fragments + r] = device[r];
            w->held_from[device[r] + 1]++;
        }
    }
    for (uint32_t d = 0; d < plan->devices; d++)
        w->held_from[d + 1] += w->held_from[d];
    for (uint32_t s = 0; s < slots; s++)
        w->held[w->held_from[w->set[s]] + filled[w->set[s]]++] = s;
    free(filled);
}

static void world_done(struct world *w)
{
    free(w->set);
    free(w->missing);
    free(w->held);
    free(w->held_from);
    for (int i = 0; i < LOSSES_MAX; i++)
        free(w->queue[i]);
}

/* --- Failures and rebuilding. --- */

/* False: a partition has too few fragments. What was rebuilt is taken to lie where the lost device was. */
static bool lose_device(struct world *w, uint32_t device)
{
    for (uint32_t i = w->held_from[device]; i < w->held_from[device + 1]; i++) {
        uint32_t p = w->held[i] / w->shape.fragments, bit = UINT32_C(1) << w->held[i] % w->shape.fragments;
        unsigned missing = (unsigned)__builtin_popcount(w->missing[p]);

        if (w->missing[p] & bit)
            continue;
        if (missing == w->shape.spare)
            return false;
        w->missing[p] = (uint16_t)(w->missing[p] | bit);
        w->queue[missing][w->queued[missing]++] = p;
    }
    return true;
}

/* The partitions with the fewest fragments. NULL: all are whole. */
static const uint32_t *endangered(const struct world *w, uint32_t *ret_count)
{
    for (int i = (int)w->shape.spare; i >= 0; i--)
        if (w->queued[i]) {
            *ret_count = w->queued[i];
            return w->queue[i];
        }
    return NULL;
}

/* A device, or a host ('unit' devices). Half of the time one that holds what is most endangered; '*weight' makes up for it. */
static uint32_t choose(struct world *w, uint32_t unit, uint32_t units, bool biased, double *weight)
{
    uint32_t        count = 0, chosen = (uint32_t)(draw(w) * units), hits = 0, all = 0;
    const uint32_t *most = biased ? endangered(w, &count) : NULL;

    if (!most)
        return chosen;
    if (draw(w) < 0.5)
        for (;;) {
            uint32_t p = most[(uint32_t)(draw(w) * count)], r = (uint32_t)(draw(w) * w->shape.fragments);
            if (w->missing[p] >> r & 1)
                continue;
            chosen = w->set[p * w->shape.fragments + r] / unit;
            break;
        }
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t r = 0; r < w->shape.fragments; r++)
            if (!(w->missing[most[i]] >> r & 1)) {
                all++;
                hits += w->set[most[i] * w->shape.fragments + r] / unit == chosen;
            }
    *weight *= 1.0 / units / (0.5 / units + 0.5 * hits / all);
    return chosen;
}

enum { HOSTS_PERCENT = 20 };   /* Of the failures that are drawn when they are biased. */

static bool lose_something(struct world *w, bool biased, double *weight)
{
    double   devices = w->plan.device_losses * w->plan.devices, hosts = w->plan.host_losses * w->hosts;
    double   share = hosts / (devices + hosts), drawn = biased ? HOSTS_PERCENT / 100.0 : share;
    uint32_t host, end;

    if (draw(w) >= drawn) {
        *weight *= (1 - share) / (1 - drawn);
        return lose_device(w, choose(w, 1, w->plan.devices, biased, weight));
    }
    *weight *= share / drawn;
    host = choose(w, w->plan.per_host, w->hosts, biased, weight);
    end = (host + 1) * w->plan.per_host < w->plan.devices ? (host + 1) * w->plan.per_host : w->plan.devices;
    for (uint32_t d = host * w->plan.per_host; d < end; d++)
        if (!lose_device(w, d))
            return false;
    return true;
}

/* Seconds to rebuild one fragment of a partition when 'left' wait: a device writes one at a time. */
static double unit_s(const struct world *w, uint64_t left)
{
    double bytes = w->plan.device_bytes * w->plan.devices / ((double)w->partitions * w->shape.fragments);
    double writers = (double)(left < w->plan.devices - 1 ? left : w->plan.devices - 1);

    return bytes / (w->plan.rebuild_bytes_s * writers);
}

static uint64_t left_to_do(const struct world *w)
{
    uint64_t left = 0;

    for (unsigned i = 0; i <= w->shape.spare; i++)
        left += w->queued[i];
    return left;
}

/* Seconds until all is whole, if nothing more fails. */
static double rebuild_s(const struct world *w)
{
    uint64_t left = left_to_do(w), devices = w->plan.devices - 1;

    /* While more wait than devices can write they come at a steady rate; the last ones side by side. */
    return left > devices ? (double)(left - devices) * unit_s(w, left) + unit_s(w, 1) : left ? unit_s(w, 1) : 0;
}

static void rebuild_for(struct world *w, double seconds)
{
    uint64_t done = (uint64_t)((double)left_to_do(w) * (seconds / rebuild_s(w)));

    for (int i = (int)w->shape.spare; i >= 0 && done; i--)
        for (; w->queued[i] && done; done--) {
            uint32_t p = w->queue[i][--w->queued[i]];
            w->missing[p] = (uint16_t)(w->missing[p] & (w->missing[p] - 1));
        }
}

static void make_whole(struct world *w)
{
    for (unsigned i = 0; i <= w->shape.spare; i++) {
        for (uint32_t j = 0; j < w->queued[i]; j++)
            w->missing[w->queue[i][j]] = 0;
        w->queued[i] = 0;
    }
}

/* When the next failure comes, in seconds, if within 'left'; else a time beyond. Biased: half of the time soon, while the most endangered
 * partitions still wait, half of the time anywhere. */
static double next_failure(struct world *w, double rate, double left, bool biased, double *weight)
{
    uint32_t count = 0;
    double   next, soon = 1 / left, late = 1 / left;

    if (!biased)
        return -log(draw(w)) / rate;
    if (endangered(w, &count))
        soon = 1 / (w->plan.notice_s + (left - w->plan.notice_s) * count / (double)left_to_do(w));
    next = -log(draw(w)) / (draw(w) < 0.5 ? soon : late);
    if (next >= left)
        *weight *= exp(-rate * left) / (0.5 * exp(-soon * left) + 0.5 * exp(-late * left));
    else
        *weight *= rate * exp(-rate * next) / (0.5 * soon * exp(-soon * next) + 0.5 * late * exp(-late * next));
    return next;
}

struct result { double loss, error, years; };

static struct result count_losses(struct world *w, uint32_t cycles, bool biased)
{
    double rate = (w->plan.device_losses * w->plan.devices + w->plan.host_losses * w->hosts) / YEAR_S;
    double sum = 0, squares = 0, length = 0;

    for (uint32_t c = 0; c < cycles; c++) {
        double weight = 1, spent = 0;
        bool   whole = lose_something(w, biased, &weight);

        while (whole) {
            double left = w->plan.notice_s + rebuild_s(w), next = next_failure(w, rate, left, biased, &weight);

            spent += next < left ? next : left;
            if (next >= left)
                break;
            if (next > w->plan.notice_s)   /* Each failure makes all rebuilding wait anew: a little worse than it is. */
                rebuild_for(w, next - w->plan.notice_s);
            whole = lose_something(w, biased, &weight);
        }
        length += 1 / rate + spent * weight;
        if (!whole) {
            sum += weight;
            squares += weight * weight;
        }
        make_whole(w);
    }
    double mean = sum / cycles, spread = sqrt((squares / cycles - mean * mean) / cycles);
    return (struct result) { .loss = mean, .error = mean > 0 ? spread / mean : 0, .years = mean > 0 ? length / cycles / mean / YEAR_S : INFINITY };
}

/* Devices that fail three times a year and are rebuilt slowly: both ways must tell the same. */
static void compare(uint32_t cycles)
{
    struct plan     plan = { .devices = 100, .per_host = 10, .part_power = 12, .device_bytes = 11.2e12, .rebuild_bytes_s = 4e6, .notice_s = 900,
                             .device_losses = 3, .host_losses = 0.1 };
    struct shape    shape = { "replicated-3", 3, 2 };
    struct builder *b = build(&plan, &shape);

    for (int biased = 0; biased < 2; biased++) {
        struct world  w;
        struct result r;

        world_init(&w, &plan, &shape, b);
        r = count_losses(&w, biased ? cycles / 10 : cycles, biased);
        printf("{\"figure\": \"method\", \"biased\": %s, \"loss_a_failure\": %.3g, \"error\": %.2f}\n", biased ? "true" : "false", r.loss, r.error);
        world_done(&w);
    }
    builder_free(b);
}

int main(int argc, char **argv)
{
    static const struct shape shapes[] = { { "replicated-3", 3, 2 }, { "ec-4-2", 6, 2 }, { "ec-8-3", 11, 3 } };
    double                    rate = (argc > 2 ? strtod(argv[2], NULL) : 50) * 1e6;
    const struct plan         plans[] = {
        /* 16 TB devices, 70 of 100 full, 10 minutes until a device is marked out. */
        { 12, 1, 10, 11.2e12, rate, 600, 0.015, 0.001 },
        { 100, 10, 13, 11.2e12, rate, 600, 0.015, 0.001 },
        { 1000, 20, 16, 11.2e12, rate, 600, 0.015, 0.001 },
        { 10000, 20, 20, 11.2e12, rate, 600, 0.015, 0.001 },
    };
    uint32_t cycles = argc > 1 ? (uint32_t)strtoul(argv[1], NULL, 10) : 200000;

    compare(cycles);
    for (size_t i = 0; i < sizeof plans / sizeof *plans; i++)
        for (size_t j = 0; j < sizeof shapes / sizeof *shapes; j++) {
            struct builder *b;
            struct world    w;
            struct result   r;

            b = build(&plans[i], &shapes[j]);
            world_init(&w, &plans[i], &shapes[j], b);
            lose_device(&w, 0);
            double hours = (plans[i].notice_s + rebuild_s(&w)) / 3600;
            make_whole(&w);
            r = count_losses(&w, cycles, true);
            printf("{\"figure\": \"scale\", \"devices\": %u, \"policy\": \"%s\", \"partitions\": %u, \"ring_bytes\": %zu, \"rebuild_h\": %.2f, "
                   "\"years_to_loss\": %.3g, \"error\": %.2f}\n", plans[i].devices, shapes[j].name, w.partitions, ring_bytes(b), hours, r.years, r.error);
            fflush(stdout);
            world_done(&w);
            builder_free(b);
        }
    return 0;
}
