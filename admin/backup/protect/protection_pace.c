/* admin/backup/protect/protection_pace.c - whether the backups to each target keep up, and how long a recovery would take. */
#include <stdio.h>

#include "admin/backup/protect/protection_private.h"
#include "base/json.h"
#include "proxy/block/api/backups.h"
#include "proxy/backup/target/usage.h"

enum { HOUR_S = 3600, BUCKET_INTERVAL_MIN_S = HOUR_S };

struct pace {
    struct protection *pr;
    const char *target;
    uint64_t recovery_bytes;
    uint32_t behind;               /* Disks and buckets. */
    int64_t slowest_s, interval_s; /* The longest backup of those, and the time that it had. */
};

/* 'interval_min_s' applies beside the plan's interval. */
static void count_duration(struct pace *pace, const char *project, int64_t duration_us,
                           int64_t interval_min_s)
{
    const Rs__ProtectionPlan *plan = protection_plan(pace->pr, project);
    int64_t seconds = duration_us / PROTECTION_SECOND_US;

    if (plan == NULL || strcmp(plan->target, pace->target) != 0 || seconds <= plan->interval_s ||
        seconds <= interval_min_s)
        return;
    pace->behind++;
    if (seconds <= pace->slowest_s)
        return;
    pace->slowest_s = seconds;
    pace->interval_s = plan->interval_s;
}

/* --- Disks. --- */

/* A full backup counts only while it runs, since the next one sends less. A failure has a warning of its own. */
static int64_t measure_backup(const Rs__CinderBackup *b, int64_t now)
{
    if (b == NULL || b->fail_reason[0])
        return 0;
    if (strcmp(b->status, "creating") == 0)
        return now - b->created_at;
    int64_t took = b->finished_at - b->created_at;
    /* A disk that got no later backup for as long is gone, or no longer waits. */
    return b->parent_id[0] && b->finished_at && now - b->finished_at < 2 * took ? took : 0;
}

static const Rs__CinderBackup *find_backup(const struct mirror *cinder, const json_t *ids, const char *disk)
{
    const struct mirror_record *record =
        mirror_get(cinder, mirror_kind_of(cinder, "backup/"), json_text_of(ids, disk));

    return record ? MIRROR_MESSAGE(record, Rs__CinderBackup) : NULL;
}

static void add_disks(struct pace *pace)
{
    const struct mirror *cinder = &cinder_rest(pace->pr->cloud->services->cinder)->mirror;
    json_t *newest = json_object(), *running = json_object(); /* Backups' IDs by disk. */
    int64_t now = protection_now_us(pace->pr);

    MIRROR_EACH_BY(r, cinder, mirror_kind_of(cinder, "backup/"), "target", pace->target) {
        const Rs__CinderBackup *b = MIRROR_MESSAGE(r, Rs__CinderBackup);
        json_t *ids = strcmp(b->status, "creating") == 0 ? running : newest;
        const Rs__CinderBackup *other = find_backup(cinder, ids, b->volume_id);

        if (b->protection && rest_is_word("available restoring creating", slice_str(b->status)) &&
            (other == NULL || other->data_timestamp < b->data_timestamp))
            json_object_set_new(ids, b->volume_id, json_string(b->id));
    }
    json_object_update_missing(newest, running); /* First backups. */
    for (void *at = json_object_iter(newest); at; at = json_object_iter_next(newest, at)) {
        const char *disk = json_object_iter_key(at);
        const Rs__CinderBackup *b = find_backup(cinder, newest, disk);

        if (b == NULL || !(b->own_disk || mirror_get(cinder, mirror_kind_of(cinder, "volume/"), disk)))
            continue;
        int64_t last_us = measure_backup(b, now),
                next_us = measure_backup(find_backup(cinder, running, disk), now);
        if (strcmp(b->status, "creating") != 0)
            pace->recovery_bytes += cinder_backup_needed_bytes(b);
        count_duration(pace, b->project_id, last_us > next_us ? last_us : next_us, 0);
    }
    json_decref(newest);
    json_decref(running);
}

/* --- Buckets. --- */

static void add_buckets(struct pace *pace)
{
    MIRROR_EACH_BY(r, &pace->pr->mirror, PROTECTED_BUCKET, "target", pace->target) {
        const Rs__ProtectedBucket *b = PROTECTED_BUCKET_OF(r);

        if (b->erased || b->gone_at || b->absent || b->superseded)
            continue;
        pace->recovery_bytes += b->n_snapshots ? b->snapshots[0]->bytes : 0;
        /* Changes during a long first backup have waited for no fault of the link. */
        int64_t since = b->wanted_at > b->saved_at ? b->wanted_at : b->saved_at;
        if (b->wanted_at && !b->failure[0])
            count_duration(pace, b->project_id, protection_now_us(pace->pr) - since, BUCKET_INTERVAL_MIN_S);
    }
}

/* --- What operators are told. --- */

static bool has_plan(const struct protection *pr, const char *target)
{
    for (const struct mirror_record *r = pr->mirror.first[PLAN]; r; r = r->after)
        if (strcmp(PLAN_OF(r)->target, target) == 0)
            return true;
    return false;
}

static struct pace measure_pace(struct protection *pr, const char *target)
{
    struct pace pace = {.pr = pr, .target = target};

    assert(task_loop() == 0);
    add_disks(&pace);
    add_buckets(&pace);
    return pace;
}

/* 0: not known. */
static uint64_t estimate_rate(struct targets *targets, const Rs__Target *target)
{
    uint64_t best = target_usage_of(targets, target->name).best_bytes_per_s;

    return target->bytes_per_s && target->bytes_per_s < best ? target->bytes_per_s : best;
}

json_t *protection_describe_targets(struct protection *pr)
{
    struct targets *targets = pr->cloud->services->targets;
    json_t *list = json_array();

    for (const Rs__Target *t = target_next(targets, NULL); t; t = target_next(targets, t->name)) {
        if (!has_plan(pr, t->name))
            continue;
        struct pace pace = measure_pace(pr, t->name);
        json_int_t rate = (json_int_t)estimate_rate(targets, t), bytes = (json_int_t)pace.recovery_bytes;

        json_array_append_new(
            list, json_pack("{s:s, s:I, s:o?, s:o?, s:i, s:I}", "name", t->name, "recovery_bytes", bytes,
                            "bytes_per_s", rate ? json_integer(rate) : NULL, "recovery_seconds",
                            rate ? json_integer(bytes / rate + 1) : NULL, "behind", (int)pace.behind,
                            "slowest_seconds", (json_int_t)pace.slowest_s));
    }
    return list;
}

void protection_add_pace_troubles(struct protection *pr, json_t *troubles)
{
    struct targets *targets = pr->cloud->services->targets;

    for (const Rs__Target *t = target_next(targets, NULL); t; t = target_next(targets, t->name)) {
        struct pace pace = has_plan(pr, t->name) ? measure_pace(pr, t->name) : (struct pace){0};
        char recovery[128] = "";

        if (pace.behind == 0)
            continue;
        double rate = (double)estimate_rate(targets, t);
        if (rate > 0)
            snprintf(recovery, sizeof recovery, "; at %.2f MiB/s, a full recovery would take %.1f hours",
                     rate / (1 << 20), (double)pace.recovery_bytes / rate / HOUR_S);
        json_t *cause = json_sprintf(
            "target %s does not keep up with the changes of %u disks and buckets: a backup takes "
            "%.1f hours, and one is due every %.1f%s",
            t->name, pace.behind, (double)pace.slowest_s / HOUR_S, (double)pace.interval_s / HOUR_S,
            recovery);
        const char *fix = t->bytes_per_s ? "raise the limit with 'ringstack target set NAME --limit RATE', "
                                           "then run 'ringstack protect now'"
                                         : "get a faster link, or back up less often with 'ringstack protect "
                                           "start TARGET --all --every INTERVAL'";
        json_array_append_new(troubles,
                              json_pack("{s:i, s:s, s:s, s:o, s:s}", "kind", BACKUP_BEHIND, "subject_kind",
                                        "target", "subject_id", t->name, "cause", cause, "fix", fix));
    }
}
