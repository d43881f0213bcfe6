/* storage/row/row_change_log.h - the names of the rows that a replica has changed, for backups and for splits.
 *
 * A log is a sequence of names, each after its size as two bytes, big-endian. Positions count bytes. Logs are in memory
 * only. Each has a random ID, so a reader notices a restart. */
#ifndef STORAGE_ROW_CHANGE_LOG_H
#define STORAGE_ROW_CHANGE_LOG_H

#include "storage/row/row.h"

enum {
    METHOD_ROW_CHANGES = 13,
    ROW_CHANGE_LOGS_MAX = 4096,               /* Of a drive. Then the one that was opened longest ago goes. */
    ROW_CHANGE_LOGS_BYTES = 16 * 1024 * 1024, /* Of a drive. Then the longest loses its older half. */
    ROW_CHANGE_REPLY_BYTES = 256 * 1024
};

struct row_change_logs;
struct row_log_position {
    uint64_t log, at;
};

/* Starts the shard's log if it has none. '*io_logs' is NULL at first, which the other functions accept. */
int row_change_log_open(struct row_change_logs **io_logs, struct env *env, const uint8_t *shard,
                        struct row_log_position *ret_end);
void row_change_log_close(struct row_change_logs *logs, const uint8_t *shard);
void row_change_logs_free(struct row_change_logs *logs);
void row_change_log_add(struct row_change_logs *logs, const uint8_t *shard, struct slice name);
/* Lends the log from 'since' on until the next call, and drops what is before. -ENODATA: some of it is lost. */
int row_change_log_read(struct row_change_logs *logs, const uint8_t *shard, struct row_log_position since,
                        struct slice *ret_names);

#endif
