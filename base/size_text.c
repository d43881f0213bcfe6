/* base/size_text.c - see size_text.h. */
#include "base/size_text.h"

#include <stdio.h>

const char *size_text(char out[SIZE_TEXT_MAX], long long bytes)
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB"};
    double n = (double)bytes;
    size_t unit = 0;

    for (; n >= 1024 && unit + 1 < sizeof units / sizeof units[0]; unit++)
        n /= 1024;
    snprintf(out, SIZE_TEXT_MAX, unit ? "%.1f %s" : "%.0f %s", n, units[unit]);
    return out;
}
