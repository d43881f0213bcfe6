/* proxy/block/disk/flights.c - see flights.h. */
#include "proxy/block/disk/flights.h"

#include <assert.h>
#include <string.h>

#include "base/hash.h"

static uint32_t bucket_of(const uint8_t blob[BLOB_ID_BYTES])
{
    return XXH3_64bits(blob, BLOB_ID_BYTES) % FLIGHT_BUCKETS;
}

void flight_begin(struct flights *flights, struct flight *flight, struct env *env,
                  const uint8_t blob[BLOB_ID_BYTES], uint32_t block, uint32_t blocks)
{
    *flight = (struct flight){.blob = blob,
                              .block = block,
                              .blocks = blocks,
                              .env = env,
                              .of_job = task_flow().job != FLOW_JOB_NONE};
    pthread_mutex_lock(&flights->lock);
    LIST_INSERT_HEAD(&flights->bucket[bucket_of(blob)], flight, link);
    flights->count++;
    pthread_mutex_unlock(&flights->lock);
}

void flight_end(struct flights *flights, struct flight *flight)
{
    assert(flights->count > 0);
    pthread_mutex_lock(&flights->lock);
    flights->count--;
    LIST_REMOVE(flight, link);
    pthread_mutex_unlock(&flights->lock);
    waitq_wake_all(&flight->ended);
}

/* Under the lock. 'env' NULL: of any loop. */
static struct flight *find(const struct flights *flights, const struct env *env,
                           const uint8_t blob[BLOB_ID_BYTES], uint32_t block, uint32_t blocks)
{
    for (struct flight *f = LIST_FIRST(&flights->bucket[bucket_of(blob)]); f; f = LIST_NEXT(f, link))
        if (f->block < block + blocks && block < f->block + f->blocks && (!env || f->env == env) &&
            (!f->of_job || task_flow().job != FLOW_JOB_NONE) && memcmp(f->blob, blob, BLOB_ID_BYTES) == 0)
            return f;
    return NULL;
}

struct env *flight_find(struct flights *flights, const uint8_t blob[BLOB_ID_BYTES], uint32_t block,
                        uint32_t blocks)
{
    pthread_mutex_lock(&flights->lock);
    const struct flight *flight = find(flights, NULL, blob, block, blocks);
    struct env *env = flight ? flight->env : NULL;
    pthread_mutex_unlock(&flights->lock);
    return env;
}

int flight_wait(struct flights *flights, struct env *env, const uint8_t blob[BLOB_ID_BYTES], uint32_t block,
                uint32_t blocks, int64_t deadline)
{
    struct task_visit visit;

    task_visit(&visit, env); /* There it cannot end between the search and the wait. */
    pthread_mutex_lock(&flights->lock);
    struct flight *flight = find(flights, env, blob, block, blocks);
    pthread_mutex_unlock(&flights->lock);
    int rc = flight ? waitq_wait(&flight->ended, deadline) : 0;
    task_visit_end(&visit);
    return rc;
}
