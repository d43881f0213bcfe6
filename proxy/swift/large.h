/* proxy/swift/large.h - what a GET or a copy reads: a plain object, or one that stands for many
 * (proxy/object/manifest.h), by this dialect's rules of access. */
#ifndef PROXY_SWIFT_LARGE_H
#define PROXY_SWIFT_LARGE_H

#include "proxy/object/manifest.h"
#include "proxy/swift/call.h"

struct source {
    struct call           *c;
    struct container      *container;
    struct slice           account, name;
    struct object          object;
    struct manifest        manifest;     /* Its kind says what the object is: MANIFEST_NONE when it is read raw, too. */
    struct manifest_access access;
    struct slice           segment_prefix;   /* Of a DLO. */
    uint64_t               size;         /* Of what is read. */
    struct slice           etag;         /* Without quotes. */
    char                   hex[33];
    struct slice           version;      /* Of the object that was named, be it a symlink. Empty: its container has none. */
    struct text            rendered;     /* Not empty: what is read, in place of the stored bytes (slo_render()). */
};

enum symlink_follow { FOLLOW_ALL, FOLLOW_STATIC /* All, if the first is static. */, FOLLOW_NONE };
struct source_query {
    struct object_path  path;
    struct version_ref  version;
    enum row_want       want;
    bool                raw;             /* The stored bytes, whatever they mean. */
    enum symlink_follow follow;
    bool                cors;            /* The reply takes the CORS settings of the container that a symlink leads to. */
    struct slice        etag;            /* Not empty: 409 unless the object has it. */
};
/* Opens, authorises and reads; 0, a status or a negative code. Sets c->location when it follows a symlink. Needs source_close() after 0. The
 * source must stay where it is. */
WAITS int source_open(struct call *c, const struct source_query *query, struct source *ret_source);
/* FOLLOW_NONE for ?symlink=get. */
enum symlink_follow source_follow_asked(const struct call *c);
/* By If-Modified-Since and If-Unmodified-Since: 0, 304 or 412 (object_get.c). */
int       source_judge_dates(struct call *c, const struct source *source);
void      source_close(struct source *source);

/* Hands bytes [offset, offset + size) to 'sink', whose failures end it. Segments that changed give -E_CONFLICT. */
WAITS int source_send(struct source *source, uint64_t offset, uint64_t size, object_sink sink, void *ctx);

/* The list of a static large object, in the arena. */
WAITS int segments_of(struct call *c, const struct object *object, struct arena *arena, Rs__SegmentList **ret_list);

#endif
