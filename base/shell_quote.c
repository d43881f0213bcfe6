/* See shell_quote.h. */
#include "base/shell_quote.h"

const char *shell_quote(struct arena *arena, const char *text)
{
    char *out = arena_alloc(arena, strlen(text) * 4 + 3), *to = out;

    if (!out)
        return "''";
    *to++ = '\'';
    for (; *text; text++) {
        if (*text == '\'') {
            memcpy(to, "'\\''", 4);
            to += 4;
        } else {
            *to++ = *text;
        }
    }
    *to++ = '\'';
    return out;
}
