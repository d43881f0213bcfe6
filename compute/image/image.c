/* compute/image/image.c - records of images: who may see and change them. */
#include "compute/image/private.h"

bool glance_is_member(const Rs__GlanceImage *image, const char *project, const char *status)
{
    for (size_t i = 0; i < image->n_members && project[0]; i++)
        if (strcmp(image->members[i]->project_id, project) == 0)
            return status == NULL || strcmp(image->members[i]->status, status) == 0;
    return false;
}

static bool owns(const struct rest_call *call, const Rs__GlanceImage *image)
{
    return call->admin || (image->owner[0] && strcmp(image->owner, call->project) == 0);
}

bool glance_sees(const struct rest_call *call, const Rs__GlanceImage *image)
{
    return owns(call, image) || strcmp(image->visibility, "public") == 0 || strcmp(image->visibility, "community") == 0 ||
           (strcmp(image->visibility, "shared") == 0 && glance_is_member(image, call->project, NULL));
}

const struct mirror_record *glance_find(struct rest_call *call, const char *id)
{
    const struct mirror_record *record = strchr(id, '/') ? NULL : mirror_get(call->mirror, IMAGE, id);

    if (record && glance_sees(call, IMAGE_OF(record)))
        return record;
    rest_fail(call, 404, "No image found with ID %.100s", id);   /* Whether others have it is not told. */
    return NULL;
}

Rs__GlanceImage *glance_copy(struct rest_call *call, const char *id, const struct mirror_record **ret_record)
{
    const struct mirror_record *record = glance_find(call, id);

    if (record == NULL)
        return NULL;
    if (!owns(call, IMAGE_OF(record))) {
        rest_fail(call, 403, "You are not permitted to modify this image.");
        return NULL;
    }
    *ret_record = record;
    return rest_copy(call, record);
}

int glance_change(struct glance *glance, const char *id, glance_edit edit, void *ctx, struct arena *arena)
{
    struct mirror *mirror = &glance->rest.mirror;
    struct txn    *txn = arena_new(arena, struct txn);
    int            rc = txn ? -E_CONDITION : -ENOMEM;

    for (int tries = 0; (rc == -E_CONDITION || rc == -E_UNSURE) && tries < TXN_TRIES_MAX; tries++) {
        const struct mirror_record *record = mirror_get(mirror, IMAGE, id);
        Rs__GlanceImage            *image = record ? record_copy(arena, record->message) : NULL;
        if (image == NULL)
            return record ? -ENOMEM : -ENOENT;
        txn_begin(txn, mirror, arena);
        int ended = edit(ctx, txn, image);
        if (ended)
            return ended;
        image->updated_at = env_wall(glance->options.env) / NS_PER_US;
        txn_replace(txn, record, &image->base);
        rc = txn_commit(txn);
    }
    return rc;
}
