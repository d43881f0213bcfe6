/* proxy/block/api/attachment_api.c - /attachments (3.27): a reservation, then how to connect, then "it is there", each its own step. */
#include <stdlib.h>

#include "proxy/block/api/attachment.h"

static const struct rest_field fields[] = {
    { .name = "id", REST_TEXT, REST_BRIEF | REST_SORT },
    { .name = "status", REST_TEXT, REST_BRIEF | REST_FILTER | REST_SORT },
    { .name = "instance", REST_TEXT, REST_NULL | REST_BRIEF, .at = "instance_id" },
    { .name = "volume_id", REST_TEXT, REST_BRIEF | REST_FILTER | REST_SORT },
    { .name = "attached_at", REST_TIME, 0 },
    { .name = "attach_mode", REST_TEXT, REST_NULL, .at = "mode" },
    { .name = "instance_id", REST_TEXT, REST_HIDDEN | REST_FILTER },
    { .name = "attach_status", REST_TEXT, REST_HIDDEN | REST_FILTER, .at = "status" },
};
const struct cinder_resource cinder_attachment_resource = { "attachment", fields, REST_COUNT(fields) };

/* The connection is told flat here, and nothing of it before there is a connector. */
static json_t *attachment_json(struct rest_call *call, const Rs__CinderAttachment *a, const Rs__CinderVolume *volume, bool brief)
{
    json_t *object = rest_show(call, fields, REST_COUNT(fields), &a->base, brief), *info = json_object();

    if (brief) {
        json_decref(info);
        return object;
    }
    if (a->attached_at == 0)
        json_object_set_new(object, "attached_at", json_string(""));
    json_object_set_new(object, "detached_at", json_string(""));
    if (a->connector[0] && volume) {
        bool    own_name = a->own_name || (a->held && credential_own_names(cinder_of(call)));
        json_t *connection = connection_json(call, volume, own_name ? a->id : NULL, a->mode);
        json_object_update(info, json_object_get(connection, "data"));
        json_object_set(info, "driver_volume_type", json_object_get(connection, "driver_volume_type"));
        json_object_set_new(info, "attachment_id", json_string(a->id));
        json_decref(connection);
    }
    json_object_set_new(object, "connection_info", info);
    return object;
}

static json_t *show(struct rest_call *call, const ProtobufCMessage *record)
{
    return attachment_json(call, (const Rs__CinderAttachment *)record, NULL, true);
}

static json_t *show_full(struct rest_call *call, const ProtobufCMessage *record)
{
    const Rs__CinderAttachment *a = (const Rs__CinderAttachment *)record;
    const struct mirror_record *volume = mirror_get(call->mirror, VOLUME, a->volume_id);

    return attachment_json(call, a, volume ? VOLUME_OF(volume) : NULL, false);
}

static int list(struct rest_call *call)
{
    const struct rest_list l = { .kind = ATTACHMENT, .collection = "attachments", .path = call->route->path + 1, .fields = fields,
                                 .field_count = REST_COUNT(fields), .show = cinder_wants_detail(call) ? show_full : show };
    return rest_list(call, &l);
}

/* --- Changes. --- */

/* The attachment of the path, and its volume. */
static int open_both(struct rest_call *call, struct attaching *a)
{
    *a = (struct attaching) { .record = rest_find(call, ATTACHMENT, call->param[0], "Volume attachment") };
    if (a->record == NULL)
        return call->status;
    a->volume_record = rest_find(call, VOLUME, ATTACHMENT_OF(a->record)->volume_id, "Volume");
    a->attachment = a->volume_record ? rest_copy(call, a->record) : NULL;
    a->volume = a->attachment ? rest_copy(call, a->volume_record) : NULL;
    return a->volume ? 0 : call->status;
}

static int answer(struct rest_call *call, const struct attaching *a)
{
    return rest_answer_one(call, "attachment", attachment_json(call, a->attachment, a->volume, false));
}

/* What a host says of itself when it is about to connect. What was said of the mode before counts more. */
static int connect(struct rest_call *call, struct attaching *a)
{
    const json_t *connector = json_object_get(call->body, "connector");
    const char   *mode = json_string_value(json_object_get(connector, "mode"));
    char         *text = json_dumps(connector, JSON_COMPACT);

    if (text && strlen(text) > CONNECTOR_BYTES_MAX) {
        free(text);
        return rest_fail(call, 400, "Invalid input received: a connector has up to %d bytes.", CONNECTOR_BYTES_MAX);
    }
    if (strcmp(a->attachment->status, "reserved") == 0)   /* It has given out no name yet. */
        a->attachment->own_name = credential_own_names(cinder_of(call));
    a->attachment->connector = rest_str(call, text);
    free(text);
    if (strcmp(a->attachment->mode, "null") == 0)
        a->attachment->mode = mode && strcmp(mode, "ro") == 0 ? "ro" : "rw";
    a->attachment->host = rest_str(call, json_string_value(json_object_get(connector, "host")) ?: "");
    a->attachment->mountpoint = rest_str(call, json_string_value(json_object_get(connector, "mountpoint")) ?: "na");
    a->attachment->status = "attaching";
    return 0;
}

/* A server that moves has its volume attached at both ends for a while. */
static bool is_moving(const struct rest_call *call, const Rs__CinderVolume *volume, const char *instance)
{
    const Rs__CinderAttachment *other;

    for (size_t i = 0; instance[0] && (other = attachment_of(call->mirror, volume, i)) != NULL; i++)
        if (strcmp(other->instance_id, instance) == 0)
            return rest_is_word("in-use reserved", slice_str(volume->status));
    return false;
}

static int create(struct rest_call *call)
{
    const char      *instance = rest_text(call, "instance_uuid"), *mode = rest_text(call, "mode");
    struct attaching a = { .volume_record = rest_find(call, VOLUME, rest_text(call, "volume_uuid"), "Volume") };
    bool             settle = false;

    a.volume = a.volume_record ? rest_copy(call, a.volume_record) : NULL;
    if (a.volume == NULL)
        return call->status;
    if (strstr(a.volume->status, "error"))
        return rest_fail(call, 400, "Invalid volume: Volume attachments can not be created if the volume is in an error state. The Volume %s "
                         "currently has a status of: %s ", a.volume->id, a.volume->status);
    if (rest_is_word(a.volume->multiattach ? "available in-use" : "available", slice_str(a.volume->status)))
        a.volume->status = "reserved";
    else if (!is_moving(call, a.volume, instance))
        return rest_fail(call, 400, "Invalid volume: Volume %s status must be %s to reserve, but the current status is %s.", a.volume->id,
                         a.volume->multiattach ? "available, in-use, or downloading" : "available or downloading", a.volume->status);
    if (strcmp(a.volume->readonly, "True") == 0)
        mode = "ro";
    if (attachment_add(call, &a, instance, mode[0] ? mode : "null"))
        return call->status;
    if (json_object_size(json_object_get(call->body, "connector"))) {
        if (connect(call, &a))
            return call->status;
        settle = strcmp(a.volume->status, "reserved") == 0;
    }
    if (settle)
        a.volume->status = "attaching";
    attachment_put(call, &a, false);
    return answer(call, &a);
}

static int update(struct rest_call *call)
{
    struct attaching            a;
    const Rs__CinderAttachment *other;

    if (open_both(call, &a) || attachment_check(call, a.volume, a.attachment))
        return call->status;
    if (json_object_size(json_object_get(call->body, "connector")) == 0)
        return rest_fail(call, 400, "Invalid input for field/attribute connector. Value: {}. {} does not have enough properties");
    if (strstr(a.volume->status, "error"))
        return rest_fail(call, 409, "Volume attachments can not be updated if the volume is in an error state. The Volume %s currently has a "
                         "status of: %s ", a.volume->id, a.volume->status);
    for (size_t i = 0; !a.volume->multiattach && (other = attachment_of(call->mirror, a.volume, i)) != NULL; i++)
        if (strcmp(other->id, a.attachment->id) != 0 && other->connector[0])
            return rest_fail(call, 409, "duplicate connectors detected on volume %s", a.volume->id);
    if (connect(call, &a))
        return call->status;
    cinder_status_set_use(a.volume, "attaching");
    attachment_put(call, &a, false);
    return answer(call, &a);
}

static int complete(struct rest_call *call)
{
    struct attaching a;

    if (open_both(call, &a) || attachment_check(call, a.volume, a.attachment))
        return call->status;
    a.attachment->status = "attached";
    a.attachment->attached_at = rest_now_us(call);
    return attachment_put(call, &a, true);
}

static int delete(struct rest_call *call)
{
    const Rs__CinderAttachment *other;
    struct attaching            a;
    json_t                     *left;

    if (open_both(call, &a) || attachment_check(call, a.volume, a.attachment))
        return call->status;
    attachment_drop(call, &a);
    left = json_array();
    for (size_t i = 0; (other = attachment_of(call->mirror, a.volume, i)) != NULL; i++)
        json_array_append_new(left, attachment_json(call, other, NULL, true));
    return rest_answer_one(call, "attachments", left);
}

static int show_one(struct rest_call *call)
{
    struct attaching a;
    return open_both(call, &a) ? call->status : answer(call, &a);
}

/* --- Routes. --- */

static const struct rest_field create_fields[] = {
    { .name = "volume_uuid", REST_UUID, REST_REQUIRED }, { .name = "instance_uuid", REST_UUID, 0 },
    { .name = "connector", REST_OBJECT, REST_NULL }, { .name = "mode", REST_TEXT, 0, .words = "rw ro", .since = 54 },
};
static const struct rest_object create_body = { REST_TABLE(create_fields) };
static const struct rest_field  update_fields[] = { { .name = "connector", REST_OBJECT, REST_REQUIRED } };
static const struct rest_object update_body = { REST_TABLE(update_fields) };

static const struct rest_route routes[] = {
    { "attachment:get_all", "GET", "/attachments", POLICY_READER, list, .since = 27 },
    { "attachment:get_all", "GET", "/attachments/detail", POLICY_READER, list, .since = 27 },
    { "attachment:create", "POST", "/attachments", POLICY_MEMBER, create, 200, "attachment", &create_body, 27, 0 },
    { "attachment:get", "GET", "/attachments/{id}", POLICY_READER, show_one, .since = 27 },
    { "attachment:update", "PUT", "/attachments/{id}", POLICY_MEMBER, update, 200, "attachment", &update_body, 27, 0 },
    { "attachment:delete", "DELETE", "/attachments/{id}", POLICY_MEMBER, delete, .since = 27 },
    { "attachment:complete", "POST", "/attachments/{id}/action", POLICY_MEMBER, complete, 204, "os-complete", NULL, 44, 0 },
};
const struct rest_routes cinder_attachment_routes = { routes, REST_COUNT(routes) };
