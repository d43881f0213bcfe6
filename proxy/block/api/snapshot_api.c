/* proxy/block/api/snapshot_api.c - /snapshots. */
#include "proxy/block/api/lazy_wait.h"
#include "proxy/block/api/private.h"

static const struct rest_field fields[] = {
    { .name = "id", REST_TEXT, REST_BRIEF | REST_SORT },
    { .name = "name", REST_TEXT, REST_NULL | REST_BRIEF | REST_FILTER | REST_SORT },
    { .name = "description", REST_TEXT, REST_NULL | REST_BRIEF },
    { .name = "volume_id", REST_TEXT, REST_BRIEF | REST_FILTER | REST_SORT },
    { .name = "status", REST_TEXT, REST_BRIEF | REST_FILTER | REST_SORT },
    { .name = "size", REST_NUMBER, REST_BRIEF | REST_FILTER_ADMIN | REST_SORT },
    { .name = "metadata", REST_PAIRS, REST_BRIEF | REST_FILTER, .filtered = 22 },
    { .name = "created_at", REST_TIME, REST_BRIEF | REST_SORT },
    { .name = "updated_at", REST_TIME, REST_BRIEF | REST_SORT },
    { .name = "project_id", REST_TEXT, REST_HIDDEN | REST_FILTER_ADMIN },
    { .name = "display_name", REST_TEXT, REST_HIDDEN | REST_FILTER | REST_SORT, .at = "name" },   /* Its name of old. */
    { .name = "group_snapshot_id", REST_TEXT, REST_NULL, .since = 14 },
    { .name = "user_id", REST_TEXT, 0, .since = 41 },
};
const struct cinder_resource cinder_snapshot_resource = { "snapshot", fields, REST_COUNT(fields) };

const struct mirror_record *cinder_snapshot_of(const struct mirror *mirror, const char *volume_id, const struct mirror_record *after)
{
    return mirror_by(mirror, SNAPSHOT, "volume_id", volume_id, after);
}

static json_t *snapshot_json(struct rest_call *call, const Rs__CinderSnapshot *snapshot, enum view view)
{
    json_t *object = rest_show(call, fields, REST_COUNT(fields), &snapshot->base, view == VIEW_BRIEF);

    if (view != VIEW_BRIEF && call->version >= 65)
        json_object_set_new(object, "consumes_quota", json_true());
    if (view == VIEW_FULL) {
        json_object_set_new(object, "os-extended-snapshot-attributes:progress", json_string(snapshot->progress));
        json_object_set_new(object, "os-extended-snapshot-attributes:project_id", json_string(snapshot->project_id));
    }
    return object;
}

static json_t *show_brief(struct rest_call *call, const ProtobufCMessage *record)
{
    return snapshot_json(call, (const Rs__CinderSnapshot *)record, VIEW_BRIEF);
}

static json_t *show_full(struct rest_call *call, const ProtobufCMessage *record)
{
    return snapshot_json(call, (const Rs__CinderSnapshot *)record, VIEW_FULL);
}

int cinder_snapshot_list(struct rest_call *call)
{
    const struct rest_list list = { .kind = SNAPSHOT, .collection = "snapshots", .path = call->route->path + 1, .fields = fields,
                                    .field_count = REST_COUNT(fields), .show = cinder_wants_detail(call) ? show_full : show_brief };
    return rest_list(call, &list);
}

/* Since 3.66 a volume in use needs no force, and false is refused. */
static int may_snapshot(struct rest_call *call, const Rs__CinderVolume *volume)
{
    bool force = rest_bool(call, "force", false), late = call->version >= 66;

    if (late && rest_has(call, "force") && !force)
        return rest_fail(call, 400, "Since microversion 3.66 the 'force' flag is invalid for this request. For backward compatability, however, "
                         "when the 'force' flag is passed with a value evaluating to True, it is silently ignored.");
    const char *allowed = force || late ? "available in-use" : "available";
    if (!rest_is_word(allowed, slice_str(volume->status)))
        return rest_fail(call, 400, "Invalid volume: Volume %s status must be %s, but current status is: %s.", volume->id,
                         force || late ? "available, in-use" : "available", volume->status);
    if (lazy_refuse_damaged(call, volume->id))
        return call->status;
    if (mirror_count_by(call->mirror, SNAPSHOT, "volume_id", volume->id) >= CINDER_SNAPSHOTS_MAX)
        return rest_fail(call, 413, "A volume has at most %d snapshots.", CINDER_SNAPSHOTS_MAX);
    return 0;
}

int cinder_snapshot_create(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, VOLUME, rest_text(call, "volume_id"), "Volume");
    Rs__CinderSnapshot          snapshot = RS__CINDER_SNAPSHOT__INIT;
    struct rest_pairs           metadata;

    if (record == NULL || cinder_service_check_frozen(call))
        return call->status;
    const Rs__CinderVolume *volume = VOLUME_OF(record);
    if (may_snapshot(call, volume) || cinder_quota_claim(call, call->project, volume->type_id, 0, 1, volume->size) ||
        rest_pairs_merge(call, (struct rest_pairs) { 0 }, json_object_get(call->body, "metadata"), &metadata))
        return call->status;
    if (strcmp(volume->project_id, call->project) != 0)
        rest_gate(call, volume->project_id);   /* Whoever deletes the volume must see it. */
    txn_require_same(call->txn, record);
    SET_PAIRS(&snapshot, metadata, metadata);
    snapshot.id = rest_new_id(call);
    snapshot.project_id = rest_str(call, call->project);
    snapshot.user_id = rest_str(call, call->who.user_id);
    snapshot.volume_id = rest_str(call, volume->id);
    snapshot.type_id = rest_str(call, volume->type_id);
    snapshot.name = rest_text(call, rest_has(call, "name") ? "name" : "display_name");
    snapshot.description = rest_text(call, "description");
    snapshot.size = volume->size;
    snapshot.of_share = volume->share != NULL;
    snapshot.freezes = snapshot.of_share && !call->inside;   /* A recovery point has taken its snapshot already. */
    snapshot.status = "creating";
    snapshot.progress = "0%";
    snapshot.job = RS__CINDER_JOB__CINDER_CREATE;
    snapshot.created_at = rest_now_us(call);
    snapshot.request_id = rest_str(call, call->rq->trace);
    txn_require(call->txn, CONTROL_IF_MISSING, 0, "snapshot/%s", snapshot.id);
    txn_put(call->txn, &snapshot.base, "snapshot/%s", snapshot.id);
    return rest_answer_one(call, "snapshot", snapshot_json(call, &snapshot, VIEW_PLAIN));
}

/* --- One snapshot. --- */

Rs__CinderSnapshot *cinder_snapshot_copy(struct rest_call *call, const struct mirror_record **ret_record)
{
    *ret_record = rest_find(call, SNAPSHOT, call->param[0], "Snapshot");
    return *ret_record ? rest_copy(call, *ret_record) : NULL;
}

int cinder_snapshot_show(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, SNAPSHOT, call->param[0], "Snapshot");
    return record ? rest_answer_one(call, "snapshot", snapshot_json(call, SNAPSHOT_OF(record), VIEW_FULL)) : call->status;
}

int cinder_snapshot_update(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderSnapshot         *snapshot = cinder_snapshot_copy(call, &record);

    if (snapshot == NULL)
        return call->status;
    if (json_object_get(call->body, "name") || json_object_get(call->body, "display_name"))
        snapshot->name = rest_text(call, json_object_get(call->body, "name") ? "name" : "display_name");
    if (json_object_get(call->body, "description") || json_object_get(call->body, "display_description"))
        snapshot->description = rest_text(call, json_object_get(call->body, "description") ? "description" : "display_description");
    rest_put(call, record, &snapshot->base);
    return rest_answer_one(call, "snapshot", snapshot_json(call, snapshot, VIEW_PLAIN));
}

static int delete(struct rest_call *call, bool force)
{
    const struct mirror_record *record;
    Rs__CinderSnapshot         *snapshot = cinder_snapshot_copy(call, &record);

    if (snapshot == NULL || cinder_service_check_frozen(call))
        return call->status;
    if (part_guard_check(&cinder_of(call)->part_guard, call, "Snapshot", snapshot->id))
        return call->status;
    force |= lazy_job_waits(cinder_of(call), record);
    if (snapshot->group_snapshot_id[0] || (!force && !rest_is_word("available error", slice_str(snapshot->status))))
        return rest_fail(call, 400, "Invalid snapshot: Snapshot status must be available or error and must not be part of a group.");
    snapshot->status = "deleting";
    snapshot->job = RS__CINDER_JOB__CINDER_DELETE;
    snapshot->request_id = rest_str(call, call->rq->trace);
    return rest_put(call, record, &snapshot->base);
}

int cinder_snapshot_delete(struct rest_call *call) { return delete(call, false); }
int cinder_snapshot_force_delete(struct rest_call *call) { return delete(call, true); }

int cinder_snapshot_reset(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderSnapshot         *snapshot = cinder_snapshot_copy(call, &record);

    if (snapshot == NULL)
        return call->status;
    snapshot->status = rest_text(call, "status");
    snapshot->job = RS__CINDER_JOB__CINDER_NOTHING;
    return rest_put(call, record, &snapshot->base);
}

/* For who makes snapshots outside of this service: from creating to its end, from deleting to an error. */
int cinder_snapshot_set_status(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderSnapshot         *snapshot = cinder_snapshot_copy(call, &record);
    char                       *status = rest_text(call, "status"), *progress = rest_text(call, "progress");

    if (snapshot == NULL)
        return call->status;
    const char *next = strcmp(snapshot->status, "creating") == 0   ? "creating available error"
                       : strcmp(snapshot->status, "deleting") == 0 ? "deleting error_deleting" : NULL;
    if (next == NULL)
        return rest_fail(call, 400, "Snapshot status %s not allowed for update_snapshot_status", snapshot->status);
    if (!rest_is_word(next, slice_str(status)))
        return rest_fail(call, 400, "Provided snapshot status %s not allowed for snapshot with status %s.", status, snapshot->status);
    snapshot->status = status;
    snapshot->job = RS__CINDER_JOB__CINDER_NOTHING;
    if (progress[0])
        snapshot->progress = progress;
    return rest_put(call, record, &snapshot->base);
}
