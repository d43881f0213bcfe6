/* base/hlc.h - hybrid logical clock (Kulkarni et al., 2014): 48 bits of
 * milliseconds and 16 bits of counter in one u64 that never runs backwards on
 * a node, but for hlc_refused(). The wall clock is only a hint. The loops of a process share one. */
#ifndef BASE_HLC_H
#define BASE_HLC_H

#include <stdatomic.h>

#include "base/env.h"

/* A value further ahead of the own wall clock than this is refused. */
#define HLC_AHEAD_MAX_MS 60000

struct hlc {
    struct env *env;
    _Atomic uint64_t last;
    _Atomic uint32_t era; /* Counts hlc_refused() that took it back. */
};

void     hlc_init(struct hlc *hlc, struct env *env);
uint64_t hlc_next(struct hlc *hlc);                          /* Greater than all before and all observed. */
int      hlc_observe(struct hlc *hlc, uint64_t seen);        /* -E_FENCED when it is too far ahead; not adopted then. */
/* Others find what this clock says too far ahead. If the wall clock had jumped there and is back, the clock follows it now, into a new era;
 * else nothing happens. What has to differ from all before must not rest on the time alone. */
void     hlc_refused(struct hlc *hlc);
static inline uint64_t hlc_ms(uint64_t value) { return value >> 16; }
static inline uint64_t hlc_of_ms(uint64_t ms) { return ms << 16; }

#endif
