/* proxy/swift/slo.h - static large objects: their manifests in and out. */
#ifndef PROXY_SWIFT_SLO_H
#define PROXY_SWIFT_SLO_H

#include "proxy/swift/large.h"
#include "proxy/swift/put.h"

/* One element of a manifest as a client sends it. */
struct slo_item {
    struct slice path;                      /* As the client wrote it. */
    struct slice container, object, etag;   /* etag empty: not given. */
    struct slice data;                      /* Not empty: an inline segment, which has nothing else. */
    uint64_t     size;
    bool         has_size;
    bool         ranged;
    struct slice range;                     /* "first-last", "first-" or "-count". */
};
/* Parses {path, etag, size_bytes, range} and {data} objects. 0, 400 or 413 with c->why, or -ENOMEM. Pure but for the arena. */
int slo_parse(struct call *c, struct slice json, struct slo_item **ret_items, uint32_t *ret_count);
/* The part of a segment that a range names. False: malformed or outside. */
bool slo_range(struct slice range, uint64_t size, uint64_t *ret_first, uint64_t *ret_length);

WAITS int slo_read_manifest(struct call *c, struct text *body);   /* The request's body. */
/* After its bytes. As in Swift, X-Manifest-Etag and the hash in listings are those of GET ?multipart-manifest=get. */
int slo_set_manifest_etag(struct upload *upload, const Rs__SegmentList *list);
WAITS int slo_put_call(struct call *c);                          /* PUT ?multipart-manifest=put */
/* Stores the manifest that a source is, after checking its segments as a PUT does. Needs upload_heartbeat_begin(). */
WAITS int slo_copy(struct upload *upload, const struct source *source);
/* The answer to an upload that has begun its heartbeats or found bad segments. 'rc': how it ended. */
WAITS int slo_summary_reply(struct upload *upload, int rc);
/* ?multipart-manifest=get: makes the source read as JSON, in the form of a listing or ('raw') as it can be put again. */
WAITS int slo_render(struct source *source, bool raw);
WAITS int slo_delete_call(struct call *c);                       /* DELETE ?multipart-manifest=delete */
/* A manifest's own ETag: the MD5 of the JSON that clients are shown. */
int slo_manifest_md5(const Rs__SegmentList *list, uint8_t ret_md5[16]);

#endif
