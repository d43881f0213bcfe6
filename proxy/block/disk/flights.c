/* proxy/block/disk/flights.c - see flights.h. */
#include "proxy/block/disk/flights.h"

#include <assert.h>
#include <string.h>

#include "base/hash.h"

static uint32_t bucket_of(const uint8_t blob[BLOB_ID_BYTES])
{
    return XXH3_64bits(blob, BLOB_ID_BYTES) % FLIGHT_BUCKETS;
}

void flight_begin(struct flights *flights, struct flight *flight, const uint8_t blob[BLOB_ID_BYTES],
                  uint32_t block, uint32_t blocks)
{
    *flight = (struct flight){.blob = blob, .block = block, .blocks = blocks};
    LIST_INSERT_HEAD(&flights->bucket[bucket_of(blob)], flight, link);
    flights->count++;
}

void flight_end(struct flights *flights, struct flight *flight)
{
    assert(flights->count > 0);
    flights->count--;
    LIST_REMOVE(flight, link);
    waitq_wake_all(&flight->ended);
}

struct flight *flight_find(const struct flights *flights, const uint8_t blob[BLOB_ID_BYTES], uint32_t block,
                           uint32_t blocks)
{
    for (struct flight *f = LIST_FIRST(&flights->bucket[bucket_of(blob)]); f; f = LIST_NEXT(f, link))
        if (f->block < block + blocks && block < f->block + f->blocks &&
            memcmp(f->blob, blob, BLOB_ID_BYTES) == 0)
            return f;
    return NULL;
}
