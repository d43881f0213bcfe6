/* base/budget.c - see budget.h. */
#include "base/budget.h"

#include <assert.h>

#include "base/budget_node.h"
#include "base/buf.h"
#include "base/counter.h"
#include "base/machine.h"

GAUGE(memory_budget_bytes, "Memory budget, from which caches and buffers take their sizes.");
GAUGE(cpu_cores, "Cores that the process may use.");

#define MIB (UINT64_C(1) << 20)
#define GIB (UINT64_C(1) << 30)

/* Not shared out: the program itself, stacks, connections, and the allocator's waste. */
#define RESERVED_BYTES (192 * MIB)
enum { RESERVED_PERCENT = 10 };
/* So many streams can open their windows at once, before any of their buffers is counted. */
enum { WINDOWS_AT_ONCE = 16 };
#define TRANSFER_BYTES MIB  /* What a transfer holds without a window. */
enum { RESERVE_RATIO = 4 }; /* A project leaves free so many times what it holds. */
enum { PROJECT_SLOTS = 1021 };

static const struct {
    uint32_t percent;
    uint64_t bytes_max; /* More would be of no use; 0: no limit. */
} shares[BUDGET_SHARES] = {
    [BUDGET_ROW_CACHE] = {12, 0},     [BUDGET_INDEX_CACHE] = {12, 0}, [BUDGET_INDEX_WRITES] = {10, 0},
    [BUDGET_FREE_BUFFERS] = {5, GIB}, [BUDGET_REPAIR] = {6, GIB},     [BUDGET_TRANSFERS] = {12, 0},
    [BUDGET_NBD] = {8, 4 * GIB},      [BUDGET_DISK_CACHE] = {10, 0},  [BUDGET_DISK_MAPS] = {4, 0},
    [BUDGET_DISK_CHANGES] = {5, 0},   [BUDGET_DISK_WRITES] = {13, 0}, [BUDGET_OBJECT_CACHE] = {3, 0},
};

static _Atomic uint64_t total_bytes = 2 * GIB;
static uint32_t total_cores = 2;
static bool is_set;
static _Atomic uint64_t cached_bytes;
static _Atomic uint32_t transfers_of[PROJECT_SLOTS];

uint64_t budget_default(uint64_t physical_bytes, uint64_t cgroup_bytes, bool hosts_guests)
{
    uint64_t limit = cgroup_bytes < physical_bytes ? cgroup_bytes : physical_bytes;
    uint64_t bytes = physical_bytes / 4;

    /* A compute host leaves the rest to its guests. */
    if (hosts_guests ? bytes > 2 * GIB : bytes < 2 * GIB)
        bytes = 2 * GIB;
    /* The page cache and child processes count against the same limit. */
    if (bytes > limit / 2)
        bytes = limit / 2;
    return bytes < BUDGET_MIB_MIN * MIB ? BUDGET_MIB_MIN * MIB : bytes / MIB * MIB;
}

uint64_t budget_of_machine(bool hosts_guests)
{
    return budget_default(machine_physical_bytes(), machine_cgroup_limits("").memory_bytes, hosts_guests);
}

void budget_set(uint64_t bytes, uint32_t cores)
{
    assert(bytes >= BUDGET_MIB_MIN * MIB && cores > 0);
    total_bytes = bytes;
    total_cores = cores;
    is_set = true;
    gauge_set(memory_budget_bytes, bytes);
    gauge_set(cpu_cores, cores);
}

void budget_raise(uint64_t bytes)
{
    if (bytes <= total_bytes)
        return;
    total_bytes = bytes;
    gauge_set(memory_budget_bytes, bytes);
}

uint64_t budget_bytes(void)
{
    return total_bytes;
}

uint64_t budget_page_cache_for(uint64_t budget, uint64_t available_bytes, uint64_t cgroup_bytes)
{
    uint64_t room = available_bytes < cgroup_bytes ? available_bytes : cgroup_bytes;
    uint64_t bytes = room > budget ? (room - budget) / 4 * 3 : 0;

    return bytes > budget / 2 ? bytes : budget / 2;
}

uint64_t budget_page_cache(void)
{
    if (!is_set)
        return total_bytes / 2;
    return budget_page_cache_for(total_bytes, machine_available_bytes(""),
                                 machine_cgroup_limits("").memory_bytes);
}

uint32_t budget_cores(void)
{
    return total_cores;
}

uint64_t budget_share(enum budget_share share)
{
    uint64_t shared = (total_bytes - RESERVED_BYTES) / 100 * (100 - RESERVED_PERCENT);
    uint64_t bytes = shared / 100 * shares[share].percent;

    return shares[share].bytes_max && bytes > shares[share].bytes_max ? shares[share].bytes_max : bytes;
}

void budget_add_cached(int64_t bytes)
{
    atomic_fetch_add_explicit(&cached_bytes, (uint64_t)bytes, memory_order_relaxed);
}

static uint64_t bytes_in_transfer(void)
{
    uint64_t live = buf_live_bytes(), cached = atomic_load_explicit(&cached_bytes, memory_order_relaxed);

    return live > cached ? live - cached : 0; /* The two are not read at one instant. */
}

uint64_t budget_window(uint64_t bytes)
{
    if (!is_set)
        return bytes;
    uint64_t transfers = budget_share(BUDGET_TRANSFERS), live = bytes_in_transfer();
    /* Buffers do not say whose they are, and disks keep within their share by themselves. */
    uint64_t limit = transfers + budget_share(BUDGET_DISK_WRITES);

    if (bytes > transfers / WINDOWS_AT_ONCE)
        bytes = transfers / WINDOWS_AT_ONCE;
    if (live <= limit / 2)
        return bytes;
    return live < limit ? bytes * (limit - live) / (limit - limit / 2) : 0;
}

static uint64_t buffer_bytes_max(void)
{
    return budget_share(BUDGET_TRANSFERS) + budget_share(BUDGET_DISK_WRITES) + budget_share(BUDGET_NBD) +
           budget_share(BUDGET_REPAIR) + budget_share(BUDGET_FREE_BUFFERS);
}

bool budget_exhausted(void)
{
    return is_set && bytes_in_transfer() > buffer_bytes_max();
}

void budget_begin_transfer(uint32_t project)
{
    transfers_of[project % PROJECT_SLOTS]++;
}

void budget_end_transfer(uint32_t project)
{
    assert(transfers_of[project % PROJECT_SLOTS] > 0);
    transfers_of[project % PROJECT_SLOTS]--;
}

uint32_t budget_count_transfers(uint32_t project)
{
    return transfers_of[project % PROJECT_SLOTS];
}

/* The reserve lies beyond the shares, in the part of the budget that is not shared out. */
bool budget_admits_transfer(uint32_t project)
{
    if (!budget_exhausted())
        return true;
    uint64_t most = buffer_bytes_max() + total_bytes / 100 * RESERVED_PERCENT;

    return bytes_in_transfer() + RESERVE_RATIO * TRANSFER_BYTES * transfers_of[project % PROJECT_SLOTS] <=
           most;
}
