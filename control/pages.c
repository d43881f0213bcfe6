/* control/pages.c - see pages.h. */
#include "control/pages.h"

bool control_next_page(struct control_pages *pages, int *ret_rc)
{
    uint64_t revision;
    bool more;

    arena_reset(pages->arena);
    if (pages->ended)
        return false;
    *ret_rc = control_range(pages->control, pages->from, pages->to, pages->limit, pages->arena,
                            &pages->entries, &pages->count, &more, &revision);
    if (*ret_rc || pages->count == 0)
        return false;
    /* The smallest key after the last one is that key with a zero byte added. */
    struct slice last = pages->entries[pages->count - 1].key;
    *slice_put(pages->next_key, last) = 0;
    pages->from = slice_of(pages->next_key, last.size + 1);
    pages->ended = !more;
    return true;
}

int control_peek(struct control *control, struct slice from, struct slice to, bool *ret_any,
                 uint64_t *ret_revision)
{
    struct control_entry *entries;
    struct arena arena;
    uint32_t count;
    uint64_t unused;
    bool more;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = control_range(control, from, to, 1, &arena, &entries, &count, &more,
                           ret_revision ? ret_revision : &unused);
    arena_done(&arena);
    if (ret_any)
        *ret_any = rc == 0 && count > 0;
    return rc;
}
