/* base/array.c - see array.h. */
#include "base/array.h"

void *array_with(struct arena *arena, const void *items, size_t count, const void *item, size_t size)
{
    uint8_t *copy = arena_calloc(arena, count + 1, size);

    if (copy)
        memcpy(slice_put(copy, slice_of(items, count * size)), item, size);
    return copy;
}
