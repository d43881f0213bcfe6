/* proxy/s3/explain.h - GetAccessExplanation, our own operation: may a key do this to that object, and which statements decide? */
#ifndef PROXY_S3_EXPLAIN_H
#define PROXY_S3_EXPLAIN_H

#include "proxy/s3/call.h"

WAITS int s3_explain_access(struct s3_call *c);

#endif
