/* admin/activity/running.c - what is in progress, read from the records at the moment of asking. */
#include <sys/param.h>

#include "admin/activity/private.h"
#include "compute/backup/recovery.h"
#include "compute/server/hosts_admin.h"
#include "control/mirror.h"
#include "proto/cinder_backup.pb-c.h"
#include "proto/recovery.pb-c.h"
#include "proxy/block/api/backup_progress.h"
#include "proxy/backup/volume/format.h"

enum { RUNNING_MAX = 2000, GIB_SHIFT = 30 };

/* A job is its part of a row of "running" (docs/api/cluster.md). Takes 'job', which may be NULL. */
static void add(json_t *list, const char *action, const char *subject, json_t *job)
{
    activity_set(job, "action", slice_str(action));
    activity_set(job, "subject", slice_str(subject));
    if (json_array_size(list) < RUNNING_MAX)
        json_array_append(list, job);
    json_decref(job);
}

static json_t *new_job(const char *state, bool cancellable)
{
    return json_pack("{s:s, s:s, s:b}", "state", state, "progress", state, "cancellable", cancellable);
}

static json_t *with_percent(json_t *job, double done, double total)
{
    if (total <= 0)
        return job;
    int percent = done < total ? (int)(100 * done / total) : 100;
    json_object_set_new(job, "percent", json_integer(percent));
    json_object_set_new(job, "progress", json_sprintf("%s, %d%%", json_text_of(job, "state"), percent));
    return job;
}

/* Takes 'progress'. */
static json_t *with_progress(json_t *job, json_t *progress)
{
    json_object_set_new(job, "progress", progress);
    return job;
}

static json_t *with_reason(json_t *job, const char *reason)
{
    activity_set(job, "reason", slice_str(reason));
    return job;
}

/* Gives NULL for a record that is at rest. */
typedef json_t *(*job_fn)(const struct services *s, const struct mirror_record *record);

static json_t *server_job(const struct services *s, const struct mirror_record *record)
{
    const struct mirror *mirror = &nova_rest(s->nova)->mirror;
    const ProtobufCMessage *server = record->message;
    const char *task = record_text(server, "task_state");

    if (!task[0])
        return NULL;
    MIRROR_EACH_BY(r, mirror, mirror_kind_of(mirror, "migration/"), "server_id", record_text(server, "id")) {
        const Rs__NovaMigration *m = MIRROR_MESSAGE(r, Rs__NovaMigration);

        if (strcmp(m->type, "live-migration") == 0 &&
            rest_is_word("queued preparing running", slice_str(m->status)))
            return with_percent(new_job(task, true), (double)(m->memory_done + m->disk_done),
                                (double)(m->memory_done + m->disk_done + m->memory_left + m->disk_left));
    }
    return new_job(task, false);
}

static json_t *status_job(const struct services *s, const struct mirror_record *record)
{
    static const char busy[] =
        "creating restoring deleting downloading uploading retyping extending reverting";
    const char *status = record_text(record->message, "status");

    (void)s;
    return rest_is_word(busy, slice_str(status)) ? new_job(status, false) : NULL;
}

static json_t *image_job(const struct services *s, const struct mirror_record *record)
{
    const char *status = record_text(record->message, "status");

    (void)s;
    return rest_is_word("saving importing", slice_str(status)) ? new_job(status, false) : NULL;
}

static json_t *backup_job(const struct services *s, const struct mirror_record *record)
{
    const Rs__CinderBackup *b = MIRROR_MESSAGE(record, Rs__CinderBackup);
    bool verifying = (b->job ? b->job : b->work) == RS__CINDER_BACKUP_JOB__BACKUP_VERIFY;
    /* A backup of a recovery point is cancelled through its point. */
    bool cancellable = cinder_backup_is_stuck(s->cinder, record) && !b->protection && !b->group_id[0];

    if (!verifying && !rest_is_word("creating restoring", slice_str(b->status)))
        return with_reason(status_job(s, record), b->fail_reason);
    json_t *job = new_job(verifying ? "verifying" : b->status, cancellable);
    /* A verification keeps the reason of an earlier failure, which does not hold it up. */
    if (!verifying || b->failing_since)
        with_reason(job, b->fail_reason);
    return with_percent(job, (double)b->done_bytes, (double)b->size * (1 << GIB_SHIFT));
}

static uint64_t count_restored_bytes(const struct services *s, const Rs__RecoveryRestore *restore,
                                     const Rs__RecoveryPart *part, size_t index)
{
    if (restore->in_place && index < restore->written_disks)
        return (uint64_t)part->size << GIB_SHIFT;
    if (restore->in_place)
        return index == restore->written_disks ? restore->written_parts * BACKUP_PART : 0;
    if (index >= restore->n_volume_ids)
        return 0;
    return cinder_backup_restored_bytes(s->cinder, part->id, restore->volume_ids[index]);
}

/* 'restore' is NULL while the point is being made. Snapshots and images record no progress. */
static json_t *with_point_percent(json_t *job, const struct services *s, const Rs__RecoveryPoint *point,
                                  const Rs__RecoveryRestore *restore)
{
    uint64_t done = 0, total = 0;

    for (size_t i = 0; i < point->n_parts; i++) {
        const Rs__RecoveryPart *part = point->parts[i];

        if (strcmp(part->type, "backup") != 0)
            return job;
        uint64_t size = (uint64_t)part->size << GIB_SHIFT;
        uint64_t bytes = restore ? count_restored_bytes(s, restore, part, i)
                                 : cinder_backup_saved_bytes(s->cinder, part->id);
        done += MIN(bytes, size);
        total += size;
    }
    return with_percent(job, (double)done, (double)total);
}

static json_t *point_job(const struct services *s, const struct mirror_record *record)
{
    const Rs__RecoveryPoint *point = MIRROR_MESSAGE(record, Rs__RecoveryPoint);

    if (strcmp(point->status, "creating") != 0)
        return with_reason(status_job(s, record), point->fail_reason);
    json_t *job = with_reason(new_job(point->status, !point->protection), point->fail_reason);
    return with_point_percent(job, s, point, NULL);
}

static json_t *point_restore_job(const struct services *s, const Rs__RecoveryRestore *restore)
{
    const struct mirror *mirror = &recovery_rest(s->recovery)->mirror;
    const struct mirror_record *point =
        mirror_get(mirror, mirror_kind_of(mirror, "point/"), restore->point_id);
    json_t *job = new_job(restore->status, false);

    /* The later steps may have undone the writes. */
    if (point == NULL || restore->step > RS__IN_PLACE_STEP__IN_PLACE_WRITING)
        return job;
    return with_point_percent(job, s, MIRROR_MESSAGE(point, Rs__RecoveryPoint), restore);
}

static json_t *restore_job(const struct services *s, const struct mirror_record *record)
{
    const Rs__RecoveryRestore *restore = MIRROR_MESSAGE(record, Rs__RecoveryRestore);

    if (strcmp(restore->status, "restoring") != 0)
        return status_job(s, record);
    if (!restore->job)
        return point_restore_job(s, restore);
    json_t *job = new_job(restore->status, !restore->job->cancelled);
    json_object_set_new(job, "bytes", json_integer((json_int_t)restore->job->restored_bytes));
    return job;
}

static void add_records(json_t *list, const struct services *s, const struct rest *rest, const char *prefix,
                        const char *action, job_fn job_of, const char *project)
{
    const struct mirror_record *r = rest->mirror.first[mirror_kind_of(&rest->mirror, prefix)];
    const char *owner_field = strcmp(prefix, "image/") == 0 ? "owner" : "project_id";

    for (; r && json_array_size(list) < RUNNING_MAX; r = r->after) {
        const char *owner = record_text(r->message, owner_field);

        if (project[0] && strcmp(owner, project) != 0)
            continue;
        json_t *job = job_of(s, r);
        if (!job)
            continue;
        activity_set(job, "name", slice_str(record_text(r->message, "name")));
        activity_set(job, "project_id", slice_str(owner));
        bool of_share = rest->api->hides && rest->api->hides(r);
        add(list, of_share && strcmp(action, "volume") == 0 ? "share" : action, record_text(r->message, "id"),
            job);
    }
}

static json_t *rebalance_job(json_int_t left)
{
    json_t *job =
        with_progress(new_job("moving", false), json_sprintf("%lld replicas left in this step", left));

    json_object_set_new(job, "replicas_left", json_integer(left));
    return job;
}

static void add_cluster(json_t *list, struct cloud *cloud)
{
    json_t *report = cloud->services->nova ? nova_hosts_report(cloud->services->nova) : NULL;
    const json_t *hosts = json_object_get(report, "hosts");
    struct named_ring named;

    for (uint32_t i = 0; cloud_ring_at(cloud, i, &named); i++)
        if (named.ring && ring_moving(named.ring))
            add(list, "rebalance", named.name, rebalance_job((json_int_t)ring_moving(named.ring)));
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i), *drain = json_object_get(host, "drain");
        json_int_t left = json_number_of(drain, "left"), total = json_number_of(drain, "total");

        if (left)
            add(list, "drain", json_text_of(host, "name"),
                with_progress(with_percent(new_job("moving", true), (double)(total - left), (double)total),
                              json_sprintf("%lld of %lld servers moved", total - left, total)));
    }
    json_decref(report);
}

json_t *activity_running(struct cloud *cloud, const char *project)
{
    const struct services *s = cloud->services;
    json_t *list = json_array();

    if (!cloud->plan->proxy || !cloud->ready || cloud->stopping)
        return list;
    if (!project[0])
        add_cluster(list, cloud);
    if (s->nova)
        add_records(list, s, nova_rest(s->nova), "server/", "server", server_job, project);
    if (s->glance)
        add_records(list, s, glance_rest(s->glance), "image/", "image", image_job, project);
    if (s->cinder) {
        add_records(list, s, cinder_rest(s->cinder), "volume/", "volume", status_job, project);
        add_records(list, s, cinder_rest(s->cinder), "snapshot/", "snapshot", status_job, project);
        add_records(list, s, cinder_rest(s->cinder), "backup/", "backup", backup_job, project);
    }
    if (s->recovery) {
        add_records(list, s, recovery_rest(s->recovery), "point/", "recovery point", point_job, project);
        add_records(list, s, recovery_rest(s->recovery), "restore/", "restore", restore_job, project);
    }
    return list;
}
