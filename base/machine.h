/* base/machine.h - the cores and the memory that this process may use.
 *
 * Reads /proc and the cgroup file systems (v1 and v2) at each call. Any thread. Code that the simulator runs uses
 * base/budget.h instead. */
#ifndef BASE_MACHINE_H
#define BASE_MACHINE_H

#include <stdint.h>

/* The tightest limits of the process's cgroup and its ancestors; UINT64_MAX: none. */
struct cgroup_limits {
    uint64_t cores; /* The CPU quota, rounded up. */
    uint64_t memory_bytes;
};

/* 'root' is put before every path: "" except in tests. */
struct cgroup_limits machine_cgroup_limits(const char *root);
/* Honours the affinity mask and the CPU quota. At least 1. */
uint32_t machine_cores(void);
uint64_t machine_physical_bytes(void);
/* What is free or only caches files; 0: not known. */
uint64_t machine_available_bytes(const char *root);

#endif
