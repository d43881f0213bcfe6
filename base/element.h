/* An XML document as a tree with attributes. Names lose their namespace prefixes, and texts the blanks around them. */
#ifndef BASE_ELEMENT_H
#define BASE_ELEMENT_H

#include "base/arena.h"

enum { ELEMENTS_MAX = 50000, ELEMENT_TEXT_MAX = 4095 /* Longer names, values and texts are cut. */ };

struct element {
    char *name, *text;
    char **attributes; /* Names and values, ended by NULL. */
    struct element *parent, *child, *last_child, *next;
};

/* -E_SYNTAX or -ENOMEM. The error's text lacks its subject, as in "has a DTD". */
int element_parse(struct arena *arena, struct slice document, struct element **ret_root, struct error *err);
/* The same for a protocol's document, in which each byte of a text counts: nothing is cut or trimmed, the encoding is
 * UTF-8 whatever the document declares, and 'elements_max' replaces ELEMENTS_MAX. */
int element_parse_verbatim(struct arena *arena, struct slice document, size_t elements_max,
                           struct element **ret_root);
/* The element whose start tag comes next in the document, or NULL. */
struct element *element_following(const struct element *element);

/* These accept NULL. What is missing is NULL or "". */
const struct element *element_child(const struct element *parent, const char *name); /* A NULL name: any. */
const struct element *element_with(const struct element *parent, const char *attribute, const char *value);
const char *element_text(const struct element *parent, const char *child);
const char *element_attribute(const struct element *element, const char *name);
bool element_has(const struct element *element, const char *attribute, const char *value); /* In any case. */

#endif
