/* base/typed.h - text as people and their editors write it: encodings, line ends, numbers and booleans.
 *
 * For every file that an operator writes. What could mean two things is refused. Any thread. */
#ifndef BASE_TYPED_H
#define BASE_TYPED_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "base/error.h"
#include "base/slice.h"

/* The file as a string to free(): UTF-8 without a byte order mark, and "\n" for CRLF and CR. UTF-16 is known
 * by its byte order mark. -E_SYNTAX: it is no text. */
int typed_text(struct slice file, char **ret_text, struct error *err);
/* The same for what is left of a stream. Also -EIO, and -E_LIMIT past 'size_max' bytes. */
int typed_read(FILE *file, size_t size_max, char **ret_text, struct error *err);
/* Undoes what pasting from a web page or a word processor does, in place. No-break and other Unicode spaces
 * become ' ', and characters without width go. Not for passwords. */
void typed_blanks(char *text);
/* Does the text begin or end with a character that typed_blanks() would change? */
bool typed_has_pasted_end(const char *text);
/* Pairs of typographic quotes on one line become straight ones, in place. An apostrophe stays. */
void typed_quotes(char *text);
/* Turns JSON as people write it into JSON, in place: "#" and "//" comments and trailing commas become spaces. */
void typed_json(char *text);

/* Non-negative numbers: "1000", "+1000", "1,000", "1_000", "1 000", "1.000.000", "1e3", "1000.0", "0,5". */
bool typed_real(const char *text, double *ret);
/* The same, but "1.000" and "1.500" are refused: they may be thousands. */
bool typed_decimal(const char *text, double *ret);
/* One without a fraction. "1.000" is refused: it is 1 or 1000. */
bool typed_integer(const char *text, uint64_t *ret);
/* Bytes, rounded down: "64K", "1.5 GiB", "200mb". All units are powers of 1024. */
bool typed_size(const char *text, uint64_t *ret);
/* A size in MiB, rounded down. A bare number is in MiB already: "512", "4G". Less than 1 MiB, but not 0, is refused. */
bool typed_mib(const char *text, uint64_t *ret);
/* Whole seconds: "90", "90s", "10m", "10 min", "1.5h", "2 days". */
bool typed_seconds(const char *text, uint64_t *ret);
/* true, yes, on, 1 and their opposites, in any letter case. */
bool typed_bool(const char *text, bool *ret);

#endif
