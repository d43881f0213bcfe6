/* compute/image/examine.c - whether stored bytes can give a volume, before their image becomes active. */
#include <assert.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/progress.h"
#include "compute/image/import_tag.h"
#include "compute/image/private.h"
#include "compute/image/survey.h"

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

static_assert(SURVEY_UNITS_MAX * SURVEY_UNIT_BYTES >= DISK_SIZE_MAX, "a survey covers any disk");

/* Tables are read in pieces that lie far apart. The first failure ends the reading. */
struct open_image {
    struct disk *disk;
    int rc;
    uint64_t hole, hole_end; /* The last one that was found. */
};

WAITS static int read_table(void *ctx, uint64_t offset, uint8_t *out, size_t size, struct error *err)
{
    struct open_image *image = ctx;
    uint32_t skip = (uint32_t)(offset % DISK_SECTOR), count = 0;
    uint32_t length = (uint32_t)(skip + size + DISK_SECTOR - 1) / DISK_SECTOR * DISK_SECTOR;
    struct buf_part *parts = NULL;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (image->rc == 0)
        image->rc =
            task_yield() ?: disk_read(image->disk, offset - skip, length, &arena, &parts, &count, err);
    for (uint32_t i = 0; image->rc == 0 && i < count; i++) {
        size_t skipped = skip < parts[i].size ? skip : parts[i].size;
        size_t taken = parts[i].size - skipped < size ? parts[i].size - skipped : size;

        out = mempcpy(out, parts[i].buf->data + parts[i].offset + skipped, taken);
        skip -= (uint32_t)skipped;
        size -= taken;
        buf_unref(parts[i].buf);
    }
    arena_done(&arena);
    progress_add_bytes(length);
    return image->rc;
}

WAITS static bool is_hole(void *ctx, uint64_t offset, uint64_t size)
{
    enum { LOOK_BYTES = 1 << 30 };
    struct open_image *image = ctx;

    if (offset >= image->hole && offset + size <= image->hole_end)
        return true;
    uint64_t from = offset / DISK_SECTOR * DISK_SECTOR, left = disk_size(image->disk) - from;
    struct disk_extent first = {0};
    uint32_t count = 0;

    if (image->rc == 0)
        image->rc = task_yield()
                        ?: disk_extents(image->disk, NULL, from, left < LOOK_BYTES ? left : LOOK_BYTES,
                                        &first, 1, &count, &(struct error){0});
    if (image->rc || count == 0 || !(first.flags & DISK_ZERO))
        return false;
    image->hole = from;
    image->hole_end = from + first.size;
    return offset + size <= image->hole_end;
}

void glance_survey(struct glance *g, const struct disk_id *disk, const struct image_disk *located,
                   struct survey *survey)
{
    struct open_image image = {0};
    const struct survey_source source = {{read_table, &image, located->offset, located->length}, is_hole};

    if (disk_open(g->options.disks, disk, disk, DISK_READ_ONLY,
                  env_now(g->options.env) + GLANCE_CALL_MS * NS_PER_MS, &image.disk, &(struct error){0}))
        return;
    survey_make(&source, &located->inside, survey);
    disk_close(image.disk);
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
