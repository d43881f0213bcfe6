/* proxy/s3/lifecycle_work.c - see lifecycle_work.h. */
#include <stdlib.h>

#include "base/counter.h"
#include "base/schedule/flow.h"
#include "base/log.h"
#include "proxy/object/bucket_flow.h"
#include "base/progress.h"
#include "proxy/object/event.h"
#include "proxy/object/replication.h"
#include "proxy/object/manifest.h"
#include "proxy/object/version_bulk.h"
#include "proxy/object/version_id.h"
#include "proxy/s3/lifecycle_index.h"
#include "proxy/s3/lifecycle_work.h"
#include "storage/blob/blob_lifetime.h"
#include "storage/row/row_bulk.h"

COUNTER(lifecycle_expired, "Current objects that lifecycle rules removed.");
COUNTER(lifecycle_noncurrent_expired, "Noncurrent versions that lifecycle rules removed.");
COUNTER(lifecycle_markers_expired, "Delete markers without versions that lifecycle rules removed.");
COUNTER(lifecycle_moved, "Versions that lifecycle rules moved to another storage class.");
COUNTER(lifecycle_uploads_aborted, "Multipart uploads that lifecycle rules aborted.");
COUNTER(lifecycle_locked, "Removals that were due but that object lock forbids.");
COUNTER(lifecycle_removals_failed, "Removals that were due and failed; the next pass tries them again.");
COUNTER(lifecycle_buckets, "Buckets that were looked through for lifecycle rules.");
COUNTER(lifecycle_failures, "Buckets whose lifecycle pass was cut short by an error; the next pass takes them up.");

enum {
    STEP_MS = 20000,                     /* Deadline of one step on the rows. */
    MOVE_S = 24 * 3600,                  /* For each GiB of an object that moves to another class. */
    INDEX_PAGE = 100,
    RULES_ARENA_BYTES = 2 * 1024 * 1024,
    PAGE_ARENA_BYTES = 16 * 1024 * 1024,
    STALE_MAX = 100,                     /* Changes of a bucket's configuration during one pass. */
    STEP_ROWS = ROW_STEP_MAX / 2         /* Clients' writes wait behind a step. */
};

struct pass {
    struct env *env;
    int64_t     began;
    bool        more;                /* Objects wait for the next pass to be moved. */
};

static bool is_behind(const struct pass *pass)
{
    return env_now(pass->env) > pass->began + LIFECYCLE_CALM_MS * NS_PER_MS;
}

/* --- One bucket. --- */

struct visit {
    const struct lifecycle_options *options;
    struct object_service          *os;
    struct env                     *env;
    const struct lifecycle_entry   *entry;
    struct pass                    *pass;
    uint64_t                        holder;
    int64_t                         leased;      /* env_now() of the last renewal. */
    int64_t                         renew_after; /* Within a move, after a renewal has failed. */
    int64_t                         moves_end;   /* env_now(); 0: there was none. */
    bool                            cut;         /* Moves were left to the next pass. */
    int                             trouble;     /* Why a removal failed that was passed over. */
    struct arena                    rules_arena, page;
    struct container               *container;
    struct lifecycle               *rules;       /* In 'rules_arena'. */
    uint32_t                        stale;       /* Times that the configuration changed on the way. */

    /* Where we are in the list of versions, and what is known about the name there. */
    struct position {
        char               after[OBJECT_NAME_MAX];
        size_t             after_size;
        struct version_ref after_version;
        bool               begun;
        uint64_t           newer_us;             /* When the next newer version of that name was made. */
        uint32_t           newer;                /* Newer noncurrent versions of that name. */
    } at;
    /* Where we are in the list of uploads. */
    uint8_t            after_id[UPLOAD_ID_BYTES];
    struct error       err;
};

static int64_t step_deadline(const struct visit *v)
{
    return env_now(v->env) + STEP_MS * NS_PER_MS;
}

static uint64_t wall_us(const struct visit *v)
{
    return (uint64_t)(env_wall(v->env) / NS_PER_US);
}

/* The one place where the clock says what is due. */
static struct lifecycle_due what_is_due(const struct visit *v, const struct lifecycle_subject *subject)
{
    struct lifecycle_due due;

    lifecycle_judge(v->rules, subject, (uint64_t)(env_wall_certain(v->env) / NS_PER_US), v->options->day_s, &due);
    return due;
}

/* Opens the bucket and reads its rules. -ENOENT: there is no bucket, or it has no rules. */
WAITS static int visit_open(struct visit *v, bool fresh)
{
    struct slice document;
    int rc = container_open(v->os, v->entry->account, v->entry->bucket, fresh, step_deadline(v), &v->container, &v->err);

    if (rc)
        return rc;
    document = container_document(v->container, SLICE("lifecycle"));
    if (document.size == 0)
        return -ENOENT;
    arena_reset(&v->rules_arena);
    rc = lifecycle_parse(&v->rules_arena, document, &v->rules, &v->err);
    return rc > 0 ? -E_CORRUPT : rc;   /* It was checked when it was stored. */
}

/* After -E_STALE: the bucket and its rules as they are now. What was done stays done. */
WAITS static int visit_again(struct visit *v)
{
    if (++v->stale > STALE_MAX)
        return -E_STALE;
    container_forget(v->os, v->container);
    v->container = container_unref(v->container);
    return visit_open(v, true);
}

/* Between steps: sets the class, and renews the lease when a third of it is gone. -E_CONFLICT: another worker has the bucket by now. */
WAITS static int visit_renew(struct visit *v)
{
    int64_t      now = env_now(v->env);
    struct arena arena;
    int          rc;

    task_set_class(is_behind(v->pass) ? FLOW_BULK : FLOW_BACKGROUND);
    if (now < v->leased + LIFECYCLE_LEASE_S / 3 * NS_PER_S)
        return 0;
    arena_init(&arena, PAGE_ARENA_BYTES);
    struct flow former = task_set_class(FLOW_INTERACTIVE);
    rc = lifecycle_lease_take(v->os, v->entry->name, v->holder, wall_us(v), 0, step_deadline(v), &arena, &v->err);
    task_set_flow(former);
    arena_done(&arena);
    if (rc == 0)
        v->leased = now;
    return rc;
}

/* --- Versions. --- */

static struct version_ref version_of(const Rs__ObjectMeta *meta)
{
    struct version_ref ref = { .given = true, .null_version = meta->null_version || meta->version.len != VERSION_BYTES };

    if (meta->version.len == VERSION_BYTES)
        memcpy(ref.id, meta->version.data, VERSION_BYTES);
    return ref;
}

/* The outcome of a removal: what is gone already, or was replaced meanwhile, needs none. */
static int removal_code(int rc)
{
    if (rc == -EPERM) {
        counter_inc(lifecycle_locked);
        return 0;
    }
    return rc == -ENOENT || rc == -E_CONDITION ? 0 : rc;
}

/* What is due of one version. */
struct action {
    const struct version_item *item;
    struct lifecycle_due       due;
    bool                       done;
    struct version_deletion    deletion;   /* LIFECYCLE_REMOVE */
};

/* As a client's DELETE would, but only if it still is what was judged. */
WAITS static int expire_current(struct visit *v, const struct version_item *item, struct arena *arena, struct error *err)
{
    struct object_condition condition = { .match_count = 1, .modified_given = true,
                                          .modified_s = (int64_t)(item->meta->modified_us / 1000000) };
    struct object_deletion  deletion = { .condition = &condition, .by_lifecycle = true };
    struct object_deleted   deleted;
    char                    hex[33];

    object_etag(item->meta, hex, &condition.match[0]);
    int rc = object_delete_version(v->os, v->container, item->name, &deletion, step_deadline(v), arena, &deleted, err);
    if (rc == 0)
        counter_inc(lifecycle_expired);
    return removal_code(rc);
}

WAITS static void expire_in_bulk(struct visit *v, struct action *actions, uint32_t count)
{
    struct row_at  rows[ROW_STEP_MAX];
    struct action *action_of[ROW_STEP_MAX];
    uint32_t       found = 0;

    for (uint32_t i = 0; i < count && found < ROW_STEP_MAX; i++) {
        if (actions[i].due.what != LIFECYCLE_EXPIRE)
            continue;
        action_of[found] = &actions[i];
        rows[found++] = (struct row_at) { .name = actions[i].item->name, .ballot = actions[i].item->ballot };
    }
    if (v->container->config->versioning == VERSIONING_OFF)
        object_delete_unchanged(v->os, v->container, rows, found, step_deadline(v));
    else
        object_expire_unchanged(v->os, v->container, rows, found, step_deadline(v));
    for (uint32_t i = 0; i < found; i++) {
        action_of[i]->done = rows[i].done;
        counter_add(lifecycle_expired, rows[i].done);
    }
}

/* The removals of one page. */
struct removals {
    struct visit  *v;
    struct action *actions;
    uint32_t       next, end;   /* Of the step at hand. */
    uint32_t       succeeded, failed;
    int            rc;          /* What ends the page. */
};

/* One that fails is passed over, so that it does not keep the rest of the bucket waiting for good. */
static void note_removal(struct removals *r, struct action *action, int rc, const struct error *err)
{
    action->done = rc == 0;
    if (rc == -E_STALE || rc == -ECANCELED) {
        r->rc = rc;
    } else if (rc) {
        counter_inc(lifecycle_removals_failed);
        r->v->trouble = rc;
        r->v->err = *err;
        r->failed++;
    }
}

static bool is_left_to_expire(const struct action *action)
{
    return !action->done && action->due.what == LIFECYCLE_EXPIRE;
}

WAITS static void expire_singly(void *arg)
{
    struct removals *r = arg;

    while (r->next < r->end && r->rc == 0) {
        struct action *action = &r->actions[r->next++];
        struct error   err = { 0 };
        struct arena   arena;

        if (!is_left_to_expire(action))
            continue;
        arena_init(&arena, PAGE_ARENA_BYTES);
        note_removal(r, action, expire_current(r->v, action->item, &arena, &err), &err);
        arena_done(&arena);
    }
}

/* Noncurrent versions and expired delete markers. */
WAITS static void remove_versions(struct removals *r, uint32_t first, uint32_t width)
{
    struct version_deletion *list[STEP_ROWS];
    struct version_deletions all = { .items = list, .by_lifecycle = true, .width = width, .step_ms = STEP_MS };
    struct error             err = { 0 };

    for (struct action *a = r->actions + first; a < r->actions + r->end; a++) {
        if (a->due.what != LIFECYCLE_REMOVE)
            continue;
        a->deletion = (struct version_deletion) { .name = a->item->name, .version = version_of(a->item->meta), .listed = a->item };
        list[all.count++] = &a->deletion;
    }
    r->rc = object_delete_versions(r->v->os, r->v->container, &all, &err);
    for (struct action *a = r->actions + first; a < r->actions + r->end; a++) {
        if (!a->deletion.ended)
            continue;
        if (a->deletion.rc == 0 && a->item->meta->delete_marker)
            counter_inc(lifecycle_markers_expired);
        else if (a->deletion.rc == 0)
            counter_inc(lifecycle_noncurrent_expired);
        note_removal(r, a, removal_code(a->deletion.rc), &err);
    }
}

WAITS static int remove_all(struct visit *v, struct action *actions, uint32_t count)
{
    struct removals r = { .v = v, .actions = actions };

    while (r.end < count && r.rc == 0) {
        uint32_t first = r.next = r.end, left = 0, width = is_behind(v->pass) ? LIFECYCLE_HURRIED_WIDTH : LIFECYCLE_WIDTH;

        r.end = count - first < STEP_ROWS ? count : first + STEP_ROWS;
        expire_in_bulk(v, actions + first, r.end - first);
        for (uint32_t i = first; i < r.end; i++)
            left += is_left_to_expire(&actions[i]);
        env_parallel(v->env, "s3.lifecycle", left < width ? left : width, expire_singly, &r);
        if (r.rc == 0)
            remove_versions(&r, first, width);
        for (uint32_t i = first; i < r.end; i++)
            r.succeeded += actions[i].done;
        if (r.succeeded)
            progress_finish_step();
        if (r.rc == 0 && r.succeeded == 0 && r.failed >= LIFECYCLE_FAILURES_MAX)
            return v->trouble;
        r.rc = r.rc ? r.rc : visit_renew(v);
    }
    return r.rc;
}

/* Between two pieces of an object that moves: the worker's lease of the bucket. A move is a conditional write, so it is
 * finished even if an outage has cost the lease. */
WAITS static int move_progress(void *ctx, uint64_t bytes)
{
    struct visit *v = ctx;

    (void)bytes;
    int rc = env_now(v->env) < v->renew_after ? 0 : visit_renew(v);
    if (rc)
        v->renew_after = step_deadline(v);
    return rc == -ECANCELED ? rc : 0;
}

/* Not always the longest time, because the event of a worker that dies stays undecided until the deadline. */
static int64_t move_seconds(uint64_t size)
{
    int64_t seconds = (int64_t)((size >> 30) + 1) * MOVE_S;

    return seconds < BLOB_TRANSFER_MAX_S ? seconds : BLOB_TRANSFER_MAX_S;
}

WAITS static int move_version(struct visit *v, const struct version_item *item, struct slice storage_class)
{
    struct object_move move = { .version = version_of(item->meta), .modified_us = item->meta->modified_us,
                                .storage_class = storage_class, .progress = move_progress, .ctx = v };
    int64_t            now = env_now(v->env);
    int                rc = visit_renew(v);

    if (rc)
        return rc;
    if (v->moves_end == 0)
        v->moves_end = now + (v->options->moves_ms ? v->options->moves_ms : LIFECYCLE_MOVES_MS) * NS_PER_MS;
    if (now > v->moves_end) {
        v->cut = v->pass->more = true;
        return 0;
    }
    struct event_subject subject = { .type = EVENT_TRANSITION, .version = &move.version };
    struct event_change *event = NULL;
    Rs__ObjectMeta       moved = *item->meta;
    int64_t              deadline = now + move_seconds(item->stored) * NS_PER_S;

    moved.storage_class = pb_data(storage_class);
    rc = event_begin(v->os, v->container, item->name, &subject, deadline, &event, &v->err);
    if (rc == 0)
        rc = event_end(event, object_move(v->os, v->container, item->name, &move, deadline, &v->err), &moved, 0, &v->err);
    if (rc == 0) {
        counter_inc(lifecycle_moved);
        progress_finish_step();
    }
    return removal_code(rc);   /* Also when the class is no more: the object stays where it is. */
}

/* 'alone': the name has no other version. */
static struct lifecycle_due version_due(const struct visit *v, const struct version_item *item, bool alone)
{
    struct lifecycle_subject subject = {
        .kind = !item->current ? LIFECYCLE_NONCURRENT : item->meta->delete_marker ? LIFECYCLE_MARKER : LIFECYCLE_CURRENT,
        .name = item->name, .size = manifest_size_shown(item->meta, item->stored), .newer = v->at.newer, .alone = alone,
        .minimum = lifecycle_minimum_of(container_document(v->container, LIFECYCLE_MINIMUM_DOCUMENT)),
        .tags = item->meta->tags, .tag_count = item->meta->n_tags,
        .since_us = item->current ? item->meta->modified_us : v->at.newer_us,
        .storage_class = slice_of(item->meta->storage_class.data, item->meta->storage_class.len),
    };
    struct lifecycle_due due = what_is_due(v, &subject);

    if (replication_is_owed(item->meta))   /* As in AWS, it waits until it is replicated. */
        return (struct lifecycle_due) { 0 };
    if (due.what == LIFECYCLE_MOVE && slice_equal(due.storage_class, subject.storage_class))
        return (struct lifecycle_due) { 0 };
    return due;
}

static bool same_name(const struct visit *v, struct slice name)
{
    return v->at.begun && slice_equal(slice_of(v->at.after, v->at.after_size), name);
}

static int visit_advance(struct visit *v, const struct version_item *item)
{
    bool same = same_name(v, item->name);

    if (item->name.size > sizeof v->at.after)
        return -E_CORRUPT;
    v->at.newer = same ? v->at.newer + !item->current : !item->current;
    v->at.newer_us = item->meta->modified_us;
    memcpy(v->at.after, item->name.data, item->name.size);
    v->at.after_size = item->name.size;
    v->at.after_version = version_position(item->meta);
    v->at.begun = true;
    return 0;
}

/* Judges a page's items. The last one of a page that is not the last waits for the next page, which shows whether it
 * is alone. */
static int versions_judge(struct visit *v, const struct version_page *page, struct action *actions, uint32_t *ret_count)
{
    uint32_t count = page->more && page->count > 1 ? page->count - 1 : page->count;

    for (uint32_t i = 0; i < count; i++) {
        const struct version_item *item = &page->items[i];
        bool first = !same_name(v, item->name);
        bool next = i + 1 < page->count ? slice_equal(page->items[i + 1].name, item->name) : page->more;

        if (first)
            v->at.newer = 0, v->at.newer_us = 0;
        struct lifecycle_due due = version_due(v, item, first && !next);
        if (due.what == LIFECYCLE_EXPIRE || due.what == LIFECYCLE_REMOVE || due.what == LIFECYCLE_MOVE)
            actions[(*ret_count)++] = (struct action) { .item = item, .due = due };
        int rc = visit_advance(v, item);
        if (rc)
            return rc;
    }
    return 0;
}

/* After a failure the page is listed again from where it began. */
WAITS static int versions_act(struct visit *v, const struct version_page *page)
{
    struct action  *actions = arena_array(&v->page, struct action, page->count + 1);
    struct position began = v->at;
    uint32_t        count = 0;
    int             rc = actions ? versions_judge(v, page, actions, &count) : -ENOMEM;

    if (rc == 0)
        rc = remove_all(v, actions, count);
    for (uint32_t i = 0; i < count && rc == 0; i++)
        if (actions[i].due.what == LIFECYCLE_MOVE)
            rc = move_version(v, actions[i].item, actions[i].due.storage_class);
    if (rc)
        v->at = began;
    return rc;
}

WAITS static int versions_page(struct visit *v, uint32_t limit, bool *ret_more)
{
    struct version_range range = { .after = slice_of(v->at.after, v->at.after_size), .after_version_given = v->at.begun,
                                   .after_version = v->at.after_version, .limit = limit };
    struct version_page  page;
    int                  rc;

    rc = object_list_versions(v->os, v->container, &range, step_deadline(v), &v->page, &page, &v->err);
    if (rc)
        return rc;
    rc = versions_act(v, &page);
    *ret_more = page.more && page.count > 0;
    return rc;
}

WAITS static int visit_versions(struct visit *v)
{
    uint32_t limit = LIFECYCLE_PAGE_ITEMS;
    bool     more = true;
    int      rc = 0;

    while (rc == 0 && more) {
        arena_reset(&v->page);
        rc = visit_renew(v);
        if (rc == 0)
            rc = versions_page(v, limit, &more);
        if (rc == -ENOMEM && limit > 2) {
            limit = limit / 4 > 2 ? limit / 4 : 2;   /* Large rows: fewer at once. */
            rc = 0;
        } else if (rc == -E_STALE) {
            rc = visit_again(v);
        }
    }
    return rc;
}

/* --- Uploads. --- */

WAITS static int uploads_page(struct visit *v, bool *ret_more)
{
    struct upload_item *items;
    uint32_t            count;
    int                 rc;

    rc = upload_list(v->os, v->container, slice_of(v->at.after, v->at.after_size), v->at.begun ? v->after_id : NULL, SLICE_NONE,
                     SLICE_NONE, LIFECYCLE_PAGE_ITEMS, step_deadline(v), &v->page, &items, &count, ret_more, &v->err);
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        struct lifecycle_subject subject = { .kind = LIFECYCLE_UPLOAD, .name = items[i].name,
                                             .since_us = items[i].upload->started_us };

        if (what_is_due(v, &subject).what == LIFECYCLE_ABORT) {
            rc = upload_abort(v->os, v->container, items[i].name, items[i].id, step_deadline(v), &v->err);
            if (rc == 0)
                counter_inc(lifecycle_uploads_aborted);
            rc = removal_code(rc);
        }
        if (rc == 0 && items[i].name.size <= sizeof v->at.after) {
            memcpy(v->at.after, items[i].name.data, items[i].name.size);
            v->at.after_size = items[i].name.size;
            memcpy(v->after_id, items[i].id, sizeof v->after_id);
            v->at.begun = true;
        }
    }
    *ret_more = rc == 0 && *ret_more && count > 0;
    return rc;
}

WAITS static int visit_uploads(struct visit *v)
{
    bool more = true;
    int  rc = 0;

    v->at.begun = false;
    v->at.after_size = 0;
    while (rc == 0 && more) {
        arena_reset(&v->page);
        rc = visit_renew(v);
        if (rc == 0)
            rc = uploads_page(v, &more);
        if (rc == -E_STALE) {
            more = true;
            rc = visit_again(v);
        }
    }
    return rc;
}

/* --- Buckets. --- */

WAITS static int visit_bucket(struct visit *v)
{
    int rc = visit_open(v, false);

    if (rc == 0)
        rc = visit_versions(v);
    if (rc == 0)
        rc = visit_uploads(v);
    v->container = container_unref(v->container);
    if (rc != -ENOENT)
        return rc ? rc : v->trouble;
    /* No bucket or no rules any more: the entry goes, unless rules may be on their way. */
    if (v->entry->noted_us + LIFECYCLE_INDEX_GRACE_S * UINT64_C(1000000) > wall_us(v))
        return 0;
    arena_reset(&v->page);
    rc = lifecycle_index_drop(v->os, v->entry, step_deadline(v), &v->page, &v->err);
    return rc == -E_CONDITION ? 0 : rc;
}

WAITS static int visit_entry(const struct lifecycle_options *options, const struct lifecycle_entry *entry,
                             struct pass *pass, uint64_t holder)
{
    uint64_t      interval_us = (uint64_t)options->day_s * 1000000 / LIFECYCLE_PASSES / 2;
    struct visit *v = calloc(1, sizeof *v);
    int           rc;

    if (!v)
        return -ENOMEM;
    struct flow former = task_set_bucket(pass->env, entry->account, entry->bucket);
    v->options = options;
    v->os = options->objects;
    v->env = object_service_env(options->objects);
    v->entry = entry;
    v->pass = pass;
    v->holder = holder;
    v->leased = env_now(v->env);
    arena_init(&v->rules_arena, RULES_ARENA_BYTES);
    arena_init(&v->page, PAGE_ARENA_BYTES);
    rc = lifecycle_lease_take(v->os, entry->name, holder, wall_us(v), interval_us, step_deadline(v), &v->page, &v->err);
    progress_begin(v->env, "lifecycle", "bucket %.*s/%.*s", SLICE_ARG(entry->account), SLICE_ARG(entry->bucket));
    if (rc) {
        progress_end(0, NULL, 0);   /* Another worker has the bucket, or has finished it. */
    } else {
        counter_inc(lifecycle_buckets);
        rc = visit_bucket(v);
        progress_end(rc == -E_CONFLICT ? 0 : rc, &v->err, 2 * options->day_s / LIFECYCLE_PASSES + PROGRESS_RETRY_S);
        if (rc && rc != -ECANCELED && rc != -E_CONFLICT) {
            counter_inc(lifecycle_failures);
            log_warn("lifecycle.cut_short", "bucket=\"%.*s\" code=%s why=\"%s\"", SLICE_ARG(entry->bucket),
                     error_name(rc), v->err.text);
        }
        arena_reset(&v->page);
        (void)lifecycle_lease_give(v->os, entry->name, holder, wall_us(v), rc == 0 && !v->cut, step_deadline(v), &v->page, NULL);
    }
    arena_done(&v->rules_arena);
    arena_done(&v->page);
    free(v);
    task_set_flow(former);
    return rc == -ECANCELED ? rc : 0;   /* One bucket's trouble does not keep the others waiting. */
}

WAITS static int index_page(const struct lifecycle_options *options, struct pass *pass, uint64_t holder,
                            char after[OBJECT_NAME_MAX], size_t *after_size, bool *ret_more, struct error *err)
{
    struct lifecycle_entry *entries = NULL;
    struct arena            arena;
    uint32_t                count = 0;
    int                     rc;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = lifecycle_index_list(options->objects, slice_of(after, *after_size), INDEX_PAGE,
                              env_now(pass->env) + STEP_MS * NS_PER_MS, &arena, &entries, &count, ret_more, err);
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        rc = visit_entry(options, &entries[i], pass, holder);
    if (rc == 0 && count) {
        *after_size = entries[count - 1].name.size;
        memcpy(after, entries[count - 1].name.data, *after_size);
    }
    arena_done(&arena);
    return rc;
}

int lifecycle_pass(const struct lifecycle_options *options, uint64_t holder, struct error *err)
{
    struct lifecycle_options o = *options;
    struct pass              pass = { .env = object_service_env(options->objects) };
    struct flow              former = task_set_job(FLOW_JOB_LIFECYCLE, FLOW_BACKGROUND);
    char                     after[OBJECT_NAME_MAX];
    size_t                   after_size = 0;
    bool                     more = true;
    int                      rc = 0;

    pass.began = env_now(pass.env);
    if (o.day_s == 0)
        o.day_s = LIFECYCLE_DAY_S;
    while (rc == 0 && more)
        rc = index_page(&o, &pass, holder, after, &after_size, &more, err);
    task_set_flow(former);
    return rc ? rc : pass.more;
}

/* --- The task. --- */

WAITS static void lifecycle_task(void *arg)
{
    struct lifecycle_options *options = arg;
    struct env               *env = object_service_env(options->objects);
    uint64_t                  holder = env_random64(env) | 1;
    uint32_t                  day_s = options->day_s ? options->day_s : LIFECYCLE_DAY_S;
    int64_t                   between = day_s / LIFECYCLE_PASSES;
    int                       rc = 0;

    if (between < LIFECYCLE_PASS_S_MIN)
        between = LIFECYCLE_PASS_S_MIN;
    while (task_sleep((rc == 1 ? LIFECYCLE_PASS_S_MIN : between) * NS_PER_S) == 0) {
        struct error err = { 0 };

        rc = lifecycle_pass(options, holder, &err);
        if (rc < 0 && rc != -ECANCELED)
            log_warn("lifecycle.pass", "code=%s why=\"%s\"", error_name(rc), err.text);
    }
    free(options);
}

int lifecycle_start(const struct lifecycle_options *options, struct error *err)
{
    struct lifecycle_options *copy = malloc(sizeof *copy);
    int                       rc;

    if (!copy)
        return error_set(err, -ENOMEM, "out of memory");
    *copy = *options;
    rc = env_spawn(object_service_env(options->objects), "s3.lifecycle", lifecycle_task, copy);
    if (rc) {
        free(copy);
        return error_set(err, rc, "the lifecycle task cannot start: %s", error_text(rc));
    }
    return 0;
}
