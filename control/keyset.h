/* control/keyset.h - the records of a dump in memory, to compare and edit them before they reach a store. */
#ifndef CONTROL_KEYSET_H
#define CONTROL_KEYSET_H

#include "control/dump.h"

/* All zeros is an empty set. */
struct keyset {
    struct control_entry *entry; /* By key. A change of the set moves them. */
    uint32_t count, room;
    struct dump_summary summary;
    struct arena arena; /* Of keys and values, each with a NUL after it. They stay until keyset_done(). */
    bool failed;        /* Memory ran out in some change. */
};

/* Into an empty set, which a failure leaves empty. Errors as dump_verify(). */
WAITS int keyset_load(struct keyset *set, struct slice dump, struct error *err);
void keyset_done(struct keyset *set);

const struct control_entry *keyset_find(const struct keyset *set, struct slice key); /* NULL: missing. */
/* The first entry with the prefix after 'previous', or with NULL the very first. NULL: there is none. */
const struct control_entry *keyset_next(const struct keyset *set, const char *prefix,
                                        const struct control_entry *previous);
/* NOLINTBEGIN(bugprone-macro-parentheses): 'e' is declared. */
#define KEYSET_EACH(e, set, prefix)                                                                          \
    for (const struct control_entry *e = keyset_next(set, prefix, NULL); e; e = keyset_next(set, prefix, e))
/* NOLINTEND(bugprone-macro-parentheses) */

/* Both copy. Replacing a key moves no entry. */
void keyset_put(struct keyset *set, const struct control_entry *entry);
void keyset_set(struct keyset *set, struct slice key, struct slice value);
void keyset_delete(struct keyset *set, struct slice key);
void keyset_delete_prefix(struct keyset *set, struct slice prefix);

#endif
