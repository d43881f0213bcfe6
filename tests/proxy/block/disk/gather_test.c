/* Copies of a scattered disk read its segments in their order. */
#include "base/counter.h"
#include "proxy/block/disk/private.h"
#include "proxy/block/disk/usage.h"
#include "tests/lib/cases.h"
#include "tests/lib/disk_model.h"

enum {
    SIZE = 8 * MIB,
    BLOCKS = SIZE / BLOCK_BYTES,
    READS_MAX = BLOCKS / 8 /* Without gathers, nearly every block takes one. */
};

static const struct disk_id snapshot = {{7}};

static int64_t drive_reads(void)
{
    return counter_value("blob_chunks_read") + counter_value("blob_chunks_peeked");
}

/* Leaves the snapshot open, with nothing in any cache. */
static void start_scattered(struct model *m, struct disk_cluster *f, uint16_t policy, bool cleaned)
{
    struct disk_usage usage;

    disk_service_free(f->service);
    f->limits = (struct disk_limits){.draft_blocks = 512, .batch_blocks = 64, .dead_blocks = 256};
    f->service = disk_cluster_service(f);
    model_start(m, f, SIZE, policy);
    for (uint32_t at = 0; at < SIZE; at += MIB)
        model_write(m, at, MIB);
    for (uint32_t i = 0; i < BLOCKS / 2; i++)
        model_write(m, rng_below(&m->rng, BLOCKS) * BLOCK_BYTES, BLOCK_BYTES);
    assert_int_equal(disk_snapshot(f->service, &m->id, &snapshot, 1, f->soon, NULL), 0);
    disk_close(m->disk);
    assert_int_equal(disk_usage(f->service, &m->id, f->soon, &usage, NULL), 0);
    if (cleaned)
        assert_int_equal(disk_maintain(f->service, &m->id, usage.epoch, f->soon, NULL), 0);
    disk_service_free(f->service);
    f->service = disk_cluster_service(f);
    assert_int_equal(disk_open(f->service, &m->id, &snapshot, DISK_READ_ONLY, f->soon, &m->disk, NULL), 0);
}

/* Returns the drives' reads. */
static int64_t copy(struct model *m)
{
    struct disk_gather *gather = NULL;
    int64_t before = drive_reads();

    for (uint32_t at = 0; at < SIZE; at += MIB) {
        disk_gather(m->disk, NULL, at, &gather);
        model_check(m, at, MIB);
    }
    disk_gather_end(m->disk, &gather);
    assert_int_equal(m->f->service->lent_bytes, 0);
    return drive_reads() - before;
}

static void gather__spares_the_seeks_of_segments_bundles_and_frames(struct disk_cluster *f)
{
    const uint16_t policies[] = {0, 1, 1 | COMPRESSED};
    struct model m;

    for (size_t i = 0; i < sizeof policies / sizeof *policies; i++) {
        start_scattered(&m, f, policies[i], i > 0);
        assert_in_range(copy(&m), 1, READS_MAX);
        model_end(&m);
    }
}

static void gather__stays_within_the_memory_of_the_cache(struct disk_cluster *f)
{
    struct model m;

    start_scattered(&m, f, 0, false);
    f->service->o.cache_bytes = f->service->cache_share = 6 * MIB;
    assert_in_range(copy(&m), 1, 2 * READS_MAX);
    f->service->o.cache_bytes = f->service->cache_share = BLOCK_BYTES;
    assert_in_range(copy(&m), 2 * READS_MAX, BLOCKS + READS_MAX);
    model_end(&m);
}

static void gather__serves_the_copy_of_a_clone(struct disk_cluster *f)
{
    const struct disk_id clone = {{8}};
    struct model m;

    start_scattered(&m, f, 0, false);
    disk_close(m.disk);
    struct disk_shape shape = {.size = SIZE, .parent = &m.id, .snapshot = &snapshot};
    assert_int_equal(disk_create(f->service, &clone, &shape, f->soon, NULL), 0);
    int64_t before = drive_reads();
    assert_int_equal(disk_flatten(f->service, &clone, f->soon, NULL), 0);
    assert_in_range(drive_reads() - before, 1, READS_MAX);
    m.id = clone;
    model_open(&m);
    model_check_all(&m);
    model_end(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DISK_CASE(gather__spares_the_seeks_of_segments_bundles_and_frames),
        DISK_CASE(gather__stays_within_the_memory_of_the_cache),
        DISK_CASE(gather__serves_the_copy_of_a_clone),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
