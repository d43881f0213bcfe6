/* proxy/backup/bucket/needs.h - the objects that the snapshots of a series need. Only for this folder.
 *
 * They follow from the indexes, without the pages. A set of them covers a range of IDs, and the range shrinks until the
 * set fits its limit. */
#ifndef PROXY_BACKUP_BUCKET_NEEDS_H
#define PROXY_BACKUP_BUCKET_NEEDS_H

#include "proxy/backup/bucket/series.h"

enum { NEEDS_SLOTS_MAX = 1024 * 1024 };

struct need {
    uint8_t id[BUCKET_ID_BYTES];
    uint32_t size; /* Of the plaintext; 0: not known. */
    bool used;     /* The slot. */
    bool checked, damaged;
};

/* Set 'range' and 'slots_max', and zero the rest. */
struct needs {
    struct id_range range;
    size_t slots_max, slots, count;
    struct need *need; /* A hash table; after needs_sort(), 'count' of them by ID. */
};
int needs_add(struct needs *needs, const struct need *need); /* Ignores what is outside the range. */
void needs_sort(void *needs);                                /* Any thread. Nothing is added afterwards. */
struct need *needs_find(const struct needs *needs,
                        const uint8_t id[BUCKET_ID_BYTES]); /* Once sorted. Or NULL. */
void needs_done(struct needs *needs);

/* Both functions return whether the object is damaged. The series' 'rc' ends the walk. */
struct needs_visitor {
    /* For each object, usually once. 'checked': the walk has read it. 'newest': the newest snapshot needs it. */
    bool (*visit)(void *ctx, const struct need *need, bool newest);
    bool (*classify_read)(void *ctx, int rc, const struct error *err); /* After each read. */
    void *ctx;
    bool spares_pages; /* Those of older flat snapshots are not read, so their chunks are not visited. */
    bool *damaged;     /* NULL, or set for each of the record's snapshots that needs a damaged object. */
};
WAITS void needs_walk(struct series *s, const struct needs_visitor *visitor);

#endif
