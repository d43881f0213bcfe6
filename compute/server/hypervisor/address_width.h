/* compute/server/hypervisor/address_width.h - the bits of a guest's physical addresses.
 *
 * OVMF distrusts QEMU's default of 40 bits on an Intel CPU model, and then has too little room for a GPU's memory. */
#ifndef COMPUTE_SERVER_HYPERVISOR_ADDRESS_WIDTH_H
#define COMPUTE_SERVER_HYPERVISOR_ADDRESS_WIDTH_H

#include "compute/server/hypervisor/hypervisor.h"

/* 0: not known. */
struct address_width {
    uint32_t cpu, iommu;
};

struct address_width address_width_of_host(void); /* Blocks. */
/* 0: QEMU's default. */
uint64_t address_width_of_guest(struct address_width host, const struct guest *guest);

#endif
