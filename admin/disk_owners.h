/* admin/disk_owners.h - the volumes and servers that virtual disks belong to, by a proxy's records. */
#ifndef ADMIN_DISK_OWNERS_H
#define ADMIN_DISK_OWNERS_H

#include <stdbool.h>

struct cloud;

/* The texts are borrowed until the next wait. */
struct disk_owner {
    const char *disk_id, *project_id;
    const char *name;      /* Of the volume, or of the server. */
    const char *server_id; /* NULL for a volume or a share. */
    bool is_share;
};

/* Calls 'fn', which must not wait, for each volume and for each of the servers' own disks. */
void disk_owners_each(const struct cloud *cloud, void (*fn)(void *arg, const struct disk_owner *owner),
                      void *arg);
/* Gives the calling task the disk's project and subject, if a record names the disk. */
void disk_owners_charge_task(const struct cloud *cloud, const char *disk_id);

#endif
