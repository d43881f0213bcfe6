/* proxy/block/api/attachment.c - see attachment.h. */
#include "proxy/block/api/attachment.h"

#include <stdio.h>

#include "base/text.h"
#include "proxy/block/api/lazy_restore.h"

const Rs__CinderAttachment *attachment_of(const struct mirror *mirror, const Rs__CinderVolume *volume, size_t i)
{
    const struct mirror_record *record = i < volume->n_attachments ? mirror_get(mirror, ATTACHMENT, volume->attachments[i]) : NULL;
    return record ? ATTACHMENT_OF(record) : NULL;
}

json_t *cinder_attachments_json(struct rest_call *call, const Rs__CinderVolume *volume)
{
    const Rs__CinderAttachment *a;
    json_t                     *array = json_array();

    for (size_t i = 0; (a = attachment_of(call->mirror, volume, i)) != NULL; i++)
        if (strcmp(a->status, "attached") == 0)
            json_array_append_new(array, json_pack("{s:s, s:s, s:s, s:o, s:o, s:s, s:o}", "id", volume->id, "attachment_id", a->id, "volume_id",
                                                   volume->id, "server_id", a->instance_id[0] ? json_string(a->instance_id) : json_null(),
                                                   "host_name", call->admin && a->host[0] ? json_string(a->host) : json_null(), "device",
                                                   a->mountpoint, "attached_at", rest_time(a->attached_at)));
    return array;
}

bool cinder_attached_read_only(const struct mirror *mirror, const Rs__CinderVolume *volume)
{
    const Rs__CinderAttachment *a;
    size_t                      i;

    for (i = 0; (a = attachment_of(mirror, volume, i)) != NULL; i++)
        if (strcmp(a->mode, "ro") != 0)
            return false;
    return i > 0;
}

void cinder_volume_detach(struct rest_call *call, Rs__CinderVolume *volume)
{
    const struct mirror_record *r = NULL;

    for (size_t i = 0; i < volume->n_attachments; i++)
        txn_drop(call->txn, CONTROL_DELETE, "attachment/%s", volume->attachments[i]);
    volume->n_attachments = 0;
    connection_end_all(volume);
    while ((r = mirror_owned(call->mirror, TRANSFER, volume->project_id, r)) != NULL)
        if (strcmp(MIRROR_MESSAGE(r, Rs__CinderTransfer)->volume_id, volume->id) == 0)
            txn_replace(call->txn, r, NULL);
}

char *attachment_volume_status(const struct mirror *mirror, const Rs__CinderVolume *volume, const Rs__CinderAttachment *changed)
{
    static const char *const order[][2] = { { "attached", "in-use" }, { "attaching", "attaching" }, { "reserved", "reserved" } };

    for (int k = 0; k < 3; k++)
        for (size_t i = 0; i < volume->n_attachments; i++) {
            const Rs__CinderAttachment *a = attachment_of(mirror, volume, i);
            if (changed && strcmp(changed->id, volume->attachments[i]) == 0)
                a = changed;
            if (a && strcmp(a->status, order[k][0]) == 0)
                return (char *)(uintptr_t)order[k][1];
        }
    return "available";
}

int attachment_add(struct rest_call *call, struct attaching *a, const char *instance, const char *mode)
{
    size_t                n = a->volume->n_attachments;
    char                **list = arena_array(call->arena, char *, n + 1);
    Rs__CinderAttachment *attachment = record_new(call->arena, &rs__cinder_attachment__descriptor);

    if (n >= ATTACHMENTS_MAX)
        return rest_fail(call, 400, "Invalid volume: A volume has up to %d attachments.", ATTACHMENTS_MAX);
    if (!list || !attachment)
        return rest_no_memory(call);
    attachment->id = rest_new_id(call);
    attachment->project_id = rest_str(call, a->volume->project_id);
    attachment->volume_id = rest_str(call, a->volume->id);
    attachment->instance_id = rest_str(call, instance);
    attachment->mode = rest_str(call, mode);
    attachment->status = "reserved";
    attachment->created_at = rest_now_us(call);
    attachment->own_name = credential_own_names(cinder_of(call));
    a->volume->shared_name_ended |= attachment->own_name;
    if (n)
        memcpy(list, a->volume->attachments, n * sizeof *list);
    list[n] = attachment->id;
    a->volume->attachments = list;
    a->volume->n_attachments = n + 1;
    a->attachment = attachment;
    a->record = NULL;
    return 0;
}

int attachment_check(struct rest_call *call, const Rs__CinderVolume *volume, const Rs__CinderAttachment *only)
{
    const Rs__CinderAttachment *a;

    for (size_t i = 0; (a = attachment_of(call->mirror, volume, i)) != NULL; i++)
        if (a->held && (only == NULL || strcmp(a->id, only->id) == 0))
            return rest_fail(call, 409, "Detach volume from instance %s using the Compute API", a->instance_id);
    return 0;
}

int attachment_put(struct rest_call *call, struct attaching *a, bool settle)
{
    if (strcmp(a->attachment->mode, "ro") == 0 && cinder_lazy_refuse(cinder_of(call), call, 400, a->volume->id))
        return call->status;   /* A lazy disk does not open read-only. */
    a->attachment->updated_at = rest_now_us(call);
    if (settle)
        cinder_status_set_use(a->volume, attachment_volume_status(call->mirror, a->volume, a->attachment));
    if (a->record)
        txn_replace(call->txn, a->record, &a->attachment->base);
    else
        txn_put(call->txn, &a->attachment->base, "attachment/%s", a->attachment->id);
    return cinder_volume_put(call, a->volume_record, a->volume);
}

int attachment_drop(struct rest_call *call, struct attaching *a)
{
    texts_drop(a->volume->attachments, &a->volume->n_attachments, a->attachment->id);
    connection_end_attachment(a->volume, a->attachment);
    cinder_status_set_use(a->volume, attachment_volume_status(call->mirror, a->volume, NULL));
    txn_replace(call->txn, a->record, NULL);
    return cinder_volume_put(call, a->volume_record, a->volume);
}

/* "cloud" of "cloud:8776", "::1" of "[::1]:8776": the NBD server is where this one is, so the client's name for us will do. */
static const char *own_host(struct rest_call *call)
{
    struct slice   host = call->rq->host;
    bool           v6 = host.size && host.data[0] == '[';
    const uint8_t *end = host.size ? memchr(host.data, v6 ? ']' : ':', host.size) : NULL;

    host.size = end ? (size_t)(end - host.data) : host.size;
    return rest_str(call, arena_str(call->arena, v6 ? slice_from(host, 1) : host));
}

/* As libvirt's network disks have it: the export's name, and where its servers are. */
json_t *connection_json(struct rest_call *call, const Rs__CinderVolume *volume, const char *grant, const char *mode)
{
    const struct cinder_options *options = &cinder_of(call)->options;
    const char                  *name = credential_allowed(cinder_of(call), &call->who, volume) ? credential_name(call, volume, grant) : NULL;
    char                         port[8];

    snprintf(port, sizeof port, "%u", options->nbd_port);
    return json_pack("{s:s, s:{s:s*, s:[s], s:[s], s:s, s:s, s:b, s:b, s:n}}", "driver_volume_type", CINDER_PROTOCOL, "data", "name", name,
                     "hosts", options->nbd_host ? options->nbd_host : own_host(call), "ports", port, "volume_id", volume->id,
                     "access_mode", strcmp(mode, "ro") == 0 ? "ro" : "rw", "discard", 1, "encrypted", 0, "qos_specs");
}
