/* proxy/block/api/group_work.c - the agents of groups and their snapshots: what must be done to several disks at one moment.
 *
 * A cloned group: first each source gets a snapshot with the id of the volume that is to be made of it, all in one call; that is where
 * the volumes' own jobs begin (work.c), so they are only given then. */
#include "base/log.h"
#include "base/progress.h"
#include "proxy/block/api/group.h"
#include "proxy/block/api/lazy_wait.h"

enum { WAIT_MS = 30 * 1000 };                /* For volumes; then it is another attempt. */

struct disks {                               /* Of a group: disks, and the snapshots that they get. */
    uint32_t       count;
    struct disk_id disk[GROUP_VOLUMES_MAX], snapshot[GROUP_VOLUMES_MAX];
};

static void add(struct disks *d, const char *disk, const char *snapshot)
{
    if (d->count == GROUP_VOLUMES_MAX)
        return;
    d->disk[d->count] = disk_id_of(disk);
    d->snapshot[d->count++] = disk_id_of(snapshot);
}

static int64_t soon(const struct cinder *cinder) { return env_now(cinder->options.env) + CINDER_JOB_MS * NS_PER_MS; }

static struct txn *begin(struct cinder *cinder, const struct agent *agent, struct arena *arena)
{
    struct txn *txn = arena_new(arena, struct txn);

    if (txn) {
        txn_begin(txn, &cinder->rest.mirror, arena);
        agent_fence(agent, txn);
    }
    return txn;
}

WAITS static int snapshot_disks(struct cinder *cinder, const struct disks *d, struct error *err)
{
    for (uint32_t i = 0; i < d->count; i++)
        cinder_reclaim(cinder, &d->disk[i]);
    return disk_snapshot(cinder->options.disks, d->disk, d->snapshot, d->count, soon(cinder), err);
}

/* --- Groups. --- */

/* The moment is fixed: now each volume can be made by itself. */
WAITS static int release_volumes(struct cinder *cinder, const char *key, struct arena *arena)
{
    const struct mirror_record *record = mirror_find(&cinder->rest.mirror, GROUP, key), *r = NULL;
    struct txn                 *txn = begin(cinder, cinder->groups, arena);
    Rs__CinderGroup            *group = record ? record_copy(arena, record->message) : NULL;

    if (txn == NULL || group == NULL)
        return record ? -ENOMEM : 0;
    while ((r = group_volume(txn->mirror, group->id, r)) != NULL) {
        Rs__CinderVolume *v = record_copy(arena, r->message);
        if (v == NULL)
            return -ENOMEM;
        if (v->job != RS__CINDER_JOB__CINDER_NOTHING || strcmp(v->status, "creating") != 0)
            continue;
        v->job = RS__CINDER_JOB__CINDER_CREATE;
        txn_replace(txn, r, &v->base);
    }
    group->job = RS__CINDER_GROUP_JOB__GROUP_FILL;
    txn_replace(txn, record, &group->base);
    return txn_commit(txn);
}

WAITS static int clone_group(struct cinder *cinder, const char *key, const char *id, struct arena *arena, struct error *err)
{
    struct disks               *d = arena_new(arena, struct disks);
    const struct mirror_record *r = NULL;

    if (d == NULL)
        return -ENOMEM;
    while ((r = group_volume(&cinder->rest.mirror, id, r)) != NULL)
        add(d, VOLUME_OF(r)->source_volid, VOLUME_OF(r)->id);
    int rc = d->count ? snapshot_disks(cinder, d, err) : 0;
    return rc ? rc : release_volumes(cinder, key, arena);
}

/* Until no volume of the group is busy; '*ret_bad': one could not be made, or deleted. */
WAITS static int wait_for_volumes(struct cinder *cinder, const char *id, bool gone, bool *ret_bad)
{
    struct mirror *mirror = &cinder->rest.mirror;
    int64_t        deadline = env_now(cinder->options.env) + WAIT_MS * NS_PER_MS;
    int            rc = 0;

    while (rc == 0) {
        const struct mirror_record *r = NULL;
        bool                        busy = false;
        *ret_bad = false;
        while ((r = group_volume(mirror, id, r)) != NULL) {
            busy |= VOLUME_OF(r)->job != RS__CINDER_JOB__CINDER_NOTHING;
            *ret_bad |= gone || strcmp(VOLUME_OF(r)->status, "error") == 0;
        }
        if (!busy)
            return 0;
        rc = waitq_wait(&mirror->moved, deadline);
    }
    return rc;
}

/* 'status' NULL: the record goes. */
WAITS static int try_end_group(struct cinder *cinder, const char *key, Rs__CinderGroupJob job, const char *status, struct arena *arena)
{
    const struct mirror_record *record = mirror_find(&cinder->rest.mirror, GROUP, key);
    struct txn                 *txn = begin(cinder, cinder->groups, arena);
    Rs__CinderGroup            *group = record ? record_copy(arena, record->message) : NULL;

    if (txn == NULL || group == NULL)
        return record ? -ENOMEM : 0;
    if (group->job != job)
        return 0;
    group->status = (char *)(uintptr_t)status;
    group->job = RS__CINDER_GROUP_JOB__GROUP_NOTHING;
    group->updated_at = env_wall(cinder->options.env) / NS_PER_US;
    txn_replace(txn, record, status ? &group->base : NULL);
    return txn_commit(txn);
}

WAITS static int make_group(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct cinder              *cinder = ctx;
    const struct mirror_record *record = mirror_find(&cinder->rest.mirror, GROUP, key);
    const Rs__CinderGroup      *group = record ? record_copy(arena, record->message) : NULL;
    bool                        bad = false;
    int                         rc = 0;

    if (group == NULL || group->job == RS__CINDER_GROUP_JOB__GROUP_NOTHING)
        return record && group == NULL ? -ENOMEM : 0;
    if (group->job == RS__CINDER_GROUP_JOB__GROUP_CLONE) {
        progress_begin(cinder->options.env, "cloning", "volume group %s", group->id);
        rc = lazy_check_job(cinder, record, err) ?: clone_group(cinder, key, group->id, arena, err);
        if (rc == 0 || rc == -ECANCELED || (cinder_may_pass(rc) && tries < CINDER_TRIES_MAX))
            return rc;
        log_warn("group.failed", "group=%s error=%s why=\"%s\"", group->id, error_name(rc), err->text);
        return txn_retry(try_end_group(cinder, key, group->job, "error", arena));
    }
    bool gone = group->job == RS__CINDER_GROUP_JOB__GROUP_DELETE;
    rc = wait_for_volumes(cinder, group->id, gone, &bad);
    const char *status = !gone ? bad ? "error" : "available" : bad ? "error_deleting" : NULL;
    return rc ? rc : txn_retry(try_end_group(cinder, key, group->job, status, arena));
}

static bool group_wants(void *ctx, const struct mirror_record *record)
{
    return GROUP_OF(record)->job != RS__CINDER_GROUP_JOB__GROUP_NOTHING && !lazy_job_waits(ctx, record);
}

/* --- Their snapshots. --- */

WAITS static int try_end_snapshot(struct cinder *cinder, const char *key, Rs__CinderGroupJob job, int result, struct arena *arena)
{
    const struct mirror_record *record = mirror_find(&cinder->rest.mirror, GROUP_SNAPSHOT, key), *r = NULL;
    struct txn                 *txn = begin(cinder, cinder->group_snapshots, arena);
    Rs__CinderGroupSnapshot    *group = record ? record_copy(arena, record->message) : NULL;
    bool                        made = job == RS__CINDER_GROUP_JOB__GROUP_SNAP, gone = !made && result == 0;
    char                       *status = result == 0 ? "available" : made ? "error" : "error_deleting";

    if (txn == NULL || group == NULL)
        return record ? -ENOMEM : 0;
    if (group->job != job)
        return 0;
    while ((r = group_snapshot_part(txn->mirror, group->id, r)) != NULL) {
        Rs__CinderSnapshot *s = record_copy(arena, r->message);
        if (s == NULL)
            return -ENOMEM;
        s->status = status;
        s->progress = result == 0 ? "100%" : s->progress;
        txn_replace(txn, r, gone ? NULL : &s->base);
    }
    group->status = result == 0 ? "available" : "error";
    group->job = RS__CINDER_GROUP_JOB__GROUP_NOTHING;
    group->updated_at = env_wall(cinder->options.env) / NS_PER_US;
    txn_replace(txn, record, gone ? NULL : &group->base);
    return txn_commit(txn);
}

WAITS static int make_snapshot(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct cinder                 *cinder = ctx;
    const struct mirror_record    *record = mirror_find(&cinder->rest.mirror, GROUP_SNAPSHOT, key), *r = NULL;
    const Rs__CinderGroupSnapshot *group = record ? record_copy(arena, record->message) : NULL;
    struct disks                  *d = arena_new(arena, struct disks);
    int                            rc = 0;

    if (group == NULL || d == NULL || group->job == RS__CINDER_GROUP_JOB__GROUP_NOTHING)
        return record && (group == NULL || d == NULL) ? -ENOMEM : 0;
    while ((r = group_snapshot_part(&cinder->rest.mirror, group->id, r)) != NULL) {
        if (cinder_is_source(&cinder->rest.mirror, SNAPSHOT_OF(r)->id))
            return -EAGAIN;
        add(d, SNAPSHOT_OF(r)->volume_id, SNAPSHOT_OF(r)->id);
    }
    progress_begin(cinder->options.env, group->job == RS__CINDER_GROUP_JOB__GROUP_SNAP ? "creation" : "deletion", "group snapshot %s", group->id);
    if (group->job == RS__CINDER_GROUP_JOB__GROUP_SNAP)
        rc = lazy_check_job(cinder, record, err) ?: snapshot_disks(cinder, d, err);
    for (uint32_t i = 0; group->job != RS__CINDER_GROUP_JOB__GROUP_SNAP && i < d->count && rc == 0; i++) {
        rc = disk_snapshot_delete(cinder->options.disks, &d->disk[i], &d->snapshot[i], soon(cinder), err);
        rc = rc == -ENOENT ? 0 : rc;
    }
    if (rc && (rc == -ECANCELED || (cinder_may_pass(rc) && tries < CINDER_TRIES_MAX)))
        return rc;
    if (rc)
        log_warn("group_snapshot.failed", "snapshot=%s error=%s why=\"%s\"", group->id, error_name(rc), err->text);
    return txn_retry(try_end_snapshot(cinder, key, group->job, rc, arena));
}

static bool snapshot_wants(void *ctx, const struct mirror_record *record)
{
    return GROUP_SNAPSHOT_OF(record)->job != RS__CINDER_GROUP_JOB__GROUP_NOTHING && !lazy_job_waits(ctx, record);
}

int cinder_groups_start(struct cinder *cinder, struct error *err)
{
    struct agent_options groups = { .mirror = &cinder->rest.mirror, .name = "groups", .kind = GROUP, .alone = true, .wants = group_wants,
                                    .make = make_group, .ctx = cinder };
    struct agent_options snapshots = groups;

    snapshots.name = "group-snapshots";
    snapshots.kind = GROUP_SNAPSHOT;
    snapshots.wants = snapshot_wants;
    snapshots.make = make_snapshot;
    int rc = agent_start(&groups, &cinder->groups);
    if (rc == 0)
        rc = agent_start(&snapshots, &cinder->group_snapshots);
    return rc ? error_set(err, rc, "the agents of groups cannot start: %s", error_text(rc)) : 0;
}
