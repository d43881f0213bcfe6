/* admin/activity/running.c - what is in progress, read from the records at the moment of asking. */
#include "admin/activity/private.h"
#include "compute/backup/recovery.h"
#include "compute/server/hosts_admin.h"
#include "control/mirror.h"
#include "proto/cinder_backup.pb-c.h"
#include "proto/recovery.pb-c.h"

enum { RUNNING_MAX = 2000 };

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

/* Gives NULL for a record that is at rest. */
typedef json_t *(*job_fn)(const struct mirror *mirror, const ProtobufCMessage *record);

static json_t *server_job(const struct mirror *mirror, const ProtobufCMessage *server)
{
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

static json_t *status_job(const struct mirror *mirror, const ProtobufCMessage *record)
{
    static const char busy[] =
        "creating restoring deleting downloading uploading retyping extending reverting";
    const char *status = record_text(record, "status");

    (void)mirror;
    return rest_is_word(busy, slice_str(status)) ? new_job(status, false) : NULL;
}

static json_t *image_job(const struct mirror *mirror, const ProtobufCMessage *image)
{
    const char *status = record_text(image, "status");

    (void)mirror;
    return rest_is_word("saving importing", slice_str(status)) ? new_job(status, false) : NULL;
}

static json_t *backup_job(const struct mirror *mirror, const ProtobufCMessage *record)
{
    const Rs__CinderBackup *b = (const Rs__CinderBackup *)record;
    bool verifying = (b->job ? b->job : b->work) == RS__CINDER_BACKUP_JOB__BACKUP_VERIFY;
    /* The volume API deletes an unfinished backup only while it is stuck. */
    bool cancellable =
        strcmp(b->status, "creating") == 0 && b->failing_since && !b->protection && !b->group_id[0];

    if (!verifying && !rest_is_word("creating restoring", slice_str(b->status)))
        return status_job(mirror, record);
    return with_percent(new_job(verifying ? "verifying" : b->status, cancellable), (double)b->done_bytes,
                        (double)b->size * (1 << 30));
}

static json_t *point_job(const struct mirror *mirror, const ProtobufCMessage *record)
{
    const Rs__RecoveryPoint *point = (const Rs__RecoveryPoint *)record;

    if (strcmp(point->status, "creating") != 0)
        return status_job(mirror, record);
    return new_job(point->status, !point->protection);
}

static json_t *restore_job(const struct mirror *mirror, const ProtobufCMessage *record)
{
    const Rs__RecoveryRestore *restore = (const Rs__RecoveryRestore *)record;

    if (!restore->job || strcmp(restore->status, "restoring") != 0)
        return status_job(mirror, record);
    json_t *job = new_job(restore->status, !restore->job->cancelled);
    json_object_set_new(job, "bytes", json_integer((json_int_t)restore->job->restored_bytes));
    return job;
}

static void add_records(json_t *list, const struct rest *rest, const char *prefix, const char *action,
                        job_fn job_of, const char *project)
{
    const struct mirror_record *r = rest->mirror.first[mirror_kind_of(&rest->mirror, prefix)];
    const char *owner_field = strcmp(prefix, "image/") == 0 ? "owner" : "project_id";

    for (; r && json_array_size(list) < RUNNING_MAX; r = r->after) {
        const char *owner = record_text(r->message, owner_field);

        if (project[0] && strcmp(owner, project) != 0)
            continue;
        json_t *job = job_of(&rest->mirror, r->message);
        if (!job)
            continue;
        activity_set(job, "name", slice_str(record_text(r->message, "name")));
        activity_set(job, "project_id", slice_str(owner));
        add(list, action, record_text(r->message, "id"), job);
    }
}

static void add_cluster(json_t *list, struct cloud *cloud)
{
    json_t *report = cloud->services->nova ? nova_hosts_report(cloud->services->nova) : NULL;
    const json_t *hosts = json_object_get(report, "hosts");
    struct named_ring named;

    for (uint32_t i = 0; cloud_ring_at(cloud, i, &named); i++)
        if (named.ring && ring_moving(named.ring))
            add(list, "rebalance", named.name,
                with_progress(new_job("moving", false),
                              json_sprintf("%llu replicas left in this step",
                                           (unsigned long long)ring_moving(named.ring))));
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
        add_records(list, nova_rest(s->nova), "server/", "server", server_job, project);
    if (s->glance)
        add_records(list, glance_rest(s->glance), "image/", "image", image_job, project);
    if (s->cinder) {
        add_records(list, cinder_rest(s->cinder), "volume/", "volume", status_job, project);
        add_records(list, cinder_rest(s->cinder), "snapshot/", "snapshot", status_job, project);
        add_records(list, cinder_rest(s->cinder), "backup/", "backup", backup_job, project);
    }
    if (s->recovery) {
        add_records(list, recovery_rest(s->recovery), "point/", "recovery point", point_job, project);
        add_records(list, recovery_rest(s->recovery), "restore/", "restore", restore_job, project);
    }
    return list;
}
