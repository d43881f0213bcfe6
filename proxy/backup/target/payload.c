/* proxy/backup/target/payload.c - the hashes that a request's body is sent with.
 *
 * MD5 would be a quarter of a backup's CPU time. Eight bodies in vector lanes take hardly longer than one, so a
 * large body waits a moment for others while the link has enough to do. */
#include <assert.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/hex.h"
#include "proxy/aws/auth.h"
#include "proxy/object/md5_lanes.h"
#include "proxy/backup/target/private.h"

enum {
    MD5_BYTES = 16,
    MD5_LENGTH_BYTES = 8,
    BUSY_BODIES = 4,      /* With fewer on their way, a wait could leave the link idle. */
    GATHER_MS_A_MIB = 32, /* Three more bodies arrive meanwhile at 1 Gbit/s. */
    GATHER_MS_MAX = 250
};

struct target_hash_job {
    struct slice body;
    bool md5_only;
    struct target_payload *payload;
    struct task *owner;
    bool done;
    int rc;
};

/* On the stack of its first job's task, which runs it. */
struct target_hash_batch {
    struct target_hash_job *job[MD5_LANES];
    uint32_t count;
    struct event full;
};

static void finish_md5(struct md5_job *job, struct slice body, char *ret_base64)
{
    uint8_t tail[2 * MD5_BLOCK] = {0}, digest[MD5_BYTES];
    size_t left = body.size % MD5_BLOCK;

    *slice_put(tail, slice_from(body, body.size - left)) = 0x80;
    job->data = tail;
    job->blocks = left < MD5_BLOCK - MD5_LENGTH_BYTES ? 1 : 2;
    put_u64le(tail + job->blocks * MD5_BLOCK - MD5_LENGTH_BYTES, (uint64_t)body.size * 8);
    md5_lanes_compute(&job, 1);
    for (size_t i = 0; i < 4; i++)
        put_u32le(digest + 4 * i, job->state[i]);
    base64_encode(ret_base64, digest, MD5_BYTES);
}

static void hash_batch(void *arg)
{
    static const uint32_t md5_start[4] = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476};
    const struct target_hash_batch *batch = arg;
    struct md5_job md5[MD5_LANES], *lanes[MD5_LANES];
    uint32_t state[MD5_LANES][4];
    uint8_t digest[SHA256_BYTES];

    for (uint32_t i = 0; i < batch->count; i++) {
        struct slice body = batch->job[i]->body;

        memcpy(state[i], md5_start, sizeof md5_start);
        md5[i] = (struct md5_job){.state = state[i], .data = body.data, .blocks = body.size / MD5_BLOCK};
        lanes[i] = &md5[i];
    }
    md5_lanes_compute(lanes, batch->count);
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct target_hash_job *job = batch->job[i];

        *job->payload = (struct target_payload){.sha256 = TARGET_UNSIGNED_PAYLOAD};
        if (job->body.data)
            finish_md5(&md5[i], job->body, job->payload->md5);
        if (job->md5_only && job->body.data)
            continue;
        hash_sha256(job->body, digest);
        hex_encode(job->payload->sha256, digest, SHA256_BYTES);
    }
}

void target_hash_payload(struct slice body, bool md5_only, struct target_payload *ret)
{
    struct target_hash_job job = {.body = body, .md5_only = md5_only, .payload = ret};

    hash_batch(&(struct target_hash_batch){.job = {&job}, .count = 1});
}

/* The job's memory is lent to the batch, so cancellation does not end this wait. */
WAITS static int join_batch(struct target_hash_batch **open, struct target_hash_job *job)
{
    struct target_hash_batch *batch = *open;

    assert(batch->count < MD5_LANES);
    batch->job[batch->count++] = job;
    if (batch->count == MD5_LANES) {
        *open = NULL;
        event_set(&batch->full);
    }
    while (!job->done)
        task_park_shielded();
    return job->rc;
}

/* 'open' NULL: nobody may join. */
WAITS static int lead_batch(struct env *env, struct target_hash_batch **open, struct target_hash_job *job)
{
    struct target_hash_batch batch = {.job = {job}, .count = 1};
    uint64_t wait_ms = (job->body.size >> 20) * GATHER_MS_A_MIB;

    if (open) {
        *open = &batch;
        (void)event_wait(&batch.full,
                         env_now(env) +
                             (int64_t)(wait_ms < GATHER_MS_MAX ? wait_ms : GATHER_MS_MAX) * NS_PER_MS);
        if (*open == &batch)
            *open = NULL;
    }
    int rc = env_work(env, WORK_CPU, hash_batch, &batch);
    for (uint32_t i = 1; i < batch.count; i++) {
        batch.job[i]->rc = rc;
        batch.job[i]->done = true;
        task_unpark(batch.job[i]->owner);
    }
    return rc;
}

int target_hash_on_worker(struct env *env, struct target_link *link, struct slice body, bool md5_only,
                          struct target_payload *ret_payload)
{
    struct target_hash_job job = {body, md5_only, ret_payload, .owner = task_self()};
    struct target_hash_batch **open = &link->open_batch[task_loop()];

    if (!md5_only || body.size < TARGET_LARGE_BODY_BYTES)
        return lead_batch(env, NULL, &job);
    if (*open == NULL)
        return lead_batch(env, link->large_bodies >= BUSY_BODIES ? open : NULL, &job);
    return join_batch(open, &job);
}
