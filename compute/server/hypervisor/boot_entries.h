/* compute/server/hypervisor/boot_entries.h - UEFI boot entries for a system that was installed on another machine.
 *
 * Without an entry the firmware tries only \EFI\BOOT\BOOTX64.EFI, which Debian's installer does not write. Pure. */
#ifndef COMPUTE_SERVER_HYPERVISOR_BOOT_ENTRIES_H
#define COMPUTE_SERVER_HYPERVISOR_BOOT_ENTRIES_H

#include "compute/server/hypervisor/uefi_store.h"

/* Adds the entries to a copy of OVMF's template of variables. False: the store is full. */
bool boot_entries_add(struct uefi_store *store);

#endif
