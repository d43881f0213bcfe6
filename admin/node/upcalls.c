/* admin/node/upcalls.c - what the background work of drives needs to know of objects and virtual disks. */
#include "admin/services.h"
#include "base/timer_override.h"
#include "cluster/cluster_survey.h"
#include "cluster/drive_detect.h"
#include "cluster/drives/drives.h"
#include "cluster/version.h"
#include "admin/segments_needed.h"
#include "identity/model.h"
#include "proxy/object/event.h"
#include "storage/gc/gc_repair.h"
#include "storage/row/row_move.h"

enum {
    SHARD_ROWS_FIRST = 1000000
}; /* The limit of a container's first shards, unless 'shard-rows' is set. */

static const struct ring *gc_index_ring(void *ctx, uint32_t replicas)
{
    return cloud_loop_index_ring(ctx, (uint8_t)replicas);
}

WAITS static int gc_named(void *ctx, const struct shard *shard, struct slice name, const Rs__Extent *extent,
                          int64_t deadline, bool *ret_named)
{
    return object_rows_name(((struct cloud_loop *)ctx)->rows, shard, name, extent, deadline, ret_named);
}

static struct slice gc_owner(void *ctx, struct slice name)
{
    (void)ctx;
    return object_row_owner(name);
}

static size_t gc_heirs(void *ctx, struct slice name, uint8_t prefix[ROW_NAME_MAX])
{
    (void)ctx;
    return object_row_heirs(name, prefix);
}

WAITS static int gc_stray(void *ctx, const struct shard *shard, struct slice name, struct ballot ballot,
                          int64_t deadline)
{
    struct row_client *rows = ((struct cloud_loop *)ctx)->rows;
    int rc = disk_stray(rows, shard, name, ballot, deadline);

    return rc ? rc : object_stray(rows, shard, name, ballot, deadline);
}

enum { EXPIRE_MS = 10000 };

WAITS static int gc_expire(void *ctx, const struct shard *shard, struct slice name, struct ballot ballot)
{
    struct cloud_loop *loop = ctx;

    return event_expire(loop->events, loop->objects, shard, name, ballot,
                        env_now(loop->env) + EXPIRE_MS * NS_PER_MS);
}

WAITS static bool gc_expires_plainly(void *ctx, struct shard *io_shard, int64_t deadline)
{
    return event_expires_plainly(((struct cloud_loop *)ctx)->events, io_shard, deadline);
}

WAITS static int mend_named(void *ctx, const uint8_t blob[BLOB_ID_BYTES], const struct blob_owner *owner,
                            bool *ret_named)
{
    return gc_blob_named(((struct cloud_loop *)ctx)->gc, blob, owner, ret_named);
}

/* A node of the release before would take a range that is being copied for closed. Among three nodes, each has a
 * replica of every piece anyway, so load splits none. */
static struct gc_piece_limits gc_piece_limits(void *ctx)
{
    const struct cloud *cloud = ((struct cloud_loop *)ctx)->cloud;

    if (!cluster_at_least(cloud, RELEASE_0_6))
        return (struct gc_piece_limits){.rows = 0};
    return (struct gc_piece_limits){
        .rows = cloud->plan->shard_rows ? cloud->plan->shard_rows : SHARD_ROWS_FIRST,
        .grows = cloud->plan->shard_rows == 0,
        .requests_s = cloud->plan->node_count > 3 ? (uint32_t)cloud->plan->shard_requests : 0};
}

static bool is_ring_limited(void *ctx)
{
    const struct cloud *cloud = ((struct cloud_loop *)ctx)->cloud;
    uint64_t limit = cloud->rebalance->limit;

    return cloud->rebalance->paused || (limit != 0 && limit < ROW_MOVE_UNLIMITED);
}

/* Garbage, expiry, purge and repair of rows, mending and scrubbing of blobs. Every loop has them, since it may be given a device later. */
static int start_background(struct cloud_loop *loop, void *arg)
{
    struct cloud *cloud = loop->cloud;
    struct gc_options options = {
        .rpc = loop->rpc,
        .hlc = &cloud->hlc,
        .rows = loop->rows,
        .blobs = loop->blobs,
        .ctx = loop,
        .index_ring = gc_index_ring,
        .named = gc_named,
        .heirs = gc_heirs,
        .owner = gc_owner,
        .expire = gc_expire,
        .stray = gc_stray,
        .churns = disk_cleaned_row,
        .piece_limits = gc_piece_limits,
        .expires_plainly = gc_expires_plainly,
        .purge_age_ms = timer_override_s("purge-age", GC_PURGE_AGE_MS / 1000) * 1000,
        .grace_ms = cloud->plan->gc_grace_s * 1000,
    };
    struct mend_options mending = {
        .rpc = loop->rpc,
        .blobs = loop->blobs,
        .service = loop->service,
        .first = cloud->loop[0].mend,
        .directory = cloud->directory,
        .ctx = loop,
        .named = mend_named,
        .current = blob_needed,
        .survey_journals = cluster_survey_journals,
    };
    int rc = gc_new(&options, &loop->gc);

    (void)arg;
    if (rc)
        return rc;
    gc_follow_ring_limit(loop->gc, is_ring_limited);
    rc = mend_new(&mending, &loop->mend);
    if (rc == 0)
        rc = scrub_new(&(struct scrub_options){.env = loop->env}, &loop->scrub);
    return rc;
}

WAITS static void index_ring_changed(struct cloud *cloud)
{
    disk_rings_changed(cloud->services->disks);
}

const struct cloud_upcalls services_upcalls = {.start_background = start_background,
                                               .drive_added = cloud_devices_bring,
                                               .index_ring_changed = index_ring_changed,
                                               .find_journals = disk_find_journals,
                                               .needs_journal = disk_needs_journal,
                                               .credentials_prefix = IDENTITY_PREFIX,
                                               .find_mount = file_system_mount,
                                               .file_system_id = file_system_id,
                                               .detect_class = drive_detect};
