/* admin/health/health_judging.h - what the files of health_judge() share. */
#ifndef ADMIN_HEALTH_HEALTH_JUDGING_H
#define ADMIN_HEALTH_HEALTH_JUDGING_H

#include "admin/health/health_checks.h"

enum { DAY_S = 24 * 3600, CAUSE_MAX = FINDING_TEXT_MAX };

struct judging {
    struct cloud *cloud;
    const struct cloud_plan *plan;
    const struct health_facts *facts;
    struct health_report *report;
    int64_t now_s;
};

/* 'format' makes the cause. The cause and the fix may hold any bytes: each becomes one printable line. */
PRINTF_LIKE(6, 7)
void found(const struct judging *j, enum health_check check, enum health_level level,
           struct health_subject subject, const char *fix, const char *format, ...);
/* A warning that routine work causes. Alerts wait 'grace_s' for its end; 0: the usual delay. */
PRINTF_LIKE(6, 7)
void found_routine(const struct judging *j, enum health_check check, uint32_t grace_s,
                   struct health_subject subject, const char *fix, const char *format, ...);
/* The subject passes the check, but so narrowly that an open alert about it must not clear yet. */
void found_near(const struct judging *j, enum health_check check, struct health_subject subject);

#define HEALTH_AWAIT_REPAIR "wait for repair; 'ringstack repair status' shows the progress"

/* health_data.c */
bool health_drives_serve(const struct judging *j); /* All that have not left the cluster. */
void health_check_policies(const struct judging *j);
void health_check_upkeep(const struct judging *j); /* Failed requests, repair, rebuild and drive classes. */
void health_check_scrub(const struct judging *j);

/* health_drives.c */
void health_check_drives(const struct judging *j, uint32_t node); /* Of a node that is up. */

/* Each is in the file of its name. */
void health_check_addresses(const struct judging *j);
void health_check_disks(const struct judging *j);
void health_check_gc(const struct judging *j);
void health_check_logins(const struct judging *j);
void health_check_machines(const struct judging *j);
void health_check_reach(const struct judging *j);
void health_check_servers(const struct judging *j);
void health_check_zones(const struct judging *j);
/* Returns whether a control node's data directory is too full for the control store. */
bool health_check_data_directories(const struct judging *j);

#endif
