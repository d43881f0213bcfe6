/* One look at a name: what its versions owe to one target is sent. Only for proxy/replication. */
#ifndef PROXY_REPLICATION_LOOK_H
#define PROXY_REPLICATION_LOOK_H

#include "base/json.h"
#include "proxy/object/brought_back.h"
#include "proxy/replication/replicator.h"

#define US_PER_S UINT64_C(1000000)

enum {
    LOOK_STEP_MS = 20000,
    LOOK_SMALL_BYTES = 256 * 1024, /* More needs one of the few places for streams. */
    LOOK_HEADERS_MAX = 128,
    CLOCKS_APART_S = 60,
    VERSIONED_SLOTS = 16
};

/* Rs__Event.rule of a walk and of the names that it queues: their copies are compared with the source. */
#define COMPARE_NOW "compare"
#define COMPARE_SLOWLY "audit"

/* A queue row that led to the look. */
struct look_cause {
    const Rs__Event *event;
    bool seen;     /* Its change is known to be over. */
    bool met;      /* The present pass over the versions has met it. */
    bool repeated; /* An earlier look has sent what there was. */
    bool compared; /* If it asks for a comparison, that is done. */
    struct look_cause *next;
};

enum look_blame { BLAME_HERE, BLAME_UNREACHABLE, BLAME_REFUSED };

/* What the looks at one target share. */
struct look_target {
    const struct replicator_options *options;
    char name[REPLICATION_TARGET_MAX + 1];
    int64_t leased_until;
    uint64_t doubt_us; /* A version from before may have arrived without our knowing. */
    uint64_t accepted; /* Changes that it took. */
    uint64_t answers;  /* That showed it to be up. */
    bool keeps_ids;    /* As of the last version that it took. */
    uint64_t page_us;  /* When the last page of a slow comparison is due. */
    int64_t audit_us;  /* When the unfinished audit began; 0: there is none. */
    json_t
        *unaudited; /* What it has left: "ACCOUNT" with the last bucket that is done, or "ACCOUNT/BUCKET". */
    struct {
        uint64_t destination;
        int64_t until;
    } versioned[VERSIONED_SLOTS]; /* Destinations that had versioning a moment ago. */
};

struct look {
    struct look_target *target;
    struct object_service *objects;
    struct env *env;
    struct target_client **client; /* The worker's; opened when it is needed. */
    struct container *container;
    struct slice name;
    struct look_cause *causes;
    bool may_stream;
    struct arena arena; /* Of one version. */
    enum look_blame blame;
    struct error err;
};

static inline int64_t look_deadline(const struct look *look)
{
    return env_now(look->env) + LOOK_STEP_MS * NS_PER_MS;
}

/* These three return 0 when nothing is owed any more; -EAGAIN: there is more; -EFBIG: it needs 'may_stream'; or
 * an error with 'blame' and 'err'. */
WAITS int look_s3(struct look *look);
WAITS int look_swift(struct look *look);
/* Queues the names of one page of the container that owe something, and then the next page. */
WAITS int look_walk(struct look *look);

/* Is this version one that a rule for existing objects still has to send? */
bool look_is_existing(const Rs__ReplicationRules *rules, const Rs__ReplicationRule *any, struct slice name,
                      const Rs__ObjectMeta *meta);

const struct replicator_options *replicator_options(const struct replicator *replicator);

/* audit.c: begins the comparison of all replicas at the target when that is due. */
WAITS int replication_audit(struct look_target *target);
/* Tells health that the bucket's replicas stay uncompared, until its next comparison begins. */
WAITS void compare_note_denial(const struct look *look);
/* For each page of a slow comparison: notes the gap if its time is up. */
WAITS void compare_check_pace(const struct look_target *target);
/* Queues a page of a comparison, from the name after 'after'. 'slow' gives a slow one its turn; NULL: at once. */
WAITS int compare_queue(const struct replicator_options *options, const char *target, struct slice account,
                        struct slice container, struct slice after, struct look_target *slow,
                        struct error *err);

/* --- Requests (request.c) --- */

struct look_request {
    struct look *look;
    struct target_call call;
    struct target_header headers[LOOK_HEADERS_MAX];
    struct http_query query[3];
    int failed; /* While it was built. */
    struct target_answer answer;
    /* A body that is streamed. */
    const struct object *object;
    struct object_body body;
    uint64_t first, at;
    bool open;
};
/* In the look's arena. NULL: no memory. */
struct look_request *look_request(struct look *look, const char *method, const char *bucket,
                                  struct slice key);
/* An empty value adds nothing. */
void look_header(struct look_request *request, const char *name, struct slice value);
void look_items(struct look_request *request, const char *prefix, Rs__MetaItem *const *items, size_t count);
void look_query(struct look_request *request, const char *name, struct slice value);
/* A sink for object_send(). 'ctx' points to a position in a buffer with room, which moves on. */
int look_append(void *ctx, struct slice bytes);
/* Gives it bytes of an object that was read with ROW_FULL, and is borrowed. -EFBIG. */
WAITS int look_body(struct look_request *request, const struct object *object, uint64_t offset,
                    uint64_t size);
/* As target_call(). Accepts NULL. */
WAITS int look_send(struct look_request *request);
/* Opens the client, if the project may still use the target. */
WAITS int look_connect(struct look *look);
void look_saw(struct look *look, const Rs__ObjectMeta *meta); /* Marks the cause that made it. */
/* 'shown' is an ETag with or without its quotes. */
bool look_is_etag_of(const Rs__ObjectMeta *meta, struct slice shown);
int look_refuse(struct look *look, int code, const char *why);

/* --- One version to S3 (s3_send.c) --- */

struct s3_copy {
    struct look *look;
    const Rs__ReplicationRule *rule;
    struct object object;
    char id[VERSION_TEXT_MAX + 1]; /* replica_id() */
    const char *remote;            /* Its version at the target; NULL: there is none yet. */
    const char *upload;            /* Open at the target; NULL: none is. */
    uint64_t upload_stamp;         /* A hash of the headers that began 'upload'; 0: not known. */
    bool other_etag;               /* As in Rs__ReplicaState. */
    /* Records 'upload' with the version, before a part is sent. */
    int (*store_upload)(void *ctx);
    void *ctx;
};
struct look_request *s3_copy_request(struct s3_copy *copy, const char *method);
/* The version with its bytes, or the delete marker. Sets 'remote'. -ENOTSUP: it can never be sent. */
WAITS int s3_copy_send(struct s3_copy *copy);
/* Aborts 'upload' and clears it, unless the failure may pass. */
WAITS int s3_copy_abort(struct s3_copy *copy);
/* 'parts': bits of enum replica_part. */
WAITS int s3_copy_edit(struct s3_copy *copy, uint32_t parts);

/* --- What the destination has (s3_check.c) --- */

/* Refuses a destination without versioning, where a write would replace the copy before it. */
WAITS int s3_check_versioning(struct s3_copy *copy, bool fresh);
/* After an answer with a version ID, which shows as much. */
void s3_note_versioned(struct s3_copy *copy);
/* The refusal, after an answer without one. */
int s3_refuse_unversioned(struct s3_copy *copy);
/* '*ret_lost' only if the destination says that it lacks 'remote', or shows another size, ETag or checksum under that ID. */
WAITS int s3_check_copy(struct s3_copy *copy, bool *ret_lost);

/* s3_listing.c. For each item: does the destination's listing show its copy? After a failure, none does. */
WAITS void s3_confirm_by_listing(struct look *look, const Rs__ReplicationRule *destination,
                                 struct slice after, const struct version_page *page, bool *ret_confirmed);

enum copy_presence { COPY_ABSENT, COPY_PRESENT, COPY_UNKNOWN };
/* Is 'remote' the copy from which the version was brought back? Sets 'other_etag'. */
WAITS int s3_check_presumed(struct s3_copy *copy, enum copy_presence *ret_presence);

#endif
