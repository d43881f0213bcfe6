/* proxy/backup/bucket/bucket_backup.h - snapshots of a container at a target (docs/formats/protection.md).
 *
 * All calls can be repeated after a failure, and do not do again what is done. They may run for hours, as tasks of
 * the control loop, and end when their task is cancelled. -E_CORRUPT means that the target has positively answered
 * with other bytes or that the object does not exist; any other error says nothing about the backup. */
#ifndef PROXY_BACKUP_BUCKET_BUCKET_BACKUP_H
#define PROXY_BACKUP_BUCKET_BUCKET_BACKUP_H

#include "proto/protection.pb-c.h"
#include "proxy/object/stored.h"

enum {
    BUCKET_ID_BYTES = 16,
    BUCKET_KEY_BYTES = 32,
    BUCKET_SERIES_TEXT_MAX = 2 * BUCKET_ID_BYTES + 1,
    BUCKET_SUSPECTS_MAX = 256 /* Damaged objects that a record names. */
};

struct job_lock;
struct kms;
struct recovery_sealer;
struct targets;

/* All borrowed. */
struct bucket_series {
    struct object_service *objects;
    struct targets *targets;
    const Rs__ProtectedBucket *record;
    const struct job_lock *lock; /* Of a job that changes the series. No deletion is sent after its lease. */
};
int64_t bucket_series_deadline(const struct bucket_series *series); /* Of one step in this cluster. */

/* They follow from the recovery key, so that a restored control store continues the series that are newer than it.
 * 'generation' is 0 for the container's first series at the target. */
void bucket_series_derive(const struct recovery_sealer *sealer, const uint8_t container[SHARD_ID_BYTES],
                          const char *target, uint32_t generation, uint8_t ret_key[BUCKET_KEY_BYTES],
                          char ret_id[BUCKET_SERIES_TEXT_MAX]);

bool bucket_suspects_have(const Rs__ProtectedBucket *record, const uint8_t id[BUCKET_ID_BYTES]);

struct bucket_saved {
    uint8_t id[BUCKET_ID_BYTES];
    uint64_t versions, bytes, objects;
    struct slice bookmark; /* For the next backup's BucketBase; in the arena. */
    bool resent;           /* Objects of earlier snapshots may have been sent again. */
    uint64_t repaired;     /* Objects that were damaged at the target, and were sent again. */
    uint64_t oldest_us; /* When the oldest object that the target had before was written. 0: it had none. */
    Rs__BucketSummary summary;
    bool summarized; /* That is of all its pages. */
    bool cuts_broke; /* No cut lasted, so the snapshot may be no state that the container ever had. */
};
struct bucket_saver {
    struct slice left_out; /* Names that begin so are not saved, unless it is empty. */
    /* Asked every second. False ends the backup with -ECANCELED. */
    bool (*is_wanted)(void *ctx, const Rs__ProtectedBucket *record);
    /* Makes the draft the record's 'basis'. */
    WAITS int (*keep_draft)(void *ctx, const Rs__BucketBase *draft);
    bool (*others_wait)(
        void *ctx); /* True ends a long backup with -EINPROGRESS. It resumes from its draft. */
    void *ctx;
    /* Opens the manifests of large objects. NULL: a node runs release 0.5, whose backups would forget segments. */
    struct kms *kms;
    /* The name bits of each container of the account that may have changed since the base. 0 stands for any. */
    const uint64_t *changed;
    size_t changed_count;
    bool lists_all;     /* The change logs are not trusted. */
    bool doubts_target; /* The target may lack anything that the record's snapshots need. */
};
/* No snapshot needs a draft's objects, so no sweep may run meanwhile. */
bool bucket_backup_has_draft(const Rs__ProtectedBucket *record);
/* What the record has marked as damaged or suspect is read back before the snapshot shares it. */
WAITS int bucket_backup_save(const struct bucket_series *series, struct container *container,
                             const struct bucket_saver *saver, struct arena *arena, struct bucket_saved *ret,
                             struct error *err);

/* The names with a prefix, or one name. */
struct bucket_selection {
    struct slice prefix;
    bool exact;
};
bool bucket_selection_has(struct bucket_selection selection, struct slice name);

struct bucket_loading;
/* A version that is being loaded. */
struct bucket_version {
    struct stored_version stored;
    struct stored_source source;
    bool newest;
    const Rs__BucketLargeObject *large; /* Or NULL. */
    struct bucket_loading *loading;
};
static inline bool bucket_version_has_segments(const struct bucket_version *version)
{
    return version->large && version->large->n_homes;
}
/* For a loader's 'place': visits the segments that the backup holds for the version, several at a time.
 * -ENODATA: one of them is damaged. */
typedef WAITS int bucket_segment_visit(void *ctx, const Rs__BucketSegments *home,
                                       struct bucket_version *segment, struct arena *arena,
                                       struct error *err);
WAITS int bucket_version_each_segment(const struct bucket_version *version, bucket_segment_visit *visit,
                                      void *ctx, struct error *err);

struct bucket_loader {
    void (*moved)(void *ctx, uint64_t bytes);
    /* What cannot be read. An empty name stands for a page of versions. Its error ends the load. */
    WAITS int (*lost)(void *ctx, struct slice name, const char *version, const char *why);
    /* May change the version. -ENODATA makes it a lost one, for which a delete marker stands in unless the load's
     * container is NULL. */
    WAITS int (*place)(void *ctx, struct bucket_version *version, struct arena *arena, struct error *err);
    void *ctx;

    /* The rest is optional. */
    struct bucket_selection selection;
    bool
        expects_damage; /* Wrong bytes are read again without a pause, if the target answers well otherwise. */
    uint32_t first_page;    /* Where an earlier load has stopped, */
    struct slice last_name; /* and the last name that it had read. */
    /* False passes over a page or a node. With it, only static manifests have bytes, and 'first_page' is 0. */
    bool (*wants)(void *ctx, const Rs__BucketChild *child);
    /* 'page' is NULL if the pages up to that number are lost. */
    WAITS int (*page_done)(void *ctx, uint32_t number, const Rs__BucketPage *page, struct error *err);
};
/* The container's configuration, in the arena, and its storage policy: NULL if this cloud lacks that. */
WAITS int bucket_backup_settings(const struct bucket_series *series, const Rs__BucketSnapshotRef *snapshot,
                                 struct arena *arena, Rs__ContainerConfig **ret_config,
                                 const struct policy **ret_policy, struct error *err);
/* Makes the container, empty. '*ret_policy_lost': this cloud lacks its storage policy, so it has the default one.
 * -EEXIST: another has its name. */
WAITS int bucket_backup_recreate(const struct bucket_series *series, const Rs__BucketSnapshotRef *snapshot,
                                 bool *ret_policy_lost, struct error *err);
WAITS int bucket_backup_load(const struct bucket_series *series, const Rs__BucketSnapshotRef *snapshot,
                             struct container *container, const struct bucket_loader *loader,
                             struct error *err);

/* Lists a snapshot's current objects. It reads only the pages that it needs. */
struct bucket_browser {
    struct slice prefix, from; /* Of at most OBJECT_NAME_MAX + 1 bytes. The list includes 'from'. */
    bool folds;                /* Names that go on with a slash are one entry, whose 'meta' is NULL. */
    uint32_t limit;
    void (*visit)(void *ctx, struct slice name, const Rs__ObjectMeta *meta, uint64_t stored);
    void *ctx;

    uint8_t next[OBJECT_NAME_MAX + 1]; /* Results: 'from' of the next call, if there is 'more'. */
    size_t next_size;
    bool more, damaged;
};
WAITS int bucket_backup_browse(const struct bucket_series *series, const Rs__BucketSnapshotRef *snapshot,
                               struct bucket_browser *browser, struct error *err);

struct bucket_progress {
    enum { BUCKET_STAYED, BUCKET_MOVED, BUCKET_ENDED } state;
    uint8_t next[BUCKET_ID_BYTES]; /* BUCKET_MOVED: the objects from this one on are left. */
};
struct bucket_verified {
    bool *damaged; /* For each of the record's snapshots. */
    struct bucket_progress progress;
    bool skipped; /* That progress has gone past objects that could not be read. */
    uint8_t suspects[BUCKET_SUSPECTS_MAX][BUCKET_ID_BYTES]; /* The damaged objects of the newest snapshot. */
    uint32_t suspect_count;
    bool all_suspect;    /* It has more of those. */
    uint64_t step_bytes; /* For the record's 'check_step_bytes'. */
};
struct bucket_check {
    bool
        presence; /* Only whether the target has the objects, with their sizes. Otherwise they are read back. */
    struct slice from; /* The progress of the step before. */
    bool skips;        /* The progress goes past an object that cannot be checked. */
    bool asked;        /* The download budget does not end the step. */
    bool urgent;       /* For target_may_verify(). */
};
/* One step of a verification: reads the indexes of all snapshots, and checks objects for some minutes. Damage is a
 * result, and no error. After an error, '*ret' holds all the same unless its 'damaged' is NULL. */
WAITS int bucket_backup_verify(const struct bucket_series *series, struct bucket_check check,
                               struct arena *arena, struct bucket_verified *ret, struct error *err);

/* About what the shortest step downloads. */
uint64_t bucket_verify_step_bytes(const Rs__ProtectedBucket *record);
/* Days between the checks of presence of a series whose newest snapshot needs so many objects. */
uint32_t bucket_presence_days(uint64_t objects);

/* Takes a snapshot off the record's list, so that a sweep can delete its objects. False: the snapshot stays, because its
 * keep-until date has not passed. Apart from `ringstack protect erase`, nothing else shortens the list. */
bool bucket_snapshot_drop(struct env *env, Rs__ProtectedBucket *record, size_t at);

/* The name of the snapshot's storage policy, in the arena. 'series->objects' may be NULL. */
WAITS int bucket_backup_policy(const struct bucket_series *series, const Rs__BucketSnapshotRef *snapshot,
                               struct arena *arena, const char **ret_name, struct error *err);

/* Deletes the objects from before 'before_us' that none of the record's snapshots needs. '*io_from' is 0 at the
 * start and at the end; a large series takes several calls, and one without snapshots never. */
WAITS int bucket_backup_sweep(const struct bucket_series *series, uint64_t before_us, uint32_t *io_from,
                              struct error *err);
/* Under Object Lock, keeps all that the record's newest snapshot needs locked for as long as a new object would be.
 * '*io_until_us' is the time until which that is so; before the call, of the record's 'locked_snapshot'.
 * -E_CORRUPT: something is lost, and all that could be found was locked. */
WAITS int bucket_backup_lock(const struct bucket_series *series, uint64_t *io_until_us, struct error *err);

#endif
