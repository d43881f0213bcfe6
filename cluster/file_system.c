/* cluster/file_system.c - see file_system.h. */
#include "cluster/file_system.h"

#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

struct lookup {
    const char *path;
    uint64_t id;
};

/* Device numbers repeat between machines, and so do the UUIDs of cloned file systems. Boot ids don't. */
static void look_up(void *arg)
{
    struct lookup *lookup = arg;
    struct stat status;
    char boot_id[64];
    int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return;
    ssize_t size = read(fd, boot_id, sizeof boot_id);
    close(fd);
    if (size > 0 && stat(lookup->path, &status) == 0)
        lookup->id = XXH3_64bits_withSeed(boot_id, (size_t)size, status.st_dev);
}

uint64_t file_system_id(struct env *env, const char *path)
{
    struct lookup lookup = {.path = path};

    return env_work(env, WORK_IO, look_up, &lookup) == 0 ? lookup.id : 0;
}

/* 1 or 0, or -1 if that cannot be told. */
static int is_mount_point(const char *path)
{
    struct statx status;

    if (statx(AT_FDCWD, path, 0, 0, &status) != 0)
        return errno == ENOENT || errno == ENODEV ? 0 : -1; /* The second: an automount failed. */
    if (!(status.stx_attributes_mask & STATX_ATTR_MOUNT_ROOT))
        return -1;
    return (status.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
}

/* The root directory holds nothing here: it is always mounted. */
static bool holds(const char *directory, const char *path)
{
    size_t size = strlen(directory);

    while (size > 0 && directory[size - 1] == '/')
        size--;
    return size > 0 && strncmp(directory, path, size) == 0 && (path[size] == '\0' || path[size] == '/');
}

enum mount_state file_system_mount_blocking(const char *path)
{
    if (is_mount_point(path) == 1)
        return MOUNT_PRESENT;
    FILE *table = setmntent("/etc/fstab", "re");
    if (!table)
        return MOUNT_UNKNOWN;
    char line[PATH_MAX], *resolved = realpath(path, NULL);
    struct mntent entry;
    bool awaited = false;
    while (!awaited && getmntent_r(table, &entry, line, sizeof line))
        if (holds(entry.mnt_dir, path) || (resolved && holds(entry.mnt_dir, resolved)))
            awaited = is_mount_point(entry.mnt_dir) == 0;
    endmntent(table);
    free(resolved);
    return awaited ? MOUNT_AWAITED : MOUNT_UNKNOWN;
}

struct mount_lookup {
    const char *path;
    enum mount_state state;
};

static void look_up_mount(void *arg)
{
    struct mount_lookup *lookup = arg;

    lookup->state = file_system_mount_blocking(lookup->path);
}

int file_system_mount(struct env *env, const char *path, enum mount_state *ret_state)
{
    struct mount_lookup lookup = {.path = path};
    int rc = env_work(env, WORK_IO, look_up_mount, &lookup);

    *ret_state = lookup.state;
    return rc;
}

bool file_system_same_path(const char *a, const char *b)
{
    struct stat x, y;

    return strcmp(a, b) == 0 ||
           (stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino);
}

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *where)
{
    (void)status;
    (void)type;
    (void)where;
    return remove(path);
}

int file_system_remove_tree(const char *path)
{
    enum { OPEN_DIRECTORIES_MAX = 16 };

    return nftw(path, remove_entry, OPEN_DIRECTORIES_MAX, FTW_DEPTH | FTW_PHYS);
}
