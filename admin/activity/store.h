/* admin/activity/store.h - the files of one node's activity log (docs/formats/activity.md).
 *
 * For workers: the calls block. Two processes may use one directory, as during a graceful restart. */
#ifndef ADMIN_ACTIVITY_STORE_H
#define ADMIN_ACTIVITY_STORE_H

#include <jansson.h>

#include "base/text.h"

enum {
    ACTIVITY_SEGMENT_BYTES = 1024 * 1024, /* A segment that has this size takes no more. */
    ACTIVITY_BATCH_BYTES = 256 * 1024,    /* Of one append or read. */
    ACTIVITY_ID_CHARS = 24,
    ACTIVITY_PAGE_MAX = 200,
    ACTIVITY_FIND_BYTES_MAX = 512,  /* Of all the words of a search. */
    ACTIVITY_ALTERNATIVES_MAX = 32, /* Of all the words too: each is a pass over the log. */
    ACTIVITY_WORDS_MAX = 8
};

/* Each stream has its own space, so that neither guessing at passwords nor one project pushes out the rest. */
enum activity_stream {
    ACTIVITY_CHANGES,
    ACTIVITY_LOGINS,
    ACTIVITY_ATTEMPTS,
    ACTIVITY_EXCESS,
    ACTIVITY_STREAMS
};
uint32_t activity_segments_max(enum activity_stream stream);

/* Appends whole lines durably. Makes the directory. A stream that is full loses its oldest segment, but the changes
 * refuse the lines with -E_LIMIT instead, so that no flood can push one out. Also -errno. */
int activity_append(const char *directory, enum activity_stream stream, struct slice lines);
/* The same for the copy of that node's changes, which has its own space. */
int activity_append_copy(const char *directory, uint32_t node, struct slice lines);

bool activity_has_room(const char *directory); /* For another segment of changes. */

/* Removes the segments of all streams and copies that have nothing from this Unix time on. */
int activity_expire(const char *directory, int64_t before_s);

struct activity_cursor {
    uint64_t segment, offset;
};
/* Adds the next whole lines of the stream to 'lines', as ASCII and up to a batch, and moves the cursor behind them.
 * A cursor that names no place begins at the oldest line, and '*ret_missed' says whether its segment
 * has been removed. */
int activity_read(const char *directory, enum activity_stream stream, struct activity_cursor *cursor,
                  struct text *lines, bool *ret_missed);

struct activity_query {
    const char *from, *before;                 /* Bounds of the IDs, or of their beginnings; "": none. */
    const char *project;                       /* An ID; "": any. */
    const char *words[ACTIVITY_WORDS_MAX + 1]; /* Each must occur in some member. Ended by NULL. */
    bool tenant; /* Members that are for admins are neither searched nor shown. */
    uint32_t limit;
};
/* Adds matches to 'page', as activity_page_add() does. */
int activity_search(const char *directory, const struct activity_query *query, json_t *page);
/* Keeps 'page' the newest 'limit' entries, the newest first, and each once. Borrows 'entry'. */
void activity_page_add(json_t *page, json_t *entry, uint32_t limit);

#endif
