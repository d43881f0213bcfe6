/* proxy/block/api/backups.h - volume backups for other services: schedules, server backups and the operator's calls.
 *
 * These are the records that /backups shows, in the sealed format of docs/formats/backup.md. Any one can be deleted at any
 * time without harm to the others. Every call can be repeated. All run on the loop thread. */
#ifndef PROXY_BLOCK_API_BACKUPS_H
#define PROXY_BLOCK_API_BACKUPS_H

#include "proto/cinder_backup.pb-c.h"
#include "proxy/block/api/cinder.h"

enum {
    CINDER_DOCUMENT_MAX = 8 * 1024 * 1024,
    CINDER_CATALOG_PAGE = 50, /* Backups that one cinder_backup_catalog() looks at. */
};

/* Once, after cinder_start(): from now on backups work. Borrows its arguments. */
struct kms;
struct targets;
WAITS int cinder_backups_connect(struct cinder *cinder, struct kms *kms, struct targets *targets,
                                 struct error *err);
bool cinder_leads_backups(const struct cinder *cinder); /* Is this proxy the leader of backups at targets? */

/* "" and NULL are the same. */
struct cinder_backup_want {
    const char *id; /* A UUID, chosen by the caller. */
    const char *project, *user, *name, *description, *trace;
    const char *volume_id;
    const char *target;   /* Its name; none: the project's container "volumebackups". */
    const char *group_id; /* Any text up to 255 bytes. It comes back after an import. */
    int64_t time_us;      /* Of the contents; 0: now. */
    struct slice document;
    bool protection;      /* The operator wants it, so it counts in no quota and no client can delete it. */
    int64_t keep_span_us; /* Not 0: when it is complete, it gets a keep-until date so far ahead. */
    int64_t own_disk_gib; /* Not 0: 'volume_id' is a disk of at most this size that has no volume record. */
    struct rest_pairs image_metadata; /* Of such a disk. With any, it is bootable. */
};
/* Backs up the snapshot of the volume's disk that has the backup's ID. To save several disks at one instant, take those with
 * disk_snapshot() first; otherwise it is taken here. After success the snapshot belongs to the backup. The volume's status
 * does not change. The backup is incremental on the volume's last one in the same place, if there is one.
 * -ENOENT: no such volume. -EINVAL: the target is unknown or not the project's, or there is no recovery key.
 * -E_LIMIT: quota. */
WAITS int cinder_backup_begin(struct cinder *cinder, const struct cinder_backup_want *want,
                              struct error *err);

/* All in the arena, and never NULL. */
struct cinder_backup {
    const char *id, *project, *name, *volume_id, *target, *group_id;
    const char *project_name, *volume_name; /* Only in a catalog: as they were. */
    const char *status;      /* creating, available, restoring, deleting, error, error_deleting */
    const char *fail_reason; /* Also while it is being retried. */
    int64_t size;            /* GiB. */
    int64_t time_us, stored_bytes, keep_until;
    int64_t verified_at; /* Unix microseconds; 0: the last verification, if any, has not passed. */
    bool has_document, encrypted, verifying;
    bool foreign;  /* It was imported, and another cloud owns its objects. */
    bool finished; /* It can be restored, or could until a verification found damage. */
    bool damaged;  /* It was whole once. Now it is damaged, or missing from its target. */
};
/* As it is now. Does not wait. -ENOENT. */
int cinder_backup_get(struct cinder *cinder, const char *id, struct arena *arena, struct cinder_backup *ret);
/* The same, borrowed until the next wait. */
int cinder_backup_peek(struct cinder *cinder, const char *id, struct cinder_backup *ret);
/* The next backup, in any project and no order. 'cursor' starts as NULL. Do not wait between calls. -ENOENT: no more. */
int cinder_backup_next(struct cinder *cinder, const void **cursor, struct arena *arena,
                       struct cinder_backup *ret);
/* The same for those with a group ID. */
int cinder_backup_next_grouped(struct cinder *cinder, const void **cursor, struct arena *arena,
                               struct cinder_backup *ret);

/* Starts the deletion, also of one that is being made. 0 also when it is gone. -EAGAIN: it is being restored.
 * -EINVAL: its keep-until date (proxy/backup/target/keep_until.h) has not passed. */
WAITS int cinder_backup_drop(struct cinder *cinder, const char *id, struct error *err);
/* The same whatever its date. Only for `ringstack protect erase`. */
WAITS int cinder_backup_erase(struct cinder *cinder, const char *id, struct error *err);
/* Keeps the backup at least until then. 0 also when it is gone or going. */
WAITS int cinder_backup_extend(struct cinder *cinder, const char *id, int64_t keep_until);

/* Starts a restore to the new volume want->id, in want->project, which need not own the backup. Of 'want', only id, project, user,
 * name and trace count. The volume is "restoring-backup" in cinder_volume_get(), then "available" or "error_restoring".
 * 0 also if the volume exists. -EAGAIN: the backup is busy.
 * With 'lazy', the volume may be available while it is still being filled (lazy_restore.h). */
WAITS int cinder_backup_restore(struct cinder *cinder, const char *id, const struct cinder_volume_want *want,
                                bool lazy, struct error *err);
/* Makes the disk with this ID, unless it exists, and restores the backup to it. No record changes. 'moved' is told how
 * many parts are done; a later call with that number in 'settled' goes on from there. -E_CORRUPT: the backup is damaged. */
struct cinder_fill {
    const char *backup_id, *disk_id;
    struct disk_shape shape; /* A smaller size than the backup's becomes that. */
    uint32_t settled;
    WAITS int (*moved)(void *ctx, uint32_t settled, uint64_t done_bytes);
    void *ctx;
    bool lazy; /* The disk must not exist, and is filled afterwards (lazy_restore.h). */
};
WAITS int cinder_backup_to_disk(struct cinder *cinder, const struct cinder_fill *fill, struct error *err);
/* Reads it from the cluster or the target, authenticated. The arena needs room for CINDER_DOCUMENT_MAX. Empty: it has none. */
WAITS int cinder_backup_document(struct cinder *cinder, const char *id, struct arena *arena,
                                 struct slice *ret, struct error *err);

/* Reads ranges of the saved disk, for one task at a time. Damage starts a verification. */
struct cinder_backup_reader;
WAITS int cinder_backup_reader_open(struct cinder *cinder, const char *id,
                                    struct cinder_backup_reader **ret_reader, uint64_t *ret_size,
                                    struct error *err);
WAITS int cinder_backup_reader_read(struct cinder_backup_reader *reader, uint64_t offset, uint32_t size,
                                    uint8_t *to, struct error *err);
void cinder_backup_reader_close(struct cinder_backup_reader *reader); /* Accepts NULL. */

/* Starts reading and checking all of it. 'verifying' is set until that ends. -EAGAIN: it is busy. */
WAITS int cinder_backup_verify(struct cinder *cinder, const char *id, struct error *err);

/* For a backup at a target that no later one builds on; daily. Makes sure that the target has its manifest, and keeps it
 * under Object Lock for as long as a new backup would be. '*io_until_us' is the time until which that is so, or 0.
 * -E_CORRUPT: it is missing or damaged, and a verification has begun. */
WAITS int cinder_backup_keep(struct cinder *cinder, const char *id, uint64_t *io_until_us, struct error *err);
/* Makes the records agree with the backups at the target that this cloud's own keys open. -ENODEV: no such target. */
WAITS int cinder_backup_find_all(struct cinder *cinder, const char *target, struct error *err);

/* For health: [{"kind", "subject_kind", "subject_id", "cause", "fix"}]. Accepts NULL. */
enum backup_trouble {
    BACKUP_DAMAGED,
    BACKUP_UNVERIFIED,
    BACKUP_UNLOCKED,
    BACKUP_NOT_OWNED,
    BACKUP_TARGET_UNSAFE,
    BACKUP_UNKNOWN,
    BACKUP_RESTORE_BLOCKED,
    BACKUP_ERASED,
    BACKUP_BEHIND,
    BACKUP_TROUBLES
};
json_t *cinder_backup_troubles(const struct cinder *cinder);

/* --- What a target holds, whichever cloud wrote it. Only for operators. --- */

struct cinder_catalog_request {
    const char *target;
    struct slice recovery_key; /* Its text. */
    const char *marker;        /* 'next' of the page before. */
    const char *id;      /* Only the backup with this ID, or those with this group, volume or project ID. */
    bool import;         /* Make the records agree with the target. */
    const char *project; /* Of those records; none: the one they had, or one of its name. */
    /* This cloud becomes the owner of the prefix: deleting one deletes its objects, not only its record. */
    bool take_over;
};
struct cinder_catalog {
    struct cinder_backup
        *backups; /* 'status' is "" if there is no record, and 'fail_reason' says why one cannot be read. */
    uint32_t count;
    const char *next; /* NULL: this is the last page. */
};
WAITS int cinder_backup_catalog(struct cinder *cinder, const struct cinder_catalog_request *request,
                                struct arena *arena, struct cinder_catalog *ret, struct error *err);

/* About what a restore of the backup downloads. */
uint64_t cinder_backup_needed_bytes(const Rs__CinderBackup *backup);

#endif
