/* Makes recovery points of backups that the operator has imported from a target. A point's first backup has its
 * document, and all of them have its ID as their group. */
#include <stdlib.h>

#include "compute/backup/private.h"
#include "compute/backup/protection.h"
#include "proxy/block/api/backups.h"

enum {
    SCAN_MS = 60 * 1000, /* Repeats what has failed, and follows a change of the lock's holder. */
    ADOPT_AT_ONCE = 1000
};

/* A restored control store may have the point from before its backups ended, and so as one that failed. */
static bool is_orphan(const struct recovery *recovery, const struct cinder_backup *backup)
{
    const struct mirror_record *record = mirror_get(&recovery->rest.mirror, POINT, backup->group_id);

    if (!text_is(backup->status, "available") || !uuid_parse(slice_str(backup->group_id), NULL))
        return false;
    if (record == NULL)
        return true;
    const Rs__RecoveryPoint *point = POINT_OF(record);
    return point->stage == STAGE(DONE) && text_is(point->status, "error") &&
           point_count_parts(recovery, point, PART_GOOD) == point->n_parts;
}

void adopt_notice(void *ctx, const char *key)
{
    struct recovery *recovery = ctx;
    struct cinder_backup backup;
    struct arena arena;

    if (key == NULL || strncmp(key, "backup/", strlen("backup/")) != 0)
        return;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (cinder_backup_get(recovery->nova->options.cinder, key + strlen("backup/"), &arena, &backup) == 0 &&
        is_orphan(recovery, &backup))
        event_set(&recovery->orphans);
    arena_done(&arena);
}

WAITS static int adopt_backup(struct recovery *recovery, const char *id, struct arena *arena,
                              struct error *err)
{
    struct txn *txn = arena_new(arena, struct txn);
    Rs__RecoveryDocument *document = NULL;
    struct cinder_backup backup;
    int rc = txn ? document_of_backup(recovery, id, arena, &document, err) : -ENOMEM;

    if (rc == 0)
        rc = cinder_backup_get(recovery->nova->options.cinder, id, arena, &backup);
    if (rc || !is_orphan(recovery, &backup))
        return rc;
    Rs__RecoveryPoint *point = document->point;
    if (!text_is(point->id, backup.group_id) || !text_is(point->parts[0]->id, id) ||
        !text_is(point->method, "backup"))
        return error_set(err, -E_CORRUPT, "its document describes another backup");
    point->project_id = (char *)backup.project;
    point->target = (char *)backup.target;
    /* A schedule here did not make it, or has forgotten it and reuses its number. */
    point->schedule_id = "";
    point->protection &= !backup.foreign;
    point->status = "available";
    point->stage = STAGE(DONE);
    point->handed = true;
    point->updated_at = recovery_now_us(recovery);
    txn_begin(txn, &recovery->rest.mirror, arena);
    agent_fence(recovery->points, txn);
    txn_set(txn, POINT, point->id, &point->base);
    rc = txn_commit(txn);
    if (rc == 0)
        log_info("recovery_point.adopted", "point=%s project=%s", point->id, point->project_id);
    return rc;
}

struct orphans {
    char id[ADOPT_AT_ONCE][UUID_TEXT_MAX];
    uint32_t count;
};

static void find_orphans(const struct recovery *recovery, struct orphans *found, struct arena *scratch)
{
    struct cinder *cinder = recovery->nova->options.cinder;
    struct cinder_backup backup;
    const void *cursor = NULL;

    while (found->count < ADOPT_AT_ONCE &&
           cinder_backup_next_grouped(cinder, &cursor, scratch, &backup) == 0) {
        if (backup.has_document && is_orphan(recovery, &backup))
            snprintf(found->id[found->count++], UUID_TEXT_MAX, "%s", backup.id);
        arena_reset(scratch);
    }
}

bool recovery_is_adopting(const struct recovery *recovery)
{
    struct orphans *found = calloc(1, sizeof *found);
    struct arena scratch;

    arena_init(&scratch, ARENA_LIMIT_DEFAULT);
    if (found)
        find_orphans(recovery, found, &scratch);
    bool adopting = found == NULL || found->count > 0;
    arena_done(&scratch);
    free(found);
    return adopting;
}

WAITS static void adopt_all(struct recovery *recovery)
{
    struct arena arena, scratch;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    arena_init(&scratch, ARENA_LIMIT_DEFAULT);
    struct orphans *found = arena_new(&arena, struct orphans);
    if (found)
        find_orphans(recovery, found, &scratch);
    for (uint32_t i = 0; found && i < found->count && !task_cancelled(); i++) {
        struct error err = {0};
        int rc = adopt_backup(recovery, found->id[i], &scratch, &err);
        if (rc && rc != -ECANCELED && rc != -E_CONDITION)
            log_warn("recovery_point.not_adopted", "backup=%s error=%s why=\"%s\"", found->id[i],
                     error_name(rc), err.text);
        arena_reset(&scratch);
    }
    arena_done(&scratch);
    arena_done(&arena);
}

void adopt_run(void *arg)
{
    struct recovery *recovery = arg;

    for (;;) {
        int rc = event_wait(&recovery->orphans, env_now(recovery->rest.env) + SCAN_MS * NS_PER_MS);
        if ((rc && rc != -ETIMEDOUT) || task_cancelled())
            return;
        event_clear(&recovery->orphans);
        if (agent_works(recovery->points))
            adopt_all(recovery);
    }
}
