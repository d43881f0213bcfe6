/* tools/sim/disks_removal.c - see disks_removal.h. */
#include "tools/sim/disks_removal.h"

#include "proxy/block/disk/relocate.h"
#include "storage/blob/blob_store.h"
#include "tools/sim/disks.h"

enum { STEPS_A_REMOVAL = 300, STEPS_A_MOVE = 15, HELD_PAGE = 256 };

WAITS static int go_on(void *ctx, uint64_t moved_bytes, uint64_t cost)
{
    (void)ctx;
    (void)moved_bytes;
    (void)cost;
    return 0;
}

WAITS static int relocate(struct run *run, struct life *life, const struct policy *from, uint32_t disk)
{
    struct disk_relocation how = {.from = from, .visited = go_on};
    struct error err = {0};
    int rc = disk_relocate(life->disks, &disks_of(run)->disk[disk].id, &how, &err);

    sim_note(&run->cluster.sim, "  node %u: disk %u leaves %s: %s %s", life->node->id, disk, from->name,
             error_name(rc), rc ? err.text : "");
    return rc;
}

void disks_removal_step(struct run *run, struct life *life, uint32_t client)
{
    struct policy *policy = &run->cluster.policy[rng_below(run_rng(run), run->cluster.policies - 1)];

    if (rng_chance(run_rng(run), 1, STEPS_A_REMOVAL))
        policy->successor = policy + 1;
    if (!policy->successor || !rng_chance(run_rng(run), 1, STEPS_A_MOVE))
        disks_step(run, life, client);
    else if (disk_service_drain(life->disks, policy) == 0)
        (void)relocate(run, life, policy, (uint32_t)rng_below(run_rng(run), disks_of(run)->disk_count));
}

WAITS static int destroy(struct life *holder, const struct policy *policy)
{
    struct blob_held held[HELD_PAGE];
    uint8_t from[BLOB_ID_BYTES] = {0};
    int rc = 0;

    for (bool more = true; more && rc == 0;) {
        uint32_t count = 0, chunks;

        rc = blob_store_survey(holder->device->blobs, from, HELD_PAGE, held, &count, &more);
        for (uint32_t i = 0; i < count && rc == 0; i++) {
            memcpy(from, held[i].blob, sizeof from);
            if (held[i].kind.policy == policy->index + 1)
                rc = blob_store_delete(holder->device->blobs, from, &chunks);
        }
    }
    return rc;
}

WAITS static int finish_removal(struct run *run, struct life *life, struct policy *policy)
{
    int rc = 0;

    policy->successor = policy + 1;
    disks_leave(run, true);
    for (uint32_t i = 0; i < disks_of(run)->disk_count && rc == 0; i++)
        rc = relocate(run, life, policy, i);
    for (uint32_t i = 1; i <= run->scenario->options.nodes && rc == 0; i++) {
        struct life *holder = run->cluster.node[i].life;

        if (holder && holder->up && holder->device->state == DEVICE_IN_SERVICE)
            rc = destroy(holder, policy);
    }
    policy->removed = rc == 0;
    return rc;
}

int disks_removal_verify(struct run *run, struct life *life, uint32_t number)
{
    int rc = jobs_finish(run, life);

    for (uint32_t i = 0; i + 1 < run->cluster.policies && rc == 0; i++)
        if (!run->cluster.policy[i].removed)
            rc = finish_removal(run, life, &run->cluster.policy[i]);
    return rc ? rc : disks_verify(run, life, number);
}
