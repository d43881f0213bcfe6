/* X-Container-Quota-Bytes and X-Container-Quota-Count: a container's quota that only a reseller admin can change. */
#ifndef PROXY_SWIFT_QUOTA_H
#define PROXY_SWIFT_QUOTA_H

#include "proxy/swift/call.h"

/* Adds what the request's headers change. 0, a status or -ENOMEM. */
int quota_changes(struct call *c, struct config_changes *changes);
void reply_quota(struct call *c, const struct container *container);

#endif
