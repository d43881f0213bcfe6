/* compute/server/hypervisor/uefi_store.h - the variables in OVMF's template: a firmware volume with EDK II's store of
 * authenticated variables. Pure. */
#ifndef COMPUTE_SERVER_HYPERVISOR_UEFI_STORE_H
#define COMPUTE_SERVER_HYPERVISOR_UEFI_STORE_H

#include "base/slice.h"

enum { UEFI_FILE_BYTES_MAX = 1024 * 1024, UEFI_GUID_BYTES = 16 };

#define UEFI_GLOBAL_GUID SLICE("\x61\xdf\xe4\x8b\xca\x93\xd2\x11\xaa\x0d\x00\xe0\x98\x03\x2b\x8c")

struct uefi_store {
    uint8_t *first, *free, *end;
};

/* Borrows 'file'. False: the file is of an unknown form. */
bool uefi_store_open(struct uefi_store *store, uint8_t *file, size_t size);
/* Empty if there is no such variable. */
struct slice uefi_store_get(const struct uefi_store *store, struct slice vendor, const char *name);
/* The value becomes 'head' and then 'tail'. A variable keeps its attributes and its time. False: the store is full. */
bool uefi_store_set(struct uefi_store *store, struct slice vendor, const char *name, struct slice head,
                    struct slice tail);
/* ASCII as UTF-16 with its terminator. Returns the size. */
size_t uefi_put_text(uint8_t *out, const char *text);

#endif
