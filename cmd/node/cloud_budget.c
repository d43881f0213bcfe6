/* See cloud_budget.h. The budget is fixed before this host knows how much memory the servers have. So a
 * default budget grows only into the reserve that the last start has obtained in Placement. */
#include "cmd/node/cloud_budget.h"

#include <stdio.h>
#include <unistd.h>

#include "admin/cloud_host.h"
#include "base/budget.h"
#include "base/budget_node.h"
#include "base/daemon.h"
#include "base/machine.h"
#include "cmd/node/assembly.h"
#include "compute/placement/claim.h"
#include "compute/server/server.h"
#include "storage/device/kv_rocks.h"

#define NOTE_FILE "reserved-memory"
enum { NOTE_BYTES = 24, MIB_SHIFT = 20 };

struct note {
    const char *directory;
    char text[NOTE_BYTES];
};

static uint64_t reserved_bytes(const struct cloud_plan *plan)
{
    char path[ENV_PATH_MAX], line[NOTE_BYTES];
    uint64_t mib = 0;

    if (plan->reserved_memory_mib != CLOUD_RESERVE_AUTO)
        return plan->reserved_memory_mib << MIB_SHIFT;
    snprintf(path, sizeof path, "%s/servers", plan->data);
    if (access(path, F_OK) != 0 && errno == ENOENT) /* The host has never had a server. */
        return UINT64_MAX;
    snprintf(path, sizeof path, "%s/" NOTE_FILE, plan->data);
    FILE *file = fopen(path, "re");
    if (!file)
        return 0;
    bool valid = fgets(line, sizeof line, file) && slice_u64(slice_of(line, strcspn(line, "\n")), &mib);
    fclose(file);
    return valid && mib <= HOST_RESERVE_MIB_MAX ? mib << MIB_SHIFT : 0;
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
    if (!given)
        budget_raise(budget_of_node(&node, reserved_bytes(plan)));
    kv_rocks_resize_cache(
        budget_share(BUDGET_INDEX_CACHE)); /* An embedded control store has made it already. */
    budget_set_host_reserve(budget_reserve_for(&node, given ? given : budget_of_node(&node, UINT64_MAX)));
}

/* A failure leaves the next start with the budget of this one. */
static void write_note(void *arg)
{
    const struct note *note = arg;

    daemon_write(note->directory, NOTE_FILE, slice_str(note->text));
}

void cloud_budget_note(struct cloud *cloud)
{
    const struct mirror *mirror = &cloud->services->nova->rest.mirror;
    const struct mirror_record *host = mirror_get(mirror, SERVER_HOST, cloud_host_name(cloud));
    const struct mirror_record *provider =
        host ? mirror_get(mirror, PROVIDER, SERVER_HOST_OF(host)->id) : NULL;
    struct note note = {.directory = cloud->plan->data};

    if (!provider || !budget_host_reserve())
        return;
    const Rs__PlacementInventory *memory =
        placement_inventory(MIRROR_MESSAGE(provider, Rs__PlacementProvider), "MEMORY_MB");
    snprintf(note.text, sizeof note.text, "%lld\n", memory ? (long long)memory->reserved : 0);
    env_work(cloud->env, WORK_IO, write_note, &note);
}
