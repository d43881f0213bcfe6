/* Indexes and counters over a mirror's records, so that a request costs the same however many records there are.
 *
 * They exist only in memory: each is built when it is first used, and follows the mirror from then on. Nothing is
 * stored, so they cannot drift from the records. Past INDEXES_MAX, or without memory, the same calls scan instead.
 *
 * A field is a text field ("name"), a repeated one ("security_groups"), or one of those in a nested message
 * ("rules.id"). Results are borrowed until the task's next wait. */
#ifndef CONTROL_INDEX_H
#define CONTROL_INDEX_H

#include "control/mirror.h"

enum {
    INDEXES_MAX = 128, /* Per mirror, counters included. */
    INDEX_FIELD_MAX = 64
};

enum index_order {
    INDEX_BY_ID,
    INDEX_BY_AGE /* By created_at, then by ID. */
};

struct index_query {
    int kind;
    const char *field; /* NULL: all records of the kind. */
    const char *value;
    enum index_order order;
    bool descending;
};

/* The first match after `after` (NULL: the first of all), which need not match itself. NULL at the end. */
const struct mirror_record *index_next(const struct mirror *mirror, const struct index_query *query,
                                       const struct mirror_record *after);
uint32_t index_count(const struct mirror *mirror, const struct index_query *query);

/* Shorthands for the records whose field has this value, in order of ID. */
const struct mirror_record *mirror_by(const struct mirror *mirror, int kind, const char *field,
                                      const char *value, const struct mirror_record *after);
uint32_t mirror_count_by(const struct mirror *mirror, int kind, const char *field, const char *value);
/* Those that match both. It walks the rarer of the two. */
const struct mirror_record *mirror_by_both(const struct mirror *mirror, int kind, const char *field,
                                           const char *value, const char *field2, const char *value2,
                                           const struct mirror_record *after);

#define MIRROR_EACH_BY(record, mirror, kind, field, value)                                                   \
    for (const struct mirror_record *(record) = NULL;                                                        \
         ((record) = mirror_by(mirror, kind, field, value, record));)

/* Sums over all records of a kind, by key. count() calls mirror_add() for what one record contributes, and may look
 * at nothing but that record. A counter is identified by its address, so make it static. */
struct mirror_adder;
struct mirror_counter {
    int kind;
    void (*count)(const ProtobufCMessage *record, struct mirror_adder *adder);
};
void mirror_add(struct mirror_adder *adder, int64_t amount, const char *key_format, ...) PRINTF_LIKE(3, 4);
int64_t mirror_sum(const struct mirror *mirror, const struct mirror_counter *counter, const char *key_format,
                   ...) PRINTF_LIKE(3, 4);

/* For mirror.c. */
struct indexes *indexes_new(void);
void indexes_free(struct indexes *indexes); /* Before the records are freed. */
void indexes_insert(struct indexes *indexes, struct mirror_record *record);
void indexes_remove(struct indexes *indexes, struct mirror_record *record);

#endif
