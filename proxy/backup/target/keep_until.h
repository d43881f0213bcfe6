/* proxy/backup/target/keep_until.h - the date before which nothing deletes a protected backup (docs/design/backups.md).
 *
 * A date is in Unix microseconds, and 0 means that the backup has none. Only `ringstack protect erase` moves one back. */
#ifndef PROXY_BACKUP_TARGET_KEEP_UNTIL_H
#define PROXY_BACKUP_TARGET_KEEP_UNTIL_H

#include <stdbool.h>
#include <stdint.h>

struct env;

/* By the time that the cluster is certain of, so that one wrong clock ends no date. */
bool keep_until_has_passed(struct env *env, int64_t keep_until);
/* Moves the date to 'until' if that is later. True: the date has changed. */
bool keep_until_extend(int64_t *io_keep_until, int64_t until);

#endif
