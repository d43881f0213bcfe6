/* See cloud_budget.h. A host's default reserve is derived once, at its first start. A reserve that grew later
 * would take the room that drains and failover count on. */
#include "cmd/node/cloud_budget.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "admin/cloud_host.h"
#include "base/attention.h"
#include "base/budget.h"
#include "base/budget_node.h"
#include "base/daemon.h"
#include "base/log.h"
#include "base/machine.h"
#include "cmd/node/assembly.h"
#include "storage/device/kv_rocks.h"

#define NOTE_FILE "reserved-memory"
enum { NOTE_BYTES = 24, MIB_SHIFT = 20 };
enum {
    MARGIN_DRIFT_BYTES = 64 << MIB_SHIFT
}; /* The margin follows the RAM, which differs between kernels. */

static bool is_new_host(const struct cloud_plan *plan)
{
    char path[ENV_PATH_MAX];

    snprintf(path, sizeof path, "%s/servers", plan->data);
    return plan->compute && access(path, F_OK) != 0 && errno == ENOENT;
}

/* A failure leaves the host with the smaller defaults of an upgraded one. */
static void write_note(const struct cloud_plan *plan, uint64_t bytes)
{
    char line[NOTE_BYTES];

    snprintf(line, sizeof line, "%llu\n", (unsigned long long)(bytes >> MIB_SHIFT));
    daemon_write(plan->data, NOTE_FILE, slice_str(line));
}

/* Returns 0 without a valid note. */
static uint64_t read_note(const struct cloud_plan *plan)
{
    char path[ENV_PATH_MAX], line[NOTE_BYTES];
    uint64_t mib = 0;

    snprintf(path, sizeof path, "%s/" NOTE_FILE, plan->data);
    FILE *file = fopen(path, "re");
    if (!file)
        return 0;
    bool valid = fgets(line, sizeof line, file) && slice_u64(slice_of(line, strcspn(line, "\n")), &mib);
    fclose(file);
    return valid && mib <= HOST_RESERVE_MIB_MAX ? mib << MIB_SHIFT : 0;
}

/* Only a noted reserve is known to include the system's margin. */
static bool outgrows_reserve(const struct cloud_plan *plan, const struct budget_node *node, uint64_t budget,
                             uint64_t reserved)
{
    if (plan->reserved_memory_mib != CLOUD_RESERVE_AUTO)
        return budget > reserved;
    if (reserved == 0) /* An upgraded host reserves as much as its default budget. */
        return budget > budget_default(node->physical_bytes, UINT64_MAX, true);
    return budget_reserve_for(node, budget) > reserved + MARGIN_DRIFT_BYTES;
}

static void warn_of_reserve(uint64_t needed_bytes)
{
    char hint[ERROR_TEXT_MAX];

    snprintf(hint, sizeof hint, "'memory' has outgrown the reserve; set 'reserved-memory = %lluM' in [self]",
             (unsigned long long)(needed_bytes >> MIB_SHIFT));
    log_warn("cloud.reserve_too_small", "hint=\"%s\"", hint);
    attention_raise(ATTENTION_RESERVE, "", hint);
}

void cloud_budget_fit(const struct cloud_plan *plan)
{
    uint64_t given = plan->memory_mib << MIB_SHIFT;
    struct budget_node node = {.physical_bytes = machine_physical_bytes(),
                               .cgroup_bytes = machine_cgroup_limits("").memory_bytes,
                               .hosts_guests = plan->compute};

    /* The drives of `ringstack dev` are mere directories. */
    if (!cloud_node_address(plan, plan->node_id))
        return;
    for (uint32_t i = 0; i < plan->device_count; i++)
        node.drives += plan->devices[i].node == plan->node_id && !plan->devices[i].left;
    if (is_new_host(plan))
        write_note(plan, budget_reserve_for(&node, given ? given : budget_of_node(&node, UINT64_MAX)));
    uint64_t reserved = plan->reserved_memory_mib == CLOUD_RESERVE_AUTO
                            ? read_note(plan)
                            : plan->reserved_memory_mib << MIB_SHIFT;
    uint64_t budget = given ? given : budget_of_node(&node, reserved);
    if (plan->compute && outgrows_reserve(plan, &node, budget, reserved))
        warn_of_reserve(budget_reserve_for(&node, budget));
    if (!given)
        budget_raise(budget);
    kv_rocks_resize_cache(
        budget_share(BUDGET_INDEX_CACHE)); /* An embedded control store has made it already. */
    budget_set_host_reserve(reserved);
}
