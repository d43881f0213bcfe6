/* admin/alerts/watch.h - follows each problem through the reports of health. A problem is a check and a subject. Pure. */
#ifndef ADMIN_ALERTS_WATCH_H
#define ADMIN_ALERTS_WATCH_H

#include "admin/health/finding.h"

enum { ALERT_GROUP_S = 3600 /* For so long, a message about one full drive stands for the others too. */ };

/* Times are seconds of a monotonic clock. */
struct watched_problem {
    uint64_t hash; /* Of the check and the subject. */
    enum health_check check;
    struct health_subject subject;
    const struct health_finding
        *finding;            /* The problem's first one in the watch's report. NULL: the problem is absent. */
    enum health_level level; /* At the last look that had the problem. */
    int64_t grace_s;
    bool relapsed;                  /* The problem has returned soon after its end. */
    int64_t since_s, level_since_s; /* Absences shorter than the delay do not count. */
    int64_t present_s;              /* The sum of the times since then in which the problem was present. */
    int64_t seen_s, gone_s;         /* The last look with the problem, and the first one without. */
    int64_t near_s; /* The first look since which the subject has not been near the check's threshold. */
    bool near;
};

/* What this process has seen of each problem. A watch starts as zeros. */
struct alert_watch {
    struct health_report report; /* Of the last look. */
    struct watched_problem *problems;
    size_t count, capacity, last_found;
    int64_t began_s, previous_s, now_s;
    bool started;
    bool blind; /* Health cannot judge most things now, so a problem that is missing may still be there. */
    bool ungrouped; /* For a log: every problem is told by itself, also routine ones and consequences. */
};

/* Takes the report's lists. A problem that returns within 'delay_s' counts as the same one. */
void alert_watch_update(struct alert_watch *watch, struct health_report report, int64_t now_s,
                        int64_t delay_s);
void alert_watch_done(struct alert_watch *watch); /* Leaves the watch as new. */

#endif
