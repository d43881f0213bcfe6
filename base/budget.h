/* base/budget.h - the process's memory budget and cores, from which caches and pools take their sizes.
 *
 * Until budget_set() is called they are constants, so tests and the simulator behave alike on every machine.
 * Any thread. */
#ifndef BASE_BUDGET_H
#define BASE_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

enum { BUDGET_MIB_MIN = 512, BUDGET_MIB_MAX = 16 * 1024 * 1024 };
enum { BUDGET_SMALL_BYTES = 64 * 1024 }; /* A transfer of up to this size is never refused. */

/* Each is for the whole process: a user with several instances divides it. */
enum budget_share {
    BUDGET_ROW_CACHE,
    BUDGET_INDEX_CACHE,  /* RocksDB's block cache. */
    BUDGET_INDEX_WRITES, /* Its memtables. */
    BUDGET_FREE_BUFFERS, /* Kept in pools for reuse. */
    BUDGET_REPAIR,
    BUDGET_TRANSFERS, /* Object data on its way. */
    BUDGET_NBD,       /* Requests in flight. */
    BUDGET_OBJECT_CACHE,
    BUDGET_DISK_CACHE,   /* The cache of objects may use what is left of it. */
    BUDGET_DISK_MAPS,    /* Cached nodes of block maps. */
    BUDGET_DISK_CHANGES, /* Map changes that await a checkpoint. */
    BUDGET_DISK_WRITES,  /* Write buffers. */
    BUDGET_SHARES
};

/* The budget for a machine with that memory and cgroup limit. A host of guests leaves more to them. */
uint64_t budget_default(uint64_t physical_bytes, uint64_t cgroup_bytes, bool hosts_guests);
uint64_t budget_of_machine(bool hosts_guests); /* The same for this machine. */
/* Once, before other threads start. */
void budget_set(uint64_t bytes, uint32_t cores);
uint64_t budget_bytes(void);
uint32_t budget_cores(void);
uint64_t budget_share(enum budget_share share); /* Bytes. */
/* Buffers that a cache takes or releases. They have a share of their own, so they do not slow transfers. */
void budget_add_cached(int64_t bytes);
/* How much a stream may have in flight now: 'bytes' while there is room, down to 0 as buffers fill their shares.
 * A stream always goes on with one piece at a time. */
uint64_t budget_window(uint64_t bytes);
/* Have buffers filled every share that is theirs? Then no transfer begins: each holds some, however slow its client. */
bool budget_exhausted(void);

/* Keeps memory for the transfers of other projects when one project's clients hold all buffers.
 * Any thread. Projects are keys as in base/schedule/flow.h. */

/* Counts a transfer that waits for its client, and so may hold its buffers for long. */
void budget_begin_transfer(uint32_t project);
void budget_end_transfer(uint32_t project);
uint32_t budget_count_transfers(uint32_t project);
/* May the project begin a transfer above BUDGET_SMALL_BYTES? */
bool budget_admits_transfer(uint32_t project);

#endif
