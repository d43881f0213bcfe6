/* base/schedule/flow_report.h - reads what base/schedule/flow_usage.h has counted. Call these functions on the loop of 'env'. */
#ifndef BASE_SCHEDULE_FLOW_REPORT_H
#define BASE_SCHEDULE_FLOW_REPORT_H

#include "base/schedule/flow_usage.h"

enum {
    FLOW_WINDOW_S = 5, /* A report covers this many whole seconds. */
    FLOW_USERS_MAX =
        1024, /* Projects, and subjects, that a loop counts in a second. The lightest ones give way. */
    FLOW_NAMES_MAX = 8192, /* That a loop remembers. The least recently used ones give way. */
    FLOW_WAIT_STEPS = 4,   /* Buckets of a histogram for each doubling of the wait. */
    FLOW_WAIT_BUCKETS = 26 * FLOW_WAIT_STEPS,
};

/* These numbers are in messages between nodes: add only at the end. */
enum flow_group { FLOW_BY_PROJECT, FLOW_BY_SUBJECT, FLOW_BY_JOB, FLOW_GROUPS };
enum flow_queue { FLOW_AT_DRIVES, FLOW_AT_LINKS, FLOW_QUEUES };

struct flow_counts {
    uint64_t operations[FLOW_RESOURCES], bytes[FLOW_RESOURCES];
};

struct flow_waits {
    uint64_t sum_ns, buckets[FLOW_WAIT_BUCKETS];
};

struct flow_class_usage {
    struct flow_counts counts;
    struct flow_waits waits[FLOW_QUEUES];
};

struct flow_usage *flow_usage_new(void);                      /* For env->usage. NULL: no memory. */
struct flow_usage *flow_usage_free(struct flow_usage *usage); /* Accepts NULL. */

/* 'key' is a flow's project, subject or job. One key may come several times, and its counts add up. */
typedef void (*flow_user_fn)(void *arg, enum flow_group group, uint64_t key,
                             const struct flow_counts *counts);
/* Adds the window to 'classes', and calls 'fn' for the window's users. */
void flow_usage_read_window(struct env *env, struct flow_class_usage classes[FLOW_CLASSES], flow_user_fn fn,
                            void *arg);
/* Adds everything since the start to 'classes'. */
void flow_usage_read_totals(struct env *env, struct flow_class_usage classes[FLOW_CLASSES]);
/* Finds what a project's or subject's key stands for. The texts are borrowed until the next wait or new name. */
bool flow_usage_find_name(struct env *env, uint64_t key, const char **ret_project_id, const char **ret_name);

enum flow_subject_kind flow_subject_kind(
    uint64_t subject); /* FLOW_SUBJECT_NONE for a kind of a later release. */
void flow_counts_add(struct flow_counts *sum, const struct flow_counts *counts);
uint64_t flow_counts_cost(const struct flow_counts *counts); /* Ranks users by their bytes and operations. */
uint64_t flow_wait_limit_us(uint32_t bucket); /* The bucket's waits are shorter, except in the last bucket. */
uint64_t flow_waits_count(const struct flow_waits *waits);
uint64_t flow_waits_p99_us(const struct flow_waits *waits); /* Rounded up by at most a quarter. */

#endif
