/* proxy/block/disk/retained.c - see retained.h. */
#include "proxy/block/disk/retained.h"

#include <assert.h>
#include <stdlib.h>

#include "base/mutant.h"

int retained_add(struct retained *retained, const struct retained_charge *charge)
{
    for (uint32_t i = 0; i < retained->count; i++)
        if (memcmp(&retained->charge[i].snapshot, &charge->snapshot, sizeof charge->snapshot) == 0) {
            retained->charge[i].blocks += charge->blocks;
            return 0;
        }
    struct retained_charge *larger = realloc(retained->charge, (retained->count + 1) * sizeof *larger);
    if (!larger)
        return -ENOMEM;
    retained->charge = larger;
    retained->charge[retained->count++] = *charge;
    return 0;
}

static int set_charges(void *ctx, bool exists, struct head *head, struct error *err)
{
    const struct retained *retained = ctx;

    (void)exists;
    (void)err;
    head->retained_known = true;
    head->released = 0;
    for (uint32_t i = 0; i < retained->count; i++) {
        const struct retained_charge *charge = &retained->charge[i];
        int at = snapshot_at(head, &charge->snapshot);

        if (at < 0 || (charge->whole && head->retained[at] == RETAINED_RELEASED))
            head->released += charge->blocks;
        else
            head->retained[at] = charge->blocks;
    }
    return 0;
}

int retained_store(struct disk *disk, struct retained *retained, struct error *err)
{
    if (retained->count == 0 && disk->head.retained_known && disk->head.released == 0)
        return 0;
    disk->usage.releases = disk->head.releases - 1; /* The scan stays due until its usage is stored too. */
    return own_head_update(disk, set_charges, retained, disk_call_deadline(disk->service), err);
}

void retained_release(struct head *head, uint32_t index)
{
    assert(index < head->snapshot_count);
    if (!head->retained_known) /* Only a scan can tell what the snapshot retained. */
        head->releases++;
    if (head->retained[index] != RETAINED_RELEASED && !named_mutant("disk-release-uncounted"))
        head->released += head->retained[index];
    head->retained[index] = RETAINED_RELEASED;
}

void retained_remove(struct head *head, uint32_t index)
{
    retained_release(head, index);
    memmove(head->retained + index, head->retained + index + 1,
            (head->snapshot_count - index - 1) * sizeof *head->retained);
}

uint64_t retained_count_released(const struct head *head, const struct head_usage *usage)
{
    return head->retained_known && head->released < usage->snapshot ? head->released : usage->snapshot;
}
