/* proxy/backup/bucket/id_filter.c - see id_filter.h. */
#include "proxy/backup/bucket/id_filter.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/bytes.h"

enum { PROBES = 8, ROOMY_BYTES = 16 /* For each expected object. */ };

int id_filter_init(struct id_filter *filter, uint64_t objects, enum id_filter_density density, uint64_t seed)
{
    uint64_t bytes = ID_FILTER_BYTES_MIN;

    while (bytes < ID_FILTER_BYTES_MAX && bytes / ROOMY_BYTES < objects)
        bytes *= 2;
    *filter = (struct id_filter){
        .words = calloc(1, bytes), .bits = 8 * bytes, .seed = seed, .capacity = 8 * bytes / density};
    return filter->words ? 0 : -ENOMEM;
}

void id_filter_done(struct id_filter *filter)
{
    free(filter->words);
    *filter = (struct id_filter){0};
}

static void pick_bits(const struct id_filter *filter, const uint8_t id[BUCKET_ID_BYTES], uint64_t size,
                      uint64_t ret[PROBES])
{
    uint8_t key[BUCKET_ID_BYTES + sizeof size];

    assert(filter->words && (filter->bits & (filter->bits - 1)) == 0);
    memcpy(key, id, BUCKET_ID_BYTES);
    put_u64be(key + BUCKET_ID_BYTES, size);
    XXH128_hash_t hash = XXH3_128bits_withSeed(key, sizeof key, filter->seed);
    for (uint64_t i = 0; i < PROBES; i++)
        ret[i] = (hash.low64 + i * (hash.high64 | 1)) & (filter->bits - 1);
}

static bool has_bits(const struct id_filter *filter, const uint64_t bit[PROBES])
{
    uint64_t all = 1;

    for (int i = 0; i < PROBES; i++)
        all &= filter->words[bit[i] / 64] >> (bit[i] % 64);
    return all;
}

bool id_filter_add(struct id_filter *filter, const uint8_t id[BUCKET_ID_BYTES], uint64_t size)
{
    uint64_t bit[PROBES];

    pick_bits(filter, id, size, bit);
    if (has_bits(filter, bit))
        return true;
    if (filter->count == filter->capacity)
        return false;
    for (int i = 0; i < PROBES; i++)
        filter->words[bit[i] / 64] |= UINT64_C(1) << (bit[i] % 64);
    filter->count++;
    return true;
}

bool id_filter_has(const struct id_filter *filter, const uint8_t id[BUCKET_ID_BYTES], uint64_t size)
{
    uint64_t bit[PROBES];

    pick_bits(filter, id, size, bit);
    return has_bits(filter, bit);
}
