/* compute/server/hypervisor/boot_entries.c - see boot_entries.h.
 *
 * An entry whose device path is only a file name makes the firmware look for that file on every file system. */
#include "compute/server/hypervisor/boot_entries.h"

#include <stdio.h>

#include "base/bytes.h"

enum {
    FIRST_ENTRY = 0x100, /* Above the template's own. */
    VARIABLE_BYTES_MAX = 256
};

/* Those of systems that may lack the default path. Secure Boot needs the shim first. Windows comes after the
 * default path, because a Linux beside it has the menu for both. Each entry costs a scan of the devices at boot. */
static const char *const loaders[] = {
    "\\EFI\\debian\\shimx64.efi",          "\\EFI\\debian\\grubx64.efi", "\\EFI\\ubuntu\\shimx64.efi",
    "\\EFI\\ubuntu\\grubx64.efi",          "\\EFI\\GRUB\\grubx64.efi",   "\\EFI\\BOOT\\BOOTX64.EFI",
    "\\EFI\\Microsoft\\Boot\\bootmgfw.efi"};
enum { LOADERS = sizeof loaders / sizeof loaders[0] };

/* EFI_LOAD_OPTION: attributes, the size of the device path, a description, and the device path. */
static struct slice load_option(uint8_t out[VARIABLE_BYTES_MAX], const char *loader)
{
    enum { ACTIVE = 1, MEDIA_FILE_PATH = 0x0404, END_OF_PATH = 0x0004ff7f, NODE_BYTES = 4 };
    uint8_t *node = out + 6 + uefi_put_text(out + 6, loader);
    size_t node_size = NODE_BYTES + uefi_put_text(node + NODE_BYTES, loader);

    put_u32le(out, ACTIVE);
    put_u16le(out + 4, (uint16_t)(node_size + NODE_BYTES));
    put_u16le(node, MEDIA_FILE_PATH);
    put_u16le(node + 2, (uint16_t)node_size);
    put_u32le(node + node_size, END_OF_PATH);
    return slice_of(out, (size_t)(node - out) + node_size + NODE_BYTES);
}

bool boot_entries_add(struct uefi_store *store)
{
    uint8_t buffer[VARIABLE_BYTES_MAX], order[2 * LOADERS];

    for (unsigned i = 0; i < LOADERS; i++) {
        char name[16];

        snprintf(name, sizeof name, "Boot%04X", FIRST_ENTRY + i);
        put_u16le(order + 2 * i, (uint16_t)(FIRST_ENTRY + i));
        if (!uefi_store_set(store, UEFI_GLOBAL_GUID, name, load_option(buffer, loaders[i]), SLICE("")))
            return false;
    }
    return uefi_store_set(store, UEFI_GLOBAL_GUID, "BootOrder", slice_of(order, sizeof order), SLICE(""));
}
