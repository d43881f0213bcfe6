/* Object versioning (X-Versions-Enabled). The versions are those that the S3 API sees. */
#ifndef PROXY_SWIFT_VERSIONS_H
#define PROXY_SWIFT_VERSIONS_H

#include "proxy/swift/call.h"

#define DELETE_MARKER_TYPE "application/x-deleted;swift_versions_deleted=1"

/* Reads ?version-id into c->version. */
int versions_parse(struct call *c);
/* 400 if a version other than "null" is asked of a container that never had versioning. */
int versions_check(struct call *c, const struct container *container, const struct version_ref *version);
/* The version ID, in the call's arena; empty if the container has no versions and none was asked for. */
struct slice version_shown(struct call *c, const struct container *container, const Rs__ObjectMeta *meta);
void reply_version(struct call *c, const struct container *container, const Rs__ObjectMeta *meta);

/* Adds what the request's headers change, for both kinds of versioning. */
WAITS int versions_changes(struct call *c, struct config_changes *changes);
void reply_versioning(struct call *c, const struct container *container);

WAITS int versions_list_call(struct call *c, struct container *container, struct text *ret_json);
WAITS int versions_restore_call(struct call *c); /* PUT ?version-id */
int versions_bad_request(struct call *c, const char *why);

#endif
