/* Integers and byte ranges as Swift reads them, which is more than HTTP allows. Pure.
 *
 * A number past 64 bits counts as UINT64_MAX. */
#ifndef PROXY_SWIFT_NUMBERS_H
#define PROXY_SWIFT_NUMBERS_H

#include "base/http/http.h"

/* As Python's int(): with a sign, blanks around it, and underscores between digits. A negative number gives 0. */
bool swift_integer(struct slice text, uint64_t *ret);

/* One "FIRST-LAST", "FIRST-" or "-COUNT", with spaces anywhere. -E_SYNTAX; -ERANGE: it selects none of 'size' bytes. */
int swift_range(struct slice text, uint64_t size, struct http_range *ret);
/* A Range header, with the results of http_ranges(). */
int swift_ranges(struct slice header, uint64_t size, struct http_range ranges[HTTP_RANGES_MAX],
                 uint32_t *ret_count);

#endif
