/* proxy/block/disk/wear.c - keeps what is written for a disk in proportion to what its clients write.
 *
 * Clients' writes earn a budget, and all that goes to the drives for the disk is charged to it. Work that durability or
 * the space bounds need may overdraw the budget. Defragmenting gets what is left. The head stores the budget, so
 * reopening a disk earns nothing. Counts are in blocks, before copies or parity. */
#include "base/counter.h"
#include "base/mutant.h"
#include "proxy/block/disk/private.h"
#include "storage/device/mutant.h"

COUNTER(disk_drive_write_bytes,
        "Bytes of journals, segments, maps and bundles written for virtual disks, before copies or parity.");

enum {
    EARNED_PER_BLOCK = 6,  /* Of the bound of 8, the rest is for rows and the drives' own records. */
    COPIES_PER_FREED = 6,  /* What the cleaner pays at rest when garbage is spread evenly, ... */
    ROUND_COPIES_PART = 2, /* ... though a round copies only about this fraction of the needed data. */
    SAVED_TIMES = 4        /* Savings and debts end at this multiple of the needed data. */
};

static int64_t budget_limit(const struct disk *disk)
{
    return (int64_t)(SAVED_TIMES * (disk->usage.needed + disk->service->o.limits.dead_blocks));
}

/* Writes that leave the disk in order only pay their way. Otherwise filling a disk would pay for rewriting it several
 * times after a few small writes. */
static void limit_savings(struct disk *disk)
{
    int64_t most = (int64_t)(disk->usage.unordered * EARNED_PER_BLOCK);

    if (most > budget_limit(disk))
        most = budget_limit(disk);
    if (disk->usage.budget > most)
        disk->usage.budget = most;
}

void wear_note_write(struct disk *disk, uint64_t first, uint64_t blocks)
{
    if (blocks < DIRECT_BLOCKS && first != disk->cleaner.write_end)
        disk->usage.unordered += blocks;
    disk->cleaner.write_end = first + blocks;
    disk->usage.budget += (int64_t)(blocks * EARNED_PER_BLOCK);
    limit_savings(disk);
}

void wear_charge(struct disk *disk, uint64_t blocks)
{
    if (named_mutant("disk-writes-uncounted"))
        return;
    counter_add(disk_drive_write_bytes, blocks * BLOCK_BYTES);
    disk->usage.budget -= (int64_t)blocks;
    if (disk->usage.budget < -budget_limit(disk))
        disk->usage.budget = -budget_limit(disk);
}

/* A journal pads each append to whole blocks. The batch's place in a segment is set aside until the draft is packed. */
void wear_charge_batch(struct disk *disk, const struct batch *batch)
{
    wear_charge(disk, batch->blocks + batch->records.size / BLOCK_BYTES + 1);
    disk->usage.budget -= batch->blocks;
}

void wear_note_packed(struct disk *disk, const struct draft *draft)
{
    disk->usage.budget += draft->blocks;
}

void wear_note_defragmented(struct disk *disk, uint64_t unordered)
{
    disk->usage.unordered -= unordered < disk->usage.unordered ? unordered : disk->usage.unordered;
    limit_savings(disk);
}

/* A moved block leaves garbage, so the budget must also cover the cleaning that follows. */
bool wear_allows_moves(const struct disk_service *s, const struct head_usage *usage, uint64_t blocks)
{
    uint64_t garbage = usage->garbage + usage->changed + blocks;
    uint64_t allowed = clean_allowance_at_rest(s, usage->needed);
    uint64_t cleaning = garbage > allowed ? (garbage - allowed) * COPIES_PER_FREED : 0;

    if (cleaning > usage->needed / ROUND_COPIES_PART)
        cleaning = usage->needed / ROUND_COPIES_PART;
    return usage->budget > (int64_t)(blocks + cleaning) || mutant(MUTANT_DISK_MOVES_UNPAID);
}
