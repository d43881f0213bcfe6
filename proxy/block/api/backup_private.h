/* proxy/block/api/backup_private.h - backups of volumes: what the files of their API share (backup_*.c).
 *
 *   creating ---> available <---> restoring (a volume from it)
 *      '--> error     '---------> deleting ---> gone, or error_deleting
 *
 * The volume (or snapshot) is "backing-up" meanwhile, and the one that is restored to "restoring-backup".
 *
 * Backups at targets, and those that other services ask for, are *sealed* (../backup/backup.h). They have an agent of their own. */
#ifndef PROXY_BLOCK_API_BACKUP_PRIVATE_H
#define PROXY_BLOCK_API_BACKUP_PRIVATE_H

#include "proto/cinder_backup.pb-c.h"
#include "proxy/block/api/private.h"
#include "proxy/backup/volume/backup.h"
#include "proxy/backup/target/turn.h"

#define BACKUP_OF(record) MIRROR_MESSAGE(record, Rs__CinderBackup)
#define BACKUP_CONTAINER "volumebackups"     /* Unless the client names another one. */

#define BACKUP_RESTORED_TEXT "auto-created_from_restore_from_backup"   /* Describes a new volume, unless the saved one had a description. */

static inline Rs__CinderBackupJob backup_job_of(const Rs__CinderBackup *b) { return b->job ? b->job : b->work; }
static inline void backup_set_job(Rs__CinderBackup *b, Rs__CinderBackupJob job)
{
    bool new_kind = b->sealed || job == RS__CINDER_BACKUP_JOB__BACKUP_VERIFY;

    b->job = new_kind ? RS__CINDER_BACKUP_JOB__BACKUP_NOTHING : job;
    b->work = new_kind ? job : RS__CINDER_BACKUP_JOB__BACKUP_NOTHING;
    b->failing_since = 0;
    b->settled_parts = 0;
}
static inline bool backup_is_encrypted(const Rs__CinderBackup *b) { return b->encrypted || b->wrapped_key.len; }
#define BACKUP_MISSING_TEXT "The backup is no longer at its target."
static inline bool backup_is_missing(const Rs__CinderBackup *b) { return !strcmp(b->status, "error") && !strcmp(b->fail_reason, BACKUP_MISSING_TEXT); }
static inline bool backup_is_damaged(const Rs__CinderBackup *b) { return backup_is_missing(b) || (b->damaged && !strcmp(b->status, "error")); }
static inline bool backup_is_whole(const Rs__CinderBackup *b) { return rest_is_word("available restoring", slice_str(b->status)); }
static inline bool backup_shows_damage(int rc) { return rc == -ENOENT || rc == -E_CORRUPT; }
static inline int64_t backup_checked_at(const Rs__CinderBackup *b) { return b->checked_at > b->verified_at ? b->checked_at : b->verified_at; }
static inline int64_t backup_now_us(const struct cinder *cinder) { return env_wall(cinder->options.env) / NS_PER_US; }
static inline struct slice backup_series(const Rs__CinderBackup *b)
{
    struct slice prefix = slice_str(b->prefix);

    return slice_cut(&prefix, '/');
}
#define BACKUP_DAY_US (INT64_C(86400) * 1000000)

/* backup_api.c */
json_t *backup_json(struct rest_call *call, const Rs__CinderBackup *backup, bool brief);
int     backup_claim(struct rest_call *call, int64_t gigabytes);   /* One more backup of that size. */
/* What every new backup has. 'volume' NULL: of a server's disk. 'target' "": in the cluster. */
void    backup_init(struct rest_call *call, Rs__CinderBackup *backup, const Rs__CinderVolume *volume, const char *target);
int     backup_begin_deletion(struct rest_call *call, const struct mirror_record *record, Rs__CinderBackup *backup);   /* 'backup': its copy. */
int     backup_restore_volume(struct rest_call *call, bool lazy);   /* 'lazy': see cinder_backup_restore(). */
HANDLER(backup_api_verify);

/* backup_about.c: what a backup says of itself and its volume. 'volume' NULL: a server's disk. Data NULL: no memory. */
struct slice backup_describe(struct cinder *cinder, const Rs__CinderBackup *backup, const Rs__CinderVolume *volume, struct arena *arena);
int          backup_take_about(struct arena *arena, struct slice about, Rs__CinderVolume *volume, bool new_volume);   /* -ENOMEM. */
/* Into the record of an imported one. -ENOMEM, -E_CORRUPT. */
int          backup_read_about(struct arena *arena, struct slice about, Rs__CinderBackup *backup, const char **ret_project_name,
                               const char **ret_volume_name);

/* backup_access.c: what it takes to reach a backup's objects. */
struct backup_access {
    struct backups      tools;
    struct backup_place place;
    uint8_t             key[BACKUP_KEY_BYTES];
};
/* Borrows from 'backup'. Close it also after a failure. */
WAITS int backup_access_open(struct cinder *cinder, const Rs__CinderBackup *backup, struct backup_access *ret, struct error *err);
void      backup_access_close(struct backup_access *access);
WAITS int backup_key_wrap(struct cinder *cinder, const uint8_t key[BACKUP_KEY_BYTES], struct arena *arena, ProtobufCBinaryData *ret,
                          struct error *err);
/* The key of a series at a target. It follows from the sealer, so that a restored control store opens the series that are newer than it. */
struct recovery_sealer;
int       backup_key_derive(const struct recovery_sealer *sealer, struct slice series, uint8_t ret_key[BACKUP_KEY_BYTES]);
WAITS int backup_key_unwrap(struct cinder *cinder, struct slice wrapped, uint8_t ret_key[BACKUP_KEY_BYTES], struct error *err);
/* May the project back up to it? -EINVAL. 'ret_sealer' may be NULL. */
WAITS int backup_check_target(struct cinder *cinder, const char *target, const char *project, struct recovery_sealer *ret_sealer,
                              struct error *err);
/* A document waits in the project's container, or in the control store, until its backup is made. */
WAITS int backup_stage_put(struct cinder *cinder, const char *project, const char *id, bool protection, struct slice document, struct error *err);
WAITS int backup_stage_get(struct cinder *cinder, const Rs__CinderBackup *backup, struct arena *arena, struct slice *ret, struct error *err);
WAITS int backup_stage_drop(struct cinder *cinder, const char *project, const char *id, bool protection, struct error *err);

/* backup_work.c: one attempt at a record's job. */
enum { BACKUP_JOB_ARENA = 32 * 1024 * 1024 };
struct backup_job {
    struct cinder          *cinder;
    struct agent           *agent;           /* The leader's, which may work in another process. */
    const struct job_lock  *lock;            /* NULL: the leader's lock is enough. */
    int64_t                 wait_until;      /* For that lock. */
    const char             *key;
    const Rs__CinderBackup *b;               /* As it was when the job began. */
    struct arena           *arena;
    struct backup_progress  progress;
    int64_t                 said;
    struct slice            about;           /* Of a restored volume. */
    struct disk_info        disk;            /* Of a saved one. */
    bool                    encrypted;       /* Likewise. */
    bool                    rekeyed;         /* Its parent was made under another recovery key. */
    bool                    ends_series;     /* Its key follows from a recovery key that was replaced. */
    uint64_t                locked_until_us;
    const char             *lock_failure;    /* NULL: there was none. */
    struct backup_job      *next;            /* In cinder->pruning. */
};
static inline int64_t backup_job_soon(const struct backup_job *j) { return env_now(j->cinder->options.env) + CINDER_JOB_MS * NS_PER_MS; }
/* Commits what 'change' does to a copy of the record. -E_GONE: the job is not wanted any more. */
WAITS int backup_job_change(struct backup_job *j, int (*change)(struct backup_job *j, struct txn *txn, Rs__CinderBackup *b, const void *arg),
                            const void *arg);
bool      backup_job_is_wanted(void *job);
WAITS int backup_job_moved(void *job, const struct backup_progress *progress);   /* For a backup_watch. */
WAITS int backup_job_run(struct backup_job *j, uint32_t tries, struct error *err);   /* As an agent's make(). */

/* backup_agents.c */
int       backup_agents_start(struct cinder *cinder);
void      backup_job_fence(const struct backup_job *j, struct txn *txn);
/* As target_turn_take(), by the size of the job. */
WAITS int backup_await_saving(struct backup_job *j, const struct backup_request *r, struct target_turn *ret_turn);
WAITS int backup_await_reading(struct cinder *cinder, const Rs__CinderBackup *b, const struct backup_info *info, struct target_turn *ret_turn);

/* backup_sealed.c */
/* The newest finished backup, whole or damaged, of the same volume in the same place that is not newer than this one; NULL: none. */
const struct mirror_record *backup_sealed_before(const struct mirror *mirror, const Rs__CinderBackup *backup);
WAITS int backup_sealed_save(struct backup_job *j, struct error *err);
WAITS int backup_sealed_erase(struct backup_job *j, struct error *err);
void      backup_sealed_wake(const struct backup_job *j);   /* The jobs that may have waited for this one. */
void      backup_sealed_close_series(struct txn *txn, Rs__CinderBackup *backup);
HANDLER(backup_target_list);

/* backup_work.c: into a transaction that ends the backup's job: what was held for it gets its status back. 'about': of the volume that was
 * restored. -ENOMEM. */
int     backup_let_go(struct txn *txn, const Rs__CinderBackup *backup, bool restored, struct slice about);

/* backup_inside.c: borrows from the record. */
struct cinder_backup;
void backup_view(const Rs__CinderBackup *backup, struct cinder_backup *ret);

/* backup_verify.c */
WAITS void backup_verify_run(void *cinder);   /* A task that verifies what is due. */
/* Checks that part of the backups that may share objects with a damaged one, and marks those that it damages too. */
WAITS int  backup_trace_damage(struct cinder *cinder, const Rs__CinderBackup *backup, uint32_t part);
/* What the project is to hear once a transaction is committed. Each try of the transaction begins with zeros. */
struct backup_news {
    char project[IDENTITY_ID_MAX + 1];   /* "": nothing. */
};
/* Into the copy of a record, and the transaction that puts it. */
void       backup_set_damaged(struct txn *txn, Rs__CinderBackup *backup, struct backup_news *news);
void       backup_inherit_checks(Rs__CinderBackup *backup, const Rs__CinderBackup *parent);
uint64_t   backup_verify_step_bytes(const Rs__CinderBackup *backup);   /* For target_may_verify(). */
void       backup_set_intact(Rs__CinderBackup *backup, int64_t checked_at);
void       backup_report_damage(struct txn *txn, const Rs__CinderBackup *backup, struct backup_news *news);
/* After a try, whose result 'rc' is. */
void       backup_tell(const char *id, const struct backup_news *news, int rc);

/* backup_work.c: ends a backup that is being made, with that error. The job itself may run elsewhere, and notices later. */
WAITS int  backup_give_up(struct cinder *cinder, const char *id, int code, const struct error *why);

/* backup_space.c */
WAITS void backup_space_run(void *cinder);    /* A task that keeps the snapshots of backups from filling the drives. */
WAITS void backup_space_hold_writers(void *arg);   /* A task of the cinder: writers wait for the space of those snapshots. */
WAITS int  backup_unpin(struct cinder *cinder, const char *id);   /* Frees the data of its own snapshot, unless it is still being made. */

/* backup_audit.c */
/* Traces the damage and marks the backup, unless it is being deleted. */
WAITS int  backup_mark_damaged(struct cinder *cinder, const Rs__CinderBackup *backup, uint32_t part, const char *why);
WAITS void backup_presence_run(void *cinder); /* A task that looks for the backups' objects in the targets' listings. */
WAITS void backup_audit_run(void *cinder);    /* A task that compares the records with the targets. */

/* backup_catalog.c: marks the records whose backups have left the target or come back. With 'adopt', it also gives records to those that
 * have none, and counts those that this cloud's keys do not open. */
WAITS int  backup_catalog_reconcile(struct cinder *cinder, const char *target, bool adopt, uint32_t *ret_unknown, struct error *err);

/* backup_record.c */
HANDLER(backup_export);
HANDLER(backup_import);

extern const struct rest_routes cinder_backup_routes;

#endif
