/* Parses ranges of ports. */
#include "compute/network/port_range.h"

#include "base/text.h"

bool port_range_parse(const char *text, struct port_range *ret)
{
    const char *colon = strchr(text, ':');
    uint64_t first, last;

    if (!text[0]) {
        *ret = (struct port_range){0, UINT16_MAX};
        return true;
    }
    if (!slice_u64(slice_of(text, strcspn(text, ":")), &first) ||
        !slice_u64(slice_str(colon ? colon + 1 : text), &last))
        return false;
    if (first == 0 || first > last || last > UINT16_MAX)
        return false;
    *ret = (struct port_range){(int)first, (int)last};
    return true;
}
