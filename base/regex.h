/* base/regex.h - regular expressions from users, on PCRE2 with limits.
 *
 * Bytes are matched, not characters. The work of all searches with one expression is bounded by a constant
 * plus a multiple of the bytes searched, so a filter over a long list cannot stall the event loop. */
#ifndef BASE_REGEX_H
#define BASE_REGEX_H

#include "base/arena.h"

enum { REGEX_PATTERN_MAX = 1024 };

/* Lives in the arena. NULL: malformed, too long or too deeply nested, or no memory. */
struct regex *regex_compile(struct arena *arena, struct slice pattern);
/* Does it match anywhere in the text? Always false once a limit was reached. */
bool regex_search(struct regex *regex, struct slice text);
/* Was a limit reached? Then the results are incomplete: refuse the request. */
bool regex_exhausted(const struct regex *regex);

#endif
