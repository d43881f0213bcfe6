/* tests/fuzz/base/pattern_fuzz.c - any pattern, on any text: the input up to its first line end, and what follows. */
#include "base/regex.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *line = size ? memchr(data, '\n', size) : NULL;
    size_t         n = line ? (size_t)(line - data) : size;
    struct arena   arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct regex *regex = regex_compile(&arena, slice_of(data, n));
    if (regex)
        regex_search(regex, slice_from(slice_of(data, size), n));
    arena_done(&arena);
    return 0;
}
