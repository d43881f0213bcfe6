/* base/http/reply_parts.h - a streamed reply's bytes from several buffers, in one send. */
#ifndef BASE_HTTP_REPLY_PARTS_H
#define BASE_HTTP_REPLY_PARTS_H

#include "base/http/http.h"

enum { HTTP_REPLY_PARTS_MAX = 16 };

/* As http_reply_write() for each part. */
WAITS int http_reply_write_parts(struct http_request *rq, const struct slice *parts, uint32_t count);

#endif
