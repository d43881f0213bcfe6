/* proxy/object/gather.h - several parts of an object's body at a time, for one send to the client.
 *
 * An erasure-coded segment lies in one buffer for each data fragment. */
#ifndef PROXY_OBJECT_GATHER_H
#define PROXY_OBJECT_GATHER_H

#include "proxy/object/object.h"

enum { OBJECT_GATHER_MAX = 16 };

/* Begins as zeros, and needs object_gather_done(). */
struct object_gather {
    struct slice part[OBJECT_GATHER_MAX];
    struct buf *held[OBJECT_GATHER_MAX];
    uint32_t count; /* 0: the end. */
};

/* As object_body_next(), with the parts that can follow without a wait. Encrypted bodies give one part. */
WAITS int object_gather_next(struct object_gather *gather, struct object_body *body, struct error *err);
void object_gather_done(struct object_gather *gather);

#endif
