/* base/utf8.c - see utf8.h. */
#include "base/utf8.h"

#include <assert.h>
#include <unicode/utf8.h>

int32_t utf8_take(struct slice *text)
{
    int32_t length = 0, left = text->size < U8_MAX_LENGTH ? (int32_t)text->size : U8_MAX_LENGTH;
    UChar32 letter;

    assert(text->size);
    U8_NEXT(text->data, length, left, letter);
    *text = slice_from(*text, (size_t)length);
    return letter;
}

size_t utf8_count(struct slice text)
{
    size_t count = 0;

    for (; text.size; count++)
        utf8_take(&text);
    return count;
}

void utf8_repair(char *text)
{
    bool valid = true;

    for (struct slice rest = slice_str(text); valid && rest.size;)
        valid = utf8_take(&rest) >= 0;
    for (; !valid && *text; text++)
        if (!U8_IS_SINGLE(*text))
            *text = '?';
}
