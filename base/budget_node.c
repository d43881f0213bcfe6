/* See budget_node.h. */
#include "base/budget_node.h"

#include <sys/param.h>

#include "base/budget.h"

#define MIB (UINT64_C(1) << 20)
#define BASE_BYTES (192 * MIB)
#define DRIVE_BYTES (450 * MIB) /* Gives a drive its largest index write buffer. */
#define SYSTEM_BYTES_MAX (4096 * MIB)

static uint64_t host_reserve;

static uint64_t system_bytes(const struct budget_node *node)
{
    return MIN(node->physical_bytes / 8 / MIB * MIB, SYSTEM_BYTES_MAX);
}

uint64_t budget_of_node(const struct budget_node *node, uint64_t reserved_bytes)
{
    uint64_t least = budget_default(node->physical_bytes, node->cgroup_bytes, node->hosts_guests);
    uint64_t most = MIN(node->physical_bytes, node->cgroup_bytes) / 2, system = system_bytes(node);

    if (node->hosts_guests) {
        uint64_t room = reserved_bytes > system ? reserved_bytes - system : 0;

        most = MIN(most, node->physical_bytes / 4);
        most = MIN(most, room);
    }
    uint64_t bytes = MIN(BASE_BYTES + node->drives * DRIVE_BYTES, most / MIB * MIB);
    return MAX(bytes, least);
}

uint64_t budget_reserve_for(const struct budget_node *node, uint64_t budget)
{
    return MIN(budget + system_bytes(node), node->physical_bytes);
}

void budget_set_host_reserve(uint64_t bytes)
{
    host_reserve = bytes;
}

uint64_t budget_host_reserve(void)
{
    return host_reserve;
}
