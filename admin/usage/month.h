/* admin/usage/month.h - months as people type them, and their days. All is in UTC.
 *
 * A month is 12 * year + (0 to 11). A day counts from 1970-01-01. */
#ifndef ADMIN_USAGE_MONTH_H
#define ADMIN_USAGE_MONTH_H

#include <stdint.h>

#include "base/error.h"

enum { DATE_TEXT_MAX = 32 };

/* "2026-12", "12/2026", "Dec 2026", "this", "last" and the like. Without a year, it is the latest such month up to
 * 'current'. -E_SYNTAX, with the cause. */
int month_parse(const char *text, int32_t current, int32_t *ret_month, struct error *err);
int32_t month_of_day(int64_t day);
int64_t month_first_day(int32_t month);
const char *month_text(int32_t month, char out[DATE_TEXT_MAX]); /* "2026-12" */
const char *day_text(int64_t day, char out[DATE_TEXT_MAX]);     /* "2026-12-31" */

#endif
