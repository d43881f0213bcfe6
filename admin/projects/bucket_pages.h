/* admin/projects/bucket_pages.h - visits the accounts and buckets of all projects, for a few seconds at a time. */
#ifndef ADMIN_PROJECTS_BUCKET_PAGES_H
#define ADMIN_PROJECTS_BUCKET_PAGES_H

#include "admin/call.h"
#include "base/arena.h"

struct bucket_page {
    struct cloud *cloud;
    struct arena *arena;
    const char *project; /* NULL: all. */
    int64_t ends;
    /* An error of any of these three ends the walk. */
    WAITS int (*account)(void *arg, struct slice account); /* Before its buckets. May be NULL. */
    WAITS int (*bucket)(void *arg, struct slice account, struct slice name);
    void (*unlisted)(void *arg, struct slice account); /* NULL: a listing that fails ends the walk. */
    void *arg;
    const char *marker; /* "ACCOUNT/BUCKET": the next page begins behind it. NULL: this is the last. */
    struct error *err;
};

/* Begins behind 'marker'; empty: at the start. */
WAITS int bucket_page_visit(struct bucket_page *page, struct slice marker);

#endif
