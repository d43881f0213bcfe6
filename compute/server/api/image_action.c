/* compute/server/api/image_action.c - createImage and createBackup: a server's disk becomes an image.
 *
 * The image is there, as one that is being saved, before the request is answered; the agent fills it. It has the request's id, so that a handler that
 * is run again finds the one it made. */
#include "compute/server/life/life.h"
#include "compute/server/server.h"
#include "proxy/rest/over_quota.h"

static int add(struct rest_call *call, struct rest_pairs *pairs, const char *name, const char *value)
{
    json_t *one = json_pack("{s:s}", name, value);
    int     rc = rest_pairs_merge(call, *pairs, one, pairs);

    json_decref(one);
    return rc;
}

/* What the new image says of itself: as the server's own image did, what the client says, and where it comes from. */
static int describe(struct rest_call *call, const Rs__NovaServer *s, const char *backup_type, struct rest_pairs *ret)
{
    int64_t most = rest_limit(call, call->project, "metadata_items");

    *ret = (struct rest_pairs) { s->image_properties, s->n_image_properties };
    if (call->version < 39 && most >= 0 && json_object_size(json_object_get(call->body, "metadata")) > (size_t)most)
        return rest_fail(call, 403, "Image metadata limit exceeded");
    if (add(call, ret, "image_type", backup_type ? "backup" : "snapshot") || add(call, ret, "instance_uuid", s->id) || add(call, ret, "user_id", s->user_id) ||
        add(call, ret, "base_image_ref", s->image_id) || (backup_type && add(call, ret, "backup_type", backup_type)))
        return call->status;
    return rest_pairs_merge(call, *ret, json_object_get(call->body, "metadata"), ret);
}

/* Where the image's bytes will be: with those of the disk that they come from. */
static const char *policy_of(struct rest_call *call, const Rs__NovaDisk *root)
{
    const struct nova_options *o = &nova_of(call)->options;
    struct cinder_volume       volume;

    if (root->volume_id[0] && cinder_volume_get(o->cinder, root->volume_id, call->arena, &volume) == 0)
        return volume.policy;
    return life_policy(nova_of(call))->name;
}

static int refuse_for_quota(struct rest_call *call, const char *project)
{
    static const char quota[] = "image_count_total";
    int64_t           used, mib;

    glance_usage(nova_of(call)->options.glance, project, &used, &mib);
    rest_over_quota(call, quota, used, identity_limit(call->rest->identity, "glance", project, quota), 1);
    return rest_fail(call, 403, "Quota exceeded, too many images.");
}

WAITS static int make_image(struct rest_call *call, enum server_act act, const char *backup_type, int64_t kept)
{
    const struct cinder_images *images = glance_images(nova_of(call)->options.glance);
    const char                 *id = call->rq->trace + strlen("req-");
    struct server_edit          edit;
    struct rest_pairs           properties;

    if (server_begin(call, act, &edit) || describe(call, edit.server, backup_type, &properties)) {
        if (call->state)   /* An earlier run had made it. */
            images->kill(images->ctx, id);
        return call->status;
    }
    Rs__NovaServer     *s = edit.server;
    const Rs__NovaDisk *root = server_root(s);
    if (root == NULL)
        return rest_fail(call, 400, "Instance %s has no disk that it boots from.", s->id);
    if (act == ACT_BACKUP && root->volume_id[0])
        return rest_fail(call, 400, "Backup is not supported for volume-backed instances.");
    if (call->state == NULL && !images->room(images->ctx, s->project_id))
        return refuse_for_quota(call, s->project_id);
    const struct cinder_upload upload = { .id = id, .project = s->project_id, .name = rest_text(call, "name"), .container_format = "bare", .visibility = "private",
                                          .policy = policy_of(call, root), .min_disk = root->size, .properties = properties };
    s->job_image = rest_str(call, id);
    s->backup_type = rest_str(call, backup_type ? backup_type : "");
    s->backups_kept = kept;
    server_put(call, &edit);
    call->state = call;
    int rc = images->create(images->ctx, &upload);
    if (rc)
        return rc;
    if (call->version >= 45)
        return rest_answer(call, json_pack("{s:s}", "image_id", id));
    rest_header(call, "Location", rest_str(call, arena_printf(call->arena, "%s/images/%s", rest_host_url(call), id)));
    return 0;
}

WAITS static int create_image(struct rest_call *call) { return make_image(call, ACT_IMAGE, NULL, 0); }

WAITS static int create_backup(struct rest_call *call)
{
    return make_image(call, ACT_BACKUP, rest_text(call, "backup_type"), rest_number(call, "rotation", 1));
}

static const struct rest_field  image_fields[] = { { .name = "name", REST_TEXT, REST_REQUIRED, 1, 255 }, { .name = "metadata", REST_PAIRS, 0 } };
static const struct rest_object image_body = { REST_TABLE(image_fields) };
static const struct rest_field  backup_fields[] = {
    { .name = "name", REST_TEXT, REST_REQUIRED, 1, 255 }, { .name = "backup_type", REST_TEXT, REST_REQUIRED }, { .name = "rotation", REST_NUMBER, REST_REQUIRED, 0, INT32_MAX },
    { .name = "metadata", REST_PAIRS, 0 },
};
static const struct rest_object backup_body = { REST_TABLE(backup_fields) };

static const struct rest_route routes[] = {
    { "os_compute_api:servers:create_image", "POST", "/servers/{id}/action", POLICY_MEMBER, create_image, 202, "createImage", &image_body, 0, 0 },
    { "os_compute_api:os-create-backup", "POST", "/servers/{id}/action", POLICY_MEMBER, create_backup, 202, "createBackup", &backup_body, 0, 0 },
};
const struct rest_routes nova_image_routes = { routes, REST_COUNT(routes) };
