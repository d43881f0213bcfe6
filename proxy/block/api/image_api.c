/* proxy/block/api/image_api.c - volumes and images: what a volume from an image knows of it, and images from volumes. */
#include <stdio.h>

#include "base/text.h"
#include "proxy/block/api/lazy_wait.h"
#include "proxy/block/api/private.h"

#define GIB_OF(bytes) (((bytes) + (int64_t)GIB - 1) / (int64_t)GIB)

/* --- From an image to a volume. --- */

static int add(struct rest_call *call, json_t *all, const char *name, json_t *value)
{
    json_object_set_new(all, name, value);
    return call->status;
}

static json_t *number(int64_t n)
{
    return json_sprintf("%lld", (long long)n);
}

/* As texts; properties that are too many or too long stay with the image. */
static int describe(struct rest_call *call, const struct cinder_image *image, struct rest_pairs *ret)
{
    json_t *all = json_object();

    for (size_t i = 0; i < image->properties.count && json_object_size(all) < REST_PAIRS_MAX - 8; i++)
        if (strlen(image->properties.pair[i]->value) <= REST_TEXT_MAX)
            add(call, all, image->properties.pair[i]->name, json_string(image->properties.pair[i]->value));
    add(call, all, "image_id", json_string(image->id));
    add(call, all, "image_name", json_string(image->name));
    add(call, all, "checksum", json_string(image->checksum));
    add(call, all, "disk_format", json_string(image->disk_format));
    add(call, all, "container_format", json_string(image->container_format));
    add(call, all, "size", number(image->size));
    add(call, all, "min_disk", number(image->min_disk));
    add(call, all, "min_ram", number(image->min_ram));
    int rc = rest_pairs_merge(call, (struct rest_pairs) { 0 }, all, ret);
    json_decref(all);
    return rc;
}

int cinder_image_source(struct rest_call *call, const char *name, int64_t size, const char **ret_id, struct rest_pairs *ret_metadata)
{
    const struct cinder_images *images = cinder_of(call)->images;
    struct cinder_image         image;

    if (images == NULL)
        return rest_fail(call, 503, "The image service does not answer.");
    if (!images->find(images->ctx, call, name, &image))
        return rest_fail(call, uuid_parse(slice_str(name), NULL) ? 404 : 400, "Invalid image identifier or unable to access requested image.");
    if (strcmp(image.status, "active") != 0)
        return rest_fail(call, 400, "Invalid input received: Image %s is not active.", image.id);
    if (size == 0)
        return rest_fail(call, 400, "Invalid input received: Volume size must be specified.");
    int64_t bytes = image.virtual_size ? image.virtual_size : image.size;
    if (size < GIB_OF(bytes))
        return rest_fail(call, 400, "Invalid input received: Size of specified image %lldGB is larger than volume size %lldGB.",
                         (long long)GIB_OF(bytes), (long long)size);
    if (size < image.min_disk)
        return rest_fail(call, 400, "Invalid input received: Volume size %lldGB cannot be smaller than the image minDisk size %lldGB.",
                         (long long)size, (long long)image.min_disk);
    *ret_id = image.id;
    return describe(call, &image, ret_metadata);
}

int cinder_image_check_encryption(struct rest_call *call, const Rs__CinderVolume *v)
{
    if (cinder_volume_encrypted(v) || (rest_pair(v->image_metadata, v->n_image_metadata, IMAGE_KEY_PROPERTY) == NULL &&
                                       rest_pair(v->image_metadata, v->n_image_metadata, IMAGE_SECRET_PROPERTY) == NULL))
        return 0;
    return rest_fail(call, 400, "Invalid input received: Image %s is encrypted, so it needs a volume of an encrypted type.", v->image_id);
}

/* --- What a volume knows of its image. --- */

static int answer_metadata(struct rest_call *call, const Rs__CinderVolume *v)
{
    return rest_answer_one(call, "metadata", rest_pairs_json(v->image_metadata, v->n_image_metadata));
}

static int show_metadata(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, VOLUME, call->param[0], "Volume");
    return record ? answer_metadata(call, VOLUME_OF(record)) : call->status;
}

static int set_metadata(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderVolume           *v = cinder_volume_copy(call, &record);
    struct rest_pairs           pairs;

    if (v == NULL || rest_pairs_merge(call, PAIRS(v, image_metadata), json_object_get(call->body, "metadata"), &pairs))
        return call->status;
    SET_PAIRS(v, image_metadata, pairs);
    cinder_volume_put(call, record, v);
    return answer_metadata(call, v);
}

static int unset_metadata(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderVolume           *v = cinder_volume_copy(call, &record);
    struct rest_pairs           pairs;
    const char                 *key = rest_text(call, "key");

    if (v == NULL)
        return call->status;
    if (rest_pairs_drop(call, PAIRS(v, image_metadata), key, &pairs))
        return rest_fail(call, 404, "Metadata item was not found: %s", key);
    SET_PAIRS(v, image_metadata, pairs);
    return cinder_volume_put(call, record, v);
}

/* --- From a volume to an image. --- */

static json_t *upload_json(const struct rest_call *call, const Rs__CinderVolume *v)
{
    const Rs__CinderUpload     *u = v->upload;
    const struct mirror_record *type = mirror_get(call->mirror, TYPE, v->type_id);
    json_t                     *object = json_pack("{s:s, s:o, s:s, s:s, s:I, s:s, s:s, s:s, s:s}", "id", v->id, "updated_at", rest_time(v->updated_at),
                                                   "status", v->status, "display_description", v->description, "size", (json_int_t)v->size,
                                                   "image_id", u->image_id, "container_format", u->container_format, "disk_format",
                                                   v->job == RS__CINDER_JOB__CINDER_UPLOAD_QCOW2 ? "qcow2" : "raw", "image_name", u->name);

    json_object_set_new(object, "volume_type", type ? json_pack("{s:s, s:s, s:b}", "id", TYPE_OF(type)->id, "name", TYPE_OF(type)->name,
                                                                "is_public", TYPE_OF(type)->is_public) : json_null());
    if (call->version >= 1) {
        json_object_set_new(object, "visibility", json_string(u->visibility));
        json_object_set_new(object, "protected", json_boolean(u->guarded));
    }
    return object;
}

/* What describe() added, and what holds only for the bytes of the volume's own image. */
static bool stays_with_volume(const char *name)
{
    return rest_is_word("image_id image_name checksum disk_format container_format size min_disk min_ram signature_verified", slice_str(name)) ||
           strncmp(name, "img_signature", 13) == 0 || strncmp(name, "os_glance", 9) == 0 || strncmp(name, "cinder_encryption_key_", 22) == 0;
}

static int64_t metadata_number(const Rs__CinderVolume *v, const char *name)
{
    const char *text = rest_pair(v->image_metadata, v->n_image_metadata, name);
    uint64_t    n;

    return text && slice_u64(slice_str(text), &n) && n <= INT32_MAX ? (int64_t)n : 0;
}

/* For the agent, and for a request whose client looks for the image at once. */
WAITS int cinder_image_create(struct cinder *cinder, const Rs__CinderVolume *v)
{
    const Rs__CinderUpload *u = v->upload;
    Rs__RestPair           *properties[REST_PAIRS_MAX], key = RS__REST_PAIR__INIT;
    struct cinder_upload    upload = { .id = u->image_id, .project = v->project_id, .name = u->name, .container_format = u->container_format,
                                       .visibility = u->visibility, .guarded = u->guarded, .policy = cinder_volume_policy(v),
                                       .qcow2 = v->job == RS__CINDER_JOB__CINDER_UPLOAD_QCOW2, .min_disk = metadata_number(v, "min_disk"),
                                       .min_ram = metadata_number(v, "min_ram"), .properties = { properties, 0 } };

    key.name = IMAGE_KEY_PROPERTY;
    key.value = v->id;
    if (cinder_volume_encrypted(v))
        properties[upload.properties.count++] = &key;
    for (size_t i = 0; i < v->n_image_metadata && upload.properties.count < REST_PAIRS_MAX; i++)
        if (!stays_with_volume(v->image_metadata[i]->name))
            properties[upload.properties.count++] = v->image_metadata[i];
    return cinder->images->create(cinder->images->ctx, &upload);
}

WAITS static int upload(struct rest_call *call)
{
    const struct mirror_record *record;
    struct cinder              *cinder = cinder_of(call);
    Rs__CinderVolume           *v = cinder_volume_copy(call, &record);
    Rs__CinderUpload           *u = v ? arena_new(call->arena, Rs__CinderUpload) : NULL;
    bool                        force = rest_bool(call, "force", false);
    char                       *disk = rest_text(call, "disk_format"), *container = rest_text(call, "container_format"),
                               *visibility = rest_text(call, "visibility");

    if (u == NULL)
        return v ? -ENOMEM : call->status;
    if (cinder->images == NULL)
        return rest_fail(call, 503, "The image service does not answer.");
    if (!rest_is_word(force ? "available in-use" : "available", slice_str(v->status)))
        return rest_fail(call, 400, "Invalid volume: Volume %s status must be available%s, but current status is: %s.", v->id,
                         force ? " or in-use" : "", v->status);
    bool qcow2 = strcmp(disk, "qcow2") == 0;
    if (disk[0] && strcmp(disk, "raw") != 0 && !qcow2)
        return rest_fail(call, 501, "A volume cannot be uploaded as %s. Use raw or qcow2.", disk);
    if (cinder_volume_encrypted(v) && (qcow2 || (container[0] && strcmp(container, "bare") != 0)))
        return rest_fail(call, 400, "An encrypted volume uploaded as an image must use 'raw' disk_format and 'bare' container_format.");
    if (strcmp(visibility, "public") == 0 && !rest_privileged(call, "volume_extension:volume_actions:upload_public"))
        return rest_fail(call, 403, "Policy doesn't allow volume_extension:volume_actions:upload_public to be performed.");
    if (!cinder->images->room(cinder->images->ctx, v->project_id))
        return rest_fail(call, 413, "Image quota exceeded.");
    rs__cinder_upload__init(u);
    u->image_id = rest_new_id(call);
    u->name = rest_text(call, "image_name");
    u->container_format = container[0] ? container : "bare";
    u->visibility = visibility[0] ? visibility : "private";
    u->guarded = rest_bool(call, "protected", false);
    if (lazy_refuse_damaged(call, v->id))
        return call->status;
    cinder_status_begin(v, "uploading");
    v->job = qcow2 ? RS__CINDER_JOB__CINDER_UPLOAD_QCOW2 : RS__CINDER_JOB__CINDER_UPLOAD;
    v->upload = u;
    v->request_id = rest_str(call, call->rq->trace);
    cinder_volume_put(call, record, v);
    int rc = txn_commit(call->txn);   /* Here, since the image must come after it, and once. */
    txn_begin(call->txn, call->mirror, call->arena);
    if (rc)
        return rc;
    cinder_image_create(cinder, v);   /* If it fails, the agent does it. */
    return rest_answer_one(call, "os-volume_upload_image", upload_json(call, v));
}

/* --- Routes. --- */

static const struct rest_field upload_fields[] = {
    { .name = "image_name", REST_TEXT, REST_REQUIRED, 1, 255 }, { .name = "force", REST_BOOL, REST_NULL },
    { .name = "disk_format", REST_TEXT, REST_NULL, .words = "raw vmdk vdi qcow2 vhd vhdx ploop" },
    { .name = "container_format", REST_TEXT, REST_NULL, .words = "bare ovf ova docker compressed ami ari aki" },
    { .name = "visibility", REST_TEXT, REST_NULL, .words = "community public private shared", .since = 1 },
    { .name = "protected", REST_BOOL, REST_NULL, .since = 1 },
};
static const struct rest_object upload_body = { REST_TABLE(upload_fields), .open = true };
static const struct rest_field  metadata_fields[] = { { .name = "metadata", REST_PAIRS, REST_REQUIRED } };
static const struct rest_object metadata_body = { REST_TABLE(metadata_fields) };
static const struct rest_field  key_fields[] = { { .name = "key", REST_TEXT, REST_REQUIRED, 1, 255 } };
static const struct rest_object key_body = { REST_TABLE(key_fields) };

static const struct rest_route routes[] = {
    { "volume:upload_image", "POST", "/volumes/{id}/action", POLICY_MEMBER, upload, 202, "os-volume_upload_image", &upload_body, 0, 0 },
    { "volume:set_image_metadata", "POST", "/volumes/{id}/action", POLICY_MEMBER, set_metadata, 200, "os-set_image_metadata", &metadata_body, 0, 0 },
    { "volume:unset_image_metadata", "POST", "/volumes/{id}/action", POLICY_MEMBER, unset_metadata, 200, "os-unset_image_metadata", &key_body, 0, 0 },
    { "volume:show_image_metadata", "POST", "/volumes/{id}/action", POLICY_READER, show_metadata, 200, "os-show_image_metadata", NULL, 0, 0 },
};
const struct rest_routes cinder_image_routes = { routes, REST_COUNT(routes) };
