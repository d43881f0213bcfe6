/* tests/proxy/s3/pieces.h - the source of a body that arrives in small pieces. */
#ifndef TESTS_PROXY_S3_PIECES_H
#define TESTS_PROXY_S3_PIECES_H

#include "base/slice.h"

/* Hands out 'bytes', at most 'step' at once. */
struct pieces {
    struct slice bytes;
    size_t at, step;
    int rc; /* In the end; 0: just the end. */
};

static inline int pieces_read(void *ctx, void *data, size_t capacity, size_t *ret_size)
{
    struct pieces *p = ctx;
    size_t n = p->bytes.size - p->at;

    n = n < p->step ? n : p->step;
    n = n < capacity ? n : capacity;
    if (n == 0 && p->rc)
        return p->rc;
    if (n)
        memcpy(data, p->bytes.data + p->at, n);
    p->at += n;
    *ret_size = n;
    return 0;
}

#endif
