/* base/text.h - text that grows on the heap, and the escapes of the formats that are written by hand.
 *
 * Set 'limit' (bytes) and zero the rest: struct text t = { .limit = 65536 }. 'failed' is sticky: memory or
 * 'limit' ran out, and what is there is cut; it is asked once, at the end. One thread at a time. */
#ifndef BASE_TEXT_H
#define BASE_TEXT_H

#include "base/arena.h"

struct text {
    char  *data;
    size_t size, capacity, limit;
    bool   failed;
};
void text_add(struct text *text, struct slice bytes);
char *text_extend(struct text *text, size_t size);       /* So many bytes more, for the caller to fill. NULL: failed. */
void text_number(struct text *text, uint64_t n);
void text_json(struct text *text, struct slice string);   /* With quotes. */
void text_xml(struct text *text, struct slice string);
void text_iso_time(struct text *text, uint64_t us);       /* 2026-01-31T12:00:00.123456 */
void text_done(struct text *text);
static inline struct slice text_slice(const struct text *t) { return slice_of(t->data, t->size); }
enum { TIME_ISO_MAX = 27 };
void time_iso(uint64_t us, char out[TIME_ISO_MAX]);       /* The same for a buffer. */
/* "2026-01-31T00:00:00[.fff][Z|+hh:mm]" or "2026-01-31", years 1970 to 9999, as microseconds since 1970. */
bool time_parse(struct slice text, uint64_t *ret_us);
struct slice slice_trim(struct slice text);   /* Without blanks, tabs and line ends around. */
/* The way back: digits only, at least one, that fit. */
bool slice_u64(struct slice text, uint64_t *ret);
#define text_lit(text, literal) text_add((text), SLICE(literal))
/* Does JSON text nest at most 'depth_max' deep? To be asked before jansson, which parses nesting by recursion, sees it. */
bool json_is_flat(struct slice json, int depth_max);

/* Lists of texts, as records have them. */
size_t texts_find(char *const *list, size_t count, const char *text);   /* Its position; 'count' if it is not there. */
static inline bool texts_have(char *const *list, size_t count, const char *text) { return texts_find(list, count, text) < count; }
bool   texts_drop(char **list, size_t *count, const char *text);        /* False: it was not there. */
/* Makes a longer list in the arena, which borrows 'text'. -ENOMEM. */
int    texts_add(struct arena *arena, char ***list, size_t *count, const char *text);

#endif
