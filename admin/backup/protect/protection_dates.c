/* admin/backup/protect/protection_dates.c - which snapshots of a bucket are kept, and until when (proxy/backup/target/keep_until.h). */
#include "base/bytes.h"
#include "admin/backup/protect/protection_private.h"
#include "compute/backup/calendar.h"
#include "compute/backup/restore.h"
#include "compute/backup/retention.h"
#include "control/sealed_dump.h"
#include "proxy/backup/bucket/bucket_backup.h"
#include "proxy/backup/bucket/segments.h"
#include "proxy/kms/deleted.h"
#include "proxy/backup/target/keep_until.h"

enum {
    KEEP_DAYS = 30,       /* As the backups of the control store, which lead to them. */
    LASTING_MAX = 1000,   /* In a longer list, a snapshot that was asked for is kept like any other. */
    SNAPSHOTS_MAX = 4000, /* So that the record fits a transaction. */
};

#define KEEP_DAYS_US (KEEP_DAYS * PROTECTION_DAY_US)
#define KEEP_EACH_US (SEALED_DUMPS_KEEP_HOURS * PROTECTION_SECOND_US * CALENDAR_HOUR_S)

/* A bucket can return to an earlier state, whose snapshot then has the same ID. */
void protection_name_snapshot(const Rs__BucketSnapshotRef *ref, char ret[UUID_TEXT_MAX])
{
    uint8_t id[UUID_BYTES] = {0};

    if (ref->id.len == sizeof id)
        memcpy(id, ref->id.data, sizeof id);
    put_u64be(id + 8, get_u64be(id + 8) ^ (uint64_t)ref->taken_at);
    uuid_text(id, ret);
}

bool protection_snapshot_is_being_restored(struct protection *pr, const Rs__BucketSnapshotRef *ref)
{
    char id[UUID_TEXT_MAX];

    protection_name_snapshot(ref, id);
    return point_is_being_restored(&recovery_rest(pr->cloud->services->recovery)->mirror, id);
}

void protection_date_snapshots(struct protection *pr, Rs__ProtectedBucket *b)
{
    int64_t rolled_back_at = target_rolled_back_at(pr->cloud->services->targets);

    for (size_t i = 0; i < b->n_snapshots; i++) {
        int64_t *keep_until = &b->snapshots[i]->keep_until;

        if (*keep_until == 0) /* Of release 0.4. */
            *keep_until = protection_now_us(pr) + KEEP_DAYS_US;
        if (b->snapshots[i]->taken_at < rolled_back_at) /* The lost records may have had a later date. */
            keep_until_extend(keep_until, rolled_back_at + KEEP_DAYS_US);
        if (b->gone_at)
            keep_until_extend(keep_until, b->gone_at + PROTECTION_KEEP_DELETED_DAYS * PROTECTION_DAY_US);
    }
}

/* The span counts from the replacement, since a snapshot of a quiet bucket is its state until then. */
static void date_replaced(Rs__BucketSnapshotRef *old, int64_t now_us, bool lasting)
{
    static const int64_t keep[KEEP_RULES] = {
        [KEEP_HOURLY] = SEALED_DUMPS_KEEP_HOURLY_HOURS, [KEEP_DAILY] = KEEP_DAYS};
    int64_t span_s =
        retention_closing_span_s(keep, old->taken_at / PROTECTION_SECOND_US, now_us / PROTECTION_SECOND_US);

    keep_until_extend(&old->keep_until, now_us + span_s * PROTECTION_SECOND_US);
    keep_until_extend(&old->keep_until, now_us + (lasting ? KEEP_DAYS_US : KEEP_EACH_US));
}

/* The rules count snapshots and not time, so a bucket that seldom changes keeps some past their dates. */
static int prune_snapshots(struct protection *pr, Rs__ProtectedBucket *b, struct arena *arena)
{
    static const int64_t keep[KEEP_RULES] = {
        [KEEP_LAST] = SEALED_DUMPS_LATEST, [KEEP_HOURLY] = SEALED_DUMPS_HOURS, [KEEP_DAILY] = KEEP_DAYS};
    uint32_t count = (uint32_t)b->n_snapshots;
    struct retention_point *points = arena_array(arena, struct retention_point, count);

    if (points == NULL)
        return -ENOMEM;
    for (uint32_t i = 0; i < count; i++)
        points[i] = (struct retention_point){.time_s = b->snapshots[i]->taken_at / PROTECTION_SECOND_US};
    retention_mark(keep, points, count);
    assert(points[0].keep);
    while (count-- > 0)
        if (!points[count].keep && !protection_snapshot_is_being_restored(pr, b->snapshots[count]))
            bucket_snapshot_drop(pr->cloud->env, b, count);
    return 0;
}

int protection_add_snapshot(struct protection *pr, Rs__ProtectedBucket *b, Rs__BucketSnapshotRef *ref,
                            struct arena *arena, struct error *err)
{
    const Rs__ProtectionPlan *plan = protection_plan(pr, b->project_id);
    bool requested = plan && plan->requested_at > b->current_at;
    bool lasting = requested && b->n_snapshots < LASTING_MAX;
    int64_t now_us = protection_now_us(pr);

    protection_date_snapshots(pr, b);
    ref->keep_until = now_us + (lasting ? KEEP_DAYS_US : KEEP_EACH_US);
    if (b->n_snapshots && slice_equal(pb_slice(b->snapshots[0]->id), pb_slice(ref->id))) {
        b->snapshots[0]->consistent |= ref->consistent;
        b->snapshots[0]->summary = ref->summary;
        keep_until_extend(&b->snapshots[0]->keep_until, now_us + KEEP_DAYS_US);
        return prune_snapshots(pr, b, arena);
    }
    Rs__BucketSnapshotRef **all = arena_array(arena, Rs__BucketSnapshotRef *, b->n_snapshots + 1);
    if (all == NULL)
        return -ENOMEM;
    if (b->n_snapshots)
        date_replaced(b->snapshots[0], now_us, lasting);
    all[0] = ref;
    for (size_t i = 0; i < b->n_snapshots; i++)
        all[i + 1] = b->snapshots[i];
    b->snapshots = all;
    b->n_snapshots++;
    int rc = prune_snapshots(pr, b, arena);
    if (rc == 0 && b->n_snapshots > SNAPSHOTS_MAX)
        return error_set(err, -E_LIMIT, "it has %d backups whose keep-until dates have not passed",
                         SNAPSHOTS_MAX);
    return rc;
}

bool protection_has_bucket_backups(void *protection, const char *project)
{
    const struct protection *pr = protection;

    assert(task_loop() == 0);
    return mirror_count_by(&pr->mirror, PROTECTED_BUCKET, "project_id", project) > 0;
}

/* --- Deleted KMS keys. --- */

struct destruction {
    struct protection *pr;
    json_t *keys; /* The name bits of each key that no backup keeps. */
};

static bool may_use_key(const Rs__BucketSnapshotRef *ref, uint64_t bits)
{
    return ref->summary == NULL || (ref->summary->key_bits & bits) == bits;
}

/* The date of a live bucket's newest snapshot moves on each day, and objects under a deleted key are in all later
 * snapshots until their owner deletes them. Neither may keep the key for ever. */
static bool series_needs_key(struct protection *pr, const Rs__ProtectedBucket *b, const Rs__KmsKey *key)
{
    int64_t deleted_at = (key->deleted_s + 1) * PROTECTION_SECOND_US;
    uint64_t bits = bucket_name_bits(slice_str(key->id));

    for (size_t i = 0; i < b->n_snapshots; i++) {
        const Rs__BucketSnapshotRef *ref = b->snapshots[i];
        int64_t until = i == 0 && !b->gone_at ? deleted_at + KEEP_DAYS_US : ref->keep_until;

        if (ref->taken_at > deleted_at || !may_use_key(ref, bits))
            continue;
        if (b->absent || until == 0 || !keep_until_has_passed(pr->cloud->env, until) ||
            protection_snapshot_is_being_restored(pr, ref))
            return true;
    }
    return b->wanted_at && b->wanted_at <= deleted_at && !b->gone_at && !b->erased &&
           !keep_until_has_passed(pr->cloud->env, deleted_at + KEEP_DAYS_US);
}

/* A grant lets any project's buckets use the key. Restored records may lack snapshots that the target has. */
static bool is_key_needed(void *ctx, const Rs__KmsKey *key)
{
    const struct destruction *destruction = ctx;
    struct protection *pr = destruction->pr;
    int64_t rolled_back_at = target_rolled_back_at(pr->cloud->services->targets);

    if (rolled_back_at && !keep_until_has_passed(pr->cloud->env, rolled_back_at + KEEP_DAYS_US))
        return true;
    for (const struct mirror_record *r = pr->mirror.first[PROTECTED_BUCKET]; r; r = r->after)
        if (series_needs_key(pr, PROTECTED_BUCKET_OF(r), key))
            return true;
    json_int_t bits = (json_int_t)bucket_name_bits(slice_str(key->id));
    return json_array_append_new(destruction->keys, json_integer(bits)) != 0;
}

/* Snapshots from after a key's deletion outlive the key. A check of presence then finds which of them used it. */
static bool mark_lost_keys(struct protection *pr, void *record, const void *keys, struct arena *arena)
{
    Rs__ProtectedBucket *b = record;

    (void)arena;
    for (size_t i = 0; i < b->n_snapshots; i++)
        for (size_t k = 0; k < json_array_size(keys); k++)
            if (may_use_key(b->snapshots[i], (uint64_t)json_integer_value(json_array_get(keys, k))))
                b->loss_seen_at = protection_now_us(pr);
    return b->id[0];
}

int protection_destroy_keys(struct protection *pr)
{
    struct destruction destruction = {pr, json_array()};
    int rc = kms_destroy_deleted(pr->cloud->services->kms, is_key_needed, &destruction);
    json_t *series = json_array_size(destruction.keys) ? protection_ids(&pr->mirror, "bucket/") : NULL;

    for (size_t i = 0; i < json_array_size(series); i++) {
        int noted = protection_edit(pr, PROTECTED_BUCKET, json_string_value(json_array_get(series, i)),
                                    mark_lost_keys, destruction.keys);

        rc = rc ? rc : noted;
    }
    json_decref(series);
    json_decref(destruction.keys);
    return rc;
}
