/* Keeps the connection of a slow copy or completion alive, as AWS does: after two seconds the reply begins with
 * status 200, spaces follow, and the result or the error is its body. */
#ifndef PROXY_S3_KEEPALIVE_H
#define PROXY_S3_KEEPALIVE_H

#include "proxy/s3/call.h"

/* Calls s3_begin() and adds the headers of a success. False: they are not known, so the reply must wait. */
typedef bool (*s3_head_fn)(struct s3_call *c, void *ctx);

/* Once the request's body has been read. 'ctx' is borrowed until s3_keepalive_stop(). */
void s3_keepalive_start(struct s3_call *c, s3_head_fn head, void *ctx);
/* Before any reply; may be repeated. True: the reply has begun, and only s3_keepalive_finish() can end it. */
WAITS bool s3_keepalive_stop(struct s3_call *c);
/* 'xml' is a whole document. Frees it. */
WAITS int s3_keepalive_finish(struct s3_call *c, struct text *xml);

#endif
