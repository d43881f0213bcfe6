/* compute/server/machine.h - the virtual machine that a server's image properties and flavor extra specs
 * describe. Requests validate with it, and hosts build guests from it. Pure.
 * docs/reference/guest-properties.md has the table for users. */
#ifndef COMPUTE_SERVER_MACHINE_H
#define COMPUTE_SERVER_MACHINE_H

#include "compute/server/hypervisor/hypervisor.h"
#include "compute/server/server.h"

/* NovaFlavorCopy.machine_version. Version 0 reads only a few properties, unchecked, and has other default
 * devices. Version 2 adds the panic device. A server keeps its version, so an upgrade does not change its hardware. */
enum { MACHINE_VERSION = 2, MACHINE_IDE_DISKS_MAX = 4 };
enum { MACHINE_ADDRESS_BITS_MIN = 36, MACHINE_ADDRESS_BITS_MAX = 52 };

struct machine {
    struct guest guest; /* Without disks and interfaces. Strings are borrowed from the server. */
    const char *disk_bus, *cdrom_bus, *config_drive_bus, *vif_model;
    struct guest_io_limits disk_limits; /* Of the server's own disks. */
    bool multiqueue, require_quiesce;
    bool needs_version; /* Machine version 0 would ignore one of its properties. */

    /* The rescue disk. A stable rescue attaches it last, so that the other disks keep their names. */
    const char *rescue_bus;
    bool rescue_cdrom, rescue_stable;

    /* As given; machine_of() derives the guest from them. */
    const char *secure_boot, *os_type, *rescue_device, *pci_spec;
    struct guest_topology max_topology;
    uint64_t max_video_mib;
};

/* --- property.c --- */
enum property_type {
    PROPERTY_REFUSED, /* Whatever its value. */
    PROPERTY_OFF,     /* A boolean that must be false. */
    PROPERTY_FLAG,    /* bool */
    PROPERTY_NUMBER,  /* uint64_t, up to 'max'. */
    PROPERTY_WORD,    /* const char *, one of 'words'. */
    PROPERTY_TEXT,    /* const char * */
};
enum property_flags {
    PROPERTY_IMAGE_WINS = 1, /* Otherwise flavor and image must agree. */
    PROPERTY_CEILING = 2,    /* The image may lower the flavor's value. */
    PROPERTY_VERSION_0 = 4,  /* Machine version 0 honours it too. */
};
struct property {
    const char *image, *flavor; /* Its names; either may be NULL. A final '*' matches anything. */
    enum property_type type;
    int flags;
    size_t offset; /* In struct machine; 0: it is only checked. */
    const char *const *words;
    uint64_t max;
};
extern const struct property machine_properties[];
extern const size_t machine_property_count;
/* Overwrites what the properties set. -EINVAL: 'err' names the one that is refused. */
int machine_read_properties(struct rest_pairs image, struct rest_pairs flavor, struct machine *m,
                            struct error *err);

/* --- machine.c --- */
/* The server's machine with this flavor, or the machine that rescues it. -EINVAL, with a text for the user. */
int machine_of(const Rs__NovaServer *s, const Rs__NovaFlavorCopy *flavor, struct machine *ret,
               struct error *err);
int machine_of_rescue(const Rs__NovaServer *s, struct machine *ret, struct error *err);
const char *machine_disk_bus(const struct machine *m, const Rs__NovaDisk *disk);
Rs__NovaDisk *server_iso(const Rs__NovaServer *s); /* The CD-ROM with its ISO image, or NULL. */

static inline bool disk_is_cdrom(const Rs__NovaDisk *disk)
{
    return strcmp(disk->device_type, "cdrom") == 0;
}

/* --- device_name.c: disks are named as Linux names them. --- */
/* The lowest name that no other disk has, leaving out those in state 'absent'. NULL: no memory. */
char *device_name_next(const struct machine *m, const Rs__NovaServer *s, const Rs__NovaDisk *disk,
                       Rs__NovaPartState absent, struct arena *arena);
/* Renames all disks for a boot: in their present order, without gaps. -ENOMEM. */
int device_names_at_boot(const struct machine *m, Rs__NovaServer *s, struct arena *arena);

/* --- capability.c: what a host must offer. --- */
#define TRAIT_UEFI "COMPUTE_SECURITY_UEFI_SECURE_BOOT"
#define TRAIT_SECURE_BOOT_2023 "CUSTOM_SECURE_BOOT_2023"
#define TRAIT_ADDRESS_EMULATED "COMPUTE_ADDRESS_SPACE_EMULATED"
#define TRAIT_ADDRESS_PASSTHROUGH "COMPUTE_ADDRESS_SPACE_PASSTHROUGH"
#define TRAIT_TPM_1_2 "COMPUTE_SECURITY_TPM_1_2"
#define TRAIT_TPM_2_0 "COMPUTE_SECURITY_TPM_2_0"
bool provider_has_trait(const Rs__PlacementProvider *provider, const char *trait);
/* What the host lacks to start this machine, or to take over this running server; NULL: nothing. */
const char *host_lacks_for_machine(const struct mirror *mirror, const char *host, const struct machine *m);
const char *host_lacks_for_migration(const struct mirror *mirror, const char *host, const Rs__NovaServer *s);

#endif
