/* compute/image/image_api.c - /images: creation, one image, deletion, tags, and whether an image may be used. */
#include <stdio.h>

#include "base/text.h"
#include "compute/image/private.h"

/* --- Creation. --- */

/* Both for the client that wants to upload. */
static void add_headers(struct rest_call *call, const char *id)
{
    const struct glance *g = glance_of(call);
    const char          *stores = "";

    for (uint32_t i = 0; i < g->options.policy_count; i++)
        if (!g->options.policies[i].deprecated)
            stores = rest_str(call, arena_printf(call->arena, "%s%s%s", stores, stores[0] ? "," : "", g->options.policies[i].name));
    rest_header(call, "Location", rest_str(call, arena_printf(call->arena, "%s/v2/images/%s", rest_host_url(call), id)));
    rest_header(call, "OpenStack-image-store-ids", stores);
    rest_header(call, "OpenStack-image-import-methods", "glance-direct,web-download,glance-download,copy-image");
}

int glance_image_create(struct rest_call *call)
{
    Rs__GlanceImage image = RS__GLANCE_IMAGE__INIT;
    const char     *name;
    json_t         *value;

    image.owner = rest_str(call, call->project);
    image.visibility = "shared";
    json_object_foreach ((json_t *)(uintptr_t)call->body, name, value)
        if (glance_check_name(call, name) || glance_set(call, &image, name, value))
            return call->status;
    if (image.id[0] == '\0')
        image.id = rest_new_id(call);
    if (mirror_get(call->mirror, IMAGE, image.id))
        return rest_fail(call, 409, "Image ID %s already exists!", image.id);
    if (glance_claim(call, image.owner, GLANCE_IMAGES, 1))
        return call->status;
    rest_gate(call, image.owner);   /* Those that come together are counted one after another. */
    image.status = "queued";
    image.created_at = image.updated_at = rest_now_us(call);
    txn_require(call->txn, CONTROL_IF_MISSING, 0, "image/%s", image.id);
    txn_put(call->txn, &image.base, "image/%s", image.id);
    add_headers(call, image.id);
    return rest_answer(call, glance_image_json(call, &image));
}

/* --- One image. --- */

int glance_image_show(struct rest_call *call)
{
    const struct mirror_record *record = glance_find(call, call->param[0]);
    return record ? rest_answer(call, glance_image_json(call, IMAGE_OF(record))) : call->status;
}

int glance_image_delete(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__GlanceImage            *image = glance_copy(call, call->param[0], &record);

    if (image == NULL)
        return call->status;
    if (image->protected_)
        return rest_fail(call, 403, "Image %s is protected and cannot be deleted.", image->id);
    if (part_guard_check(&glance_of(call)->part_guard, call, "Image", image->id))
        return call->status;
    txn_replace(call->txn, record, NULL);
    glance_trash_all(call->txn, call->rest->env, image);
    return 0;
}

/* --- May it be used? --- */

static int move(struct rest_call *call, const char *from, char *to, const char *verb)
{
    const struct mirror_record *record;
    Rs__GlanceImage            *image = glance_copy(call, call->param[0], &record);

    if (image == NULL)
        return call->status;
    if (strcmp(image->status, to) == 0)
        return 0;
    if (strcmp(image->status, from) != 0)
        return rest_fail(call, 403, "Not allowed to %s image in status '%s'", verb, image->status);
    image->status = to;
    return rest_put(call, record, &image->base);
}

int glance_image_deactivate(struct rest_call *call) { return move(call, "active", "deactivated", "deactivate"); }
int glance_image_reactivate(struct rest_call *call) { return move(call, "deactivated", "active", "reactivate"); }

/* --- Tags. --- */

int glance_tag_add(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__GlanceImage            *image = glance_copy(call, call->param[0], &record);
    json_t                     *tags = json_array();

    for (size_t i = 0; image && i < image->n_tags; i++)
        json_array_append_new(tags, json_string(image->tags[i]));
    json_array_append_new(tags, json_string(call->param[1]));
    if (image && glance_set(call, image, "tags", tags) == 0)
        rest_put(call, record, &image->base);
    json_decref(tags);
    return call->status;
}

int glance_tag_delete(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__GlanceImage            *image = glance_copy(call, call->param[0], &record);
    size_t                      at = image ? texts_find(image->tags, image->n_tags, call->param[1]) : 0;

    if (image == NULL)
        return call->status;
    if (at == image->n_tags)
        return rest_fail(call, 404, "Image %s has no tag '%.100s'.", image->id, call->param[1]);
    json_t *tags = json_texts(image->tags, image->n_tags);
    if (json_array_remove(tags, at))
        rest_no_memory(call);
    else if (glance_set(call, image, "tags", tags) == 0)
        rest_put(call, record, &image->base);
    json_decref(tags);
    return call->status;
}
