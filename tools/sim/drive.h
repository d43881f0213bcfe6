/* tools/sim/drive.h - a disk that forgets what was not synced, tears, rots and fills up.
 *
 * Content is kept in pages of 4 KiB, twice: as programs see it now, and as it is
 * for sure after a power cut. Between the two lies chance: at a cut each unsynced
 * page is kept, lost, or torn at a 512-byte sector; changes of a directory that
 * were not synced survive as a prefix of their order. A killed process alone
 * loses nothing. No I/O, no time: the env above adds those. */
#ifndef SIM_DRIVE_H
#define SIM_DRIVE_H

#include "base/env.h"
#include "base/rng.h"

enum { DRIVE_PAGE_BYTES = 4096, DRIVE_SECTOR_BYTES = 512 };

struct drive;
struct inode;

struct drive *drive_new(struct rng rng, uint64_t capacity_bytes);
struct drive *drive_free(struct drive *drive);

/* Paths are relative and without "." parts; their directories must exist, but for the root "". */
int  drive_open(struct drive *drive, const char *path, int flags, struct inode **ret_inode);   /* A reference. */
void drive_close(struct drive *drive, struct inode *inode);
int  drive_mkdir(struct drive *drive, const char *path);
int  drive_rename(struct drive *drive, const char *from, const char *to);
int  drive_unlink(struct drive *drive, const char *path);
int  drive_list(struct drive *drive, const char *path, struct env_entry **ret_entries, uint32_t *ret_count);
int  drive_sync_dir(struct drive *drive, const char *path);

int      inode_read(struct drive *drive, struct inode *inode, void *data, size_t size, uint64_t offset, size_t *ret_size);
int      inode_write(struct drive *drive, struct inode *inode, const void *data, size_t size, uint64_t offset);
void     inode_sync(struct drive *drive, struct inode *inode);
void     inode_sync_range(struct drive *drive, struct inode *inode, uint64_t offset, uint64_t size);
/* A sync that failed: of each unsynced page, chance says whether it reached the
 * drive, was dropped, or is still seen but will never be written. */
void     inode_sync_failed(struct drive *drive, struct inode *inode);
int      inode_allocate(struct drive *drive, struct inode *inode, uint64_t offset, uint64_t size);
void     inode_punch(struct drive *drive, struct inode *inode, uint64_t offset, uint64_t size);   /* Whole pages. */
int      inode_truncate(struct drive *drive, struct inode *inode, uint64_t size);
uint64_t inode_size(const struct inode *inode);

/* The power fails: programs will see what survived. No file may be written meanwhile
 * by the dead; their inodes stay valid for drive_close(). */
void drive_power_cut(struct drive *drive);
/* A directory that is there for sure, as if made long ago. */
void drive_mount(struct drive *drive, const char *path);
/* Spoils a random written page of a file whose path contains 'part' (NULL: any):
 * reads fail, or one bit is flipped. False when there is none. */
bool drive_lose_sector(struct drive *drive, const char *part);
bool drive_rot(struct drive *drive, const char *part);

uint64_t drive_used(const struct drive *drive);
uint64_t drive_used_by(const struct drive *drive, const char *part);   /* Files whose path contains it. */
uint64_t drive_capacity(const struct drive *drive);
void     drive_set_capacity(struct drive *drive, uint64_t bytes);

/* State that others keep with the disk (the index of kv_sim). */
struct drive_extra {
    struct drive_extra *next;
    char               path[ENV_PATH_MAX];
    void             (*free)(struct drive_extra *extra);
    void             (*crash)(struct drive_extra *extra, struct rng *rng);   /* Process or machine ended. */
};
struct drive_extra *drive_extra_find(struct drive *drive, const char *path);
void               drive_extra_add(struct drive *drive, struct drive_extra *extra);
void               drive_extras_crash(struct drive *drive);

#endif
