/* control/pages.h - reads a range of the control store that may be too large for one answer. */
#ifndef CONTROL_PAGES_H
#define CONTROL_PAGES_H

#include "control/store.h"

/* The caller sets the first five members and zeroes the rest. Pages may be of different revisions. */
struct control_pages {
    struct control *control;
    struct slice from, to; /* As for control_range(). Neither may be in the arena. */
    uint32_t limit;        /* Entries of a page. */
    struct arena *arena;   /* Is reset before each page. */

    struct control_entry *entries; /* The current page. */
    uint32_t count;
    bool ended;
    uint8_t next_key[CONTROL_KEY_MAX + 1];
};

/* False after the last page, and on an error, which is then in '*ret_rc'. */
WAITS bool control_next_page(struct control_pages *pages, int *ret_rc);

/* Whether the range has a key, and the store's revision. Either result may be NULL. */
WAITS int control_peek(struct control *control, struct slice from, struct slice to, bool *ret_any,
                       uint64_t *ret_revision);

#endif
