/* admin/usage/records.h - the ledger's records, for its writer and its reader. */
#ifndef ADMIN_USAGE_RECORDS_H
#define ADMIN_USAGE_RECORDS_H

#include "admin/usage/ledger.h"

#define USAGE_HEAD_KEY "usage/head"
#define USAGE_DAYS_KEY "usage/days"
#define USAGE_HELD_PREFIX "usage/held/"
#define USAGE_DAY_PREFIX "usage/day/"

enum { USAGE_KEY_MAX = 256, USAGE_PAGE = 100 };

struct usage_head {
    struct ledger_time time;
    uint32_t writer;
    uint64_t revision;
};

/* -ENOENT: it is missing or damaged. ret->revision is set then too. */
WAITS int usage_head_read(struct control *control, struct usage_head *ret);
json_t *usage_head_json(const struct ledger_time *time, uint32_t writer);
/* With the project "", it is the prefix of the day's records. */
const char *usage_day_key(int64_t day, const char *project, char key[USAGE_KEY_MAX]);
/* Adds the records below a prefix that ends with '/' to an object, by the rest of their keys. With 'only', just that one. */
WAITS int usage_records_read(struct control *control, const char *prefix, const char *only, json_t *records);
/* Adds to a day's record what the levels in 'held' come to up to 'meter', less what the record has already. */
void usage_day_add_held(json_t *day, const json_t *held, int64_t meter);
/* Makes the record of a day or of counts if 'record' is NULL, and gives it the names of 'project'. */
json_t *usage_record_named(json_t *record, const json_t *project);

#endif
