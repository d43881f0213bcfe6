/* cluster/drives/free_space.c - see free_space.h. Each step is one short job on a worker, so a stop waits for little. */
#include "cluster/drives/free_space.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/fsmap.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/schedule/io_queue.h"
#include "base/text.h"
#include "cluster/drive_detect.h"

#define FILLER "erasing-" /* Then 0, 1, ... All but the last are overwritten and synced. */
#define DISCARD_STEP_BYTES (UINT64_C(16) << 30)

enum {
    STEP_BYTES = 8 << 20,
    GAP_BYTES =
        64 << 10, /* A shorter gap between used blocks is overwritten too, which saves seeks and extents. */
    FILLERS_MIN = 256,  /* Unless they would be smaller than FILLER_BYTES_MIN. */
    SMALL_FILLERS = 32, /* Of a later round. With one block each, they get the gaps between the inodes. */
    FILLER_BYTES_MIN = 1 << 20,
    FILLER_BYTES_MAX = 1 << 30,
    FILLER_NAME_MAX = sizeof FILLER "4294967295",
    MAP_RECORDS = 256,
    ROUNDS_MAX = 16,
    PAUSE_MS = 200,
    XFS_WRITEBACK_MS = 33000 /* XFS writes what it has logged to its place every 30 s, and no sync does. */
};

struct sweep;
typedef int (*step_fn)(struct sweep *s);

struct sweep {
    const char *path;
    step_fn step; /* The next one; NULL: the end. */
    int rc;
    struct error failure;
    char kept[ERROR_TEXT_MAX];
    int64_t pause_ms; /* Before the next step. */

    int root, device, filler;
    dev_t number;
    uint64_t mount, block_bytes, total_bytes, free_bytes, filler_bytes;
    uint8_t *bytes; /* STEP_BYTES, aligned. */

    uint32_t fillers; /* That are finished. */
    uint32_t earlier; /* Those of earlier rounds. */
    uint32_t cursor, round;
    bool xfs, full, found_data;
    uint64_t offset;       /* Of the present phase. */
    uint64_t used_bytes;   /* In free blocks, by the last check. */
    uint64_t listed_bytes; /* All free blocks that it found. */
    struct fsmap mapped;   /* The last record that the check has finished. */
};

static int remove_fillers(struct sweep *s);
static int discard(struct sweep *s);
static int reserve_filler(struct sweep *s);

static int go_to(struct sweep *s, step_fn step)
{
    s->step = step;
    s->offset = s->cursor = 0;
    return 0;
}

static int fail(struct sweep *s, const char *verb)
{
    return error_set(&s->failure, -errno, "cannot %s its free space: %s", verb, error_text(-errno));
}

static int give_up(struct sweep *s, const char *why)
{
    snprintf(s->kept, sizeof s->kept, "%s", why);
    return go_to(s, remove_fillers);
}

static const char *name_filler(uint32_t number, char name[FILLER_NAME_MAX])
{
    snprintf(name, FILLER_NAME_MAX, FILLER "%u", number);
    return name;
}

static bool is_filler(const char *name)
{
    uint64_t number;

    return slice_starts(slice_str(name), SLICE(FILLER)) &&
           slice_u64(slice_str(name + strlen(FILLER)), &number);
}

/* --- Whose file system it is. --- */

/* An unprivileged node cannot look into lost+found, and ends at the block device anyway. */
static bool has_other_files(int parent, const char *name, bool top)
{
    int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *folder = fd < 0 ? NULL : fdopendir(fd);
    bool found = false;

    if (!folder) {
        found = top || errno != EACCES;
        if (fd >= 0)
            close(fd);
        return found;
    }
    for (const struct dirent *entry; !found && (entry = readdir(folder));) {
        const char *one = entry->d_name;

        if (top && strcmp(one, "lost+found") == 0)
            found = has_other_files(fd, one, false);
        else
            found = strcmp(one, ".") != 0 && strcmp(one, "..") != 0 &&
                    !(top && (strcmp(one, "device.id") == 0 || is_filler(one)));
    }
    closedir(folder);
    return found;
}

/* Is the drive's mount of the whole file system, and the only one? */
static bool is_sole_mount(const struct sweep *s, char source[NAME_MAX + 1])
{
    FILE *table = fopen("/proc/self/mountinfo", "re");
    char *line = NULL, own[sizeof "4294967295:4294967295"], number[sizeof own], root[3];
    size_t room = 0;
    bool whole = false, others = false;

    if (!table)
        return false;
    snprintf(own, sizeof own, "%u:%u", major(s->number), minor(s->number));
    while (getline(&line, &room, table) > 0) {
        const char *tail = strstr(line, " - ");

        if (!tail || sscanf(line, "%*s %*s %21s %2s", number, root) != 2 || strcmp(number, own) != 0)
            continue;
        if (strtoull(line, NULL, 10) == s->mount)
            whole = strcmp(root, "/") == 0 && sscanf(tail, " - %*s %255s", source) == 1;
        else
            others = true;
    }
    free(line);
    fclose(table);
    return whole && !others;
}

/* Why the file system must not be filled. NULL: it may, and 'source' is its block device. */
static const char *explain_sharing(const struct sweep *s, char source[NAME_MAX + 1])
{
    if (!is_sole_mount(s, source))
        return "it is a bind mount, or its file system is also mounted elsewhere";
    return has_other_files(s->root, ".", true) ? "its file system has other files" : NULL;
}

/* --- The end. --- */

static int remove_fillers(struct sweep *s)
{
    char name[FILLER_NAME_MAX];

    /* From the last, so that the others still count after a crash. */
    if (unlinkat(s->root, name_filler(s->fillers, name), 0) != 0 && errno != ENOENT)
        return fail(s, "release");
    if (s->fillers == 0)
        return go_to(s, NULL);
    s->fillers--;
    return 0;
}

/* --- The blocks that stayed free. --- */

/* Discarded and unwritten blocks read as zeros, or on some flash as ones. */
static bool is_blank(const uint8_t *bytes, size_t size)
{
    return (bytes[0] == 0 || bytes[0] == UINT8_MAX) && memcmp(bytes, bytes + 1, size - 1) == 0;
}

static int read_device(struct sweep *s, uint64_t address, size_t size)
{
    ssize_t got = pread(s->device, s->bytes, size, (off_t)address);

    if (got == (ssize_t)size)
        return 0;
    errno = got < 0 ? errno : EIO;
    return fail(s, "read");
}

/* A file system keeps some blocks free for itself, but not always the same. It hands out its longest runs first. So
 * when each filler gives a short piece back, the next round gets the blocks that this one could not. */
static int shorten_filler(struct sweep *s)
{
    char name[FILLER_NAME_MAX];
    struct stat status;

    if (s->cursor == s->fillers)
        return go_to(s, discard);
    uint64_t piece = (2 * s->used_bytes / s->fillers / s->block_bytes + 1) * s->block_bytes;
    int fd = openat(s->root, name_filler(s->cursor++, name), O_WRONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return fail(s, "release");
    int rc = fstat(fd, &status);
    if (rc == 0 && (uint64_t)status.st_size > s->block_bytes)
        rc = ftruncate(fd, status.st_size - (off_t)MIN(piece, (uint64_t)status.st_size));
    rc = rc ? fail(s, "release") : 0;
    close(fd);
    return rc;
}

static int end_round(struct sweep *s)
{
    struct statfs fs;

    if (fstatfs(s->root, &fs) != 0)
        return fail(s, "measure");
    if (!s->xfs && fs.f_bfree * s->block_bytes > s->listed_bytes) /* See grow_into_reserve(). */
        s->used_bytes += fs.f_bfree * s->block_bytes - s->listed_bytes;
    s->earlier = s->fillers;
    if (s->used_bytes && ++s->round < ROUNDS_MAX)
        return go_to(s, shorten_filler);
    if (s->used_bytes)
        snprintf(s->kept, sizeof s->kept,
                 "its file system lets no file have the last %ju KiB; the rest is erased",
                 (uintmax_t)(s->used_bytes >> 10));
    if (s->xfs &&
        s->found_data) /* Else the blocks of the fillers' inodes are freed without ever being written. */
        s->pause_ms = XFS_WRITEBACK_MS;
    return go_to(s, remove_fillers);
}

static int check_free_run(struct sweep *s, const struct fsmap *run)
{
    if (run->fmr_device != s->number)
        return give_up(s, "its file system spans several devices");
    if (s->offset >= run->fmr_length) /* The run has changed since the last step. */
        s->offset = 0;
    size_t size = MIN(run->fmr_length - s->offset, STEP_BYTES);
    int rc = read_device(s, run->fmr_physical + s->offset, size);
    for (size_t at = 0; rc == 0 && at < size; at += s->block_bytes)
        s->used_bytes += is_blank(s->bytes + at, s->block_bytes) ? 0 : s->block_bytes;
    s->listed_bytes += size;
    s->offset += size;
    if (s->offset == run->fmr_length) {
        s->mapped = *run;
        s->offset = 0;
    }
    return rc;
}

static int check_free(struct sweep *s)
{
    struct fsmap_head *map = memset(s->bytes, 0, sizeof *map);

    map->fmh_count = MAP_RECORDS;
    map->fmh_keys[0] = s->mapped;
    map->fmh_keys[1] = (struct fsmap){.fmr_device = UINT32_MAX,
                                      .fmr_flags = UINT32_MAX,
                                      .fmr_physical = UINT64_MAX,
                                      .fmr_owner = UINT64_MAX,
                                      .fmr_offset = UINT64_MAX};
    if (ioctl(s->root, FS_IOC_GETFSMAP, map) != 0)
        return fail(s, "list");
    for (uint32_t i = 0; i < map->fmh_entries; i++) {
        struct fsmap run = map->fmh_recs[i];

        if ((run.fmr_flags & FMR_OF_SPECIAL_OWNER) && run.fmr_owner == FMR_OWN_FREE)
            return check_free_run(s, &run);
        s->mapped = run;
        s->offset = 0;
    }
    return map->fmh_entries ? 0 : end_round(s);
}

static int begin_check(struct sweep *s)
{
    s->used_bytes = s->listed_bytes = 0;
    s->mapped = (struct fsmap){0};
    return syncfs(s->root) == 0 ? go_to(s, check_free) : fail(s, "overwrite");
}

/* --- The fillers. --- */

/* s->bytes has what the device holds at this offset of the filler. */
static int overwrite_used(struct sweep *s, uint64_t offset, size_t size)
{
    for (size_t start = 0, end = 0; start < size; start = end = end + s->block_bytes) {
        if (is_blank(s->bytes + start, s->block_bytes))
            continue;
        end = start + s->block_bytes;
        for (size_t at = end; at < size && at < end + GAP_BYTES; at += s->block_bytes)
            if (!is_blank(s->bytes + at, s->block_bytes))
                end = at + s->block_bytes;
        s->found_data = true;
        ssize_t put =
            pwrite(s->filler, memset(s->bytes + start, 0, end - start), end - start, (off_t)(offset + start));
        if (put != (ssize_t)(end - start)) {
            errno = put < 0 ? errno : EIO;
            return fail(s, "overwrite");
        }
    }
    return 0;
}

static int finish_filler(struct sweep *s)
{
    if (fsync(s->filler) != 0)
        return fail(s, "overwrite");
    close(s->filler);
    s->filler = -1;
    s->fillers++;
    return go_to(s, s->full ? begin_check : reserve_filler);
}

static int overwrite_filler(struct sweep *s)
{
    struct fiemap *map = (struct fiemap *)s->bytes;

    *map = (struct fiemap){.fm_start = s->offset, .fm_length = s->filler_bytes, .fm_extent_count = 1};
    if (ioctl(s->filler, FS_IOC_FIEMAP, map) != 0)
        return fail(s, "list");
    if (map->fm_mapped_extents == 0)
        return finish_filler(s);
    struct fiemap_extent extent = map->fm_extents[0];
    uint64_t offset = s->offset > extent.fe_logical ? s->offset : extent.fe_logical;
    size_t size = MIN(extent.fe_logical + extent.fe_length - offset, STEP_BYTES);
    int rc = read_device(s, extent.fe_physical + offset - extent.fe_logical, size);
    s->offset = offset + size;
    return rc ? rc : overwrite_used(s, offset, size);
}

/* Grows the filler towards 'wanted' bytes, as far as there is room. */
static int grow_filler(struct sweep *s, uint64_t *size, uint64_t wanted)
{
    for (uint64_t piece = wanted; *size < wanted && piece >= s->block_bytes;) {
        uint64_t more = MIN(piece, wanted - *size);

        if (fallocate(s->filler, 0, (off_t)*size, (off_t)more) == 0)
            *size += more;
        else if (errno == ENOSPC)
            piece /= 2;
        else if (errno != EINTR)
            return -errno;
    }
    return 0;
}

/* ext4 sets blocks aside for small files, and neither lists nor discards them. It gives them up only when no other block
 * is left, so its reserve is lifted for a moment. Where that fails, end_round() counts them. */
static int grow_into_reserve(struct sweep *s, uint64_t *size, uint64_t wanted)
{
    char path[PATH_MAX], device[PATH_MAX], reserve[sizeof "18446744073709551615\n"];

    snprintf(path, sizeof path, "/sys/dev/block/%u:%u", major(s->number), minor(s->number));
    if (!realpath(path, device))
        return 0;
    snprintf(path, sizeof path, "/sys/fs/ext4/%.255s/reserved_clusters", strrchr(device, '/') + 1);
    int rc = 0, fd = open(path, O_RDWR | O_CLOEXEC);
    if (fd < 0)
        return 0;
    ssize_t length = pread(fd, reserve, sizeof reserve, 0);
    if (length > 0 && pwrite(fd, "0", 1, 0) == 1) {
        rc = grow_filler(s, size, wanted);
        (void)!pwrite(fd, reserve, (size_t)length, 0); /* The next mount restores it too. */
    }
    close(fd);
    return rc;
}

/* Looks at the file system each time, since somebody may begin to use it during these days. */
static int reserve_filler(struct sweep *s)
{
    char name[FILLER_NAME_MAX], source[NAME_MAX + 1];
    const char *why = explain_sharing(s, source);
    bool small = s->round > 1 && s->fillers - s->earlier < SMALL_FILLERS;
    uint64_t wanted = small ? s->block_bytes : s->filler_bytes, size = 0;

    if (why)
        return give_up(s, why);
    s->filler = openat(s->root, name_filler(s->fillers, name),
                       O_WRONLY | O_CREAT | O_DIRECT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (s->filler < 0)
        return errno == ENOSPC ? go_to(s, begin_check) : fail(s, "reserve");
    int rc = grow_filler(s, &size, wanted);
    if (rc == 0 && size < wanted && !s->xfs)
        rc = grow_into_reserve(s, &size, wanted);
    if (rc == -EOPNOTSUPP)
        return give_up(s, "its file system cannot reserve space");
    errno = -rc;
    s->full = size < wanted;
    return rc ? fail(s, "reserve") : go_to(s, overwrite_filler);
}

/* --- The beginning. --- */

/* A failure costs only time: what a discard leaves is overwritten. */
static int discard(struct sweep *s)
{
    struct fstrim_range range = {.start = s->offset, .len = DISCARD_STEP_BYTES};
    char directory[64];

    if (s->offset == 0 && syncfs(s->root) != 0) /* Blocks are free only once their release is committed. */
        return fail(s, "discard");
    s->offset += DISCARD_STEP_BYTES;
    if (ioctl(s->root, FITRIM, &range) == 0 && range.start < 2 * s->total_bytes)
        return 0;
    /* There all blocks look used, and writing them all could exhaust a thin pool below. */
    snprintf(directory, sizeof directory, "/sys/dev/block/%u:%u", major(s->number), minor(s->number));
    if (drive_is_encrypted_blocking(directory))
        return give_up(s, "it is encrypted, so destroy its key with 'cryptsetup erase' instead");
    return go_to(s, reserve_filler);
}

static int open_device(struct sweep *s, const char *source)
{
    struct stat status;

    s->device = open(source, O_RDONLY | O_DIRECT | O_CLOEXEC);
    if (s->device >= 0 && fstat(s->device, &status) == 0 && S_ISBLK(status.st_mode) &&
        status.st_rdev == s->number)
        return go_to(s, discard);
    snprintf(s->kept, sizeof s->kept, "the node cannot read the block device %.100s, which takes root",
             source);
    return go_to(s, remove_fillers);
}

static int measure(struct sweep *s)
{
    char name[FILLER_NAME_MAX], source[NAME_MAX + 1];
    struct statfs fs;

    if (flock(s->root, LOCK_EX | LOCK_NB) !=
        0) { /* The process that this one replaces may still be at work. */
        s->pause_ms = PAUSE_MS;
        return errno == EWOULDBLOCK ? 0 : fail(s, "lock");
    }
    if (fstatfs(s->root, &fs) != 0)
        return fail(s, "measure");
    s->block_bytes = (uint64_t)fs.f_bsize;
    s->free_bytes = s->total_bytes = fs.f_blocks * s->block_bytes;
    for (s->filler_bytes = FILLER_BYTES_MAX;
         s->filler_bytes > FILLER_BYTES_MIN && s->filler_bytes * FILLERS_MIN > s->total_bytes;)
        s->filler_bytes /= 2;
    while (faccessat(s->root, name_filler(s->fillers + 1, name), F_OK, 0) == 0)
        s->fillers++;
    s->found_data = s->fillers > 0;
    s->xfs = fs.f_type == XFS_SUPER_MAGIC;
    const char *why = explain_sharing(s, source);
    return why ? give_up(s, why) : open_device(s, source);
}

static int open_root(struct sweep *s)
{
    struct statx status;
    struct statfs fs;

    s->root = open(s->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (s->root < 0 || statx(s->root, "", AT_EMPTY_PATH, STATX_MNT_ID, &status) != 0 ||
        fstatfs(s->root, &fs) != 0)
        return fail(s, "measure");
    s->number = makedev(status.stx_dev_major, status.stx_dev_minor);
    s->mount = status.stx_mnt_id;
    if (!(status.stx_attributes & STATX_ATTR_MOUNT_ROOT))
        snprintf(s->kept, sizeof s->kept, "it is a directory, and has no file system to itself");
    else if (fs.f_type != EXT4_SUPER_MAGIC && fs.f_type != XFS_SUPER_MAGIC) /* Others may share a pool. */
        snprintf(s->kept, sizeof s->kept, "its file system is neither ext4 nor XFS");
    return go_to(s, s->kept[0] ? NULL : measure);
}

static void close_all(struct sweep *s)
{
    const int fds[] = {s->filler, s->device, s->root};

    for (size_t i = 0; i < sizeof fds / sizeof fds[0]; i++)
        if (fds[i] >= 0)
            close(fds[i]);
}

static void run_step(void *arg)
{
    struct sweep *s = arg;
    step_fn step = s->step;
    struct statfs fs;
    int rc = step(s);

    if (step == overwrite_filler && fstatfs(s->root, &fs) == 0)
        s->free_bytes = MIN(s->free_bytes, fs.f_bfree * s->block_bytes);
    if (rc == 0)
        return;
    s->rc = rc;
    s->step = step == remove_fillers || step == open_root || step == measure ? NULL : remove_fillers;
}

int free_space_erase(struct env *env, const char *path, struct free_space_status *status, struct error *err)
{
    struct sweep s = {.path = path, .step = open_root, .root = -1, .device = -1, .filler = -1};
    struct io_queue *queue = io_queue_get(env, path); /* So a drive that hangs holds up no other. */

    s.bytes = aligned_alloc(BUF_ALIGN, STEP_BYTES);
    int rc = s.bytes && queue ? 0 : -ENOMEM;
    while (rc == 0 && s.step) {
        rc = task_cancelled() ? -ECANCELED : io_queue_work(env, queue, run_step, &s);
        if (rc == -E_OVERLOAD || (rc == 0 && s.pause_ms))
            rc = task_sleep((rc ? PAUSE_MS : s.pause_ms) * NS_PER_MS);
        s.pause_ms = 0;
        if (s.total_bytes)
            status->percent = (uint32_t)MIN(100 - 100 * s.free_bytes / s.total_bytes, 99);
    }
    close_all(&s);
    free(s.bytes);
    io_queue_unref(queue);
    memcpy(status->kept, s.kept, sizeof s.kept);
    if (rc)
        return error_set(err, rc, "%s", error_text(rc));
    return s.rc ? error_set(err, s.rc, "%s", s.failure.text) : 0;
}
