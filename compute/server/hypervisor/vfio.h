/* This machine's PCI devices as sysfs shows them, and their reset. No call here changes a device's driver.
 *
 * The calls block, so a node makes them on workers. For tests, $RINGSTACK_PCI_ROOT precedes /sys and /dev. */
#ifndef COMPUTE_SERVER_HYPERVISOR_VFIO_H
#define COMPUTE_SERVER_HYPERVISOR_VFIO_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"

#define VFIO_DRIVER "vfio-pci"

enum {
    VFIO_WORD_MAX = 32,
    VFIO_FUNCTIONS_MAX = 8, /* Of one device: as many as a card can have. */
};

struct vfio_function {
    char address[VFIO_WORD_MAX]; /* "0000:01:00.0" */
    char product[VFIO_WORD_MAX]; /* The IDs of vendor and device: "10de:1eb8". */
    char driver[VFIO_WORD_MAX];  /* "": none. */
    char group[VFIO_WORD_MAX];   /* "": no IOMMU covers the function. */
    uint32_t class_code;
};

/* The functions of an IOMMU group can reach each other, so they share an owner. Bridges stay with the host.
 * The groups of a card that is reset as a whole count as one. */
struct vfio_group {
    struct vfio_function function[VFIO_FUNCTIONS_MAX]; /* By address. */
    uint32_t count;
};

/* Takes "01:00.0" too, as lspci prints it. -E_SYNTAX. */
int vfio_parse_address(const char *text, char ret[VFIO_WORD_MAX], struct error *err);
/* Every function, with address, product, kind, driver and iommu_group. */
int vfio_list(json_t **ret_list, struct error *err);
/* The group of a function. -E_CONFLICT: no guest can have that group, and 'err' says why. */
int vfio_inspect(const char *address, struct vfio_group *ret, struct error *err);
/* Adds the group of another function, unless 'group' has that function. Fails as vfio_inspect() does. */
int vfio_add_group(struct vfio_group *group, const char *address, struct error *err);
/* Adds the groups of the same card that belong with the function, as far as they are bound to VFIO. */
int vfio_add_card(struct vfio_group *group, const char *address, struct error *err);
/* Of the narrowest Intel IOMMU; 0: there is none. */
uint32_t vfio_address_bits(void);
/* Resets every function. -E_CONFLICT: one cannot be reset. -EBUSY: a process uses the group, which stays untouched. */
int vfio_reset(const struct vfio_group *group, struct error *err);

#endif
