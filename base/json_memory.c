/* One answer takes thousands of small blocks and then frees them all. glibc keeps only seven of each size at hand, and
 * finding the others takes longer the more records the heap holds. */
#include "base/json_memory.h"

#include <jansson.h>
#include <malloc.h>
#include <stdbool.h>
#include <stdlib.h>

enum { GRAIN = 8, BLOCK_MAX = 1024, CACHE_BYTES_MAX = 1024 * 1024 };

struct block {
    struct block *next;
};

static _Thread_local struct {
    bool enabled;
    size_t bytes;
    struct block *of_size[BLOCK_MAX / GRAIN + 1];
} cache;

/* As glibc rounds a request, so that a freed block serves the same request again. */
static size_t usable_size(size_t size)
{
    return size <= 24 ? 24 : (size + 7) / 16 * 16 + 8;
}

static void *take(size_t size)
{
    if (size > BLOCK_MAX || usable_size(size) > BLOCK_MAX)
        return malloc(size);
    struct block **list = &cache.of_size[usable_size(size) / GRAIN], *block = *list;
    if (!block)
        return malloc(size);
    *list = block->next;
    cache.bytes -= usable_size(size);
    return block;
}

static void give(void *memory)
{
    size_t size = malloc_usable_size(memory);
    struct block *block = memory;

    if (!cache.enabled || size > BLOCK_MAX || size != usable_size(size) ||
        cache.bytes + size > CACHE_BYTES_MAX) {
        free(memory);
        return;
    }
    block->next = cache.of_size[size / GRAIN];
    cache.of_size[size / GRAIN] = block;
    cache.bytes += size;
}

void json_memory_use_cache(void)
{
#ifndef __SANITIZE_ADDRESS__ /* It has to see each block's life. */
    cache.enabled = true;
#endif
    json_set_alloc_funcs(take, give);
}
