/* proxy/s3/log_work.h - from the records of server access logs to objects of their target buckets.
 *
 * Every process with the proxy role gathers the records of its own requests (log_queue.h). Those of one target go into
 * one new object when the first is as old as logs_options.roll_s says, when they are LOG_OBJECT_BYTES, when a client asks
 * for it, and at a clean stop. So a crash takes what was logged since then, and a request never waits for its record.
 * A target that cannot be written is tried again for some minutes. What it does not let in is dropped at once, and so is
 * what has no room in memory; all of it is counted. After an unknown outcome (-E_UNSURE) records may be there twice.
 *
 * A log object is an object of the target bucket like any other: its policy, encryption, versions, quota and default
 * retention apply. Needs nothing but the object service and its env. */
#ifndef PROXY_S3_LOG_WORK_H
#define PROXY_S3_LOG_WORK_H

#include "proxy/s3/log_queue.h"

enum {
    LOGS_ROLL_S = 300,
    LOGS_AT_ONCE = 8,                /* Objects that are written at the same time. */
    LOGS_TRIES_MAX = 10,             /* The pauses double from 1 s to LOGS_PAUSE_S_MAX: five minutes. */
    LOGS_PAUSE_S_MAX = 64
};

struct s3_logs;

struct logs_options {
    struct object_service *objects;
    const char            *region;       /* Of partitioned keys; borrowed for ever. */
    uint32_t               roll_s;       /* 0: LOGS_ROLL_S. */
};
/* Spawns its task into the env's group. -ENOMEM, -E_OVERLOAD. */
int  logs_new(const struct logs_options *options, struct s3_logs **ret_logs, struct error *err);
uint32_t logs_roll_s(const struct s3_logs *logs);

/* Copies the record of a request that came at 'event_us'; drops it when the queue is full. Waits for nothing but the control loop. */
WAITS void logs_add(struct s3_logs *logs, const Rs__LogSettings *settings, const struct log_source *source, uint64_t event_us,
              struct slice record, struct arena *arena);

/* Writes what there is for the target of these settings, and waits for it; 'always': an object even if that is nothing.
 * *ret_key: its name, in the arena; empty: none was written. -E_FORBIDDEN: the source may not log there; -ENOENT: there
 * is no such bucket; after others it is tried again in the background. */
WAITS int logs_flush(struct s3_logs *logs, const Rs__LogSettings *settings, const struct log_source *source, bool always,
                     int64_t deadline, struct arena *arena, struct slice *ret_key, struct error *err);
/* The same when the settings became others ('to'; NULL: logging is off). What the old target does not let in any more goes to
 * the new one, unless its records have another form. */
WAITS int logs_change(struct s3_logs *logs, const Rs__LogSettings *from, const Rs__LogSettings *to,
                      const struct log_source *source, bool always, int64_t deadline, struct arena *arena,
                      struct slice *ret_key, struct error *err);
/* The bucket is gone: so is what was to go into it. */
WAITS void logs_drop(struct s3_logs *logs, struct slice account, struct slice bucket);

/* Writes everything, each once. Before the object service ends. */
WAITS void logs_stop(struct s3_logs *logs, int64_t deadline);
struct s3_logs *logs_free(struct s3_logs *logs);   /* After its tasks ended; accepts NULL. */

#endif
