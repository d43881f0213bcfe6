/* proxy/block/api/server.c - what servers need of volumes: made with them, attached, detached, deleted with them.
 *
 * The server service has its own records, and only a reservation is in one transaction with them. It writes down ids of volumes and
 * attachments first, and then calls these until they succeed. */
#include <stdio.h>

#include "proxy/block/api/attachment.h"

int cinder_volume_get(struct cinder *cinder, const char *id, struct arena *arena, struct cinder_volume *ret)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, VOLUME, id);
    const Rs__CinderVolume     *v = record ? record_copy(arena, record->message) : NULL;

    if (v == NULL)
        return record ? -ENOMEM : -ENOENT;
    *ret = (struct cinder_volume) {
        .id = v->id, .project = v->project_id, .name = v->name, .status = v->status, .type_id = v->type_id, .image_id = v->image_id,
        .policy = cinder_volume_policy(v), .request_id = v->request_id, .size = v->size,
        .bootable = v->bootable, .multiattach = v->multiattach, .read_only = strcmp(v->readonly, "True") == 0,
        .image_metadata = PAIRS(v, image_metadata), .attachments = (uint32_t)v->n_attachments, .is_share = v->share != NULL,
        .is_blank = v->share && v->share->blank,
    };
    return 0;
}

int cinder_snapshot_get(struct cinder *cinder, const char *id, struct arena *arena, struct cinder_snapshot *ret)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, SNAPSHOT, id);
    const Rs__CinderSnapshot   *s = record ? record_copy(arena, record->message) : NULL;

    if (s == NULL)
        return record ? -ENOMEM : -ENOENT;
    *ret = (struct cinder_snapshot) { .id = s->id, .project = s->project_id, .status = s->status, .size = s->size, .of_share = s->of_share };
    struct cinder_volume volume;
    int                  rc = cinder_volume_get(cinder, s->volume_id, arena, &volume);
    if (rc == 0)
        ret->image_metadata = volume.image_metadata;
    return rc == -ENOENT ? 0 : rc;
}

/* --- Made for a server, and deleted with it. --- */

static void add(json_t *body, const char *name, const char *value)
{
    if (value && value[0])
        json_object_set_new(body, name, json_string(value));
}

static int create_once(struct rest_call *call)
{
    return mirror_get(call->mirror, VOLUME, call->inside->id) ? 0 : cinder_volume_create(call);
}

WAITS static int create(struct cinder *cinder, const struct cinder_volume_want *want, struct error *err)
{
    json_t            *body = json_object();
    struct rest_inside inside = { .project = want->project, .user = want->user, .trace = want->trace, .body = body, .id = want->id };

    add(body, "name", want->name);
    add(body, "description", want->description);
    add(body, "volume_type", want->type);
    add(body, "availability_zone", want->zone);
    add(body, "imageRef", want->image_id);
    add(body, "snapshot_id", want->snapshot_id);
    add(body, "source_volid", want->source_volid);
    if (want->size)
        json_object_set_new(body, "size", json_integer(want->size));
    int rc = rest_inside(&cinder->rest, &inside, create_once, err);
    json_decref(body);
    return rc;
}

int cinder_volume_make(struct cinder *cinder, const struct cinder_volume_want *want, int64_t deadline, struct error *err)
{
    struct mirror *mirror = &cinder->rest.mirror;

    for (;;) {
        const struct mirror_record *record = mirror_get(mirror, VOLUME, want->id);
        int                         rc = 0;
        if (record == NULL)
            rc = create(cinder, want, err);
        else if (strncmp(VOLUME_OF(record)->status, "error", 5) == 0)
            return error_set(err, -EINVAL, "Volume %s did not finish being created: its status is %s.", want->id, VOLUME_OF(record)->status);
        else if (!rest_is_word("creating downloading", slice_str(VOLUME_OF(record)->status)))
            return 0;
        else if (waitq_wait(&mirror->moved, deadline))
            return task_cancelled() ? -ECANCELED : -EAGAIN;
        if (rc)
            return rc;
    }
}

WAITS static int drop(struct cinder *cinder, const char *id, rest_handler handler, struct error *err)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, VOLUME, id);
    char                        project[IDENTITY_ID_MAX];

    if (record == NULL || strcmp(VOLUME_OF(record)->status, "deleting") == 0)
        return 0;
    snprintf(project, sizeof project, "%s", VOLUME_OF(record)->project_id);   /* The record may go while this waits. */
    struct rest_inside inside = { .project = project, .param = id };
    int rc = rest_inside(&cinder->rest, &inside, handler, err);
    return rc == -ENOENT ? 0 : rc;
}

int cinder_volume_drop(struct cinder *cinder, const char *id, struct error *err)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, VOLUME, id);
    bool                        busy = record && VOLUME_OF(record)->n_attachments == 0 && cinder_status_is_busy(VOLUME_OF(record));
    int                         rc = drop(cinder, id, cinder_volume_delete, err);

    return rc == -EINVAL && busy ? -EAGAIN : rc;
}

int cinder_volume_discard(struct cinder *cinder, const char *id, struct error *err)
{
    return drop(cinder, id, cinder_volume_delete_unused, err);
}

/* --- Attachments. --- */

static const char *const uses[] = { [CINDER_RESERVED] = "reserved", [CINDER_ATTACHING] = "attaching", [CINDER_ATTACHED] = "attached" };

/* A volume that several may have is there for others, too, while one gets it. */
static bool is_free(const Rs__CinderVolume *v)
{
    return rest_is_word(v->multiattach ? "available in-use reserved attaching" : "available", slice_str(v->status));
}

static void connect(struct rest_call *call, Rs__CinderAttachment *a, const struct cinder_attach *want)
{
    a->status = rest_str(call, uses[want->use]);
    a->held = true;
    if (want->host)
        a->host = rest_str(call, want->host);
    if (want->device)
        a->mountpoint = rest_str(call, want->device);
    if (want->use != CINDER_RESERVED && a->host[0])
        a->connector = rest_str(call, arena_printf(call->arena, "{\"host\": \"%s\"}", a->host));
    if (want->use == CINDER_ATTACHED && a->attached_at == 0)
        a->attached_at = rest_now_us(call);
}

static int attach(struct rest_call *call)
{
    const struct cinder_attach *want = call->inside->arg;
    struct attaching            a = { .record = mirror_get(call->mirror, ATTACHMENT, want->id) };

    a.volume_record = mirror_get(call->mirror, VOLUME, want->volume_id);
    if (a.volume_record == NULL || VOLUME_OF(a.volume_record)->share)
        return rest_fail(call, 404, "Volume %s could not be found.", want->volume_id);
    a.volume = rest_copy(call, a.volume_record);
    a.attachment = a.record ? rest_copy(call, a.record) : NULL;
    if (a.volume == NULL || (a.record && a.attachment == NULL))
        return call->status;
    if (a.record && strcmp(a.attachment->volume_id, a.volume->id) != 0)
        return rest_fail(call, 409, "Attachment %s is of another volume.", want->id);
    if (a.record == NULL && !is_free(a.volume))
        return rest_fail(call, 409, "Invalid volume: Volume %s status must be available, but the current status is: %s.", a.volume->id, a.volume->status);
    if (a.record == NULL && attachment_add(call, &a, want->server_id, strcmp(a.volume->readonly, "True") == 0 ? "ro" : "rw"))
        return call->status;
    connect(call, a.attachment, want);
    return attachment_put(call, &a, true);
}

int cinder_attach(struct cinder *cinder, const struct cinder_attach *want, struct error *err)
{
    const struct rest_inside inside = { .arg = want, .id = want->id };
    return rest_inside(&cinder->rest, &inside, attach, err);
}

int cinder_attach_with(struct cinder *cinder, struct rest_call *call, const struct cinder_attach *wants, uint32_t count)
{
    struct mirror *theirs = call->txn->mirror, *ours = &cinder->rest.mirror;
    void          *their_ctx = call->ctx;

    if (call->status)
        return call->status;
    if (call->turn && !call->has_turn) {   /* It passed a quota's gate: let it take its turn there and run again. */
        call->txn->rc = -E_CONDITION;
        return 0;
    }
    for (uint32_t i = 0; i < count; i++) {
        const struct rest_inside inside = { .arg = &wants[i], .id = wants[i].id };
        call->inside = &inside;
        call->mirror = call->txn->mirror = ours;
        call->ctx = cinder;
        int rc = attach(call);
        call->ctx = their_ctx;
        call->mirror = call->txn->mirror = theirs;
        call->inside = NULL;
        if (rc)
            return rc;
    }
    call->txn->also = ours;
    int rc = txn_commit(call->txn);
    if (rc == 0)
        txn_begin(call->txn, theirs, call->arena);
    return rc;
}

static int detach(struct rest_call *call)
{
    struct attaching a = { .record = mirror_get(call->mirror, ATTACHMENT, call->inside->arg) };

    if (a.record == NULL)
        return 0;
    a.volume_record = mirror_get(call->mirror, VOLUME, ATTACHMENT_OF(a.record)->volume_id);
    if (a.volume_record == NULL) {
        txn_replace(call->txn, a.record, NULL);
        return 0;
    }
    a.attachment = rest_copy(call, a.record);
    a.volume = a.attachment ? rest_copy(call, a.volume_record) : NULL;
    return a.volume ? attachment_drop(call, &a) : call->status;
}

int cinder_detach(struct cinder *cinder, const char *attachment_id, struct error *err)
{
    const struct rest_inside inside = { .arg = attachment_id };
    return rest_inside(&cinder->rest, &inside, detach, err);
}
