/* /restores: a recovery point becomes a new server or a new volume, or overwrites the one that it was made of. */
#include <stdarg.h>

#include "base/text.h"
#include "base/utf8.h"
#include "compute/backup/private.h"

enum { NOTES_MAX = 256, MISSING_SHOWN = 100, LINE_BYTES = 1400 /* An object's name, and a reason. */ };

static const struct rest_field fields[] = {
    {.name = "id", REST_TEXT, REST_SORT},
    {.name = "name", REST_TEXT, REST_FILTER | REST_SORT},
    {.name = "project_id", REST_TEXT, REST_FILTER_ADMIN},
    {.name = "recovery_point_id", REST_TEXT, REST_FILTER, .at = "point_id"},
    {.name = "backup_id", REST_TEXT, REST_NULL, .at = "point_id"},
    {.name = "source_type", REST_TEXT, REST_NULL},
    {.name = "source_name", REST_TEXT, REST_NULL},
    {.name = "taken_at", REST_TIME},
    {.name = "parent_id", REST_TEXT, REST_NULL | REST_FILTER},
    {.name = "status", REST_TEXT, REST_FILTER},
    {.name = "fail_reason", REST_TEXT, REST_NULL},
    {.name = "in_place", REST_BOOL},
    {.name = "server_id", REST_TEXT, REST_NULL},
    {.name = "volume_ids", REST_TEXTS},
    {.name = "notes", REST_TEXTS},
    {.name = "created_at", REST_TIME, REST_SORT},
    {.name = "updated_at", REST_TIME, REST_SORT},
};

static json_t *job_json(const Rs__RecoveryRestore *restore)
{
    const Rs__RestoreJob *job = restore->job;
    json_t *json =
        json_pack("{s:n, s:o, s:o, s:o, s:I, s:I, s:I, s:o}", "recovery_point_id", "image_id",
                  json_text_or_null(job->image_id), "prefix", json_text_or_null(job->prefix), "object",
                  json_text_or_null(job->object), "restored", (json_int_t)job->restored, "restored_bytes",
                  (json_int_t)job->restored_bytes, "missing_count", (json_int_t)job->missing_count, "missing",
                  json_texts(job->missing, job->n_missing));

    if (restore->in_place)
        json_object_update_new(json,
                               json_pack("{s:I, s:I, s:I}", "unchanged", (json_int_t)job->unchanged, "newer",
                                         (json_int_t)job->newer, "deleted", (json_int_t)job->deleted));
    return json;
}

/* With the IDs of all that the restore is to make. */
static json_t *plan_json(struct rest_call *call, const Rs__RecoveryRestore *restore)
{
    json_t *json = rest_show(call, fields, REST_COUNT(fields), &restore->base, false);

    if (restore->job)
        json_object_update_new(json, job_json(restore));
    return json;
}

static bool service_has(const struct rest *service, const char *prefix, const char *id)
{
    return mirror_get(&service->mirror, mirror_kind_of(&service->mirror, prefix), id) != NULL;
}

/* The record has each ID before the thing is made. A client would take a 404 for a deletion. */
static json_t *restore_json(struct rest_call *call, const ProtobufCMessage *message)
{
    const Rs__RecoveryRestore *restore = (const Rs__RecoveryRestore *)message;
    const struct nova *nova = recovery_of(call)->nova;
    json_t *json = plan_json(call, restore);

    if (restore->in_place || text_is(restore->status, "completed"))
        return json;
    if (!service_has(&nova->rest, "server/", restore->server_id))
        json_object_set_new(json, "server_id", json_null());
    if (restore->job && !service_has(glance_rest(nova->options.glance), "image/", restore->job->image_id))
        json_object_set_new(json, "image_id", json_null());
    for (size_t i = restore->n_volume_ids; i-- > 0;)
        if (!service_has(cinder_rest(nova->options.cinder), "volume/", restore->volume_ids[i]))
            json_array_remove(json_object_get(json, "volume_ids"), i);
    return json;
}

PRINTF_LIKE(4, 0)
static void add_line(struct arena *arena, char ***lines, size_t *count, const char *format, va_list args)
{
    char line[LINE_BYTES];

    vsnprintf(line, sizeof line, format, args);
    utf8_repair(line);
    const char *copy = texts_have(*lines, *count, line) ? NULL : arena_str(arena, slice_str(line));
    if (copy)
        (void)texts_add(arena, lines, count, copy);
}

void restore_add_note(struct arena *arena, Rs__RecoveryRestore *restore, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    if (restore->n_notes < NOTES_MAX)
        add_line(arena, &restore->notes, &restore->n_notes, format, args);
    else if (restore->n_notes == NOTES_MAX)
        (void)texts_add(arena, &restore->notes, &restore->n_notes,
                        "There are more notes than this list can hold.");
    va_end(args);
}

void restore_add_missing(struct arena *arena, Rs__RestoreJob *job, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    if (job->missing_count++ < MISSING_SHOWN)
        add_line(arena, &job->missing, &job->n_missing, format, args);
    va_end(args);
}

static int list_restores(struct rest_call *call)
{
    const struct rest_list list = {.kind = RESTORE,
                                   .collection = "restores",
                                   .path = "restores",
                                   .fields = fields,
                                   .field_count = REST_COUNT(fields),
                                   .show = restore_json};

    return rest_list(call, &list);
}

static int show_restore(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, RESTORE, call->param[0], "Restore");

    return record ? rest_answer_one(call, "restore", restore_json(call, record->message)) : call->status;
}

bool point_is_being_restored(const struct mirror *mirror, const char *point_id)
{
    MIRROR_EACH_BY(r, mirror, RESTORE, "status", "restoring") {
        const Rs__RestoreJob *job = RESTORE_OF(r)->job;

        if (text_is(RESTORE_OF(r)->point_id, point_id) ||
            (job && texts_have(job->pending, job->n_pending, point_id)))
            return true;
    }
    return false;
}

static int authorize_restore(struct rest_call *call, const Rs__RecoveryPoint *point)
{
    bool in_place = rest_bool(call, "in_place", false);
    const char *of_server = in_place ? "os_compute_api:servers:rebuild" : "os_compute_api:servers:create";
    const char *creation = text_is(point->source_type, "share") ? "share:create" : "volume:create";
    const char *const actions[] = {in_place ? "volume:revert_to_snapshot" : creation,
                                   text_is(point->method, "backup") ? "backup:restore" : NULL,
                                   text_is(point->source_type, "server") ? of_server : NULL};

    for (uint32_t i = 0; i < REST_COUNT(actions); i++)
        if (actions[i] && !rest_may(call, actions[i], POLICY_MEMBER))
            return rest_fail(call, 403, "Policy doesn't allow %s to be performed.", actions[i]);
    return 0;
}

/* The restore of a project would repeat a part whose record went before it was counted. */
static bool is_finished(const struct mirror *mirror, const Rs__RecoveryRestore *restore)
{
    return restore->stage == STAGE(DONE) && restore->step == IN_PLACE(DONE) && !restore_is_running(restore) &&
           !(restore->parent_id[0] && point_is_being_restored(mirror, restore->point_id));
}

/* '*ret_oldest' is the finished restore that must go first, or NULL. */
static int find_room(struct rest_call *call, const char *project, const struct mirror_record **ret_oldest)
{
    const struct mirror_record *oldest = NULL;

    *ret_oldest = NULL;
    if (mirror_count(call->mirror, RESTORE, project) < RESTORES_MAX)
        return 0;
    MIRROR_EACH_BY(r, call->mirror, RESTORE, "project_id", project)
        if (is_finished(call->mirror, RESTORE_OF(r)) && (!oldest || r->mod_revision < oldest->mod_revision))
            oldest = r;
    if (oldest == NULL)
        return rest_fail(call, 413, "A project runs at most %d restores at a time.", RESTORES_MAX);
    *ret_oldest = oldest;
    return 0;
}

int restore_check_room(struct rest_call *call, const char *project)
{
    const struct mirror_record *oldest;

    return find_room(call, project, &oldest);
}

/* The oldest finished restore makes room. */
static int make_room(struct rest_call *call, const char *project)
{
    const struct mirror_record *oldest;

    rest_gate(call, project);
    if (find_room(call, project, &oldest))
        return call->status;
    if (oldest)
        txn_replace(call->txn, oldest, NULL);
    return 0;
}

WAITS static int plan_restored_server(struct rest_call *call, const Rs__RecoveryPoint *point,
                                      Rs__RecoveryRestore *restore)
{
    Rs__RecoveryDocument *document = NULL;
    struct error err = {0};
    int rc = document_load(recovery_of(call), point, call->arena, &document, &err);

    if (rc || document->server == NULL)
        return rest_fail(call, attempt_may_pass(rc) ? 503 : 409, "%s",
                         err.text[0] ? err.text : error_text(rc));
    restore->server_id = rest_new_id(call);
    if (restore_check_room(call, restore->project_id) || restore_map_flavor(call, document, restore))
        return call->status;
    rc = restore_check_server(recovery_of(call), document, restore, &err);
    if (rc == -E_LIMIT || rc == -EINVAL)
        return rest_fail(call, rc == -E_LIMIT ? 403 : 400, "%s", err.text);
    if (!server_was_running(document->server))
        restore_add_note(call->arena, restore, "The server was not running, so it stays stopped.");
    return rc ? rc : restore_map_ports(call, document, restore, RESTORE_SERVER);
}

WAITS static int plan_new(struct rest_call *call, const Rs__RecoveryPoint *point,
                          Rs__RecoveryRestore *restore)
{
    restore->stage = STAGE(QUEUED);
    restore->volume_ids = arena_array(call->arena, char *, point->n_parts);
    if (restore->volume_ids == NULL)
        return rest_no_memory(call);
    while (restore->n_volume_ids < point->n_parts)
        restore->volume_ids[restore->n_volume_ids++] = rest_new_id(call);
    if (text_is(point->source_type, "server"))
        return plan_restored_server(call, point, restore);
    if (rest_has(call, "flavor") || rest_has(call, "networks"))
        return rest_fail(call, 400, "The recovery point is of a %s, which has no flavor and no networks.",
                         point->source_type);
    if (text_is(point->source_type, "share"))
        restore_add_note(call->arena, restore, "The new share admits nobody until it gets access rules.");
    return 0;
}

/* Two restores of one disk would each take the other's half-written contents for the old ones. */
static int check_alone(struct rest_call *call, const Rs__RecoveryRestore *restore)
{
    MIRROR_EACH_BY(r, call->mirror, RESTORE, "project_id", restore->project_id)
        for (size_t i = 0; i < restore->n_disk_ids; i++)
            if (RESTORE_OF(r)->step != IN_PLACE(DONE) &&
                in_place_overwrites(RESTORE_OF(r), restore->disk_ids[i]))
                return rest_fail(call, 409, "Restore %s is overwriting disk %s.", RESTORE_OF(r)->id,
                                 restore->disk_ids[i]);
    return 0;
}

void restore_init(struct rest_call *call, Rs__RecoveryRestore *restore)
{
    rs__recovery_restore__init(restore);
    restore->id = rest_new_id(call);
    restore->user_id = rest_str(call, call->who.user_id);
    restore->status = "restoring";
    restore->created_at = restore->updated_at = rest_now_us(call);
}

int restore_plan_point(struct rest_call *call, Rs__RecoveryRestore *restore)
{
    const struct mirror_record *record = point_find_available(call, restore->point_id, "restored");
    Rs__RecoveryPoint *point = record ? rest_copy(call, record) : NULL;

    if (point == NULL || authorize_restore(call, point))
        return call->status;
    if (text_is(point->source_type, "share") && rest_bool(call, "in_place", false))
        return rest_fail(call, 400, "in_place is not supported for a share. Restore it as a new share.");
    if (restore->project_id[0] == '\0')
        restore->project_id = point->project_id;
    if (!text_is(restore->project_id, point->project_id) && !text_is(point->method, "backup"))
        return rest_fail(call, 409, "A point of snapshots can be restored only in its own project.");
    if (project_is_gone(recovery_of(call), restore->project_id))
        return rest_fail(call, 409, "The project is deleted. Restore the backup into another project.");
    restore->name = rest_has(call, "name") ? rest_text(call, "name") : point->source_name;
    restore->source_type = point->source_type;
    restore->source_name = point->source_name;
    restore->taken_at = point->taken_at;
    int rc = rest_bool(call, "in_place", false) ? in_place_plan(call, point, restore)
                                                : plan_new(call, point, restore);
    if (rc)
        return rc;
    /* Found again after the waits, and rewritten so that a deletion at this moment is judged again. */
    record = point_find_available(call, restore->point_id, "restored");
    point = record ? rest_copy(call, record) : NULL;
    if (point == NULL || check_alone(call, restore))
        return call->status;
    return rest_put(call, record, &point->base);
}

int restore_store(struct rest_call *call, const Rs__RecoveryRestore *restore)
{
    if (make_room(call, restore->project_id))
        return call->status;
    txn_require(call->txn, CONTROL_IF_MISSING, 0, "restore/%s", restore->id);
    txn_put(call->txn, &restore->base, "restore/%s", restore->id);
    return rest_answer_one(call, "restore", plan_json(call, restore));
}

WAITS static int create_restore(struct rest_call *call)
{
    Rs__RecoveryRestore restore;

    restore_init(call, &restore);
    restore.point_id = rest_text(call, "recovery_point_id");
    int rc = restore_plan_point(call, &restore);
    return rc ? rc : restore_store(call, &restore);
}

static int cancel_restore(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, RESTORE, call->param[0], "Restore");
    Rs__RecoveryRestore *restore = record ? rest_copy(call, record) : NULL;

    if (restore == NULL)
        return call->status;
    if (restore->job == NULL || !restore_is_running(restore))
        return rest_fail(call, 409,
                         "Only a running restore of a bucket, an image or a project can be cancelled.");
    restore->job->cancelled = true;
    rest_put(call, record, &restore->base);
    return rest_answer_one(call, "restore", restore_json(call, &restore->base));
}

static const struct rest_field create_fields[] = {
    {.name = "recovery_point_id", REST_UUID, REST_REQUIRED},
    {.name = "name", REST_TEXT, 0, 1, SERVER_NAME_MAX},
    {.name = "flavor", REST_TEXT, 0, 1, REST_TEXT_MAX},
    {.name = "networks", REST_PAIRS},
    {.name = "in_place", REST_BOOL},
};
static const struct rest_object create_body = {REST_TABLE(create_fields)};

static const struct rest_route routes[] = {
    {"restore:get_all", "GET", "/restores", POLICY_READER, list_restores, .status = 200},
    {"restore:create", "POST", "/restores", POLICY_MEMBER, create_restore, 202, "restore", &create_body, 0,
     0},
    {"restore:get", "GET", "/restores/{id}", POLICY_READER, show_restore, .status = 200},
    {"restore:cancel", "POST", "/restores/{id}/cancel", POLICY_MEMBER, cancel_restore, .status = 202},
};
const struct rest_routes recovery_restore_routes = {routes, REST_COUNT(routes)};
