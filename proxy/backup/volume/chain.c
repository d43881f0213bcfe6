/* proxy/backup/volume/chain.c - keeps the chain of a sealed backup short and its objects mostly in use.
 *
 * Objects are never rewritten, so one that holds a single current block has to stay. Each backup therefore *retires*
 * a little: it stores again what is still current of old backups that are mostly outdated. The plan depends only on
 * the parent's manifest, so a resumed backup arrives at the same one. Its objects may still differ, because
 * batch_choose_rewrites() also depends on whether the changes are known. */
#include "proxy/backup/volume/private.h"

enum {
    RETIRE_SHARE = 500, /* Of the disk's size, in one backup: 0.2%. */
    SPARSE_SHARE = 4,   /* A backup is retired when less than a quarter of its bytes is current. */
    CROWDED_LINKS = 900,
    CROWDED_RETIRES = 2 /* Whatever they cost. More than one, so that the chain shrinks. */
};
_Static_assert((int)CROWDED_LINKS < (int)BACKUP_CHAIN_MAX, "a chain keeps a free place");

/* The place of the backup with the fewest current bytes that is not planned yet; -1: there is none. */
static int cheapest(const struct manifest *m, const uint64_t *retire, bool only_sparse)
{
    int best = -1;

    for (uint32_t i = 0; i < m->chain_count; i++) {
        const struct backup_link *link = &m->chain[i];

        if (link->prefix.size == 0 || retire[i] || (only_sparse && link->live >= link->stored / SPARSE_SHARE))
            continue;
        if (best < 0 || link->live < m->chain[best].live)
            best = (int)i;
    }
    return best;
}

static uint32_t parts_needed(const struct manifest *m, const struct backup_link *link)
{
    uint32_t count = 0;

    for (uint32_t part = 0; part < m->part_count; part++)
        count += needs_part(link->needs, part);
    return count;
}

void chain_plan(const struct manifest *parent, uint64_t ret_retire[BACKUP_CHAIN_MAX])
{
    uint64_t budget = parent->size / RETIRE_SHARE;
    uint32_t links = 0;

    memset(ret_retire, 0, BACKUP_CHAIN_MAX * sizeof *ret_retire);
    for (uint32_t i = 0; i < parent->chain_count; i++)
        links += parent->chain[i].prefix.size > 0;

    for (uint32_t forced = links > CROWDED_LINKS ? CROWDED_RETIRES : 0; forced || budget;) {
        int at = cheapest(parent, ret_retire, forced == 0);
        if (at < 0)
            return;
        const struct backup_link *link = &parent->chain[at];
        if (forced == 0 && link->live > budget) {
            uint32_t parts = parts_needed(parent, link);
            ret_retire[at] = parts ? budget / parts : 0;
            return;
        }
        ret_retire[at] = RETIRE_WHOLE;
        budget -= link->live < budget ? link->live : budget;
        forced -= forced > 0;
    }
}

void chain_count(struct manifest *manifest, const struct part_index *index, uint16_t holder)
{
    manifest->chain[holder].live += part_index_bytes(index->count);
    link_need(&manifest->chain[holder], index->number);
    for (const struct chunk_entry *e = index->entry; e < index->entry + index->count; e++) {
        manifest->chain[e->backup].live += e->size * block_count(e->live) / block_count(e->stored) + 1;
        link_need(&manifest->chain[e->backup], index->number);
    }
}

void chain_trim(struct manifest *manifest)
{
    manifest->chain[manifest->self].stored = manifest->stored_bytes;
    for (uint32_t i = 0; i < manifest->chain_count; i++) {
        if (manifest->chain[i].live == 0 && i != manifest->self)
            manifest->chain[i] = (struct backup_link){0};
    }
    while (manifest->chain[manifest->chain_count - 1].prefix.size == 0)
        manifest->chain_count--;
}

uint64_t chain_needed_bytes(const struct manifest *manifest)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < manifest->chain_count; i++)
        bytes += manifest->chain[i].live;
    return bytes;
}
