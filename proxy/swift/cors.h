/* Cross-origin resource sharing, set by a container's X-Container-Meta-Access-Control-* metadata. */
#ifndef PROXY_SWIFT_CORS_H
#define PROXY_SWIFT_CORS_H

#include "proxy/swift/call.h"

/* If the container allows the request's Origin, every later reply says so, errors included. Called again
 * when a symlink leads to another container, whose setting then counts. */
WAITS int cors_begin(struct call *c, struct slice account, struct slice container);
/* Lets scripts read these metadata headers too. Call it before the reply's head is sent. */
void cors_expose(struct call *c, const char *prefix, Rs__MetaItem *const *items, size_t count);
/* Answers OPTIONS. `methods` is the Allow header. */
WAITS int cors_options_call(struct call *c, const char *methods);

#endif
