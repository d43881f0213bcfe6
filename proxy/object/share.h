/* Inside the object service: copies that use their source's blobs (storage/blob/blob_share.h). */
#ifndef PROXY_OBJECT_SHARE_H
#define PROXY_OBJECT_SHARE_H

#include "proxy/object/service.h"
#include "storage/blob/blob_share.h"

/* What a put has in place of bytes. In its arena. */
struct put_share {
    struct blob_holder holder;
    Rs__Extent *extent; /* The holder's, as a list of one. */
    const Rs__ObjectMeta *source;
    bool maybe_committed;
};
/* Gives the copy's metadata all that describes the bytes. */
void share_describe(const struct put_share *share, Rs__ObjectMeta *meta);
/* Accepts NULL. Leaves the holders if the copy was certainly not made. */
WAITS void share_done(struct object_service *s, struct put_share *share);

static inline bool value_is_shared(const Rs__RowValue *value)
{
    return value->n_extents && value->extents[0]->share.len;
}
/* The blobs that a holder's extent stands for. -ENOENT: the object was deleted since it was read. */
WAITS int share_read(struct object_service *s, const Rs__Extent *holder, int64_t deadline,
                     struct arena *arena, struct blob_share *ret_share, struct error *err);
/* object_parts() of a copy. */
WAITS int share_parts(struct object_service *s, const struct object *copy, int64_t deadline,
                      struct arena *arena, Rs__PartTable **ret_table, struct error *err);

#endif
