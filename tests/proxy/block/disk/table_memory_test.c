/* Segment tables and the caches that give way to them stay within their shares of the default budget. */
#include <stdlib.h>

#include "base/budget.h"
#include "base/counter.h"
#include "cluster/cloud_memory.h"
#define node_view cluster_node_view /* Maps have a struct of the same name. */
#include "cluster/cloud_private.h"
#undef node_view
#include "proxy/block/disk/table_memory.h"
#include "storage/device/kv_rocks.h"
#include "tests/lib/cases.h"
#include "tests/lib/compare.h"
#include "tests/lib/disk_model.h"

enum { OPEN_TIB = 100, RUN_BLOCKS = MIB / BLOCK_BYTES };

/* Of one TiB that was filled in requests of 1 MiB, and then partly overwritten everywhere. */
static uint64_t measure_table(void)
{
    struct table table = {0};

    for (uint32_t n = GROUP_SEGMENTS; n < GROUP_SEGMENTS + MIB; n++) {
        struct segment_about segment = {.number = n, .blocks = RUN_BLOCKS, .k = 4};

        assert_int_equal(table_add_group(&table, &(struct group_about){.number = n / GROUP_SEGMENTS}), 0);
        assert_int_equal(table_add_segment(&table, &segment, 1, n / 4), 0);
        table_change(&table, n)->next = (uint16_t)(1 + n * 37 % RUN_BLOCKS);
        if (n % 2048 == GROUP_SEGMENTS - 1)
            table_settle(&table, 1);
    }
    uint64_t bytes = table_bytes(&table);
    table_clear(&table);
    return bytes;
}

static void fit_caches(struct cloud *cloud, struct disk_service *s)
{
    pressure_tables(s);
    cloud_lend_memory(cloud, tables_excess_bytes(s));
}

static void tables__of_100_tib_fit_the_budget(struct disk_cluster *f)
{
    uint64_t shares = budget_share(BUDGET_DISK_CACHE) + budget_share(BUDGET_DISK_WRITES) +
                      budget_share(BUDGET_ROW_CACHE) + budget_share(BUDGET_INDEX_CACHE);
    uint64_t per_tib = measure_table();
    struct cloud *cloud = calloc(1, sizeof *cloud);
    struct disk_service *s = f->service;
    struct model m;

    cloud->env = cloud->loop[0].env = s->env;
    cloud->loop_count = cloud->loop[0].drives = 1;
    model_start(&m, f, MIB, 0);
    for (int tib = 1; tib <= OPEN_TIB; tib++) {
        m.disk->table.columns_bytes += per_tib;
        fit_caches(cloud, s);
        uint64_t caches = s->cache_room + cloud->loop[0].row_memory.limit + kv_rocks_cache_capacity();
        assert_compare(s->tables_bytes + pressure_buffers_bytes(s) + caches, <=, shares);
    }
    m.disk->table.columns_bytes -= OPEN_TIB * per_tib;
    fit_caches(cloud, s);
    assert_compare(cloud->loop[0].row_memory.limit, ==, budget_share(BUDGET_ROW_CACHE));
    assert_compare(kv_rocks_cache_capacity(), ==, budget_share(BUDGET_INDEX_CACHE));
    model_end(&m);
    free(cloud);
}

static int64_t count_own_segments(struct model *m, uint64_t table_mib)
{
    int64_t before = counter_value("disk_writes_direct");

    m->disk->table.columns_bytes += table_mib * MIB;
    model_write(m, 0, MIB);
    m->disk->table.columns_bytes -= table_mib * MIB;
    model_check(m, 0, MIB);
    return counter_value("disk_writes_direct") - before;
}

static void writes__share_segments_once_the_table_is_oversized(struct disk_cluster *f)
{
    struct model m;

    model_start(&m, f, MIB, 0);
    assert_int_equal(count_own_segments(&m, 15), 1);
    assert_int_equal(count_own_segments(&m, 17), 0);
    f->service->cache_share = f->service->o.cache_bytes / 4;
    pressure_tables(f->service);
    assert_int_equal(count_own_segments(&m, 1), 0);
    assert_int_equal(count_own_segments(&m, 0), 1);
    model_end(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {DISK_CASE(tables__of_100_tib_fit_the_budget),
                                       DISK_CASE(writes__share_segments_once_the_table_is_oversized)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
