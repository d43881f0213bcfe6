/* tests/base/machine_test.c - cgroup limits, read from made-up file trees, and the budget that follows. */
#include "base/buf.h"
#include "base/machine.h"

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/budget.h"
#include "base/budget_node.h"
#include "tests/lib/compare.h"
#include "tests/lib/test.h"
#include "tests/lib/tree.h"

#define MIB (UINT64_C(1) << 20)
#define GIB (UINT64_C(1) << 30)

static char root[64];

static int make_root(void **state)
{
    (void)state;
    snprintf(root, sizeof root, "/tmp/ringstack-machine-XXXXXX");
    return mkdtemp(root) ? 0 : -1;
}

static int remove_root(void **state)
{
    (void)state;
    test_remove_tree(root);
    return 0;
}

static void put(const char *name, const char *text)
{
    char path[256];

    snprintf(path, sizeof path, "%s/%s", root, name);
    for (char *slash = strchr(path + strlen(root) + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        mkdir(path, 0700);
        *slash = '/';
    }
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

static void expect(uint64_t cores, uint64_t memory_bytes)
{
    struct cgroup_limits limits = machine_cgroup_limits(root);

    assert_int_equal(limits.cores, cores);
    assert_int_equal(limits.memory_bytes, memory_bytes);
}

static void cgroup2__the_tightest_ancestor_counts(void **state)
{
    (void)state;
    expect(UINT64_MAX, UINT64_MAX);
    put("proc/self/cgroup", "0::/system.slice/ringstack.service\n");
    put("proc/self/mountinfo", "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n"
                               "30 22 0:26 / /cg rw shared:4 - cgroup2 cgroup2 rw,nsdelegate\n");
    put("cg/system.slice/ringstack.service/memory.max", "max\n");
    put("cg/system.slice/ringstack.service/cpu.max", "max 100000\n");
    expect(UINT64_MAX, UINT64_MAX);
    put("cg/system.slice/memory.max", "4294967296\n");
    put("cg/system.slice/cpu.max", "250000 100000\n");
    expect(3, 4 * GIB);
    put("cg/system.slice/ringstack.service/memory.high", "1073741824\n");
    put("cg/cpu.max", "5000 100000\n");
    expect(1, GIB);
}

static void cgroup1__in_a_container(void **state)
{
    (void)state;
    put("proc/self/cgroup", "5:cpuset:/\n4:memory:/docker/abc\n2:cpuacct,cpu:/docker/abc/inner\n0::/\n");
    put("proc/self/mountinfo", "31 22 0:27 / /cg/cpuset rw - cgroup cgroup rw,cpuset\n"
                               "32 22 0:28 /docker/abc /cg/cpu rw - cgroup cgroup rw,cpu,cpuacct\n"
                               "33 22 0:29 /docker/abc /cg/memory rw - cgroup cgroup rw,memory\n");
    put("cg/memory/memory.limit_in_bytes", "9223372036854771712\n");
    put("cg/cpu/inner/cpu.cfs_quota_us", "-1\n");
    put("cg/cpu/inner/cpu.cfs_period_us", "100000\n");
    expect(UINT64_MAX, UINT64_MAX);
    put("cg/memory/memory.limit_in_bytes", "2147483648\n");
    put("cg/cpu/inner/cpu.cfs_quota_us", "400000\n");
    expect(4, 2 * GIB);
}

static void cores__follow_the_affinity(void **state)
{
    cpu_set_t all, one;

    (void)state;
    assert_int_equal(sched_getaffinity(0, sizeof all, &all), 0);
    CPU_ZERO(&one);
    CPU_SET(sched_getcpu(), &one);
    assert_int_equal(sched_setaffinity(0, sizeof one, &one), 0);
    assert_int_equal(machine_cores(), 1);
    assert_int_equal(sched_setaffinity(0, sizeof all, &all), 0);
}

static void budget__defaults(void **state)
{
    (void)state;
    assert_int_equal(budget_default(256 * GIB, UINT64_MAX, false), 64 * GIB);
    assert_int_equal(budget_default(256 * GIB, UINT64_MAX, true), 2 * GIB);
    assert_int_equal(budget_default(256 * GIB, 3 * GIB, false), 1536 * MIB);
    assert_int_equal(budget_default(4 * GIB, UINT64_MAX, false), 2 * GIB);
    assert_int_equal(budget_default(4 * GIB, UINT64_MAX, true), GIB);
    assert_int_equal(budget_default(4 * GIB, 600 * MIB, false), BUDGET_MIB_MIN * MIB);

    struct budget_node node = {128 * GIB, UINT64_MAX, .drives = 12, .hosts_guests = true};
    assert_int_equal(budget_of_node(&node, UINT64_MAX), 5592 * MIB);
    assert_int_equal(budget_reserve_for(&node, 5592 * MIB), 9688 * MIB);
    assert_int_equal(budget_of_node(&node, 7 * GIB), 3 * GIB);
    assert_int_equal(budget_of_node(&node, 0), 2 * GIB);
    node.physical_bytes = 16 * GIB;
    assert_int_equal(budget_of_node(&node, UINT64_MAX), 4 * GIB);
    node.hosts_guests = false;
    assert_int_equal(budget_of_node(&node, 0), 5592 * MIB);
    node.cgroup_bytes = 2 * GIB;
    assert_int_equal(budget_of_node(&node, 0), GIB);
}

static void budget__shares_leave_a_reserve(void **state)
{
    (void)state;
    for (uint64_t bytes = BUDGET_MIB_MIN * MIB; bytes <= BUDGET_MIB_MAX * MIB; bytes *= 2) {
        uint64_t sum = 0;

        budget_set(bytes, 1);
        for (int share = 0; share < BUDGET_SHARES; share++) {
            assert_compare(budget_share(share), >=, 8 * MIB);
            sum += budget_share(share);
        }
        assert_compare(sum + 192 * MIB, <, bytes);
    }
}

static void budget__leaves_the_page_cache_what_is_available(void **state)
{
    (void)state;
    assert_int_equal(machine_available_bytes(root), 0);
    put("proc/meminfo", "MemTotal:       25165824 kB\nMemFree:  1024 kB\nMemAvailable:   23068672 kB\n");
    assert_int_equal(machine_available_bytes(root), 22 * GIB);
    assert_int_equal(budget_page_cache_for(6 * GIB, 22 * GIB, UINT64_MAX), 12 * GIB);
    assert_int_equal(budget_page_cache_for(2 * GIB, 22 * GIB, 6 * GIB), 3 * GIB);
    assert_int_equal(budget_page_cache_for(2 * GIB, 0, UINT64_MAX), GIB);
}

static void budget__windows_close_as_buffers_fill(void **state)
{
    struct buf *bufs[512];
    uint64_t last = 8 * MIB;
    int count = 0;

    (void)state;
    budget_set(2 * GIB, 1);
    assert_int_equal(budget_window(8 * MIB), 8 * MIB);
    for (; last > 0 && count < 512; count++) {
        bufs[count] = buf_new(MIB);
        assert_compare(budget_window(8 * MIB), <=, last);
        last = budget_window(8 * MIB);
    }
    assert_in_range(count, budget_share(BUDGET_TRANSFERS) / MIB, 511);
    while (count > 0)
        buf_unref(bufs[--count]);
    assert_int_equal(budget_window(8 * MIB), 8 * MIB);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(cgroup2__the_tightest_ancestor_counts, make_root, remove_root),
        cmocka_unit_test_setup_teardown(cgroup1__in_a_container, make_root, remove_root),
        cmocka_unit_test(cores__follow_the_affinity),
        cmocka_unit_test(budget__defaults),
        cmocka_unit_test_setup_teardown(budget__leaves_the_page_cache_what_is_available, make_root,
                                        remove_root),
        cmocka_unit_test(budget__windows_close_as_buffers_fill),
        cmocka_unit_test(budget__shares_leave_a_reserve),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
