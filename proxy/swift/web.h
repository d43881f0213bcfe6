/* proxy/swift/web.h - GET and HEAD of containers that are web sites; see web.c. */
#ifndef PROXY_SWIFT_WEB_H
#define PROXY_SWIFT_WEB_H

#include "proxy/swift/large.h"

/* Instead of container_get_call() or object_get_call(), which is 'plain'. */
WAITS int web_get_call(struct call *c, int (*plain)(struct call *c));
/* Is this object only the marker of a directory, on a site that has a page for directories? */
WAITS bool web_is_marker(struct call *c, const struct source *source);

#endif
