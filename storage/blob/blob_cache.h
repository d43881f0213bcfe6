/* Whole segments of blobs that were read lately, decoded, for the readers of all loops of a process.
 *
 * Blobs never change, so nothing is ever out of date. The cache holds references to the buffers that a read
 * delivered, and copies nothing. Readers verify a cached segment as they do one from the drives.
 * Eviction is CLOCK: a segment that was read again gets another round.
 *
 * The cache grows beyond BLOB_CACHE_FIRST_BYTES only as segments are read again. The kernel has to
 * fault in and clear new memory, which is wasted on segments that are read once: those reuse the same buffers. */
#ifndef STORAGE_BLOB_CACHE_H
#define STORAGE_BLOB_CACHE_H

#include "storage/blob/blob.h"

enum { BLOB_CACHE_FIRST_BYTES = 64 * 1024 * 1024 };

struct blob_cache;

struct blob_cache_key {
    uint8_t blob[BLOB_ID_BYTES];
    uint32_t segment;
};

struct blob_cached {
    uint64_t checksum;
    uint32_t length, chunk; /* Bytes of the segment, and of each part. */
    uint32_t parts;
    struct buf_part part[POLICY_FRAGMENTS_MAX];
};

/* Empty, and with a limit of 0. 'bytes_max' sizes its hash table. NULL: no memory. */
struct blob_cache *blob_cache_new(uint64_t bytes_max);
struct blob_cache *blob_cache_free(struct blob_cache *cache); /* Accepts NULL; returns NULL. */
void blob_cache_set_limit(struct blob_cache *cache, uint64_t bytes);

/* The caller gets a reference to each part. */
bool blob_cache_get(struct blob_cache *cache, const struct blob_cache_key *key, struct blob_cached *ret);
/* Takes references of its own. */
void blob_cache_put(struct blob_cache *cache, const struct blob_cache_key *key,
                    const struct blob_cached *value);
/* For a segment that failed its checksum. */
void blob_cache_drop(struct blob_cache *cache, const struct blob_cache_key *key);

/* Gives the cache to all clients that are joined with this one. Before their first read; it outlives them. */
void blob_client_cache(struct blob_client *client, struct blob_cache *cache);
/* Before the first blob_read(). Other readers always ask the drives. */
void blob_reader_use_cache(struct blob_reader *reader);

#endif
