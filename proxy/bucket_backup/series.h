/* proxy/bucket_backup/series.h - the sealed objects of one series at its target. Only for this folder. */
#ifndef PROXY_BUCKET_BACKUP_SERIES_H
#define PROXY_BUCKET_BACKUP_SERIES_H

#include <assert.h>

#include "proxy/bucket_backup/bucket_backup.h"
#include "proxy/target/pool.h"

#define SERIES_PREFIX "bucket-backups/"

enum {
    CHUNK_BYTES = 4 * 1024 * 1024,
    SERIES_AT_ONCE = 8, /* Versions that are worked on. Each takes up to two chunks of memory. */
    SERIES_PLAIN_MAX = 16 * 1024 * 1024, /* Of a page or a snapshot. */
    SERIES_ARENA = 256 * 1024 * 1024,
    SERIES_STEP_MS = 30000,
    SERIES_KEY_MAX = sizeof SERIES_PREFIX + 2 * (size_t)BUCKET_SERIES_TEXT_MAX
};

struct listed {
    uint8_t id[BUCKET_ID_BYTES];
    uint32_t size;
    bool old, needed;
    bool walked, damaged; /* In a verification. */
    bool whole;           /* In a backup: the newest snapshot has it, and is not damaged. */
};

/* Any number of tasks may share it. */
struct series {
    const struct bucket_series *of;
    const char *folder; /* Below the target's prefix. */
    struct env *env;
    struct crypt_key key;
    struct target_pool *pool;
    struct listed *listed; /* By ID. */
    size_t listed_count, listed_room;
    size_t added_count; /* They follow the listed ones, in any order. */
    uint64_t old_before_us, oldest_us;
    bool rereads;                   /* series_get() reports damage only after further reads. */
    int64_t reread_until;           /* Shared, so that many damaged objects cost one wait. */
    uint8_t probe[BUCKET_ID_BYTES]; /* The smallest object that was read intact, */
    uint64_t probe_size;            /* and its sealed size; 0: there is none. */
    int rc;                         /* The first failure of a worker. */
    struct error err;
};

int series_open(struct series *s, const struct bucket_series *of, struct error *err);
void series_close(struct series *s); /* Also after a failed open. */
int64_t series_deadline(const struct series *s);
void series_note(struct series *s, int rc, const struct error *err);
/* Runs the jobs, SERIES_AT_ONCE at a time, and returns the first failure that one has noted. */
WAITS int series_each(struct series *s, uint32_t count, void (*job)(void *arg, uint32_t at), void *arg,
                      struct error *err);

void series_id(const struct series *s, struct slice contents, uint8_t ret_id[BUCKET_ID_BYTES]);
void series_chunk_id(const struct series *s, const Rs__BucketVersion *version, uint64_t number,
                     uint8_t ret_id[BUCKET_ID_BYTES]);
static inline uint64_t series_chunks(const Rs__BucketVersion *version)
{
    return version->chunks.len ? (version->size + CHUNK_BYTES - 1) / CHUNK_BYTES : 0;
}
void series_key(const struct series *s, const uint8_t id[BUCKET_ID_BYTES], char ret[SERIES_KEY_MAX]);
WAITS int series_take(struct series *s, struct target_client **ret, struct error *err);
void series_give(struct series *s, struct target_client *client); /* Accepts NULL. */

WAITS int series_put(struct series *s, const uint8_t id[BUCKET_ID_BYTES], struct slice plain,
                     struct error *err);
WAITS int series_get(struct series *s, const uint8_t id[BUCKET_ID_BYTES], struct arena *arena,
                     struct slice *ret_plain, struct error *err);
/* The same for a BucketSnapshot or BucketPage. */
WAITS int series_get_record(struct series *s, ProtobufCBinaryData id, const ProtobufCMessageDescriptor *type,
                            struct arena *arena, void *ret_record, struct error *err);

WAITS int series_list(struct series *s, uint64_t old_before_us, struct error *err);
/* Adds an object to the listing, and moves its entries. series_find() has the object after series_sort(). */
int series_add(struct series *s, const struct listed *one, struct error *err);
WAITS int series_sort(struct series *s);
struct listed *series_find(const struct series *s, const uint8_t id[BUCKET_ID_BYTES]); /* Or NULL. */
uint64_t series_sealed_size(uint64_t plain);

/* browse.c. Advances '*io_page' to the first page that may have names from 'name' on, by a binary search. */
WAITS int series_seek(struct series *s, const Rs__BucketSnapshot *snapshot, struct slice name,
                      size_t *io_page, struct error *err);
bool bucket_selection_ends_before(struct bucket_selection selection, struct slice name);

#endif
