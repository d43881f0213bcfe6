/* base/schedule/fair_share.h - shares a fixed number of places, such as connections, that cannot be taken back.
 *
 * A project may hold 'ratio' times as many places as are still free (a dynamic threshold). So some places stay free
 * for newcomers, and projects that all want more end up with equal numbers as places are given back. */
#ifndef BASE_SCHEDULE_FAIR_SHARE_H
#define BASE_SCHEDULE_FAIR_SHARE_H

#include <stdbool.h>
#include <stdint.h>

/* May a project that has 'held' of the 'used' places take another? */
static inline bool fair_share_admits(uint32_t held, uint32_t used, uint32_t capacity, uint32_t ratio)
{
    return used < capacity && held < (uint64_t)ratio * (capacity - used);
}

#endif
