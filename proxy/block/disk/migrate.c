/* proxy/block/disk/migrate.c - moves a disk to another storage policy or compression while it is in use.
 *
 * Every segment group records its own policy, so a disk is readable at any point of a migration. The head
 * changes first, which directs new segments to the new policy. One pass over the map then moves the blocks
 * of the older groups, as the cleaner would; a block that a client overwrites meanwhile is not moved. */
#include "base/progress.h"
#include "proxy/block/disk/private.h"

enum {
    STEP_MS = 1000,           /* A step starts no new segment after this, */
    STEP_CALL_MS = 60 * 1000, /* and fails after this, */
    STEP_CALL_MS_MAX =
        8 * STEP_CALL_MS /* which doubles each time: a segment may need minutes on a busy link. */
};

bool group_outdated(const struct disk *disk, uint64_t number)
{
    const struct group *group = table_group(&disk->table, number);

    return number < disk->head.rewrite_below ||
           (group && group->about.policy != disk_policy_current(disk->service, disk->head.policy));
}

static bool segment_outdated(const struct disk *disk, uint64_t segment)
{
    return group_outdated(disk, segment / GROUP_SEGMENTS);
}

struct target {
    const struct disk *disk;
    const struct ask *ask;
};

static int set_target(void *ctx, bool exists, struct head *head, struct error *err)
{
    const struct target *target = ctx;

    (void)exists;
    (void)err;
    /* A group does not say whether it is compressed, so all are rewritten. */
    if (head->compress != target->ask->compress)
        head->rewrite_below = target->disk->next_group;
    head->policy = target->ask->policy;
    head->compress = target->ask->compress;
    return 0;
}

/* Afterwards all blocks of outdated groups are in stored segments, and there will be no more of them. */
WAITS static int begin(struct disk *disk, const struct ask *ask, int64_t deadline, struct error *err)
{
    const struct blob_directory *directory = &disk->service->o.directory;
    struct target target = {disk, ask};
    struct span all = {.end = UINT64_MAX, .exclusive = true};

    if (!directory->policy(directory->ctx, ask->policy))
        return error_set(err, -E_UNAVAILABLE, "storage policy %u is not known", ask->policy);
    int rc = own_head_update(disk, set_target, &target, deadline, err);
    if (rc)
        return rc;
    draft_seal(disk);
    rc = span_enter(disk, &all); /* Waits for the writes in flight. */
    if (rc)
        return rc;
    span_leave(disk, &all);
    return disk_pack(disk, false);
}

int migrate_step(struct disk *disk, struct ask *ask, int64_t deadline, struct error *err)
{
    struct env *env = disk->service->env;
    uint64_t leaves = map_leaves(disk->head.view.size);
    int rc = 0;

    if (disk->head.policy != ask->policy || disk->head.compress != ask->compress)
        ask->leaf = 0; /* The head does not have the target, so no leaf counts as moved. */
    if (ask->leaf == 0)
        rc = begin(disk, ask, deadline, err);

    int64_t until = env_now(env) + STEP_MS * NS_PER_MS;
    while (rc == 0 && ask->leaf < leaves) {
        rc = moves_rewrite(disk, segment_outdated, &ask->leaf, leaves, err);
        if (env_now(env) >= until)
            break;
    }
    if (rc || ask->leaf < leaves)
        return rc;
    /* The first may only finish a checkpoint that was begun before the last move. */
    for (int i = 0; i < 2 && rc == 0; i++)
        rc = disk_checkpoint(disk, err);
    if (rc == 0 && disk->head.snapshot_count) /* Then only a scan frees the old segments. */
        rc = head_note_release(disk->service, &disk->shard, deadline, err);
    ask->leaf = MIGRATION_DONE;
    return rc;
}

WAITS static int ask_step(struct disk_service *s, struct found *found, const struct disk_id *id,
                          struct ask *ask, int64_t *io_call_ms, struct error *err)
{
    int64_t deadline = env_now(s->env) + *io_call_ms * NS_PER_MS;
    uint64_t leaf = ask->leaf;
    int rc = found_ask(s, found, id, ask, deadline, err);

    if (rc == 0)
        progress_reach(ask->leaf);
    if (rc == 0 || task_cancelled() || env_now(s->env) < deadline || *io_call_ms >= STEP_CALL_MS_MAX)
        return rc;
    *io_call_ms *= 2;
    ask->leaf = leaf;
    return 0;
}

int disk_migrate(struct disk_service *s, const struct disk_id *id, const struct disk_migration *migration,
                 struct error *err)
{
    struct ask ask = {
        .what = RS__DISK_ASK__WHAT__MIGRATE, .policy = migration->policy, .compress = migration->compress};
    struct found found;
    int64_t call_ms = STEP_CALL_MS;
    int rc = disk_reach(s, id, env_now(s->env) + STEP_CALL_MS * NS_PER_MS, &found, err);

    if (rc)
        return rc;
    while (rc == 0 && ask.leaf != MIGRATION_DONE) {
        if (migration->wanted && !migration->wanted(migration->ctx))
            rc = error_set(err, -E_GONE, "the migration was abandoned");
        else
            rc = ask_step(s, &found, id, &ask, &call_ms, err);
    }
    /* Its writer closed it or was replaced, or serves no disks any more. */
    if (rc == -E_FENCED || (found.node && (rc == -ENOENT || rc == -ENOSYS)))
        rc = -EAGAIN;
    found_leave(&found);
    return rc;
}
