/* proxy/object_job/api.c - /v1/jobs: begins, shows and cancels the jobs of the token's project. */
#include <stdlib.h>

#include "base/http/forwarded.h"
#include "base/http/subject.h"
#include "base/json.h"
#include "base/uuid.h"
#include "proxy/object_job/private.h"

#define JOBS_PATH "/v1/jobs"

enum {
    BODY_MAX = 32 * 1024,
    HEADER_KEPT_MAX = 2048,
    PROJECT_JOBS_MAX = 256, /* The oldest that has ended makes room. */
    ENDED_KEPT_S = 7 * 24 * 3600,
    EXPIRED_AT_ONCE = 16
};

static const char *const action_names[] = {"delete-object", "delete-folder", "delete-bucket",
                                           "rename-object", "rename-folder", NULL};
static const char *const state_names[] = {"checking", "running", "done", "refused", "stopped"};

/* Functions return 0, a negative code, or an HTTP status with a sentence in 'err'. */
struct api_call {
    struct object_jobs *jobs;
    struct http_request *rq;
    struct identity_context who;
    json_t *body, *answer;
    int status;
    struct error err;
};

static json_t *show_job(const Rs__ObjectJob *job)
{
    char *reason = job->reason;
    size_t size = strlen(reason);

    while (size && !http_valid_utf8(slice_of(reason, size))) /* A long sentence may be cut in a character. */
        size--;
    return json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s%, s:s, s:I, s:I}", "id", job->id, "action",
                     action_names[job->action], "bucket", job->bucket, "name", job->name, "to", job->to,
                     "version", job->version, "state", state_names[job->state], "reason", reason, size,
                     "user_id", job->caller->user_id, "total", (json_int_t)job->total, "done",
                     (json_int_t)job->done);
}

/* --- Beginning. --- */

static int read_members(struct api_call *call, Rs__ObjectJob *job, const char **ret_action)
{
    static const char *const members[] = {"action", "bucket", "name", "to", "version", NULL};
    const char *key;
    json_t *value;

    if (!json_is_object(call->body))
        return error_set(&call->err, 400, "The body must be a JSON object.");
    json_object_foreach(call->body, key, value) {
        if (!slice_is_one_of(slice_str(key), members))
            return error_set(&call->err, 400, "A job has no member \"%.64s\".", key);
        if (!json_is_string(value) || strlen(json_string_value(value)) != json_string_length(value) ||
            json_string_length(value) > OBJECT_NAME_MAX)
            return error_set(&call->err, 400, "\"%s\" must be a text of at most %d bytes.", key,
                             OBJECT_NAME_MAX);
        if (strcmp(key, "action") == 0)
            *ret_action = json_string_value(value);
        else
            *(const char **)record_field(&job->base, key, NULL) = json_string_value(value);
    }
    return 0;
}

static bool ends_with_slash(const char *name)
{
    return name[0] && name[strlen(name) - 1] == '/';
}

/* As with mv, a final slash names the folder that an object moves into. */
static int move_into_folder(struct api_call *call, Rs__ObjectJob *job)
{
    if (job->action != JOB_ACTION(RENAME_OBJECT) || !ends_with_slash(job->to) || ends_with_slash(job->name))
        return 0;
    const char *slash = strrchr(job->name, '/');
    job->to = arena_printf(&call->rq->arena, "%s%s", job->to, slash ? slash + 1 : job->name);
    return job->to ? 0 : -ENOMEM;
}

static int read_job(struct api_call *call, Rs__ObjectJob *job)
{
    struct error *err = &call->err;
    struct version_ref version;
    const char *action = "";
    int rc = read_members(call, job, &action);

    if (rc)
        return rc;
    while (action_names[job->action] && strcmp(action_names[job->action], action) != 0)
        job->action++;
    if (action_names[job->action] == NULL)
        return error_set(err, 400, "There is no action \"%.64s\".", action);
    bool of_bucket = job->action == JOB_ACTION(DELETE_BUCKET),
         of_folder = !of_bucket && !job_has_one_object(job);
    if (!job->bucket[0] || strlen(job->bucket) > CONTAINER_NAME_MAX)
        return error_set(err, 400, "\"bucket\" must have 1 to %d bytes.", CONTAINER_NAME_MAX);
    if (of_bucket == (job->name[0] != '\0'))
        return error_set(err, 400, "%s %s \"name\".", action, of_bucket ? "takes no" : "needs");
    if (job_renames(job) != (job->to[0] != '\0'))
        return error_set(err, 400, "%s %s \"to\".", action, job_renames(job) ? "needs" : "takes no");
    if (job->version[0] &&
        (job->action != JOB_ACTION(DELETE_OBJECT) || version_parse(slice_str(job->version), &version)))
        return error_set(err, 400, "\"version\" is the ID of a version, for delete-object.");
    if (of_folder && (!ends_with_slash(job->name) || (job->to[0] && !ends_with_slash(job->to))))
        return error_set(err, 400, "The name of a folder ends with a slash.");
    rc = move_into_folder(call, job);
    if (rc)
        return rc;
    if (job_renames(job) && (strcmp(job->name, job->to) == 0 ||
                             (of_folder && slice_starts(slice_str(job->to), slice_str(job->name)))))
        return error_set(err, 400, "Nothing can be moved into itself.");
    return 0;
}

static int describe_caller(struct api_call *call, Rs__ObjectJobCaller *caller)
{
    struct slice agent = http_header(call->rq, "User-Agent"), referer = http_header(call->rq, "Referer");

    if (agent.size > HEADER_KEPT_MAX || referer.size > HEADER_KEPT_MAX)
        return error_set(&call->err, 400, "User-Agent and Referer have at most %d bytes.", HEADER_KEPT_MAX);
    caller->user_id = call->who.user_id;
    caller->via = call->who.via;
    caller->via_id = call->who.via_id;
    caller->issued_us = call->who.issued_us;
    http_client_address(call->rq, caller->address);
    caller->secure = http_is_secure(call->rq);
    caller->user_agent = pb_data(agent);
    caller->referer = pb_data(referer);
    return 0;
}

WAITS static int identify_bucket(struct api_call *call, const char *name, uint8_t ret_id[SHARD_ID_BYTES])
{
    struct slice account = slice_str(arena_printf(&call->rq->arena, "AUTH_%s", call->who.project_id));
    struct container *bucket = NULL;

    if (account.data == NULL)
        return -ENOMEM;
    int rc = container_open(call->jobs->s3->objects, account, slice_str(name), true,
                            env_now(call->rq->env) + S3_TIMEOUT_MS * NS_PER_MS, &bucket, &call->err);
    if (rc)
        return rc == -ENOENT ? error_set(&call->err, 404, "The project has no such bucket.") : rc;
    memcpy(ret_id, bucket->shard.id, SHARD_ID_BYTES);
    container_unref(bucket);
    return 0;
}

/* Records are dropped without a condition, because one that has ended never changes. */
static int make_room(struct api_call *call, struct txn *txn, uint64_t now_us)
{
    const struct mirror_record *oldest = NULL;
    uint32_t count = 0, expired = 0;

    for (const struct mirror_record *r = call->jobs->mirror.first[JOB_KIND]; r; r = r->after) {
        const Rs__ObjectJob *job = JOB_OF(r);
        bool is_old = job->created_us + ENDED_KEPT_S * UINT64_C(1000000) < now_us;

        if (job_has_ended(job) && is_old && expired++ < EXPIRED_AT_ONCE) {
            txn_drop(txn, CONTROL_DELETE, "%s", r->key);
        } else if (strcmp(job->project_id, call->who.project_id) == 0) {
            count++;
            if (job_has_ended(job) && (oldest == NULL || r->create_revision < oldest->create_revision))
                oldest = r;
        }
    }
    if (count < PROJECT_JOBS_MAX)
        return 0;
    if (oldest == NULL)
        return error_set(&call->err, 429, "A project has at most %d jobs that have not ended.",
                         PROJECT_JOBS_MAX);
    txn_drop(txn, CONTROL_DELETE, "%s", oldest->key);
    return 0;
}

WAITS static int begin_job(struct api_call *call)
{
    struct http_request *rq = call->rq;
    Rs__ObjectJob job = RS__OBJECT_JOB__INIT;
    Rs__ObjectJobCaller caller = RS__OBJECT_JOB_CALLER__INIT;
    char id[UUID_TEXT_MAX], address[CONN_ADDRESS_MAX];
    uint8_t bucket_id[SHARD_ID_BYTES];
    struct slice body;
    struct txn txn;

    if (http_body_all(rq, BODY_MAX, &body) || json_parse(body, BODY_MAX, &call->body, &call->err))
        return error_set(&call->err, 400, "The body must be JSON of at most %d bytes.", BODY_MAX);
    caller.address = address;
    int rc = read_job(call, &job);
    if (rc == 0)
        rc = describe_caller(call, &caller);
    if (rc == 0)
        rc = identify_bucket(call, job.bucket, bucket_id);
    if (rc)
        return rc;
    if (job.action == JOB_ACTION(DELETE_BUCKET)) /* The activity log keeps what is done to buckets. */
        rq->action = "DeleteBucket";
    http_subject_set(rq, (struct http_subject){.name = job.bucket});
    uuid_new(rq->env, id);
    job.id = id;
    job.project_id = call->who.project_id;
    job.caller = &caller;
    job.bucket_id = pb_data(slice_of(bucket_id, sizeof bucket_id));
    job.created_us = (uint64_t)(env_wall(rq->env) / NS_PER_US);
    txn_begin(&txn, &call->jobs->mirror, &rq->arena);
    rc = make_room(call, &txn, job.created_us);
    if (rc)
        return rc;
    txn_put(&txn, &job.base, "record/%s", id);
    call->status = 202;
    call->answer = json_pack("{s:o}", "job", show_job(&job));
    return call->answer ? txn_commit(&txn) : -ENOMEM;
}

/* --- Showing and cancelling. --- */

static int list_jobs(struct api_call *call)
{
    json_t *list = json_array();
    const struct mirror_record *r = NULL;

    while ((r = mirror_owned(&call->jobs->mirror, JOB_KIND, call->who.project_id, r)) != NULL)
        if (strcmp(JOB_OF(r)->caller->user_id, call->who.user_id) == 0 ||
            identity_has_role(&call->who, "admin"))
            json_array_append_new(list, show_job(JOB_OF(r)));
    call->answer = json_pack("{s:o}", "jobs", list);
    return call->answer ? 0 : -ENOMEM;
}

/* A job names objects that a policy may hide from others, so only its user and the project's admins see it. */
WAITS static int find_job(struct api_call *call, struct slice id, const struct mirror_record **ret_record)
{
    struct mirror *mirror = &call->jobs->mirror;

    if (!uuid_parse(id, NULL))
        return error_set(&call->err, 404, "There is no such job.");
    const char *key = arena_printf(&call->rq->arena, "%srecord/%.*s", mirror->prefix, SLICE_ARG(id));
    int rc =
        key ? mirror_refresh(mirror, slice_str(key)) : -ENOMEM; /* Another proxy may have begun the job. */
    if (rc)
        return rc;
    *ret_record = mirror_find(mirror, JOB_KIND, key + strlen(mirror->prefix));
    const Rs__ObjectJob *job = *ret_record ? JOB_OF(*ret_record) : NULL;
    if (job == NULL || strcmp(job->project_id, call->who.project_id) != 0 ||
        (strcmp(job->caller->user_id, call->who.user_id) != 0 && !identity_has_role(&call->who, "admin")))
        return error_set(&call->err, 404, "There is no such job.");
    return 0;
}

WAITS static int serve_job(struct api_call *call, struct slice id, bool reads)
{
    const struct mirror_record *record = NULL;
    struct txn txn;
    int rc = find_job(call, id, &record);

    if (rc || record == NULL)
        return rc;
    json_decref(call->answer);
    call->answer = json_pack("{s:o}", "job", show_job(JOB_OF(record)));
    if (call->answer == NULL)
        return -ENOMEM;
    if (reads)
        return 0;
    struct slice only = http_query(call->rq, "only");
    if (only.data && !slice_is(only, "checking"))
        return error_set(&call->err, 400, "\"only\" must be \"checking\".");
    if (only.data && JOB_OF(record)->state != JOB_STATE(CHECKING))
        return error_set(&call->err, 409, "The job has ended its check.");
    txn_begin(&txn, &call->jobs->mirror, &call->rq->arena);
    if (only.data)
        txn_require_same(&txn, record);
    txn_drop(&txn, CONTROL_DELETE, "%s", record->key);
    return txn_commit(&txn);
}

/* --- Requests. --- */

WAITS static int serve(struct api_call *call)
{
    struct http_request *rq = call->rq;
    struct identity *identity = call->jobs->s3->identity;
    struct slice rest = slice_from(rq->path, strlen(JOBS_PATH));
    bool reads = slice_is(rq->method, "GET");

    /* A token with access rules is not good here: those rules name paths, and a job would pass them all. */
    if (identity_check_token(identity, http_header(rq, "X-Auth-Token"), &call->who) ||
        !call->who.project_id[0])
        return error_set(&call->err, 401, "This needs a token for a project, without access rules.");
    rq->user = arena_dup(&rq->arena, slice_str(call->who.user_id));
    rq->project = arena_dup(&rq->arena, slice_str(call->who.project_id));
    if (!identity_may(identity, &call->who, reads ? "object_store:read" : "object_store:write"))
        return error_set(&call->err, 403, "Your roles do not allow this.");
    int rc = http_admit(rq, rq->project);
    if (rc)
        return rc;
    if (rest.size == 0 && reads)
        return list_jobs(call);
    if (rest.size == 0 && slice_is(rq->method, "POST"))
        return begin_job(call);
    if (rest.size == 0 || (!reads && !slice_is(rq->method, "DELETE")))
        return error_set(&call->err, 405, "The method is not allowed here.");
    return txn_retry(serve_job(call, slice_from(rest, 1), reads));
}

bool object_jobs_claim(const struct http_request *rq)
{
    return slice_is(rq->path, JOBS_PATH) || slice_starts(rq->path, SLICE(JOBS_PATH "/"));
}

void object_jobs_handle(void *jobs, struct http_request *rq)
{
    struct api_call call = {.jobs = jobs, .rq = rq, .status = 200};

    rq->service = "s3";
    rq->action = "ObjectJob";
    int rc = jobs ? serve(&call) : -E_UNAVAILABLE;
    if (rc) {
        json_decref(call.answer);
        call.answer = json_pack("{s:s}", "error", rc > 0 ? call.err.text : error_text(rc));
        call.status = rc > 0 ? rc : 503;
    }
    char *text = json_dumps(call.answer, JSON_COMPACT);
    http_reply_begin(rq, call.status);
    http_reply_body(rq, "application/json", slice_str(text));
    free(text);
    json_decref(call.answer);
    json_decref(call.body);
}
