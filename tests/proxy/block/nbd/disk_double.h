/* tests/proxy/block/nbd/disk_double.h - proxy/block/disk/disk.h in memory, for tests and benches of the NBD server alone.
 *
 * To be included by one file of a program: it defines the functions of the real thing, which the linker then leaves out. A test
 * may hold requests back, make them fail, and look at what was asked. */
#ifndef TESTS_PROXY_BLOCK_NBD_DISK_DOUBLE_H
#define TESTS_PROXY_BLOCK_NBD_DISK_DOUBLE_H

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "proxy/block/disk/missing.h"
#include "proxy/block/disk/shared/shared.h"

enum { DOUBLE_DISKS_MAX = 4, DOUBLE_PIECE_BYTES = 1024 * 1024 };

struct disk {
    struct disk_id id, snapshot;    /* One snapshot at most, taken by double_snapshot(). */
    uint64_t       size;
    uint8_t       *data, *old;      /* 'old': as it was at the snapshot; NULL: there is none. */
    uint8_t       *state;           /* Of each block: DOUBLE_USED, DOUBLE_CHANGED since the snapshot. */
    uint32_t       opened, writers, requests, prefetched;
    int            fail;            /* What every request answers; 0: does it. */
    struct event  *gate;            /* Requests wait for it; NULL: they don't. */
    uint64_t       missing;         /* Reads, and writes of parts of blocks, that begin before this offset ... */
    struct event   source;          /* ... wait for this, ... */
    int            source_fail;     /* ... and then fail with this. */
    uint32_t       fetching;        /* So many wait. */
    struct wait_group hold;         /* Writes wait for it, even when they are cancelled: as when they are on their way to journals. */
    struct wait_group closing;      /* disk_close() waits for it. */
    bool           is_snapshot;
    struct disk   *of;
};
enum { DOUBLE_USED = 1, DOUBLE_CHANGED = 2 };

struct disk_service {
    struct disk disks[DOUBLE_DISKS_MAX], views[DOUBLE_DISKS_MAX];   /* 'views': as at the snapshot. */
    uint32_t    count;
    struct env *env;
};

static inline void *double_map(uint64_t size)
{
    void *p = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

    if (p == MAP_FAILED)
        abort();
    return p;
}

static inline struct disk *double_add(struct disk_service *s, uint8_t id, uint64_t size)
{
    struct disk *disk = &s->disks[s->count++];

    *disk = (struct disk) { .size = size, .data = double_map(size), .state = double_map(size / DISK_BLOCK + 1) };
    memset(disk->id.bytes, id, sizeof disk->id.bytes);
    return disk;
}

static inline void double_snapshot(struct disk *disk, uint8_t id)
{
    memset(disk->snapshot.bytes, id, sizeof disk->snapshot.bytes);
    disk->old = double_map(disk->size);
    for (uint64_t i = 0; i < disk->size / DISK_BLOCK; i++) {
        if (disk->state[i])   /* The others were never touched, and shall not be. */
            memcpy(disk->old + i * DISK_BLOCK, disk->data + i * DISK_BLOCK, DISK_BLOCK);
        disk->state[i] &= (uint8_t)~DOUBLE_CHANGED;
    }
}

static inline void double_done(struct disk_service *s)
{
    for (uint32_t i = 0; i < s->count; i++) {
        struct disk *disk = &s->disks[i];
        munmap(disk->data, disk->size);
        munmap(disk->state, disk->size / DISK_BLOCK + 1);
        if (disk->old)
            munmap(disk->old, disk->size);
    }
    s->count = 0;
}

static inline struct disk *double_find(struct disk_service *s, const struct disk_id *id)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (memcmp(&s->disks[i].id, id, sizeof *id) == 0)
            return &s->disks[i];
    return NULL;
}

int disk_info(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct disk_info *ret_info, struct error *err)
{
    struct disk *disk = double_find(s, id);

    (void)deadline;
    if (!disk)
        return error_set(err, -ENOENT, "no such disk");
    *ret_info = (struct disk_info) { .size = disk->size, .snapshots = disk->old != NULL };
    return 0;
}

struct disk_service *disk_service_for(struct disk_service *s, const struct disk_id *id)
{
    (void)id;
    return s;
}

struct env *disk_service_env(const struct disk_service *s)
{
    return s->env;
}

int disk_open(struct disk_service *s, const struct disk_id *id, const struct disk_id *snapshot, int flags, int64_t deadline,
              struct disk **ret_disk, struct error *err)
{
    struct disk *disk = double_find(s, id);

    (void)deadline;
    if (!disk || (snapshot && (!disk->old || memcmp(snapshot, &disk->snapshot, sizeof *snapshot) != 0)))
        return error_set(err, -ENOENT, "no such disk");
    if (snapshot) {
        struct disk *view = &s->views[disk - s->disks];
        *view = (struct disk) { .id = disk->id, .size = disk->size, .data = disk->old, .state = disk->state, .is_snapshot = true,
                                .of = disk };
        disk->opened++;
        *ret_disk = view;
        return 0;
    }
    disk->opened++;
    disk->writers += !(flags & DISK_READ_ONLY);
    *ret_disk = disk;
    return 0;
}

int disk_open_shared(struct disk_service *s, const struct disk_id *id, const struct disk_user *user, int64_t deadline,
                     struct disk **ret_disk, struct error *err)
{
    return disk_open(s, id, NULL, user->read_only ? DISK_READ_ONLY : 0, deadline, ret_disk, err);
}

struct disk *disk_close(struct disk *disk)
{
    wait_group_wait_shielded(&disk->closing);
    (disk->of ? disk->of : disk)->opened--;
    return NULL;
}

uint64_t disk_size(const struct disk *disk)
{
    return disk->size;
}

bool disk_lacks_blocks(struct disk *disk, const struct disk_access *access)
{
    return access->offset < disk->missing && (!access->writes || (access->offset | access->size) % DISK_BLOCK);
}

int disk_fetch_blocks(struct disk *disk, const struct disk_access *access, struct error *err)
{
    (void)err;
    if (!disk_lacks_blocks(disk, access))
        return 0;
    disk->fetching++;
    int rc = event_wait(&disk->source, TASK_FOREVER);
    disk->fetching--;
    return rc ? rc : disk->source_fail;
}

static inline int double_enter(struct disk *disk)
{
    disk->requests++;
    int rc = disk->gate ? event_wait(disk->gate, TASK_FOREVER) : 0;
    return rc ? rc : disk->fail;
}

int disk_read(struct disk *disk, uint64_t offset, uint32_t size, struct arena *arena, struct buf_part **ret_parts,
              uint32_t *ret_count, struct error *err)
{
    int rc = disk_fetch_blocks(disk, &(struct disk_access) { offset, size, false }, err) ?: double_enter(disk);

    if (rc != 0)
        return error_set(err, rc, "as the test wants it");
    uint32_t         count = (size + DOUBLE_PIECE_BYTES - 1) / DOUBLE_PIECE_BYTES;
    struct buf_part *parts = arena_array(arena, struct buf_part, count);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t n = size < DOUBLE_PIECE_BYTES ? size : DOUBLE_PIECE_BYTES;
        parts[i] = (struct buf_part) { .buf = buf_new(n), .size = n };
        memcpy(parts[i].buf->data, disk->data + offset, n);
        offset += n;
        size -= n;
    }
    *ret_parts = parts;
    *ret_count = count;
    return 0;
}

static inline void double_mark(struct disk *disk, uint64_t offset, uint64_t size, bool used)
{
    for (uint64_t i = offset / DISK_BLOCK; i <= (offset + size - 1) / DISK_BLOCK; i++) {
        bool whole = i * DISK_BLOCK >= offset && (i + 1) * DISK_BLOCK <= offset + size;
        disk->state[i] |= DOUBLE_CHANGED | (used ? DOUBLE_USED : 0);
        if (!used && whole)
            disk->state[i] &= (uint8_t)~DOUBLE_USED;
    }
}

int disk_write(struct disk *disk, uint64_t offset, const struct buf_part *parts, uint32_t count, struct error *err)
{
    int rc = disk_fetch_blocks(disk, &(struct disk_access) { offset, parts[count - 1].size, true }, err) ?: double_enter(disk);

    if (rc != 0)
        return error_set(err, rc, "as the test wants it");
    wait_group_wait_shielded(&disk->hold);
    for (uint32_t i = 0; i < count; i++) {
        memcpy(disk->data + offset, parts[i].buf->data + parts[i].offset, parts[i].size);
        double_mark(disk, offset, parts[i].size, true);
        offset += parts[i].size;
    }
    return 0;
}

int disk_zero(struct disk *disk, uint64_t offset, uint64_t size, bool keep_allocated, struct error *err)
{
    int rc = double_enter(disk);

    if (rc != 0)
        return error_set(err, rc, "as the test wants it");
    memset(disk->data + offset, 0, size);
    double_mark(disk, offset, size, keep_allocated);
    return 0;
}

void disk_prefetch(struct disk *disk, uint64_t offset, uint32_t size)
{
    (void)offset;
    disk->prefetched += size;
}

int disk_extents(struct disk *disk, const struct disk_id *since, uint64_t offset, uint64_t size, struct disk_extent *ret_extents,
                 uint32_t max, uint32_t *ret_count, struct error *err)
{
    uint32_t count = 0;

    if (disk->fail)
        return disk->fail;
    if (since && (!disk->old || memcmp(since, &disk->snapshot, sizeof *since) != 0))
        return error_set(err, -ENOENT, "no such snapshot");
    for (uint64_t end = offset + size; offset < end;) {
        uint64_t next = (offset / DISK_BLOCK + 1) * DISK_BLOCK;
        uint8_t  state = disk->state[offset / DISK_BLOCK];
        uint32_t flags = since ? (state & DOUBLE_CHANGED ? DISK_DIRTY : 0) : state & DOUBLE_USED ? 0 : DISK_HOLE | DISK_ZERO;
        if (next > end)
            next = end;
        if (count > 0 && ret_extents[count - 1].flags == flags)
            ret_extents[count - 1].size += next - offset;
        else if (count == max)
            break;
        else
            ret_extents[count++] = (struct disk_extent) { next - offset, flags };
        offset = next;
    }
    *ret_count = count;
    return 0;
}

#endif
