/* cluster/drive_detect.c - see drive_detect.h. */
#include "cluster/drive_detect.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

enum { LAYERS_MAX = 8 /* Such as LVM on LUKS on RAID on partitions. */ };

/* A device that is made of several has the last of their kinds. */
enum medium { MEDIUM_NONE, MEDIUM_SSD, MEDIUM_UNKNOWN, MEDIUM_HDD };

static enum medium medium_of(const char *directory, const char *name, int layer);

/* The first byte of a file, or EOF. */
static int read_flag(const char *directory, const char *name)
{
    char path[PATH_MAX];

    if ((size_t)snprintf(path, sizeof path, "%s/%s", directory, name) >= sizeof path)
        return EOF;
    FILE *file = fopen(path, "re");
    if (!file)
        return EOF;
    int flag = fgetc(file);
    fclose(file);
    return flag;
}

static enum medium medium_below(const char *directory, int layer)
{
    enum medium all = MEDIUM_NONE;
    char path[PATH_MAX];

    if ((size_t)snprintf(path, sizeof path, "%s/slaves", directory) >= sizeof path)
        return MEDIUM_UNKNOWN;
    DIR *below = opendir(path);
    if (!below)
        return MEDIUM_NONE;
    for (const struct dirent *entry; (entry = readdir(below));) {
        enum medium one = entry->d_name[0] == '.' ? MEDIUM_NONE : medium_of(path, entry->d_name, layer + 1);

        all = one > all ? one : all;
    }
    closedir(below);
    return all;
}

static enum medium medium_of(const char *directory, const char *name, int layer)
{
    char link[PATH_MAX], path[PATH_MAX];

    if (layer > LAYERS_MAX || (size_t)snprintf(link, sizeof link, "%s/%s", directory, name) >= sizeof link ||
        !realpath(link, path))
        return MEDIUM_UNKNOWN;
    if (read_flag(path, "partition") != EOF)
        return medium_of(path, "..", layer + 1);
    enum medium below = medium_below(path, layer);
    if (below != MEDIUM_NONE)
        return below;
    /* Loop, network and virtio disks report a default, whatever is behind them. */
    if (strstr(path, "/virtual/block/") || strstr(path, "/virtio"))
        return MEDIUM_UNKNOWN;
    int rotational = read_flag(path, "queue/rotational");
    if (rotational == '0')
        return MEDIUM_SSD;
    return rotational == '1' ? MEDIUM_HDD : MEDIUM_UNKNOWN;
}

const char *drive_detect_blocking(const char *directory)
{
    enum medium medium = medium_of(directory, ".", 0);

    if (medium == MEDIUM_SSD)
        return "ssd";
    return medium == MEDIUM_HDD ? "hdd" : "";
}

static bool is_encrypted(const char *directory, int layer)
{
    char path[PATH_MAX], kind[sizeof "CRYPT-"] = "";

    if (layer > LAYERS_MAX || (size_t)snprintf(path, sizeof path, "%s/dm/uuid", directory) >= sizeof path)
        return false;
    FILE *file = fopen(path, "re");
    bool found = file && fgets(kind, sizeof kind, file) && strcmp(kind, "CRYPT-") == 0;
    if (file)
        fclose(file);
    snprintf(path, sizeof path, "%s/slaves", directory);
    DIR *below = opendir(path);
    if (!below)
        return found;
    for (const struct dirent *entry; !found && (entry = readdir(below));)
        found = entry->d_name[0] != '.' &&
                (size_t)snprintf(path, sizeof path, "%s/slaves/%s", directory, entry->d_name) < sizeof path &&
                is_encrypted(path, layer + 1);
    closedir(below);
    return found;
}

bool drive_is_encrypted_blocking(const char *directory)
{
    return is_encrypted(directory, 0);
}

/* The block device of a mount, or 0. Files on Btrfs have a device number that belongs to none. */
static dev_t mount_source(uint64_t mount)
{
    FILE *table = fopen("/proc/self/mountinfo", "re");
    char *line = NULL, source[256];
    struct stat status;
    size_t room = 0;
    dev_t device = 0;

    if (!table)
        return 0;
    while (getline(&line, &room, table) > 0) {
        const char *tail = strstr(line, " - ");

        if (strtoull(line, NULL, 10) == mount && tail && sscanf(tail, " - %*s %255s", source) == 1 &&
            source[0] == '/' && stat(source, &status) == 0 && S_ISBLK(status.st_mode))
            device = status.st_rdev;
    }
    free(line);
    fclose(table);
    return device;
}

dev_t drive_block_device(const char *path)
{
    struct statx status;

    if (statx(AT_FDCWD, path, 0, STATX_MNT_ID, &status) != 0)
        return 0;
    if (status.stx_dev_major == 0)
        return status.stx_mask & STATX_MNT_ID ? mount_source(status.stx_mnt_id) : 0;
    return makedev(status.stx_dev_major, status.stx_dev_minor);
}

struct detection {
    const char *path, *name;
};

static void detect(void *arg)
{
    struct detection *detection = arg;
    dev_t device = drive_block_device(detection->path);
    char directory[64];

    snprintf(directory, sizeof directory, "/sys/dev/block/%u:%u", major(device), minor(device));
    detection->name = drive_detect_blocking(directory);
}

const char *drive_detect(struct env *env, const char *path)
{
    struct detection detection = {.path = path, .name = ""};

    return env_work(env, WORK_IO, detect, &detection) == 0 ? detection.name : "";
}
