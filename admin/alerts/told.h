/* admin/alerts/told.h - what a destination was told, and its record (docs/formats/alerts.md). Pure. */
#ifndef ADMIN_ALERTS_TOLD_H
#define ADMIN_ALERTS_TOLD_H

#include "admin/health/finding.h"

/* An open alert. */
struct told_problem {
    enum health_check check;
    struct health_subject subject;
    enum health_level level; /* The worst that was told. */
    int64_t at;              /* When the problem was last told, in seconds since 1970. */
    bool eased;              /* The error that was told has become a warning. */
    bool relapsed;           /* The alert began soon after an earlier one had cleared. */
    uint32_t unnamed; /* The entry stands for so many problems, which a record of release 0.4 only counts. */
};

/* Starts as zeros. 'failed' is sticky: memory ran out, and a problem is missing. */
struct told {
    struct told_problem *problems;
    size_t count, capacity;
    bool overflowed
        [HEALTH_CHECK_COUNT]; /* The recipient knows that the check has more subjects than were named. */
    bool failed;
};

void told_add(struct told *told, const struct told_problem *problem);
void told_done(struct told *told);

enum { DESTINATION_HASH_BYTES = 17 };

/* One destination's open alerts, and how the last attempt to reach it has ended. Starts as zeros. */
struct sent_state {
    struct told told;
    bool open
        [HEALTH_CHECK_COUNT]; /* The checks that have passed the destination's severity, and have not cleared. */
    char to
        [DESTINATION_HASH_BYTES]; /* When the destination no longer has this hash, only 'open' still counts. */
    char error[ERROR_TEXT_MAX];
    bool partly; /* The attempt has reached some of the recipients. */
    uint32_t by,
        turn; /* The node that made the attempt, and the node ID from which on the next sender is sought. */
    uint64_t delivery_id; /* Which the retries of a failed attempt share; 0: there is nothing to retry. */
};

/* Both results end with told_done() of their 'told'. 'record' may be NULL. Checks and kinds that this release lacks are left out. */
struct sent_state sent_state_decode(const json_t *record);
struct sent_state sent_state_copy(const struct sent_state *state);
json_t *sent_state_encode(const struct sent_state *state); /* NULL: no memory, now or earlier. */

/* Another proxy may have sent meanwhile, as on the other side of a partition, and its problems must still be cleared.
 * Adds to 'mine' what 'stored' has gained since 'base', the record that this node last read. */
void sent_state_merge(struct sent_state *mine, const struct sent_state *stored, const struct sent_state *base,
                      uint32_t node);

#endif
