/* admin/backup/recover/bucket_restore.h - what the files share that restore a bucket into the living cloud. */
#ifndef ADMIN_BACKUP_RECOVER_BUCKET_RESTORE_H
#define ADMIN_BACKUP_RECOVER_BUCKET_RESTORE_H

#include "admin/backup/recover/kinds.h"
#include "admin/backup/protect/protection_segments.h"
#include "proxy/backup/target/turn.h"

#define BUCKET_STANDS_IN                                                                                     \
    "the newer large object lacked segments when it was backed up, so this is the older one"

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
/* Turns the saved documents into those of a new bucket of this name, and notes what is left out. */
WAITS int bucket_restore_adapt_documents(struct bucket_restore *br, const char *bucket,
                                         Rs__ContainerConfig *config, struct error *err);
/* The same for the whole configuration, and the bucket that the restore makes. */
WAITS int bucket_restore_adapt_config(struct bucket_restore *br, Rs__ContainerConfig *config,
                                      struct error *err);
/* For a live object. -ENOKEY: its KMS key cannot be used. '*ret_foreign': that key is another project's. */
WAITS int bucket_restore_check_key(struct bucket_restore *br, const struct container *container,
                                   struct slice name, const Rs__Encryption *e, struct arena *arena,
                                   bool *ret_foreign, struct error *err);
/* Keeps an encrypted version's keys bound to the container of this ID and name, although it goes into 'to'. */
void bucket_bind_encryption(Rs__ObjectMeta *meta, ProtobufCBinaryData id, ProtobufCBinaryData name,
                            const struct container *to);
/* Adapts a version of 'from' that goes into 'to'. -ENODATA: its KMS key is disabled or destroyed. */
WAITS int bucket_restore_adapt_version(struct bucket_restore *br, const Rs__ProtectedBucket *from,
                                       const struct container *to, struct stored_version *version,
                                       struct arena *arena, struct error *err);

/* bucket_restore_seal.c: as stored_version_put(), within the quota and under the bucket's default encryption. */
WAITS int bucket_restore_put(struct bucket_restore *br, struct container *to, struct bucket_version *version,
                             struct arena *arena, struct error *err);
/* As stored_version_place(), for a copy. A plain version stays plain, unless the project must encrypt. */
WAITS int bucket_restore_place(struct bucket_restore *br, struct bucket_version *version, struct arena *arena,
                               struct error *err);

/* bucket_restore_segments.c. Gives a Swift large object its segments, and makes the version and its bytes name them.
 * -ENODATA: the large object would not be whole. */
WAITS int bucket_restore_segments(struct bucket_restore *br, struct bucket_version *version,
                                  struct arena *arena, struct error *err);
/* After the walk over the bucket: the same for the held segments that the walk was to bring. */
WAITS int bucket_restore_own_segments(struct bucket_restore *br, struct bucket_version *version,
                                      struct arena *arena, struct error *err);
/* Does the live object read as the saved segment does? */
bool bucket_segment_matches(const Rs__ObjectMeta *live, const Rs__ObjectMeta *saved);

#endif
