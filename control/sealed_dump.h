/* control/sealed_dump.h - automatic backups: dumps that only the recovery key opens, their names, and which to keep
 * (docs/formats/control-dump.md). */
#ifndef CONTROL_SEALED_DUMP_H
#define CONTROL_SEALED_DUMP_H

#include "base/text.h"
#include "control/dump.h"
#include "control/recovery_key.h"

#define SEALED_DUMP_DIRECTORY "control-backups" /* On a drive. */
#define SEALED_DUMP_PREFIX "control-store/"     /* At a target. */

enum {
    SEALED_DUMP_BYTES_MAX = 1 << 30,
    SEALED_DUMP_NAME_MAX = 51,               /* With the NUL. */
    SEALED_DUMPS_MAX = 100000,               /* In a list. */
    SEALED_DUMPS_KEEP_HOURS = 2,             /* Keep-until dates: of every backup, */
    SEALED_DUMPS_KEEP_HOURLY_HOURS = 4 * 24, /* of one in each hour, */
    SEALED_DUMPS_KEEP_DAILY_HOURS = 30 * 24, /* and of one in each day. */
    SEALED_DUMPS_LATEST = 5,                 /* Those that are kept: the latest, */
    SEALED_DUMPS_HOURS = 6                   /* and the last one of so many hours, and of some days. */
};

struct sealed_dump {
    int64_t keep_until;              /* Unix microseconds, after sealed_dumps_set_dates(). */
    char name[SEALED_DUMP_NAME_MAX]; /* "CLUSTER-20260131T120000Z-KEY" */
    uint64_t cluster, time_us, size;
    char key_id[RECOVERY_ID_MAX];
};

/* Appends the store to 'file'. Errors as dump_next(), and -E_LIMIT past the text's limit. */
WAITS int sealed_dump_make(struct control *control, uint64_t cluster, uint64_t time_us,
                           const struct recovery_sealer *sealer, struct text *file, struct sealed_dump *ret,
                           uint64_t *ret_revision);
/* What a file says of itself, which only opening it proves. False: it is no sealed dump. */
bool sealed_dump_describe(struct slice file, struct sealed_dump *ret);
/* Appends the dump to 'plain'. Errors as recovery_open(). */
int sealed_dump_open(const struct recovery_key *key, struct slice file, struct text *plain,
                     struct error *err);
/* The size is left 0. False: it is no such name. */
bool sealed_dump_parse_name(const char *name, struct sealed_dump *ret);

/* Newest first. All zeros is an empty list; free() 'item'. */
struct sealed_dumps {
    struct sealed_dump *item;
    uint32_t count;
};
/* Passes over other names, and those that it has. -ENOMEM, -E_LIMIT. */
int sealed_dumps_add(struct sealed_dumps *list, const char *name, uint64_t size);
/* The first backup of a day or an hour gets the longer date, so that no later backup changes a date. */
void sealed_dumps_set_dates(struct sealed_dumps *list);
/* Leaves those in the list that may be deleted now that 'latest' is stored. These are of its cluster. */
void sealed_dumps_expired(struct sealed_dumps *list, const struct sealed_dump *latest, uint32_t days,
                          uint64_t bytes_max);

#endif
