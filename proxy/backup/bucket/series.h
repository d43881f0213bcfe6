/* proxy/backup/bucket/series.h - the sealed objects of one series at its target. Only for this folder. */
#ifndef PROXY_BACKUP_BUCKET_SERIES_H
#define PROXY_BACKUP_BUCKET_SERIES_H

#include <assert.h>

#include "proxy/backup/bucket/bucket_backup.h"
#include "proxy/backup/target/transfer.h"

#define SERIES_PREFIX "bucket-backups/"

enum {
    CHUNK_BYTES = 4 * 1024 * 1024,
    SERIES_AT_ONCE = 32,                 /* Small requests, or reads of rows. */
    SERIES_PLAIN_MAX = 16 * 1024 * 1024, /* Of a page or a snapshot. */
    SERIES_ARENA = 256 * 1024 * 1024,
    SERIES_STEP_MS = 30000,
    SERIES_KEY_MAX = sizeof SERIES_PREFIX + 2 * (size_t)BUCKET_SERIES_TEXT_MAX
};

/* The IDs whose first two bytes, big-endian, are in [from, to). */
struct id_range {
    uint32_t from, to;
};
enum { ID_RANGE_END = 0x10000, ID_PREFIX_MAX = sizeof "ffff", LISTINGS_AT_ONCE = 16 };
/* Prefixes in hex that are listed at the same time. */
struct id_prefixes {
    char prefix[LISTINGS_AT_ONCE][ID_PREFIX_MAX];
    uint32_t count;
};
/* Removes their IDs from the front of the range. A series with more 'objects' gets longer prefixes. */
void id_range_take_prefixes(struct id_range *range, uint64_t objects, struct id_prefixes *ret);
bool id_range_has(struct id_range range, const uint8_t id[BUCKET_ID_BYTES]);

/* Any number of tasks may share it. */
struct series {
    const struct bucket_series *of;
    const char *folder; /* Below the target's prefix. */
    struct env *env;
    struct crypt_key key, id_key;
    struct target_pool *pool;
    uint64_t oldest_us; /* When the oldest object that series_probe() has found was written. */
    uint64_t read_bytes;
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
void series_keep_error(struct series *s, int rc, const struct error *err);
/* The first failure that was noted, or -ECANCELED. */
int series_result(const struct series *s, struct error *err);
/* Runs the jobs, 'width' at a time, and returns series_result(). */
WAITS int series_each(struct series *s, uint32_t count, uint32_t width, void (*job)(void *arg, uint32_t at),
                      void *arg, struct error *err);
/* Runs one step of the transfer engine to its end. */
WAITS int series_step(struct series *s, size_t bytes, transfer_step *step, void *arg, struct error *err);

void series_id(const struct series *s, struct slice contents, uint8_t ret_id[BUCKET_ID_BYTES]);
/* The version's pack or chunks, borrowed. The ID is empty if the page has its bytes. */
Rs__BucketData series_data_of(const Rs__BucketVersion *version);
static inline uint64_t series_data_objects(const Rs__BucketData *data)
{
    return (data->size + CHUNK_BYTES - 1) / CHUNK_BYTES;
}
/* Returns the size of the object's plaintext. */
uint64_t series_data_object(const struct series *s, const Rs__BucketData *data, uint64_t number,
                            uint8_t ret_id[BUCKET_ID_BYTES]);
bool series_page_has_data(const Rs__BucketChild *page, ProtobufCBinaryData id);
void series_key(const struct series *s, const uint8_t id[BUCKET_ID_BYTES], char ret[SERIES_KEY_MAX]);
WAITS int series_take(struct series *s, struct target_client **ret, struct error *err);
void series_give(struct series *s, struct target_client *client); /* Accepts NULL. */

WAITS int series_put(struct series *s, const uint8_t id[BUCKET_ID_BYTES], struct slice plain,
                     struct error *err);
/* The same for a plaintext that 'fill' writes. */
WAITS int series_put_filled(struct series *s, const uint8_t id[BUCKET_ID_BYTES], size_t size,
                            WAITS int (*fill)(void *arg, uint8_t *plain, struct error *err), void *arg,
                            struct error *err);
/* Only to spare an upload. -ENOENT: the target does not say that it has the object. -E_CORRUPT: it has another size. */
WAITS int series_probe(struct series *s, const uint8_t id[BUCKET_ID_BYTES], uint64_t size, struct error *err);
/* Asks for the sealed size. -ENOENT: the target says that it has no such object. */
WAITS int series_find(struct series *s, const uint8_t id[BUCKET_ID_BYTES], uint64_t *ret_size,
                      struct error *err);
WAITS int series_delete(struct series *s, const uint8_t id[BUCKET_ID_BYTES], struct error *err);
WAITS int series_get(struct series *s, const uint8_t id[BUCKET_ID_BYTES], struct arena *arena,
                     struct slice *ret_plain, struct error *err);
/* The same for a BucketNode or BucketPage. */
WAITS int series_get_record(struct series *s, ProtobufCBinaryData id, const ProtobufCMessageDescriptor *type,
                            struct arena *arena, void *ret_record, struct error *err);

typedef WAITS int series_visit(void *ctx, const uint8_t id[BUCKET_ID_BYTES], const struct target_entry *entry,
                               struct error *err);
/* Lists the front of the range, and removes that part from it: up to about a million objects of a large series, or all
 * of a small one. Several tasks may call 'visit' at once. */
WAITS int series_list_some(struct series *s, struct id_range *range, series_visit *visit, void *ctx,
                           struct error *err);

/* What the record's snapshots need at the target, about. */
struct series_objects {
    uint64_t largest; /* Of one snapshot. */
    uint64_t sum;     /* As if they shared nothing. */
};
struct series_objects series_count_objects(const Rs__ProtectedBucket *record);
uint64_t series_sealed_size(uint64_t plain);

/* browse.c */
bool bucket_selection_ends_before(struct bucket_selection selection, struct slice name);

#endif
