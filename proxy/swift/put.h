/* proxy/swift/put.h - the steps that every way of storing an object shares. */
#ifndef PROXY_SWIFT_PUT_H
#define PROXY_SWIFT_PUT_H

#include "proxy/swift/summary.h"

struct upload {
    struct call            *c;
    struct slice            account, container_name, name;   /* Where it goes. */
    struct container       *container;
    struct object_put      *put;
    Rs__ObjectMeta          meta;
    uint64_t                expires_s;
    const Rs__Encryption   *encrypted_like;   /* Of the object that this is a copy of; may be NULL. */
    bool                    exact_copy;  /* It keeps that object's key, and its segments are not judged again. */
    const Rs__SegmentList  *segments;    /* Of a static manifest. */
    struct object_condition condition;
    struct slice            etag;        /* What the client says the bytes hash to; empty: nothing. */
    struct summary          summary;     /* Heartbeats, and what is wrong with the segments of a manifest. */
};

/* Checks names and headers, opens the container, judges cheap conditions. 'size' UINT64_MAX: unknown. 0, status or code. */
WAITS int swift_upload_open(struct upload *u, struct call *c, struct slice account, struct slice container, struct slice name);
/* The same without anything from the request's headers. */
WAITS int upload_open_bare(struct upload *u, struct call *c, const struct object_path *path);
/* Stores an exact copy: manifests and symlinks stay what they are. Needs upload_close(), also after a failure (copy.c). */
WAITS int upload_clone(struct upload *u, struct call *c, const struct object_path *from, const struct version_ref *version,
                       const struct object_path *to, bool must_be_missing);
void upload_headers(struct upload *u);         /* Begins a 201. */
WAITS void upload_reply(struct upload *u);     /* All of it. */
WAITS int upload_begin(struct upload *u, uint64_t size);
WAITS int upload_receive(struct upload *u, uint64_t size);   /* Begins, takes the request's body, ends, and checks the ETag. */
int upload_check_etag(struct upload *u);       /* After the last byte: 422 unless they hash to u->etag. */
WAITS int upload_commit(struct upload *u);     /* Makes it visible. */
WAITS void upload_close(struct upload *u);
WAITS int check_no_body(struct call *c, const char *why);   /* 400 with that message if the request has one. */

/* With ?heartbeat=on: answers 202 at once. The outcome then follows in the body, by upload_heartbeat_end(). */
WAITS int upload_heartbeat_begin(struct upload *u);
WAITS int upload_heartbeat_end(struct upload *u, int rc);

#endif
