/* Which recovery points a schedule keeps: the prune rules of Proxmox Backup Server. Pure.
 *
 * The rules apply in the order of the enum. Each keeps the newest point of its N latest periods that have one, and skips
 * periods in which an earlier rule keeps a point. The present time plays no part, so neither an outage nor a wrong clock
 * empties a schedule. */
#ifndef COMPUTE_BACKUP_RETENTION_H
#define COMPUTE_BACKUP_RETENTION_H

#include <stdbool.h>
#include <stdint.h>

enum retention_rule {
    KEEP_LAST,
    KEEP_HOURLY,
    KEEP_DAILY,
    KEEP_WEEKLY,
    KEEP_MONTHLY,
    KEEP_YEARLY,
    KEEP_RULES
};

enum {
    RETENTION_KEEP_MAX = 1000, /* Of one rule. */
    RETENTION_FAILURES = 5     /* Failed runs hold no data. So many stay to be read. */
};

enum retention_kind {
    RETENTION_GOOD,
    RETENTION_DAMAGED, /* Some of its disks are gone, perhaps only for now. It takes no good point's place, and stays
                          while the rules would keep it if it were good, or keep an older good one. */
    RETENTION_FAILED
};

struct retention_point {
    int64_t time_s;
    enum retention_kind kind;
    bool keep;      /* The result. */
    bool decided;   /* Scratch space. */
    bool spared;    /* Likewise. */
    int64_t period; /* Likewise. */
};

/* 'points' has the newest first; their times need not be in order. At least one rule is above 0. */
void retention_mark(const int64_t keep[KEEP_RULES], struct retention_point *points, uint32_t count);

/* The rules as spans of time, for keep-until dates. The first is that of every new point of a schedule. */
int64_t retention_first_span_s(const int64_t keep[KEEP_RULES], int64_t interval_s);
/* That of a point whose successor, from 'next_s', shows it to be the newest of a period. 0: it is not. */
int64_t retention_closing_span_s(const int64_t keep[KEEP_RULES], int64_t time_s, int64_t next_s);

#endif
