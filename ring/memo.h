/* ring/memo.h - results that take a walk over all partitions, and stay true since a ring never changes. */
#ifndef RING_MEMO_H
#define RING_MEMO_H

#include <stdatomic.h>

#include "ring/ring.h"

struct ring_memo {
    atomic_uint undispersed; /* One more than ring_undispersed() gives; 0: not counted yet. */
};

/* On any thread. It lives as long as the ring. */
struct ring_memo *ring_memo(const struct ring *ring);

#endif
