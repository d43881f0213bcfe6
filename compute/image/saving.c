/* See saving.h. */
#include "compute/image/saving.h"

#include "compute/image/private.h"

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
