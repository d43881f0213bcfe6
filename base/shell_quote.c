/* See shell_quote.h. */
#include "base/shell_quote.h"

const char *shell_quote(struct arena *arena, const char *text)
{
    uint8_t *out = arena_alloc(arena, strlen(text) * 4 + 3), *to = out;

    if (!out)
        return "''";
    *to++ = '\'';
    for (; *text; text++)
        to = slice_put(to, *text == '\'' ? SLICE("'\\''") : slice_of(text, 1));
    *to = '\'';
    return (const char *)out;
}
