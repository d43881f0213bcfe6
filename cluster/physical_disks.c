/* cluster/physical_disks.c - see physical_disks.h. */
#include "cluster/physical_disks.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "cluster/drive_detect.h"

enum {
    LAYERS_MAX = 16,   /* Such as LVM on LUKS on RAID on partitions. Each partition is a layer. */
    VISITS_MAX = 4096, /* Block devices of one walk. */
    VPD_HEADER_BYTES = 4
};

struct walk {
    const char *sysfs;
    struct physical_disks *found;
    uint32_t visits;
};

void physical_disk_copy_text(char to[DISK_TEXT_MAX], const char *from, size_t size)
{
    while (size && (unsigned char)from[size - 1] <= ' ')
        size--;
    for (; size && (unsigned char)*from <= ' '; from++)
        size--;
    if (size >= DISK_TEXT_MAX)
        size = DISK_TEXT_MAX - 1;
    memset(to, 0, DISK_TEXT_MAX);
    for (size_t i = 0; i < size; i++)
        to[i] = (char)(from[i] >= ' ' && from[i] <= '~' ? from[i] : '?');
}

static bool join(char path[PATH_MAX], const char *directory, const char *name)
{
    return (size_t)snprintf(path, PATH_MAX, "%s/%s", directory, name) < PATH_MAX;
}

/* Returns the bytes read; 0 if the file is missing. */
static size_t read_file(const char *directory, const char *name, char *bytes, size_t capacity)
{
    char path[PATH_MAX];
    int fd = join(path, directory, name) ? open(path, O_RDONLY | O_CLOEXEC) : -1;

    if (fd < 0)
        return 0;
    ssize_t size = read(fd, bytes, capacity);
    close(fd);
    return size > 0 ? (size_t)size : 0;
}

static bool read_text(const char *directory, const char *name, size_t skip, char text[DISK_TEXT_MAX])
{
    char bytes[256];
    size_t size = read_file(directory, name, bytes, sizeof bytes);

    physical_disk_copy_text(text, bytes + skip, size > skip ? size - skip : 0);
    return text[0] != '\0';
}

static void read_model(const char *directory, struct physical_disk *disk)
{
    char vendor[DISK_TEXT_MAX], model[DISK_TEXT_MAX], both[2 * DISK_TEXT_MAX];

    read_text(directory, "device/vendor", 0, vendor);
    disk->ata = strcmp(vendor, "ATA") == 0;
    if (!read_text(directory, "device/model", 0, model))
        return;
    /* "ATA" and a PCI vendor's number are on no label. */
    snprintf(both, sizeof both, "%s %s", disk->ata || strncmp(vendor, "0x", 2) == 0 ? "" : vendor, model);
    physical_disk_copy_text(disk->model, both, strlen(both));
}

static struct scsi_host describe_host(const char *sysfs, const char *directory)
{
    char link[PATH_MAX], path[PATH_MAX], driver[DISK_TEXT_MAX], *end;

    if (!join(link, directory, "device") || !realpath(link, path))
        return (struct scsi_host){0};
    const char *address = strrchr(path, '/') + 1; /* "host:channel:target:lun" */
    struct scsi_host host = {.known = true, .number = (uint32_t)strtoul(address, &end, 10)};
    if (end == address || *end != ':')
        return (struct scsi_host){0};
    snprintf(path, sizeof path, "%s/class/scsi_host/host%u", sysfs, host.number);
    read_text(path, "proc_name", 0, driver);
    if (fnmatch("@(hpsa|smartpqi)", driver, FNM_EXTMATCH) == 0)
        host.raid = RAID_CCISS;
    else if (fnmatch("@(megaraid*|mpi3mr|aacraid|arcmsr|3w-*|sssraid|hptiop)", driver, FNM_EXTMATCH) == 0)
        host.raid = RAID_OTHER;
    return host;
}

static struct physical_disk describe_disk(const char *sysfs, const char *directory)
{
    struct physical_disk disk = {.host = describe_host(sysfs, directory)};
    char device[PATH_MAX];

    join(device, "/dev", strrchr(directory, '/') + 1);
    for (char *c = device; (c = strchr(c, '!'));) /* As in cciss!c0d0. */
        *c = '/';
    physical_disk_copy_text(disk.device, device, strlen(device));
    read_model(directory, &disk);
    /* NVMe, virtio, and SCSI with SATA. */
    if (read_text(directory, "device/serial", 0, disk.serial) ||
        read_text(directory, "serial", 0, disk.serial) ||
        read_text(directory, "device/vpd_pg80", VPD_HEADER_BYTES, disk.serial))
        memcpy(disk.id, disk.serial, sizeof disk.id);
    else if (!read_text(directory, "device/wwid", 0, disk.id))
        read_text(directory, "wwid", 0, disk.id);
    return disk;
}

/* Several partitions may lead to one disk. They are told by its name, since USB enclosures may share a serial number. */
static void add_disk(const struct walk *walk, const char *directory)
{
    struct physical_disks *found = walk->found;
    struct physical_disk disk = describe_disk(walk->sysfs, directory);

    for (uint32_t i = 0; i < found->count; i++)
        if (strcmp(found->disk[i].device, disk.device) == 0)
            return;
    if (found->count < PHYSICAL_DISKS_MAX)
        found->disk[found->count++] = disk;
}

static void walk_block(struct walk *walk, const char *directory, const char *name, int layer);

/* Returns whether the directory lists any block device. */
static bool walk_listed(struct walk *walk, const char *path, int layer)
{
    DIR *list = opendir(path);
    bool any = false;

    if (!list)
        return false;
    for (const struct dirent *entry; (entry = readdir(list));) {
        if (entry->d_name[0] == '.')
            continue;
        any = true;
        walk_block(walk, path, entry->d_name, layer + 1);
    }
    closedir(list);
    return any;
}

/* A Btrfs file system may span more block devices than the one that it was mounted by. */
static void walk_file_system(struct walk *walk, const char *directory, int layer)
{
    char path[PATH_MAX], pattern[2 * PATH_MAX];
    glob_t members;

    if (!realpath(directory, path))
        return;
    walk_block(walk, path, ".", layer);
    snprintf(pattern, sizeof pattern, "%s/fs/btrfs/*/devices%s", walk->sysfs, strrchr(path, '/'));
    if (glob(pattern, GLOB_NOSORT, NULL, &members) != 0)
        return;
    *strrchr(members.gl_pathv[0], '/') = '\0';
    walk_listed(walk, members.gl_pathv[0], layer);
    globfree(&members);
}

/* Returns whether the path is on a block device. */
static bool walk_path(struct walk *walk, const char *path, int layer)
{
    char directory[PATH_MAX];
    dev_t device = drive_block_device(path);

    snprintf(directory, sizeof directory, "%s/dev/block/%u:%u", walk->sysfs, major(device), minor(device));
    if (device == 0 || access(directory, F_OK) != 0)
        return false;
    walk_file_system(walk, directory, layer);
    return true;
}

static bool walk_backing_file(struct walk *walk, const char *directory, int layer)
{
    char path[PATH_MAX];
    size_t size = read_file(directory, "loop/backing_file", path, sizeof path);

    if (size == 0)
        return false;
    path[size - 1] = '\0'; /* The line break. */
    return walk_path(walk, path, layer + 1);
}

static void walk_block(struct walk *walk, const char *directory, const char *name, int layer)
{
    char link[PATH_MAX], path[PATH_MAX], flag;

    if (layer > LAYERS_MAX || walk->visits++ >= VISITS_MAX || !join(link, directory, name) ||
        !realpath(link, path))
        return;
    if (read_file(path, "partition", &flag, 1)) {
        walk_block(walk, path, "..", layer + 1);
        return;
    }
    if (join(link, path, "slaves") && walk_listed(walk, link, layer))
        return;
    if (!walk_backing_file(walk, path, layer))
        add_disk(walk, path);
}

static int compare_disks(const void *a, const void *b)
{
    return strverscmp(((const struct physical_disk *)a)->device, ((const struct physical_disk *)b)->device);
}

void physical_disks_of_block(const char *sysfs, const char *directory, struct physical_disks *ret)
{
    ret->count = 0;
    walk_file_system(&(struct walk){.sysfs = sysfs, .found = ret}, directory, 0);
    qsort(ret->disk, ret->count, sizeof *ret->disk, compare_disks);
}

void physical_disks_of_path(const char *sysfs, const char *path, struct physical_disks *ret)
{
    ret->count = 0;
    walk_path(&(struct walk){.sysfs = sysfs, .found = ret}, path, 0);
    qsort(ret->disk, ret->count, sizeof *ret->disk, compare_disks);
}

bool physical_disk_find(const char *sysfs, const char *id, struct physical_disk *ret)
{
    char all[PATH_MAX], path[PATH_MAX], hidden;
    DIR *list = id[0] && join(all, sysfs, "block") ? opendir(all) : NULL;
    bool found = false;

    if (!list)
        return false;
    for (const struct dirent *entry; !found && (entry = readdir(list));) {
        if (entry->d_name[0] == '.' || !join(path, all, entry->d_name))
            continue;
        if (read_file(path, "hidden", &hidden, 1) &&
            hidden == '1') /* A path to an NVMe disk, without a name in /dev. */
            continue;
        struct physical_disk disk = describe_disk(sysfs, path);
        found = strcmp(disk.id, id) == 0;
        if (found)
            *ret = disk;
    }
    closedir(list);
    return found;
}
