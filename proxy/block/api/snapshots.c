/* See snapshots.h. */
#include "proxy/block/api/snapshots.h"

#include "proxy/block/api/private.h"

WAITS static int snapshot_once(struct rest_call *call)
{
    const struct mirror_record *volume = mirror_get(call->mirror, VOLUME, call->inside->param);

    if (mirror_get(call->mirror, SNAPSHOT, call->inside->id))
        return 0;
    if (volume && !rest_is_word("available in-use", slice_str(VOLUME_OF(volume)->status)))
        return -EAGAIN;
    return cinder_snapshot_create(call);
}

int cinder_snapshot_begin(struct cinder *cinder, const struct cinder_snapshot_want *want, struct error *err)
{
    json_t *body = json_pack("{s:s, s:s, s:s}", "volume_id", want->volume_id, "name", want->name,
                             "description", want->description);
    const struct rest_inside inside = {.project = want->project,
                                       .user = want->user,
                                       .trace = want->trace,
                                       .param = want->volume_id,
                                       .body = body,
                                       .id = want->id};
    int rc = body ? rest_inside(&cinder->rest, &inside, snapshot_once, err) : -ENOMEM;

    json_decref(body);
    return rc;
}

/* A deletion that has failed is tried again. */
WAITS static int delete_again(struct rest_call *call)
{
    const struct mirror_record *record = mirror_get(call->mirror, SNAPSHOT, call->param[0]);

    if (record && strcmp(SNAPSHOT_OF(record)->status, "error_deleting") == 0)
        return cinder_snapshot_force_delete(call);
    return cinder_snapshot_delete(call);
}

int cinder_snapshot_drop(struct cinder *cinder, const char *project, const char *id, struct error *err)
{
    const struct rest_inside inside = {.project = project, .param = id};

    return rest_inside(&cinder->rest, &inside, delete_again, err);
}
