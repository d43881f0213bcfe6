/* cluster/physical_disks.h - the disks behind a folder, from what sysfs says. No disk is opened, so none wakes up.
 *
 * For workers: the calls block. 'sysfs' is "/sys" outside of tests. */
#ifndef CLUSTER_PHYSICAL_DISKS_H
#define CLUSTER_PHYSICAL_DISKS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { PHYSICAL_DISKS_MAX = 64 /* Behind one folder. Further ones are left out. */, DISK_TEXT_MAX = 72 };

/* RAID controllers, by how smartctl reaches the disks behind them. */
enum raid_kind { RAID_NONE, RAID_CCISS, RAID_OTHER };

/* The texts are printable ASCII; "": not known. */
struct physical_disk {
    char device[DISK_TEXT_MAX]; /* "/dev/sdc". The next boot may give the disk another name. */
    char model[DISK_TEXT_MAX], serial[DISK_TEXT_MAX];
    char id[DISK_TEXT_MAX]; /* Recognises the disk under any name: its serial number, or else its WWID. */
    bool ata;
    struct scsi_host {
        bool known;
        uint32_t number;
        enum raid_kind raid; /* By its driver. A RAID controller may also pass plain disks through. */
    } host;
};

/* Sorted by name; none if the folder is not on block devices. */
struct physical_disks {
    uint32_t count;
    struct physical_disk disk[PHYSICAL_DISKS_MAX];
};

void physical_disks_of_path(const char *sysfs, const char *path, struct physical_disks *ret);
/* The same of a block device, by its directory in sysfs. */
void physical_disks_of_block(const char *sysfs, const char *directory, struct physical_disks *ret);
/* False: no attached disk has this ID. */
bool physical_disk_find(const char *sysfs, const char *id, struct physical_disk *ret);
/* Copies a text that came from a disk: without its padding, and with '?' for what is not printable. */
void physical_disk_copy_text(char to[DISK_TEXT_MAX], const char *from, size_t size);

#endif
