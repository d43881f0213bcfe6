/* proxy/backup/volume/batch.c - see batch.h. */
#include "proxy/backup/volume/batch.h"

#include <assert.h>
#include <stdlib.h>

enum {
    MIB = 1024 * 1024,
    GAP_MAX = BACKUP_CHUNK + BACKUP_SEAL_BYTES, /* Outdated bytes that cost less than another request. */
    RANGE_BYTES = 4 * MIB,
    BATCH_BYTES = 32 * MIB,
    GOOD_RANGE_BYTES = MIB,     /* A batch grows until its ranges have this average, ... */
    GOOD_PLAIN_BYTES = 16 * MIB /* ... or unpack to this one. */
};

/* --- Reading. --- */

static bool extends(const struct batch_range *range, const struct chunk_entry *e)
{
    uint32_t end = range->offset + range->size;

    return range->size < RANGE_BYTES && e->offset >= end && e->offset - end <= GAP_MAX;
}

static bool is_complete(const struct batch_plan *plan, uint64_t plain_bytes)
{
    if (plan->bytes >= BATCH_BYTES || plan->entries + BACKUP_CHUNK_BLOCKS > BATCH_ENTRIES_MAX ||
        plan->ranges + BACKUP_CHUNK_BLOCKS > BATCH_RANGES_MAX)
        return true;
    return (plan->bytes >= RANGE_BYTES && plan->bytes >= plan->ranges * GOOD_RANGE_BYTES) ||
           plain_bytes >= (uint64_t)plan->ranges * GOOD_PLAIN_BYTES;
}

void batch_plan(const struct chunk_entry *entry, uint32_t count, struct batch_plan *ret)
{
    struct batch_range *last[BACKUP_CHAIN_MAX] = {0};
    uint64_t plain_bytes = 0;

    ret->entries = ret->ranges = ret->bytes = 0;
    for (const struct chunk_entry *e = entry; e < entry + count; e++) {
        if (e > entry && e->chunk != e[-1].chunk && is_complete(ret, plain_bytes))
            return;
        assert(e->backup < BACKUP_CHAIN_MAX && ret->entries < BATCH_ENTRIES_MAX);
        struct batch_range *range = last[e->backup];
        if (range == NULL || !extends(range, e)) {
            range = last[e->backup] = &ret->range[ret->ranges++];
            *range = (struct batch_range){.offset = e->offset, .backup = e->backup};
        }
        uint32_t size = e->offset + e->size - range->offset;
        ret->bytes += size - range->size;
        range->size = size;
        ret->range_of[ret->entries++] = (uint16_t)(range - ret->range);
        plain_bytes += entry_plain_bytes(e);
    }
}

/* --- Rewriting. This is the greedy cleaning of a log-structured store, with a restore's ranges as segments. --- */

enum {
    READ_PERCENT = 160,          /* What a restore may read, of the current bytes. */
    FRAGMENT_READ_PERCENT = 140, /* Single blocks compress worse than the chunks of a full backup. */
    BYTES_PER_RANGE = 256 * 1024,
    SPARE_RANGES = 8, /* In each batch. */
    MERGED_MIN = 2,   /* Ranges of a crowded batch, whatever they cost. The backup adds one. */
    MERGED_SHARE =
        8, /* A crowded batch loses this fraction more, or each backup would rewrite the last one. */
    BUDGET_TIMES = 3 /* Of the changed bytes. Freeing one byte at 140% rewrites at most 2.5. */
};

struct cleaning {
    struct batch_plan plan;
    const struct chunk_entry *batch;
    uint32_t live[BATCH_RANGES_MAX]; /* Current bytes; 0: the range is rewritten. */
    int64_t excess, budget;          /* Bytes of the whole part. */
    uint16_t *rewritten;
    uint32_t count;
    struct chunk_entry entry[]; /* What the changes leave of the parent's. */
};

static uint32_t live_bytes(const struct chunk_entry *e)
{
    return e->size * block_count(e->live) / block_count(e->stored);
}

/* Plans the batch at 'first'. Returns the bytes that its restore reads beyond what it may. */
static int64_t assess_batch(struct cleaning *c, uint32_t first)
{
    int64_t allowed = 0;

    c->batch = c->entry + first;
    batch_plan(c->batch, c->count - first, &c->plan);
    memset(c->live, 0, sizeof c->live);
    for (uint32_t i = 0; i < c->plan.entries; i++) {
        const struct chunk_entry *e = &c->batch[i];
        bool is_fragment = e->stored != BACKUP_ALL_BLOCKS && e->size < entry_plain_bytes(e);

        c->live[c->plan.range_of[i]] += live_bytes(e);
        allowed += (int64_t)live_bytes(e) * (is_fragment ? FRAGMENT_READ_PERCENT : READ_PERCENT);
    }
    return c->plan.bytes - allowed / 100;
}

/* The range with the fewest current bytes, or with the smallest share of them; -1: none is left. */
static int cheapest_range(const struct cleaning *c, bool by_share)
{
    double least = 0;
    int best = -1;

    for (uint32_t i = 0; i < c->plan.ranges; i++) {
        double cost = (double)c->live[i] / (by_share ? c->plan.range[i].size : 1);

        if (c->live[i] && (best < 0 || cost < least)) {
            best = (int)i;
            least = cost;
        }
    }
    return best;
}

/* Rewrites the range from its start, until 'wanted' outdated bytes are freed or 'budget' is spent. Returns those. */
static int64_t rewrite_range(struct cleaning *c, int range, int64_t wanted, int64_t budget)
{
    int64_t freed = 0, spent = 0;

    for (uint32_t i = 0; i < c->plan.entries && freed < wanted && spent < budget; i++) {
        const struct chunk_entry *e = &c->batch[i];

        if (c->plan.range_of[i] != range)
            continue;
        c->rewritten[e->chunk] |= e->live;
        spent += live_bytes(e);
        freed = e->offset + e->size - c->plan.range[range].offset - spent;
    }
    c->live[range] = 0;
    c->budget -= spent;
    c->excess -= freed;
    return freed;
}

static void free_outdated(struct cleaning *c, int64_t excess)
{
    for (int64_t wanted = excess < c->excess ? excess : c->excess; wanted > 0 && c->budget > 0;) {
        int range = cheapest_range(c, true);
        if (range < 0)
            return;
        wanted -= rewrite_range(c, range, wanted, c->budget);
    }
}

/* 'budget' is the batch's share. */
static void merge_small(struct cleaning *c, int64_t budget)
{
    uint32_t allowed = c->plan.bytes / BYTES_PER_RANGE + SPARE_RANGES;

    if (c->plan.ranges <= allowed)
        return;
    uint32_t wanted = c->plan.ranges - allowed + allowed / MERGED_SHARE;
    for (uint32_t merged = 0; merged < wanted; merged++) {
        int range = cheapest_range(c, false);
        if (range < 0 || (merged >= MERGED_MIN && (c->live[range] > budget || c->live[range] > c->budget)))
            return;
        budget -= c->live[range];
        rewrite_range(c, range, INT64_MAX, INT64_MAX);
    }
}

/* New blocks are taken to compress like the old ones. */
static void apply_changes(struct cleaning *c, const struct part_index *parent, const uint16_t *changed,
                          uint32_t new_blocks)
{
    int64_t bytes = 0, blocks = 0, left = 0;

    for (uint32_t i = 0; i < parent->count; i++) {
        struct chunk_entry e = parent->entry[i];

        bytes += live_bytes(&e);
        blocks += block_count(e.live);
        if (changed)
            e.live &= (uint16_t)~changed[e.chunk];
        left += live_bytes(&e);
        if (e.live)
            c->entry[c->count++] = e;
    }
    int64_t added = changed && blocks ? bytes * new_blocks / blocks : 0;
    int64_t changed_bytes = added > bytes - left ? added : bytes - left;
    c->budget = BUDGET_TIMES * (changed ? changed_bytes : (int64_t)parent->at);
    c->excess = added - added * FRAGMENT_READ_PERCENT / 100;
}

int batch_choose_rewrites(const struct part_index *parent, const uint16_t *changed, uint32_t new_blocks,
                          uint16_t ret_rewritten[BACKUP_PART_CHUNKS])
{
    struct cleaning *c = calloc(1, sizeof *c + parent->count * sizeof *c->entry);

    if (c == NULL)
        return -ENOMEM;
    c->rewritten = memset(ret_rewritten, 0, BACKUP_PART_CHUNKS * sizeof *ret_rewritten);
    apply_changes(c, parent, changed, new_blocks);
    int64_t budget = c->budget; /* 0: the part has not changed, and gets no new object. */
    for (uint32_t first = 0; budget && first < c->count; first += c->plan.entries)
        c->excess += assess_batch(c, first);
    for (uint32_t first = 0; budget && first < c->count; first += c->plan.entries) {
        free_outdated(c, assess_batch(c, first));
        merge_small(c, budget * c->plan.entries / c->count);
    }
    free(c);
    return 0;
}
