/* cluster/version.c - see version.h. */
#include "cluster/version.h"

#include <stdio.h>

#include "base/log.h"
#include "base/rpc_tcp.h"
#include "cluster/cloud_private.h"
#include "cluster/control_keys.h"

enum { LOOK_MS = 1000 };

/* Has this process heard every member run this release? A static configuration may leave a proxy out of the other
 * nodes' files, so whoever is connected counts too. */
static bool all_run_own_release(const struct cloud *cloud)
{
    const struct cloud_plan *plan = cloud->plan;

    for (uint32_t i = 0; i < plan->node_count; i++) {
        uint32_t id = plan->nodes[i].id;

        if (id != plan->node_id && !cluster_left(plan, id) &&
            release_parse(cloud->detector->view[i].version) < RELEASE_OWN)
            return false;
    }
    return !cloud->tcp || !rpc_tcp_has_older_peer(cloud->tcp);
}

/* A reloaded proxy has an ID of its own. It must not shut out the process that it replaces, which may still be
 * answering requests. */
static bool may_raise(const struct cloud *cloud)
{
    return control_key_may_write_members(cloud->plan) && cloud->env->node_id == cloud->plan->node_id;
}

/* '*ret_revision' is 0 if no version is stored. */
WAITS static int read_version(struct cloud *cloud, uint64_t *ret_revision)
{
    struct control_entry entry = {0};
    struct arena arena;
    uint64_t stored = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = control_get(cloud->control, SLICE(CLUSTER_VERSION_KEY), &arena, &entry);
    if (rc == 0 && (!slice_u64(entry.value, &stored) || stored > UINT32_MAX))
        rc = -E_CORRUPT;
    arena_done(&arena);
    if (rc && rc != -ENOENT)
        return rc;
    if (stored > cloud->members->version)
        cloud->members->version = (uint32_t)stored;
    *ret_revision = entry.mod_revision;
    return 0;
}

WAITS static void raise_version(struct cloud *cloud, uint64_t revision)
{
    char text[16];

    if (cluster_at_least(cloud, RELEASE_OWN) || !may_raise(cloud) || !all_run_own_release(cloud))
        return;
    snprintf(text, sizeof text, "%d", RELEASE_OWN);
    const struct control_compare unchanged = {
        .kind = CONTROL_IF_MOD_REVISION, .key = SLICE(CLUSTER_VERSION_KEY), .revision = revision};
    const struct control_op put = {.kind = CONTROL_PUT, .key = unchanged.key, .value = slice_str(text)};
    if (control_txn(cloud->control, &unchanged, 1, &put, 1, NULL, NULL) != 0)
        return; /* The next look tries again. */
    log_info("cloud.version", "version=" RELEASE_FORMAT, RELEASE_ARGS(RELEASE_OWN));
    cloud->members->version = RELEASE_OWN;
}

WAITS static int follow_version(void *arg)
{
    struct cloud *cloud = arg;
    uint64_t revision;

    assert(cloud_on_control_loop(cloud));
    if (read_version(cloud, &revision) == 0)
        raise_version(cloud, revision);
    return cluster_at_least(cloud, RELEASE_OWN) ? PERIODIC_END : 0;
}

int cluster_version_start(struct cloud *cloud, struct error *err)
{
    uint64_t revision;
    int rc = read_version(cloud, &revision);

    if (rc)
        return error_set(err, rc, "cannot read the cluster's version: %s", error_text(rc));
    rc = release_admit(cloud->members->version, RELEASE_OWN, "this node", err);
    if (rc)
        return rc;
    raise_version(cloud, revision);
    rc = cloud_every(cloud, "cluster.version", follow_version, LOOK_MS, 0);
    return rc ? error_set(err, rc, "no memory") : 0;
}

bool cluster_at_least(const struct cloud *cloud, enum release_number release)
{
    return cloud->members->version >= (uint32_t)release;
}
