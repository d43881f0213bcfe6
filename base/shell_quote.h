/* base/shell_quote.h - text for a shell file, or for a command that people paste. */
#ifndef BASE_SHELL_QUOTE_H
#define BASE_SHELL_QUOTE_H

#include "base/arena.h"

/* In single quotes. Empty quotes if the arena is full. */
const char *shell_quote(struct arena *arena, const char *text);

#endif
