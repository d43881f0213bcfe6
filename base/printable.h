/* base/printable.h - makes text from outside safe to show on one line. Any thread. */
#ifndef BASE_PRINTABLE_H
#define BASE_PRINTABLE_H

#include "base/slice.h"

/* Copies 'text' with a '?' in place of each control character, line or paragraph separator, bidirectional control and byte
 * that is not UTF-8. The copy is cut between two characters to fit 'capacity' with its NUL. 'out' may be text.data.
 * Returns 'out'. */
char *printable_copy(char *out, size_t capacity, struct slice text);

/* The bytes before the first character that printable_copy() would replace. */
size_t printable_prefix(struct slice text);

#endif
