/* /recovery-points. */
#include "base/text.h"
#include "compute/backup/private.h"
#include "proxy/backup/target/target.h"

static const struct rest_field fields[] = {
    {.name = "id", REST_TEXT, REST_SORT},
    {.name = "name", REST_TEXT, REST_FILTER | REST_SORT},
    {.name = "project_id", REST_TEXT, REST_FILTER_ADMIN},
    {.name = "source_type", REST_TEXT, REST_FILTER},
    {.name = "source_id", REST_TEXT, REST_FILTER},
    {.name = "source_name", REST_TEXT},
    {.name = "method", REST_TEXT, REST_FILTER},
    {.name = "target", REST_TEXT, REST_NULL},
    {.name = "schedule_id", REST_TEXT, REST_NULL | REST_FILTER},
    {.name = "fail_reason", REST_TEXT, REST_NULL},
    {.name = "consistency", REST_TEXT, REST_NULL},
    {.name = "protection", REST_BOOL},
    {.name = "keep_until", REST_TIME},
    {.name = "taken_at", REST_TIME, REST_SORT},
    {.name = "created_at", REST_TIME, REST_SORT},
    {.name = "updated_at", REST_TIME, REST_SORT},
};

json_t *point_json(struct rest_call *call, const ProtobufCMessage *message)
{
    const Rs__RecoveryPoint *point = (const Rs__RecoveryPoint *)message;
    json_t *json = rest_show(call, fields, REST_COUNT(fields), message, false), *disks = json_array();

    for (size_t i = 0; i < point->n_parts; i++) {
        const Rs__RecoveryPart *part = point->parts[i];
        json_array_append_new(disks, json_pack("{s:s, s:s, s:I, s:o, s:o}", "type", part->type, "id",
                                               part->id, "size", (json_int_t)part->size, "device",
                                               json_text_or_null(part->device), "volume_id",
                                               json_text_or_null(part->own ? "" : part->disk_id)));
    }
    json_object_set_new(json, "disks", disks);
    json_object_set_new(json, "status", json_string(point_status(recovery_of(call), point)));
    struct error why;
    if (point_is_damaged(recovery_of(call), point, &why))
        json_object_set_new(json, "fail_reason", json_string(why.text));
    return json;
}

static int list_points(struct rest_call *call)
{
    const struct rest_list list = {.kind = POINT,
                                   .collection = "recovery_points",
                                   .path = "recovery-points",
                                   .fields = fields,
                                   .field_count = REST_COUNT(fields),
                                   .show = point_json};

    return rest_list(call, &list);
}

const struct mirror_record *point_find_available(struct rest_call *call, const char *id, const char *use)
{
    const struct mirror_record *record = rest_find(call, POINT, id, "Recovery point");

    if (record == NULL)
        return NULL;
    const char *status = point_status(recovery_of(call), POINT_OF(record));
    if (text_is(status, "available"))
        return record;
    rest_fail(call, 409, "The recovery point is %s, and only an available one can be %s.", status, use);
    return NULL;
}

static int show_point(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, POINT, call->param[0], "Recovery point");

    return record ? rest_answer_one(call, "recovery_point", point_json(call, record->message)) : call->status;
}

/* --- What is saved. --- */

int point_authorize(struct rest_call *call, const char *source_type, const char *method)
{
    const char *action = text_is(method, "backup") ? "backup:create" : "snapshot:create";

    if (rest_may(call, action, POLICY_MEMBER) && text_is(source_type, "server"))
        action = "os_compute_api:servers:create_image";
    if (text_is(source_type, "share") && text_is(method, "snapshot"))
        action = "share:create_snapshot";
    if (rest_may(call, action, POLICY_MEMBER))
        return 0;
    return rest_fail(call, 403, "Policy doesn't allow %s to be performed.", action);
}

static int read_owner(struct rest_call *call, Rs__RecoveryPoint *point)
{
    struct nova *nova = recovery_of(call)->nova;
    const struct mirror_record *server = mirror_get(&nova->rest.mirror, SERVER, point->source_id);
    bool is_server = text_is(point->source_type, "server");
    bool is_share = text_is(point->source_type, "share");
    const char *other = is_share ? "Share" : "Volume";
    struct cinder_volume volume = {0};
    const char *project = NULL, *name = NULL;

    if (is_server && server) {
        project = SERVER_OF(server)->project_id;
        name = SERVER_OF(server)->name;
    } else if (!is_server &&
               cinder_volume_get(nova->options.cinder, point->source_id, call->arena, &volume) == 0 &&
               volume.is_share == is_share) {
        project = volume.project;
        name = volume.name;
    }
    if (project == NULL || (!call->admin && !text_is(project, call->project)))
        return rest_fail(call, 404, "%s %s could not be found.", is_server ? "Instance" : other,
                         point->source_id);
    point->project_id = rest_str(call, project);
    point->source_name = rest_str(call, name);
    return 0;
}

int point_read_source(struct rest_call *call, Rs__RecoveryPoint *point)
{
    struct error err = {0};

    if (rest_has(call, "server_id") + rest_has(call, "volume_id") + rest_has(call, "share_id") != 1)
        return rest_fail(call, 400, "Give either server_id or volume_id or share_id.");
    point->source_type = "server";
    if (!rest_has(call, "server_id"))
        point->source_type = rest_has(call, "share_id") ? "share" : "volume";
    point->source_id =
        rest_text(call, rest_str(call, arena_printf(call->arena, "%s_id", point->source_type)));
    point->method = rest_has(call, "method") ? rest_text(call, "method") : "backup";
    point->target = rest_text(call, "target");
    point->user_id = rest_str(call, call->who.user_id);
    if (point_authorize(call, point->source_type, point->method) || read_owner(call, point))
        return call->status;
    if (point->target[0] == '\0')
        return 0;
    if (!text_is(point->method, "backup"))
        return rest_fail(call, 400, "Snapshots stay in this cluster. Only backups have a target.");
    if (target_authorize(recovery_of(call)->targets, point->target, point->project_id, &err))
        return rest_fail(call, 400, "%s", err.text);
    if (target_find(recovery_of(call)->targets, point->target)->bucket[0] == '\0')
        return rest_fail(call, 400, "Target %s has no bucket for backups.", point->target);
    return 0;
}

/* --- Making and deleting. --- */

/* The project's own points and the protected ones count apart, so that neither kind keeps the other out. */
static bool has_room(const struct mirror *mirror, const Rs__RecoveryPoint *point)
{
    uint32_t count = 0;

    if (mirror_count(mirror, POINT, point->project_id) < POINTS_MAX)
        return true;
    for (const struct mirror_record *r = NULL; (r = mirror_owned(mirror, POINT, point->project_id, r));)
        count += POINT_OF(r)->protection == point->protection;
    return count < (point->protection ? PROTECTED_POINTS_MAX : POINTS_MAX);
}

int point_queue(struct recovery *recovery, struct txn *txn, Rs__RecoveryPoint *point)
{
    char id[UUID_TEXT_MAX];

    if (!has_room(txn->mirror, point))
        return -E_LIMIT;
    uuid_new(recovery->rest.env, id);
    point->id = arena_str(txn->arena, slice_str(id));
    if (point->id == NULL)
        return -ENOMEM;
    point->status = "creating";
    point->stage = STAGE(QUEUED);
    point->created_at = point->updated_at = recovery_now_us(recovery);
    txn_put(txn, &point->base, "point/%s", id);
    return 0;
}

static int create_point(struct rest_call *call)
{
    Rs__RecoveryPoint point = RS__RECOVERY_POINT__INIT;

    if (point_read_source(call, &point))
        return call->status;
    point.name = rest_has(call, "name") ? rest_text(call, "name") : point.source_name;
    int rc = point_queue(recovery_of(call), call->txn, &point);
    if (rc == -E_LIMIT)
        return rest_fail(call, 413, "A project has at most %d recovery points.", POINTS_MAX);
    return rc ? rc : rest_answer_one(call, "recovery_point", point_json(call, &point.base));
}

static int begin_deletion(struct txn *txn, const struct mirror_record *record, bool erases)
{
    if (point_is_being_restored(txn->mirror, POINT_OF(record)->id))
        return -EBUSY;
    Rs__RecoveryPoint *point = record_copy(txn->arena, record->message);
    if (point == NULL)
        return -ENOMEM;
    point->status = "deleting";
    point->stage = STAGE(DELETING);
    point->fail_reason = "";
    point->attempts = 0;
    point->erased |= erases;
    txn_replace(txn, record, &point->base);
    return 0;
}

int point_delete(struct txn *txn, const struct mirror_record *record)
{
    return point_is_kept(txn->mirror->env, POINT_OF(record)) ? -EBUSY : begin_deletion(txn, record, false);
}

int point_erase(struct txn *txn, const struct mirror_record *record)
{
    return begin_deletion(txn, record, true);
}

/* Past its date, a point that retention still keeps may be the last good one. */
int point_check_deletion(const struct mirror *mirror, const Rs__RecoveryPoint *point, struct error *why)
{
    bool kept = point_is_kept(mirror->env, point);
    char date[TIME_ISO_MAX];

    time_iso((uint64_t)point->keep_until, date);
    if (kept && point->keep_until)
        return error_set(why, -EPERM, "The operator's protection keeps this recovery point until %.19sZ.",
                         date);
    if (point_is_being_restored(mirror, point->id))
        return error_set(why, -EBUSY, "The recovery point is being restored.");
    if (!point->protection || !rest_is_word("creating available", slice_str(point->status)))
        return 0;
    const struct mirror_record *schedule = mirror_get(mirror, SCHEDULE, point->schedule_id);
    if (kept || (schedule && SCHEDULE_OF(schedule)->enabled))
        return error_set(why, -EPERM,
                         "The operator's protection deletes this recovery point when its retention ends.");
    return 0;
}

int point_guard_part(void *recovery, struct rest_call *call, const char *noun, const char *id)
{
    const struct mirror *mirror = &((struct recovery *)recovery)->rest.mirror;

    MIRROR_EACH_BY(r, mirror, POINT, "parts.id", id) {
        const Rs__RecoveryPoint *point = POINT_OF(r);

        /* A snapshot that has gone to another project with its volume is no longer a part. */
        if (!text_is(point->status, "available") ||
            (!call->admin && !text_is(point->project_id, call->project)))
            continue;
        return rest_fail(
            call, 409,
            "%s %s is a part of recovery point %s%s. Delete the whole point, with 'ringstack backup "
            "delete %s'.",
            noun, id, point->id,
            point_is_being_restored(mirror, point->id) ? ", which is being restored" : "", point->id);
    }
    return 0;
}

static int delete_point(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, POINT, call->param[0], "Recovery point");

    if (record == NULL)
        return call->status;
    const char *action = text_is(POINT_OF(record)->method, "backup") ? "backup:delete" : "snapshot:delete";
    if (!rest_may(call, action, POLICY_MEMBER))
        return rest_fail(call, 403, "Policy doesn't allow %s to be performed.", action);
    struct error why = {0};
    if (point_check_deletion(call->mirror, POINT_OF(record), &why) != 0)
        return rest_fail(call, 409, "%s", why.text);
    return point_delete(call->txn, record);
}

/* The transaction depends on the record, so a point that is finished meanwhile stays. */
static int cancel_point(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, POINT, call->param[0], "Recovery point");

    if (record == NULL)
        return call->status;
    if (!text_is(POINT_OF(record)->status, "creating"))
        return rest_fail(
            call, 409,
            "Only a recovery point that is being made can be cancelled. This one has the status %s.",
            POINT_OF(record)->status);
    return delete_point(call);
}

static const struct rest_field create_fields[] = {{.name = "name", REST_TEXT}, SOURCE_FIELDS};
static const struct rest_object create_body = {REST_TABLE(create_fields)};

static const struct rest_route routes[] = {
    {"recovery_point:get_all", "GET", "/recovery-points", POLICY_READER, list_points, .status = 200},
    {"recovery_point:create", "POST", "/recovery-points", POLICY_MEMBER, create_point, 202, "recovery_point",
     &create_body, 0, 0},
    {"recovery_point:get", "GET", "/recovery-points/{id}", POLICY_READER, show_point, .status = 200},
    {"recovery_point:delete", "DELETE", "/recovery-points/{id}", POLICY_MEMBER, delete_point, .status = 202},
    {"recovery_point:delete", "POST", "/recovery-points/{id}/cancel", POLICY_MEMBER, cancel_point,
     .status = 202},
};
const struct rest_routes recovery_point_routes = {routes, REST_COUNT(routes)};
