/* admin/projects/bucket_pages.c - see bucket_pages.h. */
#include "admin/projects/bucket_pages.h"

#include <stdlib.h>

#include "admin/services.h"
#include "base/words.h"

enum { LIST_MS = 20000, BUCKETS_AT_ONCE = 500, LISTING_ARENA_MAX = 16 * 1024 * 1024 };

/* Sets the marker if the page is 'full', or its time is over. */
static int end_page_if_due(struct bucket_page *p, struct slice account, struct slice bucket, bool full)
{
    if (!full && env_now(p->cloud->env) < p->ends)
        return 0;
    p->marker = arena_printf(p->arena, "%.*s/%.*s", SLICE_ARG(account), SLICE_ARG(bucket));
    return p->marker ? 0 : -ENOMEM;
}

WAITS static int visit_buckets(struct bucket_page *p, struct slice account, struct slice after,
                               struct arena *arena)
{
    struct row_range range = {.after = after, .limit = BUCKETS_AT_ONCE};
    struct container_item *items;
    uint32_t count = 0;
    bool more = false;
    int rc = account_list(p->cloud->services->objects, account, &range, cloud_deadline(p->cloud, LIST_MS),
                          arena, &items, &count, &more, p->err);

    if (rc && p->unlisted) {
        p->unlisted(p->arg, account);
        return 0;
    }
    for (uint32_t i = 0; rc == 0 && !p->marker && i < count; i++) {
        rc = p->bucket(p->arg, account, items[i].name);
        if (rc == 0)
            rc = end_page_if_due(p, account, items[i].name, more && i + 1 == count);
    }
    return rc;
}

struct accounts {
    struct bucket_page *page;
    const char **names; /* NULL: they are only counted. */
    size_t count;
    bool failed;
};

static void add_accounts(void *arg, const struct identity_project *project)
{
    static const char *const prefixes[] = {"AUTH_", "SERVICE_"};
    struct accounts *a = arg;

    if (a->page->project && strcmp(a->page->project, project->id) != 0)
        return;
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++, a->count++)
        if (a->names) {
            a->names[a->count] = arena_printf(a->page->arena, "%s%s", prefixes[i], project->id);
            a->failed |= !a->names[a->count];
        }
}

int bucket_page_visit(struct bucket_page *p, struct slice marker)
{
    struct accounts a = {.page = p};
    struct slice first = slice_cut(&marker, '/');
    int rc = 0;

    identity_each_project(p->cloud->services->identity, add_accounts, &a);
    a = (struct accounts){.page = p, .names = arena_array(p->arena, const char *, a.count + 1)};
    if (a.names)
        identity_each_project(p->cloud->services->identity, add_accounts, &a);
    if (!a.names || a.failed)
        return -ENOMEM;
    qsort(a.names, a.count, sizeof *a.names, texts_compare);
    struct arena listing; /* Even an empty account's takes room, and a page can have thousands. */
    arena_init(&listing, LISTING_ARENA_MAX);
    for (size_t i = 0; rc == 0 && !p->marker && i < a.count; i++) {
        struct slice account = slice_str(a.names[i]);
        int order = slice_compare(account, first);

        if (order > 0 && p->account)
            rc = p->account(p->arg, account);
        if (rc == 0 && order > 0)
            rc = end_page_if_due(p, account, SLICE(""), false);
        if (rc == 0 && order >= 0 && !p->marker)
            rc = visit_buckets(p, account, order == 0 ? marker : SLICE_NONE, &listing);
        arena_reset(&listing);
    }
    arena_done(&listing);
    return rc;
}
