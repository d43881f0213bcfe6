/* ring/outage.c - may the replicas of drives that stay down be rebuilt on the others? */
#include "ring/outage.h"

#include <stdlib.h>
#include <string.h>

enum { TRIAL_ROUNDS_MAX = RING_SET_MAX /* A round moves one replica of a partition. */ };

static bool drive_up(void *ctx, uint16_t id)
{
    return ((const struct outage *)ctx)->drives[id].up;
}

/* Many drives at once are more likely a power or network failure than lost data. */
static int check_extent(const struct outage *outage, const struct builder *builder, struct error *err)
{
    const char *host = NULL;
    unsigned drives = 0, down = 0;
    bool one_host = true;

    for (uint32_t id = 0; id < builder_device_end(builder); id++) {
        const struct ring_device *device = builder_device(builder, (uint16_t)id);

        if (!device || device->weight == 0)
            continue;
        drives++;
        if (outage->drives[id].up)
            continue;
        down++;
        one_host = one_host && (!host || strcmp(host, device->host) == 0);
        host = device->host;
    }
    if (one_host || down * 100 <= drives * outage->max_percent)
        return 0;
    return error_set(err, -E_CONFLICT, "%u of %u drives are down, which is over the limit of %u%%", down,
                     drives, outage->max_percent);
}

static int run_trial(const struct outage *outage, const struct ring *before, struct builder *trial,
                     struct ring **ret_after, struct error *err)
{
    struct builder_rebalance how = {.seed = ring_epoch(outage->ring), .ignore_min_part_hours = true};
    struct builder_moves moves = {.moved = 1};
    int rc = builder_follow(trial, before, err);

    for (uint32_t id = 0; id < builder_device_end(trial); id++)
        if (outage->drives[id].out)
            builder_vacate(trial, (uint16_t)id);
    if (rc == 0)
        rc = class_confine(trial, &outage->class_rule, NULL);
    for (int round = 0; rc == 0 && round < TRIAL_ROUNDS_MAX && moves.moved + moves.placed > 0; round++)
        rc = builder_rebalance(trial, &how, &moves, err);
    if (rc == -E_UNAVAILABLE)
        return error_set(err, -E_CONFLICT, "fewer than %u drives would remain", ring_width(before));
    return rc ? rc : ring_make(trial, 1, NULL, ret_after, err);
}

static int check_domains(const struct outage *outage, const struct ring *before, const struct ring *after,
                         struct error *err)
{
    static const char *const names[] = {
        [RING_REGION] = "regions", [RING_ZONE] = "zones", [RING_HOST] = "hosts"};
    struct ring_tolerance had = ring_tolerance(before, outage->losses, NULL);
    struct ring_tolerance has = ring_tolerance(after, outage->losses, NULL);

    for (int kind = RING_HOST; kind >= RING_REGION; kind--)
        if (had.domains[kind] > 0 && has.domains[kind] == 0)
            return error_set(err, -E_CONFLICT,
                             "too few %s with enough drives would remain to keep the replicas apart",
                             names[kind]);
    return 0;
}

static void add_slots(const struct ring *ring, int32_t each, int32_t *slots)
{
    for (uint32_t partition = 0; partition < ring_partitions(ring); partition++) {
        struct ring_set set;

        ring_lookup(ring, partition, &set);
        for (unsigned i = 0; i < set.count; i++)
            slots[set.device[i]] += each;
    }
}

/* Drives don't say which ring their data belongs to, so each ring is judged as if it had all of it. That also
 * covers the other rings, whose rebuilds go to the same drives. */
static int check_space(const struct outage *outage, const struct ring *before, const struct ring *after,
                       struct error *err)
{
    uint32_t end =
        ring_device_end(before) > ring_device_end(after) ? ring_device_end(before) : ring_device_end(after);
    int32_t *freed = calloc(end + 1u, sizeof *freed); /* Slots; negative for a drive that gains some. */
    double bytes = 0, slots = 0;
    int rc = 0;

    if (!freed)
        return error_set(err, -ENOMEM, "no memory for %u drives", end);
    add_slots(before, 1 << (ring_part_power(after) - ring_part_power(before)), freed);
    for (uint32_t id = 0; id < end; id++) {
        if (!outage->drives[id].up || freed[id] == 0)
            continue;
        bytes += (double)outage->drives[id].stored_bytes;
        slots += freed[id];
    }
    add_slots(after, -1, freed);
    for (uint32_t id = 0; id < end && rc == 0 && bytes > 0; id++) {
        const struct outage_drive *drive = &outage->drives[id];
        double left = (double)drive->free_bytes + freed[id] * bytes / slots;

        if (drive->up && freed[id] < 0 && left * 100 < (double)drive->size_bytes * OUTAGE_FREE_PERCENT)
            rc = error_set(err, -E_CONFLICT, "drive %u would be more than %d%% full", id,
                           100 - OUTAGE_FREE_PERCENT);
    }
    free(freed);
    return rc;
}

static int check_rebuild(const struct outage *outage, const struct ring *before, struct builder *trial,
                         struct error *err)
{
    struct ring_drives drives = {.ctx = (void *)outage, .up = drive_up};
    struct ring *after = NULL;

    if (!outage->empty && ring_tolerance(before, outage->losses, &drives).unavailable)
        return error_set(err, -E_CONFLICT, "some partitions have too few replicas left to rebuild from");
    int rc = run_trial(outage, before, trial, &after, err);
    if (rc == 0 && !outage->empty)
        rc = check_domains(outage, before, after, err);
    if (rc == 0 && !outage->empty)
        rc = check_space(outage, before, after, err);
    ring_unref(after);
    return rc;
}

int outage_check(const struct outage *outage, struct builder *trial, struct error *err)
{
    struct ring *before = NULL; /* Where the data is for certain: a round under way may be taken back. */
    int rc = check_extent(outage, trial, err);

    if (rc == 0)
        rc = ring_undo(outage->ring, ring_epoch(outage->ring) + 1, &before, err);
    if (rc == 0)
        rc = check_rebuild(outage, before, trial, err);
    ring_unref(before);
    return rc;
}

int outage_check_space(const struct outage *outage, struct builder *trial, struct error *err)
{
    struct ring *after = NULL;
    int rc = run_trial(outage, outage->ring, trial, &after, err);

    if (rc == 0)
        rc = check_space(outage, outage->ring, after, err);
    ring_unref(after);
    return rc;
}
