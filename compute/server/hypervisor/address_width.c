/* compute/server/hypervisor/address_width.c - see address_width.h. */
#include "compute/server/hypervisor/address_width.h"

#ifdef __x86_64__
#include <cpuid.h>
#endif

#include "compute/server/hypervisor/private.h"
#include "compute/server/hypervisor/vfio.h"

enum { DEVICE_BITS_MAX = 48 }; /* What four levels of an IOMMU's page tables reach. */

struct address_width address_width_of_host(void)
{
    struct address_width width = {.iommu = vfio_address_bits()};

#ifdef __x86_64__
    unsigned sizes, unused;
    if (__get_cpuid(0x80000008, &sizes, &unused, &unused, &unused))
        width.cpu = sizes & 0xff;
#endif
    return width;
}

uint64_t address_width_of_guest(struct address_width host, const struct guest *guest)
{
    if (guest->address_bits)
        return guest->address_bits;
    if (guest->pci_count == 0)
        return text_is(guest->address_mode, "passthrough") ? host.cpu : 0;
    /* The IOMMU of many desktop processors is narrower than their cores, and VFIO maps nothing beyond it. */
    uint32_t most = host.iommu && host.iommu < DEVICE_BITS_MAX ? host.iommu : DEVICE_BITS_MAX;
    return host.cpu < most ? host.cpu : most;
}
