/* proxy/block/backup/backup.h - backups of virtual disks in containers of the object service.
 *
 * A backup is a handful of ordinary objects below one prefix, in a format that names nothing of this cluster
 * (docs/formats/backup.md): whoever copies them, with any client, can restore them elsewhere. An incremental one has only what
 * changed since its parent, and needs the parent's objects.
 *
 * All calls can be repeated after a failure or a death in the middle: what is there already is not done again. Their memory does not
 * grow with the disk. They run for hours, as tasks on the loop thread, and are ended by the watch or by cancelling the task. */
#ifndef PROXY_BLOCK_BACKUP_BACKUP_H
#define PROXY_BLOCK_BACKUP_BACKUP_H

#include "base/uuid.h"
#include "proxy/block/disk/disk.h"
#include "proxy/object/object.h"

enum {
    BACKUP_AT_ONCE = 2,              /* Parts of a disk that one call works on: each takes about 16 MiB. */
    BACKUP_PREFIX_MAX = 512          /* Bytes. */
};

struct backups {                     /* What does the work; all borrowed. */
    struct env            *env;
    struct disk_service   *disks;
    struct object_service *objects;
};
struct backup_place {
    struct slice account, container, prefix;
};

struct backup_progress {
    uint64_t size, done;             /* Of the disk, and what of it is dealt with; bytes. */
    uint32_t objects;                /* Of this backup, so far. */
    uint64_t stored_bytes;
};
/* After each part. Any code but 0 ends the call, which returns it. */
struct backup_watch {
    WAITS int (*moved)(void *ctx, const struct backup_progress *progress);   /* NULL: nobody watches. */
    void       *ctx;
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
    struct backup_watch        watch;
};
/* -EDQUOT: the account or container is full. -E_LIMIT: the chain is too long. */
WAITS int backup_make(const struct backups *b, const struct backup_request *request, struct backup_progress *ret_made, struct error *err);

struct backup_info {
    uint8_t      id[UUID_BYTES];
    uint64_t     size, time_us, stored_bytes;
    uint32_t     objects, chain;     /* How many backups it takes to restore it. */
    struct slice about;
};
/* In the arena. -ENOENT: there is none, or it was never finished. */
WAITS int backup_look(const struct backups *b, const struct backup_place *place, struct arena *arena, struct backup_info *ret_info,
                      struct error *err);

/* Onto the beginning of a disk that is at least as large, and that nobody else may have open. -EINVAL: it is smaller.
 * The backup of an encrypted disk needs that disk's wrapped key, and an encrypted disk to restore to; otherwise -EINVAL.
 * Without a disk, it only reads and checks everything. */
WAITS int backup_restore(const struct backups *b, const struct backup_place *place, struct slice wrapped_key, const struct disk_id *disk,
                         const struct backup_watch *watch, struct error *err);
/* Those that need it are lost: the caller keeps account of them. 0 also when nothing is there. */
WAITS int backup_delete(const struct backups *b, const struct backup_place *place, struct error *err);

#endif
