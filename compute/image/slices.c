/* compute/image/slices.c - see slices.h. */
#include "compute/image/slices.h"

enum {
    UNIT_BYTES = 1 << 30,
    FILE_BYTES_PER_SLICE = 16 << 20, /* Each slice starts a process, so a sparse image gets few. */
    TAIL_BYTES = 1 << 20
};

static uint64_t slice_bytes(const struct image_slices *s)
{
    uint64_t count = s->file_bytes / FILE_BYTES_PER_SLICE + 1;

    return (s->disk_bytes / count / UNIT_BYTES + 1) * UNIT_BYTES;
}

/* An unfinished target that release 0.4 left has the full size, so that size proves no progress. The last slice is short. */
uint64_t image_slice_end(const struct image_slices *s, uint64_t from)
{
    uint64_t tail = (s->disk_bytes - 1) / TAIL_BYTES * TAIL_BYTES, end = from + slice_bytes(s);

    if (from >= tail || slice_bytes(s) >= s->disk_bytes)
        return s->disk_bytes;
    return end < tail ? end : tail;
}

uint64_t image_slice_unfinished(const struct image_slices *s, uint64_t target_bytes)
{
    if (target_bytes == 0 || target_bytes >= s->disk_bytes)
        return 0;
    return (target_bytes - 1) / slice_bytes(s) * slice_bytes(s);
}
