/* proxy/object_job/private.h - what the files of this folder share. */
#ifndef PROXY_OBJECT_JOB_PRIVATE_H
#define PROXY_OBJECT_JOB_PRIVATE_H

#include "control/agent.h"
#include "control/job_lock.h"
#include "proto/object_job.pb-c.h"
#include "proxy/object_job/object_job.h"
#include "proxy/s3/object.h"

#define JOB_ACTION(name) RS__OBJECT_JOB__ACTION__##name
#define JOB_STATE(name) RS__OBJECT_JOB__STATE__##name
#define JOB_OF(record) MIRROR_MESSAGE(record, Rs__ObjectJob)

enum { JOB_KIND = 0 }; /* The only one of the mirror. */
enum { JOB_PAGE = 500, JOB_ARENA_MAX = 64 * 1024 * 1024, JOB_HEADERS_MAX = 8 };

struct object_jobs {
    struct s3 *s3;
    struct mirror mirror;
    struct task_group tasks;
    struct job_locks locks;
    struct agent *agent;
};

static inline bool job_has_ended(const Rs__ObjectJob *job)
{
    return job->state >= JOB_STATE(DONE);
}

static inline bool job_renames(const Rs__ObjectJob *job)
{
    return job->action == JOB_ACTION(RENAME_OBJECT) || job->action == JOB_ACTION(RENAME_FOLDER);
}

static inline bool job_has_one_object(const Rs__ObjectJob *job)
{
    return job->action == JOB_ACTION(DELETE_OBJECT) || job->action == JOB_ACTION(RENAME_OBJECT);
}

/* The segments that Swift's large objects name (segments.c). Zeros are an empty set. */
struct segment_uses {
    struct segment_use *items; /* Sorted by hash. */
    size_t count, capacity;
    struct arena names;
    bool known;
    bool has_prefixes; /* A dynamic large object is among the users. */
    bool in_doubt;     /* A manifest could not be read, or there are too many: any segment may be in use. */
};

/* One attempt at a job, under its lock. */
struct job_run {
    struct object_jobs *jobs;
    Rs__ObjectJob *job; /* A copy, which save_job() stores. */
    struct job_lock lock;
    struct container *bucket;
    struct identity_context who;
    struct segment_uses uses;
    uint64_t bytes;       /* Of the objects that were checked. */
    const char *obstacle; /* Why the first object was left; NULL: none was. */
    bool keeps_segments;  /* A manifest goes without its segments, for doubt. */
    int64_t saved_at;
    struct arena *arena;
    struct error *err;
};

/* The work on one object, as a request of the job's caller. It must stay where it is. */
struct job_step {
    struct job_run *run;
    struct s3_call call; /* Has the step's arena and its error. */
    struct http_request rq;
    struct http_header headers[JOB_HEADERS_MAX];
    struct http_query query;
};

/* Functions return 0, a negative code for what may pass, or a positive one with a sentence for the user. */
#define job_refuse(step, ...) s3_errorf(&(step)->call, S3_INVALID_REQUEST, __VA_ARGS__)

/* --- step.c --- */
void job_step_begin(struct job_step *step, struct job_run *run);
/* Frees the step. Unless 'rc' is 0, the step's error becomes the run's. Returns 'rc'. */
int job_step_end(struct job_step *step, int rc);
void job_step_add_header(struct job_step *step, const char *name, struct slice value);
/* May the caller do this to the object? 'name' is empty for the bucket; 'meta' may be NULL. */
int job_authorize(struct job_step *step, const struct container *bucket, enum s3_action action,
                  struct slice name, const Rs__ObjectMeta *meta);
/* Does the job delete or rename this version of its own bucket? */
bool job_covers(const Rs__ObjectJob *job, const struct version_item *item);

typedef WAITS int (*job_page_fn)(struct job_run *run, struct container *bucket,
                                 const struct version_page *page);
/* Visits the versions below 'prefix'; with 'exact', it stops after those of that very name. */
WAITS int job_walk(struct job_run *run, struct container *bucket, struct slice prefix, bool exact,
                   job_page_fn visit);

/* --- delete.c and rename.c. A check changes nothing. --- */
/* Would the deletion of this version remove it for good, rather than hide it behind a marker? */
bool job_destroys(const struct job_run *run, const struct version_item *item);
int job_check_unlocked(struct job_step *step, struct slice name, const Rs__ObjectMeta *meta);
WAITS int job_check_bucket(struct job_step *step);
WAITS int job_check_deletion(struct job_step *step, const struct version_item *item);
WAITS int job_check_archive(struct job_step *step);
WAITS int job_delete_version(struct job_step *step, const struct version_item *item);
WAITS int job_delete_bucket(struct job_step *step);
WAITS int job_check_rename(struct job_step *step, const struct version_item *item);
WAITS int job_check_room(struct job_step *step);
WAITS int job_rename(struct job_step *step, const struct version_item *item);

/* --- segments.c --- */
/* Is it named as clients name the buckets of their segments? */
bool bucket_holds_segments(struct slice name);
/* Is the object, or its bucket, named as clients name segments? */
bool looks_like_segment(struct slice bucket, struct slice name);
/* Fills run->uses from all buckets of the project, once. Manifests that the job deletes do not count. */
WAITS int segment_uses_find(struct job_run *run);
/* "BUCKET/NAME" of a large object that has this segment; NULL: none is known. */
const char *segment_user(const struct segment_uses *uses, struct slice bucket, struct slice name);
/* Refuses a version that a large object needs, by run->uses. */
int segment_check_unused(struct job_step *step, const struct version_item *item);
void segment_uses_done(struct segment_uses *uses);
/* The list of a static large object, in the step's arena. Without versioning the name may have a newer one by now,
 * which 'only_as_listed' makes -ENOENT. */
WAITS int segments_read(struct job_step *step, struct container *bucket, const struct version_item *item,
                        bool only_as_listed, Rs__SegmentList **ret_list);
/* What a dynamic large object or a symlink names: a bucket, and a prefix or an object. Both empty: nothing. */
int segments_place(struct job_step *step, const Rs__ObjectMeta *meta, struct slice *ret_bucket,
                   struct slice *ret_name);

#endif
