/* /restores: a recovery point becomes a new server or a new volume, or overwrites the one that it was made of. */
#include "compute/backup/private.h"

static const struct rest_field fields[] = {
    {.name = "id", REST_TEXT, REST_SORT},
    {.name = "name", REST_TEXT, REST_FILTER | REST_SORT},
    {.name = "project_id", REST_TEXT, REST_FILTER_ADMIN},
    {.name = "recovery_point_id", REST_TEXT, REST_FILTER, .at = "point_id"},
    {.name = "status", REST_TEXT, REST_FILTER},
    {.name = "fail_reason", REST_TEXT, REST_NULL},
    {.name = "in_place", REST_BOOL},
    {.name = "server_id", REST_TEXT, REST_NULL},
    {.name = "volume_ids", REST_TEXTS},
    {.name = "notes", REST_TEXTS},
    {.name = "created_at", REST_TIME, REST_SORT},
    {.name = "updated_at", REST_TIME, REST_SORT},
};

static json_t *restore_json(struct rest_call *call, const ProtobufCMessage *restore)
{
    return rest_show(call, fields, REST_COUNT(fields), restore, false);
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
    return mirror_by_both(mirror, RESTORE, "point_id", point_id, "status", "restoring", NULL) != NULL;
}

static int authorize_restore(struct rest_call *call, const Rs__RecoveryPoint *point)
{
    bool in_place = rest_bool(call, "in_place", false);
    const char *of_server = in_place ? "os_compute_api:servers:rebuild" : "os_compute_api:servers:create";
    const char *const actions[] = {in_place ? "volume:revert_to_snapshot" : "volume:create",
                                   text_is(point->method, "backup") ? "backup:restore" : NULL,
                                   text_is(point->source_type, "server") ? of_server : NULL};

    for (uint32_t i = 0; i < REST_COUNT(actions); i++)
        if (actions[i] && !rest_may(call, actions[i], POLICY_MEMBER))
            return rest_fail(call, 403, "Policy doesn't allow %s to be performed.", actions[i]);
    return 0;
}

/* The oldest finished restore makes room. */
static int make_room(struct rest_call *call, const char *project)
{
    const struct mirror_record *oldest = NULL;

    rest_gate(call, project);
    if (mirror_count(call->mirror, RESTORE, project) < RESTORES_MAX)
        return 0;
    MIRROR_EACH_BY(r, call->mirror, RESTORE, "project_id", project)
        if (RESTORE_OF(r)->stage == STAGE(DONE) && RESTORE_OF(r)->step == IN_PLACE(DONE) &&
            (!oldest || r->create_revision < oldest->create_revision))
            oldest = r;
    if (oldest == NULL)
        return rest_fail(call, 413, "A project runs at most %d restores at a time.", RESTORES_MAX);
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
    if (restore_map_flavor(call, document, restore))
        return call->status;
    rc = restore_check_server(recovery_of(call), document, restore, &err);
    if (rc == -E_LIMIT || rc == -EINVAL)
        return rest_fail(call, rc == -E_LIMIT ? 403 : 400, "%s", err.text);
    return rc ? rc : restore_map_ports(call, document, restore);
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
        return rest_fail(call, 400,
                         "The recovery point is of a volume, which has no flavor and no networks.");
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

WAITS static int create_restore(struct rest_call *call)
{
    const struct mirror_record *record =
        point_find_available(call, rest_text(call, "recovery_point_id"), "restored");
    Rs__RecoveryPoint *point = record ? rest_copy(call, record) : NULL;
    Rs__RecoveryRestore restore = RS__RECOVERY_RESTORE__INIT;

    if (point == NULL || authorize_restore(call, point))
        return call->status;
    restore.id = rest_new_id(call);
    restore.project_id = point->project_id;
    restore.user_id = rest_str(call, call->who.user_id);
    restore.point_id = point->id;
    restore.name = rest_has(call, "name") ? rest_text(call, "name") : point->source_name;
    restore.status = "restoring";
    restore.created_at = restore.updated_at = rest_now_us(call);
    int rc = rest_bool(call, "in_place", false) ? in_place_plan(call, point, &restore)
                                                : plan_new(call, point, &restore);
    if (rc)
        return rc;
    /* Found again after the waits, and rewritten so that a deletion at this moment is judged again. */
    record = point_find_available(call, rest_text(call, "recovery_point_id"), "restored");
    point = record ? rest_copy(call, record) : NULL;
    if (point == NULL || make_room(call, point->project_id) || check_alone(call, &restore))
        return call->status;
    rest_put(call, record, &point->base);
    txn_put(call->txn, &restore.base, "restore/%s", restore.id);
    return rest_answer_one(call, "restore", restore_json(call, &restore.base));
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
};
const struct rest_routes recovery_restore_routes = {routes, REST_COUNT(routes)};
