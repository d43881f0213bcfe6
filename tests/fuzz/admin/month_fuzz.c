/* tests/fuzz/admin/month_fuzz.c - a month as somebody types it. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "admin/usage/month.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *typed = strndup(size ? (const char *)data : "", size), text[DATE_TEXT_MAX];
    struct error err;
    int32_t month, again = 0;

    if (typed && month_parse(typed, 2027 * 12, &month, &err) == 0) {
        int rc = month_parse(month_text(month, text), 2027 * 12, &again, &err);
        assert(rc == 0 && again == month && month_of_day(month_first_day(month)) == month);
    }
    free(typed);
    return 0;
}
