/* admin/backup/protect/protection_segments.c - see protection_segments.h. */
#include "admin/backup/protect/protection_segments.h"

enum {
    SAME_ROUND_S = 600, /* A later backup of the segments can be of the same state as the manifest's. */
    NOTICED_S = 3600    /* A container that gets no backup for so long has not changed. */
};

struct candidate {
    const Rs__ProtectedBucket *series; /* NULL: there is none. */
    const Rs__BucketSnapshotRef *snapshot;
    int64_t current_at; /* It has all that was written before this time. */
};

static void find_candidates(struct protection *pr, const struct bucket_source *manifest,
                            struct slice container, struct candidate *before, struct candidate *after)
{
    const Rs__ProtectedBucket *own = manifest->series.record;

    MIRROR_EACH_BY(r, &pr->mirror, PROTECTED_BUCKET, "project_id", own->project_id) {
        const Rs__ProtectedBucket *b = PROTECTED_BUCKET_OF(r);

        if (b->service != own->service || !slice_equal(pb_slice(b->name), container))
            continue;
        for (size_t i = 0; i < b->n_snapshots; i++) {
            int64_t taken_at = b->snapshots[i]->taken_at;
            const struct candidate found = {b, b->snapshots[i],
                                            i == 0 && b->current_at > taken_at ? b->current_at : taken_at};

            if (taken_at <= manifest->snapshot->taken_at &&
                (!before->series || taken_at > before->snapshot->taken_at))
                *before = found;
            if (taken_at > manifest->snapshot->taken_at &&
                (!after->series || taken_at < after->snapshot->taken_at))
                *after = found;
        }
    }
}

int protection_find_segment_sources(struct protection *pr, const struct bucket_source *manifest,
                                    struct slice container, int64_t listed_us, struct arena *arena,
                                    struct bucket_source ret[SEGMENT_SOURCES])
{
    int64_t taken_at = manifest->snapshot->taken_at;
    struct candidate before = {0}, after = {0};

    memset(ret, 0, SEGMENT_SOURCES * sizeof *ret);
    if (slice_equal(container, pb_slice(manifest->series.record->name))) {
        ret[0] = *manifest;
        listed_us = 0;
    }
    find_candidates(pr, manifest, container, &before, &after);
    int64_t later_by = after.series ? after.snapshot->taken_at - taken_at : INT64_MAX;
    bool later_first = !before.series || (later_by < SAME_ROUND_S * PROTECTION_SECOND_US &&
                                          later_by < taken_at - before.snapshot->taken_at);
    if (before.series && before.current_at < listed_us) {
        later_first = true;
        if (!after.series || after.snapshot->taken_at < listed_us + NOTICED_S * PROTECTION_SECOND_US)
            before.series = NULL;
    }
    const struct candidate order[] = {later_first ? after : before, later_first ? before : after};
    for (size_t i = 0, count = ret[0].snapshot != NULL; i < SEGMENT_SOURCES && count < SEGMENT_SOURCES; i++) {
        if (order[i].series == NULL ||
            (ret[0].snapshot && order[i].snapshot->taken_at == ret[0].snapshot->taken_at))
            continue;
        ret[count] = (struct bucket_source){{manifest->series.objects, manifest->series.targets,
                                             record_copy(arena, &order[i].series->base), NULL},
                                            record_copy(arena, &order[i].snapshot->base)};
        if (ret[count].series.record == NULL || ret[count++].snapshot == NULL)
            return -ENOMEM;
    }
    return 0;
}
