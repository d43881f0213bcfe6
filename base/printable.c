/* base/printable.c - see printable.h. */
#include "base/printable.h"

#include <assert.h>
#include <string.h>
#include <unicode/uchar.h>

#include "base/utf8.h"

/* Joiners are format characters too, but Persian words and emoji need them. */
static bool is_printable(UChar32 letter)
{
    if (letter < 0x80)
        return letter >= ' ' && letter != 0x7f;
    int8_t type = u_charType(letter);
    return type != U_CONTROL_CHAR && type != U_LINE_SEPARATOR && type != U_PARAGRAPH_SEPARATOR &&
           !u_hasBinaryProperty(letter, UCHAR_BIDI_CONTROL);
}

size_t printable_prefix(struct slice text)
{
    size_t size = 0;

    for (struct slice rest = text; rest.size && is_printable(utf8_take(&rest));)
        size = text.size - rest.size;
    return size;
}

char *printable_copy(char *out, size_t capacity, struct slice text)
{
    size_t size = 0;

    assert(capacity > 0);
    while (text.size) {
        const uint8_t *start = text.data;
        bool printable = is_printable(utf8_take(&text));
        struct slice shown = printable ? slice_of(start, (size_t)(text.data - start)) : SLICE("?");

        if (size + shown.size >= capacity)
            break;
        memmove(out + size, shown.data, shown.size);
        size += shown.size;
    }
    out[size] = '\0';
    return out;
}
