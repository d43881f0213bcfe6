/* How a node of a cluster divides its machine's memory between itself and servers. */
#ifndef BASE_BUDGET_NODE_H
#define BASE_BUDGET_NODE_H

#include <stdbool.h>
#include <stdint.h>

struct budget_node {
    uint64_t physical_bytes, cgroup_bytes;
    uint32_t drives;
    bool hosts_guests;
};

/* budget_default(), raised for the drives as far as 'reserved_bytes', which servers cannot take, have room. */
uint64_t budget_of_node(const struct budget_node *node, uint64_t reserved_bytes);
/* What to keep from servers: the budget, and room for the system and etcd. */
uint64_t budget_reserve_for(const struct budget_node *node, uint64_t budget);

/* What may be read into the page cache in advance. That is outside the budget, and has at least half as much room. */
uint64_t budget_page_cache_for(uint64_t budget, uint64_t available_bytes, uint64_t cgroup_bytes);
uint64_t budget_page_cache(void); /* The same for this process, now. */

/* After budget_set(), for what takes its size from then on. Any thread. */
void budget_raise(uint64_t bytes);
/* The reserve of this process; 0 until it is set. For the control loop. */
void budget_set_host_reserve(uint64_t bytes);
uint64_t budget_host_reserve(void);

#endif
