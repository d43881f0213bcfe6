/* cluster/drives/give_up.c - whether a drive that is out of service may be given up for good. */
#include "cluster/drives/drives.h"

enum { HEAR_AGAIN_MS = 200 };

/* The partitions on the drive that have lost more replicas than they can spare. */
static uint32_t count_unreadable(const struct cloud *cloud, const struct named_ring *named, uint16_t drive)
{
    uint32_t count = 0;

    for (uint32_t partition = 0; partition < ring_partitions(named->ring); partition++) {
        struct ring_set set;
        unsigned down = 0;
        bool on_drive = false;

        ring_lookup(named->ring, partition, &set);
        for (unsigned i = 0; i < ring_set_held(&set); i++)
            on_drive |= set.device[i] == drive;
        for (unsigned i = 0; on_drive && i < ring_set_held(&set); i++)
            down +=
                set.device[i] == drive || !cloud->directory.device_up(cloud->directory.ctx, set.device[i]);
        count += down > named->losses;
    }
    return count;
}

static int check_rings(const struct cloud *cloud, uint16_t drive, const char *command, struct error *err)
{
    struct named_ring named;

    for (uint32_t i = 0; cloud_ring_at(cloud, i, &named); i++) {
        uint32_t count = named.empty ? 0 : count_unreadable(cloud, &named, drive);

        if (count)
            return error_set(err, -E_CONFLICT,
                             "drive %u may have the last copy of data in %u partitions of ring %.32s; see "
                             "'ringstack repair lost' and bring drives back, or accept the loss with "
                             "'ringstack %s --force %u'",
                             drive, count, named.name, command, drive);
    }
    return 0;
}

int drive_check_give_up(struct cloud *cloud, uint16_t drive, const char *command, struct error *err)
{
    /* A node that has just started takes the drives that it has not heard yet for down. */
    while (!cloud_heard_all(cloud) && check_rings(cloud, drive, command, NULL) != 0) {
        int rc = task_sleep(HEAR_AGAIN_MS * NS_PER_MS);
        if (rc)
            return rc;
    }
    return check_rings(cloud, drive, command, err);
}
