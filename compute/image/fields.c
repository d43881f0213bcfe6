/* compute/image/fields.c - what clients see of an image, and what they may set: a table for what every image has, and properties, which
 * are texts of any name. */
#include <stdio.h>
#include <stdlib.h>

#include "base/text.h"
#include "base/utf8.h"
#include "base/words.h"
#include "compute/image/import_tag.h"
#include "compute/image/private.h"

#define DISK_FORMATS "ami ari aki vhd vhdx vmdk raw qcow2 vdi iso ploop"
#define CONTAINER_FORMATS "ami ari aki bare ovf ova docker compressed"

static const struct rest_field fields[] = {
    { .name = "id", REST_UUID, REST_NULL },
    { .name = "name", REST_TEXT, REST_NULL },
    { .name = "visibility", REST_TEXT, 0, .words = "community public private shared" },
    { .name = "protected", REST_BOOL, 0 },
    { .name = "os_hidden", REST_BOOL, 0, .at = "hidden" },
    { .name = "owner", REST_TEXT, REST_NULL },
    { .name = "disk_format", REST_TEXT, REST_NULL, .words = DISK_FORMATS },
    { .name = "container_format", REST_TEXT, REST_NULL, .words = CONTAINER_FORMATS },
    { .name = "min_disk", REST_NUMBER, 0, 0, INT32_MAX },
    { .name = "min_ram", REST_NUMBER, 0, 0, INT32_MAX },
    { .name = "tags", REST_ANY, 0 },
};
const struct rest_object glance_image_body = { REST_TABLE(fields), .open = true };

/* --- Out. --- */

/* In the order of their names, as clients compare them. */
static json_t *stores_of(const struct glance *g, const Rs__GlanceImage *image)
{
    const char *names[POLICIES_MAX];
    char        all[POLICIES_MAX * POLICY_NAME_MAX] = "";
    size_t      count = 0, size = 0;

    for (; count < image->n_copies && count < POLICIES_MAX; count++)
        names[count] = glance_store_of(g, image->copies[count]);
    qsort(names, count, sizeof names[0], texts_compare);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || strcmp(names[i - 1], names[i]) != 0)
            size += (size_t)snprintf(all + size, sizeof all - size, "%s%s", i ? "," : "", names[i]);
    return json_string(all);
}

static json_t *joined(struct rest_call *call, char *const *names, size_t count)
{
    const char *all = "";

    for (size_t i = 0; i < count; i++)
        all = rest_str(call, arena_printf(call->arena, "%s%s%s", all, i ? "," : "", names[i]));
    return json_string(all);
}

static void add_import(struct rest_call *call, json_t *object, const Rs__GlanceImport *import)
{
    json_object_set_new(object, "os_glance_importing_to_stores", joined(call, import->left, import->n_left));
    json_object_set_new(object, "os_glance_failed_import", joined(call, import->failed, import->n_failed));
    if (!import->over)
        json_object_set_new(object, "os_glance_import_task", json_string(import->task));
}

json_t *glance_image_json(struct rest_call *call, const Rs__GlanceImage *image)
{
    json_t *object = rest_pairs_json(image->properties, image->n_properties), *tags = json_texts(image->tags, image->n_tags);
    bool    bytes = image->n_copies || image->staged, summed = image->n_copies > 0;
    char   *self = rest_str(call, arena_printf(call->arena, "/v2/images/%s", image->id));

    json_object_set_new(object, "id", json_string(image->id));
    json_object_set_new(object, "name", json_text_or_null(image->name));
    json_object_set_new(object, "owner", json_text_or_null(image->owner));
    json_object_set_new(object, "visibility", json_string(image->visibility));
    json_object_set_new(object, "status", json_string(image->status));
    json_object_set_new(object, "protected", json_boolean(image->protected_));
    json_object_set_new(object, "os_hidden", json_boolean(image->hidden));
    json_object_set_new(object, "disk_format", json_text_or_null(image->disk_format));
    json_object_set_new(object, "container_format", json_text_or_null(image->container_format));
    json_object_set_new(object, "min_disk", json_integer(image->min_disk));
    json_object_set_new(object, "min_ram", json_integer(image->min_ram));
    json_object_set_new(object, "size", bytes ? json_integer(image->size) : json_null());
    json_object_set_new(object, "virtual_size", image->virtual_size ? json_integer(image->virtual_size) : json_null());
    json_object_set_new(object, "checksum", summed ? json_text_or_null(image->checksum) : json_null());
    json_object_set_new(object, "os_hash_algo", summed && image->hash[0] ? json_string("sha512") : json_null());
    json_object_set_new(object, "os_hash_value", summed ? json_text_or_null(image->hash) : json_null());
    json_object_set_new(object, "created_at", rest_short_time(image->created_at));
    json_object_set_new(object, "updated_at", rest_short_time(image->updated_at));
    json_object_set_new(object, "tags", tags);
    json_object_set_new(object, "self", json_string(self));
    json_object_set_new(object, "file", json_string(rest_str(call, arena_printf(call->arena, "%s/file", self))));
    json_object_set_new(object, "schema", json_string("/v2/schemas/image"));
    if (image->n_copies)
        json_object_set_new(object, "stores", stores_of(glance_of(call), image));
    if (image->import)
        add_import(call, object, image->import);
    return object;
}

/* --- In. --- */

int glance_check_name(struct rest_call *call, const char *name)
{
    static const char *const read_only[] = { "created_at", "updated_at", "status", "checksum", "size", "virtual_size", "direct_url", "self",
                                             "file", "schema", "stores", "os_hash_algo", "os_hash_value", NULL };
    static const char *const reserved[] = { "location", "deleted", "deleted_at", NULL };

    if (slice_is_one_of(slice_str(name), read_only))
        return rest_fail(call, 403, "Attribute '%s' is read-only.", name);
    if (slice_is_one_of(slice_str(name), reserved) || strncmp(name, "os_glance", 9) == 0)
        return rest_fail(call, 403, "Attribute '%.100s' is reserved.", name);
    if (strcmp(name, "locations") == 0)
        return rest_fail(call, 403, "It's not allowed to update locations if locations are invisible.");
    return 0;
}

static const struct rest_field *field_of(const char *name)
{
    for (uint32_t i = 0; i < REST_COUNT(fields); i++)
        if (strcmp(fields[i].name, name) == 0)
            return &fields[i];
    return NULL;
}

bool glance_is_base(const char *name) { return field_of(name) != NULL; }

/* A set: what comes twice counts once. */
static int set_tags(struct rest_call *call, Rs__GlanceImage *image, const json_t *value)
{
    size_t  count = 0, i;
    json_t *tag;

    if (!json_is_array(value))
        return rest_fail(call, 400, "Provided object does not match schema 'image': tags are not of type 'array'");
    if (json_array_size(value) > GLANCE_TAGS_MAX)
        return rest_fail(call, 413, "The limit has been exceeded on the number of allowed image tags. Attempted: %zu, Maximum: %d",
                         json_array_size(value), GLANCE_TAGS_MAX);
    char **tags = arena_array(call->arena, char *, json_array_size(value) + 1);
    if (tags == NULL)
        return -ENOMEM;
    json_array_foreach (value, i, tag) {
        bool known = false;
        if (!json_is_string(tag) || utf8_count(slice_str(json_string_value(tag))) > REST_TEXT_MAX || strlen(json_string_value(tag)) != json_string_length(tag))
            return rest_fail(call, 400, "Provided object does not match schema 'image': a tag is a text of up to %d characters", REST_TEXT_MAX);
        for (size_t k = 0; k < count; k++)
            known |= strcmp(tags[k], json_string_value(tag)) == 0;
        if (!known)
            tags[count++] = rest_str(call, json_string_value(tag));
    }
    bool needs_import_tag = image_needs_import_tag(image);
    image->tags = tags;
    image->n_tags = count;
    if (needs_import_tag && !image_has_import_tag(image))
        return rest_fail(call, 409, "Image %s has no checksum, so it keeps the tag of its machine import.", image->id);
    return 0;
}

static int set_property(struct rest_call *call, Rs__GlanceImage *image, const char *name, const json_t *value)
{
    struct rest_pairs pairs;
    size_t            bytes = 0, size = utf8_count(slice_str(name));

    if (size == 0 || size > REST_TEXT_MAX)
        return rest_fail(call, 400, "Custom property should not be greater than %d characters.", REST_TEXT_MAX);
    if (!json_is_string(value) || strlen(json_string_value(value)) != json_string_length(value))
        return rest_fail(call, 400, "Provided object does not match schema 'image': '%.100s' is not of type 'string'", name);
    if (json_string_length(value) > GLANCE_VALUE_MAX)
        return rest_fail(call, 400, "The value of '%.100s' is longer than %d bytes.", name, GLANCE_VALUE_MAX);
    json_t *one = json_pack("{s:O}", name, value);
    int     rc = rest_pairs_merge(call, (struct rest_pairs) { image->properties, image->n_properties }, one, &pairs);
    json_decref(one);
    if (rc)
        return rc;
    for (size_t i = 0; i < pairs.count; i++)
        bytes += strlen(pairs.pair[i]->name) + strlen(pairs.pair[i]->value);
    if (bytes > GLANCE_PROPERTIES_BYTES_MAX)
        return rest_fail(call, 413, "All properties of an image together have up to %d bytes.", GLANCE_PROPERTIES_BYTES_MAX);
    image->properties = pairs.pair;
    image->n_properties = pairs.count;
    return 0;
}

/* What not everybody, or not at any time, may say. */
static int may_set(struct rest_call *call, const Rs__GlanceImage *image, const char *name, const json_t *value)
{
    bool queued = image->status[0] == '\0' || rest_is_word("queued importing", slice_str(image->status));

    if (strcmp(name, "visibility") == 0 && strcmp(json_string_value(value), "public") == 0 && !rest_privileged(call, "publicize_image") &&
        strcmp(image->visibility, "public") != 0)
        return rest_fail(call, 403, "You are not authorized to complete publicize_image action.");
    if (strcmp(name, "visibility") == 0 && strcmp(json_string_value(value), "community") == 0 && strcmp(image->visibility, "community") != 0 &&
        !rest_may(call, "communitize_image", POLICY_ANYBODY))
        return rest_fail(call, 403, "You are not authorized to complete communitize_image action.");
    if (strcmp(name, "owner") == 0 && !call->admin && (!json_is_string(value) || strcmp(json_string_value(value), image->owner) != 0))
        return rest_fail(call, 403, "Owner can't be updated by non admin.");
    if (!queued && (strcmp(name, "disk_format") == 0 || strcmp(name, "container_format") == 0))
        return rest_fail(call, 403, "Attribute %s can be only replaced for a queued image.", name);
    return 0;
}

int glance_set(struct rest_call *call, Rs__GlanceImage *image, const char *name, json_t *value)
{
    const struct rest_field *f = field_of(name);
    const json_t            *before = call->body;
    json_t                  *one = f ? json_pack("{s:O}", name, value) : NULL;

    if (f == NULL)
        return set_property(call, image, name, value);
    call->body = one;
    if (rest_check(call, &glance_image_body, one, "image") == 0 && may_set(call, image, name, value) == 0) {
        void *at = record_field(&image->base, f->at ? f->at : f->name, NULL);
        switch (f->kind) {
        case REST_BOOL: *(protobuf_c_boolean *)at = rest_bool(call, name, false); break;
        case REST_NUMBER: *(int64_t *)at = rest_number(call, name, 0); break;
        case REST_ANY: set_tags(call, image, value); break;
        default: *(char **)at = rest_str(call, json_is_string(value) ? json_string_value(value) : ""); break;
        }
    }
    call->body = before;
    json_decref(one);
    return call->status;
}
