/* base/utf8.h - the characters of UTF-8 text, read with ICU. Any thread. */
#ifndef BASE_UTF8_H
#define BASE_UTF8_H

#include "base/slice.h"

/* Takes the first character off a text that is not empty, and returns its code point.
 * Negative: the bytes that were taken are not UTF-8. */
int32_t utf8_take(struct slice *text);
/* Bytes that are not UTF-8 count as one character for each utf8_take(). */
size_t utf8_count(struct slice text);
/* Makes a text fit for JSON. If it is not UTF-8, its encoding is unknown, so each byte outside ASCII becomes '?'. */
void utf8_repair(char *text);

#endif
