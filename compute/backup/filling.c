/* Finds the new and the empty sources that were filled after their newest point; see protection.h.
 *
 * Protection backs a source up as soon as it exists, which is before it has the data that it was made for. Such a point
 * is "outgrown": it does not count as protection, and another run follows when the writes have paused. */
#include <xxhash.h>

#include "compute/backup/private.h"
#include "compute/backup/protection.h"
#include "control/mirror.h"
#include "proto/cinder.pb-c.h"
#include "proto/cinder_backup.pb-c.h"
#include "proxy/block/disk/usage.h"
#include "storage/row/shard_watch.h"

#define QUIET_US (INT64_C(20) * 1000000)     /* Without many writes; then the run begins. */
#define WAIT_US_MAX (INT64_C(600) * 1000000) /* For that quiet. */

enum {
    FILLS_MAX = 12,                  /* After so many extra runs in a row, a source is no longer new. */
    EMPTY_LINKS_MAX = 64,            /* Earlier backups that are looked at to see that one is empty. */
    GROWTH_PART = 4,                 /* A new disk outgrows a point by this fraction of the point's data, */
    GROWTH_BYTES_MAX = 256 << 20,    /* or by so many bytes. */
    REQUESTED_GROWTH_MIN = 16 << 20, /* Fewer bytes do not outgrow a point that an operator asked for. */
    QUIET_BYTES = 1 << 20,
    FILL_ARENA = 16 * 1024 * 1024
};
#define COUNTED_BYTES_MAX (UINT64_C(64) << 30) /* More is worth a run even while the writes go on. */

struct search {
    struct recovery *recovery;
    struct protection_plans plans;
    const struct shard_watch *watch;
};

struct comparison {
    struct recovery *recovery;
    const Rs__RecoverySchedule *schedule;
    const Rs__RecoveryPoint *point;
    int64_t requested_at;         /* Of the plan. */
    bool watched, outgrown, open; /* True of some disk. */
    uint64_t written_bytes;
};

static const ProtobufCMessage *cinder_record(const struct recovery *recovery, const char *prefix,
                                             const char *id)
{
    const struct mirror *mirror = &cinder_rest(recovery->nova->options.cinder)->mirror;
    const struct mirror_record *record = mirror_get(mirror, mirror_kind_of(mirror, prefix), id);

    return record ? record->message : NULL;
}

/* Since when the disk is new; 0: it is not. Each filling begins its day anew. */
static int64_t new_since(const struct comparison *c, const char *disk_id)
{
    const Rs__RecoverySchedule *s = c->schedule;
    const struct mirror_record *server = mirror_get(&c->recovery->nova->rest.mirror, SERVER, s->source_id);
    const Rs__CinderVolume *volume = (const Rs__CinderVolume *)cinder_record(c->recovery, "volume/", disk_id);
    int64_t day_ago = recovery_now_us(c->recovery) - PROTECTION_DAY_US,
            since = server ? SERVER_OF(server)->created_at : 0;

    if (s->filled_at > day_ago && s->fills >= FILLS_MAX)
        return 0;
    if (volume)
        since = volume->created_at;
    if (s->filled_at > since)
        since = s->filled_at;
    return since > day_ago ? since : 0;
}

/* How much a disk may get before it has outgrown a point that holds some of its data. */
static uint64_t allowed_growth(const struct comparison *c, int64_t since, uint64_t held_bytes)
{
    uint64_t bytes =
        held_bytes / GROWTH_PART < GROWTH_BYTES_MAX ? held_bytes / GROWTH_PART : GROWTH_BYTES_MAX;

    if (since > c->requested_at)
        return c->point->run == 1 ? 0 : bytes;
    if (recovery_now_us(c->recovery) - c->point->updated_at <
        QUIET_US) /* The operator's command has to see its point count. */
        return UINT64_MAX;
    return bytes > REQUESTED_GROWTH_MIN ? bytes : REQUESTED_GROWTH_MIN;
}

static const Rs__RecoveryPoint *newest_point(const struct recovery *recovery, const Rs__RecoverySchedule *s)
{
    const Rs__RecoveryPoint *newest = NULL;

    MIRROR_EACH_BY(r, &recovery->rest.mirror, POINT, "source_id", s->source_id) {
        const Rs__RecoveryPoint *point = POINT_OF(r);

        if ((!newest || point->taken_at > newest->taken_at) && text_is(point->target, s->target) &&
            text_is(point_status(recovery, point), "available"))
            newest = point;
    }
    return newest;
}

/* For a backup whose snapshot the disk lacks, as after a recovery. */
static bool is_known_empty(const struct recovery *recovery, const char *backup_id)
{
    for (int links = 0; links < EMPTY_LINKS_MAX; links++) {
        const Rs__CinderBackup *b = (const Rs__CinderBackup *)cinder_record(recovery, "backup/", backup_id);

        if (b == NULL || b->stored_bytes)
            return false;
        if (slice_starts(slice_str(b->prefix), slice_str(b->id))) /* The first of a series is a full one. */
            return true;
        backup_id = b->parent_id;
    }
    return false;
}

WAITS static int count_data(struct recovery *recovery, const struct disk_count *count, uint64_t *ret_bytes)
{
    return disk_count_data(recovery->nova->options.disks, count,
                           env_now(recovery->rest.env) + STEP_MS * NS_PER_MS, ret_bytes, &(struct error){0});
}

/* A disk keeps the snapshot of its newest backup, under that backup's ID. */
WAITS static int compare_disk(struct comparison *c, const Rs__RecoveryPart *part)
{
    const struct disk_id disk = disk_id_of(part->disk_id), snapshot = disk_id_of(part->id);
    int64_t since = new_since(c, part->disk_id);
    const struct disk_count held = {disk, &snapshot, NULL,
                                    since ? (uint64_t)GROWTH_BYTES_MAX * GROWTH_PART : 1};
    uint64_t held_bytes = 0, written_bytes = 0;
    int rc = is_known_empty(c->recovery, part->id) ? 0 : count_data(c->recovery, &held, &held_bytes);

    if (rc || (held_bytes && !since))
        return rc == -ENOENT ? 0 : rc;
    struct disk_usage usage;
    rc = disk_usage(c->recovery->nova->options.disks, &disk,
                    env_now(c->recovery->rest.env) + STEP_MS * NS_PER_MS, &usage, NULL);
    c->open |= rc != 0 || !usage.closed;
    rc = count_data(c->recovery,
                    &(struct disk_count){disk, NULL, held_bytes ? &snapshot : NULL, COUNTED_BYTES_MAX},
                    &written_bytes);
    c->watched = true;
    c->written_bytes += written_bytes;
    c->outgrown |= written_bytes > (held_bytes ? allowed_growth(c, since, held_bytes) : 0);
    return rc == -ENOENT ? 0 : rc;
}

/* False: the schedule stays as it is. */
static bool apply_comparison(Rs__RecoverySchedule *s, const struct comparison *c, int64_t taken_at,
                             int64_t now_us)
{
    if (!c->watched) {
        s->settled_point = taken_at;
        return true;
    }
    if (!c->outgrown)
        return false;
    if (s->outgrown_point != taken_at) {
        s->outgrown_point = taken_at;
        s->fills = now_us - s->filled_at < PROTECTION_DAY_US ? s->fills + 1 : 1;
        s->filled_at = now_us;
    } else if (c->written_bytes < s->filled_bytes + QUIET_BYTES || now_us - s->filled_at > WAIT_US_MAX) {
        return false;
    }
    s->filled_bytes = c->written_bytes;
    s->fill_run_at = now_us + QUIET_US;
    return true;
}

/* What a comparison rests on, beside the disks. Time alone only makes a disk less new. */
static json_int_t hash_inputs(const struct mirror_record *schedule, const Rs__RecoveryPoint *point,
                              const Rs__ProtectionPlan *plan)
{
    const int64_t words[] = {(int64_t)schedule->mod_revision, point->taken_at, point->updated_at,
                             plan->requested_at};

    return (json_int_t)XXH3_64bits(words, sizeof words);
}

static bool is_still_unfilled(const struct search *search, const char *id, json_int_t inputs,
                              const Rs__RecoveryPoint *point)
{
    const json_t *last = json_object_get(search->recovery->unfilled, id);
    uint64_t stamp = (uint64_t)json_integer_value(json_array_get(last, 1));

    if (last == NULL || json_integer_value(json_array_get(last, 0)) != inputs)
        return false;
    for (size_t i = 0; i < point->n_parts; i++) {
        const struct disk_id disk = disk_id_of(point->parts[i]->disk_id);

        if (shard_watch_changed(search->watch, disk.bytes, stamp))
            return false;
    }
    return true;
}

/* The point to compare the source's disks with. NULL: there is none, or no need. */
static const Rs__RecoveryPoint *find_point_to_compare(const struct search *search,
                                                      const struct mirror_record *schedule)
{
    const Rs__RecoverySchedule *s = SCHEDULE_OF(schedule);
    const Rs__ProtectionPlan *plan = search->plans.of(search->plans.ctx, s->project_id);
    const Rs__RecoveryPoint *point = plan ? newest_point(search->recovery, s) : NULL;

    if (point == NULL || point->taken_at == s->settled_point ||
        is_still_unfilled(search, s->id, hash_inputs(schedule, point, plan), point))
        return NULL;
    return point;
}

/* A failure leaves the source to the next call. */
WAITS static void compare_source(const struct search *search, const char *id, struct arena *arena)
{
    struct recovery *recovery = search->recovery;
    const struct mirror_record *record = mirror_get(&recovery->rest.mirror, SCHEDULE, id);
    const Rs__RecoveryPoint *point = record ? find_point_to_compare(search, record) : NULL;
    Rs__RecoverySchedule *s = point ? record_copy(arena, record->message) : NULL;
    struct txn txn;

    if (s == NULL || (point = record_copy(arena, &point->base)) == NULL)
        return;
    const Rs__ProtectionPlan *plan = search->plans.of(search->plans.ctx, s->project_id);
    json_int_t inputs = hash_inputs(record, point, plan),
               stamp = (json_int_t)shard_watch_stamp(search->watch);
    bool is_fresh = recovery_now_us(recovery) - point->updated_at < QUIET_US; /* See allowed_growth(). */
    struct comparison c = {
        .recovery = recovery, .schedule = s, .point = point, .requested_at = plan->requested_at};
    for (size_t i = 0; i < point->n_parts; i++)
        if (compare_disk(&c, point->parts[i]) != 0)
            return;
    if (c.watched && !c.outgrown && !c.open && !is_fresh)
        json_object_set_new(recovery->unfilled, id, json_pack("[I, I]", inputs, stamp));
    txn_begin(&txn, &recovery->rest.mirror, arena);
    s = txn_edit(&txn, SCHEDULE, id);
    if (s == NULL || s->outgrown_point > point->taken_at ||
        !apply_comparison(s, &c, point->taken_at, recovery_now_us(recovery)))
        return;
    if (s->fills >
        FILLS_MAX) /* A disk that is emptied and filled again and again gets one extra run a day. */
        s->fill_run_at = s->extra_run_at + PROTECTION_DAY_US;
    txn_set(&txn, SCHEDULE, id, &s->base);
    (void)txn_commit(&txn);
}

void recovery_find_filled(struct recovery *recovery, struct protection_plans plans,
                          const struct shard_watch *watch, int64_t until)
{
    const struct search search = {recovery, plans, watch};
    size_t schedules = 0;
    json_t *ids = json_array();
    struct arena arena;

    for (const struct mirror_record *r = recovery->rest.mirror.first[SCHEDULE]; r; r = r->after, schedules++)
        if (SCHEDULE_OF(r)->protection && SCHEDULE_OF(r)->enabled && find_point_to_compare(&search, r))
            json_array_append_new(ids, json_string(SCHEDULE_OF(r)->id));
    if (json_object_size(recovery->unfilled) > 2 * schedules) /* Most have been deleted. */
        json_object_clear(recovery->unfilled);
    arena_init(&arena, FILL_ARENA);
    for (size_t i = 0; i < json_array_size(ids) && env_now(recovery->rest.env) < until && !task_cancelled();
         i++) {
        compare_source(&search, json_string_value(json_array_get(ids, i)), &arena);
        arena_reset(&arena);
    }
    arena_done(&arena);
    json_decref(ids);
}

bool recovery_point_is_outgrown(const struct recovery *recovery, const char *point_id)
{
    const struct mirror_record *point = mirror_get(&recovery->rest.mirror, POINT, point_id);
    const struct mirror_record *schedule =
        point ? mirror_get(&recovery->rest.mirror, SCHEDULE, POINT_OF(point)->source_id) : NULL;

    return schedule && SCHEDULE_OF(schedule)->outgrown_point == POINT_OF(point)->taken_at;
}
