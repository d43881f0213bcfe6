/* compute/image/examine.c - whether stored bytes can give a volume, before their image becomes active. */
#include <assert.h>
#include <stdlib.h>

#include "base/array.h"
#include "compute/image/import_tag.h"
#include "compute/image/private.h"

enum { WINDOW_BYTES = INSPECT_BYTES };

/* Headers are read in many small pieces, mostly close together. */
struct window {
    struct glance *glance;
    const struct disk_id *disk;
    uint64_t image_size, offset;
    size_t size;
    uint8_t bytes[WINDOW_BYTES];
};

WAITS static int move_window(struct window *w, uint64_t offset, struct error *err)
{
    const struct glance_options *o = &w->glance->options;
    uint64_t left = w->image_size - offset, wanted = left < WINDOW_BYTES ? left : WINDOW_BYTES;
    struct image_source source = {0};
    int rc = image_source_open(o->disks, w->disk, offset, wanted,
                               env_now(o->env) + GLANCE_CALL_MS * NS_PER_MS, &source, err);

    w->offset = offset;
    w->size = 0;
    while (rc == 0 && w->size < wanted) {
        struct slice bytes = SLICE_NONE;

        rc = image_source_next(&source, &bytes, err);
        slice_put(w->bytes + w->size, bytes);
        w->size += bytes.size;
    }
    image_source_close(&source);
    return rc;
}

WAITS static int read_bytes(void *ctx, uint64_t offset, uint8_t *out, size_t size, struct error *err)
{
    struct window *w = ctx;

    assert(size <= WINDOW_BYTES && offset + size <= w->image_size);
    int rc = offset < w->offset || offset + size > w->offset + w->size ? move_window(w, offset, err) : 0;
    if (rc == 0)
        memcpy(out, w->bytes + (offset - w->offset), size);
    return rc;
}

int glance_locate(struct glance *g, const struct disk_id *disk, uint64_t size, const Rs__GlanceImage *formats,
                  struct image_disk *ret, struct error *err)
{
    struct window *window = calloc(1, sizeof *window);

    if (!window)
        return error_set(err, -ENOMEM, "no memory");
    window->glance = g;
    window->disk = disk;
    window->image_size = size;
    const struct image_file file = {.read = read_bytes, .ctx = window, .size = size};
    int rc = image_locate(&file, formats->disk_format, formats->container_format, ret, err);
    free(window);
    if (rc == 0 && (ret->inside.size > DISK_SIZE_MAX || (ret->inside.size == 0 && size)))
        return error_set(err, -EINVAL, "the disk in the image has %llu bytes",
                         (unsigned long long)ret->inside.size);
    return rc;
}

bool glance_unusable(int rc)
{
    return rc == -EINVAL || rc == -E_SYNTAX || rc == -E_FORBIDDEN || rc == -ENOTSUP;
}

/* Kernels, ramdisks and containers are packed files by nature. A machine import has judged its disks itself. */
static bool may_be_foreign(const Rs__GlanceImage *image)
{
    return rest_is_word("aki ari", slice_str(image->disk_format)) ||
           rest_is_word("aki ari docker", slice_str(image->container_format)) || image_has_import_tag(image);
}

int glance_examine(struct glance *g, const struct disk_id *disk, uint64_t size,
                   const Rs__GlanceImage *formats, struct image_disk *ret, struct error *err)
{
    if (size == 0)
        return error_set(err, -EINVAL, "the file is empty");
    int rc = glance_locate(g, disk, size, formats, ret, err);

    if (rc == 0 && ret->foreign && !may_be_foreign(formats))
        return error_set(err, -E_SYNTAX,
                         "the file's format is %s, not %s; unpack or convert it first, or set disk_format to "
                         "aki for a kernel or ari for a ramdisk",
                         ret->foreign, formats->disk_format);
    return rc || !ret->inside.driver ? rc : glance_check_structure(g, disk, ret, err);
}

int glance_note_disk(struct arena *arena, Rs__GlanceImage *image, const struct image_disk *disk)
{
    image->virtual_size = (int64_t)disk->inside.size;
    if (!disk->uefi || rest_pair(image->properties, image->n_properties, "hw_firmware_type") ||
        image->n_properties >= REST_PAIRS_MAX)
        return 0;
    Rs__RestPair *pair = record_new(arena, &rs__rest_pair__descriptor);
    if (!pair)
        return -ENOMEM;
    pair->name = "hw_firmware_type";
    pair->value = "uefi";
    return ARRAY_APPEND(arena, image->properties, image->n_properties, pair);
}
