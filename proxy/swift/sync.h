/* Container sync at this end: its settings, and the requests that other clusters sign. proxy/replication sends. */
#ifndef PROXY_SWIFT_SYNC_H
#define PROXY_SWIFT_SYNC_H

#include <jansson.h>

#include "proxy/replication/replicator.h"
#include "proxy/swift/put.h"

/* --- Settings. 0, a status or a negative code. --- */

/* A change of X-Container-Sync-To or -Key. Zero it first. */
struct sync_change {
    char target[REPLICATION_TARGET_MAX + 1]; /* That gets the container's objects anew; "": none does. */
    struct event_key walk;
};
WAITS int sync_changes(struct call *c, struct config_changes *changes, struct sync_change *change);
WAITS void sync_changed(struct call *c, const struct sync_change *change); /* They were stored. */
void reply_sync(struct call *c, const struct container *container);        /* To an owner. */
json_t *sync_info(const struct call *c);                                   /* For /info. */

/* --- Requests with X-Container-Sync-Auth --- */

/* "1700000000.12345", with Swift's optional offset "_0000000000000001". Pure. */
bool sync_timestamp_parse(struct slice text, uint64_t *ret_us);
/* Verifies the signature, and sets c->synced_us. */
WAITS int sync_check(struct call *c);
bool sync_allows(const struct call *c, const struct container *container, enum access_kind kind);
WAITS int sync_head_call(struct call *c);
WAITS int sync_put_call(struct call *c);
WAITS int sync_delete_call(struct call *c);

/* A static large object's manifest as Swift stores it. Sets the manifest's fields of 'meta'. -E_SYNTAX, -ENOMEM. Pure. */
int sync_manifest_parse(struct arena *arena, struct slice json, Rs__ObjectMeta *meta,
                        struct slice *ret_packed);

#endif
