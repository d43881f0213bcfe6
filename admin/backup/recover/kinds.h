/* admin/backup/recover/kinds.h - the table of the kinds of backups: servers, volumes, shares, images, buckets and the control store.
 *
 * Each kind keeps its own format and records. The table gives them one list and the same verbs. On the control loop. */
#ifndef ADMIN_BACKUP_RECOVER_KINDS_H
#define ADMIN_BACKUP_RECOVER_KINDS_H

#include "admin/services.h"
#include "compute/backup/restore.h"
#include "control/sealed_dump.h"

/* One backup. Its pointers are borrowed until the next wait, and no text is NULL. */
struct backup_entry {
    const struct backup_kind *kind;
    char id[SEALED_DUMP_NAME_MAX]; /* A UUID, or the name of a backup of the control store. */
    char source_id[UUID_TEXT_MAX];
    struct slice source_name;
    const char *project, *target, *status, *fail_reason;
    int64_t taken_at, keep_until, verified_at; /* Unix microseconds; 0: none. */
    int64_t gone_at;                           /* When the protection found the source deleted. */
    uint64_t bytes;                            /* Of the source. */
    bool restorable, verifying, admins_only;
    bool bound;                /* It can be restored only in its own project. */
    const void *record, *part; /* The kind's own. */
};
typedef void (*backup_visit)(void *ctx, const struct backup_entry *entry); /* Must not wait. */

/* The verbs that take a call fail that call, and return what a rest_handler returns. */
struct backup_kind {
    const char *name;
    bool of_projects; /* Only the list of another kind waits, or can fail. */
    /* A NULL 'project' stands for all. */
    WAITS int (*list)(struct cloud *cloud, const char *project, backup_visit visit, void *ctx,
                      struct error *err);
    /* The members that only this kind shows. May be NULL. */
    json_t *(*describe)(struct rest_call *call, const struct backup_entry *entry);
    /* Starts reading the backup back. The entry is 'verifying' until that ends. */
    WAITS int (*verify)(struct cloud *cloud, struct rest_call *call, const struct backup_entry *entry);
    /* Authorizes the call's body, and completes the record of the restore from it. */
    WAITS int (*restore)(struct cloud *cloud, struct rest_call *call, const struct backup_entry *entry,
                         Rs__RecoveryRestore *restore);
    const char *restore_options; /* The members of that body which the kind takes. */
    /* Carries out such a record's job. NULL: the kind has an agent of its own. */
    WAITS int (*run_job)(struct cloud *cloud, struct attempt *a, Rs__RecoveryRestore *restore);
    WAITS int (*undo_job)(struct cloud *cloud, struct attempt *a,
                          Rs__RecoveryRestore *restore); /* Or NULL. */
    /* May a user delete the backup now? */
    bool (*may_delete)(struct cloud *cloud, const struct backup_entry *entry, struct error *why);
    /* How `cluster recover` brings the kind back; see disaster.h. NULL: the command itself does. */
    const struct disaster_step *recovery_steps;
};

extern const struct backup_kind backup_kind_server, backup_kind_volume, backup_kind_share, backup_kind_image,
    backup_kind_bucket, backup_kind_control_store;
const struct backup_kind *backup_kind_named(const char *name); /* Or NULL. */
/* A kind follows those that it uses. NULL: past the last. */
const struct backup_kind *backup_kind_at(uint32_t index);

/* The backups of every kind that projects have. A NULL 'project' stands for all. */
WAITS void backups_each(struct cloud *cloud, const char *project, backup_visit visit, void *ctx);
WAITS int backup_find(struct cloud *cloud, const char *project, const char *id,
                      struct backup_entry *ret); /* -ENOENT. */

/* Is the backup of this source, or of a server that had this volume? By name or ID. */
bool backup_holds_source(const struct backup_entry *entry, const char *source);

/* What each source of a project was at a time. */
struct backup_choice {
    struct backup_entry entry;
    enum { CHOICE_FOUND, CHOICE_DAMAGED, CHOICE_TOO_NEW, CHOICE_DELETED, CHOICE_IN_SERVER } outcome;
    int64_t
        damaged_at; /* The time of the newest backup up to then that cannot be restored; 0: there is none. */
};
/* An 'as_of' of 0 takes the newest backups, also of what was deleted. 'moves': they are for another project.
 * free() '*ret'. -ENOMEM. */
WAITS int backups_choose(struct cloud *cloud, const char *project, int64_t as_of, bool moves,
                         struct backup_choice **ret, size_t *ret_count);

/* --- For the kinds. --- */

/* The records of a project, or all of them. */
#define BACKUP_RECORDS_EACH(r, mirror, kind, project)                                                        \
    for (const struct mirror_record *(r) = backup_next_record(mirror, kind, project, NULL); (r);             \
         (r) = backup_next_record(mirror, kind, project, r))
const struct mirror_record *backup_next_record(const struct mirror *mirror, int kind, const char *project,
                                               const struct mirror_record *after);

/* The may_delete of a kind that only retention deletes. */
bool backup_refuse_deletion(struct cloud *cloud, const struct backup_entry *entry, struct error *why);

WAITS int backup_verify_disk(struct cloud *cloud, struct rest_call *call, const char *backup_id);
WAITS int backup_list_objects(struct cloud *cloud, struct rest_call *call, const struct backup_entry *entry);
int backup_fail_reading(struct rest_call *call, int rc, const struct error *err);
int backup_read_limit(struct rest_call *call, uint32_t *ret);
/* From a name or ID; "" is the token's project. Fails the call if the caller may not name it. Never NULL. */
char *backup_read_project(struct rest_call *call, const char *text);

/* --- Restores (restore_jobs.c, project_restore.c). --- */

struct restore_jobs;
int restore_jobs_start(struct cloud *cloud, struct restore_jobs **ret);
WAITS struct restore_jobs *restore_jobs_stop(struct restore_jobs *jobs); /* Accepts NULL; returns NULL. */

/* Both follow restore_init(). The second does the first, has the kind plan the restore, and stores it. */
int restore_set_destination(struct cloud *cloud, struct rest_call *call, const char *source_project,
                            bool has_job, Rs__RecoveryRestore *restore);
WAITS int restore_begin(struct cloud *cloud, struct rest_call *call, const struct backup_entry *entry,
                        Rs__RecoveryRestore *restore);
/* For run_job, which returns 0 at the end, -EAGAIN to be called again, and -E_CONDITION when it is interrupted. */
bool restore_job_is_interrupted(const struct attempt *a, const Rs__RecoveryRestore *restore);
WAITS int restore_job_save(struct attempt *a, Rs__RecoveryRestore *restore);

WAITS int project_restore_begin(struct cloud *cloud, struct rest_call *call, char *project, int64_t as_of);
WAITS int project_restore_run(struct cloud *cloud, struct attempt *a, Rs__RecoveryRestore *restore);

#endif
