/* proxy/object_job/step.c - what a job covers, and how it acts with the rights of its caller. */
#include "base/http/forwarded.h"
#include "base/progress.h"
#include "proxy/object/version_id.h"
#include "proxy/object_job/private.h"

void job_step_add_header(struct job_step *step, const char *name, struct slice value)
{
    assert(step->rq.header_count < JOB_HEADERS_MAX);
    if (value.size)
        step->headers[step->rq.header_count++] = (struct http_header){slice_str(name), value};
}

void job_step_begin(struct job_step *step, struct job_run *run)
{
    const Rs__ObjectJobCaller *caller = run->job->caller;
    struct s3 *s3 = run->jobs->s3;

    *step = (struct job_step){
        .run = run,
        .call = {.s3 = s3,
                 .os = s3->objects,
                 .rq = &step->rq,
                 .arena = &step->rq.arena,
                 .bucket = slice_str(run->job->bucket),
                 .who = &run->who},
        .rq = {.env = object_service_env(s3->objects), .headers = step->headers, .query = &step->query}};
    arena_init(&step->rq.arena, JOB_ARENA_MAX);
    job_step_add_header(step, HTTP_JOB_ADDRESS, slice_str(caller->address));
    job_step_add_header(step, HTTP_JOB_SECURE, caller->secure ? SLICE("true") : SLICE_NONE);
    job_step_add_header(step, "User-Agent", pb_slice(caller->user_agent));
    job_step_add_header(step, "Referer", pb_slice(caller->referer));
}

int job_step_end(struct job_step *step, int rc)
{
    const struct error *err = &step->call.err;

    if (rc)
        error_set(step->run->err, rc, "%s", rc > 0 || err->code == rc ? err->text : error_text(rc));
    arena_done(&step->rq.arena);
    return rc;
}

int job_authorize(struct job_step *step, const struct container *bucket, enum s3_action action,
                  struct slice name, const Rs__ObjectMeta *meta)
{
    const struct s3_need need = {.action = action, .bucket = bucket->name, .key = name};

    if (s3_may(&step->call, bucket, &need, meta))
        return 0;
    return job_refuse(step, "Access denied: you may not s3:%s on \"%.*s%s%.*s\".", s3_action_name(action),
                      SLICE_ARG(bucket->name), name.size ? "/" : "", SLICE_ARG(name));
}

bool job_covers(const Rs__ObjectJob *job, const struct version_item *item)
{
    char version[VERSION_TEXT_MAX + 1];
    struct slice name = slice_str(job->name);

    if (job_has_one_object(job) ? !slice_equal(item->name, name) : !slice_starts(item->name, name))
        return false;
    if (job->state == JOB_STATE(RUNNING) && !job_renames(job) && item->meta->modified_us > job->newest_us)
        return false;
    if (job->version[0])
        return slice_is(version_text(item->meta, version), job->version);
    return job->action == JOB_ACTION(DELETE_BUCKET) || (item->current && !item->meta->delete_marker);
}

int job_walk(struct job_run *run, struct container *bucket, struct slice prefix, bool exact,
             job_page_fn visit)
{
    struct object_service *objects = run->jobs->s3->objects;
    struct version_range range = {.prefix = prefix, .limit = JOB_PAGE};
    struct version_page page = {.more = true};
    uint8_t last[OBJECT_NAME_MAX];
    struct arena arena;
    int rc = 0;

    arena_init(&arena, JOB_ARENA_MAX);
    for (; rc == 0 && page.more; arena_reset(&arena)) {
        int64_t deadline = env_now(object_service_env(objects)) + S3_TIMEOUT_MS * NS_PER_MS;

        rc = object_list_versions(objects, bucket, &range, deadline, &arena, &page, run->err);
        if (rc || page.count == 0)
            break;
        const struct version_item *item = &page.items[page.count - 1];
        assert(item->name.size <= sizeof last);
        range.after = slice_of(memcpy(last, item->name.data, item->name.size), item->name.size);
        range.after_version = version_position(item->meta);
        range.after_version_given = true;
        page.more = page.more && (!exact || slice_equal(item->name, prefix));
        progress_add_bytes(page.count);
        rc = visit(run, bucket, &page);
    }
    arena_done(&arena);
    return rc;
}
