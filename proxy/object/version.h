/* proxy/object/version.h - inside of the object service: the current version of a name (its head), and how one
 * value takes another's place when versions are kept. docs/decisions/0007-versions-and-uploads.md has the reasons.
 *
 * ENABLED, SUSPENDED: a head is replaced only on the condition that its ballot is the one that was read. If its version
 * is to be kept, its value is written to the version's own row first.
 *
 * Deleting the version that is the head:
 *
 *   HEAD k --- marked dying, on its ballot ---> DYING k --- row of k erased, then ---> HEAD newest other version,
 *                                                                                      or none
 *
 * A dying head still reads as k. Whoever wants to change the name finishes the deletion first, so nothing is archived
 * from it; and an erased row of a version says for good that this version was, or is to be, deleted. The version that comes
 * back is marked in its own row before it is copied, so that no change of that row comes too late. */
#ifndef PROXY_OBJECT_VERSION_H
#define PROXY_OBJECT_VERSION_H

#include "proxy/object/service.h"
#include "storage/row/row_turn.h"

enum {
    VERSION_TRIES_MAX = 24,          /* Of one change against others of the same name. */
    /* A change is given up so long after it read the head. Far below the age at which tombstones are purged
     * (GC_PURGE_AGE_MS): a slow one must still meet the tombstone of the version that it would archive. */
    VERSION_STEP_MS = 30000
};

/* A container's shard while a call works on one name of it. */
struct name_work {
    struct object_service *service;
    struct container      *container;
    struct held            held;
    struct slice           name;
    int64_t                deadline;
    struct arena           arena;        /* Of one try. */
    struct row_turn        turn;         /* Of the head, from head_settled() to work_end(). */
};
WAITS int  work_begin(struct name_work *w, struct object_service *s, struct container *c, struct slice name,
                      int64_t deadline, struct error *err);
void       work_end(struct name_work *w);
/* Before another try: waits a little and empties the arena. -E_UNAVAILABLE: too many. */
WAITS int  work_again(struct name_work *w, int tries, struct error *err);
/* What a caller is told: a sealed container is looked at anew a little later. */
WAITS int  gone_is_stale(int rc);

struct head {
    struct row_state row;
    Rs__ObjectMeta  *meta;       /* NULL unless row.exists. */
    bool             present;    /* An object for readers: no marker, not expired. */
    int64_t          read_at;    /* env_now() */
};
/* Fills in the rest from 'row'. */
int head_unpack(struct object_service *s, struct arena *arena, struct head *head, struct error *err);
WAITS int head_read(struct name_work *w, enum row_want want, struct head *ret_head, struct error *err);
/* The same before a change: after waiting for the name's turn, and finishing a deletion of its version that is under way. */
WAITS int head_settled(struct name_work *w, struct head *ret_head, struct error *err);
/* The same from an earlier read with ROW_FULL, which may be outdated: only for a change that ends in head_swap(). */
WAITS int head_assumed(struct name_work *w, const struct object *current, struct head *ret_head, struct error *err);
/* Puts 'value' (with this metadata) in the head's place. -EAGAIN: it is another one by now. */
WAITS int head_swap(struct name_work *w, const struct head *head, Rs__RowValue *value, Rs__ObjectMeta *meta,
                    struct error *err);

/* The same of another row, read as 'head' is. */
WAITS int head_swap_row(struct name_work *w, struct slice name, const struct head *head, Rs__RowValue *value,
                        Rs__ObjectMeta *meta, struct error *err);

/* Packs the metadata into the value. */
int value_set_meta(struct arena *arena, Rs__RowValue *value, const Rs__ObjectMeta *meta, struct error *err);

bool meta_is_null(const Rs__ObjectMeta *meta);
/* Stored bytes of the object, from its row's size. */
static inline uint64_t meta_stored(const Rs__ObjectMeta *meta, uint64_t size) { return meta->kept_size ? meta->kept_size : size; }
/* The version's key, also of what was written without versioning. */
void meta_key(const Rs__ObjectMeta *meta, uint8_t key[VERSION_BYTES]);
bool version_is(const Rs__ObjectMeta *meta, const struct version_ref *version);
/* The row of a noncurrent version ('version' is given); false: there is none. */
bool version_row(const struct head *head, struct slice name, const struct version_ref *version, struct row_name *row,
                 struct slice *ret_name);
bool value_expired(struct object_service *s, const Rs__RowValue *value);

/* Gives 'meta' its version, after the head's; 'version' is where its bytes are kept. */
void version_stamp(struct name_work *w, const struct head *head, Rs__ObjectMeta *meta, uint8_t version[VERSION_BYTES]);
/* Lets 'meta', which replaces the head, name the null version that will count; 'key' is where its bytes are kept. */
void version_pass_null_key(const struct head *head, Rs__ObjectMeta *meta, uint8_t key[VERSION_BYTES]);
/* The head's value as the row of its version holds it. NULL: no memory. */
Rs__RowValue *version_archived_value(struct arena *arena, const struct head *head);
/* Replaces the head by a new version, keeping what is to be kept. -EAGAIN: begin again. */
WAITS int version_replace(struct name_work *w, const struct head *head, Rs__RowValue *value, Rs__ObjectMeta *meta,
                          struct error *err);
/* A replica that is here already, or older than the head, is dealt with: '*ret_placed'. -EAGAIN: begin again. -E_CONFLICT: another
 * version has its ID. -EIDRM: it was here, and was deleted. */
WAITS int replica_place(struct name_work *w, const struct head *head, const Rs__RowValue *value, const Rs__ObjectMeta *meta,
                        bool *ret_placed, struct error *err);
/* After a version's row was missed. -EAGAIN: the version is the head by now, which outlives its row when it is deleted; or the head has
 * changed, so that another one may be the null version. */
WAITS int version_missed(struct name_work *w, const struct head *head, const struct version_ref *version, struct error *err);
/* Asked of a noncurrent version's row, after the head was read and before the row is changed on the condition that it is the
 * same. 0: it is not on its way to the head (a mark that says so was left by somebody who came too late, and is taken
 * away from 'meta'). -EAGAIN: it may be. */
WAITS int version_stays(struct name_work *w, const struct head *head, Rs__ObjectMeta *meta, struct error *err);
/* Ends the deletion of a dying head. 0 also when somebody else did. */
WAITS int version_finish_dying(struct name_work *w, const struct head *head, struct error *err);
/* The same for whoever has marked the head, under any configuration. -E_UNSURE: it is left to the next writer. */
WAITS int version_end_deletion(struct name_work *w, struct error *err);

/* Judges; -E_CONDITION. 'meta' may be NULL when it is not 'present'. */
int condition_judge(const struct object_condition *condition, bool present, const Rs__ObjectMeta *meta,
                    uint64_t size, struct error *err);
/* -EPERM: object lock forbids to delete it. */
int lock_check_delete(struct object_service *s, const Rs__ObjectMeta *meta, bool bypass_governance,
                      struct error *err);
/* -EPERM: object lock forbids the change. */
int lock_check_edit(struct object_service *s, uint32_t mode, uint64_t until_us, const Rs__ObjectMeta *after,
                    struct error *err);
/* -ENOTSUP: the version is locked, but a lock cannot reach its bytes. */
int lock_check_reach(struct object_service *s, const Rs__ObjectMeta *meta, struct error *err);
/* The container's default retention from that time on, unless the object brings its own. */
void lock_default(const struct container *c, Rs__ObjectMeta *meta, uint64_t from_us);

/* The bytes of these extents as they are stored, by object_body_next(): they lie in body->part. */
WAITS int body_open_stored(struct object_service *s, Rs__Extent *const *extents, size_t count, uint64_t offset, uint64_t size,
                           int64_t deadline, struct object_body *ret_body, struct error *err);

/* As object_update_version(), but what is changed may be the row's value, too. Its bytes are the old ones or some that
 * nobody else names. May be called again with what it made itself. */
typedef int (*value_edit)(void *ctx, struct arena *arena, Rs__ObjectMeta *meta, Rs__RowValue *value);
WAITS int version_edit(struct object_service *s, struct container *c, struct slice name, const struct version_ref *version,
                       value_edit edit, void *ctx, int64_t deadline, struct arena *arena, Rs__ObjectMeta **ret_meta,
                       struct error *err);

/* The upload that made this object is over: its row goes before the object may be replaced (upload.c). */
WAITS int upload_settle(struct name_work *w, const Rs__ObjectMeta *meta, struct error *err);
/* Erases a row that a committed change has left without use, also if the settings have changed since. The search for strays makes up for a failure. */
WAITS void row_erase_leftover(struct object_service *s, const struct shard *shard, struct slice name, int64_t deadline);

#endif
