/* cmd/backup/schedule_options.h - the options that say when backups are made and which are kept. */
#ifndef CMD_BACKUP_SCHEDULE_OPTIONS_H
#define CMD_BACKUP_SCHEDULE_OPTIONS_H

#include <jansson.h>

#include "base/cli.h"
#include "compute/backup/retention.h"

#define NOT_GIVEN UINT64_MAX

struct schedule_options {
    const char *every, *at;
    uint64_t keep[KEEP_RULES];
    bool enable, disable;
};
/* clang-format off */
#define NO_SCHEDULE_OPTIONS {.keep = {NOT_GIVEN, NOT_GIVEN, NOT_GIVEN, NOT_GIVEN, NOT_GIVEN, NOT_GIVEN}}
#define KEEP(s, rule, name, help) {"keep-" name, CLI_U64, "N", help, &(s).keep[rule], 0, RETENTION_KEEP_MAX}
#define SCHEDULE_OPTIONS(s)                                                                                  \
    {"every", CLI_STRING, "INTERVAL", "from 5m to 52w, such as 6h, 1d or 1w", &(s).every, 0, 0},             \
    {"at", CLI_STRING, "TIME", "one of its times in UTC: 02:30, or 'sun 02:30' for weeks", &(s).at, 0, 0},   \
    KEEP(s, KEEP_LAST, "last", "keep the last N recovery points"),                                           \
    KEEP(s, KEEP_HOURLY, "hourly", "and the newest of N more hours"),                                        \
    KEEP(s, KEEP_DAILY, "daily", "and of N more days"),                                                      \
    KEEP(s, KEEP_WEEKLY, "weekly", "and of N more weeks"),                                                   \
    KEEP(s, KEEP_MONTHLY, "monthly", "and of N more months"),                                                \
    KEEP(s, KEEP_YEARLY, "yearly", "and of N more years")
/* clang-format on */

/* recovery_schedule.c. Takes and returns 'fields', which may be NULL. */
json_t *schedule_options_add(json_t *fields, const struct schedule_options *s);

#endif
