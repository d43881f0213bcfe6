/* admin/backup/recover/kind_point.c - servers, volumes and shares in the table of kinds. Their backups are recovery points. */
#include <stdio.h>

#include "admin/backup/recover/disaster.h"
#include "admin/backup/recover/kinds.h"
#include "control/mirror.h"
#include "proxy/block/api/backups.h"

static void add_parts(struct cloud *cloud, const Rs__RecoveryPoint *point, struct backup_entry *entry,
                      struct arena *arena)
{
    for (size_t i = 0; i < point->n_parts; i++) {
        struct cinder_backup backup = {0};

        (void)cinder_backup_get(cloud->services->cinder, point->parts[i]->id, arena, &backup);
        entry->bytes += (uint64_t)point->parts[i]->size << 30;
        entry->verifying |= backup.verifying;
        if (i == 0 || backup.verified_at < entry->verified_at)
            entry->verified_at = backup.verified_at;
    }
}

static int list_points(struct cloud *cloud, const struct backup_kind *kind, const char *project,
                       backup_visit visit, void *ctx)
{
    const struct mirror *mirror = &recovery_rest(cloud->services->recovery)->mirror;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    BACKUP_RECORDS_EACH(r, mirror, POINT, project) {
        const Rs__RecoveryPoint *point = POINT_OF(r);

        if (strcmp(point->source_type, kind->name) != 0)
            continue;
        /* The protection's schedule has the ID of its source. */
        const struct mirror_record *schedule = mirror_get(mirror, SCHEDULE, point->source_id);
        struct backup_entry entry = {.kind = kind,
                                     .source_name = slice_str(point->source_name),
                                     .project = point->project_id,
                                     .target = point->target,
                                     .status = point_status(cloud->services->recovery, point),
                                     .fail_reason = point->fail_reason,
                                     .taken_at = point->taken_at ? point->taken_at : point->created_at,
                                     .keep_until = point->keep_until,
                                     .gone_at = schedule ? SCHEDULE_OF(schedule)->gone_at : 0,
                                     .bound = strcmp(point->method, "backup") != 0,
                                     .record = point};
        snprintf(entry.id, sizeof entry.id, "%s", point->id);
        snprintf(entry.source_id, sizeof entry.source_id, "%s", point->source_id);
        entry.restorable = strcmp(entry.status, "available") == 0;
        add_parts(cloud, point, &entry, &arena);
        visit(ctx, &entry);
        arena_reset(&arena);
    }
    arena_done(&arena);
    return 0;
}

WAITS static int list_servers(struct cloud *cloud, const char *project, backup_visit visit, void *ctx,
                              struct error *err)
{
    (void)err;
    return list_points(cloud, &backup_kind_server, project, visit, ctx);
}

WAITS static int list_volumes(struct cloud *cloud, const char *project, backup_visit visit, void *ctx,
                              struct error *err)
{
    (void)err;
    return list_points(cloud, &backup_kind_volume, project, visit, ctx);
}

WAITS static int list_shares(struct cloud *cloud, const char *project, backup_visit visit, void *ctx,
                             struct error *err)
{
    (void)err;
    return list_points(cloud, &backup_kind_share, project, visit, ctx);
}

static json_t *describe_point(struct rest_call *call, const struct backup_entry *entry)
{
    return point_json(call, entry->record);
}

int backup_verify_disk(struct cloud *cloud, struct rest_call *call, const char *backup_id)
{
    struct error err = {0};
    int rc = cinder_backup_verify(cloud->services->cinder, backup_id, &err);

    if (rc == -EAGAIN || rc == -EINVAL || rc == -ENOENT)
        return rest_fail(call, 409, "Volume backup %s cannot be verified now: %s", backup_id, err.text);
    return rc;
}

WAITS static int verify_point(struct cloud *cloud, struct rest_call *call, const struct backup_entry *entry)
{
    const Rs__RecoveryPoint *point = record_copy(call->arena, entry->record);
    int rc = 0;

    if (point == NULL)
        return rest_no_memory(call);
    if (strcmp(point->method, "backup") != 0 || strcmp(point->status, "available") != 0)
        return rest_fail(call, 409, "Only a finished backup can be verified. The drives scrub snapshots.");
    for (size_t i = 0; rc == 0 && i < point->n_parts; i++)
        rc = backup_verify_disk(cloud, call, point->parts[i]->id);
    return rc;
}

WAITS static int plan_restore(struct cloud *cloud, struct rest_call *call, const struct backup_entry *entry,
                              Rs__RecoveryRestore *restore)
{
    (void)cloud, (void)entry;
    return restore_plan_point(call, restore);
}

static bool may_delete_point(struct cloud *cloud, const struct backup_entry *entry, struct error *why)
{
    return point_check_deletion(&recovery_rest(cloud->services->recovery)->mirror, entry->record, why) == 0;
}

const struct backup_kind backup_kind_server = {
    .name = "server",
    .of_projects = true,
    .list = list_servers,
    .describe = describe_point,
    .verify = verify_point,
    .restore = plan_restore,
    .restore_options = "name to_project in_place flavor networks",
    .may_delete = may_delete_point,
    .recovery_steps = disaster_server_steps,
};

const struct backup_kind backup_kind_volume = {
    .name = "volume",
    .of_projects = true,
    .list = list_volumes,
    .describe = describe_point,
    .verify = verify_point,
    .restore = plan_restore,
    .restore_options = "name to_project in_place",
    .may_delete = may_delete_point,
    .recovery_steps = disaster_volume_steps,
};

const struct backup_kind backup_kind_share = {
    .name = "share",
    .of_projects = true,
    .list = list_shares,
    .describe = describe_point,
    .verify = verify_point,
    .restore = plan_restore,
    .restore_options = "name to_project",
    .may_delete = may_delete_point,
    .recovery_steps = disaster_share_steps,
};
