/* Where the raw bytes of a request body come from, so that its readers can be tested without a connection. */
#ifndef PROXY_AWS_SOURCE_H
#define PROXY_AWS_SOURCE_H

#include "base/http/http.h"

struct s3_source {
    WAITS int (*read)(void *ctx, void *data, size_t capacity, size_t *ret_size); /* As http_body_read(). */
    void *ctx;
    struct env *env; /* Has the workers. NULL: everything is hashed at once, for tests and fuzzers. */
};

#endif
