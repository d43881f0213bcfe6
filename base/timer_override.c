/* base/timer_override.c - see timer_override.h. */
#include "base/timer_override.h"

#include <stdlib.h>

#include "base/text.h"

uint32_t timer_override_s(const char *name, uint32_t usual_s)
{
    const char *setting = getenv("RINGSTACK_TIMERS");

    if (!setting)
        return usual_s;
    for (struct slice rest = slice_str(setting); rest.size > 0;) {
        struct slice entry = slice_cut(&rest, ',');
        struct slice key = slice_cut(&entry, '=');
        uint64_t seconds;

        if (slice_is(key, name) && slice_u64(entry, &seconds) && seconds < usual_s)
            return (uint32_t)seconds;
    }
    return usual_s;
}
