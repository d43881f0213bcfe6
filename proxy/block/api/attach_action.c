/* proxy/block/api/attach_action.c - attaching by actions of the volume, as clients did before there were /attachments.
 *
 *   os-reserve -> os-initialize_connection -> os-attach ... os-begin_detaching -> os-terminate_connection -> os-detach */
#include "proxy/block/api/attachment.h"

static int reserve(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderVolume           *volume = cinder_volume_copy(call, &record);

    if (volume == NULL)
        return call->status;
    if (!rest_is_word(volume->multiattach ? "available in-use" : "available", slice_str(volume->status)))
        return rest_fail(call, 400, "Invalid volume: Volume status must be %s to reserve, but the status is %s.",
                         volume->multiattach ? "available or in-use" : "available", volume->status);
    volume->status = "attaching";
    return cinder_volume_put(call, record, volume);
}

/* From 'from' to what the attachments say; nothing when it has another status. */
static int roll_back(struct rest_call *call, const char *from)
{
    const struct mirror_record *record;
    Rs__CinderVolume           *volume = cinder_volume_copy(call, &record);

    if (volume == NULL || strcmp(volume->status, from) != 0 || attachment_check(call, volume, NULL))
        return call->status;
    volume->status = attachment_volume_status(call->mirror, volume, NULL);
    if (volume->n_attachments == 0)
        connection_end_all(volume);
    return cinder_volume_put(call, record, volume);
}

static int unreserve(struct rest_call *call) { return roll_back(call, "attaching"); }
static int roll_detaching(struct rest_call *call) { return roll_back(call, "detaching"); }

static int terminate(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderVolume           *volume = cinder_volume_copy(call, &record);

    if (volume == NULL)
        return call->status;
    if (strcmp(volume->status, "attaching") == 0) {
        if (attachment_check(call, volume, NULL))
            return call->status;
        volume->status = attachment_volume_status(call->mirror, volume, NULL);
    }
    connection_end_client(call, volume, json_object_get(call->body, "connector"));
    return cinder_volume_put(call, record, volume);
}

static int begin_detaching(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderVolume           *volume = cinder_volume_copy(call, &record);

    if (volume == NULL)
        return call->status;
    if (strcmp(volume->status, "in-use") != 0)
        return rest_fail(call, 400, "Invalid volume: Unable to detach volume. Volume status must be 'in-use' and attach_status must be "
                         "'attached' to detach.");
    if (attachment_check(call, volume, NULL))
        return call->status;
    volume->status = "detaching";
    return cinder_volume_put(call, record, volume);
}

/* Is it there already, for the same server or host? */
static bool is_attached(const struct rest_call *call, const Rs__CinderVolume *volume, const char *instance, const char *host)
{
    const Rs__CinderAttachment *a;

    for (size_t i = 0; (a = attachment_of(call->mirror, volume, i)) != NULL; i++)
        if (instance[0] ? strcmp(a->instance_id, instance) == 0 : strcmp(a->host, host) == 0)
            return true;
    return false;
}

static int attach(struct rest_call *call)
{
    const char      *instance = rest_text(call, "instance_uuid"), *mode = rest_text(call, "mode"), *host = rest_text(call, "host_name");
    struct attaching a = { 0 };

    a.volume = cinder_volume_copy(call, &a.volume_record);
    if (a.volume == NULL)
        return call->status;
    if (instance[0] == '\0' && host[0] == '\0')
        return rest_fail(call, 400, "Invalid input for field/attribute os-attach. It needs an 'instance_uuid' or a 'host_name'.");
    if (is_attached(call, a.volume, instance, host)) {
        cinder_status_set_use(a.volume, "in-use");
        return cinder_volume_put(call, a.volume_record, a.volume);
    }
    mode = mode[0] ? mode : "rw";
    if (strcmp(a.volume->readonly, "True") == 0 && strcmp(mode, "ro") != 0)
        return rest_fail(call, 400, "Invalid attaching mode '%s' for volume %s.", mode, a.volume->id);
    if (strcmp(a.volume->status, "in-use") == 0 && !a.volume->multiattach)
        return rest_fail(call, 400, "Error attaching volume - InvalidVolume: Invalid volume: volume is already attached and multiple attachments "
                         "are not enabled");
    if (!rest_is_word("available attaching in-use", slice_str(a.volume->status)))
        return rest_fail(call, 400, "Error attaching volume - InvalidVolume: Invalid volume: its status is %s", a.volume->status);
    if (attachment_add(call, &a, instance, mode))
        return call->status;
    a.attachment->host = rest_str(call, host);
    a.attachment->mountpoint = rest_text(call, "mountpoint");
    a.attachment->status = "attached";
    connection_bind(a.volume, a.attachment);
    a.attachment->attached_at = rest_now_us(call);
    if (a.volume->readonly[0] == '\0')
        a.volume->readonly = "False";
    return attachment_put(call, &a, true);
}

static int detach(struct rest_call *call)
{
    const char      *id = rest_text(call, "attachment_id");
    struct attaching a = { 0 };

    a.volume = cinder_volume_copy(call, &a.volume_record);
    if (a.volume == NULL)
        return call->status;
    if (a.volume->n_attachments > 1 && id[0] == '\0')
        return rest_fail(call, 400, "Error detaching volume - InvalidVolume: Invalid volume: Detach volume failed: More than one attachment, but "
                         "no attachment_id provided.");
    a.record = mirror_get(call->mirror, ATTACHMENT, id[0] || !a.volume->n_attachments ? id : a.volume->attachments[0]);
    if (a.record && strcmp(ATTACHMENT_OF(a.record)->volume_id, a.volume->id) != 0)
        return rest_fail(call, 400, "Invalid input received: Mismatched volume and attachment");
    if (json_object_size(json_object_get(call->body, "connector")))
        connection_end_client(call, a.volume, json_object_get(call->body, "connector"));
    if (a.record == NULL) {   /* Not attached at all, or no more. */
        if (a.volume->n_attachments == 0)
            connection_end_all(a.volume);
        if (rest_is_word("attaching in-use detaching reserved", slice_str(a.volume->status)))
            a.volume->status = attachment_volume_status(call->mirror, a.volume, NULL);
        return cinder_volume_put(call, a.volume_record, a.volume);
    }
    a.attachment = rest_copy(call, a.record);
    return a.attachment && attachment_check(call, a.volume, a.attachment) == 0 ? attachment_drop(call, &a) : call->status;
}

static int initialize(struct rest_call *call)
{
    const struct cinder        *cinder = cinder_of(call);
    const struct mirror_record *record;
    Rs__CinderVolume           *volume = cinder_volume_copy(call, &record);
    const json_t               *connector = json_object_get(call->body, "connector");
    const char                 *grant = NULL;

    if (volume == NULL)
        return call->status;
    if (!credential_allowed(cinder, &call->who, volume))
        return rest_fail(call, 403, "Policy doesn't allow " CINDER_CONNECT_ACTION " to be performed.");
    if (strcmp(volume->status, "maintenance") == 0)
        return rest_fail(call, 400, "Invalid volume: The volume connection cannot be initialized in maintenance mode.");
    if (cinder->options.nbd_secret) {
        if (credential_own_names(cinder))
            grant = connection_add(call, volume, connector);
        else
            volume->shared_name_ended = false;
        if (call->status || cinder_volume_put(call, record, volume))
            return call->status;
    }
    json_t *info = connection_json(call, volume, grant, strcmp(volume->readonly, "True") == 0 ? "ro" : "rw");
    json_object_set_new(info, "enforce_multipath", json_boolean(json_is_true(json_object_get(connector, "enforce_multipath"))));
    return rest_answer_one(call, "connection_info", info);
}

/* --- Routes. --- */

#define BODY(name, ...)                                                                            \
    static const struct rest_field  name##_fields[] = { __VA_ARGS__ };                             \
    static const struct rest_object name = { REST_TABLE(name##_fields) }

BODY(attach_body, { .name = "instance_uuid", REST_UUID, 0 }, { .name = "mountpoint", REST_TEXT, REST_REQUIRED, 1, 255 },
     { .name = "host_name", REST_TEXT, 0 }, { .name = "mode", REST_TEXT, 0, .words = "rw ro" });
BODY(initialize_body, { .name = "connector", REST_ANY, REST_REQUIRED });
BODY(terminate_body, { .name = "connector", REST_ANY, REST_REQUIRED | REST_NULL });
BODY(force_body, { .name = "attachment_id", REST_UUID, REST_NULL }, { .name = "connector", REST_ANY, REST_NULL });

#define ACTION "POST", "/volumes/{id}/action"
static const struct rest_route routes[] = {
    { "volume:reserve", ACTION, POLICY_MEMBER, reserve, 202, "os-reserve", NULL, 0, 0 },
    { "volume:unreserve", ACTION, POLICY_MEMBER, unreserve, 202, "os-unreserve", NULL, 0, 0 },
    { "volume:attach", ACTION, POLICY_MEMBER, attach, 202, "os-attach", &attach_body, 0, 0 },
    { "volume:detach", ACTION, POLICY_MEMBER, detach, 202, "os-detach", NULL, 0, 0 },
    { "volume:begin_detaching", ACTION, POLICY_MEMBER, begin_detaching, 202, "os-begin_detaching", NULL, 0, 0 },
    { "volume:roll_detaching", ACTION, POLICY_MEMBER, roll_detaching, 202, "os-roll_detaching", NULL, 0, 0 },
    { "volume:initialize_connection", ACTION, POLICY_MEMBER, initialize, 200, "os-initialize_connection", &initialize_body, 0, 0 },
    { "volume:terminate_connection", ACTION, POLICY_MEMBER, terminate, 202, "os-terminate_connection", &terminate_body, 0, 0 },
    { "volume:force_detach", ACTION, POLICY_ADMIN, detach, 202, "os-force_detach", &force_body, 0, 0 },
};
const struct rest_routes cinder_attach_routes = { routes, REST_COUNT(routes) };
