/* cluster/version.c - see version.h. */
#include "cluster/version.h"

#include <stdio.h>

#include "base/log.h"
#include "base/version.h"
#include "cluster/cloud_private.h"
#include "proto/cluster.pb-c.h"

enum { LOOK_MS = 1000, MINORS_PER_MAJOR = 100 };

/* Of a text such as "0.6.0". 0: it is no version. */
static uint32_t parse_version(const char *text)
{
    struct slice rest = slice_str(text);
    uint64_t major, minor;

    if (!slice_u64(slice_cut(&rest, '.'), &major) || !slice_u64(slice_cut(&rest, '.'), &minor))
        return 0;
    return (uint32_t)(major * MINORS_PER_MAJOR + minor);
}

/* The oldest release among this node and the members. A member that was never heard counts as 'of_unheard'. */
static uint32_t oldest_member(const struct cloud *cloud, uint32_t of_unheard)
{
    const struct cloud_plan *plan = cloud->plan;
    uint32_t oldest = parse_version(RINGSTACK_VERSION);

    for (uint32_t i = 0; i < plan->node_count; i++) {
        const struct cloud_node *node = &plan->nodes[i];
        const char *heard = cloud->detector->view[i].version;
        uint32_t version = heard[0] ? parse_version(heard) : of_unheard;

        if (node->id != plan->node_id && !(node->record && node->record->left) && version < oldest)
            oldest = version;
    }
    return oldest;
}

/* Control nodes and proxies raise the stored version; the other roles only read it. */
WAITS static int read_and_raise(struct cloud *cloud)
{
    struct control_entry entry = {0};
    struct arena arena;
    uint64_t stored = 0;
    char text[16];

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = control_get(cloud->control, SLICE(CLUSTER_VERSION_KEY), &arena, &entry);
    if (rc == 0 && !slice_u64(entry.value, &stored))
        rc = -E_SYNTAX;
    arena_done(&arena);
    if (rc && rc != -ENOENT)
        return rc;
    cloud->members->stored_version = (uint32_t)stored;
    uint32_t reached = oldest_member(cloud, 0);
    if (reached <= stored || !(cloud->plan->control || cloud->plan->proxy))
        return 0;
    snprintf(text, sizeof text, "%u", reached);
    const struct control_compare unchanged = {
        .kind = CONTROL_IF_MOD_REVISION, .key = SLICE(CLUSTER_VERSION_KEY), .revision = entry.mod_revision};
    const struct control_op put = {.kind = CONTROL_PUT, .key = unchanged.key, .value = slice_str(text)};
    rc = control_txn(cloud->control, &unchanged, 1, &put, 1, NULL, NULL);
    if (rc)
        return rc;
    log_info("cloud.version", "version=%u.%u", reached / MINORS_PER_MAJOR, reached % MINORS_PER_MAJOR);
    cloud->members->stored_version = reached;
    return 0;
}

/* A member that an operator has put back to an older release holds the cluster back while this node knows of it. */
WAITS static int follow_version(void *arg)
{
    struct cloud *cloud = arg;
    struct member_table *members = cloud->members;

    assert(cloud_on_control_loop(cloud));
    if (members->stored_version < parse_version(RINGSTACK_VERSION))
        (void)read_and_raise(cloud); /* The next look repeats a failure. */
    uint32_t oldest = oldest_member(cloud, members->stored_version);
    members->usable_version = oldest < members->stored_version ? oldest : members->stored_version;
    return 0;
}

int cluster_version_start(struct cloud *cloud)
{
    follow_version(cloud);
    return cloud_every(cloud, "cluster.version", follow_version, LOOK_MS, 0);
}

bool cluster_at_least(const struct cloud *cloud, enum cluster_version release)
{
    return cloud->members->usable_version >= (uint32_t)release;
}
