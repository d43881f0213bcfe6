/* proxy/s3/control.h - the tags of buckets in AWS's S3 Control API, at /v20180820/tags/ARN. */
#ifndef PROXY_S3_CONTROL_H
#define PROXY_S3_CONTROL_H

#include "proxy/s3/call.h"

/* True if it is such a request. Then the call has its bucket and operation. */
bool s3_control_route(struct s3_call *c);

#endif
