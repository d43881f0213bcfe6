/* base/calendar.h - reads dates and times of a fixed form, in UTC. Any thread. */
#ifndef BASE_CALENDAR_H
#define BASE_CALENDAR_H

#include "base/slice.h"

/* Takes a time off the start of 'text', and gives it in seconds since 1970. The text must be exactly what strftime()
 * writes for 'format'; write a year as "%04Y". A leap second is allowed, and the name of a day is not compared with
 * the date. False: the text has another form, or the date does not exist. Nothing is changed then. */
bool calendar_take(struct slice *text, const char *format, int64_t *ret_unix_s);

#endif
