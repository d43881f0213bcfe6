/* compute/server/device_name.c - predicts the names that a Linux guest gives its disks; see machine.h.
 *
 * At boot the guest counts the disks of each driver in bus order, which the hypervisor derives from these
 * names. A hot-plugged disk gets the lowest free name. */
#include <stdio.h>
#include <stdlib.h>

#include "compute/server/machine.h"

enum driver { VIRTIO, SCSI, CDROM, DRIVERS }; /* SATA, IDE and USB disks are SCSI disks to Linux. */
enum { LETTERS = 26, NAME_BYTES = 24, LAST_POSITION = 2 * LETTERS };

static enum driver driver_of(const struct machine *m, const Rs__NovaDisk *disk)
{
    if (disk_is_cdrom(disk))
        return CDROM;
    return strcmp(machine_disk_bus(m, disk), "virtio") == 0 ? VIRTIO : SCSI;
}

static const char *format_name(enum driver driver, int index, char name[NAME_BYTES])
{
    if (driver == CDROM)
        snprintf(name, NAME_BYTES, "/dev/sr%d", index);
    else
        snprintf(name, NAME_BYTES, "/dev/%cd%s%c", driver == VIRTIO ? 'v' : 's', index < LETTERS ? "" : "a",
                 'a' + index % LETTERS);
    return name;
}

/* The inverse, also for names that users ask for, such as "/dev/xvdb1". */
static int position_of(const char *name)
{
    const char *base = strrchr(name, '/'), *d = base ? strchr(base, 'd') : NULL;

    if (base && strncmp(base, "/sr", 3) == 0)
        return (int)(strtoul(base + 3, NULL, 10) % LAST_POSITION);
    size_t letters = d ? strspn(d + 1, "abcdefghijklmnopqrstuvwxyz") : 0;
    if (letters == 0)
        return LAST_POSITION;
    return (letters > 1 ? LETTERS : 0) + d[letters] - 'a';
}

static int next_free(const Rs__NovaServer *s, const Rs__NovaDisk *self, enum driver driver,
                     Rs__NovaPartState absent, int from)
{
    char name[NAME_BYTES];

    for (int index = from; index < LAST_POSITION; index++) {
        bool taken = false;
        format_name(driver, index, name);
        for (size_t i = 0; i < s->n_disks; i++)
            taken |=
                s->disks[i] != self && s->disks[i]->state != absent && strcmp(s->disks[i]->device, name) == 0;
        if (!taken)
            return index;
    }
    return LAST_POSITION;
}

/* In machine version 0 the config drive is a virtio disk, in the first gap unless recorded. -1: it is none. */
static int config_drive_position(const struct machine *m, const Rs__NovaServer *s, Rs__NovaPartState absent)
{
    if (!m->guest.legacy || !s->config_drive)
        return -1;
    return s->config_drive_device[0] ? position_of(s->config_drive_device)
                                     : next_free(s, NULL, VIRTIO, absent, 0);
}

char *device_name_next(const struct machine *m, const Rs__NovaServer *s, const Rs__NovaDisk *disk,
                       Rs__NovaPartState absent, struct arena *arena)
{
    char name[NAME_BYTES];
    enum driver driver = driver_of(m, disk);
    int index = next_free(s, disk, driver, absent, 0);

    if (driver == VIRTIO && index == config_drive_position(m, s, absent))
        index = next_free(s, disk, driver, absent, index + 1);
    return arena_str(arena, slice_str(format_name(driver, index, name)));
}

static bool assign(char **device, enum driver driver, int count[DRIVERS], struct arena *arena)
{
    char name[NAME_BYTES];

    *device = arena_str(arena, slice_str(format_name(driver, count[driver]++, name)));
    return *device != NULL;
}

int device_names_at_boot(const struct machine *m, Rs__NovaServer *s, struct arena *arena)
{
    const Rs__NovaPartState leaving = RS__NOVA_PART_STATE__NOVA_LEAVING;
    int *positions = arena_array(arena, int, s->n_disks + 1);
    int count[DRIVERS] = {0}, config_drive = config_drive_position(m, s, leaving);

    if (positions == NULL)
        return -ENOMEM;
    for (size_t i = 0; i < s->n_disks; i++)
        positions[i] = s->disks[i]->state == leaving ? -1 : position_of(s->disks[i]->device);
    for (int position = 0; position <= LAST_POSITION; position++) {
        for (size_t i = 0; i < s->n_disks; i++)
            if (positions[i] == position &&
                !assign(&s->disks[i]->device, driver_of(m, s->disks[i]), count, arena))
                return -ENOMEM;
        if (config_drive == position && !assign(&s->config_drive_device, VIRTIO, count, arena))
            return -ENOMEM;
    }
    return 0;
}
