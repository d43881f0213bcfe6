/* admin/backup/protect/protection_buckets.c - finds the buckets that have changed, backs them up, and lets old snapshots go. */
#include <stdlib.h>
#include <xxhash.h>

#include "base/schedule/flow_usage.h"
#include "base/counter.h"
#include "base/log.h"
#include "admin/backup/control/control_backups.h"
#include "admin/backup/protect/protection_private.h"
#include "base/progress.h"
#include "control/recovery_key.h"
#include "cluster/version.h"
#include "proxy/backup/bucket/catalog.h"
#include "proxy/backup/bucket/segments.h"
#include "proxy/object/whereabouts.h"

COUNTER(protection_scans, "Searches for buckets that need a backup.");
COUNTER(protection_scan_reads, "Buckets that those searches have read.");

/* Where the document of a recovery point waits while the point is made. Nobody would delete one that came back. */
#define STAGING_CONTAINER "volumebackups"
#define STAGING_PREFIX "volume-backups/data/staged/"

enum {
    LIST_PAGE = 500,
    APART_S = 120,               /* Between backups of a bucket that keeps changing, at least. */
    APART_SHARE = 5,             /* The pause is also this many times as long as the backup. */
    BEHIND_S = 6 * 3600,         /* Changes that wait so long count as a failure. */
    SWEEP_AGE_DAYS = 2,          /* Before the last good backup. It covers a target whose clock is behind. */
    LIST_ALL_DAYS = 14,          /* No fault of a change log can last longer. */
    SWEEP_OBJECTS_A_DAY = 10000, /* A larger series is swept less often, */
    SWEEP_DAYS_MAX = 14,         /* but this often at least. */
};

static bool is_older(struct protection *pr, int64_t time_us, int64_t days)
{
    return llabs(protection_now_us(pr) - time_us) >= days * PROTECTION_DAY_US;
}

/* Only a series that scans still visit gets new backups. The buckets of a deleted project keep those that they have. */
static bool is_covered(struct protection *pr, const Rs__ProtectedBucket *b)
{
    const Rs__ProtectionPlan *plan = protection_plan(pr, b->project_id);

    return !b->gone_at && !b->superseded && plan && strcmp(plan->target, b->target) == 0 &&
           !protection_project_is_deleted(pr, b->project_id);
}

/* --- Finding what has changed. --- */

struct scan {
    struct recovery_sealer sealer;
    json_t *seen;  /* Keys: the series of the buckets that plans cover. */
    json_t *quiet; /* Keys: the names of the account's containers that a listing need not open. */
    bool service;  /* The account that is being scanned is the project's SERVICE_ID. */
    struct arena arena;
    struct error err;
};

struct sighting {
    const char *project, *series, *target;
    const struct container *container;
    bool service;
    uint8_t key[BUCKET_KEY_BYTES];
    uint64_t mark;
    int64_t requested_at, scanned_at;
};

WAITS static int read_mark(struct protection *pr, struct container *c, uint64_t *ret, struct error *err)
{
    struct shard_stats stats;
    int rc = container_stats(pr->cloud->services->objects, c, protection_deadline(pr), &stats, err);

    if (rc)
        return rc;
    /* Not the configuration's ballot, which each backup's cut changes. */
    const uint64_t words[] = {c->config->modified_us,
                              c->config->data_policy,
                              stats.newest.time,
                              stats.newest.node,
                              stats.count,
                              stats.bytes,
                              stats.uncounted};
    *ret = XXH3_64bits(words, sizeof words);
    return 0;
}

static bool has_newer_snapshot(const Rs__ProtectedBucket *other, const Rs__ProtectedBucket *b)
{
    return other->n_snapshots && other->snapshots[0]->taken_at > b->current_at;
}

/* A dynamic large object changes with its segments, which may be in another container. */
static bool segments_have_changed(struct protection *pr, const Rs__ProtectedBucket *b)
{
    const Rs__BucketSummary *summary = b->n_snapshots ? b->snapshots[0]->summary : NULL;

    if (summary == NULL || summary->watched == 0)
        return false;
    MIRROR_EACH_BY(r, &pr->mirror, PROTECTED_BUCKET, "project_id", b->project_id) {
        const Rs__ProtectedBucket *other = PROTECTED_BUCKET_OF(r);
        uint64_t bits = bucket_name_bits(pb_slice(other->name));

        if (other->service == b->service && has_newer_snapshot(other, b) && (summary->watched & bits) == bits)
            return true;
    }
    return false;
}

/* Tells the saver which of the account's containers have a newer snapshot than this one, or may get one. */
static int list_changed(struct protection *pr, const Rs__ProtectedBucket *b, bool thorough,
                        struct arena *arena, struct bucket_saver *saver)
{
    size_t room = mirror_count_by(&pr->mirror, PROTECTED_BUCKET, "project_id", b->project_id) + 1;
    uint64_t *changed = arena_array(arena, uint64_t, room);

    if (changed == NULL)
        return -ENOMEM;
    saver->changed = changed;
    if (thorough)
        changed[saver->changed_count++] = 0;
    MIRROR_EACH_BY(r, &pr->mirror, PROTECTED_BUCKET, "project_id", b->project_id) {
        const Rs__ProtectedBucket *other = PROTECTED_BUCKET_OF(r);

        if (other->service == b->service && (other->wanted_at || has_newer_snapshot(other, b)))
            changed[saver->changed_count++] = bucket_name_bits(pb_slice(other->name));
    }
    assert(saver->changed_count <= room);
    return 0;
}

/* A write with an earlier ballot can land late and leave the mark as it is, so each bucket gets a daily backup anyway. */
static bool apply_sighting(struct protection *pr, void *record, const void *arg, struct arena *arena)
{
    Rs__ProtectedBucket *b = record;
    const struct sighting *s = arg;
    bool requested = b->current_at < s->requested_at;
    bool changed = (b->mark != s->mark || segments_have_changed(pr, b)) &&
                   (protection_now_us(pr) >= b->next_at || is_older(pr, b->next_at, 1));

    (void)arena;
    if (b->absent || b->erased)
        return true;
    b->id = (char *)s->series;
    b->project_id = (char *)s->project;
    b->target = (char *)s->target;
    b->name = pb_data(s->container->name);
    b->container = pb_data(slice_of(s->container->shard.id, SHARD_ID_BYTES));
    b->key = pb_data(slice_of(s->key, sizeof s->key));
    b->service = s->service;
    b->superseded = false;
    b->gone_at = 0;
    protection_date_snapshots(pr, b);
    if (b->wanted_at == 0 && (requested || changed || is_older(pr, b->current_at, 1)))
        b->wanted_at = protection_now_us(pr);
    if (s->requested_at != s->scanned_at) /* The operator waits for the result of a new attempt. */
        b->failure = "";
    return true;
}

/* A recovery that gave up can leave the container without its objects. Backups of that container would push the
 * snapshots that have them off the list, so those backups go into the next series. */
static void choose_series(struct protection *pr, const struct scan *scan, struct sighting *s,
                          char ret_series[BUCKET_SERIES_TEXT_MAX])
{
    for (uint32_t generation = 0;; generation++) {
        bucket_series_derive(&scan->sealer, s->container->shard.id, s->target, generation, s->key,
                             ret_series);
        const struct mirror_record *record = mirror_get(&pr->mirror, PROTECTED_BUCKET, ret_series);
        if (record == NULL || !PROTECTED_BUCKET_OF(record)->absent)
            return;
    }
}

/* Would apply_sighting() ask for no backup, if the mark is the record's? */
static bool is_current(struct protection *pr, const Rs__ProtectedBucket *b)
{
    const Rs__ProtectionPlan *plan = protection_plan(pr, b->project_id);

    return plan && b->wanted_at == 0 && b->failure[0] == '\0' && b->current_at >= plan->requested_at &&
           !is_older(pr, b->current_at, 1) && !segments_have_changed(pr, b);
}

static bool has_backup_of(struct protection *pr, const struct sighting *s)
{
    const struct mirror_record *record = mirror_get(&pr->mirror, PROTECTED_BUCKET, s->series);

    return record && PROTECTED_BUCKET_OF(record)->mark == s->mark &&
           is_current(pr, PROTECTED_BUCKET_OF(record));
}

/* The record may change during the read, so it is judged again. */
WAITS static void note_if_quiet(struct protection *pr, const struct sighting *s, uint64_t stamp)
{
    if (stamp && has_backup_of(pr, s) &&
        container_is_in_one_shard(pr->cloud->services->objects, s->container, protection_deadline(pr)) &&
        has_backup_of(pr, s))
        protection_note_quiet(pr, s->series, stamp);
}

WAITS static int scan_container(struct protection *pr, struct scan *scan, const char *project,
                                struct slice account, struct slice name)
{
    char series[BUCKET_SERIES_TEXT_MAX];
    struct sighting s = {.project = project, .series = series, .service = scan->service};
    struct container *c = NULL;
    uint64_t stamp = shard_watch_stamp(pr->watch);
    int rc = container_open(pr->cloud->services->objects, account, name, true, protection_deadline(pr), &c,
                            &scan->err);

    counter_inc(protection_scan_reads);
    if (rc == 0)
        rc = read_mark(pr, c, &s.mark, &scan->err);
    const Rs__ProtectionPlan *plan = protection_plan(pr, project);
    if (rc == 0 && plan) {
        s.container = c;
        s.target = protection_text(&scan->arena, slice_str(plan->target));
        s.requested_at = plan->requested_at;
        s.scanned_at = plan->scanned_at;
        choose_series(pr, scan, &s, series);
        json_object_set_new(scan->seen, series, json_null());
        rc = protection_edit(pr, PROTECTED_BUCKET, series, apply_sighting, &s);
        if (rc == 0)
            note_if_quiet(pr, &s, stamp);
    }
    if (rc) /* Also for a container that is still being created, which will not change its account again. */
        protection_forget_listing(pr, project);
    container_unref(c);
    explicit_bzero(s.key, sizeof s.key);
    return rc == -ENOENT ? 0 : rc;
}

/* One container that fails holds up no other. */
WAITS static int scan_containers(struct protection *pr, struct scan *scan, const char *project,
                                 struct slice account, bool *ret_any)
{
    struct row_range range = {.limit = protection_plan(pr, project) ? LIST_PAGE : 1};
    struct error first = {0};

    for (bool more = true; more && !task_cancelled();) {
        struct container_item *items = NULL;
        uint32_t count = 0;
        int rc = account_list(pr->cloud->services->objects, account, &range, protection_deadline(pr),
                              &scan->arena, &items, &count, &more, &scan->err);

        if (rc)
            return rc;
        *ret_any |= count > 0;
        if (count == 0 || protection_plan(pr, project) == NULL)
            break;
        for (uint32_t i = 0; i < count; i++) {
            if (json_object_getn(scan->quiet, (const char *)items[i].name.data, items[i].name.size))
                continue;
            rc = scan_container(pr, scan, project, account, items[i].name);
            if (rc && first.code == 0)
                error_set(&first, rc, "%.*s: %s", SLICE_ARG(items[i].name), error_text(rc));
        }
        range.after = items[count - 1].name;
    }
    scan->err = first;
    return task_cancelled() ? -ECANCELED : first.code;
}

static bool set_account(struct protection *pr, void *record, const void *arg, struct arena *arena)
{
    Rs__ProtectedAccount *a = record;
    const Rs__ProtectedAccount *found = arg;

    (void)pr, (void)arena;
    a->id = found->id;
    a->failure = found->failure;
    if (found->config.data)
        a->config = found->config;
    if (found->service_config.data)
        a->service_config = found->service_config;
    if (found->failure[0] == '\0')
        a->unprotected = found->unprotected;
    return a->config.len || a->service_config.len || a->unprotected || a->failure[0];
}

static bool is_followed(struct protection *pr, const Rs__ProtectedBucket *b)
{
    return !b->absent && is_covered(pr, b);
}

/* True: the series counts as seen without a read. */
static bool pass_if_quiet(struct protection *pr, struct scan *scan, const Rs__ProtectedBucket *b)
{
    return protection_bucket_is_quiet(pr, b) && is_current(pr, b) &&
           json_object_set_new(scan->seen, b->id, json_null()) == 0;
}

static void pass_quiet_containers(struct protection *pr, struct scan *scan, const char *project)
{
    json_object_clear(scan->quiet);
    MIRROR_EACH_BY(r, &pr->mirror, PROTECTED_BUCKET, "project_id", project) {
        const Rs__ProtectedBucket *b = PROTECTED_BUCKET_OF(r);

        if (b->service == scan->service && is_followed(pr, b) && pass_if_quiet(pr, scan, b))
            json_object_setn_new_nocheck(scan->quiet, (const char *)b->name.data, b->name.len, json_null());
    }
}

WAITS static int scan_account(struct protection *pr, struct scan *scan, bool service,
                              Rs__ProtectedAccount *io_found)
{
    struct slice account = protection_account(&scan->arena, io_found->id, service);
    Rs__AccountConfig *config = NULL;
    bool any = false;
    int rc = 0;

    scan->service = service;
    scan->err = (struct error){0};
    pass_quiet_containers(pr, scan, io_found->id);
    if (protection_plan(pr, io_found->id))
        rc = account_settings(pr->cloud->services->objects, account, protection_deadline(pr), &scan->arena,
                              &config, &scan->err);
    if (rc == 0 && config && config->created_us)
        *(service ? &io_found->service_config : &io_found->config) =
            pb_data(record_pack(&scan->arena, &config->base));
    if (rc == 0)
        rc = scan_containers(pr, scan, io_found->id, account, &any);
    io_found->unprotected |= any && protection_plan(pr, io_found->id) == NULL;
    if (rc && io_found->failure[0] == '\0')
        io_found->failure =
            protection_text(&scan->arena, slice_str(scan->err.text[0] ? scan->err.text : error_text(rc)));
    return rc;
}

WAITS static int list_project(struct protection *pr, struct scan *scan, const char *project)
{
    Rs__ProtectedAccount found = RS__PROTECTED_ACCOUNT__INIT;

    found.id = (char *)project;
    protection_note_listing(pr, project);
    if (scan_account(pr, scan, false, &found) == -ECANCELED ||
        scan_account(pr, scan, true, &found) == -ECANCELED)
        return -ECANCELED;
    return protection_edit(pr, PROTECTED_ACCOUNT, project, set_account, &found);
}

WAITS static int rescan_series(struct protection *pr, struct scan *scan, const char *project,
                               const char *series)
{
    const struct mirror_record *record = mirror_get(&pr->mirror, PROTECTED_BUCKET, series);

    if (record == NULL)
        return 0;
    scan->service = PROTECTED_BUCKET_OF(record)->service;
    struct slice account = protection_account(&scan->arena, project, scan->service);
    struct slice name = arena_dup(&scan->arena, pb_slice(PROTECTED_BUCKET_OF(record)->name));
    return account.size && name.data ? scan_container(pr, scan, project, account, name) : -ENOMEM;
}

/* The records know all containers of a project whose accounts have not changed. */
WAITS static int rescan_project(struct protection *pr, struct scan *scan, const char *project)
{
    json_t *due = json_array();
    int rc = due ? 0 : -ENOMEM;

    MIRROR_EACH_BY(r, &pr->mirror, PROTECTED_BUCKET, "project_id", project) {
        const Rs__ProtectedBucket *b = PROTECTED_BUCKET_OF(r);

        if (is_followed(pr, b) && !pass_if_quiet(pr, scan, b) &&
            json_array_append_new(due, json_string(b->id)))
            rc = -ENOMEM;
    }
    for (size_t i = 0; rc == 0 && i < json_array_size(due); i++) {
        rc = rescan_series(pr, scan, project, json_string_value(json_array_get(due, i)));
        arena_reset(&scan->arena);
    }
    json_decref(due);
    return rc;
}

/* After a failure the listing follows at once, since that reports what fails. */
WAITS static int scan_project(struct protection *pr, struct scan *scan, const char *project)
{
    if (protection_project_is_listed(pr, project, &scan->arena) && rescan_project(pr, scan, project) == 0)
        return 0;
    int rc = list_project(pr, scan, project);
    if (rc)
        protection_forget_listing(pr, project);
    return rc;
}

/* After a change of the target or the recovery key. NULL: it has none. Borrowed until the next wait. */
static const Rs__ProtectedBucket *successor_of(struct protection *pr, const struct scan *scan,
                                               const Rs__ProtectedBucket *old)
{
    MIRROR_EACH_BY(r, &pr->mirror, PROTECTED_BUCKET, "project_id", old->project_id) {
        const Rs__ProtectedBucket *b = PROTECTED_BUCKET_OF(r);

        if (json_object_get(scan->seen, b->id) &&
            slice_equal(pb_slice(b->container), pb_slice(old->container)))
            return b;
    }
    return NULL;
}

static bool set_superseded(struct protection *pr, void *record, const void *arg, struct arena *arena)
{
    Rs__ProtectedBucket *b = record;

    (void)pr, (void)arg, (void)arena;
    b->superseded = true;
    return b->id[0];
}

static bool set_gone(struct protection *pr, void *record, const void *arg, struct arena *arena)
{
    Rs__ProtectedBucket *b = record;

    (void)arg, (void)arena;
    if (b->gone_at == 0) {
        b->gone_at = protection_now_us(pr);
        b->wanted_at = 0;
    }
    protection_date_snapshots(pr, b);
    if (b->wanted_at == 0 && protection_has_expired(pr->cloud->services->targets, b->gone_at, pr->cloud->env))
        b->wanted_at = protection_now_us(pr);
    return b->id[0];
}

/* '*ret_container' stays NULL if the container was deleted. Only its own rows can say so, and never a listing. */
WAITS static int open_container(struct protection *pr, const Rs__ProtectedBucket *b, struct arena *arena,
                                struct container **ret_container, struct error *err)
{
    struct container *c = NULL;
    int rc =
        container_open(pr->cloud->services->objects, protection_account(arena, b->project_id, b->service),
                       pb_slice(b->name), true, protection_deadline(pr), &c, err);

    if (rc == 0 && !slice_equal(slice_of(c->shard.id, SHARD_ID_BYTES), pb_slice(b->container)))
        c = container_unref(c);
    *ret_container = c;
    return rc == -ENOENT ? 0 : rc;
}

WAITS static int scan_unseen(struct protection *pr, struct scan *scan, const char *series)
{
    const struct mirror_record *record = mirror_get(&pr->mirror, PROTECTED_BUCKET, series);
    const Rs__ProtectedBucket *b = record ? PROTECTED_BUCKET_OF(record) : NULL;
    uint64_t stamp = shard_watch_stamp(pr->watch);
    struct container *c = NULL;

    if (b == NULL || b->absent || json_object_get(scan->seen, series))
        return 0;
    if (b->gone_at)
        return protection_edit(pr, PROTECTED_BUCKET, series, set_gone, NULL);
    if (protection_plan(pr, b->project_id) == NULL && protection_bucket_is_quiet(pr, b))
        return 0;
    b = record_copy(&scan->arena, record->message);
    if (b == NULL || open_container(pr, b, &scan->arena, &c, &scan->err) != 0)
        return 0;
    const Rs__ProtectedBucket *successor = successor_of(pr, scan, b);
    bool gone = c == NULL || (successor && successor->n_snapshots);
    container_unref(c);
    if (gone || successor)
        return protection_edit(pr, PROTECTED_BUCKET, series, gone ? set_gone : set_superseded, NULL);
    if (protection_plan(pr, b->project_id) == NULL) /* Only its deletion matters, until a plan changes. */
        protection_note_quiet(pr, series, stamp);
    return 0;
}

bool protection_project_is_deleted(struct protection *pr, const char *project)
{
    struct identity_project found;

    return identity_project(pr->cloud->services->identity, slice_str(project), &found) == -ENOENT;
}

WAITS static int forget_deleted_project(struct protection *pr, struct scan *scan, const char *project)
{
    (void)scan;
    if (strcmp(project, CLOUD_PLAN) == 0 || !protection_project_is_deleted(pr, project))
        return 0;
    protection_forget_listing(pr, project);
    int rc = protection_delete(pr, PROTECTED_ACCOUNT, project);
    return rc ? rc : protection_delete(pr, PLAN, project);
}

static void add_project(void *ids, const struct identity_project *project)
{
    json_array_append_new(ids, json_string(project->id));
}

/* Takes 'ids'. */
WAITS static int scan_each(struct protection *pr, struct scan *scan, json_t *ids,
                           WAITS int (*step)(struct protection *pr, struct scan *scan, const char *id))
{
    int rc = ids ? 0 : -ENOMEM;

    for (size_t i = 0; rc == 0 && i < json_array_size(ids); i++) {
        rc = step(pr, scan, json_string_value(json_array_get(ids, i)));
        arena_reset(&scan->arena);
    }
    json_decref(ids);
    return rc;
}

int protection_scan_buckets(struct protection *pr)
{
    struct scan scan = {.seen = json_object(), .quiet = json_object()};
    json_t *projects = json_array();
    int rc = scan.seen ? recovery_sealer_load(pr->cloud->control, &scan.sealer) : -ENOMEM;

    arena_init(&scan.arena, PROTECTION_ARENA);
    if (rc == 0) {
        protection_note_sealer(pr, &scan.sealer);
        protection_poll_shards(pr);
    }
    identity_each_project(pr->cloud->services->identity, add_project, projects);
    if (rc == 0)
        rc = scan_each(pr, &scan, json_incref(projects), scan_project);
    if (rc == 0)
        rc = scan_each(pr, &scan, protection_ids(&pr->mirror, "bucket/"), scan_unseen);
    if (rc == 0)
        rc = scan_each(pr, &scan, protection_ids(&pr->mirror, "account/"), forget_deleted_project);
    if (rc == 0)
        rc = scan_each(pr, &scan, protection_ids(&pr->mirror, "plan/"), forget_deleted_project);
    counter_inc(protection_scans);
    json_decref(projects);
    json_decref(scan.seen);
    json_decref(scan.quiet);
    arena_done(&scan.arena);
    explicit_bzero(&scan.sealer, sizeof scan.sealer);
    return rc;
}

/* --- One bucket. --- */

bool protection_bucket_is_due(struct protection *pr, const Rs__ProtectedBucket *b)
{
    if (protection_is_paused(pr))
        return false;
    return b->erased || (b->wanted_at && !b->absent && (b->gone_at || is_covered(pr, b)));
}

WAITS static int add_snapshot(struct protection *pr, Rs__ProtectedBucket *b, const struct bucket_saved *saved,
                              int64_t began_us, struct arena *arena, struct error *err)
{
    struct slice id = arena_dup(arena, slice_of(saved->id, sizeof saved->id));
    Rs__BucketSnapshotRef *ref = record_new(arena, &rs__bucket_snapshot_ref__descriptor);

    b->basis = record_new(arena, &rs__bucket_base__descriptor);
    if (!id.data || !ref || !b->basis)
        return -ENOMEM;
    b->basis->id = ref->id = pb_data(id);
    b->basis->bookmark = pb_data(saved->bookmark);
    ref->objects = saved->objects;
    ref->taken_at = began_us;
    ref->versions = saved->versions;
    ref->bytes = saved->bytes;
    ref->consistent = !saved->cuts_broke;
    ref->records_revision = control_backups_needed_revision(pr->cloud);
    if (saved->summarized && (ref->summary = record_copy(arena, &saved->summary.base)) == NULL)
        return -ENOMEM;
    bool suspect = saved->summary.lacking || (b->n_snapshots && b->snapshots[0]->unreadable[0]);
    int rc = protection_add_snapshot(pr, b, ref, arena, err);
    if (rc || !suspect)
        return rc;
    /* Health follows the newest snapshot, and must not wait for the next verification. */
    Rs__ProtectedBucket newest = *b;
    const char **causes = NULL;
    newest.n_snapshots = 1;
    rc = protection_find_unreadable(pr, &newest, arena, &causes, err);
    if (rc == 0)
        b->snapshots[0]->unreadable = (char *)causes[0];
    return rc;
}

static void warn(Rs__ProtectedBucket *b, struct arena *arena, const char *what, const char *why)
{
    const char *text = arena_printf(arena, "%s: %s", what, why);

    b->warning = protection_text(arena, slice_str(text ? text : what));
    log_warn("protection.bucket_warning", "series=%s why=\"%s\"", b->id, what);
}

/* Until the target has a backup of the control store with the present list, an earlier list is what a recovery would use.
 * And records that were restored know nothing of newer snapshots, so those get as long as a deleted bucket's.
 * The retries of a backup that fails do not sweep. */
WAITS static bool may_sweep(struct protection *pr, const Rs__ProtectedBucket *b)
{
    int64_t stored_s = 0;

    if (b->n_snapshots == 0 || b->failure[0] || bucket_backup_has_draft(b))
        return false;
    int64_t days = 1 + (int64_t)(b->snapshots[0]->objects / SWEEP_OBJECTS_A_DAY);
    return (b->sweep_from || is_older(pr, b->swept_at, days < SWEEP_DAYS_MAX ? days : SWEEP_DAYS_MAX)) &&
           protection_has_expired(pr->cloud->services->targets, 0, pr->cloud->env) &&
           control_backup_time(pr->cloud, b->target, &stored_s) == 0 &&
           stored_s * PROTECTION_SECOND_US > b->saved_at - b->saved_at % PROTECTION_DAY_US;
}

static bool set_swept(struct protection *pr, void *record, const void *arg, struct arena *arena)
{
    Rs__ProtectedBucket *b = record;
    const Rs__ProtectedBucket *swept = arg;

    (void)pr, (void)arena;
    b->swept_at = swept->swept_at;
    b->sweep_from = swept->sweep_from;
    b->loss_seen_at = swept->loss_seen_at;
    return b->id[0];
}

/* A lost part of an index stops the sweeps while its snapshot is listed. A check of presence marks it, so health tells.
 * What was sent after the last good backup began is in no snapshot yet, and the next one may need it. */
WAITS static void sweep(struct series_job *job, const struct bucket_series *series, Rs__ProtectedBucket *b,
                        struct arena *arena)
{
    struct protection *pr = job->pr;
    struct error why = {0};

    b->swept_at = protection_now_us(pr);
    int64_t judged_at = b->current_at < b->swept_at ? b->current_at : b->swept_at;
    int rc = bucket_backup_sweep(series, (uint64_t)(judged_at - SWEEP_AGE_DAYS * PROTECTION_DAY_US),
                                 &b->sweep_from, &why);
    b->loss_seen_at = rc == -E_CORRUPT ? protection_now_us(pr) : b->loss_seen_at;
    b->sweep_from = rc == -E_CORRUPT ? 0 : b->sweep_from;
    if (rc == -E_CORRUPT)
        log_warn("protection.not_swept", "series=%s why=\"%s\"", b->id, why.text);
    else if (rc)
        warn(b, arena, "its old backups cannot be deleted", why.text);
    if (!b->warning[0]) /* The backup that follows may not come to store the record. */
        (void)series_job_edit(job, set_swept, b);
}

static bool is_still_covered(void *ctx, const Rs__ProtectedBucket *b)
{
    struct protection *pr = ((struct series_job *)ctx)->pr;
    const struct mirror_record *record = mirror_get(&pr->mirror, PROTECTED_BUCKET, b->id);

    return record && is_covered(pr, PROTECTED_BUCKET_OF(record));
}

static bool set_draft(struct protection *pr, void *record, const void *draft, struct arena *arena)
{
    Rs__ProtectedBucket *b = record;

    (void)pr, (void)arena;
    b->basis = (Rs__BucketBase *)draft;
    b->failure = "";
    return b->id[0];
}

WAITS static int keep_draft(void *job, const Rs__BucketBase *draft)
{
    return series_job_edit(job, set_draft, draft);
}

static bool others_wait(void *job)
{
    return series_job_others_wait(job);
}

/* Restored records may name what a later sweep has deleted, and a target that has moved may have only a part. */
static bool doubts_target(struct protection *pr, const Rs__ProtectedBucket *b)
{
    const Rs__ProtectionPlan *plan = protection_plan(pr, b->project_id);
    int64_t sent_after = b->n_snapshots ? b->current_at : b->wanted_at;

    return target_rolled_back_at(pr->cloud->services->targets) > sent_after ||
           (plan && plan->moved_at > sent_after);
}

static struct bucket_catalog catalog_of(const struct series_job *job, const Rs__ProtectedBucket *b)
{
    struct cloud *cloud = job->pr->cloud;

    return (struct bucket_catalog){cloud->control, cloud->services->targets, b->target, &job->lock};
}

static struct bucket_series series_of(const struct series_job *job, const Rs__ProtectedBucket *b)
{
    struct cloud *cloud = job->pr->cloud;

    return (struct bucket_series){cloud->services->objects, cloud->services->targets, b, &job->lock};
}

WAITS static int back_up(struct series_job *job, Rs__ProtectedBucket *b, struct container *c,
                         struct arena *arena, struct error *err)
{
    struct protection *pr = job->pr;
    const struct bucket_series series = series_of(job, b);
    const Rs__ProtectionPlan *plan = protection_plan(pr, b->project_id);
    bool thorough = (plan && plan->requested_at > b->current_at) || is_older(pr, b->current_at, 1);
    struct bucket_saver saver = {
        .left_out = slice_str(slice_is(c->name, STAGING_CONTAINER) ? STAGING_PREFIX : ""),
        .is_wanted = is_still_covered,
        .keep_draft = keep_draft,
        .others_wait = others_wait,
        .ctx = job,
        .kms = cluster_at_least(pr->cloud, RELEASE_0_6) ? pr->cloud->services->kms : NULL,
        .lists_all = is_older(pr, b->listed_at, LIST_ALL_DAYS) && !bucket_backup_has_draft(b),
        .doubts_target = doubts_target(pr, b)};
    bool daily = is_older(pr, b->locked_at, 1) || b->warning[0];
    int64_t began = protection_now_us(pr);
    struct bucket_saved saved;
    struct error why = {0};

    b->swept_at = b->warning[0] ? 0 : b->swept_at; /* What has failed is tried again. */
    b->swept_at = b->n_snapshots ? b->swept_at : began;
    b->warning = "";
    if (may_sweep(pr, b))
        sweep(job, &series, b, arena);
    int rc = read_mark(pr, c, &b->mark, err);
    if (rc == 0)
        rc = list_changed(pr, b, thorough, arena, &saver);
    if (rc == 0)
        rc = bucket_backup_save(&series, c, &saver, arena, &saved, err);
    if (rc || (rc = add_snapshot(pr, b, &saved, began, arena, err)) != 0)
        return rc;
    if (saved.repaired)
        log_warn("protection.repaired", "series=%s objects=%llu", b->id, (unsigned long long)saved.repaired);
    if (b->failure[0] || saved.resent) /* What was sent again has only the target's default lock. */
        b->locked_snapshot = pb_data(SLICE_NONE);
    if (daily) {
        uint64_t until_us = (uint64_t)b->locked_until;
        int locked = bucket_backup_lock(&series, &until_us, &why);

        b->loss_seen_at = locked == -E_CORRUPT ? protection_now_us(pr) : b->loss_seen_at;
        if (locked)
            warn(b, arena, "the Object Lock of its backup cannot be extended", why.text);
        b->locked_until = (int64_t)until_us;
        b->locked_at = began;
        b->locked_snapshot = b->snapshots[0]->id;
    }
    if (saved.cuts_broke && !b->snapshots[0]->consistent) /* Last, so that no other warning replaces it. */
        warn(b, arena, "its newest backup is not from one moment, and may lack renamed objects",
             "see row.cut_broken in the logs");
    int64_t first_at = b->wanted_at && b->wanted_at < began ? b->wanted_at : began;
    if (b->verified_at == 0) /* The first backup shares what the target has, without reading it. */
        b->verified_at =
            saved.oldest_us && saved.oldest_us < (uint64_t)first_at ? (int64_t)saved.oldest_us : first_at;
    b->current_at = began;
    b->listed_at = is_older(pr, b->listed_at, LIST_ALL_DAYS) ? began : b->listed_at;
    b->basis->saved_at = b->saved_at = protection_now_us(pr);
    b->next_at = b->saved_at + APART_S * PROTECTION_SECOND_US + (b->saved_at - began) * APART_SHARE;
    const struct bucket_catalog catalog = catalog_of(job, b);
    bool may_lack_copy = saved.resent || saver.doubts_target; /* The target has lost objects, or has moved. */
    if (daily || may_lack_copy || b->snapshots[0]->taken_at == began)
        rc = bucket_catalog_put(&catalog, b, err);
    return task_cancelled() ? -ECANCELED : rc;
}

static bool set_backed_up(struct protection *pr, void *record, const void *arg, struct arena *arena)
{
    Rs__ProtectedBucket *b = record;
    const Rs__ProtectedBucket stored = *b;

    (void)arena;
    if (stored.erased)
        return true;
    *b = *(const Rs__ProtectedBucket *)arg;
    const Rs__ProtectionPlan *plan = protection_plan(pr, b->project_id);
    bool owes = !protection_keep_findings(pr, b, &stored) || (plan && plan->requested_at > b->current_at);
    b->gone_at = stored.gone_at;
    b->superseded = stored.superseded;
    b->failure = "";
    b->wanted_at = !b->gone_at && owes ? protection_now_us(pr) : 0;
    return true;
}

static bool set_failure(struct protection *pr, void *record, const void *why, struct arena *arena)
{
    Rs__ProtectedBucket *b = record;

    (void)pr;
    if (b->failure[0] == '\0') /* Any change of the record would end the agent's pause. */
        b->failure = protection_text(arena, slice_str(why));
    return b->id[0];
}

WAITS static int expire(struct series_job *job, Rs__ProtectedBucket *b, struct error *err)
{
    struct protection *pr = job->pr;
    const struct bucket_series series = series_of(job, b);
    uint64_t before_us = b->erased ? UINT64_MAX : (uint64_t)(b->gone_at + PROTECTION_DAY_US);

    assert(b->erased || (b->gone_at && !b->absent));
    while (b->n_snapshots && !b->erased)
        if (protection_snapshot_is_being_restored(pr, b->snapshots[b->n_snapshots - 1]) ||
            !bucket_snapshot_drop(pr->cloud->env, b, b->n_snapshots - 1))
            return 0; /* Each scan wakes the agent again. */
    b->n_snapshots = 0;
    int rc = target_own(pr->cloud->services->targets, b->target, TARGET_TAKE_NEVER, err);
    const struct bucket_catalog catalog = catalog_of(job, b);
    if (rc == 0)
        rc = bucket_catalog_delete(&catalog, b->id, err);
    uint32_t left_from = 0;
    if (rc == 0)
        rc = bucket_backup_sweep(&series, before_us, &left_from, err);
    assert(left_from == 0);
    if (rc && rc != -ENODEV && rc != -EEXIST) /* With those two, the objects are no longer this cloud's. */
        return rc;
    return series_job_edit(job, NULL, NULL);
}

WAITS static int work(struct series_job *job, Rs__ProtectedBucket *b, struct arena *arena, struct error *err)
{
    struct protection *pr = job->pr;
    struct container *c = NULL;

    task_set_job(FLOW_JOB_BACKUP, FLOW_BACKGROUND);
    task_set_flow(flow_for_subject(pr->cloud->env, task_flow(), slice_str(b->project_id), FLOW_SUBJECT_BUCKET,
                                   pb_slice(b->name)));
    if (b->gone_at || b->erased)
        return expire(job, b, err);
    int rc = open_container(pr, b, arena, &c, err);
    if (rc == 0 && c == NULL)
        return series_job_edit(job, set_gone, NULL);
    if (rc == 0)
        rc = target_own(pr->cloud->services->targets, b->target, TARGET_TAKE_FREE, err);
    if (rc == 0)
        rc = back_up(job, b, c, arena, err);
    container_unref(c);
    if (rc == -EINPROGRESS) /* The record still wants a backup, so the agent queues it again. */
        return 0;
    return rc ? rc : series_job_edit(job, set_backed_up, b);
}

int protection_bucket_work(struct series_job *job, struct arena *arena, struct error *err)
{
    struct protection *pr = job->pr;
    const struct mirror_record *record = mirror_get(&pr->mirror, PROTECTED_BUCKET, job->lock.name);

    assert(record);
    /* First, because a new backup replaces the series' copy in the catalog. */
    int rc = protection_merge_series(job, PROTECTED_BUCKET_OF(record)->target, err);
    record = mirror_get(&pr->mirror, PROTECTED_BUCKET, job->lock.name);
    if (record == NULL || !protection_bucket_is_due(pr, PROTECTED_BUCKET_OF(record)))
        return 0;
    Rs__ProtectedBucket *b = record_copy(arena, record->message);
    if (b)
        progress_begin(pr->cloud->env, "backup", "bucket %s", protection_bucket_name(arena, b));
    if (rc == 0)
        rc = b ? work(job, b, arena, err) : -ENOMEM;
    progress_end(0, NULL, 0); /* Health has 'unprotected' for failures. */
    if (rc && b && rc != -ECANCELED)
        series_job_edit(job, set_failure, err->text[0] ? err->text : error_text(rc));
    return rc;
}

/* --- What operators are told. --- */

static void visit_bucket(struct protection *pr, const Rs__ProtectedBucket *b, struct arena *arena,
                         protection_visit visit, void *ctx)
{
    struct protected_item item = {.kind = "bucket",
                                  .id = "",
                                  .name = protection_bucket_name(arena, b),
                                  .project = b->project_id,
                                  .saved_at = b->current_at,
                                  .working = b->wanted_at != 0,
                                  .failure = b->failure[0] ? b->failure : b->warning};

    if (!item.failure[0] && b->n_snapshots && b->snapshots[0]->damaged_at)
        item.failure = "its newest backup is damaged";
    if (!b->failure[0] && b->wanted_at &&
        protection_now_us(pr) - b->wanted_at > BEHIND_S * PROTECTION_SECOND_US)
        item.failure = "its changes have waited for a backup for over 6 hours";
    visit(ctx, &item);
}

/* Protection made this container in every project up to release 0.5. While it is empty, it is nobody's data. */
static bool is_idle_staging(const Rs__ProtectedBucket *b)
{
    return slice_is(pb_slice(b->name), STAGING_CONTAINER) && b->n_snapshots &&
           b->snapshots[0]->objects == 0 && !b->wanted_at && !b->failure[0];
}

void protection_each_bucket(struct protection *pr, protection_visit visit, void *ctx)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (const struct mirror_record *r = pr->mirror.first[PROTECTED_BUCKET]; r; r = r->after) {
        if (is_followed(pr, PROTECTED_BUCKET_OF(r)) && !is_idle_staging(PROTECTED_BUCKET_OF(r)))
            visit_bucket(pr, PROTECTED_BUCKET_OF(r), &arena, visit, ctx);
        arena_reset(&arena);
    }
    arena_done(&arena);
    for (const struct mirror_record *r = pr->mirror.first[PROTECTED_ACCOUNT]; r; r = r->after) {
        const Rs__ProtectedAccount *a = PROTECTED_ACCOUNT_OF(r);

        if (protection_plan(pr, a->id) ? a->failure[0] != '\0' : a->unprotected)
            visit(ctx, &(struct protected_item){"buckets", "", "", a->id, 0, false, a->failure});
    }
}
