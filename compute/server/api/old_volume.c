/* compute/server/api/old_volume.c - volumes, snapshots and images as clients asked Nova for them, up to 2.35 (metadata of images: 2.38). */
#include "compute/server/ask.h"

#include <stdio.h>

#include "base/text.h"

#define PATH(call, ...) rest_str(call, arena_printf((call)->arena, __VA_ARGS__))
#define COPY(object, name) json_incref(json_object_get(object, name) ? json_object_get(object, name) : json_null())

static struct rest *cinder_of_call(const struct rest_call *call) { return cinder_rest(nova_of(call)->options.cinder); }
static struct rest *glance_of_call(const struct rest_call *call) { return glance_rest(nova_of(call)->options.glance); }

static const char *id_path(struct rest_call *call, const char *collection)
{
    struct slice id = http_quote(call->arena, slice_str(call->param[0]), "");
    return PATH(call, "/%s/%.*s", collection, SLICE_ARG(id));
}

/* A list with each member as Nova shows it; ?limit and ?offset are this service's. */
typedef json_t *(*shape)(struct rest_call *call, const json_t *thing);
static int answer_all(struct rest_call *call, json_t *things, const char *member, shape show)
{
    uint64_t skip = 0, limit = REST_PAGE_MAX;
    json_t  *array, *thing;
    size_t   i;

    if (things == NULL)
        return call->status;
    slice_u64(http_query(call->rq, "offset"), &skip);
    slice_u64(http_query(call->rq, "limit"), &limit);
    array = json_array();
    json_array_foreach (things, i, thing)
        if (i >= skip && (limit == 0 || json_array_size(array) < limit))
            json_array_append_new(array, show(call, thing));
    json_decref(things);
    return rest_answer_one(call, member, array);
}

static int answer_one(struct rest_call *call, json_t *thing, const char *member, shape show)
{
    if (thing == NULL)
        return call->status;
    json_t *object = show(call, thing);
    json_decref(thing);
    return rest_answer_one(call, member, object);
}

/* --- Volumes. --- */

static json_t *volume_json(struct rest_call *call, const json_t *v)
{
    const json_t *a = json_array_get(json_object_get(v, "attachments"), 0);
    json_t       *attachment = json_object();

    (void)call;
    if (a) {
        json_object_set_new(attachment, "id", json_string(json_text_of(v, "id")));
        json_object_set_new(attachment, "volumeId", json_string(json_text_of(v, "id")));
        json_object_set_new(attachment, "serverId", json_string(json_text_of(a, "server_id")));
        if (json_text_of(a, "device")[0])
            json_object_set_new(attachment, "device", json_string(json_text_of(a, "device")));
    }
    return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:[o]}", "id", COPY(v, "id"), "status", COPY(v, "status"), "size", COPY(v, "size"),
                     "availabilityZone", COPY(v, "availability_zone"), "createdAt", COPY(v, "created_at"), "displayName", COPY(v, "name"),
                     "displayDescription", COPY(v, "description"), "volumeType", COPY(v, "volume_type"), "snapshotId", COPY(v, "snapshot_id"), "metadata",
                     COPY(v, "metadata"), "attachments", attachment);
}

/* "display_name" of Nova is "name" there. */
static json_t *renamed(const json_t *body)
{
    json_t *object = json_object(), *value;
    const char *name;

    json_object_foreach ((json_t *)(uintptr_t)body, name, value)
        json_object_set(object, strncmp(name, "display_", 8) == 0 ? name + 8 : name, value);
    return object;
}

WAITS static int volume_list(struct rest_call *call)
{
    return answer_all(call, ask(call, cinder_of_call(call), "GET", "/volumes/detail", NULL, "volumes"), "volumes", volume_json);
}

WAITS static int volume_show(struct rest_call *call)
{
    return answer_one(call, ask(call, cinder_of_call(call), "GET", id_path(call, "volumes"), NULL, "volume"), "volume", volume_json);
}

/* Quotas are 413 there and 403 here. */
WAITS static json_t *make(struct rest_call *call, const char *path, const char *member)
{
    json_t *body = json_pack("{s:o}", member, renamed(call->body)), *made = ask(call, cinder_of_call(call), "POST", path, body, member);

    json_decref(body);
    if (made == NULL && call->status == 413)
        rest_fail(call, 403, "%s", rest_str(call, call->message));
    return made;
}

WAITS static int volume_create(struct rest_call *call) { return answer_one(call, make(call, "/volumes", "volume"), "volume", volume_json); }

WAITS static int volume_delete(struct rest_call *call)
{
    return rest_ask(cinder_of_call(call), call, "DELETE", id_path(call, "volumes"), NULL, NULL);
}

/* --- Snapshots. --- */

static json_t *snapshot_json(struct rest_call *call, const json_t *s)
{
    (void)call;
    return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "id", COPY(s, "id"), "volumeId", COPY(s, "volume_id"), "status", COPY(s, "status"), "size",
                     COPY(s, "size"), "createdAt", COPY(s, "created_at"), "displayName", COPY(s, "name"), "displayDescription", COPY(s, "description"));
}

WAITS static int snapshot_list(struct rest_call *call)
{
    return answer_all(call, ask(call, cinder_of_call(call), "GET", "/snapshots/detail", NULL, "snapshots"), "snapshots", snapshot_json);
}

WAITS static int snapshot_show(struct rest_call *call)
{
    return answer_one(call, ask(call, cinder_of_call(call), "GET", id_path(call, "snapshots"), NULL, "snapshot"), "snapshot", snapshot_json);
}

WAITS static int snapshot_create(struct rest_call *call) { return answer_one(call, make(call, "/snapshots", "snapshot"), "snapshot", snapshot_json); }

WAITS static int snapshot_delete(struct rest_call *call)
{
    return rest_ask(cinder_of_call(call), call, "DELETE", id_path(call, "snapshots"), NULL, NULL);
}

/* --- Images. --- */

/* What is no property of the user's in Glance's answers, which have all side by side. */
static const char own[] = "id name status visibility size virtual_size checksum container_format disk_format min_disk min_ram owner protected created_at updated_at "
                          "self file schema tags os_hidden os_hash_algo os_hash_value stores locations direct_url";

static json_t *image_metadata(const json_t *image)
{
    json_t     *object = json_object(), *value;
    const char *name;

    json_object_foreach ((json_t *)(uintptr_t)image, name, value)
        if (!rest_is_word(own, slice_str(name)) && json_is_string(value))
            json_object_set(object, name, value);
    return object;
}

static json_t *image_links(struct rest_call *call, const char *id)
{
    json_t *links = nova_links_json(call, "images", id);

    json_array_append_new(links, json_pack("{s:s, s:s, s:s}", "rel", "alternate", "type", "application/vnd.openstack.image", "href", nova_bookmark(call, "images", id)));
    return links;
}

static json_t *image_brief(struct rest_call *call, const json_t *i)
{
    return json_pack("{s:o, s:o, s:o}", "id", COPY(i, "id"), "name", COPY(i, "name"), "links", image_links(call, json_text_of(i, "id")));
}

static json_t *image_json(struct rest_call *call, const json_t *i)
{
    static const struct { const char *status, *shown; int progress; } statuses[] = {
        { "active", "ACTIVE", 100 }, { "queued", "SAVING", 25 }, { "saving", "SAVING", 50 }, { "importing", "SAVING", 50 }, { "uploading", "SAVING", 50 },
        { "deleted", "DELETED", 0 }, { "pending_delete", "DELETED", 0 }, { "killed", "ERROR", 0 },
    };
    const char *shown = "UNKNOWN", *server = json_text_of(i, "instance_uuid");
    json_t     *object = image_brief(call, i);
    int         progress = 0;

    for (size_t k = 0; k < sizeof statuses / sizeof statuses[0]; k++)
        if (strcmp(statuses[k].status, json_text_of(i, "status")) == 0) {
            shown = statuses[k].shown;
            progress = statuses[k].progress;
        }
    json_object_update_new(object, json_pack("{s:s, s:i, s:o, s:o, s:o, s:o, s:o, s:o}", "status", shown, "progress", progress, "minDisk", COPY(i, "min_disk"),
                                             "minRam", COPY(i, "min_ram"), "created", COPY(i, "created_at"), "updated", COPY(i, "updated_at"),
                                             "OS-EXT-IMG-SIZE:size", COPY(i, "size"), "metadata", image_metadata(i)));
    if (server[0])
        json_object_set_new(object, "server", json_pack("{s:s, s:o}", "id", server, "links", nova_links_json(call, "servers", server)));
    return object;
}

/* Nova's filters in Glance's words. */
static const char *image_query(struct rest_call *call)
{
    static const char *const names[][2] = { { "name", "name" }, { "status", "status" }, { "server", "instance_uuid" }, { "type", "image_type" }, { "minRam", "min_ram" },
                                            { "minDisk", "min_disk" }, { "changes-since", "updated_at" }, { "limit", "limit" }, { "marker", "marker" } };
    const char *path = "/images?";

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        struct slice value = http_query(call->rq, names[i][0]);
        char        *text = rest_str(call, arena_str(call->arena, value));
        const char  *last = strrchr(text, '/');   /* A server may be named by its address. */
        if (value.size == 0)
            continue;
        for (char *p = text; i == 1 && *p; p++)
            *p |= *p >= 'A' && *p <= 'Z' ? 0x20 : 0;
        value = http_quote(call->arena, slice_str(last && i == 2 ? last + 1 : text), "");
        path = PATH(call, "%s%s=%s%.*s&", path, names[i][1], i == 6 ? "gte:" : "", SLICE_ARG(value));
    }
    return path;
}

WAITS static int image_list_as(struct rest_call *call, const char *collection, shape show)
{
    json_t  *images = ask(call, glance_of_call(call), "GET", image_query(call), NULL, "images"), *array, *image, *answer;
    uint64_t limit = 0;
    size_t   i;

    if (images == NULL)
        return call->status;
    array = json_array();
    json_array_foreach (images, i, image)
        json_array_append_new(array, show(call, image));
    answer = json_pack("{s:o}", "images", array);
    if (slice_u64(http_query(call->rq, "limit"), &limit) && limit && json_array_size(array) == limit)
        json_object_set_new(answer, "images_links", json_pack("[{s:s, s:s}]", "rel", "next", "href",
                                                              rest_url(call, "%s?limit=%u&marker=%s", collection, (unsigned)limit, json_text_of(json_array_get(images, limit - 1), "id"))));
    json_decref(images);
    return rest_answer(call, answer);
}

WAITS static int image_list(struct rest_call *call) { return image_list_as(call, "images", image_brief); }
WAITS static int image_detail(struct rest_call *call) { return image_list_as(call, "images/detail", image_json); }

WAITS static json_t *image_get(struct rest_call *call)
{
    json_t *image = NULL;

    if (rest_ask(glance_of_call(call), call, "GET", id_path(call, "images"), NULL, &image))
        rest_fail(call, 404, "Image not found.");
    return image;
}

WAITS static int image_show(struct rest_call *call) { return answer_one(call, image_get(call), "image", image_json); }

WAITS static int image_delete(struct rest_call *call)
{
    return rest_ask(glance_of_call(call), call, "DELETE", id_path(call, "images"), NULL, NULL);
}

WAITS static int image_metadata_list(struct rest_call *call)
{
    json_t *image = image_get(call), *metadata = image ? image_metadata(image) : NULL;

    json_decref(image);
    return metadata ? rest_answer_one(call, "metadata", metadata) : call->status;
}

WAITS static int image_metadata_show(struct rest_call *call)
{
    json_t *image = image_get(call), *metadata = image ? image_metadata(image) : NULL, *value = json_incref(json_object_get(metadata, call->param[1]));

    json_decref(image);
    json_decref(metadata);
    if (metadata && value == NULL)
        return rest_fail(call, 404, "Metadata item was not found");
    return value ? rest_answer_one(call, "meta", json_pack("{s:o}", call->param[1], value)) : call->status;
}

/* --- Changing metadata of images: a patch for Glance. --- */

static void add_change(json_t *patch, const char *op, const char *name, json_t *value)
{
    char path[2 * REST_TEXT_MAX + 8] = "/", *to = path + 1;

    for (; *name && to < path + sizeof path - 3; name++) {   /* "~" and "/" are written "~0" and "~1". */
        *to++ = *name == '/' ? '~' : *name;
        if (*name == '/' || *name == '~')
            *to++ = *name == '/' ? '1' : '0';
    }
    *to = '\0';
    json_t *change = json_pack("{s:s, s:s}", "op", op, "path", path);
    if (value)
        json_object_set(change, "value", value);
    json_array_append_new(patch, change);
}

/* 'new' on top of what there is, or ('keep' false) instead of it; 'without' goes. */
WAITS static int change_metadata(struct rest_call *call, const json_t *new, bool keep, const char *without, json_t **ret)
{
    json_t     *image = image_get(call), *old = image ? image_metadata(image) : NULL, *patch = json_array(), *value;
    const char *name;
    int         rc = call->status;

    json_object_foreach ((json_t *)(uintptr_t)new, name, value)
        add_change(patch, "add", name, value);
    json_object_foreach (old, name, value)
        if (json_object_get(new, name) == NULL && (!keep || (without && strcmp(name, without) == 0)))
            add_change(patch, "remove", name, NULL);
    if (old && without && json_object_get(old, without) == NULL)
        rc = rest_fail(call, 404, "Invalid metadata key");
    if (rc == 0 && json_array_size(patch))
        rc = rest_ask_as(glance_of_call(call), call, "PATCH", id_path(call, "images"), "application/openstack-images-v2.1-json-patch", patch, NULL);
    json_decref(patch);
    json_decref(image);
    if (rc == 0 && ret) {
        if (!keep)
            json_object_clear(old);
        json_object_update(old, (json_t *)(uintptr_t)new);
        *ret = json_incref(old);
    }
    json_decref(old);
    return rc;
}

WAITS static int image_metadata_add(struct rest_call *call)
{
    json_t *all;
    return change_metadata(call, call->body, true, NULL, &all) ? call->status : rest_answer_one(call, "metadata", all);
}

WAITS static int image_metadata_replace(struct rest_call *call)
{
    json_t *all;
    return change_metadata(call, call->body, false, NULL, &all) ? call->status : rest_answer_one(call, "metadata", all);
}

WAITS static int image_metadata_put(struct rest_call *call)
{
    if (json_object_get(call->body, call->param[1]) == NULL)
        return rest_fail(call, 400, "Request body and URI mismatch");
    return change_metadata(call, call->body, true, NULL, NULL) ? call->status : rest_answer_one(call, "meta", json_deep_copy(call->body));
}

WAITS static int image_metadata_delete(struct rest_call *call) { return change_metadata(call, NULL, true, call->param[1], NULL); }

/* --- Routes. --- */

static const struct rest_field  volume_fields[] = {
    { .name = "size", REST_NUMBER, REST_REQUIRED, 1, INT32_MAX }, { .name = "display_name", REST_TEXT, 0 }, { .name = "display_description", REST_TEXT, 0 },
    { .name = "volume_type", REST_TEXT, 0 }, { .name = "metadata", REST_OBJECT, 0 }, { .name = "snapshot_id", REST_TEXT, 0 }, { .name = "availability_zone", REST_TEXT, 0 },
};
static const struct rest_object volume_body = { REST_TABLE(volume_fields) };
static const struct rest_field  snapshot_fields[] = {
    { .name = "volume_id", REST_TEXT, REST_REQUIRED }, { .name = "force", REST_BOOL, 0 }, { .name = "display_name", REST_TEXT, 0 },
    { .name = "display_description", REST_TEXT, 0 },
};
static const struct rest_object snapshot_body = { REST_TABLE(snapshot_fields) };
static const struct rest_object pairs = { .pairs = true };

#define P "os_compute_api:"
#define V P "os-volumes:"
static const struct rest_route routes[] = {
    { V "list", "GET", "/os-volumes", POLICY_READER, volume_list, .until = 35 },
    { V "detail", "GET", "/os-volumes/detail", POLICY_READER, volume_list, .until = 35 },
    { V "create", "POST", "/os-volumes", POLICY_MEMBER, volume_create, 200, "volume", &volume_body, 0, 35 },
    { V "show", "GET", "/os-volumes/{id}", POLICY_READER, volume_show, .until = 35 },
    { V "delete", "DELETE", "/os-volumes/{id}", POLICY_MEMBER, volume_delete, .status = 202, .until = 35 },
    { V "snapshots:list", "GET", "/os-snapshots", POLICY_READER, snapshot_list, .until = 35 },
    { V "snapshots:detail", "GET", "/os-snapshots/detail", POLICY_READER, snapshot_list, .until = 35 },
    { V "snapshots:create", "POST", "/os-snapshots", POLICY_MEMBER, snapshot_create, 200, "snapshot", &snapshot_body, 0, 35 },
    { V "snapshots:show", "GET", "/os-snapshots/{id}", POLICY_READER, snapshot_show, .until = 35 },
    { V "snapshots:delete", "DELETE", "/os-snapshots/{id}", POLICY_MEMBER, snapshot_delete, .status = 202, .until = 35 },
    { P "images:index", "GET", "/images", POLICY_READER, image_list, .until = 35 },
    { P "images:detail", "GET", "/images/detail", POLICY_READER, image_detail, .until = 35 },
    { P "images:show", "GET", "/images/{id}", POLICY_READER, image_show, .until = 35 },
    { P "images:delete", "DELETE", "/images/{id}", POLICY_MEMBER, image_delete, .status = 204, .until = 35 },
    { P "image-metadata:index", "GET", "/images/{id}/metadata", POLICY_READER, image_metadata_list, .until = 38 },
    { P "image-metadata:show", "GET", "/images/{id}/metadata/{key}", POLICY_READER, image_metadata_show, .until = 38 },
    { P "image-metadata:create", "POST", "/images/{id}/metadata", POLICY_MEMBER, image_metadata_add, 200, "metadata", &pairs, 0, 38 },
    { P "image-metadata:update_all", "PUT", "/images/{id}/metadata", POLICY_MEMBER, image_metadata_replace, 200, "metadata", &pairs, 0, 38 },
    { P "image-metadata:update", "PUT", "/images/{id}/metadata/{key}", POLICY_MEMBER, image_metadata_put, 200, "meta", &pairs, 0, 38 },
    { P "image-metadata:delete", "DELETE", "/images/{id}/metadata/{key}", POLICY_MEMBER, image_metadata_delete, .status = 204, .until = 38 },
};
const struct rest_routes nova_old_volume_routes = { routes, REST_COUNT(routes) };
