/* proxy/backup/volume/backup.h - backups of virtual disks, in containers of the object service or at a target.
 *
 * A backup is a handful of ordinary objects below one prefix, in a format that names nothing of this cluster
 * (docs/formats/backup.md): whoever copies them, with any client, can restore them elsewhere. An incremental one has only what
 * changed since its parent, and needs the parent's objects.
 *
 * A *sealed* backup is encrypted with the key of its *series*: a full backup and all that follow it. Any backup of a series can be
 * deleted, and a series can go on for ever.
 *
 * All calls can be repeated after a failure or a death in the middle: what is there already is not done again. Their memory does not
 * grow with the disk. They run for hours, as tasks on the loop thread, and are ended by the watch or by cancelling the task. */
#ifndef PROXY_BACKUP_VOLUME_BACKUP_H
#define PROXY_BACKUP_VOLUME_BACKUP_H

#include "base/uuid.h"
#include "proxy/block/disk/disk.h"
#include "proxy/object/object.h"

enum {
    BACKUP_AT_ONCE = 2,              /* Parts of a disk that one call works on: each takes 16 to 24 MiB. */
    BACKUP_KEY_BYTES = 32,
    BACKUP_DOCUMENT_MAX = 8 * 1024 * 1024,
    BACKUP_PREFIX_MAX = 512          /* Bytes. */
};

#define BACKUP_KEY_CONTEXT SLICE("volume-backup")   /* Of a series' key under the recovery key. */
#define BACKUP_GAVE_WAY "the drives are nearly full, so the backup was stopped to leave its space to writes"   /* Begins an error. */
#define BACKUP_STAGED "staged/"      /* Begins the prefix of a document that waits for its backup. It needs no room in a quota. */

struct backups {                     /* What does the work; all borrowed. */
    struct env            *env;
    struct disk_service   *disks;
    struct object_service *objects;
    struct target_pool    *target;   /* Where the objects are; NULL: in the object service. */
    bool                   rereads;  /* For a restore: a target's wrong bytes count as damage only if they stay wrong. */
    struct target_turn    *turn;     /* Taken by the caller, and passed on between parts. NULL: the call never pauses. */
};
struct backup_place {
    struct slice   account, container;   /* Unused at a target. */
    struct slice   prefix;               /* Of a sealed backup: "SERIES/ID", two UUIDs. */
    const uint8_t *key;                  /* BACKUP_KEY_BYTES; NULL: it is not sealed. */
};

struct backup_progress {
    uint64_t size, done;             /* Of the disk, and what of it is dealt with; bytes. */
    uint32_t objects;                /* Of this backup, so far. */
    uint64_t stored_bytes;
    uint32_t settled;                /* All parts before this one are done. */
    uint64_t needed_bytes;           /* Of a finished sealed backup: its current bytes, in the objects of its whole chain. */
};
/* After each part. Any code but 0 ends the call, which returns it. */
struct backup_watch {
    WAITS int (*moved)(void *ctx, const struct backup_progress *progress);   /* NULL: nobody watches. */
    void       *ctx;
    uint32_t    settled;             /* A restore skips so many parts: an earlier call has reported them. */
};

struct backup_request {
    struct backup_place        place;       /* The container is made if need be. */
    uint8_t                    id[UUID_BYTES];
    struct disk_id             disk, snapshot;
    const struct backup_place *parent;      /* NULL: a full backup. */
    const struct disk_id      *since;       /* What the parent was made of, if that is still there: then only changes are read. */
    bool                       compress;
    uint64_t                   time_us;     /* Of the snapshot, since 1970. */
    struct slice               about;       /* JSON of an object, to be found again by backup_look(). */
    struct slice               wrapped_key; /* Sealed ones: for backup_wrapped_key(). */
    struct slice               document;    /* Sealed ones: for backup_document_read(). */
    struct backup_watch        watch;
    /* Optional. Asked each second with the watch's 'ctx'. False cancels the parts under way, and gives -E_GONE.
     * Not for a target, which may carry out a cancelled request after the backup's deletion. */
    bool                     (*is_wanted)(void *ctx);
};
/* -EDQUOT: the account or container is full. -E_LIMIT: the chain is too long, or BACKUP_GAVE_WAY. */
WAITS int backup_make(const struct backups *b, const struct backup_request *request, struct backup_progress *ret_made, struct error *err);

struct backup_info {
    uint8_t      id[UUID_BYTES];
    uint64_t     size, time_us, stored_bytes, needed_bytes;
    uint32_t     objects, chain;     /* How many backups it takes to restore it. */
    struct slice about;
    bool         encrypted;          /* The disk was. */
    bool         has_document;
    uint64_t     data_end;           /* From here on the disk has only zeros. */
};
/* In the arena. -ENOENT: there is none, or it was never finished. */
WAITS int backup_look(const struct backups *b, const struct backup_place *place, struct arena *arena, struct backup_info *ret_info,
                      struct error *err);

/* Onto the beginning of a disk that is at least as large, and that nobody else may have open. -EINVAL: it is smaller.
 * The backup of an encrypted disk needs an encrypted disk to restore to and, unless it is sealed, the wrapped key; otherwise -EINVAL.
 * Without a disk, it only reads and checks everything. */
WAITS int backup_restore(const struct backups *b, const struct backup_place *place, struct slice wrapped_key, const struct disk_id *disk,
                         const struct backup_watch *watch, struct error *err);

/* Gets verified bytes of the disk, in any order and from several tasks at once. What it does not get is zeros. */
struct backup_sink {
    WAITS int (*write)(void *ctx, uint64_t offset, const struct buf_part *data, struct error *err);
    void       *ctx;
};
/* Of a sealed backup. */
WAITS int backup_restore_to(const struct backups *b, const struct backup_place *place, const struct backup_sink *sink,
                            const struct backup_watch *watch, struct error *err);

struct backup_check {
    struct backup_watch        watch;
    bool                       one_part;     /* Only the part watch.settled. */
    const struct backup_place *checked;      /* A backup of the same disk that is known to be intact: what both need is not read. */
};
/* Reads what a restore would. -ENOENT, -E_CORRUPT: it is damaged, in the part '*ret_part' or, with 0, perhaps in none. */
WAITS int backup_check(const struct backups *b, const struct backup_place *place, const struct backup_check *check, uint32_t *ret_part,
                       struct error *err);
/* Those that need it are lost: the caller keeps account of them. 0 also when nothing is there. */
WAITS int backup_delete(const struct backups *b, const struct backup_place *place, struct error *err);

/* --- Sealed backups only. --- */

/* How much data a restore writes, and how much that is when compressed. Of a large disk it reads a sample of the indexes. */
WAITS int backup_measure(const struct backups *b, const struct backup_place *place, uint64_t *ret_plain_bytes, uint64_t *ret_packed_bytes,
                         struct error *err);

/* Reads ranges of the saved disk, checked as by a restore. For any number of tasks of one loop. Borrows 'b' and 'place'.
 * It reads ahead, except for a task of FLOW_JOB_RESTORE, which keeps what it reads. */
struct backup_reader;
WAITS int backup_reader_open(const struct backups *b, const struct backup_place *place, struct backup_reader **ret_reader, uint64_t *ret_size,
                             struct error *err);
WAITS int backup_reader_read(struct backup_reader *reader, uint64_t offset, uint32_t size, uint8_t *to, struct error *err);
void      backup_reader_close(struct backup_reader *reader);   /* Accepts NULL. */

/* In the object service. Deletes the backup, and all objects of its series that no remaining backup needs. 'keeps' is asked about the prefix of each backup
 * without a manifest, which may be in the making. No other deletion in the series, and no backup on top of this one, may be running. */
WAITS int backup_prune(const struct backups *b, const struct backup_place *place, bool (*keeps)(void *ctx, struct slice prefix), void *ctx,
                       struct error *err);
/* The same at a target, whose listings may lag or lack anything. */
struct backup_records {
    const struct backup_recorded { struct slice prefix; bool finished; } *series;   /* The other backups of the series. */
    uint32_t count;
    uint64_t restore;                /* target_epoch(): names the last restore of the records, or take-over; 0: none. */
    bool   (*keeps)(void *ctx, struct slice prefix);
    void    *ctx;
};
WAITS int backup_prune_at_target(const struct backups *b, const struct backup_place *place, const struct backup_records *records,
                                 struct error *err);
/* Deletes what crashes and late listings have left at the target before 'before_us': unfinished uploads, and the data of series without
 * any backup. records->keeps is asked about each series, and records->series is not used. */
WAITS int backup_sweep_leftovers(const struct backups *b, const struct backup_records *records, uint64_t before_us, struct error *err);
/* Under Object Lock, keeps all that the backup needs locked for as long as its manifest. '*io_until_us' is the time until which what
 * 'parent' needs of earlier backups is locked, or 0; afterwards it is that time of this backup. */
WAITS int backup_lock(const struct backups *b, const struct backup_place *place, struct slice parent, uint64_t *io_until_us,
                      struct error *err);
/* Keeps the backup and all that it needs locked for as long as one that is made within a day. '*io_until_us' is the time until which
 * that is so, or 0. */
WAITS int backup_lock_again(const struct backups *b, const struct backup_place *place, uint64_t *io_until_us, struct error *err);
/* The prefixes of all finished backups at the target, in order. 'visit' returns 0 to go on. */
typedef WAITS int (*backup_visit)(void *ctx, struct slice prefix, struct error *err);
WAITS int backup_each(const struct backups *b, backup_visit visit, void *ctx, struct error *err);
/* The key that was stored with the manifest, or with the document; in the arena. place->key is set, to any bytes. */
WAITS int backup_wrapped_key(const struct backups *b, const struct backup_place *place, bool of_document, struct arena *arena,
                             struct slice *ret_wrapped, struct error *err);
WAITS int backup_document_write(const struct backups *b, const struct backup_place *place, struct slice wrapped_key, struct slice document,
                                struct error *err);
WAITS int backup_document_read(const struct backups *b, const struct backup_place *place, struct arena *arena, struct slice *ret_document,
                               struct error *err);
WAITS int backup_document_delete(const struct backups *b, const struct backup_place *place, struct error *err);

#endif
