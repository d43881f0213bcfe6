/* base/hlc.h - hybrid logical clock (Kulkarni et al., 2014): 48 bits of
 * milliseconds and 16 bits of counter in one u64 that runs backwards on
 * a node only when the wall clock does, by more than HLC_AHEAD_MAX_MS. The wall clock is only a hint. The loops of a process share one. */
#ifndef BASE_HLC_H
#define BASE_HLC_H

#include <stdatomic.h>

#include "base/env.h"

/* A value further ahead of the own wall clock than this is not adopted. */
#define HLC_AHEAD_MAX_MS 60000
/* No clock reaches this, so it is damage; and there is always room above what is below it. */
#define HLC_MAX (UINT64_C(1) << 63)

struct hlc {
    struct env *env;
    _Atomic uint64_t last;
    _Atomic uint32_t era; /* Counts the times it went back. What has to differ from all before must not rest on the time alone. */
};

void     hlc_init(struct hlc *hlc, struct env *env);
uint64_t hlc_next(struct hlc *hlc);                          /* Greater than all before and all observed in its era. */
uint64_t hlc_reserve(struct hlc *hlc, uint32_t count);       /* The first of so many in a row. */
int      hlc_observe(struct hlc *hlc, uint64_t seen);        /* -E_FENCED when it is too far ahead; not adopted then. */
/* It was made under a wrong clock, or to outbid one that was: it says nothing about age. */
bool     hlc_is_ahead(struct env *env, uint64_t value);
static inline uint64_t hlc_ms(uint64_t value) { return value >> 16; }
static inline uint64_t hlc_of_ms(uint64_t ms) { return ms << 16; }

#endif
