/* base/calendar.c - see calendar.h. */
#include "base/calendar.h"

#include <time.h>

enum { TIME_TEXT_BYTES = 48, LEAP_SECOND = 60 };

bool calendar_take(struct slice *text, const char *format, int64_t *ret_unix_s)
{
    char given[TIME_TEXT_BYTES] = "", written[TIME_TEXT_BYTES];
    struct tm tm = {0};

    slice_put((uint8_t *)given,
              slice_of(text->data, text->size < sizeof given ? text->size : sizeof given - 1));
    const char *end = strptime(given, format, &tm);
    if (!end || tm.tm_sec > LEAP_SECOND)
        return false;
    /* strptime() also accepts missing zeros, extra blanks and names in any case. */
    size_t size = strftime(written, sizeof written, format, &tm);
    if (given + size != end || memcmp(given, written, size) != 0)
        return false;
    /* strptime() reads the year "69" as 1969, but no client means a time before 1970 by it. */
    if (tm.tm_year == 69 && strstr(format, "%y"))
        tm.tm_year += 100;

    /* timegm() turns 30 February into a day of March. A leap second could change the day too, so it is added after. */
    int day = tm.tm_mday, second = tm.tm_sec;
    tm.tm_sec = 0;
    int64_t minute_s = timegm(&tm);
    if (tm.tm_mday != day)
        return false;
    *ret_unix_s = minute_s + second;
    *text = slice_from(*text, size);
    return true;
}
