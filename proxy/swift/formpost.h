/* Form POST: a browser uploads files with an HTML form that is signed with a temporary URL key. */
#ifndef PROXY_SWIFT_FORMPOST_H
#define PROXY_SWIFT_FORMPOST_H

#include "proxy/swift/call.h"

bool formpost_asked(const struct http_request *rq);
WAITS int formpost_call(struct call *c);

#endif
