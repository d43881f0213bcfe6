/* proxy/backup/bucket/save.c - chooses what a backup builds on, and holds a cut of the container for its walk. */
#include <stdlib.h>

#include "base/schedule/flow.h"
#include "base/mutant.h"
#include "proxy/backup/bucket/saving.h"
#include "proxy/object/cut.h"
#include "storage/row/row_cut.h"

enum {
    WATCH_MS = 1000,
    RENEW_S = ROW_CUT_LEASE_S / 5,
    CHECK_TRIES = 10,    /* Of the check after the walk, WATCH_MS apart. */
    CUT_TRIES = 4,       /* Then the live container is walked. */
    CUT_PAUSE_MS = 50,   /* For the writes that are under way when a cut is armed, */
    CUT_PAUSE_GROWTH = 5 /* and so many times as long in each further try. */
};

/* Each backup of so small a bucket asks the target for all that it needs. */
enum { TINY_VERSIONS = 64, TINY_BYTES = 64 * 1024 * 1024, TINY_OBJECTS = 128 };

/* --- The cut. --- */

WAITS static int check_cut(struct saving *s)
{
    return s->container.cut ? container_cut_check(s->series.of->objects, &s->container) : 0;
}

static bool ends_walk(int rc)
{
    return rc == -ESTALE || rc == -E_CONFLICT || rc == -ECANCELED;
}

int saving_poll_cut(struct saving *s)
{
    int rc = check_cut(s);

    return ends_walk(rc) ? rc : 0;
}

/* The whole walk is lost unless this check succeeds. */
int saving_confirm_cut(struct saving *s)
{
    for (int tries = 1;; tries++) {
        int rc = check_cut(s);

        if (rc == 0 || ends_walk(rc) || tries == CHECK_TRIES)
            return rc;
        if (task_sleep(WATCH_MS * NS_PER_MS))
            return -ECANCELED;
    }
}

/* A task of its own, because the walk may wait for the target for longer than the cut's lease. */
WAITS static void watch_walk(void *arg)
{
    struct saving *s = arg;
    struct object_service *objects = s->series.of->objects;
    int64_t renewed_at = env_wall(s->series.env);
    struct error err = {0};
    int rc = 0;

    task_set_class(FLOW_INTERACTIVE);
    while (rc != -ESTALE && rc != -E_CONFLICT) {
        if (task_sleep(WATCH_MS * NS_PER_MS))
            return;
        s->unwanted = !s->saver->is_wanted(s->saver->ctx, s->series.of->record);
        if (s->unwanted)
            break;
        int64_t now = env_wall(s->series.env);
        if (s->container.cut == 0 || llabs(now - renewed_at) < RENEW_S * NS_PER_S)
            continue;
        rc = container_cut_renew(objects, &s->container);
        if (rc == 0)
            renewed_at = now;
    }
    series_keep_error(&s->series, error_set(&err, -ESTALE, "its cut has ended"), &err);
    container_cut_end(objects, &s->container);
}

WAITS static int walk_watched(struct saving *s, struct error *err)
{
    struct task_group watcher;

    task_group_init(&watcher, s->series.env->sched);
    int rc = task_spawn(s->series.env->sched, &watcher, "bucket-cut", watch_walk, s);
    if (rc == 0 && s->container.cut && s->base->record->bookmark.len)
        container_changes_read(s->series.of->objects, &s->container, pb_slice(s->base->record->bookmark),
                               &s->changes);
    if (s->repairs || s->saver->lists_all) /* Reading the logs has trimmed them. */
        container_changes_done(&s->changes);
    if (rc == 0)
        rc = saving_walk(s, err);
    task_group_close(&watcher);
    if (s->unwanted)
        return -ECANCELED;
    if (rc == 0)
        return 0;
    int ended = saving_poll_cut(s); /* A cut that has ended also explains missing bytes. */
    return ended ? ended : rc;
}

WAITS static int walk_cut(struct saving *s, int broken_cuts, struct error *err)
{
    struct object_service *objects = s->series.of->objects;
    int64_t pause_ms = CUT_PAUSE_MS;
    int rc = 0;

    for (int i = 0; i < broken_cuts; i++)
        pause_ms *= CUT_PAUSE_GROWTH;
    s->saved->cuts_broke = broken_cuts == CUT_TRIES;
    if (!s->saved->cuts_broke) /* Before the cut, so that no write falls between the two. */
        s->bookmark = container_bookmark(objects, &s->container, &s->cut_arena);
    if (!s->saved->cuts_broke && !named_mutant("bucket-walked-live"))
        rc = container_cut_begin(objects, &s->container, pause_ms, &s->cut_arena);
    if (rc == 0)
        rc = walk_watched(s, err);
    container_cut_end(objects, &s->container);
    return rc;
}

/* --- The base. --- */

/* A merge with the catalog changes the list of snapshots and 'saved_at', and so makes the stored base out of date. */
static bool has_base(const Rs__ProtectedBucket *record)
{
    return record->basis && record->basis->saved_at == record->saved_at;
}

bool bucket_backup_has_draft(const Rs__ProtectedBucket *record)
{
    return has_base(record) && record->basis->draft_end.len;
}

static void plan_probes(struct saving *s, const Rs__ProtectedBucket *record)
{
    const Rs__BucketSnapshotRef *newest = record->n_snapshots ? record->snapshots[0] : NULL;
    bool tiny = newest && newest->versions <= TINY_VERSIONS && newest->bytes <= TINY_BYTES &&
                newest->objects <= TINY_OBJECTS && s->base->record->draft_end.len == 0;

    for (size_t i = 0; i < record->n_snapshots; i++)
        s->any_damage |= record->snapshots[i]->damaged_at != 0;
    s->probes_all = tiny || s->saver->doubts_target || record->all_suspect || record->many_missing;
    s->repairs = s->probes_all || record->suspects.len || (newest && newest->damaged_at);
}

WAITS static int try_save(struct saving *s, const struct bucket_series *series, int broken_cuts,
                          struct arena *arena, struct error *err)
{
    struct bucket_saved *saved = s->saved;

    plan_probes(s, series->record);
    s->container.shard.config = (struct ballot){0, 0};
    credit_init(&s->memory, SAVING_MEMORY_BYTES, TASKS_MAX);
    credit_init(&s->versions, SAVING_VERSIONS_AT_ONCE, TASKS_MAX);
    arena_init(&s->cut_arena, ARENA_LIMIT_DEFAULT);
    int rc = series_open(&s->series, series, err);
    s->series.oldest_us = saved->oldest_us;
    if (rc == 0)
        rc = walk_cut(s, broken_cuts, err);
    saved->oldest_us = s->series.oldest_us;
    saved->resent |= s->repairs || !has_base(series->record) || bucket_backup_has_draft(series->record);
    saved->bookmark = arena_dup(arena, s->bookmark);
    series_close(&s->series);
    container_changes_done(&s->changes);
    arena_done(&s->cut_arena);
    return rc;
}

int bucket_backup_save(const struct bucket_series *series, struct container *container,
                       const struct bucket_saver *saver, struct arena *arena, struct bucket_saved *ret,
                       struct error *err)
{
    const Rs__ProtectedBucket *record = series->record;
    Rs__BucketBase newest = RS__BUCKET_BASE__INIT;
    struct saving_base base = {.record = &newest};
    struct error why = {0};
    int rc = -ESTALE;

    *ret = (struct bucket_saved){0};
    if (record->n_snapshots)
        newest.id = record->snapshots[0]->id;
    if (bucket_backup_has_draft(record) ||
        (has_base(record) && slice_equal(pb_slice(record->basis->id), pb_slice(newest.id))))
        base.record = record->basis;
    arena_init(&base.arena, ARENA_LIMIT_DEFAULT);
    for (int broken_cuts = 0; rc == -ESTALE && broken_cuts <= CUT_TRIES; broken_cuts++) {
        struct saving s = {.container = *container, .saver = saver, .saved = ret, .base = &base};

        why = (struct error){0};
        rc = try_save(&s, series, broken_cuts, arena, &why);
    }
    arena_done(&base.arena);
    return rc ? error_set(err, rc, "%s", why.code == rc && why.text[0] ? why.text : error_text(rc)) : 0;
}
