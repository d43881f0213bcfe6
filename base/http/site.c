/* base/http/site.c - see site.h. */
#include "base/http/site.h"

#include "base/hex.h"

const char *site_index_key(struct arena *arena, struct slice folder, struct slice index)
{
    bool open = folder.size > 0 && folder.data[folder.size - 1] != '/';

    return arena_printf(arena, "%.*s%s%.*s", SLICE_ARG(folder), open ? "/" : "", SLICE_ARG(index));
}

const char *site_folder_location(struct arena *arena, struct slice raw_path)
{
    /* A browser would take the start of such a path for another host. */
    bool like_host = slice_starts(raw_path, SLICE("//")) || slice_starts(raw_path, SLICE("/\\"));

    return arena_printf(arena, "%s%.*s/", like_host ? "/." : "", SLICE_ARG(raw_path));
}

bool site_path_is_escaped(struct slice raw_path)
{
    const uint8_t *c = raw_path.data;

    for (size_t i = 0; i < raw_path.size; i++)
        if (c[i] == '%' && (i + 2 >= raw_path.size || hex_digit(c[i + 1]) < 0 || hex_digit(c[i + 2]) < 0))
            return false;
    return true;
}
