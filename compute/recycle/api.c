/* /recycle-bin: its setting and its entries. */
#include "compute/recycle/private.h"
#include "proxy/block/disk/usage.h"

/* --- The setting. --- */

static bool is_space_short(const struct recycle_bin *bin)
{
    for (uint32_t i = 0; i < POLICIES_MAX; i++)
        if (disk_measure_lack(bin->nova->options.disks, (uint16_t)i).bytes)
            return true;
    return false;
}

static int answer_settings(struct rest_call *call, bool enabled)
{
    return rest_answer_one(call, "recycle_bin",
                           json_pack("{s:b, s:b, s:I}", "enabled", enabled, "space_short",
                                     is_space_short(bin_of(call)), "keep_seconds",
                                     (json_int_t)(BIN_KEEP_US * NS_PER_US / NS_PER_S)));
}

static int show_settings(struct rest_call *call)
{
    return answer_settings(call, bin_is_enabled(call->mirror));
}

static int update_settings(struct rest_call *call)
{
    bool enabled = rest_bool(call, "enabled", false);

    bin_put_enabled(call->txn, enabled);
    return answer_settings(call, enabled);
}

/* --- Entries. --- */

static const struct rest_field fields[] = {
    {.name = "id", REST_TEXT, REST_SORT},
    {.name = "type", REST_TEXT, REST_FILTER},
    {.name = "name", REST_TEXT, REST_FILTER | REST_SORT},
    {.name = "project_id", REST_TEXT, REST_FILTER_ADMIN},
    {.name = "size", REST_NUMBER},
    {.name = "created_at", REST_TIME, REST_HIDDEN | REST_SORT},
    {.name = "deleted_at", REST_TIME, .at = "created_at"},
    {.name = "expires_at", REST_TIME},
    {.name = "evicted_at", REST_TIME},
};

static const char *entry_status(struct rest_call *call, const Rs__BinEntry *entry)
{
    const Rs__NovaDisk *root = entry->server ? server_root(entry->server) : NULL;
    struct cinder_volume volume;

    if (entry->erasing)
        return entry->evicted_at ? "evicted" : "erasing";
    if (root == NULL || !root->volume_id[0])
        return "restorable";
    const struct mirror_record *deleted = mirror_get(call->mirror, BIN_ENTRY, root->volume_id);
    if (deleted && !BIN_ENTRY_OF(deleted)->erasing)
        return "restorable";
    int rc = cinder_volume_get(bin_of(call)->nova->options.cinder, root->volume_id, call->arena, &volume);
    return rc == -ENOENT ? "incomplete" : "restorable";
}

/* The ID of a server in the bin that had the volume, or "". */
static const char *find_server_of(const struct mirror *mirror, const Rs__BinEntry *volume)
{
    MIRROR_EACH_BY(r, mirror, BIN_ENTRY, "project_id", volume->project_id) {
        const Rs__BinEntry *entry = BIN_ENTRY_OF(r);

        for (size_t i = 0; entry->server && i < entry->server->n_disks; i++)
            if (strcmp(entry->server->disks[i]->volume_id, volume->id) == 0)
                return entry->id;
    }
    return "";
}

static json_t *entry_json(struct rest_call *call, const ProtobufCMessage *message)
{
    const Rs__BinEntry *entry = (const Rs__BinEntry *)message;
    json_t *object = rest_show(call, fields, REST_COUNT(fields), message, false), *volumes = json_array();

    for (size_t i = 0; entry->server && i < entry->server->n_disks; i++)
        if (entry->server->disks[i]->volume_id[0])
            json_array_append_new(volumes, json_string(entry->server->disks[i]->volume_id));
    json_object_set_new(object, "status", json_string(entry_status(call, entry)));
    json_object_set_new(object, "volume_ids", volumes);
    json_object_set_new(object, "server_id",
                        json_text_or_null(entry->volume ? find_server_of(call->mirror, entry) : ""));
    return object;
}

static bool is_listed(struct rest_call *call, const ProtobufCMessage *message)
{
    const Rs__BinEntry *entry = (const Rs__BinEntry *)message;
    bool with_notices = false;

    (void)rest_bool_parse(http_query(call->rq, "evicted"), &with_notices);
    return !bin_entry_is_pending(bin_of(call), entry) && (with_notices || !bin_entry_is_notice(entry));
}

static int list_entries(struct rest_call *call)
{
    const struct rest_list list = {.kind = BIN_ENTRY,
                                   .collection = "entries",
                                   .path = "recycle-bin/entries",
                                   .fields = fields,
                                   .field_count = REST_COUNT(fields),
                                   .listed = is_listed,
                                   .ignored = "evicted",
                                   .show = entry_json};

    return rest_list(call, &list);
}

/* NULL: the call has failed. */
static const struct mirror_record *find_entry(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, BIN_ENTRY, call->param[0], "Recycle bin entry");

    if (record == NULL || !bin_entry_is_pending(bin_of(call), BIN_ENTRY_OF(record)))
        return record;
    rest_fail(call, 409, "Server %s is still being deleted.", call->param[0]);
    return NULL;
}

static int show_entry(struct rest_call *call)
{
    const struct mirror_record *record = find_entry(call);

    return record ? rest_answer_one(call, "entry", entry_json(call, record->message)) : call->status;
}

WAITS static int erase_entry(struct rest_call *call)
{
    const struct mirror_record *record = find_entry(call);

    if (record == NULL)
        return call->status;
    if (BIN_ENTRY_OF(record)->erasing && !BIN_ENTRY_OF(record)->evicted_at)
        return 0;
    return bin_begin_erasure(bin_of(call), record, ERASURE_BY_ADMIN);
}

static int check_restore(struct rest_call *call, const Rs__BinEntry *entry, const char *project)
{
    const char *action = "os_compute_api:servers:create";

    if (entry->server && !rest_may(call, action, POLICY_MEMBER))
        return rest_fail(call, 403, "Policy doesn't allow %s to be performed.", action);
    if (entry->evicted_at)
        return rest_fail(call, 409, "The %s was erased early, because the drives were nearly full.",
                         entry->type);
    if (entry->erasing)
        return rest_fail(call, 409, "The %s is being erased.", entry->type);
    if (!entry->server && !entry->volume)
        return rest_fail(call, 409, "A later release made this entry.");
    if (entry->volume && rest_has(call, "networks"))
        return rest_fail(call, 400, "The entry is a %s, which has no networks.", entry->type);
    if (project_is_gone(recovery_of(call), project))
        return rest_fail(
            call, 409, "Project %s does not exist. Restore into another one, with --project or 'project_id'.",
            project);
    return 0;
}

/* The request may give a project's name in place of its ID. */
static const char *read_destination(struct rest_call *call, const Rs__BinEntry *entry)
{
    if (!rest_has(call, "project_id"))
        return entry->project_id;
    const char *given = rest_text(call, "project_id"), *id = identity_project_id(call->rest->identity, given);
    return id && id[0] && project_is_gone(recovery_of(call), given) ? rest_str(call, id) : given;
}

WAITS static int restore_entry(struct rest_call *call)
{
    const struct mirror_record *record = find_entry(call);
    Rs__BinEntry *entry = record ? rest_copy(call, record) : NULL;

    if (entry == NULL)
        return call->status;
    const char *project = read_destination(call, entry);
    if (check_restore(call, entry, project))
        return call->status;
    json_t *notes = json_array();
    int rc = bin_restore(call, entry, project, notes);
    if (rc) {
        json_decref(notes);
        return rc;
    }
    log_info("bin.restored", "%s=%s project=%s", entry->type, entry->id, project);
    return rest_answer_one(call, "restore",
                           json_pack("{s:s, s:s, s:s, s:s, s:o}", "id", entry->id, "type", entry->type,
                                     "name", entry->name, "project_id", project, "notes", notes));
}

/* --- Routes. --- */

static const struct rest_field settings_fields[] = {{.name = "enabled", REST_BOOL, REST_REQUIRED}};
static const struct rest_field restore_fields[] = {
    {.name = "project_id", REST_TEXT, REST_ADMIN, 1, IDENTITY_ID_MAX - 1},
    {.name = "networks", REST_PAIRS},
};
static const struct rest_object settings_body = {REST_TABLE(settings_fields)},
                                restore_body = {REST_TABLE(restore_fields)};

static const struct rest_route routes[] = {
    {"recycle_bin:get_settings", "GET", "/recycle-bin", POLICY_READER, show_settings, .status = 200},
    {"recycle_bin:update_settings", "PUT", "/recycle-bin", POLICY_ADMIN, update_settings, 200, "recycle_bin",
     &settings_body, 0, 0},
    {"recycle_bin:get_all", "GET", "/recycle-bin/entries", POLICY_READER, list_entries, .status = 200},
    {"recycle_bin:get", "GET", "/recycle-bin/entries/{id}", POLICY_READER, show_entry, .status = 200},
    {"recycle_bin:erase", "DELETE", "/recycle-bin/entries/{id}", POLICY_ADMIN, erase_entry, .status = 202},
    {"recycle_bin:restore", "POST", "/recycle-bin/entries/{id}/restore", POLICY_MEMBER, restore_entry, 200,
     "restore", &restore_body, 0, 0},
};

/* It has the server service's name and path, so access rules and request metrics count it as part of that. */
const struct rest_api recycle_bin_api = {.name = "nova",
                                         .path = "/v2.1",
                                         .short_times = true,
                                         .routes = routes,
                                         .route_count = REST_COUNT(routes)};

bool recycle_bin_claims(const struct http_request *rq)
{
    return slice_starts(rq->raw_path, SLICE("/v2.1/recycle-bin"));
}

void recycle_bin_handle(struct recycle_bin *bin, struct http_request *rq)
{
    rest_handle(&bin->rest, rq);
}
