/* admin/health/health_judging.h - what the files of health_judge() share. */
#ifndef ADMIN_HEALTH_HEALTH_JUDGING_H
#define ADMIN_HEALTH_HEALTH_JUDGING_H

#include <stdarg.h>

#include "admin/health/health_checks.h"

enum { DAY_S = 24 * 3600, CAUSE_MAX = 1024 };

struct judging {
    struct cloud *cloud;
    const struct cloud_plan *plan;
    const struct health_facts *facts;
    struct health_verdict *verdict;
    int64_t now_s;
};

__attribute__((format(printf, 5, 0))) void health_add_finding(struct health_verdict *verdict,
                                                              enum health_check check,
                                                              enum health_level level, const char *fix,
                                                              const char *format, va_list args);

__attribute__((format(printf, 5, 6))) static inline void found(const struct judging *j,
                                                               enum health_check check,
                                                               enum health_level level, const char *fix,
                                                               const char *format, ...)
{
    va_list args;

    va_start(args, format);
    health_add_finding(j->verdict, check, level, fix, format, args);
    va_end(args);
}

/* health_data.c */
void health_check_policies(const struct judging *j);
void health_check_upkeep(const struct judging *j); /* Failed requests, repair, rebuild and drive classes. */
void health_check_scrub(const struct judging *j);

/* health_machines.c */
void health_check_machines(const struct judging *j);

#endif
