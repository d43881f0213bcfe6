/* base/words.c - see words.h. */
#include "base/words.h"

#include <ctype.h>

struct slice slice_next_word(struct slice *rest, const char *separators)
{
    size_t size = 0;

    while (rest->size && strchr(separators, rest->data[0]))
        *rest = slice_from(*rest, 1);
    while (size < rest->size && !strchr(separators, rest->data[size]))
        size++;
    struct slice word = slice_of(rest->data, size);
    *rest = slice_from(*rest, size);
    return word;
}

bool slice_next_part(struct slice *rest, char mark, struct slice *ret_part)
{
    size_t size = rest->size;

    if (!rest->data)
        return false;
    *ret_part = slice_cut(rest, mark);
    if (ret_part->size == size)
        *rest = SLICE_NONE;
    return true;
}

char *text_lower(char *text)
{
    for (char *c = text; c && *c; c++)
        *c = (char)tolower((uint8_t)*c);
    return text;
}

struct slice arena_lower(struct arena *arena, struct slice text)
{
    char *copy = arena_str(arena, text);

    for (size_t i = 0; copy && i < text.size; i++)
        copy[i] = (char)tolower(text.data[i]);
    return slice_of(copy, copy ? text.size : 0);
}

int texts_compare(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}
