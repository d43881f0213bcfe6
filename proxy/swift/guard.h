/* Bucket policies and object ownership (proxy/s3/guard.h) applied to Swift requests. For access.c. */
#ifndef PROXY_SWIFT_GUARD_H
#define PROXY_SWIFT_GUARD_H

#include "proxy/s3/guard.h"
#include "proxy/swift/call.h"

/* `container` and `meta` may be NULL. */
struct guard_answer swift_policy(const struct call *c, const struct container *container,
                                 const struct access_need *need, const Rs__ObjectMeta *meta);
bool swift_object_is_closed(const struct call *c, const struct container *container,
                            const Rs__ObjectMeta *meta);
/* 0, or a status if the policy denies any of these changes. */
int swift_policy_settings(struct call *c, const struct container *container,
                          const struct config_changes *changes);
/* 401, or 403 with a message that names the action (access.c). */
int access_denied_by_policy(struct call *c, enum s3_action action);

#endif
