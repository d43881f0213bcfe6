/* base/json.h - JSON from outside, in bounds.
 *
 * Parsing is jansson's; here are the checks that must come before it. Any thread. */
#ifndef BASE_JSON_H
#define BASE_JSON_H

#include <jansson.h>

#include "base/error.h"
#include "base/slice.h"

enum { JSON_DEPTH_MAX = 32 };

/* A document of at most 'limit' bytes, without duplicate names. '*ret_json' is the caller's. -E_SYNTAX, -E_LIMIT. */
int json_parse(struct slice text, size_t limit, json_t **ret_json, struct error *err);
/* Text member of an object; data NULL when it is missing or null; *ret_bad when it is of another type. */
struct slice json_text(const json_t *object, const char *name, bool *ret_bad);
/* Members of documents that are trusted, or were checked: "" and 0 when they are missing or of another type. */
const char *json_text_of(const json_t *object, const char *name);
static inline json_int_t json_number_of(const json_t *object, const char *name) { return json_integer_value(json_object_get(object, name)); }
/* Borrows a string; data NULL when it is none. */
static inline struct slice json_slice(const json_t *value) { return slice_of(json_string_value(value), json_string_length(value)); }
static inline json_t *json_text_or_null(const char *text) { return text[0] ? json_string(text) : json_null(); }
json_t *json_texts(char *const *texts, size_t count);   /* A new array. */
bool    json_has_text(const json_t *array, const char *text);

#endif
