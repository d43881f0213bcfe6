/* Terminal output as plain text. */
#ifndef COMPUTE_SERVER_PLAIN_TEXT_H
#define COMPUTE_SERVER_PLAIN_TEXT_H

#include "base/slice.h"

/* Copies 'text' without its ECMA-48 escape sequences and control characters, except newlines and tabs.
 * 'out' has room for text.size bytes. Returns how many were written. */
size_t plain_text(struct slice text, char *out);

#endif
