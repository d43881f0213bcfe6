/* proxy/block/api/message_api.c - /messages (3.3): why something failed whose request had been answered already.
 *
 * An agent writes them together with the status that it has to explain. They go after CINDER_MESSAGE_DAYS, and the oldest when their
 * project has CINDER_MESSAGES_MAX; whoever adds one sees to it. */
#include "proxy/block/api/message.h"

#define MESSAGE_OF(record) MIRROR_MESSAGE(record, Rs__CinderMessage)
enum { OLD_AT_ONCE = 4 };

static const struct rest_field fields[] = {
    { .name = "id", REST_TEXT, REST_SORT },
    { .name = "event_id", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "user_message", REST_TEXT, 0 },
    { .name = "message_level", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "created_at", REST_TIME, REST_SORT },
    { .name = "guaranteed_until", REST_TIME, REST_SORT, .at = "expires_at" },
    { .name = "request_id", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "resource_type", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "resource_uuid", REST_TEXT, REST_FILTER | REST_SORT },
};
const struct cinder_resource cinder_message_resource = { "message", fields, REST_COUNT(fields) };

static json_t *show(struct rest_call *call, const ProtobufCMessage *record)
{
    json_t *object = rest_show(call, fields, REST_COUNT(fields), record, false);
    json_object_set_new(object, "links", cinder_links_json(call, "messages", record_text(record, "id")));
    return object;
}

static int list(struct rest_call *call)
{
    const struct rest_list l = { .kind = MESSAGE, .collection = "messages", .path = "messages", .fields = fields,
                                 .field_count = REST_COUNT(fields), .show = show };
    return rest_list(call, &l);
}

static int get(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, MESSAGE, call->param[0], "Message");
    return record ? rest_answer_one(call, "message", show(call, record->message)) : call->status;
}

static int delete(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, MESSAGE, call->param[0], "Message");

    if (record)
        txn_replace(call->txn, record, NULL);
    return call->status;
}

/* --- Writing them. --- */

/* As Cinder numbers and words them. */
static const struct { const char *number, *text; } actions[] = {
    [MESSAGE_SCHEDULE] = { "001", "schedule allocate volume" }, [MESSAGE_EXTEND] = { "007", "extend volume" },
    [MESSAGE_CREATE] = { "008", "create volume from backend storage" }, [MESSAGE_SNAPSHOT_CREATE] = { "009", "create snapshot" },
    [MESSAGE_SNAPSHOT_DELETE] = { "010", "delete snapshot" }, [MESSAGE_BACKUP_CREATE] = { "013", "create backup" },
    [MESSAGE_BACKUP_DELETE] = { "014", "delete backup" }, [MESSAGE_BACKUP_RESTORE] = { "015", "restore backup" },
    [MESSAGE_UPLOAD] = { "003", "copy volume to image" }, [MESSAGE_RETYPE] = { "999", "retype volume" },
    [MESSAGE_BACKUP_VERIFY] = { "998", "verify backup" }, [MESSAGE_REIMAGE] = { "005", "copy image to volume" },
    [MESSAGE_REVERT] = { "997", "revert volume" }, [MESSAGE_DELETE] = { "996", "delete volume" },
};
static const struct { const char *number, *text; } details[] = {
    [DETAIL_UNKNOWN] = { "001", "An unknown error occurred." },
    [DETAIL_NO_BACKEND] = { "003", "Could not find any available weighted backend." },
    [DETAIL_EXTEND] = { "010", "Volume Driver failed to extend volume." },
    [DETAIL_CREATE] = { "012", "Driver failed to create the volume." },
    [DETAIL_SNAPSHOT_CREATE] = { "013", "Snapshot failed to create." },
    [DETAIL_SNAPSHOT_DELETE] = { "016", "Snapshot failed to delete." },
    [DETAIL_BACKUP_CREATE] = { "020", "Backup driver failed to create backup." },
    [DETAIL_BACKUP_DELETE] = { "025", "Backup driver failed to delete backup." },
    [DETAIL_BACKUP_RESTORE] = { "026", "Backup driver failed to restore backup." },
    [DETAIL_UPLOAD] = { "004", "Failed to upload volume to image at backend." },
    [DETAIL_BACKUP_DAMAGED] = { "998", "The backup is damaged and cannot be restored." },
    [DETAIL_OPEN] = { "997", "An NBD client has the volume open." },
};

static void drop_old(struct txn *txn, const char *project, int64_t now)
{
    const struct mirror_record *r, *oldest = NULL;
    int                         dropped = 0, count = 0;

    for (r = txn->mirror->first[MESSAGE]; r && dropped < OLD_AT_ONCE; r = r->after)
        if (MESSAGE_OF(r)->expires_at < now) {
            txn_drop(txn, CONTROL_DELETE, "%s", r->key);
            dropped++;
        }
    for (r = NULL; (r = mirror_owned(txn->mirror, MESSAGE, project, r)) != NULL; count++)
        if (oldest == NULL || MESSAGE_OF(r)->created_at < MESSAGE_OF(oldest)->created_at)
            oldest = r;
    if (count >= CINDER_MESSAGES_MAX)
        txn_drop(txn, CONTROL_DELETE, "%s", oldest->key);
}

void cinder_message_add(struct txn *txn, const struct cinder_message *m)
{
    struct env       *env = txn->mirror->env;
    Rs__CinderMessage message = RS__CINDER_MESSAGE__INIT;
    int64_t           now = env_wall(env) / NS_PER_US;
    char              id[UUID_TEXT_MAX];

    uuid_new(env, id);
    drop_old(txn, m->project, now);
    message.id = id;
    message.project_id = (char *)(uintptr_t)m->project;
    message.request_id = (char *)(uintptr_t)m->request;
    message.resource_type = (char *)(uintptr_t)m->resource;
    message.resource_uuid = (char *)(uintptr_t)m->id;
    message.event_id = arena_printf(txn->arena, "VOLUME_%s_%s_%s", m->resource, actions[m->action].number, details[m->detail].number);
    message.user_message = arena_printf(txn->arena, "%s:%s", actions[m->action].text, details[m->detail].text);
    message.message_level = "ERROR";
    message.created_at = now;
    message.expires_at = now + (int64_t)CINDER_MESSAGE_DAYS * 86400 * 1000000;
    if (message.event_id && message.user_message)   /* It only explains: without memory there is none. */
        txn_put(txn, &message.base, "message/%s", id);
}

static const struct rest_route routes[] = {
    { "message:get_all", "GET", "/messages", POLICY_READER, list, .since = 3 },
    { "message:get", "GET", "/messages/{id}", POLICY_READER, get, .since = 3 },
    { "message:delete", "DELETE", "/messages/{id}", POLICY_MEMBER, delete, .status = 204, .since = 3 },
};
const struct rest_routes cinder_message_routes = { routes, REST_COUNT(routes) };
