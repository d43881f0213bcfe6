/* proxy/swift/segment_rules.h - a container takes a large object only if its own promises hold for the segments. */
#ifndef PROXY_SWIFT_SEGMENT_RULES_H
#define PROXY_SWIFT_SEGMENT_RULES_H

#include "proxy/swift/call.h"

/* Judges the manifest that is to be stored in 'container'. 'list' is that of a static one, or NULL.
 * 0, also for any other object; 409 with the rule in c->why; or a code. */
WAITS int segment_rules_check(struct call *c, const struct container *container, const Rs__ObjectMeta *meta,
                              const Rs__SegmentList *list);

/* Does the container keep this version when the object is replaced or deleted? Its segments must then stay too. */
bool segment_rules_keep_version(const struct container *container, const Rs__ObjectMeta *meta);

#endif
