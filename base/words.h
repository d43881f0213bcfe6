/* base/words.h - splitting text, and its case and order. Case is that of ASCII. Pure; any thread. */
#ifndef BASE_WORDS_H
#define BASE_WORDS_H

#include "base/arena.h"

/* Takes the next run of bytes that are not among 'separators' off '*rest'. Empty at the end. */
struct slice slice_next_word(struct slice *rest, const char *separators);
/* Unlike slice_cut(), tells an empty last part from the end: after the last part, rest->data is NULL. */
bool slice_next_part(struct slice *rest, char mark, struct slice *ret_part);

char *text_lower(char *text); /* In place. Returns 'text', which may be NULL. */
struct slice arena_lower(struct arena *arena, struct slice text); /* A copy; data NULL without memory. */

int texts_compare(const void *a, const void *b); /* For qsort() of an array of texts. */

#endif
