/* Goal: after each of 365 daily backups, a restore reads less than twice a full backup, in few requests.
 * Method: the index of one part under several kinds of change, with the product's choice of rewrites and ranges. */
#include "base/rng.h"
#include "proxy/backup/volume/batch.h"
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

enum { DAYS = 365, CHUNKS = 1024, BLOCKS = CHUNKS * BACKUP_CHUNK_BLOCKS };

struct workload {
    uint32_t writes, blocks; /* A day, and in each. */
    uint32_t area;           /* In blocks. */
    bool discards;
};

static struct part_index part, next;
static struct rng rng;

static void store(uint16_t day, const uint16_t *changed, const uint16_t *rewritten, bool discards)
{
    next.at = next.count = 0;
    for (uint32_t chunk = 0, old = 0; chunk < CHUNKS; chunk++) {
        uint16_t blocks = rewritten[chunk] | (discards ? 0 : changed[chunk]);
        uint32_t size = block_count(blocks) * BACKUP_BLOCK + BACKUP_SEAL_BYTES;

        for (; old < part.count && part.entry[old].chunk == chunk; old++) {
            next.entry[next.count] = part.entry[old];
            next.entry[next.count].live &= (uint16_t) ~(changed[chunk] | rewritten[chunk]);
            next.count += next.entry[next.count].live != 0;
        }
        if (blocks == 0)
            continue;
        next.entry[next.count++] = (struct chunk_entry){
            (uint16_t)chunk, day, (uint32_t)next.at, size, .stored = blocks, .live = blocks};
        next.at += size;
    }
    memcpy(&part, &next, offsetof(struct part_index, entry) + next.count * sizeof *next.entry);
}

static void make_full(void)
{
    uint16_t all[CHUNKS];

    memset(all, 0xff, sizeof all);
    rng_init(&rng, 1, 1);
    part.count = 0;
    store(0, all, all, false);
}

/* Returns the bytes sent, in percent of those changed. */
static uint64_t make_incremental(uint16_t day, const struct workload *w, bool rewrites)
{
    uint16_t changed[BACKUP_PART_CHUNKS] = {0}, rewritten[BACKUP_PART_CHUNKS] = {0};
    uint32_t count = 0;

    for (uint32_t i = 0; i < w->writes; i++)
        for (uint64_t at = rng_below(&rng, w->area - w->blocks), end = at + w->blocks; at < end; at++)
            changed[at / BACKUP_CHUNK_BLOCKS] |= (uint16_t)(1u << at % BACKUP_CHUNK_BLOCKS);
    for (uint32_t chunk = 0; chunk < CHUNKS; chunk++)
        count += block_count(changed[chunk]);
    if (rewrites)
        assert_int_equal(batch_choose_rewrites(&part, changed, w->discards ? 0 : count, rewritten), 0);
    store(day, changed, rewritten, w->discards);
    return count ? 100 * part.at / BACKUP_BLOCK / count : 0;
}

static struct cost {
    uint64_t percent, requests; /* Of the current bytes. */
} restore_cost(void)
{
    static struct batch_plan plan;
    uint64_t bytes = 0, requests = 0, live = 1;

    for (uint32_t first = 0; first < part.count; first += plan.entries) {
        batch_plan(part.entry + first, part.count - first, &plan);
        bytes += plan.bytes;
        requests += plan.ranges;
    }
    for (uint32_t i = 0; i < part.count; i++)
        live += (uint64_t)block_count(part.entry[i].live) * BACKUP_BLOCK;
    return (struct cost){100 * bytes / live, requests};
}

static void check_restore_is_cheap(void)
{
    struct cost cost = restore_cost();

    assert_compare(cost.percent, <=, 175);
    assert_compare(cost.requests, <=, 2 * (uint64_t)BLOCKS * BACKUP_BLOCK / 256 / 1024);
}

static void a_year_of_backups_restores_cheaply(void **state)
{
    static const struct workload workloads[] = {{BLOCKS / 1000, 1, BLOCKS, false},
                                                {BLOCKS / 100, 1, BLOCKS, false},
                                                {BLOCKS / 10, 1, BLOCKS, false},
                                                {BLOCKS / 2, 1, BLOCKS, false},
                                                {BLOCKS / 100, 1, BLOCKS / 10, false},
                                                {10, 16, BLOCKS, false},
                                                {4, 48, BLOCKS, false},
                                                {1, 256, BLOCKS, false},
                                                {BLOCKS / 200, 1, BLOCKS, true}};

    (void)state;
    for (const struct workload *w = workloads; w < workloads + sizeof workloads / sizeof *w; w++) {
        uint64_t sent = 0;

        make_full();
        for (uint16_t day = 1; day <= (uint16_t)DAYS; day++) {
            sent += make_incremental(day, w, true);
            check_restore_is_cheap();
        }
        print_message("%u writes of %u blocks: sent %u%%, restore reads %u%% in %u requests\n", w->writes,
                      w->blocks, (unsigned)(sent / DAYS), (unsigned)restore_cost().percent,
                      (unsigned)restore_cost().requests);
        assert_compare(sent / DAYS, <=, 200);
    }
}

/* Release 0.4 did not rewrite for restores. */
static void an_older_chain_is_cleaned_bit_by_bit(void **state)
{
    const struct workload w = {BLOCKS / 100, 1, BLOCKS, false};
    uint16_t day = 1;

    (void)state;
    make_full();
    while (day <= DAYS)
        make_incremental(day++, &w, false);
    assert_compare(restore_cost().percent, >, 250);
    while (day <= DAYS + 60)
        assert_compare(make_incremental(day++, &w, true), <=, 450);
    check_restore_is_cheap();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_year_of_backups_restores_cheaply),
        cmocka_unit_test(an_older_chain_is_cleaned_bit_by_bit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
