/* Inside the object service: copies that use their source's blobs (storage/blob/blob_share.h). */
#ifndef PROXY_OBJECT_SHARE_H
#define PROXY_OBJECT_SHARE_H

#include "proxy/object/service.h"
#include "storage/blob/blob_share.h"

/* What a put has in place of bytes. In its arena. */
struct put_share {
    struct blob_holder *holders; /* One for an object; a part has one for each span. */
    Rs__Extent **extents;        /* The holders'. */
    size_t count, joined;
    const Rs__ObjectMeta *source;
    struct slice checksum; /* Of a part whose bytes were not read. */
    bool maybe_committed;
};
/* Gives the copy's metadata all that describes the bytes. */
void share_describe(const struct put_share *share, Rs__ObjectMeta *meta);
/* Accepts NULL. Leaves the holders if the copy was certainly not made. */
WAITS void share_done(struct object_service *s, struct put_share *share);

/* Does the extent stand for all extents of a share row? */
static inline bool extent_is_copy(const Rs__Extent *extent)
{
    return extent->share.len && !blob_is_span(extent);
}
static inline bool value_is_shared(const Rs__RowValue *value)
{
    return value->n_extents && extent_is_copy(value->extents[0]);
}
/* Makes one span of those that continue each other in a blob. The new list is in the arena. -ENOMEM. */
int share_merge_spans(Rs__Extent *const *extents, size_t count, struct arena *arena,
                      Rs__Extent ***ret_extents, size_t *ret_count);
/* The blobs that a holder's extent stands for. -ENOENT: the object was deleted since it was read. */
WAITS int share_read(struct object_service *s, const Rs__Extent *holder, int64_t deadline,
                     struct arena *arena, struct blob_share *ret_share, struct error *err);
/* table_read() of a copy. */
WAITS int share_parts(struct object_service *s, const struct object *copy, int64_t deadline,
                      struct arena *arena, Rs__PartTable **ret_table, struct error *err);

#endif
