/* proxy/block/api/lazy_private.h - what the files of lazy restores share (lazy_*.c). */
#ifndef PROXY_BLOCK_API_LAZY_PRIVATE_H
#define PROXY_BLOCK_API_LAZY_PRIVATE_H

#include "proxy/block/api/backup_private.h"
#include "proxy/block/api/lazy_restore.h"
#include "proxy/block/disk/lazy/lazy.h"

#define LAZY_OF(record) MIRROR_MESSAGE(record, Rs__CinderLazyRestore)

enum { LAZY_ARENA_BYTES = 32 * 1024 * 1024 };

/* lazy_restore.c */
WAITS int lazy_restores_start(struct cinder *cinder);
WAITS void lazy_restores_stop(struct cinder *cinder);
/* Into the transaction that makes the volume. */
int lazy_restore_begin(struct rest_call *call, const struct mirror_record *backup,
                       const Rs__CinderVolume *volume);
WAITS int lazy_disk_create(struct cinder *cinder, const char *disk_id, const struct disk_shape *shape,
                           const char *backup_id, const struct backup_info *info, struct error *err);
/* Commits what 'change' does to a copy of the record, if there is one. */
WAITS int lazy_record_change(struct cinder *cinder, const char *disk_id,
                             void (*change)(Rs__CinderLazyRestore *record, void *arg), void *arg);
/* These tell health why the fill, or a client's read, has failed. The second takes 0 too. */
WAITS void lazy_store_failure(struct cinder *cinder, const char *disk_id, uint32_t tries, int rc,
                              const struct error *why);
WAITS void lazy_store_read(struct cinder *cinder, const char *disk_id, int rc, const struct error *why);
void lazy_add_troubles(const struct cinder *cinder, json_t *troubles);

/* lazy_source.c: an open backup, which the tasks of a process share. */
struct lazy_source {
    struct lazy_source *next;
    struct arena arena; /* Of the record, which 'access' borrows from. */
    const Rs__CinderBackup *record;
    struct backup_access access;
    struct backup_reader *reader;
    uint64_t size;
    struct credit open_lock;
    uint32_t users;
    bool used;  /* Since the last sweep. */
    bool stale; /* It has failed, so new users open the backup again. */
};
/* Also of a backup that is marked as damaged. Give it back also after a failure, with the result of its use. */
WAITS int lazy_source_take(struct cinder *cinder, const char *backup_id, struct lazy_source **ret,
                           struct error *err);
void lazy_source_give(struct cinder *cinder, struct lazy_source *source, int rc);
/* Zeros behind the backup's end. Only -E_CORRUPT proves damage. */
WAITS int lazy_source_read(struct lazy_source *source, uint64_t offset, uint32_t size, uint8_t *to,
                           struct error *err);
WAITS int lazy_source_fetch(void *cinder, const struct disk_fetch *fetch, struct error *err);
WAITS void lazy_sources_sweep(void *cinder); /* A task that closes the idle ones. */
void lazy_sources_close(struct cinder *cinder);

/* The agents: lazy_volume.c and lazy_fill.c. */
WAITS int lazy_make_volume(void *cinder, const char *key, uint32_t tries, struct arena *arena,
                           struct error *err);
WAITS int lazy_fill(void *cinder, const char *key, uint32_t tries, struct arena *arena, struct error *err);

#endif
