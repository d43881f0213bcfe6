/* proxy/backup/bucket/id_filter.h - a Bloom filter of the objects of a series. Only for this folder.
 *
 * It has every object that it has taken, and seldom another. Each filter has its own seed, so no error repeats. */
#ifndef PROXY_BACKUP_BUCKET_ID_FILTER_H
#define PROXY_BACKUP_BUCKET_ID_FILTER_H

#include "proxy/backup/bucket/bucket_backup.h"

enum { ID_FILTER_BYTES_MIN = 1024 * 1024, ID_FILTER_BYTES_MAX = 64 * 1024 * 1024 };

/* Bits for each object of a full filter. */
enum id_filter_density {
    ID_FILTER_ROUGH = 8, /* It has 3% of the other objects, */
    ID_FILTER_FINE = 32  /* or 6 in a million. */
};

struct id_filter {
    uint64_t *words;
    uint64_t bits, seed;
    uint64_t count, capacity; /* Objects. */
};

/* 'objects' is the most that is expected. Within its limit, the filter is far from full with so many. -ENOMEM. */
int id_filter_init(struct id_filter *filter, uint64_t objects, enum id_filter_density density, uint64_t seed);
void id_filter_done(struct id_filter *filter);
/* An object is its ID and 'size', for which any number may stand. False: the filter is full, and has not taken it. */
bool id_filter_add(struct id_filter *filter, const uint8_t id[BUCKET_ID_BYTES], uint64_t size);
bool id_filter_has(const struct id_filter *filter, const uint8_t id[BUCKET_ID_BYTES], uint64_t size);

#endif
