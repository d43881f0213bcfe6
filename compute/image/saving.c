/* See saving.h. */
#include "compute/image/saving.h"

#include "compute/image/private.h"

void glance_set_part_guard(struct glance *glance, struct part_guard guard)
{
    glance->part_guard = guard;
}

int glance_saving_get(const struct glance *glance, const char *image_id, struct glance_saving *ret)
{
    const struct mirror_record *record = mirror_get(&glance->rest.mirror, IMAGE, image_id);

    if (record == NULL)
        return -ENOENT;
    const Rs__GlanceImage *image = IMAGE_OF(record);
    *ret =
        (struct glance_saving){image->owner, image->status, image->incoming ? image->incoming->disk : NULL};
    return 0;
}

static int claim_room(struct rest_call *call)
{
    const Rs__GlanceImage *image = call->inside->arg;

    if (glance_claim(call, call->project, GLANCE_IMAGES, 1))
        return call->status;
    return glance_claim(call, call->project, GLANCE_ROOM, glance_mib(image->size));
}

int glance_check_room(struct glance *glance, const char *project, int64_t bytes, struct error *err)
{
    const struct rest_inside inside = {.project = project, .arg = &(Rs__GlanceImage){.size = bytes}};

    return rest_inside(&glance->rest, &inside, claim_room, err);
}

static int put_restored(struct rest_call *call)
{
    Rs__GlanceImage image = *(const Rs__GlanceImage *)call->inside->arg;

    if (mirror_get(call->mirror, IMAGE, image.id) || claim_room(call))
        return call->status;
    rest_gate(call, image.owner);
    if (strcmp(image.status, "deactivated") != 0)
        image.status = "active";
    image.visibility = "private";
    image.n_copies = 1;
    image.n_members = 0;
    image.import = NULL;
    image.incoming = image.staged = image.view = NULL;
    image.writer = image.view_error = "";
    image.viewed = image.view_final = image.protected_ = image.hidden = false;
    image.created_at = image.updated_at = rest_now_us(call);
    txn_require(call->txn, CONTROL_IF_MISSING, 0, "image/%s", image.id);
    txn_put(call->txn, &image.base, "image/%s", image.id);
    return 0;
}

int glance_add_restored(struct glance *glance, const Rs__GlanceImage *saved, struct error *err)
{
    const struct rest_inside inside = {.project = saved->owner, .arg = saved};

    return rest_inside(&glance->rest, &inside, put_restored, err);
}
