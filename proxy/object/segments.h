/* proxy/object/segments.h - the container NAME_segments, where Swift's clients keep the bytes of NAME's large objects.
 *
 * Those bytes belong to NAME, so the two containers share NAME's default encryption and its quota of bytes. */
#ifndef PROXY_OBJECT_SEGMENTS_H
#define PROXY_OBJECT_SEGMENTS_H

#include "proxy/object/object.h"

#define SEGMENTS_SUFFIX "_segments"

/* The NAME of NAME_segments; any other name as it is. Containers with the same result share a quota. Pure. */
struct slice segments_owner(struct slice container);

/* Gives a container NAME_segments the default encryption of NAME, unless its own is stronger. Any other container
 * stays as it is. */
WAITS int segments_follow_encryption(struct object_service *service, struct slice account, struct slice name,
                                     int64_t deadline, struct error *err);

/* The part of put_quota() for the shared quota: lowers '*io_room' to the bytes that it leaves. */
WAITS int segments_check_quota(struct object_service *service, struct container *container,
                               uint64_t announced, uint64_t counted, int64_t deadline, uint64_t *io_room,
                               struct error *err);

#endif
