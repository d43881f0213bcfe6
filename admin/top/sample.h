/* admin/top/sample.h - the counts of one window, summed over loops or nodes, and the message that carries them.
 * No I/O. */
#ifndef ADMIN_TOP_SAMPLE_H
#define ADMIN_TOP_SAMPLE_H

#include <jansson.h>

#include "base/schedule/flow_report.h"

enum top_list { TOP_PROJECTS, TOP_VOLUMES, TOP_BUCKETS, TOP_IMAGES, TOP_JOBS, TOP_LISTS };

enum {
    TOP_SAMPLE_ROWS_MAX =
        400, /* Of each list in a message, which then fits RPC_HEAD_MAX with the longest names. */
    TOP_SAMPLE_MOVES_MAX = 32, /* Splits and merges in a message. */
    TOP_KEY_TEXT_MAX = 17
};

struct top_user {
    uint64_t key;
    struct flow_counts counts;
};

struct top_sample {
    struct flow_class_usage classes[FLOW_CLASSES];
    struct top_users {
        struct top_user *at;
        size_t count, capacity;
    } lists[TOP_LISTS];
    json_t *names;    /* By top_key_text(): [project ID, subject's name]. */
    json_t *sharding; /* The splits and merges, as in the message. */
    bool failed;      /* Memory ran out, so users are missing. */
};

struct top_sample *top_sample_new(void);
struct top_sample *top_sample_free(struct top_sample *sample); /* Accepts NULL. */
/* A flow_user_fn. */
void top_sample_add_user(void *sample, enum flow_group group, uint64_t key, const struct flow_counts *counts);
/* Sums up the counts of each key, and keeps the heaviest 'rows' users of each list, heaviest first. */
void top_sample_rank(struct top_sample *sample, size_t rows);
json_t *top_sample_encode(const struct top_sample *sample); /* NULL: no memory. */
/* Adds a node's message, less what this release does not know. */
void top_sample_add_message(struct top_sample *sample, const json_t *message);
void top_add_message_classes(struct flow_class_usage classes[FLOW_CLASSES],
                             const json_t *message); /* Only those. */

const char *top_list_name(enum top_list list);
const char *top_key_text(uint64_t key, char out[TOP_KEY_TEXT_MAX]);

#endif
