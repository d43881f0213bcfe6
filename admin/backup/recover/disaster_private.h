/* admin/backup/recover/disaster_private.h - what the steps that bring data back share. */
#ifndef ADMIN_BACKUP_RECOVER_DISASTER_PRIVATE_H
#define ADMIN_BACKUP_RECOVER_DISASTER_PRIVATE_H

#include "admin/backup/recover/disaster.h"
#include "admin/backup/protect/protection_private.h"

#define DISASTER_NO_SPACE "this cluster has no space left: its drives are full"
#define DISASTER_UNREADABLE "newer backups cannot be read"

enum { DISASTER_ADOPTING_S = 90 /* A backup whose point cannot be made holds the recovery up no longer. */ };

/* One attempt at one thing that is wanted. */
struct returning {
    struct cloud *cloud;
    const char *kind, *id;
    struct slice saved; /* Its record in the backup. */
    int64_t records_at; /* The time of that backup. */
    uint64_t records_revision;
    const char *records_name;
    bool gives_up;   /* The operator does not want to wait for what keeps failing. */
    bool lazy;       /* A disk counts as back when it can be used, and is filled afterwards. */
    bool reported;   /* This attempt has written the one finding that stands for many. */
    uint64_t *bytes; /* Of all that has come back, for the progress. */
    struct arena arena;
    struct error err;
};

/* A step returns 0 when the thing has come back or has a finding. -EAGAIN: it waits for other work. */
WAITS int disaster_target(struct returning *r);
WAITS int disaster_catalog(struct returning *r);
WAITS int disaster_volume(struct returning *r);
WAITS int disaster_server(struct returning *r);
/* At the end: deletes the records of backups that retention had deleted, and reports those that nothing has claimed. */
WAITS int disaster_settle_backups(struct returning *r);

/* disaster_early.c */
WAITS int disaster_start_early(struct returning *r); /* A step for servers that only prepares. */
/* A guest that was paused, suspended or rescued did not serve from its own system, so it stays stopped. */
bool disaster_boots(const Rs__NovaServer *saved);
/* Until the server's disks have all their data, or findings. */
WAITS int disaster_await_fills(struct returning *r);
/* disaster_disks.c: counts a fill in the recovery's progress. */
WAITS int disaster_count_fill(struct returning *r, const char *disk_id, uint64_t done_bytes);

/* disaster_segments.c: for the series' first snapshot, whose bucket is back. Reports what does not read whole. */
struct bucket_series;
WAITS int disaster_complete_large_objects(struct returning *r, const struct bucket_series *series,
                                          const char *name);

/* disaster_report.c */
WAITS int disaster_report(struct returning *r, const struct finding *finding, const char *why);
/* Reports that the thing itself did not return, and keeps that for later recoveries. */
WAITS int disaster_report_lost(struct returning *r, const char *name, const char *why);
/* Reports that it has come back, with data of this time. */
WAITS int disaster_report_returned(struct returning *r, const char *name, int64_t saved_at);
/* Why the step failed with 'rc'. Never NULL. */
const char *disaster_cause(struct returning *r, int rc);
/* Reports data that is from an older backup than the project's plan promises. 'newer_failure' is why newer backups were passed over, or NULL. */
WAITS int disaster_report_age(struct returning *r, const char *project, const char *name, int64_t saved_at,
                              const char *newer_failure);

const char *disaster_bucket_name(struct returning *r, const Rs__ProtectedBucket *b); /* PROJECT/BUCKET */
/* The default policy stands in for one that this cluster lacks. */
const struct policy *disaster_policy(const struct cloud *cloud, const char *name);
/* Is it still to come back? */
WAITS int disaster_is_wanted(struct returning *r, const char *kind, const char *id, bool *ret);
/* Is the failure final? It is if the backup is damaged, or the operator gives up. */
bool disaster_is_final(const struct returning *r, int rc);

/* Records of any service, in the store itself. '*ret_record' is NULL if there is none. */
struct stored_record {
    struct slice key;
    uint64_t revision;
};
WAITS int disaster_read(struct returning *r, const char *prefix, const char *id,
                        const ProtobufCMessageDescriptor *type, void *ret_record,
                        struct stored_record *ret_stored);
/* Replaces what was read, or with NULL deletes it. -EAGAIN: it has changed since. */
WAITS int disaster_write(struct returning *r, const struct stored_record *stored,
                         const ProtobufCMessage *record);

/* Whether servers start on lazy disks, by the stored state of the recovery. */
bool disaster_starts_early(const json_t *state);

#endif
