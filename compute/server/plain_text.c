/* See plain_text.h. */
#include "compute/server/plain_text.h"

#include <string.h>

enum { BEL = 0x07, ESC = 0x1b, DEL = 0x7f };

static size_t skip_range(struct slice text, size_t at, uint8_t low, uint8_t high)
{
    while (at < text.size && text.data[at] >= low && text.data[at] <= high)
        at++;
    return at;
}

/* 'at' follows an ESC. No sequence reaches past its line, so a broken one hides little. */
static size_t skip_sequence(struct slice text, size_t at)
{
    if (at == text.size)
        return at;
    if (text.data[at] && strchr("]PX^_", text.data[at])) { /* A control string, such as a window title. */
        while (at < text.size && text.data[at] != BEL && text.data[at] != ESC && text.data[at] != '\n')
            at++;
        return at;
    }
    at = text.data[at] == '[' ? skip_range(text, at + 1, ' ', '?') : skip_range(text, at, ' ', '/');
    return at < text.size && text.data[at] >= '0' && text.data[at] <= '~' ? at + 1 : at;
}

size_t plain_text(struct slice text, char *out)
{
    size_t size = 0;

    for (size_t at = 0; at < text.size;) {
        uint8_t byte = text.data[at++];

        if (byte == ESC)
            at = skip_sequence(text, at);
        else if (byte == '\n' || byte == '\t' || (byte >= ' ' && byte != DEL))
            out[size++] = (char)byte;
    }
    return size;
}
