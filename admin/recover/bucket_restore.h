/* admin/recover/bucket_restore.h - what the files share that restore a bucket into the living cloud. */
#ifndef ADMIN_RECOVER_BUCKET_RESTORE_H
#define ADMIN_RECOVER_BUCKET_RESTORE_H

#include "admin/recover/kinds.h"
#include "admin/protect/protection_private.h"
#include "proxy/bucket_backup/bucket_backup.h"
#include "proxy/target/turn.h"

/* A snapshot, with copies of its records. */
struct bucket_source {
    struct bucket_series series;
    const Rs__BucketSnapshotRef *snapshot;
};

/* One attempt at a restore. The tasks of a page share it. */
struct bucket_restore {
    struct cloud *cloud;
    struct attempt *attempt;
    Rs__RecoveryRestore *record;
    struct bucket_source source;
    struct container *container;
    struct target_turn turn;
    struct credit segments; /* Large objects may share segments, so they take turns. */
    struct credit writes; /* A quota counts only finished writes, so these take turns if it may be reached. */
    uint8_t last_name[OBJECT_NAME_MAX];
    int64_t began_at, saved_at; /* By env_now(). */
};

static inline struct bucket_selection bucket_restore_selection(const Rs__RestoreJob *job)
{
    return (struct bucket_selection){slice_str(job->object[0] ? job->object : job->prefix),
                                     job->object[0] != '\0'};
}

static inline bool bucket_restore_changes_project(const Rs__RecoveryRestore *restore)
{
    return strcmp(restore->project_id, restore->job->source_project) != 0;
}

static inline bool container_has_id(const struct container *c, ProtobufCBinaryData id)
{
    return slice_equal(slice_of(c->shard.id, SHARD_ID_BYTES), pb_slice(id));
}

/* kind_bucket.c */
int bucket_source_open(struct cloud *cloud, const struct backup_entry *entry, struct arena *arena,
                       struct bucket_source *ret);
/* The running restore that writes the project's bucket of this name; NULL: there is none. */
const Rs__RecoveryRestore *bucket_restore_writing(struct cloud *cloud, const char *project,
                                                  struct slice name);

/* bucket_restore.c */
WAITS int bucket_restore_run(struct cloud *cloud, struct attempt *a, Rs__RecoveryRestore *restore);

/* bucket_restore_settings.c: what the new bucket and its objects inherit. */
bool bucket_policy_has_deny(struct slice policy);
/* Rewrites the policy for this bucket. An empty result stands for no policy. */
int bucket_restore_adapt_policy(Rs__RecoveryRestore *restore, const char *bucket, Rs__MetaItem *document,
                                struct arena *arena);
/* Turns the saved configuration into that of the bucket restore->name, and notes what is left out. */
int bucket_restore_adapt_config(Rs__RecoveryRestore *restore, Rs__ContainerConfig *config,
                                struct arena *arena);
/* The same for a version of 'from' that goes into 'to'. -ENODATA: its KMS key is gone. */
WAITS int bucket_restore_adapt_version(struct bucket_restore *br, const Rs__ProtectedBucket *from,
                                       const struct container *to, struct stored_version *version,
                                       struct arena *arena, struct error *err);

/* bucket_restore_segments.c. Gives a Swift large object its segments, and makes the version and its bytes name them.
 * -ENODATA: the large object would not be whole. */
WAITS int bucket_restore_segments(struct bucket_restore *br, struct stored_version *version,
                                  struct stored_source *io_source, struct arena *arena, struct error *err);

#endif
