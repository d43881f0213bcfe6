/* base/http/date.c - HTTP dates (RFC 9110, 5.6.7): written in one form, read in
 * three. The names are English because the program never leaves the C locale. */
#include <time.h>

#include "base/calendar.h"
#include "base/http/http.h"

#define IMF_FIXDATE "%a, %d %b %04Y %T GMT"

void http_date(int64_t unix_s, char out[32])
{
    const int64_t year_1 = -62135596800, end_of_9999 = 253402300799;   /* The form has four digits for the year. */
    time_t        when = unix_s < year_1 ? year_1 : unix_s > end_of_9999 ? end_of_9999 : unix_s;
    struct tm     tm;

    strftime(out, 32, IMF_FIXDATE, gmtime_r(&when, &tm));
}

bool http_date_parse(struct slice text, int64_t *ret_unix_s)
{
    static const char *const forms[] = { IMF_FIXDATE, "%A, %d-%b-%y %T GMT", "%a %b %e %T %04Y", "%a %b %d %T %04Y" };

    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
        struct slice rest = text;
        int64_t      unix_s;

        if (calendar_take(&rest, forms[i], &unix_s) && rest.size == 0) {
            *ret_unix_s = unix_s;
            return true;
        }
    }
    return false;
}
