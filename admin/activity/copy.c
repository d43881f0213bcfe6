/* admin/activity/copy.c - each proxy copies the changes of the proxy before it, so they outlive the loss of a machine.
 *
 * The cursor is saved after the lines. A crash in between copies them twice, and a search shows each entry once. */
#include <stdio.h>

#include "admin/activity/private.h"
#include "admin/json_file.h"
#include "admin/node_ask.h"
#include "base/attention.h"

#define CURSORS_FILE "cursors.json"

enum { COPY_MS = 5000, MORE_MS = 100, ASK_MS = 5000 };

struct reading {
    const char *directory;
    struct activity_cursor cursor;
    struct text lines;
    int rc;
};

static void read_lines(void *arg)
{
    struct reading *r = arg;

    r->rc = activity_read(r->directory, ACTIVITY_CHANGES, &r->cursor, &r->lines, &(bool){false});
}

int activity_call_lines(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct reading r = {
        .directory = cloud->services->activity->directory,
        .cursor = {(uint64_t)json_number_of(request, "segment"), (uint64_t)json_number_of(request, "offset")},
        .lines = {.limit = 2 * (size_t)ACTIVITY_BATCH_BYTES}};
    int rc = env_work(cloud->env, WORK_IO, read_lines, &r);

    rc = rc ? rc : r.rc;
    if (rc == 0)
        *ret_answer =
            json_pack("{s:s%, s:{s:I, s:I}}", "lines", r.lines.size ? r.lines.data : "", r.lines.size, "next",
                      "segment", (json_int_t)r.cursor.segment, "offset", (json_int_t)r.cursor.offset);
    text_done(&r.lines);
    return rc ? error_set(err, rc, "the activity log: %s", error_text(rc)) : 0;
}

/* In the order of IDs, in which the last comes before the first. 0: there is no other proxy. */
static uint32_t proxy_before(const struct cloud *cloud)
{
    uint32_t own = cloud->plan->node_id, before = 0;

    for (uint32_t i = 0; i < cloud->plan->node_count; i++) {
        const struct node_view *view = &cloud->detector->view[i];
        uint32_t id = cloud->plan->nodes[i].id;

        if (id != own && view->up && (view->roles & NODE_PROXY) && (!before || own - id < own - before))
            before = id;
    }
    return before;
}

struct copying {
    const char *directory;
    uint32_t node;
    json_t *cursors; /* By node. */
    struct slice lines;
    int rc;
};

static void append_copy(void *arg)
{
    struct copying *c = arg;

    c->rc = c->lines.size ? activity_append_copy(c->directory, c->node, c->lines) : 0;
}

/* Returns as a periodic job does. */
WAITS static int copy_from(struct cloud *cloud, struct copying *c)
{
    struct error err = {0};
    json_t *answer = NULL;
    char name[16];

    snprintf(name, sizeof name, "%u", c->node);
    const json_t *cursor = json_object_get(c->cursors, name);
    json_t *request = json_pack("{s:I, s:I}", "segment", json_number_of(cursor, "segment"), "offset",
                                json_number_of(cursor, "offset"));
    int rc = request ? node_ask(cloud, c->node, "activity-lines", ASK_MS, request, &answer, &err) : -ENOMEM;
    json_t *next = json_object_get(answer, "next");

    c->lines = json_slice(json_object_get(answer, "lines"));
    if (c->lines.size > ACTIVITY_BATCH_BYTES || (c->lines.size && c->lines.data[c->lines.size - 1] != '\n'))
        rc = -E_SYNTAX;
    if (rc == 0 && next && !json_equal(next, request)) {
        json_object_set(c->cursors, name, next);
        rc = env_work(cloud->env, WORK_IO, append_copy, c);
        rc = rc ? rc : c->rc;
        attention_note(ATTENTION_ACTIVITY_FULL, "copy of an activity log", rc == -E_LIMIT ? rc : 0, "");
        if (rc == 0)
            rc = json_file_save(cloud->env, c->directory, CURSORS_FILE, c->cursors);
    }
    if (rc == 0 && c->lines.size > ACTIVITY_BATCH_BYTES / 2)
        rc = MORE_MS;
    json_decref(request);
    json_decref(answer);
    return rc;
}

WAITS static int copy_job(void *arg)
{
    struct cloud *cloud = arg;
    struct copying c = {.directory = cloud->services->activity->directory,
                        .node = cloud->ready ? proxy_before(cloud) : 0};

    if (!c.node)
        return 0;
    if (json_file_load(cloud->env, c.directory, CURSORS_FILE, &c.cursors) != 0)
        c.cursors = json_object(); /* As with a damaged file. */
    int rc = c.cursors ? copy_from(cloud, &c) : -ENOMEM;
    json_decref(c.cursors);
    return rc;
}

int activity_copy_start(struct activity *a)
{
    if (!a->cloud->plan->proxy)
        return 0;
    return cloud_every(a->cloud, "activity.copy", copy_job, COPY_MS, 0);
}
