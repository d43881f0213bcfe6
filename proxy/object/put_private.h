/* proxy/object/put_private.h - an object_put's fields, for put.c and upload_part.c. */
#ifndef PROXY_OBJECT_PUT_PRIVATE_H
#define PROXY_OBJECT_PUT_PRIVATE_H

#include "base/fsm.h"
#include "proxy/object/hasher.h"
#include "proxy/object/seal.h"
#include "storage/row/row_loss.h"

enum { PUT_RECEIVING, PUT_COMPLETE, PUT_COMMITTED };

struct object_put {
    struct object_service *service;
    struct container      *container;
    const struct policy   *policy;       /* Of the bytes. */
    struct slice           name;         /* Of the row that its blobs belong to. */
    struct arena          *arena;
    struct held            held;         /* For the blob writer. */
    struct fsm             fsm;
    int64_t                deadline;
    uint64_t               announced;    /* UINT64_MAX: unknown. */
    uint64_t               room;         /* What quotas leave. */
    uint64_t               size;
    uint32_t               unit;         /* Buffer size of a long body. */
    bool                   never_inline;
    struct buf            *buf;          /* Being filled. */
    uint32_t               filled, capacity;
    struct blob_writer    *writer;
    Rs__Extent           **extents;
    size_t                 extent_count;
    struct put_share      *share;        /* NULL: it has bytes of its own. */
    struct row_loss        loss;         /* Of commits that ended in -E_STALE. */
    struct hasher          hasher;
    struct seal           *seal;         /* NULL: the bytes are stored as they come. */
    uint8_t                digest[16];
    uint8_t                version[VERSION_BYTES];
    uint8_t                promised[VERSION_BYTES];   /* object_put_promise() */
    bool                   has_promised, committing;
    /* Parts of uploads. */
    struct slice           upload_row, object;
    uint8_t                upload[UPLOAD_ID_BYTES];
    uint32_t               part;
    bool                   must_seal;    /* The container's objects, or the upload's parts, are encrypted. */
    Rs__Encryption         upload_record;   /* Then: by what; its key_md5 is the arena's. */
};

/* As container_stats(), by shard_stats(): a write's quota waits for no repair. */
WAITS int container_stats_quick(struct object_service *s, struct container *c, int64_t deadline, struct shard_stats *ret_stats,
                                struct error *err);
/* Bytes that quotas leave. -EDQUOT: the announced ones (UINT64_MAX: unknown) are more.
 * 'counted': bytes of the same upload that are stored already. */
WAITS int put_quota(struct object_service *s, struct container *c, uint64_t announced, uint64_t counted, int64_t deadline,
                    uint64_t *ret_room, struct error *err);
/* The same without the quota that a container shares with its segments. */
WAITS int put_own_quota(struct object_service *s, struct container *c, uint64_t announced, uint64_t counted, int64_t deadline,
                        uint64_t *ret_room, struct error *err);
/* Sets all that describes the bytes of a put that has ended. */
void put_describe_bytes(const struct object_put *put, Rs__RowValue *value, Rs__ObjectMeta *meta);
/* Gives the put the first 'size' bytes of a body that is open, and ends it. */
WAITS int put_pour(struct object_put *put, struct object_body *body, uint64_t size, struct error *err);
/* Passes on the result of a commit. If its blobs may never be proposed again (row_loss.h), it copies them first. */
WAITS int put_renew_stranded(struct object_put *put, int result, struct error *err);
/* As object_put_new(), for any row. */
WAITS int put_begin(struct object_service *s, struct container *c, struct slice row, uint64_t size, int64_t deadline,
                    struct arena *arena, bool never_inline, struct object_put **ret_put, struct error *err);

#endif
