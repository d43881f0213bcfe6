/* proxy/object/gather.c - see gather.h. */
#include "proxy/object/gather.h"

#include "storage/blob/blob.h"

static void add(struct object_gather *gather, struct slice bytes, struct buf *held)
{
    gather->held[gather->count] = held;
    gather->part[gather->count++] = bytes;
}

int object_gather_next(struct object_gather *gather, struct object_body *body, struct error *err)
{
    struct buf_part part;
    struct slice first;

    object_gather_done(gather);
    int rc = object_body_next(body, &first, err);
    if (rc || first.size == 0)
        return rc;
    add(gather, first, NULL); /* The body holds its buffer. */
    if (!body->reader || body->unseal)
        return 0;
    while (gather->count < OBJECT_GATHER_MAX && blob_read_ready(body->reader, &part)) {
        body->at += part.size;
        add(gather, buf_part_slice(&part), part.buf);
    }
    return 0;
}

void object_gather_done(struct object_gather *gather)
{
    for (uint32_t i = 0; i < gather->count; i++)
        buf_unref(gather->held[i]);
    gather->count = 0;
}
